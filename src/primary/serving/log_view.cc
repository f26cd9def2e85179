#include "primary/serving/log_view.h"

#include "group/versions.h"
#include "replica/decide/attributes.h"
#include "replica/decide/history.h"

namespace godwit::log {

Task<std::vector<group::SystemRecord>> LogView::records(const Context& context,
                                                        const std::string& prefix) const {
  if (!replica::kind_of(prefix).has_value_in_catalog)
    co_return fail(Code::invalid_argument, "the prefix does not select system records");
  if (!stores_.has_primary()) GODWIT_CO_CHECK(check_complete());
  GODWIT_CO_CHECK(check_confirmed(stores_, prefix));
  const RowKey first{format::RECORD, ""};
  GODWIT_CO_TRY(const auto rows,
                co_await stores_.replica().catalog().scan(context, prefix, first, SIZE_MAX));
  std::vector<group::SystemRecord> records;
  for (const format::Row& row : rows)
    records.push_back({row.key(), row.value(), version_of(row, options().region)});
  co_return records;
}

Task<group::Usage> LogView::usage(const Context& context, const std::string& prefix) const {
  if (prefix == replica::first_segment(prefix) || !replica::kind_of(prefix).is_user_data)
    co_return co_await stores_.replica().catalog().usage(context, prefix);
  const auto sum = [&prefix](const CatalogRows& rows) -> Result<group::Usage> {
    group::Usage usage;
    GODWIT_CHECK(rows.walk(format::OBJECT, prefix, "", [&usage](const format::Row& row) {
      usage.add({1, size_of(row)});
      return kv::WalkStep();
    }));
    return usage;
  };
  co_return co_await stores_.replica().catalog().read(context, sum);
}

Task<replica::VersioningPolicy> LogView::versioning(const Context& context,
                                                    const std::string& key) const {
  return stores_.replica().catalog().read(
      context, [&key](const Rows& rows) { return policy_of(rows, key); });
}

Task<std::vector<ObjectVersion>> LogView::versions_of(const Context& context,
                                                      const std::string& key) const {
  return stores_.replica().catalog().read_atomically(
      context, [&key](const CatalogRows& rows) { return log::versions_of(rows, key); });
}

bool LogView::is_all_replicated() const {
  const Leader* const leader = stores_.current_leader();
  return leader != nullptr && std::ranges::all_of(leader->feeds(), [](const Feed& feed) {
           return feed.backlog() == 0 && !feed.is_filling() && feed.target().report().refusals == 0;
         });
}

Task<bool> LogView::is_replicated(const Context& /*context*/, const std::string& key,
                                  HybridTime time, const std::string& /*label*/) const {
  const auto holds_version = [&](const Feed& feed) {
    const StoreReport report = feed.target().report();
    return feed.complete_index() > 0 && !feed.is_filling() &&
           (feed.backlog() == 0 || feed.target().state().applied_time >= time) &&
           report.refusals == report.refused_keys.size() && !has_name(report.refused_keys, key);
  };
  const Leader* const leader = stores_.current_leader();
  if (leader == nullptr) co_return false;
  co_return std::ranges::all_of(leader->feeds(), holds_version);
}

Result<void> LogView::check_complete() const {
  if (!stores_.has_primary() &&
      (!stores_.local().is_open() || stores_.replica().journal().received().empty()))
    return fail(Code::unavailable, "store '" + options().store + "' has not joined the group yet");
  if (!stores_.replica().importer().is_adopting()) return {};
  return fail(Code::unavailable, "store '" + options().store + "' is still being adopted");
}

}  // namespace godwit::log
