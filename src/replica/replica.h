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

/// A store and its catalog: it takes writes, answers reads, and brings the store what peers offer.
///
/// Four rules keep it right over a store that knows nothing of versions and loses answers
/// (tests/model/replica.py):
/// 1. The catalog records a write durably before the store gets it.
/// 2. A key in doubt takes no other write until it is known what became of the last one.
/// 3. Each answer of the store is checked against the catalog; what differs is put right first.
/// 4. A write that was sent twice may land twice: no layer below repeats one in silence.
///
/// Failure of all calls: the store's and the catalog's; unavailable for a key in doubt.
/// Concurrency: engine executor; any number of calls at once.
class Replica final : public Peer {
 public:
  /// Asks nothing of the store yet: it is out of reach until Verifier::verify has succeeded once.
  [[nodiscard]] static Task<std::unique_ptr<Replica>> open(World& world, const Shared& shared,
                                                           std::unique_ptr<Store> store,
                                                           ReplicaOptions options);
  Replica(Replica&&) = delete;
  ~Replica() override;
  /// Names all other replicas of the group, which live as long as this.
  void set_peers(std::vector<Peer*> peers) { peers_ = std::move(peers); }
  /// First of all for each replica of a group: ends what is in the background, where they use one
  /// another.
  [[nodiscard]] asio::awaitable<void> stop();
  /// No call may be under way, none may follow. The store is closed too.
  [[nodiscard]] Task<void> close();

  // Calls of clients.

  /// Durable when it returns. Failure also: as `transfer::put_body`; precondition_failed. The body
  /// can be put elsewhere then, if it is whole.
  [[nodiscard]] Task<Written> put(const Context& context, const std::string& key,
                                  const PutRequest& request);
  /// An absent key is a success. `replaced`: what is removed beside all that is known here.
  [[nodiscard]] Task<Written> remove(const Context& context, const std::string& key,
                                     const std::optional<Expected>& expected,
                                     const catalog::Clock& replaced = {});
  /// The version that the policy chooses of all that is known here. Failure: not_found.
  [[nodiscard]] Task<Got> get(const Context& context, const std::string& key,
                              const GetOptions& options);
  [[nodiscard]] Task<Head> head(const Context& context, const std::string& key);
  /// The record of a key, with all that the clock knows as its context. Asks the catalog alone.
  [[nodiscard]] Task<catalog::Record> record_of(const std::string& key, Pending pending) const;
  /// As `read_key`, once it is known what became of the key's last write here.
  [[nodiscard]] Task<catalog::Offer> read_resolved_key(const Context& context,
                                                       const std::string& key);

  /// Where S3 clients put the parts of a body that `put` then completes. Lives as long as this.
  [[nodiscard]] Multipart& uploads() { return staged_.or_native(); }

  // What peers offer.

  /// Takes in what a peer knows of keys, where the store stays as it is. Yields the others, which
  /// are for `apply`. `record.context`: all that the peer knows of the key.
  [[nodiscard]] Task<std::vector<catalog::Offer>> apply_metadata_only(
      const Context& context, std::vector<catalog::Offer> offers);
  /// Makes the store, and then the catalog, show what `peer` knows of a key. A version that loses
  /// is kept in the conflict archive first.
  [[nodiscard]] Task<Applied> apply(const Context& context, Peer& peer,
                                    const catalog::Offer& offer);
  /// Durable when it returns.
  [[nodiscard]] Task<void> save_progress(const FeedProgress& progress);
  /// A paused replica exchanges nothing with its peers. Durable when it returns.
  [[nodiscard]] Task<void> set_paused(bool is_paused);

  // What others do in the store.

  /// See ReplicatedStore::import_change.
  [[nodiscard]] Task<ExternalChange> import_change(const Context& context, const std::string& key,
                                                   const ChangeHint& hint);
  /// Compares the store with its catalog: what others have written or removed there is imported, or
  /// put right. Cost: a LIST per page, and a HEAD of each object that differs.
  [[nodiscard]] Task<ScanReport> scan(const Context& context, ComparedBy by = ComparedBy::scan,
                                      const ScanWatch* watch = nullptr);
  /// The same of a thousand keys that begin with `prefix`, behind `after`, as reading each of them
  /// would. Yields the last of them; "": there are no more.
  [[nodiscard]] Task<std::string> reconcile_some(const Context& context, const std::string& prefix,
                                                 const std::string& after);
  /// The same of one key, however young its object is.
  [[nodiscard]] Task<void> reconcile(const Context& context, const std::string& key);
  /// It was the primary: what others have written there counts, until it has been scanned.
  void note_demotion() { is_former_primary_ = options_.detection.others_write; }
  /// After that; as the primary, where it had strays while it was a target (Finding::stray); and to
  /// count those anew.
  [[nodiscard]] bool needs_scan() const {
    if (!is_target()) return has_strays_;
    return is_former_primary_ || (has_strays_ && has_fewer_strays_ && self().may_vote);
  }
  /// Whether the last comparison tells how many there are. In a store that was filled before it
  /// joined the group, all objects are strays until the feed has named them.
  [[nodiscard]] bool knows_strays() const { return self().may_vote && !has_fewer_strays_; }

