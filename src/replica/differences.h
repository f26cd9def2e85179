#pragma once

#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "catalog/catalog.h"
#include "store/store.h"

namespace godwit::replica {

/// Walks a store's listing and its catalog side by side, and finds the keys on which they differ.
/// Cost: a LIST per page, and no more where the store's listings tell version tokens.
/// Concurrency: engine executor, one call at a time.
class Differences {
 public:
  struct Options {
    std::string prefix;  ///< our own keys count only where this begins as they do
    std::string start_after = {};
    /// What others have removed, and the catalog knows so (StoredObject::is_removed), differs too.
    bool wants_removed = false;
  };
  /// Both outlive this.
  Differences(Store& store, catalog::Catalog& catalog, Options options)
      : catalog_(catalog),
        options_(std::move(options)),
        listing_(store.list({.prefix = options_.prefix, .start_after = options_.start_after})),
        known_up_to_(options_.start_after) {}

  /// Those of the next thousand keys that may differ. Failure: of the listing, and the catalog's.
  [[nodiscard]] Task<std::vector<std::string>> next(const Context& context);
  [[nodiscard]] bool has_ended() const { return has_ended_; }
  [[nodiscard]] const std::string& last_key() const { return last_key_; }
  /// Objects on either side, so far.
  [[nodiscard]] std::uint64_t total() const { return total_; }

 private:
  [[nodiscard]] Task<void> fill(const Context& context);

  catalog::Catalog& catalog_;
  Options options_;
  std::unique_ptr<Listing> listing_;
  std::deque<ListEntry> listed_;
  std::deque<catalog::Row> known_;
  std::string known_up_to_;
  std::string last_key_;
  std::uint64_t total_ = 0;
  bool is_all_listed_ = false;
  bool is_all_known_ = false;
  bool has_ended_ = false;
};

}  // namespace godwit::replica
