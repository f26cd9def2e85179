#include "replica/reconcile/safety_tombstones.h"

#include "replica/state/archive.h"
#include "store/objects.h"

namespace godwit::replica {
namespace {

Task<void> put_safety_tombstone(const Context& context, const ReplicaCore& core,
                                const std::string& key) {
  GODWIT_CO_TRY(const catalog::FeedEntry row, co_await core.catalog.read_key(context, key));
  // No replica has the ID 0. The position keeps a late tombstone from replacing a newer tombstone.
  const auto name = core.exposed.safety_key(key, {.replica = 0, .counter = row.position});
  if (!name || row.position == 0 || !row.record.versions.empty()) co_return Result<void>();
  const std::string encoded = encode(catalog::Entry{row.record, row.position, {}});
  PutOptions options;
  prepare_archive_copy(key, options);
  ViewBody body{as_bytes(encoded)};
  const Upload upload{.body = &body, .size = encoded.size()};
  GODWIT_CO_CHECK(co_await core.store.put(context, *name, upload, options));
  co_return Result<void>();
}

Task<catalog::Entry> read_safety_tombstone(const Context& context, Store& store,
                                           const std::string& name) {
  const GetOptions whole;
  GODWIT_CO_TRY(const GetResult got, co_await store.get(context, name, whole));
  if (got.info.size > kMiB) co_return fail(Code::corrupted, "the tombstone is too large");
  GODWIT_CO_TRY(const std::string encoded, co_await read_all(*got.body, kMiB));
  co_return catalog::decode_entry(encoded);
}

}  // namespace

asio::awaitable<void> save_safety_tombstone(const Context& context, const ReplicaCore& core,
                                            const Held& held) {
  if (!needs_safety_tombstone(core, held.key())) co_return;
  const Context bounded = context.with_timeout(core.options.probe_timeout);
  constexpr int kMaxPuts = 3;
  Result<void> saved;
  for (int attempt = 0; attempt < kMaxPuts; ++attempt) {
    saved = co_await put_safety_tombstone(bounded, core, held.key());
    if (saved || saved.error().retry() == Retry::never || !bounded.check()) break;
  }
  core.report("make a safety copy of a delete", saved);
}

bool is_safety_tombstone(std::string_view name) {
  return name.substr(name.find('/', ExposedKeys::kFolder.size()) + 1).starts_with("0.");
}

Result<bool> take_tombstone(catalog::CatalogTables& tables, catalog::RowBatch& changes,
                            const std::string& key, const catalog::Record& tombstone) {
  GODWIT_TRY(const catalog::Entry old, catalog::CatalogTables::find(changes, key));
  const auto merged = merge(old.record, seen(old.record, tables.self().clock), tombstone);
  if (!merged.versions.empty()) return false;
  GODWIT_CHECK(tables.take(changes, key, tombstone));
  if (!old.stored.is_hole()) GODWIT_CHECK(tables.set_stored(changes, key, {}));
  return true;
}

Task<bool> import_safety_tombstone(const Context& context, const ReplicaCore& core,
                                   const Held& held, const std::string& name) {
  const auto saved = co_await read_safety_tombstone(context, core.store, name);
  if (is_not_found(saved)) co_return false;
  // An unreadable tombstone must not keep its store closed.
  if (!saved && !affects_only_one_key(saved.error().code())) co_return fail(Error(saved.error()));
  core.report("read the safety copy of a delete", saved);
  if (!saved) co_return false;
  auto step = [&](catalog::CatalogTables& tables, catalog::RowBatch& changes) {
    return take_tombstone(tables, changes, held.key(), saved->record);
  };
  co_return co_await core.catalog.write(step, kv::Durability::later);
}

}  // namespace godwit::replica
