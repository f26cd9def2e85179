#include "sim/primaries_run.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/checksum.h"
#include "group/group.h"
#include "peers/links.h"
#include "replica/state/archive.h"
#include "sim/network.h"
#include "sim/older_versions.h"
#include "sim/process.h"
#include "sim/region.h"
#include "sim/register.h"
#include "sim/takers.h"
#include "sim/witness.h"
#include "store/memory/memory_store.h"
#include "support/moved_store.h"
#include "support/sim/chaos.h"
#include "support/sim/sim_engine.h"
#include "support/sim/sim_world.h"

namespace godwit::sim {
namespace {

using catalog::Dot;
using catalog::VersionVector;

constexpr Duration kWindow = std::chrono::minutes(1);
/// Timeout of a client call.
constexpr Duration kTimeout = std::chrono::seconds(90);

/// Part size, and the threshold for multipart uploads.
constexpr Bytes kPart = 32;
constexpr Bytes kLarge = 20 * kPart;
/// Simulated transfer time of one part. Short enough that replicating all parts of a large object
/// does not time out.
constexpr Duration kWay = std::chrono::seconds(10);
/// Time within which a small write must reach all regions in the absence of faults.
constexpr Duration kSoon = std::chrono::seconds(30);

/// A write, as observed at a store or by its client.
struct Write {
  std::string key;
  VersionVector context;  ///< version vector of the earlier writes that this write replaces
  bool is_removal = false;
  bool is_acknowledged = false;
  std::string md5 = {};  ///< MD5 of the body; "" if unknown
};

/// A machine and the successive processes that run on it.
struct Node {
  Node(std::string called, std::string at, SimWorld& world)
      : name(std::move(called)),
        directory(std::move(at)),
        engine([&world] { return world.random(); }) {}

  /// Returns the path of the file with which the node detects rolled-back stores and catalogs.
  [[nodiscard]] std::string markers() const { return directory + "/markers-g"; }

  std::string name;
  std::string directory;
  kv::SimEngine engine;
  Process process = {};
  std::unique_ptr<peers::Links> links = {};  ///< connections to the other nodes
  std::unique_ptr<group::Group> group = {};
  std::unique_ptr<peers::PeerServer> server = {};
  std::optional<kv::SimEngine> saved = {};
  std::string saved_markers = {};
};

struct Region {
  std::string name;
  Node* node = nullptr;
  std::unique_ptr<std::uint64_t> disk;  ///< ID of the disk that currently holds the store
  std::unique_ptr<Store> store = {};    ///< outlives all processes
  bool is_away = false;

  [[nodiscard]] replica::Replica& replica() const {
    const auto& members = node->group->replicas().members();
    const auto found = std::ranges::find(members, name, [](auto* each) { return each->name(); });
    return *(*found)->replica;
  }
};

class PrimariesRun {
 public:
  PrimariesRun(const PrimariesScenario& scenario, std::uint64_t seed)
      : scenario_(scenario),
        world_(seed),
        context_(world_),
        network_(world_),
        landings_(world_.executor()),
        versions_(world_, scenario.keep_versions) {
    registry_.add(memory_scheme());
    for (std::uint64_t i = 0; i < scenario.regions; ++i) {
      const std::string name = "r" + std::to_string(i);
      if (nodes_.empty() || scenario.nodes) {
        nodes_.push_back(std::make_unique<Node>(name, "/data-" + name, world_));
      }
      regions_.push_back(
          {.name = name, .node = nodes_.back().get(), .disk = std::make_unique<std::uint64_t>()});
      regions_.back().store = open_disk(regions_.back());
    }
  }
  PrimariesRun(PrimariesRun&&) = delete;

  Outcome run() {
    if (!world_.run(play())) violate("the run never ends");
    outcome_.trace = world_.trace();
    outcome_.coverage_marks = world_.marks();
    return std::move(outcome_);
  }

 private:
  bool strikes(double share) {
    return static_cast<double>(world_.random() >> 11U) * 0x1p-53 < share;
  }
  std::string any_key() { return "k" + std::to_string(world_.random() % scenario_.keys); }
  void violate(const std::string& what) { outcome_.violations.push_back(what); }

