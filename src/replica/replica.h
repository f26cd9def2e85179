#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "replica/cut/cuts.h"
#include "replica/read/reader.h"
#include "replica/state/local_peer.h"
#include "replica/upkeep/hole_filler.h"
#include "replica/upkeep/scanner.h"
#include "replica/upkeep/scrubber.h"
#include "replica/upkeep/tombstone_collector.h"
#include "replica/write/writer.h"

namespace godwit::replica {

/// What Replica::until waits for. See the functions of StoreTrust with these names.
enum class Ready : std::uint8_t { open, known, surveyed };

/// How far a replica's store and catalog are known to agree.
struct Readiness {
  bool is_known = false;    ///< the catalog knows the store's contents
  bool is_scanned = false;  ///< the change feed lists every object that the store contributes
  /// A new target's existing objects are being scanned. A store that was restored, or whose
  /// catalog was lost, is not new.
  bool is_in_first_scan = false;
  bool has_records = false;    ///< this process has scanned the store's system records
  bool is_rebuilding = false;  ///< the catalog was lost or outdated, and is compared with the store
  bool is_refilling = false;   ///< the store may have been emptied or restored from a backup
  bool lacks_objects = false;  ///< the store's own listing is incomplete for that reason
  bool surveys = false;        ///< see StoreTrust::surveys_on_marker_loss
  bool has_checked_marker = false;  ///< see StoreTrust
  bool may_be_probed = false;       ///< the store is known to belong to this group and process
  bool has_failed = false;          ///< a request has failed since the last health check began
  bool needs_scan = false;          ///< see Importer
  bool knows_unmanaged = false;     ///< see Importer
};

/// What to do about an object that another program has deleted from the store.
enum class Removal : std::uint8_t { undo, accept };

/// A store together with its catalog (key index). Accepts writes, serves reads, and applies peers'
/// changes. This class is a facade that owns the components, which README.md lists.
///
/// The store knows nothing about versions, and its responses can be lost. Four rules keep the
/// replica correct (tests/model/replica.py):
/// 1. The catalog durably records an intent before a write is sent to the store (IntentLog).
/// 2. A key with an in-doubt write accepts another write only once the outcome is known, or the
///    write is abandoned and can be undone if it arrives late (IntentLog, ExposedKeys).
/// 3. Every response of the store is checked against the catalog, and mismatches are reconciled
///    before the response is used (Reconciler).
/// 4. A write that is sent twice may be applied twice, so no lower layer retries a write silently.
///
/// For all calls, including those of the components:
/// Errors: store and catalog errors; unavailable if an in-doubt write cannot be abandoned.
/// Thread safety: engine executor only; calls may run concurrently.
class Replica final : public LocalPeer {
 public:
  /// Opens the catalog without contacting the store. The replica is unavailable until
  /// StoreTrust::verify has succeeded once.
  [[nodiscard]] static Task<std::unique_ptr<Replica>> open(World& world,
                                                           const NodeResources& shared,
                                                           std::unique_ptr<Store> store,
                                                           ReplicaOptions options);
  Replica(Replica&&) = delete;
  /// Sets the other replicas of the group, which must stay alive as long as this replica.
  void set_peers(std::vector<Peer*> peers) { core_.peers = std::move(peers); }
  /// Stops background tasks. The tasks use peers, so stop all replicas before closing any.
  [[nodiscard]] asio::awaitable<void> stop() { return reconciler_.stop(); }
  /// Closes the catalog and the store. REQUIRES: no call is in flight, and none follows.
  [[nodiscard]] Task<void> close();

  // Client operations, documented in Writer and Reader.

  [[nodiscard]] Task<Written> apply(const Context& context, const ClientWrite& write,
                                    const Replication& replication) {
    return writer_.apply(context, write, replication);
  }
  [[nodiscard]] Task<ReadResult> get(const Context& context, const std::string& key,
                                     const GetOptions& options,
                                     IfDamaged action = IfDamaged::read_elsewhere) {
    return reader_.get(context, key, options, action);
  }
  [[nodiscard]] Task<Head> head(const Context& context, const std::string& key) {
    return reader_.head(context, key);
  }
  /// Creates a listing, which must not outlive this replica. See Scanner::list.
  [[nodiscard]] std::unique_ptr<Listing> list(const ListOptions& range) {
    return scanner_.list(range);
  }
  /// Returns the key's versions, once the outcome of any earlier write of the key is known.
  [[nodiscard]] Task<catalog::FeedEntry> read_resolved_key(const Context& context,
                                                           const std::string& key);

  // Making store and catalog agree, documented in Scanner and Reconciler.

