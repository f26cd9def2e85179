#include "replica/reconcile/intent_log.h"

#include <algorithm>
#include <utility>

#include "replica/reconcile/safety_tombstones.h"
#include "store/objects.h"

namespace godwit::replica {
namespace {

using catalog::CatalogTables;
using catalog::Dot;
using catalog::Intent;
using catalog::RowBatch;
using catalog::StoredObject;

/// Polling interval of a write that waits to learn the outcome of the key's previous write.
constexpr Duration kPollInterval = std::chrono::milliseconds(500);
/// How long to remember a write that got no response and was presumed not applied.
constexpr Duration kAbandonedRetention = std::chrono::minutes(10);
/// Maximum number of times that a write is sent while the store gives no definite response.
constexpr int kMaxSends = 3;
/// Limits of one `resolve_all`: the wait for each key's lock, and the number of keys that may fail.
constexpr Duration kLockTimeout = std::chrono::seconds(1);
constexpr int kMaxFailedChecks = 4;

/// Returns `time`, raised above the times of the key's versions, which may come from a fast clock.
Result<HybridTime> after_known_versions(const RowBatch& changes, const std::string& key,
                                        HybridTime time) {
  GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, key));
  for (const catalog::Version& version : old.record.versions) {
    time = std::max(time, HybridTime{version.time.value + 1});
  }
  return time;
}

/// Adds the intent of `write` to the catalog. REQUIRES: the key has no pending write.
Result<Intent> begin_local(CatalogTables& tables, RowBatch& changes, const std::string& key,
                           const LocalWrite& write, std::uint32_t epoch) {
  std::optional<HybridTime> time = write.time;
  if (time) {
    GODWIT_TRY(time, after_known_versions(changes, key, *time));
  }
  std::optional<catalog::VersionVector> replaced = write.merged;
  if (!write.replaced.empty()) {
    GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, key));
    replaced = seen(old.record, tables.self().clock);
    replaced->join(write.replaced);
  }
  return tables.begin(changes, key, time, std::move(replaced), epoch, write.expected_object,
                      write.content, write.firmness, write.origin_epoch);
}

/// Returns true if the key is a hole, and its pending write only repeats the key's own row.
bool is_filling_hole(const catalog::KeyState& state) {
  return state.stored.is_hole() && state.change.context.empty() &&
         state.change.versions == state.record.versions;
}

Task<StoredObject> send_removal(const Context& context, Store& store, const std::string& key) {
  GODWIT_CO_CHECK(co_await remove_one(context, store, key));
  co_return StoredObject();
}

}  // namespace

IntentLog::IntentLog(ReplicaCore& core, SafetyCopies& safety_copies, CutKeeper& keeper,
                     Reconcile reconcile)
    : core_(core),
      safety_copies_(safety_copies),
      keeper_(keeper),
      reconcile_(std::move(reconcile)) {
  const bool has_late_writes = !core_.store.capabilities().no_late_writes;
  for (const auto& [key, write] : core_.catalog.pending()) {
    mark_in_doubt(key, has_late_writes ? core_.options.late_write_window : Duration::zero());
    uncommitted_.insert(key);
    // The previous process may have been abandoning this write.
    if (has_late_writes) safety_copies_.expect_unused();
  }
}

Task<void> IntentLog::load() {
  const MonoTime window_end = core_.world.mono_now() + core_.options.late_write_window;
  const Context context(core_.world);
  const std::string table = catalog::exposure_key("");
  for (std::string after;;) {
    GODWIT_CO_TRY(const auto rows, co_await core_.catalog.raw_rows(context, table, after));
    if (rows.empty()) co_return Result<void>();
    for (const kv::Row& row : rows) {
      GODWIT_CO_CHECK(core_.exposed.decode(row.key.substr(table.size()), row.value, window_end));
    }
    after = rows.back().key;
  }
}