  std::unique_ptr<Store> open_region(const std::string& name) {
    return registry_.open(world_, {.scheme = "memory", .name = name}).value();
  }

  /// Opens a region's store. If machines move, ETags depend on the disk, as for files.
  std::unique_ptr<Store> open_disk(const Region& region) {
    auto store = open_region(region.name);
    if (scenario_.moves == 0) return store;
    return std::make_unique<test::MovedStore>(std::move(store), *region.disk);
  }

  /// Opens a region's store as a process sees it, with faults.
  std::unique_ptr<Store> reach(Region& region) {
    Border border{
        .away = &region.is_away,
        .on_call = [this, &region] { step(*region.node); },
        .on_put = [this, &region](const std::string& key,
                                  const Metadata& metadata) { note_put(region, key, metadata); },
        .lateness = [this] { return lateness(); },
        .land = [this](asio::awaitable<void> landing) { landings_.spawn(std::move(landing)); },
        .way_of_part = kWay,
        .region = region.store.get(),
        .world = &world_};
    // Border, the wrapper that records puts, sits below the fault injection (`with_chaos`), so a
    // put is recorded even if an injected fault drops the response.
    return with_chaos(with_border(open_disk(region), std::move(border)), &faults_);
  }

  std::optional<Duration> lateness() {
    if (!strikes(late_)) return std::nullopt;
    const auto most = static_cast<std::uint64_t>(scenario_.longest.count());
    return Duration(world_.random() % most);
  }

  void note_put(const Region& region, const std::string& key, const Metadata& metadata) {
    const auto stamp = replica::stamp_of(metadata, {.group = "g", .key = key});
    if (!stamp) return;
    writes_.try_emplace(stamp->dot, Write{.key = key, .context = stamp->context});
    if (!is_noted(region, key, stamp->dot)) {
      violate(key + ": a store was sent a write before the intent was durable in the catalog");
    }
  }

  /// Returns true if the catalog's record of the pending write with ID `dot` survives a power loss.
  static bool is_noted(const Region& region, const std::string& key, const Dot& dot) {
    kv::SimEngine left = region.node->engine;
    left.crash(Crash::power);
    left.restart();
    const auto database = left.open(region.node->directory + "/catalog-g-" + region.name, {});
    const auto state = catalog::CatalogTables::load(**database, 0);
    const auto intent = state->intents().find(key);
    return intent != state->intents().end() && intent->second.stored_dot == dot;
  }

  /// Counts one step of the node's process, and crashes the process at its chosen step.
  void step(Node& node) {
    if (!node.process.step()) return;
    ++outcome_.crashes;
    node.engine.crash(node.process.dies_by);
    network_.cut(node.name, true);
    for (Region& region : regions_) region.is_away = region.is_away || region.node == &node;
  }

  asio::awaitable<void> play() {
    for (std::uint64_t i = 0; i < scenario_.processes; ++i) co_await run_processes();
    end_faults();
    co_await open_all();
    co_await settle();
    if (scenario_.large > 0) co_await overtake();
    if (scenario_.others > 0) co_await read_everything();
    for (auto& [key, calls] : registers_) co_await get(regions_[0], key, calls);
    co_await check();
    for (const auto& node : nodes_) co_await close(*node);
    co_await landings_.join();
  }

  void end_faults() {
    faults_ = {};
    late_ = 0;
    network_.lose(0);
    for (const auto& node : nodes_) node->process = {};
  }

  /// Checks that a small write is replicated without waiting for a large object in flight.
  asio::awaitable<void> overtake() {
    const std::string small = "k0";
    const std::string large = "k1";
    co_await put(regions_[0], large, kLarge);
    (void)co_await context_.sleep(std::chrono::seconds(1));
    co_await put(regions_[0], small, 0);
    (void)co_await context_.sleep(kSoon);
    const std::string written = co_await digest_at(context_, *regions_[0].store, small);
    for (const Region& region : regions_) {
      const std::string there = co_await digest_at(context_, *region.store, small);
      if (there != written) violate(small + ": a small write waits for a large object");
    }
    co_await settle();
  }

