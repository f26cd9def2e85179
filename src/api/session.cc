#include "api/session.h"

#include <algorithm>
#include <array>
#include <utility>

#include "api/item_objects.h"
#include "api/whole_body.h"
#include "coordination/etcd_coordinator.h"
#include "repair/review.h"
#include "repair/versions.h"
#include "store/coding/coded_store.h"
#include "store/layers/layers.h"
#include "store/schemes/schemes.h"
#include "world/disk.h"

namespace godwit::api {
namespace {

/// Poll interval for conditions that have no signal.
constexpr Duration kPollInterval = std::chrono::milliseconds(5);

Result<void> take_data_dir(Disk& disk, const Plan& plan) {
  for (const Member& member : plan.members) {
    GODWIT_CHECK(check_data_dir(disk, member, plan.data_dir));
  }
  const std::array known{plan.data_dir + "/coordinator"};
  auto taken = make_private_directory(disk, plan.data_dir, known);
  if (taken) return taken;
  return fail(std::move(taken).error().with_context("data_dir"));
}

group::TargetRole role_of(const ReplicaTarget& target) {
  return {.priority = target.priority,
          .is_read_replica = target.is_read_replica,
          .sync_timeout = target.sync_timeout,
          .limits = {.workers = target.workers,
                     .attempts = target.max_retry_attempts,
                     .retry_delay = target.retry_delay,
                     .longest_retry_delay = target.longest_retry_delay}};
}

/// Returns this node's identity and the settings that must be equal on all nodes.
peers::NodeInfo info_of(const ReplicationConfig& config, const Plan& plan) {
  peers::NodeInfo node{.store = plan.members.front().name};
  node.settings = {{"topology", std::string(to_string(config.topology))},
                   {"conflict_resolution", std::string(to_string(config.conflict_resolution))}};
  if (config.conflict_resolution == ConflictPolicy::merge) node.settings["merger"] = config.merger;
  // Otherwise one node would expire versions that another is meant to keep.
  node.settings["keep_versions"] = format_duration(config.keep_versions);
  if (config.topology == Topology::leaderless) {
    const Quorums quorums = quorums_of(config);
    node.settings["write_quorum"] = std::to_string(quorums.write);
    node.settings["read_quorum"] = std::to_string(quorums.read);
  }
  if (config.topology == Topology::primary_replica) {
    node.settings["primary"] = config.primary.name;
    node.settings["mode"] = to_string(config.mode);
    node.settings["min_sync_replicas"] = std::to_string(config.min_sync_replicas);
    node.settings["failover_detection_window"] = format_duration(config.failover.detection_window);
    for (const ReplicaTarget& each : config.targets) {
      node.settings["is_read_replica of " + each.name] = each.is_read_replica ? "true" : "false";
    }
    node.settings["etcd"] = config.etcd.endpoints.empty() ? "none" : "below " + config.etcd.prefix;
  }
  return node;
}

std::string region_of(const ReplicationConfig& config, const std::string& store) {
  const auto replica = std::ranges::find(config.replicas, store, &StoreConfig::name);
  if (replica != config.replicas.end()) return replica->region;
  const auto target = std::ranges::find(config.targets, store, &ReplicaTarget::name);
  return target == config.targets.end() ? config.primary.region : target->region;
}

std::unexpected<Error> ended() { return fail(Code::cancelled, "the store is being closed"); }

/// Takes an entry out of a table while it is in use, to prevent concurrent calls on one ticket.
template <class T>
class Use {
 public:
  Use(std::map<Ticket, std::unique_ptr<T>>& table, Ticket ticket) : table_(table), ticket_(ticket) {
    const auto found = table_.find(ticket_);
    if (found != table_.end()) used_ = std::move(found->second);
  }
  Use(Use&&) = delete;
  ~Use() {
    const auto found = table_.find(ticket_);
    if (found != table_.end()) found->second = std::move(used_);
  }
  T* get() { return used_.get(); }

