#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "godwit/crdt.h"
#include "godwit/replicated_store.h"

namespace godwit {

/// The settings of a key-value database. For further settings, open a ReplicatedStore yourself and
/// pass it to `attach`.
struct DatabaseConfig {
  std::string name = {};      ///< see `GroupSettings::name`
  std::string data_dir = {};  ///< see `GroupSettings::data_dir`
  /// The stores. A node without a region is its own region, and no two nodes may share one.
  std::vector<StoreConfig> nodes = {};
  std::string home = {};  ///< the name of the preferred node; empty: the first node
  bool merges = false;    ///< merge concurrent values of a key, for `Database::merge`
  std::shared_ptr<LogSink> log = {};
};

/// The calls that MultiMasterDB and LeaderlessDB share. Keys and values are byte strings.
///
/// Errors of all calls: those of ReplicatedStore. Thread safety: all methods are thread-safe, and
/// can be awaited and cancelled (godwit/async.h).
class Database {
 public:
  Database(Database&&) = delete;
  /// Closes the store, unless the database was attached to it.
  virtual ~Database();

  /// Returns the latest value, or nullopt if the key does not exist.
  [[nodiscard]] virtual Result<std::optional<Object>> read(std::string_view key) = 0;
  /// Returns the sorted keys that start with `prefix`, as listed by a single node.
  [[nodiscard]] virtual Result<std::vector<std::string>> keys(const std::string& prefix = {}) = 0;

  /// Returns the stored state of a CRDT, which is empty if the key does not exist.
  /// Additional errors: invalid_argument if the key holds another type.
  template <crdt::State T>
  [[nodiscard]] Result<T> read_state(std::string_view key) {
    const auto found = read(key);
    if (!found) return std::unexpected(found.error());
    return *found ? T::from_json((*found)->body) : T();
  }
  /// Merges `state` into the key's value, and returns the result. No concurrent merge is lost.
  /// `node` accepts the write if it can; empty: the usual node.
  /// Additional errors: as for `read_state`; unsupported without `DatabaseConfig::merges`.
  template <crdt::State T>
  [[nodiscard]] Result<T> merge(std::string_view key, const T& state,
                                const std::string& node = {}) {
    if (auto stored = read_state<T>(key); !stored) return stored;
    const auto merged = merge_json(key, state.to_json(), node);
    return merged ? read_state<T>(key) : std::unexpected(merged.error());
  }
  /// Like `merge`, for the JSON of a state. Does not check the type.
  [[nodiscard]] virtual Result<void> merge_json(std::string_view key, std::string_view state,
                                                const std::string& node) = 0;

  /// Returns the underlying store, for `status`, `pause`, `review`, `close` and the like.
  [[nodiscard]] ReplicatedStore& store() const { return store_; }

 protected:
  Database(ReplicatedStore& store, std::unique_ptr<ReplicatedStore> owned);

 private:
  ReplicatedStore& store_;
  std::unique_ptr<ReplicatedStore> owned_;
};

/// The options of `MultiMasterDB::write`.
struct NodeWriteOptions {
  Metadata metadata = {};
  /// The time of the write; see `WriteOptions::time`. Default: now.
  std::optional<WallTime> time = {};
  /// The node to try first. Has no effect with `time`, because only the node of the key's last
  /// write is certain to notice an outdated time.
  std::string node = {};
};

/// A key-value database in which every node accepts writes, and the latest write wins.
///
/// Each call goes to one node, and to the next if that node fails or is silent for 15 seconds. The
/// first choice is the node that accepted the key's last write, or else the home node. While that
/// node is reachable, a read therefore sees the earlier writes through this object, and successive
/// writes replace each other instead of conflicting. The last 100,000 such keys are remembered.
/// Additional errors: invalid_argument for an unknown node. If all nodes fail, the error has the
/// code of the first and names each cause.
class MultiMasterDB final : public Database {
 public:
  /// Opens the nodes, and waits up to 2 seconds until the reachable ones have caught up.
  /// Errors: those of `ReplicatedStore::open`.
  [[nodiscard]] static Result<std::unique_ptr<MultiMasterDB>> open(const DatabaseConfig& config);
  /// Like `open`, for a store that outlives the database. The home node is that of the store's
  /// region. Errors: invalid_argument unless the topology is multi_primary, with one store per
  /// region.
  [[nodiscard]] static Result<std::unique_ptr<MultiMasterDB>> attach(ReplicatedStore& store);
  ~MultiMasterDB() override;

