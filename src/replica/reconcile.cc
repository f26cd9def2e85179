// How a replica makes its store and its catalog agree on a key where the store shows something
// else.
#include <algorithm>
#include <utility>

#include "replica/details.h"
#include "store/etag.h"

namespace godwit::replica {
namespace {

using catalog::CatalogTables;
using catalog::Changes;
using catalog::Dot;
using catalog::Intent;
using catalog::Record;
using catalog::StoredObject;

/// Until a key is looked at because a peer has asked for that.
constexpr Duration kUntilAsked = std::chrono::milliseconds(500);

transfer::Precondition precondition_of(const ObjectInfo* there) {
  return unchanged(there != nullptr, there != nullptr ? there->etag : "");
}

bool is_nowhere(const Result<void>& shown) {
  return !shown && shown.error().code() == Code::not_found;
}

bool holds(const Record& record, const Dot& dot) {
  return std::ranges::find(record.versions, dot, &catalog::Version::dot) != record.versions.end();
}

/// This side knows the version, and what has taken its place.
bool has_replaced(const Record& record, const Dot& dot) {
  return record.context.covers(dot) && !holds(record, dot);
}

/// A version that another write than the lost one has replaced cannot take that one's place.
bool is_replaced(const std::vector<Record>& answers, const Dot& lost, const Dot& dot) {
  return std::ranges::any_of(answers, [&](const Record& each) {
    return !each.context.covers(lost) && has_replaced(each, dot);
  });
}

/// All others that are known.
std::vector<catalog::Version> survivors(const std::vector<Record>& answers, const Record& own,
                                        const Dot& lost) {
  std::vector<catalog::Version> left = own.versions;
  for (const Record& each : answers) std::ranges::copy(each.versions, std::back_inserter(left));
  std::erase_if(left, [&](const auto& version) { return is_replaced(answers, lost, version.dot); });
  return left;
}

}  // namespace

/// The version of what the store shows, if that is what the catalog knows, or what the store was
/// told last; of no object: none. Absent: something else is there.
Task<std::optional<Version>> Replica::matches_catalog(const std::string& key,
                                                      const ObjectInfo* there) {
  GODWIT_CO_TRY(const catalog::Known known, co_await catalog_->find(key));
  const catalog::Version* const wanted = chosen(options_.policy, known.record.versions);
  if (there == nullptr) {
    const bool is_told = known.pending == kNothing || !known.stored.refusal.empty();
    co_return is_told || wanted == nullptr ? std::optional(Version()) : std::nullopt;
  }
  const auto stamp = stamp_of(there->metadata, options_.owner_of(key));
  if (stamp && known.pending == stamp->dot) co_return stamp->version;
  if (wanted == nullptr) co_return std::nullopt;
  const bool is_stamped = stamp && stamp->dot == wanted->dot;
  const bool is_token_known = !known.stored.etag.empty() && !is_doubtful(there->etag);
  const bool is_as_recorded = is_token_known && there->etag == known.stored.etag;
  // A file that others have changed in place has its stamp still, and another token.
  if (!is_as_recorded && (is_token_known || !is_stamped)) co_return std::nullopt;
  if (is_stamped) co_return stamp->version;
  // Others have written it, or it equals a version that another store has.
  co_return Version{.epoch = 1, .time = wanted->time, .region = options_.region};
}

Task<void> Replica::reconcile(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
  co_return co_await reconcile_locked(context, key);
}

/// Others have written to the store, a late write has landed, the store was set back, or the
/// catalog is new. With the key's lock.
Task<void> Replica::reconcile_locked(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const bool settled, co_await is_settled(context, key));
  if (!settled) co_return not_settled(*store_, key);
  GODWIT_CO_TRY(const auto there, co_await look(context, *store_, key));
  GODWIT_CO_TRY(const auto version, co_await matches_catalog(key, there ? &*there : nullptr));
  if (version) co_return Result<void>();
  GODWIT_CO_TRY(const catalog::Known known, co_await catalog_->find(key));
  const KeyRecord record{.expected = copy_of(chosen(options_.policy, known.record.versions)),
                         .stored = known.stored,
                         .seen = seen(known.record, catalog_->self().clock),
                         .is_of_target = is_target()};
  Result<void> done;
  if (there) {
    done = co_await reconcile_object(context, *there, record);
  } else {
    done = co_await restore_expected(context, key, record.expected, nullptr);
  }
  // For a reader that would mean that there is no object.
  if (is_nowhere(done)) co_return not_settled(*store_, key);
  co_return done;
}

