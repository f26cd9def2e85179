#include "daemon/resources/groups.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "base/suggest.h"
#include "daemon/monitoring/attention.h"
#include "node/session/admin.h"
#include "world/disk.h"
#include "world/real/real_thread.h"

namespace godwit::daemon {
namespace {

/// Returns the log level for an event.
LogLevel level_of(EventType type) {
  switch (type) {
    case EventType::write_replicated: return LogLevel::debug;
    case EventType::target_healthy:
    case EventType::problem_ended:
    case EventType::sync_started:
    case EventType::sync_completed: return LogLevel::info;
    default: return LogLevel::warning;
  }
}

/// Returns `config` with the entry of `store` added or replaced.
GroupConfig with_store(GroupConfig config, StoreConfig store) {
  const auto entry = std::ranges::find(config.stores, store.name, &StoreConfig::name);
  if (entry == config.stores.end()) {
    config.stores.push_back(std::move(store));
  } else {
    *entry = std::move(store);
  }
  return config;
}

/// Adds and removes the remote entries of `stores`, so that their names are those in `wanted`.
void match_remote(std::vector<StoreConfig>& stores, const std::vector<StoreConfig>& wanted) {
  const auto is_missing = [](const StoreConfig& store, const std::vector<StoreConfig>& list) {
    return !store.node.empty() && std::ranges::count(list, store.name, &StoreConfig::name) == 0;
  };
  std::erase_if(stores, [&](const StoreConfig& store) { return is_missing(store, wanted); });
  for (const StoreConfig& store : wanted) {
    if (is_missing(store, stores)) stores.push_back(store);
  }
}

/// Returns the URL of a witness's folder for `shard`.
std::string witness_of_shard(const std::string& url, const Shard& shard) {
  Result<StoreSpec> spec = parse_store_url(url, "/");
  if (url.empty() || !spec || shard.is_whole()) return url;
  spec->prefix += shard.path().substr(1) + "/";
  return spec->to_url();
}

void warn_if_failed(LogSink& log, std::string_view message, const Result<void>& result) {
  if (!result) log.write(LogLevel::warning, message, {{"error", result.error().to_string()}});
}

asio::awaitable<void> close_group(ServedGroup& group, Duration drain, GroupClosing& closing) {
  if (group.detector) group.detector->stop();
  closing.report = co_await group.host->close(drain);
  if (group.detector) co_await group.detector->join();
}

}  // namespace

void ServedGroup::forget_store(const std::string& store) {
  if (store == config->configured_primary) return;
  auto changed = std::make_shared<GroupConfig>(*config);
  std::erase_if(changed->stores, [&](const StoreConfig& other) { return other.name == store; });
  config = std::move(changed);
}

Task<Observation> ServedGroup::observe(const NodeState& node) const {
  Observation seen;
  if (!host) {
    seen.problems.push_back(failure ? describe(Problem::not_served, {config->name},
                                               "not served: " + failure->to_string())
                                    : describe(Problem::opening, {config->name}, "not open yet"));
    co_return seen;
  }
  GODWIT_CO_TRY(GroupStatus status, co_await host->status());
  seen.problems = attention_of(status, *config, detector ? detector->last_scan_error() : "");
  std::ranges::move(attention_of(node, status), std::back_inserter(seen.problems));
  std::ranges::stable_sort(seen.problems, std::greater(), &Attention::severity);
  seen.status = std::move(status);
  seen.last_drill = dump(drills->last());
  co_return seen;
}

void log_event(LineLog& log, const std::string& group, const Event& event) {
  const LogLevel level = level_of(event.type);
  if (!log.wants(level)) return;
  const std::initializer_list<LogField> fields{{"problem", event.problem},
                                               LogField::subject("target", event.target),
                                               {"key", event.key},
                                               {"what", event.message}};
  if (event.key.empty()) return log.record(level, to_string(event.type), group, fields);
  // One fault can cause an event for every object.
  log.line(level, to_string(event.type), group, fields);
}

asio::awaitable<void> Groups::open_group(ServedGroup& group, http::ServerFactory listen) {
  const std::shared_ptr<const GroupConfig> config = group.config;
  LogSink& log = *config->log;
  warn_if_failed(log, "cannot load earlier events",
                 co_await run_blocking(world_, [&group] { return group.record->load(); }));
  node::Hosting hosting = hosting_;
  hosting.listen = std::move(listen);
  auto host = std::make_unique<node::Host>(*config, std::move(hosting));
  Result<void> opened;
  auto find_shards = [&] { return world_.disk().stat(config->data_dir + "/shards"); };
  if (co_await run_blocking(world_, find_shards))  // the setting has been removed
    opened = co_await node::check_sharding(Context(world_), *config, 1);
  auto make_parents = [&]() -> Result<void> {  // GROUP and GROUP/shards, whatever the umask
    const std::filesystem::path parent = std::filesystem::path(config->data_dir).parent_path();
    GODWIT_CHECK(world_.disk().make_directory(parent.parent_path(), godwit::Access::owner_only));
    return world_.disk().make_directory(parent, godwit::Access::owner_only);
  };
  if (opened && !hosting_.shard.is_whole()) opened = co_await run_blocking(world_, make_parents);
  if (opened) opened = co_await host->open(*config);
  warn_if_failed(log, "cannot load the last drill report", co_await group.drills->load());
  if (!opened) {
    group.failure = std::move(opened).error();
    co_return;
  }
  co_await publish_events(*host, group);
  group.host = std::move(host);
  if (group.detect.any()) {
    group.detector =
        std::make_unique<ChangeDetector>(world_, *group.host, group.detect, config->log);
  }
  log.write(
      LogLevel::info, "group is open",
      {{"configured_primary", config->configured_primary}, {"stores", config->stores.size()}});
}

/// Sends the group's events to the subscribers, the event file and the log. The handler has its
/// own thread, so a slow disk or log delays no event loop.
asio::awaitable<void> Groups::publish_events(node::Host& host, const ServedGroup& group) {
  auto publish = [&lines = log_, announce = publish_, name = group.config->name,
                  log = group.config->log, record = group.record](const Event& event) {
    announce(name, event);
    warn_if_failed(*log, "cannot persist an event", record->append(event));
    log_event(lines, name, event);
  };
  (void)host.handlers().add(std::move(publish));  // fails only on a closed group
  // Record the events that occurred before the handler was registered.
  const Result<std::vector<Event>> earlier = co_await host.recent_events();
  if (!earlier) co_return;
  auto persist = [&]() -> Result<void> {
    for (const Event& event : *earlier) GODWIT_CHECK(group.record->append(event));
    return {};
  };
  warn_if_failed(*group.config->log, "cannot persist an event",
                 co_await run_blocking(world_, persist));
}

GroupConfig Groups::in_shard(GroupConfig whole, const config::Layout& layout) const {
  const Shard& shard = hosting_.shard;
  if (shard.is_whole() && hosting_.owners == nullptr) return whole;
  whole.data_dir += shard.path();
  whole.etcd.prefix += shard.path();
  whole.coordinator.url = witness_of_shard(whole.coordinator.url, shard);
  for (StoreConfig& store : whole.stores) {
    if (store.node.empty()) continue;
    if (layout.shared_stores.contains(store.name))
      store.node = "http://" + OwnerDirectory::host_of(store.region, shard.index);
    if (store.node.ends_with('/')) store.node.pop_back();
    store.node += shard.path();
  }
  return whole;
}

/// Creates the group objects and assigns them round-robin to shared event loops, since most groups
/// are lightly loaded. Groups with S3 buckets share the first loop with the gateway.
Result<void> Groups::prepare(const config::Config& config) {
  GODWIT_CHECK(check_places(config.groups, config.node.data_dir));
  data_dir_ = config.node.data_dir;
  const std::size_t max_loops = RealThread::hardware_threads();
  std::vector<std::shared_ptr<EventLoop>> loops(max_loops);
  std::size_t turn = config.s3 ? 1 : 0;
  for (const GroupConfig& configured : config.groups) {
    const bool has_buckets = config.s3 && config.s3->gateway.uses(configured.name);
    std::shared_ptr<EventLoop>& loop = loops[has_buckets ? 0 : turn++ % max_loops];
    if (!loop && !is_blueprint_) loop = make_event_loop();
    ServedGroup& group = groups_[configured.name];
    auto prepared = std::make_shared<GroupConfig>(in_shard(configured, config.layout));
    prepared->log = std::make_shared<GroupLog>(log_, configured.name);
    prepared->event_loop = loop;
    group.config = std::move(prepared);
    if (const auto found = config.detect.find(configured.name); found != config.detect.end()) {
      group.detect = found->second;
    }
    group.drills = std::make_unique<DrillRecord>(world_, group.config->data_dir);
    group.record = std::make_shared<EventRecord>(world_, group.config->data_dir);
  }
  return {};
}

/// Makes the data directory private. Failure, as on a volume owned by another user, is ignored
/// because each group protects its own subdirectory.
asio::awaitable<void> make_data_dir_private(World& world, const config::Config& config) {
  std::vector<std::string> own;
  for (const GroupConfig& group : config.groups) own.push_back(group.data_dir);
  if (own.empty()) co_return;
  auto protect = [&disk = world.disk(), &directory = config.node.data_dir, own = std::move(own)] {
    return make_private_directory(disk, directory, own);
  };
  (void)co_await run_blocking(world, std::move(protect));
}

Task<void> Groups::open(const config::Config& config, ListenerOf listener_of) {
  for (const GroupConfig& group : config.groups) {
    for (const std::string& key : config::ineffective_keys(config, group)) {
      log_.line(LogLevel::warning,
                "this setting has no effect in a group where all stores accept writes", group.name,
                {{"key", key}});
    }
  }
  co_await make_data_dir_private(world_, config);
  TaskGroup openings(world_.executor());
  for (auto& [name, group] : groups_) openings.spawn(open_group(group, listener_of(name)));
  co_await openings.join();
  const auto failed = [](const auto& entry) { return entry.second.failure.has_value(); };
  const auto first = std::ranges::find_if(groups_, failed);
  if (first != groups_.end() && (hosting_.tenure || std::ranges::all_of(groups_, failed))) {
    const auto& [name, group] = *first;
    co_return fail(Error(*group.failure).with_context("group " + name));
  }
  for (const auto& [name, group] : groups_) {
    if (!group.failure) continue;
    log_.line(LogLevel::error, "group is not served", name,
              {{"error", group.failure->to_string()}});
  }
  co_return Result<void>();
}

asio::awaitable<std::vector<GroupClosing>> Groups::close(Duration drain) {
  std::vector<GroupClosing> closings;
  closings.reserve(groups_.size());
  TaskGroup tasks(world_.executor());
  for (auto& [name, group] : groups_) {
    if (!group.host) continue;
    closings.push_back({.name = name, .report = CloseReport()});
    tasks.spawn(close_group(group, drain, closings.back()));
  }
  co_await tasks.join();
  co_return closings;
}

asio::awaitable<void> Groups::emit(std::string name, Event event) {
  const auto add = [&event](node::Session& session) -> Result<void> {
    session.group().events().emit(event);
    return {};
  };
  if (const auto& host = groups_.at(name).host) {
    if (co_await host->call(add)) co_return;
  }
  Events unsaved(world_);  // assigns the number and the time
  unsaved.emit(std::move(event));
  event = unsaved.recent().front();
  publish_(name, event);
  log_event(log_, name, event);
}

/// Checks that adding `target` to `group` would not overlap a store of any group.
Result<void> Groups::check_location(const ServedGroup& group, const StoreConfig& target) const {
  std::vector<GroupConfig> configs;
  for (const auto& [name, other] : groups_) {
    configs.push_back(&other == &group ? with_store(*other.config, target) : *other.config);
  }
  return check_places(configs, data_dir_);
}

Task<void> Groups::add_target(ServedGroup& group, StoreConfig target) {
  GODWIT_CO_CHECK(check_location(group, target));
  GODWIT_CO_TRY(StoreSpec spec, parse_store_url(target.url, "/"));
  if (group.host) GODWIT_CO_CHECK(co_await group.host->call(node::add_local_target, target));
  if (group.detector) group.detector->add_store(target.name, spec);
  group.detect.places[target.name] = std::move(spec);
  group.config = std::make_shared<GroupConfig>(with_store(*group.config, std::move(target)));
  co_return Result<void>();
}

Task<void> Groups::remove_target(ServedGroup& group, const std::string& target) {
  if (group.host) GODWIT_CO_CHECK(co_await group.host->call(node::remove_target, target));
  group.forget_store(target);
  co_return Result<void>();
}

Task<void> Groups::retire_target(ServedGroup& group, const std::string& target) {
  if (group.host) GODWIT_CO_CHECK(co_await group.host->call(node::retire_target, target));
  group.forget_store(target);
  co_return Result<void>();
}

Task<void> Groups::set_role(ServedGroup& group, StoreConfig store) {
  if (group.host) GODWIT_CO_CHECK(co_await group.host->call(node::set_role, store));
  group.config = std::make_shared<GroupConfig>(with_store(*group.config, std::move(store)));
  co_return Result<void>();
}

Task<void> Groups::set_workers(ServedGroup& group, const std::string& target, std::size_t workers) {
  if (group.host) GODWIT_CO_CHECK(co_await group.host->call(node::set_workers, target, workers));
  auto config = std::make_shared<GroupConfig>(*group.config);
  for (StoreConfig& store : config->stores) {
    if (store.name == target) store.workers = workers;
  }
  group.config = std::move(config);
  co_return Result<void>();
}

Task<void> Groups::set_remote_stores(ServedGroup& group, const GroupConfig& wanted) {
  auto config = std::make_shared<GroupConfig>(*group.config);
  match_remote(config->stores, wanted.stores);
  // Other settings, such as min_sync_replicas, keep their running values and must still fit.
  GODWIT_CO_CHECK(config->validate());
  const auto change = [&config](node::Session& session) {
    return session.admin().targets().set_remote(*config);
  };
  if (group.host) GODWIT_CO_CHECK(co_await group.host->call(change));
  group.config = std::move(config);
  co_return Result<void>();
}

Task<void> Groups::renew_nodes(ServedGroup& group, const NodeLink& link) {
  if (!group.host) co_return Result<void>();
  co_return co_await group.host->call(node::renew_nodes, link);
}

Result<ServedGroup*> Groups::find(const std::string& name) {
  const auto found = groups_.find(name);
  if (found == groups_.end()) {
    std::vector<std::string> names;
    for (const auto& [other, group] : groups_) names.push_back(other);
    return fail(
        Error(Code::not_found, fmt::format("there is no group '{}'", name))
            .with_hint(names.empty() ? "the config defines no groups" : suggest(name, names)));
  }
  const std::optional<Error>& failure = found->second.failure;
  if (failure) {
    return fail(Error(Code::unavailable,
                      fmt::format("group '{}' is not served: {}", name, failure->to_string()))
                    .caused_by(*failure)
                    .with(Retry::never)
                    .with_hint("fix this error, then restart the daemon"));
  }
  if (found->second.host || is_blueprint_) return &found->second;
  return fail(Error(Code::unavailable, fmt::format("group '{}' is not open yet", name))
                  .with(Retry::later)
                  .with_retry_after(std::chrono::seconds(1)));
}

bool Groups::all_open() const {
  return std::ranges::all_of(groups_,
                             [](const auto& entry) { return entry.second.host != nullptr; });
}

}  // namespace godwit::daemon
