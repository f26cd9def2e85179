#include "replica/format/catalog_dump.h"

#include <algorithm>
#include <utility>

#include "base/crc.h"
#include "base/described.h"
#include "store/objects.h"

namespace godwit::replica {

BOOST_DESCRIBE_STRUCT(StoreSighting, (), (dump, marker, is_whole))
BOOST_DESCRIBE_STRUCT(DumpedCatalog, (), (sighting, rows))
BOOST_DESCRIBE_STRUCT(CatalogDump, (), (group, id, holders, late_writes_until, catalogs))

namespace {

constexpr Bytes kMaxDumpSize = kMaxDumpedRows + kMiB;

/// Returns the time that a slow link needs for a dump of `size` bytes.
Duration dump_transfer_time(Bytes size) {
  constexpr Bytes kBytesPerSecond = 128 * kKiB;
  return std::chrono::seconds(size / kBytesPerSecond);
}

std::unexpected<Error> damaged_dump() {
  return fail(Code::corrupted, "the dump of the catalogs is damaged or has another format");
}

}  // namespace

void DumpedCatalog::add(const kv::Row& row) { rows += pack(row.key, row.value); }

Result<kv::Batch> DumpedCatalog::to_batch() const {
  kv::Batch batch;
  for (Unpacker packed(rows); !packed.is_complete();) {
    kv::Row row;
    if (!unpack_from(packed, row.key, row.value) || row.key.empty()) return damaged_dump();
    batch.put(std::move(row.key), std::move(row.value));
  }
  return batch;
}

std::string CatalogDump::encode() const {
  const std::string fields = pack(*this);
  return pack(catalog::kFormat, crc32c(as_bytes(fields)), fields);
}

Result<CatalogDump> CatalogDump::decode(std::string_view text) {
  CatalogDump dump;
  std::uint32_t format = 0;
  std::uint32_t crc = 0;
  std::string fields;
  const bool is_valid = unpack(text, format, crc, fields) && format == catalog::kFormat &&
                        crc == crc32c(as_bytes(fields)) && unpack(fields, dump) && dump.id != 0;
  if (!is_valid) return damaged_dump();
  return dump;
}

bool is_inferred_delete(const catalog::Record& record) {
  const HybridTime inferred = catalog::repeated_delete(kInferredOrigin);
  return record.versions.empty() &&
         std::ranges::count(record.hidden, inferred, &catalog::Version::time) > 0;
}

Task<std::optional<CatalogDump>> read_dump(const Context& context, Store& store,
                                           const std::string& group, Duration timeout) {
  const Context brief = context.with_timeout(timeout);
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(brief, store, kDumpKey));
  if (!object) co_return std::nullopt;
  if (object->size > kMaxDumpSize) co_return damaged_dump();
  const Context bounded = context.with_timeout(timeout + dump_transfer_time(object->size));
  const GetOptions whole;
  GODWIT_CO_TRY(const GetResult got, co_await store.get(bounded, kDumpKey, whole));
  GODWIT_CO_TRY(const std::string text, co_await read_all(*got.body, kMaxDumpSize));
  GODWIT_CO_TRY(CatalogDump dump, CatalogDump::decode(text));
  if (dump.group != group) co_return std::nullopt;
  co_return dump;
}

Task<void> write_dump(const Context& context, Store& store, std::string_view encoded,
                      Duration timeout) {
  const Context bounded = context.with_timeout(timeout + dump_transfer_time(encoded.size()));
  ViewBody body(as_bytes(encoded));
  const Upload upload{.body = &body, .size = encoded.size()};
  const PutOptions plain;
  GODWIT_CO_CHECK(co_await store.put(bounded, kDumpKey, upload, plain));
  co_return Result<void>();
}

}  // namespace godwit::replica
