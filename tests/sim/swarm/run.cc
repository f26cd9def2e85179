#include "sim/swarm/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "sim/swarm/amnesia.h"
#include "sim/swarm/bit_rot.h"
#include "sim/swarm/direct_reader.h"
#include "sim/swarm/disaster.h"
#include "sim/swarm/inspection.h"
#include "sim/swarm/nemesis.h"
#include "sim/swarm/outsider.h"
#include "sim/swarm/store_checks.h"
#include "sim/swarm/store_faults.h"
#include "sim/swarm/subscriber.h"
#include "sim/swarm/workload.h"
#include "store/escaping/overflow.h"
#include "support/hooks.h"
#include "support/store_calls.h"
#include "support/vendor_store.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using sim::Cluster;

/// The length of a day for lifecycle rules.
constexpr Duration kShortDay = 4s;
constexpr Duration kMaxStaleness = 2s;
/// The time in which a healthy `async` target receives a small write.
constexpr Duration kMaxAsyncLag = 3s;
/// An object of the other shard. It differs in each store, and must stay so.
constexpr const char* kNeighbour = "d/k";

Cluster::Options options_of(const Plan& plan, Story& story, Subscriber& subscriber) {
  Cluster::Options options{
      .topology = plan.topology, .nodes = plan.has_node_per_store, .mode = plan.mode};
  options.stores.resize(plan.stores);
  options.is_daemon = plan.has_node_per_store;
  options.log = [&story](const std::string& node) -> LogSink& { return story.log_of(node); };
  options.s3 = {.new_buckets_in = Cluster::kGroup,
                .keys_in = Cluster::kGroup,
                .cluster_secret = "the secret of the simulated cluster"};
  if (plan.has(Ingredient::events)) {
    options.s3->webhooks = {{Subscriber::kWebhook, {.url = "http://subscriber/"}}};
    options.reach_webhooks = std::bind_front(&Subscriber::connect, &subscriber);
  }
  if (plan.has(Ingredient::locations)) {
    options.s3->new_buckets_in = options.s3->keys_in = Cluster::kHomeGroup;
    options.s3->locations = {Cluster::kGroup};
  }
  if (!plan.has(Ingredient::short_timeouts)) options.timeouts = Cluster::default_timeouts();
  if (plan.has(Ingredient::joining)) options.spares = {MemberChange::kJoiningStore};
  if (plan.has(Ingredient::shards)) options.shard = kSimulatedShard;
  options.is_shared = plan.has(Ingredient::takeover);
  if (plan.has(Ingredient::siblings)) {
    Dice dice(plan.seed, "hosts");
    options.hosts["c"] = dice.chance(60) ? "a" : "b";
    if (dice.chance(50)) options.hosts[MemberChange::kJoiningStore] = dice.chance(50) ? "a" : "b";
    if (plan.has(Ingredient::vault)) options.read_replicas = {"c"};
  }
  options.directories = plan.has(Ingredient::directories);
  options.witness = plan.has(Ingredient::witness);
  if (plan.has(Ingredient::degrade)) options.on_insufficient_acks = OnInsufficientAcks::degrade;
  if (plan.has(Ingredient::failback)) options.failover.failback = Failback::automatic;
  if (plan.has(Ingredient::stale_reads)) options.max_staleness = kMaxStaleness;
  if (plan.has(Ingredient::read_cache)) options.read_cache_size = 16 * kKiB;
  if (plan.has(Ingredient::tiering))
    options.tiers = {.has_s3_classes = true, .cold_class = "COLD", .cold_after = 4s, .min_size = 0};
  if (plan.has(Ingredient::keep_versions)) options.keep_versions = 24h;
  if (plan.has(Ingredient::scrub)) options.scrub_interval = 5s;
  if (plan.has(Ingredient::distance)) options.round_trip = 100ms;
  if (plan.has(Ingredient::narrow_links)) options.link_rate = sim::megabits(20);
  if (plan.has(Ingredient::clock_skew)) options.clock_skew = 20s;
  options.is_first_store_distant = true;
  options.tuning = draw_tuning(plan);
  options.detection.others_write = plan.has(Ingredient::direct_writer);
  if (plan.has(Ingredient::lifecycle))
    options.environment = {
        {test::require_hook(TestHook::lifecycle_day), format_duration(kShortDay)}};
  return options;
}

