#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "replica/reader.h"
#include "replica/scanner.h"
#include "replica/scrubber.h"
#include "replica/tombstone_collector.h"
#include "replica/writer.h"

namespace godwit::replica {

/// A replica's stage in its initial sync. See ReplicaState::is_seed and `has_synced`.
enum class SyncStage : std::uint8_t { copying, seeding, synced };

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
class Replica final : public Peer {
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
                                     const GetOptions& options) {
    return reader_.get(context, key, options);
  }
  [[nodiscard]] Task<Head> head(const Context& context, const std::string& key) {
    return reader_.head(context, key);
  }
  [[nodiscard]] Task<catalog::Record> record_of(const std::string& key, Pending pending) const {
    return reader_.record_of(key, pending);
  }
  /// Returns the key's versions, once the outcome of any earlier write of the key is known.
  [[nodiscard]] Task<catalog::FeedEntry> read_resolved_key(const Context& context,
                                                           const std::string& key);

  // Components. The references are valid for the lifetime of this replica.

  /// Use the catalog only to read and to wait for changes.
  [[nodiscard]] catalog::Catalog& catalog() { return *catalog_; }
  [[nodiscard]] StoreTrust& trust() { return trust_; }
  [[nodiscard]] Applier& applier() { return applier_; }
  [[nodiscard]] Assembler& assembler() { return fetcher_.assembler(); }
  [[nodiscard]] Importer& importer() { return importer_; }
  [[nodiscard]] Reconciler& reconciler() { return reconciler_; }
  [[nodiscard]] Scanner& scanner() { return scanner_; }
  [[nodiscard]] Scrubber& scrubber() { return scrubber_; }
  [[nodiscard]] History& history() { return history_; }

  /// Durably pauses or resumes replication with all peers.
  [[nodiscard]] Task<void> set_paused(bool is_paused) {
    return catalog_->set(&catalog::ReplicaState::is_paused, is_paused, kv::Durability::now);
  }
  /// Durably records the stage of the initial sync.
  [[nodiscard]] Task<void> set_sync_stage(SyncStage stage);
  /// Collects the tombstones that no replica needs, and resolves in-doubt writes where possible.
  /// Call every few seconds.
  [[nodiscard]] Task<void> run_maintenance(const Context& context);
  [[nodiscard]] bool is_target() const { return core_.is_target(); }
  [[nodiscard]] bool is_source() const { return core_.is_source(); }
  [[nodiscard]] ReplicaStatus status() const;

  // The Peer interface.

  [[nodiscard]] const std::string& name() const override { return core_.options.name; }
  [[nodiscard]] const std::string& region() const override { return core_.options.region; }
  [[nodiscard]] const catalog::ReplicaState& self() const override { return catalog_->self(); }
  [[nodiscard]] std::size_t uncommitted_writes() const override { return intents_.uncommitted(); }
  [[nodiscard]] const std::string& last_error() const override { return no_error_; }
  [[nodiscard]] asio::awaitable<void> changed() override { return catalog_->changed(); }
  void wake() override { catalog_->wake(); }
  [[nodiscard]] Task<catalog::FeedPage> read_feed(const Context& /*context*/,
                                                  catalog::FeedPosition after,
                                                  std::size_t limit) override {
    return catalog_->read_feed(after, limit);
  }
  [[nodiscard]] Task<catalog::FeedEntry> read_key(const Context& context,
                                                  const std::string& key) override {
    return catalog_->read_key(context, key);
  }
  [[nodiscard]] Task<Vote> state_of(const Context& context, const std::string& key) override {
    return reader_.vote(context, key);
  }
  [[nodiscard]] Task<void> acknowledge_feed(const Context& context, catalog::ReplicaId reader,
                                            catalog::FeedPosition position) override;
  [[nodiscard]] Store& store() override { return *store_; }
  void report_failure() override { trust_.report_failure(); }
  void recheck(const std::string& key) override { reconciler_.recheck(key); }

 private:
  Replica(World& world, const NodeResources& shared, std::unique_ptr<Store> store,
          ReplicaOptions options, std::unique_ptr<catalog::Catalog> catalog);

  const std::string no_error_ = {};  ///< a local replica is always reachable
  std::unique_ptr<Store> store_;
  std::unique_ptr<catalog::Catalog> catalog_;
  ReplicaCore core_;
  // Each component depends only on earlier members, apart from the constructor's callbacks.
  StoreTrust trust_;
  Fetcher fetcher_{core_, *this, trust_};
  VersionMerger merger_{core_, fetcher_};
  SafetyCopies safety_copies_{core_, fetcher_};
  IntentLog intents_;
  Importer importer_{core_, intents_, fetcher_};
  Installer installer_{core_, intents_, fetcher_, importer_};
  Reconciler reconciler_{core_, trust_, intents_, fetcher_, importer_, installer_};
  History history_{core_, trust_, intents_, fetcher_};
  Applier applier_{core_, trust_, intents_, fetcher_, installer_, reconciler_, history_};
  Reader reader_{core_, trust_, intents_, merger_, reconciler_, applier_};
  Writer writer_{core_, trust_, intents_, fetcher_, merger_, reconciler_, history_};
  Scanner scanner_{core_, trust_, merger_, importer_, installer_, reconciler_, reader_};
  Scrubber scrubber_{core_, *this, reconciler_};
  TombstoneCollector tombstones_{core_};
};

}  // namespace godwit::replica
