#include "replica/cut/cut_log.h"

#include <fmt/format.h>

#include <utility>

#include "replica/copy/cut_keeper.h"

namespace godwit::replica {
namespace {

using catalog::CatalogTables;
using catalog::RowBatch;

/// A cut that only adds keys is recorded in the store at most this often, because that is billed.
constexpr Duration kLazyRecordInterval = std::chrono::seconds(30);
/// A record continues in another segment once its changes have this size.
constexpr Bytes kSegmentSize = kMiB;

Task<void> put_cut_record(const Context& context, Store& store, const std::string& key,
                          const CutRecord& record) {
  const std::string text = record.encode();
  ViewBody body(as_bytes(text));
  const Upload upload{.body = &body, .size = text.size()};
  const PutOptions plain;
  GODWIT_CO_CHECK(co_await store.put(context, key, upload, plain));
  co_return Result<void>();
}

/// Returns an empty record if the object is absent, or belongs to another group.
Task<CutRecord> get_cut_record(const Context& context, const ReplicaCore& core,
                               const std::string& key) {
  const GetOptions whole;
  const Result<GetResult> got = co_await core.store.get(context, key, whole);
  if (is_not_found(got)) co_return CutRecord();
  if (!got) co_return std::unexpected(got.error());
  GODWIT_CO_TRY(const std::string text, co_await read_all(*got->body, kMaxCutRecordSize));
  Result<CutRecord> record = CutRecord::decode(text);
  // A damaged record must not keep the store closed, but the store may be between two cuts.
  core.report("read the record of a cut", record);
  if (!record) co_return CutRecord{.is_torn = true};
  co_return record->group == core.options.group ? *std::move(record) : CutRecord();
}

}  // namespace

Task<std::optional<HeldChange>> CutLog::find(const Context& context, const std::string& key) const {
  GODWIT_CO_TRY(const auto row,
                co_await core_.catalog.raw_row(context, catalog::held_change_key(key)));
  if (!row) co_return std::nullopt;
  co_return HeldChange::decode(*row);
}

Task<void> CutLog::add(const HeldChange& change) {
  auto step = [key = catalog::held_change_key(change.offer.key), row = change.encode()](
                  CatalogTables& /*tables*/, RowBatch& changes) {
    changes.put(key, row);
    return Result<void>();
  };
  return core_.catalog.write(std::move(step), kv::Durability::later);
}

Task<void> CutLog::erase(const std::string& key) {
  auto step = [row = catalog::held_change_key(key)](CatalogTables& /*tables*/, RowBatch& changes) {
    changes.erase(row);
    return Result<void>();
  };
  return core_.catalog.write(std::move(step), kv::Durability::later);
}

Task<void> CutLog::for_each(const Context& context, std::string prefix, Visitor visit) {
  prefix = catalog::held_change_key(prefix);
  for (std::string after;;) {
    GODWIT_CO_TRY(const auto rows, co_await core_.catalog.raw_rows(context, prefix, after));
    if (rows.empty()) co_return Result<void>();
    std::vector<HeldChange> changes;
    for (const kv::Row& row : rows) {
      GODWIT_CO_TRY(HeldChange change, HeldChange::decode(row.value));
      changes.push_back(std::move(change));
    }
    const auto visit_one = [&](std::size_t i) { return visit(changes[i]); };
    const auto size_of = [&](std::size_t i) { return changes[i].offer.stored.size; };
    GODWIT_CO_CHECK(co_await window_.for_each(changes.size(), visit_one, size_of));
    after = rows.back().key;
  }
}

Task<void> CutLog::save(catalog::CutState state, kv::Durability durability) {
  auto step = [state = std::move(state)](CatalogTables& tables, RowBatch& /*changes*/) {
    tables.set_cut(state);
    return Result<void>();
  };
  return core_.catalog.write(std::move(step), durability);
}

Task<void> CutLog::record(const Context& context, catalog::CutState state) {
  const MonoTime begun = core_.world.mono_now();
  next_record_ = begun + kLazyRecordInterval;
  Result<void> recorded = co_await write_record(context, state);
  // A late write could bring a deleted record back, so the next process must delete it again.
  state.is_recorded =
      state.timeline || in_doubt_until_ == MonoTime::max() || begun >= in_doubt_until_;
  if (recorded) recorded = co_await save(std::move(state));
  if (!recorded) {
    in_doubt_until_ = core_.world.mono_now() + core_.options.late_write_window;
    co_return recorded;
  }
  if (begun >= in_doubt_until_) in_doubt_until_ = MonoTime::max();

  co_return recorded;
}

Task<void> CutLog::record_or_remove(const Context& context, catalog::CutState state) {
  const Result<void> recorded = co_await record(context, state);
  if (recorded || recorded.error().code() != Code::no_space) co_return recorded;
  GODWIT_CO_CHECK(co_await remove_one(context, core_.store, kCutRecordKey));
  state.is_recorded = false;
  co_return co_await save(std::move(state));
}

Task<void> CutLog::write_record(const Context& context, const catalog::CutState& state) {
  if (!state.timeline && !state.is_torn)
    co_return co_await remove_one(context, core_.store, kCutRecordKey);
  CutRecord record{core_.options.group, state.timeline, state.is_torn};
  const std::string table = catalog::held_change_key("");
  Bytes size = 0;
  for (std::string after; state.is_sealed;) {
    GODWIT_CO_TRY(auto rows, co_await core_.catalog.raw_rows(context, table, after));
    if (rows.empty()) break;
    after = rows.back().key;
    if (size >= kSegmentSize) {
      const CutRecord segment{.group = record.group, .changes = std::exchange(record.changes, {})};
      record.segments.push_back(fmt::format("{}segment-{}", kHeldKeys, core_.world.random()));
      has_objects_ = true;
      GODWIT_CO_CHECK(
          co_await put_cut_record(context, core_.store, record.segments.back(), segment));
      size = 0;
    }
    for (kv::Row& row : rows) {
      size += row.value.size();
      record.changes.push_back(std::move(row.value));
    }
  }
  co_return co_await put_cut_record(context, core_.store, kCutRecordKey, record);
}

bool CutLog::is_record_due() const {
  const MonoTime now = core_.world.mono_now();
  return now >= in_doubt_until_ || (!core_.catalog.self().cut.is_recorded && now >= next_record_);
}

Task<void> CutLog::sweep(const Context& context) {
  if (!has_objects_) co_return Result<void>();
  GODWIT_CO_CHECK(co_await sweep_folder(context, core_.store, kHeldKeys));
  has_objects_ = false;
  co_return Result<void>();
}

Task<void> CutLog::import_record(const Context& context) {
  if (!core_.roles.has_primary) co_return Result<void>();
  GODWIT_CO_TRY(const CutRecord record, co_await get_cut_record(context, core_, kCutRecordKey));
  const Visitor forget = [this](const HeldChange& change) { return erase(change.offer.key); };
  GODWIT_CO_CHECK(co_await for_each(context, "", forget));
  GODWIT_CO_CHECK(co_await import_changes(record));
  for (const std::string& key : record.segments) {
    // Segments are deleted once their cut has been applied.
    GODWIT_CO_TRY(const CutRecord segment, co_await get_cut_record(context, core_, key));
    GODWIT_CO_CHECK(co_await import_changes(segment));
  }
  has_objects_ = record.timeline.has_value();
  // The cut has usually been applied already. Applying it again changes nothing.
  const catalog::CutState state{.timeline = record.timeline,
                                .is_sealed = record.timeline && !record.changes.empty(),
                                .is_rebuilt = record.timeline.has_value(),
                                .is_torn = record.is_torn};
  co_return co_await save(state);
}

Task<void> CutLog::import_changes(const CutRecord& record) {
  auto step = [&record](CatalogTables& /*tables*/, RowBatch& changes) -> Result<void> {
    for (const std::string& row : record.changes) {
      GODWIT_TRY(const HeldChange change, HeldChange::decode(row));
      changes.put(catalog::held_change_key(change.offer.key), row);
    }
    return {};
  };
  co_return co_await core_.catalog.write(step, kv::Durability::later);
}

}  // namespace godwit::replica
