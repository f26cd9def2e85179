#pragma once

#include <set>

#include "replica/reconcile/installer.h"

namespace godwit::replica {

struct ReconcileOptions {
  bool wait_until_stable = false;  ///< postpone importing an object that may still be changing
  /// A peer's change that is about to be applied to the key, or null.
  const catalog::FeedEntry* offer = nullptr;
  Peer* offered_by = nullptr;
  /// How to treat a missing object: as a delete (`import`), by reporting ExternalChange::kept and
  /// changing nothing (`ignore`), or by holding the delete for review instead of propagating it
  /// (`hold`). `review` always holds the delete, and is for Remedy::hold_removals.
  enum class Absence : std::uint8_t { import, ignore, hold, review } absence = Absence::import;
  /// If set, receives the store's object if that object matches the catalog.
  std::optional<ObjectInfo>* matched = nullptr;
};

/// Why an object is repaired.
enum class Damage : std::uint8_t {
  suspected,  ///< the object differs from another store's, and must be archived first
  proven      ///< the object has failed a check that the source's copy has passed
};

/// Makes the store and the catalog agree on one key. They can differ after an external change, a
/// late write or a restore from a backup, or if the catalog is new. The reconciler decides which
/// side is right; Importer then updates the catalog, or Installer updates the store.
class Reconciler {
 public:
  Reconciler(ReplicaCore& core, StoreTrust& trust, IntentLog& intents, Fetcher& fetcher,
             Importer& importer, Installer& installer)
      : core_(core),
        trust_(trust),
        intents_(intents),
        fetcher_(fetcher),
        importer_(importer),
        installer_(installer) {}

  /// Checks the store's response `object` (null: no object) against the catalog and any pending
  /// write. On a match, returns the object's version, or an empty Version if there is no object.
  /// Returns nullopt on a mismatch.
  [[nodiscard]] Task<std::optional<Version>> match(const Context& context, const std::string& key,
                                                   const ObjectInfo* object);
  /// Like `match`, with the key's `state`, which the caller has read after the store's response.
  [[nodiscard]] std::optional<Version> match(const std::string& key, const ObjectInfo* object,
                                             const catalog::KeyState& state) const;
  /// Reconciles one key, and returns the external change that was found, if any.
  [[nodiscard]] Task<ExternalChange> reconcile(const Context& context, const Held& held,
                                               ReconcileOptions options = {});
  /// Locks `key` and makes store and catalog agree, even if the object may still be changing.
  [[nodiscard]] Task<void> reconcile(const Context& context, const std::string& key);
  /// Makes store and catalog agree after a read found an unexpected `object` (null: no object).
  /// Errors: also not_found for an object that another program wrote to a target.
  [[nodiscard]] Task<void> reconcile_for_read(const Context& context, const std::string& key,
                                              const ObjectInfo* object);
  /// Checks the key at the store before a peer's change is applied, if the catalog may be wrong.
  [[nodiscard]] Task<void> reconcile_for_offer(const Context& context, const Held& held, Peer& peer,
                                               const catalog::FeedEntry& offer);
  /// Returns true if the store may hold objects that the catalog does not list.
  [[nodiscard]] bool has_unmanaged() const { return importer_.has_unmanaged(); }
  /// See ReplicatedStore::import_change.
  [[nodiscard]] Task<ExternalChange> import_change(const Context& context, const std::string& key,
                                                   const ChangeHint& hint);

  /// Restores an externally deleted object. Errors: also not_found for any other key.
  [[nodiscard]] Task<void> undo_removal(const Context& context, const std::string& key);
  /// Turns an object's absence from the store into a delete for the whole group.
  /// Errors: also precondition_failed if the object exists or the store may have lost it.
  [[nodiscard]] Task<void> accept_removal(const Context& context, const std::string& key);
  /// Archives a damaged or unexpected object, and restores the state that the catalog expects,
  /// copying from `source`. Errors: also unavailable if `source` has another version.
  [[nodiscard]] Task<void> repair_object(const Context& context, const std::string& key,
                                         Peer& source, Damage damage = Damage::suspected);

  /// Compares `key` with the catalog soon, in the background, at a peer's request.
  void recheck(const std::string& key);
  /// Cancels and joins the background rechecks. Later calls of `recheck` do nothing.
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  [[nodiscard]] Task<KeyRecord> key_record(const Context& context, const std::string& key) const;
  [[nodiscard]] Task<ExternalChange> undo_late_write(const Context& context, const Held& held,
                                                     const KeyRecord& record,
                                                     const ObjectInfo* object);
  [[nodiscard]] Task<ExternalChange> reconcile_hole(const Context& context, const Held& held,
                                                    const KeyRecord& record,
                                                    const ObjectInfo* object,
                                                    ReconcileOptions options);
  [[nodiscard]] Task<ExternalChange> reconcile_unreadable(const Context& context, const Held& held,
                                                          const Error& refusal);
  [[nodiscard]] Task<ExternalChange> reconcile_absence(const Context& context, const Held& held,
                                                       const KeyRecord& record,
                                                       ReconcileOptions options);
  [[nodiscard]] Task<ExternalChange> reconcile_object(const Context& context, const Held& held,
                                                      const ObjectInfo& object,
                                                      const KeyRecord& record,
                                                      ReconcileOptions options);
  [[nodiscard]] Task<ExternalChange> reconcile_system_record(const Context& context,
                                                             const Held& held,
                                                             const KeyRecord& record,
                                                             const ObjectInfo* object);
  [[nodiscard]] Task<bool> keep_unmanaged(const Context& context, const Held& held,
                                          const ObjectInfo& object, ReconcileOptions options);
  [[nodiscard]] Task<Finding> classify_object(const Context& context, const ObjectInfo& info,
                                              const KeyRecord& record, ReconcileOptions options);
  [[nodiscard]] asio::awaitable<void> run_recheck(std::string key);
  [[nodiscard]] Task<void> remove_if_unreplicated(const Context& context, const std::string& key);

  ReplicaCore& core_;
  StoreTrust& trust_;
  IntentLog& intents_;
  Fetcher& fetcher_;
  Importer& importer_;
  Installer& installer_;
  std::set<std::string> rechecking_;  ///< keys with a `recheck` in progress
  CancelSource stopped_;
  TaskGroup rechecks_{core_.world.executor()};
};

}  // namespace godwit::replica
