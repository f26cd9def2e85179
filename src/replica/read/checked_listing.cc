#include "replica/read/checked_listing.h"

#include <algorithm>
#include <utility>

#include "replica/format/envelope.h"
#include "replica/read/catalog_listing.h"
#include "store/objects.h"

namespace godwit::replica {
namespace {

class CheckedListing final : public Listing {
 public:
  using Entries = std::vector<ListEntry>;

  CheckedListing(ReplicaCore& core, Reader& reader, ListOptions range, ListFrom from)
      : core_(core), reader_(reader), range_(std::move(range)), from_(from) {}

  Task<Entries> next(const Context& context) override {
    while (true) {
      // After a failure, `listing_` is null, so a retry lists the same page again.
      std::unique_ptr<Listing> listing = std::move(listing_);
      if (!listing && from_ == ListFrom::store) listing = core_.store.list(range_);
      std::set<std::string> suspects;
      auto reading =
          listing ? read_store(context, *listing, suspects) : read_catalog(context, suspects);
      GODWIT_CO_TRY(Entries page, co_await std::move(reading));
      const std::string last = page.empty() ? "" : page.back().key;
      for (const std::string& key : suspects) {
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
  // Both functions return the next page, and set `suspects` to the keys that it may misrepresent.

  Task<Entries> read_catalog(const Context& context, std::set<std::string>& suspects) {
    if (range_.prefix.starts_with(kHistoryKeys)) {
      co_return co_await reader_.list_versions(context, range_);
    }
    GODWIT_CO_TRY(suspects, co_await reader_.settle_catalog(context));
    GODWIT_CO_TRY(Entries page, co_await list_catalog(context, core_, range_));
    for (const ListEntry& entry : page) {
      if (!entry.is_prefix && entry.etag.empty()) suspects.insert(entry.key);
    }
    co_return page;
  }

  Task<Entries> read_store(const Context& context, Listing& listing,
                           std::set<std::string>& suspects) {
    // A key's exposure can begin or end while the store is listed.
    suspects = core_.exposed.keys();
    GODWIT_CO_TRY(Entries page, co_await listing.next(context));
    suspects.merge(core_.exposed.keys());
    if (core_.catalog.self().holes > 0) {
      const std::string last = page.empty() ? "" : page.back().key;
      GODWIT_CO_CHECK(co_await add_holes(context, last, suspects));
    }
    for (ListEntry& entry : page) {
      if (entry.is_prefix) continue;
      GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, entry.key));
      const auto version = core_.winner(state.record.versions);
      if (version && entry.etag == state.stored.etag) set_listed_attributes(entry, *version);
    }
    co_return page;
  }

  /// Adds the holes that belong in the page that ends with `last` to `suspects`.
  Task<void> add_holes(const Context& context, std::string last,
                       std::set<std::string>& suspects) const {
    for (std::string after = range_.start_after; last.empty() || after < last;) {
      GODWIT_CO_TRY(const auto rows, co_await core_.catalog.holes(context, after));
      if (rows.empty()) break;
      for (const catalog::HoleRow& row : rows) {
        if (is_in_page(row.key, last)) suspects.insert(row.key);
      }
      after = rows.back().key;
    }
    co_return Result<void>();
  }

  /// Like Reader::head_stored, but describes a hole from its row if no store has the data.
  Task<Head> describe(const Context& context, const std::string& key) {
    Result<Head> head = co_await reader_.head_stored(context, key);
    if (head || head.error().reason() != Reason::hole) co_return head;
    GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
    const auto version = core_.winner(state.record.versions);
    if (!version) co_return no_such_object();
    Head hole{.info = {.key = key, .size = state.stored.size}};
    set_public_attributes(hole.info, *version);
    co_return hole;
  }

  /// Returns the name of the entry that stands for `key`: the key itself, or a common prefix.
  [[nodiscard]] std::string entry_name(const std::string& key) const {
    const std::string_view folder = common_prefix(range_, key);
    return folder.empty() ? key : std::string(folder);
  }

  /// Returns true if `key` belongs in the page that ends with `last` ("": the end of the range).
  [[nodiscard]] bool is_in_page(const std::string& key, const std::string& last) const {
    if (!catalog::is_listed(key, range_.prefix)) return false;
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

    const Result<Head> head = co_await describe(context, key);
    const bool is_absent = is_not_found(head);
    if (!head && !is_absent) co_return std::unexpected(head.error());
    if (is_listed) entry = page.erase(entry);
    if (is_absent) co_return Result<void>();
    const bool is_prefix = !common_prefix(range_, key).empty();
    ListEntry current = is_prefix ? ListEntry{.is_prefix = true} : row_of(head->info);
    current.key = name;
    if (!is_prefix) append_envelope(current, transfer::decode_envelope(head->info.attributes));
    page.insert(entry, std::move(current));
    co_return Result<void>();
  }

  ReplicaCore& core_;
  Reader& reader_;
  ListOptions range_;  ///< the part that remains to be listed
  const ListFrom from_;
  std::unique_ptr<Listing> listing_;  ///< the listing of the store, if any
};

}  // namespace

std::unique_ptr<Listing> make_checked_listing(ReplicaCore& core, Reader& reader, ListOptions range,
                                              ListFrom from) {
  return std::make_unique<CheckedListing>(core, reader, std::move(range), from);
}

}  // namespace godwit::replica
