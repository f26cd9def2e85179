#include "group/record_journal.h"

#include <algorithm>
#include <set>
#include <utility>

#include "group/interface/group_interface.h"

namespace godwit::group {
namespace {

/// Maximum number of changes that are remembered per folder.
constexpr std::size_t kMaxJournalSize = 4096;
/// A page ends at either limit, so that it arrives within the reader's timeout.
constexpr Bytes kMaxRecordPageSize = 256 * kKiB;
constexpr Duration kMaxRecordPageTime = std::chrono::milliseconds(500);

/// Fills one page with the values of records. With a primary, the values come from the group's
/// reads, which return committed versions only. Otherwise they are the newest in any local catalog.
class RecordPage {
 public:
  RecordPage(const Context& context, GroupInterface& group, const std::string& prefix)
      : context_(context), group_(group), prefix_(prefix) {}

  [[nodiscard]] bool is_full() const {
    const bool is_late = context_.world().mono_now() >= begun_ + kMaxRecordPageTime;
    return size_ >= kMaxRecordPageSize || (size_ > 0 && is_late);
  }

  Task<void> add(const std::string& name) {
    RecordValue record{name};
    const std::string key = prefix_ + name;
    if (group_.local_view().has_primary()) {
      auto got = co_await group_.get(context_, key, latest_);
      if (!got && got.error().code() != Code::not_found) co_return fail(std::move(got).error());
      if (got) {
        GODWIT_CO_TRY(record.value,
                      co_await read_all(*got->object.body, replica::kMaxSystemRecordSize));
      }
    } else {
      GODWIT_CO_TRY(auto found, co_await group_.local_view().records(context_, key));
      if (!found.empty() && found.front().key == key) record.value = std::move(found.front().value);
    }
    push(std::move(record));
    co_return Result<void>();
  }

  /// Adds the records after `cursor.listed` until the page is full, and advances `cursor`.
  Task<void> list(RecordCursor& cursor) {
    const ListOptions range{.prefix = prefix_, .start_after = cursor.listed};
    const std::unique_ptr<Listing> listing = group_.list(range, latest_);
    if (!group_.local_view().has_primary()) {
      // This page never crosses the network, so its size does not matter.
      GODWIT_CO_TRY(auto all, co_await group_.local_view().records(context_, prefix_));
      for (auto& record : all) push({record.key.substr(prefix_.size()), std::move(record.value)});
      cursor.is_listing = false;
    }
    while (cursor.is_listing && !is_full()) {
      GODWIT_CO_TRY(const std::vector<ListEntry> entries, co_await listing->next(context_));
      cursor.is_listing = !entries.empty();
      for (auto entry = entries.begin(); entry != entries.end() && !is_full(); ++entry) {
        GODWIT_CO_CHECK(co_await add(entry->key.substr(prefix_.size())));
        cursor.listed = entry->key;
      }
    }
    co_return Result<void>();
  }

  [[nodiscard]] std::vector<RecordValue> take() { return std::move(records_); }

 private:
  void push(RecordValue record) {
    size_ += record.name.size() + (record.value ? record.value->size() : 0);
    records_.push_back(std::move(record));
  }

  const Context& context_;
  GroupInterface& group_;
  const std::string& prefix_;
  const ReadOptions latest_{.preference = ReadPreference::primary};
  const MonoTime begun_ = context_.world().mono_now();
  std::vector<RecordValue> records_;
  Bytes size_ = 0;
};

}  // namespace

void RecordJournal::add(const std::string& key) {
  for (auto& [prefix, folder] : folders_) {
    if (!key.starts_with(prefix)) continue;
    ++folder.changes;
    folder.recent.push_back(key.substr(prefix.size()));
    if (folder.recent.size() > kMaxJournalSize) folder.recent.pop_front();
    changed_.notify_all();
  }
}

void RecordJournal::restart() {
  id_ = 0;
  changed_.notify_all();
}

Task<RecordChanges> RecordJournal::read(const Context& context, GroupInterface& group,
                                        const RecordQuery& query) {
  const Folder& folder = folders_[query.prefix];
  RecordChanges result{.cursor = query.cursor};
  RecordCursor& cursor = result.cursor;
  const auto is_known = [&] {
    return id_ != 0 && cursor.journal == id_ &&
           folder.changes - cursor.changes <= folder.recent.size();
  };
  const MonoTime latest = context.world().mono_now() + query.max_wait;
  const bool may_wait = !cursor.is_listing && query.names.empty();
  while (may_wait && is_known() && cursor.changes == folder.changes &&
         context.world().mono_now() < latest) {
    GODWIT_CO_CHECK(co_await changed_.wait(context, latest));
  }
  if (!is_known()) {
    if (id_ == 0) id_ = context.world().random() | 1U;
    cursor = {.journal = id_, .changes = folder.changes, .is_listing = true};
    result.is_restart = true;
  }

  // Changes come first, so that a revocation never waits for a listing. Each value is read after
  // all of these changes, so one read per name suffices.
  const auto unread = static_cast<std::ptrdiff_t>(folder.changes - cursor.changes);
  const std::vector<std::string> changed(folder.recent.end() - unread, folder.recent.end());
  const std::uint64_t end = folder.changes;
  RecordPage page(context, group, query.prefix);
  std::set<std::string_view> added;
  for (auto name = changed.begin(); name != changed.end() && !page.is_full(); ++name) {
    if (added.insert(*name).second) GODWIT_CO_CHECK(co_await page.add(*name));
    ++cursor.changes;
  }
  for (auto name = query.names.begin(); name != query.names.end() && !page.is_full(); ++name) {
    if (added.insert(*name).second) GODWIT_CO_CHECK(co_await page.add(*name));
  }
  if (cursor.is_listing) GODWIT_CO_CHECK(co_await page.list(cursor));
  if (!cursor.is_listing) cursor.listed.clear();
  result.records = page.take();
  result.has_more = cursor.is_listing || cursor.changes < end;
  co_return result;
}

}  // namespace godwit::group
