#include "replica/intent_log.h"

#include <algorithm>
#include <utility>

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

/// Returns `time`, raised above the times of the key's versions, which may come from a fast clock.
Result<HybridTime> after_known_versions(const RowBatch& changes, const std::string& key,
                                        HybridTime time) {
  GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, key));
  for (const catalog::Version& version : old.record.versions) {
    time = std::max(time, HybridTime{version.time.value + 1});
  }
  return time;
}

}  // namespace

IntentLog::IntentLog(ReplicaCore& core, Reconcile reconcile)
    : core_(core), reconcile_(std::move(reconcile)) {
  const bool has_late_writes = !core_.store.capabilities().no_late_writes;
  for (const auto& [key, write] : core_.catalog.pending()) {
    mark_in_doubt(key, has_late_writes ? core_.options.late_write_window : Duration::zero());
    uncommitted_.insert(key);
  }
}

Task<Intent> IntentLog::begin_write(const Context& context, const Held& held,
                                    const LocalWrite& write) {
  const std::string& key = held.key();
  const std::uint32_t epoch = core_.write_epoch();
  auto step = [&](CatalogTables& tables, RowBatch& changes) -> Result<std::optional<Intent>> {
    if (tables.intents().contains(key)) return std::nullopt;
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
    return tables.begin(changes, key, time, std::move(replaced), epoch, write.expected_object);
  };
  while (true) {
    GODWIT_CO_CHECK(co_await until_resolved(context, held));
    auto begun = co_await core_.catalog.write(step, kv::Durability::now);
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
    const auto unsent = fail(std::move(admitted).error().with(Outcome::not_applied));
    end(held, unsent);
    co_return unsent;
  }
}

Task<void> IntentLog::begin_copy(const Held& held, const catalog::Record& offer,
                                 const std::optional<catalog::Version>& version) {
  auto step = [&](CatalogTables& tables, RowBatch& changes) -> Result<void> {
    tables.begin_copy(changes, held.key(), offer, version ? version->dot : kNoObject);
    return {};
  };
  co_return co_await core_.catalog.write(step, kv::Durability::now);
}

void IntentLog::end(const Held& held, const Result<StoredObject>& response) {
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
    --committing_;
    if (committed) return;
    // The store has responded, so the write cannot arrive later: its outcome can be checked now.
    mark_in_doubt(key, Duration::zero());
    uncommitted_.insert(key);
  };
  core_.catalog.write_behind(std::move(step), std::move(on_commit));
}

void IntentLog::end_removal(const Held& held, const Result<void>& response,
                            const StoredObject& gap) {
  end(held, response ? Result<StoredObject>(gap) : std::unexpected(response.error()));
}

Task<Intent> IntentLog::remove(const Context& context, const Held& held, const LocalWrite& write) {
  const std::string& key = held.key();
  GODWIT_CO_TRY(Intent intent, co_await begin_write(context, held, write));
  Result<void> removed;
  if (can_hold(core_.store, key)) removed = co_await remove_one(context, core_.store, key);
  end_removal(held, removed);
  GODWIT_CO_CHECK(removed);
  co_return intent;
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
  const auto& put = intent.change.versions;
  const std::uint32_t epoch = std::max(epoch_of(intent.change), catalog::kFirstEpoch);
  const catalog::Version removal{.dot = *intent.own, .time = removal_time, .epoch = epoch};
  return {.dot = *intent.own,
          .version = public_version(put.empty() ? removal : put.front(), core_.options.region),
          .context = intent.change.context};
}

void IntentLog::mark_in_doubt(const std::string& key, Duration window) {
  in_doubt_[key] = core_.world.mono_now() + window;
}

Task<void> IntentLog::resolve(const Context& context, const Held& held) {
  GODWIT_CO_TRY(const bool is_resolved, co_await try_resolve(context, held));
  if (!is_resolved) co_return core_.in_doubt_error(held.key());
  co_return Result<void>();
}

Task<void> IntentLog::until_resolved(const Context& context, const Held& held) {
  while (true) {
    GODWIT_CO_TRY(const bool is_resolved, co_await try_resolve(context, held));
    if (is_resolved) co_return Result<void>();
    if (!co_await context.sleep(kPollInterval)) co_return core_.in_doubt_error(held.key());
  }
}

Task<void> IntentLog::resolve_all(const Context& context) {
  const MonoTime cutoff = core_.world.mono_now() - kAbandonedRetention;
  std::erase_if(abandoned_, [cutoff](const auto& write) { return write.second < cutoff; });
  const std::map<std::string, MonoTime> snapshot = in_doubt_;
  for (const auto& write : snapshot) {
    GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, write.first));
    GODWIT_CO_CHECK(co_await try_resolve(context, held));
  }
  co_return Result<void>();
}

Task<bool> IntentLog::try_resolve(const Context& context, const Held& held) {
  const std::string& key = held.key();
  const auto write = in_doubt_.find(key);
  if (write == in_doubt_.end()) co_return true;
  const MonoTime window_end = write->second;
  const bool is_over = core_.world.mono_now() > window_end;
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(key));
  if (state.pending) {
    GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, core_.store, key));
    const auto stamp = object ? core_.stamp(*object, key) : std::nullopt;
    const Dot& intended = *state.pending;
    // A multipart upload has no write ID in its metadata, so match its ETag. If the previous object
    // had the same ETag, a match counts only once the write can no longer arrive.
    const bool is_expected_object = object && !stamp && !object->etag.empty() &&
                                    object->etag == state.expected_object.etag &&
                                    (is_over || object->etag != state.stored.etag);
    const Dot found = stamp ? stamp->dot : is_expected_object ? intended : kNoObject;
    // A missing object does not prove that the delete ran: the key may have been absent before.
    const bool is_applied = found == intended && (intended != kNoObject || (is_over && !object));
    if (!is_applied && !is_over) co_return false;
    if (!is_applied) abandoned_[key] = core_.world.mono_now();
    std::optional<StoredObject> stored;
    if (is_applied) stored = object ? StoredObject{object->size, object->etag} : StoredObject();
    if (stored) stored->part_sizes = state.expected_object.part_sizes;
    auto step = [&](CatalogTables& tables, RowBatch& changes) {
      return tables.finish(changes, key, stored);
    };
    GODWIT_CO_CHECK(co_await core_.catalog.write(step, kv::Durability::later));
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

}  // namespace godwit::replica
