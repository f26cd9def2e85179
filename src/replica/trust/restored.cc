#include "replica/trust/restored.h"

#include <algorithm>

namespace godwit::replica {
namespace {

bool has_written(const Peer* replica) { return replica->self().counter > 0; }

bool has_run_before(const Peer* replica) {
  const catalog::ReplicaState& self = replica->self();
  return has_written(replica) || self.last > 0 || self.is_complete;
}

/// Asks a remote node how many local writes it knows of. If the local catalogs know of any, retries
/// until some node has responded.
asio::awaitable<void> compare_counters(const Context& context, const std::vector<const Peer*>& own,
                                       RemoteReplica& other, std::optional<bool>& knows_more) {
  constexpr Duration kTimeout = std::chrono::seconds(1);
  constexpr Duration kRetryDelay = std::chrono::milliseconds(250);
  while (!knows_more) {
    for (const Peer* const replica : own) {
      const auto last = co_await other.last_of(context.with_timeout(kTimeout), replica->self().id);
      if (last) knows_more = knows_more.value_or(false) || *last > replica->self().counter;
    }
    if (std::ranges::none_of(own, has_written)) co_return;
    if (!co_await context.sleep(kRetryDelay)) co_return;
  }
}

}  // namespace

asio::awaitable<std::optional<bool>> was_restored_from_backup(
    const Context& context, const std::vector<const Peer*>& own,
    const std::vector<RemoteReplica*>& others) {
  if (others.empty() || std::ranges::none_of(own, has_run_before)) co_return false;
  std::optional<bool> knows_more;
  TaskGroup requests(context.world().executor());
  for (auto* const replica : others)
    requests.spawn(compare_counters(context, own, *replica, knows_more));
  co_await requests.join();
  // Silence is normal for a target that restarts after the loss of its primary.
  if (!knows_more && std::ranges::none_of(own, has_written)) co_return false;
  co_return knows_more;
}

}  // namespace godwit::replica
