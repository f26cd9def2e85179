#pragma once

#include <functional>
#include <optional>
#include <string>

#include "replica/identity.h"
#include "replica/newcomer.h"
#include "replica/parts.h"

namespace godwit::replica {

/// Whether a catalog is out of date, so that it needs another id.
enum class Outdated : std::uint8_t {
  yes,   ///< it votes only once it has read what the others know
  maybe  ///< nobody could tell
};

/// The result of comparing a store with its catalog.
struct Comparison {
  ScanReport report;
  std::uint64_t restored = 0;  ///< objects that the store had lost, or should not have had
  std::string lacks;           ///< why an object could not be brought back; "": none is missing
};

/// What a comparison would have seen.
struct Reach {
  VerifyLevel level = VerifyLevel::listing;
  bool is_whole = true;  ///< it could tell of each key below its prefix whether it is the same
};

/// What is known after `known`, now that another comparison has found `found`: that ends only what
/// it would have seen. Pure.
[[nodiscard]] std::optional<LastComparison> after_comparison(std::optional<LastComparison> known,
                                                             const LastComparison& found,
                                                             const Reach& reach);

/// How far a replica can be trusted. Its store and its catalog belong together while the store
/// shows the last marker (identity.h). Otherwise the two are compared as a whole, and only then the
/// store is marked again. A new catalog votes once it has also read the others (newcomer.h).
///
/// Failure of all calls: Identity's and the catalog's. Concurrency: engine executor; one `verify`
/// at a time.
class Verifier {
 public:
  using Compare = std::function<Task<Comparison>(const Context&)>;
  Verifier(World& world, const Parts& parts, const Shared& shared, Compare compare);

  /// Whether the store knows more of the catalog than the catalog itself: then `data_dir` is an old
  /// copy, and with it the catalogs of all other stores.
  [[nodiscard]] Task<bool> is_outdated(const Context& context);
  /// After that, and long before the store is compared and marked: see Identity::claim.
  [[nodiscard]] Task<void> claim(const Context& context) { return identity_.claim(context); }
  /// For a catalog that is out of date: it gets another id, so that no write number is used twice.
  [[nodiscard]] Task<void> renew(Outdated outdated);
  /// From then until the store has been compared, and marked.
  [[nodiscard]] bool is_renewed() const { return renewed_.has_value(); }

  /// Makes sure, now and then, that the store is the one that was written to last. Where it is not
  /// (emptied, set back, a copy), or the catalog is new or out of date, the two are compared as a
  /// whole, which may take long. Failure also: what a comparison meets.
  [[nodiscard]] Task<void> verify(const Context& context);
  /// Returns once the catalog knows what the store has. Failure: unavailable; why the store is not
  /// this replica's to serve.
  [[nodiscard]] Task<void> until_known(const Context& context);
  [[nodiscard]] bool is_known() const { return is_known_; }
  /// The same, but in a group with a primary as soon as the comparison has begun: a bucket may take
  /// hours. Until `is_known`, a call must first compare the key that it is about.
  [[nodiscard]] Task<void> until_open(const Context& context);
  /// Whether what the store lacks was removed: it is not being filled, and shows its marker.
  [[nodiscard]] Task<bool> is_whole(const Context& context);
  /// Why the store is not this replica's to serve.
  [[nodiscard]] const std::optional<Error>& refusal() const { return refusal_; }
  /// Set while the store is another copy than the one that the catalog speaks of.
  [[nodiscard]] const std::optional<StoreCopy>& copy() const { return copy_; }
  /// Why the store may lack what its catalog knows; "": it was found to have all of it.
  [[nodiscard]] const std::string& incomplete() const { return incomplete_; }
  /// No comparison has brought it all back yet, so a listing of the store would be short.
  [[nodiscard]] bool lacks_objects() const { return lacks_objects_; }
  /// A call has failed: `verify` is due.
  void note_failure() { has_failed_.cancel(); }
  /// Cancelled from then until `verify` begins.
  [[nodiscard]] const CancelToken& has_failed() const { return has_failed_.token(); }

  /// Kept over restarts; `load` reads it first.
  [[nodiscard]] const std::optional<LastComparison>& last_comparison() const { return last_; }
  [[nodiscard]] Task<void> note_comparison(LastComparison found, Reach reach);
  [[nodiscard]] Task<void> load();

  /// Why the replica does not vote yet; "": it does.
  [[nodiscard]] std::string missing_for_vote();
  /// Records that it does, once nothing is missing. Failure also: unavailable, and what is missing.
  [[nodiscard]] Task<void> begin_to_vote();
  /// The same, and waits a moment for that.
  [[nodiscard]] Task<void> until_voting(const Context& context);
  /// Until it has read the feeds of all others again.
  [[nodiscard]] Task<void> stop_voting();

 private:
  [[nodiscard]] bool is_outdated(Continuity continuity) const;
  [[nodiscard]] Task<void> until(const Context& context, const bool& is_ready);
  [[nodiscard]] Task<bool> compare_copy(const Context& context, Continuity continuity);

  World& world_;
  Store& store_;
  catalog::Catalog& catalog_;
  const ReplicaOptions& options_;
  const std::vector<Peer*>& peers_;
  const Roles& roles_;
  Compare compare_;
  Identity identity_;
  Newcomer newcomer_;
  bool is_known_ = false;  ///< the catalog knows what the store has, or had
  bool is_open_ = false;
  std::optional<Error> refusal_;
  std::optional<LastComparison> last_;
  catalog::FeedPosition marked_ = 0;  ///< the newest in the feed when the store was marked last
  std::optional<MonoTime> renewed_;   ///< when the catalog got another id
  std::optional<StoreCopy> copy_;
  std::string incomplete_;
  bool lacks_objects_ = false;
  CancelSource has_failed_;
  std::optional<Error> unanswered_;  ///< why the last look at the marker has failed
};

}  // namespace godwit::replica
