#include "store/coding/coded_listing.h"

#include <algorithm>
#include <utility>

#include "world/signal.h"

namespace godwit::coding {
namespace {

constexpr std::size_t kConcurrentHeads = 32;

/// A listing page whose plaintext sizes and ETags are being fetched with HEAD requests.
struct PendingPage {
  std::vector<ListEntry> entries;
  std::vector<bool> is_deleted;
  std::size_t next = 0;
  std::optional<Error> error;
};

/// Returns true if `decoded` is the same stored version that was listed as `row`.
bool is_listed(const DecodedInfo& decoded, const ListEntry& row) {
  return decoded.stored_etag == row.etag && decoded.stored_size == row.size;
}

/// Returns true for an object with a damaged or unknown encoding. Such an object is listed with its
/// stored size and ETag, so that only a read of the object fails.
bool is_undecodable(const Error& error) {
  return error.code() == Code::corrupted || error.code() == Code::unsupported;
}

asio::awaitable<void> resolve_entries(const Context& context, DecodingReader& reader,
                                      PlaintextCache* cache, PendingPage& page) {
  while (!page.error && page.next < page.entries.size()) {
    const std::size_t at = page.next++;
    ListEntry& entry = page.entries[at];
    if (entry.is_prefix || (cache != nullptr && cache->describe(entry))) continue;
    const Result<DecodedInfo> decoded = co_await reader.head(context, entry.key);
    if (decoded) {
      const ListEntry row = entry;
      entry.size = decoded->info.size;
      entry.etag = decoded->info.etag;
      // The object may have been overwritten between the listing and the HEAD. Use the newer time.
      entry.modified = std::max(entry.modified, decoded->info.modified);
      if (cache != nullptr && is_listed(*decoded, row)) cache->insert(row, entry);
    } else if (decoded.error().code() == Code::not_found) {
      page.is_deleted[at] = true;
    } else if (!page.error && !is_undecodable(decoded.error())) {
      page.error = decoded.error();
    }
  }
}

class CodedListing final : public Listing {
 public:
  CodedListing(std::unique_ptr<Listing> inner, DecodingReader& reader, PlaintextCache* cache)
      : inner_(std::move(inner)), reader_(reader), cache_(cache) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    for (;;) {
      if (pending_.empty()) {
        GODWIT_CO_TRY(pending_, co_await inner_->next(context));
      }
      if (pending_.empty()) co_return std::vector<ListEntry>();
      GODWIT_CO_TRY(std::vector<ListEntry> decoded, co_await described(context));
      pending_.clear();
      if (!decoded.empty()) co_return decoded;
    }
  }

 private:
  Task<std::vector<ListEntry>> described(const Context& context) {
    PendingPage page{.entries = pending_, .is_deleted = std::vector<bool>(pending_.size())};
    TaskGroup workers(context.world().executor());
    const std::size_t concurrency = std::min(kConcurrentHeads, pending_.size());
    for (std::size_t i = 0; i < concurrency; ++i)
      workers.spawn(resolve_entries(context, reader_, cache_, page));
    co_await workers.join();
    if (page.error) co_return fail(*std::move(page.error));
    std::vector<ListEntry> decoded;
    for (std::size_t i = 0; i < page.entries.size(); ++i) {
      if (!page.is_deleted[i]) decoded.push_back(std::move(page.entries[i]));
    }
    co_return decoded;
  }

  std::unique_ptr<Listing> inner_;
  DecodingReader& reader_;
  PlaintextCache* cache_;
  std::vector<ListEntry> pending_;  // fetched from `inner_` but not yet returned
};

}  // namespace

std::unique_ptr<Listing> describe_listing(std::unique_ptr<Listing> inner, DecodingReader& reader,
                                          PlaintextCache* cache) {
  return std::make_unique<CodedListing>(std::move(inner), reader, cache);
}

}  // namespace godwit::coding
