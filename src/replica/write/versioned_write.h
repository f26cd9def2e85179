#pragma once

#include "replica/reconcile/reconciler.h"
#include "replica/write/history.h"

namespace godwit::replica {

/// Executes the steps of one client write that change the key's History. No other code deletes a
/// version that has a Label, so this class alone enforces object locks.
///
/// The current version is the object at the key. Older versions and delete markers are objects at
/// `version_key`. An operation changes several rows, and its last step is the commit point:
///
///   put                 copy the current version to the history; write the key
///   delete              copy the current version; write the marker; delete the key
///   delete the current  delete its copy, if any; copy the previous version to the key
///   delete the marker   copy the previous version to the key, with the marker's ID in its label
///
/// The key decides which rows count. Readers skip a copy of the current version, a marker above the
/// current version, and a null version below a newest null version. The operation Tidy deletes the
/// last two after the commit, and so does the key's next write after a crash. Other replicas apply
/// the key after its history (Applier), so they too hold all of an operation or nothing visible.
///
/// Errors of all calls: those of the store and the catalog.
/// Thread safety: engine executor only.
class VersionedWrite {
 public:
  struct Components {
    ReplicaCore& core;
    StoreTrust& trust;
    IntentLog& intents;
    Fetcher& fetcher;
    Reconciler& reconciler;
    History& history;
    Holes& holes;
  };

  /// All arguments must outlive this object. `write` is the pending change of the key itself.
  VersionedWrite(const Components& replica, const Context& context, const Held& held,
                 const ClientWrite& request, LocalWrite& write)
      : replica_(replica), context_(context), held_(held), request_(request), write_(write) {
    GODWIT_ASSERT(held.key() == request.key);
  }

  /// Saves the version that a put replaces, as S3 versioning or `keep_versions` requires, and adds
  /// the new version's label to `write`. Errors: also invalid_argument for a lock in a bucket
  /// without object lock, or for a key that is too long to have versions.
  [[nodiscard]] Task<void> begin_put();

  /// Executes any operation but a Put.
  /// Errors: also those of the operation and of `begin_put`.
  [[nodiscard]] Task<Written> execute();

 private:
  using Filter = std::function<bool(const Label&)>;

  [[nodiscard]] Task<void> load();
  [[nodiscard]] Task<void> find_current();
  [[nodiscard]] Task<void> resolve_in_doubt();
  [[nodiscard]] Task<std::optional<Label>> newest_older(Filter filter,
                                                        std::string_view alias = {}) const;
  [[nodiscard]] Task<std::optional<Label>> find_version(const std::string& id) const;
  [[nodiscard]] Task<std::optional<ObjectLock>> find_lock_record(const Label& version);
  [[nodiscard]] Task<Label> begin_version(HybridTime time);

  [[nodiscard]] Task<Written> delete_current(HybridTime time);
  [[nodiscard]] Task<Written> delete_version(const DeleteVersion& request, HybridTime time);
  [[nodiscard]] Task<Written> set_lock(const SetLock& request, HybridTime time);
  [[nodiscard]] Task<Written> tighten_lock(const TightenLock& request, HybridTime time);
  [[nodiscard]] Task<void> rewrite(const std::string& id);
  [[nodiscard]] Task<void> undo(const Undo& request);
  [[nodiscard]] Task<void> tidy(const std::string& deleted);
  [[nodiscard]] Task<void> remove_nulls_below(const std::string& id);
  [[nodiscard]] Written unchanged_key(HybridTime time, const std::optional<Label>& version) const;
  [[nodiscard]] Task<Written> remove_key(HybridTime time);
  [[nodiscard]] Task<Written> add_marker(HybridTime time);
  [[nodiscard]] Task<void> remove_version(const Label& version, const DeleteVersion& request);

  // Single steps.
  [[nodiscard]] Task<void> keep_current(HybridTime time);
  [[nodiscard]] Task<void> promote(const Label& version);
  [[nodiscard]] Task<void> copy(const Held& from, const Held& to, std::string deleted_marker = {});
  [[nodiscard]] Task<void> put_record(const Held& held, catalog::Content content, HybridTime time);
  [[nodiscard]] Task<void> put_lock(const Label& version, ObjectLock lock);
  [[nodiscard]] Task<void> remove(std::string key);
  [[nodiscard]] LocalWrite step(std::optional<HybridTime> time = {}) const {
    // A returning store cannot rejoin until a Rewrite has succeeded.
    return {.time = time,
            .guard = write_.guard,
            .firmness = write_.firmness,
            .may_leave_hole = is_any<Rewrite>(request_.operation)};
  }

  [[nodiscard]] bool is_current(const Label& version) const {
    return current_ && version_id(*current_) == version.id;
  }

  const Components replica_;
  const Context& context_;
  const Held& held_;
  const ClientWrite& request_;

  LocalWrite& write_;
  ReplicaCore& core_ = replica_.core;

  const std::string& key_ = held_.key();

  VersioningPolicy policy_;
  std::optional<catalog::Version> current_;  ///< as of `find_current`
  catalog::StoredObject current_object_;     ///< in this store
  HybridTime newest_older_time_;       ///< when the newest older version was written, as of `tidy`
  std::optional<ObjectInfo> matched_;  ///< the key's object as of `resolve_in_doubt`, if known
};

}  // namespace godwit::replica
