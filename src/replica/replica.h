#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "replica/differences.h"
#include "replica/fetcher.h"
#include "replica/merging.h"
#include "replica/verifier.h"
#include "store/objects.h"
#include "transfer/staged_uploads.h"
#include "world/key_locks.h"

namespace godwit::replica {

/// A store together with its catalog. Accepts writes, serves reads, and applies the changes that
/// peers offer.
///
/// The store knows nothing about versions, and its responses can be lost. Four rules keep the
/// replica correct (tests/model/replica.py):
/// 1. The catalog durably records an intent before a write is sent to the store.
/// 2. A key with an in-doubt write accepts no other write until the outcome is known.
/// 3. Every response of the store is checked against the catalog, and mismatches are reconciled
///    before the response is used.
/// 4. A write that is sent twice may be applied twice, so no lower layer retries a write silently.
///
/// Errors of all calls: store and catalog errors; unavailable for a key with an in-doubt write.
/// Thread safety: engine executor only; calls may run concurrently.
class Replica final : public Peer {
 public:
  /// Opens the catalog without contacting the store. The replica is unavailable until
  /// Verifier::verify has succeeded once.
  [[nodiscard]] static Task<std::unique_ptr<Replica>> open(World& world, const Shared& shared,
                                                           std::unique_ptr<Store> store,
                                                           ReplicaOptions options);
  Replica(Replica&&) = delete;
  ~Replica() override;
  /// Sets the other replicas of the group, which must stay alive as long as this replica.
  void set_peers(std::vector<Peer*> peers) { peers_ = std::move(peers); }
  /// Stops background tasks. They use peers, so stop every replica of a group before closing any.
  [[nodiscard]] asio::awaitable<void> stop();
  /// Closes the catalog and the store. REQUIRES: no call is in flight, and none follows.
  [[nodiscard]] Task<void> close();

  // Client operations.

  /// Writes an object durably.
  /// Additional errors: those of `transfer::put_body`; precondition_failed. After an error, a fully
  /// buffered body can be reused for a put to another replica.
  [[nodiscard]] Task<Written> put(const Context& context, const std::string& key,
                                  const PutRequest& request);
  /// Deletes an object, and succeeds if the key is absent. The delete replaces all locally known
  /// versions and the versions that `replaced` covers.
  [[nodiscard]] Task<Written> remove(const Context& context, const std::string& key,
                                     const std::optional<Expected>& expected,
                                     const catalog::Clock& replaced = {});
  /// Reads the version that the conflict policy selects among the known versions. Errors:
  /// not_found.
  [[nodiscard]] Task<Got> get(const Context& context, const std::string& key,
                              const GetOptions& options);
  [[nodiscard]] Task<Head> head(const Context& context, const std::string& key);
  /// Returns the record of `key`, with the replica's clock joined into its context. Reads only the
  /// catalog.
  [[nodiscard]] Task<catalog::Record> record_of(const std::string& key, Pending pending) const;
  /// Like `read_key`, but first waits until any in-doubt write of the key is resolved.
  [[nodiscard]] Task<catalog::FeedEntry> read_resolved_key(const Context& context,
                                                           const std::string& key);

  /// Returns the staging area for the parts of S3 multipart uploads, which `put` then completes.
  /// The reference is valid for the lifetime of this replica.
  [[nodiscard]] Multipart& uploads() { return staged_.or_native(); }

  // Applying offers from peers.

  /// Applies the offers that change only the catalog, and returns the rest, which need `apply`.
  /// REQUIRES: each `record.context` is complete.
  [[nodiscard]] Task<std::vector<catalog::FeedEntry>> apply_metadata_only(
      const Context& context, std::vector<catalog::FeedEntry> offers);
  /// Applies an offer from `peer` to the store and then to the catalog. A version that loses a
  /// conflict is archived first.
  [[nodiscard]] Task<Applied> apply(const Context& context, Peer& peer,
                                    const catalog::FeedEntry& offer);
  /// Durably records how far a peer's feed has been applied.
  [[nodiscard]] Task<void> save_progress(const FeedProgress& progress);
  /// Durably pauses or resumes replication with all peers.
  [[nodiscard]] Task<void> set_paused(bool is_paused);

