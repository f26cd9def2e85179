#include "daemon/reload.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/admin.h"

namespace godwit::daemon {
namespace {

std::string path_of(const std::string& group) { return fmt::format("groups.{}.", group); }

std::string path_of(const std::string& group, const std::string& target) {
  return fmt::format("groups.{}.targets.{}.", group, target);
}

/// Extracts the target names from keys of the form "groups.G.targets.NAME.KEY".
std::set<std::string> targets_of(const std::set<std::string>& keys, const std::string& group) {
  const std::string all = path_of(group) + "targets.";
  std::set<std::string> names;
  for (const std::string& key : keys) {
    const std::size_t end = key.rfind('.');
    if (key.starts_with(all) && end > all.size()) {
      names.insert(key.substr(all.size(), end - all.size()));
    }
  }
  return names;
}

std::set<std::string> remote_names(const ReplicationConfig& group) {
  std::set<std::string> names;
  for (const StoreConfig& store : group.remote_stores()) names.insert(store.name);
  return names;
}

std::set<std::string> local_names(const ReplicationConfig& group) {
  std::set<std::string> names{group.primary.name};
  for (const ReplicaTarget& target : group.targets) names.insert(target.name);
  for (const StoreConfig& replica : group.replicas) names.insert(replica.name);
  for (const std::string& remote : remote_names(group)) names.erase(remote);
  return names;
}

const ReplicaTarget* find(const ReplicationConfig& group, const std::string& target) {
  const auto found = std::ranges::find(group.targets, target, &ReplicaTarget::name);
  return found == group.targets.end() ? nullptr : &*found;
}

}  // namespace

Reload::Reload(const Components& running, const config::Config& new_config, ReloadMode mode)
    : CommonReload(running.config, new_config, running.api, mode),
      running_(running),
      new_config_(new_config) {}

asio::awaitable<ReloadReport> Reload::run() {
  apply_common();
  co_await apply_s3();
  co_await apply_cluster_secret();
  running_.config.node.drain = new_config_.node.drain;
  mark_applied("node.drain");
  apply_credential_files();
  apply_new_stores();
  for (const ReplicationConfig& group : new_config_.groups) {
    co_await apply_group(group);
  }
  drop_old_stores();
  co_return finish();
}

asio::awaitable<void> Reload::apply_s3() {
  if (running_.s3 == nullptr) co_return;
  if (!new_config_.s3) {
    // The port stays open until a restart, but accepts no key.
    running_.config.s3->gateway.keys.clear();
    const auto revoked = co_await perform(running_.s3->set_keys(running_.config.s3->gateway.keys));
    co_return mark_result("s3.keys.", revoked);
  }
  // Permissions name buckets, so new permissions must not apply to the old buckets.
  const bool have_buckets_changed = has_changed("s3.buckets.") || has_changed("s3.new_buckets_in");
  std::vector<objects::AccessKey>& current = running_.config.s3->gateway.keys;
  std::vector<objects::AccessKey> keys = new_config_.s3->gateway.keys;
  if (have_buckets_changed) keys = objects::without_new_rights(current, keys);
  const auto taken = co_await perform(running_.s3->set_keys(keys));
  if (taken) current = std::move(keys);
  if (taken && have_buckets_changed) {
    mark_for_restart("s3.keys.",
                     "new keys and rights require a restart, because the buckets have changed too; "
                     "new secrets and revocations are in effect");
  }
  mark_result("s3.keys.", taken);
  const http::TlsOptions wanted{.certificate_file = new_config_.s3->certificate_file,
                                .key_file = new_config_.s3->key_file};
  if (running_.config.s3->certificate_file.empty() || wanted.certificate_file.empty()) co_return;
  const auto renewed = co_await perform(running_.s3->renew_certificate(wanted));
  if (renewed) running_.config.s3->certificate_file = wanted.certificate_file;
  // Always reload the certificate: the file's content may have changed even if its name has not.
  changed_.insert("s3.certificate_file");
  mark_result("s3.certificate_file", renewed);
  mark_result("s3.key_file", renewed);
}

asio::awaitable<void> Reload::apply_cluster_secret() {
  std::string& current = running_.config.node.cluster_secret;
  const std::string& wanted = new_config_.node.cluster_secret;
  // Enabling or disabling the run-time access keys needs a restart.
  if (running_.s3 == nullptr || current.empty() || wanted.empty()) co_return;
  const auto set = co_await perform(running_.s3->set_cluster_secret(wanted));
  if (set) current = wanted;
  mark_result("node.cluster_secret", set);
}

/// Reports rotated credential files as applied, since stores reread those files themselves.
void Reload::apply_credential_files() {
  for (const auto& [name, spec] : new_config_.stores) {
    const auto store = running_.config.stores.find(name);
    if (store == running_.config.stores.end()) continue;
    for (const auto& [secret, file] : spec.secrets) {
      const auto before = store->second.secrets.find(secret);
      const bool is_same = before != store->second.secrets.end() && before->second == file;
      if (!secret.ends_with("_file") || !is_same) continue;
      mark_applied(fmt::format("stores.{}.{}", name, secret.substr(0, secret.rfind('_'))));
    }
  }
}

/// Adds new [stores] entries to the running config. Call before adding targets that use them.
void Reload::apply_new_stores() {
  for (const auto& [name, spec] : new_config_.stores) {
    if (!running_.config.stores.try_emplace(name, spec).second) continue;
    mark_applied(fmt::format("stores.{}.", name));
  }
}

/// Removes deleted stores from the config. Groups that still use them are unaffected.
void Reload::drop_old_stores() {
  const auto is_old = [this](const auto& store) {
    return !new_config_.stores.contains(store.first);
  };
  for (const auto& store : running_.config.stores) {
    if (is_old(store)) mark_applied(fmt::format("stores.{}.", store.first));
  }
  std::erase_if(running_.config.stores, is_old);
}

asio::awaitable<void> Reload::apply_group(const ReplicationConfig& wanted) {
  const auto group = running_.groups.find(wanted.name);
  // A new group needs a restart.
  if (!group) co_return;
  apply_hook_secret(**group, wanted.name);
  co_await apply_nodes(**group, wanted);
  co_await apply_alerts(**group, wanted);
  // The new list of targets is only valid with the new primary, which needs a restart.
  if ((*group)->config->primary.name != wanted.primary.name) co_return;
  co_await apply_regions(**group, wanted);
  co_await apply_targets(**group, wanted);
}

void Reload::apply_hook_secret(ServedGroup& group, const std::string& name) {
  const auto detect = new_config_.detect.find(name);
  if (detect == new_config_.detect.end()) return;
  if (!is_dry_run_) group.detect.hook_secret = detect->second.hook_secret;
  mark_applied(path_of(name) + "hook_secret");
}

asio::awaitable<void> Reload::apply_nodes(ServedGroup& group, const ReplicationConfig& wanted) {
  const std::string path = path_of(wanted.name);
  // The token and the certificate suit only the port that they were validated for.
  const NodeLink running = group.config->nodes;
  const bool is_same_port =
      running.listen == wanted.nodes.listen && !has_changed(path + "nodes_client_ca") &&
      running.certificate_file.empty() == wanted.nodes.certificate_file.empty();
  // As a client, this node keeps reading the files that it started with.
  const bool keeps_client_files = running.client_ca_file.empty() ||
                                  (running.certificate_file == wanted.nodes.certificate_file &&
                                   running.key_file == wanted.nodes.key_file);
  if (!is_same_port || !keeps_client_files) co_return;
  const auto renewed = co_await perform(group.host->call(node::renew_nodes, wanted.nodes));
  if (renewed && !is_dry_run_) {  // links to nodes that are added later need the new token too
    auto config = std::make_shared<ReplicationConfig>(*group.config);
    config->nodes = wanted.nodes;
    group.config = std::move(config);
  }
  // Always reload the certificate: the file's content may have changed even if its name has not.
  if (!wanted.nodes.certificate_file.empty()) changed_.insert(path + "nodes_certificate");
  for (const char* key : {"nodes_certificate", "nodes_key", "nodes_token"}) {
    mark_result(path + key, renewed);
  }
}

/// Adds and removes the stores of other nodes.
asio::awaitable<void> Reload::apply_regions(ServedGroup& group, const ReplicationConfig& wanted) {
  std::vector<std::string> changed;
  std::ranges::set_symmetric_difference(remote_names(*group.config), remote_names(wanted),
                                        std::back_inserter(changed));
  if (changed.empty()) co_return;
  const ReplicationConfig& running = *group.config;
  // The quorums of a leaderless group depend on its size. `listen` differs if the group changes
  // between one node and several.
  const bool is_reloadable =
      running.topology == wanted.topology && wanted.topology != Topology::leaderless &&
      running.nodes.listen == wanted.nodes.listen && local_names(running) == local_names(wanted);
  Result<void> set;
  if (is_reloadable) set = co_await perform(Groups::set_remote_stores(group, wanted));
  for (const std::string& store : changed) {
    for (const char* const list : {"targets", "replicas"}) {
      const std::string path = fmt::format("{}{}.{}.", path_of(wanted.name), list, store);
      if (is_reloadable) {
        mark_result(path, set);
      } else {
        mark_for_restart(path);
      }
    }
  }
}

asio::awaitable<void> Reload::apply_alerts(ServedGroup& group, const ReplicationConfig& wanted) {
  const std::string path = path_of(wanted.name);
  if (!has_changed(path + "lag_alert") && !has_changed(path + "queue_alert")) co_return;
  const auto set = co_await perform(Groups::set_alerts(group, wanted.alerts));
  mark_result(path + "lag_alert", set);
  mark_result(path + "queue_alert", set);
}

/// Adds targets before removing any, so that a replacement keeps enough targets at all times. If an
/// addition fails, the old targets stay, since one of them may hold the only copy.
asio::awaitable<void> Reload::apply_targets(ServedGroup& group, const ReplicationConfig& wanted) {
  std::vector<std::string> old;
  std::string missing;
  for (const std::string& name : targets_of(changed_, wanted.name)) {
    if (const ReplicaTarget* target = find(wanted, name)) {
      const std::size_t refusals = report_.refused.size();
      co_await apply_target(group, *target);
      if (report_.refused.size() > refusals && find(*group.config, name) == nullptr) missing = name;
    } else {
      old.push_back(name);
    }
  }
  for (const std::string& name : old) {
    const std::string path = path_of(wanted.name, name);
    if (find(*group.config, name) == nullptr) {
      mark_applied(path);  // already removed through the API
    } else if (!missing.empty()) {
      mark_refused(path, fmt::format("the target is kept until '{}' is a target", missing));
    } else {
      const auto removed = co_await perform(Groups::retire_target(group, name));
      mark_result(path, removed);
    }
  }
}

asio::awaitable<void> Reload::apply_target(ServedGroup& group, const ReplicaTarget& wanted) {
  const std::string path = path_of(group.config->name, wanted.name);
  const ReplicaTarget* served = find(*group.config, wanted.name);
  const auto same = std::ranges::find(group.config->targets, wanted.url, &ReplicaTarget::url);
  if (!wanted.node.empty()) {
    // The target's own node applies these limits.
    mark_applied(path + "workers");
    mark_applied(path + "bandwidth");
  } else if (served == nullptr && same != group.config->targets.end()) {
    mark_refused(
        path,
        fmt::format("the store is already in this group as '{0}' (keep that name: name = \"{0}\")",
                    same->name));
  } else if (served == nullptr) {
    const auto added = co_await perform(running_.groups.add_target(group, wanted));
    mark_result(path, added);
  } else if (was_configured(path)) {
    co_await apply_limits(group, wanted);
  } else if (wanted.url != served->url) {
    mark_refused(path, "a target of that name was added with another store");
  } else {
    mark_applied(path);  // already added through the API
  }
}

asio::awaitable<void> Reload::apply_limits(ServedGroup& group, const ReplicaTarget& wanted) {
  const std::string path = path_of(group.config->name, wanted.name);
  if (has_changed(path + "bandwidth")) {
    const auto set =
        co_await perform(group.host->call(node::set_bandwidth, wanted.name, wanted.bandwidth));
    mark_result(path + "bandwidth", set);
  }
  if (!has_changed(path + "workers")) co_return;
  const auto set =
      co_await perform(group.host->call(node::set_workers, wanted.name, wanted.workers));
  mark_result(path + "workers", set);
}

Task<void> Reload::perform(Task<void> change) const {
  if (is_dry_run_) co_return Result<void>();
  co_return co_await std::move(change);
}

}  // namespace godwit::daemon