/// What the faults have done to a store.
enum class Damage : std::uint8_t { none, repairable, lasting };
using DamageOf = std::function<Damage(const std::string& store)>;

bool refuses_reads(const Plan& plan, const std::string& store) {
  if (!plan.has(Ingredient::refusals)) return false;
  const RefusalRule rule = RefusalRule::draw(plan);
  return rule.store == store && rule.calls == RefusalRule::Calls::reads;
}

/// Returns the first problem in a node's status, or "" if all is well.
std::string problem_in(const Plan& plan, const GroupStatus& status, const std::string& primary,
                       const DamageOf& damage_of, Exemptions& exemptions) {
  if (status.topology == Topology::primary_replica) {
    if (status.primary != primary) return "another primary";
    if (status.primary_health != Health::healthy)
      return "an unhealthy primary: " + status.primary_error;
    if (status.writes_paused_until) return "a pause of the writes";
  }
  for (const TargetStatus& target : status.targets) {
    if (target.health != Health::healthy)
      return fmt::format("an unhealthy target: {} {}", target.name, target.last_error);
    if (status.topology == Topology::primary_replica && target.standing != Standing::in_sync)
      return "a target that is not in sync: " + target.name;
    const bool lacks_only_holes =
        target.holes > 0 && target.tasks == 0 && target.dead_letters == target.holes;
    if (!target.caught_up && !(lacks_only_holes && exemptions.excuse(Exemption::holes_in_status))) {
      return fmt::format(
          "a target that lags: {} has {} tasks, {} dead letters and {} writes in doubt. {}",
          target.name, target.tasks, target.dead_letters, target.in_doubt, target.last_error);
    }
  }
  // A retry of a hole that gets HTTP 500 is in doubt.
  std::uint64_t holes = status.primary_holes;
  for (const TargetStatus& target : status.targets) holes += target.holes;
  if (status.in_doubt > holes) return "writes in doubt";
  if (status.in_doubt > 0) exemptions.excuse(Exemption::holes_in_status);
  for (const ScrubStatus& scrub : status.scrubs) {
    if (scrub.damaged + scrub.repaired > 0 && damage_of(scrub.store) == Damage::none)
      return "damage that did not happen: " + scrub.store;
    if (scrub.damaged > 0 && !(damage_of(scrub.store) == Damage::lasting &&
                               exemptions.excuse(Exemption::holes_in_status)))
      return "damage: " + scrub.store;
  }
  for (const BackgroundFailure& failure : status.background_failures) {
    // The log must report the objects that a store refuses.
    if (failure.work == "scrub" && failure.error.contains("unreadable") &&
        refuses_reads(plan, failure.store))
      continue;
    if (failure.work.starts_with("install ") && failure.work.contains(kRefusedPrefix)) continue;
    const bool reads_objects =
        failure.work == "read objects" || failure.work.starts_with("apply the lifecycle rules");
    if (reads_objects && failure.error.contains(kRefusedPrefix)) continue;
    if (failure.work.starts_with("move objects") && plan.has(Ingredient::refusals) &&
        failure.store.ends_with(RefusalRule::draw(plan).store))
      continue;
    return fmt::format("failing work: cannot {}: {}", failure.work, failure.error);
  }
  return "";
}

bool pauses_writes(const Cluster::Node& node) {
  return node.is_up && node.replicas().status().writes_paused_until;
}

bool has_undelivered_events(const Cluster::Node* node) {
  return node->gateway->metrics().events[Subscriber::kWebhook].waiting > 0;
}

class Run {
 public:
  Run(const Plan& plan, Detail detail) : plan_(plan), story_(world_, detail) {
    cluster_.options().wrap = std::bind_front(&Run::wrap, this);
  }

