#include "godwit/database.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <mutex>
#include <utility>

#include "base/suggest.h"
#include "library/node_order.h"
#include "library/store_impl.h"

namespace godwit {
namespace {

constexpr Duration kLongestCatchUp = std::chrono::seconds(2);
constexpr Duration kCatchUpInterval = std::chrono::milliseconds(10);
/// Extends a node's timeout by the time that a body needs at this rate.
constexpr Bytes kSlowestBytesPerSecond = kMiB;

Result<std::unique_ptr<ReplicatedStore>> open_nodes(const DatabaseConfig& database,
                                                    Topology topology, const Quorums& quorums) {
  if (database.nodes.empty()) return node::invalid_setting("nodes", "is empty");
  ReplicationConfig config;
  config.name = database.name;
  config.data_dir = database.data_dir;
  config.topology = topology;
  config.replicas = database.nodes;
  std::vector<std::string> names;
  for (StoreConfig& store : config.replicas) {
    if (store.region.empty()) store.region = store.name;
    if (store.name == database.home || (database.home.empty() && names.empty()))
      config.region = store.region;
    names.push_back(store.name);
  }
  if (config.region.empty() && !database.home.empty())
    return node::invalid_value("home", "is not a node", suggest(database.home, names));
  config.read_quorum = quorums.r;
  config.write_quorum = quorums.w;
  config.allow_weak_quorum = quorums.allow_weak;
  if (database.merges) {
    config.conflict_resolution = ConflictPolicy::merge;
    config.merger = "join";
  }
  config.health_check_interval = config.health_check_timeout = library::NodeOrder::kCheckInterval;
  config.log = database.log;
  return ReplicatedStore::open(config);
}

Result<GroupStatus> status_with_topology(ReplicatedStore& store, Topology topology) {
  GODWIT_TRY(GroupStatus status, store.status());
  if (status.topology == topology) return status;
  return fail(Code::invalid_argument, fmt::format("the database needs the topology {}, not {}",
                                                  to_string(topology), to_string(status.topology)));
}

Result<std::optional<Object>> read_value(ReplicatedStore& store, std::string_view key,
                                         ReadOptions options) {
  options.max_bytes = std::numeric_limits<Bytes>::max();
  Result<Object> object = store.get(key, options);
  if (!object && object.error().code() == Code::not_found) return std::nullopt;
  return object;
}

Result<std::vector<std::string>> list_keys(ReplicatedStore& store, const std::string& prefix,
                                           const ReadOptions& options) {
  std::vector<std::string> keys;
  const auto take = [&keys](const ListEntry& entry) {
    if (!entry.key.starts_with(".godwit/")) keys.push_back(entry.key);
    return true;
  };
  GODWIT_CHECK(store.list({.prefix = prefix}, take, options));
  return keys;
}

/// Returns true if every node would fail in the same way.
bool is_independent_of_node(const Error& error) {
  const Code code = error.code();
  return code == Code::invalid_argument || code == Code::precondition_failed ||
         code == Code::cancelled || code == Code::limit_exceeded || code == Code::unsupported;
}

Result<bool> has_reached_quorum(Result<Receipt> written) {
  if (written) return true;
  const Error& error = written.error();
  if (error.outcome() == Outcome::applied && error.code() != Code::cancelled) return false;
  return fail(std::move(written).error());
}

}  // namespace

Database::Database(ReplicatedStore& store, std::unique_ptr<ReplicatedStore> owned)
    : store_(store), owned_(std::move(owned)) {}

Database::~Database() = default;

/// Carries out the attempts that a NodeOrder plans.
class MultiMasterDB::Router {
 public:
  /// A node without a name leaves the choice to the store.
  struct Node {
    std::string name;
    std::string region;
  };

  Router(ReplicatedStore& store, std::vector<Node> nodes, std::size_t home)
      : store_(store), nodes_(std::move(nodes)), order_(nodes_.size(), home) {}

  /// Errors: invalid_argument, with the closest name.
  Result<std::optional<std::size_t>> find(const std::string& name) const {
    if (name.empty() || nodes_.front().name.empty()) return std::nullopt;
    std::vector<std::string> names;
    for (const Node& node : nodes_) {
      if (node.name == name) return names.size();
      names.push_back(node.name);
    }
    return fail(Error(Code::invalid_argument, fmt::format("there is no node '{}'", name))
                    .with_hint(suggest(name, names)));
  }

