#include "api/plan.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <utility>

#include "base/suggest.h"
#include "clock/version.h"
#include "coordination/coordinator.h"
#include "http/url.h"
#include "store/schemes/schemes.h"

namespace godwit {
namespace api {
namespace {

Result<std::string> absolute(const std::string& path) {
  std::error_code error;
  auto whole = std::filesystem::absolute(path, error);
  if (!error) return whole.lexically_normal().string();
  return fail(Code::invalid_argument, "'" + path + "': " + error.message());
}

/// `field` names the store in messages. `store` is a PrimaryStore or a ReplicaTarget.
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
  if (!spec) return fail(std::move(spec).error().with_context(field + ".url"));
  spec->secrets = store.secrets;
  return Member{.name = store.name, .spec = *std::move(spec)};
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
  if (!found) return fail(std::move(found).error().with_context("merger"));
  return {};
}

Result<void> check_numbers(const ReplicationConfig& config) {
  const auto wrong = [](const std::string& what) { return fail(Code::invalid_argument, what); };
  constexpr Duration kNone{};
  if (config.max_pending_calls == 0) return wrong("max_pending_calls must be at least 1");
  if (config.call_timeout < kNone) return wrong("call_timeout is negative");
  if (config.late_write_window < kNone) return wrong("late_write_window is negative");
  if (config.max_clock_drift < kNone) return wrong("max_clock_drift is negative");
  if (config.conflict_retention < kNone) return wrong("conflict_retention is negative");
  if (config.keep_versions < kNone) return wrong("keep_versions is negative");
  if (config.max_replication_lag < kNone) return wrong("max_replication_lag is negative");
  if (config.alerts.lag.value_or(kNone) < kNone) return wrong("lag_alert is negative");
  if (config.health_check_interval <= kNone) return wrong("health_check_interval must be > 0");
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
               "a majority of the stores is typical");
}

/// Validates the quorums, which must overlap so that a read sees all earlier writes.
Result<void> check_quorums(const ReplicationConfig& config) {
  const std::size_t stores = config.replicas.size();
  if (config.topology != Topology::leaderless) {
    const bool is_set = config.write_quorum > 0 || config.read_quorum > 0;
    if (is_set)
      return wrong("quorums apply only to the leaderless topology",
                   "remove write_quorum and read_quorum");
    const bool is_enough = config.mode != Mode::semi_sync || config.min_sync_replicas < stores;
    if (is_enough && config.min_sync_replicas > 0) return {};
    return wrong("min_sync_replicas is " + std::to_string(config.min_sync_replicas),
                 "the store that accepts the write is not counted");
  }
  if (config.mode != Mode::async) {
    return wrong("mode does not apply to a leaderless group", "set `write_quorum` instead");
  }
  GODWIT_CHECK(check_quorum("write_quorum", config.write_quorum, stores));
  GODWIT_CHECK(check_quorum("read_quorum", config.read_quorum, stores));
  const Quorums quorums = quorums_of(config);
  if (quorums.write + quorums.read > stores || config.allow_weak_quorum) return {};
  return wrong("write_quorum " + std::to_string(quorums.write) + " and read_quorum " +
                   std::to_string(quorums.read) + " of " + std::to_string(stores) +
                   " stores: a read may miss a write",
               "make their sum exceed the number of stores, or set allow_weak_quorum");
}

/// Validates the URL of the node that serves a remote store.
Result<void> check_node_url(const std::string& name, const StoreConfig& store) {
  if (!store.url.empty() || store.store)
    return wrong(name + ": give a `url` or a `node`", "not both");
  const std::string field = name + ".node";
  const Result<http::Url> url = http::parse_url(store.node);
  if (!url) return fail(Error(url.error()).with_context(field));
  if (store.node.find_first_of("?#") == std::string::npos) return {};
  return wrong(field + ": '" + store.node + "' may contain only an address and a path",
               "such as https://nyc3.example.com:7071");
}

/// Validates the settings for stores that other nodes serve.
Result<void> check_nodes(const ReplicationConfig& config) {
  const std::string& listen = config.nodes.listen;
  const bool is_private =
      listen.starts_with("127.") || listen.starts_with("[::1]") || listen.starts_with("localhost:");
  if (!listen.empty() && !is_private && config.nodes.token.empty()) {
    return wrong("nodes.listen: anyone who can reach " + listen + " could read all objects",
                 "set a token, the same on all nodes");
  }
  const std::vector<StoreConfig> remote = config.remote_stores();
  const bool has_primary = config.topology == Topology::primary_replica;
  if (!config.etcd.endpoints.empty() && (remote.empty() || !has_primary)) {
    return wrong("etcd applies only to a group with a primary and several nodes",
                 "remove the setting");
  }
  for (const std::string& each : config.etcd.endpoints) {
    if (auto url = http::parse_url(each); !url)
      return fail(std::move(url).error().with_context("etcd"));
  }
  for (const StoreConfig& store : remote) {
    if (has_primary && std::ranges::count(remote, store.node, &StoreConfig::node) > 1) {
      return wrong("targets: two stores have the node " + store.node,
                   "each store needs its own node");
    }
    const std::string name = (has_primary ? "targets." : "replicas.") + store.name;
    GODWIT_CHECK(
        check_node_url(has_primary && store.name == config.primary.name ? "primary" : name, store));
  }
  if (!has_primary) {
    if (remote.size() < config.replicas.size()) return {};
    return wrong("replicas: every store is served by another node",
                 "give this node's store a `url`");
  }
  if (remote.empty()) {
    if (listen.empty()) return {};
    return wrong("nodes.listen: no store of the group has a `node`",
                 "set `node` on the remote stores, or remove nodes.listen");
  }
  if (remote.size() != config.targets.size()) {
    return wrong("targets: this node serves " +
                     std::to_string(config.targets.size() + 1 - remote.size()) + " stores",
                 "in a group with a primary, each node serves one store: give the other stores a "
                 "`node`");
  }
  if (!listen.empty()) return {};
  return wrong("nodes.listen is missing: the other nodes must be able to reach this node",
               "nodes_listen = \"0.0.0.0:7071\"");
}

Result<void> check_replicas(const ReplicationConfig& config) {
  if (!config.primary.url.empty() || config.primary.store || !config.primary.node.empty() ||
      !config.targets.empty()) {
    const std::string topology(to_string(config.topology));
    return wrong("the topology " + topology + " has no `primary` and no `targets`",
                 "list all stores in `replicas`");
  }
  if (config.replicas.empty())
    return wrong("replicas: the list is empty", "add at least one store");
  std::set<std::string> names;
  for (const StoreConfig& store : config.replicas) {
    if (auto legal = check_name("a store", store.name); !legal) {
      return fail(std::move(legal).error().with_context("replicas.name"));
    }
    if (!names.insert(store.name).second) {
      return wrong("replicas.name: '" + store.name + "' is used twice",
                   "store names must be unique");
    }
    if (auto legal = check_region(store.region); !legal) {
      return fail(std::move(legal).error().with_context("replicas." + store.name + ".region"));
    }
  }
  GODWIT_CHECK(check_quorums(config));
  GODWIT_CHECK(check_nodes(config));
  if (config.on_insufficient_acks != OnInsufficientAcks::fail) {
    return wrong("on_insufficient_acks applies only to a group with a primary",
                 "remove the setting");
  }
  const ReadPreference reads = config.read_preference;
  if (reads != ReadPreference::primary && reads != ReadPreference::nearest) {
    return wrong("read_preference: a group without a primary always reads from the nearest store",
                 "remove the setting");
  }
  if (config.conflict_resolution != ConflictPolicy::primary_wins) return check_mergers(config);
  return fail(
      Error(Code::unsupported, "conflict_resolution: 'primary_wins' needs a primary")
          .with_hint("without a primary, use last_write_wins, first_write_wins, merge or manual"));
}

Result<void> check_target(const ReplicaTarget& target) {
  const auto bad = [&target](const std::string& what) {
    return fail(Code::invalid_argument, "targets." + target.name + "." + what);
  };
  if (auto legal = check_name("a store", target.name); !legal) {
    return fail(std::move(legal).error().with_context("targets.name"));
  }
  if (auto legal = check_region(target.region); !legal) {
    return fail(std::move(legal).error().with_context("targets." + target.name + ".region"));
  }
  if (target.sync_timeout <= Duration::zero()) return bad("sync_timeout must be > 0");
  if (target.max_retry_attempts == 0) return bad("max_retry_attempts must be at least 1");
  if (target.retry_delay < Duration::zero()) return bad("retry_delay is negative");
  if (target.longest_retry_delay < target.retry_delay) {
    return bad("longest_retry_delay is shorter than retry_delay");
  }
  return check_workers(target.name, target.workers);
}

Result<void> check_primary_and_targets(const ReplicationConfig& config) {
  const auto bad = [](const std::string& what) { return fail(Code::invalid_argument, what); };
  if (config.write_quorum > 0 || config.read_quorum > 0) {
    return wrong("quorums apply only to the leaderless topology",
                 "remove write_quorum and read_quorum");
  }
  if (!config.replicas.empty()) {
    return wrong("`replicas` applies only to a topology without a primary",
                 "set the `topology`, or name a `primary` and `targets`");
  }
  if (auto legal = check_region(config.primary.region); !legal) {
    return fail(std::move(legal).error().with_context("primary_region"));
  }
  if (auto legal = check_name("a store", config.primary.name); !legal) {
    return fail(std::move(legal).error().with_context("primary"));
  }
  std::set<std::string> names{config.primary.name};
  for (const ReplicaTarget& target : config.targets) {
    GODWIT_CHECK(check_target(target));
    if (!names.insert(target.name).second) {
      return bad("targets.name '" + target.name + "' is used twice");
    }
  }
  const FailoverConfig& failover = config.failover;
  if (failover.check_interval <= Duration()) return bad("failover.check_interval must be > 0");
  if (failover.check_timeout <= Duration()) return bad("failover.check_timeout must be > 0");
  if (failover.detection_window < failover.check_interval) {
    return bad("failover.detection_window is shorter than failover.check_interval");
  }
  const auto voters = std::ranges::count(config.targets, false, &ReplicaTarget::is_read_replica);
  const std::size_t least = config.min_sync_replicas;
  if (config.mode == Mode::semi_sync && (least == 0 || std::cmp_greater(least, voters))) {
    return bad("min_sync_replicas is " + std::to_string(least) + ", but " + std::to_string(voters) +
               " targets can acknowledge (read replicas do not count)");
  }
  GODWIT_CHECK(check_nodes(config));
  return check_mergers(config);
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
    return fail(Error(Code::invalid_argument, "'" + scheme + ":' is not a known store type")
                    .with_hint(suggest(scheme, known)));
  }
  GODWIT_TRY(const std::string here, absolute("."));
  return parse_store_url(url, here);
}