Task<IntentLog::Executed> IntentLog::execute(const Context& context, const Held& held,
                                             const LocalWrite& write, const Send& send,
                                             Resend resend) {
  // A local store reports an unknown outcome if an fsync fails. Such a write must not be
  // acknowledged, even though the store shows it.
  const bool is_remote = !core_.store.capabilities().no_late_writes;
  const int max_sends = resend == Resend::if_in_doubt && is_remote ? kMaxSends : 1;
  GODWIT_CO_TRY(Intent intent, co_await begin_write(context, held, write));
  for (int sends = 1;; ++sends) {
    GODWIT_ASSERT(is_logged(held, intent.stored_dot));
    const bool may_keep = intent.entry && keeper_.may_need(held.key(), *intent.entry);
    auto sending = may_keep
                       ? keeper_.replace(context, held, *intent.entry, [&] { return send(intent); })
                       : send(intent);
    auto stored = co_await std::move(sending);
    stored = co_await end(context, held, std::move(stored));
    if (stored) co_return Executed{std::move(intent), *std::move(stored)};
    Error error = std::move(stored).error();
    const bool may_resend =
        max_sends > sends && error.outcome() == Outcome::unknown && error.retry() == Retry::later;
    // An abandoned attempt can still reach the store, so the outcome remains unknown.
    if (sends > 1) error = std::move(error).with(Outcome::unknown);
    if (!may_resend) co_return fail(std::move(error));
    core_.report("confirm a write, which is therefore retried", Result<void>(fail(Error(error))));
    // The store can fail the safety copy too, so try twice. Even a `resolve` that fails may have
    // found that the write took effect.
    bool is_resolved = (co_await resolve(context, held)).has_value();
    if (!is_resolved) is_resolved = (co_await resolve(context, held)).has_value();
    auto entry = co_await core_.catalog.find_latest(context, held.key());
    if (!entry) co_return fail(std::move(error));
    // A delete that took effect is simply repeated, because it leaves no version to look for.
    if (holds(entry->record.versions, *intent.own)) {
      co_return Executed{std::move(intent), std::move(entry->stored)};
    }
    if (!is_resolved) co_return fail(std::move(error));
    auto next = co_await begin_write(context, held, write);
    if (!next) co_return fail(std::move(error));
    core_.world.mark("an in-doubt write is sent again");
    intent = *std::move(next);
  }
}

Task<Intent> IntentLog::remove(const Context& context, const Held& held, const LocalWrite& write) {
  const Send send = [&](const Intent& /*intent*/) {
    return send_removal(context, core_.store, held.key());
  };
  GODWIT_CO_TRY(Executed done, co_await execute(context, held, write, send, Resend::if_in_doubt));
  co_return std::move(done.intent);
}

Task<Intent> IntentLog::begin_write(const Context& context, const Held& held,
                                    const LocalWrite& write) {
  const std::string& key = held.key();
  const std::uint32_t epoch = write.epoch.value_or(core_.write_epoch());
  while (true) {
    GODWIT_CO_CHECK(co_await until_resolved(context, held));
    auto begun = co_await log_intent(context, held, write, epoch);
    // Report not_applied, because nothing has been sent to the store yet.
    if (!begun) co_return fail(std::move(begun).error().with(Outcome::not_applied));
    if (!*begun) {
      // The key's previous write is still logged as pending, because committing its result failed.
      mark_in_doubt(key, core_.options.late_write_window);
      continue;
    }
    // Check only now that the write's epoch and the versions that it replaces are fixed. If the
    // admitting epoch still lasts, those versions cannot include a write of the next primary.
    Result<void> admitted = write.guard ? write.guard(WriteStage::starting) : Result<void>();
    if (admitted) co_return **std::move(begun);
    co_return end_unsent(held, std::move(admitted).error());
  }
}