  Report run() {
    if (!world_.run(play())) violate("the run never ends");
    for (const std::string& key : cluster_.keys_written_at_home()) {
      if (!may_be_at_home(key)) violate("data leaves its location", key);
    }
    std::ranges::move(judge(client_.history(), expectations(), &exemptions_),
                      std::back_inserter(violations_));
    std::ranges::move(direct_reader_.judge(unsettled_from()), std::back_inserter(violations_));
    for (const Operation& operation : client_.history()) {
      const std::string result = operation.is_ok() ? "ok" : operation.response.error;
      world_.mark(fmt::format("{}: {}", name_of(operation.request.verb),
                              operation.is_decided() ? result : "failed"));
    }
    if (failovers().size() >= 3) world_.mark("three failovers may lose writes");
    if (std::ranges::any_of(failovers(), &Failover::is_forced))
      world_.mark("a store that is behind is promoted");
    return {std::move(violations_), story_.text(), world_.trace(), world_.marks(), exemptions_};
  }

 private:
  void violate(std::string rule, std::string details = {}) {
    violations_.push_back({std::move(rule), std::move(details)});
  }
  asio::awaitable<void> sleep(Duration duration) { (co_await context_.sleep(duration)).value(); }
  [[nodiscard]] Duration now() { return world_.mono_now().time_since_epoch(); }

  std::unique_ptr<Store> wrap(const std::string& name, std::unique_ptr<Store> store) {
    store = rot_.wrap(name, std::move(store));
    store = with_limits(std::move(store), {.has_conditions = !plan_.has(Ingredient::no_conditions),
                                           .has_copies = !plan_.has(Ingredient::no_copies)});
    if (plan_.has(Ingredient::refusals) && name == refusal_.store)
      store = with_refusals(std::move(store), world_, refusal_);
    const auto is_target = [this, name] { return cluster_.primary() != name; };
    if (plan_.has(Ingredient::slow_transfers)) {
      store =
          with_slow_uploads(std::move(store), {plan_.large_size / (kSlowTransfer / 1s), is_target});
    }
    if (plan_.has(Ingredient::backups)) {
      // Before a disaster, a protection must reach a target in time, or the targets would fall
      // behind.
      constexpr Bytes kPack = BackupTool::kPackSize;
      const Bytes rate = plan_.loses_store() ? 3 * kPack : kPack;
      store = with_slow_uploads(std::move(store), {rate, is_target, kPack, kPack + kKiB});
    }
    if (!plan_.has(Ingredient::vendors)) return store;
    Dice dice{plan_.seed, static_cast<std::uint64_t>(name.front())};
    store =
        std::make_unique<test::VendorStore>(std::move(store), dice.any_of(test::kVendorProfiles));
    return escaping::with_overflow(world_, std::move(store));
  }

  /// Returns the failovers of `group` that may lose writes, and how far back each one may go.
  [[nodiscard]] Failovers failovers(const std::string& group = Cluster::kGroup) {
    const bool may_force = plan_.has(Ingredient::catch_up_failover);
    if (plan_.mode != Mode::async && !may_force) return {};
    Failovers all = lossy_failovers(cluster_, plan_.mode, group);
    // A recovery point waits for its slowest object, and until a refused object has become a hole.
    const bool may_stall = plan_.has(Ingredient::slow_transfers) || plan_.has(Ingredient::refusals);
    for (Failover& each : all) {
      each.is_forced &= may_force;
      const bool is_disaster = each.time > disaster_time_;
      const Duration fault =
          is_disaster ? disaster_time_ : std::min(nemesis_.first_fault(), each.time);
      each.oldest_point = each.timely_point = fault - kMaxAsyncLag;
      if (may_stall) each.oldest_point = is_disaster ? recovery_time_ : Duration();
      if (!is_disaster && each.time > amnesia_.time())
        each.oldest_point = each.timely_point = amnesia_.time();
      hold_to_record(each);
    }
    return all;
  }