Result<void> check_workers(const std::string& target, std::size_t workers) {
  constexpr std::size_t kMaxWorkers = 128;
  if (workers >= 1 && workers <= kMaxWorkers) return {};
  return fail(Code::invalid_argument, "targets." + target + ".workers must be at " +
                                          (workers == 0 ? "least 1" : "most 128"));
}

Result<Member> member_of(const ReplicaTarget& target) {
  GODWIT_CHECK(check_target(target));
  return make_member("targets." + target.name, target);
}

Result<Plan> make_plan(const ReplicationConfig& config) {
  Plan plan;
  if (auto legal = check_name("a group", config.name); !legal) {
    return fail(std::move(legal).error().with_context("name"));
  }
  if (config.data_dir.empty()) return fail(Code::invalid_argument, "data_dir is empty");
  GODWIT_TRY(plan.data_dir, absolute(config.data_dir));
  GODWIT_CHECK(check_numbers(config));
  if (config.topology != Topology::primary_replica) {
    GODWIT_CHECK(check_replicas(config));
    for (const StoreConfig& store : config.replicas) {
      if (!store.node.empty()) continue;
      GODWIT_TRY(Member member, make_member("replicas." + store.name, store));
      plan.members.push_back(std::move(member));
    }
    return plan;
  }
  GODWIT_CHECK(check_primary_and_targets(config));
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

std::vector<StoreConfig> ReplicationConfig::remote_stores() const {
  std::vector<StoreConfig> stores = replicas;
  stores.push_back(primary);
  for (const ReplicaTarget& each : targets) {
    stores.push_back({.name = each.name,
                      .url = each.url,
                      .region = each.region,
                      .store = each.store,
                      .node = each.node});
  }
  std::erase_if(stores, [](const StoreConfig& each) { return each.node.empty(); });
  return stores;
}

Result<void> ReplicationConfig::validate() const {
  auto plan = api::make_plan(*this);
  if (!plan) return std::unexpected(std::move(plan).error());
  return {};
}

}  // namespace godwit