/// Durably logs the intent of `write`. Returns nullopt if the key still has a pending write.
Task<std::optional<Intent>> IntentLog::log_intent(const Context& context, const Held& held,
                                                  const LocalWrite& write, std::uint32_t epoch) {
  const std::string& key = held.key();
  const auto own = std::make_shared<std::optional<Dot>>();
  auto begin = [key, write, epoch, own](CatalogTables& tables,
                                        RowBatch& changes) -> Result<std::optional<Intent>> {
    if (tables.intents().contains(key)) return std::nullopt;
    GODWIT_TRY(Intent intent, begin_local(tables, changes, key, write, epoch));
    *own = intent.own;
    return intent;
  };
  core_.catalog.will_read(key);
  auto begun = co_await core_.catalog.write(context, std::move(begin), kv::Durability::now);
  if (begun || context.check()) co_return begun;
  // The step may still be queued behind a hung disk. Withdraw its intent before any later step.
  auto withdraw = [key, own](CatalogTables& tables, RowBatch& changes) -> Result<void> {
    const auto pending = tables.intents().find(key);
    const bool is_own = *own && pending != tables.intents().end() && pending->second.own == *own;
    return is_own ? tables.finish(changes, key, std::nullopt) : Result<void>();
  };
  auto on_commit = [this, key, own](const Result<void>& committed) {
    if (committed || !*own || !core_.catalog.pending().contains(key)) return;
    mark_in_doubt(key, Duration::zero());
    uncommitted_.insert(key);
  };
  core_.catalog.write_behind(std::move(withdraw), std::move(on_commit));
  co_return begun;
}

Task<void> IntentLog::begin_copy(const Held& held, const catalog::Record& offer,
                                 const std::optional<catalog::Version>& version) {
  auto step = [&](CatalogTables& tables, RowBatch& changes) -> Result<bool> {
    if (tables.intents().contains(held.key())) return false;
    tables.begin_copy(changes, held.key(), offer, version ? version->dot : kNoObject);
    return true;
  };
  GODWIT_CO_TRY(const bool is_logged, co_await core_.catalog.write(step, kv::Durability::now));
  if (!is_logged) co_return core_.in_doubt_error(held.key());
  co_return Result<void>();
}

bool IntentLog::is_logged(const Held& held, const Dot& version) const {
  const auto pending = core_.catalog.pending().find(held.key());
  return pending != core_.catalog.pending().end() && pending->second.stored_dot == version;
}

Task<StoredObject> IntentLog::end(const Context& context, const Held& held,
                                  Result<StoredObject> response) {
  GODWIT_ASSERT(core_.catalog.pending().contains(held.key()));
  if (response && core_.exposed.contains(held.key())) {
    const Result<void> committed = co_await commit_exposed(context, held, *response);
    if (committed) co_return response;
    mark_in_doubt(held.key(), Duration::zero());  // the store has responded, so nothing is late
    // Hide not_found and precondition_failed, which mean that a late write replaced the object.
    // A target's refusal keeps its code, and so counts toward a hole.
    const bool is_refused = core_.is_target() && is_refusal(committed.error());
    const Code code = is_refused ? committed.error().code() : Code::unavailable;
    co_return fail(Error(code, committed.error().message())
                       .caused_by(committed.error())
                       .with_context("safety copy")
                       .at(location_of(core_.store, "put", held.key()))
                       .with(Outcome::unknown));
  }
  record(held, response);
  co_return response;
}

/// Commits a write that the store has applied to an exposed key. The commit is durable, because
/// after a crash the store might show a late write instead of this write.
Task<void> IntentLog::commit_exposed(const Context& context, const Held& held,
                                     const StoredObject& stored) {
  const std::string& key = held.key();
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
  // The written version is new, or is an earlier conflict's loser that the change brings back.
  std::vector<catalog::Version> versions = state.change.versions;
  std::ranges::copy(state.record.versions, std::back_inserter(versions));
  const auto written = std::ranges::find(versions, state.pending, &catalog::Version::dot);
  if (written != versions.end() && stored.gap == catalog::Gap::none) {
    GODWIT_CO_CHECK(co_await safety_copies_.save(context, held, *written, stored.etag));
  }
  auto step = [&](CatalogTables& tables, RowBatch& changes) {
    return tables.finish(changes, key, stored);
  };
  GODWIT_CO_CHECK(co_await core_.catalog.write(step, kv::Durability::now));
  if (state.pending == kNoObject) co_await save_safety_tombstone(context, core_, held);
  const auto replaced = core_.winner(state.record.versions);
  if (replaced && replaced->dot != state.pending) {
    co_await safety_copies_.discard(context, held, replaced->dot);
  }
  co_return Result<void>();
}

