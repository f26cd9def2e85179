#include "primary/serving/read_routing.h"

namespace godwit::log {

std::vector<Peer*> ReadRouter::targets_for(const ReadOptions& options) {
  Peer* const primary = &stores_.local();
  const ReadPreference preference = options.preference.value_or(preference_);
  if (preference == ReadPreference::primary && primary->is_readable()) return {};
  std::vector<Peer*> order = stores_.peers();
  std::erase_if(order, [primary](const Peer* store) {
    return !store->is_readable() || (store != primary && !store->serves_reads());
  });
  if (preference == ReadPreference::secondary || preference == ReadPreference::secondary_only) {
    std::erase(order, primary);
    if (!order.empty())
      std::ranges::rotate(order,
                          order.begin() + static_cast<std::ptrdiff_t>(turn_++ % order.size()));
  } else if (preference != ReadPreference::primary) {
    const std::string& region = options.region.empty() ? region_ : options.region;
    std::ranges::stable_sort(order, {}, [&](const Peer* store) {
      const bool is_far =
          preference == ReadPreference::nearest && store->options().replica.region != region;
      return std::pair(is_far, store->latency());
    });
  }
  order.erase(std::ranges::find(order, primary), order.end());
  return order;
}

}  // namespace godwit::log