  /// Stores a value, and returns once one node holds the value durably. The receipt reports
  /// `superseded` if the key already has a value with the same or a later time.
  [[nodiscard]] Result<Receipt> write(std::string_view key, std::string_view value,
                                      const NodeWriteOptions& options = {});
  /// Deletes a key on all nodes. Succeeds if the key does not exist. A later write recreates the
  /// key, whatever its time. A value that only an unreachable node holds reappears with that node.
  [[nodiscard]] Result<Receipt> remove(std::string_view key, const std::string& node = {});
  /// Makes the losing value of a conflict, from `store().review()`, the key's latest value. The
  /// replaced value is kept in turn. Errors: those of `ReplicatedStore::resolve`.
  [[nodiscard]] Result<void> restore(const ReviewItem& conflict);

  [[nodiscard]] Result<std::optional<Object>> read(std::string_view key) override;
  [[nodiscard]] Result<std::vector<std::string>> keys(const std::string& prefix = {}) override;
  [[nodiscard]] Result<void> merge_json(std::string_view key, std::string_view state,
                                        const std::string& node) override;

 private:
  class Router;
  MultiMasterDB(ReplicatedStore& store, std::unique_ptr<ReplicatedStore> owned);
  [[nodiscard]] static Result<std::unique_ptr<MultiMasterDB>> start(
      ReplicatedStore& store, std::unique_ptr<ReplicatedStore> owned);
  std::unique_ptr<Router> router_;
};

/// The numbers of nodes that a LeaderlessDB needs. 0 means a majority.
struct Quorums {
  std::size_t r = 0;  ///< nodes that must respond to a read
  std::size_t w = 0;  ///< nodes that must hold a write
  /// Allows `r + w` not to exceed the number of nodes, so that a read may miss a write.
  bool allow_weak = false;
};

/// A key-value database in which each write needs `w` nodes and each read `r` nodes. A read sees
/// every earlier write, regardless of which nodes are unreachable.
/// Additional errors: a read fails with unavailable or timed_out if fewer than `r` nodes respond.
class LeaderlessDB final : public Database {
 public:
  /// Errors: those of `ReplicatedStore::open`; invalid_argument for impossible or weak quorums.
  [[nodiscard]] static Result<std::unique_ptr<LeaderlessDB>> open(const DatabaseConfig& config,
                                                                  const Quorums& quorums = {});
  /// Uses a store that outlives the database. Errors: invalid_argument for another topology.
  [[nodiscard]] static Result<std::unique_ptr<LeaderlessDB>> attach(ReplicatedStore& store);

  /// Stores a value. Returns true once `w` nodes hold the value durably, and false if fewer do. The
  /// write is then not rolled back: reads may return the value, and it is replicated later.
  [[nodiscard]] Result<bool> write(std::string_view key, std::string_view value,
                                   const Metadata& metadata = {});
  /// Deletes a key, with the same result as `write`. A missing key is not an error.
  [[nodiscard]] Result<bool> remove(std::string_view key);

  [[nodiscard]] Result<std::optional<Object>> read(std::string_view key) override;
  [[nodiscard]] Result<std::vector<std::string>> keys(const std::string& prefix = {}) override;
  /// Here, `node` is the name of a region.
  [[nodiscard]] Result<void> merge_json(std::string_view key, std::string_view state,
                                        const std::string& node) override;

 private:
  LeaderlessDB(ReplicatedStore& store, std::unique_ptr<ReplicatedStore> owned)
      : Database(store, std::move(owned)) {}
};

}  // namespace godwit
