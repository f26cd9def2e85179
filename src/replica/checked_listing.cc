#include "replica/checked_listing.h"

#include <algorithm>
#include <utility>

#include "store/objects.h"

namespace godwit::replica {
namespace {

class CheckedListing final : public Listing {
 public:
  using Entries = std::vector<ListEntry>;

  CheckedListing(ReplicaCore& core, Reader& reader, ListOptions range)
      : core_(core), reader_(reader), range_(std::move(range)) {}

  Task<Entries> next(const Context& context) override {
    while (true) {
      // After a failure, `listing_` is null, so a retry lists the same page again.
      std::unique_ptr<Listing> listing = listing_ ? std::move(listing_) : core_.store.list(range_);
      // A key's exposure can begin or end while the store is listed.
      std::set<std::string> exposed = core_.exposed.keys();
      GODWIT_CO_TRY(Entries page, co_await listing->next(context));
      exposed.merge(core_.exposed.keys());
      const std::string last = page.empty() ? "" : page.back().key;
      for (const std::string& key : exposed) {
        if (is_in_page(key, last)) GODWIT_CO_CHECK(co_await correct(context, key, page));
      }
      // A listing that has ended would still find the keys that `correct` has just restored.
      if (!last.empty()) listing_ = std::move(listing);
      if (!page.empty()) range_.start_after = page.back().key;
      range_.start_after = std::max(range_.start_after, last);
      if (last.empty() || !page.empty()) co_return page;
    }
  }

 private:
  /// Returns the name of the entry that stands for `key`: the key itself, or a common prefix.
  [[nodiscard]] std::string entry_name(const std::string& key) const {
    const std::size_t slash = key.find('/', range_.prefix.size());
    const bool is_in_folder = range_.depth == Depth::level && slash != std::string::npos;
    return is_in_folder ? key.substr(0, slash + 1) : key;
  }

  /// Returns true if `key` belongs in the page that ends with `last` ("": the end of the range).
  [[nodiscard]] bool is_in_page(const std::string& key, const std::string& last) const {
    const std::string name = entry_name(key);
    return key.starts_with(range_.prefix) && name > range_.start_after &&
           (last.empty() || name <= last) &&
           (range_.end_before.empty() || name < range_.end_before);
  }

  /// Adds, replaces or removes the entry for `key`. Never removes a common prefix, under which
  /// other keys may exist.
  Task<void> correct(const Context& context, const std::string& key, Entries& page) {
    const std::string name = entry_name(key);
    auto entry = std::ranges::lower_bound(page, name, {}, &ListEntry::key);
    const bool is_listed = entry != page.end() && entry->key == name;
    if (is_listed && entry->is_prefix) co_return Result<void>();
    GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(key));
    const bool exists = !state.record.versions.empty();
    const bool is_as_recorded =
        is_listed ? exists && !entry->etag.empty() && entry->etag == state.stored.etag : !exists;
    if (is_as_recorded) co_return Result<void>();
    const Result<Head> head = co_await reader_.head_stored(context, key);
    // A key that the store has refused to hold is `unsupported`.
    const bool is_absent =
        is_not_found(head) || (!head && head.error().code() == Code::unsupported);
    if (!head && !is_absent) co_return std::unexpected(head.error());
    if (is_listed) entry = page.erase(entry);
    if (is_absent) co_return Result<void>();
    const bool is_prefix =
        range_.depth == Depth::level && name.size() > range_.prefix.size() && name.ends_with('/');
    ListEntry current = is_prefix ? ListEntry{.is_prefix = true} : row_of(head->info);
    current.key = name;
    page.insert(entry, std::move(current));
    co_return Result<void>();
  }

  ReplicaCore& core_;
  Reader& reader_;
  ListOptions range_;  ///< the part that remains to be listed
  std::unique_ptr<Listing> listing_;
};

}  // namespace

std::unique_ptr<Listing> make_checked_listing(ReplicaCore& core, Reader& reader,
                                              ListOptions range) {
  return std::make_unique<CheckedListing>(core, reader, std::move(range));
}

}  // namespace godwit::replica
