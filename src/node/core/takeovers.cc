#include "node/core/takeovers.h"

#include "primary/nodes/node_set.h"

namespace godwit::node {

/// How long a failover leaves to the other nodes of a silent primary's region.
constexpr Duration kPatienceWithRegion = std::chrono::seconds(8);

void Takeovers::start(log::ReplicaSet& stores, const Context& background) {
  watching_.spawn(watch(stores, background.with_cancel(stop_.token())));
}

asio::awaitable<void> Takeovers::stop() {
  stop_.cancel();
  co_await watching_.join();
}

asio::awaitable<void> Takeovers::watch(log::ReplicaSet& stores, Context background) {
  while (co_await background.sleep(log::kHeartbeatInterval)) {
    // A target is otherwise checked rarely, although the primary's commits may wait for that store.
    for (log::Member* const store : stores.members())
      store->set_check_interval(config_.failover.check_interval);
    std::ignore = offer_shard(stores);
  }
}

/// Returns true while another node may accept the offer.
bool Takeovers::offer_shard(log::ReplicaSet& stores) const {
  const auto is_down = [this](const log::Member* store) {
    // A target's writes are overdue early, which should not move the node's other shards yet.
    const bool is_slow = store->fault() != nullptr && store->fault()->code() == Code::timed_out &&
                         store->is_open() && !store->replica()->sequencer().is_leading();
    const Duration window = config_.failover.detection_window;
    return store->is_down_for(is_slow ? std::max(window, config_.health_check_timeout) : window);
  };
  return hosting_.offer_shard(config_.name, std::ranges::any_of(stores.members(), is_down));
}

Result<void> Takeovers::check_none_expected(log::ReplicaSet& stores) const {
  if (hosting_.owners == nullptr) return {};
  const log::Peer& primary = *stores.peers().front();
  const bool is_expected =
      primary.is_remote()
          ? dynamic_cast<log::NodeSet&>(stores).lease().silence() < kPatienceWithRegion &&
                !hosting_.owners->candidates_in(primary.options().replica.region).empty()
          : offer_shard(stores);
  if (!is_expected) return {};
  return fail(Error(Code::unavailable, "another node of the primary's region may take over")
                  .with(Retry::later));
}

}  // namespace godwit::node