  /// Reads every key in every region, because a read makes godwit notice changes that bypassed it.
  asio::awaitable<void> read_everything() {
    for (const Region& region : regions_) {
      for (std::uint64_t i = 0; i < scenario_.keys; ++i) {
        const std::string key = "k" + std::to_string(i);
        co_await read(region, key);
      }
    }
    co_await settle();
  }

  asio::awaitable<void> run_processes() {
    faults_ = scenario_.calls_fail;
    late_ = scenario_.late;
    network_.lose(scenario_.lost);
    for (const auto& node : nodes_) {
      node->process = {};
      if (!strikes(scenario_.crashes)) continue;
      node->process.dies_at = 1 + (world_.random() % 400);
      node->process.dies_by = strikes(0.5) ? Crash::power : Crash::process;
    }
    if (strikes(scenario_.clocks)) {
      const auto hour = std::chrono::duration_cast<Duration>(std::chrono::hours(1)).count();
      world_.set_wall_clock(
          Duration(static_cast<Duration::rep>(world_.random() % hour) - hour / 2));
    }
    co_await open_all();
    TaskGroup clients(world_.executor());
    for (std::uint64_t i = 0; i < scenario_.clients; ++i) clients.spawn(client());
    co_await clients.join();
    const bool all_live =
        std::ranges::none_of(nodes_, [](auto& each) { return each->process.dead; });
    // Pick at random the process after which a store or catalog is lost. Include the last process,
    // after which no client write can hide a deleted object that wrongly reappears.
    const std::uint64_t left = scenario_.processes + 1 - ++ended_;
    const bool is_due = is_saved_ && !ruined_ && all_live && world_.random() % left == 0;
    const bool is_ruined = is_due && strikes(scenario_.ruins);
    if (is_ruined) {
      end_faults();
      co_await settle();
    }
    for (const auto& node : nodes_) co_await close(*node);
    if (!is_saved_) co_await save();
    if (is_ruined) co_await ruin();
    for (const auto& node : nodes_) {
      if (strikes(scenario_.moves)) move(*node);
    }
    const bool is_lost = !ruined_ && strikes(scenario_.new_disks);
    if (is_lost) co_await lose_disk(regions_[world_.random() % regions_.size()]);
  }

  /// Simulates copying all of a machine's files to another disk.
  void move(const Node& node) {
    Disk& disk = world_.disk();
    const std::string markers = read_file(disk, node.markers(), kMiB).value_or("");
    (void)disk.remove_file(node.markers());
    (void)disk.remove_directory(node.directory);
    (void)disk.make_directory(node.directory, Access::owner_only);
    if (!markers.empty()) (void)replace_file(disk, node.markers(), as_bytes(markers));
    for (const Region& region : regions_) *region.disk += region.node == &node ? 1 : 0;
  }

  /// Destroys a node's disk. Acknowledged writes survive, because they required several replicas.
  asio::awaitable<void> lose_disk(const Region& region) {
    ruined_ = true;
    region.node->engine = kv::SimEngine([this] { return world_.random(); });
    (void)world_.disk().remove_file(region.node->markers());
    co_await remove_all(context_, *region.store);
  }

  /// Saves a snapshot of the stores and catalogs, to which a later fault rolls back.
  asio::awaitable<void> save() {
    is_saved_ = true;
    for (const auto& node : nodes_) {
      node->saved.emplace(node->engine);
      node->saved_markers = read_file(world_.disk(), node->markers(), kMiB).value_or("");
    }
    for (const Region& region : regions_) {
      const auto copy = open_region(region.name + ".old");
      co_await copy_all(context_, *region.store, *copy, Copied::all);
    }
  }

