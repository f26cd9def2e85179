#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "catalog/catalog.h"
#include "godwit/replicated_store.h"
#include "replica/classify.h"
#include "replica/fetcher.h"
#include "replica/identity.h"
#include "replica/newcomer.h"
#include "replica/peer.h"
#include "replica/stamp.h"
#include "store/objects.h"
#include "transfer/incoming.h"
#include "version/hybrid_clock.h"
#include "version/merge.h"
#include "world/key_locks.h"

namespace godwit::replica {

struct ReplicaOptions {
  std::string group;
  std::string name;             ///< of the store in the group
  std::string region;           ///< named in the versions that are written here
  std::string directory;        ///< of the catalog
  std::string state_directory;  ///< where copies of large objects note what has arrived
  /// A larger object is copied in parts of this size, which a later try goes on from.
  Bytes part_size = 16 * kMiB;
  ConflictPolicy policy = ConflictPolicy::last_write_wins;
  Joiner joiner = {};  ///< of ConflictPolicy::merge
  /// For so long what was sent to the store, and not answered, may still land there.
  Duration late_write_window = std::chrono::minutes(1);
  Duration probe_timeout = std::chrono::seconds(5);  ///< of a look at the store's marker
  Duration max_clock_drift = std::chrono::minutes(1);
};

/// Whether a catalog is out of date, so that it needs another id.
enum class Outdated : std::uint8_t {
  yes,   ///< it votes only once it has read what the others know
  maybe  ///< nobody could tell
};

/// Whether a write counts that was sent to the store, and whose end is not recorded yet.
enum class Pending : std::uint8_t { left_out, included };

/// What a write is told.
struct Written {
  Stamp stamp;
  std::string etag;  ///< "" of a removal
  /// The key had a version of the write's time or later, which stays: nothing was written.
  bool is_superseded = false;
};

/// An object that is read.
struct Got {
  GetResult object;
  Version version;
};

/// What an offer has changed.
struct Applied {
  bool is_shown = false;  ///< the store shows something else since
  Bytes bytes = 0;        ///< that were copied
  bool has_lost = false;  ///< a write of this store has lost a conflict
  std::string refusal;    ///< why the store cannot hold the object, and shows none; else ""
};

/// An object that is to be put.
struct PutRequest {
  transfer::BegunBody& body;
  Metadata metadata;
  std::optional<Expected> expected;   ///< what must be there for it to take effect
  std::optional<WallTime> time = {};  ///< when it was made; absent: now
  catalog::Clock replaced = {};       ///< also what this replica has not seen
  bool is_joined = false;             ///< with what is there: see WriteOptions::merge
};

/// How far a replica has applied the feed of a peer.
struct FeedProgress {
  catalog::ReplicaId reader = 0;  ///< its id when it read that: under a new one it does not count
  catalog::ReplicaId feed = 0;
  catalog::FeedPosition position = 0;
  const catalog::Clock* clock = nullptr;  ///< the peer's, if the feed ended there
};

/// A store and its catalog: it takes writes, answers reads, and brings the store what peers offer.
///
/// Four rules keep it right over a store that knows nothing of versions and loses answers
/// (tests/model/replica.py):
/// 1. What is sent to the store is durable in the catalog before.
/// 2. A key in doubt takes no other write until it is known what became of the last one.
/// 3. Each answer of the store is checked against the catalog; what differs is put right first.
/// 4. A write that was sent twice counts as two.
///
/// Failure of all calls: the store's and the catalog's; unavailable for a key in doubt.
/// Concurrency: engine executor; any number of calls at once.
class Replica final : public Peer {
 public:
  /// Asks nothing of the store yet: it is out of reach until `verify_store` has succeeded once.
  /// `engine` and `markers` outlive this.
  [[nodiscard]] static Task<std::unique_ptr<Replica>> open(World& world, kv::Engine& engine,
                                                           LastMarkers& markers,
                                                           std::unique_ptr<Store> store,
                                                           ReplicaOptions options);
  Replica(Replica&&) = delete;
  ~Replica() override;

