// Replica: reconciling a key whose object in the store does not match the catalog.
#include <algorithm>
#include <utility>

#include "replica/archive.h"
#include "replica/details.h"
#include "replica/version_key.h"
#include "store/etag.h"

namespace godwit::replica {
namespace {

using catalog::CatalogTables;
using catalog::Changes;
using catalog::Dot;
using catalog::Intent;
using catalog::Record;
using catalog::StoredObject;

/// Delay before a key is reconciled at a peer's request.
constexpr Duration kUntilAsked = std::chrono::milliseconds(500);

template <class T>
bool is_nowhere(const Result<T>& shown) {
  return !shown && shown.error().code() == Code::not_found;
}

FoundObject found_object(const ObjectInfo& there, const Owner& owner) {
  return {.stamp = stamp_of(there.metadata, owner), .size = there.size, .modified = there.modified};
}

/// Returns a synthetic dot that names an external object in the conflict archive.
Dot dot_of_external(catalog::ReplicaId own, const ObjectInfo& there) {
  return {.replica = own, .counter = HybridTime::at(there.modified).value};
}

bool holds(const Record& record, const Dot& dot) {
  return std::ranges::find(record.versions, dot, &catalog::Version::dot) != record.versions.end();
}

/// Returns true if `record` has seen version `dot` and has replaced it.
bool has_replaced(const Record& record, const Dot& dot) {
  return record.context.covers(dot) && !holds(record, dot);
}

/// Returns true if a write other than `lost` replaced version `dot`, which then cannot survive.
bool is_replaced(const std::vector<Record>& answers, const Dot& lost, const Dot& dot) {
  return std::ranges::any_of(answers, [&](const Record& each) {
    return !each.context.covers(lost) && has_replaced(each, dot);
  });
}

/// Returns the known versions that could take the place of the version `lost`.
std::vector<catalog::Version> survivors(const std::vector<Record>& answers, const Record& own,
                                        const Dot& lost) {
  std::vector<catalog::Version> left = own.versions;
  for (const Record& each : answers) std::ranges::copy(each.versions, std::back_inserter(left));
  std::erase_if(left, [&](const auto& version) { return is_replaced(answers, lost, version.dot); });
  return left;
}

}  // namespace

/// Checks the store's response `there` (null: no object) against the catalog and any pending write.
/// On a match, returns the object's version, or an empty Version if there is no object. Returns
/// nullopt on a mismatch.
Task<std::optional<Version>> Replica::matches_catalog(const std::string& key,
                                                      const ObjectInfo* there) {
  GODWIT_CO_TRY(const catalog::Known known, co_await catalog_->find(key));
  const catalog::Version* const wanted = chosen(options_.policy, known.record.versions);
  if (there == nullptr) {
    const bool stays_away = known.stored.is_removed() && !is_target() && !verifier_.copy();
    const bool is_refused = known.stored.gap == catalog::Gap::refused;
    co_return known.pending == kNothing || stays_away || is_refused || wanted == nullptr
        ? std::optional(Version())
        : std::nullopt;
  }
  const auto stamp = stamp_of(there->metadata, options_.owner_of(key));
  if (stamp && known.pending == stamp->dot) co_return stamp->version;
  if (wanted == nullptr || known.stored.is_removed()) co_return std::nullopt;
  const bool is_stamped = stamp && stamp->dot == wanted->dot;
  const bool is_token_known = !known.stored.etag.empty() && !is_doubtful(there->etag);
  const bool is_as_recorded = is_token_known && there->etag == known.stored.etag;
  // A file that was edited in place still has its stamp, but has a different ETag.
  if (!is_as_recorded && (is_token_known || !is_stamped)) co_return std::nullopt;
  if (is_stamped) co_return stamp->version;
  // No matching stamp: this is an imported external write, or it equals a peer's version.
  co_return public_version(*wanted, options_.region);
}

Task<KeyRecord> Replica::key_record(const std::string& key) const {
  GODWIT_CO_TRY(const catalog::Known known, co_await catalog_->find(key));
  const auto expected = copy_of(chosen(options_.policy, known.record.versions));
  // Treat any change to a retained version as damage, never as an external write.
  const bool is_of_target = !imports() || (expected && is_version_key(key));
  const bool is_open_to_others = !is_version_key(key) && !given_up_.contains(key);
  co_return KeyRecord{
      .expected = expected,
      .stored = known.stored,
      .seen = seen(known.record, catalog_->self().clock),
      .is_of_target = is_of_target,
      .others_write = options_.detection.others_write && is_open_to_others,
      .has_late_writes = !store_->capabilities().no_late_writes || !is_open_to_others};
}

Task<void> Replica::reconcile(const Context& context, const std::string& key) {
  GODWIT_CO_CHECK(co_await verifier_.until_open(context));
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
  co_return co_await reconcile_locked(context, key);
}

/// Reconciles a key after a read found `there` (null: no object), which does not match the catalog.
/// Errors: also not_found for an unmanaged object.
Task<void> Replica::reconcile_for_read(const Context& context, const std::string& key,
                                       const ObjectInfo* there) {
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
  GODWIT_CO_CHECK(co_await reconcile_locked(context, key));
  if (there == nullptr || imports() || catalog_->pending().contains(key)) co_return Result<void>();
  GODWIT_CO_TRY(const KeyRecord record, co_await key_record(key));
  if (!record.expected) co_return no_such_object();
  co_return Result<void>();
}

Task<ExternalChange> Replica::import_change(const Context& context, const std::string& key,
                                            const ChangeHint& hint) {
  GODWIT_CO_CHECK(check_user_key(key));
  GODWIT_CO_CHECK(co_await verifier_.until_open(context));
  const Context patient = context.with_timeout(options_.probe_timeout);
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(patient, key));
  if (hint.etag) {
    GODWIT_CO_TRY(const catalog::Entry known, co_await catalog_->find_latest(key));
    const bool is_as_known =
        hint.etag->empty() ? known.record.versions.empty() : *hint.etag == known.stored.etag;
    if (is_as_known) co_return ExternalChange::own_write;
  }
  ReconcileOptions stance{.wait_until_stable = true};
  if (!hint.may_be_removed) stance.absence = ReconcileOptions::Absence::is_left;
  GODWIT_CO_TRY(const ExternalChange change, co_await reconcile_locked(context, key, stance));
  external_.forget(key);
  // `read_key` syncs the catalog, which makes the import durable.
  if (change != ExternalChange::none) GODWIT_CO_CHECK(co_await catalog_->read_key(key));
  co_return change;
}