/// What to do about each finding of `classify`.
Task<void> Replica::reconcile_object(const Context& context, const ObjectInfo& there,
                                     const KeyRecord& record) {
  const auto stamp = stamp_of(there.metadata, options_.owner_of(there.key));
  const FoundObject object{.stamp = stamp, .size = there.size, .modified = there.modified};
  const Finding finding = classify(object, record, verifier_.copy());
  if (finding == Finding::external)
    co_return co_await import_external(there, time_of_external(there));
  if (finding == Finding::unheard_write) co_return co_await adopt_version(context, *stamp, there);
  bool is_recorded = finding == Finding::recorded;
  if (finding == Finding::possibly_recorded) {
    GODWIT_CO_TRY(is_recorded,
                  co_await fetcher_.is_shown_by_peer(context, there, *record.expected));
  }
  if (is_recorded) co_return co_await record_etag(there.key, there);
  // It is an old one, or seems so, and goes. What others may have put there on purpose is kept.
  const std::uint64_t modified = HybridTime::at(there.modified).value;
  Dot as{.replica = catalog_->self().id, .counter = modified};
  if (finding == Finding::replaced_write) as = stamp->dot;
  const bool is_known = finding == Finding::replaced_write && verifier_.copy();
  if (!is_known) GODWIT_CO_CHECK(co_await fetcher_.keep(context, there, as));
  co_return co_await restore_expected(context, there.key, record.expected, &there);
}

/// The object is the one that is known.
Task<void> Replica::record_etag(const std::string& key, const ObjectInfo& there) {
  auto step = [&](CatalogTables& tables, Changes& changes) {
    return tables.note_stored(changes, key, {there.size, there.etag});
  };
  co_return co_await catalog_->write(step, kv::Durability::later);
}

/// The catalog has lost a write, or never had it: the object tells.
Task<void> Replica::adopt_version(const Context& context, const Stamp& stamp,
                                  const ObjectInfo& there) {
  const catalog::Version version{.dot = stamp.dot, .time = stamp.version.time};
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
  // It loses a conflict, and will be replaced here.
  GODWIT_CO_CHECK(co_await fetcher_.keep(context, there, stamp.dot));
  is_kept = true;
  GODWIT_CO_CHECK(co_await catalog_->write(step, kv::Durability::later));
  co_return Result<void>();
}

/// At a target it loses against every version that the primary has: the store may have been filled
/// from an old backup, whose files are new.
HybridTime Replica::time_of_external(const ObjectInfo& there) const {
  if (!is_target()) return HybridTime::at(there.modified);
  const bool is_first_kept = options_.policy == ConflictPolicy::first_write_wins;
  return is_first_kept ? HybridTime::at(world_.wall_now()) : HybridTime{1};
}

/// An object that others have put, or changed in place, becomes a write of this replica.
Task<void> Replica::import_external(const ObjectInfo& there, HybridTime time) {
  const std::string& key = there.key;
  world_.mark("what others have written is taken in");
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<bool> {
    if (tables.intents().contains(key)) return false;
    GODWIT_TRY(time, later_than_known(changes, key, time));
    GODWIT_CHECK(tables.begin(changes, key, time, std::nullopt));
    GODWIT_CHECK(tables.finish(changes, key, StoredObject{there.size, there.etag}));
    return true;
  };
  GODWIT_CO_TRY(const bool imported, co_await catalog_->write(step, kv::Durability::later));
  if (!imported) co_return not_settled(*store_, key);
  ++imported_;
  co_return Result<void>();
}

