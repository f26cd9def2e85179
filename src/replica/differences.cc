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
  const auto is_left_out = [this](const auto& each) {
    return !options_.prefix.starts_with(kOwnKeys) && each.key.starts_with(kOwnKeys);
  };
  while (listed_.empty() && !is_all_listed_) {
    GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing_->next(context));
    is_all_listed_ = page.empty();
    std::erase_if(page, is_left_out);
    std::ranges::move(page, std::back_inserter(listed_));
  }
  while (known_.empty() && !is_all_known_) {
    GODWIT_CO_TRY(auto rows, co_await catalog_.rows(options_.prefix, known_up_to_));
    is_all_known_ = rows.empty();
    if (!rows.empty()) known_up_to_ = rows.back().key;
    std::erase_if(rows, is_left_out);
    std::ranges::move(rows, std::back_inserter(known_));
  }
  co_return Result<void>();
}

Task<std::vector<std::string>> Differences::next(const Context& context) {
  std::vector<std::string> keys;
  for (std::size_t i = 0; i < kSome; ++i) {
    GODWIT_CO_CHECK(co_await fill(context));
    has_ended_ = listed_.empty() && known_.empty();
    if (has_ended_) break;
    const bool is_listed =
        !listed_.empty() && (known_.empty() || listed_.front().key <= known_.front().key);
    const bool is_known =
        !known_.empty() && (!is_listed || listed_.front().key == known_.front().key);
    const bool is_expected = is_known && !known_.front().entry.record.versions.empty() &&
                             (options_.wants_removed || !known_.front().entry.stored.is_removed());
    const bool is_as_known =
        is_listed ? is_known && is_same(listed_.front(), known_.front()) : !is_expected;
    last_key_ = is_listed ? listed_.front().key : known_.front().key;
    if (!is_as_known) keys.push_back(last_key_);
    if (is_listed || is_expected) ++total_;
    if (is_listed) listed_.pop_front();
    if (is_known) known_.pop_front();
  }
  co_return keys;
}

}  // namespace godwit::replica
