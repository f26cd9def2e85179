#include "group/member.h"

#include <fmt/format.h>
#include "replica/state/archive.h"

namespace godwit::group {

asio::awaitable<void> refresh_conflicts(const Context& context, Member& member, Duration timeout) {
  const std::uint64_t archived =
      member.replica->status().archived + member.replica->applier().set_aside_writes().changes();
  if (member.conflicts_as_of == archived || member.awaits_replay()) co_return;
  const Context bounded = context.with_timeout(timeout);
  auto names = co_await replica::archived_names(bounded, member.replica->store());
  if (!names) co_return;
  member.conflicts = *std::move(names);
  member.conflicts_as_of = archived;
}

Task<void> drop_set_aside(const Context& context, Member& member, const std::string& name) {
  GODWIT_CO_CHECK(co_await replica::drop_archived(context, member.replica->store(), name));
  std::erase(member.conflicts, name);
  member.conflicts_as_of.reset();
  co_return Result<void>();
}

Result<void> check_accepts_copies(const Member& target) {
  const std::string name = fmt::format("'{}'", target.name());
  if (target.is_removed) return fail(Code::not_found, name + " is no longer a target");
  if (target.is_paused()) {
    return fail(
        Error(Code::precondition_failed, name + " is paused").with_hint("resume the target first"));
  }
  if (target.health.health() != Health::unhealthy) return {};
  return fail(target.health.check().error().with_context(name + " is unreachable"));
}

}  // namespace godwit::group
