#include "patroni/failover.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "patroni/candidates.h"
#include "patroni/json.h"

namespace godwit::patroni {
namespace {

using namespace std::chrono_literals;

/// Number of consecutive rounds of probes that must agree before godwit acts.
constexpr int kProofs = 2;
const std::string kDead = "PostgreSQL is not running";
constexpr Duration kBetweenProofs = 50ms;
/// Initial and maximum delay between probes of a leader that is unhealthy but not proven dead.
constexpr Duration kPause = 25ms;
constexpr Duration kMaxPause = 1s;
/// After revoking a member's lease, leave further failures of that member to Patroni for this long.
constexpr Duration kCooldown = 10s;
constexpr Duration kBetweenPings = 200ms;
constexpr Duration kBetweenChecks = 30s;
/// The idle connection is replaced at this age, well before PostgreSQL's `authentication_timeout`
/// (one minute by default) would close it.
constexpr Duration kIdleConnectionLifetime = 10s;

/// Returns true if Patroni reports that PostgreSQL has crashed ("unknown": cause not determined)
/// or, with synchronous replication, was stopped. After a clean stop Patroni keeps the leader key
/// until a standby has the last commits; a synchronous standby already has them.
bool reports_stopped(const MemberReport& report, Synchronous synchronous) {
  constexpr std::array<std::string_view, 3> kDied{"crashed", "unknown", "start failed"};
  constexpr std::array<std::string_view, 2> kWasStopped{"stopping", "stopped"};
  const auto is_one_of = [&](const auto& states) {
    return std::ranges::find(states, report.state) != states.end();
  };
  return is_one_of(kDied) || (synchronous != Synchronous::off && is_one_of(kWasStopped));
}

/// Returns a standby's WAL streaming status, which Patroni reports since version 3.1.
WalStream stream_of(const MemberReport& report) {
  const auto patroni = report.body.find("patroni");
  const std::string version = patroni == report.body.end() ? "" : text_of(*patroni, "version");
  const bool is_reported = !version.empty() && !version.starts_with("3.0.") && version[0] >= '3';
  if (!is_reported || report.state != "running" || report.role != "replica")
    return WalStream::unknown;
  const bool streams = text_of(report.body, "replication_state") == "streaming";
  return streams ? WalStream::streaming : WalStream::ended;
}

std::string seconds_of(Duration duration) {
  const auto hundredths = std::chrono::duration_cast<std::chrono::milliseconds>(duration) / 10;
  return fmt::format("{}.{:02} s", hundredths.count() / 100, hundredths.count() % 100);
}

}  // namespace

Failover::Failover(World& world, LeaderWatch& watch, etcd::Client& etcd, const MemberApi& api,
                   Machines& machines, Options options, OnEvent on_event)
    : world_(world),
      watch_(watch),
      etcd_(etcd),
      api_(api),
      machines_(machines),
      options_(std::move(options)),
      on_event_(std::move(on_event)),
      tasks_(world.executor()) {}

void Failover::start() {
  tasks_.spawn(run());
  tasks_.spawn(follow());
}

asio::awaitable<void> Failover::stop() {
  stop_.cancel();
  co_await tasks_.join();
}

void Failover::emit_event(EventType type, const std::string& target, std::string message) {
  on_event_(Event{
      .type = type, .at = world_.wall_now(), .target = target, .message = std::move(message)});
}

bool Failover::is_in_cooldown(const Leader& leader) const {
  return cooldown_member_ == leader.member.name && world_.mono_now() < cooldown_until_;
}

Duration Failover::port_timeout() const { return 300ms + 2 * watch_.round_trip(); }

// A round can include a request to etcd and a login with TLS and SCRAM.
Duration Failover::probe_timeout() const { return 500ms + 12 * watch_.round_trip(); }

std::optional<Failover::Leader> Failover::current() const {
  const std::optional<State>& state = watch_.state();
  const Member* leading = state ? state->leading() : nullptr;
  if (leading == nullptr || state->lease == 0) return std::nullopt;
  return Leader{.member = *leading, .lease = state->lease};
}

asio::awaitable<void> Failover::run() {
  while (!stop_.token().cancelled()) {
    const std::optional<Leader> leader = current();
    guarded_ = leader ? leader->lease : 0;
    if (!leader) {
      co_await watch_.changed(stop_.token());
      continue;
    }
    leader_changed_ = CancelSource(stop_.token());
    const Context context = context_.with_cancel(leader_changed_.token());
    co_await guard(context, *leader);
  }
}

asio::awaitable<void> Failover::follow() {
  while (!stop_.token().cancelled()) {
    co_await watch_.changed(stop_.token());
    report_next_leader();
    const std::optional<Leader> leader = current();
    if (guarded_ != (leader ? leader->lease : 0)) leader_changed_.cancel();
  }
}

void Failover::report_next_leader() {
  const ServerAddress* leader = watch_.leader();
  const bool is_next = revoked_ && leader != nullptr && watch_.state()->lease != revoked_->lease;
  if (!is_next) return;
  const std::string former = std::exchange(revoked_, std::nullopt)->member.name;
  const Duration took = world_.mono_now() - proven_;
  if (leader->name == former) {
    emit_event(EventType::primary_healthy, former,
               "the leader is alive and has reacquired the leader key");
    return;
  }
  counts_.last_failover = took;
  emit_event(EventType::primary_moved, leader->name,
             fmt::format("took over from {}, {} after the failure was confirmed", former,
                         seconds_of(took)));
}

asio::awaitable<void> Failover::guard(const Context& context, const Leader& leader) {
  // Probe once and discard the result, so that standby connections are open before a failure.
  (void)co_await gather_evidence(context, leader);
  Duration pause = kPause;
  while (!context.cancel().cancelled()) {
    const MonoTime begun = world_.mono_now();
    const bool is_healthy = co_await hold_connection(context, leader);
    if (context.cancel().cancelled()) co_return;
    if (!is_healthy) co_await examine(context, leader);
    if (world_.mono_now() - begun > kBetweenProofs) {
      pause = kPause;
    } else {
      (void)co_await context.sleep(pause);
      pause = std::min(pause * 2, kMaxPause);
    }
  }
}

asio::awaitable<bool> Failover::hold_connection(const Context& context, const Leader& leader) {
  const Context limited = context.with_timeout(probe_timeout());
  Connected postgres = co_await machines_.connect(limited, leader.member.host, leader.member.port);
  if (postgres.port != Port::open) co_return false;
  // Keep this connection, whose closing reveals a crash, only if PostgreSQL is running. A shutdown
  // already in progress would be delayed by the connection; a later shutdown just closes it.
  const Result<MemberReport> report = co_await api_.fetch_report(limited, leader.member);
  if (report && report->state == "stopping") watch_.doubt_leader();
  if (!report || report->state != "running") co_return true;
  CancelSource silence(context.cancel());
  const Context held = context.with_cancel(silence.token());
  TaskGroup meanwhile(world_.executor());
  meanwhile.spawn(check_permission(held, leader.lease));
  if (options_.has_fence_command) meanwhile.spawn(ping(held, leader.member, silence));
  const MonoTime replaced = world_.mono_now() + kIdleConnectionLifetime;
  co_await machines_.wait_for_close(held.with_timeout(kIdleConnectionLifetime),
                                    std::move(postgres.socket));
  const bool has_fallen_silent = silence.token().cancelled();
  // An early close suggests a crash, unless the server also closed the previous connection early.
  const bool has_lasted = world_.mono_now() >= replaced;
  if (!has_lasted && !has_fallen_silent && stable_lease_ == leader.lease) watch_.doubt_leader();
  stable_lease_ = has_lasted ? leader.lease : 0;
  silence.cancel();
  co_await meanwhile.join();
  co_return !has_fallen_silent;
}

asio::awaitable<void> Failover::check_permission(Context context, std::int64_t lease) {
  if (world_.mono_now() < next_check_) co_return;
  const Result<void> may_revoke = co_await etcd_.check_revoke(context, lease);
  const bool is_refused = !may_revoke && may_revoke.error().code() == Code::permission_denied;
  if (!may_revoke && !is_refused) co_return;
  next_check_ = world_.mono_now() + kBetweenChecks;
  const bool was_refused = !counts_.last_error.empty();
  counts_.last_error = is_refused
                           ? "cannot revoke etcd leases, so a failover waits for lease expiry: " +
                                 may_revoke.error().to_string()
                           : "";
  if (is_refused && !was_refused) emit_event(EventType::failover_failed, "", counts_.last_error);
}

asio::awaitable<void> Failover::ping(Context context, Member leader, CancelSource& silence) {
  const Result<http::Url> url = http::parse_url(leader.api);
  if (!url) co_return;
  const http::Endpoint& patroni = url->endpoint;
  bool has_responded = false;
  while (!context.cancel().cancelled()) {
    const Context limited = context.with_timeout(has_responded ? port_timeout() : probe_timeout());
    const Connected connected = co_await machines_.connect(limited, patroni.host, patroni.port);
    if (connected.port == Port::silent && has_responded) co_return silence.cancel();
    has_responded = has_responded || connected.port != Port::silent;
    (void)co_await context.sleep(kBetweenPings);
  }
}

asio::awaitable<void> Failover::examine(const Context& context, const Leader& leader) {
  bool is_reported = false;
  int proofs = 0;
  int silences = 0;
  Duration pause = kPause;
  while (!context.cancel().cancelled()) {
    const MonoTime stale = world_.mono_now() + 2 * probe_timeout();
    const Result<Evidence> evidence = co_await gather_evidence(context, leader);
    if (context.cancel().cancelled()) co_return;
    // The probes took far longer than their timeout, so we were stalled and they may be stale.
    if (world_.mono_now() > stale) {
      proofs = 0;
      silences = 0;
      continue;
    }
    if (evidence && evidence->postgres == Port::open) {
      if (is_reported) emit_event(EventType::primary_healthy, leader.member.name, "");
      co_return;
    }
    if (evidence && evidence->postgres == Port::refused) watch_.doubt_leader();
    const std::string doubt =
        evidence ? why_not_proven_dead(*evidence) : evidence.error().to_string();
    if (!std::exchange(is_reported, true)) {
      emit_event(EventType::primary_unhealthy, leader.member.name, doubt.empty() ? kDead : doubt);
    }
    proofs = doubt.empty() ? proofs + 1 : 0;
    bool is_dead = proofs >= kProofs;
    silences = evidence && is_silent(*evidence) ? silences + 1 : 0;
    const bool may_fence = options_.has_fence_command && fenced_ != leader.lease;
    if (may_fence && silences >= kProofs) is_dead = co_await fence(context, leader);
    if (is_dead) co_await revoke_lease(leader);
    const bool may_revoke = doubt.empty() && !is_in_cooldown(leader);
    (void)co_await context.sleep(may_revoke ? kBetweenProofs : pause);
    if (!may_revoke) pause = std::min(pause * 5 / 4, kMaxPause);
  }
}

Task<Evidence> Failover::gather_evidence(const Context& context, const Leader& leader) {
  const Context limited = context.with_timeout(probe_timeout());
  Result<etcd::Snapshot> snapshot = co_await etcd_.list(limited, options_.prefix);
  if (!snapshot) co_return fail(std::move(snapshot).error().with_context("etcd is unreachable"));
  GODWIT_CO_TRY(State state, parse_state(*snapshot, options_.prefix));
  watch_.amend(state);
  if (state.lease != leader.lease)
    co_return fail(Code::precondition_failed, "the leader lost the leader key");
  Evidence evidence{.veto = why_no_early_failover(state)};
  TaskGroup probes(world_.executor());
  probes.spawn(probe_postgres(limited, leader.member, evidence));
  probes.spawn(probe_patroni(limited, leader.member, state.synchronous, evidence));
  for (const Member& each : state.members) {
    if (each.name == leader.member.name) continue;
    ++evidence.others;
    probes.spawn(query_standby(limited, each, state, evidence));
  }
  co_await probes.join();
  co_return evidence;
}

asio::awaitable<void> Failover::probe_postgres(const Context& context, const Member& leader,
                                               Evidence& evidence) {
  const Context limited = context.with_timeout(port_timeout());
  const Connected connected = co_await machines_.connect(limited, leader.host, leader.port);
  evidence.postgres = connected.port;
}

asio::awaitable<void> Failover::probe_patroni(const Context& context, const Member& leader,
                                              Synchronous synchronous, Evidence& evidence) {
  const Result<http::Url> url = http::parse_url(leader.api);
  if (!url) co_return;
  const Context limited = context.with_timeout(port_timeout());
  const http::Endpoint& patroni = url->endpoint;
  evidence.patroni = (co_await machines_.connect(limited, patroni.host, patroni.port)).port;
  if (evidence.patroni != Port::open) co_return;
  const Result<MemberReport> report = co_await api_.fetch_report(context, leader);
  evidence.patroni_reports_stopped = report && reports_stopped(*report, synchronous);
}

asio::awaitable<void> Failover::query_standby(const Context& context, const Member& standby,
                                              const State& state, Evidence& evidence) {
  Wal wal = co_await machines_.query_standby(context, standby);
  if (wal.stream == WalStream::unknown) {
    // Ask the standby's Patroni instead, since godwit may have no login for PostgreSQL itself.
    const Result<MemberReport> report = co_await api_.fetch_report(context, standby);
    if (report) wal.stream = stream_of(*report);
  }
  if (wal.stream == WalStream::unknown) co_return;
  ++evidence.responding;
  // A cascading standby streams from another standby, which says nothing about the leader.
  const auto is_sender = [&](const Member& each) {
    return each.name != state.leader && wal.sender == fmt::format("{}:{}", each.host, each.port);
  };
  const bool is_cascading = std::ranges::any_of(state.members, is_sender);
  if (wal.stream != WalStream::streaming || is_cascading) co_return;
  ++evidence.streaming;
  if (wal.last_message_age && *wal.last_message_age < port_timeout()) ++evidence.recently_contacted;
}

asio::awaitable<bool> Failover::can_elect(const Context& context, const Leader& leader) {
  const Result<void> checked = co_await check_election(context, etcd_);
  if (!checked && !context.cancel().cancelled()) {
    report_obstacle(leader, checked.error().to_string() + "; leaving the leader to Patroni");
  }
  co_return checked.has_value();
}

void Failover::report_obstacle(const Leader& leader, std::string why) {
  if (std::exchange(last_obstacle_, why) == why) return;
  emit_event(EventType::failover_failed, leader.member.name, std::move(why));
}

asio::awaitable<bool> Failover::fence(const Context& context, const Leader& leader) {
  if (!co_await can_elect(context, leader)) co_return false;
  fenced_ = leader.lease;
  const Context limited = context.with_timeout(options_.fence_timeout);
  const Result<void> fenced = co_await machines_.fence(limited, leader.member);
  if (fenced) co_return true;
  if (!context.cancel().cancelled()) {
    emit_event(EventType::failover_failed, leader.member.name,
               fmt::format("fence_command: {}; waiting for Patroni's lease to expire",
                           fenced.error().message()));
  }
  co_return false;
}

asio::awaitable<void> Failover::revoke_lease(const Leader& leader) {
  const MonoTime proven = world_.mono_now();
  if (is_in_cooldown(leader)) co_return;
  cooldown_member_ = leader.member.name;
  if (!co_await can_elect(context_, leader)) {
    cooldown_until_ = proven + kMaxPause;
    co_return;
  }
  // Use `context_`: the leader may change, cancelling the caller's context, before etcd responds.
  const Result<void> ended = co_await etcd_.revoke(context_, leader.lease);
  if (ended) {
    ++counts_.sessions_ended;
    last_obstacle_.clear();
    revoked_ = leader;
    proven_ = proven;
    cooldown_until_ = proven + kCooldown;
    emit_event(EventType::failover_triggered, leader.member.name,
               kDead + ": revoked the leader's etcd lease");
    report_next_leader();
    co_return;
  }
  // Another node has already revoked the lease.
  if (ended.error().code() == Code::not_found) co_return;
  cooldown_until_ = proven + kMaxPause;
  report_obstacle(leader, ended.error().to_string() + "; waiting for Patroni's lease to expire");
}

}  // namespace godwit::patroni
