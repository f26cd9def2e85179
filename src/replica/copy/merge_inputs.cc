#include "replica/copy/merge_inputs.h"

#include <utility>

#include "replica/copy/version_merger.h"
#include "replica/format/stored_attributes.h"
#include "store/objects.h"
#include "transfer/attributes.h"
#include "transfer/incoming.h"

namespace godwit::replica {
namespace {

/// How long a replaced version stays in the archive if an operator may want to review it.
constexpr Duration kMinDropAge = std::chrono::hours(1);

/// Archives each of `versions` except `latest`, unless the archive has the version already.
Task<void> archive_all_but(const Context& context, Fetcher& fetcher, const std::string& key,
                           const std::vector<catalog::Version>& versions,
                           std::optional<catalog::Version> latest) {
  for (const catalog::Version& version : versions) {
    if (version == latest) continue;
    const std::string entry = archive_key(version.dot, key);
    GODWIT_CO_CHECK(co_await fetcher.archive_version(context, key, version, entry));
  }
  co_return Result<void>();
}

/// Returns the row that the write of the archived `object` has left.
catalog::Record row_of_archived(const ObjectInfo& object, const Stamp& stamp) {
  catalog::Content content{.etag = object.etag, .is_rebuilt = true, .label = stamp.label};
  restore_attributes(object, content);
  content.attributes = transfer::with_envelope(content.attributes, object.metadata);
  const catalog::Version version{stamp.dot, stamp.version.time, stamp.version.epoch,
                                 std::make_shared<const catalog::Content>(std::move(content))};
  catalog::Record row{.versions = {version}, .context = stamp.context};
  row.context.raise(stamp.dot);
  return row;
}

/// Removes the entry of a replaced input. Unless the key's value includes the version, its data is
/// nowhere else, so the version stays for review under a name that no rebuild imports.
Task<void> retire(const Context& context, const ReplicaCore& core, const ArchivedLoser& loser) {
  Store& store = core.store;
  const std::string entry = archive_key(loser.dot, loser.key);
  GODWIT_CO_TRY(const bool is_included, co_await is_merged_into(context, core, entry, loser.key));
  if (!is_included) {
    const GetOptions whole;
    auto got = co_await store.get(context, entry, whole);
    if (is_not_found(got)) co_return Result<void>();
    if (!got) co_return std::unexpected(std::move(got).error());
    const transfer::Incoming incoming{.body = got->body.get(), .size = got->info.size};
    GODWIT_CO_TRY(transfer::PrefetchedBody body, co_await transfer::prefetch_body(incoming));
    const std::string kept = resolved_key(loser.dot, loser.key);
    const PutOptions options{.metadata = got->info.metadata};
    GODWIT_CO_CHECK(co_await transfer::put_body(context, store, kept, body, options));
  }
  co_return co_await remove_one(context, store, entry);
}

}  // namespace

bool may_add_merge_inputs(const ReplicaCore& core, const catalog::FeedEntry& offer,
                          const catalog::Record& own) {
  return core.options.merger && offer.record.versions.size() > 1 &&
         kind_of(offer.key).is_user_data && is_news(offer.record, own);
}

Task<void> archive_merge_inputs(const Context& context, const ReplicaCore& core, Fetcher& fetcher,
                                const catalog::FeedEntry& offer) {
  if (!may_add_merge_inputs(core, offer, {})) co_return Result<void>();
  const catalog::VersionVector clock = core.catalog.self().clock;
  GODWIT_CO_TRY(const catalog::Entry own, co_await core.catalog.find_latest(context, offer.key));
  auto added = merge(own.record, seen(own.record, clock), offer.record).versions;
  std::erase_if(added,
                [&](const auto& version) { return holds(own.record.versions, version.dot); });
  co_return co_await archive_all_but(context, fetcher, offer.key, added,
                                     core.winner(offer.record.versions));
}

Task<std::optional<std::string>> MergeInputs::key_of_input(const Context& context,
                                                           const std::string& name) {
  if (!core_.options.merger) co_return std::nullopt;
  GODWIT_CO_TRY(const auto loser, co_await find_loser(context, core_.store, name));
  if (!loser) co_return std::nullopt;
  GODWIT_CO_CHECK(co_await trust_.until_known(context));
  GODWIT_CO_TRY(const catalog::KeyState row, co_await core_.catalog.find(context, loser->key));
  co_return holds(row.record.versions, loser->dot) ? std::optional(loser->key) : std::nullopt;
}

Task<void> MergeInputs::scan(const Context& context) {
  const bool is_rebuilding = trust_.is_renewed() || !core_.catalog.self().is_complete;
  return sweep(context, is_rebuilding ? Pass::rebuild : Pass::routine);
}

Task<void> MergeInputs::drop_replaced(const Context& context) { return sweep(context, Pass::last); }

Task<void> MergeInputs::refill(const Context& context) {
  if (!core_.options.merger || !trust_.copy() || trust_.is_renewed()) co_return Result<void>();
  const std::string all_keys;
  for (std::string after;;) {
    GODWIT_CO_TRY(const auto rows, co_await core_.catalog.rows(context, all_keys, after));
    if (rows.empty()) co_return Result<void>();
    for (const catalog::CatalogRow& row : rows) {
      const std::vector<catalog::Version>& versions = row.entry.record.versions;
      if (versions.size() < 2 || !kind_of(row.key).is_user_data) continue;
      GODWIT_CO_CHECK(
          co_await archive_all_but(context, fetcher_, row.key, versions, core_.winner(versions)));
    }
    after = rows.back().key;
  }
}

Task<void> MergeInputs::sweep(const Context& context, Pass pass) {
  if (!core_.options.merger) co_return Result<void>();
  const bool is_urgent = pass != Pass::routine && !core_.roles.has_primary;
  const WallTime cutoff = core_.world.wall_now() - kMinDropAge;
  const auto listing = core_.store.list({.prefix = std::string(kArchiveKeys)});
  while (true) {
    GODWIT_CO_TRY(const auto page, co_await listing->next(context));
    if (page.empty()) co_return Result<void>();
    for (const ListEntry& entry : page) {
      const std::string name = entry.key.substr(kArchiveKeys.size());
      const auto loser = co_await find_loser(context, core_.store, name);
      Result<bool> may_drop = false;
      if (!loser) may_drop = std::unexpected(loser.error());
      if (loser && *loser) may_drop = co_await is_obsolete(context, **loser, pass);
      if (!may_drop && !affects_only_one_key(may_drop.error().code()))
        co_return std::unexpected(may_drop.error());
      core_.report("scan a version in the conflict archive", may_drop);
      if (may_drop.value_or(false) && (is_urgent || entry.modified <= cutoff))
        GODWIT_CO_CHECK(co_await retire(context, core_, **loser));
    }
  }
}

/// Returns true if a write has replaced `loser`. A rebuild first imports an unknown version.
Task<bool> MergeInputs::is_obsolete(const Context& context, const ArchivedLoser& loser, Pass pass) {
  // Read the version vector before the key's row, so that a new version never appears replaced.
  const catalog::VersionVector clock = core_.catalog.self().clock;
  GODWIT_CO_TRY(const catalog::KeyState row, co_await core_.catalog.find(context, loser.key));
  if (seen(row.record, clock).covers(loser.dot))
    co_return !holds(row.record.versions, loser.dot) && !holds(row.record.hidden, loser.dot);
  if (pass != Pass::rebuild || !kind_of(loser.key).is_user_data) co_return false;
  co_return co_await import_loser(context, loser);
}

/// Adds `loser` to its key's row, if the version is concurrent with the store's object and loses to
/// that object. Returns true if the key has been deleted instead.
Task<bool> MergeInputs::import_loser(const Context& context, const ArchivedLoser& loser) {
  const std::string& key = loser.key;
  const std::string entry = archive_key(loser.dot, key);
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, core_.store, entry));
  const auto stamp = object ? core_.stamp(*object, key) : std::nullopt;
  if (!stamp || stamp->dot != loser.dot) co_return false;
  const catalog::Record offer = row_of_archived(*object, *stamp);

  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  auto step = [&](catalog::CatalogTables& tables, catalog::RowBatch& changes) -> Result<bool> {
    if (tables.intents().contains(key)) return true;
    GODWIT_TRY(const catalog::Entry old, catalog::CatalogTables::find(changes, key));
    const auto merged = merge(old.record, seen(old.record, tables.self().clock), offer).versions;
    if (holds(merged, loser.dot) && core_.winner(merged) == core_.winner(old.record.versions))
      GODWIT_CHECK(tables.take(changes, key, offer));
    return !old.record.versions.empty();
  };
  GODWIT_CO_TRY(const bool may_exist, co_await core_.catalog.write(step, kv::Durability::later));
  if (may_exist) co_return false;
  // The scan may have failed to read the object.
  GODWIT_CO_TRY(const auto current, co_await head_if_exists(context, core_.store, key));
  co_return !current.has_value();
}

}  // namespace godwit::replica
