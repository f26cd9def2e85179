#include "replica/restored.h"

#include <algorithm>

namespace godwit::replica {
namespace {

/// Polls one node until any node has responded.
asio::awaitable<void> compare_counters(const Context& context, const std::vector<const Peer*>& own,
                                       RemoteReplica& other, std::optional<bool>& knows_more) {
  constexpr Duration kTimeout = std::chrono::seconds(1);
  constexpr Duration kBetweenTries = std::chrono::milliseconds(250);
  while (!knows_more) {
    for (const Peer* const each : own) {
      const auto last = co_await other.last_of(context.with_timeout(kTimeout), each->self().id);
      if (last) knows_more = knows_more.value_or(false) || *last > each->self().counter;
    }
    const auto slept = co_await context.sleep(kBetweenTries);
    if (!slept) co_return;
  }
}

}  // namespace

asio::awaitable<std::optional<bool>> was_restored_from_backup(
    const Context& context, const std::vector<const Peer*>& own,
    const std::vector<RemoteReplica*>& others) {
  const auto is_new = [](const Peer* each) { return each->self().counter == 0; };
  if (others.empty() || std::ranges::all_of(own, is_new)) co_return false;
  std::optional<bool> knows_more;
  TaskGroup asked(context.world().executor());
  for (auto* const each : others) asked.spawn(compare_counters(context, own, *each, knows_more));
  co_await asked.join();
  co_return knows_more;
}

}  // namespace godwit::replica
