#include "sim/swarm/outsider.h"

#include <fmt/format.h>

#include <array>

#include "base/checksum.h"
#include "store/objects.h"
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
  std::size_t shared_key = 0;
  for (Duration time = Plan::kStart; time < plan_.end; time += dice.between(1s, 6s)) {
    (co_await world.sleep_until(MonoTime(time), CancelToken())).value();
    co_await write(fmt::format("direct{}", dice.below(4)), "d" + seconds_of(time));
    world.mark("another program writes to a store");
    if (dice.chance(30)) co_await scan();
    for (std::uint64_t turn = 0; turn < 4 && plan_.has(Ingredient::shared_keys); ++turn) {
      const Dice for_turn{plan_.seed, static_cast<std::uint64_t>(time.count()), turn};
      co_await take_turn(shared_key, for_turn);
    }
  }
}

/// Writes or deletes a key directly or through godwit, or reads the key through godwit. Moves on to
/// the next `number` after a failed write, whose install could race with a direct write.
asio::awaitable<void> Outsider::take_turn(std::size_t& number, Dice dice) {
  const std::string key = fmt::format("shared{:02}", number);
  const std::string content = fmt::format("s{}", dice.below(1'000'000'000));
  const Verb verb = dice.any_of(std::array{Verb::put, Verb::put, Verb::remove, Verb::get});
  keys_.insert(key);
  sim::Cluster::Node& node = cluster_.nodes().front();
  if (verb == Verb::get || dice.chance(50)) {
    Request request{verb, kExisting, key};
    if (verb == Verb::put)
      request.value = dice.chance(50) ? content : fmt::format("{}{}{}", content, kSized, kKiB);
    const bool was_up = node.is_up;
    const Response response = co_await client_.send(node, request);
    if (was_up && verb != Verb::get && response.status != Status::ok) ++number;
  } else if (verb == Verb::put) {
    co_await write(key, content);
  } else if (!may_have_late_requests()) {
    const std::string path = fmt::format("{}/{}", kExisting, key);
    (co_await remove_one(context_, cluster_.store(node.name), path)).value();
    client_.record_external({Verb::remove, kExisting, key});
  }
}

/// While a request of godwit can arrive late, a missing object is put back (decision 85).
bool Outsider::may_have_late_requests() const {
  const Duration now = context_.world().mono_now().time_since_epoch();
  const Duration late = cluster_.options().timeouts.late_write_window + 1min;
  return std::ranges::any_of(plan_.episodes, [&](const Episode& episode) {
    return episode.start <= now && now < episode.end + late;
  });
}

asio::awaitable<void> Outsider::scan() {
  sim::Cluster::Node& node = cluster_.nodes().front();
  if (!node.is_up || node.world->is_frozen()) co_return;
  const Context context = Context(*node.world).with_timeout(1min).with_cancel(node.ended.token());
  ++node.calls;
  co_await node.group->upkeep().scan(context);  // The final reads show what a scan has missed.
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
  const std::string& name = cluster_.nodes().front().name;
  const std::string path = fmt::format("{}/{}", kExisting, key);
  PutOptions options;
  // The client knows a content by its MD5, which a directory reports only if the writer gives it.
  if (sim::folder_of(cluster_.options(), name))
    options.content_etag = to_hex(md5(as_bytes(content)));
  (co_await test::put_object(context_, cluster_.store(name), path, content, options)).value();
  client_.record_external({.verb = Verb::put, .bucket = kExisting, .key = key, .value = content});
  keys_.insert(key);
}

}  // namespace godwit::swarm
