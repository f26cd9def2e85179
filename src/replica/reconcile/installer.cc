#include "replica/reconcile/installer.h"

#include <algorithm>
#include <utility>

#include "replica/format/envelope.h"

namespace godwit::replica {
namespace {

using catalog::Dot;
using catalog::Record;
using catalog::StoredObject;

/// Returns the precondition that the store still holds `object`, or no object if `object` is null.
transfer::Precondition precondition_of(const ObjectInfo* object) {
  return unchanged(object == nullptr ? std::nullopt : std::optional(object->etag));
}

/// Returns true if, according to the key's state `record`, a later write replaced version `dot`.
bool has_replaced(const Record& record, const Dot& dot) {
  return record.context.covers(dot) && !holds(record.versions, dot);
}

/// Returns true if some replica's record shows that a write other than `lost` replaced `dot`.
bool is_replaced(const std::vector<Record>& records, const Dot& lost, const Dot& dot) {
  return std::ranges::any_of(records, [&](const Record& record) {
    return !record.context.covers(lost) && has_replaced(record, dot);
  });
}

/// Returns the local (`own`) and peer (`records`) versions that could replace the version `lost`.
std::vector<catalog::Version> survivors_of(const std::vector<Record>& records, const Record& own,
                                           const Dot& lost) {
  std::vector<catalog::Version> all = own.versions;
  for (const Record& record : records) std::ranges::copy(record.versions, std::back_inserter(all));
  std::erase_if(all, [&](const auto& version) { return is_replaced(records, lost, version.dot); });
  return all;
}

}  // namespace

Task<StoredObject> Installer::install(const Context& context, const Held& held,
                                      const std::optional<catalog::Version>& version,
                                      const transfer::Precondition& replaced,
                                      const Fetcher::Source& source) {
  GODWIT_ASSERT(intents_.is_logged(held, version ? version->dot : kNoObject));
  const std::string& key = held.key();
  Result<StoredObject> stored;
  if (version) {
    const Fetcher::CopyRequest request{key, *version, key, replaced};
    const bool is_older = kind_of(key).is_in_history;
    // A repair repeats the key's own row, and the history may share the damaged data.
    const bool is_repair = core_.catalog.pending().at(key).change.context.empty();
    // After an attempt without a definite response, the store may be unable to read its own copy.
    const bool is_promoted = kind_of(key).is_user_data && is_moved(*version) && !is_repair &&
                             !intents_.was_abandoned(key);
    const bool may_be_local = (is_older || is_promoted) && !source.is_only;
    if (may_be_local) {
      auto copying =
          is_older ? copy_from_current(context, request) : fetcher_.copy_moved(context, request);
      stored = co_await std::move(copying);
    }
    if (!may_be_local || (!stored && stored.error().outcome() == Outcome::not_applied)) {
      stored = co_await fetcher_.fetch(context, request, source);
    }
  } else {
    const auto removed = co_await remove_replaced(context, core_.store, key, replaced);
    if (!removed) stored = std::unexpected(removed.error());
  }
  stored = co_await intents_.end(context, held, std::move(stored));
  if (stored) co_return stored;
  // A client's write may be waiting for this copy. That write was never sent, so say not_applied.
  co_return fail(std::move(stored).error().with(Outcome::not_applied));
}

Task<StoredObject> Installer::reinstall(const Context& context, const Held& held,
                                        const transfer::Precondition& replaced,
                                        const Fetcher::Source& source) {
  GODWIT_CO_CHECK(co_await intents_.give_up(context, held));
  GODWIT_CO_TRY(catalog::Entry entry, co_await core_.catalog.find_latest(context, held.key()));
  const auto version = core_.winner(entry.record.versions);
  const Record same_versions{.versions = std::move(entry.record.versions), .context = {}};
  GODWIT_CO_CHECK(co_await intents_.begin_copy(held, same_versions, version));
  co_return co_await install(context, held, version, replaced, source);
}

Task<void> Installer::restore(const Context& context, const Held& held,
                              const std::optional<catalog::Version>& expected,
                              const ObjectInfo* object, const Fetcher::Source& source) {
  core_.world.mark("a store is given what it should have");
  ++restored_;
  GODWIT_CO_TRY(catalog::Entry old, co_await core_.catalog.find_latest(context, held.key()));
  const Record same_versions{.versions = std::move(old.record.versions), .context = {}};
  GODWIT_CO_CHECK(co_await intents_.begin_copy(held, same_versions, expected));
  const transfer::Precondition replaced = precondition_of(object);
  auto stored = co_await install(context, held, expected, replaced, source);
  const auto again = [&] { return reinstall(context, held, replaced, source); };
  if (!stored && expected) stored = co_await holes_.insist(context, held, std::move(stored), again);
  if (calls_for_hole(stored)) {
    catalog::Hole hole{.cause = stored.error().to_string()};
    if (object != nullptr) hole.leftover = object->etag;
    co_return co_await holes_.take(context, held, same_versions, old.stored.size, std::move(hole));
  }
  if (expected && is_not_found(stored)) {
    co_return co_await replace_lost(context, held, expected->dot, object);
  }
  GODWIT_CO_CHECK(stored);
  if (expected && object == nullptr && old.stored.gap == catalog::Gap::none) ++put_back_;
  co_return Result<void>();
}

/// Handles a version that no store holds any more. Requires a response from every peer. Data loss
/// must not turn into a delete while any version survives, so the first applicable rule is used:
/// 1. A peer knows the write that replaced the version: apply that write.
/// 2. Other data has replaced an encrypted or older version: leave a hole, if there is a primary.
/// 3. Some store holds an older or concurrent version: the newest of them becomes current.
/// 4. No version of the key exists anywhere: record a delete.
Task<void> Installer::replace_lost(const Context& context, const Held& held, const Dot& lost,
                                   const ObjectInfo* object) {
  const std::string& key = held.key();
  GODWIT_CO_TRY(const std::vector<Record> records, co_await fetcher_.peer_records(context, key));
  const transfer::Precondition replaced = precondition_of(object);
  for (const Record& record : records) {
    if (!has_replaced(record, lost)) continue;
    const auto replacement = core_.winner(record.versions);
    GODWIT_CO_CHECK(co_await intents_.begin_copy(held, record, replacement));
    GODWIT_CO_CHECK(co_await install(context, held, replacement, replaced, kAnySource));
    co_return Result<void>();
  }
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
  const auto stamp = object ? core_.stamp(*object, key) : std::nullopt;
  const auto current = core_.winner(state.record.versions);
  bool is_foreign = false;
  if (object != nullptr && current && !envelope_of(*current).empty()) {
    const bool is_ciphertext = stamp && !lacks_envelope(*object, *current);
    if (is_ciphertext && stamp->dot == lost && object->size == state.stored.size) {
      // The file may only have been touched. Each read authenticates its bytes.
      const StoredObject touched{object->size, object->etag};
      co_return co_await importer_.record_stored(held, touched);
    }
    is_foreign = !is_ciphertext || stamp->dot == lost;
  } else if (object != nullptr && current && kind_of(key).is_in_history) {
    // An import would drop the label, and put unproven bytes under the version's ID.
    const bool has_identity =
        current->content && (current->content->crc || !current->label().empty());
    is_foreign = core_.roles.has_primary && has_identity && (!stamp || stamp->dot == lost);
  }
  if (is_foreign && core_.roles.has_primary) {
    const Record same_versions{.versions = state.record.versions, .context = {}};
    catalog::Hole hole{.cause = "another program has changed the only copy",
                       .leftover = object->etag};
    co_return co_await holes_.take(context, held, same_versions, state.stored.size,
                                   std::move(hole));
  }
  core_.lost.raise(lost);
  std::vector<catalog::Version> survivors = survivors_of(records, state.record, lost);
  const bool object_survives =
      object && !is_foreign && !(stamp && is_replaced(records, lost, stamp->dot));
  const HybridTime modified = object ? HybridTime::at(object->modified) : HybridTime();
  while (!survivors.empty()) {
    const catalog::Version newest = *core_.winner(survivors);
    if (object_survives && newest.time <= (stamp ? stamp->version.time : modified)) break;
    std::erase(survivors, newest);
    const auto restored = co_await restore_survivor(context, held, newest, lost, object);
    if (!is_not_found(restored)) co_return restored;
  }
  if (object_survives) co_return co_await importer_.import_write(held, *object, modified);
  core_.world.mark("what no store has any more is taken for removed");
  const LocalWrite removal;
  GODWIT_CO_CHECK(co_await intents_.begin_write(context, held, removal));
  const auto removed = co_await remove_replaced(context, core_.store, key, replaced);
  co_return co_await intents_.end_removal(context, held, removed);
}

/// Writes a surviving older version again under a new write ID, because peers regard the old ID as
/// overwritten and would delete the object. The write replaces only the lost version and old ID.
Task<void> Installer::restore_survivor(const Context& context, const Held& held,
                                       const catalog::Version& survivor, const Dot& lost,
                                       const ObjectInfo* object) {
  const std::string& key = held.key();
  catalog::VersionVector replaced;
  replaced.raise(survivor.dot);
  replaced.raise(lost);
  auto step = [&](catalog::CatalogTables& tables,
                  catalog::RowBatch& changes) -> Result<std::optional<catalog::Intent>> {
    if (tables.intents().contains(key)) return std::nullopt;
    return tables.begin(changes, key, survivor.time, replaced, survivor.epoch, {},
                        survivor.label().empty() ? nullptr : survivor.content);
  };
  GODWIT_CO_TRY(const auto intent, co_await core_.catalog.write(step, kv::Durability::now));
  if (!intent) co_return core_.in_doubt_error(key);
  const Fetcher::CopyRequest request{key, survivor, key, precondition_of(object),
                                     intents_.stamp(*intent)};
  auto stored = co_await fetcher_.fetch(context, request, kAnySource);
  stored = co_await intents_.end(context, held, std::move(stored));
  if (!stored) co_return fail(Error(stored.error()).with(Outcome::not_applied));
  core_.world.mark("the newest that is left takes the place of what was lost");
  co_return Result<void>();
}

/// Saves the current object as an old version (`keep_versions`) by a copy within the store, to
/// avoid a transfer. Errors: also not_found if the current object is a different version.
Task<StoredObject> Installer::copy_from_current(const Context& context,
                                                const Fetcher::CopyRequest& retained) {
  const auto name = parse_version_key(retained.key);
  if (!name) co_return no_such_object();
  if (core_.catalog.pending().contains(name->key))
    GODWIT_CO_CHECK(co_await core_.catalog.drain(context));
  GODWIT_CO_TRY(const catalog::KeyState entry, co_await core_.catalog.find(context, name->key));
  const auto current = core_.winner(entry.record.versions);
  if (!current || version_id(*current) != name->id || entry.stored.is_hole())
    co_return no_such_object();
  const Stamp stamp{retained.version.dot,
                    public_version(retained.version, core_.options.region),
                    {},
                    std::string(retained.version.label())};
  const Fetcher::CopyRequest request{name->key, *current, retained.key, retained.replaced, stamp};
  co_return co_await fetcher_.copy_own(context, request, entry.stored.etag);
}

}  // namespace godwit::replica
