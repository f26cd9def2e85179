#include "sim/primaries_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sim/cluster.h"
#include "sim/process.h"
#include "sim/region.h"
#include "sim/register.h"
#include "store/memory/memory_store.h"
#include "store/objects.h"
#include "support/moved_store.h"
#include "support/sim/chaos.h"
#include "support/store_calls.h"

namespace godwit::sim {
namespace {

using namespace std::chrono_literals;
using Node = Cluster::Node;

constexpr Duration kWindow = 1min;  ///< for late writes
constexpr Duration kCallTimeout = 90s;

/// A put or a delete, by a client or by another program.
struct Write {
  std::string body;  ///< "" for a delete; otherwise the size identifies a client's put
  std::string region;
  MonoTime begun{};
  MonoTime ended = MonoTime::max();
  bool is_acknowledged = false;
  std::string seen = {};  ///< the object that the region had shown just before, if it was asked
};

/// The state of one node beside the cluster's.
struct Machine {
  Process process = {};
  std::uint64_t disk = 0;  ///< see test::MovedStore
  std::optional<kv::SimEngine> saved = {};
};

class PrimariesRun {
 public:
  PrimariesRun(const PrimariesScenario& scenario, std::uint64_t seed)
      : scenario_(scenario), world_(seed) {
    backups_.add(memory_scheme());
  }
  PrimariesRun(PrimariesRun&&) = delete;

  Outcome run() {
    if (!world_.run(play())) violate("the run never ends");
    outcome_.trace = world_.trace();
    outcome_.coverage_marks = world_.marks();
    return std::move(outcome_);
  }

 private:
  bool strikes(double share) { return happens(world_, share); }
  std::string any_key() { return fmt::format("k{}", world_.random() % scenario_.keys); }
  const std::vector<std::string>& regions() { return cluster_.options().stores; }
  std::string any_region() { return regions()[world_.random() % regions().size()]; }
  Machine& machine_of(const std::string& region) {
    return machines_[cluster_.node_of(region).name];
  }
  group::GroupInterface& group_of(const std::string& region) {
    return cluster_.node_of(region).replicas();
  }
  Context call_at(const std::string& region) {
    return Context(*cluster_.node_of(region).world).with_timeout(kCallTimeout);
  }
  void violate(const std::string& what) { outcome_.violations.push_back(what); }
  asio::awaitable<void> sleep(Duration duration) { (co_await context_.sleep(duration)).value(); }

  Cluster::Options options() {
    Cluster::Options options{
        .topology = scenario_.leaderless ? Topology::leaderless : Topology::multi_primary,
        .nodes = scenario_.nodes,
        .mode = Mode::async,
        .conflict_resolution = scenario_.conflicts,
        .keep_versions = scenario_.keep_versions};
    options.stores.resize(scenario_.regions);
    options.timeouts.late_write_window = kWindow;
    // `check_retention` finds only the bodies that are objects of their own.
    const bool inlines = scenario_.keep_versions == Duration() && strikes(0.5);
    options.tuning = {.max_inline_size = inlines ? kKiB : 0, .segments_per_checkpoint = 8};
    options.wrap = std::bind_front(&PrimariesRun::wrap, this);
    return options;
  }

  /// Adds the crashes and the failing calls. If machines move, ETags depend on the disk.
  std::unique_ptr<Store> wrap(const std::string& region, std::unique_ptr<Store> store) {
    Machine& machine = machine_of(region);
    const Border border{.away = &machine.process.dead,
                        .on_call = [this, region] { step(cluster_.node_of(region)); },
                        .lateness = [] { return std::nullopt; },
                        .region = &cluster_.store(region)};
    store = with_border(std::move(store), border);
    if (scenario_.moves > 0)
      store = std::make_unique<test::MovedStore>(std::move(store), machine.disk);
    return with_chaos(std::move(store), &faults_);
  }

  /// Counts one step of the node's process, and crashes the process at its chosen step.
  void step(Node& node) {
    Process& process = machines_[node.name].process;
    if (!process.step()) return;
    ++outcome_.crashes;
    node.engine.crash(process.dies_by);
    cluster_.network().cut(node.name, true);
  }

