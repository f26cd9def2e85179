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

Differences::Differences(Store& store, catalog::Catalog& catalog, Options options)
    : catalog_(catalog), options_(std::move(options)), last_row_key_(options_.start_after) {
  ListOptions range{.prefix = options_.prefix, .start_after = options_.start_after};
  // An unreadable record or version may be a protection, and must fail the listing.
  if (catalog::kind_of(range.prefix).is_user_data) {
    range.left_out = [this](const std::string& key, std::string_view what) {
      if (options_.omissions != nullptr) options_.omissions->left_out.add(key, what);
    };
    range.unreadable = [this](const std::string& key, std::string_view why) {
      unreadable_.insert(key);
      if (options_.omissions != nullptr) options_.omissions->unreadable.add(key, why);
    };
  }
  listing_ = store.list(range);
}

/// Returns true if the listing has skipped `key` or its folder. REQUIRES: the keys ascend.
bool Differences::is_unreadable(const std::string& key) {
  for (auto name = unreadable_.begin(); name != unreadable_.end() && *name <= key;) {
    if (*name == key || (name->ends_with('/') && key.starts_with(*name))) return true;
    name = unreadable_.erase(name);
  }
  return false;
}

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
    last_key_ = is_listed ? listed_.front().key : rows_.front().key;
    const bool is_expected = !is_unreadable(last_key_) && has_row &&
                             !rows_.front().entry.record.versions.empty() &&
                             rows_.front().entry.stored.gap != catalog::Gap::skipped &&
                             (options_.wants_removed || !rows_.front().entry.stored.is_removed());
    const bool matches =
        is_listed ? has_row && is_same(listed_.front(), rows_.front()) : !is_expected;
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
