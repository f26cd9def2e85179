#include "sim/swarm/outsider.h"

#include <fmt/format.h>

#include "sim/swarm/dice.h"
#include "support/store_calls.h"

namespace godwit::swarm {

using namespace std::chrono_literals;

asio::awaitable<void> Outsider::prefill() {
  if (!plan_.has(Ingredient::prefilled) && !plan_.has(Ingredient::direct_writer)) co_return;
  client_.record_external({Verb::create_bucket, kExisting});
  co_await write("first", "old");
  if (!plan_.has(Ingredient::prefilled)) co_return;
  for (int number = 0; number < 12; ++number)
    co_await write(fmt::format("k{:02}", number), fmt::format("old{}", number));
  if (plan_.has(Ingredient::refusals)) co_await write(kRefusedPrefix + std::string("old"), "old");
}

asio::awaitable<void> Outsider::run() {
  if (!plan_.has(Ingredient::direct_writer)) co_return;
  World& world = context_.world();
  Dice dice{plan_.seed, "direct_writer"};
  for (Duration time = Plan::kStart; time < plan_.end; time += dice.between(1s, 6s)) {
    (co_await world.sleep_until(MonoTime(time), CancelToken())).value();
    co_await write(fmt::format("direct{}", dice.below(4)), "d" + seconds_of(time));
    world.mark("another program writes to a store");
    if (dice.chance(30)) co_await scan();
  }
}

asio::awaitable<void> Outsider::scan() {
  sim::Cluster::Node& node = cluster_.nodes().front();
  if (!node.is_up || node.world->is_frozen()) co_return;
  const Context context = Context(*node.world).with_timeout(1min).with_cancel(node.ended.token());
  ++node.calls;
  co_await node.stores().scan(context);  // The final reads show what the scans have missed.
  --node.calls;
}

asio::awaitable<void> Outsider::read_everything() {
  sim::Cluster::Node& node = *running_nodes(cluster_).back();
  for (const std::string& key : keys_) {
    // The listing comes first, because a read would import an object that a scan has missed.
    for (const Verb verb : {Verb::list_versions, Verb::get})
      co_await client_.send(node, {verb, kExisting, key});
  }
}

asio::awaitable<void> Outsider::write(std::string key, std::string content) {
  Store& store = cluster_.store(cluster_.nodes().front().name);
  (co_await test::put_object(context_, store, fmt::format("{}/{}", kExisting, key), content))
      .value();
  client_.record_external({.verb = Verb::put, .bucket = kExisting, .key = key, .value = content});
  keys_.insert(key);
}

}  // namespace godwit::swarm
