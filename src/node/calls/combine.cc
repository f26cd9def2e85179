#include "node/calls/combine.h"

#include <fmt/format.h>

#include "base/integer.h"
#include "base/text.h"
#include "node/calls/combine_rules.h"

namespace godwit {

// NOLINTBEGIN(misc-use-anonymous-namespace): `kNested` finds these by argument-dependent lookup
static auto worst_health() {
  return combining::worst_of(Health::unhealthy, Health::degraded, Health::unknown);
}

static void combine(SyncProgress& all, const SyncProgress& part) {
  using namespace combining;
  using T = SyncProgress;
  by_rules(all, part, kSum(&T::objects, &T::total_objects, &T::bytes, &T::total_bytes),
           kEvery(&T::is_total_known), if_all_have(kMax)(&T::time_left));
}

static void combine(LastComparison& all, const LastComparison& part) {
  using namespace combining;
  using T = LastComparison;
  by_rules(all, part, kMin(&T::when), kFirst(&T::by), kSum(&T::compared, &T::differ, &T::extra),
           kFirstText(&T::prefix), kMax(&T::level));
}

static void combine(ScrubStatus& all, const ScrubStatus& part) {
  using namespace combining;
  using T = ScrubStatus;
  by_rules(all, part, kFirst(&T::store), if_all_have(kMin)(&T::finished),
           kSum(&T::objects, &T::bytes, &T::repaired, &T::damaged));
}

static void combine(Incident& all, const Incident& part) {
  using namespace combining;
  using T = Incident;
  by_rules(all, part, kFirst(&T::kind, &T::store, &T::cause, &T::successor), kMin(&T::began),
           if_all_have(kMax)(&T::ended), kMax(&T::moved, &T::epoch), kEvery(&T::is_lossless),
           kSum(&T::lost_writes), if_all_have(kMin)(&T::recovery_point));
}

/// Each shard records an incident on its own, at about the same time.
static void combine_incidents(std::vector<Incident>& all, std::vector<Incident> part) {
  for (Incident& known : all) {
    const auto distance = [&known](const Incident& other) {
      if (std::tie(known.kind, known.store, known.successor) !=
          std::tie(other.kind, other.store, other.successor))
        return Duration::max();
      return known.ended || other.ended ? std::chrono::abs(known.began - other.began) : Duration();
    };
    const auto same = std::ranges::min_element(part, {}, distance);
    if (same == part.end() || distance(*same) > node::EventMerger::kWindow) continue;
    combine(known, *same);
    part.erase(same);
  }
  std::ranges::move(part, std::back_inserter(all));
  std::ranges::stable_sort(all, {}, &Incident::began);
}

static void combine(PendingFailback& all, const PendingFailback& part) {
  using namespace combining;
  using T = PendingFailback;
  by_rules(all, part, kMax(&T::wait), kFirstText(&T::obstacle));
}

static void combine(EtcdMember& all, const EtcdMember& part) {
  using namespace combining;
  using T = EtcdMember;
  by_rules(all, part, kFirst(&T::endpoint), kFirstText(&T::error));
}

static void combine(StoreProbe& all, const StoreProbe& part) {
  using namespace combining;
  using T = StoreProbe;
  by_rules(all, part, kFirst(&T::store), kAny(&T::asked),
           if_any_has(kFirst)(&T::error, &T::clock_offset));
}

/// The differences of one shard count although another shard was never compared, but the result
/// then claims no complete comparison.
static void combine_comparisons(std::optional<LastComparison>& all,
                                const std::optional<LastComparison>& part) {
  if (all && part) return combine(*all, *part);
  if (!all) all = part;
  if (all && all->differ == 0) all.reset();
}

static void combine(TargetStatus& all, const TargetStatus& part) {
  using namespace combining;
  using T = TargetStatus;
  by_rules(all, part, kFirst(&T::name, &T::region, &T::is_remote),
           kEvery(&T::is_known, &T::caught_up, &T::reads_locally),
           kAny(&T::is_leaving, &T::is_full, &T::reads_suspended), worst_health()(&T::health),
           worst_of(State::failed, State::removed, State::paused, State::syncing)(&T::state),
           worst_of(Standing::behind, Standing::joining)(&T::standing),
           kFirstText(&T::why_failed, &T::last_error),
           kSum(&T::counts, &T::tasks, &T::dead_letters, &T::holes, &T::in_doubt, &T::active),
           kMax(&T::counted_since, &T::lag, &T::round_trip, &T::workers),
           if_any_has(kNested)(&T::sync), Rule{combine_comparisons}(&T::last_comparison),
           if_all_have(kSum)(&T::writes_at_risk), if_any_has(kMin)(&T::recovery_point));
}

static void combine(TargetMetrics& all, const TargetMetrics& part) {
  using namespace combining;
  using T = TargetMetrics;
  by_rules(all, part, kFirst(&T::name), kMax(&T::lag),
           kSum(&T::replicated, &T::failed, &T::attempts, &T::replication_time), kAny(&T::has_data),
           kDerived(&T::success_rate_percent));
  if (all.has_data)
    all.success_rate_percent = 100.0 * double(all.replicated) / double(all.replicated + all.failed);
}

static void combine(TargetSync& all, const TargetSync& part) {
  using namespace combining;
  using T = TargetSync;
  by_rules(all, part, kFirst(&T::target),
           kSum(&T::total, &T::replicated, &T::skipped, &T::failed, &T::pending, &T::bytes),
           kMax(&T::duration), if_any_has(kFirst)(&T::error));
}

// NOLINTEND(misc-use-anonymous-namespace)

void combine(GroupStatus& all, const GroupStatus& part) {
  using namespace combining;
  using T = GroupStatus;
  by_rules(all, part,
           kFirst(&T::name, &T::topology, &T::primary, &T::primary_region, &T::write_quorum,
                  &T::read_quorum),
           kMax(&T::at, &T::epoch), worst_health()(&T::primary_health),
           kFirstText(&T::primary_error, &T::coordinator_error),
           kSum(&T::in_doubt, &T::conflicts, &T::set_aside, &T::removals_held, &T::primary_holes,
                &T::being_written, &T::writes_degraded, &T::background_errors, &T::handler_errors,
                &T::events_dropped, &T::left_out, &T::unreadable),
           if_any_has(kFirst)(&T::refusal, &T::failover_hold),
           if_any_has(kMax)(&T::last_failover, &T::writes_paused_until),
           kAny(&T::failover_is_paused), if_all_have(kMin)(&T::copies_written),
           if_any_has(kNested)(&T::failback, &T::primary_sync),
           Rule{combine_incidents}(&T::incidents),
           matched(kNested, &EtcdMember::endpoint)(&T::etcd_members),
           matched(kFirst, &NodeVersion::store, &NodeVersion::release)(&T::nodes),
           matched(kNested, &TargetStatus::name)(&T::targets),
           matched(kNested, &ScrubStatus::store)(&T::scrubs),
           matched(kFirst, &BackgroundFailure::store,
                   &BackgroundFailure::work)(&T::background_failures));
  // Shards can have different primaries.
  std::erase_if(all.targets,
                [&all](const TargetStatus& target) { return target.name == all.primary; });
}

static void combine(StoreCallMetrics& all, const StoreCallMetrics& part) {
  using namespace combining;
  using T = StoreCallMetrics;
  by_rules(all, part, kFirst(&T::store, &T::operation), kSum(&T::time, &T::errors));
}

void combine(ReplicationMetrics& all, const ReplicationMetrics& part) {
  using namespace combining;
  using T = ReplicationMetrics;
  by_rules(
      all, part,
      kSum(&T::writes_to_primary, &T::writes_replicated, &T::writes_failed, &T::writes_degraded,
           &T::conflicts_detected, &T::conflicts_resolved, &T::hedged_reads, &T::hedges_won,
           &T::cache_hits, &T::cache_misses, &T::write_time, &T::read_time, &T::bytes_replicated),
      kMax(&T::failovers, &T::moving_time), matched(kNested, &TargetMetrics::name)(&T::targets),
      matched(kNested, &StoreCallMetrics::store, &StoreCallMetrics::operation)(&T::store_calls),
      kDerived(&T::average_replication_time));
  DurationHistogram times;
  for (const TargetMetrics& target : all.targets) times += target.replication_time;
  all.average_replication_time = times.mean();
}

void combine(MoveReport& all, const MoveReport& part) {
  using namespace combining;
  using T = MoveReport;
  by_rules(all, part, kFirst(&T::to, &T::kind, &T::automatic), kDerived(&T::from),
           kMax(&T::epoch, &T::write_pause), kSum(&T::lacking), kAppend(&T::at_risk),
           kEvery(&T::exact), if_any_has(kNested)(&T::sync), if_any_has(kMin)(&T::recovery_point));
  if (all.from == all.to) all.from = part.from;
}

void combine(WorkProgress& all, const WorkProgress& part) {
  using namespace combining;
  using T = WorkProgress;
  by_rules(all, part, kSum(&T::done), if_all_have(kSum)(&T::total), kAny(&T::total_is_estimate));
}

void combine(VerifyReport& all, const VerifyReport& part) {
  using namespace combining;
  using T = VerifyReport;
  by_rules(all, part, kFirst(&T::target),
           kSum(&T::primary_count, &T::target_count, &T::total, &T::same, &T::unproven,
                &T::in_flight, &T::missing, &T::extra, &T::different, &T::metadata_only,
                &T::unreadable, &T::bytes_read),
           kMax(&T::lag, &T::duration), if_any_has(kFirst)(&T::error));
}

void combine(RepairReport& all, const RepairReport& part) {
  using namespace combining;
  using T = RepairReport;
  by_rules(all, part, kNested(&T::found),
           kSum(&T::repaired, &T::unchanged, &T::failed, &T::pending),
           if_any_has(kFirst)(&T::error));
}

void combine(SyncAllReport& all, const SyncAllReport& part) {
  using namespace combining;
  using T = SyncAllReport;
  by_rules(all, part, kSum(&T::total, &T::replicated, &T::skipped, &T::failed, &T::pending),
           matched(kNested, &TargetSync::target)(&T::targets));
}

void combine(ScanReport& all, const ScanReport& part) {
  using namespace combining;
  using T = ScanReport;
  by_rules(all, part, kSum(&T::total, &T::written, &T::removed, &T::kept, &T::held, &T::failed),
           matched(kFirst, std::identity())(&T::skipped), kMax(&T::duration),
           if_any_has(kFirst)(&T::error));
}

void combine(ReviewPage& all, const ReviewPage& part) {
  using namespace combining;
  using T = ReviewPage;
  by_rules(all, part, kAppend(&T::items), matched(kFirst, std::identity())(&T::skipped));
  // Several nodes can have archived the same write.
  std::ranges::stable_sort(all.items, {}, &ReviewItem::id);
  all.items.erase(std::ranges::unique(all.items, {}, &ReviewItem::id).begin(), all.items.end());
}

void combine(std::vector<StoreProbe>& all, const std::vector<StoreProbe>& part) {
  combining::matched(combining::kNested, &StoreProbe::store).merge(all, part);
}

void combine(std::vector<ListEntry>& all, const std::vector<ListEntry>& part) {
  std::vector<ListEntry> both;  // two shards can list the same common prefix
  std::ranges::set_union(all, part, std::back_inserter(both), {}, &ListEntry::key, &ListEntry::key);
  all = std::move(both);
}

void add_node(GroupStatus& all, const std::string& /*store*/, const Result<GroupStatus>& reply) {
  using namespace combining;
  using T = GroupStatus;
  if (!reply) return;
  kMax(&T::conflicts, &T::set_aside, &T::primary_holes).apply(all, *reply);
  kSum(&T::removals_held).apply(all, *reply);
  matched(kFirst, &ScrubStatus::store)(&T::scrubs).apply(all, *reply);
  matched(kFirst, &BackgroundFailure::store, &BackgroundFailure::work)(&T::background_failures)
      .apply(all, *reply);
}

void add_node(ReviewPage& all, const std::string& store, const Result<ReviewPage>& reply) {
  combine(all, reply.value_or(ReviewPage{.skipped = {store}}));
}

}  // namespace godwit

