#include "postgres/watcher.h"

#include <fmt/format.h>

#include <cstdio>

#include "base/text.h"
#include "postgres/number.h"
#include "world/real/real_clock.h"

namespace godwit::postgres {
namespace {

/// Reads the fields of a `PollResult`. Only members of pg_monitor can see a standby's current
/// timeline. Other roles fall back to the control file, which lags by minutes. Until its first
/// message, a WAL receiver reports its start as both message times, and an outdated end position.
constexpr std::string_view kPollQuery = R"(
select pg_is_in_recovery()::int,
  case when pg_is_in_recovery() then pg_last_wal_replay_lsn()
       else pg_current_wal_flush_lsn() end - '0/0',
  case when not pg_is_in_recovery()
       then ('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::int
       else coalesce(nullif(received_tli, 0),
                     (select greatest(timeline_id, min_recovery_end_timeline)
                      from pg_control_checkpoint(), pg_control_recovery())) end,
  case when not pg_is_in_recovery() then pg_last_wal_replay_lsn() end - '0/0',
  extract(epoch from clock_timestamp()),
  extract(epoch from pg_last_xact_replay_timestamp()),
  extract(epoch from pg_postmaster_start_time()),
  (pid is not null and coalesce(status = 'streaming', true))::int,
  (current_setting('synchronous_commit') in ('off', 'local')
   or exists(select from pg_db_role_setting, unnest(setconfig) one
             where one ~* '^synchronous_commit=(off|local|false|no|0)$'))::int,
  case when sender_host like '/%' then 'localhost' else sender_host end || ':' || sender_port,
  extract(epoch from clock_timestamp() - last_msg_receipt_time),
  extract(epoch from current_setting('wal_receiver_timeout')::interval),
  (coalesce(last_msg_send_time <> last_msg_receipt_time, true)
   and pg_last_wal_replay_lsn() >= coalesce(latest_end_lsn, pg_last_wal_receive_lsn()))::int,
  exists(select from pg_stat_get_wal_senders())::int,
  host(inet_server_addr()) || ':' || inet_server_port()
from (select 1) one left join pg_stat_wal_receiver on true)";

/// Lists the WAL that each slot retains.
constexpr std::string_view kSlots = R"(
select slot_name, greatest(0, case when pg_is_in_recovery() then pg_last_wal_replay_lsn()
                                   else pg_current_wal_lsn() end - restart_lsn)
from pg_replication_slots where restart_lsn is not null order by 1)";
constexpr Duration kSlotInterval = std::chrono::seconds(2);

/// Lists a primary's standbys. An inactive slot shows how far its disconnected standby got.
constexpr std::string_view kFollowers = R"(
select coalesce(nullif(application_name, 'walreceiver'), host(client_addr), 'a standby'), 1,
  replay_lsn - '0/0' from pg_stat_replication where state in ('streaming', 'catchup')
union all
select slot_name, 0, restart_lsn - '0/0' from pg_replication_slots
  where slot_type = 'physical' and not active and restart_lsn is not null
order by 1)";

std::optional<Duration> seconds(const Rows& rows, std::size_t column) {
  const std::optional<double> value = number<double>(rows, column);
  if (!value) return std::nullopt;
  return std::chrono::duration_cast<Duration>(std::chrono::duration<double>(*value));
}

}  // namespace

std::map<std::uint32_t, std::uint64_t> parse_timeline_history(std::string_view text) {
  std::map<std::uint32_t, std::uint64_t> ends;
  while (!text.empty()) {
    const std::string line(take_until(text, '\n'));
    unsigned timeline = 0;
    unsigned high = 0;
    unsigned low = 0;
    // NOLINTNEXTLINE(cert-err34-c): malformed lines are skipped
    if (std::sscanf(line.c_str(), "%u %X/%X", &timeline, &high, &low) != 3) continue;
    ends[timeline] = (std::uint64_t{high} << 32) | low;
  }
  return ends;
}

