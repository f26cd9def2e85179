#include "node/core/nodes.h"

#include <fmt/format.h>

#include "base/version.h"
#include "node/core/targets.h"

namespace godwit::node {
namespace {

/// Returns the settings on which the nodes' promises to each other depend.
std::map<std::string, std::string> shared_settings(const GroupConfig& config,
                                                   const std::string& coordinator) {
  std::map<std::string, std::string> settings{
      {"primary", config.configured_primary},
      {"mode", std::string(to_string(config.mode))},
      {"min_sync_replicas", std::to_string(config.min_sync_replicas)},
      {"on_insufficient_acks", std::string(enum_name(config.on_insufficient_acks))},
      {"keep_versions", format_duration(config.keep_versions)},
      {"failover_detection_window", format_duration(config.failover.detection_window)},
      {"coordinator", coordinator.empty() ? "none" : coordinator}};
  // The lists of stores may differ while the nodes are being reloaded.
  for (const StoreConfig& store : config.stores)
    settings["read_replica of " + store.name] = fmt::to_string(store.is_read_replica);
  return settings;
}

}  // namespace

std::vector<StoreConfig> by_priority(const GroupConfig& config) {
  std::vector<StoreConfig> ordered = config.stores;
  std::ranges::stable_sort(ordered, {}, [&config](const StoreConfig& store) {
    return std::pair(store.name != config.configured_primary, store.priority);
  });
  return ordered;
}

Result<std::vector<log::NodeAddress>> addresses_of(const GroupConfig& config) {
  std::vector<log::NodeAddress> addresses;
  const NodeLink& link = config.nodes;
  std::optional<http::TlsOptions> tls;
  if (!link.client_ca_file.empty())
    tls = {.certificate_file = link.certificate_file, .key_file = link.key_file};
  for (const StoreConfig& store : by_priority(config)) {
    if (store.node.empty()) continue;
    GODWIT_TRY(const http::Url url, http::parse_url(store.node));
    const std::string base = url.target.substr(0, url.target.find_last_not_of('/') + 1);
    addresses.push_back(
        {member_options_of(config, store),
         {.endpoint = url.endpoint, .token = link.token, .tls = tls, .protocols = log::kProtocols},
         fmt::format("{}/{}/{}/", base, config.name, store.name)});
  }
  return addresses;
}

Result<log::Cluster> cluster_of(const GroupConfig& config, const NodesSetup& setup) {
  log::Cluster cluster{.config = {.settings = shared_settings(config, setup.shared_coordinator)},
                       .coordinator = *setup.coordinator,
                       .is_shared = !setup.shared_coordinator.empty(),
                       .transports = setup.transports};
  for (const StoreConfig& store : by_priority(config)) cluster.config.stores.push_back(store.name);
  GODWIT_TRY(cluster.config.others, addresses_of(config));
  return cluster;
}

Result<void> renew_certificate(http::Server& server, const NodeLink& link) {
  if (link.certificate_file.empty()) return {};
  return server.renew_certificate(
      {.certificate_file = link.certificate_file, .key_file = link.key_file});
}

LogNodes::LogNodes(log::PrimaryGroup& own, log::NodeSet& stores, const GroupConfig& config,
                   const NodesSetup& setup)
    : world_(own.world()),
      stores_(stores),
      group_(own, stores),
      calls_(world_,
             {stores, own, group_, fmt::format("{}/{}/", setup.path, config.name), setup.tracer},
             config.nodes.token) {}

Result<void> LogNodes::listen(const NodesSetup& setup) {
  GODWIT_TRY(server_,
             setup.listen(world_, setup.port, std::bind_front(&log::NodeServer::answer, &calls_)));
  return {};
}

asio::awaitable<void> LogNodes::stop_listening() {
  if (server_) co_await server_->stop(std::chrono::seconds(1));
  server_.reset();
}

std::vector<NodeVersion> LogNodes::versions() const {
  const auto [oldest, newest] = log::kProtocols;
  std::vector<NodeVersion> versions{
      {stores_.local().name(), std::string(kVersion), oldest, newest}};
  for (const log::RemoteNode& other : stores_.others()) {
    const std::string& release = other.contact().heartbeat.release;
    if (!release.empty()) versions.push_back({other.name(), release, oldest, newest});
  }
  return versions;
}

Result<void> LogNodes::renew(const NodeLink& link) {
  GODWIT_CHECK(renew_certificate(*server_, link));
  calls_.set_token(link.token);
  stores_.set_token(link.token);
  return {};
}

std::map<std::string, OtherNodes::SecretIds> LogNodes::exchange_secret_ids(const SecretIds& own) {
  stores_.secret_ids = own;
  std::map<std::string, SecretIds> known;
  for (const log::RemoteNode& other : stores_.others()) {
    const SecretIds& ids = other.contact().heartbeat.secret_ids;
    if (!ids.empty()) known[other.name()] = ids;
  }
  return known;
}

Task<std::string> LogNodes::send(const Context& context, const std::string& store,
                                 const http::Envelope& envelope, const std::string& body) {
  const auto node = std::ranges::find(stores_.others(), store, &log::RemoteNode::name);
  if (node == stores_.others().end())
    co_return fail(Code::not_found, fmt::format("no other node serves a store '{}'", store));
  http::Envelope sized = envelope;
  sized.body_size = body.size();
  co_return co_await node->administer(context, sized.encode(), body);
}

}  // namespace godwit::node
