#pragma once

#include <set>

#include "replica/installer.h"
#include "replica/learned_checksums.h"
#include "replica/sequencer.h"
#include "store/omissions.h"

// Brings the objects of other programs into the log.
//
// *Adoption* imports the objects that a store had before its log, from the listing alone. Later,
// the installer reports each name whose content the catalog does not explain. Another program's
// write becomes the current version, unless that would undo a write through godwit. The object then
// becomes a review item, so no object is ever destroyed unseen.
namespace godwit::log {

/// Returns true once every object from before the log has a row. Errors: those of `rows`.
[[nodiscard]] Result<bool> has_adopted_all(const Rows& rows);

/// Lists a store's objects after the key `after`, without godwit's own.
class PlainListing final : public Listing {
 public:
  PlainListing(Store& store, const std::string& after, const std::string& prefix = {});
  [[nodiscard]] Task<std::vector<ListEntry>> next(const Context& context) override;

  /// Returns the names so far that are no objects, and that could not be read.
  [[nodiscard]] const Omissions& omissions() const { return omissions_; }
  /// Returns true if the listing has skipped `key` or one of its folders as unreadable.
  [[nodiscard]] bool has_skipped(std::string_view key) const;

 private:
  std::deque<std::unique_ptr<Listing>> ranges_;
  Omissions omissions_;
  std::set<std::string, std::less<>> unreadable_;
};

/// The record of the adoption's cursor.
inline constexpr std::string_view kAdoptionKey = ".godwit/system/adoption";
/// The record of the names that the last listing of a primary could not import.
inline constexpr std::string_view kOmissionsKey = ".godwit/system/omissions";

/// Returns that record, under the name of its store. Errors: the catalog's.
[[nodiscard]] Task<std::map<std::string, Omissions>> read_omissions(const Context& context,
                                                                    Catalog& catalog);

/// Errors of all calls: the store's, the catalog's, and those of Sequencer::write.
/// Thread safety: engine executor only; calls may run concurrently.
class Importer {
 public:
  /// The parts of the replica. All outlive the importer.
  struct Parts {
    Store& store;
    Catalog& catalog;
    const Journal& journal;
    Sequencer& sequencer;
    Installer& installer;
    OtherStores* others = nullptr;  ///< null in a group of one store
  };
  /// Returns `removed` if a vanished object counts as deleted, and else `kept` or `held`.
  using DeletePolicy = std::function<ExternalChange()>;

  using BucketTest = std::function<bool(std::string_view name)>;
  struct Options {
    std::string group;
    std::string store;
    bool has_other_writers = false;
    bool submits_changes = false;  ///< see InstallerOptions
    DeletePolicy on_delete;
    /// Selects the top-level directories that the adoption makes buckets even without an object.
    BucketTest is_bucket = {};
  };

  Importer(World& world, Parts parts, Options options)
      : world_(world), parts_(parts), options_(std::move(options)), checksums_(parts.sequencer) {}

  /// Reads how far the adoption has come. Call this before the store's epoch begins.
  [[nodiscard]] Task<void> start(const Context& context);
  /// Adopts the next page of objects. REQUIRES: `is_adopting`; one call at a time.
  [[nodiscard]] Task<void> adopt(const Context& context);
  /// Leaves the rest of the adoption to the next primary. REQUIRES: no call of `adopt` is running.
  void stop();
  [[nodiscard]] bool is_adopting() const { return listing_ != nullptr; }
  /// Waits until the catalog has all keys. Errors: those of `context`.
  [[nodiscard]] Task<void> wait_until_adopted(const Context& context) {
    return adopted_.wait_until(context, [this] { return !is_adopting(); });
  }
  /// Imports `key` now, if the adoption has not reached it. Every request calls this first.
  [[nodiscard]] Task<void> adopt_early(const Context& context, const std::string& key);

  /// Commits an entry that explains `finding`, unless the key has changed meanwhile. A target only
  /// asks the primary for a review item, and returns `held`.
  [[nodiscard]] Task<ExternalChange> review(const Context& context, const Finding& finding);
  /// Commits the omissions of a complete listing, if those have changed.
  [[nodiscard]] Task<void> record_omissions(const Context& context, const Omissions& found);
  /// Marks the review items of `keys` as an operator's removals, while the result exists.
  [[nodiscard]] std::shared_ptr<void> expect_extras(const std::vector<std::string>& keys);
  [[nodiscard]] LearnedChecksums& checksums() { return checksums_; }

 private:
  [[nodiscard]] Task<void> adopt_page(const Context& context);
  [[nodiscard]] Task<void> adopt_empty_buckets(const Context& context);
  [[nodiscard]] Task<ExternalChange> review_at_target(const Context& context,
                                                      const Finding& finding);
  [[nodiscard]] format::Row version_of(const ListEntry& object) const;
  [[nodiscard]] Task<void> write(const Context& context, Decision decision);

  World& world_;
  const Parts parts_;
  const Options options_;
  std::unique_ptr<PlainListing> listing_;  ///< null once the adoption has ended
  std::string cursor_;                     ///< the last adopted key
  std::set<std::string> in_use_;           ///< later keys, of which a listing may be outdated
  ConditionVariable adopted_;
  std::multiset<std::string> extras_;
  LearnedChecksums checksums_;
};

}  // namespace godwit::log
