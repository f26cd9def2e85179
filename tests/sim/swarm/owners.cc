#include "sim/swarm/owners.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sim/linearizability.h"
#include "sim/swarm/dice.h"
#include "sim/swarm/fleet.h"
#include "sim/swarm/store_checks.h"
#include "support/sim/sim_world.h"
#include "support/store_calls.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

/// Design section 18: how long the fault of one node may interrupt the writes of a shard.
constexpr Duration kMaxTakeover = 8s;
/// The clients leave a key after this time, because further writes would hide any damage.
constexpr Duration kKeyLifetime = 3s;

Fleet::Options fleet_of(const Plan& plan) {
  Dice dice(plan.seed, "fleet");
  Fleet::Options options{.regions = {{"a", 2 + dice.below(2)}, {"b", 2}},
                         .shards = dice.chance(50) ? 2U : 3U,
                         .mode = plan.mode,
                         .tuning = draw_tuning(plan)};
  if (plan.stores == 3) options.regions["c"] = 1;
  if (plan.has(Ingredient::degrade)) options.on_insufficient_acks = OnInsufficientAcks::degrade;
  return options;
}

class OwnersRun {
 public:
  OwnersRun(const Plan& plan, Detail detail) : plan_(plan), story_(world_, detail) {}

  Report run() {
    if (!world_.run(play())) violate("the run never ends");
    for (const auto& [key, calls] : history_) {
      if (plan_.mode == Mode::async && fleet_.has_failed_over()) {
        const bool is_broken = sim::check_linearizable(calls) || sim::check_failed_writes(calls);
        if (is_broken && story_.exemptions().excuse(Exemption::lost_writes)) break;
      }
      if (const auto broken = sim::check_linearizable(calls))
        violate("a key is not linearizable", key + ": " + broken->to_string());
      if (const auto broken = sim::check_failed_writes(calls))
        violate("a failed write overtakes a later write", key + ": " + broken->to_string());
    }
    return {std::move(violations_), story_.text(), world_.trace(), world_.marks(),
            story_.exemptions()};
  }

 private:
  using Call = sim::Operation;
  using Machine = Fleet::Machine;

  void violate(std::string rule, std::string details = {}) {
    violations_.push_back({std::move(rule), std::move(details)});
  }
  [[nodiscard]] Duration now() { return world_.mono_now().time_since_epoch(); }
  asio::awaitable<void> sleep(Duration duration) { (co_await context_.sleep(duration)).value(); }

  asio::awaitable<void> play() {
    for (Machine& machine : fleet_.machines()) fleet_.start(machine);
    co_await until_settled();
    co_await create_buckets();
    if (plan_.has(Ingredient::broken_tunnels)) fleet_.break_tunnels(0.15);
    for (std::size_t number = 0; number < plan_.episodes.size() && violations_.empty(); ++number) {
      co_await play_episode(number);
      co_await until_settled();
    }
    co_await sleep(10s);  // the last broken tunnel arrives
    for (const auto& [key, calls] : history_) {
      if (violations_.empty()) co_await check_stores(key);
    }
    TaskGroup ending(world_.executor());
    for (Machine& machine : fleet_.machines()) ending.spawn(fleet_.end(machine));
    co_await ending.join();
    co_await fleet_.close();
  }

  asio::awaitable<void> until_settled() {
    for (const Duration limit = now() + 5min; !fleet_.is_settled();) {
      if (now() > limit) co_return violate("the shards never settle");
      co_await sleep(500ms);
    }
  }

  /// Creates a bucket in each shard, with the object "source", whose content is the bucket's name.
  asio::awaitable<void> create_buckets() {
    const Shard all{.count = fleet_.options().shards};
    for (std::size_t number = 0; buckets_.size() < all.count; ++number) {
      const std::string name = fmt::format("bucket-{}", number);
      if (all.index_of(name) != buckets_.size()) continue;
      buckets_.push_back(name);
      const test::S3Request creation{"PUT", "/" + name};
      co_await Fleet::send(fleet_.machines().front(), creation);
      if (!co_await put(fleet_.machines().back(), name + "/source", name))
        violate("a new group does not serve");
    }
  }

  // Faults.

