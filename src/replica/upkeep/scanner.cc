#include "replica/upkeep/scanner.h"

#include <utility>

#include "base/described.h"
#include "world/signal.h"

namespace godwit {
BOOST_DESCRIBE_STRUCT(Omissions::Names, (), (count, reasons))
}

namespace godwit::replica {
namespace {

using Absence = ReconcileOptions::Absence;

}  // namespace

/// The state of one running scan.
struct Scanner::Scan {
  ComparedBy by = ComparedBy::sync;
  const ScanWatch* watch = nullptr;
  ReconcileOptions options = {};
  Comparison result = {};
  /// Keys that were deleted externally. The deletes are propagated at the end of the scan, all or
  /// none, so that emptying the store by mistake loses no data.
  std::vector<std::string> removed = {};
  Omissions omissions = {};
};

Task<void> Scanner::load() {
  const Context context(core_.world);
  GODWIT_CO_TRY(const auto row, co_await core_.catalog.raw_row(context, catalog::kOmissionsKey));
  if (!row || unpack(*row, omissions_.left_out, omissions_.unreadable)) co_return Result<void>();
  co_return fail(Code::corrupted, "the catalog contains a corrupt row");
}

Task<void> Scanner::save(Omissions found) {
  if (found == omissions_) co_return Result<void>();
  auto step = [row = pack(found.left_out, found.unreadable)](catalog::CatalogTables& /*tables*/,
                                                             catalog::RowBatch& changes) {
    changes.put(catalog::kOmissionsKey, row);
    return Result<void>();
  };
  GODWIT_CO_CHECK(co_await core_.catalog.write(step, kv::Durability::later));
  omissions_ = std::move(found);
  co_return Result<void>();
}

Task<ScanReport> Scanner::scan(const Context& context, ComparedBy by, const ScanWatch* watch) {
  GODWIT_CO_CHECK(co_await trust_.until_open(context));
  GODWIT_CO_CHECK(co_await trust_.until_surveyed(context));
  Scan scan{.by = by, .watch = watch, .options = {.wait_until_stable = by == ComparedBy::scan}};
  GODWIT_CO_CHECK(co_await scan_store(context, scan));
  co_return std::move(scan.result.report);
}

Task<Comparison> Scanner::compare(const Context& context, Remedy remedy) {
  Scan scan;
  scan.options.wait_until_stable = remedy != Remedy::refill;
  if (remedy == Remedy::hold_removals) scan.options.absence = Absence::review;
  GODWIT_CO_CHECK(co_await scan_store(context, scan));
  co_return std::move(scan.result);
}

Task<std::string> Scanner::reconcile_some(const Context& context, const std::string& prefix,
                                          const std::string& after) {
  Differences differences(core_.store, core_.catalog, {.prefix = prefix, .start_after = after});
  Scan scan;
  GODWIT_CO_TRY(const std::vector<Mismatch> batch, co_await differences.next(context));
  GODWIT_CO_CHECK(co_await scan_batch(context, batch, scan));
  co_return differences.has_ended() ? "" : differences.last_key();
}

Task<void> Scanner::scan_store(const Context& context, Scan& scan) {
  core_.world.mark("a store is compared with its catalog");
  const Importer::ScanStart start = importer_.begin_scan();
  const std::uint32_t epoch = core_.roles.epoch;
  const std::uint64_t restored = installer_.restored();
  const bool imports_removals = core_.options.detection.propagate_deletes && core_.is_source() &&
                                !trust_.copy() && scan.options.absence == Absence::import;
  if (imports_removals) scan.options.absence = Absence::ignore;
  // A new primary imports its unmanaged objects in this one scan, so it must skip no recent file.
  if (importer_.awaits_import()) scan.options.wait_until_stable = false;
  GODWIT_CO_CHECK(co_await scan_system_records(context, scan));
  const std::string user_keys;
  GODWIT_CO_CHECK(co_await scan_prefix(context, user_keys, scan));
  GODWIT_CO_CHECK(co_await save(scan.omissions));
  if (scan.options.absence == Absence::ignore) scan.options.absence = Absence::import;
  for (const std::string& key : scan.removed)
    GODWIT_CO_CHECK(co_await scan_and_count(context, key, scan));
  const std::string part_keys(kPartKeys);
  GODWIT_CO_CHECK(co_await scan_prefix(context, part_keys, scan));
  if (core_.keeps_versions_of(user_keys) || !core_.policies.is_empty()) {
    const std::string version_keys(kVersionKeys);
    GODWIT_CO_CHECK(co_await scan_prefix(context, version_keys, scan));
  }
  const ScanReport& report = scan.result.report;
  GODWIT_CO_CHECK(co_await merge_inputs_.scan(context));
  if (const Result<void> refilled = co_await merge_inputs_.refill(context); !refilled)
    scan.result.missing_reason = refilled.error().to_string();
  scan.result.restored = installer_.restored() - restored;
  const LastComparison comparison{
      .by = scan.by, .compared = report.total, .extra = importer_.end_scan(start, report)};
  const ComparisonCoverage coverage{.covers_all_keys = scan.result.missing_reason.empty()};
  if (coverage.covers_all_keys && !start.was_target && core_.is_unscanned_source()) {
    auto step = [epoch](catalog::CatalogTables& tables, catalog::RowBatch& /*changes*/) {
      tables.set_scanned_epoch(epoch);
      return Result<void>();
    };
    GODWIT_CO_CHECK(co_await core_.catalog.write(step, kv::Durability::later));
  }
  co_return co_await trust_.record_comparison(comparison, coverage);
}

class Scanner::ClientListing final : public Listing {
 public:
  ClientListing(Scanner& scanner, ListOptions range)
      : scanner_(scanner), range_(std::move(range)) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    if (range_.depth == Depth::directories) {
      if (core_.is_target() || !core_.store.capabilities().has_directories)
        co_return std::vector<ListEntry>();
      if (!pages_) pages_ = core_.store.list(range_);
      co_return co_await pages_->next(context);
    }
    const bool has_all_rows = has_complete_catalog();
    const bool lists_records = kind_of(range_.prefix).has_value_in_catalog;
    if (!has_all_rows && lists_records && !scanner_.has_scanned_system_records()) {
      Scan scan;
      GODWIT_CO_CHECK(co_await scanner_.scan_system_records(context, scan));
      const std::string& missing = scan.result.missing_reason;
      if (!missing.empty()) co_return fail(Code::unavailable, missing);
    }
    const ListFrom from = has_all_rows || lists_records ? ListFrom::catalog : ListFrom::store;
    if (!pages_ || from != from_)
      pages_ = make_checked_listing(core_, scanner_.reader_, range_, from);
    from_ = from;
    auto page = co_await pages_->next(context);
    if (from == ListFrom::store && trust_.lacks_objects()) {
      co_return fail(Code::unavailable,
                     core_.options.name + " is in initial sync and cannot be listed yet");
    }
    if (page && !page->empty()) range_.start_after = page->back().key;
    co_return page;
  }