  asio::awaitable<void> play() {
    for (std::uint64_t left = scenario_.processes; left > 0; --left) co_await run_processes(left);
    co_await start_all();
    co_await settle();
    if (scenario_.others > 0 || was_emptied_) co_await scan();
    for (const auto& [key, writes] : writes_) co_await check_key(key);
    if (scenario_.keep_versions > Duration()) co_await check_retention();
    if (scenario_.nodes && !scenario_.leaderless) co_await check_conflict();
    co_await cluster_.close();
  }

  // Faults.

  asio::awaitable<void> start_all() {
    for (Node& node : cluster_.nodes()) {
      machines_[node.name].process = {};
      cluster_.network().cut(node.name, false);
      co_await cluster_.start(node);
    }
  }

  void begin_faults() {
    faults_ = scenario_.calls_fail;
    cluster_.options().late = scenario_.late;
    cluster_.lose(scenario_.lost);
    for (auto& [name, machine] : machines_) {
      if (!strikes(scenario_.crashes)) continue;
      machine.process = {.dies_at = 1 + (world_.random() % 400),
                         .dies_by = strikes(0.5) ? Crash::power : Crash::process};
    }
  }

  void end_faults() {
    faults_ = {};
    cluster_.options().late = 0;
    cluster_.lose(0);
    for (auto& [name, machine] : machines_) machine.process.dies_at = 0;
  }

  /// Runs one process on each node. `left` includes these processes.
  asio::awaitable<void> run_processes(std::uint64_t left) {
    if (strikes(scenario_.clocks)) world_.set_wall_clock(up_to(world_, 1h) - 30min);
    co_await start_all();
    begin_faults();
    TaskGroup clients(world_.executor());
    for (std::uint64_t i = 0; i < scenario_.clients; ++i) clients.spawn(client());
    co_await clients.join();
    end_faults();
    const bool is_first = left == scenario_.processes;
    const bool all_live =
        std::ranges::none_of(machines_, [](auto& each) { return each.second.process.dead; });
    // Pick at random the process after which a store or catalog is lost. Include the last process,
    // after which no client write can hide a deleted object that wrongly reappears.
    const bool is_due = !is_first && !has_lost_state_ && all_live && world_.random() % left == 0;
    const bool is_ruined = is_due && strikes(scenario_.ruins);
    if (is_ruined) co_await settle();
    for (Node& node : cluster_.nodes()) {
      Machine& machine = machines_[node.name];
      auto ending =
          machine.process.dead ? cluster_.kill(node, machine.process.dies_by) : cluster_.stop(node);
      co_await std::move(ending);
      if (strikes(scenario_.moves)) ++machine.disk;
    }
    if (is_first) co_await save();
    if (is_ruined) co_await ruin(any_region());
    if (!has_lost_state_ && strikes(scenario_.new_disks)) co_await lose_disk(any_region());
  }

  kv::SimEngine empty_catalogs() {
    return kv::SimEngine([this] { return world_.random(); });
  }
  std::unique_ptr<Store> backup_of(const std::string& region) {
    return backups_.open(world_, {.scheme = "memory", .name = region}).value();
  }

  /// Destroys a node's disk. Acknowledged writes survive, because they required several replicas.
  asio::awaitable<void> lose_disk(std::string region) {
    has_lost_state_ = true;
    cluster_.node_of(region).engine = empty_catalogs();
    co_await remove_all(context_, cluster_.store(region));
  }

  /// Saves a snapshot of the stores and catalogs, to which a later fault rolls back.
  asio::awaitable<void> save() {
    for (const Node& node : cluster_.nodes()) machines_[node.name].saved.emplace(node.engine);
    for (const std::string& region : regions()) {
      const std::unique_ptr<Store> backup = backup_of(region);
      co_await copy_all(context_, cluster_.store(region), *backup, Copied::all);
    }
  }

