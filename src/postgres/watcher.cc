#include "postgres/watcher.h"

#include <array>
#include <cstdio>
#include <utility>

#include "base/text.h"
#include "postgres/number.h"
#include "world/real/real_clock.h"

namespace godwit::postgres {
namespace {

/// Only members of pg_monitor can see a standby's current timeline. Other roles fall back to the
/// control file, which lags by minutes.
constexpr std::string_view kPollQuery = R"(
select pg_is_in_recovery()::int,
  case when pg_is_in_recovery() then pg_last_wal_replay_lsn()
       else pg_current_wal_flush_lsn() end - '0/0',
  case when not pg_is_in_recovery()
       then ('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::int
       else coalesce((select received_tli from pg_stat_wal_receiver),
                     (select greatest(timeline_id, min_recovery_end_timeline)
                      from pg_control_checkpoint(), pg_control_recovery())) end,
  case when not pg_is_in_recovery() then pg_last_wal_replay_lsn() end - '0/0',
  extract(epoch from clock_timestamp()),
  extract(epoch from pg_last_xact_replay_timestamp()),
  extract(epoch from pg_postmaster_start_time()))";

/// An inactive slot shows how far its disconnected standby got.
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
    // NOLINTNEXTLINE(cert-err34-c): what does not fit is left out
    if (std::sscanf(line.c_str(), "%u %X/%X", &timeline, &high, &low) != 3) continue;
    ends[timeline] = (std::uint64_t{high} << 32) | low;
  }
  return ends;
}

Result<Watcher::Look> Watcher::look(const WaitLimit& patience, Reached& reached) {
  reached = Reached::server;
  if (!connection_) {
    GODWIT_TRY(connection_, Connection::open(address_, Connection::Use::read, patience, reached));
    timeline_ = 0;
  }
  Result<Look> look = ask(patience);
  if (look) return look;
  connection_.reset();
  if (look.error().outcome() == Outcome::unknown) reached = Reached::nobody;
  return look;
}

Result<Watcher::Look> Watcher::ask(const WaitLimit& patience) {
  Look look;
  look.sight.asked = real_mono_now();
  GODWIT_TRY(const Rows rows, connection_->run({.sql = kPollQuery}, patience));
  PollResult& sight = look.sight;
  sight.is_standby = number<int>(rows, 0) == 1;
  sight.cluster = connection_->greeting().cluster;
  sight.position = number<std::uint64_t>(rows, 1).value_or(0);
  timeline_ = std::max(timeline_, number<std::uint32_t>(rows, 2).value_or(0));
  sight.timeline = timeline_;
  // Valid only if promoted during this connection. After a restart it refers to another recovery.
  if (connection_->greeting().is_standby) sight.promoted_at = number<std::uint64_t>(rows, 3);
  sight.clock = seconds(rows, 4).value_or(Duration::zero());
  sight.last_commit = seconds(rows, 5);
  sight.started = seconds(rows, 6);
  if (!sight.is_standby && followers_ == Followers::named) {
    GODWIT_TRY(sight.followers, read_followers(patience));
  }
  if (!sight.is_standby && sight.timeline > 1 && read_history_of_ != sight.timeline) {
    look.ends = read_ends(sight.timeline, patience);
    read_history_of_ = sight.timeline;
  }
  return look;
}

Result<std::vector<Follower>> Watcher::read_followers(const WaitLimit& patience) {
  GODWIT_TRY(const Rows rows, connection_->run({.sql = kFollowers}, patience));
  std::vector<Follower> followers;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    followers.push_back({.name = std::string(rows.at(i, 0).value_or("")),
                         .is_streaming = number<int>(rows, 1, i) == 1,
                         .position = number<std::uint64_t>(rows, 2, i)});
  }
  return followers;
}

std::map<std::uint32_t, std::uint64_t> Watcher::read_ends(std::uint32_t timeline,
                                                          const WaitLimit& patience) {
  // Check the privilege first, to avoid an error in the server's log.
  const Result<Rows> may = connection_->run(
      {.sql = "select has_function_privilege('pg_read_file(text,bigint,bigint,boolean)', "
              "'execute')::int"},
      patience);
  if (!may || number<int>(*may, 0) != 1) return {};
  std::array<char, 80> sql{};
  std::snprintf(sql.data(), sql.size(),
                "select pg_read_file('pg_wal/%08X.history', 0, 1000000, true)", timeline);
  const Result<Rows> file = connection_->run({.sql = sql.data()}, patience);
  return file ? parse_timeline_history(file->at(0, 0).value_or("")) : decltype(Look::ends)();
}

}  // namespace godwit::postgres
