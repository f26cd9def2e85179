#include <algorithm>
#include <utility>

#include "store/objects.h"
#include "store/postgres/postgres_table.h"

namespace godwit::table {
namespace {

/// Scan size after jumping past a common prefix. Small, as the next rows may share a prefix too.
constexpr std::size_t kFewRows = 16;
/// Keys contain no NUL, so a key plus this byte is the next possible key.
constexpr char kNext = '\x01';

/// Returns the first string after all strings that start with `prefix`. Returns "" (no bound) if
/// that string might not be valid UTF-8.
std::string prefix_end(std::string prefix) {
  constexpr unsigned char kLastAscii = 0x7f;
  if (prefix.empty() || static_cast<unsigned char>(prefix.back()) >= kLastAscii) return {};
  ++prefix.back();
  return prefix;
}

/// The position of a listing. Its keys include the store's root prefix.
class Walk {
 public:
  Walk(const std::string& root, const ListOptions& options)
      : depth_(options.depth),
        prefix_(root + options.prefix),
        after_(root + options.start_after),
        hidden_(options.prefix.empty() ? root + std::string(kOwnKeys) : ""),
        root_size_(root.size()),
        first_(std::max(prefix_, after_)),
        end_(prefix_end(prefix_)) {
    if (!options.end_before.empty()) before_ = root + options.end_before;
  }

  [[nodiscard]] bool is_over() const { return is_over_; }
  [[nodiscard]] KeyRange next_range(std::size_t limit) {
    rows_ = depth_ == Depth::all ? limit : std::min(limit, rows_ * 2);
    return {.first = first_, .end = end_, .limit = rows_};
  }

  void take(const std::vector<ListEntry>& rows, std::vector<ListEntry>& page) {
    is_over_ = rows.size() < rows_;
    for (const ListEntry& row : rows) {
      if (row.key < first_) continue;  // under a common prefix already returned
      ListEntry entry = entry_of(row);
      const bool is_past = !entry.key.starts_with(prefix_);
      if (is_past || (!before_.empty() && entry.key >= before_)) {
        is_over_ = true;
        return;
      }
      first_ = entry.is_prefix ? prefix_end(entry.key) : entry.key + kNext;
      if (entry.is_prefix) rows_ = kFewRows;
      if (entry.key <= after_ || entry.key == hidden_) continue;
      entry.key.erase(0, root_size_);
      page.push_back(std::move(entry));
    }
  }

 private:
  /// Returns the listing entry for a row: the object itself, or its common prefix.
  [[nodiscard]] ListEntry entry_of(const ListEntry& row) const {
    if (!hidden_.empty() && row.key.starts_with(hidden_))
      return {.key = hidden_, .is_prefix = true};
    const std::size_t slash =
        depth_ == Depth::level ? row.key.find('/', prefix_.size()) : std::string::npos;
    if (slash == std::string::npos) return row;
    return {.key = row.key.substr(0, slash + 1), .is_prefix = true};
  }

  Depth depth_;
  std::string prefix_;
  std::string after_;   ///< list only keys after this key
  std::string before_;  ///< list only keys before this key; empty means no limit
  std::string hidden_;  ///< a prefix to skip; empty if none
  std::size_t root_size_;
  std::string first_;
  std::string end_;
  std::size_t rows_ = kFewRows;  ///< row limit of the last scan
  bool is_over_ = false;
};

class TableListing final : public Listing {
 public:
  TableListing(Table& table, Walk walk, std::size_t page_size, Where where)
      : table_(table), walk_(std::move(walk)), page_size_(page_size), where_(std::move(where)) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    Walk moved = walk_;
    std::vector<ListEntry> page;
    while (!moved.is_over() && page.size() < page_size_) {
      const KeyRange range = moved.next_range(page_size_ - page.size());
      const auto rows = co_await table_.scan(context, range);
      if (!rows) co_return fail(Error(rows.error()).at(where_));
      moved.take(*rows, page);
    }
    walk_ = std::move(moved);
    co_return page;
  }

 private:
  Table& table_;
  Walk walk_;
  std::size_t page_size_;
  Where where_;
};

}  // namespace

std::unique_ptr<Listing> list_table(Table& table, const std::string& root,
                                    const ListOptions& options, Where where) {
  return std::make_unique<TableListing>(table, Walk(root, options), options.page_size,
                                        std::move(where));
}

}  // namespace godwit::table
