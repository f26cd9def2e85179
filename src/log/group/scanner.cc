#include "log/group/scanner.h"

#include "store/objects.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

constexpr std::size_t kScannedRows = 1000;

/// Returns the next keys of the catalog, each with the object that should have its name.
Result<std::deque<ListEntry>> expected_objects(const CatalogRows& rows, const std::string& after) {
  std::deque<ListEntry> objects;
  std::vector<std::string> ids;
  GODWIT_CHECK(rows.walk(format::OBJECT, "", after + '\0', [&](const format::Row& row) {
    objects.push_back({.key = row.key(), .size = row.body().size()});
    ids.push_back(row.body().id());
    return kv::WalkStep{.stops = ids.size() == kScannedRows};
  }));
  for (std::size_t i = 0; i < ids.size(); ++i) {
    GODWIT_TRY(const auto body, rows.locate(ids[i]));
    if (body && body->has_name()) objects[i].etag = body->store_etag();
  }
  return objects;
}

}  // namespace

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
  PlainListing listing(store_, "");
  std::deque<ListEntry> found;
  std::deque<ListEntry> expected;
  std::string cursor;
  for (bool has_found = true, has_expected = true; has_found || has_expected;) {
    if (found.empty()) {
      GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing.next(context));
      found.assign(page.begin(), page.end());
    }
    if (expected.empty()) {
      GODWIT_CO_TRY(expected,
                    co_await replica_.catalog().read(context, [&](const CatalogRows& rows) {
                      return expected_objects(rows, cursor);
                    }));
    }
    has_found = !found.empty();
    has_expected = !expected.empty();
    // Merge the two pages until either page ends.
    std::vector<std::string> differing;
    while (has_found != found.empty() && has_expected != expected.empty() &&
           (has_found || has_expected)) {
      const bool is_found = has_found && (!has_expected || found[0].key <= expected[0].key);
      const bool is_expected = has_expected && (!has_found || expected[0].key <= found[0].key);
      cursor = (is_found ? found : expected)[0].key;
      const bool is_same = is_found && is_expected && found[0].size == expected[0].size &&
                           !found[0].etag.empty() && found[0].etag == expected[0].etag;
      if (!is_same && (!is_found || has_settled(context.world(), cursor, found[0].modified)))
        differing.push_back(cursor);
      if (is_found) found.pop_front();
      if (is_expected) expected.pop_front();
      ++report.total;
    }
    GODWIT_CO_CHECK(co_await inspect(context, differing, report));
  }
  omissions_ = {listing.left_out(), listing.unreadable()};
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