  /// Returns the first successful result of `call(node, timeout)`, and sets `served` to its node.
  template <class Call>
  auto ask(std::string_view key, std::optional<std::size_t> first, Bytes size, Call call,
           std::size_t& served) -> decltype(call(Node(), Duration())) {
    GODWIT_TRY(const auto attempts, plan(key, first));
    const Duration transfer = std::chrono::seconds(size / kSlowestBytesPerSecond);
    std::vector<std::pair<std::size_t, Error>> failures;
    for (const auto& [node, timeout] : attempts) {
      const Duration limit = timeout.value_or(impl().destination.config.call_timeout);
      auto result = call(nodes_[node], limit > Duration::zero() ? limit + transfer : limit);
      if (!result && is_independent_of_node(result.error())) return result;
      const std::scoped_lock lock(mutex_);
      if (result) {
        order_.record_success(served = node);
        return result;
      }
      order_.record_failure(node, now());
      failures.emplace_back(node, std::move(result).error());
    }
    return fail(combine(failures));
  }

  /// Puts `value`, or deletes the key if `value` is absent.
  Result<Receipt> write(std::string_view key, std::optional<std::string_view> value,
                        const std::string& preferred, WriteOptions options) {
    GODWIT_TRY(auto first, find(preferred));
    if (options.time) first.reset();
    const auto send = [&](const Node& node, Duration timeout) {
      options.region = node.region;
      options.timeout = timeout;
      return value ? store_.put(key, *value, options) : store_.remove(key, options);
    };
    std::size_t served = 0;
    GODWIT_TRY(Receipt receipt, ask(key, first, value ? value->size() : 0, send, served));
    record_write(key, served);
    return receipt;
  }

  void record_write(std::string_view key, std::size_t node) {
    const std::scoped_lock lock(mutex_);
    order_.record_write(key, node);
  }

  /// Waits until every node has been checked and the healthy ones have caught up, but not for long.
  Result<void> await_catch_up() {
    const auto is_settled = [](const TargetStatus& node) {
      return node.health != Health::unknown && (node.health != Health::healthy || node.caught_up);
    };
    // No event reports that a node has caught up, so this loop polls.
    for (const MonoTime end = now() + kLongestCatchUp; now() < end;) {
      GODWIT_TRY(const GroupStatus status, store_.status());
      if (std::ranges::all_of(status.targets, is_settled)) break;
      const Context context(impl().engine.world());
      const auto pause = [&context] { return context.sleep(kCatchUpInterval); };
      GODWIT_CHECK(library::run(impl().engine, node::deferred(pause)));
    }
    return {};
  }

 private:
  ReplicatedStore::Impl& impl() { return ReplicatedStore::Impl::of(store_); }
  MonoTime now() { return impl().engine.world().mono_now(); }

  Result<std::vector<library::NodeOrder::Attempt>> plan(std::string_view key,
                                                        std::optional<std::size_t> first) {
    std::unique_lock lock(mutex_);
    if (order_.needs_status()) {
      lock.unlock();
      GODWIT_TRY(const GroupStatus status, store_.status());
      lock.lock();
      for (const TargetStatus& target : status.targets) {
        if (const auto node = find(target.name).value_or(std::nullopt))
          order_.observe(*node, target, now());
      }
    }
    return order_.order(key, first, now());
  }

  /// Returns the error of a call that has failed at every node.
  Error combine(const std::vector<std::pair<std::size_t, Error>>& failures) {
    if (nodes_.front().name.empty()) return failures.front().second;
    const GroupStatus status = store_.status().value_or(GroupStatus());
    std::vector<std::string> causes;
    Retry retry = Retry::never;
    Outcome outcome = Outcome::not_applied;
    for (const auto& [node, error] : failures) {
      const std::string& name = nodes_[node].name;
      const auto seen = std::ranges::find(status.targets, name, &TargetStatus::name);
      const bool has_cause = seen != status.targets.end() && !seen->last_error.empty();
      causes.push_back(
          fmt::format("{}: {}", name, has_cause ? seen->last_error : error.to_string()));
      retry = std::max(retry, error.retry());
      if (error.outcome() != Outcome::not_applied) outcome = Outcome::unknown;
    }
    const Error& first = failures.front().second;
    return Error(first.code(), fmt::format("no node is reachable: {}", fmt::join(causes, "; ")))
        .caused_by(first)
        .with(retry)
        .with(outcome);
  }