  /// Forbids the recovery points that contradict godwit's own record of `failover`.
  void hold_to_record(Failover& failover) {
    const auto record = incidents_.find(failover.epoch);
    if (failover.epoch == 0 || record == incidents_.end()) return;
    const std::optional<WallTime>& point = record->second.recovery_point;
    if (record->second.is_lossless) {
      failover.oldest_point = failover.time;
      world_.mark("a failover that could lose writes is recorded as lossless");
    } else if (point && !plan_.has(Ingredient::clock_skew)) {
      const Duration promised = now() - (world_.wall_now() - *point);
      failover.oldest_point = std::max(failover.oldest_point, std::min(promised, failover.time));
      world_.mark("a failover is recorded with its recovery point");
    }
  }

  /// Remembers the failovers that the running nodes have recorded.
  void collect_incidents() {
    for (const Cluster::Node& node : cluster_.nodes()) {
      if (!node.is_up) continue;
      for (const Incident& each : node.replicas().status().incidents) {
        if (each.kind == IncidentKind::failover) incidents_[each.epoch] = each;
      }
    }
  }

  /// Returns a flaw in the incidents of a group that has recovered, or "".
  [[nodiscard]] std::string flaw_in_incidents() {
    // A status keeps reporting refused writes, and their incident, until a client's put succeeds.
    const auto refuses = [](const Cluster::Node& node) {
      return node.is_up && node.replicas().status().refusal.has_value();
    };
    if (std::ranges::any_of(cluster_.nodes(), refuses)) return "";
    std::optional<IncidentLog> first;
    for (const Cluster::Node& node : cluster_.nodes()) {
      if (!node.is_up) continue;
      const IncidentLog log = node.replicas().status().incidents;
      if (first.value_or(log) != log) return "the nodes tell different histories";
      if (!std::ranges::all_of(log, [](const Incident& each) { return each.ended.has_value(); }))
        return "all is well, but an incident is open";
      first = log;
    }
    const auto& promotions = cluster_.promotions();
    if (first && !promotions.empty() &&
        std::ranges::count(*first, promotions.back().epoch, &Incident::epoch) == 0)
      return "a failover has no record";
    return "";
  }

  /// Returns the time from which a plain object may lack an acknowledged write without any lag.
  [[nodiscard]] Duration unsettled_from() {
    if (plan_.has(Ingredient::late_writes)) return {};
    const Failovers lossy = failovers();
    return lossy.empty() ? Duration::max() : lossy.front().time;
  }

  [[nodiscard]] bool has_restored_store() const {
    return amnesia_.has_struck() && !plan_.has(Ingredient::folder_deleted);
  }

  [[nodiscard]] bool may_have_lost_writes() {
    return !failovers().empty() || !failovers(Cluster::kHomeGroup).empty();
  }

  /// Reads the bodies that await review.
  asio::awaitable<void> read_archives() {
    for (const std::string& group : cluster_.groups()) {
      Cluster::Node& node = cluster_.node_of(cluster_.primary(group));
      const auto items =
          co_await review_items_of(Context(*node.world), node.runner(group).replicas());
      for (const auto& [key, digest] : items) archived_.emplace(key, client_.content_of(digest));
    }
  }

  [[nodiscard]] bool is_archived(const Request& put) const {
    return std::ranges::any_of(archived_, [&](const auto& entry) {
      const auto& [name, content] = entry;
      const bool is_encrypted =
          plan_.has(Ingredient::encryption) && content.starts_with(Client::kUnknownContent);
      return name.contains(put.bucket + "/" + put.key) &&
             (is_encrypted || content == put.value.substr(0, put.value.find(kInParts)));
    });
  }

  [[nodiscard]] Expectations expectations() {
    Expectations expected{.first_fault = std::min({nemesis_.first_fault(), rot_.first_flip(),
                                                   amnesia_.time(), disaster_time_}),
                          .are_final_copies_fresh = disaster_.permits_writes(),
                          .lifecycle_day = kShortDay,
                          .failovers = failovers(),
                          .home_failovers = failovers(Cluster::kHomeGroup),
                          .archive = {recovery_time_, std::bind_front(&Run::is_archived, this)}};
    if (plan_.has(Ingredient::stale_reads)) expected.max_staleness = kMaxStaleness;
    if (!plan_.has_primary()) expected.promise = Promise::last_write_wins;
    return expected;
  }