  asio::awaitable<void> ruin() {
    ruined_ = true;
    const Region& region = regions_[world_.random() % regions_.size()];
    const auto old = open_region(region.name + ".old");
    Node& node = *region.node;
    switch (world_.random() % (scenario_.nodes ? 6 : 5)) {
      case 0: co_await remove_all(context_, *region.store); break;
      case 1:  // restore the store; some backup tools drop metadata
        co_await remove_all(context_, *region.store);
        co_await copy_all(context_, *old, *region.store,
                          strikes(0.5) ? Copied::all : Copied::bytes);
        break;
      case 2:
        node.engine = kv::SimEngine([this] { return world_.random(); });
        (void)world_.disk().remove_file(node.markers());
        break;
      case 5:  // restore the whole machine
        co_await remove_all(context_, *region.store);
        co_await copy_all(context_, *old, *region.store, Copied::all);
        node.engine = *node.saved;
        (void)replace_file(world_.disk(), node.markers(), as_bytes(node.saved_markers));
        break;
      case 3:  // roll back the catalogs, and delete the file that would reveal the rollback
        node.engine = *node.saved;
        (void)world_.disk().remove_file(node.markers());
        break;
      default:
        node.engine = *node.saved;
        (void)replace_file(world_.disk(), node.markers(), as_bytes(node.saved_markers));
    }
  }

  asio::awaitable<void> open_all() {
    for (const auto& node : nodes_) co_await open(*node);
  }

  asio::awaitable<void> open(Node& node) {
    node.engine.restart();
    std::vector<group::ReplicaStore> stores;
    std::vector<peers::RemoteOptions> remote;
    for (Region& region : regions_) {
      if (region.node == &node) {
        region.is_away = false;
        stores.push_back({region.name, region.name, reach(region)});
      } else {
        remote.push_back({.node = {.endpoint = {.host = region.node->name}},
                          .group = "g",
                          .name = region.name,
                          .region = region.name});
      }
    }
    peers::NodeInfo own{.store = node.name};
    const peers::Transports ways{network_.of(node.name), network_.of(node.name)};
    node.links = std::make_unique<peers::Links>(world_, ways, std::move(own), std::move(remote));
    group::GroupOptions options{.group = "g",
                                .region = node.name,
                                .data_dir = node.directory,
                                .policy = scenario_.conflicts,
                                .late_write_window = kWindow,
                                .part_size = kPart,
                                .remote = node.links->peers()};
    options.keep_versions = scenario_.keep_versions;
    if (scenario_.leaderless) {
      options.topology = Topology::leaderless;
      options.mode = Mode::semi_sync;
      options.min_sync_replicas = regions_.size() / 2;
      options.read_quorum = regions_.size() / 2 + 1;
    }
    auto opened =
        co_await group::Group::open(context_, node.engine, std::move(options), std::move(stores));
    node.group = std::move(opened).value();
    serve(node);
  }

  /// Starts the node's peer server, so that other nodes can fetch its changes.
  void serve(Node& node) {
    const peers::PeerServerOptions options{.known = node.links->known_nodes()};
    node.server = std::make_unique<peers::PeerServer>(world_, options, peers::Served{*node.group});
    network_.connect(node.name, [server = node.server.get()](http::Exchange& exchange) {
      return server->answer(exchange);
    });
  }

  asio::awaitable<void> close(Node& node) {
    co_await network_.disconnect(node.name);
    const auto markers = read_file(world_.disk(), node.markers(), kMiB);
    (void)co_await node.group->close();
    // Unlike a real crash, the shutdown updated the rollback-detection file, so restore the file.
    if (node.process.dead && markers) {
      (void)replace_file(world_.disk(), node.markers(), as_bytes(*markers));
    }
    co_await node.links->stop();
    node.server.reset();
    node.group.reset();
    node.links.reset();
  }

  asio::awaitable<void> client() {
    for (std::uint64_t i = 0; i < scenario_.calls; ++i) {
      (void)co_await context_.sleep(Duration(world_.random() % 200'000'000));
      Region& region = regions_[world_.random() % regions_.size()];
      if (region.node->process.dead) continue;
      const std::string key = any_key();
      if (scenario_.leaderless) {
        co_await call(region, key);
      } else if (strikes(scenario_.reads)) {
        co_await read(region, key);
      } else if (strikes(scenario_.removals)) {
        co_await remove(region, key);
      } else {
        co_await put(region, key, strikes(scenario_.large) ? kLarge : 0);
      }
      if (strikes(scenario_.others)) co_await interfere(*region.store, any_key());
      if (strikes(scenario_.outages)) co_await take_away(region);
      if (strikes(scenario_.emptied)) co_await empty(region);
    }
  }