  asio::awaitable<void> ruin(std::string region) {
    enum Kind : std::uint8_t { store_lost, store_old, catalogs_lost, catalogs_old, machine_old };
    has_lost_state_ = true;
    const std::uint64_t kind = world_.random() % (scenario_.nodes ? 5 : 4);
    kv::SimEngine& catalogs = cluster_.node_of(region).engine;
    // godwit takes an empty store for an unmounted disk, until the operator deletes the `data_dir`.
    if (kind == catalogs_lost || kind == store_lost) catalogs = empty_catalogs();
    if (kind == catalogs_old || kind == machine_old) catalogs = *machine_of(region).saved;
    if (kind == catalogs_lost || kind == catalogs_old) co_return;
    co_await remove_all(context_, cluster_.store(region));
    if (kind == store_lost) co_return;
    const bool drops_metadata = kind == store_old && strikes(0.5);  // as some backup tools do
    const Copied copied = drops_metadata ? Copied::bytes : Copied::all;
    const std::unique_ptr<Store> backup = backup_of(region);
    co_await copy_all(context_, *backup, cluster_.store(region), copied);
  }

  /// Deletes all objects of a store one by one, starting with those below `.godwit/`.
  asio::awaitable<void> empty(Store& store) {
    if (std::exchange(is_emptying_, true)) co_return;
    was_emptied_ = true;
    const std::vector<ListEntry> entries = co_await list_all(context_, store);
    const bool is_gradual = strikes(0.5);
    for (const ListEntry& entry : entries) {
      (co_await remove_one(context_, store, entry.key)).value();
      if (is_gradual) co_await sleep(up_to(world_, Duration(2min) / std::ssize(entries)));
    }
    is_emptying_ = false;
  }

  /// Deletes or writes an object directly in a store. Some writes repeat an earlier body.
  asio::awaitable<void> interfere(std::string region, std::string key) {
    std::vector<Write>& writes = writes_[key];
    std::string body = strikes(0.3) ? "" : next_body(key);
    if (!writes.empty() && strikes(0.3)) body = writes[world_.random() % writes.size()].body;
    writes.push_back({body, region, world_.mono_now()});
    if (body.empty()) {
      (co_await remove_one(context_, cluster_.store(region), key)).value();
    } else {
      (co_await test::put_object(context_, cluster_.store(region), key, body)).value();
    }
  }

  asio::awaitable<void> take_away(std::string region) {
    const Process& process = machine_of(region).process;
    if (process.dead || !away_.insert(region).second) co_return;
    const bool is_node = scenario_.nodes && strikes(0.5);
    const auto set_away = [&](bool is_away) {
      is_node ? cluster_.network().cut(region, is_away) : cluster_.set_away(region, is_away);
    };
    set_away(true);
    co_await sleep(up_to(world_, 30s));
    away_.erase(region);
    if (!process.dead) set_away(false);
  }

  // Clients.

  asio::awaitable<void> client() {
    for (std::uint64_t i = 0; i < scenario_.calls; ++i) {
      co_await sleep(up_to(world_, 200ms));
      const std::string region = any_region();
      if (machine_of(region).process.dead) continue;
      const std::string key = any_key();
      if (strikes(scenario_.reads)) {
        co_await read(region, key);
      } else if (strikes(scenario_.conditions)) {
        co_await exchange(region, key);
      } else {
        Write change{strikes(scenario_.removals) ? "" : next_body(key), region};
        if (strikes(0.5) && !scenario_.leaderless) {
          const std::optional<Seen> seen = co_await read(region, key);
          if (seen) change.seen = seen->body;
        }
        co_await write(key, std::move(change), std::nullopt);
      }
      if (strikes(scenario_.others)) co_await interfere(region, any_key());
      if (strikes(scenario_.outages)) co_await take_away(region);
      if (strikes(scenario_.emptied)) co_await empty(cluster_.store(region));
    }
  }

  /// A review item tells only the key and the size of its write, so each put has its own size.
  std::string next_body(const std::string& key) {
    ++bodies_;
    return fmt::format("{:.<{}}", fmt::format("{}-{}", key, bodies_), 16 + bodies_);
  }
  static std::string name_of(const std::string& body) {
    return body.empty() ? "nothing" : body.substr(0, body.find('.'));
  }

