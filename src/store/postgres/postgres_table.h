#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "store/postgres/postgres_pool.h"
#include "store/store.h"

/// The PostgreSQL store, which keeps each object in one row of a table.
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

/// The table `godwit_objects`. Each call is one atomic statement.
/// Errors are as for `Store`. Calls may run concurrently on the event loop thread.
class Table {
 public:
  explicit Table(Parameters parameters) : parameters_(std::move(parameters)) {}

  [[nodiscard]] Task<std::optional<Row>> find(const Context& context, const std::string& key,
                                              Part part);
  /// Inserts or replaces the row. Returns false if the condition in `options` is not met.
  [[nodiscard]] Task<bool> put(const Context& context, const Row& row, const PutOptions& options);
  /// Deletes `keys`; an absent key is a success. A non-empty `etag` makes the delete of a single
  /// key conditional: on a mismatch, the row stays and the result is false.
  [[nodiscard]] Task<bool> remove(const Context& context, std::span<const std::string> keys,
                                  const std::string& etag);
  /// Returns the rows in `range`, in bytewise key order.
  [[nodiscard]] Task<std::vector<ListEntry>> scan(const Context& context, const KeyRange& range);
  /// Closes the connections. No call may be in flight or follow.
  void close() { sessions_.close(); }

 private:
  Task<QueryResult> run(const Context& context, const Statement& statement);

  Parameters parameters_;
  SessionPool sessions_;
};

/// Creates a listing without any I/O. `table` must outlive the listing.
[[nodiscard]] std::unique_ptr<Listing> list_table(Table& table, const std::string& root,
                                                  const ListOptions& options, Where where);

}  // namespace godwit::table
