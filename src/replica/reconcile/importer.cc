#include "replica/reconcile/importer.h"

#include "replica/format/catalog_dump.h"
#include "replica/format/protection_record.h"
#include "replica/format/stored_attributes.h"
#include "replica/reconcile/journal_segments.h"
#include "replica/reconcile/safety_tombstones.h"
#include "replica/state/archive.h"
#include "transfer/attributes.h"

namespace godwit::replica {

using catalog::CatalogTables;
using catalog::RowBatch;
using catalog::StoredObject;

namespace {

/// Returns the intact value that another store has for the write `dot` of a lock or a policy, or
/// nullopt. Reads the stores, because their catalogs may have been lost too.
asio::awaitable<std::optional<std::string>> intact_protection(const Context& context,
                                                              const ReplicaCore& core,
                                                              const std::string& key,
                                                              catalog::Dot dot) {
  const GetOptions whole;
  const Context bounded = context.with_timeout(core.options.probe_timeout);
  const std::vector<Peer*> peers = core.peers;
  for (Peer* const peer : peers) {
    const auto got = co_await peer->store().get(bounded, key, whole);
    const auto stamp = got ? core.stamp(got->info, key) : std::nullopt;
    if (!stamp || stamp->dot != dot) continue;
    auto value = co_await read_all(*got->body, kMaxSystemRecordSize);
    if (value && !is_damaged_protection(key, *value)) co_return *std::move(value);
  }
  co_return std::nullopt;
}

}  // namespace

/// A target that accepts external writes competes with the primary's writes by time, in the current
/// epoch, unless the policy is primary_wins. A seed's existing objects predate every write.
std::uint32_t Importer::epoch() const {
  if (core_.is_seeding()) return core_.write_epoch();
  const bool competes = accepts_writes() && core_.options.policy != ConflictPolicy::primary_wins;
  return competes ? core_.roles.epoch : core_.write_epoch();
}

Task<void> Importer::import_write(const Held& held, const ObjectInfo& object, HybridTime time) {
  core_.world.mark("what others have written is taken in");
  const StoredObject stored{object.size, object.etag};
  // A rebuilt catalog may not know the S3 version yet that the object has overwritten.
  const bool must_lose = kind_of(held.key()).is_in_history && !core_.policies.is_empty();
  const auto rank = must_lose ? 0 : epoch();
  GODWIT_CO_CHECK(co_await intents_.record_applied(held, time, rank, stored));
  throttle_.forget(held.key());
  co_return Result<void>();
}

Task<void> Importer::adopt(const Held& held, const ObjectInfo& object,
                           const catalog::Record& offer) {
  core_.world.mark("what is equal is not copied");
  auto step = [&](CatalogTables& tables, RowBatch& changes) -> Result<void> {
    GODWIT_CHECK(tables.take(changes, held.key(), offer));
    return tables.set_stored(changes, held.key(), {object.size, object.etag});
  };
  co_return co_await core_.catalog.write(step, kv::Durability::later);
}

Task<void> Importer::import_as_conflict(const Context& context, const Held& held,
                                        const ObjectInfo& object,
                                        const catalog::Version& previous) {
  const HybridTime time = HybridTime::at(object.modified);
  if (core_.options.policy == ConflictPolicy::first_write_wins) {
    // The object would lose the conflict, so archive the previous version here and replace it.
    const std::string archived = archive_key(previous.dot, held.key());
    GODWIT_CO_CHECK(co_await fetcher_.archive_version(context, held.key(), previous, archived));
    co_return co_await import_write(held, object, time);
  }
  const StoredObject stored{object.size, object.etag};
  const catalog::VersionVector replaces_nothing;
  GODWIT_CO_CHECK(co_await intents_.record_applied(held, time, epoch(), stored, replaces_nothing));
  throttle_.forget(held.key());
  co_return Result<void>();
}

Task<void> Importer::import_removal(const Held& held) {
  core_.world.mark("what others have removed is removed everywhere");
  const StoredObject no_object;
  GODWIT_CO_CHECK(co_await intents_.record_applied(held, std::nullopt, epoch(), no_object));
  throttle_.forget(held.key());
  co_return Result<void>();
}

Task<void> Importer::infer_removal(const Held& held) {
  core_.world.mark("the delete of a killed process is inferred");
  const std::string& key = held.key();
  auto step = [&key](CatalogTables& tables, RowBatch& changes) -> Result<bool> {
    if (tables.intents().contains(key)) return false;
    // The lowest epoch whose deletes have an origin, so that the puts of later runs prevail.
    constexpr std::uint32_t kEpoch = catalog::kFirstEpoch + 1;
    GODWIT_CHECK(tables.begin(changes, key, std::nullopt, std::nullopt, kEpoch, {}, {},
                              catalog::Firmness::internal, kInferredOrigin));
    GODWIT_CHECK(tables.finish(changes, key, StoredObject()));
    return true;
  };
  GODWIT_CO_TRY(const bool is_recorded, co_await core_.catalog.write(step, kv::Durability::later));
  if (!is_recorded) co_return core_.in_doubt_error(key);
  co_return Result<void>();
}

/// Merges the version in `stamp` into the key's record. Returns true if the version is now current.
Task<bool> Importer::take_version(const Context& context, const Held& held,
                                  const ObjectInfo& object, const Stamp& stamp, IfLosing action) {
  const std::string& key = held.key();
  catalog::Content content{.etag = object.etag, .is_rebuilt = true, .label = stamp.label};
  restore_attributes(object, content);
  content.attributes = transfer::with_envelope(content.attributes, object.metadata);
  if (kind_of(key).has_value_in_catalog) {
    const GetOptions whole;
    GODWIT_CO_TRY(GetResult got, co_await core_.store.get(context, object.key, whole));
    if (core_.stamp(got.info, key) != stamp) co_return core_.in_doubt_error(key);
    GODWIT_CO_TRY(content.value, co_await read_all(*got.body, kMaxSystemRecordSize));
    got.body.reset();
    if (is_damaged_protection(key, content.value)) {
      // The scrub then finds that the object differs from the catalog, and replaces the object.
      const auto intact = co_await intact_protection(context, core_, key, stamp.dot);
      content.value = intact.value_or(content.value);
    }
    content.region = stamp.version.region;
    content.replaced = stamp.context;
  }
  const catalog::Version version{stamp.dot, stamp.version.time, stamp.version.epoch,
                                 std::make_shared<const catalog::Content>(std::move(content))};
  catalog::Record offer{.versions = {version}, .context = stamp.context};
  offer.context.raise(stamp.dot);
  auto step = [&](CatalogTables& tables, RowBatch& changes) -> Result<bool> {
    GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, key));
    const auto merged = merge(old.record, seen(old.record, tables.self().clock), offer);
    const bool wins = core_.winner(merged.versions) == version;
    const bool is_known = wins && core_.winner(old.record.versions) == version;
    if (is_known || (!wins && action == IfLosing::skip)) return wins;
    GODWIT_CHECK(tables.take(changes, key, offer));
    if (wins) GODWIT_CHECK(tables.set_stored(changes, key, {object.size, object.etag}));
    return wins;
  };
  co_return co_await core_.catalog.write(step, kv::Durability::later);
}

