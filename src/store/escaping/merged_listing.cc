#include "store/escaping/merged_listing.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <utility>

#include "base/text.h"
#include "store/escaping/escaped_name.h"
#include "store/escaping/overflow.h"
#include "store/objects.h"

namespace godwit::escaping {
namespace {

/// Maximum number of truncated names that spell the same text. Their keys are sorted in memory.
constexpr std::size_t kMaxUnsortedKeys = 1'000'000;

/// Returns true for an internal object that the listing did not ask for.
bool is_hidden(std::string_view key, const ListOptions& options) {
  return key.starts_with(kOwnKeys) && !options.prefix.starts_with(kOwnKeys);
}

/// Returns the position of the first segment "." or ".." in `path`, or npos.
std::size_t find_dot_segment(std::string_view path) {
  for (std::string_view rest = path; !rest.empty();) {
    const std::size_t position = path.size() - rest.size();
    const std::string_view segment = take_until(rest, '/');
    if (segment == "." || segment == "..") return position;
  }
  return std::string_view::npos;
}

/// Widens a listing so that its prefix and its start have no dot segment, which MinIO rejects.
ListOptions without_dot_segments(ListOptions options) {
  if (const std::size_t at = find_dot_segment(options.prefix); at != std::string::npos) {
    std::string end = options.prefix;
    ++end.back();  // a key is UTF-8, so this byte is not 0xff
    if (options.end_before.empty() || end < options.end_before) options.end_before = std::move(end);
    options.prefix.resize(at);
  }
  options.start_after = options.start_after.substr(0, find_dot_segment(options.start_after));
  return options;
}

/// Reads the objects that are stored under their own keys.
class OrdinaryEntries {
 public:
  OrdinaryEntries(Store& backend, KeyMapper& mapper, const ListOptions& options)
      : backend_(backend), mapper_(mapper), options_(options) {}

  [[nodiscard]] bool has_ended() const { return has_ended_; }

  /// Appends the entries of one more page, which may be none, to `ready`.
  Task<void> read(const Context& context, std::deque<ListEntry>& ready) {
    if (!listing_) {
      const std::string& prefix = options_.prefix;
      GODWIT_CO_TRY(const bool is_escaped, co_await mapper_.is_folder_escaped(context, prefix));
      if (is_escaped) {
        GODWIT_CO_TRY(const bool has_names, co_await mapper_.has_unsafe_names(context, prefix));
        has_ended_ = !has_names;
        if (has_ended_) co_return Result<void>();
      }
      listing_ = backend_.list(is_escaped ? options_ : without_dot_segments(options_));
    }
    if (names_.empty()) {
      GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing_->next(context));
      has_ended_ = page.empty();
      std::ranges::move(page, std::back_inserter(names_));
    }
    for (; !names_.empty(); names_.pop_front()) {
      ListEntry& entry = names_.front();
      if (is_escaped_name(entry.key) || is_hidden(entry.key, options_)) continue;
      // A side object is a part of its object, and the layers above could not decrypt it.
      if (entry.key.starts_with(kSideObjects)) continue;
      if (entry.key <= options_.start_after || !entry.key.starts_with(options_.prefix)) continue;
      bool fits = entry.is_prefix || mapper_.fit(entry.key) == KeyFit::always;
      if (!fits) {
        GODWIT_CO_TRY(const std::string name, co_await mapper_.name_of(context, entry.key));
        fits = name == entry.key;
      }
      if (fits) {
        ready.push_back(std::move(entry));
      } else if (options_.left_out) {
        options_.left_out(entry.key, "an object whose name cannot be requested safely");
      }
    }
    co_return Result<void>();
  }

 private:
  Store& backend_;
  KeyMapper& mapper_;
  const ListOptions& options_;
  std::unique_ptr<Listing> listing_;
  std::deque<ListEntry> names_;  ///< the rest of the backend's page
  bool has_ended_ = false;
};

/// Reads the objects that are stored under escaped names, and restores their keys.
class EscapedEntries {
 public:
  EscapedEntries(Store& backend, const ListOptions& options)
      : backend_(backend), options_(options), last_key_(options.start_after) {
    ListOptions names{.prefix = escaped_prefix(options.prefix)};
    if (!options.start_after.empty()) names.start_after = escaped_prefix(options.start_after);
    // With Depth::level, a key after `end_before` can still have a common prefix before it.
    if (!options.end_before.empty() && options.depth == Depth::all) {
      names.end_before = escaped_prefix(options.end_before) + "/";
    }
    listing_ = backend.list(names);
  }

  [[nodiscard]] bool has_ended() const { return has_ended_; }