void IntentLog::record(const Held& held, const Result<StoredObject>& response) {
  const std::string& key = held.key();
  if (!response && response.error().outcome() != Outcome::not_applied) {
    // If the error says that the write was applied, one HEAD can confirm that without waiting.
    const bool is_applied = response.error().outcome() == Outcome::applied;
    return mark_in_doubt(key, is_applied ? Duration::zero() : core_.options.late_write_window);
  }
  ++committing_;
  auto stored = response ? std::optional(*response) : std::nullopt;
  auto step = [key, stored = std::move(stored)](CatalogTables& tables, RowBatch& changes) {
    return tables.finish(changes, key, stored);
  };
  auto on_commit = [this, key](const Result<void>& committed) {
    GODWIT_ASSERT(committing_ > 0);
    --committing_;
    if (committed) return;
    ++lost_results_;
    // The store has responded, so the write cannot arrive later: its outcome can be checked now.
    mark_in_doubt(key, Duration::zero());
    uncommitted_.insert(key);
  };
  core_.catalog.write_behind(std::move(step), std::move(on_commit));
}

Task<void> IntentLog::end_removal(const Context& context, const Held& held, Result<void> response) {
  Result<StoredObject> stored;
  if (!response) stored = std::unexpected(std::move(response).error());
  GODWIT_CO_CHECK(co_await end(context, held, std::move(stored)));
  co_return Result<void>();
}

std::unexpected<Error> IntentLog::end_unsent(const Held& held, Error error) {
  GODWIT_ASSERT(core_.catalog.pending().contains(held.key()));
  const auto unsent = fail(std::move(error).with(Outcome::not_applied));
  record(held, unsent);
  return unsent;
}

Task<void> IntentLog::record_applied(const Held& held, std::optional<HybridTime> time,
                                     std::uint32_t epoch, StoredObject stored,
                                     std::optional<catalog::VersionVector> replaced) {
  const std::string& key = held.key();
  auto step = [&](CatalogTables& tables, RowBatch& changes) -> Result<bool> {
    if (tables.intents().contains(key)) return false;
    if (time) {
      GODWIT_TRY(time, after_known_versions(changes, key, *time));
    }
    GODWIT_CHECK(tables.begin(changes, key, time, replaced, epoch));
    GODWIT_CHECK(tables.finish(changes, key, stored));
    return true;
  };
  GODWIT_CO_TRY(const bool is_recorded, co_await core_.catalog.write(step, kv::Durability::later));
  if (!is_recorded) co_return core_.in_doubt_error(key);
  co_return Result<void>();
}

Stamp IntentLog::stamp(const Intent& intent, HybridTime removal_time) const {
  GODWIT_ASSERT(intent.own.has_value());
  const auto& put = intent.change.versions;
  const std::uint32_t epoch = std::max(epoch_of(intent.change), catalog::kFirstEpoch);
  const catalog::Version removal{.dot = *intent.own, .time = removal_time, .epoch = epoch};
  return {.dot = *intent.own,
          .version = public_version(put.empty() ? removal : put.front(), core_.options.region),
          .context = intent.change.context,
          .label = std::string(put.empty() ? "" : put.front().label())};
}

Task<void> IntentLog::protect_current(const Context& context, const Held& held) {
  if (!core_.exposed.can_change(held.key(), core_.world.mono_now())) co_return Result<void>();
  GODWIT_CO_TRY(const catalog::Entry entry,
                co_await core_.catalog.find_latest(context, held.key()));
  co_return co_await safety_copies_.save_current(context, held, entry.record, entry.stored);
}