  /// Returns true if the write is acknowledged.
  asio::awaitable<bool> write(std::string key, Write change, std::optional<Expected> expected) {
    change.begun = world_.mono_now();
    const std::size_t id = registers_[key].begin(change.body, change.begun);
    const Context context = call_at(change.region);
    WriteParams options;
    options.expected = std::move(expected);
    options.region = change.region;
    MemoryBody bytes(change.body);
    const transfer::Incoming incoming{.body = &bytes, .size = change.body.size()};
    group::GroupInterface& group = group_of(change.region);
    auto writing = change.body.empty() ? group.remove(context, key, options)
                                       : group.put(context, key, incoming, options);
    const Result<Receipt> written = co_await std::move(writing);
    change.ended = world_.mono_now();
    change.is_acknowledged = written.has_value();
    if (written) registers_[key].end(id, change.ended);
    ++(written ? outcome_.copies : outcome_.failures);
    writes_[key].push_back(std::move(change));
    co_return written.has_value();
  }

  struct Seen {
    std::string body;  ///< "" if there is no object
    Expected state;
  };

  /// Reads from a quorum in a leaderless group, and otherwise from the region's store.
  asio::awaitable<std::optional<Seen>> read(std::string region, std::string key) {
    const MonoTime begun = world_.mono_now();
    const Context context = call_at(region);
    const ReadOptions options{.from = scenario_.leaderless ? "" : region, .region = region};
    const auto got = co_await group_of(region).get(context, key, options);
    Result<std::string> body;
    if (got) body = co_await read_all(*got->object.body, kMiB);
    if (!body || (!got && got.error().code() != Code::not_found)) {
      ++outcome_.failures;
      co_return std::nullopt;
    }
    if (scenario_.leaderless && !registers_[key].may_show(*body, begun))
      violate(fmt::format("{}: a read returned a replaced version: {}", key, name_of(*body)));
    Seen seen{*std::move(body), Expected()};
    if (got) seen.state.version = got->version;
    co_return seen;
  }

  /// Reads a key, then writes it on condition that the key is unchanged.
  asio::awaitable<void> exchange(std::string region, std::string key) {
    const std::optional<Seen> seen = co_await read(region, key);
    if (!seen) co_return;
    const MonoTime begun = world_.mono_now();
    const Write change{next_body(key), region};
    if (!co_await write(key, change, seen->state)) co_return;
    if (!registers_[key].may_show(seen->body, begun))
      violate(key + ": a conditional write succeeded although its condition was false");
    const bool is_first = seen->body.empty() || exchanged_.insert(seen->body).second;
    if (!is_first) violate(key + ": two conditional writes both replaced the same version");
  }

  // Oracles.

  /// Waits until the late writes have arrived, and all replicas report that they have caught up.
  asio::awaitable<void> settle() {
    co_await sleep(2 * kWindow + 30s);
    // A store merges no write from the future, and the clock may have gone back by an hour.
    const MonoTime limit = world_.mono_now() + 10min + (scenario_.clocks > 0 ? 1h : 0h);
    while (!backlog().empty() && world_.mono_now() < limit) co_await sleep(1s);
    if (!backlog().empty()) co_await drop_lost_losers();
    if (backlog().empty()) co_return;
    const std::string items = co_await describe_review();
    violate("the replicas never agree:" + backlog() + items);
  }

  asio::awaitable<std::string> describe_review() {
    const ReviewQuery all;
    std::string text;
    for (Node& node : cluster_.nodes()) {
      const Context context = call_at(node.name);
      const ReviewPage page = (co_await node.group->archive().review(context, all)).value();
      for (const ReviewItem& item : page.items) {
        if (item.kind == ReviewKind::dead_letter)
          text += fmt::format(" {} lacks {}: {}.", item.store, item.key, item.reason);
      }
    }
    co_return text;
  }