  ReplicatedStore& store_;
  const std::vector<Node> nodes_;
  std::mutex mutex_;  ///< never held during a call, which may suspend an asynchronous function
  library::NodeOrder order_;
};

MultiMasterDB::MultiMasterDB(ReplicatedStore& store, std::unique_ptr<ReplicatedStore> owned)
    : Database(store, std::move(owned)) {}

MultiMasterDB::~MultiMasterDB() = default;

Result<std::unique_ptr<MultiMasterDB>> MultiMasterDB::open(const DatabaseConfig& config) {
  GODWIT_TRY(auto owned, open_nodes(config, Topology::multi_primary, {}));
  ReplicatedStore& store = *owned;
  return start(store, std::move(owned));
}

Result<std::unique_ptr<MultiMasterDB>> MultiMasterDB::attach(ReplicatedStore& store) {
  return start(store, nullptr);
}

Result<std::unique_ptr<MultiMasterDB>> MultiMasterDB::start(
    ReplicatedStore& store, std::unique_ptr<ReplicatedStore> owned) {
  GODWIT_TRY(const GroupStatus status, status_with_topology(store, Topology::multi_primary));
  std::vector<Router::Node> nodes;
  std::size_t home = 0;
  const library::Destination& where = ReplicatedStore::Impl::of(store).destination;
  // A daemon or a reader chooses the node itself.
  const bool chooses_nodes = where.daemons.empty() && !where.config.read_only;
  if (!chooses_nodes) nodes.emplace_back();
  for (const TargetStatus& target : status.targets) {
    if (!chooses_nodes) break;
    if (std::ranges::count(status.targets, target.region, &TargetStatus::region) > 1) {
      return fail(Error(Code::invalid_argument,
                        fmt::format("several nodes are in the region '{}'", target.region))
                      .with_hint("give each node its own region"));
    }
    if (target.region == where.config.region) home = nodes.size();
    nodes.push_back({target.name, target.region});
  }
  if (nodes.empty()) return fail(Code::invalid_argument, "the group has no store");
  std::unique_ptr<MultiMasterDB> database(new MultiMasterDB(store, std::move(owned)));
  database->router_ = std::make_unique<Router>(store, std::move(nodes), home);
  if (chooses_nodes) GODWIT_CHECK(database->router_->await_catch_up());
  return database;
}

Result<Receipt> MultiMasterDB::write(std::string_view key, std::string_view value,
                                     const NodeWriteOptions& options) {
  return router_->write(key, value, options.node,
                        {.metadata = options.metadata, .time = options.time});
}

Result<Receipt> MultiMasterDB::remove(std::string_view key, const std::string& node) {
  return router_->write(key, std::nullopt, node, {});
}

Result<void> MultiMasterDB::merge_json(std::string_view key, std::string_view state,
                                       const std::string& node) {
  GODWIT_CHECK(router_->write(key, state, node, {.merge = true}));
  return {};
}

Result<void> MultiMasterDB::restore(const ReviewItem& conflict) {
  GODWIT_TRY(const auto holder, router_->find(conflict.store));
  GODWIT_CHECK(store().resolve(conflict.id, ReviewAction::restore));
  // Another holder of the losing value may have accepted the write.
  auto waited = router_->await_catch_up();
  if (holder) router_->record_write(conflict.key, *holder);
  if (!waited) return fail(std::move(waited).error().with(Outcome::applied));
  return {};
}

Result<std::optional<Object>> MultiMasterDB::read(std::string_view key) {
  const auto get = [&](const Router::Node& node, Duration timeout) {
    return read_value(store(), key, {.from = node.name, .timeout = timeout});
  };
  std::size_t served = 0;
  return router_->ask(key, std::nullopt, 0, get, served);
}

Result<std::vector<std::string>> MultiMasterDB::keys(const std::string& prefix) {
  const auto list = [&](const Router::Node& node, Duration timeout) {
    return list_keys(store(), prefix, {.from = node.name, .timeout = timeout});
  };
  std::size_t served = 0;
  return router_->ask({}, std::nullopt, 0, list, served);
}

Result<std::unique_ptr<LeaderlessDB>> LeaderlessDB::open(const DatabaseConfig& config,
                                                         const Quorums& quorums) {
  GODWIT_TRY(auto owned, open_nodes(config, Topology::leaderless, quorums));
  ReplicatedStore& store = *owned;
  return std::unique_ptr<LeaderlessDB>(new LeaderlessDB(store, std::move(owned)));
}

Result<std::unique_ptr<LeaderlessDB>> LeaderlessDB::attach(ReplicatedStore& store) {
  GODWIT_CHECK(status_with_topology(store, Topology::leaderless));
  return std::unique_ptr<LeaderlessDB>(new LeaderlessDB(store, nullptr));
}

Result<bool> LeaderlessDB::write(std::string_view key, std::string_view value,
                                 const Metadata& metadata) {
  return has_reached_quorum(store().put(key, value, {.metadata = metadata}));
}

Result<bool> LeaderlessDB::remove(std::string_view key) {
  return has_reached_quorum(store().remove(key));
}

Result<std::optional<Object>> LeaderlessDB::read(std::string_view key) {
  return read_value(store(), key, {});
}

Result<std::vector<std::string>> LeaderlessDB::keys(const std::string& prefix) {
  return list_keys(store(), prefix, {});
}

Result<void> LeaderlessDB::merge_json(std::string_view key, std::string_view state,
                                      const std::string& node) {
  GODWIT_CHECK(store().put(key, state, {.region = node, .merge = true}));
  return {};
}

}  // namespace godwit