Task<void> IntentLog::confirm_pending(const Context& context) {
  for (const auto& [key, window_end] : std::map(in_doubt_)) {
    GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
    GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
    if (!state.pending || !in_doubt_.contains(key)) continue;
    GODWIT_CO_CHECK(co_await finish_if_known(context, held, state));
  }
  co_return Result<void>();
}

Task<void> IntentLog::resolve_unrecorded(const Context& context) {
  const std::uint64_t lost = lost_results_;
  if (resolved_results_ == lost) co_return Result<void>();
  for (const std::string& key : std::set(uncommitted_)) {
    if (!uncommitted_.contains(key)) continue;
    GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
    core_.report("resolve a write before a cut", co_await resolve(context, held));
  }
  resolved_results_ = lost;
  co_return Result<void>();
}

Task<void> IntentLog::expose_again(const Held& held, std::uint64_t token) {
  const std::string& key = held.key();
  core_.exposed.expose(key, token);
  core_.exposed.add(key, kNoObject, core_.world.mono_now() + core_.options.late_write_window);
  auto step = [&, row = core_.exposed.encode(key)](CatalogTables& /*tables*/, RowBatch& changes) {
    changes.put(catalog::exposure_key(key), row);
    return Result<void>();
  };
  co_return co_await core_.catalog.write(step, kv::Durability::now);
}

std::set<std::string> IntentLog::in_doubt_keys() const {
  std::set<std::string> keys;
  for (const auto& write : in_doubt_) keys.insert(write.first);
  return keys;
}

std::size_t IntentLog::unsettled_count() const {
  std::size_t count = core_.exposed.size();
  for (const auto& write : in_doubt_) count += core_.exposed.contains(write.first) ? 0 : 1;
  return count;
}

void IntentLog::mark_in_doubt(const std::string& key, Duration window) {
  in_doubt_[key] = core_.world.mono_now() + window;
}

Task<void> IntentLog::resolve(const Context& context, const Held& held) {
  GODWIT_CO_TRY(const bool is_resolved, co_await try_resolve(context, held, IfUnknown::abandon));
  if (!is_resolved) co_return core_.in_doubt_error(held.key());
  co_return Result<void>();
}

Task<void> IntentLog::until_resolved(const Context& context, const Held& held) {
  while (true) {
    GODWIT_CO_TRY(const bool is_resolved, co_await try_resolve(context, held, IfUnknown::abandon));
    if (is_resolved) co_return Result<void>();
    if (!co_await context.sleep(kPollInterval)) co_return core_.in_doubt_error(held.key());
  }
}

Task<void> IntentLog::give_up(const Context& context, const Held& held) {
  const std::string& key = held.key();
  if (!in_doubt_.contains(key)) co_return Result<void>();
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
  if (state.pending) {
    const catalog::ReplicaState& self = core_.catalog.self();
    const bool is_own = state.change.context.of(self.id) > self.clock.of(self.id);
    if (is_own || !core_.exposed.has_room(key)) co_return core_.in_doubt_error(key);
    if (!core_.exposed.contains(key)) core_.exposed.expose(key, core_.world.random());
    GODWIT_CO_CHECK(co_await log_abandoned(held, state, std::nullopt));
  }
  in_doubt_.erase(key);
  uncommitted_.erase(key);
  co_return Result<void>();
}

Task<void> IntentLog::resolve_all(const Context& context) {
  const MonoTime cutoff = core_.world.mono_now() - kAbandonedRetention;
  std::erase_if(abandoned_, [cutoff](const auto& write) { return write.second < cutoff; });
  std::set<std::string> keys = core_.exposed.keys();
  keys.merge(in_doubt_keys());
  Result<void> result;
  int failures = 0;
  for (const std::string& key : keys) {
    // Leave a key to the next round if a slow upload holds its lock.
    const auto held = co_await core_.locks.acquire(context.with_timeout(kLockTimeout), key);
    if (!held) continue;
    auto checked = co_await check_late_writes(context, *held);
    if (checked) continue;
    if (result) result = std::move(checked);
    if (++failures == kMaxFailedChecks) co_return result;
  }
  GODWIT_CO_CHECK(co_await safety_copies_.remove_unused(context));
  co_return result;
}