/// Brings the store the version that it should have in place of what is there; null: nothing.
Task<void> Replica::restore_expected(const Context& context, const std::string& key,
                                     const std::optional<catalog::Version>& expected,
                                     const ObjectInfo* there) {
  world_.mark("a store is given what it should have");
  ++restored_;
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<void> {
    GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, key));
    const Record as_it_is{.versions = old.record.versions, .context = {}};
    tables.begin_copy(changes, key, as_it_is, expected ? expected->dot : kNothing);
    return {};
  };
  GODWIT_CO_CHECK(co_await catalog_->write(step, kv::Durability::now));
  const transfer::Precondition replaced = precondition_of(there);
  auto done = co_await show(context, key, expected, replaced, kAnybody);
  if (done && expected && there == nullptr) ++put_back_;
  if (!expected || !is_nowhere(done)) co_return done;
  co_return co_await replace_lost(context, key, *expected, there);
}

/// A version that no store has any more; all peers have answered. Nothing but a removal is one, so
/// this takes the first that holds:
/// 1. A peer knows what has replaced it: this store shows that too.
/// 2. Some store has an older version, or one of a conflict: the newest takes its place.
/// 3. There is no version of the key anywhere: it is removed.
Task<void> Replica::replace_lost(const Context& context, const std::string& key,
                                 const catalog::Version& lost, const ObjectInfo* there) {
  GODWIT_CO_TRY(const std::vector<Record> answers, co_await fetcher_.ask_all(context, key));
  for (const Record& each : answers) {
    if (!has_replaced(each, lost.dot)) continue;
    co_return co_await take_replacement(context, key, each, there);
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
  const auto removed = co_await remove_replaced(context, *store_, key, precondition_of(there));
  Result<StoredObject> sent;
  if (!removed) sent = std::unexpected(removed.error());
  end(key, sent);
  co_return removed;
}

/// Makes this store, and its catalog, show what a peer knows of the key.
Task<void> Replica::take_replacement(const Context& context, const std::string& key,
                                     const Record& known, const ObjectInfo* there) {
  const auto expected = copy_of(chosen(options_.policy, known.versions));
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<void> {
    tables.begin_copy(changes, key, known, expected ? expected->dot : kNothing);
    return {};
  };
  GODWIT_CO_CHECK(co_await catalog_->write(step, kv::Durability::now));
  const transfer::Precondition replaced = precondition_of(there);
  co_return co_await show(context, key, expected, replaced, kAnybody);
}

/// Puts a version anew, as a write of this replica: else whoever knows that it was replaced would
/// remove it. It replaces the lost one and its own former self, and nothing else.
Task<void> Replica::restore_survivor(const Context& context, const std::string& key,
                                     const Survivor& survivor, const ObjectInfo* there) {
  const catalog::Version& version = survivor.version;
  catalog::Clock replaced;
  replaced.raise(version.dot);
  replaced.raise(survivor.lost);
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<std::optional<Intent>> {
    if (tables.intents().contains(key)) return std::nullopt;
    return tables.begin(changes, key, version.time, replaced);
  };
  GODWIT_CO_TRY(const auto intent, co_await catalog_->write(step, kv::Durability::now));
  if (!intent) co_return not_settled(*store_, key);
  const Fetcher::Wanted wanted{.key = key,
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
  if (rechecked_.insert(key).second) tasks_.spawn(look_again(key));
}

/// Not while the peer waits: it holds the key there, and may be asked for it by this one. After a
/// pause, for looking may make this one ask the peer to look.
asio::awaitable<void> Replica::look_again(std::string key) {
  const Context patient =
      Context(world_).with_cancel(stopped_.token()).with_timeout(options_.probe_timeout);
  (void)co_await patient.sleep(kUntilAsked);
  (void)co_await reconcile(patient, key);
  rechecked_.erase(key);
}

}  // namespace godwit::replica