Task<void> Replica::reconcile_locked(const Context& context, const std::string& key) {
  const ReconcileOptions as_it_is;
  GODWIT_CO_CHECK(co_await reconcile_locked(context, key, as_it_is));
  co_return Result<void>();
}

/// Makes the store and the catalog agree on `key`. They can differ after an external change, a late
/// write or a restore from a backup, or if the catalog is new. REQUIRES: the key's lock is held.
Task<ExternalChange> Replica::reconcile_locked(const Context& context, const std::string& key,
                                               ReconcileOptions stance) {
  GODWIT_CO_TRY(const bool is_resolved, co_await resolve_doubt(context, key));
  if (!is_resolved) co_return write_in_doubt(*store_, key);
  GODWIT_CO_TRY(const auto there, co_await look(context, *store_, key));
  // The previous write may have finished, with its result still queued for commit.
  if (catalog_->pending().contains(key)) GODWIT_CO_CHECK(co_await catalog_->find_latest(key));
  GODWIT_CO_TRY(const auto version, co_await matches_catalog(key, there ? &*there : nullptr));
  if (version) co_return ExternalChange::none;
  GODWIT_CO_TRY(const KeyRecord record, co_await key_record(key));
  Result<ExternalChange> done;
  if (there) {
    done = co_await reconcile_object(context, *there, record, stance);
  } else {
    done = co_await reconcile_absence(context, key, record, stance);
  }
  // Report an in-doubt write, because not_found would mean that the object does not exist.
  if (is_nowhere(done)) co_return write_in_doubt(*store_, key);
  co_return done;
}