 private:
  /// Returns true if the catalog lists every object, even if the store was emptied.
  [[nodiscard]] bool has_complete_catalog() const {
    const bool is_outdated = trust_.is_renewed() && trust_.lacks_objects();
    return core_.catalog.self().stage == SyncStage::synced && trust_.is_known() && !is_outdated &&
           !scanner_.importer_.awaits_import();
  }

  Scanner& scanner_;
  ReplicaCore& core_ = scanner_.core_;
  const StoreTrust& trust_ = scanner_.trust_;
  ListOptions range_;  ///< the part that remains to be listed
  ListFrom from_ = ListFrom::catalog;
  std::unique_ptr<Listing> pages_;
};

std::unique_ptr<Listing> Scanner::list(const ListOptions& range) {
  return std::make_unique<ClientListing>(*this, range);
}

Task<void> Scanner::scan_system_records(const Context& context, Scan& scan) {
  const catalog::ReplicaId id = core_.catalog.self().id;
  const std::string prefix(kSystemKeys);
  GODWIT_CO_CHECK(co_await scan_prefix(context, prefix, scan));
  if (scan.result.missing_reason.empty()) records_scanned_by_ = id;
  co_return Result<void>();
}

Task<void> Scanner::scan_prefix(const Context& context, const std::string& prefix, Scan& scan) {
  ScanReport& report = scan.result.report;
  const bool wants_removed = !core_.is_source() || trust_.copy().has_value();
  Differences differences(
      core_.store, core_.catalog,
      {.prefix = prefix, .wants_removed = wants_removed, .omissions = &scan.omissions});
  Result<std::vector<Mismatch>> next = co_await differences.next(context);
  for (bool is_last = false; !is_last;) {
    GODWIT_CO_TRY(const std::vector<Mismatch> batch, std::exchange(next, {}));
    is_last = differences.has_ended();
    const std::uint64_t total = differences.total();
    // A page of the listing takes a round trip, during which the window would be empty.
    TaskGroup listing(core_.world.executor());
    if (!is_last) listing.spawn(store_result(differences.next(context), next));
    const Result<void> scanned = co_await scan_batch(context, batch, scan);
    co_await listing.join();
    GODWIT_CO_CHECK(scanned);
    if (prefix.empty()) report.total = total;
    if (scan.watch != nullptr) GODWIT_CO_CHECK((*scan.watch)(report.total));
  }
  co_return Result<void>();
}