  asio::awaitable<void> play() {
    co_await set_up();
    if (plan_.has(Ingredient::direct_reader)) direct_reader_.start(500ms);
    co_await play_episodes();
    // G4 does not wait for a good status, so the disaster strikes even without one.
    bool is_serving = co_await recover();
    if (is_serving) co_await check_recovered_state();
    if (is_serving && plan_.forgets_data()) is_serving = co_await forget_data();
    if (is_serving) is_serving = co_await settle_stores();
    if (plan_.loses_store()) is_serving = co_await lose_store();
    if (is_serving) co_await check_final_state();
    co_await direct_reader_.stop();
    collect_incidents();
    if (is_serving && plan_.has(Ingredient::stale_site)) {
      if (auto violation = co_await disaster_.leave_only_stale_sites())
        violations_.push_back(*std::move(violation));
    }
    co_await cluster_.close();
  }

  asio::awaitable<void> set_up() {
    if (plan_.has(Ingredient::refusals)) story_.add(refusal_.to_string());
    for (const auto& [store, host] : cluster_.options().hosts)
      story_.add(fmt::format("the node of {} is {}", store, host));
    co_await outsider_.prefill();
    for (Store* const store : cluster_.stores()) {
      if (!plan_.has(Ingredient::shards)) break;
      (co_await test::put_object(context_, *store, kNeighbour, store->identity().url)).value();
    }
    co_await cluster_.open();
    co_await until_all_is_well();
    co_await workload_.set_up();
    if (plan_.has(Ingredient::events)) {
      if (!co_await Subscriber::subscribe(cluster_.nodes().front())) violate("cannot subscribe");
    }
    if (!std::ranges::all_of(client_.history(), &Operation::is_ok) ||
        world_.mono_now() > MonoTime(Plan::kStart)) {
      violate("a new group is not ready in time");
    }
  }

  asio::awaitable<void> play_episodes() {
    TaskGroup actors(world_.executor());
    actors.spawn(workload_.run());
    actors.spawn(nemesis_.run());
    actors.spawn(outsider_.run());
    actors.spawn(rot_.run());
    if (plan_.has(Ingredient::slow_transfers) && !plan_.loses_store())
      actors.spawn(workload_.transfer_slowly(Plan::kStart));
    co_await actors.join();
    if (!co_await nemesis_.finish_member_change())
      violate("the change of the members never completes");
  }

  /// Makes a store forget data under load. Returns true if the group has recovered.
  asio::awaitable<bool> forget_data() {
    co_await stores_.until_settled();
    co_await amnesia_.run([this] { return until_all_is_well(); });
    // The status cannot know of the fault before the node has looked at the store.
    const bool do_agree =
        co_await until_stores_agree("a store that has lost data is never repaired");
    const bool is_well = co_await recover();
    if (is_well && do_agree) co_await check_recovered_state();
    co_return is_well;
  }

  /// Lets the stores come to rest, and checks what remains below `.godwit/`. A restart before or
  /// after that makes the final reads depend on the log alone. Returns false if the status is bad.
  asio::awaitable<bool> settle_stores() {
    Dice dice(plan_.seed, "last restarts");
    const bool loses_data_dir = plan_.has(Ingredient::data_dir_lost);
    // A log that was deleted must first be rewritten.
    if (dice.chance(40) && loses_data_dir && !amnesia_.has_struck())
      co_await nemesis_.replace_process();
    auto settling = nemesis_.crashes() > 0 ? stores_.until_settled() : stores_.until_tidy();
    co_await std::move(settling);
    // Only a scan finds a body that a dead process has staged under its key's name.
    co_await outsider_.scan();
    co_await stores_.until_tidy();
    // A snapshot is the state after a crash.
    const std::size_t crashes = nemesis_.crashes() + (has_restored_store() ? 1 : 0);
    if (auto violation = co_await stores_.check_spares(crashes))
      violations_.push_back(*std::move(violation));
    if (dice.chance(60) && loses_data_dir) co_await nemesis_.replace_process();
    // With a slow witness, a failback outlasts the short timeouts of the final reads.
    if (plan_.has(Ingredient::failback) && plan_.has(Ingredient::slow_witness))
      co_await sleep(1min);
    co_return co_await until_all_is_well();
  }

