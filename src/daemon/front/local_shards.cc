#include "daemon/front/local_shards.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace godwit::daemon {
namespace {

/// Returns the URL of a witness's folder for `shard`.
std::string witness_of_shard(const std::string& url, const Shard& shard) {
  Result<StoreSpec> spec = parse_store_url(url, "/");
  if (url.empty() || !spec || shard.is_whole()) return url;
  spec->prefix += shard.path().substr(1) + "/";
  return spec->to_url();
}

}  // namespace

/// Returns the config of a daemon that serves one shard, behind a front that checks API tokens.
config::Config LocalShards::config_of(config::Config whole, std::uint32_t index) const {
  const Shard shard{index, whole.layout.shards};
  whole.api = {.operate_token = addresses_.loopback.token,
               .metrics_alias = whole.api.metrics_alias};
  whole.log.access_file.clear();
  GroupConfig& group = whole.groups.front();
  group.data_dir += shard.path();
  group.etcd.prefix += shard.path();
  whole.layout.etcd.prefix = group.etcd.prefix;
  group.coordinator.url = witness_of_shard(group.coordinator.url, shard);
  for (StoreConfig& store : group.stores) {
    if (store.node.empty()) continue;
    if (whole.layout.shared_stores.contains(store.name))
      store.node = "http://" + OwnerDirectory::host_of(store.region, index);
    if (store.node.ends_with('/')) store.node.pop_back();
    store.node += shard.path();
  }
  return whole;
}

Embedding LocalShards::embedding_of(Running& shard, std::uint32_t index,
                                    const std::shared_ptr<Tenure>& tenure) {
  const auto door = [&](Door name) {
    const auto is_owner = [tenure] { return !tenure || tenure->is_valid(); };
    return shard.doors.try_emplace(name, front_.world(), s3_endpoint_, is_owner)
        .first->second.factory();
  };
  return {.front = &front_,
          .hosting = {.shard = {index, config_.layout.shards},
                      .listen = door(Door::peers),
                      .owners = &addresses_.owners,
                      .tenure = tenure,
                      .region = addresses_.region,
                      .node = addresses_.node,
                      .etcd = shard.wanted.layout.etcd},
          .api = door(Door::api),
          .s3 = door(Door::s3),
          .shards = door(Door::shards),
          .reach_shards = [this](World& world) {
            return std::make_unique<TunnelClient>(world, addresses_);
          }};
}

Task<void> LocalShards::run(std::uint32_t index, std::shared_ptr<Tenure> tenure, CancelToken stop) {
  World& world = front_.world();
  Running& shard = running_[index];
  shard.wanted = config_of(config_, index);
  shard.service = std::make_unique<Service>(
      world, shard.wanted, [&shard] { return shard.wanted; }, log_,
      embedding_of(shard, index, tenure));
  const Result<void> opened = co_await shard.service->open();
  failures_.erase(index);
  if (!opened) {
    failures_.emplace(index, opened.error());
    front_.log().write(LogLevel::error, "cannot open a shard",
                       {{"shard", index}, {"error", opened.error().to_string()}});
  }
  shard.is_open = opened.has_value();
  changed_.notify_all();
  if (opened) std::ignore = co_await world.sleep_until(kNoDeadline, stop);
  shard.is_open = false;
  while (shard.is_reloading) co_await changed_.wait();
  // All calls of a former owner fail, which is no news.
  if (tenure && !tenure->is_valid())
    shard.service->log().configure({.level = LogLevel::error, .format = config_.log.format});
  co_await shard.service->close();
  running_.erase(index);
  changed_.notify_all();
  co_return opened;
}

Task<void> LocalShards::wait_until_open(std::uint32_t count) {
  while (failures_.empty() && open_shards().size() < count) co_await changed_.wait();
  if (failures_.empty()) co_return Result<void>();
  co_return fail(failures_.begin()->second);
}

asio::awaitable<bool> LocalShards::serve(Door door, std::uint32_t index, http::Exchange& exchange) {
  const auto shard = running_.find(index);
  // Other regions take part in the opening and closing of a shard.
  if (shard == running_.end() || (!shard->second.is_open && door != Door::peers)) co_return false;
  co_return co_await shard->second.doors.at(door).serve(exchange);
}

std::string LocalShards::why_closed(std::uint32_t index) const {
  const auto failure = failures_.find(index);
  if (failure == failures_.end())
    return fmt::format("the shard is not open on {}", addresses_.node);
  return fmt::format("{} cannot open the shard: {}", addresses_.node, failure->second.to_string());
}

bool LocalShards::is_open(std::uint32_t index) const {
  const auto shard = running_.find(index);
  return shard != running_.end() && shard->second.is_open;
}

std::vector<std::uint32_t> LocalShards::open_shards() const {
  std::vector<std::uint32_t> indexes;
  for (const auto& [index, shard] : running_) {
    if (shard.is_open) indexes.push_back(index);
  }
  return indexes;
}

bool LocalShards::emit(std::uint32_t index, const Event& event) {
  if (!is_open(index)) return false;
  running_.at(index).service->emit(config_.groups.front().name, event);
  return true;
}

Task<std::vector<ReloadReport>> LocalShards::reload(const config::Config& wanted, ReloadMode mode) {
  std::vector<ReloadReport> reports;
  for (std::uint32_t index = 0; index < wanted.layout.shards; ++index) {
    // A shard that is opening has the earlier config.
    const auto is_busy = [&] {
      const auto shard = running_.find(index);
      return shard != running_.end() && (!shard->second.is_open || shard->second.is_reloading);
    };
    while (is_busy()) co_await changed_.wait();
    if (!running_.contains(index)) continue;
    Running& shard = running_.at(index);
    shard.wanted = config_of(wanted, index);
    shard.is_reloading = true;
    Result<ReloadReport> report = co_await shard.service->reload(mode);
    shard.is_reloading = false;
    changed_.notify_all();
    GODWIT_CO_TRY(reports.emplace_back(), std::move(report));
  }
  co_return reports;
}

}  // namespace godwit::daemon
