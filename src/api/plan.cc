#include "api/plan.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <utility>

#include "base/suggest.h"
#include "coordination/coordinator.h"
#include "http/url.h"
#include "store/schemes/schemes.h"
#include "version/version.h"

namespace godwit {
namespace api {
namespace {

Result<std::string> absolute(const std::string& path) {
  std::error_code error;
  auto whole = std::filesystem::absolute(path, error);
  if (!error) return whole.lexically_normal().string();
  return fail(Code::invalid_argument, "'" + path + "': " + error.message());
}

/// `field`: how messages call the store. `store`: a PrimaryStore or a ReplicaTarget.
template <class S>
Result<Member> make_member(const std::string& field, const S& store) {
  if (store.store && !store.url.empty()) {
    return fail(Code::invalid_argument, field + ": give a `url` or a `store`, not both");
  }
  if (store.store) {
    return Member{.name = store.name,
                  .spec = {.scheme = "items", .name = store.store->url()},
                  .items = store.store};
  }
  auto spec = parse_url(store.url);
  if (!spec) return fail(std::move(spec).error().because_of(field + ".url"));
  spec->secrets = store.secrets;
  return Member{.name = store.name, .spec = *std::move(spec)};
}

replication::GroupConfig group_of(const ReplicationConfig& config) {
  replication::GroupConfig group{.name = config.name,
                                 .primary = config.primary.name,
                                 .primary_region = config.primary.region,
                                 .mode = config.mode,
                                 .min_sync_replicas = config.min_sync_replicas,
                                 .on_insufficient_acks = config.on_insufficient_acks,
                                 .read_preference = config.read_preference,
                                 .conflict_resolution = config.conflict_resolution,
                                 .merger = config.merger,
                                 .rescue_retention = config.rescue_retention,
                                 .max_replication_lag = config.max_replication_lag,
                                 .alerts = config.alerts,
                                 .max_clock_drift = config.max_clock_drift,
                                 .health_check_interval = config.health_check_interval,
                                 .health_check_timeout = config.health_check_timeout,
                                 .failover = config.failover,
                                 .detection = config.detection,
                                 .late_write_window = config.late_write_window,
                                 .max_backlog = config.max_backlog,
                                 .payload = config.payload};
  for (const ReplicaTarget& target : config.targets) group.targets.push_back(target_of(target));
  return group;
}

Result<void> check_mergers(const ReplicationConfig& config) {
  Mergers mergers;
  for (const auto& [name, merger] : config.mergers) {
    auto added = mergers.add(name, merger);
    if (!added) {
      return fail(Error(Code::invalid_argument, "mergers: " + added.error().message()));
    }
  }
  if (config.conflict_resolution != ConflictPolicy::merge) return {};
  auto found = mergers.find(config.merger);
  if (!found) return fail(std::move(found).error().because_of("merger"));
  return {};
}

Result<void> check_numbers(const ReplicationConfig& config) {
  const auto wrong = [](const std::string& what) { return fail(Code::invalid_argument, what); };
  constexpr Duration kNone{};
  if (config.max_pending_calls == 0) return wrong("max_pending_calls must be at least 1");
  if (config.call_timeout < kNone) return wrong("call_timeout is negative");
  if (config.late_write_window < kNone) return wrong("late_write_window is negative");
  if (config.max_clock_drift < kNone) return wrong("max_clock_drift is negative");
  if (config.rescue_retention < kNone) return wrong("rescue_retention is negative");
  if (config.health_check_timeout <= kNone) return wrong("health_check_timeout must be > 0");
  return {};
}

std::unexpected<Error> wrong(const std::string& what, const std::string& hint) {
  return fail(Error(Code::invalid_argument, what).with_hint(hint));
}

Result<void> check_quorum(const std::string& name, std::size_t quorum, std::size_t stores) {
  if (quorum <= stores) return {};
  return wrong(name + " is " + std::to_string(quorum) + ", but the group has " +
                   std::to_string(stores) + " stores",
               "more than half is usual");
}

/// How many must have a write, and answer a read, so that a read meets all writes before it.
Result<void> check_quorums(const ReplicationConfig& config) {
  const std::size_t stores = config.replicas.size();
  if (config.topology != Topology::leaderless) {
    const bool is_set = config.write_quorum > 0 || config.read_quorum > 0;
    if (is_set) return wrong("quorums are of the topology leaderless", "leave them out");
    const bool is_enough = config.mode != Mode::semi_sync || config.min_sync_replicas < stores;
    if (is_enough && config.min_sync_replicas > 0) return {};
    return wrong("min_sync_replicas is " + std::to_string(config.min_sync_replicas),
                 "it counts the stores beside the one that takes the write");
  }
  if (config.mode != Mode::async) {
    return wrong("mode: of a leaderless group `write_quorum` says it", "leave it out");
  }
  GODWIT_CHECK(check_quorum("write_quorum", config.write_quorum, stores));
  GODWIT_CHECK(check_quorum("read_quorum", config.read_quorum, stores));
  const Quorums quorums = quorums_of(config);
  if (quorums.write + quorums.read > stores || config.allow_weak_quorum) return {};
  return wrong("write_quorum " + std::to_string(quorums.write) + " and read_quorum " +
                   std::to_string(quorums.read) + " of " + std::to_string(stores) +
                   " stores: a read may miss a write that was acknowledged",
               "together they must be more than there are stores; or set allow_weak_quorum");
}

/// Where another node lets this one follow its store.
Result<void> check_node_url(const std::string& name, const PrimaryStore& store) {
  if (!store.url.empty() || store.store)
    return wrong(name + ": give a `url` or a `node`", "not both");
  const std::string field = name + ".node";
  const Result<http::Url> url = http::parse_url(store.node);
  if (!url) return fail(Error(url.error()).because_of(field));
  if (store.node.find_first_of("?#") == std::string::npos) return {};
  return wrong(field + ": '" + store.node + "' has more than an address and a path",
               "such as https://nyc3.example.com:7071");
}

/// Stores that other nodes serve.
Result<void> check_nodes(const ReplicationConfig& config) {
  const std::string& listen = config.nodes.listen;
  const bool is_private =
      listen.starts_with("127.") || listen.starts_with("[::1]") || listen.starts_with("localhost:");
  if (!listen.empty() && !is_private && config.nodes.token.empty()) {
    return wrong("nodes.listen: whoever reaches " + listen + " could read all objects",
                 "set a token, the same on all nodes");
  }
  const std::vector<PrimaryStore> remote = config.remote_stores();
  const bool has_primary = config.topology == Topology::primary_replica;
  if (!config.etcd.endpoints.empty() && (remote.empty() || !has_primary)) {
    return wrong("etcd: only a group with a primary and several nodes uses it", "leave it out");
  }
  for (const std::string& each : config.etcd.endpoints) {
    if (auto url = http::parse_url(each); !url)
      return fail(std::move(url).error().because_of("etcd"));
  }
  for (const PrimaryStore& store : remote) {
    if (has_primary && std::ranges::count(remote, store.node, &PrimaryStore::node) > 1) {
      return wrong("targets: two stores have the node " + store.node, "each needs its own");
    }
    const std::string name = (has_primary ? "targets." : "replicas.") + store.name;
    GODWIT_CHECK(
        check_node_url(has_primary && store.name == config.primary.name ? "primary" : name, store));
  }
  if (!has_primary) {
    if (remote.size() < config.replicas.size()) return {};
    return wrong("replicas: other nodes serve all of them", "name the store of this node");
  }
  if (remote.empty()) {
    if (listen.empty()) return {};
    return wrong("nodes.listen: no store of the group has a `node`", "name them, or leave it out");
  }
  if (remote.size() != config.targets.size()) {
    return wrong("targets: this node serves " +
                     std::to_string(config.targets.size() + 1 - remote.size()) + " stores",
                 "with a primary and several nodes each serves one: give all others a `node`");
  }
  if (!listen.empty()) return {};
  return wrong("nodes.listen is missing: the other nodes must reach this one",
               "nodes_listen = \"0.0.0.0:7071\"");
}

Result<void> check_replicas(const ReplicationConfig& config) {
  if (!config.primary.url.empty() || config.primary.store || !config.primary.node.empty() ||
      !config.targets.empty()) {
    const std::string topology(to_string(config.topology));
    return wrong("the topology " + topology + " has no `primary` and no `targets`",
                 "name all of its stores in `replicas`");
  }
  if (config.replicas.empty()) return wrong("replicas: there are none", "name at least one store");
  std::set<std::string> names;
  for (const PrimaryStore& store : config.replicas) {
    if (auto legal = check_name("a store", store.name); !legal) {
      return fail(std::move(legal).error().because_of("replicas.name"));
    }
    if (!names.insert(store.name).second) {
      return wrong("replicas.name: '" + store.name + "' is there twice", "each needs its own");
    }
    if (auto legal = check_region(store.region); !legal) {
      return fail(std::move(legal).error().because_of("replicas." + store.name + ".region"));
    }
  }
  GODWIT_CHECK(check_quorums(config));
  GODWIT_CHECK(check_nodes(config));
  if (config.on_insufficient_acks != OnInsufficientAcks::fail) {
    return wrong("on_insufficient_acks: is of groups with a primary", "leave it out");
  }
  const ReadPreference reads = config.read_preference;
  if (reads != ReadPreference::primary && reads != ReadPreference::nearest) {
    return wrong("read_preference: several primaries are read where it is nearest", "leave it out");
  }
  if (config.detection.propagate_removals) {
    return wrong("propagate_removals: what others remove from one of several primaries is put back",
                 "leave it out, and remove it through godwit");
  }
  const ConflictPolicy policy = config.conflict_resolution;
  if (policy != ConflictPolicy::primary_wins && policy != ConflictPolicy::manual) {
    return check_mergers(config);
  }
  return fail(Error(Code::unsupported,
                    "conflict_resolution: '" + std::string(to_string(policy)) + "' needs a primary")
                  .with_hint("several primaries know last_write_wins, first_write_wins and merge"));
}

/// Settings of the journal, which would do nothing on the catalog.
Result<void> check_no_journal(const ReplicationConfig& config) {
  const ReplicationConfig group;
  std::vector<std::pair<std::string, bool>> are_set = {
      {"journal_payload", config.payload.keep != group.payload.keep},
      {"journal_payload_max_body", config.payload.max_body != group.payload.max_body},
      {"journal_payload_limit", config.payload.limit != group.payload.limit},
      {"max_backlog", config.max_backlog != group.max_backlog}};
  const ReplicaTarget usual;
  for (const ReplicaTarget& each : config.targets) {
    const std::string of = "targets." + each.name + ".";
    are_set.insert(
        are_set.end(),
        {{of + "workers", each.workers != usual.workers},
         {of + "most_workers", each.most_workers != usual.most_workers},
         {of + "is_exclusive", each.is_exclusive},
         {of + "read_weight", each.read_weight > 1},
         {of + "max_retry_attempts", each.max_retry_attempts != usual.max_retry_attempts},
         {of + "retry_delay", each.retry_delay != usual.retry_delay},
         {of + "longest_retry_delay", each.longest_retry_delay != usual.longest_retry_delay}});
  }
  for (const auto& [name, is_set] : are_set) {
    if (!is_set) continue;
    return wrong(name + ": it would have no effect in this group",
                 "leave it out: it needs a primary, one daemon for all stores, and no on_catalog");
  }
  return {};
}

/// What groups with a primary cannot do there yet.
Result<void> check_catalog_can(const ReplicationConfig& config) {
  const std::string hint = "that needs one daemon for all stores, and no on_catalog";
  const ConflictPolicy policy = config.conflict_resolution;
  if (policy == ConflictPolicy::primary_wins || policy == ConflictPolicy::manual) {
    return wrong(
        "conflict_resolution: this group cannot do '" + std::string(to_string(policy)) + "' yet",
        hint);
  }
  const Detection& detection = config.detection;
  if (detection.others_write || detection.propagate_removals) {
    return wrong("detect_changes: this group cannot follow what others do at the primary yet",
                 hint);
  }
  return check_no_journal(config);
}

}  // namespace

Quorums quorums_of(const ReplicationConfig& config) {
  const std::size_t most = config.replicas.size() / 2 + 1;
  const auto chosen = [most](std::size_t quorum) { return quorum == 0 ? most : quorum; };
  return {.write = chosen(config.write_quorum), .read = chosen(config.read_quorum)};
}

Result<StoreSpec> parse_url(const std::string& url) {
  const std::size_t colon = url.find(':');
  const std::string scheme = url.substr(0, colon);
  const bool has_scheme = colon != std::string::npos && colon < url.find('/');
  const auto known = scheme_names();
  if (has_scheme && std::ranges::find(known, scheme) == known.end()) {
    return fail(Error(Code::invalid_argument, "'" + scheme + ":' is not a kind of store")
                    .with_hint(suggest(scheme, known)));
  }
  GODWIT_TRY(const std::string here, absolute("."));
  return parse_store_url(url, here);
}

replication::TargetConfig target_of(const ReplicaTarget& target) {
  using replication::Role;
  return {.name = target.name,
          .region = target.region,
          .priority = target.priority,
          .role = target.is_read_replica ? Role::read_replica : Role::candidate,
          .sync_timeout = target.sync_timeout,
          .max_attempts = target.max_retry_attempts,
          .retry_delay = target.retry_delay,
          .longest_retry_delay = target.longest_retry_delay,
          .read_weight = target.read_weight,
          .is_exclusive = target.is_exclusive,
          .workers = target.workers,
          .most_workers = target.most_workers};
}

Result<Member> member_of(const ReplicaTarget& target) {
  return make_member("targets." + target.name, target);
}

Result<Plan> make_plan(const ReplicationConfig& config) {
  Plan plan{.group = group_of(config)};
  if (auto legal = check_name("a group", config.name); !legal) {
    return fail(std::move(legal).error().because_of("name"));
  }
  if (config.data_dir.empty()) return fail(Code::invalid_argument, "data_dir is empty");
  GODWIT_TRY(plan.data_dir, absolute(config.data_dir));
  GODWIT_CHECK(check_numbers(config));
  if (config.topology != Topology::primary_replica) {
    GODWIT_CHECK(check_replicas(config));
    GODWIT_CHECK(check_no_journal(config));
    for (const PrimaryStore& store : config.replicas) {
      if (!store.node.empty()) continue;
      GODWIT_TRY(Member member, make_member("replicas." + store.name, store));
      plan.members.push_back(std::move(member));
    }
    return plan;
  }
  if (config.write_quorum > 0 || config.read_quorum > 0) {
    return wrong("quorums are of the topology leaderless", "leave them out");
  }
  if (!config.replicas.empty()) {
    return fail(Error(Code::invalid_argument, "`replicas` are of other topologies")
                    .with_hint("set the `topology`, or name a `primary` and `targets`"));
  }
  GODWIT_CHECK(replication::check_config(plan.group));
  GODWIT_CHECK(check_nodes(config));
  plan.on_catalog = config.on_catalog || !config.remote_stores().empty();
  if (plan.on_catalog) GODWIT_CHECK(check_catalog_can(config));
  GODWIT_CHECK(check_mergers(config));
  if (config.primary.node.empty()) {
    GODWIT_TRY(Member primary, make_member("primary", config.primary));
    plan.members.push_back(std::move(primary));
  }
  for (const ReplicaTarget& target : config.targets) {
    if (!target.node.empty()) continue;
    GODWIT_TRY(Member member, member_of(target));
    plan.members.push_back(std::move(member));
  }
  return plan;
}

}  // namespace api

std::vector<PrimaryStore> ReplicationConfig::remote_stores() const {
  std::vector<PrimaryStore> stores = replicas;
  stores.push_back(primary);
  for (const ReplicaTarget& each : targets) {
    stores.push_back({.name = each.name,
                      .url = each.url,
                      .region = each.region,
                      .store = each.store,
                      .node = each.node});
  }
  std::erase_if(stores, [](const PrimaryStore& each) { return each.node.empty(); });
  return stores;
}

Result<void> ReplicationConfig::validate() const {
  auto plan = api::make_plan(*this);
  if (!plan) return std::unexpected(std::move(plan).error());
  return {};
}

}  // namespace godwit