  // External changes.

  /// See ReplicatedStore::import_change.
  [[nodiscard]] Task<ExternalChange> import_change(const Context& context, const std::string& key,
                                                   const ChangeHint& hint);
  /// Compares the store with its catalog, and imports or repairs external writes and deletes.
  /// Cost: one LIST per page, and a HEAD of each object that differs.
  [[nodiscard]] Task<ScanReport> scan(const Context& context, ComparedBy by = ComparedBy::scan,
                                      const ScanWatch* watch = nullptr);
  /// Reconciles about a thousand keys under `prefix` after `after`, as reading each key would.
  /// Returns the last key examined, or an empty string at the end.
  [[nodiscard]] Task<std::string> reconcile_some(const Context& context, const std::string& prefix,
                                                 const std::string& after);
  /// Reconciles one key, ignoring `Detection::settle`.
  [[nodiscard]] Task<void> reconcile(const Context& context, const std::string& key);
  /// Records that this replica is no longer the primary. If external writes are expected, they are
  /// still imported until the next scan completes.
  void note_demotion() { is_former_primary_ = options_.detection.others_write; }
  /// Returns true if a full scan is due: after a demotion, after a promotion with unmanaged objects
  /// (Finding::stray), or to recount those objects.
  [[nodiscard]] bool needs_scan() const {
    if (!is_target()) return has_unmanaged_;
    return is_former_primary_ || (has_unmanaged_ && unmanaged_count_is_stale_ && self().may_vote);
  }
  /// Returns true if the last comparison's count of unmanaged objects is current. In a store that
  /// was filled before it joined the group, every object is unmanaged until the feed delivers its
  /// key.
  [[nodiscard]] bool knows_unmanaged() const {
    return self().may_vote && !unmanaged_count_is_stale_;
  }

  // Operator actions.

  /// See Catalog::gaps.
  [[nodiscard]] Task<std::vector<catalog::Row>> gaps(catalog::Gap gap, const std::string& after,
                                                     std::size_t most) const {
    return catalog_->gaps(gap, after, most);
  }
  /// Copies the missing object of a key that has `gap` into the store. Additional errors: not_found
  /// if the key has no such gap; unsupported if the store rejects the object again.
  [[nodiscard]] Task<void> fill_gap(const Context& context, const std::string& key,
                                    catalog::Gap gap);
  /// Turns an object's absence from the store into a delete for the whole group.
  /// Additional errors: precondition_failed if the object exists or the store may have lost it.
  [[nodiscard]] Task<void> accept_removal(const Context& context, const std::string& key);
  /// Repairs a damaged or unmanaged object: archives it, and restores the state that the catalog
  /// expects, copying from `source` if possible.
  [[nodiscard]] Task<void> repair_object(const Context& context, const std::string& key,
                                         Peer& source);

  // Maintenance.

  /// Returns the component that checks that the store matches the catalog.
  [[nodiscard]] StoreTrust& verifier() { return verifier_; }
  /// Collects the tombstones that all peers have read, and resolves in-doubt writes where possible.
  /// Call every few seconds.
  [[nodiscard]] Task<void> run_maintenance(const Context& context);
  /// Deletes retained versions that have expired. Does nothing at a target, which replicates the
  /// primary's deletes instead. Cost: a catalog scan of the retained versions.
  [[nodiscard]] Task<void> expire_versions(const Context& context);
  /// Forgets peers that left the group. If such a peer returns, its feed is read from the start.
  /// REQUIRES: all current peers have reported their IDs.
  [[nodiscard]] Task<void> forget_former_peers();
  /// See Catalog::next_change.
  [[nodiscard]] CancelToken next_change() { return catalog_->next_change(); }
  /// See Catalog::find_latest.
  [[nodiscard]] Task<catalog::Entry> entry_of(const std::string& key) {
    return catalog_->find_latest(key);
  }
  /// See Catalog::rows.
  [[nodiscard]] Task<std::vector<catalog::Row>> rows(const std::string& prefix,
                                                     const std::string& after) const {
    return catalog_->rows(prefix, after);
  }
  [[nodiscard]] bool is_target() const { return roles_.has_primary && roles_.primary != name(); }
  [[nodiscard]] ReplicaStatus status() const {
    return {.pending = catalog_->pending(),
            .in_doubt = doubts_.size(),
            .put_back = put_back_,
            .restored = restored_,
            .archived = fetcher_.archived(),
            .external = external_};
  }

