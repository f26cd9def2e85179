#include "transfer/list_diff.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "transfer/key_range.h"
#include "world/signal.h"

namespace godwit::transfer {
namespace {

/// Number of listing pages to read from a key range before each attempt to split the range.
constexpr std::size_t kPagesBeforeSplit = 4;
/// Maximum single-key LIST requests per search for the key at which to split a range in two.
constexpr std::size_t kProbesPerSplit = 12;

/// The keys in the open interval (after, before). An empty `before` means no upper bound.
struct Range {
  std::string after;
  std::string before;
  std::string last_emitted;  // the last key passed to the sink
  std::string empty_from;    // the source has no keys after this; empty if unknown
  std::size_t pages = 0;
  std::size_t pages_at_probe = 0;
};

/// One store's listing within a range.
class Side {
 public:
  using LeftOut = std::function<void(const std::string& key, std::string_view what)>;

  Side(Store& store, const Range& range, const DiffOptions& diff, LeftOut left_out = {})
      : store_(store), last_(range.after) {
    listing_ = store.list({.prefix = diff.prefix,
                           .start_after = range.after,
                           .end_before = range.before,
                           .page_size = diff.page_size,
                           .left_out = std::move(left_out)});
  }

  [[nodiscard]] bool needs_page() const { return at_ == page_.size() && !ended_; }

  [[nodiscard]] Task<void> fill(const Context& context) {
    if (!needs_page()) co_return Result<void>();
    GODWIT_CO_TRY(page_, co_await listing_->next(context));
    at_ = 0;
    ended_ = page_.empty();
    for (const ListEntry& entry : page_) {
      if (entry.key <= last_) co_return out_of_order(entry.key);
      last_ = entry.key;
    }
    co_return Result<void>();
  }

  /// Returns the next entry below `before`, or null if the current page has none.
  [[nodiscard]] ListEntry* front(const std::string& before) {
    if (at_ == page_.size()) return nullptr;
    ListEntry* entry = &page_[at_];
    return before.empty() || entry->key < before ? entry : nullptr;
  }
  void pop() { ++at_; }

 private:
  [[nodiscard]] std::unexpected<Error> out_of_order(const std::string& key) const {
    return fail(
        Error(Code::corrupted,
              fmt::format("the listing is not in key order: '{}' came after '{}'", key, last_))
            .at(location_of(store_, "list", {})));
  }

  Store& store_;
  std::unique_ptr<Listing> listing_;
  std::vector<ListEntry> page_;
  std::size_t at_ = 0;
  bool ended_ = false;
  std::string last_;
};

class Diff {
 public:
  Diff(const Context& context, Store& source, Store& target, const DiffOptions& options,
       DiffSink& sink)
      : context_(context),
        source_(source),
        target_(target),
        options_(options),
        sink_(sink),
        changed_(context.world().executor()),
        walks_(context.world().executor()) {}

  Task<void> run() {
    auto all = std::make_unique<Range>();
    // Narrow the range to the prefix, so that splits do not land in empty key space.
    all->last_emitted = options_.prefix;
    all->before = prefix_upper_bound(options_.prefix);
    start(std::move(all));
    const bool anywhere =
        source_.capabilities().list_from_anywhere && target_.capabilities().list_from_anywhere;
    if (anywhere && options_.listers > 1) co_await split_while_walking();
    co_await walks_.join();
    if (error_) co_return fail(*std::move(error_));
    co_return Result<void>();
  }

 private:
  void start(std::unique_ptr<Range> range) {
    Range& started = *range;
    ranges_.push_back(std::move(range));
    walks_.spawn(walk(started));
  }

  asio::awaitable<void> walk(Range& range) {
    const Result<void> walked = co_await walk_to_end(range);
    if (!walked && !error_) error_ = walked.error();
    std::erase_if(ranges_, [&range](const auto& other) { return other.get() == &range; });
    changed_.notify_all();
  }

  Task<void> walk_to_end(Range& range) {
    const auto left_out = [this](const std::string& key, std::string_view what) {
      sink_.left_out(key, what);
    };
    Side source(source_, range, options_, left_out);
    Side target(target_, range, options_);
    while (!error_) {
      GODWIT_CO_CHECK(co_await fill(source, target));
      const bool ended = merge(range, source, target);
      ++range.pages;
      changed_.notify_all();
      GODWIT_CO_CHECK(co_await sink_.wait_for_capacity());
      if (ended) break;
    }
    co_return Result<void>();
  }

