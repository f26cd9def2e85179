#include "store/s3/s3_listing.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/objects.h"
#include "store/s3/s3_xml.h"

namespace godwit::s3 {
namespace {

constexpr std::size_t kLargestPage = 1000;
constexpr int kMaxEmptyPages = 1000;
constexpr int kMaxFolderPages = 100'000;

/// The parameters of one list request. Keys are relative to the store's prefix.
struct PageRequest {
  const std::string& prefix;
  const std::optional<std::string>& start_after;
  const std::string& token;  ///< the previous page's continuation token, or its marker in V1
  Depth depth = Depth::all;
  std::size_t size = kLargestPage;
};

std::string query_of(const Config& config, const PageRequest& request) {
  const bool v1 = config.list_version == ListVersion::v1;
  std::string query = v1 ? "encoding-type=url" : "list-type=2&encoding-type=url";
  query += fmt::format("&max-keys={}&prefix={}", std::min(request.size, kLargestPage),
                       encode_query_value(config.prefix + request.prefix));
  if (!request.token.empty()) {
    query += (v1 ? "&marker=" : "&continuation-token=") + encode_query_value(request.token);
  } else if (request.start_after) {
    query += (v1 ? "&marker=" : "&start-after=") +
             encode_query_value(config.prefix + *request.start_after);
  }
  if (request.depth == Depth::level) query += "&delimiter=%2F";
  return query;
}

std::unexpected<Error> broken(const Client& client, const std::string& why) {
  return fail(Error(Code::corrupted, "the service's listing is invalid: " + why)
                  .with(Retry::later)
                  .at(client.error_location({.operation = "list"})));
}

Task<ListPage> request_page(const Context& context, Client& client, const PageRequest& request) {
  if (Snapshot* const snapshot = client.snapshot()) {
    const std::string& own = client.config().prefix;
    ListOptions range{.prefix = own + request.prefix, .depth = request.depth};
    if (request.start_after) range.start_after = own + *request.start_after;
    co_return co_await snapshot->list(context, range);
  }
  Call call{.operation = "list", .query = query_of(client.config(), request)};
  GODWIT_CO_TRY(const std::string response_text, co_await client.send_for_text(context, call));
  Result<ListPage> page = parse_list_page(response_text);
  if (!page) co_return fail(std::move(page).error().at(client.error_location(call)));
  co_return page;
}

/// Fetches a page and strips the store's prefix from its keys. An object named exactly like the
/// prefix gets an empty key.
Task<ListPage> fetch_page(const Context& context, Client& client, const PageRequest& request) {
  // With a start that is not past the prefix, Garage returns nothing, and SeaweedFS other folders.
  const std::string start = request.start_after.value_or("");
  const bool omits_start = request.token.empty() && !start.empty() && start <= request.prefix;
  const std::optional<std::string> no_start;
  const PageRequest whole{request.prefix, no_start, request.token, request.depth,
                          std::max<std::size_t>(request.size, 2)};
  const PageRequest& sent = omits_start ? whole : request;
  GODWIT_CO_TRY(ListPage page, co_await request_page(context, client, sent));
  const std::string& own = client.config().prefix;
  const std::string within = own + request.prefix;
  if (omits_start && start == request.prefix)
    std::erase_if(page.entries, [&](const ListEntry& entry) { return entry.key == within; });
  for (ListEntry& entry : page.entries) {
    if (!entry.key.starts_with(within)) {
      co_return broken(client,
                       fmt::format("'{}' is outside of the prefix '{}'", entry.key, within));
    }
    entry.key.erase(0, own.size());
    if (client.dialect().has_opaque_etags) entry.etag = mark_opaque(std::move(entry.etag));
  }
  co_return page;
}

/// The listing for services that list folder by folder.
class FolderListing final : public Listing {
 public:
  FolderListing(Client& client, ListOptions options)
      : client_(client), options_(std::move(options)) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    if (!began_) GODWIT_CO_CHECK(co_await enter(context, options_.prefix));
    began_ = true;
    std::vector<ListEntry> page;
    while (!folders_.empty() && page.size() < options_.page_size) {
      if (folders_.back().empty()) {
        folders_.pop_back();
        continue;
      }
      ListEntry entry = folders_.back().back();
      if (!options_.end_before.empty() && entry.key >= options_.end_before) break;
      if (entry.is_prefix && options_.depth == Depth::all) {
        const Result<void> entered = co_await enter(context, entry.key);
        // If listing the subfolder failed, return the entries so far. The next call retries.
        if (!entered && !page.empty()) break;
        if (!entered) co_return std::unexpected(entered.error());
        continue;
      }
      folders_.back().pop_back();
      page.push_back(std::move(entry));
    }
    co_return page;
  }

