#include "topology/multi_primary.h"

#include <algorithm>
#include <utility>

#include "replica/archive.h"

namespace godwit::topology {
namespace {

/// How often what was removed, or was not answered, is looked after.
constexpr Duration kTidy = std::chrono::seconds(5);
/// Between probes of a store that is not well.
constexpr Duration kProbeWhenDown = std::chrono::seconds(2);
/// How soon others, and the events, tell of a store that comes or goes.
constexpr Duration kLook = std::chrono::seconds(1);
/// Of conflicts that were kept long enough. The first time comes soon, for a process that is begun
/// anew each day would never get to it.
constexpr Duration kFirstDrop = std::chrono::hours(1);
constexpr Duration kBetweenDrops = std::chrono::days(1);
/// How often a store is compared with its catalog at least: others may have removed much there.
constexpr Duration kScan = std::chrono::hours(24);

}  // namespace

Task<void> MultiPrimary::set_paused(const std::string& store, bool is_paused) {
  GODWIT_CO_TRY(Member* const member, find(store));
  GODWIT_CO_CHECK(co_await member->replica->set_paused(is_paused));
  for (const auto& each : members_) each->replica->wake();
  for (replica::Peer* const peer : options_.remote) peer->wake();
  co_return Result<void>();
}

Task<std::vector<DeadLetter>> MultiPrimary::dead_letters(const std::string& store,
                                                         const std::string& start_after,
                                                         std::size_t most) const {
  const auto is_it = [&](const auto* remote) { return remote->name() == store; };
  if (std::ranges::any_of(options_.remote, is_it)) co_return std::vector<DeadLetter>();
  GODWIT_CO_TRY(const Member* const member, find(store));
  GODWIT_CO_TRY(const auto rows, co_await member->replica->refused(start_after, most));
  std::vector<DeadLetter> letters;
  for (const catalog::Row& row : rows) {
    const catalog::Version* const lacks = chosen(options_.policy, row.entry.record.versions);
    const HybridTime time = lacks == nullptr ? HybridTime() : lacks->time;
    letters.push_back({.key = row.key,
                       .version = {.epoch = 1, .time = time},
                       .code = Code::invalid_argument,
                       .message = row.entry.stored.refusal,
                       .written = time.wall(),
                       .buried = HybridTime{row.entry.position}.wall()});
  }
  co_return letters;
}

Result<void> MultiPrimary::redrive(const std::string& store, const std::string& key) {
  GODWIT_TRY(Member* const member, find(store));
  tasks_.spawn(retry_refused(*member->replica, key));
  return {};
}

asio::awaitable<void> MultiPrimary::retry_refused(replica::Replica& replica, std::string key) {
  const Context context = Context(world_).with_cancel(stopped_.token());
  (void)co_await replica.retry_refused(context, key);
}

Task<std::vector<RescuedObject>> MultiPrimary::conflicts(const Context& context,
                                                         const std::string& store,
                                                         const std::string& start_after,
                                                         std::size_t most) {
  GODWIT_CO_TRY(Member* const member, find(store));
  co_return co_await replica::list_archive(context, member->replica->store(), start_after, most);
}

Task<Receipt> MultiPrimary::restore_conflict(const Context& context, const std::string& store,
                                             const std::string& name, const std::string& writer) {
  GODWIT_CO_TRY(Member* const member, find(store));
  GODWIT_CO_TRY(Member* const taker, find(writer));
  Store& kept_in = member->replica->store();
  GODWIT_CO_TRY(const std::string key, co_await replica::archived_key(context, kept_in, name));
  GODWIT_CO_TRY(WriteTurns::Turn turn, co_await turns_.beside_others(context, key));
  GODWIT_CO_TRY(const catalog::Clock known, co_await known_of(context, key));
  GODWIT_CO_TRY(replica::Written written,
                co_await replica::restore_archived(context, kept_in, *taker->replica, name, known));
  turn.end();
  co_await drop_copies(context, name);
  const WriteOptions as_usual;
  co_return co_await acknowledge(context, *taker, key, std::move(written), as_usual);
}

Task<void> MultiPrimary::drop_conflict(const Context& context, const std::string& store,
                                       const std::string& name) {
  GODWIT_CO_TRY(Member* const member, find(store));
  GODWIT_CO_CHECK(co_await replica::drop_archived(context, member->replica->store(), name));
  co_await drop_copies(context, name);
  co_return Result<void>();
}

/// Each store that saw it lose has kept it.
asio::awaitable<void> MultiPrimary::drop_copies(const Context& context, const std::string& name) {
  for (const auto& member : members_) {
    (void)co_await replica::drop_archived(context, member->replica->store(), name);
  }
}

asio::awaitable<ScanReport> MultiPrimary::scan(const Context& context) {
  ScanReport report;
  const MonoTime begun = world_.mono_now();
  TaskGroup tasks(world_.executor());
  for (const auto& member : members_) tasks.spawn(scan(context, *member, report));
  co_await tasks.join();
  report.duration = world_.mono_now() - begun;
  co_return report;
}

asio::awaitable<void> MultiPrimary::scan(const Context& context, Member& member,
                                         ScanReport& report) {
  const auto scanned = co_await member.replica->scan(context);
  if (scanned) {
    report.total = std::max(report.total, scanned->total);
    report.written += scanned->written;
    report.failed += scanned->failed;
  } else {
    report.skipped.push_back(member.name());
    if (!report.error) report.error = scanned.error();
  }
}

asio::awaitable<void> MultiPrimary::look_after(Context context, Member& member) {
  MonoTime next_probe = world_.mono_now();
  MonoTime next_scan = next_probe + kScan;
  bool is_well = false;
  while (context.check()) {
    if (world_.mono_now() >= next_probe || member.replica->verifier().is_suspect()) {
      const catalog::ReplicaId id = member.replica->self().id;
      const Result<void> met = co_await member.replica->verifier().verify(context);
      const Health before = member.health.health();
      member.health.note(met);
      if (member.health.health() != before) tell_changes();
      // A store that could not be asked at first.
      if (id != member.replica->self().id) {
        co_await renew_all(&member, replica::Outdated::yes);
      }
      is_well = member.health.health() == Health::healthy;
      next_probe = world_.mono_now() + (is_well ? options_.health_check_interval : Duration());
    }
    (void)co_await forget_others();
    (void)co_await member.replica->tidy(context);
    if (world_.mono_now() >= next_scan) {
      (void)co_await member.replica->scan(context);
      next_scan = world_.mono_now() + kScan;
    }
    const Duration pause = is_well ? kTidy : kProbeWhenDown;
    (void)co_await context.sleep(std::min(pause, options_.health_check_interval));
  }
}

asio::awaitable<void> MultiPrimary::watch(Context context) {
  MonoTime last = world_.mono_now();
  for (Result<void> slept; slept; slept = co_await context.sleep(kLook)) {
    // A process that was frozen may have been replaced meanwhile: the markers tell.
    const bool was_frozen = world_.mono_now() - std::exchange(last, world_.mono_now()) > 3 * kLook;
    for (const auto& member : members_) {
      if (was_frozen) member->replica->suspect();
    }
    tell_changes();
  }
}

void MultiPrimary::tell_changes() {
  const StatusLimits limits{.lag = options_.alerts.lag.value_or(options_.max_replication_lag),
                            .queue = options_.alerts.queue};
  watch_.look(status(), limits);
}

asio::awaitable<void> MultiPrimary::drop_old_conflicts(Context context) {
  if (options_.archive_retention == Duration::zero()) co_return;
  Duration pause = kFirstDrop;
  while (co_await context.sleep(pause)) {
    const WallTime oldest = world_.wall_now() - options_.archive_retention;
    // A store that fails is looked at again the next time.
    for (const auto& member : members_) {
      (void)co_await replica::drop_archived_before(context, member->replica->store(), oldest);
    }
    pause = kBetweenDrops;
  }
}

}  // namespace godwit::topology
