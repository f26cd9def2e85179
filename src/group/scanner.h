#pragma once

#include "group/external_changes.h"
#include "replica/replica.h"

namespace godwit::log {

/// Merges the plain objects of a store with the current rows of a catalog, in the order of the
/// keys.
class NameWalk {
 public:
  struct Name {
    std::string key;
    std::optional<ListEntry> object = {};
    OptionalRow row = {};
  };

  /// The store and the catalog must outlive this object.
  NameWalk(Store& store, Catalog& catalog, std::string prefix = {})
      : listing_(store, "", prefix), catalog_(catalog), prefix_(std::move(prefix)) {}

  /// Returns the next names, and none at the end. Errors: the store's and the catalog's.
  [[nodiscard]] Task<std::vector<Name>> next(const Context& context);
  [[nodiscard]] const PlainListing& listing() const { return listing_; }

 private:
  PlainListing listing_;
  Catalog& catalog_;
  const std::string prefix_;
  std::deque<ListEntry> objects_;
  std::deque<format::Row> rows_;
  std::string cursor_;
};

/// Returns the `names` whose objects differ from the locations in `catalog`.
[[nodiscard]] Task<std::vector<NameWalk::Name>> select_unexpected(
    const Context& context, Catalog& catalog, std::vector<NameWalk::Name> names);

/// Finds the changes of other programs, and has the installer inspect those names.
/// Thread safety: engine executor only; calls may run concurrently.
class Scanner {
 public:
  /// All arguments must outlive this object.
  Scanner(Replica& replica, replica::ExternalChanges& pace)
      : store_(replica.store()), replica_(replica), pace_(pace) {}

  /// What a scan does with another program's object under a key without a row.
  enum class Extras : std::uint8_t { review, keep };
  /// Compares the store's listing with the catalog. Costs a HEAD of each object that differs.
  [[nodiscard]] asio::awaitable<ScanReport> scan(const Context& context,
                                                 Extras extras = Extras::review);
  /// See ReplicatedStore::import_change.
  [[nodiscard]] Task<ExternalChange> import_change(const Context& context, const std::string& key,
                                                   const ChangeHint& hint);

  /// Imports the objects that were still being written at the last look.
  /// Errors: those of `import_change`.
  [[nodiscard]] Task<void> import_settled(const Context& context);
  /// Returns the names that the last complete scan of a target could not read. A primary's
  /// omissions are in the log.
  [[nodiscard]] const Omissions& omissions() const { return omissions_; }

 private:
  [[nodiscard]] Task<void> compare(const Context& context, Extras extras, ScanReport& report);
  [[nodiscard]] Task<void> inspect(const Context& context, const std::vector<std::string>& keys,
                                   ScanReport& report);
  [[nodiscard]] bool has_settled(World& world, const std::string& key, WallTime modified);

  Store& store_;
  Replica& replica_;
  replica::ExternalChanges& pace_;
  Omissions omissions_;
  std::set<std::string> unsettled_;
};

}  // namespace godwit::log
