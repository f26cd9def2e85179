#include "replica/reconcile/holes.h"

#include <algorithm>

#include "replica/format/marker.h"
#include "world/for_each.h"

namespace godwit::replica {
namespace {

using catalog::CatalogTables;
using catalog::RowBatch;
using catalog::StoredObject;

/// The delay between retries doubles from the first to the second value. Each may be a download.
constexpr Duration kFirstHoleDelay = std::chrono::seconds(5);
constexpr Duration kMaxHoleDelay = std::chrono::days(1);
constexpr std::size_t kMaxHoleImports = 32;

Task<void> put_text(const Context& context, Store& store, const std::string& key,
                    const std::string& text) {
  ViewBody body(as_bytes(text));
  const Upload upload{.body = &body, .size = text.size()};
  const PutOptions plain;
  GODWIT_CO_CHECK(co_await store.put(context, key, upload, plain));
  co_return Result<void>();
}

Task<StoredObject> keep_object(StoredObject stored) { co_return stored; }

/// Fails if `write` would copy the object of `key` onto itself, and the store refuses to read it,
/// or has refused every safety copy for as long as an attempt with the error `in_doubt` could
/// arrive.
Task<void> check_rewritable(const Context& context, const ReplicaCore& core, const std::string& key,
                            const LocalWrite& write, const std::optional<Error>& in_doubt) {
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core.catalog.find_latest(context, key));
  if (!holds_body(core, key, entry, body_id(key, {.content = write.content})))
    co_return Result<void>();
  if (in_doubt && !core.exposed.contains(key)) co_return std::unexpected(*in_doubt);
  const GetOptions whole;
  Result<GetResult> got = co_await core.store.get(context, key, whole);
  if (got || !is_refusal(got.error())) co_return Result<void>();
  co_return fail(std::move(got).error().with(Outcome::not_applied));
}

}  // namespace

bool Holes::may_become_hole(const std::string& key, const Error& error) const {
  return core_.roles.has_primary && !catalog::is_protection(key) && is_refusal(error);
}

/// A working service also answers a random request with HTTP 500 now and then.
int Holes::refusals_needed(const Error& error) { return error.retry() == Retry::later ? 6 : 2; }

/// Returns true if the store that has answered with `refusal` does the same work for another key.
asio::awaitable<bool> Holes::serves_other_keys(const Context& context, const Held& held,
                                               const Error& refusal, Peer* source) {
  const Context bounded = context.with_timeout(core_.options.probe_timeout);
  if (!core_.is_own(refusal)) {
    if (source == nullptr) co_return false;
    const GetOptions whole;
    const Result<GetResult> marker = co_await source->store().get(bounded, kMarkerKey, whole);
    co_return marker.has_value();
  }
  const std::string probe = hole_probe_key(held.key());
  const bool is_delete = refusal.where().operation == "remove";
  if (!is_delete) {
    if (!co_await put_text(bounded, core_.store, probe, probe)) co_return false;
  }
  const Result<void> removed = co_await remove_one(bounded, core_.store, probe);
  core_.report("delete a probe", removed);
  co_return removed || !is_delete;
}

WallTime Holes::next_try(std::uint32_t tries) const {
  constexpr std::uint32_t kMaxDoublings = 20;
  const Duration delay = kFirstHoleDelay * (1U << std::min(tries - 1, kMaxDoublings));
  return core_.world.wall_now() + std::min(delay, kMaxHoleDelay);
}

Task<void> Holes::take(const Context& context, const Held& held, const catalog::Record& change,
                       Bytes size, catalog::Hole hole) {
  const std::string& key = held.key();
  GODWIT_CO_TRY(const StoredObject stored,
                co_await open(context, held, change, size, std::move(hole)));
  GODWIT_CO_CHECK(co_await intents_.give_up(context, held));
  auto step = [&](CatalogTables& tables, RowBatch& changes) -> Result<bool> {
    if (tables.intents().contains(key)) return false;
    GODWIT_CHECK(tables.take(changes, key, change));
    GODWIT_CHECK(tables.set_stored(changes, key, stored));
    return true;
  };
  GODWIT_CO_TRY(const bool is_taken, co_await core_.catalog.write(step, kv::Durability::now));
  if (!is_taken) co_return core_.in_doubt_error(key);
  co_return Result<void>();
}