  // What a person asks for.

  /// The keys of one kind of gap, behind `after`: see Catalog::gaps.
  [[nodiscard]] Task<std::vector<catalog::Row>> gaps(catalog::Gap gap, const std::string& after,
                                                     std::size_t most) const {
    return catalog_->gaps(gap, after, most);
  }
  /// Has the store take the object of such a key. Failure also: not_found where it has no such gap;
  /// unsupported where it refuses again.
  [[nodiscard]] Task<void> fill_gap(const Context& context, const std::string& key,
                                    catalog::Gap gap);
  /// What the store lacks is removed from the group. Failure also: precondition_failed where it
  /// has the object, or may have lost it.
  [[nodiscard]] Task<void> accept_removal(const Context& context, const std::string& key);
  /// The object that the store shows is damaged, or no part of the group: it goes to the conflict
  /// archive, and the store gets what it should have, from `source` if that has it.
  [[nodiscard]] Task<void> replace_shown(const Context& context, const std::string& key,
                                         Peer& source);

  // Upkeep.

  /// Whether the store and the catalog belong together.
  [[nodiscard]] Verifier& verifier() { return verifier_; }
  /// Every few seconds: drops the rows of removed keys that all peers have read, and finds out what
  /// became of writes that were not answered, as far as that is known yet.
  [[nodiscard]] Task<void> tidy(const Context& context);
  /// Removes the older versions that were kept long enough; a target leaves that to its primary.
  /// Cost: reads their rows of the catalog.
  [[nodiscard]] Task<void> expire_versions(const Context& context);
  /// Forgets who has left the group: if one returns, its feed is read from the start. All peers
  /// must have told their ids.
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

  // As its peers see it.

