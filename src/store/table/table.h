#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "store/store.h"

/// Shared code for stores on database servers, which keep each object in a single row.
namespace godwit::table {

/// Maximum object size. A row is always read and written whole.
inline constexpr Bytes kLargestObject = 16 * kMiB;
/// Timeout for a statement. Must be shorter than `late_write_window`, the time after which
/// replication assumes that an unanswered write can no longer take effect.
inline constexpr Duration kCallTimeout = std::chrono::seconds(20);

/// An object's attributes and content.
struct Row {
  ObjectInfo info;
  std::string body;
};

enum class Part : std::uint8_t {
  info,  ///< `Row::body` stays empty
  whole
};

struct KeyRange {
  std::string first;  ///< inclusive
  std::string end;    ///< exclusive; empty means no upper bound
  std::size_t limit = 1;
};

/// The backend interface to a database server. Each call is one atomic statement.
/// Errors are as for `Store`. Calls may run concurrently on the event loop thread.
class Table {
 public:
  virtual ~Table() = default;

  [[nodiscard]] virtual Task<std::optional<Row>> find(const Context& context,
                                                      const std::string& key, Part part) = 0;
  /// Inserts or replaces the row. Returns false if the condition in `options` is not met.
  [[nodiscard]] virtual Task<bool> put(const Context& context, const Row& row,
                                       const PutOptions& options) = 0;
  /// Deletes `keys`; an absent key is a success. A non-empty `etag` makes the delete of a single
  /// key conditional: on a mismatch, the row stays and the result is false.
  [[nodiscard]] virtual Task<bool> remove(const Context& context, std::span<const std::string> keys,
                                          const std::string& etag) = 0;
  /// Returns the rows in `range`, in bytewise key order.
  [[nodiscard]] virtual Task<std::vector<ListEntry>> scan(const Context& context,
                                                          const KeyRange& range) = 0;
  /// Closes the connections. No call may be in flight or follow.
  virtual void close() = 0;
};

/// Creates a store over the table's keys that start with `root`.
[[nodiscard]] std::unique_ptr<Store> make_table_store(World& world, std::unique_ptr<Table> table,
                                                      StoreIdentity identity, std::string root);

/// Creates a listing without any I/O. `table` must outlive the listing.
[[nodiscard]] std::unique_ptr<Listing> list_table(Table& table, const std::string& root,
                                                  const ListOptions& options, Where where);

}  // namespace godwit::table
