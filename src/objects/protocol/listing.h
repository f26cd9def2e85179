#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "store/store.h"

namespace godwit::objects {

/// Maximum number of entries per page, in S3 and in the stores.
inline constexpr std::size_t kMaxPageSize = 1000;

/// Selects one page of a listing.
struct PageQuery {
  std::string prefix;
  std::string delimiter;  ///< empty disables grouping
  std::string after;      ///< last key or common prefix of the previous page
  std::size_t max_entries = kMaxPageSize;

  /// Returns the common prefix that `key` rolls up into, or "" if there is none.
  [[nodiscard]] std::string_view common_prefix(std::string_view key) const;
};

struct ListPage {
  std::vector<ListEntry> entries;  ///< objects and common prefixes, in byte order
  /// More entries may follow. Always set on a full page, since checking would cost a request.
  bool is_truncated = false;
};

/// Starts a listing of the replication group or store that holds the bucket.
using OpenListing = std::function<std::unique_ptr<Listing>(const ListOptions&)>;

/// Returns one page of ListObjects. Keeps no state between pages, so any store can serve the next
/// page. Each common prefix costs at most one seek, however many keys it covers. Returns the errors
/// of the underlying listing.
[[nodiscard]] Task<ListPage> list_page(const Context& context, const OpenListing& open,
                                       const PageQuery& query);

}  // namespace godwit::objects
