#pragma once

#include <functional>
#include <optional>
#include <string>

#include "replica/state/replica_core.h"
#include "replica/trust/dump_trust.h"
#include "replica/trust/identity.h"
#include "replica/trust/newcomer.h"
#include "replica/trust/survey.h"
#include "world/condition.h"

namespace godwit::replica {

/// Whether a catalog is older than its store, as after a restore, and so needs a new replica ID.
enum class Outdated : std::uint8_t {
  yes,   ///< the replica must catch up with its peers before it counts toward quorums again
  maybe  ///< unknown whether the catalog is outdated
};

/// The result of comparing a store with its catalog.
struct Comparison {
  ScanReport report;
  std::uint64_t restored = 0;  ///< objects repaired because they were missing or unexpected
  std::string missing_reason;  ///< why an object could not be restored; empty if none is missing
};

/// Describes which differences a comparison of two stores was able to detect.
struct ComparisonCoverage {
  VerifyLevel level = VerifyLevel::listing;
  bool covers_all_keys = true;  ///< every key under the comparison's prefix was checked
};

/// Combines the previous result `previous` with a new comparison `found`. The new comparison clears
/// only the differences that it could have detected. Pure.
[[nodiscard]] std::optional<LastComparison> after_comparison(std::optional<LastComparison> previous,
                                                             const LastComparison& found,
                                                             const ComparisonCoverage& coverage);

/// Tracks whether a store still matches its catalog. The two match as long as the store holds the
/// latest marker object (identity.h). Otherwise they are compared in full before a new marker is
/// written. A new replica must also catch up with its peers to count toward quorums (newcomer.h).
///
/// Errors of all calls: those of Identity and of the catalog.
/// Thread safety: engine executor only; one `verify` at a time.
class StoreTrust {
 public:
  using Compare = std::function<Task<Comparison>(const Context&, Remedy)>;
  /// Adds the store's safety copies to an outdated catalog, before the replica serves requests.
  using Recover = std::function<Task<void>(const Context&)>;
  StoreTrust(const ReplicaCore& core, LastMarkers& markers, Compare compare, Recover recover);

  /// Returns true if the store's marker object is newer than the catalog. `data_dir` is then an old
  /// copy, so the catalogs of all other stores are outdated too.
  [[nodiscard]] Task<bool> is_outdated(const Context& context);
  /// Makes the store's previous process notice the takeover. Call right after `is_outdated`.
  [[nodiscard]] Task<void> claim(const Context& context) { return identity_.claim(context); }
  /// Returns the state of the store's marker.
  [[nodiscard]] const Identity& identity() const { return identity_; }
  [[nodiscard]] DumpTrust& dumps() { return dumps_; }
  /// Calls `until_open`, and then Identity::publish. May run during `verify`.
  [[nodiscard]] Task<void> publish(const Context& context, const MarkerNote& note);
  /// Gives an outdated catalog a new replica ID, so that no write ID is reused.
  [[nodiscard]] Task<void> renew(Outdated outdated);
  /// Returns true from `renew` until the catalog has been rebuilt by comparing it with the store.
  [[nodiscard]] bool is_renewed() const { return renewed_.has_value(); }

