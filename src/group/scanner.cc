#include "group/scanner.h"

#include "store/objects.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

constexpr std::size_t kScannedRows = 1000;
constexpr std::size_t kConcurrentInspections = 16;
constexpr std::size_t kMaxUnsettled = 10'000;

/// Returns true if the object of `name` is the one that the catalog expects there.
Result<bool> is_expected(const CatalogRows& rows, const NameWalk::Name& name) {
  if (!name.object || !name.row || name.object->etag.empty()) return false;
  GODWIT_TRY(const auto body, rows.locate(name.row->body().id()));
  return body && body->has_name() && body->store_etag() == name.object->etag &&
         body->size() == name.object->size;
}

/// Removes each name with an object but no row, unless the object has a body ID.
Task<void> omit_extras(const Context& context, Store& store, std::vector<NameWalk::Name>& names) {
  std::set<std::string> extras;
  const auto classify = [&](std::size_t i) -> Task<void> {
    if (names[i].row) co_return Result<void>();
    // After an error, the inspection repeats the request, and counts the failure.
    const Result<ObjectInfo> object = co_await store.head(context, names[i].key);
    if (object && body_id_of(*object).empty()) extras.insert(names[i].key);
    co_return context.check();
  };
  GODWIT_CO_CHECK(
      co_await for_each_index(context.world(), names.size(), kConcurrentInspections, classify));
  std::erase_if(names, [&extras](const NameWalk::Name& name) { return extras.contains(name.key); });
  co_return Result<void>();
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

Task<std::vector<NameWalk::Name>> select_unexpected(const Context& context, Catalog& catalog,
                                                    std::vector<NameWalk::Name> names) {
  using Selection = std::vector<NameWalk::Name>;
  co_return co_await catalog.read(context, [&names](const CatalogRows& rows) -> Result<Selection> {
    Selection found;
    for (const NameWalk::Name& name : names) {
      GODWIT_TRY(const bool is_known, is_expected(rows, name));
      if (!is_known) found.push_back(name);
    }
    return found;
  });
}

asio::awaitable<ScanReport> Scanner::scan(const Context& context, Extras extras) {
  const MonoTime begun = context.world().mono_now();
  ScanReport report;
  Result<void> compared = co_await replica_.importer().wait_until_adopted(context);
  if (compared) compared = co_await compare(context, extras, report);
  if (compared) pace_.forget_before(begun);
  if (!compared) report.error = std::move(compared).error();
  report.duration = context.world().mono_now() - begun;
  co_return report;
}

Task<void> Scanner::compare(const Context& context, Extras extras, ScanReport& report) {
  NameWalk walk(store_, replica_.catalog());
  while (true) {
    GODWIT_CO_TRY(std::vector<NameWalk::Name> names, co_await walk.next(context));
    if (names.empty()) break;
    report.total += names.size();
    GODWIT_CO_TRY(auto unexpected,
                  co_await select_unexpected(context, replica_.catalog(), std::move(names)));
    if (extras == Extras::keep) GODWIT_CO_CHECK(co_await omit_extras(context, store_, unexpected));
    std::vector<std::string> differing;
    for (const auto& [key, object, row] : unexpected) {
      if (object ? has_settled(context.world(), key, object->modified)
                 : !walk.listing().has_skipped(key)) {
        differing.push_back(key);
      } else if (object && !unsettled_.contains(key)) {
        ++report.failed;  // Only another scan finds the object again.
      }
    }
    GODWIT_CO_CHECK(co_await inspect(context, differing, report));
  }
  const bool is_primary = replica_.sequencer().is_leading();
  omissions_ = is_primary ? Omissions() : walk.listing().omissions();
  if (is_primary)
    co_return co_await replica_.importer().record_omissions(context, walk.listing().omissions());
  co_return Result<void>();
}

Task<void> Scanner::inspect(const Context& context, const std::vector<std::string>& keys,
                            ScanReport& report) {
  const auto inspect_one = [&](std::size_t i) -> Task<void> {
    const auto change = co_await replica_.installer().inspect(context, keys[i]);
    if (!change) ++report.failed;
    if (change == ExternalChange::written) ++report.written;
    if (change == ExternalChange::removed) ++report.removed;
    if (change == ExternalChange::kept) ++report.kept;
    if (change == ExternalChange::held) ++report.held;
    co_return context.check();
  };
  co_return co_await for_each_index(context.world(), keys.size(), kConcurrentInspections,
                                    inspect_one);
}

bool Scanner::has_settled(World& world, const std::string& key, WallTime modified) {
  const bool is_ready = pace_.is_ready(key, world.wall_now() - modified, world.mono_now());
  if (is_ready) {
    pace_.forget(key);
    unsettled_.erase(key);
  } else if (unsettled_.size() < kMaxUnsettled) {
    unsettled_.insert(key);
  }
  return is_ready;
}

Task<void> Scanner::import_settled(const Context& context) {
  const std::vector<std::string> keys(unsettled_.begin(), unsettled_.end());
  const ChangeHint hint{.may_be_removed = false};
  Result<void> outcome;
  const auto check = [&](std::size_t i) -> Task<void> {
    const Result<ExternalChange> change = co_await import_change(context, keys[i], hint);
    if (change) co_return Result<void>();
    outcome = fail(change.error());
    if (change.error().retry() == Retry::never) {
      pace_.forget(keys[i]);
      unsettled_.erase(keys[i]);
    } else {
      unsettled_.insert(keys[i]);
    }
    co_return context.check();
  };
  GODWIT_CO_CHECK(
      co_await for_each_index(context.world(), keys.size(), kConcurrentInspections, check));
  co_return outcome;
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
  const auto is_known = [&object](const format::Location& body) {
    return body.has_name() && holds(*object, body);
  };
  // Nobody is writing an absent or a known object.
  const bool is_quiet = !object || std::ranges::any_of(state.bodies, is_known);
  const bool has_ended =
      has_settled(context.world(), key, is_quiet ? WallTime() : object->modified);
  const bool counts = object ? has_ended : hint.may_be_removed;
  if (!counts) co_return ExternalChange::none;
  co_return co_await replica_.installer().inspect(context, key);
}

}  // namespace godwit::log