Task<void> Holes::write(const Context& context, const Held& held, const LocalWrite& write,
                        Bytes size, std::string cause, std::optional<std::string> leftover) {
  catalog::Record change;
  const IntentLog::Send send = [&](const catalog::Intent& intent) {
    change = intent.change;
    change.context.raise(*intent.own);
    return open(context, held, change, size, {cause, leftover});
  };
  GODWIT_CO_CHECK(co_await intents_.execute(context, held, write, send, IntentLog::Resend::never));
  // After a crash, no object would show that the write took effect.
  GODWIT_CO_TRY(const auto row, co_await core_.catalog.read_key(context, held.key()));
  if (!row.stored.is_hole()) co_return core_.in_doubt_error(held.key());
  co_return Result<void>();
}

Task<void> Holes::copy(const Context& context, const Held& held, const LocalWrite& write,
                       const IntentLog::Send& send, Bytes size, Peer* source) {
  std::optional<Error> in_doubt;  // the error of a first attempt that could not be abandoned
  const auto attempt = [&]() -> Task<IntentLog::Executed> {
    GODWIT_CO_CHECK(co_await intents_.until_resolved(context, held));
    // A copy that gets HTTP 500 is in doubt for a whole window, whereas a read tells at once.
    if (write.may_leave_hole && intents_.was_abandoned(held.key()))
      GODWIT_CO_CHECK(co_await check_rewritable(context, core_, held.key(), write, in_doubt));
    co_return co_await intents_.execute(context, held, write, send, IntentLog::Resend::if_in_doubt);
  };
  auto copied = co_await attempt();
  if (!copied && intents_.in_doubt_keys().contains(held.key())) in_doubt = copied.error();
  if (!copied && write.may_leave_hole)
    copied = co_await insist(context, held, std::move(copied), attempt, source);
  if (copied) co_return Result<void>();
  if (!write.may_leave_hole || !calls_for_hole(copied)) co_return std::unexpected(copied.error());

  const std::string& key = held.key();
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context, key));
  if (holds_body(core_, key, entry, body_id(key, {.content = write.content}))) {
    const IntentLog::Send keep = [&](const catalog::Intent&) { return keep_object(entry.stored); };
    GODWIT_CO_CHECK(
        co_await intents_.execute(context, held, write, keep, IntentLog::Resend::never));
    co_return Result<void>();
  }
  if (const Result<void> stashed = co_await stash(context, held); !stashed) {
    // The caller may replace the current object, so another store must have the data.
    BodyFinder others(core_, nullptr, key, {});
    if (!is_refusal(stashed.error())) co_return stashed;
    if (!co_await others.next(context)) co_return std::unexpected(copied.error());
  }
  co_return co_await this->write(context, held, write, size, copied.error().to_string());
}

Task<void> Holes::stash(const Context& context, const Held& held) {
  const auto name = parse_version_key(held.key());
  if (!name) co_return Result<void>();
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context, name->key));
  if (!holds_body(core_, name->key, entry, name->id)) co_return Result<void>();
  const catalog::Version current = *core_.winner(entry.record.versions);
  const Stamp stamp{
      current.dot, public_version(current, core_.options.region), {}, std::string(current.label())};
  const Fetcher::CopyRequest request{name->key, current, stash_key(held.key()), {}, stamp};
  auto copied = co_await fetcher_.copy_own(context, request, entry.stored.etag);
  if (copied) core_.world.mark("a version that its history refuses is stashed");
  if (copied || is_not_found(copied)) co_return Result<void>();
  co_return fail(std::move(copied).error().with(Outcome::not_applied));
}

/// Writes the details and the record of a new hole, and returns the attributes for its row.
Task<StoredObject> Holes::open(const Context& context, const Held& held,
                               const catalog::Record& change, Bytes size, catalog::Hole hole) {
  const std::string& key = held.key();
  GODWIT_CO_TRY(catalog::Entry old, co_await core_.catalog.find_latest(context, key));
  if (!hole.leftover && old.stored.is_hole()) {
    GODWIT_CO_TRY(const catalog::Hole earlier, co_await find(context, key));
    hole.leftover = earlier.leftover;
  }
  if (!hole.leftover && !old.record.versions.empty() && old.stored.gap == catalog::Gap::none)
    hole.leftover = old.stored.etag;
  hole.since = core_.world.wall_now();
  hole.next_try = next_try(hole.tries);
  old.record.context.join(core_.catalog.self().clock);
  const HoleRecord record{core_.options.group, key, join(old.record, change), size,
                          std::move(hole)};
  Result<void> saved = co_await save(context, record);
  ++opened_;
  if (!saved) co_return fail(std::move(saved).error().with(Outcome::not_applied));
  core_.world.mark("a replica records a hole");
  co_return catalog::hole_of(size);
}