  /// Appends further entries, which may be none, to `ready`. Sends at most one request.
  Task<void> read(const Context& context, std::deque<ListEntry>& ready) {
    if (names_.empty()) {
      GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing_->next(context));
      names_.assign(page.begin(), page.end());
      has_ended_ = page.empty();
      if (has_ended_) release_unsorted(ready);
      co_return Result<void>();
    }
    for (; !names_.empty(); names_.pop_front()) {
      std::optional<SpelledKey> key = parse_escaped_name(names_.front().key);
      if (!key || is_hidden(key->text, options_)) continue;
      const bool ends_run =
          !unsorted_.empty() && unsorted_.front().key.compare(0, kMaxSpelledBytes, key->text) != 0;
      if (ends_run) release_unsorted(ready);
      if (key->is_truncated) co_return co_await read_truncated(context, key->text);
      names_.front().key = std::move(key->text);
      release(std::move(names_.front()), ready);
    }
    co_return Result<void>();
  }

 private:
  /// Moves the first of `names_` to `unsorted_`, with the key from the object's metadata.
  Task<void> read_truncated(const Context& context, const std::string& spelled) {
    if (unsorted_.size() >= kMaxUnsortedKeys) {
      co_return fail(
          Error(Code::limit_exceeded, "too many escaped keys share their first 120 bytes")
              .at(location_of(backend_, "list", names_.front().key)));
    }
    auto head = co_await head_if_exists(context, backend_, names_.front().key);
    // The loss of one object's overflow must not end the listing.
    if (!head && head.error().code() == Code::corrupted && head.error().retry() == Retry::never)
      head = ObjectInfo();
    GODWIT_CO_TRY(const auto object, std::move(head));
    if (auto key = object.and_then(key_of_truncated)) {
      unsorted_.push_back(std::move(names_.front()));
      unsorted_.back().key = *std::move(key);
    } else if (object && options_.left_out) {
      options_.left_out(spelled, "an escaped object that has lost its metadata");
    }
    names_.pop_front();
    co_return Result<void>();
  }

  void release_unsorted(std::deque<ListEntry>& ready) {
    std::ranges::sort(unsorted_, {}, &ListEntry::key);
    for (ListEntry& entry : unsorted_) release(std::move(entry), ready);
    unsorted_.clear();
  }

  /// Appends `entry` or its common prefix to `ready`, if the options select it.
  void release(ListEntry entry, std::deque<ListEntry>& ready) {
    if (!entry.key.starts_with(options_.prefix)) return;
    const std::size_t slash = entry.key.find('/', options_.prefix.size());
    if (options_.depth == Depth::level && slash != std::string::npos) {
      entry = {.key = entry.key.substr(0, slash + 1), .is_prefix = true};
    }
    const bool is_past_end = !options_.end_before.empty() && entry.key >= options_.end_before;
    if (is_past_end || entry.key <= last_key_) return;
    last_key_ = entry.key;
    ready.push_back(std::move(entry));
  }

  Store& backend_;
  const ListOptions& options_;
  std::unique_ptr<Listing> listing_;
  std::deque<ListEntry> names_;      ///< the rest of the backend's page
  std::vector<ListEntry> unsorted_;  ///< keys whose names differ only in their hashes
  std::string last_key_;
  bool has_ended_ = false;
};

class MergedListing final : public Listing {
 public:
  MergedListing(Store& backend, KeyMapper& mapper, ListOptions options)
      : options_(std::move(options)),
        ordinary_source_(backend, mapper, options_),
        escaped_source_(backend, options_) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    GODWIT_CO_CHECK(context.check());
    std::vector<ListEntry> page;
    while (page.size() < options_.page_size) {
      if (ordinary_.empty() && !ordinary_source_.has_ended()) {
        if (!page.empty()) break;
        GODWIT_CO_CHECK(co_await ordinary_source_.read(context, ordinary_));
      } else if (escaped_.empty() && !escaped_source_.has_ended()) {
        if (!page.empty()) break;
        GODWIT_CO_CHECK(co_await escaped_source_.read(context, escaped_));
      } else if (ordinary_.empty() && escaped_.empty()) {
        break;
      } else {
        page.push_back(take_first());
      }
    }
    co_return page;
  }

 private:
  ListEntry take_first() {
    const bool is_escaped =
        ordinary_.empty() || (!escaped_.empty() && escaped_.front().key < ordinary_.front().key);
    std::deque<ListEntry>& from = is_escaped ? escaped_ : ordinary_;
    ListEntry entry = std::move(from.front());
    from.pop_front();
    if (!escaped_.empty() && escaped_.front().key == entry.key) escaped_.pop_front();
    return entry;
  }

  ListOptions options_;
  OrdinaryEntries ordinary_source_;
  EscapedEntries escaped_source_;
  std::deque<ListEntry> ordinary_;
  std::deque<ListEntry> escaped_;
};

}  // namespace

std::unique_ptr<Listing> list_merged(Store& backend, KeyMapper& mapper,
                                     const ListOptions& options) {
  return std::make_unique<MergedListing>(backend, mapper, options);
}

}  // namespace godwit::escaping
