#include "catalog/migrations.h"

#include <fmt/format.h>

#include <array>

#include "base/packing.h"
#include "catalog/rows.h"

namespace godwit::catalog {
namespace {

/// Computes the totals and the usage rows.
Result<void> count_objects(kv::Database& database, ReplicaState& self) {
  self.objects = self.bytes = 0;
  self.usage = Usage();
  std::string segment;  // the keys of a segment are adjacent
  Usage in_segment;
  const auto save_segment = [&]() -> Result<void> {
    if (segment.empty() || in_segment.objects == 0) return {};
    kv::Batch batch;
    batch.put(usage_key(segment), encode(in_segment));
    return database.write(batch, kv::Durability::later);
  };
  const auto count = [&](const kv::Row& row) -> Result<void> {
    const std::string_view key = std::string_view(row.key).substr(1);
    if (first_segment(key) != segment) {
      GODWIT_CHECK(save_segment());
      segment = first_segment(key);
      in_segment = {};
    }
    GODWIT_TRY(const Entry entry, decode_entry(row.value));
    if (entry.record.versions.empty()) return {};
    ++self.objects;
    self.bytes += entry.stored.size;
    self.usage->add(usage_of(key, entry));
    in_segment.add(usage_of(key, entry));
    return {};
  };
  GODWIT_CHECK(for_each_row(database, rows_below(record_key(""), ""), count));
  return save_segment();
}

/// The step to a format that only adds kinds of rows or fields, which older releases cannot read.
Result<void> keep_rows(kv::Database& /*database*/, ReplicaState& /*self*/) { return {}; }

/// The step from one format to the next. The new format is recorded only after `apply` has
/// finished, so `apply` must accept any prefix of its own writes, and so must the older release.
struct Migration {
  std::uint32_t to;
  Result<void> (*apply)(kv::Database& database, ReplicaState& self);
};

constexpr std::array kMigrations{
    Migration{3, count_objects},  // usage counts
    Migration{4, keep_rows},      // S3 versioning: labels and the index of older versions
};
constexpr std::uint32_t kOldestFormat = kMigrations.front().to - 1;
static_assert(kMigrations.back().to == kFormat && kOldestFormat + kMigrations.size() == kFormat,
              "each format needs one migration");

Result<void> check_format(std::uint64_t format) {
  if (format >= kOldestFormat && format <= kFormat) return {};
  return fail(
      Error(Code::unsupported,
            fmt::format("the catalog has format {}, but this release reads formats {} to {}",
                        format, kOldestFormat, kFormat))
          .with_hint(format > kFormat ? "a newer release wrote the catalog: upgrade godwit"
                                      : "upgrade one release at a time"));
}

}  // namespace

Result<void> migrate(kv::Database& database) {
  GODWIT_TRY(const auto row, database.get(kSelfKey));
  if (!row) return {};
  const std::uint64_t format = Unpacker(*row).number();
  GODWIT_CHECK(check_format(format));
  GODWIT_TRY(ReplicaState self, decode_self(*row));
  for (const Migration& migration : kMigrations) {
    if (migration.to <= format) continue;
    GODWIT_CHECK(migration.apply(database, self));
    kv::Batch batch;
    batch.put(kSelfKey, encode(self, migration.to));
    GODWIT_CHECK(database.write(batch, kv::Durability::now));
  }
  return {};
}

}  // namespace godwit::catalog
