#include "daemon/groups.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/suggest.h"
#include "godwit/replication_manager.h"
#include "world/disk.h"
#include "world/real/real_thread.h"

namespace godwit::daemon {
namespace {

/// Returns the log level for an event.
LogLevel level_of(EventType type) {
  switch (type) {
    case EventType::write_replicated: return LogLevel::debug;
    case EventType::target_healthy:
    case EventType::sync_started:
    case EventType::sync_completed: return LogLevel::info;
    default: return LogLevel::warning;
  }
}

/// Returns `config` with `target` added or replaced. The configured primary keeps its entry even
/// while another store is primary, because a failback returns to it.
ReplicationConfig with_target(ReplicationConfig config, ReplicaTarget target) {
  if (target.name == config.primary.name) {
    config.primary = {.name = std::move(target.name),
                      .url = std::move(target.url),
                      .region = std::move(target.region),
                      .secrets = std::move(target.secrets)};
    return config;
  }
  std::erase_if(config.targets,
                [&](const ReplicaTarget& each) { return each.name == target.name; });
  config.targets.push_back(std::move(target));
  return config;
}

}  // namespace

asio::awaitable<void> Groups::open_one(Groups& groups, ServedGroup& group) {
  const std::shared_ptr<const ReplicationConfig> config = group.config;
  auto open = [config, drills = group.drills.get(), record = group.record] {
    if (const auto loaded = record->load(); !loaded) {
      config->log->write(LogLevel::warning, "cannot load earlier events",
                         {{"error", loaded.error().to_string()}});
    }
    auto made = ReplicatedStore::open(*config);
    if (const auto loaded = drills->load(); !loaded) {
      config->log->write(LogLevel::warning, "cannot load the last drill report",
                         {{"error", loaded.error().to_string()}});
    }
    return made;
  };
  auto store = co_await run_blocking(groups.world_, std::move(open));
  if (!store) {
    group.failure = std::move(store).error();
    co_return;
  }
  auto tell = [log = config->log, events = groups.events_, name = config->name,
               record = group.record](const Event& event) {
    events->tell(name, event);
    if (const auto noted = record->note(event); !noted) {
      log->write(LogLevel::warning, "cannot persist an event",
                 {{"error", noted.error().to_string()}});
    }
    const LogLevel level = level_of(event.type);
    if (!log->wants(level)) return;
    log->write(level, to_string(event.type),
               {{"target", event.target}, {"key", event.key}, {"what", event.message}});
  };
  (void)(*store)->on_event(std::move(tell));  // fails only on a closed store
  // Record the events that occurred before the handler was registered.
  auto note_first = [from = store->get(), record = group.record]() -> Result<void> {
    GODWIT_TRY(const std::vector<Event> first, from->events());
    for (const Event& event : first) GODWIT_CHECK(record->note(event));
    return {};
  };
  (void)co_await run_blocking(groups.world_, std::move(note_first));
  group.store = *std::move(store);
  if (group.detect.any()) {
    group.changes =
        std::make_unique<Changes>(groups.world_, *group.store, group.detect, config->log);
  }
  config->log->write(LogLevel::info, "group is open",
                     {{"primary", config->primary.url},
                      {"targets", config->targets.size() + config->replicas.size()}});
}

/// Creates the group objects and assigns them round-robin to shared event loops, since most groups
/// are lightly loaded. Groups with S3 buckets share the first loop with the gateway.
void Groups::prepare(const Config& config) {
  const std::size_t wanted = config.node.event_loops;
  const std::size_t most = wanted > 0 ? wanted : RealThread::hardware_threads();
  std::vector<std::shared_ptr<EventLoop>> loops(most);
  std::size_t turn = config.s3 ? 1 : 0;
  for (const ReplicationConfig& each : config.groups) {
    const bool has_buckets = config.s3 && config.s3->gateway.uses(each.name);
    std::shared_ptr<EventLoop>& loop = loops[has_buckets ? 0 : turn++ % most];
    if (!loop) loop = make_event_loop();
    ServedGroup& group = groups_[each.name];
    auto prepared = std::make_shared<ReplicationConfig>(each);
    prepared->log = std::make_shared<GroupLog>(log_, each.name);
    prepared->event_loop = loop;
    group.config = std::move(prepared);
    if (const auto found = config.detect.find(each.name); found != config.detect.end()) {
      group.detect = found->second;
    }
    group.drills = std::make_unique<DrillRecord>(world_, each.data_dir);
    group.record = std::make_shared<EventRecord>(world_, each.data_dir);
  }
}

/// Makes the data directory private. Failure, as on a volume owned by another user, is ignored
/// because each group protects its own subdirectory.
asio::awaitable<void> Groups::make_data_dir_private() {
  std::vector<std::string> own;
  for (const auto& [name, group] : groups_) own.push_back(group.config->data_dir);
  if (own.empty()) co_return;
  auto close = [&disk = world_.disk(), &directory = data_dir_, own = std::move(own)] {
    return make_private_directory(disk, directory, own);
  };
  (void)co_await run_blocking(world_, std::move(close));
}

Task<void> Groups::open(const Config& config) {
  GODWIT_CO_CHECK(check_places(config.groups, config.node.data_dir));
  data_dir_ = config.node.data_dir;
  prepare(config);
  for (const ReplicationConfig& group : config.groups) {
    for (const std::string& key : ineffective_keys(config, group)) {
      const std::array fields{LogField{"key", key}};
      log_.line(LogLevel::warning,
                "this setting has no effect in a group where all stores accept writes", group.name,
                fields);
    }
  }
  co_await make_data_dir_private();
  TaskGroup openings(world_.executor());
  for (auto& [name, group] : groups_) openings.spawn(open_one(*this, group));
  co_await openings.join();
  const auto failed = [](const auto& each) { return each.second.failure.has_value(); };
  if (!groups_.empty() && std::ranges::all_of(groups_, failed)) {
    const auto& [name, group] = *groups_.begin();
    co_return fail(Error(*group.failure).with_context("group " + name));
  }
  for (const auto& [name, group] : groups_) {
    if (!group.failure) continue;
    const std::array fields{LogField{"error", group.failure->to_string()}};
    log_.line(LogLevel::error, "group is not served", name, fields);
  }
  co_return Result<void>();
}

asio::awaitable<void> Groups::close_one(Groups& groups, ServedGroup& group, Duration drain,
                                        GroupClosing& closing) {
  auto close = [store = group.store.get(), drain] { return store->close(drain); };
  closing.report = co_await run_blocking(groups.world_, std::move(close));
}

asio::awaitable<std::vector<GroupClosing>> Groups::close(Duration drain) {
  std::vector<GroupClosing> closings;
  closings.reserve(groups_.size());
  TaskGroup tasks(world_.executor());
  for (auto& [name, group] : groups_) {
    if (!group.store) continue;
    if (group.changes) group.changes->stop();
    closings.push_back({.name = name, .report = CloseReport()});
    tasks.spawn(close_one(*this, group, drain, closings.back()));
  }
  co_await tasks.join();
  co_return closings;
}

asio::awaitable<void> Groups::sample_history() {
  std::vector<ServedGroup*> open;
  for (auto& [name, group] : groups_) {
    if (group.store) open.push_back(&group);
  }
  auto ask = [open] {
    std::vector<Result<GroupStatus>> statuses;
    statuses.reserve(open.size());
    for (const ServedGroup* group : open) statuses.push_back(group->store->status());
    return statuses;
  };
  const auto statuses = co_await run_blocking(world_, std::move(ask));
  const MonoTime now = world_.mono_now();
  for (std::size_t i = 0; i < open.size(); ++i) {
    if (statuses[i]) open[i]->history.note(now, *statuses[i]);
  }
}

/// Checks that adding `target` to `group` would not overlap a store of any group.
Result<void> Groups::check_place_of(const ServedGroup& group, const ReplicaTarget& target) const {
  std::vector<ReplicationConfig> wanted;
  for (const auto& [name, each] : groups_) {
    wanted.push_back(&each == &group ? with_target(*each.config, target) : *each.config);
  }
  return check_places(wanted, data_dir_);
}

Task<void> Groups::add_target(ServedGroup& group, ReplicaTarget target) {
  GODWIT_CO_CHECK(check_place_of(group, target));
  GODWIT_CO_TRY(StoreSpec place, parse_store_url(target.url, "/"));
  auto add = [store = group.store.get(), target] { return store->add_target(target); };
  GODWIT_CO_CHECK(co_await calls_.slow(std::move(add)));
  if (group.changes) group.changes->add_store(target.name, place);
  group.detect.places[target.name] = std::move(place);
  group.config = std::make_shared<ReplicationConfig>(with_target(*group.config, std::move(target)));
  co_return Result<void>();
}

Task<void> Groups::remove_target(ServedGroup& group, const std::string& target) {
  auto remove = [store = group.store.get(), target] { return store->remove_target(target); };
  GODWIT_CO_CHECK(co_await calls_.slow(std::move(remove)));
  auto config = std::make_shared<ReplicationConfig>(*group.config);
  std::erase_if(config->targets, [&](const ReplicaTarget& each) { return each.name == target; });
  group.config = std::move(config);
  co_return Result<void>();
}

Task<void> Groups::set_workers(ServedGroup& group, const std::string& target, std::size_t workers) {
  auto set = [store = group.store.get(), target, workers] {
    return ReplicationManager(*store).set_workers(target, workers);
  };
  co_return co_await calls_.quick(std::move(set));
}

Task<void> Groups::renew_nodes(ServedGroup& group, const NodeLink& nodes) {
  auto renew = [store = group.store.get(), nodes] { return store->renew_nodes(nodes); };
  co_return co_await calls_.quick(std::move(renew));
}

Task<void> Groups::set_alerts(ServedGroup& group, const AlertLimits& alerts) {
  auto set = [store = group.store.get(), alerts] {
    return ReplicationManager(*store).set_alerts(alerts);
  };
  GODWIT_CO_CHECK(co_await calls_.quick(std::move(set)));
  auto config = std::make_shared<ReplicationConfig>(*group.config);
  config->alerts = alerts;
  group.config = std::move(config);
  co_return Result<void>();
}

Result<ServedGroup*> Groups::find(const std::string& name) {
  const auto found = groups_.find(name);
  if (found == groups_.end()) {
    std::vector<std::string> names;
    for (const auto& [known, group] : groups_) names.push_back(known);
    return fail(
        Error(Code::not_found, "there is no group '" + name + "'")
            .with_hint(names.empty() ? "the config defines no groups" : suggest(name, names)));
  }
  const std::optional<Error>& failure = found->second.failure;
  if (failure) {
    return fail(
        Error(Code::unavailable, "group '" + name + "' is not served: " + failure->to_string())
            .with(Retry::never)
            .with_hint("fix this error, then restart the daemon"));
  }
  if (found->second.store) return &found->second;
  return fail(Error(Code::unavailable, "group '" + name + "' is not open yet")
                  .with(Retry::later)
                  .with_retry_after(std::chrono::seconds(1)));
}

bool Groups::all_open() const {
  return std::ranges::all_of(groups_,
                             [](const auto& each) { return each.second.store != nullptr; });
}

}  // namespace godwit::daemon
