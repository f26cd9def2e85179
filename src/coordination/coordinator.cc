#include "coordination/coordinator.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include "clock/version.h"

namespace godwit {

bool GroupState::has(const std::string& store) const {
  return std::ranges::count(members, store, &MemberState::name) > 0;
}

const MemberState& GroupState::member(const std::string& store) const {
  static const MemberState unlisted;
  const auto found = std::ranges::find(members, store, &MemberState::name);
  return found == members.end() ? unlisted : *found;
}

MemberState& GroupState::edit(const std::string& store) {
  const auto place = std::ranges::lower_bound(members, store, {}, &MemberState::name);
  if (place != members.end() && place->name == store) return *place;
  return *members.insert(place, {.name = store});
}

Duration FailbackCount::wait(Duration cooldown) const {
  constexpr Duration kMaxWait = std::chrono::days(1);
  Duration time = std::max<Duration>(cooldown, std::chrono::seconds(1));
  for (std::uint32_t i = 0; i < relapses && time < kMaxWait; ++i)
    time = std::min(2 * time, kMaxWait);
  return time;
}

void GroupState::count_move(const MoveOptions& move, WallTime now) {
  constexpr Duration kProbation = std::chrono::days(1);
  const bool is_failover = move.kind == MoveKind::failover;
  if (is_failover) {
    const WallTime today = std::chrono::floor<std::chrono::days>(now);
    failovers = {now, today, failovers.day == today ? failovers.that_day + 1 : 1};
  }
  if (is_failover || move.is_temporary) {
    edit(primary).is_displaced = true;
    const WallTime returned = std::exchange(failbacks.last, WallTime());
    if (returned == WallTime()) return;
    if (is_failover) ++failbacks.relapses;
    if (now - returned >= kProbation) failbacks.relapses = 0;
  } else if (move.automatic) {
    failbacks.last = now;
  } else {
    cancel_failback();
  }
}

void GroupState::cancel_failback() {
  for (MemberState& each : members) each.is_displaced = false;
  failbacks = {};
}

std::chrono::seconds patience_with(const Coordinator& coordinator) {
  using std::chrono::seconds;
  constexpr int kRequests = 6;
  constexpr seconds kMinPatience(3);
  constexpr seconds kMaxPatience(20);
  return std::clamp(std::chrono::ceil<seconds>(kRequests * coordinator.latency()), kMinPatience,
                    kMaxPatience);
}

std::uint32_t epoch_by_clock(std::uint32_t known, WallTime now) {
  using namespace std::chrono;
  constexpr seconds kMaxElapsed(2'000'000'000);  // a wrong clock must leave room for later epochs
  const seconds elapsed = floor<seconds>(now - WallTime(sys_days(2026y / January / 1)));
  return std::max(known + 1,
                  static_cast<std::uint32_t>(std::clamp(elapsed, 0s, kMaxElapsed).count()));
}

Result<void> check_name(std::string_view what, std::string_view name) {
  const Result<void> checked = check_region(name);
  if (checked) return {};
  return fail(Error(Code::invalid_argument, fmt::format("'{}' is not {}'s name", name, what))
                  .with_hint(checked.error().hint()));
}

Result<void> check_succession(const GroupState& before, const GroupState& after) {
  const std::string step = fmt::format("from epoch {} to {}", before.epoch, after.epoch);
  if (after.epoch < before.epoch) {
    return fail(Code::invalid_argument, step + ": the epoch must not decrease");
  }
  if (after.primary != before.primary && after.epoch == before.epoch) {
    return fail(
        Code::invalid_argument,
        fmt::format("{}: a new primary ('{}') requires a higher epoch", step, after.primary));
  }
  if (!after.primary.empty()) GODWIT_CHECK(check_name("a target", after.primary));
  if (after.members.size() > kMaxTargets + 1) {
    return fail(Code::invalid_argument,
                fmt::format("a group cannot have more than {} targets", kMaxTargets));
  }
  for (const MemberState& member : after.members) GODWIT_CHECK(check_name("a target", member.name));
  return {};
}

}  // namespace godwit