  /// Checks the store's marker object; call periodically. If the store was emptied, restored or
  /// copied, or the catalog is new or outdated, runs a full comparison, which can take a long time.
  /// Additional errors: those of the comparison.
  [[nodiscard]] Task<void> verify(const Context& context);
  /// Returns true once the latest `verify`, which may still be running, has read a valid marker
  /// object or found that the store has none.
  [[nodiscard]] bool has_checked_marker() const { return has_checked_marker_; }
  /// Waits until the catalog knows the store's contents.
  /// Errors: unavailable after `probe_timeout`; the error in `refusal`.
  [[nodiscard]] Task<void> until_known(const Context& context);
  [[nodiscard]] bool is_known() const { return knowledge_ == Knowledge::full; }
  /// Like `until_known`, but in a group with a primary returns as soon as the comparison has begun,
  /// because comparing a bucket can take hours. Until `is_known`, each operation must first
  /// reconcile its key.
  [[nodiscard]] Task<void> until_open(const Context& context);
  [[nodiscard]] bool is_open() const { return knowledge_ != Knowledge::none && !refusal_; }
  /// Returns true if the store was not emptied or restored, so a missing object implies a delete.
  [[nodiscard]] Task<bool> is_intact(const Context& context);
  /// Reads the store's marker object, and triggers an early `verify` unless it is current.
  [[nodiscard]] Task<MarkerState> marker_state(const Context& context);
  /// Returns true if a missing marker object starts a survey (survey.h), because a mirror tool may
  /// have deleted the marker. No missing object may be restored before the survey ends.
  [[nodiscard]] bool surveys_on_marker_loss() const;
  /// Waits for the survey of a store that needs one. Errors: also unavailable after 30 seconds.
  [[nodiscard]] Task<void> until_surveyed(const Context& context);
  /// Returns the error that forbids using the store, such as a takeover by another process, if any.
  [[nodiscard]] const std::optional<Error>& refusal() const { return refusal_; }
  /// Returns a value while an emptied, restored or moved store may not match the catalog.
  [[nodiscard]] const std::optional<RestoredStore>& copy() const { return copy_; }
  /// Returns why the store may lack objects that the catalog lists. Empty if the store is complete.
  [[nodiscard]] const std::string& incomplete() const { return incomplete_; }
  /// Returns true until a comparison has restored all objects. Listings are incomplete until then.
  [[nodiscard]] bool lacks_objects() const { return lacks_objects_; }
  /// Clears `is_known` until `verify` has compared the whole store. Errors: those of the catalog.
  [[nodiscard]] Task<void> forget_contents();
  /// Records that a request failed, so that the next health check (`verify`) runs early.
  void report_failure() { has_failed_.cancel(); }
  /// Returns a token that is cancelled from `report_failure` until the next `verify` begins.
  [[nodiscard]] const CancelToken& has_failed() const { return has_failed_.token(); }

  /// Returns the result of the last comparison, which persists across restarts. Call `load` first.
  [[nodiscard]] const std::optional<LastComparison>& last_comparison() const { return last_; }
  [[nodiscard]] Task<void> record_comparison(LastComparison found, ComparisonCoverage coverage);
  [[nodiscard]] Task<void> load();

  /// Returns why the replica does not count toward quorums yet, or an empty string if it does.
  [[nodiscard]] std::string missing_for_vote();
  /// Durably lets the replica count toward quorums. Errors: unavailable, naming an unmet condition.
  [[nodiscard]] Task<void> begin_to_vote();
  /// Waits briefly for the replica to catch up, and then lets the replica count toward quorums.
  [[nodiscard]] Task<void> until_voting(const Context& context);
  /// Excludes the replica from quorums until it has read all peers' change feeds again.
  [[nodiscard]] Task<void> stop_voting();

 private:
  /// What the catalog knows about the store's contents. Only `renew` and `forget_contents` lower
  /// it.
  enum class Knowledge : std::uint8_t {
    none,
    per_key,  ///< requests may be served if they reconcile their keys; see `until_open`
    full      ///< the catalog knows what the store holds, or held before a restore
  };

  [[nodiscard]] bool is_outdated(Continuity continuity) const;
  [[nodiscard]] Task<void> until(const Context& context, Knowledge wanted);
  void raise(Knowledge knowledge);
  [[nodiscard]] Task<bool> compare_store(const Context& context, Continuity continuity);
  [[nodiscard]] Task<bool> handle_marker_loss(const Context& context);
  [[nodiscard]] Task<std::optional<Remedy>> choose_remedy(const Context& context);

  const ReplicaCore& core_;
  Compare compare_;
  Recover recover_;
  bool needs_recovery_ = false;
  Identity identity_;
  DumpTrust dumps_{core_, identity_};
  Newcomer newcomer_;
  Knowledge knowledge_ = Knowledge::none;
  std::optional<Error> refusal_;
  ConditionVariable readiness_changed_;  ///< for `knowledge_`, `refusal_`, `surveys_`
  std::uint64_t surveys_ = 0;  ///< how often `verify` has dealt with a missing marker object
  std::optional<LastComparison> last_;
  catalog::FeedPosition marked_ = 0;  ///< change feed position at the last marker object write
  std::optional<MonoTime> renewed_;   ///< when the catalog got a new replica ID
  std::optional<MonoTime> repaired_;  ///< when an emptied or restored store last needed a repair
  std::optional<RestoredStore> copy_;
  std::string incomplete_;
  bool lacks_objects_ = false;
  bool has_checked_marker_ = false;
  bool is_verify_stale_ = false;  ///< the running `verify` began before `forget_contents`
  CancelSource has_failed_;
  std::optional<Error> marker_error_;  ///< why the last read of the marker object failed
};

}  // namespace godwit::replica
