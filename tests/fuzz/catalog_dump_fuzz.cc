#include <cstdint>

#include "base/crc.h"
#include "base/described.h"
#include "catalog/rows.h"
#include "replica/format/catalog_dump.h"
#include "support/must.h"

namespace {

using namespace godwit;
using replica::CatalogDump;

/// Checks that an accepted dump survives a round trip, and that its rows have keys.
void check_dump(std::string_view text) {
  const auto dump = CatalogDump::decode(text);
  if (!dump) return;
  const auto again = CatalogDump::decode(dump->encode());
  must(again && again->encode() == dump->encode());
  for (const auto& [store, dumped] : dump->catalogs) {
    const kv::Batch rows = dumped.to_batch().value_or(kv::Batch());
    for (const kv::Batch::Change& row : rows.changes()) must(!row.key.empty());
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(data, data + size);
  check_dump(text);
  // The fuzzer cannot guess a checksum, so also treat the input as the fields of a dump.
  check_dump(pack(catalog::kFormat, crc32c(as_bytes(text)), text));
  return 0;
}
