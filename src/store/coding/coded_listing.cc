#include "store/coding/coded_listing.h"

#include <algorithm>
#include <utility>

#include "world/signal.h"

namespace godwit::coding {
namespace {

constexpr std::size_t kConcurrentHeads = 32;

/// A page whose entries are being resolved with HEAD requests.
struct Page {
  std::vector<ListEntry> entries;
  std::vector<bool> gone;
  std::size_t next = 0;
  std::optional<Error> error;
};

/// Returns true if `seen` is the same stored version that was listed as `row`.
bool is_listed(const DecodedInfo& seen, const ListEntry& row) {
  return seen.stored_etag == row.etag && seen.stored_size == row.size;
}

asio::awaitable<void> look(const Context& context, DecodingReader& reading, KnownBodies* known,
                           Page& page) {
  while (!page.error && page.next < page.entries.size()) {
    const std::size_t at = page.next++;
    ListEntry& entry = page.entries[at];
    if (entry.is_prefix || (known != nullptr && known->describe(entry))) continue;
    const Result<DecodedInfo> seen = co_await reading.head(context, entry.key);
    if (seen) {
      const ListEntry row = entry;
      entry.size = seen->info.size;
      entry.etag = seen->info.etag;
      // The object may have been replaced since the listing, so use the newer time.
      entry.modified = std::max(entry.modified, seen->info.modified);
      if (known != nullptr && is_listed(*seen, row)) known->learn(row, entry);
    } else if (seen.error().code() == Code::not_found) {
      page.gone[at] = true;
    } else if (!page.error) {
      page.error = seen.error();
    }
  }
}

class CodedListing final : public Listing {
 public:
  CodedListing(std::unique_ptr<Listing> inner, DecodingReader& reading, KnownBodies* known)
      : inner_(std::move(inner)), reading_(reading), known_(known) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    for (;;) {
      if (pending_.empty()) {
        GODWIT_CO_TRY(pending_, co_await inner_->next(context));
      }
      if (pending_.empty()) co_return std::vector<ListEntry>();
      GODWIT_CO_TRY(std::vector<ListEntry> seen, co_await described(context));
      pending_.clear();
      if (!seen.empty()) co_return seen;
    }
  }

 private:
  Task<std::vector<ListEntry>> described(const Context& context) {
    Page page{.entries = pending_, .gone = std::vector<bool>(pending_.size())};
    TaskGroup looks(context.world().executor());
    const std::size_t at_once = std::min(kConcurrentHeads, pending_.size());
    for (std::size_t i = 0; i < at_once; ++i) looks.spawn(look(context, reading_, known_, page));
    co_await looks.join();
    if (page.error) co_return fail(*std::move(page.error));
    std::vector<ListEntry> seen;
    for (std::size_t i = 0; i < page.entries.size(); ++i) {
      if (!page.gone[i]) seen.push_back(std::move(page.entries[i]));
    }
    co_return seen;
  }

  std::unique_ptr<Listing> inner_;
  DecodingReader& reading_;
  KnownBodies* known_;
  std::vector<ListEntry> pending_;  // fetched from `inner_` but not yet returned
};

}  // namespace

std::unique_ptr<Listing> describe_listing(std::unique_ptr<Listing> inner, DecodingReader& reading,
                                          KnownBodies* known) {
  return std::make_unique<CodedListing>(std::move(inner), reading, known);
}

}  // namespace godwit::coding
