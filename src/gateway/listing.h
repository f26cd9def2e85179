#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "store/store.h"

namespace godwit::gateway {

/// The most entries of a page, in S3 and in the stores.
inline constexpr std::size_t kFullPage = 1000;

struct PageQuery {
  std::string prefix;
  std::string delimiter;  ///< "": none
  std::string after;      ///< the last name of the page before, a common prefix too
  std::size_t most = kFullPage;

  /// The common prefix that `key` lies below; "": none.
  [[nodiscard]] std::string_view common_prefix(std::string_view key) const;
};

struct Page {
  std::vector<ListEntry> entries;  ///< objects and common prefixes, in the order of their bytes
  /// More may follow. Behind a full page nobody has looked: that would cost a second request.
  bool is_truncated = false;
};

using OpenListing = std::function<std::unique_ptr<Listing>(const ListOptions&)>;

/// One page of ListObjects. It depends on `query` alone, so any store can answer the next one.
/// Cost: a common prefix costs one seek at most, whatever lies below it. Failure: the listing's.
[[nodiscard]] Task<Page> list_page(const Context& context, const OpenListing& open,
                                   const PageQuery& query);

}  // namespace godwit::gateway