Task<void> Holes::save(const Context& context, const HoleRecord& record) {
  auto step = [key = catalog::hole_key(record.key), row = encode(record.hole)](
                  CatalogTables& /*tables*/, RowBatch& changes) {
    changes.put(key, row);
    return Result<void>();
  };
  GODWIT_CO_CHECK(co_await core_.catalog.write(context, std::move(step), kv::Durability::now));
  const std::string name = hole_record_key(record.key);
  const std::string text = record.encode();
  co_return co_await put_text(context, core_.store, name, text);
}

Task<catalog::Hole> Holes::find(const Context& context, const std::string& key) const {
  auto step = [name = catalog::hole_key(key)](CatalogTables& /*tables*/, RowBatch& rows) {
    return rows.get(name);
  };
  GODWIT_CO_TRY(const auto row,
                co_await core_.catalog.write(context, std::move(step), kv::Durability::later));
  co_return catalog::decode_hole(row.value_or(""));
}

Task<void> Holes::update(const Context& context, const Held& held, catalog::Hole hole) {
  GODWIT_CO_TRY(catalog::FeedEntry row, co_await core_.catalog.read_key(context, held.key()));
  if (!row.stored.is_hole()) co_return Result<void>();
  const HoleRecord record{core_.options.group, held.key(), std::move(row.record), row.stored.size,
                          std::move(hole)};
  co_return co_await save(context, record);
}

Task<void> Holes::forget(const Context& context, const Held& held) {
  const std::string& key = held.key();
  // `read_key` syncs the catalog, so that no crash can reopen the hole.
  GODWIT_CO_TRY(const catalog::FeedEntry row, co_await core_.catalog.read_key(context, key));
  if (row.stored.is_hole()) co_return Result<void>();
  std::vector<std::string> names{hole_record_key(key)};
  if (kind_of(key).is_in_history) names.push_back(stash_key(key));
  for (const std::string& name : names)
    GODWIT_CO_CHECK(co_await remove_one(context, core_.store, name));
  auto step = [name = catalog::hole_key(key)](CatalogTables& /*tables*/, RowBatch& changes) {
    changes.erase(name);
    return Result<void>();
  };
  co_return co_await core_.catalog.write(context, std::move(step), kv::Durability::later);
}

Task<void> Holes::import_records(const Context& context) {
  if (!core_.roles.has_primary) co_return Result<void>();
  const auto listing = core_.store.list({.prefix = std::string(kHoleKeys)});
  while (true) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return Result<void>();
    const auto import_one = [&](std::size_t i) { return import_record(context, page[i].key); };
    GODWIT_CO_CHECK(co_await for_each_index(core_.world, page.size(), kMaxHoleImports, import_one));
  }
}

/// If the hole has been closed since, Reconciler later finds the newer object.
Task<void> Holes::import_record(const Context& context, const std::string& name) {
  if (!is_hole_record_key(name)) co_return Result<void>();
  const GetOptions whole;
  GODWIT_CO_TRY(const GetResult got, co_await core_.store.get(context, name, whole));
  GODWIT_CO_TRY(const std::string text, co_await read_all(*got.body, kMaxHoleRecordSize));
  Result<HoleRecord> record = HoleRecord::decode(text);
  if (record && (hole_record_key(record->key) != name || catalog::is_protection(record->key)))
    record = fail(Code::corrupted, "the record of a hole names the wrong key");
  // One damaged record must not keep the store closed.
  core_.report("read the record of a hole", record);
  if (!record || record->group != core_.options.group) co_return Result<void>();
  const std::string& key = record->key;
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  auto step = [&](CatalogTables& tables, RowBatch& changes) -> Result<void> {
    changes.put(catalog::hole_key(key), encode(record->hole));
    GODWIT_CHECK(tables.take(changes, key, record->state));
    GODWIT_TRY(const catalog::Entry entry, CatalogTables::find(changes, key));
    if (core_.winner(entry.record.versions) != core_.winner(record->state.versions)) return {};
    return tables.set_stored(changes, key, catalog::hole_of(record->size));
  };
  GODWIT_CO_CHECK(co_await core_.catalog.write(step, kv::Durability::now));
  ++opened_;
  co_return Result<void>();
}

}  // namespace godwit::replica
