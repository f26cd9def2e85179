#pragma once

#include <functional>
#include <optional>
#include <string>

#include "replica/cut/cut_log.h"
#include "replica/write/applier.h"

namespace godwit::replica {

/// Whether a change belongs to the target's open cut.
enum class Admission : std::uint8_t { in_cut, ahead };

/// Receives the result of applying a held change.
using OnApplied = std::function<void(const catalog::FeedEntry&, const Result<Applied>&)>;

/// What happens to one key in a cut. A new key is copied at once. Any other change is held, with
/// its body, so that it can be applied later without the primary.
/// Errors of all calls: those of the stores and the catalog. Thread safety: engine executor only.
class HeldChanges {
 public:
  /// Bodies up to this size are held in the catalog and in the record, up to a total per cut.
  static constexpr Bytes kMaxInlineSize = 64 * kKiB;
  static constexpr Bytes kInlineBudget = 16 * kMiB;

  /// All arguments must outlive this object. `self` is this replica.
  HeldChanges(ReplicaCore& core, Peer& self, CutLog& log, Fetcher& fetcher, Holes& holes,
              Applier& applier)
      : core_(core), self_(self), log_(log), fetcher_(fetcher), holes_(holes), applier_(applier) {}

  /// Applies or holds exactly the version in `offer`. Returns nullopt, and does nothing, if `offer`
  /// is ahead of the cut and would have to be held. `failure` is null, or the error that has kept
  /// the body from arriving, for which the cut then leaves a hole.
  /// Errors: also not_found if the primary has replaced the version.
  [[nodiscard]] Task<std::optional<Applied>> admit(const Context& context, Peer& primary,
                                                   const catalog::FeedEntry& offer,
                                                   Admission admission, const Error* failure);

  /// Applies the held change of `key`, if there is one and its cut is sealed.
  [[nodiscard]] Task<void> apply(const Context& context, std::string key,
                                 const OnApplied& on_applied);
  /// Applies the held changes below `prefix`. REQUIRES: the cut is sealed.
  [[nodiscard]] Task<void> apply_below(const Context& context, std::string prefix,
                                       const OnApplied& on_applied);
  /// Applies all held changes. REQUIRES: the cut is sealed.
  [[nodiscard]] Task<void> apply_all(const Context& context, const OnApplied& on_applied);

  /// Drops the changes that `primary` has not sent in this epoch, and sets aside those of their
  /// bodies that `primary` has not seen. The others count toward the next cut.
  [[nodiscard]] Task<void> drop_outdated(const Context& context, Peer& primary);
  /// Drops all changes, which the primary still has.
  [[nodiscard]] Task<void> drop_all(const Context& context);

  [[nodiscard]] bool is_empty() const { return totals_.is_empty; }
  /// Returns true if a held change replaces, deletes or writes an object.
  [[nodiscard]] bool changes_store() const { return totals_.changes_store; }

 private:
  struct Totals {
    bool is_empty = true;
    bool changes_store = false;
    bool has_hole = false;
    Bytes inline_bytes = 0;
  };

  void count(const HeldChange& change);
  [[nodiscard]] Task<void> stage(const Context& context, const Held& held, Peer& primary,
                                 HeldChange& change);
  [[nodiscard]] Task<Applied> install(const Context& context, const HeldChange& change);
  [[nodiscard]] Task<void> apply_if_hole(const Context& context, const HeldChange& change,
                                         const OnApplied& on_applied);
  [[nodiscard]] Task<void> keep_if_bucket_has_hole(const Context& context,
                                                   const catalog::FeedEntry& offer);
  [[nodiscard]] Task<void> drop_if_outdated(const Context& context, Peer& primary,
                                            const HeldChange& change);

  ReplicaCore& core_;
  Peer& self_;
  CutLog& log_;
  Fetcher& fetcher_;
  Holes& holes_;
  Applier& applier_;
  KeyLocks locks_{core_.world};  ///< precedes the key's lock in ReplicaCore
  Totals totals_;
  int failed_rounds_ = 0;  ///< consecutive failures of `apply_all`
};

}  // namespace godwit::replica