  /// Destroys a store under load. Returns true if service has resumed in time.
  asio::awaitable<bool> lose_store() {
    TaskGroup clients(world_.executor());
    disaster_time_ = now() + Dice(plan_.seed, "time").between(5s, 6s);
    if (plan_.has(Ingredient::slow_transfers)) {
      // An `async` target would fall behind as soon as a protection has waited for that transfer.
      if (plan_.mode != Mode::async) disaster_time_ += FailoverConfig().max_lag;
      clients.spawn(
          workload_.transfer_slowly(plan_.mode == Mode::async ? disaster_time_ - 1s : now()));
    }
    clients.spawn(workload_.run_around(disaster_time_));
    const std::optional<Violation> violation = co_await disaster_.strike(disaster_time_);
    co_await clients.join();
    if (violation) violations_.push_back(*violation);
    co_await sleep(Expectations::kMaxCacheAge);
    if (!violation && disaster_.permits_writes()) co_await until_survivors_agree();
    co_return !violation;
  }

  /// Waits until the surviving stores are equal.
  asio::awaitable<void> until_survivors_agree() {
    for (int seconds = 1; std::ranges::any_of(running_nodes(cluster_), has_undelivered_events);
         ++seconds) {
      co_await sleep(1s);
      if (seconds == 60) co_return violate("the survivors keep undelivered events");
    }
    co_await until_stores_agree("the survivors never agree");
  }

  /// Waits until the stores are equal. After some minutes, reports `rule` and returns false.
  asio::awaitable<bool> until_stores_agree(std::string rule) {
    std::string difference;
    for (Duration pause = 1s; pause < 5min; pause *= 2) {
      difference = co_await find_difference(Cluster::kGroup);
      if (difference.empty()) co_return true;
      co_await sleep(pause);
    }
    violate(std::move(rule), difference);
    co_return false;
  }

  /// Checks that each plain file of the nodes that are down holds a whole body that a client has
  /// sent. No process has yet had the chance to repair the file.
  void check_plain_files() {
    for (const Cluster::Node& node : cluster_.nodes()) {
      if (node.is_up || !node.disk) continue;
      for (const auto& [path, inode] : sim::plain_files_of(node)) {
        const std::string bytes = read_file(*node.disk, path, kGiB).value();
        const std::string content = client_.content_of(to_hex(md5(as_bytes(bytes))));
        if (path.ends_with(kNeighbour) || !content.starts_with(Client::kUnknownContent)) continue;
        return violate("a crash leaves a damaged plain file",
                       fmt::format("{} has {} bytes", path, bytes.size()));
      }
    }
  }

  /// Waits until the stores have stopped changing. Returns false if the status stays bad.
  asio::awaitable<bool> recover() {
    const bool is_well = co_await until_all_is_well();
    if (plan_.has(Ingredient::direct_writer)) co_await outsider_.scan();
    co_await workload_.stop_expiry();
    co_await sleep(Expectations::kMaxCacheAge);
    co_return is_well&& co_await until_all_is_well();
  }

  asio::awaitable<void> check_recovered_state() {
    story_.add("all is well");
    recovery_time_ = now();
    for (int seconds = 0; seconds < 5 && !flaw_in_incidents().empty(); ++seconds)
      co_await sleep(1s);
    if (std::string flaw = flaw_in_incidents(); !flaw.empty()) violate(std::move(flaw));
    collect_incidents();
    if (may_have_lost_writes()) co_await read_archives();
    // The plain object of a write that a crash has interrupted stays until the next scan.
    if (nemesis_.crashes() > 0) co_await stores_.until_settled();
    for (const std::string& group : cluster_.groups()) {
      if ((co_await find_difference(group)).empty()) continue;
      co_await sleep(2s);
      std::string difference = co_await find_difference(group);
      if (difference.empty()) exemptions_.excuse(Exemption::late_status);
      // `problem_in` excuses one write in doubt per hole, but that write may be of another key.
      if (!difference.empty() && std::ranges::any_of(cluster_.nodes(), has_doubts)) {
        co_await sleep(cluster_.options().timeouts.late_write_window);
        difference = co_await find_difference(group);
      }
      if (!difference.empty()) violate("all is well, but the stores differ", difference);
    }
  }

