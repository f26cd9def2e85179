#include "replication/engine.h"

namespace godwit::replication {

Result<void> Engine::check_primary(const std::optional<LastMarker>& known,
                                   const std::optional<Marker>& there) const {
  std::optional<Error> wrong;
  if (!there) {
    wrong = Error(Code::precondition_failed, "the primary has lost its marker")
                .with_hint(
                    "it was emptied, or is not mounted: what is not there is not removed "
                    "elsewhere" +
                    if_made_anew());
  } else if (judge_marker(known, there) == Continuity::set_back) {
    wrong = Error(Code::precondition_failed, "the primary was set back to an old copy")
                .with_hint(
                    "fail over to a target, which has what was written since; this one is "
                    "filled again then");
  }
  if (!wrong) return {};
  return fail(std::move(*wrong).at(location_of(*primary, "get", std::string(kMarkerKey))));
}

Error Engine::as_told(const Context& caller, Error error) const {
  if (error.code() != Code::cancelled || caller.cancel().cancelled()) return error;
  return Error(Code::unavailable, "the primary was given up meanwhile")
      .with(error.outcome())
      .with_hint("try again: another store takes its place")
      .at(error.where())
      .at({.store = primary->identity().url});
}

Duration Engine::lag_of(const std::string& target) const {
  const Duration seen = being_written.age(world.mono_now());
  const auto backlog = journal.backlog(target);
  if (!backlog || !backlog->oldest) return seen;
  return std::max(seen, Duration(world.wall_now() - *backlog->oldest));
}

Task<void> Engine::until_quiet(const Context& context, const std::string& target) const {
  const MonoTime quiet = deposed_until(target);
  if (quiet <= world.mono_now()) co_return Result<void>();
  co_return co_await world.sleep_until(quiet, context.cancel());
}

Duration backoff(World& world, const TargetConfig& config, std::uint32_t attempts) {
  Duration pause = config.retry_delay;
  for (std::uint32_t i = 0; i < attempts && pause < config.longest_retry_delay; ++i) pause *= 2;
  pause = std::min(pause, config.longest_retry_delay);
  return pause * (768 + world.random() % 512) / 1024;
}

}  // namespace godwit::replication
