#include "replica/trust/differences.h"

#include <iterator>

#include "store/objects.h"

namespace godwit::replica {
namespace {

constexpr std::size_t kBatchSize = 1000;

bool is_same(const ListEntry& listed, const catalog::CatalogRow& row) {
  return !listed.etag.empty() && listed.etag == row.entry.stored.etag;
}

}  // namespace

Task<void> Differences::fill(const Context& context) {
  const auto is_excluded = [this](const auto& item) {
    return &catalog::kind_of(item.key) != &catalog::kind_of(options_.prefix);
  };
  while (listed_.empty() && !is_all_listed_) {
    GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing_->next(context));
    is_all_listed_ = page.empty();
    std::erase_if(page, is_excluded);
    std::ranges::move(page, std::back_inserter(listed_));
  }
  while (rows_.empty() && !has_all_rows_) {
    GODWIT_CO_TRY(auto rows, co_await catalog_.rows(context, options_.prefix, last_row_key_));
    has_all_rows_ = rows.empty();
    if (!rows.empty()) last_row_key_ = rows.back().key;
    std::erase_if(rows, is_excluded);
    std::ranges::move(rows, std::back_inserter(rows_));
  }
  co_return Result<void>();
}

Task<std::vector<Mismatch>> Differences::next(const Context& context) {
  std::vector<Mismatch> mismatches;
  for (std::size_t i = 0; i < kBatchSize; ++i) {
    GODWIT_CO_CHECK(co_await fill(context));
    has_ended_ = listed_.empty() && rows_.empty();
    if (has_ended_) break;
    const bool is_listed =
        !listed_.empty() && (rows_.empty() || listed_.front().key <= rows_.front().key);
    const bool has_row = !rows_.empty() && (!is_listed || listed_.front().key == rows_.front().key);
    const bool is_expected = has_row && !rows_.front().entry.record.versions.empty() &&
                             rows_.front().entry.stored.gap != catalog::Gap::skipped &&
                             (options_.wants_removed || !rows_.front().entry.stored.is_removed());
    const bool matches =
        is_listed ? has_row && is_same(listed_.front(), rows_.front()) : !is_expected;
    last_key_ = is_listed ? listed_.front().key : rows_.front().key;
    const catalog::FeedPosition position = has_row ? rows_.front().entry.position : 0;
    const bool is_recent = is_listed && position > options_.changed_after;
    const Bytes size = has_row ? rows_.front().entry.stored.size : 0;
    if (!matches || is_recent) mismatches.push_back({last_key_, is_listed, position, size});
    if (is_listed || is_expected) ++total_;
    if (is_listed) listed_.pop_front();
    if (has_row) rows_.pop_front();
  }
  co_return mismatches;
}

}  // namespace godwit::replica