  [[nodiscard]] const std::string& name() const override { return options_.name; }
  [[nodiscard]] const std::string& region() const override { return options_.region; }
  [[nodiscard]] const catalog::ReplicaState& self() const override { return catalog_->self(); }
  [[nodiscard]] std::size_t unrecorded() const override { return unrecorded_ + unfinished_.size(); }
  [[nodiscard]] const std::string& trouble() const override { return trouble_; }
  [[nodiscard]] asio::awaitable<void> changed() override { return catalog_->changed(); }
  void wake() override { catalog_->wake(); }
  [[nodiscard]] Task<catalog::Page> read_feed(const Context& context, catalog::FeedPosition after,
                                              std::size_t most) override;
  [[nodiscard]] Task<catalog::Offer> read_key(const Context& context,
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
  [[nodiscard]] Task<void> archive_shown(const Context& context, const std::string& key);
  [[nodiscard]] Task<catalog::Intent> begin(const Context& context, const std::string& key,
                                            std::optional<HybridTime> time,
                                            const catalog::Clock& replaced = {},
                                            const std::optional<catalog::Clock>& joined = {},
                                            const catalog::StoredObject* foreseen = nullptr);
  [[nodiscard]] Task<bool> has_later(const Context& context, const std::string& key,
                                     HybridTime time);
  [[nodiscard]] Stamp stamp_of_own(const catalog::Intent& intent, HybridTime time) const;
  void end(const std::string& key, const Result<catalog::StoredObject>& sent);
  void end_removal(const std::string& key, const Result<void>& removed,
                   const catalog::StoredObject& gap = {});
  [[nodiscard]] asio::awaitable<void> look_again(std::string key);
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

  // reconcile.cc
  /// How to take what a store shows in place of what is expected.
  struct Stance {
    bool waits_for_rest = false;  ///< for an object that others may still be writing
    bool imports_stray = false;   ///< for it is in the way of a version
    /// That there is no object: it counts; it is reported as `kept` and left; it waits for a
    /// person.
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
                                                      const std::string& key, Stance stance);
  [[nodiscard]] Task<ExternalChange> reconcile_absence(const Context& context,
                                                       const std::string& key,
                                                       const KeyRecord& record, Stance stance);
  [[nodiscard]] Task<ExternalChange> reconcile_object(const Context& context,
                                                      const ObjectInfo& there,
                                                      const KeyRecord& record, Stance stance);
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
  /// A version that takes the place of a lost one.
  struct Survivor {
    catalog::Version version;
    catalog::Dot lost;
  };
  [[nodiscard]] Task<void> restore_survivor(const Context& context, const std::string& key,
                                            const Survivor& survivor, const ObjectInfo* there);
  [[nodiscard]] Task<catalog::Clock> join_with_all(const Context& context, const std::string& key,
                                                   transfer::BegunBody& body, Metadata& metadata);

  // offers.cc, refusals.cc
  [[nodiscard]] Change compare(const catalog::Entry& old, const catalog::Clock& clock,
                               const catalog::Record& offer, const ReplicaIds& peers) const;
  [[nodiscard]] ReplicaIds peer_ids() const;
  [[nodiscard]] Task<Applied> apply_locked(const Context& context, Peer& peer,
                                           const catalog::Offer& offer);
  [[nodiscard]] Task<Change> begin_apply(const catalog::Offer& offer,
                                         const std::optional<catalog::Version>& judged);
  [[nodiscard]] Task<catalog::StoredObject> carry_out(const Context& context, Peer& peer,
                                                      const catalog::Offer& offer,
                                                      const Change& change);
  [[nodiscard]] Task<bool> is_equal(const Context& context, const Change& change,
                                    const Fetcher::Source& source);
  [[nodiscard]] Task<void> take_equal(const catalog::Offer& offer);
  [[nodiscard]] Task<void> begin_copy(const std::string& key, const catalog::Record& offer,
                                      const std::optional<catalog::Version>& shows);
  [[nodiscard]] Task<catalog::StoredObject> deliver(const Context& context, const std::string& key,
                                                    const std::optional<catalog::Version>& version,
                                                    const transfer::Precondition& replaced,
                                                    const Fetcher::Source& source);
  [[nodiscard]] Task<catalog::StoredObject> take_refusal(const Context& context,
                                                         const Fetcher::Wanted& wanted,
                                                         const Fetcher::Source& source,
                                                         Error refusal);
  [[nodiscard]] Task<bool> make_room(const Context& context, const std::string& key);
  [[nodiscard]] Task<void> set_aside(const Context& context, const std::string& key);
  [[nodiscard]] Task<void> check_refusal(const std::string& key) const;

  // older_versions.cc
  /// What the store shows of a key.
  struct Shown {
    catalog::Version version;
    catalog::StoredObject stored;
  };
  [[nodiscard]] bool keeps_versions_of(const std::string& key) const;
  [[nodiscard]] bool has_expired(HybridTime replaced) const;
  [[nodiscard]] Task<void> keep_current(const Context& context, const std::string& key,
                                        HybridTime time);
  [[nodiscard]] Task<void> keep_replaced(const Context& context, Peer& peer,
                                         const catalog::Offer& offer, const Shown& shown);
  [[nodiscard]] Task<void> keep_version(const Context& context, const std::string& key,
                                        const Shown& shown, HybridTime replaced);
  [[nodiscard]] Task<catalog::StoredObject> copy_from_current(const Context& context,
                                                              const Fetcher::Wanted& kept);

  World& world_;
  std::unique_ptr<Store> store_;
  transfer::StagedUploads staged_{*store_};
  ReplicaOptions options_;
  std::unique_ptr<catalog::Catalog> catalog_;
  std::vector<Peer*> peers_;
  HybridClock& clock_;
  const Roles& roles_;
  Verifier verifier_;
  Fetcher fetcher_;
  Merging merging_;
  KeyLocks locks_;
  ExternalChanges external_;
  bool is_former_primary_ = false;  ///< see `note_demotion`
  bool has_strays_ = false;         ///< see Finding::stray
  bool has_fewer_strays_ = false;   ///< than when the last comparison began
  std::uint64_t strays_imported_ = 0;
  std::uint64_t strays_ = 0;    ///< how often one was met
  std::uint64_t restored_ = 0;  ///< objects that the store had lost, or should not have had
  std::uint64_t put_back_ = 0;  ///< of those, the ones that others had removed
  std::map<std::string, MonoTime> doubts_;  ///< until then the last write may land
  /// When a key's write in doubt was given up. What shows an old stamp there for a while after
  /// that may be this write, and is not taken for a change by others.
  std::map<std::string, MonoTime> given_up_;
  std::set<std::string> rechecked_;   ///< keys that are looked at now
  std::size_t unrecorded_ = 0;        ///< writes whose end is being recorded
  std::set<std::string> unfinished_;  ///< keys of those whose end could not be recorded
  const std::string trouble_ = {};    ///< it is in this process
  CancelSource stopped_;
  TaskGroup tasks_;
};

}  // namespace godwit::replica