  /// Externally deletes all objects of a store one by one, starting with `.godwit/group`.
  asio::awaitable<void> empty(const Region& region) {
    if (std::exchange(is_emptying_, true)) co_return;
    ruined_ = true;
    Store& store = *region.store;
    const auto listing = store.list({});
    const auto page = co_await listing->next(context_);
    const Duration pause = strikes(0.5) ? Duration() : std::chrono::seconds(10);
    for (const ListEntry& entry : *page) {
      const auto there = co_await head_if_exists(context_, store, entry.key);
      if (!there || !*there) continue;
      co_await note_loss(store, **there);
      const RemoveOptions as_seen{.if_match = (*there)->etag};
      (void)co_await remove_one(context_, store, entry.key, as_seen);
      (void)co_await context_.sleep(
          Duration(world_.random() % static_cast<std::uint64_t>(pause.count() + 1)));
    }
    is_emptying_ = false;
  }

  /// Records the externally deleted object `gone` as lost if no other store holds a copy.
  asio::awaitable<void> note_loss(Store& emptied, const ObjectInfo& gone) {
    for (const auto& [dot, write] : writes_) {
      const std::string archived = replica::archive_key(dot, write.key);
      // A delete has no object to lose, and still replaces the earlier versions.
      if (write.is_removal || (gone.key != write.key && gone.key != archived)) continue;
      bool is_left = false;
      for (const Region& region : regions_) {
        for (const std::string& place : {write.key, archived}) {
          const bool is_gone = region.store.get() == &emptied && place == gone.key;
          const bool is_there = co_await has(*region.store, place, {dot, write.key});
          is_left = is_left || (is_there && !is_gone);
        }
      }
      if (!is_left) lost_.insert(dot);
    }
  }

  asio::awaitable<bool> has(Store& store, std::string place, std::pair<Dot, std::string> write) {
    const auto there = co_await head_if_exists(context_, store, place);
    if (!there || !*there) co_return false;
    const auto stamp = replica::stamp_of((*there)->metadata, {"g", write.second});
    co_return stamp && stamp->dot == write.first;
  }

  /// Makes one client call in a leaderless group.
  asio::awaitable<void> call(const Region& region, const std::string& key) {
    Register& calls = registers_[key];
    if (strikes(scenario_.reads)) {
      co_await get(region, key, calls);
      co_return;
    }
    if (strikes(scenario_.conditions)) {
      co_await exchange(region, key, calls);
      co_return;
    }
    const bool is_removal = strikes(scenario_.removals);
    const std::string body = is_removal ? "" : key + "-" + std::to_string(++last_);
    const std::size_t write = calls.begin(body, world_.mono_now());
    const Context patient = context_.with_timeout(kTimeout);
    const WriteParams options{.region = region.name};
    MemoryBody bytes(body);
    const transfer::Incoming incoming{.body = &bytes, .size = body.size()};
    Result<Receipt> written;
    if (is_removal) {
      written = co_await region.node->group->remove(patient, key, options);
    } else {
      written = co_await region.node->group->put(patient, key, incoming, options);
    }
    if (written) calls.end(write, world_.mono_now());
    ++(written ? outcome_.copies : outcome_.failures);
  }