Task<void> Scanner::scan_batch(const Context& context, const std::vector<Mismatch>& batch,
                               Scan& scan) {
  GODWIT_CO_CHECK(context.check());
  const auto scan_one = [&](std::size_t i) { return scan_and_count(context, batch[i].key, scan); };
  const auto size_of = [&](std::size_t i) { return batch[i].size; };  // a repair copies the object
  co_return co_await window_.for_each(batch.size(), scan_one, size_of);
}

/// Reconciles `key`, and adds the result to the report. Fails only if the scan must end, or repeat
/// the call.
Task<void> Scanner::scan_and_count(const Context& context, const std::string& key, Scan& scan) {
  ScanReport& report = scan.result.report;
  const auto change = co_await scan_key(context, key, scan);
  if (change) {
    report.written += *change == ExternalChange::written ? 1 : 0;
    report.removed += *change == ExternalChange::removed ? 1 : 0;
    report.kept += *change == ExternalChange::kept ? 1 : 0;
    report.held += *change == ExternalChange::held ? 1 : 0;
    co_return Result<void>();
  }
  if (window_.is_overload(change.error())) co_return std::unexpected(change.error());
  // The catalog must never count as complete without one of the store's protections.
  if (change.error().reason() == Reason::metadata_lost) co_return std::unexpected(change.error());
  // One unreadable file does not abort the scan. Only reads of that key fail.
  ++report.failed;
  core_.report("scan an object", change);
  if (affects_only_one_key(change.error().code())) {
    // With a primary, an object that the store refuses to describe is counted as a hole.
    if (core_.roles.has_primary) co_return Result<void>();
    const auto head = co_await head_if_exists(context, core_.store, key);
    if (!head) scan.omissions.unreadable.add(key, head.error().message());
    co_return Result<void>();
  }
  // The key may still hold an unmanaged object, so the new primary must scan again.
  if (importer_.awaits_import()) importer_.skip_unmanaged();
  // Find out whether the local store or a peer failed. Only a local failure aborts the scan.
  const auto probe = co_await head_if_exists(context, core_.store, key);
  if (!probe) co_return std::unexpected(change.error());
  scan.result.missing_reason = change.error().to_string();
  co_return Result<void>();
}

Task<ExternalChange> Scanner::scan_key(const Context& context, const std::string& key, Scan& scan) {
  if (core_.catalog.pending().contains(key)) {
    // A write may hold the key's lock for a long time. Avoid the lock if the store matches the
    // catalog, as it usually does.
    const auto head = co_await reader_.head_stored(context, key);
    if (head || is_not_found(head) || calls_for_hole(head)) co_return ExternalChange::none;
    co_return std::unexpected(head.error());
  }
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  const ReconcileOptions options = scan.options;
  GODWIT_CO_TRY(const auto change, co_await reconciler_.reconcile(context, held, options));
  if (change != ExternalChange::kept || options.absence != Absence::ignore) co_return change;
  scan.removed.push_back(key);
  const std::uint64_t allowed = importer_.throttle().removals_left(core_.world.mono_now());
  if (scan.removed.size() > allowed) scan.options.absence = Absence::hold;
  co_return ExternalChange::none;
}

}  // namespace godwit::replica
