#include "repair/sync.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "group/recovery_probe.h"

namespace godwit::repair {
namespace {

using group::Follower;
using group::Group;
using group::Member;

/// Interval for reporting progress and checking the target's health while the target catches up.
constexpr Duration kProgressInterval = std::chrono::milliseconds(100);

/// The state of a sync run (bringing a store up to date with the primary) for one target.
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

/// The state of one `sync` call.
class Sync {
 public:
  /// All arguments must outlive this object.
  Sync(const Context& context, Group& stores, const ProgressSink& progress)
      : context_(context), stores_(stores), progress_(progress) {}

  asio::awaitable<void> add(std::string target) {
    SyncPart part{.report = {.target = target}};
    const auto pair = stores_.replicas().pair_of(target);
    Result<void> accepted;
    if (pair) {
      // The copies that a recovery starts count too.
      part.copied_before = copied_to(pair->target);
      part.bytes_before = pair->target.counts.bytes;
      accepted = co_await probe_accepts_copies(context_, pair->target,
                                               stores_.options().health_check_timeout);
    } else {
      accepted = std::unexpected(pair.error());
    }
    if (accepted) {
      part.target = &pair->target;
      part.source = &pair->source;
      stores_.events().emit({.type = EventType::sync_started, .target = target});
    } else {
      part.report.error = accepted.error();
    }
    parts_.push_back(std::move(part));
  }

  Task<SyncAllReport> run() {
    // Find the objects that other programs wrote to the primary, once for all targets.
    replica::Replica& home = *stores_.replicas().home().replica;
    Result<ScanReport> imported;
    if (!home.is_target()) imported = co_await home.scan(context_, ComparedBy::sync);
    if (!imported && parts_.empty()) co_return std::unexpected(imported.error());
    if (imported) total_ = imported->total;
    TaskGroup targets(context_.world().executor());
    for (SyncPart& part : parts_) {
      if (part.target != nullptr) targets.spawn(sync_target(part, imported));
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
  asio::awaitable<void> sync_target(SyncPart& part, const Result<ScanReport>& imported) {
    Result<void> done;
    if (!imported) done = std::unexpected(imported.error());
    if (done) done = co_await catch_up_and_scan(part);
    TargetSync& report = part.report;
    const Member& target = *part.target;
    const Follower& follower = stores_.replicas().follower(target, *part.source);
    report.replicated = copied_to(target) - part.copied_before;
    report.failed = follower.queue().dead_letter_count() + target.replica->self().holes;
    if (!done) report.pending = follower.backlog() - follower.queue().dead_letter_count();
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

  Task<void> catch_up_and_scan(SyncPart& part) {
    const Member& target = *part.target;
    const replica::ScanWatch watch = [&](std::uint64_t keys) {
      part.scanned = keys;
      report_progress();
      return check_accepts_copies(target);
    };
    GODWIT_CO_TRY(const catalog::FeedPage feed,
                  co_await part.source->read_feed(context_, catalog::kEndOfFeed, 1));
    Follower& follower = stores_.replicas().follower(target, *part.source);
    const auto has_tried_all = [&] { return follower.has_tried_up_to(feed.end); };
    while (!has_tried_all()) {
      GODWIT_CO_CHECK(watch(0));
      const Context until_report = context_.with_timeout(kProgressInterval);
      const auto waited = co_await follower.progressed().wait_until(until_report, has_tried_all);
      if (!waited) GODWIT_CO_CHECK(context_.check());
    }
    GODWIT_CO_CHECK(co_await target.replica->filler().fill_all(context_, replica::Due::all));
    GODWIT_CO_TRY(const ScanReport scanned,
                  co_await target.replica->scan(context_, ComparedBy::sync, &watch));
    if (scanned.failed == 0) co_return Result<void>();
    co_return fail(Code::unavailable,
                   fmt::format("{} objects could not be compared or copied", scanned.failed));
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
  // With several nodes, the primary's scan is a job of its own, because it may run on another node.
  const bool is_scan = !stores.options().remote.empty() &&
                       only == stores.replicas().roles().primary && stores.replicas().find(only);
  if (!only.empty() && !is_scan) {
    GODWIT_CO_CHECK(stores.replicas().pair_of(only));
    co_await sync.add(only);
  }
  const std::vector<replica::Peer*> peers = stores.replicas().peers();
  for (const replica::Peer* const peer : peers) {
    const auto pair = stores.replicas().pair_of(peer->name());
    const bool is_primary = !pair && pair.error().code() == Code::not_found;
    if (only.empty() && !is_primary) co_await sync.add(peer->name());
  }
  co_return co_await sync.run();
}

}  // namespace godwit::repair