  /// Reads a key, then writes it on condition that the key is unchanged.
  asio::awaitable<void> exchange(const Region& region, const std::string& key, Register& calls) {
    const Context patient = context_.with_timeout(kTimeout);
    const ReadOptions reading{.region = region.name};
    auto seen = co_await region.node->group->get(patient, key, reading);
    if (!seen && seen.error().code() != Code::not_found) co_return;
    WriteParams options{.expected = Expected{}, .region = region.name};
    std::string old;
    if (seen) {
      options.expected->version = seen->version;
      auto read = co_await godwit::read_all(*seen->object.body, kMiB);
      if (!read) co_return;
      old = *std::move(read);
    }
    const std::string body = key + "-" + std::to_string(++last_);
    const MonoTime begun = world_.mono_now();
    const std::size_t write = calls.begin(body, begun);
    MemoryBody bytes(body);
    const transfer::Incoming incoming{.body = &bytes, .size = body.size()};
    const auto written = co_await region.node->group->put(patient, key, incoming, options);
    ++(written ? outcome_.copies : outcome_.failures);
    if (!written) co_return;
    calls.end(write, world_.mono_now());
    if (!calls.may_show(old, begun))
      violate(key + ": a conditional write succeeded although its condition was false");
    const bool is_first = old.empty() || exchanged_.insert(old).second;
    if (!is_first) violate(key + ": two conditional writes both replaced the same version");
  }

  asio::awaitable<void> get(const Region& region, const std::string& key, const Register& calls) {
    const MonoTime begun = world_.mono_now();
    const Context patient = context_.with_timeout(kTimeout);
    const ReadOptions options{.region = region.name};
    auto got = co_await region.node->group->get(patient, key, options);
    if (!got && got.error().code() != Code::not_found) {
      ++outcome_.failures;
      co_return;
    }
    std::string body;
    if (got) {
      auto read = co_await godwit::read_all(*got->object.body, kMiB);
      body = std::move(read).value_or("?");
    }
    if (!calls.may_show(body, begun))
      violate(key + ": a read returned a replaced version: " + body);
  }

  /// Changes an object directly in the store, bypassing the replica.
  asio::awaitable<void> interfere(Store& store, const std::string& key) {
    // This store may hold the only copy of the overwritten version, so permit that version's loss.
    const auto there = co_await head_if_exists(context_, store, key);
    const auto stamp =
        there && *there ? replica::stamp_of((*there)->metadata, {"g", key}) : std::nullopt;
    if (stamp) overwritten_.insert(stamp->dot);
    const auto earlier = earlier_.find({&store, key});
    if (earlier != earlier_.end() && strikes(0.3)) {
      co_await put_back(store, earlier->second);
      co_return;
    }
    if (stamp) co_await remember(store, key);
    if (strikes(0.3)) {
      (void)co_await remove_one(context_, store, key);
      co_return;
    }
    const std::string text = "others-" + std::to_string(++last_);
    MemoryBody body(text);
    const Upload upload{.body = &body, .size = text.size()};
    const PutOptions options;
    (void)co_await store.put(context_, key, upload, options);
  }

  /// Saves the current object, to be written back later as a stale version.
  asio::awaitable<void> remember(Store& store, std::string key) {
    const GetOptions whole;
    auto got = co_await store.get(context_, key, whole);
    if (got) earlier_.try_emplace({&store, key}, *std::move(got));
  }

  asio::awaitable<void> put_back(Store& store, GetResult& old) {
    (void)old.body->rewind();
    const Upload upload{.body = old.body.get(), .size = old.info.size};
    const PutOptions options{.metadata = old.info.metadata};
    (void)co_await store.put(context_, old.info.key, upload, options);
  }

