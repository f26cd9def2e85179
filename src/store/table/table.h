#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "store/store.h"

/// Stores over database servers, which hold each object whole, in one row.
namespace godwit::table {

/// A row is read and written as a whole, so that larger objects belong into another store.
inline constexpr Bytes kLargestObject = 16 * kMiB;
/// What a server has not answered by then, it is not waited for. Shorter than any
/// `late_write_window`: a statement that goes on at the server must end before that.
inline constexpr Duration kPatience = std::chrono::seconds(20);

/// An object with its bytes.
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
  std::string end;    ///< exclusive; empty: to the last key
  std::size_t most = 1;
};

/// The rows of a server. Each call is one atomic statement there.
///
/// Failure of all: as of Store. Concurrency: engine executor, any number of calls at once.
class Table {
 public:
  virtual ~Table() = default;

  [[nodiscard]] virtual Task<std::optional<Row>> find(const Context& context,
                                                      const std::string& key, Part part) = 0;
  /// Makes it the row of its key, if the condition of `options` holds. False: it does not.
  [[nodiscard]] virtual Task<bool> put(const Context& context, const Row& row,
                                       const PutOptions& options) = 0;
  /// `etag`: only that version of the one key that is given; "": whatever is there. False: it is
  /// another version, which stays. An absent key is a success.
  [[nodiscard]] virtual Task<bool> remove(const Context& context, std::span<const std::string> keys,
                                          const std::string& etag) = 0;
  /// In the order of the keys' bytes.
  [[nodiscard]] virtual Task<std::vector<ListEntry>> scan(const Context& context,
                                                          const KeyRange& range) = 0;
  /// No call may be under way, none may follow.
  virtual void close() = 0;
};

/// A store whose keys begin with `root` in the table.
[[nodiscard]] std::unique_ptr<Store> make_table_store(World& world, std::unique_ptr<Table> table,
                                                      StoreIdentity identity, std::string root);

/// Starts no I/O. `table` outlives it.
[[nodiscard]] std::unique_ptr<Listing> list_table(Table& table, const std::string& root,
                                                  const ListOptions& options, Where place);

}  // namespace godwit::table