Task<void> Importer::import_version(const Context& context, const Held& held,
                                    const ObjectInfo& object, const Stamp& stamp) {
  GODWIT_CO_TRY(const bool wins,
                co_await take_version(context, held, object, stamp, IfLosing::skip));
  if (wins) co_return Result<void>();
  // The version loses a conflict and will be overwritten, so archive it first.
  const std::string archived = archive_key(stamp.dot, held.key());
  if (!kind_of(held.key()).has_value_in_catalog) {
    GODWIT_CO_CHECK(co_await fetcher_.archive_object(context, object, archived));
  }
  GODWIT_CO_CHECK(co_await take_version(context, held, object, stamp, IfLosing::record));
  co_return Result<void>();
}

Task<void> Importer::import_safety_copies(const Context& context, SafetyCopies& copies) {
  GODWIT_CO_CHECK(co_await intents_.confirm_pending(context));
  GODWIT_CO_TRY(const std::vector<std::string> names, co_await copies.list(context));
  GODWIT_CO_CHECK(co_await import_journal(context, core_, names));
  for (const std::string& name : names) {
    if (is_journal_segment(core_, name)) continue;
    GODWIT_CO_TRY(const auto copy, co_await head_if_exists(context, core_.store, name));
    if (copy) GODWIT_CO_CHECK(co_await import_safety_copy(context, *copy));
    copies.expect_unused();
  }
  co_return Result<void>();
}

Task<void> Importer::import_safety_copy(const Context& context, const ObjectInfo& copy) {
  const auto origin = ExposedKeys::origin_of(copy);
  const auto stamp = origin ? core_.stamp(copy, origin->key) : std::nullopt;
  if (!stamp && !(origin && is_safety_tombstone(copy.key))) co_return Result<void>();
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, origin->key));
  auto taking = stamp ? take_version(context, held, copy, *stamp, IfLosing::skip)
                      : import_safety_tombstone(context, core_, held, copy.key);
  GODWIT_CO_TRY(const bool wins, co_await std::move(taking));
  if (!wins) co_return Result<void>();
  co_return co_await intents_.expose_again(held, origin->token);
}

Task<void> Importer::record_stored(const Held& held, StoredObject stored) {
  auto step = [&](CatalogTables& tables, RowBatch& changes) {
    return tables.set_stored(changes, held.key(), stored);
  };
  co_return co_await core_.catalog.write(step, kv::Durability::later);
}

void Importer::skip_unmanaged() {
  has_unmanaged_ = true;
  ++skipped_;
}

void Importer::count_resolved_unmanaged() {
  ++resolved_;
  is_count_stale_ = has_unmanaged_;
}

Importer::ScanStart Importer::begin_scan() const {
  return {core_.world.mono_now(), core_.is_target(), skipped_, resolved_};
}

std::uint64_t Importer::end_scan(const ScanStart& start, const ScanReport& report) {
  has_unmanaged_ = skipped_ > start.skipped;
  is_count_stale_ = has_unmanaged_ && resolved_ > start.resolved;
  if (start.was_target && report.failed == 0) is_former_primary_ = false;
  throttle_.forget_before(start.time);
  return skipped_ - start.skipped;
}

bool Importer::needs_scan() const {
  const Detection& detection = core_.options.detection;
  const bool imports_removals = detection.others_write || detection.propagate_deletes;
  if (imports_removals && core_.is_unscanned_source()) return true;
  if (!core_.is_target() || core_.is_seeding()) return has_unmanaged_;
  return is_former_primary_ || (has_unmanaged_ && is_count_stale_ && core_.catalog.self().may_vote);
}

}  // namespace godwit::replica
