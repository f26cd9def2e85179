#include "primary/serving/listings.h"

#include "replica/decide/attributes.h"
#include "replica/decide/history.h"

namespace godwit::log {
namespace {

using format::Row;
using replica::kHistoryKeys;
using Page = std::vector<ListEntry>;

/// Returns a page of one table, whose rows are listed under the names that `name_of` returns.
Result<Page> read_page(const CatalogRows& rows, format::Table table, const ListOptions& range,
                       const std::function<ListEntry(const Row&)>& entry_of) {
  Page page;
  // The current version of a key can sort before or after a cursor within that key's history.
  const std::string prefix = range.prefix.substr(0, range.prefix.find('\0'));
  const std::string after = table == format::OBJECT
                                ? range.start_after.substr(0, range.start_after.find('\0'))
                                : range.start_after;
  GODWIT_CHECK(rows.walk(table, prefix, after, [&](Row& row) {
    const std::size_t slash =
        range.depth == Depth::level ? row.key().find('/', range.prefix.size()) : std::string::npos;
    ListEntry entry = slash == std::string::npos
                          ? entry_of(row)
                          : ListEntry{.key = row.key().substr(0, slash + 1), .is_prefix = true};
    if (!range.end_before.empty() && entry.key >= range.end_before)
      return kv::WalkStep{.stops = true};
    kv::WalkStep step = entry.is_prefix ? kv::WalkStep::past_folder(entry.key) : kv::WalkStep();
    if (entry.key > range.start_after && entry.key.starts_with(range.prefix))
      page.push_back(std::move(entry));
    // A prefix with a NUL selects one key.
    step.stops = page.size() >= range.page_size || (prefix != range.prefix && row.key() != prefix);
    return step;
  }));
  return page;
}

/// Returns the entry of a version, under its name in the history.
ListEntry history_entry_of(const Row& row) {
  ListEntry entry = list_entry_of(row);
  replica::Label label = label_of(row);
  label.is_latest = row.table() == format::OBJECT;
  entry.key = replica::history_name(row.key(), label.id);
  entry.label = label.to_text();
  return entry;
}

/// Marks each delete marker that is the newest entry of its key.
Result<void> mark_latest_markers(const Rows& rows, Page& page) {
  std::string previous_key;
  for (ListEntry& entry : page) {
    const std::string key = entry.key.substr(0, entry.key.find('\0'));
    if (entry.is_prefix || std::exchange(previous_key, key) == key) continue;
    replica::Label label = replica::Label::parse(entry.label);
    if (!label.is_marker) continue;
    GODWIT_TRY(const OptionalRow current, rows.find({.key = key}));
    GODWIT_TRY(const OptionalRow newest, rows.first(format::VERSION, key + '\0', ""));
    label.is_latest = !current && RowKey::of(*newest).name() == entry.key;
    entry.label = label.to_text();
  }
  return {};
}

/// Returns the page of a replica::history_search.
Result<Page> search_history(const Rows& rows, const std::string& key, const std::string& id) {
  GODWIT_TRY(OptionalRow latest, rows.find({.key = key}));
  if (!latest) {
    GODWIT_TRY(latest, rows.first(format::VERSION, key + '\0', ""));
  }
  if (!latest) return Page();
  Page page{history_entry_of(*latest)};
  if (id.empty() || label_of(*latest).is_named(id)) return page;
  GODWIT_TRY(const OptionalRow named, find_older_version(rows, key, id));
  if (named) page.push_back(history_entry_of(*named));
  return page;
}

Result<Page> merge_history(const CatalogRows& rows, const ListOptions& range) {
  GODWIT_TRY(Page page, read_page(rows, format::OBJECT, range, history_entry_of));
  GODWIT_TRY(Page older, read_page(rows, format::VERSION, range, history_entry_of));
  std::ranges::move(older, std::back_inserter(page));
  std::ranges::sort(page, {}, &ListEntry::key);
  page.erase(std::ranges::unique(page, {}, &ListEntry::key).begin(), page.end());
  page.resize(std::min(page.size(), range.page_size));
  return page;
}

Result<Page> read_history(const CatalogRows& rows, ListOptions range) {
  range.prefix.erase(0, kHistoryKeys.size());
  range.start_after.erase(0, kHistoryKeys.size());
  range.end_before.clear();
  const std::size_t separator = range.prefix.find(replica::kBeforeSearchedId);
  if (separator != std::string::npos && !range.start_after.empty()) return Page();
  GODWIT_TRY(
      Page page,
      separator == std::string::npos
          ? merge_history(rows, range)
          : search_history(rows, range.prefix.substr(0, separator),
                           range.prefix.substr(separator + replica::kBeforeSearchedId.size())));
  GODWIT_CHECK(mark_latest_markers(rows, page));
  for (ListEntry& entry : page) entry.key.insert(0, kHistoryKeys);
  return page;
}

class RowListing final : public Listing {
 public:
  RowListing(ReplicaSet& stores, ListOptions range, Freshness freshness, std::string from)
      : stores_(stores), range_(std::move(range)), freshness_(freshness), from_(std::move(from)) {}