  /// Checks that nothing awaits review, unless an acknowledged write may have lost a conflict.
  asio::awaitable<void> check_reviews() {
    // A restored store has objects that its log no longer explains.
    if (!plan_.has_primary() || may_have_lost_writes() || has_restored_store()) co_return;
    if (auto violation = co_await stores_.check_reviews())
      violations_.push_back(*std::move(violation));
  }

  /// Returns true if an injected fault that has not healed explains the failure of a final request.
  [[nodiscard]] bool is_explained(const Operation& failed) {
    const Request& request = failed.request;
    // A switchover to a node with a slow clock repeats the pause after a loss, as the status shows.
    if (failed.is_final && failed.got("AccessDenied") && plan_.has(Ingredient::clock_skew))
      return std::ranges::any_of(cluster_.nodes(), pauses_writes);
    if (!request.key.starts_with(kRefusedPrefix) || request.verb == Verb::list_versions ||
        !failed.got("ServiceUnavailable"))
      return false;
    // The only good copy can be unreadable, or can have been in a store that is gone.
    const bool is_holder_lost =
        disaster_.victims().size() > disaster_.victims().count(refusal_.store);
    return (refusal_.calls == RefusalRule::Calls::reads || is_holder_lost) &&
           exemptions_.excuse(Exemption::unreadable_hole);
  }

  void check_events() {
    const bool is_exact = failovers().empty();
    std::vector<Violation> broken = subscriber_.check(client_, is_exact);
    if (broken.empty() && !is_exact && !subscriber_.check(client_, /*is_exact=*/true).empty())
      exemptions_.excuse(Exemption::events_after_failover);
    if (!broken.empty() && !disaster_.permits_writes() &&
        exemptions_.excuse(Exemption::events_without_targets))
      return;
    std::ranges::move(broken, std::back_inserter(violations_));
  }

  asio::awaitable<void> check_final_state() {
    co_await check_reviews();
    client_.begin_final_reads();
    co_await outsider_.read_everything();
    co_await workload_.read_everything();
    // A late request can change a plain object, as long as the status reports that doubt.
    if (std::ranges::any_of(cluster_.nodes(), has_doubts)) co_await stores_.until_settled();
    if (auto violation =
            co_await stores_.check_plain_objects(disaster_.victims(), disaster_.permits_writes()))
      violations_.push_back(*std::move(violation));
    if (plan_.has(Ingredient::events)) check_events();
    if (disaster_.permits_writes()) co_await workload_.write_everywhere();
    const auto failed = std::ranges::find_if(client_.history(), [this](const Operation& operation) {
      // A transfer that keeps moving must not fail unless a fault interrupts it.
      const bool is_undisturbed =
          operation.request.key.starts_with(Workload::kLargePrefix) &&
          operation.end < (plan_.loses_store() ? disaster_time_ : nemesis_.first_fault());
      return (operation.is_final || is_undisturbed) && !operation.is_decided() &&
             !is_explained(operation);
    });
    if (failed != client_.history().end())
      violate("all is well, but a request fails", failed->to_string());
  }

  /// Waits until no node's status has a problem. Returns false after five minutes.
  asio::awaitable<bool> until_all_is_well() {
    std::string problem;
    std::string reporter;
    const DamageOf damage_of = [this](const std::string& store) {
      // Without a primary, a version that `keep_versions` retains belongs to one store.
      const bool may_be_unique = !plan_.has_primary() && plan_.has(Ingredient::keep_versions);
      if (rot_.has_struck(store))
        return rot_.has_struck_refused_key() || may_be_unique ? Damage::lasting
                                                              : Damage::repairable;
      return amnesia_.has_struck() && amnesia_.victim() == store ? Damage::repairable
                                                                 : Damage::none;
    };
    for (int seconds = 0; seconds < 300; ++seconds) {
      co_await sleep(1s);
      problem.clear();
      Exemptions needed;
      for (const Cluster::Node& node : cluster_.nodes()) {
        if (!node.is_up || !problem.empty()) continue;
        problem =
            problem_in(plan_, node.replicas().status(), cluster_.primary(), damage_of, needed);
        if (problem.empty() && node.home.group) {
          problem = problem_in(plan_, node.home.replicas().status(),
                               cluster_.primary(Cluster::kHomeGroup), damage_of, needed);
          if (!problem.empty()) problem.insert(0, "in the home group ");
        }
        if (problem.empty() && has_undelivered_events(&node)) problem = "undelivered events";
        reporter = node.name;
      }
      if (!problem.empty()) continue;
      exemptions_.add(needed);
      co_return true;
    }
    violate("status keeps reporting " + problem.substr(0, problem.find(':')),
            fmt::format("node {} reports {}", reporter, problem));
    co_return false;
  }

