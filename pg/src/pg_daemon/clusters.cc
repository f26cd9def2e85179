#include "pg_daemon/clusters.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "base/suggest.h"
#include "pg_daemon/attention.h"
#include "world/disk.h"

namespace godwit::pg {

std::vector<daemon::Attention> ServedCluster::problems(const std::string& name) const {
  if (cluster) return attention_of(name, cluster->status());
  if (!failure) return {describe(Problem::opening, {name}, "not open yet")};
  return {describe(Problem::not_served, {name}, "not served: " + failure->to_string())};
}

std::string_view ServedCluster::readiness() const {
  if (!cluster) return "not_served";
  const patroni::Status status = cluster->status();
  if (status.is_wrong_cluster) return "wrong_cluster";
  return status.is_leader_unresponsive ? "leader_unresponsive" : "open";
}

asio::awaitable<void> Clusters::open(const Config& config) {
  client_ = http::make_client(world_);
  for (const patroni::ClusterConfig& cluster_config : config.clusters) {
    ServedCluster& served = clusters_[cluster_config.name];
    const std::string directory = fmt::format("{}/{}", config.node.data_dir, cluster_config.name);
    served.record = std::make_unique<daemon::EventRecord>(world_, directory);
    auto load = [&disk = world_.disk(), record = served.record.get(), directory,
                 data_dir = config.node.data_dir]() -> Result<void> {
      GODWIT_CHECK(make_private_directory(disk, data_dir, std::array{directory}));
      GODWIT_CHECK(make_private_directory(disk, directory, std::array{directory + "/events"}));
      return record->load();
    };
    const auto loaded = co_await run_blocking(world_, std::move(load));
    if (!loaded) {
      log_.line(LogLevel::warning, "cannot load earlier events", cluster_config.name,
                {{"error", loaded.error().to_string()}});
    }
    const std::vector<daemon::Json> events = served.record->all();
    if (!events.empty()) served.last_event = events.back()["number"].get<std::uint64_t>();
    if (!try_open(cluster_config, served)) retries_.spawn(retry(cluster_config, served));
  }
}

asio::awaitable<void> Clusters::retry(patroni::ClusterConfig config, ServedCluster& served) {
  const Context context = Context(world_).with_cancel(closing_.token());
  while (co_await context.sleep(std::chrono::seconds(1))) {
    if (try_open(config, served)) co_return;
  }
}

bool Clusters::try_open(const patroni::ClusterConfig& config, ServedCluster& served) {
  auto on_event = [this, name = config.name, &served](Event event) {
    publish_event(name, served, std::move(event));
  };
  auto opened = patroni::ManagedCluster::open(world_, *client_, config, on_event);
  daemon::GroupLog log(log_, config.name);
  if (!opened) {
    log.write(LogLevel::error, "PostgreSQL cluster is not served; retrying",
              {{"error", opened.error().to_string()}});
    served.failure = std::move(opened).error();
    return false;
  }
  served.failure.reset();
  served.cluster = *std::move(opened);
  log.write(LogLevel::info, "PostgreSQL cluster is served",
            {{"read_write", config.proxy.read_write}, {"read_only", config.proxy.read_only}});
  return true;
}

void Clusters::publish_event(const std::string& name, ServedCluster& served, Event event) {
  event.number = ++served.last_event;
  event.at = world_.wall_now();
  events_->publish(name, event);
  daemon::GroupLog log(log_, name);
  if (const auto recorded = served.record->append(event); !recorded) {
    log.write(LogLevel::warning, "cannot persist an event",
              {{"error", recorded.error().to_string()}});
  }
  const bool is_recovery =
      event.type == EventType::primary_healthy || event.type == EventType::target_healthy;
  log_.record(is_recovery ? LogLevel::info : LogLevel::warning, to_string(event.type), name,
              {{"server", event.target}, {"what", event.message}});
}

asio::awaitable<void> Clusters::close() {
  closing_.cancel();
  co_await retries_.join();
  for (auto& [name, served] : clusters_) {
    if (served.cluster) co_await served.cluster->close();
  }
  clusters_.clear();
  if (client_) (void)co_await client_->close();
}

Result<ServedCluster*> Clusters::find(const std::string& name) {
  const auto found = clusters_.find(name);
  if (found == clusters_.end()) {
    std::vector<std::string> names;
    for (const auto& [cluster_name, served] : clusters_) names.push_back(cluster_name);
    return fail(Error(Code::not_found, fmt::format("there is no PostgreSQL cluster '{}'", name))
                    .with_hint(suggest(name, names)));
  }
  if (found->second.cluster) return &found->second;
  const std::optional<Error>& failure = found->second.failure;
  const std::string why = failure ? "is not served: " + failure->to_string() : "is not open yet";
  return fail(Code::unavailable, fmt::format("PostgreSQL cluster '{}' {}", name, why));
}

}  // namespace godwit::pg
