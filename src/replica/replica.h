#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "replica/fetcher.h"
#include "replica/merging.h"
#include "replica/verifier.h"
#include "store/objects.h"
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
  [[nodiscard]] Task<catalog::Page> read_settled_key(const Context& context,
                                                     const std::string& key);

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

  // Upkeep.

  /// Whether the store and the catalog belong together.
  [[nodiscard]] Verifier& verifier() { return verifier_; }
  /// Compares the store with its catalog: what others have written or removed there is taken in, or
  /// put right. Cost: a LIST per page, and a HEAD of each object that differs. Objects that the
  /// store refuses are in `failed`.
  [[nodiscard]] Task<ScanReport> scan(const Context& context);
  /// Every few seconds: drops the rows of removed keys that all peers have read, and finds out what
  /// became of writes that were not answered, as far as that is known yet.
  [[nodiscard]] Task<void> tidy(const Context& context);
  /// Forgets who has left the group: if one returns, its feed is read from the start. All peers
  /// must have told their ids.
  [[nodiscard]] Task<void> forget_former_peers();
  /// Objects that the store cannot hold under their keys, behind `after`: at most `most`.
  [[nodiscard]] Task<std::vector<catalog::Row>> refused(const std::string& after,
                                                        std::size_t most) const;
  /// Has the store take one of them. One that it cannot hold now either is no failure.
  [[nodiscard]] Task<void> retry_refused(const Context& context, const std::string& key);
  [[nodiscard]] ReplicaStatus status() const {
    return {.pending = catalog_->pending(), .in_doubt = doubts_.size(), .put_back = put_back_};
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
  [[nodiscard]] Task<catalog::Page> read_key(const Context& context,
                                             const std::string& key) override;
  [[nodiscard]] Task<Vote> state_of(const Context& context, const std::string& key) override;
  [[nodiscard]] Task<void> note_read(const Context& context, catalog::ReplicaId reader,
                                     catalog::FeedPosition place) override;
  [[nodiscard]] Store& store() override { return *store_; }
  void suspect() override { verifier_.suspect(); }
  void recheck(const std::string& key) override;

 private:
  struct Change;
  using ReplicaIds = std::vector<catalog::ReplicaId>;

  Replica(World& world, const Shared& shared, std::unique_ptr<Store> store, ReplicaOptions options,
          std::unique_ptr<catalog::Catalog> catalog);
  [[nodiscard]] bool is_target() const { return !primary_.empty() && primary_ != options_.name; }
  [[nodiscard]] Parts parts() { return {*store_, *catalog_, options_, peers_}; }
  [[nodiscard]] Task<Comparison> compare_all(const Context& context);
  [[nodiscard]] asio::awaitable<void> compare(const Context& context,
                                              std::vector<std::string>& keys,
                                              Comparison& comparison);
  [[nodiscard]] asio::awaitable<void> catch_up(const Context& context, const std::string& key);
  [[nodiscard]] Task<bool> has_several(const std::string& key);
  [[nodiscard]] Task<Head> head_now(const Context& context, const std::string& key);
  [[nodiscard]] Task<void> archive_shown(const Context& context, const std::string& key);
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
  [[nodiscard]] Task<void> import_external(const ObjectInfo& there, HybridTime time);
  [[nodiscard]] HybridTime time_of_external(const ObjectInfo& there) const;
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
  std::vector<Peer*> peers_;
  HybridClock& clock_;
  const std::string& primary_;
  Verifier verifier_;
  Fetcher fetcher_;
  Merging merging_;
  KeyLocks locks_;
  std::uint64_t imported_ = 0;  ///< objects that others have written
  std::uint64_t restored_ = 0;  ///< objects that the store had lost, or should not have had
  std::uint64_t put_back_ = 0;  ///< of those, the ones that others had removed
  std::map<std::string, MonoTime> doubts_;  ///< until then the last write may land
  std::set<std::string> rechecked_;         ///< keys that are looked at now
  std::size_t unrecorded_ = 0;              ///< writes whose end is being recorded
  std::set<std::string> unfinished_;        ///< keys of those whose end could not be recorded
  const std::string trouble_ = {};          ///< it is in this process
  CancelSource stopped_;
  TaskGroup tasks_;
};

}  // namespace godwit::replica