  /// A store can list a loser whose body it has never got, and that its writer has replaced since.
  /// `check_key` still fails if a put that nothing has replaced is gone.
  asio::awaitable<void> drop_lost_losers() {
    const ReviewQuery all;
    for (Node& node : cluster_.nodes()) {
      const Context context = call_at(node.name);
      auto& archive = node.group->archive();
      const std::vector<ReviewItem> items = (co_await archive.review(context, all)).value().items;
      for (const ReviewItem& item : items) {
        const auto is_lost = [&item](const ReviewItem& other) {
          return other.key == item.key && other.store == item.store &&
                 other.reason.contains("a losing version");
        };
        if (item.kind == ReviewKind::conflict && std::ranges::any_of(items, is_lost))
          (co_await archive.resolve(context, item.id, ReviewAction::drop, nullptr)).value();
      }
    }
    co_await sleep(1min);
  }

  /// Describes the work that the nodes report, or returns "".
  std::string backlog() {
    std::string text;
    for (const Node& node : cluster_.nodes()) {
      const GroupStatus status = node.replicas().status();
      if (status.in_doubt > 0) text += fmt::format(" {} has writes in doubt.", node.name);
      for (const TargetStatus& store : status.targets) {
        // A version whose only copy another program has destroyed remains a hole. `agreed_body`
        // checks that no store lacks a current object that another store has.
        const bool may_have_holes = was_emptied_ || scenario_.others > 0;
        const bool lacks_only_lost = may_have_holes && store.holes > 0 && store.tasks == 0;
        if (store.caught_up || lacks_only_lost) continue;
        text += fmt::format(" {} has {} tasks and {} dead letters ({}).", store.name, store.tasks,
                            store.dead_letters, store.last_error);
      }
    }
    return text;
  }

  /// Makes godwit notice the changes that have bypassed it.
  asio::awaitable<void> scan() {
    for (Node& node : cluster_.nodes()) {
      const Context context = call_at(node.name);
      co_await node.group->upkeep().scan(context);
    }
    co_await settle();
  }

  /// Returns the sizes of the versions of `key` that await review at any node.
  asio::awaitable<std::set<Bytes>> sizes_in_review(std::string key) {
    const ReviewQuery query{.prefix = key};
    std::set<Bytes> sizes;
    for (Node& node : cluster_.nodes()) {
      const Context context = call_at(node.name);
      const ReviewPage page = (co_await node.group->archive().review(context, query)).value();
      for (const ReviewItem& item : page.items) sizes.insert(item.size);
    }
    co_return sizes;
  }

  /// Checks oracle 1, and returns the body of `key`.
  asio::awaitable<std::string> agreed_body(std::string key) {
    // Read the stores first, because a read through godwit could repair a mismatch.
    std::set<std::string> bodies;
    for (const std::string& region : regions()) {
      const auto stored = co_await test::read_object(context_, cluster_.store(region), key);
      bodies.insert(stored.value_or(""));
    }
    // A store keeps its earlier object in the place of a version whose only copy is destroyed.
    const std::string first = regions().front();
    const Context context = call_at(first);
    const ReadOptions own{.from = first};
    const Result<Head> current = co_await group_of(first).head(context, key, own);
    const bool may_be_lost = (was_emptied_ || scenario_.others > 0) && current &&
                             !std::ranges::contains(bodies, current->info.size, &std::string::size);
    if (bodies.size() > 1 && !may_be_lost) {
      violate(fmt::format("{}: the stores hold different objects: {} and {}", key,
                          name_of(*bodies.begin()), name_of(*bodies.rbegin())));
    }
    for (const std::string& region : regions()) {
      const std::optional<Seen> seen = co_await read(region, key);
      if (seen ? !bodies.contains(seen->body) : !may_be_lost)
        violate(fmt::format("{}: a read at {} does not return the stores' object", key, region));
    }
    co_return *bodies.begin();
  }

