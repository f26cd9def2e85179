#include "log/group/scanner.h"

#include "store/objects.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

constexpr std::size_t kScannedRows = 1000;

/// Returns true if the object of `name` is the one that the catalog expects there.
Result<bool> is_expected(const CatalogRows& rows, const NameWalk::Name& name) {
  if (!name.object || !name.row || name.object->etag.empty()) return false;
  GODWIT_TRY(const auto body, rows.locate(name.row->body().id()));
  return body && body->has_name() && body->store_etag() == name.object->etag &&
         body->size() == name.object->size;
}

template <class T>
T take_front(std::deque<T>& queue) {
  T front = std::move(queue.front());
  queue.pop_front();
  return front;
}

}  // namespace

Task<std::vector<NameWalk::Name>> NameWalk::next(const Context& context) {
  if (objects_.empty()) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing_.next(context));
    objects_.assign(page.begin(), page.end());
  }
  if (rows_.empty()) {
    const RowKey after{.key = cursor_};
    GODWIT_CO_TRY(const auto page, co_await catalog_.scan(context, prefix_, after, kScannedRows));
    rows_.assign(page.begin(), page.end());
  }
  // The merge ends with either page, because the next page of that side may have earlier keys.
  const bool has_objects = !objects_.empty();
  const bool has_rows = !rows_.empty();
  std::vector<Name> names;
  while (has_objects != objects_.empty() && has_rows != rows_.empty() &&
         (has_objects || has_rows)) {
    const bool is_listed = has_objects && (!has_rows || objects_[0].key <= rows_[0].key());
    const bool is_known = has_rows && (!has_objects || rows_[0].key() <= objects_[0].key);
    Name& name = names.emplace_back(cursor_ = is_listed ? objects_[0].key : rows_[0].key());
    if (is_listed) name.object = take_front(objects_);
    if (is_known) name.row = take_front(rows_);
  }
  co_return names;
}

asio::awaitable<ScanReport> Scanner::scan(const Context& context) {
  const MonoTime begun = context.world().mono_now();
  ScanReport report;
  Result<void> compared = co_await replica_.importer().wait_until_adopted(context);
  if (compared) compared = co_await compare(context, report);
  if (compared) pace_.forget_before(begun);
  if (!compared) report.error = std::move(compared).error();
  report.duration = context.world().mono_now() - begun;
  co_return report;
}

Task<void> Scanner::compare(const Context& context, ScanReport& report) {
  NameWalk walk(store_, replica_.catalog());
  while (true) {
    GODWIT_CO_TRY(const std::vector<NameWalk::Name> names, co_await walk.next(context));
    if (names.empty()) break;
    report.total += names.size();
    using Unexpected = std::vector<const NameWalk::Name*>;
    const auto find_unexpected = [&names](const CatalogRows& rows) -> Result<Unexpected> {
      Unexpected found;
      for (const NameWalk::Name& name : names) {
        GODWIT_TRY(const bool is_known, is_expected(rows, name));
        if (!is_known) found.push_back(&name);
      }
      return found;
    };
    GODWIT_CO_TRY(const Unexpected unexpected,
                  co_await replica_.catalog().read(context, find_unexpected));
    std::vector<std::string> differing;
    for (const NameWalk::Name* const name : unexpected) {
      if (!name->object || has_settled(context.world(), name->key, name->object->modified))
        differing.push_back(name->key);
    }
    GODWIT_CO_CHECK(co_await inspect(context, differing, report));
  }
  omissions_ = {walk.listing().left_out(), walk.listing().unreadable()};
  co_return Result<void>();
}

Task<void> Scanner::inspect(const Context& context, const std::vector<std::string>& keys,
                            ScanReport& report) {
  constexpr std::size_t kConcurrentKeys = 16;
  const auto inspect_one = [&](std::size_t i) -> Task<void> {
    const auto change = co_await replica_.installer().inspect(context, keys[i]);
    if (!change) ++report.failed;
    if (change == ExternalChange::written) ++report.written;
    if (change == ExternalChange::removed) ++report.removed;
    if (change == ExternalChange::kept) ++report.kept;
    if (change == ExternalChange::held) ++report.held;
    co_return context.check();
  };
  co_return co_await for_each_index(context.world(), keys.size(), kConcurrentKeys, inspect_one);
}

bool Scanner::has_settled(World& world, const std::string& key, WallTime modified) {
  const bool is_ready = pace_.is_ready(key, world.wall_now() - modified, world.mono_now());
  if (is_ready) pace_.forget(key);
  return is_ready;
}

Task<ExternalChange> Scanner::import_change(const Context& context, const std::string& key,
                                            const ChangeHint& hint) {
  GODWIT_CO_CHECK(check_user_key(key));
  GODWIT_CO_TRY(const KeyState state, co_await replica_.catalog().state_of(context, key));
  const auto is_announced = [&hint](const format::Location& body) {
    return body.has_name() && body.store_etag() == hint.etag;
  };
  if (std::ranges::any_of(state.bodies, is_announced)) co_return ExternalChange::own_write;
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, store_, key));
  const bool counts =
      object ? has_settled(context.world(), key, object->modified) : hint.may_be_removed;
  if (!counts) co_return ExternalChange::none;
  co_return co_await replica_.installer().inspect(context, key);
}

}  // namespace godwit::log