  /// Whether the store knows more of the catalog than the catalog itself: then `data_dir` is an old
  /// copy, and with it the catalogs of all other stores. Failure: Identity's.
  [[nodiscard]] Task<bool> is_outdated(const Context& context);
  /// For a catalog that is out of date: it gets another id, so that no write number is used twice.
  [[nodiscard]] Task<void> renew(Outdated outdated);
  /// From then until the store has been compared, and marked.
  [[nodiscard]] bool is_renewed() const { return renewed_.has_value(); }
  /// Makes sure, now and then, that the store is the one that was written to last. Where it is not
  /// (emptied, set back, a copy), or the catalog is new or out of date, the two are compared as a
  /// whole, which may take long. Failure: Identity's; what a comparison meets.
  [[nodiscard]] Task<void> verify_store(const Context& context);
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
  [[nodiscard]] Task<catalog::Page> read_settled_key(const Context& context,
                                                     const std::string& key);

  /// Takes in what a peer knows of keys, where the store stays as it is. Yields the others, which
  /// are for `apply`. `record.context`: all that the peer knows of the key.
  [[nodiscard]] Task<std::vector<catalog::Offer>> apply_metadata_only(
      const Context& context, std::vector<catalog::Offer> offers);
  /// Makes the store, and then the catalog, show what `peer` knows of a key. A version that loses
  /// is kept in the conflict archive first.
  [[nodiscard]] Task<Applied> apply(const Context& context, Peer& peer,
                                    const catalog::Offer& offer);
  /// Copies a version of a key to the conflict archive, from whoever has it. Nobody may: then it is
  /// not there after this.
  [[nodiscard]] Task<void> archive(const Context& context, const std::string& key,
                                   const catalog::Version& loser);
  /// Copies what the store shows of a key to the conflict archive, before it is replaced.
  [[nodiscard]] Task<void> archive_shown(const Context& context, const std::string& key);
  /// Compares the store with its catalog: what others have written or removed there is taken in, or
  /// put right. Cost: a LIST per page, and a HEAD of each object that differs. Objects that the
  /// store refuses are in `failed`.
  [[nodiscard]] Task<ScanReport> scan(const Context& context);
  /// Has the store take an object that it could not hold. One that it cannot hold now either is no
  /// failure.
  [[nodiscard]] Task<void> retry_refused(const Context& context, const std::string& key);
  /// Finds out what became of writes that were not answered, as far as that is known yet.
  [[nodiscard]] Task<void> settle(const Context& context);

  /// Durable when it returns.
  [[nodiscard]] Task<void> save_progress(const FeedProgress& progress);
  /// A paused replica exchanges nothing with its peers. Durable when it returns.
  [[nodiscard]] Task<void> set_paused(bool is_paused);
  /// Forgets peers that have left the group: if one returns, its feed is read from the start.
  [[nodiscard]] Task<void> forget_all_but(const std::set<catalog::ReplicaId>& members);
  /// Drops the rows of removed keys that all peers have read. All must have told their ids.
  [[nodiscard]] Task<void> collect_removals();

  /// Who else may have the body of a version. They live as long as this.
  void set_peers(std::vector<Peer*> peers) { fetcher_.set_peers(std::move(peers)); }
  /// To be read: only the replica changes it.
  [[nodiscard]] const catalog::Catalog& catalog() const { return *catalog_; }
  [[nodiscard]] HybridClock& clock() { return clock_; }
  [[nodiscard]] const ReplicaOptions& options() const { return options_; }
  [[nodiscard]] Owner owner_of(const std::string& key) const { return {options_.group, key}; }
  /// Objects that others had removed from the store, and that it has got again since the start.
  [[nodiscard]] std::uint64_t put_back() const { return put_back_; }
  /// Writes of which nobody knows yet what became of them.
  [[nodiscard]] std::size_t in_doubt() const { return doubts_.size(); }

  /// Why it does not vote yet; "": it does. See newcomer.h.
  [[nodiscard]] std::string missing_for_vote();
  /// Keeps that it does, once nothing is missing. Failure also: unavailable, and what is missing.
  [[nodiscard]] Task<void> begin_to_vote();
  /// Until it has read the feeds of all others again.
  [[nodiscard]] Task<void> stop_voting();

