#include "coordination/coordinator.h"

#include <fmt/format.h>

#include "clock/version.h"

namespace godwit {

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
  for (const auto* const targets : {&after.fenced, &after.paused, &after.behind}) {
    if (targets->size() > kMaxTargets) {
      return fail(Code::invalid_argument,
                  fmt::format("a group cannot have more than {} targets", kMaxTargets));
    }
    for (const std::string& target : *targets) GODWIT_CHECK(check_name("a target", target));
  }
  return {};
}

}  // namespace godwit
