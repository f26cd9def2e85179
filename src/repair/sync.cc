// A sync scans each store and waits for the targets to apply the feed.
#include <algorithm>
#include <utility>

#include "repair/comparison.h"

namespace godwit::repair {
namespace {

constexpr Duration kFeedPollInterval = std::chrono::milliseconds(10);

/// The state of one target's sync.
struct SyncPart {
  TargetSync report;
  Member* target = nullptr;  ///< null if the target cannot be synced
  replica::Peer* source = nullptr;
  std::uint64_t copied_before = 0;
  Bytes bytes_before = 0;
  std::uint64_t scanned = 0;
};

std::uint64_t copied_to(const Member& target) {
  return target.counts.replicated + target.replica->status().restored;
}

class Sync {
 public:
  /// All arguments must outlive this object.
  Sync(const Context& context, Group& stores, const ProgressSink& progress)
      : context_(context), stores_(stores), progress_(progress) {}

  void add(const std::string& target) {
    SyncPart part{.report = {.target = target}};
    const auto pair = stores_.pair_of(target);
    const auto may = pair ? check_takes_copies(pair->target) : fail(Error(pair.error()));
    if (may) {
      part = {part.report, &pair->target, &pair->source, copied_to(pair->target),
              pair->target.counts.bytes};
      stores_.events().emit({.type = EventType::sync_started, .target = target});
    } else {
      part.report.error = may.error();
    }
    parts_.push_back(std::move(part));
  }

  Task<SyncAllReport> run() {
    // Import the primary's external writes once, for all targets.
    replica::Replica& home = *stores_.home().replica;
    Result<ScanReport> imported;
    if (!home.is_target()) imported = co_await home.scanner().scan(context_, ComparedBy::sync);
    if (imported) total_ = imported->total;
    TaskGroup targets(context_.world().executor());
    for (SyncPart& part : parts_) {
      if (part.target != nullptr) targets.spawn(sync_into(part, imported));
    }
    co_await targets.join();
    SyncAllReport all;
    for (SyncPart& part : parts_) {
      all.total += part.report.total;
      all.replicated += part.report.replicated;
      all.skipped += part.report.skipped;
      all.failed += part.report.failed;
      all.pending += part.report.pending;
      all.targets.push_back(std::move(part.report));
    }
    if (progress_) progress_({.done = all.total - all.pending, .total = all.total});
    co_return all;
  }

 private:
  asio::awaitable<void> sync_into(SyncPart& part, const Result<ScanReport>& imported) {
    Result<void> done;
    if (!imported) done = std::unexpected(imported.error());
    if (done) done = co_await bring_all(part);
    TargetSync& report = part.report;
    const Member& target = *part.target;
    const Follower& follower = stores_.follower(target, *part.source);
    report.replicated = copied_to(target) - part.copied_before;
    report.failed = target.replica->self().refused + follower.window().dead();
    if (!done) report.pending = follower.waiting() - follower.window().dead();
    const std::uint64_t differed = report.replicated + report.failed + report.pending;
    report.total = std::max({total_, part.scanned, differed});
    report.skipped = report.total - differed;
    report.bytes = target.counts.bytes - part.bytes_before;
    report.duration = context_.world().mono_now() - begun_;
    if (!done) report.error = done.error();
    stores_.events().emit({.type = EventType::sync_completed,
                           .target = report.target,
                           .message = done ? "" : done.error().to_string(),
                           .failed = !done});
  }

  Task<void> bring_all(SyncPart& part) {
    const Member& target = *part.target;
    const replica::ScanWatch watch = [&](std::uint64_t keys) {
      part.scanned = keys;
      report_progress();
      return check_takes_copies(target);
    };
    GODWIT_CO_TRY(const catalog::Page feed,
                  co_await part.source->read_feed(context_, catalog::kEndOfFeed, 1));
    const Follower& follower = stores_.follower(target, *part.source);
    while (!follower.has_tried_up_to(feed.end)) {
      GODWIT_CO_CHECK(watch(0));
      GODWIT_CO_CHECK(co_await context_.sleep(kFeedPollInterval));
    }
    GODWIT_CO_TRY(const ScanReport scanned,
                  co_await target.replica->scanner().scan(context_, ComparedBy::sync, &watch));
    if (scanned.failed == 0) co_return Result<void>();
    co_return fail(Code::unavailable,
                   std::to_string(scanned.failed) + " objects could not be compared or copied");
  }

  void report_progress() const {
    WorkProgress all{.total = 0, .total_is_estimate = true};
    for (const SyncPart& part : parts_) {
      if (part.target == nullptr) continue;
      all.done += std::max(part.scanned, copied_to(*part.target) - part.copied_before);
      *all.total += total_;
    }
    if (total_ == 0) all.total.reset();
    if (progress_) progress_(all);
  }

  const Context& context_;
  Group& stores_;
  const ProgressSink& progress_;
  const MonoTime begun_ = context_.world().mono_now();
  std::vector<SyncPart> parts_;
  std::uint64_t total_ = 0;  ///< number of objects at the primary
};

}  // namespace

Task<SyncAllReport> sync(const Context& context, Group& stores, std::string only,
                         const ProgressSink& progress) {
  Sync sync(context, stores, progress);
  if (!only.empty()) {
    GODWIT_CO_CHECK(stores.pair_of(only));
    sync.add(only);
  }
  for (const replica::Peer* const each : stores.peers()) {
    const auto pair = stores.pair_of(each->name());
    const bool is_primary = !pair && pair.error().code() == Code::not_found;
    if (only.empty() && !is_primary) sync.add(each->name());
  }
  co_return co_await sync.run();
}

}  // namespace godwit::repair
