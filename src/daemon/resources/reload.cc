#include "daemon/resources/reload.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/calls/combine_rules.h"
#include "node/session/admin.h"

namespace godwit::daemon {
namespace {

std::string path_of(const std::string& group) { return fmt::format("groups.{}.", group); }

std::string path_of(const std::string& group, const std::string& target) {
  return config::entry_path(group, target) + ".";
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

std::set<std::string> remote_names(const GroupConfig& group) {
  std::set<std::string> names;
  for (const StoreConfig& store : group.remote_stores()) names.insert(store.name);
  return names;
}

std::set<std::string> local_names(const GroupConfig& group) {
  std::set<std::string> names;
  for (const StoreConfig& store : group.stores) {
    if (store.node.empty()) names.insert(store.name);
  }
  return names;
}

/// Returns true unless this node's stores change in a group without a primary, or a store moves
/// between this node and another one.
bool may_change_local_stores(const GroupConfig& running, const GroupConfig& wanted) {
  if (wanted.topology != Topology::primary_replica)
    return local_names(running) == local_names(wanted);
  return std::ranges::all_of(running.stores, [&](const StoreConfig& before) {
    const StoreConfig* const after = wanted.find_store(before.name);
    return after == nullptr || after->node.empty() == before.node.empty();
  });
}

/// Returns why the new `primary` setting of `wanted` needs a restart, or an empty string.
std::string why_primary_needs_restart(const ServedGroup& group, const GroupConfig& wanted) {
  const GroupConfig& running = *group.config;
  if (running.topology != wanted.topology) return "requires a restart, as `topology` does";
  if (group.detect.any()) {
    return "requires a restart, because `detect_changes` watches the configured primary";
  }
  for (const std::string& store : {running.configured_primary, wanted.configured_primary}) {
    const StoreConfig* const before = running.find_store(store);
    const StoreConfig* const after = wanted.find_store(store);
    if (before == nullptr || after == nullptr) continue;
    if (before->url != after->url || before->node != after->node ||
        before->region != after->region || before->is_read_replica != after->is_read_replica) {
      return fmt::format(
          "requires a restart, because the URL, region or `is_read_replica` of '{}' changes too",
          store);
    }
  }
  return "";
}

/// Returns `wanted`, but with the running primary and stores wherever `report` refuses a change.
GroupConfig without_refused(GroupConfig wanted, const GroupConfig& running,
                            const ReloadReport& report) {
  const auto is_refused = [&report](const std::string& key) {
    return std::ranges::count(report.refused, key, &ReloadReport::Refused::key) > 0;
  };
  const auto stays = [&](const StoreConfig& store) {
    return is_refused(path_of(running.name, store.name) + "store");
  };
  if (is_refused(path_of(running.name) + "primary"))
    wanted.configured_primary = running.configured_primary;
  std::erase_if(wanted.stores, stays);
  std::ranges::copy_if(running.stores, std::back_inserter(wanted.stores), stays);
  return wanted;
}

std::string arrival_note(const std::string& group, const std::string& store) {
  return fmt::format("'{}' joins the group '{}'; `godwit status` shows the progress of its copy",
                     store, group);
}

/// A key is applied only if no shard has refused it.
void combine_reloads(ReloadReport& all, const ReloadReport& part) {
  using namespace combining;
  using T = ReloadReport;
  by_rules(all, part, matched(kFirst, std::identity())(&T::applied, &T::notes),
           matched(kFirst, &T::Refused::key)(&T::refused));
  for (const T::Refused& change : all.refused) std::erase(all.applied, change.key);
}

}  // namespace

template <class T>
Task<void> Reload::at_gateways(Task<void> (S3Endpoint::*change)(const T&), T value) const {
  Result<void> all;
  for (S3Endpoint* const gateway : running_.gateways) {
    Result<void> changed = co_await perform((gateway->*change)(value));
    if (all) all = std::move(changed);
  }
  co_return all;
}

Reload::Reload(const Components& running, const config::Config& new_config, ReloadMode mode)
    : CommonReload(running.config, new_config, running.api, mode),
      running_(running),
      new_config_(new_config) {}

asio::awaitable<ReloadReport> Reload::run() {
  apply_common();
  co_await apply_s3();
  co_await apply_cluster_secret();
  co_await apply_providers();
  running_.config.node.drain_timeout = new_config_.node.drain_timeout;
  mark_applied("node.drain_timeout");
  running_.config.trace = new_config_.trace;
  mark_applied("trace.");
  apply_credential_files();
  co_await apply_unused_nodes();
  apply_definitions("nodes.");
  apply_definitions("stores.");
  running_.config.stores.insert(new_config_.stores.begin(), new_config_.stores.end());
  for (const GroupConfig& group : new_config_.groups) {
    co_await apply_group(group);
  }
  apply_layout();
  // Groups that still use a deleted store are unaffected.
  std::erase_if(running_.config.stores,
                [this](const auto& store) { return !new_config_.stores.contains(store.first); });
  co_return finish();
}

asio::awaitable<void> Reload::apply_s3() {
  if (!running_.config.s3) co_return;
  if (!new_config_.s3) {
    // The port stays open until a restart, but accepts no key.
    running_.config.s3->gateway.keys.clear();
    const auto revoked =
        co_await at_gateways(&S3Endpoint::set_keys, running_.config.s3->gateway.keys);
    co_return mark_result("s3.keys.", revoked);
  }
  // Permissions name buckets, so new permissions must not apply to the old buckets.
  const bool have_buckets_changed = has_changed("s3.buckets.") || has_changed("s3.new_buckets_in");
  std::vector<objects::AccessKey>& current = running_.config.s3->gateway.keys;
  std::vector<objects::AccessKey> keys = new_config_.s3->gateway.keys;
  if (have_buckets_changed) keys = objects::without_new_rights(current, keys);
  const auto taken = co_await at_gateways(&S3Endpoint::set_keys, keys);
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
  auto renewed = co_await at_gateways(&S3Endpoint::renew_certificate, wanted);
  if (renewed && !is_dry_run_) renewed = running_.renew_s3_port(wanted);
  if (renewed) running_.config.s3->certificate_file = wanted.certificate_file;
  // Always reload the certificate: the file's content may have changed even if its name has not.
  changed_.insert("s3.certificate_file");
  mark_result("s3.certificate_file", renewed);
  mark_result("s3.key_file", renewed);
}

asio::awaitable<void> Reload::apply_cluster_secret() {
  std::string& current = running_.config.node.cluster_secret;
  const std::string& wanted = new_config_.node.cluster_secret;
  // Enabling the run-time access keys needs a restart.
  if (current.empty()) co_return;
  Result<void> set = co_await at_gateways(&S3Endpoint::set_cluster_secret, wanted);
  if (set) current = wanted;
  if (running_.config.s3) running_.config.s3->gateway.cluster_secret = current;  // for later shards
  if (!set) {  // only some shards may still need the old secret
    if (auto undone = co_await at_gateways(&S3Endpoint::set_cluster_secret, current); !undone)
      set = undone;
  }
  mark_result("node.cluster_secret", set);
}

asio::awaitable<void> Reload::apply_providers() {
  // The first cluster secret needs a restart, and so do the providers that depend on it.
  if (running_.config.node.cluster_secret.empty() && !new_config_.providers.empty()) co_return;
  running_.config.providers = new_config_.providers;
  const Result<void> set = co_await at_gateways(&S3Endpoint::set_providers, new_config_.providers);
  mark_result("identity.", set);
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

/// Marks the URLs of the other nodes that no running group uses as applied. A group reads a node's
/// URL when a store of that node joins. Call before changing the stores or the groups.
asio::awaitable<void> Reload::apply_unused_nodes() {
  if (!has_changed("nodes.")) co_return;
  std::set<std::string> stores;
  for (const auto& [name, group] : running_.shards.front()->all()) {
    stores.merge(remote_names(*group.config));
    if (!group.host) continue;
    // A leaving store is no longer configured, but its link keeps the old URL.
    const Result<GroupStatus> status = co_await group.host->status();
    if (!status) co_return;  // any node may be in use, so the changes need a restart
    for (const TargetStatus& target : status->targets) stores.insert(target.name);
  }
  const auto& settings = running_.config.settings;
  std::set<std::string> used{"nodes." + running_.config.node.name};
  for (const std::string& store : stores) {
    const auto node = settings.find(fmt::format("stores.{}.node", store));
    if (node != settings.end()) used.insert("nodes." + node->second);
  }
  for (const std::string& key : std::set(changed_)) {
    if (key.starts_with("nodes.") && !used.contains(key.substr(0, key.rfind('.'))))
      mark_applied(key);
  }
}

/// Marks the tables of `section` that are new or deleted as applied. Such a table takes effect only
/// through a group that uses it.
void Reload::apply_definitions(const std::string& section) {
  for (const std::string& key : std::set(changed_)) {
    if (!key.starts_with(section)) continue;
    const std::string table = key.substr(0, key.rfind('.') + 1);
    const auto wanted = new_config_.settings.lower_bound(table);
    const bool is_wanted = wanted != new_config_.settings.end() && wanted->first.starts_with(table);
    if (is_wanted != was_configured(table)) mark_applied(table);
  }
}

/// Follows the nodes that join or leave a region of several nodes.
void Reload::apply_layout() {
  config::Layout& layout = running_.config.layout;
  if (layout.shared_stores.empty() || new_config_.layout.shared_stores.empty()) return;
  layout.shared_stores.merge(std::set(new_config_.layout.shared_stores));
  layout.nodes = new_config_.layout.nodes;
  layout.sharing_nodes = new_config_.layout.sharing_nodes;
}

/// Presents the same changes to each shard. The next reload repeats those that any shard refuses.
asio::awaitable<void> Reload::apply_group(const GroupConfig& wanted) {
  const std::string path = path_of(wanted.name);
  if (new_config_.layout.shards != running_.config.layout.shards)
    mark_refused(path + "shards", "the number of shards cannot change: undo that edit");
  auto& settings = running_.config.settings;
  const auto baseline = settings;
  const auto restore = [&](const std::string& key) {
    settings.erase(key);
    if (const auto old = baseline.find(key); old != baseline.end()) settings.insert(*old);
  };
  ReloadReport all = std::exchange(report_, {});
  const std::set<std::string> changed = changed_;
  for (Groups* const shard : running_.shards) {
    std::ranges::for_each(changed_ = changed, restore);
    shard_ = shard;
    GroupConfig accepted = wanted;
    // A blueprint cannot try a change, and so leaves out what the open shards have refused.
    if (const auto group = shard->find(wanted.name); group && !(*group)->host) {
      accepted = without_refused(wanted, *(*group)->config, all);
      for (const ReloadReport::Refused& change : all.refused) changed_.erase(change.key);
    }
    co_await apply_to_shard(accepted);
    mark_for_restart(path);
    combine_reloads(all, std::exchange(report_, {}));
  }
  for (const ReloadReport::Refused& change : all.refused) {
    if (changed.contains(change.key)) restore(change.key);
  }
  report_ = std::move(all);
}

asio::awaitable<void> Reload::apply_to_shard(const GroupConfig& whole) {
  const GroupConfig wanted = shard_->in_shard(whole, new_config_.layout);
  const auto group = shard_->find(wanted.name);
  // A new group needs a restart.
  if (!group) co_return;
  apply_hook_secret(**group, wanted.name);
  co_await apply_nodes(**group, wanted);
  if (!co_await apply_primary(**group, wanted)) co_return;
  co_await apply_regions(**group, wanted);
  co_await apply_targets(**group, wanted);
}

void Reload::apply_hook_secret(ServedGroup& group, const std::string& name) {
  const auto detect = new_config_.detect.find(name);
  if (detect == new_config_.detect.end()) return;
  if (!is_dry_run_) group.detect.hook_secret = detect->second.hook_secret;
  mark_applied(path_of(name) + "hook_secret");
}

asio::awaitable<void> Reload::apply_nodes(ServedGroup& group, const GroupConfig& wanted) {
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
  Result<void> renewed;
  const bool uses_port = !running.listen.empty() || !running_.config.layout.region.empty();
  if (uses_port && !is_dry_run_) renewed = running_.renew_node_port(new_config_.layout.link);
  if (renewed) renewed = co_await perform(Groups::renew_nodes(group, wanted.nodes));
  if (renewed && !is_dry_run_) {  // links to nodes that are added later need the new token too
    auto config = std::make_shared<GroupConfig>(*group.config);
    config->nodes = wanted.nodes;
    group.config = std::move(config);
  }
  // Always reload the certificate: the file's content may have changed even if its name has not.
  if (!wanted.nodes.certificate_file.empty()) changed_.insert(path + "nodes_certificate");
  for (const char* key : {"nodes_certificate", "nodes_key", "nodes_token"}) {
    mark_result(path + key, renewed);
  }
}

/// Applies the `primary` setting. Returns false if the setting is refused, together with the list
/// of targets, which is only valid with that setting.
asio::awaitable<bool> Reload::apply_primary(ServedGroup& group, const GroupConfig& wanted) {
  const std::string path = path_of(wanted.name);
  if (group.config->configured_primary == wanted.configured_primary) {
    mark_applied(path + "primary");  // only another shard has refused the change earlier
    co_return true;
  }
  if (const std::string why = why_primary_needs_restart(group, wanted); !why.empty()) {
    mark_for_restart(path + "primary", why);
    co_return false;
  }
  const Result<void> changed = co_await change_primary(group, wanted);
  mark_result(path + "primary", changed);
  if (!changed) mark_refused(path + "targets.", "the new `primary` was refused");
  co_return changed.has_value();
}

/// Makes another store the configured primary, without moving the primary. If `wanted` omits the
/// old store, `apply_regions` or `apply_targets` then removes it like any other target.
Task<void> Reload::change_primary(ServedGroup& group, const GroupConfig& wanted) {
  auto asking = group.host ? group.host->status() : running_.status_of(wanted.name);
  GODWIT_CO_TRY(const GroupStatus status, co_await std::move(asking));
  const std::shared_ptr<const GroupConfig> running = group.config;
  const std::string& old = running->configured_primary;
  const std::string& name = wanted.configured_primary;
  if (running->find_store(name) == nullptr) {
    co_return fail(Error(Code::precondition_failed, fmt::format("'{}' is not a target", name))
                       .with_hint("add the store as a target and switch over first"));
  }
  // In the first epoch, all nodes must have the same setting; see node::update_settings.
  if (status.epoch <= 1 || wanted.find_store(status.primary) == nullptr) {
    co_return fail(
        Error(Code::precondition_failed, fmt::format("'{}' is the primary", status.primary))
            .with_hint(fmt::format("run `godwit switchover {}`, then reload again", name)));
  }
  // The API of a single daemon may have removed the old store already.
  const auto is_old = [&](const TargetStatus& each) {
    return each.name == old && !each.is_leaving;
  };
  const bool is_member = !running->remote_stores().empty() || status.primary == old ||
                         std::ranges::any_of(status.targets, is_old);
  if (!is_dry_run_) {
    if (group.host) GODWIT_CO_CHECK(co_await group.host->call(node::set_configured_primary, name));
    auto config = std::make_shared<GroupConfig>(*group.config);
    config->configured_primary = name;
    group.config = std::move(config);
    if (!is_member) group.forget_store(old);
  }
  if (!is_member) {  // `apply_targets` adds the store again if `wanted` lists it
    const std::string key = path_of(wanted.name, old) + "store";
    running_.config.settings.erase(key);
    changed_.insert(key);
  }
  co_return Result<void>();
}

/// Adds and removes the stores of other nodes.
asio::awaitable<void> Reload::apply_regions(ServedGroup& group, const GroupConfig& wanted) {
  std::vector<std::string> changed;
  std::ranges::set_symmetric_difference(remote_names(*group.config), remote_names(wanted),
                                        std::back_inserter(changed));
  if (changed.empty()) co_return;
  const GroupConfig& running = *group.config;
  // The quorums of a leaderless group depend on its size. `listen` differs if the group changes
  // between one node and several.
  const bool can_find_owners =
      !running_.config.layout.shared_stores.empty() || new_config_.layout.shared_stores.empty();
  const bool is_reloadable = can_find_owners && running.topology == wanted.topology &&
                             wanted.topology != Topology::leaderless &&
                             running.nodes.listen == wanted.nodes.listen &&
                             may_change_local_stores(running, wanted);
  Result<void> set;
  if (is_reloadable) set = co_await perform(Groups::set_remote_stores(group, wanted));
  std::vector<std::string> keys{path_of(wanted.name) + "replicas"};
  for (const std::string& store : changed) {
    const bool joins = remote_names(wanted).contains(store);
    if (is_reloadable && set && joins) report_.notes.push_back(arrival_note(wanted.name, store));
    if (is_reloadable && set && !joins) note_departure(wanted.name, store);
    keys.push_back(path_of(wanted.name, store));
  }
  for (const std::string& key : keys) {
    if (is_reloadable) {
      mark_result(key, set);
    } else {
      mark_for_restart(key);
    }
  }
}

/// Adds targets before removing any, so that a replacement keeps enough targets at all times. If an
/// addition fails, the old targets stay, since one of them may hold the only copy.
asio::awaitable<void> Reload::apply_targets(ServedGroup& group, const GroupConfig& wanted) {
  std::vector<std::string> old;
  std::string missing;
  for (const std::string& name : targets_of(changed_, wanted.name)) {
    if (const StoreConfig* target = wanted.find_store(name)) {
      const std::size_t refusals = report_.refused.size();
      co_await apply_target(group, *target);
      if (report_.refused.size() > refusals && group.config->find_store(name) == nullptr)
        missing = name;
    } else {
      old.push_back(name);
    }
  }
  for (const std::string& name : old) {
    const std::string path = path_of(wanted.name, name);
    if (group.config->find_store(name) == nullptr) {
      mark_applied(path);  // already removed through the API
    } else if (!missing.empty()) {
      mark_refused(path, fmt::format("the target is kept until '{}' is a target", missing));
    } else {
      const auto removed = co_await perform(Groups::retire_target(group, name));
      mark_result(path, removed);
      if (removed) note_departure(wanted.name, name);
    }
  }
}

asio::awaitable<void> Reload::apply_target(ServedGroup& group, const StoreConfig& wanted) {
  const std::string path = path_of(group.config->name, wanted.name);
  const StoreConfig* served = group.config->find_store(wanted.name);
  const auto same = std::ranges::find(group.config->stores, wanted.url, &StoreConfig::url);
  if (served == nullptr && same != group.config->stores.end()) {
    mark_refused(path, fmt::format("the store is already in this group as '{}'; keep that name",
                                   same->name));
  } else if (served == nullptr) {
    const auto added = co_await perform(shard_->add_target(group, wanted));
    mark_result(path, added);
    if (added) report_.notes.push_back(arrival_note(group.config->name, wanted.name));
  } else if (was_configured(path + "store")) {
    co_await apply_role(group, wanted);
  } else if (wanted.url != served->url) {
    mark_refused(path, "a target of that name was added with another store");
  } else {
    mark_applied(path);  // already added through the API
  }
}

/// Applies the target keys of a store that stays in the group. `is_read_replica` needs a restart,
/// because it determines which stores acknowledge writes.
asio::awaitable<void> Reload::apply_role(ServedGroup& group, const StoreConfig& wanted) {
  const std::string path = path_of(group.config->name, wanted.name);
  StoreConfig store = *group.config->find_store(wanted.name);
  std::vector<std::string> keys;
  const auto take = [&](const char* key, auto setting) {
    if (!has_changed(path + key)) return;
    store.*setting = wanted.*setting;
    keys.push_back(path + key);
  };
  take("priority", &StoreConfig::priority);
  take("sync_timeout", &StoreConfig::sync_timeout);
  take("max_retry_attempts", &StoreConfig::max_retry_attempts);
  take("retry_delay", &StoreConfig::retry_delay);
  take("workers", &StoreConfig::workers);
  take("bandwidth", &StoreConfig::bandwidth);
  if (store.is_read_replica == wanted.is_read_replica) mark_applied(path + "is_read_replica");
  const auto set = co_await perform(Groups::set_role(group, std::move(store)));
  for (const std::string& key : keys) mark_result(key, set);
}

void Reload::note_departure(const std::string& group, const std::string& store) {
  report_.notes.push_back(fmt::format(
      "'{}' stays in the group '{}' until it is not needed; keep it while `godwit status` lists it",
      store, group));
}

Task<void> Reload::perform(Task<void> change) const {
  if (is_dry_run_) co_return Result<void>();
  co_return co_await std::move(change);
}

}  // namespace godwit::daemon