  asio::awaitable<void> play_episode(std::size_t number) {
    const Episode& episode = plan_.episodes[number];
    TaskGroup actors(world_.executor());
    for (std::size_t client = 0; client < 2 * buckets_.size(); ++client)
      actors.spawn(run_client(Dice{plan_.seed, number, client, 1}, now() + episode.end + 4s));
    co_await sleep(episode.start);

    Dice dice{plan_.seed, number, 2};
    const std::string region = dice.chance(70) ? "a" : "b";
    std::vector<Machine*> nodes;
    for (Machine& machine : fleet_.machines()) {
      if (machine.region == region) nodes.push_back(&machine);
    }
    std::swap(nodes.front(), nodes[dice.below(nodes.size())]);
    const bool is_blackout = episode.fault == Ingredient::blackout;
    const bool is_lossy = plan_.has(Ingredient::lost_messages);
    const bool may_fail_over = is_blackout || is_lossy || fleet_.has_failed_over();
    fleet_.network().lose(is_lossy ? 0.02 : 0);
    for (Machine* const victim : nodes) {
      if (plan_.has(episode.fault) && (is_blackout || victim == nodes.front()))
        actors.spawn(strike(*victim, episode.fault, episode.end - episode.start));
    }
    for (const std::string& bucket : buckets_) {
      if (!is_blackout && !is_lossy)
        actors.spawn(expect_writes(*nodes.back(), bucket, episode.fault));
    }
    co_await actors.join();
    fleet_.network().lose(0);
    if (fleet_.has_failed_over() && !may_fail_over)
      violate(fmt::format("{} of one node causes a failover", name_of(episode.fault)));
    if (fleet_.has_failed_over()) world_.mark("a shard fails over");
  }

  asio::awaitable<void> strike(Machine& victim, Ingredient fault, Duration duration) {
    using enum Ingredient;
    story_.add(fmt::format("{} of {}", name_of(fault), victim.name));
    victim.faults = {.is_dead = fault == kill || fault == power_loss || fault == blackout,
                     .lacks_store = fault == store_away,
                     .store_stalls = fault == store_stalls,
                     .lacks_etcd = fault == cut_from_etcd,
                     .port_refuses = fault == port_refuses,
                     .port_drops = fault == port_drops || fault == power_loss};
    if (fault == freeze) fleet_.freeze(victim, duration);
    TaskGroup ending(world_.executor());
    if (victim.faults.is_dead || fault == stop) ending.spawn(fleet_.end(victim));
    co_await sleep(duration);
    co_await ending.join();
    victim.faults = {};
    if (!victim.process) fleet_.start(victim);
    story_.add(victim.name + " is back");
  }

  /// Starts two writes a second, and checks the longest time between two acknowledgements.
  asio::awaitable<void> expect_writes(Machine& machine, std::string bucket, Ingredient fault) {
    std::vector<Duration> acknowledged{now()};
    TaskGroup writes(world_.executor());
    while (now() < acknowledged.front() + kMaxTakeover + 3s) {
      writes.spawn(probe(machine, fmt::format("/{}/probe-{}", bucket, ++values_), acknowledged));
      co_await sleep(500ms);
    }
    acknowledged.push_back(now());
    const auto pause = std::ranges::adjacent_find(
        acknowledged, [](Duration from, Duration to) { return to - from > kMaxTakeover; });
    if (pause != acknowledged.end()) {
      violate(fmt::format("writes pause for too long after {}", name_of(fault)),
              fmt::format("{} at {}: from {} to {}", bucket, machine.name, seconds_of(pause[0]),
                          seconds_of(pause[1])));
    }
    co_await writes.join();
  }

  asio::awaitable<void> probe(Machine& machine, std::string target,
                              std::vector<Duration>& acknowledged) {
    const test::S3Request request{"PUT", std::move(target), "probe"};
    const test::S3Response response = co_await Fleet::send(machine, request);
    if (response.status == 200) acknowledged.push_back(now());
  }

  // Clients.

  asio::awaitable<void> run_client(Dice dice, Duration until) {
    const auto any_node = [&]() -> Machine& {
      return fleet_.machines()[dice.below(fleet_.machines().size())];
    };
    while (now() < until) {
      co_await sleep(dice.between(1ms, 800ms));
      const std::string key =
          fmt::format("{}/{}-{}", dice.any_of(buckets_), Fleet::kFragile, now() / kKeyLifetime);
      Machine& machine = any_node();
      if (dice.chance(35)) {
        co_await get(machine, key);
      } else if (!co_await change(machine, key, dice)) {
        co_await put(any_node(), key, fmt::format("v{}", ++values_));  // G2: this write prevails
      }
    }
  }