namespace godwit::node {

void cut_to_page(ReviewPage& page, const ReviewQuery& query) {
  page.items.resize(std::min(page.items.size(), query.most));
}

void cut_to_page(std::vector<ListEntry>& page, const ListRange& /*range*/,
                 const ReadOptions& /*options*/) {
  page.resize(std::min(page.size(), kListPageSize));
}

std::vector<std::pair<std::string, Event>> EventLogs::timeline() const {
  std::map<std::string, std::vector<std::vector<Event>>> by_node;
  for (const ShardLog& log : logs) by_node[log.node].push_back(log.events);
  std::vector<std::pair<std::string, Event>> all;
  for (const auto& [node, by_shard] : by_node) {
    for (Event& event : EventMerger().merge(by_shard)) all.emplace_back(node, std::move(event));
  }
  // The numbers follow the time, and never go back with a node's clock.
  std::ranges::stable_sort(all, {}, [](const auto& entry) { return entry.second.number; });
  return all;
}

void combine(EventLogs& all, const EventLogs& part) {
  using namespace combining;
  using T = EventLogs;
  by_rules(all, part, kAppend(&T::logs), matched(kFirst, std::identity())(&T::unreachable));
}

void add_node(EventLogs& all, const std::string& store, const Result<EventLogs>& reply) {
  if (reply && reply->logs.size() == 1) {
    all.logs.push_back({store, reply->logs.front().events});
  } else {
    all.unreachable.push_back(store);
  }
}

Task<MoveReport> move_primaries(World& world, MovableShards shards, MoveOptions options) {
  if (shards.count == 1) co_return co_await shards.move(0, options);
  if (options.to.empty()) {
    MoveOptions planning = options;
    planning.dry_run = true;
    GODWIT_CO_TRY(const MoveReport plan, co_await shards.move(0, planning));
    options.to = plan.to;
  }
  const auto statuses = co_await ask_each(world, shards.count, shards.status);
  std::vector<std::uint32_t> moving;
  for (std::uint32_t shard = 0; shard < shards.count; ++shard) {
    const Result<GroupStatus>& status = statuses[shard];
    // A switchover to a shard's own primary cancels the shard's automatic failback.
    // A shard without a primary shows the store that would take over.
    const bool is_vacant = status && status->refusal && status->refusal->awaits_failover;
    if (!status || is_vacant || status->primary != options.to ||
        (status->failback && options.kind == MoveKind::switchover))
      moving.push_back(shard);
  }
  if (moving.empty()) moving.push_back(0);  // which explains that nothing is left to do
  const auto move = [&](std::uint32_t i) { return shards.move(moving[i], options); };
  co_return combined(
      co_await ask_each<MoveReport>(world, static_cast<std::uint32_t>(moving.size()), move));
}

Result<ShardCursor> ShardCursor::parse(std::string_view text, std::uint32_t count) {
  if (text.empty()) return ShardCursor{{0, count}};
  const auto index = parse_integer<std::uint32_t>(take_until(text, ':'));
  if (index && *index < count) return ShardCursor{{*index, count}, std::string(text)};
  return fail(Code::invalid_argument, "'start_after' must be the 'next' of the previous page");
}

std::string ShardCursor::after(const std::string& next) const {
  const std::uint32_t following = next.empty() ? shard.index + 1 : shard.index;
  return following < shard.count ? fmt::format("{}:{}", following, next) : "";
}

bool EventMerger::is_news(std::uint32_t shard, const Event& event) {
  if (!event.key.empty() || !event.problem.empty()) return true;
  const std::scoped_lock lock(mutex_);
  Occurrence& latest = latest_[{event.type, event.target, event.failed}];
  const bool is_new = latest.reporters.none() || latest.reporters.test(shard) ||
                      std::chrono::abs(event.at - latest.at) > kWindow;
  if (is_new) latest = {.at = event.at};
  latest.reporters.set(shard);
  return is_new;
}

std::vector<Event> EventMerger::merge(const std::vector<std::vector<Event>>& by_shard) {
  std::multimap<std::uint64_t, std::pair<std::uint32_t, const Event*>> by_number;
  for (std::uint32_t shard = 0; shard < by_shard.size(); ++shard) {
    for (const Event& event : by_shard[shard]) by_number.insert({event.number, {shard, &event}});
  }
  std::vector<Event> news;
  for (const auto& [number, report] : by_number) {
    if (is_news(report.first, *report.second)) news.push_back(*report.second);
  }
  return news;
}

}  // namespace godwit::node
