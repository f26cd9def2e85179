#include "objects/protocol/listing.h"

#include <algorithm>
#include <utility>

#include "replica/format/key_kind.h"
#include "store/objects.h"

namespace godwit::objects {
namespace {

/// U+10FFFF, the highest code point. Appended to skip a prefix; S3 rejects 0xFF as invalid UTF-8.
constexpr std::string_view kLastCharacter = "\xf4\x8f\xbf\xbf";

/// Minimum size of a page that is requested while most keys are skipped.
constexpr std::size_t kMinSkippingPage = 8;

/// Returns where to resume listing after `key`: past all keys that share its S3 common prefix.
std::string resume_after(const PageQuery& query, const std::string& key) {
  const std::string_view common = query.common_prefix(key);
  return common.empty() ? key : std::max(key, std::string(common).append(kLastCharacter));
}

/// Adds `entry` or its common prefix to the page. Returns false if it does not fit.
bool add_entry(const PageQuery& query, ListEntry entry, ListPage& page) {
  const std::string_view common = query.common_prefix(entry.key);
  if (!common.empty()) entry = {.key = std::string(common), .is_prefix = true};
  if (entry.key <= (page.entries.empty() ? query.after : page.entries.back().key)) return true;
  if (page.entries.size() == query.max_entries) return false;
  page.entries.push_back(std::move(entry));
  return true;
}

}  // namespace

std::string_view PageQuery::common_prefix(std::string_view key) const {
  if (delimiter.empty() || !key.starts_with(prefix)) return {};
  const std::size_t found = key.find(delimiter, prefix.size());
  return found == std::string_view::npos ? "" : key.substr(0, found + delimiter.size());
}

Task<ListPage> list_page(const Context& context, const OpenListing& open, const PageQuery& query) {
  ListPage page;
  // A group would list its system records, which clients must not see.
  if (query.max_entries == 0 || !replica::kind_of(query.prefix).is_user_data) co_return page;
  // Stores support the delimiter '/' natively.
  const bool is_by_level = query.delimiter == "/";
  const std::size_t max_page_size = std::min(query.max_entries + 1, kMaxPageSize);
  ListOptions range{.prefix = query.prefix,
                    .start_after = is_by_level ? query.after : resume_after(query, query.after),
                    .depth = is_by_level ? Depth::level : Depth::all,
                    .page_size = max_page_size};
  std::unique_ptr<Listing> listing = open(range);
  while (!page.is_truncated) {
    GODWIT_CO_TRY(std::vector<ListEntry> entries, co_await listing->next(context));
    if (entries.empty()) break;
    range.start_after = resume_after(query, entries.back().key);
    if (!is_by_level && !query.delimiter.empty()) {
      // Read fewer keys while whole pages roll up into one common prefix.
      const bool is_one_prefix = resume_after(query, entries.front().key) == range.start_after;
      const std::size_t wanted = is_one_prefix ? range.page_size / 8 : range.page_size * 8;
      range.page_size = std::min(std::max(wanted, kMinSkippingPage), max_page_size);
      listing = open(range);
    }
    if (page.entries.empty()) page.entries.reserve(entries.size());
    const auto add = [&](ListEntry& entry) { return add_entry(query, std::move(entry), page); };
    page.is_truncated = !std::ranges::all_of(entries, add) || page.entries.size() == kMaxPageSize;
  }
  co_return page;
}

}  // namespace godwit::objects