  // As others see it.

  [[nodiscard]] const std::string& name() const override { return options_.name; }
  [[nodiscard]] const std::string& region() const override { return options_.region; }
  [[nodiscard]] const catalog::ReplicaState& self() const override { return catalog_->self(); }
  [[nodiscard]] std::size_t unrecorded() const override { return unrecorded_ + unfinished_.size(); }
  [[nodiscard]] const std::string& trouble() const override { return trouble_; }
  [[nodiscard]] asio::awaitable<void> changed() override { return catalog_->changed(); }
  void wake() override { catalog_->wake(); }
  [[nodiscard]] Task<catalog::Page> read_feed(const Context& context, catalog::FeedPosition after,
                                              std::size_t most) override;
  [[nodiscard]] Task<catalog::Page> read_key(const Context& context,
                                             const std::string& key) override;
  [[nodiscard]] Task<Vote> state_of(const Context& context, const std::string& key) override;
  [[nodiscard]] Task<void> note_read(const Context& context, catalog::ReplicaId reader,
                                     catalog::FeedPosition place) override;
  [[nodiscard]] Store& store() override { return *store_; }
  void suspect() override { is_suspect_ = true; }
  void recheck(const std::string& key) override;

  /// A call has failed since the last health check.
  [[nodiscard]] bool is_suspect() const { return is_suspect_; }
  /// Why the store may lack what its catalog knows; "": it was found to have all of it.
  [[nodiscard]] const std::string& incomplete() const { return incomplete_; }

  /// First of all for each replica of a group: ends what is in the background, where they use one
  /// another.
  [[nodiscard]] asio::awaitable<void> stop();
  /// No call may be under way, none may follow. The store is closed too.
  [[nodiscard]] Task<void> close();

 private:
  struct Change;
  using ReplicaIds = std::vector<catalog::ReplicaId>;

  Replica(World& world, LastMarkers& markers, std::unique_ptr<Store> store, ReplicaOptions options,
          std::unique_ptr<catalog::Catalog> catalog);
  [[nodiscard]] bool is_outdated(Continuity continuity) const;
  [[nodiscard]] Task<void> until_known(const Context& context);
  [[nodiscard]] Task<void> until_voting(const Context& context);
  /// A comparison of the store with its catalog.
  struct Comparison {
    ScanReport report;
    std::string lacks;  ///< why an object could not be brought back; "": none is missing
  };
  [[nodiscard]] Task<bool> compare_copy(const Context& context, Continuity continuity);
  [[nodiscard]] Task<Comparison> compare_all(const Context& context);
  [[nodiscard]] asio::awaitable<void> compare(const Context& context,
                                              std::vector<std::string>& keys,
                                              Comparison& comparison);
  [[nodiscard]] asio::awaitable<void> catch_up(const Context& context, const std::string& key);
  [[nodiscard]] Task<bool> has_several(const std::string& key);
  [[nodiscard]] Task<Head> head_now(const Context& context, const std::string& key);
  [[nodiscard]] Task<catalog::Intent> begin(const Context& context, const std::string& key,
                                            std::optional<HybridTime> time,
                                            const catalog::Clock& replaced = {},
                                            const std::optional<catalog::Clock>& joined = {});
  [[nodiscard]] Task<bool> has_later(const Context& context, const std::string& key,
                                     HybridTime time);
  [[nodiscard]] Stamp stamp_of_own(const catalog::Intent& intent, HybridTime time) const;
  void end(const std::string& key, const Result<catalog::StoredObject>& sent);
  [[nodiscard]] asio::awaitable<void> look_again(std::string key);
  void doubt(const std::string& key);
  [[nodiscard]] Task<void> until_settled(const Context& context, const std::string& key);
  [[nodiscard]] Task<bool> is_settled(const Context& context, const std::string& key);