  // The Peer interface.

  [[nodiscard]] const std::string& name() const override { return options_.name; }
  [[nodiscard]] const std::string& region() const override { return options_.region; }
  [[nodiscard]] const catalog::ReplicaState& self() const override { return catalog_->self(); }
  [[nodiscard]] std::size_t uncommitted_writes() const override {
    return unrecorded_ + unfinished_.size();
  }
  [[nodiscard]] const std::string& trouble() const override { return trouble_; }
  [[nodiscard]] asio::awaitable<void> changed() override { return catalog_->changed(); }
  void wake() override { catalog_->wake(); }
  [[nodiscard]] Task<catalog::Page> read_feed(const Context& context, catalog::FeedPosition after,
                                              std::size_t most) override;
  [[nodiscard]] Task<catalog::FeedEntry> read_key(const Context& context,
                                                  const std::string& key) override;
  [[nodiscard]] Task<Vote> state_of(const Context& context, const std::string& key) override;
  [[nodiscard]] Task<void> note_read(const Context& context, catalog::ReplicaId reader,
                                     catalog::FeedPosition position) override;
  [[nodiscard]] Store& store() override { return *store_; }
  void note_failure() override { verifier_.note_failure(); }
  void recheck(const std::string& key) override;

 private:
  struct Change;
  using ReplicaIds = std::vector<catalog::ReplicaId>;

  Replica(World& world, const Shared& shared, std::unique_ptr<Store> store, ReplicaOptions options,
          std::unique_ptr<catalog::Catalog> catalog);
  [[nodiscard]] Parts parts() { return {*store_, *catalog_, options_, peers_}; }

  // replica.cc
  [[nodiscard]] std::uint32_t epoch_of_writes() const;
  [[nodiscard]] Task<void> prepare_write(const Context& context, const std::string& key,
                                         const std::optional<Expected>& expected);
  [[nodiscard]] Task<catalog::Intent> remove_locked(const Context& context, const std::string& key,
                                                    const catalog::Clock& replaced);
  [[nodiscard]] asio::awaitable<void> catch_up(const Context& context, const std::string& key);
  [[nodiscard]] Task<bool> has_several(const std::string& key);
  [[nodiscard]] Task<Head> head_now(const Context& context, const std::string& key);
  [[nodiscard]] Task<void> archive_current(const Context& context, const std::string& key);
  [[nodiscard]] Task<catalog::Intent> begin(const Context& context, const std::string& key,
                                            std::optional<HybridTime> time,
                                            const catalog::Clock& replaced = {},
                                            const std::optional<catalog::Clock>& joined = {},
                                            const catalog::StoredObject* expected_object = nullptr);
  [[nodiscard]] Task<bool> has_later(const Context& context, const std::string& key,
                                     HybridTime time);
  [[nodiscard]] Stamp stamp_of_own(const catalog::Intent& intent, HybridTime time) const;
  void end(const std::string& key, const Result<catalog::StoredObject>& sent);
  void end_removal(const std::string& key, const Result<void>& removed,
                   const catalog::StoredObject& gap = {});
  [[nodiscard]] asio::awaitable<void> recheck_key(std::string key);
  void doubt(const std::string& key);
  [[nodiscard]] Task<void> until_resolved(const Context& context, const std::string& key);
  [[nodiscard]] Task<bool> resolve_doubt(const Context& context, const std::string& key);