/// Handles a missing object. Restores the object if the store lost it, or records an external
/// delete if Detection allows external deletes.
Task<ExternalChange> Replica::reconcile_absence(const Context& context, const std::string& key,
                                                const KeyRecord& record, ReconcileOptions stance) {
  const Detection& detection = options_.detection;
  bool is_removal =
      !is_target() && !is_version_key(key) &&
      (detection.propagate_removals || (detection.others_write && roles_.has_primary));
  if (stance.absence == ReconcileOptions::Absence::is_left && !is_version_key(key)) {
    co_return ExternalChange::kept;
  }
  if (is_removal) {
    GODWIT_CO_TRY(is_removal, co_await verifier_.is_whole(context));
  }
  if (!is_removal) {
    GODWIT_CO_CHECK(co_await restore_expected(context, key, record.expected, nullptr, kAnybody));
    co_return ExternalChange::none;
  }
  const bool may_go =
      detection.propagate_removals && stance.absence == ReconcileOptions::Absence::counts;
  if (may_go && external_.take_removal(world_.mono_now())) {
    GODWIT_CO_CHECK(co_await record_removal(key));
    co_return ExternalChange::removed;
  }
  const bool is_held = detection.propagate_removals;
  StoredObject gone{.size = record.stored.size, .etag = {}, .gap = catalog::Gap::kept};
  if (is_held) gone.gap = catalog::Gap::held;
  GODWIT_CO_CHECK(co_await record_stored(key, gone));
  co_return is_held ? ExternalChange::held : ExternalChange::kept;
}

/// Handles an unexpected object according to the result of `classify`.
Task<ExternalChange> Replica::reconcile_object(const Context& context, const ObjectInfo& there,
                                               const KeyRecord& record, ReconcileOptions stance) {
  const std::string& key = there.key;
  const FoundObject object = found_object(there, options_.owner_of(key));
  Finding finding = classify(object, record, verifier_.copy());
  if (finding == Finding::reused_stamp) {
    // This is an external write, unless the whole store was restored and that is not yet detected.
    GODWIT_CO_TRY(const bool is_whole, co_await verifier_.is_whole(context));
    finding = is_whole ? Finding::external : Finding::replaced_write;
  }
  if (finding == Finding::unmanaged && !stance.imports_unmanaged) {
    has_unmanaged_ = true;
    ++unmanaged_count_;
    co_return ExternalChange::none;
  }
  if (finding == Finding::external || finding == Finding::unmanaged) {
    const Duration age = world_.wall_now() - there.modified;
    if (stance.wait_until_stable && !external_.is_ready(key, age, world_.mono_now())) {
      co_return fail(Error(Code::unavailable, "the object was modified too recently to import")
                         .at(location_of(*store_, "head", key)));
    }
    GODWIT_CO_CHECK(co_await import_external(there, time_of_external(there)));
    if (finding == Finding::unmanaged) {
      ++unmanaged_imported_;
      unmanaged_count_is_stale_ = has_unmanaged_;
    }
    co_return ExternalChange::written;
  }
  if (finding == Finding::unheard_write) {
    GODWIT_CO_CHECK(co_await import_version(context, *object.stamp, there));
    co_return ExternalChange::none;
  }
  bool is_recorded = finding == Finding::recorded;
  if (finding == Finding::possibly_recorded) {
    GODWIT_CO_TRY(is_recorded, co_await fetcher_.is_held_by_peer(context, there, *record.expected));
  }
  if (is_recorded) {
    const StoredObject stored{there.size, there.etag};
    GODWIT_CO_CHECK(co_await record_stored(key, stored));
    co_return ExternalChange::none;
  }
  // The object is stale, or appears to be, so replace it. Archive it first unless it is certainly
  // stale, because someone may have put it there deliberately.
  const bool is_old = finding == Finding::replaced_write;
  const Dot as = is_old ? object.stamp->dot : dot_of_external(self().id, there);
  const bool is_known = is_old && (verifier_.copy() || is_version_key(key));
  if (!is_known) GODWIT_CO_CHECK(co_await fetcher_.keep(context, there, archive_key(as, key)));
  GODWIT_CO_CHECK(co_await restore_expected(context, key, record.expected, &there, kAnybody));
  co_return ExternalChange::none;
}

