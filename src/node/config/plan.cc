#include "node/config/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <set>
#include <utility>

#include "base/suggest.h"
#include "clock/version.h"
#include "coordination/coordinator.h"
#include "godwit/store.h"
#include "http/url.h"
#include "kv/postgres/connection_pool.h"
#include "store/coding/coding_spec.h"
#include "store/schemes/schemes.h"
#include "transfer/bandwidth.h"
#include "world/window.h"

namespace godwit::node {
namespace {

/// Returns the field in which the user has listed `store`, for error messages.
std::string field_of(const GroupConfig& config, const StoreConfig& store) {
  if (config.topology != Topology::primary_replica) return "replicas." + store.name;
  return store.name == config.configured_primary ? "primary" : "targets." + store.name;
}

Result<std::string> absolute(const std::string& path) {
  std::error_code error;
  auto full = std::filesystem::absolute(path, error);
  if (!error) return full.lexically_normal().string();
  return fail(Code::invalid_argument, fmt::format("'{}': {}", path, error.message()));
}

/// `field` names the store in messages.
Result<Member> make_member(const std::string& field, const StoreConfig& store) {
  if (store.store && !store.url.empty()) {
    return invalid_value(field, "give a `url` or a `store`, not both");
  }
  if (!store.catalog.empty())
    GODWIT_CHECK(in_field(field + ".catalog", kv::postgres::parameters_of(store.catalog)));
  if (store.store) {
    return Member{.name = store.name,
                  .spec = {.scheme = "items", .name = store.store->url()},
                  .items = store.store,
                  .catalog = store.catalog};
  }
  GODWIT_TRY(StoreSpec spec, in_field(field + ".url", parse_url(store.url)));
  // With "s3://b/photos", the key "cat.jpg" would become "photoscat.jpg".
  if (spec.scheme != "file" && !spec.prefix.empty() && !spec.prefix.ends_with('/')) {
    return invalid_value(field + ".url",
                         fmt::format("the prefix '{}' is not a folder", spec.prefix),
                         "end the path in the store's url with '/'");
  }
  spec.secrets = store.secrets;
  return Member{.name = store.name, .spec = std::move(spec), .catalog = store.catalog};
}

Result<void> check_mergers(const GroupConfig& config) {
  Mergers mergers;
  for (const auto& [name, merger] : config.mergers) {
    const auto added = mergers.add(name, merger);
    if (!added) return invalid_value("mergers", added.error().message());
  }
  if (config.conflict_resolution != ConflictPolicy::merge) return {};
  GODWIT_CHECK(in_field("merger", mergers.find(config.merger)));
  return {};
}

Result<void> check_numbers(const GroupConfig& config) {
  constexpr Duration kNone{};
  if (config.max_pending_calls == 0)
    return invalid_setting("max_pending_calls", "must be at least 1");
  if (config.call_timeout < kNone) return invalid_setting("call_timeout", "is negative");
  if (config.late_write_window < kNone) return invalid_setting("late_write_window", "is negative");
  if (config.max_clock_drift < kNone) return invalid_setting("max_clock_drift", "is negative");
  if (config.conflict_retention < kNone)
    return invalid_setting("conflict_retention", "is negative");
  if (config.keep_versions < kNone) return invalid_setting("keep_versions", "is negative");
  if (config.scrub_interval.value_or(kNone) < kNone)
    return invalid_setting("scrub_interval", "is negative");
  if (config.max_replication_lag < kNone)
    return invalid_setting("max_replication_lag", "is negative");
  if (config.max_staleness != kNone && config.max_staleness < std::chrono::seconds(1))
    return invalid_setting("max_staleness", "must be at least 1s");
  if (config.alerts.lag.value_or(kNone) < kNone)
    return invalid_setting("alerts.lag", "is negative");
  if (config.health_check_interval <= kNone)
    return invalid_setting("health_check_interval", "must be > 0");
  if (config.health_check_timeout <= kNone)
    return invalid_setting("health_check_timeout", "must be > 0");
  return {};
}

Result<void> check_quorum(const std::string& name, std::size_t quorum, std::size_t stores) {
  if (quorum <= stores) return {};
  return invalid_setting(name, fmt::format("is {}, but the group has {} stores", quorum, stores),
                         "a majority of the stores is typical");
}

/// Validates the quorums, which must overlap so that a read sees all earlier writes.
Result<void> check_quorums(const GroupConfig& config) {
  const std::size_t stores = config.stores.size();
  if (config.topology != Topology::leaderless) {
    const bool is_set = config.write_quorum > 0 || config.read_quorum > 0;
    if (is_set)
      return invalid_config("quorums apply only to the leaderless topology",
                            "remove write_quorum and read_quorum");
    const bool is_enough = config.mode != Mode::semi_sync || config.min_sync_replicas < stores;
    if (is_enough && config.min_sync_replicas > 0) return {};
    return invalid_setting("min_sync_replicas", fmt::format("is {}", config.min_sync_replicas),
                           "the store that accepts the write is not counted");
  }
  if (config.mode != Mode::async) {
    return invalid_setting("mode", "does not apply to a leaderless group",
                           "set `write_quorum` instead");
  }
  GODWIT_CHECK(check_quorum("write_quorum", config.write_quorum, stores));
  GODWIT_CHECK(check_quorum("read_quorum", config.read_quorum, stores));
  const Quorums quorums = quorums_of(config);
  if (quorums.write + quorums.read > stores || config.allow_weak_quorum) return {};
  return invalid_setting(
      "write_quorum",
      fmt::format("{} and read_quorum {} of {} stores: a read may miss a write", quorums.write,
                  quorums.read, stores),
      "make their sum exceed the number of stores, or use multi_primary (in the library, you can "
      "also set allow_weak_quorum)");
}

/// Validates the URL of the node that serves a remote store.
Result<void> check_node_url(const std::string& name, const StoreConfig& store) {
  if (!store.url.empty() || store.store)
    return invalid_value(name, "give a `url` or a `node`", "not both");
  const std::string field = name + ".node";
  GODWIT_CHECK(in_field(field, http::parse_url(store.node)));
  if (store.node.find_first_of("?#") == std::string::npos) return {};
  return invalid_value(field,
                       fmt::format("'{}' may contain only an address and a path", store.node),
                       "such as https://nyc3.example.com:7071");
}

/// Checks that each acknowledgement of a `semi_sync` write can and must come from another node.
Result<void> check_second_copies(const GroupConfig& config) {
  if (config.mode != Mode::semi_sync) return {};
  std::set<std::string> nodes;
  for (const StoreConfig& store : config.stores) {
    if (store.is_read_replica || nodes.insert(store.node).second || config.min_sync_replicas == 1)
      continue;
    return invalid_setting(
        "min_sync_replicas",
        fmt::format("is {}, but '{}' and another store of its node would count as two copies",
                    config.min_sync_replicas, store.name),
        "set it to 1, or make one of these stores a read replica");
  }
  if (nodes.size() > 1) return {};
  return invalid_setting(
      "mode",
      "is semi_sync, but only a copy at another node counts, and those stores are read replicas",
      "remove is_read_replica from one of them");
}

/// Validates the settings for stores that other nodes serve.
Result<void> check_nodes(const GroupConfig& config) {
  const std::string& listen = config.nodes.listen;
  const bool is_private =
      listen.starts_with("127.") || listen.starts_with("[::1]") || listen.starts_with("localhost:");
  if (!listen.empty() && !is_private && config.nodes.token.empty()) {
    return invalid_value("nodes.listen",
                         fmt::format("anyone who can reach {} could read all objects", listen),
                         "set a token, the same on all nodes");
  }
  if (!config.nodes.client_ca_file.empty() && config.nodes.certificate_file.empty()) {
    return invalid_setting("nodes.client_ca_file", "requires a certificate",
                           "set nodes_certificate");
  }
  const std::vector<StoreConfig> remote = config.remote_stores();
  const bool has_primary = config.topology == Topology::primary_replica;
  if (!config.etcd.endpoints.empty() && (remote.empty() || !has_primary)) {
    return invalid_setting("etcd", "applies only to a group with a primary and several nodes",
                           "remove the setting");
  }
  for (const std::string& endpoint : config.etcd.endpoints) {
    GODWIT_CHECK(in_field("etcd", http::parse_url(endpoint)));
  }
  for (const StoreConfig& store : remote) {
    GODWIT_CHECK(check_node_url(field_of(config, store), store));
  }
  if (remote.size() == config.stores.size()) {
    return invalid_value(has_primary ? "targets" : "replicas",
                         "every store is served by another node", "give this node's store a `url`");
  }
  if (!remote.empty()) GODWIT_CHECK(check_second_copies(config));
  if (!has_primary) return {};
  if (remote.empty()) {
    if (listen.empty()) return {};
    return invalid_value("nodes.listen", "no store of the group has a `node`",
                         "set `node` on the remote stores, or remove nodes.listen");
  }
  if (!listen.empty()) return {};
  return invalid_setting("nodes.listen",
                         "is missing: the other nodes must be able to reach this node",
                         "such as 0.0.0.0:7071");
}

Result<void> check_without_primary(const GroupConfig& config) {
  if (config.stores.empty())
    return invalid_value("replicas", "the list is empty", "add at least one store");
  GODWIT_CHECK(check_quorums(config));
  GODWIT_CHECK(check_nodes(config));
  if (config.on_insufficient_acks != OnInsufficientAcks::fail) {
    return invalid_setting("on_insufficient_acks", "applies only to a group with a primary",
                           "remove the setting");
  }
  const ReadPreference reads = config.read_preference;
  if (reads != ReadPreference::primary && reads != ReadPreference::nearest) {
    return invalid_value("read_preference",
                         "a group without a primary always reads from the nearest store",
                         "remove the setting");
  }
  if (config.conflict_resolution != ConflictPolicy::primary_wins) return check_mergers(config);
  return fail(
      Error(Code::unsupported, "conflict_resolution: 'primary_wins' needs a primary")
          .with_setting("conflict_resolution")
          .with_hint("without a primary, use last_write_wins, first_write_wins, merge or manual"));
}

Result<void> check_workers_in(const std::string& field, std::size_t workers) {
  if (workers >= 1 && workers <= Window::kMaxSize) return {};
  return invalid_setting(field + ".workers", fmt::format("must be from 1 to {}", Window::kMaxSize));
}

/// Validates all settings of `store` except its location.
Result<void> check_store_settings(const std::string& field, const StoreConfig& store) {
  const auto bad = [&field](const char* key, const std::string& predicate) {
    return invalid_setting(field + "." + key, predicate);
  };
  GODWIT_CHECK(in_field(field + ".name", check_name("a store", store.name)));
  GODWIT_CHECK(in_field(field + ".region", check_region(store.region)));
  if (store.sync_timeout <= Duration::zero()) return bad("sync_timeout", "must be > 0");
  if (store.max_retry_attempts == 0) return bad("max_retry_attempts", "must be at least 1");
  if (store.retry_delay < Duration::zero()) return bad("retry_delay", "is negative");
  if (store.retry_delay > store.max_retry_delay) {
    return bad("retry_delay",
               "exceeds the maximum retry delay of " + format_duration(store.max_retry_delay));
  }
  GODWIT_CHECK(
      in_field(field + ".bandwidth", transfer::BandwidthTimetable::parse(store.bandwidth)));
  return check_workers_in(field, store.workers);
}

Result<void> check_stores(const GroupConfig& config) {
  std::set<std::string> names;
  for (const StoreConfig& store : config.stores) {
    const std::string field = field_of(config, store);
    GODWIT_CHECK(check_store_settings(field, store));
    if (!names.insert(store.name).second)
      return invalid_value(field, fmt::format("the name '{}' is used twice", store.name));
  }
  return {};
}

Result<void> check_with_primary(const GroupConfig& config) {
  if (config.write_quorum > 0 || config.read_quorum > 0) {
    return invalid_config("quorums apply only to the leaderless topology",
                          "remove write_quorum and read_quorum");
  }
  const FailoverConfig& failover = config.failover;
  if (failover.check_interval <= Duration())
    return invalid_setting("failover.check_interval", "must be > 0");
  if (failover.check_timeout <= Duration())
    return invalid_setting("failover.check_timeout", "must be > 0");
  if (failover.command_timeout <= Duration())
    return invalid_setting("failover.command_timeout", "must be > 0");
  if (failover.write_pause < Duration() || failover.write_pause > std::chrono::days(365))
    return invalid_setting("failover.write_pause", "must be between 0 and 365 days");
  if (failover.detection_window < failover.check_interval) {
    return invalid_setting("failover.detection_window", "is shorter than failover.check_interval");
  }
  // One of the stores that are not read replicas is the primary.
  const auto voters = std::ranges::count(config.stores, false, &StoreConfig::is_read_replica) - 1;
  const std::size_t required = config.min_sync_replicas;
  if (config.mode == Mode::semi_sync && (required == 0 || std::cmp_greater(required, voters))) {
    return invalid_setting("min_sync_replicas",
                           fmt::format("is {}, but {} targets can acknowledge (read "
                                       "replicas do not count)",
                                       required, voters));
  }
  GODWIT_CHECK(check_nodes(config));
  return check_mergers(config);
}

/// Checks that the stores can be read without a catalog and without a lock.
Result<void> check_read_only(const GroupConfig& config) {
  if (config.read_cache_size > 0) {
    return invalid_value("read_cache_size", "read_only learns of each write by reading the object",
                         "omit this setting, or use connect");
  }
  for (const StoreConfig& store : config.stores) {
    if (store.node.empty() && !store.url.starts_with("rocksdb:")) continue;
    return invalid_value(field_of(config, store),
                         "read_only cannot use RocksDB or the store of another node",
                         "omit this store");
  }
  return {};
}

/// Returns the witness, or nullopt if the group has none.
Result<std::optional<Member>> witness_of(const GroupConfig& config) {
  if (config.coordinator.url.empty()) return std::nullopt;
  if (config.topology != Topology::primary_replica || config.remote_stores().empty()) {
    return invalid_setting("coordinator",
                           "applies only to a group with a primary and several nodes",
                           "remove the setting");
  }
  if (!config.etcd.endpoints.empty()) {
    return invalid_value("coordinator", "a group has a witness or etcd, not both", "remove one");
  }
  GODWIT_TRY(StoreSpec spec, in_field("coordinator", parse_url(config.coordinator.url)));
  const bool is_folder = spec.prefix.empty() || spec.prefix.ends_with('/');
  if ((spec.scheme != "s3" && spec.scheme != "azure") || spec.name == "*" || !is_folder) {
    return invalid_value("coordinator", "a witness must be a bucket, or a folder in a bucket",
                         "such as s3://BUCKET, s3://BUCKET/FOLDER/ or azure://CONTAINER");
  }
  GODWIT_TRY(const auto coding, in_field("coordinator", coding::take_coding(spec)));
  if (coding || spec.options.contains("escape_keys") || spec.options.contains("conditional_put")) {
    return invalid_value("coordinator",
                         "a witness takes no options for compression, encryption, escape_keys or "
                         "conditional_put",
                         "remove the option");
  }
  if (spec.scheme == "s3") spec.options["conditional_put"] = "strict";
  spec.secrets = config.coordinator.secrets;
  return Member{.name = "coordinator", .spec = std::move(spec)};
}

}  // namespace

Quorums quorums_of(const GroupConfig& config) {
  const std::size_t majority = config.stores.size() / 2 + 1;
  const auto chosen = [majority](std::size_t quorum) { return quorum == 0 ? majority : quorum; };
  return {.write = chosen(config.write_quorum), .read = chosen(config.read_quorum)};
}

Result<StoreSpec> parse_url(const std::string& url) {
  const std::size_t colon = url.find(':');
  const std::string scheme = url.substr(0, colon);
  const bool has_scheme = colon != std::string::npos && colon < url.find('/');
  const auto schemes = scheme_names();
  if (has_scheme && std::ranges::find(schemes, scheme) == schemes.end()) {
    return fail(
        Error(Code::invalid_argument, fmt::format("'{}:' is not a known store type", scheme))
            .with_hint(suggest(scheme, schemes)));
  }
  GODWIT_TRY(const std::string here, absolute("."));
  return parse_store_url(url, here);
}

Result<void> check_workers(const std::string& target, std::size_t workers) {
  return check_workers_in("targets." + target, workers);
}

Result<Member> member_of(const StoreConfig& target) {
  const std::string field = "targets." + target.name;
  GODWIT_CHECK(check_store_settings(field, target));
  return make_member(field, target);
}

Result<Plan> make_plan(const GroupConfig& config) {
  Plan plan;
  if (config.read_only) {
    GODWIT_CHECK(check_read_only(config));
  } else {
    GODWIT_CHECK(in_field("name", check_name("a group", config.name)));
    if (config.data_dir.empty()) return invalid_setting("data_dir", "is empty");
    GODWIT_TRY(plan.data_dir, absolute(config.data_dir));
  }
  GODWIT_CHECK(check_numbers(config));
  GODWIT_TRY(plan.witness, witness_of(config));
  GODWIT_CHECK(check_stores(config));
  const bool has_primary = config.topology == Topology::primary_replica;
  GODWIT_CHECK(has_primary ? check_with_primary(config) : check_without_primary(config));
  for (const StoreConfig& store : config.stores) {
    if (!store.node.empty()) continue;
    GODWIT_TRY(Member member, make_member(field_of(config, store), store));
    plan.members.push_back(std::move(member));
  }
  return plan;
}

Result<void> prepare_data_dir(Disk& disk, const Plan& plan) {
  for (const Member& member : plan.members) {
    GODWIT_CHECK(check_data_dir(disk, member, plan.data_dir));
  }
  const std::array own_files{plan.data_dir + "/coordinator", plan.data_dir + kOwnerLock};
  return in_field("data_dir", make_private_directory(disk, plan.data_dir, own_files));
}

}  // namespace godwit::node
