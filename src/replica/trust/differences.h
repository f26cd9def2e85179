#pragma once

#include <deque>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "catalog/catalog.h"
#include "store/omissions.h"
#include "store/store.h"

namespace godwit::replica {

/// A key on which a store's listing and its catalog differ.
struct Mismatch {
  std::string key;
  bool is_listed = false;              ///< the store has an object under the key
  catalog::FeedPosition position = 0;  ///< the key's last change; 0 if the catalog has no row
  Bytes size = 0;                      ///< of the object that the catalog expects
};

/// Merges a store's listing with its catalog to find the keys on which they differ. Skips the user
/// keys that the store cannot list, because their state is unknown.
/// Cost: one LIST per page, and no other requests if the listing includes ETags.
/// Thread safety: engine executor only, one call at a time.
class Differences {
 public:
  struct Options {
    std::string prefix;  ///< only keys of the same catalog::KeyKind are compared
    std::string start_after = {};
    /// Also report external deletes that the catalog has recorded (StoredObject::is_removed).
    bool wants_removed = false;
    /// Also report matching objects whose key changed after this change feed position.
    catalog::FeedPosition changed_after = catalog::kEndOfFeed;
    Omissions* omissions = nullptr;  ///< receives the names that the listing of user keys skips
  };
  /// `store` and `catalog` must outlive this object.
  Differences(Store& store, catalog::Catalog& catalog, Options options);
  Differences(Differences&&) = delete;

  /// Compares about 1000 more keys and returns any mismatches. Errors: listing and catalog errors.
  [[nodiscard]] Task<std::vector<Mismatch>> next(const Context& context);
  [[nodiscard]] bool has_ended() const { return has_ended_; }
  [[nodiscard]] const std::string& last_key() const { return last_key_; }
  /// Returns the number of objects seen so far in the store or the catalog.
  [[nodiscard]] std::uint64_t total() const { return total_; }

 private:
  [[nodiscard]] Task<void> fill(const Context& context);
  [[nodiscard]] bool is_unreadable(const std::string& key);

  catalog::Catalog& catalog_;
  Options options_;
  std::unique_ptr<Listing> listing_;
  std::deque<ListEntry> listed_;
  std::deque<catalog::CatalogRow> rows_;
  std::set<std::string> unreadable_;  ///< files and folders that the merge has not passed yet
  std::string last_row_key_;
  std::string last_key_;
  std::uint64_t total_ = 0;
  bool is_all_listed_ = false;
  bool has_all_rows_ = false;
  bool has_ended_ = false;
};

}  // namespace godwit::replica