  // scan.cc
  struct Scan;
  [[nodiscard]] Task<Comparison> compare_all(const Context& context);
  [[nodiscard]] Task<void> compare_all(const Context& context, Scan& scan);
  [[nodiscard]] Task<void> compare_below(const Context& context, const std::string& prefix,
                                         Scan& scan);
  [[nodiscard]] Task<void> compare_some(const Context& context, Differences& differences,
                                        Scan& scan);
  [[nodiscard]] asio::awaitable<void> compare(const Context& context,
                                              std::vector<std::string>& keys, Scan& scan);
  [[nodiscard]] Task<ExternalChange> compare_key(const Context& context, const std::string& key,
                                                 Scan& scan);

  // Options for reconciling a key whose object does not match the catalog.
  struct ReconcileOptions {
    bool wait_until_stable = false;  ///< postpone importing an object that may still be changing
    /// import an unmanaged object, because it is in the way of a write
    bool imports_unmanaged = false;
    /// How to treat a missing object: as a delete (`counts`), by reporting `kept` and changing
    /// nothing (`is_left`), or by holding the delete for review (`is_held`).
    enum class Absence : std::uint8_t { counts, is_left, is_held } absence = Absence::counts;
  };
  [[nodiscard]] bool imports() const { return !is_target() || is_former_primary_; }
  [[nodiscard]] Task<std::optional<Version>> matches_catalog(const std::string& key,
                                                             const ObjectInfo* there);
  [[nodiscard]] Task<void> reconcile_for_read(const Context& context, const std::string& key,
                                              const ObjectInfo* there);
  [[nodiscard]] Task<KeyRecord> key_record(const std::string& key) const;
  [[nodiscard]] Task<void> reconcile_locked(const Context& context, const std::string& key);
  [[nodiscard]] Task<ExternalChange> reconcile_locked(const Context& context,
                                                      const std::string& key,
                                                      ReconcileOptions stance);
  [[nodiscard]] Task<ExternalChange> reconcile_absence(const Context& context,
                                                       const std::string& key,
                                                       const KeyRecord& record,
                                                       ReconcileOptions stance);
  [[nodiscard]] Task<ExternalChange> reconcile_object(const Context& context,
                                                      const ObjectInfo& there,
                                                      const KeyRecord& record,
                                                      ReconcileOptions stance);
  [[nodiscard]] Task<void> record_external(const std::string& key, std::optional<HybridTime> time,
                                           catalog::StoredObject stored);
  [[nodiscard]] Task<void> record_removal(const std::string& key);
  [[nodiscard]] Task<void> drop_if_nowhere(const Context& context, const std::string& key);
  [[nodiscard]] Task<void> record_stored(const std::string& key, catalog::StoredObject stored);
  [[nodiscard]] Task<void> import_version(const Context& context, const Stamp& stamp,
                                          const ObjectInfo& there);
  [[nodiscard]] Task<void> import_external(const ObjectInfo& there, HybridTime time);
  [[nodiscard]] HybridTime time_of_external(const ObjectInfo& there) const;
  [[nodiscard]] Task<void> restore_expected(const Context& context, const std::string& key,
                                            const std::optional<catalog::Version>& expected,
                                            const ObjectInfo* there, const Fetcher::Source& source);
  [[nodiscard]] Task<void> replace_lost(const Context& context, const std::string& key,
                                        const catalog::Version& lost, const ObjectInfo* there);
  /// An older or concurrent version that replaces a lost version.
  struct Survivor {
    catalog::Version version;
    catalog::Dot lost;
  };
  [[nodiscard]] Task<void> restore_survivor(const Context& context, const std::string& key,
                                            const Survivor& survivor, const ObjectInfo* there);
  [[nodiscard]] Task<catalog::Clock> merge_stored_versions(const Context& context,
                                                           const std::string& key,
                                                           transfer::BegunBody& body,
                                                           Metadata& metadata);