 private:
  std::map<Ticket, std::unique_ptr<T>>& table_;
  Ticket ticket_;
  std::unique_ptr<T> used_;
};

}  // namespace

// Opening and closing.

Task<void> Session::open(const ReplicationConfig& config) {
  GODWIT_CO_TRY(plan_, make_plan(config));
  region_ = config.region;
  call_timeout_ = config.call_timeout;
  slow_ = {.log = config.log.get(), .most = config.slow_call};
  http::ClientOptions client;
  client.tls.ca_file = config.ca_file;
  client_ = http::make_client(world_, client);
  // A live node sends data at least once per second.
  constexpr Duration kSilence = std::chrono::seconds(3);
  client.connect_timeout = client.idle_timeout = std::max(config.health_check_timeout, kSilence);
  node_client_ = http::make_client(world_, client);
  add_schemes(registry_, *client_, engine_);
  auto opened = co_await open_group(context(call_timeout_), config);
  if (!opened) (void)co_await let_go();
  co_return opened;
}

/// Returns the addresses of the replicas that other nodes serve.
Result<std::vector<peers::RemoteOptions>> Session::remote_of(
    const ReplicationConfig& config) const {
  std::vector<peers::RemoteOptions> remote;
  for (const StoreConfig& replica : config.remote_stores()) {
    GODWIT_TRY(const http::Url url, http::parse_url(replica.node));
    const std::string path = url.target.substr(0, url.target.find_last_not_of('/') + 1);
    remote.push_back({.node = {.endpoint = url.endpoint, .token = config.nodes.token},
                      .path = path,
                      .group = config.name,
                      .name = replica.name,
                      .region = replica.region});
  }
  return remote;
}

Result<void> Session::listen_to_nodes(const ReplicationConfig& config) {
  if (config.nodes.listen.empty()) return {};
  GODWIT_TRY(const http::Url at, http::parse_url("http://" + config.nodes.listen));
  peers::PeerServerOptions options{.http = {.address = at.endpoint.host,
                                            .port = at.endpoint.port,
                                            .certificate_file = config.nodes.certificate_file,
                                            .key_file = config.nodes.key_file},
                                   .token = config.nodes.token};
  auto listens = links_->listen(std::move(options), {*stores_, with_primary_});
  if (!listens) return fail(std::move(listens).error().with_context("nodes.listen"));
  return {};
}

Result<group::GroupOptions> Session::group_options(const ReplicationConfig& config) const {
  group::GroupOptions options{.group = config.name,
                              .region = config.region,
                              .data_dir = plan_.data_dir,
                              .topology = config.topology,
                              .mode = config.mode,
                              .on_insufficient_acks = config.on_insufficient_acks,
                              .min_sync_replicas = config.min_sync_replicas,
                              .policy = config.conflict_resolution,
                              .late_write_window = config.late_write_window,
                              .max_clock_drift = config.max_clock_drift,
                              .health_check_interval = config.health_check_interval,
                              .health_check_timeout = config.health_check_timeout,
                              .alerts = config.alerts,
                              .max_replication_lag = config.max_replication_lag,
                              .archive_retention = config.conflict_retention,
                              .keep_versions = config.keep_versions,
                              .detection = config.detection,
                              .remote = links_->peers()};
  for (const ReplicaTarget& each : config.targets) options.roles[each.name] = role_of(each);
  if (config.topology == Topology::primary_replica) {
    options.roles[config.primary.name] = role_of(ReplicaTarget());
  }
  if (config.topology == Topology::primary_replica && options.remote.empty()) {
    const FailoverConfig& checks = config.failover;
    options.other_process_timeout = 3 * checks.check_interval + checks.check_timeout;
    options.on_wait = [log = config.log](Duration longest) {
      if (!log) return;
      log->write(LogLevel::warning,
                 "data_dir is new or was restored: waiting to detect whether another node serves "
                 "the group",
                 {{"at_most", format_duration(longest)}});
    };
  }
  if (config.topology == Topology::leaderless) {
    const Quorums quorums = quorums_of(config);
    options.mode = Mode::semi_sync;
    options.min_sync_replicas = quorums.write - 1;
    options.read_quorum = quorums.read;
  }
  if (config.conflict_resolution != ConflictPolicy::merge) return options;
  Mergers mergers;
  for (const auto& [name, merger] : config.mergers) GODWIT_CHECK(mergers.add(name, merger));
  GODWIT_TRY(options.joiner, mergers.find(config.merger));
  return options;
}

Task<void> Session::open_coordinator(const Context& context, const ReplicationConfig& config) {
  if (config.etcd.endpoints.empty()) {
    auto local = co_await LocalCoordinator::open(context, plan_.data_dir + "/coordinator");
    if (!local) co_return fail(std::move(local).error().with_context("data_dir"));
    coordinator_ = *std::move(local);
    co_return Result<void>();
  }
  etcd::Options options{.endpoints = config.etcd.endpoints,
                        .user = config.etcd.user,
                        .password = config.etcd.password,
                        .tls = {.ca_file = config.ca_file},
                        .timeout = config.failover.check_timeout};
  GODWIT_CO_TRY(auto client, etcd::Client::make(*node_client_, std::move(options)));
  coordinator_ = make_etcd_coordinator(std::move(client), config.etcd.prefix);
  co_return Result<void>();
}

Task<void> Session::open_group(const Context& context, const ReplicationConfig& config) {
  auto take = [&disk = world_.disk(), &plan = plan_] { return take_data_dir(disk, plan); };
  GODWIT_CO_CHECK(co_await run_blocking(world_, std::move(take)));
  const bool has_primary = config.topology == Topology::primary_replica;
  if (has_primary) GODWIT_CO_CHECK(co_await open_coordinator(context, config));
  GODWIT_CO_TRY(std::vector<peers::RemoteOptions> remote, remote_of(config));
  GroupSnapshot known;
  if (has_primary && remote.empty()) {
    GODWIT_CO_TRY(known, co_await coordinator_->read(context, config.name));
  }
  const peers::Transports transports{.nodes = *node_client_, .forwarded = *client_};
  links_ =
      std::make_unique<peers::Links>(world_, transports, info_of(config, plan_), std::move(remote));
  std::vector<group::ReplicaStore> stores;
  for (const Member& member : plan_.members) {
    GODWIT_CO_TRY(auto store, open_store(member));
    // Create the store only at the first open. Later, a missing store is lost or not mounted.
    // Errors are ignored because the store may be unreachable.
    if (known.revision == 0) (void)co_await make_place(context, member, *store);
    stores.push_back(
        {.name = member.name, .region = region_of(config, member.name), .store = std::move(store)});
  }
  GODWIT_CO_TRY(group::GroupOptions options, group_options(config));
  // With several nodes, the current primary is learned from the other nodes or from etcd.
  if (has_primary && options.remote.empty()) {
    options.primary = known.revision == 0 ? config.primary.name : known.state.primary;
  }
  GODWIT_CO_TRY(auto all, co_await group::Group::open(context, engine_, std::move(options),
                                                      std::move(stores)));
  stores_ = all.get();
  jobs_ = std::make_unique<repair::Jobs>(world_, *stores_);
  if (!has_primary) {
    group_ = std::move(all);
    co_return listen_to_nodes(config);
  }
  primary::PrimaryReplicaOptions roles{.first = config.primary.name,
                                       .read_preference = config.read_preference,
                                       .failover = config.failover,
                                       .nodes = links_->nodes(),
                                       .has_etcd = !config.etcd.endpoints.empty()};
  GODWIT_CO_TRY(auto group, co_await primary::PrimaryReplica::open(
                                context, *coordinator_, std::move(roles), std::move(all)));
  with_primary_ = group.get();
  group_ = std::move(group);
  co_return listen_to_nodes(config);
}

Result<std::unique_ptr<Store>> Session::open_store(const Member& member) {
  const LayerOptions layers{.slow = slow_};
  if (member.items) return with_layers(make_item_objects(world_, member.items), layers);
  StoreSpec spec = member.spec;
  if (spec.on_disk()) spec.options.try_emplace("missing", "empty");
  if (spec.scheme == "file") spec.options.try_emplace("odd_names", "skip");
  const auto coding = coding::take_coding(spec);
  if (!coding) return fail(Error(coding.error()).with_context(member.name));
  auto store = registry_.open(world_, spec);
  if (!store) return fail(std::move(store).error().with_context(member.name));
  auto coded = coding::with_coding(world_, with_layers(*std::move(store), layers), *coding,
                                   coding::Listed::often);
  if (!coded) return fail(std::move(coded).error().with_context(member.name));
  return coded;
}

/// Creates the store's directory or database, so that it exists even if nothing is written.
Task<void> Session::make_place(const Context& context, const Member& member, Store& store) {
  if (member.spec.scheme == "file") {
    auto make = [disk = &world_.disk(), root = member.spec.prefix] {
      return disk->make_directory(root, Access::shared);
    };
    co_return co_await run_blocking(world_, std::move(make));
  }
  if (member.spec.scheme == "rocksdb") {
    const std::string any = "any";
    GODWIT_CO_CHECK(co_await godwit::look(context, store, any));
  }
  co_return Result<void>();
}

Task<CloseReport> Session::close(Duration drain_for) {
  const Context patient = Context(world_).with_timeout(drain_for);
  if (with_primary_ != nullptr) {
    constexpr Duration kLeast = std::chrono::seconds(5);
    const Context handing_over = context(std::max(drain_for, kLeast), "close");
    co_await with_primary_->hand_over(handing_over);
    co_await links_->drain(handing_over);
  }
  while (runner_.calls() > 0 || !is_drained()) {
    if (!co_await patient.sleep(kPollInterval)) break;
  }
  cancel_.cancel();
  const Context unbounded(world_);
  while (runner_.calls() > 0) (void)co_await unbounded.sleep(kPollInterval);
  CloseReport left = report();
  auto ended_well = co_await let_go();
  if (!ended_well) co_return std::unexpected(std::move(ended_well).error());
  co_return left;
}

/// Closes everything, continuing after errors. Returns the first error.
Task<void> Session::let_go() {
  Result<void> first;
  const auto note = [&first](Result<void> result) {
    if (first && !result) first = std::move(result);
  };
  bodies_.clear();
  listings_.clear();
  for (const auto& [ticket, examination] : examinations_) co_await examination->stop();
  examinations_.clear();
  if (jobs_) co_await jobs_->stop();
  if (links_) co_await links_->stop_listening();
  if (group_) note(co_await group_->close());
  if (links_) co_await links_->stop();
  jobs_.reset();
  links_.reset();
  stores_ = nullptr;
  with_primary_ = nullptr;
  group_.reset();
  if (coordinator_) note(co_await coordinator_->close());
  coordinator_.reset();
  for (auto* const client : {&client_, &node_client_}) {
    if (*client) note(co_await (*client)->close());
    client->reset();
  }
  co_return first;
}

/// Returns true if `close` need not wait any longer. Targets that failed their last check are not
/// awaited, because they may be down for days.
bool Session::is_drained() const {
  const GroupStatus status = group_->status();
  // A remote primary keeps accepting writes, so this node might never catch up.
  if (with_primary_ != nullptr && !stores_->replicas().find(status.primary)) return true;
  return status.in_doubt == 0 &&
         std::ranges::all_of(status.targets, [](const TargetStatus& target) {
           const bool waits_for_people =
               target.dead_letters > 0 && target.tasks <= target.dead_letters;
           const bool is_away =
               target.health == Health::degraded || target.health == Health::unhealthy;
           return target.caught_up || waits_for_people || target.state == State::paused || is_away;
         });
}

CloseReport Session::report() const {
  const GroupStatus status = group_->status();
  CloseReport report{.in_doubt = status.in_doubt};
  for (const TargetStatus& target : status.targets) {
    if (target.caught_up) continue;
    report.backlogs.push_back(
        {.target = target.name, .tasks = target.tasks, .dead_letters = target.dead_letters});
  }
  report.drained = report.in_doubt == 0 && report.backlogs.empty();
  return report;
}

Context Session::unbounded() const {
  return Context(world_).with_cancel(cancel_.token()).with_retry_budget(budget_);
}

Context Session::context(Duration timeout, const std::string& request_id) const {
  const Duration own = timeout > Duration::zero() ? timeout : call_timeout_;
  const Context named = unbounded().with_request_id(request_id);
  return own > Duration::zero() ? named.with_timeout(own) : named;
}

Context Session::streaming_context(Duration timeout, const std::string& request_id) const {
  if (timeout > Duration::zero()) return context(timeout, request_id);
  return unbounded().with_request_id(request_id);
}

// Objects.

Task<Receipt> Session::put(const std::string& key, std::string_view body,
                           const WriteOptions& options) {
  const Context context = this->context(options.timeout, options.request_id);
  ViewBody bytes(as_bytes(body));
  const transfer::Incoming incoming{.body = &bytes, .size = body.size()};
  co_return co_await group_->put(context, key, incoming, options);
}

Task<Receipt> Session::put(const std::string& key, const Pipe& pipe, std::optional<Bytes> size,
                           const WriteOptions& options) {
  const Context context = streaming_context(options.timeout, options.request_id);
  const std::unique_ptr<Body> body = pipe.body(context);
  const transfer::Incoming incoming{.body = body.get(), .size = size};
  co_return co_await group_->put(context, key, incoming, options);
}

Task<Receipt> Session::remove(const std::string& key, const WriteOptions& options) {
  const Context context = this->context(options.timeout, options.request_id);
  co_return co_await group_->remove(context, key, options);
}

Task<Object> Session::get(const std::string& key, const ReadOptions& options) {
  const Context context = this->context(options.timeout, options.request_id);
  const ReadOptions how = with_default_region(options);
  GODWIT_CO_TRY(auto&& got, co_await group_->get(context, key, how));
  Bytes size = got.object.info.size;
  if (options.range) size = std::min(size, options.range->size);
  GODWIT_CO_TRY(std::string body, co_await read_whole(*got.object.body, size, options.max_bytes));
  co_return Object{.body = std::move(body),
                   .head = {.info = std::move(got.object.info),
                            .version = std::move(got.version),
                            .from = std::move(got.from)}};
}

Task<Head> Session::head(const std::string& key, const ReadOptions& options) {
  const Context context = this->context(options.timeout, options.request_id);
  const ReadOptions how = with_default_region(options);
  co_return co_await group_->head(context, key, how);
}

Task<OpenBody> Session::open_body(const std::string& key, const ReadOptions& options) {
  const Context context = streaming_context(options.timeout, options.request_id);
  const ReadOptions how = with_default_region(options);
  GODWIT_CO_TRY(group::ReadResult got, co_await group_->get(context, key, how));
  OpenBody open{.ticket = ++last_ticket_};
  bodies_[open.ticket] = std::move(got.object.body);
  open.head = {.info = std::move(got.object.info),
               .version = std::move(got.version),
               .from = std::move(got.from)};
  co_return open;
}

Task<std::size_t> Session::read_body(Ticket ticket, MutableByteSpan into) {
  Use<Body> body(bodies_, ticket);
  if (body.get() == nullptr) co_return ended();
  co_return co_await read_full(*body.get(), into);
}

Task<Ticket> Session::open_listing(const ListRange& range, const ReadOptions& options) {
  if (options.at_least || options.range) {
    co_return fail(Code::invalid_argument,
                   "at_least and range apply to a single object, not to a listing");
  }
  const ListOptions what{.prefix = range.prefix, .start_after = range.start_after};
  listings_[++last_ticket_] = group_->list(what, with_default_region(options));
  co_return last_ticket_;
}

Task<std::vector<ListEntry>> Session::next_page(Ticket ticket, const ReadOptions& options) {
  const Context context = this->context(options.timeout, options.request_id);
  Use<Listing> listing(listings_, ticket);
  if (listing.get() == nullptr) co_return ended();
  co_return co_await listing.get()->next(context);
}

Task<void> Session::end(Ticket ticket) {
  bodies_.erase(ticket);
  listings_.erase(ticket);
  const auto found = examinations_.find(ticket);
  if (found == examinations_.end()) co_return Result<void>();
  const std::unique_ptr<BackgroundVerify> examination = std::move(found->second);
  examinations_.erase(found);
  co_await examination->stop();
  co_return Result<void>();
}

ReadOptions Session::with_default_region(const ReadOptions& options) const {
  ReadOptions how = options;
  if (how.region.empty()) how.region = region_;
  return how;
}

// Targets.

Result<void> Session::check_has_primary() const {
  if (with_primary_ != nullptr) return {};
  return fail(
      Error(Code::unsupported, "the group has no primary and no targets")
          .with_hint(
              "all stores accept writes; to change the stores, edit `replicas` and restart"));
}

Task<void> Session::add_target(const ReplicaTarget& target) {
  GODWIT_CO_CHECK(check_has_primary());
  const Context context = this->context({});
  GODWIT_CO_TRY(const Member member, member_of(target));
  auto check = [&disk = world_.disk(), &member, &data_dir = plan_.data_dir] {
    return check_data_dir(disk, member, data_dir);
  };
  GODWIT_CO_CHECK(co_await run_blocking(world_, std::move(check)));
  GODWIT_CO_TRY(auto store, open_store(member));
  group::ReplicaStore added{target.name, target.region, std::move(store)};
  const group::TargetRole role = role_of(target);
  GODWIT_CO_CHECK(co_await with_primary_->add_target(context, std::move(added), role));
  GODWIT_CO_TRY(const group::Member* const joined, stores_->replicas().find(target.name));
  // Errors are ignored because the store may be unreachable.
  (void)co_await make_place(context, member, joined->replica->store());
  co_return Result<void>();
}

Task<void> Session::remove_target(const std::string& target) {
  GODWIT_CO_CHECK(check_has_primary());
  co_return co_await with_primary_->remove_target(target);
}

Task<void> Session::pause(const std::string& target) {
  const bool is_primary = with_primary_ != nullptr && target == with_primary_->primary();
  if (is_primary) GODWIT_CO_CHECK(stores_->replicas().pair_of(target));
  co_return co_await stores_->pause(target);
}

Task<void> Session::resume(const std::string& target) {
  co_return co_await stores_->resume(target);
}

// External changes, the review list and retained versions.

Task<ExternalChange> Session::import_change(const std::string& key, const ChangeHint& hint) {
  const Context context = this->context({}, "import");
  co_return co_await stores_->import_change(context, key, hint);
}

Task<ScanReport> Session::scan(Duration timeout) {
  const Context context = this->context(timeout, "scan");
  co_return co_await stores_->scan(context);
}

Task<ReviewPage> Session::review(const ReviewQuery& query) {
  const Context context = this->context({}, "review");
  co_return co_await repair::review(context, *stores_, query);
}

Task<void> Session::resolve(const std::string& id, ReviewAction action) {
  const Context context = streaming_context({}, "resolve");
  co_return co_await repair::resolve(context, *stores_, id, action);
}

Task<std::vector<ObjectVersion>> Session::versions(const std::string& key) {
  const Context context = this->context({}, "versions");
  co_return co_await repair::versions_of(context, *stores_, key);
}

Task<RestoreReport> Session::restore(const RestoreOptions& options) {
  const Context context = streaming_context({}, "restore");
  co_return co_await repair::restore(context, *group_, *stores_, options);
}

// Switchover and failover.

Task<MoveReport> Session::move_primary(const MoveOptions& options) {
  GODWIT_CO_CHECK(check_has_primary());
  const Duration most = 2 * options.patience + std::max(call_timeout_, Duration::zero());
  const Context context = this->context(most, options.request_id);
  co_return co_await with_primary_->move_primary(context, options);
}

Task<void> Session::pause_failover() {
  GODWIT_CO_CHECK(check_has_primary());
  const Context context = this->context({});
  co_return co_await with_primary_->pause_failover(context, true);
}

Task<void> Session::resume_failover() {
  GODWIT_CO_CHECK(check_has_primary());
  const Context context = this->context({});
  co_return co_await with_primary_->pause_failover(context, false);
}

// Monitoring.

Task<GroupStatus> Session::status() { co_return group_->status(); }

Task<std::vector<StoreProbe>> Session::probe() {
  const Context context = unbounded().with_request_id("probe");
  co_return co_await group_->probe(context);
}

Task<ReplicationMetrics> Session::metrics() { co_return group_->metrics(); }

Task<std::vector<Event>> Session::events() { co_return group_->events().recent(); }

Task<void> Session::subscribe(EventHandler handler) {
  group_->events().subscribe(std::move(handler));
  co_return Result<void>();
}

}  // namespace godwit::api