  [[nodiscard]] Task<ScanReport> scan(const Context& context, ComparedBy by = ComparedBy::scan,
                                      const ScanWatch* watch = nullptr) {
    return scanner_.scan(context, by, watch);
  }
  [[nodiscard]] Task<std::string> reconcile_some(const Context& context, const std::string& prefix,
                                                 const std::string& after) {
    return scanner_.reconcile_some(context, prefix, after);
  }
  [[nodiscard]] Task<void> reconcile(const Context& context, const std::string& key) {
    return reconciler_.reconcile(context, key);
  }
  [[nodiscard]] Task<ExternalChange> import_change(const Context& context, const std::string& key,
                                                   const ChangeHint& hint) {
    return reconciler_.import_change(context, key, hint);
  }
  [[nodiscard]] Task<void> resolve_removal(const Context& context, const std::string& key,
                                           Removal action) {
    return action == Removal::undo ? reconciler_.undo_removal(context, key)
                                   : reconciler_.accept_removal(context, key);
  }
  [[nodiscard]] Task<void> repair_object(const Context& context, const std::string& key,
                                         Peer& source) {
    return reconciler_.repair_object(context, key, source);
  }

  // The components that a task of the group drives. They live as long as this replica.

  [[nodiscard]] StoreTrust& trust() { return trust_; }
  [[nodiscard]] Applier& applier() { return applier_; }
  [[nodiscard]] Cuts& cuts() { return cuts_; }
  [[nodiscard]] History& history() { return history_; }
  [[nodiscard]] Scrubber& scrubber() { return scrubber_; }
  [[nodiscard]] HoleFiller& filler() { return filler_; }
  [[nodiscard]] MergeInputs& merge_inputs() { return merge_inputs_; }

  // State and settings.

  [[nodiscard]] Readiness readiness() const;
  /// Errors: unavailable after a few seconds; StoreTrust::refusal.
  [[nodiscard]] Task<void> until(const Context& context, Ready state);
  void record_demotion() { importer_.record_demotion(); }
  /// Collects the tombstones that no replica needs, and resolves in-doubt writes where possible.
  /// Call every few seconds.
  [[nodiscard]] Task<void> run_maintenance(const Context& context);
  [[nodiscard]] bool is_target() const { return core_.is_target(); }
  [[nodiscard]] bool is_source() const { return core_.is_source(); }
  [[nodiscard]] ReplicaStatus status() const;

  // The rest of the Peer interface.

  [[nodiscard]] std::size_t uncommitted_writes() const override { return intents_.uncommitted(); }
  [[nodiscard]] Task<catalog::FeedEntry> read_key(const Context& context,
                                                  const std::string& key) override {
    return applier_.withdrawals().read_key(context, key);
  }
  [[nodiscard]] Task<catalog::FeedEntry> renounce(const Context& context,
                                                  const catalog::FeedEntry& put) override {
    return applier_.withdrawals().renounce(context, put);
  }
  [[nodiscard]] Task<Vote> state_of(const Context& context, const std::string& key) override {
    return reader_.vote(context, key);
  }
  [[nodiscard]] Task<catalog::FeedPage> read_cut(const Context& context,
                                                 const CutRequest& request) override;
  [[nodiscard]] Task<LastCut> last_cut(const Context& context, std::uint32_t epoch) override;
  void report_failure() override { trust_.report_failure(); }
  void recheck(const std::string& key) override { reconciler_.recheck(key); }
  void suspect(const std::string& key) override {
    if (core_.scrub_soon(key)) trust_.report_failure();  // wakes the maintenance task
  }

 private:
  Replica(World& world, const NodeResources& shared, std::unique_ptr<Store> store,
          ReplicaOptions options, std::unique_ptr<catalog::Catalog> catalog,
          const std::shared_ptr<KeptInMemory>& kept);

  ReplicaCore core_;
  // Each component depends only on earlier members, apart from the constructor's callbacks.
  StoreTrust trust_;
  Fetcher fetcher_{core_, *this, trust_};
  VersionMerger merger_{core_, fetcher_};
  MergeInputs merge_inputs_{core_, trust_, fetcher_};
  SafetyCopies safety_copies_{core_, fetcher_};
  CutKeeper keeper_;
  IntentLog intents_;
  Importer importer_{core_, intents_, fetcher_};
  Holes holes_{core_, intents_, fetcher_};
  Installer installer_{core_, intents_, fetcher_, importer_, holes_};
  Reconciler reconciler_{core_, trust_, intents_, fetcher_, importer_, installer_};
  History history_{core_, trust_, intents_, fetcher_, holes_};
  Applier applier_{core_, trust_, intents_, fetcher_, installer_, reconciler_, history_};
  Cuts cuts_{core_, *this, trust_, intents_, fetcher_, holes_, applier_};
  Reader reader_{core_, trust_, intents_, fetcher_, merger_, reconciler_, applier_};
  Writer writer_{core_, trust_, intents_, fetcher_, merger_, reconciler_, history_, holes_};
  Scanner scanner_{core_, trust_, merge_inputs_, importer_, installer_, reconciler_, reader_};
  Scrubber scrubber_{core_, *this, reconciler_};
  HoleFiller filler_{core_, intents_, installer_, reconciler_};
  TombstoneCollector tombstones_{core_};
};

}  // namespace godwit::replica
