#include "replica/log/inspect.h"

#include "godwit/version.h"
#include "replica/log/history.h"
#include "replica/log/marker.h"

namespace godwit::log {
namespace {

/// Keeps only the system records.
struct RecordLoader final : RowLoader {
  Task<bool> begin(const format::Manifest& /*checkpoint*/) override {
    records.clear();
    co_return is_wanted;
  }
  Task<void> add(format::Block block) override {
    for (const format::StoredRow& stored : block.rows()) apply(stored.row());
    co_return Result<void>();
  }
  void apply(const format::Row& row) {
    if (row.table() != format::RECORD) return;
    records[row.key()] = row.value();
    if (row.is_tombstone()) records.erase(row.key());
  }

  bool is_wanted = false;
  std::map<std::string, std::string> records;
};

Task<Tail> read_into(const Context& context, Store& store, RowLoader& loader) {
  GODWIT_CO_TRY(const std::optional<Marker> marker, co_await read_marker(context, store));
  if (!marker) co_return fail(Code::not_found, "the store has no log");
  LogObjects objects(store, marker->fencing);
  LogReader reader(objects, loader);
  Result<Tail> tail = co_await reader.read(context);
  if (tail || tail.error().code() != Code::not_found) co_return tail;
  co_return fail(Error(Code::corrupted, "the store has lost a part of its log")
                     .caused_by(tail.error())
                     .with_hint("copy the whole store again, or use another store"));
}

}  // namespace

Task<Tail> read_tail(const Context& context, Store& store) {
  RecordLoader no_rows;
  co_return co_await read_into(context, store, no_rows);
}

Task<std::optional<WallTime>> read_recovery_point(const Context& context, Store& store) {
  GODWIT_CO_TRY(const Tail tail, co_await read_tail(context, store));
  std::uint64_t complete = tail.checkpoint.notes().complete();
  for (const format::Segment& segment : tail.segments) {
    complete = std::max(complete, segment.notes().complete());
    for (const format::Entry& entry : segment.entries()) {
      if (!entry.lacks_bodies()) complete = std::max(complete, entry.sequence());
    }
  }
  EpochEnds history(tail.checkpoint.history());
  for (const format::Segment& segment : tail.segments) {
    for (const format::Entry& entry : segment.entries()) {
      if (entry.sequence() > tail.checkpoint.sequence() && entry.sequence() <= complete)
        history.extend(entry);
    }
  }
  if (history.empty()) co_return std::nullopt;
  co_return HybridTime{history.time()}.wall();
}

Task<std::map<std::string, std::string>> read_records(const Context& context, Store& store) {
  RecordLoader loader;
  loader.is_wanted = true;
  GODWIT_CO_TRY(const Tail tail, co_await read_into(context, store, loader));
  for (const format::Segment& segment : tail.segments) {
    for (const format::Entry& entry : segment.entries()) {
      for (const format::Row& row : entry.rows()) loader.apply(row);
    }
  }
  co_return std::move(loader.records);
}

}  // namespace godwit::log
