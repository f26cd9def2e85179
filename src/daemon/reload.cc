#include "daemon/reload.h"

#include <algorithm>
#include <utility>

namespace godwit::daemon {
namespace {

/// Returns the keys that were added, removed or changed.
std::set<std::string> changed_keys(const Config& before, const Config& now) {
  std::set<std::string> changed;
  for (const auto& [key, value] : before.settings) {
    const auto other = now.settings.find(key);
    if (other == now.settings.end() || other->second != value) changed.insert(key);
  }
  for (const auto& [key, value] : now.settings) {
    if (!before.settings.contains(key)) changed.insert(key);
  }
  return changed;
}

std::string path_of(const std::string& group) { return "groups." + group + "."; }

std::string path_of(const std::string& group, const std::string& target) {
  return path_of(group) + "targets." + target + ".";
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

const ReplicaTarget* find(const ReplicationConfig& group, const std::string& target) {
  const auto found = std::ranges::find(group.targets, target, &ReplicaTarget::name);
  return found == group.targets.end() ? nullptr : &*found;
}

}  // namespace

Rate rate_of(const ApiConfig& api) {
  const std::uint32_t burst = api.rate_burst > 0 ? api.rate_burst : 2 * api.rate_limit;
  return {.per_second = static_cast<double>(api.rate_limit), .burst = static_cast<double>(burst)};
}

Reload::Reload(const Parts& parts, const Config& fresh)
    : parts_(parts), fresh_(fresh), changed_(changed_keys(parts.config, fresh)) {}

asio::awaitable<ReloadReport> Reload::run() {
  take_log();
  take_tokens();
  take_api();
  take_certificate();
  co_await take_s3();
  take_node();
  take_keys();
  take_new_stores();
  for (const ReplicationConfig& group : fresh_.groups) {
    co_await take_group(group);
  }
  drop_old_stores();
  refused("", "requires a restart");
  std::ranges::sort(report_.applied);
  std::ranges::sort(report_.refused, {}, &ReloadReport::Refused::key);
  co_return std::move(report_);
}

void Reload::take_log() {
  if (!has_changed("log.")) return;
  parts_.config.log = fresh_.log;
  parts_.log.configure(fresh_.log);
  applied("log.");
}

void Reload::take_tokens() {
  ApiConfig wanted = parts_.config.api;  // check against the current listen address
  wanted.read_token = fresh_.api.read_token;
  wanted.operate_token = fresh_.api.operate_token;
  const Result<void> safe = check_listen_security(wanted);
  if (safe) parts_.config.api = std::move(wanted);
  for (const char* token : {"api.read_token", "api.operate_token"}) settle(token, safe);
}

void Reload::take_api() {
  ApiConfig& api = parts_.config.api;
  const ApiConfig& wanted = fresh_.api;
  if (has_changed("api.rate_")) {
    api.rate_limit = wanted.rate_limit;
    api.rate_burst = wanted.rate_burst;
    parts_.rate_limit.configure(rate_of(api));
    applied("api.rate_");
  }
  api.max_body = wanted.max_body;
  api.request_timeout = wanted.request_timeout;
  api.metrics_alias = wanted.metrics_alias;
  for (const char* key : {"api.max_body", "api.request_timeout", "api.metrics_alias"}) {
    applied(key);
  }
}

void Reload::take_certificate() {
  ApiConfig& api = parts_.config.api;
  const http::TlsOptions wanted{.certificate_file = fresh_.api.certificate_file,
                                .key_file = fresh_.api.key_file};
  // Switching between http and https needs a restart.
  if (api.certificate_file.empty() || wanted.certificate_file.empty()) return;
  const Result<void> renewed = parts_.server.renew_certificate(wanted);
  if (renewed) {
    api.certificate_file = wanted.certificate_file;
    api.key_file = wanted.key_file;
  }
  // The file's content may have changed even if its name has not.
  changed_.insert("api.certificate_file");
  settle("api.certificate_file", renewed);
  settle("api.key_file", renewed);
}

asio::awaitable<void> Reload::take_s3() {
  if (parts_.s3 == nullptr || !fresh_.s3) co_return;
  const auto taken = co_await parts_.s3->set_keys(fresh_.s3->gateway.keys);
  settle("s3.keys.", taken);
  const http::TlsOptions wanted{.certificate_file = fresh_.s3->certificate_file,
                                .key_file = fresh_.s3->key_file};
  if (parts_.config.s3->certificate_file.empty() || wanted.certificate_file.empty()) co_return;
  const auto renewed = co_await parts_.s3->renew_certificate(wanted);
  // The file's content may have changed even if its name has not.
  changed_.insert("s3.certificate_file");
  settle("s3.certificate_file", renewed);
  settle("s3.key_file", renewed);
}

void Reload::take_node() {
  parts_.config.node.drain = fresh_.node.drain;
  applied("node.drain");
}

/// Reports rotated credential files as applied, since stores reread those files themselves.
void Reload::take_keys() {
  for (const auto& [name, spec] : fresh_.stores) {
    const auto store = parts_.config.stores.find(name);
    if (store == parts_.config.stores.end()) continue;
    for (const auto& [secret, file] : spec.secrets) {
      const auto before = store->second.secrets.find(secret);
      const bool is_same = before != store->second.secrets.end() && before->second == file;
      if (secret.ends_with("_file") && is_same) applied("stores." + name + "." + secret);
    }
  }
}

/// Must run before the targets that refer to the new stores are added.
void Reload::take_new_stores() {
  for (const auto& [name, spec] : fresh_.stores) {
    if (!parts_.config.stores.try_emplace(name, spec).second) continue;
    applied("stores." + name + ".");
  }
}

/// Removes deleted stores from the config. Groups that still use them are unaffected.
void Reload::drop_old_stores() {
  const auto is_old = [this](const auto& store) { return !fresh_.stores.contains(store.first); };
  for (const auto& store : parts_.config.stores) {
    if (is_old(store)) applied("stores." + store.first + ".");
  }
  std::erase_if(parts_.config.stores, is_old);
}

asio::awaitable<void> Reload::take_group(const ReplicationConfig& wanted) {
  const auto group = parts_.groups.find(wanted.name);
  // A new group needs a restart.
  if (!group) co_return;
  take_hook_secret(**group, wanted.name);
  co_await take_nodes(**group, wanted);
  co_await take_alerts(**group, wanted);
  co_await take_targets(**group, wanted);
}

void Reload::take_hook_secret(ServedGroup& group, const std::string& name) {
  const auto detect = fresh_.detect.find(name);
  if (detect == fresh_.detect.end()) return;
  group.detect.hook_secret = detect->second.hook_secret;
  applied(path_of(name) + "hook_secret");
}

asio::awaitable<void> Reload::take_nodes(ServedGroup& group, const ReplicationConfig& wanted) {
  const std::string path = path_of(wanted.name);
  const auto renewed = co_await parts_.groups.renew_nodes(group, wanted.nodes);
  // The file's content may have changed even if its name has not.
  if (!wanted.nodes.certificate_file.empty()) changed_.insert(path + "nodes_certificate");
  for (const char* key : {"nodes_certificate", "nodes_key", "nodes_token"}) {
    settle(path + key, renewed);
  }
}

asio::awaitable<void> Reload::take_alerts(ServedGroup& group, const ReplicationConfig& wanted) {
  const std::string path = path_of(wanted.name);
  if (!has_changed(path + "lag_alert") && !has_changed(path + "queue_alert")) co_return;
  const auto set = co_await parts_.groups.set_alerts(group, wanted.alerts);
  settle(path + "lag_alert", set);
  settle(path + "queue_alert", set);
}

/// Adds targets before removing any, so that a replacement keeps enough targets at all times. If an
/// addition fails, the old targets stay, since one of them may hold the only copy.
asio::awaitable<void> Reload::take_targets(ServedGroup& group, const ReplicationConfig& wanted) {
  std::vector<std::string> old;
  std::string missing;
  for (const std::string& name : targets_of(changed_, wanted.name)) {
    if (const ReplicaTarget* target = find(wanted, name)) {
      co_await take_target(group, *target);
      if (find(*group.config, name) == nullptr) missing = name;
    } else {
      old.push_back(name);
    }
  }
  for (const std::string& name : old) {
    const std::string path = path_of(wanted.name, name);
    if (find(*group.config, name) == nullptr) {
      applied(path);  // already removed through the API
    } else if (!missing.empty()) {
      refused(path, "the target is kept until '" + missing + "' is a target");
    } else {
      const auto removed = co_await parts_.groups.remove_target(group, name);
      settle(path, removed);
    }
  }
}

asio::awaitable<void> Reload::take_target(ServedGroup& group, const ReplicaTarget& wanted) {
  const std::string path = path_of(group.config->name, wanted.name);
  const ReplicaTarget* served = find(*group.config, wanted.name);
  const auto same = std::ranges::find(group.config->targets, wanted.url, &ReplicaTarget::url);
  if (served == nullptr && !wanted.node.empty()) {
    refused(path, "requires a restart");
  } else if (served == nullptr && same != group.config->targets.end()) {
    refused(path, "the store is already in this group as '" + same->name +
                      "' (keep that name: name = \"" + same->name + "\")");
  } else if (served == nullptr) {
    const auto added = co_await parts_.groups.add_target(group, wanted);
    settle(path, added);
  } else if (was_there(path)) {
    co_await take_workers(group, wanted);
  } else if (wanted.url != served->url) {
    refused(path, "a target of that name was added with another store");
  } else {
    applied(path);  // already added through the API
  }
}

asio::awaitable<void> Reload::take_workers(ServedGroup& group, const ReplicaTarget& wanted) {
  const std::string path = path_of(group.config->name, wanted.name);
  if (!has_changed(path + "workers")) co_return;
  const auto set = co_await parts_.groups.set_workers(group, wanted.name, wanted.workers);
  settle(path + "workers", set);
}

bool Reload::has_changed(const std::string& prefix) const {
  const auto first = changed_.lower_bound(prefix);
  return first != changed_.end() && first->starts_with(prefix);
}

/// Returns true if the running config has a key with this prefix.
bool Reload::was_there(const std::string& prefix) const {
  const auto first = parts_.config.settings.lower_bound(prefix);
  return first != parts_.config.settings.end() && first->first.starts_with(prefix);
}

/// Marks the changed keys with this prefix as applied.
void Reload::applied(const std::string& prefix) {
  auto& now = parts_.config.settings;
  for (auto key = changed_.lower_bound(prefix);
       key != changed_.end() && key->starts_with(prefix);) {
    // Update the baseline for the next reload. Refused keys keep their old values.
    const auto value = fresh_.settings.find(*key);
    if (value == fresh_.settings.end()) {
      now.erase(*key);
    } else {
      now[*key] = value->second;
    }
    report_.applied.push_back(*key);
    key = changed_.erase(key);
  }
}

void Reload::refused(const std::string& prefix, const std::string& why) {
  for (auto key = changed_.lower_bound(prefix);
       key != changed_.end() && key->starts_with(prefix);) {
    report_.refused.push_back({*key, why});
    key = changed_.erase(key);
  }
}

void Reload::settle(const std::string& prefix, const Result<void>& result) {
  if (result) {
    applied(prefix);
  } else {
    refused(prefix, result.error().to_string());
  }
}

}  // namespace godwit::daemon