  /// Reads the stores directly, and describes a key on which they differ. Returns "" if none does.
  asio::awaitable<std::string> find_difference(const std::string& group) {
    Cluster::Names members = cluster_.members(cluster_.nodes().front(), group);
    for (const std::string& victim : disaster_.victims()) members.erase(victim);
    std::map<std::string, std::map<std::string, std::string>> digests;  // by key and store
    std::map<std::pair<std::string, Bytes>, std::size_t>
        excused;  // the copies of each key and size
    for (const std::string& name : members) {
      const auto neighbour = co_await test::read_object(context_, cluster_.store(name), kNeighbour);
      if (plan_.has(Ingredient::shards) && neighbour != cluster_.store(name).identity().url)
        co_return kNeighbour;
      const std::unique_ptr<Store> view = cluster_.view_of(name, group);
      Store& store = *view;
      const std::map<std::string, Bytes> sizes = co_await list_replicated(context_, store);
      for (const auto& [key, size] : sizes) {
        if (key.contains(kRefusedPrefix)) {
          ++excused[{key, size}];
        } else {
          digests[key][name] = co_await fingerprint(context_, store, key);
        }
      }
    }
    for (auto& [key, by_store] : digests) {
      const std::string any = by_store.begin()->second;
      if (std::ranges::all_of(members,
                              [&](const std::string& name) { return by_store[name] == any; }))
        continue;
      std::string text = key;
      for (const auto& [name, digest] : by_store)
        text += fmt::format("; {} has {}", name, digest.empty() ? "nothing" : digest);
      co_return text;
    }
    for (const auto& [object, copies] : excused) {
      if (copies != members.size()) exemptions_.excuse(Exemption::holes_in_stores);
    }
    co_return "";
  }

  const Plan& plan_;
  SimWorld world_{Dice{plan_.seed, plan_.timing, 0, 0}.next()};
  const Context context_{world_};
  Story story_;
  Exemptions& exemptions_ = story_.exemptions();
  Subscriber subscriber_{story_};
  Cluster cluster_{world_, options_of(plan_, story_, subscriber_)};
  BitRot rot_{world_, plan_, cluster_, story_};
  Client client_{world_, cluster_, story_};
  Workload workload_{world_, plan_, cluster_, client_};
  Nemesis nemesis_{world_, plan_, cluster_, story_, [this] { check_plain_files(); }};
  Outsider outsider_{world_, plan_, cluster_, client_};
  StoreChecks stores_{world_, plan_, cluster_, client_};
  Amnesia amnesia_{world_, plan_, cluster_, workload_, story_};
  Disaster disaster_{world_, plan_, cluster_, story_};
  DirectReader direct_reader_{world_, cluster_, {&client_, &disaster_.client()}};
  const RefusalRule refusal_ = RefusalRule::draw(plan_);
  Duration recovery_time_{};  ///< when all stores had returned and caught up
  std::multimap<std::string, std::string> archived_;  ///< the contents at that time, by key
  std::map<std::uint32_t, Incident> incidents_;       ///< the recorded failovers, by epoch
  Duration disaster_time_ = Duration::max();
  std::vector<Violation> violations_;
};

}  // namespace

Report run(const Plan& plan, Detail detail) { return Run(plan, detail).run(); }

}  // namespace godwit::swarm