/// Records the attributes of the expected version, or a gap, without changing the key's versions.
Task<void> Replica::record_stored(const std::string& key, StoredObject stored) {
  auto step = [&](CatalogTables& tables, Changes& changes) {
    return tables.note_stored(changes, key, stored);
  };
  co_return co_await catalog_->write(step, kv::Durability::later);
}

/// Records an external change as a local write. `time` is absent for a delete. Does not write to
/// the store, because the external program may be writing the key again.
Task<void> Replica::record_external(const std::string& key, std::optional<HybridTime> time,
                                    StoredObject stored) {
  const std::uint32_t epoch = epoch_of_writes();
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<bool> {
    if (tables.intents().contains(key)) return false;
    if (time) {
      GODWIT_TRY(time, later_than_known(changes, key, *time));
    }
    GODWIT_CHECK(tables.begin(changes, key, time, std::nullopt, epoch));
    GODWIT_CHECK(tables.finish(changes, key, stored));
    return true;
  };
  GODWIT_CO_TRY(const bool is_recorded, co_await catalog_->write(step, kv::Durability::later));
  if (!is_recorded) co_return write_in_doubt(*store_, key);
  external_.forget(key);
  co_return Result<void>();
}

Task<void> Replica::record_removal(const std::string& key) {
  world_.mark("what others have removed is removed everywhere");
  return record_external(key, std::nullopt, {});
}

Task<void> Replica::import_external(const ObjectInfo& there, HybridTime time) {
  world_.mark("what others have written is taken in");
  return record_external(there.key, time, {there.size, there.etag});
}

/// Records a delete if an externally deleted version reached no peer, so no peer waits for it.
Task<void> Replica::drop_if_nowhere(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
  GODWIT_CO_TRY(const KeyRecord record, co_await key_record(key));
  if (!record.stored.is_removed() || !record.expected) co_return Result<void>();
  GODWIT_CO_TRY(const std::vector<Record> answers, co_await fetcher_.ask_all(context, key));
  const auto has_it = [&](const Record& each) { return holds(each, record.expected->dot); };
  if (std::ranges::any_of(answers, has_it)) co_return Result<void>();
  co_return co_await record_removal(key);
}

Task<void> Replica::accept_removal(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
  GODWIT_CO_CHECK(co_await until_resolved(context, key));
  GODWIT_CO_TRY(const auto there, co_await look(context, *store_, key));
  if (there) co_return fail(Code::precondition_failed, "'" + key + "' was written again");
  GODWIT_CO_TRY(const bool is_whole, co_await verifier_.is_whole(context));
  if (!is_whole) {
    co_return fail(Code::precondition_failed,
                   name() + " was emptied or rolled back, and is being refilled");
  }
  GODWIT_CO_CHECK(co_await record_removal(key));
  GODWIT_CO_CHECK(co_await catalog_->read_key(key));  // syncs the catalog
  co_return Result<void>();
}

