#include "sim/swarm/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "replica/format/stamp.h"
#include "replica/format/upload_state.h"
#include "replica/state/archive.h"
#include "sim/region.h"
#include "sim/swarm/bit_rot.h"
#include "sim/swarm/catalog_check.h"
#include "sim/swarm/disaster.h"
#include "sim/swarm/nemesis.h"
#include "sim/swarm/outsider.h"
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
constexpr const char* kArchive = ".godwit/conflicts/";

Cluster::Options options_of(const Plan& plan, Story& story, Subscriber& subscriber) {
  Cluster::Options options{
      .topology = plan.topology, .nodes = plan.has_node_per_store, .mode = plan.mode};
  options.stores.resize(plan.stores);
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
  options.witness = plan.has(Ingredient::witness);
  if (plan.has(Ingredient::degrade)) options.on_insufficient_acks = OnInsufficientAcks::degrade;
  if (plan.has(Ingredient::failback)) options.failover.failback = Failback::automatic;
  if (plan.has(Ingredient::stale_reads)) options.max_staleness = kMaxStaleness;
  if (plan.has(Ingredient::keep_versions)) options.keep_versions = 24h;
  if (plan.has(Ingredient::scrub)) options.scrub_interval = 5s;
  if (plan.has(Ingredient::distance)) options.round_trip = 100ms;
  if (plan.has(Ingredient::clock_skew)) options.clock_skew = 20s;
  options.detection.others_write = plan.has(Ingredient::direct_writer);
  if (plan.has(Ingredient::lifecycle))
    options.environment = {
        {test::require_hook(TestHook::lifecycle_day), format_duration(kShortDay)}};
  return options;
}

/// Returns the first problem in a node's status, or "" if all is well.
std::string problem_in(const GroupStatus& status, const std::string& primary, const BitRot& rot,
                       Exemptions& exemptions) {
  if (status.topology == Topology::primary_replica) {
    if (status.primary != primary) return "another primary";
    if (status.primary_health != Health::healthy)
      return "an unhealthy primary: " + status.primary_error;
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
    if (scrub.damaged + scrub.repaired > 0 && !rot.has_struck(scrub.store))
      return "damage that did not happen: " + scrub.store;
    if (scrub.damaged > 0) return "damage: " + scrub.store;
  }
  if (status.background_failures.empty()) return "";
  const BackgroundFailure& failure = status.background_failures.front();
  return fmt::format("failing work: cannot {}: {}", failure.work, failure.error);
}

/// Returns true for the keys that every store must hold. Each store has its own marker, safety
/// copies, conflict archive and staged parts.
bool is_replicated(const std::string& key) {
  return !key.starts_with(catalog::kInternalKeys) || key.starts_with(catalog::kSystemKeys) ||
         key.starts_with(catalog::kVersionKeys);
}

