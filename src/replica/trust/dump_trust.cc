#include "replica/trust/dump_trust.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "store/objects.h"

namespace godwit::replica {
namespace {

/// Merges the tombstones among `rows`, the rows of a dumped catalog, into `tables`.
Result<void> take_tombstones(const kv::Batch& rows, catalog::CatalogTables& tables,
                             catalog::RowBatch& changes) {
  const auto self = std::ranges::find(rows.changes(), catalog::kSelfKey, &kv::Batch::Change::key);
  if (self == rows.changes().end()) return {};
  GODWIT_TRY(const catalog::ReplicaState dumped, catalog::decode_self(self->value));
  const std::string table = catalog::record_key("");
  for (const kv::Batch::Change& row : rows.changes()) {
    if (!row.key.starts_with(table)) continue;
    GODWIT_TRY(catalog::Entry entry, catalog::decode_entry(row.value));
    if (!entry.record.versions.empty()) continue;
    const std::string key = row.key.substr(table.size());
    entry.record.context.join(dumped.clock);
    GODWIT_CHECK(tables.take(changes, key, entry.record));
    GODWIT_TRY(const catalog::Entry merged, catalog::CatalogTables::find(changes, key));
    if (merged.record.versions.empty() && !merged.stored.is_hole())
      GODWIT_CHECK(tables.set_stored(changes, key, {}));
  }
  return {};
}

/// Returns true if `note`, from the marker of `core`'s store, shows that store as a complete and
/// in-sync member of a `sync` or `semi_sync` group. An emptied store is complete only once
/// refilled.
bool vouches_for_store(const std::optional<MarkerNote>& note, const ReplicaCore& core) {
  return core.options.mode != Mode::async && note && note->is_complete &&
         note->state.member(core.options.stored_name).is_in_sync();
}

}  // namespace

void DumpTrust::set_origin(const StoreSighting& origin, OwnDump own) {
  GODWIT_ASSERT(!continuity_.has_value());
  sighting_ = origin;
  own_ = own;  // `observe` judges an absent dump, which needs the marker
}

void DumpTrust::set_own(OwnDump own) {
  own_ = own;
  // The numbers of an emptied store's markers begin again, so they do not prove its past. A store
  // also lacks a dump if it was unreachable at every close.
  if (own == OwnDump::absent && sighting_.dump != 0 && !vouches_for_store(identity_.note(), core_))
    sighting_.is_whole = false;
}

void DumpTrust::observe(Continuity continuity) {
  if (!continuity_) {
    was_continued_ = sighting_.dump != 0 && seal() != sighting_.dump;
    set_own(own_);
  }
  continuity_ = continuity;
  if (identity_.copy() || identity_.number() < sighting_.marker) sighting_.is_whole = false;
  sighting_.marker = identity_.number();
}

void DumpTrust::record_comparison() {
  was_continued_ = false;
  sighting_.is_whole = true;
}

Task<void> DumpTrust::resume(const Context& context) {
  GODWIT_ASSERT(seal() != 0 && seal() == sighting_.dump);
  const Context bounded = context.with_timeout(core_.options.probe_timeout);
  co_return co_await identity_.mark(bounded, std::nullopt);
}

Task<void> DumpTrust::unseal(const Context& context, Continuity continuity) {
  const Context bounded = context.with_timeout(core_.options.probe_timeout);
  const std::optional<RestoredStore> intact;
  auto writing =
      continuity == Continuity::same ? identity_.mark(bounded, intact) : identity_.claim(bounded);
  const Result<void> written = co_await std::move(writing);
  if (written || !(is_refusal(written.error()) || written.error().code() == Code::no_space))
    co_return written;
  // A full store must still accept deletes, and a seal without its dump proves nothing.
  core_.report("invalidate the dump of the catalogs", written);
  if (continuity != Continuity::same) GODWIT_CO_CHECK(co_await import_deletes(context));
  const Context removing = context.with_timeout(core_.options.probe_timeout);
  const Result<void> removed = co_await remove_one(removing, core_.store, kDumpKey);
  const bool is_read_only = !removed && removed.error().code() == Code::permission_denied;
  co_return is_read_only ? Result<void>() : removed;
}

Task<void> DumpTrust::import_deletes(const Context& context) {
  if (own_ != OwnDump::unread || !core_.options.uses_dumps) co_return Result<void>();
  const ReplicaOptions& options = core_.options;
  const auto read = co_await read_dump(context, core_.store, options.group, options.probe_timeout);
  // An unreadable dump must not keep its store closed.
  if (!read && !affects_only_one_key(read.error().code())) co_return fail(Error(read.error()));
  core_.report("read the dump of the catalogs", read);
  const bool has_catalog = read && *read && (*read)->catalogs.contains(options.stored_name);
  if (has_catalog) {
    core_.world.mark("an outdated catalog takes the deletes of its store's dump");
    GODWIT_CO_TRY(kv::Batch rows, (*read)->catalogs.at(options.stored_name).to_batch());
    auto step = std::bind_front(take_tombstones, std::move(rows));
    GODWIT_CO_CHECK(co_await core_.catalog.write(std::move(step), kv::Durability::now));
  }
  set_own(has_catalog ? OwnDump::read : OwnDump::absent);
  co_return Result<void>();
}

StoreSighting DumpTrust::sighting(DumpId id) const {
  StoreSighting sighting = sighting_;
  // The store's own dump may be newer than this catalog, and must then keep its precedence.
  if (continuity_ && (own_ != OwnDump::unread || continuity_ == Continuity::same))
    sighting.dump = id;
  return sighting;
}

Task<void> DumpTrust::check_owner(const Context& context) {
  GODWIT_CO_TRY(const Continuity continuity, co_await identity_.check(context));
  observe(continuity);
  if (continuity != Continuity::rolled_back && !identity_.was_overwritten())
    co_return Result<void>();
  co_return fail(Error(Code::precondition_failed, "the store's marker was replaced")
                     .at(location_of(core_.store, "get", kMarkerKey)));
}

Task<void> DumpTrust::seal_with(const Context& context, DumpId id) {
  GODWIT_ASSERT(continuity_.has_value());
  const Context bounded = context.with_timeout(core_.options.probe_timeout);
  co_return co_await identity_.seal(bounded, id, *continuity_);
}

}  // namespace godwit::replica