/// Checks the key's in-doubt write and its abandoned writes. Forgets the abandoned writes that
/// could no longer arrive when the check began.
Task<void> IntentLog::check_late_writes(const Context& context, const Held& held) {
  const std::string& key = held.key();
  const MonoTime begun = core_.world.mono_now();
  // A former primary rejoins only when its writes have ended, so it does not wait for them.
  const auto pending = core_.catalog.pending().find(key);
  const bool has_epoch_ended = pending != core_.catalog.pending().end() && core_.is_target() &&
                               predates(pending->second.change, core_.roles.epoch);
  const IfUnknown action = has_epoch_ended ? IfUnknown::abandon : IfUnknown::wait;
  GODWIT_CO_TRY(const bool is_resolved, co_await try_resolve(context, held, action));
  if (!is_resolved || !core_.exposed.contains(key)) co_return Result<void>();
  if (const auto reconciled = co_await reconcile_(context, held); !reconciled) {
    // Nobody reads what a late write leaves in a hole, and the hole's retries report the refusal.
    if (!is_refusal(reconciled.error())) co_return std::unexpected(reconciled.error());
    GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context, key));
    if (!entry.stored.is_hole()) co_return std::unexpected(reconciled.error());
  }
  if (!core_.exposed.forget_before(key, begun)) co_return Result<void>();
  auto step = [&key](CatalogTables& /*tables*/, RowBatch& changes) {
    changes.erase(catalog::exposure_key(key));
    return Result<void>();
  };
  GODWIT_CO_CHECK(co_await core_.catalog.write(step, kv::Durability::now));
  abandoned_[key] = begun;
  core_.exposed.release(key);
  safety_copies_.expect_unused();
  co_return Result<void>();
}

/// Tries to end the key's in-doubt write. Returns true if the key has no such write any more.
Task<bool> IntentLog::try_resolve(const Context& context, const Held& held, IfUnknown action) {
  const std::string& key = held.key();
  const auto write = in_doubt_.find(key);
  if (write == in_doubt_.end()) co_return true;
  const MonoTime window_end = write->second;
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
  if (state.pending) {
    // Nobody has observed a pending write of an exposed key, so its outcome does not matter.
    const bool is_unobserved = core_.exposed.contains(key);
    bool has_ended = false;
    if (!is_unobserved) {
      Result<bool> finished = co_await finish_if_known(context, held, state);
      // The store may never reveal the outcome, and a hole is correct with either outcome.
      if (!finished && is_refusal(finished.error()) && is_filling_hole(state)) {
        GODWIT_CO_CHECK(co_await give_up(context, held));
        finished = true;
      }
      GODWIT_CO_TRY(has_ended, std::move(finished));
    }
    if (!has_ended && (is_unobserved || action == IfUnknown::abandon)) {
      GODWIT_CO_TRY(has_ended, co_await abandon(context, held, state));
    }
    if (!has_ended) co_return false;
  }
  in_doubt_.erase(key);
  // Recheck the key: if a copy's source was overwritten, the store may hold another version.
  const auto reconciled = co_await reconcile_(context, held);
  if (!reconciled) {
    in_doubt_.emplace(key, window_end);
    co_return std::unexpected(reconciled.error());
  }
  uncommitted_.erase(key);
  co_return true;
}

