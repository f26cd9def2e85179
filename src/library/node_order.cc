#include "library/node_order.h"

#include <algorithm>
#include <tuple>

namespace godwit::library {
namespace {

/// The time after which a call skips a silent node that seemed to work.
constexpr Duration kNodeTimeout = std::chrono::seconds(15);

}  // namespace

bool NodeOrder::Node::is_suspect(MonoTime now) const {
  // A failed call counts until the health checks have had time to confirm the failure.
  return is_unwell || (failed_at && now - *failed_at < 2 * kCheckInterval);
}

bool NodeOrder::needs_status() const {
  return std::ranges::any_of(nodes_,
                             [](const Node& node) { return node.may_lag || node.is_unwell; });
}

void NodeOrder::observe(std::size_t node, const TargetStatus& status, MonoTime now) {
  Node& seen = nodes_.at(node);
  seen.is_unwell = status.health == Health::degraded || status.health == Health::unhealthy;
  if (!seen.is_suspect(now) && status.health == Health::healthy && status.caught_up)
    seen.may_lag = false;
}

std::vector<NodeOrder::Attempt> NodeOrder::order(std::string_view key,
                                                 std::optional<std::size_t> first,
                                                 MonoTime now) const {
  if (const auto last = write_of_.find(key); !first && last != write_of_.end())
    first = last->second->node;
  std::vector<Attempt> attempts;
  for (std::size_t node = 0; node < nodes_.size(); ++node)
    attempts.push_back({node, nodes_[node].is_suspect(now) ? kCheckInterval : kNodeTimeout});
  std::ranges::sort(attempts, {}, [&](const Attempt& attempt) {
    const std::size_t node = attempt.node;
    return std::tuple(nodes_[node].is_suspect(now), node != first, nodes_[node].may_lag,
                      node != home_, node);
  });
  const auto working = std::ranges::count(attempts, kNodeTimeout, &Attempt::timeout);
  if (working > 0) attempts[static_cast<std::size_t>(working) - 1].timeout.reset();
  return attempts;
}

void NodeOrder::record_failure(std::size_t node, MonoTime now) {
  nodes_.at(node).failed_at = now;
  nodes_.at(node).may_lag = true;
}

void NodeOrder::record_write(std::string_view key, std::size_t node) {
  if (const auto last = write_of_.find(key); last != write_of_.end()) {
    const auto write = last->second;
    write_of_.erase(last);
    writes_.erase(write);
  }
  // Without an entry, `order` chooses the home node anyway.
  if (node == home_ && !needs_status()) return;
  writes_.push_back({std::string(key), node});
  write_of_.emplace(writes_.back().key, std::prev(writes_.end()));
  if (writes_.size() <= kMaxKeys) return;
  write_of_.erase(writes_.front().key);
  writes_.pop_front();
}

}  // namespace godwit::library