  // offers.cc, refusals.cc
  [[nodiscard]] Change compare(const catalog::Entry& old, const catalog::Clock& clock,
                               const catalog::Record& offer, const ReplicaIds& peers) const;
  [[nodiscard]] ReplicaIds peer_ids() const;
  [[nodiscard]] Task<Applied> apply_locked(const Context& context, Peer& peer,
                                           const catalog::FeedEntry& offer);
  [[nodiscard]] Task<Change> begin_apply(const catalog::FeedEntry& offer,
                                         const std::optional<catalog::Version>& judged);
  [[nodiscard]] Task<catalog::StoredObject> carry_out(const Context& context, Peer& peer,
                                                      const catalog::FeedEntry& offer,
                                                      const Change& change);
  [[nodiscard]] Task<bool> is_equal(const Context& context, const Change& change,
                                    const Fetcher::Source& source);
  [[nodiscard]] Task<void> take_equal(const catalog::FeedEntry& offer);
  [[nodiscard]] Task<void> begin_copy(const std::string& key, const catalog::Record& offer,
                                      const std::optional<catalog::Version>& shows);
  [[nodiscard]] Task<catalog::StoredObject> deliver(const Context& context, const std::string& key,
                                                    const std::optional<catalog::Version>& version,
                                                    const transfer::Precondition& replaced,
                                                    const Fetcher::Source& source);
  [[nodiscard]] Task<catalog::StoredObject> take_refusal(const Context& context,
                                                         const Fetcher::CopyRequest& wanted,
                                                         const Fetcher::Source& source,
                                                         Error refusal);
  [[nodiscard]] Task<bool> make_room(const Context& context, const std::string& key);
  [[nodiscard]] Task<void> set_aside(const Context& context, const std::string& key);
  [[nodiscard]] Task<void> check_refusal(const std::string& key) const;

  // older_versions.cc
  //
  // The version of a key that the store currently holds.
  struct CurrentVersion {
    catalog::Version version;
    catalog::StoredObject stored;
  };
  [[nodiscard]] bool keeps_versions_of(const std::string& key) const;
  [[nodiscard]] bool has_expired(HybridTime replaced) const;
  [[nodiscard]] Task<void> keep_current(const Context& context, const std::string& key,
                                        HybridTime time);
  [[nodiscard]] Task<void> keep_replaced(const Context& context, Peer& peer,
                                         const catalog::FeedEntry& offer,
                                         const CurrentVersion& shown);
  [[nodiscard]] Task<void> keep_version(const Context& context, const std::string& key,
                                        const CurrentVersion& shown, HybridTime replaced);
  [[nodiscard]] Task<catalog::StoredObject> copy_from_current(const Context& context,
                                                              const Fetcher::CopyRequest& kept);

  World& world_;
  std::unique_ptr<Store> store_;
  transfer::StagedUploads staged_{*store_};
  ReplicaOptions options_;
  std::unique_ptr<catalog::Catalog> catalog_;
  std::vector<Peer*> peers_;
  HybridClock& clock_;
  const Roles& roles_;
  StoreTrust verifier_;
  Fetcher fetcher_;
  Merging merging_;
  KeyLocks locks_;
  ExternalChanges external_;
  bool is_former_primary_ = false;         ///< see `note_demotion`
  bool has_unmanaged_ = false;             ///< the store has unmanaged objects; see Finding::stray
  bool unmanaged_count_is_stale_ = false;  ///< some were imported since the last comparison began
  std::uint64_t unmanaged_imported_ = 0;
  std::uint64_t unmanaged_count_ = 0;  ///< number of times an unmanaged object was encountered
  std::uint64_t restored_ = 0;         ///< objects repaired because they were missing or unexpected
  std::uint64_t put_back_ = 0;         ///< the subset of `restored_` that was missing
  /// The keys with an in-doubt write, and the time until which the store may still apply each
  /// write.
  std::map<std::string, MonoTime> doubts_;
  /// When each key's in-doubt write was abandoned. For a while afterwards, an object with an old
  /// stamp may be that write arriving late, and is not treated as an external change.
  std::map<std::string, MonoTime> given_up_;
  std::set<std::string> rechecked_;   ///< keys with a `recheck` in progress
  std::size_t unrecorded_ = 0;        ///< finished writes whose result is being committed
  std::set<std::string> unfinished_;  ///< keys whose write result could not be committed
  const std::string trouble_ = {};    ///< always empty: a local replica is reachable
  CancelSource stopped_;
  TaskGroup tasks_;
};

}  // namespace godwit::replica