/// Checks the store for the outcome of the key's in-doubt write, and records a known outcome.
Task<bool> IntentLog::finish_if_known(const Context& context, const Held& held,
                                      const catalog::KeyState& state) {
  const std::string& key = held.key();
  const bool is_over = core_.world.mono_now() > in_doubt_.at(key);
  const bool is_exposed = core_.exposed.can_change(key, core_.world.mono_now());
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, core_.store, key));
  const auto stamp = object ? core_.stamp(*object, key) : std::nullopt;
  const Dot& intended = *state.pending;
  const Dot found = stamp ? stamp->dot : kNoObject;
  // A missing object does not prove that the delete ran: the key may have been absent before.
  const bool is_applied = found == intended && (intended != kNoObject || (is_over && !object));
  if (!is_applied && !is_over) co_return false;
  if (!is_applied) abandoned_[key] = core_.world.mono_now();
  std::optional<StoredObject> stored;
  if (is_applied) stored = object ? StoredObject{object->size, object->etag} : StoredObject();
  if (stored) stored->part_sizes = state.expected_object.part_sizes;
  if (stored && is_exposed) {
    GODWIT_CO_CHECK(co_await commit_exposed(context, held, *stored));
    co_return true;
  }
  auto step = [&](CatalogTables& tables, RowBatch& changes) {
    return tables.finish(changes, key, stored);
  };
  GODWIT_CO_CHECK(co_await core_.catalog.write(step, kv::Durability::later));
  co_return true;
}

/// Ends the key's in-doubt write although it can still arrive. Returns false if that would be
/// unsafe, so that the caller must wait for the write.
Task<bool> IntentLog::abandon(const Context& context, const Held& held,
                              const catalog::KeyState& state) {
  GODWIT_ASSERT(state.pending && in_doubt_.contains(held.key()));
  const std::string& key = held.key();
  const bool can_arrive = core_.world.mono_now() < in_doubt_.at(key);
  if (can_arrive && !core_.exposed.has_room(key)) co_return false;
  if (core_.exposed.contains(key)) co_return co_await log_abandoned(held, state, std::nullopt);
  core_.exposed.expose(key, core_.world.random());
  auto is_abandoned = co_await abandon_first(context, held, state);
  if (is_abandoned.value_or(false)) co_return true;
  core_.exposed.release(key);
  safety_copies_.expect_unused();
  GODWIT_CO_CHECK(is_abandoned);
  co_return co_await finish_if_known(context, held, state);
}

/// Abandons the write that has just exposed its key. Readers could observe this write until the
/// exposure began, so the write must count if the store shows it now.
Task<bool> IntentLog::abandon_first(const Context& context, const Held& held,
                                    const catalog::KeyState& state) {
  const std::string& key = held.key();
  const Context until_window_end = context.with_deadline(in_doubt_.at(key));
  const Result<void> saved =
      co_await safety_copies_.save_current(until_window_end, held, state.record, state.stored);
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, core_.store, key));
  // A missing object does not prove that a delete has arrived, so the delete stays abandoned too.
  const bool is_deleted = !object && state.pending == kNoObject;
  if (is_deleted) co_return co_await log_abandoned(held, state, StoredObject());
  const auto stamp = object ? core_.stamp(*object, key) : std::nullopt;
  if (stamp && stamp->dot == state.pending) co_return false;
  // An outdated catalog can name a version that a later process has replaced. Waiting would protect
  // nothing, whereas `try_resolve` goes on to import and protect the store's actual object.
  if (is_not_found(saved) && !core_.catalog.self().may_vote)
    co_return co_await log_abandoned(held, state, std::nullopt);
  core_.report("make a safety copy", saved);
  // A refusal of the safety copy counts toward a hole, which needs no such copy.
  if (!saved && core_.is_target() && is_refusal(saved.error()))
    co_return std::unexpected(saved.error());
  if (!saved) co_return false;
  co_return co_await log_abandoned(held, state, std::nullopt);
}

/// Adds the pending write to the key's abandoned writes, and finishes it with the result `stored`.
Task<bool> IntentLog::log_abandoned(const Held& held, const catalog::KeyState& state,
                                    std::optional<StoredObject> stored) {
  const std::string& key = held.key();
  core_.exposed.add(key, *state.pending, in_doubt_.at(key));
  auto step = [&, row = core_.exposed.encode(key)](CatalogTables& tables, RowBatch& changes) {
    changes.put(catalog::exposure_key(key), row);
    return tables.finish(changes, key, stored);
  };
  GODWIT_CO_CHECK(co_await core_.catalog.write(step, kv::Durability::now));
  core_.world.mark("an in-doubt write is abandoned");
  co_return true;
}

}  // namespace godwit::replica
