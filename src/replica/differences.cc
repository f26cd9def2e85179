#include "replica/differences.h"

#include <iterator>

#include "store/objects.h"

namespace godwit::replica {
namespace {

constexpr std::size_t kSome = 1000;

bool is_same(const ListEntry& listed, const catalog::Row& known) {
  return !listed.etag.empty() && listed.etag == known.entry.stored.etag;
}

}  // namespace

Task<void> Differences::fill(const Context& context) {
  while (listed_.empty() && !is_all_listed_) {
    GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing_->next(context));
    is_all_listed_ = page.empty();
    std::erase_if(page, [](const ListEntry& each) { return each.key.starts_with(kOwnKeys); });
    std::ranges::move(page, std::back_inserter(listed_));
  }
  if (!known_.empty() || is_all_known_) co_return Result<void>();
  GODWIT_CO_TRY(std::vector<catalog::Row> rows, co_await catalog_.rows(known_up_to_));
  is_all_known_ = rows.empty();
  if (!rows.empty()) known_up_to_ = rows.back().key;
  std::ranges::move(rows, std::back_inserter(known_));
  co_return Result<void>();
}

Task<std::vector<std::string>> Differences::next(const Context& context) {
  std::vector<std::string> keys;
  while (keys.size() < kSome) {
    GODWIT_CO_CHECK(co_await fill(context));
    if (listed_.empty() && known_.empty()) break;
    const bool is_listed =
        !listed_.empty() && (known_.empty() || listed_.front().key <= known_.front().key);
    const bool is_known =
        !known_.empty() && (!is_listed || listed_.front().key == known_.front().key);
    const bool is_removed = is_known && known_.front().entry.record.versions.empty();
    const bool is_as_known =
        is_listed ? is_known && is_same(listed_.front(), known_.front()) : is_removed;
    if (!is_as_known) keys.push_back(is_listed ? listed_.front().key : known_.front().key);
    ++total_;
    if (is_listed) listed_.pop_front();
    if (is_known) known_.pop_front();
  }
  co_return keys;
}

}  // namespace godwit::replica