 private:
  /// A folder's entries in reverse order.
  using Folder = std::vector<ListEntry>;

  /// Lists the folder `prefix` and queues its entries in place of the folder itself.
  Task<void> enter(const Context& context, const std::string& prefix) {
    GODWIT_CO_TRY(Folder folder, co_await read(context, prefix));
    if (!folders_.empty()) folders_.back().pop_back();
    folders_.push_back(std::move(folder));
    co_return Result<void>();
  }

  Task<Folder> read(const Context& context, const std::string& prefix) {
    Folder folder;
    std::optional<std::string> last;
    std::string token;
    for (int pages = 0;; ++pages) {
      const PageRequest request{
          .prefix = prefix, .start_after = last, .token = token, .depth = Depth::level};
      GODWIT_CO_TRY(ListPage page, co_await fetch_page(context, client_, request));
      if (!page.entries.empty()) last = page.entries.back().key;
      std::ranges::copy_if(page.entries, std::back_inserter(folder),
                           [this](const ListEntry& entry) { return is_wanted(entry); });
      if (!page.truncated) break;
      if (folder.size() > kMaxFolderEntries || pages > kMaxFolderPages) {
        co_return fail(
            Error(Code::unsupported, fmt::format("the service lists folder by folder, and '{}' has "
                                                 "too many entries to sort them",
                                                 prefix))
                .with_hint("spread them over several folders"));
      }
      const bool v1 = client_.config().list_version == ListVersion::v1;
      token = v1 ? std::move(page.next_marker) : std::move(page.next_token);
    }
    std::ranges::sort(folder, std::greater(), &ListEntry::key);
    // A subfolder may appear on several pages.
    const auto twice = std::ranges::unique(folder, {}, &ListEntry::key);
    folder.erase(twice.begin(), twice.end());
    co_return folder;
  }

  [[nodiscard]] bool is_wanted(const ListEntry& entry) const {
    const std::string& start = options_.start_after;
    const bool may_contain_later_keys =
        entry.is_prefix && options_.depth == Depth::all && start.starts_with(entry.key);
    const bool hidden = entry.key.starts_with(kOwnKeys) && options_.prefix.empty();
    return !entry.key.empty() && !hidden && (entry.key > start || may_contain_later_keys);
  }

  Client& client_;
  ListOptions options_;
  std::vector<Folder> folders_;  // the folders from the top to the current position
  bool began_ = false;
};

class S3Listing final : public Listing {
 public:
  S3Listing(Client& client, ListOptions options)
      : client_(client), options_(std::move(options)), after_(options_.start_after) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    // The store holds no keys below such a prefix, and the service might resolve it as a path.
    const std::size_t folder_end = options_.prefix.find_last_of("/\\") + 1;
    const std::string_view folder = std::string_view(options_.prefix).substr(0, folder_end);
    const bool is_alias_of_own_keys =
        !folder.empty() && !folder.starts_with(kOwnKeys) && !check_user_key(folder);
    ended_ = ended_ || !client_.check_path(folder) || is_alias_of_own_keys;
    while (!ended_) {
      if (client_.list_order() == ListOrder::folders) co_return co_await next_by_folders(context);
      std::optional<std::string> from;
      if (began_ || !after_.empty()) from = after_;
      const PageRequest request{.prefix = options_.prefix,
                                .start_after = from,
                                .token = token_,
                                .depth = options_.depth,
                                .size = options_.page_size};
      GODWIT_CO_TRY(ListPage page, co_await fetch_page(context, client_, request));
      GODWIT_CO_CHECK(co_await learn_order(context, page.entries));
      if (client_.list_order() == ListOrder::folders) continue;
      GODWIT_CO_TRY(std::vector<ListEntry> entries, take(std::move(page)));
      // Filtering out godwit's internal objects can empty a page. If so, fetch the next page.
      if (!entries.empty()) co_return entries;
    }
    co_return std::vector<ListEntry>();
  }

