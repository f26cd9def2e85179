#include "group/versions.h"

#include "replica/decide/attributes.h"

namespace godwit::log {

constexpr std::array kVersionTables{format::OBJECT, format::VERSION, format::RETAINED};

Result<std::vector<ObjectVersion>> versions_of(const CatalogRows& rows, const std::string& key) {
  std::vector<ObjectVersion> versions;
  const CatalogRows::Visitor add = [&](const format::Row& row) {
    if (!row.has_body()) return kv::WalkStep();
    const format::Attributes& attributes = row.attributes();
    versions.push_back({key, attributes.version_id(), size_of(row), modified_of(row)});
    if (row.table() != format::OBJECT)
      versions.back().replaced = WallTime(Duration(attributes.replaced()));
    return kv::WalkStep();
  };
  for (const format::Table table : kVersionTables)
    GODWIT_CHECK(rows.walk(table, key + '\0', "", add));
  // After the delete of a version, the current one need not be the newest.
  std::ranges::sort(versions, std::greater(), [](const ObjectVersion& version) {
    return std::pair(!version.replaced, std::string_view(version.id));
  });
  return versions;
}

Result<std::string> next_key(const Rows& rows, const std::string& prefix,
                             const std::string& after) {
  std::string next;
  for (const format::Table table : kVersionTables) {
    GODWIT_TRY(const OptionalRow row, rows.first(table, prefix, after + '\0' + '\xff'));
    if (row && (next.empty() || row->key() < next)) next = row->key();
  }
  return next;
}

Task<PurgeReport> purge_retained(const Context& context, Replica& replica,
                                 const PurgeOptions& options,
                                 std::function<bool(const format::Attributes&)> may_go) {
  constexpr std::size_t kPageSize = 1000;
  // The cursor is a row's subkey, a space, and its key.
  const std::size_t space = options.start_after.find(' ');
  const RowKey after{format::RETAINED, options.start_after.substr(space + 1),
                     options.start_after.substr(0, space)};
  GODWIT_CO_TRY(std::vector<format::Row> rows,
                co_await replica.catalog().scan(context, options.prefix, after, kPageSize));
  PurgeReport report;
  if (rows.size() == kPageSize) report.next = rows.back().subkey() + ' ' + rows.back().key();
  std::erase_if(rows, [&](const format::Row& row) { return !may_go(row.attributes()); });
  report.versions = rows.size();
  for (const format::Row& row : rows) report.bytes += size_of(row);
  if (options.dry_run || rows.empty()) co_return report;
  GODWIT_CO_CHECK(co_await replica.write(context, [&rows](Draft& draft) -> Result<void> {
    for (const format::Row& row : rows) draft.erase(RowKey::of(row));
    return {};
  }));
  co_return report;
}

}  // namespace godwit::log