Task<void> Replica::repair_object(const Context& context, const std::string& key, Peer& source) {
  GODWIT_CO_TRY(const catalog::FeedEntry offer, co_await source.read_key(context, key));
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
  GODWIT_CO_CHECK(co_await until_resolved(context, key));
  GODWIT_CO_CHECK(co_await catalog_->find_latest(key));
  GODWIT_CO_TRY(const KeyRecord record, co_await key_record(key));
  GODWIT_CO_TRY(const auto there, co_await look(context, *store_, key));
  if (!there) co_return co_await reconcile_locked(context, key);
  const Dot as = dot_of_external(self().id, *there);
  const auto kept = co_await fetcher_.keep(context, *there, resolved_key(as, key));
  // An unreadable object is not worth archiving, so continue with the repair.
  if (!kept && kept.error().code() != Code::corrupted) co_return kept;
  const bool has_it = copy_of(chosen(options_.policy, offer.record.versions)) == record.expected;
  const Fetcher::Source first = has_it ? Fetcher::Source::of(source, offer) : kAnybody;
  co_return co_await restore_expected(context, key, record.expected, &*there, first);
}

/// Records a write that the catalog has lost or never had, from the object's stamp.
Task<void> Replica::import_version(const Context& context, const Stamp& stamp,
                                   const ObjectInfo& there) {
  const catalog::Version version{stamp.dot, stamp.version.time, stamp.version.epoch};
  Record offer{.versions = {version}, .context = stamp.context};
  offer.context.raise(stamp.dot);
  bool is_kept = false;
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<bool> {
    GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, there.key));
    const bool is_shown = compare(old, tables.self().clock, offer, {}).after == version;
    if (!is_shown && !is_kept) return false;
    GODWIT_CHECK(tables.take(changes, there.key, offer));
    if (is_shown) GODWIT_CHECK(tables.note_stored(changes, there.key, {there.size, there.etag}));
    return true;
  };
  GODWIT_CO_TRY(const bool is_taken, co_await catalog_->write(step, kv::Durability::later));
  if (is_taken) co_return Result<void>();
  // The version loses a conflict and will be overwritten, so archive it first.
  GODWIT_CO_CHECK(co_await fetcher_.keep(context, there, archive_key(stamp.dot, there.key)));
  is_kept = true;
  GODWIT_CO_CHECK(co_await catalog_->write(step, kv::Durability::later));
  co_return Result<void>();
}

/// Returns the timestamp for importing an external write. At a target, the timestamp loses against
/// every version of the primary, because the store may have been filled from an old backup whose
/// files have recent modification times.
HybridTime Replica::time_of_external(const ObjectInfo& there) const {
  if (imports()) return HybridTime::at(there.modified);
  const bool is_first_kept = options_.policy == ConflictPolicy::first_write_wins;
  return is_first_kept ? HybridTime::at(world_.wall_now()) : kUnmanagedObjectTime;
}

/// Replaces `there` (null: no object) with the `expected` version, or with no object.
Task<void> Replica::restore_expected(const Context& context, const std::string& key,
                                     const std::optional<catalog::Version>& expected,
                                     const ObjectInfo* there, const Fetcher::Source& source) {
  world_.mark("a store is given what it should have");
  ++restored_;
  GODWIT_CO_TRY(catalog::Entry old, co_await catalog_->find_latest(key));
  const Record as_it_is{.versions = std::move(old.record.versions), .context = {}};
  GODWIT_CO_CHECK(co_await begin_copy(key, as_it_is, expected));
  const transfer::Precondition replaced = precondition_of(there);
  const auto shown = co_await deliver(context, key, expected, replaced, source);
  if (expected && is_nowhere(shown))
    co_return co_await replace_lost(context, key, *expected, there);
  if (!shown) co_return std::unexpected(shown.error());
  if (expected && there == nullptr && old.stored.gap == catalog::Gap::none) ++put_back_;
  co_return Result<void>();
}

