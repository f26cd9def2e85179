#include "primary/replay.h"

#include <fmt/core.h>

#include "base/described.h"
#include "primary/conflict.h"
#include "replica/decide/attributes.h"
#include "replica/decide/decide.h"
#include "replica/decide/history.h"
#include "replica/decide/jump.h"
#include "replica/format/bucket_record.h"

namespace godwit::log {
namespace {

using format::Row;

constexpr Duration kMaxTombstoneAge = std::chrono::days(30);
constexpr Duration kMaxClockSkew = std::chrono::minutes(1);
constexpr std::size_t kPageSize = 1000;
const RowKey kHorizon{format::RECORD, ".godwit/system/horizon"};

Write write_in(const Row& row) {
  return {row.original_time() > 0 ? row.original_time() : row.time(), !row.has_body()};
}

std::uint64_t lock_time(const Row& version) {
  return std::max(version.retention_time(), version.hold_time());
}

/// Returns true if the clocks of two writers are too inexact to show that `put` follows `removal`.
bool may_precede(const Row& put, const Row& removal) {
  return HybridTime{write_in(put).time}.wall() <
         HybridTime{write_in(removal).time}.wall() + kMaxClockSkew;
}

Result<Horizon> read_horizon(const Rows& rows) {
  GODWIT_TRY(const OptionalRow record, rows.find(kHorizon));
  Horizon horizon;
  if (!record || unpack(record->value(), horizon.time)) return horizon;
  return fail(Code::corrupted, "the record of the dropped tombstones is unreadable");
}

/// Makes the write of `item` current. A concurrent write of the key becomes a review item,
/// except for a delete that was clearly earlier.
Result<void> apply_write(Draft& draft, KeyHistory& history, const Row& item) {
  const OptionalRow replaced = history.current();
  if (const OptionalRow& removal = history.tombstone();
      removal && item.has_body() && may_precede(item, *removal) &&
      removal->time() > item.diverged_at().time()) {
    Row kept = review_item(*removal);
    kept.set_original_time(write_in(*removal).time);
    kept.set_subkey(fmt::format("{:016x}", kept.original_time()));
    *kept.mutable_diverged_at() = item.diverged_at();
    draft.put(std::move(kept));
  }
  const bool was_seen =
      !replaced || from_message(replaced->changed_at()) <= from_message(item.diverged_at());
  if (item.has_body()) {
    Row version;
    version.set_original_time(item.original_time());
    *version.mutable_body() = item.body();
    *version.mutable_attributes() = item.attributes();
    GODWIT_CHECK(history.put(std::move(version), lock_of(item.attributes())));
  } else {
    GODWIT_CHECK(history.remove(item.original_time()));
  }
  const auto keeps_replaced = [&](const Row& row) {
    return row.body().id() == replaced->body().id();
  };
  if (!was_seen && std::ranges::none_of(draft.entry.rows(), keeps_replaced))
    draft.put(review_item(*replaced));
  return {};
}

/// Replays or drops the review item `key`, or leaves it to an operator.
Result<void> decide_replay(Draft& draft, const RowKey& key, bool may_replay) {
  GODWIT_TRY(OptionalRow item, draft.rows.find(key));
  if (!item || !item->awaits_replay()) return {};
  GODWIT_TRY(KeyHistory history, KeyHistory::load(draft, key.key));
  GODWIT_TRY(const Horizon horizon, read_horizon(draft.rows));
  const auto find = [&draft](const RowKey& record) { return draft.rows.find(record); };
  GODWIT_TRY(const std::string bucket, bucket_state_of(key.key, find));
  const OptionalRow& last = history.current() ? history.current() : history.tombstone();
  const Handover handover =
      handover_of(write_in(*item), last ? std::optional(write_in(*last)) : std::nullopt, horizon);
  // A bucket can refuse a write, for example one with a lock.
  const bool is_replayed = may_replay && bucket == item->value() && handover == Handover::replay &&
                           apply_write(draft, history, *item);
  const bool may_be_later = !item->has_body() && history.current() && may_precede(*last, *item);
  if (is_replayed || (handover == Handover::drop && is_set_aside(*item) && !may_be_later)) {
    draft.erase(key);
    return {};
  }
  draft.entry.clear_rows();
  item->set_awaits_replay(false);
  draft.put(*std::move(item));
  return {};
}

/// Tightens the parts of the lock of `version` that the diverged log has set, and that no earlier
/// replay has covered. A client may have released any other part since the failover.
void replay_lock(Draft& draft, Row version, const Row& diverged) {
  format::Position& replayed = *version.mutable_replayed_lock();
  std::uint64_t known = diverged.diverged_at().time();
  if (from_message(replayed).epoch == from_message(diverged.changed_at()).epoch)
    known = std::max(known, replayed.time());
  if (lock_time(diverged) <= known) return;
  replayed = diverged.changed_at();
  replayed.set_time(lock_time(diverged));
  ObjectLock news = lock_of(diverged.attributes());
  if (diverged.retention_time() <= known) news.retention = {};
  // Clocks can differ, so the epochs must agree that a client has set the hold afterwards.
  const bool is_overruled = version.hold_time() > diverged.hold_time() &&
                            version.hold_epoch() > diverged.changed_at().epoch_number();
  if (diverged.hold_time() <= known || is_overruled) news.legal_hold.reset();
  if (news.retention.until > draft.now) version.set_retention_time(draft.time().value);
  if (news.legal_hold.value_or(false)) version.set_hold_time(draft.time().value);
  const ObjectLock own = lock_of(version.attributes());
  set_lock(*version.mutable_attributes(), replica::tightened_lock(own, news, draft.now));
  draft.put(std::move(version));
}

enum class Arrival : std::uint8_t { arrived, awaited, lost };

Task<Arrival> arrival_of(const Context& context, Replica& primary, const Row& item) {
  if (!item.has_body()) co_return Arrival::arrived;
  GODWIT_CO_TRY(const auto body, co_await primary.catalog().locate(context, item.body().id()));
  if (!body || has_place(*body)) co_return Arrival::arrived;
  const auto& refusals = primary.installer().refusals();
  const auto refusal = refusals.find(item.key());
  const bool is_lost = refusal != refusals.end() && refusal->second.error.code() == Code::corrupted;
  // A target knows another program's object as a body only once it has applied the item.
  constexpr Duration kPatience = std::chrono::minutes(1);
  const Duration age = context.world().wall_now() - HybridTime{item.time()}.wall();
  if (!is_lost) co_return Arrival::awaited;
  if (is_set_aside(item) || age >= kPatience) co_return Arrival::lost;
  primary.installer().revisit(item.key());
  co_return Arrival::awaited;
}

}  // namespace

OptionalRow set_aside(const Row& row, const Divergence& divergence) {
  if (row.is_tombstone()) return std::nullopt;
  const format::Table table = row.table();
  if (table == format::RECORD && replica::is_add_only(row.key()))
    return record_row(row.key(), row.value());
  if (table == format::RECORD && is_protection(row) && !divergence.is_proven) return row;
  const bool is_write = table == format::DELETED || table == format::REVIEW ||
                        (row.has_body() && table != format::PART);
  // A proof covers only the clients' writes in the group's mode.
  const bool is_import =
      !row.body().adopted_etag().empty() && row.time() > divergence.common.time();
  const bool is_void =
      divergence.is_proven && table != format::REVIEW && !row.is_weak() && !is_import;
  if (is_void || !is_write) return std::nullopt;
  // A moved row keeps the body's time, so an older body predates the diverged log.
  if (row.time() <= divergence.common.time()) {
    if (!is_protection(row) || lock_time(row) <= divergence.common.time()) return std::nullopt;
    Row locked = row;
    *locked.mutable_diverged_at() = to_message(divergence.common.end());
    locked.mutable_diverged_at()->set_time(divergence.common.time());
    return locked;
  }
  Row item = review_item(row);
  if (table == format::REVIEW) {
    item.set_subkey(row.subkey());
    item.set_handovers(row.handovers() + 1);
    return item;
  }
  if (divergence.is_proven && table == format::OBJECT && row.has_replaces()) {
    item.set_awaits_replay(true);  // like another program's write at a target
    return item;
  }
  item.set_original_time(write_in(row).time);
  item.set_subkey(fmt::format("{:016x}", item.original_time()));
  *item.mutable_diverged_at() = to_message(divergence.common.end());
  item.mutable_diverged_at()->set_time(divergence.common.time());
  item.set_awaits_replay(divergence.replays &&
                         (table == format::OBJECT || table == format::DELETED));
  return item;
}

bool is_protection(const Row& item) {
  if (item.table() == format::RECORD) return item.key().starts_with(replica::bucket_key(""));
  return item.table() == format::OBJECT || item.table() == format::VERSION;
}

Result<void> tighten(Draft& draft, const Row& protection, bool is_unused,
                     const RecordTightener& tighten_bucket) {
  const std::string& key = protection.key();
  if (protection.table() == format::RECORD) {
    GODWIT_TRY(OptionalRow own, draft.rows.find(RowKey::of(protection)));
    if (!own || !tighten_bucket ||
        replica::incarnation_in(own->value()) != replica::incarnation_in(protection.value()))
      return {};
    const std::string bucket = key.substr(replica::bucket_key("").size());
    Row record = record_row(key, tighten_bucket(bucket, own->value(), protection.value()));
    record.mutable_attributes()->set_modified(own->attributes().modified());
    if (record.value() != own->value()) draft.put(std::move(record));
    return {};
  }
  if (replica::check_removable(lock_of(protection.attributes()), {}, draft.now)) return {};
  const std::string& id = protection.attributes().version_id();
  GODWIT_TRY(OptionalRow version, draft.rows.find({.key = key}));
  if (!version || version->attributes().version_id() != id) {
    GODWIT_TRY(version, find_older_version(draft.rows, key, id));
  }
  if (!version) {
    Row item = review_item(protection);
    item.set_original_time(protection.time());
    item.mutable_diverged_at()->clear_time();  // Any current version supersedes the item.
    if (is_unused) draft.put(std::move(item));
    return {};
  }
  replay_lock(draft, *std::move(version), protection);
  return {};
}

Task<void> bind_to_buckets(const Context& context, Replica& writer, std::span<Row> items) {
  const std::map<RowId, Row> unapplied = unapplied_rows(writer.journal());
  co_return co_await writer.catalog().read(context, [&](const CatalogRows& rows) -> Result<void> {
    const auto find = [&](const RowKey& key) -> Result<OptionalRow> {
      const auto later = unapplied.find({key.table, key.name()});
      if (later == unapplied.end()) return rows.find(key);
      return later->second.is_tombstone() ? std::nullopt : OptionalRow(later->second);
    };
    for (Row& item : items) {
      if (!item.awaits_replay() || !item.value().empty()) continue;
      GODWIT_TRY(*item.mutable_value(), bucket_state_of(item.key(), find));
    }
    return {};
  });
}

Task<bool> replay_set_aside(const Context& context, Replica& primary, const Policy& policy) {
  const std::string all_keys;
  std::vector<Row> items;
  for (RowKey after{format::REVIEW, ""};;) {
    GODWIT_CO_TRY(const auto page,
                  co_await primary.catalog().scan(context, all_keys, after, kPageSize));
    if (page.empty()) break;
    std::ranges::copy_if(page, std::back_inserter(items), &Row::awaits_replay);
    after = RowKey::of(page.back());
  }
  std::ranges::sort(items, {}, &Row::original_time);
  const auto submit = [&](const Row& item, bool may_replay) {
    // The key's later writes must have later times, whatever the clock of the diverged writer.
    primary.sequencer().raise_clock({item.original_time()});
    return primary.sequencer().submit(context, [key = RowKey::of(item), may_replay](Draft& draft) {
      return decide_replay(draft, key, may_replay);
    });
  };
  bool has_all_bodies = true;
  std::vector<const Row*> lost;
  for (const Row& item : items) {
    GODWIT_CO_TRY(const Arrival arrival, co_await arrival_of(context, primary, item));
    has_all_bodies &= arrival != Arrival::awaited;
    if (arrival == Arrival::lost) lost.push_back(&item);
    if (arrival == Arrival::arrived && !is_set_aside(item)) {
      GODWIT_CO_CHECK(co_await take_external_write(context, primary, policy, item));
      continue;
    }
    // A backup tool deletes an old backup only because it has written a new one.
    if (arrival != Arrival::arrived || (!item.has_body() && !has_all_bodies)) continue;
    const bool follows_loss = std::ranges::any_of(lost, [&item](const Row* put) {
      return is_set_aside(*put) && put->handovers() == item.handovers() &&
             from_message(put->diverged_at()) == from_message(item.diverged_at());
    });
    context.world().mark(item.has_body() ? "a put is replayed" : "a delete is replayed");
    GODWIT_CO_CHECK(co_await submit(item, item.has_body() || !follows_loss));
  }
  for (const Row* const put : lost) {
    if (has_all_bodies) GODWIT_CO_CHECK(co_await submit(*put, /*may_replay=*/false));
  }
  if (!items.empty()) GODWIT_CO_CHECK(co_await primary.sequencer().drain(context));
  co_return has_all_bodies;
}

Task<void> drop_tombstones(const Context& context, Replica& primary,
                           std::function<bool(const Position&)> is_known) {
  const std::string all_keys;
  const WallTime oldest = context.world().wall_now() - kMaxTombstoneAge;
  for (RowKey after{format::DELETED, ""};;) {
    GODWIT_CO_TRY(auto page, co_await primary.catalog().scan(context, all_keys, after, kPageSize));
    if (page.empty()) co_return Result<void>();
    after = RowKey::of(page.back());
    std::erase_if(page, [&](const Row& row) {
      return !is_known(from_message(row.changed_at())) && HybridTime{row.time()}.wall() > oldest;
    });
    GODWIT_CO_CHECK(co_await primary.write(context, [&page](Draft& draft) -> Result<void> {
      GODWIT_TRY(Horizon horizon, read_horizon(draft.rows));
      for (const Row& listed : page) {
        GODWIT_TRY(const OptionalRow row, draft.rows.find(RowKey::of(listed)));
        if (!row || row->time() != listed.time()) continue;
        // The tombstone shows that a set-aside write of its key is superseded.
        GODWIT_TRY(const OptionalRow item, draft.rows.first(format::REVIEW, row->key() + '\0', ""));
        if (item) continue;
        draft.erase(RowKey::of(listed));
        horizon.time = std::max(horizon.time, write_in(listed).time);
      }
      if (!draft.entry.rows().empty()) draft.put(record_row(kHorizon.key, pack(horizon.time)));
      return {};
    }));
  }
}

}  // namespace godwit::log
