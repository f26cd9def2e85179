#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"

/// An ordered key-value database, used by the catalog and the `rocksdb:` store.
namespace godwit::kv {

struct Row {
  std::string key;
  std::string value;
  bool operator==(const Row&) const = default;
};

/// A list of changes that are applied atomically and in order.
class Batch {
 public:
  enum class Kind : std::uint8_t { put, erase, single_delete, erase_range };
  struct Change {
    Kind kind = Kind::put;
    std::string key;    ///< for `erase_range`: the first key
    std::string value;  ///< for `erase_range`: the exclusive end
  };

  void put(std::string key, std::string value) {
    changes_.push_back({Kind::put, std::move(key), std::move(value)});
  }
  /// Deletes a row. A missing row is not an error.
  void erase(std::string key) { changes_.push_back({Kind::erase, std::move(key), {}}); }
  /// Deletes a row like RocksDB's SingleDelete: compaction drops both the put and the tombstone
  /// when they meet. Requires that the key was put at most once since it was last absent, and is
  /// not put again. Otherwise an older value may reappear.
  void single_delete(std::string key) {
    changes_.push_back({Kind::single_delete, std::move(key), {}});
  }
  /// Deletes all rows in [first, end).
  void erase_range(std::string first, std::string end) {
    changes_.push_back({Kind::erase_range, std::move(first), std::move(end)});
  }
  void add(Batch more) { std::ranges::move(more.changes_, std::back_inserter(changes_)); }
  [[nodiscard]] bool empty() const { return changes_.empty(); }
  [[nodiscard]] const std::vector<Change>& changes() const { return changes_; }

 private:
  std::vector<Change> changes_;
};

enum class Durability : std::uint8_t {
  now,   ///< this write and all earlier writes are on stable storage when `write` returns
  later  ///< survives a process crash immediately, and a power loss only after some time
};

/// The bounds of a scan.
struct Range {
  std::string first;            ///< inclusive
  std::string end;              ///< exclusive; empty means no upper bound
  std::size_t max_rows = 1000;  ///< maximum number of rows
  Bytes max_bytes = kMiB;       ///< maximum size of keys and values; the first row is exempt
};

/// Tells `Database::walk` how to continue after a row.
struct WalkStep {
  bool stops = false;
  std::string skip_to = {};   ///< if not empty, a later key at which the walk continues
  bool skips_folder = false;  ///< set by `past_folder`

  /// Skips the keys below `folder`, which ends with a slash. Also tells a remote database that the
  /// neighbouring folders will probably be skipped. UTF-8 never contains the byte 0xff.
  [[nodiscard]] static WalkStep past_folder(std::string_view folder) {
    return {.skip_to = std::string(folder) + '\xff', .skips_folder = true};
  }
};
/// Receives one row. The views are valid only during the call.
using RowVisitor = std::function<WalkStep(std::string_view key, std::string_view value)>;

/// An open database. Rows are ordered bytewise by key.
///
/// After a crash, the database holds a prefix of the written batches that includes at least the
/// last batch written with Durability::now.
/// Thread-safe. All calls block, so make them on the blocking pool.
/// Errors: no_space, permission_denied, corrupted (names the file), unavailable. A failed write is
/// not visible, but may reappear after a crash; its `outcome()` is then unknown. Of consecutive
/// failed writes at most one can reappear, and none can once a later write has succeeded.
class Database {
 public:
  virtual ~Database() = default;  ///< closes the database, keeping its data

  [[nodiscard]] virtual Result<std::optional<std::string>> get(std::string_view key) = 0;
  struct Cached {
    std::optional<std::string> value;  ///< nullopt if the row does not exist
  };
  /// Returns the result of `get` from memory, without blocking. nullopt means unknown: call `get`.
  [[nodiscard]] virtual std::optional<Cached> get_cached(std::string_view /*key*/) {
    return std::nullopt;
  }
  /// Returns the URL of a remote database, or "" if the database is embedded.
  [[nodiscard]] virtual std::string_view url() const { return {}; }
  /// Returns true if each uncached read costs a round trip, and every write is durable.
  [[nodiscard]] bool is_remote() const { return !url().empty(); }
  /// Returns some of the disk space of erased rows now, instead of during later writes. Can take
  /// minutes, and does nothing if another call is running or has just ended.
  [[nodiscard]] virtual Result<void> reclaim_space() { return {}; }
  /// Makes a remote database read the uncached rows of `keys` into its cache, in one round trip.
  [[nodiscard]] virtual Result<void> prefetch(std::span<const std::string> /*keys*/) { return {}; }
  [[nodiscard]] virtual Result<void> write(const Batch& batch, Durability durability) = 0;
  /// Returns rows in key order from one snapshot. Returns fewer than `range.max_rows` rows only at
  /// the byte limit or the end of the range. An empty result means that the range has no more rows.
  [[nodiscard]] virtual Result<std::vector<Row>> scan(const Range& range) = 0;
  /// Calls `visit` for the rows in [first, end) in key order, not necessarily from one snapshot.
  /// REQUIRES: `end` is not empty; `visit` does not use the database.
  [[nodiscard]] virtual Result<void> walk(const std::string& first, const std::string& end,
                                          const RowVisitor& visit) {
    GODWIT_ASSERT(!end.empty());
    for (Range rest{.first = first, .end = end, .max_rows = 1}; rest.first < end;) {
      GODWIT_TRY(const std::vector<Row> rows, scan(rest));
      if (rows.empty()) break;
      const WalkStep step = visit(rows.front().key, rows.front().value);
      if (step.stops) break;
      rest.first = std::max(step.skip_to, rows.front().key + '\0');
    }
    return {};
  }
};

struct DatabaseOptions {
  Bytes memory = 64 * kMiB;  ///< approximate limit for write buffers and cache together
};

/// A factory for databases: RocksDB (rocks_engine.h) or the tests' simulation.
class Engine {
 public:
  virtual ~Engine() = default;
  /// Opens or creates the database in `directory`, for exclusive use by this process. Blocks.
  /// Errors: precondition_failed if another process has the database open; corrupted if durable
  /// rows are damaged (a log tail torn by a crash does not count); unsupported if a newer RocksDB
  /// wrote the files; permission_denied; no_space.
  [[nodiscard]] virtual Result<std::unique_ptr<Database>> open(const std::string& directory,
                                                               const DatabaseOptions& options) = 0;
};

}  // namespace godwit::kv