/// Handles a version that no store holds any more. Requires a response from every peer. Data loss
/// must not turn into a delete while any version survives, so the first applicable rule is used:
/// 1. A peer knows the write that replaced the version: apply that write.
/// 2. Some store holds an older or concurrent version: the newest of them becomes current.
/// 3. No version of the key exists anywhere: record a delete.
Task<void> Replica::replace_lost(const Context& context, const std::string& key,
                                 const catalog::Version& lost, const ObjectInfo* there) {
  GODWIT_CO_TRY(const std::vector<Record> answers, co_await fetcher_.ask_all(context, key));
  const transfer::Precondition replaced = precondition_of(there);
  for (const Record& each : answers) {
    if (!has_replaced(each, lost.dot)) continue;
    const auto replacement = copy_of(chosen(options_.policy, each.versions));
    GODWIT_CO_CHECK(co_await begin_copy(key, each, replacement));
    GODWIT_CO_CHECK(co_await deliver(context, key, replacement, replaced, kAnybody));
    co_return Result<void>();
  }
  GODWIT_CO_TRY(const catalog::Known known, co_await catalog_->find(key));
  std::vector<catalog::Version> left = survivors(answers, known.record, lost.dot);
  const auto stamp = there ? stamp_of(there->metadata, options_.owner_of(key)) : std::nullopt;
  const bool is_left = there != nullptr && !(stamp && is_replaced(answers, lost.dot, stamp->dot));
  HybridTime own_time;
  if (is_left) own_time = stamp ? stamp->version.time : HybridTime::at(there->modified);
  while (!left.empty()) {
    const catalog::Version newest = *chosen(options_.policy, left);
    if (is_left && newest.time <= own_time) break;
    std::erase(left, newest);
    const auto restored = co_await restore_survivor(context, key, {newest, lost.dot}, there);
    if (!is_nowhere(restored)) co_return restored;
  }
  if (is_left) co_return co_await import_external(*there, HybridTime::at(there->modified));
  world_.mark("what no store has any more is taken for removed");
  GODWIT_CO_CHECK(co_await begin(context, key, std::nullopt));
  const auto removed = co_await remove_replaced(context, *store_, key, replaced);
  end_removal(key, removed);
  co_return removed;
}

/// Writes a surviving version again as a new local write. With its old dot, peers that know it as
/// replaced would delete it. The write replaces only the lost version and the survivor's old dot.
Task<void> Replica::restore_survivor(const Context& context, const std::string& key,
                                     const Survivor& survivor, const ObjectInfo* there) {
  const catalog::Version& version = survivor.version;
  catalog::Clock replaced;
  replaced.raise(version.dot);
  replaced.raise(survivor.lost);
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<std::optional<Intent>> {
    if (tables.intents().contains(key)) return std::nullopt;
    return tables.begin(changes, key, version.time, replaced, version.epoch);
  };
  GODWIT_CO_TRY(const auto intent, co_await catalog_->write(step, kv::Durability::now));
  if (!intent) co_return write_in_doubt(*store_, key);
  const Fetcher::CopyRequest wanted{.key = key,
                                    .version = version,
                                    .target_key = key,
                                    .replaced = precondition_of(there),
                                    .as = stamp_of_own(*intent, version.time)};
  const auto sent = co_await fetcher_.fetch(context, wanted, kAnybody);
  end(key, sent);
  if (!sent) co_return fail(Error(sent.error()).with(Outcome::not_applied));
  world_.mark("the newest that is left takes the place of what was lost");
  co_return Result<void>();
}

void Replica::recheck(const std::string& key) {
  if (stopped_.token().cancelled()) return;
  if (rechecked_.insert(key).second) tasks_.spawn(recheck_key(key));
}

/// Reconciles a key for `recheck`. Runs in the background, because the requesting peer holds its
/// lock on the key and reconciling may query that peer. The delay keeps two replicas from
/// triggering each other's rechecks in a tight loop.
asio::awaitable<void> Replica::recheck_key(std::string key) {
  const Context patient =
      Context(world_).with_cancel(stopped_.token()).with_timeout(options_.probe_timeout);
  (void)co_await patient.sleep(kUntilAsked);
  (void)co_await reconcile(patient, key);
  (void)co_await drop_if_nowhere(patient, key);
  rechecked_.erase(key);
}

}  // namespace godwit::replica
