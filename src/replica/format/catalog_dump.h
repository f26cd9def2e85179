#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "catalog/rows.h"
#include "store/store.h"

/// The object in which a process without a lasting disk leaves its catalogs for the next process.
/// See group/catalog_dumps.h.
namespace godwit::replica {

inline const std::string kDumpKey = ".godwit/catalogs";
/// Maximum size of the rows of all catalogs in one dump.
inline constexpr Bytes kMaxDumpedRows = 32 * kMiB;

/// Names a dump. A dump has a higher ID than every dump that its process has read. 0 means none.
using DumpId = std::uint64_t;

/// The state in which a process has last seen the store of a dumped catalog.
struct StoreSighting {
  DumpId dump = 0;           ///< the dump of that process; 0 if no process has reached the store
  std::uint64_t marker = 0;  ///< the number of the store's marker
  bool is_whole = true;      ///< the store was not suspected of having lost objects
};

struct DumpedCatalog {
  StoreSighting sighting;
  std::string rows = {};  ///< packed keys and values, which alternate

  void add(const kv::Row& row);
  /// Returns a batch that puts all rows. Errors: corrupted.
  [[nodiscard]] Result<kv::Batch> to_batch() const;
};

/// The catalogs of all stores of a group, as they were when a process closed.
struct CatalogDump {
  std::string group;
  DumpId id = 0;
  std::set<std::string> holders = {};  ///< the stores to which the dump was sent
  /// If set, the writes of a killed process may reach the stores until this time.
  std::optional<WallTime> late_writes_until = {};
  std::map<std::string, DumpedCatalog> catalogs = {};  ///< by the name in the store's marker

  [[nodiscard]] std::string encode() const;
  /// Errors: corrupted, also if the catalogs have the format of another release.
  [[nodiscard]] static Result<CatalogDump> decode(std::string_view text);
};

/// The origin epoch (catalog::repeated_delete) of a delete that was inferred from an outdated dump.
/// A store archives its object before it applies such a delete, because the inference may be wrong.
inline constexpr std::uint32_t kInferredOrigin = ~std::uint32_t{0};
[[nodiscard]] bool is_inferred_delete(const catalog::Record& record);

// In both functions, the store must respond within `timeout`, and the body gets additional time.

/// Returns the dump of `group` in `store`, or nullopt. Errors: corrupted; store errors.
[[nodiscard]] Task<std::optional<CatalogDump>> read_dump(const Context& context, Store& store,
                                                         const std::string& group,
                                                         Duration timeout);
/// Replaces the store's dump with the result of CatalogDump::encode. Errors: store errors.
[[nodiscard]] Task<void> write_dump(const Context& context, Store& store, std::string_view encoded,
                                    Duration timeout);

}  // namespace godwit::replica
