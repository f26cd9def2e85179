// Replica: comparing the whole store with the catalog.
#include <utility>

#include "replica/details.h"
#include "replica/version_key.h"

namespace godwit::replica {
namespace {

/// Number of keys that are compared concurrently.
constexpr std::size_t kComparers = 16;

bool is_of_one_key(Code code) {
  return code == Code::permission_denied || code == Code::corrupted ||
         code == Code::invalid_argument || code == Code::unsupported;
}

}  // namespace

struct Replica::Scan {
  ComparedBy by = ComparedBy::sync;
  const ScanWatch* watch = nullptr;
  ReconcileOptions stance = {};
  Comparison found = {};
  /// Keys that were deleted externally. The deletes are propagated at the end of the scan, all or
  /// none, so that emptying the store by mistake loses no data.
  std::vector<std::string> removed = {};
};

/// The comparison that the Verifier runs.
Task<Comparison> Replica::compare_all(const Context& context) {
  Scan scan;
  GODWIT_CO_CHECK(co_await compare_all(context, scan));
  co_return std::move(scan.found);
}

Task<ScanReport> Replica::scan(const Context& context, ComparedBy by, const ScanWatch* watch) {
  GODWIT_CO_CHECK(co_await verifier_.until_open(context));
  Scan scan{.by = by, .watch = watch, .stance = {.wait_until_stable = by == ComparedBy::scan}};
  GODWIT_CO_CHECK(co_await compare_all(context, scan));
  co_return std::move(scan.found.report);
}

Task<void> Replica::compare_all(const Context& context, Scan& scan) {
  world_.mark("a store is compared with its catalog");
  const MonoTime begun = world_.mono_now();
  const std::uint64_t restored = restored_;
  const std::uint64_t unmanaged_objects = unmanaged_count_;
  const bool was_target = is_target();
  const std::uint64_t unmanaged_imported = unmanaged_imported_;
  const bool may_remove = options_.detection.propagate_removals && !was_target && !verifier_.copy();
  if (may_remove) scan.stance.absence = ReconcileOptions::Absence::is_left;
  const std::string of_users;
  GODWIT_CO_CHECK(co_await compare_below(context, of_users, scan));
  ScanReport& report = scan.found.report;
  const std::uint64_t total = report.total;
  if (scan.stance.absence == ReconcileOptions::Absence::is_left) scan.stance.absence = {};
  co_await compare(context, scan.removed, scan);
  const std::string of_versions(kVersionKeys);
  if (keeps_versions_of("")) GODWIT_CO_CHECK(co_await compare_below(context, of_versions, scan));
  if (report.error) co_return std::unexpected(*std::move(report.error));
  if (options_.joiner) GODWIT_CO_CHECK(co_await merging_.drop_replaced(context));
  report.total = total;
  scan.found.restored = restored_ - restored;
  has_unmanaged_ = unmanaged_count_ > unmanaged_objects;
  unmanaged_count_is_stale_ = has_unmanaged_ && unmanaged_imported_ > unmanaged_imported;
  if (was_target && report.failed == 0) is_former_primary_ = false;
  external_.forget_before(begun);
  const LastComparison left{
      .by = scan.by, .compared = total, .extra = unmanaged_count_ - unmanaged_objects};
  const ComparisonCoverage reach{.is_whole = scan.found.lacks.empty()};
  co_return co_await verifier_.note_comparison(left, reach);
}

Task<void> Replica::compare_below(const Context& context, const std::string& prefix, Scan& scan) {
  ScanReport& report = scan.found.report;
  const bool wants_removed = is_target() || verifier_.copy().has_value();
  Differences differences(*store_, *catalog_, {.prefix = prefix, .wants_removed = wants_removed});
  while (!differences.has_ended()) {
    GODWIT_CO_CHECK(co_await compare_some(context, differences, scan));
    if (prefix.empty()) report.total = differences.total();
    if (scan.watch != nullptr) GODWIT_CO_CHECK((*scan.watch)(report.total));
  }
  co_return Result<void>();
}

Task<std::string> Replica::reconcile_some(const Context& context, const std::string& prefix,
                                          const std::string& after) {
  Differences differences(*store_, *catalog_, {.prefix = prefix, .start_after = after});
  Scan scan;
  GODWIT_CO_CHECK(co_await compare_some(context, differences, scan));
  co_return differences.has_ended() ? "" : differences.last_key();
}

Task<void> Replica::compare_some(const Context& context, Differences& differences, Scan& scan) {
  GODWIT_CO_CHECK(context.check());
  GODWIT_CO_TRY(std::vector<std::string> keys, co_await differences.next(context));
  TaskGroup workers(world_.executor());
  for (std::size_t i = 0; i < kComparers; ++i) workers.spawn(compare(context, keys, scan));
  co_await workers.join();
  if (scan.found.report.error) co_return std::unexpected(*scan.found.report.error);
  co_return Result<void>();
}

/// One of several concurrent workers. Pops keys from `keys` and compares them.
asio::awaitable<void> Replica::compare(const Context& context, std::vector<std::string>& keys,
                                       Scan& scan) {
  ScanReport& report = scan.found.report;
  while (!report.error && !keys.empty()) {
    const std::string key = std::move(keys.back());
    keys.pop_back();
    const auto change = co_await compare_key(context, key, scan);
    if (change) {
      report.written += *change == ExternalChange::written ? 1 : 0;
      report.removed += *change == ExternalChange::removed ? 1 : 0;
      report.kept += *change == ExternalChange::kept ? 1 : 0;
      report.held += *change == ExternalChange::held ? 1 : 0;
      continue;
    }
    // One unreadable file does not abort the scan. Only reads of that key fail.
    ++report.failed;
    if (is_of_one_key(change.error().code())) continue;
    // Neither does an object that only an unreachable peer holds. An unreachable local store does.
    const auto own = co_await look(context, *store_, key);
    if (own) scan.found.lacks = change.error().to_string();
    if (!own) report.error = change.error();
  }
}

Task<ExternalChange> Replica::compare_key(const Context& context, const std::string& key,
                                          Scan& scan) {
  // The object that blocked this key may be gone.
  if (self().refused > 0) (void)co_await fill_gap(context, key, catalog::Gap::refused);
  if (catalog_->pending().contains(key)) {
    // A write may hold the key's lock for a long time. Avoid the lock if the store matches the
    // catalog, as it usually does.
    const auto there = co_await head_now(context, key);
    if (there || there.error().code() == Code::not_found) co_return ExternalChange::none;
    co_return std::unexpected(there.error());
  }
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
  const ReconcileOptions stance = scan.stance;
  GODWIT_CO_TRY(const ExternalChange change, co_await reconcile_locked(context, key, stance));
  if (change != ExternalChange::kept || stance.absence != ReconcileOptions::Absence::is_left)
    co_return change;
  scan.removed.push_back(key);
  const bool are_too_many = scan.removed.size() > external_.removals_left(world_.mono_now());
  if (are_too_many) scan.stance.absence = ReconcileOptions::Absence::is_held;
  co_return ExternalChange::none;
}

}  // namespace godwit::replica