  asio::awaitable<void> take_away(Region& region) {
    const Node& node = *region.node;
    if (node.process.dead || region.is_away) co_return;
    const bool is_node = scenario_.nodes && strikes(0.5);
    is_node ? network_.cut(node.name, true) : void(region.is_away = true);
    (void)co_await context_.sleep(Duration(world_.random() % 30'000'000'000));
    if (node.process.dead) co_return;
    is_node ? network_.cut(node.name, false) : void(region.is_away = false);
  }

  asio::awaitable<void> put(const Region& region, const std::string& key, Bytes more) {
    const std::string text = key + "-" + std::to_string(++last_) + std::string(more, '.');
    MemoryBody body(text);
    const transfer::Incoming incoming{.body = &body, .size = text.size()};
    auto begun = co_await transfer::prefetch_body(incoming);
    const WriteParams options;
    const replica::ClientWrite request{key, replica::Put{&*begun}, options};
    const replica::Replication alone;
    const Context patient = context_.with_timeout(kTimeout);
    const MonoTime asked = world_.mono_now();
    auto written = co_await region.replica().apply(patient, request, alone);
    if (written && !region.node->process.dead) versions_.note(key, text, asked);
    note(key, written, to_hex(md5(as_bytes(text))));
  }

  asio::awaitable<void> remove(const Region& region, const std::string& key) {
    const Context patient = context_.with_timeout(kTimeout);
    const WriteParams options;
    const replica::ClientWrite request{key, replica::Delete(), options};
    const replica::Replication alone;
    auto written = co_await region.replica().apply(patient, request, alone);
    note(key, written, "");
    const bool may_be = !written && written.error().outcome() == godwit::Outcome::unknown;
    if (!may_be) co_return;
    // The delete's outcome is unknown. Record which versions it removes if it takes effect.
    const auto record =
        co_await region.replica().record_of(context_, key, replica::Pending::left_out);
    if (record) doubted_.emplace(key, record->context);
    // If the process has crashed since, its catalog is unreadable, but the delete is still pending.
    const auto& pending = region.replica().status().pending;
    if (!record && pending.contains(key)) doubted_.emplace(key, pending.at(key).change.context);
  }

  /// Records the result of a write. `md5_hex` is the body's digest, or "" for a delete.
  void note(const std::string& key, const Result<replica::Written>& written,
            const std::string& md5_hex) {
    if (!written) {
      ++outcome_.failures;
      return;
    }
    ++outcome_.copies;
    writes_[written->stamp.dot] = {key, written->stamp.context, md5_hex.empty(), true, md5_hex};
  }

  /// Checks only that a read works. The result may legitimately be stale.
  asio::awaitable<void> read(const Region& region, const std::string& key) {
    const ReadOptions options{.from = region.name};
    const Context patient = context_.with_timeout(kTimeout);
    const auto head = co_await region.node->group->head(patient, key, options);
    if (!head && head.error().code() != Code::not_found) ++outcome_.failures;
  }

  /// Waits until all replicas report that they have caught up.
  asio::awaitable<void> settle() {
    const MonoTime begun = world_.mono_now();
    // Each large version that lost a conflict takes two minutes to transfer.
    const Duration most = scenario_.large > 0 ? 60 * kWindow : 10 * kWindow;
    while (world_.mono_now() < begun + most) {
      (void)co_await context_.sleep(std::chrono::seconds(1));
      const bool is_over = world_.mono_now() > begun + scenario_.longest + kWindow;
      const bool has_all = std::ranges::all_of(nodes_, [](const auto& node) {
        const GroupStatus status = node->group->status();
        return std::ranges::all_of(status.targets, &TargetStatus::caught_up) &&
               status.in_doubt == 0;
      });
      if (is_over && has_all) co_return;
    }
    violate("the replicas never agree");
  }

  asio::awaitable<void> check() {
    for (std::uint64_t i = 0; i < scenario_.keys; ++i) {
      const std::string key = "k" + std::to_string(i);
      co_await check_key(key);
    }
    std::vector<Store*> stores;
    for (const Region& region : regions_) stores.push_back(region.store.get());
    const auto lost = co_await versions_.check_kept(stores);
    for (const std::string& what : lost) violate(what);
    const auto left = co_await versions_.check_expiry(stores);
    for (const std::string& what : left) violate(what);
  }

  asio::awaitable<void> check_key(const std::string& key) {
    std::optional<catalog::Record> first;
    std::string shown;
    for (const Region& region : regions_) {
      const auto record =
          co_await region.replica().record_of(context_, key, replica::Pending::left_out);
      // Read the store directly, because a read through the replica would repair any mismatch.
      const std::string there = co_await digest_at(context_, region.replica().store(), key);
      if (!first) {
        first = *record;
        shown = there;
      }
      if (record->versions != first->versions)
        violate(key + ": the replicas record different versions");
      if (there != shown) violate(key + ": the stores hold different objects");
    }
    // Writes that bypassed godwit get a write ID only when detected, so collect those IDs now.
    for (const catalog::Version& each : first->versions) {
      if (scenario_.others > 0) writes_.try_emplace(each.dot, Write{.key = key});
    }
    std::set<Dot> kept;
    for (const auto& [dot, write] : writes_) {
      if (write.key != key) continue;
      if (co_await is_archived(dot, write)) kept.insert(dot);
    }
    check_versions(key, *first, kept);
  }

  [[nodiscard]] bool holds(const catalog::Record& record, const Dot& dot) const {
    return std::ranges::find(record.versions, dot, &catalog::Version::dot) != record.versions.end();
  }

  void check_versions(const std::string& key, const catalog::Record& record,
                      const std::set<Dot>& kept) {
    const catalog::Version* shown = chosen(scenario_.conflicts, record.versions);
    for (const catalog::Version& each : record.versions) {
      if (!writes_.contains(each.dot)) violate(key + ": the stored version was never written");
      // The only copy of a losing version may have been in a store that was emptied.
      const bool is_safe = &each == shown || kept.contains(each.dot) || ruined_;
      if (!is_safe) violate(key + ": the losing version of a conflict is not in the archive");
    }
    for (const auto& [dot, write] : writes_) {
      if (write.key != key) continue;
      const auto replaces = [&](const auto& other) {
        // A write that was lost with its store does not count as replacing the earlier version.
        const bool is_lost = lost_.contains(other.first) && !holds(record, other.first);
        return other.second.key == key && other.first != dot && other.second.context.covers(dot) &&
               !is_lost;
      };
      const auto may_be_removed = [&](const auto& removal) {
        return removal.first == key && removal.second.covers(dot);
      };
      const auto replaces_for_sure = [&](const auto& other) {
        return other.second.is_acknowledged && replaces(other);
      };
      if (holds(record, dot)) {
        if (std::ranges::any_of(writes_, replaces_for_sure)) {
          violate(key + ": a replaced version has reappeared");
        }
      } else if (write.is_acknowledged && !write.is_removal && !kept.contains(dot) &&
                 std::ranges::none_of(doubted_, may_be_removed) && !overwritten_.contains(dot) &&
                 !lost_.contains(dot) && std::ranges::none_of(writes_, replaces)) {
        violate(key + ": an acknowledged write is lost");
      }
    }
  }

  asio::awaitable<bool> is_archived(const Dot& dot, const Write& write) {
    const std::string kept = replica::archive_key(dot, write.key);
    for (const Region& region : regions_) {
      const auto there = co_await region.store->head(context_, kept);
      if (!there) continue;
      const std::string md5_there = co_await digest_at(context_, *region.store, kept);
      if (write.md5.empty() || md5_there == write.md5) co_return true;
    }
    co_return false;
  }

  const PrimariesScenario& scenario_;
  SimWorld world_;
  Context context_;
  Network network_;
  TaskGroup landings_;
  OlderVersions versions_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::uint64_t ended_ = 0;  ///< number of finished processes
  bool is_saved_ = false;
  bool ruined_ = false;
  bool is_emptying_ = false;
  StoreRegistry registry_;
  std::vector<Region> regions_;
  Faults faults_;
  double late_ = 0;
  std::uint64_t last_ = 0;
  std::map<Dot, Write> writes_;
  std::multimap<std::string, VersionVector> doubted_;  ///< versions removable by in-doubt deletes
  std::set<Dot> overwritten_;                          ///< versions overwritten externally
  std::set<Dot> lost_;                         ///< versions lost with the only store that held them
  std::map<std::string, Register> registers_;  ///< by key
  std::set<std::string> exchanged_;            ///< bodies replaced by a conditional write
  std::map<std::pair<Store*, std::string>, GetResult> earlier_;
  Outcome outcome_;
};

}  // namespace

Outcome simulate(const PrimariesScenario& scenario, std::uint64_t seed) {
  return PrimariesRun(scenario, seed).run();
}

}  // namespace godwit::sim