  /// Sends a delete, a copy from any shard, or a put. Returns false if the outcome is unknown.
  asio::awaitable<bool> change(Machine& machine, std::string key, Dice& dice) {
    Call call{.kind = Call::Kind::write};
    test::S3Request request{dice.chance(15) ? "DELETE" : "PUT"};
    if (request.method == "PUT" && dice.chance(20)) {
      call.value = dice.any_of(buckets_);
      request.headers = {{"x-amz-copy-source", call.value + "/source"}};
    } else if (request.method == "PUT") {
      request.body = call.value = fmt::format("v{}", ++values_);
      if (dice.chance(40) && plan_.has(Ingredient::conditions)) {
        const std::string last = history_[key].empty() ? "" : history_[key].back().value;
        call.expected = last;
        request.headers.emplace_back(last.empty() ? "if-none-match" : "if-match",
                                     last.empty() ? "*" : test::single_part_etag(last));
      }
    }
    co_return co_await send(machine, key, std::move(request), std::move(call));
  }

  asio::awaitable<bool> put(Machine& machine, const std::string& key, const std::string& value) {
    return send(machine, key, {.method = "PUT", .body = value}, {Call::Kind::write, value});
  }
  asio::awaitable<bool> get(Machine& machine, const std::string& key) {
    return send(machine, key, {.method = "GET"}, {});
  }

  /// Sends `request`, and records it as `call`. Returns false if the outcome is unknown.
  asio::awaitable<bool> send(Machine& machine, std::string key, test::S3Request request,
                             Call call) {
    if (!machine.process || machine.faults.is_dead) co_return false;
    request.target = "/" + key;
    call.start = now();
    const test::S3Response response = co_await Fleet::send(machine, request);
    if (response.status != 0) call.end = now();
    call.details = fmt::format("{}: {}", machine.name, response.summary());
    const std::string error = response.error_code();
    const bool is_ok = response.is_complete && response.status < 300 && error.empty();
    const bool is_paused = call.is_write() && error == "AccessDenied" && fleet_.has_failed_over();
    if (is_ok && !call.is_write()) call.value = response.body;
    if (is_ok || (!call.is_write() && error == "NoSuchKey")) {
      call.status = Call::Status::ok;
    } else if (call.expected && (error == "PreconditionFailed" || error == "NoSuchKey")) {
      call.status = Call::Status::condition_failed;
    } else if (response.status / 100 == 4 && response.status != 409 && !is_paused) {
      violate("a valid request is refused", key + ": " + call.to_string() + response.body);
    }
    if (story_.tells_everything())
      story_.add(key + ": " + call.to_string() + (is_ok ? "" : response.body));
    const bool is_decided = call.status != Call::Status::unknown;
    if (is_decided || call.is_write()) history_[key].push_back(std::move(call));
    co_return is_decided;
  }

  /// Waits until every store holds the value that a read of `key` returns.
  asio::awaitable<void> check_stores(std::string key) {
    for (Duration pause = 1s; pause < 5min; pause *= 2) {
      bool agree = co_await get(fleet_.machines().front(), key);
      for (const auto& [region, nodes] : fleet_.options().regions) {
        const std::unique_ptr<Store> store = fleet_.open_store(region);
        const auto stored = co_await test::read_object(context_, *store, key);
        agree = agree && stored.value_or("") == history_[key].back().value;
      }
      if (agree) co_return;
      co_await sleep(pause);
    }
    violate("the stores never agree", key);
  }

  const Plan& plan_;
  SimWorld world_{Dice{plan_.seed, plan_.timing, 0, 0}.next()};
  const Context context_{world_};
  Story story_;
  Fleet fleet_{world_, story_, fleet_of(plan_)};
  std::vector<std::string> buckets_;  ///< by shard
  std::size_t values_ = 0;
  std::map<std::string, sim::KeyHistory> history_;
  std::vector<Violation> violations_;
};

}  // namespace

Report run_with_owners(const Plan& plan, Detail detail) { return OwnersRun(plan, detail).run(); }

}  // namespace godwit::swarm
