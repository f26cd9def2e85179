#include "replica/trust/restored.h"

#include <algorithm>

namespace godwit::replica {
namespace {

/// Asks a remote node how many local writes it knows of, retrying until some node has responded.
asio::awaitable<void> compare_counters(const Context& context, const std::vector<const Peer*>& own,
                                       RemoteReplica& other, std::optional<bool>& knows_more) {
  constexpr Duration kTimeout = std::chrono::seconds(1);
  constexpr Duration kRetryDelay = std::chrono::milliseconds(250);
  while (!knows_more) {
    for (const Peer* const replica : own) {
      const auto last = co_await other.last_of(context.with_timeout(kTimeout), replica->self().id);
      if (last) knows_more = knows_more.value_or(false) || *last > replica->self().counter;
    }
    if (!co_await context.sleep(kRetryDelay)) co_return;
  }
}

}  // namespace

asio::awaitable<std::optional<bool>> was_restored_from_backup(
    const Context& context, const std::vector<const Peer*>& own,
    const std::vector<RemoteReplica*>& others) {
  const auto is_new = [](const Peer* replica) { return replica->self().counter == 0; };
  if (others.empty() || std::ranges::all_of(own, is_new)) co_return false;
  std::optional<bool> knows_more;
  TaskGroup requests(context.world().executor());
  for (auto* const replica : others)
    requests.spawn(compare_counters(context, own, *replica, knows_more));
  co_await requests.join();
  co_return knows_more;
}

}  // namespace godwit::replica