  asio::awaitable<void> check_key(std::string key) {
    const std::string body = co_await agreed_body(key);
    const std::set<Bytes> in_review = co_await sizes_in_review(key);
    const std::vector<Write>& writes = writes_.at(key);
    if (!body.empty() && !std::ranges::contains(writes, body, &Write::body))
      co_return violate(key + ": the stored version was never written");
    if (was_emptied_) co_return;
    const auto may_remain = [&](const Write& put) {
      const auto replaces = [&](const Write& other) {
        const bool follows = put.is_acknowledged && other.region == put.region;
        return other.is_acknowledged && other.begun > put.ended && (follows || other.seen == body);
      };
      return put.body == body && std::ranges::none_of(writes, replaces);
    };
    if (!body.empty() && std::ranges::none_of(writes, may_remain))
      violate(fmt::format("{}: a replaced version has reappeared: {}", key, name_of(body)));
    for (const Write& put : writes) {
      const auto may_replace = [&](const Write& other) {
        return &other != &put && other.ended >= put.begun;
      };
      if (put.is_acknowledged && !put.body.empty() && put.body != body &&
          !in_review.contains(put.body.size()) && std::ranges::none_of(writes, may_replace))
        violate(fmt::format("{}: an acknowledged write is lost: {}", key, name_of(put.body)));
    }
  }

  asio::awaitable<void> check_conflict() {
    const std::string key = "conflict";
    const Write first{next_body(key), regions().front()};
    const Write last{next_body(key), regions().back()};
    cluster_.network().cut(first.region, true);
    for (const Write& each : {first, last}) {
      co_await sleep(1s);
      if (!co_await write(key, each, std::nullopt)) violate("an isolated node refuses a write");
    }
    cluster_.network().cut(first.region, false);
    co_await settle();
    const bool first_wins = scenario_.conflicts == ConflictPolicy::first_write_wins;
    const std::string body = co_await agreed_body(key);
    if (body != (first_wins ? first : last).body) violate("the wrong version wins a conflict");
    const std::set<Bytes> in_review = co_await sizes_in_review(key);
    if (!in_review.contains((first_wins ? last : first).body.size()))
      violate("the losing version of a conflict does not await review");
  }

  asio::awaitable<void> check_retention() {
    std::set<std::string> kept;
    for (Store* const store : cluster_.stores()) {
      const std::vector<ListEntry> entries = co_await list_all(context_, *store);
      for (const ListEntry& entry : entries)
        kept.insert((co_await test::read_object(context_, *store, entry.key)).value_or(""));
    }
    const Duration keep = scenario_.keep_versions;
    std::size_t checked = 0;
    for (const auto& [key, writes] : writes_) {
      for (const Write& put : writes) {
        if (!put.is_acknowledged || put.body.empty() || put.begun + keep <= world_.mono_now())
          continue;
        ++checked;
        if (!kept.contains(put.body)) violate(name_of(put.body) + " is in no store");
      }
    }
    if (checked == 0) violate("keep_versions is too short to check anything");
    co_await sleep(keep + keep / 10 + 30s);
    for (const Node& node : cluster_.nodes()) {
      const Context context = call_at(node.name);
      for (const auto& [key, writes] : writes_) {
        const auto versions = co_await node.replicas().local_view().versions_of(context, key);
        if (versions.value().size() > 1) violate(key + ": a version outlasts keep_versions");
      }
    }
  }

  const PrimariesScenario& scenario_;
  SimWorld world_;
  const Context context_{world_};
  Faults faults_;
  std::map<std::string, Machine> machines_;  ///< by node
  Cluster cluster_{world_, options()};
  StoreRegistry backups_;
  std::set<std::string> away_;   ///< the regions in an outage
  bool has_lost_state_ = false;  ///< between two processes
  bool is_emptying_ = false;
  bool was_emptied_ = false;
  std::size_t bodies_ = 0;
  std::map<std::string, std::vector<Write>> writes_;  ///< by key
  std::map<std::string, Register> registers_;         ///< by key
  std::set<std::string> exchanged_;                   ///< bodies replaced by a conditional write
  Outcome outcome_;
};

}  // namespace

Outcome simulate(const PrimariesScenario& scenario, std::uint64_t seed) {
  return PrimariesRun(scenario, seed).run();
}

}  // namespace godwit::sim
