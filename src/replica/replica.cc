#include "replica/replica.h"

#include <utility>

#include "base/described.h"

namespace godwit::replica {
namespace {

Task<void> save_marker_numbers(catalog::Catalog& catalog, LastMarker marker) {
  auto step = [&marker](catalog::CatalogTables& /*tables*/, catalog::RowBatch& changes) {
    changes.put(catalog::kMarkerNumbersKey, pack(marker.confirmed, marker.sent));
    return Result<void>();
  };
  co_return co_await catalog.write(step, kv::Durability::now);
}

/// Makes a shared catalog hold the numbers of its store's marker, where the next owner finds them.
Task<void> share_marker_numbers(const ReplicaCore& core, LastMarkers& markers) {
  if (!core.options.is_shared) co_return Result<void>();
  auto read = [](catalog::CatalogTables& /*tables*/, catalog::RowBatch& rows) {
    return rows.get(catalog::kMarkerNumbersKey);
  };
  GODWIT_CO_TRY(const auto row, co_await core.catalog.write(read, kv::Durability::later));
  LastMarker known;
  if (row && !unpack(*row, known.confirmed, known.sent))
    co_return fail(Code::corrupted, "the marker numbers in the catalog are malformed");
  markers.keep_elsewhere(core.options.name, known,
                         std::bind_front(save_marker_numbers, std::ref(core.catalog)));
  co_return Result<void>();
}

/// Makes a catalog that was lost or restored on its own look like one of a restored `data_dir`.
Task<void> distrust_if_replaced(const ReplicaCore& core, LastMarkers& markers) {
  if (!core.catalog.was_replaced()) co_return Result<void>();
  GODWIT_CO_CHECK(co_await markers.distrust(core.options.name));
  auto step = [](catalog::CatalogTables& /*tables*/, catalog::RowBatch& changes) {
    changes.erase(catalog::kReplacedKey);
    return Result<void>();
  };
  co_return co_await core.catalog.write(step, kv::Durability::later);
}

/// Forgets the cut of a former target whose group no longer has a primary. The peers' feeds still
/// have the held changes.
Task<void> forget_cut_without_primary(ReplicaCore& core) {
  const catalog::CutState& cut = core.catalog.self().cut;
  if (core.roles.has_primary || !(cut.timeline || cut.is_torn)) co_return Result<void>();
  auto step = [](catalog::CatalogTables& tables, catalog::RowBatch& /*changes*/) {
    tables.set_cut({.is_recorded = false});
    return Result<void>();
  };
  co_return co_await core.catalog.write(step, kv::Durability::now);
}

/// Adds to an outdated catalog what the objects under their own keys do not show.
Task<void> recover_catalog(const Context& context, Importer& importer, SafetyCopies& copies,
                           Holes& holes, Cuts& cuts) {
  GODWIT_CO_CHECK(co_await cuts.import_record(context));
  GODWIT_CO_CHECK(co_await importer.import_safety_copies(context, copies));
  co_return co_await holes.import_records(context);
}

}  // namespace

Replica::Replica(World& world, const NodeResources& shared, std::unique_ptr<Store> store,
                 ReplicaOptions options, std::unique_ptr<catalog::Catalog> catalog,
                 const std::shared_ptr<KeptInMemory>& kept)
    : LocalPeer(shared.roles, options.name, options.region,
                with_kept_bodies(std::move(store), kept), std::move(catalog)),
      core_{world,        LocalPeer::store(), LocalPeer::catalog(), policies(),
            shared.roles, shared.clock,       shared.failures,      std::move(options)},
      trust_(
          core_, shared.markers,
          [this](const Context& context, Remedy remedy) {
            return scanner_.compare(context, remedy);
          },
          [this](const Context& context) {
            return recover_catalog(context, importer_, safety_copies_, holes_, cuts_);
          }),
      keeper_(core_, fetcher_, kept),
      intents_(core_, safety_copies_, keeper_, [this](const Context& context, const Held& held) {
        return reconciler_.reconcile(context, held);
      }) {
  // Start the clock after every recorded version. `last`, the latest change, is a timestamp.
  core_.clock.raise(HybridTime{core_.catalog.self().last});
}

Task<std::unique_ptr<Replica>> Replica::open(World& world, const NodeResources& shared,
                                             std::unique_ptr<Store> store, ReplicaOptions options) {
  GODWIT_CO_TRY(auto catalog,
                co_await catalog::Catalog::open(world, shared.engine, options.directory));
  auto replica =
      std::unique_ptr<Replica>(new Replica(world, shared, std::move(store), std::move(options),
                                           std::move(catalog), std::make_shared<KeptInMemory>()));
  auto loaded = co_await share_marker_numbers(replica->core_, shared.markers);
  if (loaded) loaded = co_await distrust_if_replaced(replica->core_, shared.markers);
  if (loaded) loaded = co_await forget_cut_without_primary(replica->core_);
  if (loaded) loaded = co_await replica->trust_.load();
  if (loaded) loaded = co_await replica->intents_.load();
  if (loaded) loaded = co_await replica->applier_.withdrawals().load();
  if (loaded) loaded = co_await replica->scrubber_.load();
  if (loaded) loaded = co_await replica->scanner_.load();
  if (loaded) loaded = co_await replica->core_.policies.refresh(Context(world));
  if (!loaded) {
    replica->core_.report("close the replica", co_await replica->close());
    co_return std::unexpected(std::move(loaded).error());
  }
  const std::optional<LastComparison>& last = replica->trust_.last_comparison();
  if (last && last->extra > 0) replica->importer_.skip_unmanaged();
  co_return replica;
}

Task<void> Replica::close() {
  co_await reconciler_.stop();
  const Context brief = Context(core_.world).with_timeout(std::chrono::seconds(1));
  if (trust_.is_open()) core_.report("record the last cut", co_await cuts_.record(brief));
  auto closed = co_await core_.catalog.close();
  auto store_closed = co_await core_.store.close();
  co_return closed ? store_closed : closed;
}

Task<catalog::FeedEntry> Replica::read_resolved_key(const Context& context,
                                                    const std::string& key) {
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  GODWIT_CO_CHECK(co_await intents_.until_resolved(context, held));
  co_return co_await core_.catalog.read_key(context, key);
}

Task<catalog::FeedPage> Replica::read_cut(const Context& context, const CutRequest& request) {
  const std::uint32_t epoch = core_.roles.epoch;
  const bool has_state = !is_target() && trust_.is_known();
  if (has_state) GODWIT_CO_CHECK(co_await intents_.resolve_unrecorded(context));
  GODWIT_CO_TRY(catalog::FeedPage page, co_await keeper_.read(context, request));
  if (!has_state || epoch != core_.roles.epoch) page.timeline.reset();
  if (page.timeline) page.timeline->epoch = epoch;
  page.cut_followers = core_.roles.cut_followers;
  co_return page;
}

Task<LastCut> Replica::last_cut(const Context& context, std::uint32_t epoch) {
  if (core_.roles.epoch < epoch)
    co_return fail(Code::unavailable, name() + " has not learned of the new primary");
  GODWIT_CO_CHECK(co_await cuts_.finish(context));
  const catalog::CutState& cut = cuts_.state();
  const bool is_complete = !cut.is_torn && (has_synced() || trust_.is_renewed());
  co_return LastCut{cut.timeline, !cut.timeline && is_complete};
}

Task<void> Replica::run_maintenance(const Context& context) {
  fetcher_.kept_bodies().expire(core_.world.mono_now());
  fetcher_.recent_bodies().expire(core_.world.mono_now());
  Result<void> collected;
  // An automatic replay needs the tombstones of its keys.
  if (is_target() || !applier_.set_aside_writes().awaits_replay())
    collected = co_await tombstones_.collect(context);
  (void)co_await trust_.begin_to_vote();  // join quorums if caught up; else `status` says why not
  // Change nothing while the catalog may be outdated, or after another process has taken over.
  if (!trust_.is_open()) co_return collected;
  const Context bounded = context.with_timeout(core_.options.probe_timeout);
  core_.report("record the last cut", co_await cuts_.maintain(bounded));
  core_.report("delete the bodies that were kept for cuts", co_await keeper_.release(bounded));
  GODWIT_CO_CHECK(co_await intents_.resolve_all(context));
  co_return collected;
}

ReplicaStatus Replica::status() const {
  return {.pending = core_.catalog.pending(),
          .in_doubt = intents_.in_doubt_count(),
          .unsettled = intents_.unsettled_count(),
          .put_back = installer_.put_back(),
          .restored = installer_.restored(),
          .archived = fetcher_.archived(),
          .external = importer_.throttle(),
          .lost = core_.lost,
          .refusal = trust_.refusal(),
          .last_comparison = trust_.last_comparison(),
          .omissions = scanner_.omissions()};
}

Readiness Replica::readiness() const {
  // A store that was scanned as a target has only counted the objects of other programs. A store
  // that loses its marker object is served as known, even if its first scan never ended.
  const bool has_ended_a_scan = self().is_complete || trust_.last_comparison();
  const bool is_new = self().stage == SyncStage::copying && !trust_.copy() && !trust_.is_renewed();
  return {.is_known = trust_.is_known(),
          .is_scanned = has_ended_a_scan && trust_.is_known() && !trust_.lacks_objects() &&
                        !importer_.awaits_import(),
          .is_in_first_scan = is_new && is_target() && trust_.is_open() && !trust_.is_known(),
          .has_records = scanner_.has_scanned_system_records(),
          .is_rebuilding = trust_.is_renewed(),
          .is_refilling = !trust_.incomplete().empty(),
          .lacks_objects = trust_.lacks_objects(),
          .surveys = trust_.surveys_on_marker_loss(),
          .has_checked_marker = trust_.has_checked_marker(),
          .may_be_probed = (trust_.is_known() || trust_.has_checked_marker()) && !trust_.refusal(),
          .has_failed = trust_.has_failed().cancelled(),
          .needs_scan = importer_.needs_scan(),
          .knows_unmanaged = importer_.knows_unmanaged()};
}

Task<void> Replica::until(const Context& context, Ready state) {
  if (state == Ready::open) return trust_.until_open(context);
  return state == Ready::known ? trust_.until_known(context) : trust_.until_surveyed(context);
}

}  // namespace godwit::replica
