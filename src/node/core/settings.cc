#include "node/core/settings.h"

#include <utility>

namespace godwit::node {

group::TargetRole role_of(const StoreConfig& target) {
  return {.priority = target.priority,
          .is_read_replica = target.is_read_replica,
          .sync_timeout = target.sync_timeout,
          .limits = {.workers = target.workers,
                     .attempts = target.max_retry_attempts,
                     .retry_delay = target.retry_delay,
                     .max_retry_delay = target.max_retry_delay},
          .bandwidth = transfer::BandwidthTimetable::parse(target.bandwidth)
                           .value_or(transfer::BandwidthTimetable())};
}

peers::NodeInfo node_info_of(const GroupConfig& config, const Plan& plan) {
  peers::NodeInfo node{.store = plan.members.front().name};
  node.settings = {{"topology", std::string(to_string(config.topology))},
                   {"conflict_resolution", std::string(to_string(config.conflict_policy()))}};
  if (config.conflict_resolution == ConflictPolicy::merge) node.settings["merger"] = config.merger;
  // Nodes must agree on this setting, or one node would delete old versions that another keeps.
  node.settings["keep_versions"] = format_duration(config.keep_versions);
  if (config.topology == Topology::leaderless) {
    const Quorums quorums = quorums_of(config);
    node.settings["write_quorum"] = std::to_string(quorums.write);
    node.settings["read_quorum"] = std::to_string(quorums.read);
  }
  if (config.topology == Topology::primary_replica) {
    node.settings["primary"] = config.configured_primary;
    node.settings["mode"] = to_string(config.mode);
    node.settings["min_sync_replicas"] = std::to_string(config.min_sync_replicas);
    node.settings["failover_detection_window"] = format_duration(config.failover.detection_window);
    for (const StoreConfig& store : config.stores) {
      node.settings[read_replica_setting(store.name)] = store.is_read_replica ? "true" : "false";
    }
    node.settings["etcd"] = config.etcd.endpoints.empty() ? "none" : "below " + config.etcd.prefix;
    // Omit the endpoint, because each site may reach the same service at another address.
    node.settings["coordinator"] =
        plan.witness ? without_options(plan.witness->spec.to_url()) : "none";
  }
  return node;
}

void update_settings(peers::Links& links, const GroupState& state) {
  // A node without state starts the first epoch with its configured primary, so the nodes must
  // agree on that setting until a later epoch outranks the first. Only settings of both nodes are
  // compared.
  if (state.epoch > catalog::kFirstEpoch) links.set_setting("primary", "");
}

Result<std::vector<peers::RemoteOptions>> remote_replicas_of(const GroupConfig& config) {
  const NodeLink& link = config.nodes;
  std::optional<http::TlsOptions> tls;
  if (!link.client_ca_file.empty()) {
    tls = {.certificate_file = link.certificate_file, .key_file = link.key_file};
  }
  std::vector<peers::RemoteOptions> remote;
  for (const StoreConfig& replica : config.remote_stores()) {
    GODWIT_TRY(const http::Url url, http::parse_url(replica.node));
    const std::string path = url.target.substr(0, url.target.find_last_not_of('/') + 1);
    remote.push_back({.node = {.endpoint = url.endpoint, .token = link.token, .tls = tls},
                      .path = path,
                      .group = config.name,
                      .name = replica.name,
                      .region = replica.region});
  }
  return remote;
}

Result<group::GroupOptions> group_options_of(const GroupConfig& config, const Plan& plan,
                                             std::vector<replica::RemoteReplica*> remote) {
  group::GroupOptions options{.group = config.name,
                              .region = config.region,
                              .data_dir = plan.data_dir,
                              .topology = config.topology,
                              .mode = config.mode,
                              .on_insufficient_acks = config.on_insufficient_acks,
                              .diverged_writes = config.diverged_writes,
                              .min_sync_replicas = config.min_sync_replicas,
                              .policy = config.conflict_policy(),
                              .late_write_window = config.late_write_window,
                              .max_clock_drift = config.max_clock_drift,
                              .health_check_interval = config.health_check_interval,
                              .health_check_timeout = config.health_check_timeout,
                              .alerts = config.alerts,
                              .max_replication_lag = config.max_replication_lag,
                              .archive_retention = config.conflict_retention,
                              .keep_versions = config.keep_versions,
                              .scrub_interval = config.scrub_interval,
                              .detection = config.detection,
                              .remote = std::move(remote)};
  if (config.topology == Topology::primary_replica) {
    options.configured_primary = config.configured_primary;
    for (const StoreConfig& store : config.stores) options.roles[store.name] = role_of(store);
  }
  if (options.remote.empty()) {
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
  GODWIT_TRY(options.merger, mergers.find(config.merger));
  return options;
}

}  // namespace godwit::node
