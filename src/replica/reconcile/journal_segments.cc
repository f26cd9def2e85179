#include "replica/reconcile/journal_segments.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/crc.h"
#include "base/described.h"
#include "replica/reconcile/safety_tombstones.h"
#include "store/objects.h"
#include "world/signal.h"

namespace godwit::replica {
namespace {

/// Every rebuild lists the safety copies, and so finds the segments without another request.
constexpr std::string_view kJournalFolder = ".godwit/safety/deletes/";
static_assert(kJournalFolder.starts_with(ExposedKeys::kFolder));

using JournalRows = std::vector<std::pair<std::string, catalog::Record>>;

std::unexpected<Error> damaged_segment() {
  return fail(Code::corrupted, "a segment of the delete journal is damaged or has another format");
}

Result<JournalRows> decode_segment(std::string_view text) {
  std::uint32_t format = 0;
  std::uint32_t crc = 0;
  std::string tombstones;
  if (!unpack(text, format, crc, tombstones) || format != catalog::kFormat ||
      crc != crc32c(as_bytes(tombstones)))
    return damaged_segment();
  JournalRows rows;
  for (Unpacker packed(tombstones); !packed.is_complete();) {
    kv::Row row;
    if (!unpack_from(packed, row.key, row.value) || row.key.empty()) return damaged_segment();
    GODWIT_TRY(catalog::Entry entry, catalog::decode_entry(row.value));
    rows.emplace_back(std::move(row.key), std::move(entry.record));
  }
  return rows;
}

Task<JournalRows> read_segment(const Context& context, Store& store, const std::string& name) {
  constexpr Bytes kMaxSegmentSize = 32 * kMiB;
  const GetOptions whole;
  GODWIT_CO_TRY(const GetResult got, co_await store.get(context, name, whole));
  if (got.info.size > kMaxSegmentSize) co_return damaged_segment();
  GODWIT_CO_TRY(const std::string text, co_await read_all(*got.body, kMaxSegmentSize));
  co_return decode_segment(text);
}

Result<void> take_journal_rows(const JournalRows& rows, catalog::CatalogTables& tables,
                               catalog::RowBatch& changes) {
  for (const auto& [key, record] : rows) GODWIT_CHECK(take_tombstone(tables, changes, key, record));
  return {};
}

/// Imports segments until `queue`, which several concurrent calls share, is empty.
Task<void> import_segments(const Context& context, const ReplicaCore& core,
                           std::vector<std::string>& queue) {
  while (!queue.empty()) {
    const std::string name = std::move(queue.back());
    queue.pop_back();
    Result<JournalRows> rows = co_await read_segment(context, core.store, name);
    if (is_not_found(rows)) continue;
    // An unreadable segment must not keep its store closed.
    if (!rows && !affects_only_one_key(rows.error().code())) co_return fail(Error(rows.error()));
    core.report("read the delete journal", rows);
    if (!rows) continue;
    core.world.mark("an outdated catalog takes the deletes of its store's journal");
    auto step = std::bind_front(take_journal_rows, *std::move(rows));
    GODWIT_CO_CHECK(co_await core.catalog.write(std::move(step), kv::Durability::now));
  }
  co_return Result<void>();
}

}  // namespace

bool is_journal_segment(const ReplicaCore& core, std::string_view name) {
  return core.options.remembers_state && name.starts_with(kJournalFolder);
}

std::string encode_for_journal(const catalog::FeedEntry& tombstone) {
  GODWIT_ASSERT(tombstone.record.versions.empty());
  return pack(tombstone.key, encode(catalog::Entry{tombstone.record, tombstone.position, {}}));
}

Task<void> write_journal_segment(const Context& context, const ReplicaCore& core, std::uint64_t id,
                                 std::string_view tombstones) {
  const std::string name = fmt::format("{}{:016x}", kJournalFolder, id);
  const std::string encoded =
      pack(catalog::kFormat, crc32c(as_bytes(tombstones)), std::string(tombstones));
  const Context bounded = context.with_timeout(core.options.probe_timeout);
  ViewBody body{as_bytes(encoded)};
  const Upload upload{.body = &body, .size = encoded.size()};
  const PutOptions plain;
  GODWIT_CO_CHECK(co_await core.store.put(bounded, name, upload, plain));
  co_return Result<void>();
}

Task<void> import_journal(const Context& context, const ReplicaCore& core,
                          std::vector<std::string> names) {
  constexpr std::size_t kMaxSegmentReads = 16;
  std::erase_if(names, [&](const std::string& name) { return !is_journal_segment(core, name); });
  if (names.empty()) co_return Result<void>();
  std::vector<Result<void>> results(std::min(names.size(), kMaxSegmentReads));
  TaskGroup readers(core.world.executor());
  for (Result<void>& result : results)
    readers.spawn(store_result(import_segments(context, core, names), result));
  co_await readers.join();
  for (const Result<void>& result : results) GODWIT_CO_CHECK(result);
  co_return Result<void>();
}

Task<void> remove_journal(const Context& context, const ReplicaCore& core) {
  const std::string folder(kJournalFolder);
  if (!may_have_journal(core) || !can_hold(core.store, folder + "segment"))
    co_return Result<void>();
  const auto listing = core.store.list({.prefix = folder});
  while (true) {
    const Context reading = context.with_timeout(core.options.probe_timeout);
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(reading));
    if (page.empty()) co_return Result<void>();
    for (const ListEntry& segment : page) {
      const Context removing = context.with_timeout(core.options.probe_timeout);
      GODWIT_CO_CHECK(co_await remove_one(removing, core.store, segment.key));
    }
  }
}

}  // namespace godwit::replica
