#include "log/group/read_routing.h"

namespace godwit::log {

std::vector<Member*> ReadRouter::targets_for(const ReadOptions& options) {
  Member* const primary = &stores_.primary();
  const ReadPreference preference = options.preference.value_or(preference_);
  if (preference == ReadPreference::primary && primary->is_readable()) return {};
  std::vector<Member*> order = stores_.members();
  std::erase_if(order, [primary](const Member* member) {
    return !member->is_readable() || (member != primary && !member->serves_reads());
  });
  if (preference == ReadPreference::secondary || preference == ReadPreference::secondary_only) {
    std::erase(order, primary);
    if (!order.empty())
      std::ranges::rotate(order,
                          order.begin() + static_cast<std::ptrdiff_t>(turn_++ % order.size()));
  } else if (preference != ReadPreference::primary) {
    const std::string& region = options.region.empty() ? region_ : options.region;
    std::ranges::stable_sort(order, {}, [&](const Member* member) {
      const bool is_far =
          preference == ReadPreference::nearest && member->options().replica.region != region;
      return std::pair(is_far, member->latency());
    });
  }
  order.erase(std::ranges::find(order, primary), order.end());
  return order;
}

}  // namespace godwit::log
