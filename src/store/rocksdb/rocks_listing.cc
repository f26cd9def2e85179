#include "store/rocksdb/rocks_listing.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "store/objects.h"

namespace godwit::rocks {
namespace {

/// Scan size after jumping past a common prefix. Small, as the next rows may share a prefix too.
constexpr std::size_t kFewRows = 16;
/// Never occurs in UTF-8, so a prefix plus this byte sorts after all keys with that prefix.
constexpr char kAfterPrefix = '\xff';

/// The blocking part of a listing. Its keys include the store's root prefix.
class Walk {
 public:
  Walk(const std::string& root, const ListOptions& options)
      : depth_(options.depth),
        page_size_(options.page_size),
        prefix_(root + options.prefix),
        after_(root + options.start_after),
        hidden_(options.prefix.empty() ? root + std::string(kOwnKeys) : ""),
        root_size_(root.size()) {
    range_.first = object_row(std::max(prefix_, after_));
    range_.end = prefix_upper_bound(kObjects);
    if (!options.end_before.empty()) before_ = root + options.end_before;
  }

  /// Returns the next page. After a failure, the position is undefined.
  Result<std::vector<ListEntry>> next(const Objects& objects) {
    std::vector<ListEntry> page;
    while (!ended_ && page.size() < page_size_) {
      rows_ = depth_ == Depth::all ? page_size_ : std::min(page_size_, rows_ * 2);
      range_.max_rows = std::min(rows_, page_size_ - page.size());
      GODWIT_TRY(const std::vector<kv::Row> rows, objects.scan(range_));
      if (rows.empty()) ended_ = true;
      GODWIT_CHECK(take(rows, page));
    }
    return page;
  }

 private:
  Result<void> take(const std::vector<kv::Row>& rows, std::vector<ListEntry>& page) {
    for (const kv::Row& row : rows) {
      if (row.key < range_.first) continue;  // under a common prefix already returned
      GODWIT_TRY(ListEntry entry, entry_of(row));
      const bool past = !entry.key.starts_with(prefix_) && entry.key > prefix_;
      if (past || (!before_.empty() && entry.key >= before_)) {
        ended_ = true;
        return {};
      }
      range_.first = object_row(entry.key) + (entry.is_prefix ? kAfterPrefix : '\0');
      if (entry.is_prefix) rows_ = kFewRows;
      if (entry.key <= after_ || entry.key == hidden_) continue;
      entry.key.erase(0, root_size_);
      page.push_back(std::move(entry));
    }
    return {};
  }

  /// Returns the listing entry for a row: the object itself, or its common prefix.
  [[nodiscard]] Result<ListEntry> entry_of(const kv::Row& row) const {
    const std::string key = row.key.substr(1);
    if (!hidden_.empty() && key.starts_with(hidden_))
      return ListEntry{.key = hidden_, .is_prefix = true};
    const std::size_t slash = depth_ == Depth::level && key.starts_with(prefix_)
                                  ? key.find('/', prefix_.size())
                                  : std::string::npos;
    if (slash != std::string::npos) {
      return ListEntry{.key = key.substr(0, slash + 1), .is_prefix = true};
    }
    GODWIT_TRY(Header header, decode_header(row.value));
    return ListEntry{key, header.size, std::move(header.etag), header.modified, false};
  }

  Depth depth_;
  std::size_t page_size_;
  std::string prefix_;
  std::string after_;   // list only keys after this key
  std::string before_;  // list only keys before this key; empty means no limit
  std::string hidden_;  ///< a prefix to skip; empty if none
  std::size_t root_size_;
  kv::Range range_;  // the range still to scan
  std::size_t rows_ = kFewRows;
  bool ended_ = false;
};

class RocksListing final : public Listing {
 public:
  RocksListing(const TableAccess& access, const std::string& root, const ListOptions& options,
               Where where)
      : access_(access), walk_(std::make_shared<Walk>(root, options)), where_(std::move(where)) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    GODWIT_CO_CHECK(context.check());
    // The job advances a copy, so that a failed or abandoned job does not move the position.
    const auto walk = std::make_shared<Walk>(*walk_);
    auto work = [walk](const std::shared_ptr<Tables>& tables) {
      return walk->next(tables->objects);
    };
    Result<std::vector<ListEntry>> page = co_await access_.run(context, {}, std::move(work));
    if (!page) co_return fail(std::move(page).error().at(where_));
    walk_ = walk;
    co_return page;
  }

 private:
  const TableAccess& access_;
  std::shared_ptr<Walk> walk_;
  Where where_;
};

}  // namespace

std::unique_ptr<Listing> list_objects(const TableAccess& access, const std::string& root,
                                      const ListOptions& options, Where where) {
  return std::make_unique<RocksListing>(access, root, options, std::move(where));
}

}  // namespace godwit::rocks
