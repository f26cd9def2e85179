#include "catalog/migrations.h"

#include <fmt/format.h>

#include <array>

#include "base/packing.h"

namespace godwit::catalog {
namespace {

/// The steps from the formats of earlier releases, oldest first.
constexpr std::array<Migration, 0> kMigrations{};

Result<void> check_format(std::uint64_t format, std::uint64_t oldest) {
  if (format >= oldest && format <= kFormat) return {};
  return fail(
      Error(Code::unsupported,
            fmt::format("the catalog has format {}, but this release reads formats {} to {}",
                        format, oldest, kFormat))
          .with_hint(format > kFormat ? "a newer release wrote the catalog: upgrade godwit"
                                      : "upgrade one release at a time, or replace the node"));
}

}  // namespace

Result<void> migrate(kv::Database& database) { return migrate(database, kMigrations); }

Result<void> migrate(kv::Database& database, std::span<const Migration> steps) {
  GODWIT_TRY(const auto row, database.get(kSelfKey));
  if (!row) return {};
  std::uint64_t format = Unpacker(*row).number();
  GODWIT_CHECK(check_format(format, kFormat - steps.size()));
  GODWIT_TRY(ReplicaState self, decode_self(*row));
  for (const Migration step : steps.last(kFormat - format)) {
    GODWIT_CHECK(step(database, self));
    kv::Batch batch;
    batch.put(kSelfKey, encode(self, static_cast<std::uint32_t>(++format)));
    GODWIT_CHECK(database.write(batch, kv::Durability::now));
  }
  return {};
}

}  // namespace godwit::catalog
