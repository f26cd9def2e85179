#include "daemon/postgres_clusters.h"

#include <array>
#include <utility>

#include "base/suggest.h"
#include "world/disk.h"

namespace godwit::daemon {

asio::awaitable<void> PostgresClusters::open(const Config& config) {
  if (config.postgres.empty()) co_return;
  client_ = http::make_client(world_);
  for (const patroni::ClusterConfig& each : config.postgres) {
    ServedCluster& served = clusters_[each.name];
    const std::string directory = config.node.data_dir + "/" + each.name;
    served.record = std::make_unique<EventRecord>(world_, directory);
    auto load = [&disk = world_.disk(), record = served.record.get(), directory,
                 all = config.node.data_dir]() -> Result<void> {
      GODWIT_CHECK(make_private_directory(disk, all, std::array{directory}));
      GODWIT_CHECK(make_private_directory(disk, directory, std::array{directory + "/events"}));
      return record->load();
    };
    const auto loaded = co_await run_blocking(world_, std::move(load));
    if (!loaded) {
      const std::array fields{LogField{"error", loaded.error().to_string()}};
      log_.line(LogLevel::warning, "cannot load earlier events", each.name, fields);
    }
    const std::vector<Json> kept = served.record->all();
    if (!kept.empty()) served.last_event = kept.back()["number"].get<std::uint64_t>();
    co_await open_one(each, served);
  }
}

asio::awaitable<void> PostgresClusters::open_one(const patroni::ClusterConfig& config,
                                                 ServedCluster& served) {
  auto on_event = [this, name = config.name, &served](Event event) {
    take_event(name, served, std::move(event));
  };
  auto opened =
      co_await patroni::ManagedCluster::open(world_, *client_, config, std::move(on_event));
  if (!opened) {
    served.failure = std::move(opened).error();
    const std::array fields{LogField{"error", served.failure->to_string()}};
    log_.line(LogLevel::error, "PostgreSQL cluster is not served", config.name, fields);
    co_return;
  }
  served.cluster = *std::move(opened);
  const std::array fields{LogField{"read_write", config.proxy.read_write},
                          LogField{"read_only", config.proxy.read_only}};
  log_.line(LogLevel::info, "PostgreSQL cluster is served", config.name, fields);
}

void PostgresClusters::take_event(const std::string& name, ServedCluster& served, Event event) {
  event.number = ++served.last_event;
  event.at = world_.wall_now();
  events_->tell(name, event);
  if (const auto noted = served.record->note(event); !noted) {
    const std::array fields{LogField{"error", noted.error().to_string()}};
    log_.line(LogLevel::warning, "cannot persist an event", name, fields);
  }
  const std::array fields{LogField{"server", event.target}, LogField{"what", event.message}};
  const bool is_good =
      event.type == EventType::primary_healthy || event.type == EventType::target_healthy;
  log_.line(is_good ? LogLevel::info : LogLevel::warning, to_string(event.type), name, fields);
}

asio::awaitable<void> PostgresClusters::close() {
  for (auto& [name, served] : clusters_) {
    if (served.cluster) co_await served.cluster->close();
  }
  clusters_.clear();
  if (client_) (void)co_await client_->close();
}

Result<ServedCluster*> PostgresClusters::find(const std::string& name) {
  const auto found = clusters_.find(name);
  if (found == clusters_.end()) {
    std::vector<std::string> names;
    for (const auto& [known, served] : clusters_) names.push_back(known);
    return fail(
        Error(Code::not_found, "there is no PostgreSQL cluster '" + name + "'")
            .with_hint(names.empty() ? "add [postgres." + name + "]" : suggest(name, names)));
  }
  if (found->second.cluster) return &found->second;
  const std::optional<Error>& failure = found->second.failure;
  const std::string why = failure ? "is not served: " + failure->to_string() : "is not open yet";
  return fail(Error(Code::unavailable, "PostgreSQL cluster '" + name + "' " + why));
}

}  // namespace godwit::daemon