  Task<Page> next(const Context& context) override {
    GODWIT_CO_CHECK(context.check());
    if (freshness_ == Freshness::latest) GODWIT_CO_CHECK(co_await stores_.await_readable(context));
    Member* source = &stores_.local();
    if (!from_.empty()) {
      GODWIT_CO_TRY(source, co_await readable_store(context, stores_, from_));
    }
    if (source->replica() == nullptr) co_return fail(Code::unavailable, "the store is not open");
    Replica& replica = *source->replica();
    GODWIT_CO_CHECK(replica.check_readable());
    if (!replica::kind_of(range_.prefix).is_addressable) co_return Page();
    const format::Table table = table_of(range_.prefix);
    const bool is_history = range_.prefix.starts_with(kHistoryKeys);
    std::string_view keys =
        std::string_view(range_.prefix).substr(is_history ? kHistoryKeys.size() : 0);
    keys = keys.substr(0, keys.find('\0'));
    if (freshness_ == Freshness::latest) GODWIT_CO_CHECK(check_confirmed(stores_, keys));
    if (is_history || table == format::OBJECT)
      GODWIT_CO_CHECK(co_await replica.importer().wait_until_adopted(context));
    const auto query = [&](const CatalogRows& rows) {
      return is_history ? read_history(rows, range_)
                        : read_page(rows, table, range_, list_entry_of);
    };
    // A version must not move between the two tables of the history while those are read.
    Catalog& catalog = replica.catalog();
    auto reading =
        is_history ? catalog.read_atomically(context, query) : catalog.read(context, query);
    GODWIT_CO_TRY(Page page, co_await std::move(reading));
    if (!page.empty()) range_.start_after = page.back().key;
    co_return page;
  }

 private:
  ReplicaSet& stores_;
  ListOptions range_;
  const Freshness freshness_;
  const std::string from_;
};

}  // namespace

std::unique_ptr<Listing> list_rows(ReplicaSet& stores, const ListOptions& range,
                                   Freshness freshness, const std::string& from) {
  return std::make_unique<RowListing>(stores, range, freshness, from);
}

Task<Member*> readable_store(const Context& context, ReplicaSet& stores, const std::string& name) {
  const Result<Member*> member = stores.find(name);
  if (!member) co_return fail(Code::invalid_argument, member.error().message());
  if ((*member)->is_paused()) co_return fail(Code::precondition_failed, "the target is paused");
  Replica* const store = (*member)->replica();
  if (store == nullptr) co_return fail(Code::unavailable, "store '" + name + "' is not open");
  if (store->sequencer().is_leading()) co_return member;
  Journal& journal = store->journal();
  const Leader* const leader = stores.current_leader();
  if (leader != nullptr && leader->has_committed() && (*member)->is_available() &&
      journal.complete().epoch == leader->last_visible().epoch) {
    const Position held = std::min(journal.complete(), leader->last_visible());
    const Context limited = context.with_timeout(std::chrono::seconds(1));
    std::ignore =
        co_await journal.wait_until(limited, [&] { return journal.applied().contains(held); });
  }
  // Such a store would deny the keys that it has yet to receive.
  if (journal.applied().empty())
    co_return fail(Code::unavailable, "store '" + name + "' is in initial sync");
  co_return member;
}

format::Table table_of(std::string_view key) {
  const replica::KeyKind& kind = replica::kind_of(key);
  if (kind.has_value_in_catalog) return format::RECORD;
  return kind.is_part ? format::PART : format::OBJECT;
}

}  // namespace godwit::log