  /// Fetches the next page for each side that needs one, concurrently.
  Task<void> fill(Side& source, Side& target) {
    if (source.needs_page() && target.needs_page()) {
      TaskGroup other(context_.world().executor());
      Result<void> filled;
      other.spawn(store_result(target.fill(context_), filled));
      const Result<void> mine = co_await source.fill(context_);
      co_await other.join();
      if (!mine) co_return mine;
      co_return filled;
    }
    GODWIT_CO_CHECK(co_await source.fill(context_));
    co_return co_await target.fill(context_);
  }

  /// Merge-joins both stores' current listing pages into the sink. Returns true if `range` is done.
  bool merge(Range& range, Side& source, Side& target) {
    while (!source.needs_page() && !target.needs_page()) {
      ListEntry* s = source.front(range.before);
      ListEntry* t = target.front(range.before);
      if (s == nullptr && t == nullptr) return true;
      const int order = s == nullptr ? 1 : t == nullptr ? -1 : s->key.compare(t->key);
      range.last_emitted = order <= 0 ? s->key : t->key;
      sink_.pair(order <= 0 ? s : nullptr, order >= 0 ? t : nullptr);
      if (order <= 0) source.pop();
      if (order >= 0) target.pop();
    }
    return false;
  }

  asio::awaitable<void> split_while_walking() {
    while (!ranges_.empty() && !error_) {
      Range* longest = range_to_split();
      if (longest == nullptr) {
        co_await changed_.wait();
      } else {
        co_await split(longest);
      }
    }
  }

  [[nodiscard]] Range* range_to_split() const {
    if (ranges_.size() >= options_.listers) return nullptr;
    Range* longest = nullptr;
    for (const auto& range : ranges_) {
      if (range->pages < range->pages_at_probe + kPagesBeforeSplit) continue;
      if (longest == nullptr || range->pages > longest->pages) longest = range.get();
    }
    return longest;
  }

  [[nodiscard]] bool is_walking(const Range* wanted) const {
    return std::ranges::any_of(ranges_, [wanted](const auto& r) { return r.get() == wanted; });
  }

  // Bisects `range` to find a split point. The listing may advance or end during each await.
  asio::awaitable<void> split(Range* range) {
    range->pages_at_probe = range->pages;
    for (std::size_t probe = 0; probe < kProbesPerSplit; ++probe) {
      const std::string& high = range->empty_from.empty() ? range->before : range->empty_from;
      const std::optional<std::string> middle = key_between(range->last_emitted, high);
      if (!middle) co_return;
      const Result<bool> found = co_await has_source_keys(*middle, range->before);
      if (!found || !is_walking(range)) co_return;
      if (*found) {
        if (range->last_emitted < *middle) cut(*range, *middle);
        co_return;
      }
      range->empty_from = *middle;
    }
  }

  Task<bool> has_source_keys(const std::string& after, const std::string& before) {
    const ListOptions probe{
        .prefix = options_.prefix, .start_after = after, .end_before = before, .page_size = 1};
    const std::unique_ptr<Listing> listing = source_.list(probe);
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context_));
    co_return !page.empty();
  }

  void cut(Range& range, const std::string& middle) {
    auto far = std::make_unique<Range>();
    far->after = middle;
    far->last_emitted = middle;
    far->before = std::exchange(range.before, just_after(middle));
    far->empty_from = std::exchange(range.empty_from, std::string());
    start(std::move(far));
  }

  const Context& context_;
  Store& source_;
  Store& target_;
  DiffOptions options_;
  DiffSink& sink_;
  Signal changed_;
  std::vector<std::unique_ptr<Range>> ranges_;  // ranges in progress
  std::optional<Error> error_;
  TaskGroup walks_;
};

}  // namespace

void DiffSink::left_out(const std::string&, std::string_view) {}

Task<void> list_diff(const Context& context, Store& source, Store& target,
                     const DiffOptions& options, DiffSink& sink) {
  Diff diff(context, source, target, options, sink);
  co_return co_await diff.run();
}

}  // namespace godwit::transfer
