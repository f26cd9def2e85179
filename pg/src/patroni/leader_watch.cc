#include "patroni/leader_watch.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "patroni/json.h"

namespace godwit::patroni {
namespace {

using namespace std::chrono_literals;

constexpr Duration kInterval = 1s;
/// Poll interval while a new leader is being promoted.
constexpr Duration kShortInterval = 20ms;
/// The watch on the key is restarted this often, in case its endpoint has silently failed.
constexpr Duration kMaxWatchDuration = 20s;
/// Poll Patroni once etcd has been unreachable for this long.
constexpr Duration kEtcdSilenceLimit = 2s;
/// Interval between polls of Patroni, and the timeout for confirming a promotion.
constexpr Duration kPatroniInterval = 500ms;
/// How long to trust a Patroni that claims the leader key. Far below the lease time (20 s or more).
constexpr Duration kClaimLifetime = 4s;
constexpr Duration kPatroniTimeout = 2s;

bool takes_writes(const std::string& role) {
  return role == "primary" || role == "standby_leader";  // a standby cluster's leader counts
}

ServerAddress address_of(const Member& member) {
  return {.name = member.name, .host = member.host, .port = member.port};
}

/// Returns the standbys that may serve reads, according to the state that Patroni published.
std::vector<ServerAddress> followers(const State& state) {
  std::vector<ServerAddress> found;
  for (const Member& each : state.members) {
    const bool runs = each.state == "running" || each.state == "streaming";
    const bool is_standby = each.role == "replica" || each.role.ends_with("_standby");
    if (!runs || !is_standby || !each.serves_reads || each.name == state.leader) continue;
    found.push_back(address_of(each));
  }
  return found;
}

/// Updates a member with a fresh report from its Patroni.
Member updated_member(Member member, const MemberReport& report) {
  member.role = report.role;
  member.state = report.state;
  read_tags(report.body, member);
  if (is_on(report.body, "sync_standby")) member.role = "sync_standby";
  if (is_on(report.body, "quorum_standby")) member.role = "quorum_standby";
  const auto patroni = report.body.find("patroni");
  if (patroni == report.body.end()) return member;
  // Patroni before version 4 does not report its name.
  if (std::string name = text_of(*patroni, "name"); !name.empty()) member.name = std::move(name);
  return member;
}

}  // namespace

LeaderWatch::LeaderWatch(World& world, Sources sources)
    : world_(world),
      sources_(std::move(sources)),
      changed_(world.executor()),
      tasks_(world.executor()) {}

void LeaderWatch::start() {
  if (sources_.etcd != nullptr) {
    tasks_.spawn(follow_etcd());
    tasks_.spawn(watch_key());
    etcd_polled_at_ = world_.mono_now();  // give etcd time to respond first
  }
  tasks_.spawn(notify_on_expiry());
  tasks_.spawn(follow_patroni());
}

asio::awaitable<void> LeaderWatch::stop() {
  stop_.cancel();
  forget_leader();
  co_await tasks_.join();
}

asio::awaitable<void> LeaderWatch::changed(CancelToken cancel) {
  const CancelRegistration stop = cancel.on_cancel([this] { changed_.notify_all(); });
  if (!cancel.cancelled()) co_await changed_.wait();
}

const ServerAddress* LeaderWatch::leader() const {
  return leader_ && world_.mono_now() < certain_until_ ? &*leader_ : nullptr;
}

const ServerAddress* LeaderWatch::leader_for_new_sessions() const {
  return is_doubted() || is_leader_stale_ ? nullptr : leader();
}

void LeaderWatch::forget_leader() {
  ++changes_;
  is_forgotten_ = true;
  certain_until_ = MonoTime::min();
  changed_.notify_all();
}

void LeaderWatch::doubt_leader() {
  if (!is_doubted()) poll_due_.notify_all();
  doubted_until_ = world_.mono_now() + kClaimLifetime;
}

bool LeaderWatch::has_outlived_lease() const {
  return leader() != nullptr && world_.mono_now() >= lease_end_;
}

bool LeaderWatch::is_missing(const State& state) const {
  const bool is_other = !state.leader.empty() && state.leader != leader_->name;
  return !is_other && state.leading() == nullptr;
}

asio::awaitable<void> LeaderWatch::follow_etcd() {
  while (!is_stopped()) {
    const std::uint64_t before = changes_;
    const Result<void> asked = co_await poll_etcd();
    last_error_ = asked ? "" : asked.error().to_string();
    // The leader key in etcd changed during the poll, so poll again immediately.
    if (before != changes_) continue;
    Duration pause = awaits_promotion_ ? kShortInterval : until_next(world_, kInterval);
    if (is_doubted()) pause = kInterval / 10;
    (void)co_await poll_due_.wait(context_, world_.mono_now() + pause);
  }
}

asio::awaitable<bool> LeaderWatch::is_promoted(const State& state) {
  const Member* leader = state.leading();
  if (leader == nullptr) co_return false;
  const bool has_led = takes_writes(leader->role) || promoted_ == state.lease;
  if (has_led && !is_doubted()) co_return true;
  // A request on a new TLS connection takes four round trips.
  const Context context = context_.with_timeout(kPatroniInterval + 4 * round_trip());
  const Result<MemberReport> report = co_await sources_.api->fetch_report(context, *leader);
  if (!report) co_return has_led;
  if (!takes_writes(report->role) || (is_doubted() && report->state != "running")) {
    // After a crash, Patroni restarts the leader as a standby, and only then promotes it.
    if (is_doubted()) doubt_leader();
    co_return has_led;
  }
  promoted_ = state.lease;
  if (is_doubted()) changed_.notify_all();
  doubted_until_ = MonoTime::min();
  co_return true;
}

std::string LeaderWatch::complete_paused_state(State& state) const {
  for (const Member& known : state_ ? state_->members : std::vector<Member>()) {
    const auto is_same = [&known](const Member& each) {
      return each.name == known.name || (each.host == known.host && each.port == known.port);
    };
    if (std::ranges::none_of(state.members, is_same)) state.members.push_back(known);
  }
  if (!sources_.is_only_primary) return "";
  for (const Member& member : state.members) {
    const bool may_lead = state.leader.empty() || state.leader == member.name;
    if (may_lead && sources_.is_only_primary(member, state)) return member.name;
  }
  if (!state.leader.empty()) return "";
  // The primary's Patroni may have stopped before this process started.
  for (const Member& member : sources_.members) {
    if (sources_.is_only_primary(member, state)) return state.members.emplace_back(member).name;
  }
  return "";
}

Task<void> LeaderWatch::poll_etcd() {
  const std::uint64_t before = changes_;
  const MonoTime begun = world_.mono_now();
  GODWIT_CO_TRY(const etcd::Snapshot snapshot,
                co_await sources_.etcd->list(context_, sources_.prefix));
  GODWIT_CO_TRY(State state, parse_state(snapshot, sources_.prefix));
  const std::string paused_leader = state.is_paused ? complete_paused_state(state) : "";
  if (paused_leader.empty() && has_outlived_lease()) {
    if (is_missing(state)) {
      state_->revision = state.revision;  // resume the watch from this revision
      changed_.notify_all();
      co_return Result<void>();
    }
    if (state.leader != leader_->name) {
      forget_leader();
      co_return Result<void>();
    }
  }
  MonoTime until = MonoTime::min();
  if (state.lease != 0) {
    const MonoTime asked = world_.mono_now();
    const Result<etcd::Lease> lease = co_await sources_.etcd->time_to_live(context_, state.lease);
    if (!lease && lease.error().code() != Code::not_found) co_return fail(Error(lease.error()));
    if (lease) until = asked + lease->left;
  }
  lease_end_ = until;
  const bool is_writable = co_await is_promoted(state);
  awaits_promotion_ = state.leading() != nullptr && !is_writable;
  if (!is_writable) until = MonoTime::min();
  if (!paused_leader.empty()) {
    state.leader = paused_leader;
    until = std::max(until, begun + kClaimLifetime);
    awaits_promotion_ = false;
  }
  etcd_polled_at_ = begun;
  // Discard the result if the leader key in etcd changed during the poll.
  if (before == changes_) accept(std::move(state), until);
  co_return Result<void>();
}

void LeaderWatch::accept(State state, MonoTime until) {
  amend(state);
  const ServerAddress* current = leader();
  const std::optional<ServerAddress> before =
      current != nullptr ? std::optional(*current) : std::nullopt;
  const Member* next = state.leading();
  if (next == nullptr) {
    leader_.reset();
  } else if (const ServerAddress address = address_of(*next); leader_ != address) {
    leader_ = address;
  }
  certain_until_ = until;
  std::vector<ServerAddress> others = followers(state);
  if (sources_.is_fit) std::erase_if(others, std::not_fn(sources_.is_fit));
  const bool is_stale =
      state.is_standby_cluster() && leader_ && sources_.is_fit && !sources_.is_fit(*leader_);
  const bool is_same = std::exchange(is_leader_stale_, is_stale) == is_stale && !is_forgotten_ &&
                       before == (leader() != nullptr ? leader_ : std::nullopt) &&
                       others == standbys_ && state_ && state_->lease == state.lease;
  standbys_ = std::move(others);
  state_ = std::move(state);
  is_forgotten_ = false;
  if (!is_same) changed_.notify_all();
}

asio::awaitable<void> LeaderWatch::watch_key() {
  while (!is_stopped()) {
    const std::int64_t revision = state_ ? state_->revision : 0;
    Result<void> seen = fail(Code::unavailable, "etcd has not responded yet");
    const Context context = context_.with_timeout(kMaxWatchDuration);
    if (revision != 0)
      seen = co_await sources_.etcd->wait(context, sources_.prefix + "leader", revision);
    if (seen) {
      // If the lease expired in an etcd outage or a pause, the key changes without a new leader.
      if (has_outlived_lease() || state_->is_paused) {
        ++changes_;
        certain_until_ = std::min(certain_until_, world_.mono_now() + kClaimLifetime);
      } else {
        forget_leader();
      }
      poll_due_.notify_all();
      // Wait for the next poll before watching again.
      while (!is_stopped() && state_->revision == revision) co_await changed(stop_.token());
    } else if (seen.error().code() != Code::timed_out) {
      (void)co_await context_.sleep(kInterval / 10);
    }
  }
}

asio::awaitable<void> LeaderWatch::notify_on_expiry() {
  bool had_leader = false;
  while (!is_stopped()) {
    const bool has_leader = leader() != nullptr;
    if (had_leader && !has_leader) changed_.notify_all();
    had_leader = has_leader;
    MonoTime next = world_.mono_now() + until_next(world_, kInterval);
    if (has_leader) next = std::min(next, certain_until_);
    (void)co_await world_.sleep_until(next, stop_.token());
  }
}

asio::awaitable<void> LeaderWatch::follow_patroni() {
  while (!is_stopped()) {
    const bool is_silent = world_.mono_now() - kEtcdSilenceLimit > etcd_polled_at_;
    if (is_silent) co_await poll_members();
    const Duration pause = is_silent ? kPatroniInterval : until_next(world_, kInterval);
    (void)co_await context_.sleep(pause);
  }
}

asio::awaitable<void> LeaderWatch::poll_members() {
  const std::uint64_t changes = changes_;
  const MonoTime etcd_polled_at = etcd_polled_at_;
  const MonoTime asked = world_.mono_now();
  State state = state_.value_or(State{});
  if (state.members.empty()) state.members = sources_.members;
  std::vector<Key> keys(state.members.size());
  const Context context = context_.with_timeout(kPatroniTimeout);
  TaskGroup polls(world_.executor());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    polls.spawn(poll_member(context, state.members[i], keys[i]));
  }
  co_await polls.join();
  const bool is_silent = std::ranges::count(keys, Key::unknown) == std::ssize(keys);
  if (sources_.etcd == nullptr) last_error_ = is_silent ? "no Patroni member is reachable" : "";
  // Discard the result if etcd has responded meanwhile, since etcd is authoritative.
  if (is_silent || is_stopped() || changes != changes_ || etcd_polled_at != etcd_polled_at_)
    co_return;
  MonoTime until = certain_until_;
  const auto lead = [&](const std::string& name) {
    if (name == state.leader) return;
    state.leader = name;
    state.lease = 0;
    until = MonoTime::min();
  };
  const auto held = std::ranges::find(keys, Key::held);
  const auto holders = std::ranges::count(keys, Key::held);
  if (holders == 1) {
    lead(state.members[static_cast<std::size_t>(held - keys.begin())].name);
    until = std::max(until, asked + kClaimLifetime);
  } else if (holders == 0) {
    // Forget the leader only if it denies holding the leader key, not if it is merely unreachable.
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (keys[i] == Key::not_held && state.members[i].name == state.leader) lead("");
    }
  }
  accept(std::move(state), until);
}

asio::awaitable<void> LeaderWatch::poll_member(const Context& context, Member& member, Key& key) {
  const Result<MemberReport> report = co_await sources_.api->fetch_report(context, member);
  if (!report) co_return;
  key = report->has_leader_key && takes_writes(report->role) ? Key::held : Key::not_held;
  member = updated_member(std::move(member), *report);
}

}  // namespace godwit::patroni