/// Returns true for the keys that the home group may hold, and their safety copies. Any other key
/// belongs to a bucket with a location, even if the key does not name its bucket, as with parts and
/// events.
bool may_be_at_home(const std::string& key) {
  constexpr std::array kAllowed{
      ".godwit/cut/",         ".godwit/group",           ".godwit/overflow/",
      ".godwit/probes/",      ".godwit/system/buckets/", ".godwit/system/data-keys/",
      ".godwit/system/keys/", ".godwit/safety/deletes/"};
  // A body that waits for a cut is named after its write, whose key the home group has received.
  // The delete journal likewise holds only rows of the home group's own catalog.
  return key.contains(kRoamingPrefix) ||
         std::ranges::any_of(kAllowed, [&](const char* part) { return key.contains(part); });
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
    const bool has_ended = world_.run(play());
    if (!has_ended) violate("the run never ends");
    for (const std::string& key : cluster_.keys_written_at_home()) {
      if (!may_be_at_home(key)) violate("data leaves its location", key);
    }
    std::ranges::move(judge(client_.history(), expectations(), &exemptions_),
                      std::back_inserter(violations_));
    for (const Operation& operation : client_.history()) {
      const std::string result = operation.is_ok() ? "ok" : operation.response.error;
      world_.mark(fmt::format("{}: {}", name_of(operation.request.verb),
                              operation.is_decided() ? result : "failed"));
    }
    if (failovers().size() >= 3) world_.mark("three failovers may lose writes");
    if (std::ranges::any_of(failovers(), &Failover::is_forced))
      world_.mark("a store that is behind is promoted");
    Report report{std::move(violations_), story_.text(), world_.trace(), world_.marks()};
    // Reading the stores any earlier would change the run.
    if (has_ended && may_need_review_ && !world_.run(count_reviews()))
      report.violations.push_back({"the run never ends"});
    report.exemptions = exemptions_;
    return report;
  }

 private:
  void violate(std::string rule, std::string details = {}) {
    violations_.push_back({std::move(rule), std::move(details)});
  }
  asio::awaitable<void> sleep(Duration duration) { (co_await context_.sleep(duration)).value(); }
  [[nodiscard]] Duration now() { return world_.mono_now().time_since_epoch(); }

  std::unique_ptr<Store> wrap(const std::string& name, std::unique_ptr<Store> store) {
    store = rot_.wrap(name, std::move(store));
    if (plan_.has(Ingredient::refusals) && name == refusal_.store)
      store = with_refusals(std::move(store), world_, refusal_);
    const auto is_target = [this, name] { return cluster_.primary() != name; };
    if (plan_.has(Ingredient::slow_transfers)) {
      store =
          with_slow_uploads(std::move(store), {plan_.large_size / (kSlowTransfer / 1s), is_target});
    }
    if (plan_.has(Ingredient::backups)) {
      // Before a disaster, a protection must get its cut in time, or the targets would fall behind.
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
    // A cut waits for its slowest object, and until a refused object has become a hole.
    const bool may_stall = plan_.has(Ingredient::slow_transfers) || plan_.has(Ingredient::refusals);
    for (Failover& each : all) {
      each.is_forced &= may_force;
      const bool is_disaster = each.time > disaster_time_;
      const Duration fault =
          is_disaster ? disaster_time_ : std::min(nemesis_.first_fault(), each.time);
      each.oldest_point = each.timely_point = fault - kMaxAsyncLag;
      if (may_stall) each.oldest_point = is_disaster ? recovery_time_ : Duration();
    }
    return all;
  }

  [[nodiscard]] bool may_have_lost_writes() {
    return !failovers().empty() || !failovers(Cluster::kHomeGroup).empty();
  }

  /// Reads the entries that await review in all stores, including those that have left.
  asio::awaitable<void> read_archives() {
    for (const std::string& group : cluster_.groups()) {
      for (const auto* const names : {&cluster_.options().stores, &cluster_.options().spares}) {
        for (const std::string& name : *names) co_await read_archive(cluster_.view_of(name, group));
      }
    }
  }

  asio::awaitable<void> read_archive(std::unique_ptr<Store> store) {
    const auto names = (co_await replica::archived_names(context_, *store)).value();
    for (const std::string& name : names) {
      if (const auto aside = replica::parse_set_aside(name); aside && !aside->is_put()) continue;
      const std::string digest = co_await sim::digest_at(context_, *store, kArchive + name);
      archived_.emplace(name, client_.content_of(digest));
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
    Expectations expected{
        .first_fault = std::min({nemesis_.first_fault(), rot_.first_flip(), disaster_time_}),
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
    co_await play_episodes();
    // G4 does not wait for a good status, so the disaster strikes even without one.
    bool is_serving = co_await recover();
    if (is_serving) co_await check_recovered_state();
    are_failovers_clean_ = nemesis_.are_failovers_clean();  // a lost primary never returns
    if (plan_.loses_store()) is_serving = co_await lose_store();
    if (is_serving) co_await check_final_state();
    if (is_serving && plan_.has(Ingredient::stale_site)) {
      if (auto violation = co_await disaster_.leave_only_stale_sites())
        violations_.push_back(*std::move(violation));
    }
    check_invariants();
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
      if (seconds == 60 && exemptions_.excuse(Exemption::inherited_events)) break;
    }
    std::string difference;
    for (Duration pause = 1s; pause < 5min; pause *= 2) {
      difference = co_await find_difference(Cluster::kGroup);
      if (difference.empty()) co_return;
      co_await sleep(pause);
    }
    violate("the survivors never agree", difference);
  }

  /// Checks the catalogs of all nodes, including stopped nodes. Reports each rule only once.
  void check_invariants() {
    Catalogs catalogs;
    for (const Cluster::Node& node : cluster_.nodes()) catalogs.merge(node.engine.contents());
    const bool is_changing = plan_.has(Ingredient::joining) || plan_.has(Ingredient::leaving);
    for (const auto& [rule, details] :
         check_catalogs(catalogs, is_changing ? MemberSet::changing : MemberSet::fixed)) {
      if (std::ranges::count(violations_, rule, &Violation::rule) > 0) continue;
      story_.add(rule);
      violate(rule, details);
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
    if (may_have_lost_writes()) co_await read_archives();
    for (const std::string& group : cluster_.groups()) {
      if ((co_await find_difference(group)).empty()) continue;
      co_await sleep(2s);
      std::string difference = co_await find_difference(group);
      if (difference.empty()) exemptions_.excuse(Exemption::late_status);
      // `problem_in` excuses one write in doubt per hole, but that write may be of another key.
      const auto has_doubts = [](const Cluster::Node& node) {
        return node.is_up && node.replicas().status().in_doubt > 0;
      };
      if (!difference.empty() && std::ranges::any_of(cluster_.nodes(), has_doubts)) {
        co_await sleep(cluster_.options().timeouts.late_write_window);
        difference = co_await find_difference(group);
      }
      if (!difference.empty()) violate("all is well, but the stores differ", difference);
    }
  }

  /// Checks that nothing awaits review, unless an acknowledged write may have lost a conflict.
  asio::awaitable<void> check_reviews() {
    if (!plan_.has_primary() || may_have_lost_writes()) co_return;
    may_need_review_ = !are_failovers_clean_;
    if (may_need_review_) co_return;
    if (!cluster_.promotions().empty()) world_.mark("a failover is clean");
    const std::string item = co_await find_review_item();
    if (!item.empty()) violate("a conflict awaits review without cause", item);
  }

  asio::awaitable<void> count_reviews() {
    if (!(co_await find_review_item()).empty()) exemptions_.excuse(Exemption::needless_review);
  }

  /// Describes an entry that awaits review. Returns "" if there is none.
  asio::awaitable<std::string> find_review_item() {
    for (const std::string& name : cluster_.nodes().front().config) {
      const std::unique_ptr<Store> store = cluster_.view_of(name);
      const auto entries = (co_await replica::archived_names(context_, *store)).value();
      if (!entries.empty()) co_return name + " has " + entries.front();
    }
    co_return "";
  }

  /// Returns true if `failover` may have gone back to a hole for the version that `read` asks for,
  /// after a lost write had destroyed that version's body at the former primary.
  [[nodiscard]] bool may_land_on_hole(const Request& read, const Failover& failover) const {
    const auto reaches_refusing_store = [&](const Operation& each) {
      return each.epoch == failover.epoch && each.origin.ends_with(">" + refusal_.store);
    };
    const auto may_destroy_body = [&](const Operation& each) {
      const Request& write = each.request;
      if (write.bucket != read.bucket || write.key != read.key || each.start > failover.time ||
          each.end < std::max(refusal_.start, failover.oldest_point))
        return false;
      if (write.verb == Verb::remove_version)
        return read.version.empty() || read.version == write.version;
      const auto& created = each.response.versions;
      return write.verb <= Verb::remove && (created.empty() || created.front().id == kNullId) &&
             (read.version.empty() || read.version == kNullId);
    };
    return std::ranges::any_of(client_.history(), reaches_refusing_store) &&
           std::ranges::any_of(client_.history(), may_destroy_body);
  }

  /// Returns true if an injected fault that has not healed explains the failure of a final request.
  [[nodiscard]] bool is_explained(const Operation& failed) {
    const Request& request = failed.request;
    // A write that the survivors cannot commit blocks the reads of its subject.
    const auto blocks = [&](const Operation& write) {
      // The first change of tags in a bucket also writes the bucket's record.
      const bool shares_record = write.request.verb == Verb::set_tags && request.key.empty();
      return write.is_write() && write.end > disaster_time_ - 1s &&
             write.request.bucket == request.bucket &&
             (write.request.key == request.key || write.request.key.empty() || shares_record);
    };
    if (!disaster_.permits_writes() && std::ranges::any_of(client_.history(), blocks))
      return exemptions_.excuse(Exemption::uncommitted_write);
    if (!request.key.starts_with(kRefusedPrefix) || request.verb == Verb::list_versions ||
        !failed.got("ServiceUnavailable"))
      return false;
    if (!failed.is_write() &&
        std::ranges::any_of(failovers(), std::bind_front(&Run::may_land_on_hole, this, request)))
      return exemptions_.excuse(Exemption::landing_on_hole);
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
    for (int seconds = 0; seconds < 300; ++seconds) {
      co_await sleep(1s);
      problem.clear();
      Exemptions needed;
      for (const Cluster::Node& node : cluster_.nodes()) {
        if (!node.is_up || !problem.empty()) continue;
        problem = problem_in(node.replicas().status(), cluster_.primary(), rot_, needed);
        if (problem.empty() && node.home.group) {
          problem = problem_in(node.home.group->status(), cluster_.primary(Cluster::kHomeGroup),
                               rot_, needed);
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

  /// Returns the MD5 of an object, and the label that holds its version ID and its original lock.
  asio::awaitable<std::string> fingerprint(Store& store, const std::string& key) {
    const std::string digest = co_await sim::digest_at(context_, store, key);
    Result<ObjectInfo> info = co_await store.head(context_, key);
    co_return info ? digest + " " + info->metadata.user[replica::kLabelMetadata] : digest;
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
      const auto listing = store.list({.page_size = 1'000'000});
      const std::vector<ListEntry> entries = (co_await listing->next(context_)).value();
      for (const ListEntry& entry : entries) {
        const bool is_skipped =
            plan_.has_primary() && plan_.mode == Mode::async && replica::is_upload_state(entry.key);
        if (!is_replicated(entry.key)) continue;
        if (is_skipped || entry.key.contains(kRefusedPrefix)) {
          ++excused[{entry.key, entry.size}];
        } else {
          digests[entry.key][name] = co_await fingerprint(store, entry.key);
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
      if (copies == members.size()) continue;
      exemptions_.excuse(object.first.contains(kRefusedPrefix) ? Exemption::holes_in_stores
                                                               : Exemption::async_parts);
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
  Nemesis nemesis_{world_, plan_, cluster_, story_, [this] { check_invariants(); }};
  Outsider outsider_{world_, plan_, cluster_, client_};
  Disaster disaster_{world_, plan_, cluster_, story_};
  const RefusalRule refusal_ = RefusalRule::draw(plan_);
  bool are_failovers_clean_ = true;
  bool may_need_review_ = false;  ///< although no acknowledged write was lost
  Duration recovery_time_{};      ///< when all stores had returned and caught up
  std::multimap<std::string, std::string> archived_;  ///< the contents at that time, by entry name
  Duration disaster_time_ = Duration::max();
  std::vector<Violation> violations_;
};

}  // namespace

Report run(const Plan& plan, Detail detail) { return Run(plan, detail).run(); }

}  // namespace godwit::swarm