Result<Watcher::Poll> Watcher::poll(const WaitLimit& limit, Reached& reached) {
  reached = Reached::server;
  if (!connection_) {
    GODWIT_TRY(connection_, Connection::open(address_, Connection::Use::monitor, limit, reached));
    timeline_ = 0;
    round_trip_ = Duration::max();
    // The first poll shares its time limit with the login.
    slots_due_ = real_mono_now() + kSlotInterval;
  }
  Result<Poll> poll = query_server(limit);
  if (poll) return poll;
  connection_.reset();
  if (poll.error().outcome() == Outcome::unknown) reached = Reached::nobody;
  return poll;
}

Result<Watcher::Poll> Watcher::query_server(const WaitLimit& limit) {
  Poll poll;
  poll.report.polled_at = real_mono_now();
  GODWIT_TRY(const Rows rows, connection_->run({.sql = kPollQuery}, limit));
  PollResult& report = poll.report;
  round_trip_ = std::min(round_trip_, real_mono_now() - report.polled_at);
  report.round_trip = round_trip_;
  report.is_standby = number<int>(rows, 0) == 1;
  report.cluster = connection_->server_info().cluster;
  report.position = number<std::uint64_t>(rows, 1).value_or(0);
  timeline_ = std::max(timeline_, number<std::uint32_t>(rows, 2).value_or(0));
  report.timeline = timeline_;
  // If the server was promoted since we connected, its last replayed position marks the promotion.
  if (connection_->server_info().is_standby) report.promoted_at = number<std::uint64_t>(rows, 3);
  report.clock = seconds(rows, 4).value_or(Duration::zero());
  report.last_commit = seconds(rows, 5);
  report.started = seconds(rows, 6);
  report.has_local_commits = number<int>(rows, 8) == 1;
  if (report.is_standby && number<int>(rows, 7) == 1) {
    report.stream = {.sender = std::string(rows.at(0, 9).value_or("")),
                     .silence = seconds(rows, 10),
                     .receiver_timeout = seconds(rows, 11).value_or(Duration::zero()),
                     .is_replayed = number<int>(rows, 12) == 1};
  }
  report.sends_wal = number<int>(rows, 13) == 1;
  report.address = rows.at(0, 14).value_or("");
  if (report.polled_at >= slots_due_) {
    GODWIT_TRY(slots_, read_slots(limit));
    slots_due_ = report.polled_at + kSlotInterval;
  }
  report.slots = slots_;
  if (!report.is_standby && followers_ == Followers::query) {
    GODWIT_TRY(report.followers, read_followers(limit));
  }
  if (!report.is_standby && report.timeline > 1 && read_history_of_ != report.timeline) {
    poll.ends = read_ends(report.timeline, limit);
    read_history_of_ = report.timeline;
  }
  return poll;
}

Result<std::vector<Slot>> Watcher::read_slots(const WaitLimit& limit) {
  GODWIT_TRY(const Rows rows, connection_->run({.sql = kSlots}, limit));
  std::vector<Slot> slots;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    slots.push_back({.name = std::string(rows.at(i, 0).value_or("")),
                     .retained = number<Bytes>(rows, 1, i).value_or(0)});
  }
  return slots;
}

Result<std::vector<Follower>> Watcher::read_followers(const WaitLimit& limit) {
  GODWIT_TRY(const Rows rows, connection_->run({.sql = kFollowers}, limit));
  std::vector<Follower> followers;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    followers.push_back({.name = std::string(rows.at(i, 0).value_or("")),
                         .is_streaming = number<int>(rows, 1, i) == 1,
                         .position = number<std::uint64_t>(rows, 2, i)});
  }
  return followers;
}

std::map<std::uint32_t, std::uint64_t> Watcher::read_ends(std::uint32_t timeline,
                                                          const WaitLimit& limit) {
  // Check the privilege first, to avoid an error in the server's log.
  const Result<Rows> allowed = connection_->run(
      {.sql = "select has_function_privilege('pg_read_file(text,bigint,bigint,boolean)', "
              "'execute')::int"},
      limit);
  if (!allowed || number<int>(*allowed, 0) != 1) return {};
  const std::string sql =
      fmt::format("select pg_read_file('pg_wal/{:08X}.history', 0, 1000000, true)", timeline);
  const Result<Rows> file = connection_->run({.sql = sql}, limit);
  return file ? parse_timeline_history(file->at(0, 0).value_or("")) : decltype(Poll::ends)();
}

}  // namespace godwit::postgres