  [[nodiscard]] Task<std::optional<Version>> matches_catalog(const std::string& key,
                                                             const ObjectInfo* there);
  [[nodiscard]] Task<void> reconcile(const Context& context, const std::string& key);
  [[nodiscard]] Task<void> reconcile_locked(const Context& context, const std::string& key);
  [[nodiscard]] Task<void> reconcile_object(const Context& context, const ObjectInfo& there,
                                            const KeyRecord& record);
  [[nodiscard]] Task<void> record_etag(const std::string& key, const ObjectInfo& there);
  [[nodiscard]] Task<void> adopt_version(const Context& context, const Stamp& stamp,
                                         const ObjectInfo& there);
  [[nodiscard]] Task<void> import_external(const std::string& key, const ObjectInfo& there);
  [[nodiscard]] Task<void> restore_expected(const Context& context, const std::string& key,
                                            const std::optional<catalog::Version>& expected,
                                            const ObjectInfo* there);
  [[nodiscard]] Task<void> replace_lost(const Context& context, const std::string& key,
                                        const catalog::Version& lost, const ObjectInfo* there);
  [[nodiscard]] Task<void> take_replacement(const Context& context, const std::string& key,
                                            const catalog::Record& known, const ObjectInfo* there);
  /// A version that takes the place of a lost one.
  struct Survivor {
    catalog::Version version;
    catalog::Dot lost;
  };
  [[nodiscard]] Task<void> restore_survivor(const Context& context, const std::string& key,
                                            const Survivor& survivor, const ObjectInfo* there);
  [[nodiscard]] Task<catalog::Clock> join_with_all(const Context& context, const std::string& key,
                                                   transfer::BegunBody& body, Metadata& metadata);
  [[nodiscard]] Task<void> check_expected(const Context& context, const std::string& key,
                                          const std::optional<Expected>& expected);

  [[nodiscard]] Change compare(const catalog::Entry& old, const catalog::Clock& clock,
                               const catalog::Record& offer, const ReplicaIds& peers) const;
  [[nodiscard]] ReplicaIds peer_ids() const;
  [[nodiscard]] Task<Applied> apply_locked(const Context& context, Peer& peer,
                                           const catalog::Offer& offer);
  [[nodiscard]] Task<Change> begin_apply(const catalog::Offer& offer,
                                         const std::optional<catalog::Version>& judged);
  [[nodiscard]] Task<bool> is_equal(const Context& context, const Change& change,
                                    const Fetcher::Source& source);
  [[nodiscard]] Task<void> take_equal(const catalog::Offer& offer);
  [[nodiscard]] Task<catalog::StoredObject> deliver(const Context& context, const std::string& key,
                                                    const std::optional<catalog::Version>& version,
                                                    const transfer::Precondition& replaced,
                                                    const Fetcher::Source& source);
  [[nodiscard]] Task<void> show(const Context& context, const std::string& key,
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

  World& world_;
  std::unique_ptr<Store> store_;
  ReplicaOptions options_;
  std::unique_ptr<catalog::Catalog> catalog_;
  Identity identity_;
  bool is_known_ = false;             ///< the catalog knows what the store has, or had
  std::optional<Error> refusal_;      ///< why the store is not this one's to serve
  catalog::FeedPosition marked_ = 0;  ///< the newest in the feed when the store was marked last
  std::uint64_t imported_ = 0;        ///< objects that others have written
  std::uint64_t restored_ = 0;        ///< objects that the store had lost, or should not have had
  std::uint64_t put_back_ = 0;        ///< of those, the ones that others had removed
  /// When the catalog got another id, until the store is marked.
  std::optional<MonoTime> renewed_;
  std::optional<StoreCopy> copy_;  ///< the store is not the one that it was: see StoreCopy
  std::string incomplete_;
  HybridClock clock_;
  KeyLocks locks_;
  Fetcher fetcher_;
  Newcomer newcomer_;
  std::map<std::string, MonoTime> doubts_;  ///< until then the last write may land
  std::set<std::string> rechecked_;         ///< keys that are looked at now
  std::size_t unrecorded_ = 0;              ///< writes whose end is being recorded
  std::set<std::string> unfinished_;        ///< keys of those whose end could not be recorded
  bool is_suspect_ = false;
  const std::string trouble_ = {};  ///< it is in this process
  CancelSource stopped_;
  TaskGroup tasks_;
};

}  // namespace godwit::replica