 private:
  Task<std::vector<ListEntry>> next_by_folders(const Context& context) {
    if (!folders_) {
      ListOptions rest = options_;
      rest.start_after = after_;
      folders_ = std::make_unique<FolderListing>(client_, std::move(rest));
    }
    co_return co_await folders_->next(context);
  }

  /// Detects whether the service lists bytewise or folder by folder. Given a folder "a/", requests
  /// the first key after "a.~~~~". Only in bytewise order does that key start with "a/".
  Task<void> learn_order(const Context& context, const std::vector<ListEntry>& entries) {
    if (!std::ranges::is_sorted(entries, {}, &ListEntry::key)) {
      client_.set_list_order(ListOrder::folders);
    }
    if (client_.list_order() != ListOrder::unknown) co_return Result<void>();
    const std::size_t search_start = std::max<std::size_t>(options_.prefix.size(), 1);
    const auto slash_of = [search_start](const ListEntry& entry) {
      return entry.key.find('/', search_start);
    };
    const auto inside = std::ranges::find_if(
        entries, [&](const ListEntry& entry) { return slash_of(entry) != std::string::npos; });
    if (inside == entries.end()) co_return Result<void>();
    const std::string folder = inside->key.substr(0, slash_of(*inside));
    const std::optional<std::string> probe_key = folder + ".~~~~";
    const std::string no_token;
    const PageRequest request{
        .prefix = options_.prefix, .start_after = probe_key, .token = no_token, .size = 1};
    GODWIT_CO_TRY(const ListPage page, co_await fetch_page(context, client_, request));
    const bool by_keys =
        !page.entries.empty() && page.entries.front().key.starts_with(folder + "/");
    client_.set_list_order(by_keys ? ListOrder::keys : ListOrder::folders);
    co_return Result<void>();
  }

  /// Validates and filters a page. The order must be checked here, because the listing stops at
  /// `end_before`: a key that arrived too early would hide all later keys.
  [[nodiscard]] Result<std::vector<ListEntry>> take(ListPage page) {
    std::vector<ListEntry> entries;
    entries.reserve(page.entries.size());
    std::string last = after_;
    bool moved = began_;
    for (ListEntry& entry : page.entries) {
      // Skip a common prefix up to `start_after`. S3 returns one if a key under it sorts later.
      if (entry.is_prefix && entry.key <= options_.start_after) continue;
      // An object named exactly like the store's prefix comes first, with an empty key.
      const bool nameless = entry.key.empty() && last.empty() && !moved;
      if (entry.key <= last && !nameless) {
        // Keys are out of order, so make later listings read each folder whole and sort it locally.
        if (entry.key < last) client_.set_list_order(ListOrder::folders);
        return broken(client_,
                      fmt::format("not in key order: '{}' came after '{}'", entry.key, last));
      }
      moved = true;
      if (!options_.end_before.empty() && entry.key >= options_.end_before) {
        page.truncated = false;
        break;
      }
      last = entry.key;
      const bool hidden = entry.key.starts_with(kOwnKeys) && options_.prefix.empty();
      if (!hidden && !nameless) entries.push_back(std::move(entry));
    }
    GODWIT_CHECK(advance(std::move(page)));
    after_ = std::move(last);
    began_ = moved;
    return entries;
  }

  /// Records where the next page starts.
  [[nodiscard]] Result<void> advance(ListPage page) {
    const bool has_continuation = !page.next_token.empty() || !page.entries.empty();
    if (page.truncated && !has_continuation) {
      return broken(client_, "a truncated page has no continuation");
    }
    // Empty pages are legal, but an endless run of them is an error.
    empty_pages_ = page.entries.empty() ? empty_pages_ + 1 : 0;
    if (empty_pages_ > kMaxEmptyPages) return broken(client_, "too many empty pages");
    ended_ = !page.truncated;
    const bool v1 = client_.config().list_version == ListVersion::v1;
    token_ = v1 ? std::move(page.next_marker) : std::move(page.next_token);
    return {};
  }

  Client& client_;
  ListOptions options_;
  std::string after_;
  std::string token_;
  bool began_ = false;  // a key has been seen, possibly the empty key
  bool ended_ = false;
  int empty_pages_ = 0;
  std::unique_ptr<FolderListing> folders_;
};

}  // namespace

std::unique_ptr<Listing> make_listing(Client& client, const ListOptions& options) {
  return std::make_unique<S3Listing>(client, options);
}

}  // namespace godwit::s3
