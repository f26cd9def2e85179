#include "primary/nodes/node_set.h"

#include <fmt/core.h>

#include "base/version.h"
#include "primary/nodes/moves.h"

namespace godwit::log {

using namespace std::chrono_literals;

namespace {

/// Returns the most complete targets if a quorum without the primary shows that those have every
/// commit. A primary that is cut off removes all names, on which such a failover does not depend.
Names find_vouched(const Policy& policy, std::span<const Peer* const> stores,
                   const std::string& primary) {
  std::vector<Candidate> seats;
  Position best;
  for (const Peer* const store : stores) {
    if (!store->has_seat || store->options().is_read_replica) continue;
    Candidate& seat = seats.emplace_back(candidate_of(*store, std::nullopt));
    const FollowerState state = store->state();
    seat.is_reached = seat.name != primary && store->is_available() && !state.is_filling;
    if (seat.is_reached) best = std::max(best, seat.complete = state.complete);
  }
  Names names;
  if (!policy.has_quorum() || best == Position() ||
      count_copies(seats, std::not_fn(&Candidate::is_reached)) > policy.min_sync_replicas)
    return names;
  for (const Candidate& seat : seats) {
    if (seat.complete == best) names.push_back(seat.name);
  }
  return names;
}

/// Exchanges a heartbeat with each responsive node.
asio::awaitable<void> exchange_news(const Context& context, std::list<RemoteNode>& nodes) {
  TaskGroup exchanges(context.world().executor());
  for (RemoteNode& node : nodes) {
    if (node.is_responsive()) exchanges.spawn(node.exchange(context));
  }
  co_await exchanges.join();
}

}  // namespace

NodeSet::NodeSet(World& world, std::span<const Setup> own, Cluster cluster,
                 const ReplicaSetOptions& options, FailureLog& failures)
    : ReplicaSet(world, own, options, failures),
      config_(std::move(cluster.config)),
      transports_(cluster.transports),
      process_(world.random()),
      roles_(world, cluster.coordinator,
             {own.front().options.replica.group, config_.stores.front(), cluster.is_shared,
              std::bind_front(&NodeSet::on_state, this)}),
      lease_(world, {roles_, others_, members_, [this] { changed_.notify_all(); }}, policy(),
             options.failover),
      reads_(world, local(), options.max_staleness),
      served_(world.mono_now()) {
  home_ = config_.stores.front();
  for (const NodeAddress& address : config_.others) {
    others_.emplace_back(world, *this, transports_, address, options.failover.check_timeout,
                         lease_period(options.failover));
  }
}

Task<void> NodeSet::start(const Context& context) {
  GODWIT_CO_CHECK(co_await open_members(context));
  if (members_.size() > 1) reads_.set_store(local());
  served_ = world_.mono_now();
  for (RemoteNode& other : others_) loops_.spawn(other.run(background_));
  loops_.spawn(lease_.run(background_));
  loops_.spawn(supervise(background_));
  loops_.spawn(record_incidents(background_));
  co_return Result<void>();
}

std::vector<Peer*> NodeSet::peers() {
  std::vector<Peer*> all;
  for (Member& member : members_) all.push_back(&member);
  for (RemoteNode& other : others_) all.push_back(&other);
  std::ranges::sort(all, {}, [this](const Peer* store) {
    return std::tuple(store->name() != state().primary,
                      std::ranges::find(config_.stores, store->name()), store->name());
  });
  return all;
}

Member& NodeSet::front() {
  const auto primary = std::ranges::find(members_, state().primary, &Member::name);
  return primary != members_.end() ? *primary : local();
}

// Changes of the stores.

Result<void> NodeSet::reconfigure(Cluster::Config config) {
  if (state().epoch > 0 && !has_name(config.stores, state().primary)) {
    return fail(Error(Code::precondition_failed,
                      fmt::format("'{}' is the primary, but the config omits it", state().primary))
                    .with_hint("switch over before you remove a primary"));
  }
  config_ = std::move(config);
  for (RemoteNode& other : others_) {
    // The primary can have taken the seat before this node's reload.
    if (other.has_seat || has_name(config_.stores, other.name())) continue;
    other.is_leaving = true;
    log_seat(failures_, other, /*has_seat=*/false);
  }
  update_nodes();
  return {};
}

Task<void> NodeSet::add(const Context& context, const Setup& store) {
  // A store of that name that has left may still use the catalog.
  GODWIT_CO_CHECK(co_await changed_.wait_until(context, [&] {
    return std::ranges::none_of(former_members_, [&store](const Member& member) {
      return member.name() == store.options.replica.store && member.is_open();
    });
  }));
  Member& member = members_.emplace_back(
      world_, *this, Replica::Resources{store.store, store.database, failures_}, store.options);
  member.has_seat = false;
  // The catalog of an earlier store of that name says nothing about this one.
  member.close_soon(Member::Sequel::refill);
  loops_.spawn(member.run(background_));
  co_return Result<void>();
}

void NodeSet::set_token(const std::string& token) {
  for (NodeAddress& address : config_.others) address.node.token = token;
  for (RemoteNode& other : others_) other.set_token(token);
}

/// Makes `others_` match the config and the state. A store that has a seat, and that the config
/// omits, gets an unreachable stand-in, so that no rule can overlook that store.
void NodeSet::update_nodes() {
  const auto has_seat = [this](const std::string& store) {
    return state().log_epoch == 0 ? has_name(config_.stores, store) || store == state().primary
                                  : has_seat_in(state(), store);
  };
  std::vector<RemoteNode*> ended;
  std::vector<RemoteNode*> begun;
  for (auto next = others_.begin(); next != others_.end();) {
    const auto node = next++;
    const bool is_listed = has_name(config_.stores, node->name());
    const bool stays = is_listed ? !node->contact().is_omitted : has_seat(node->name());
    if (stays && !find(node->name())) continue;
    ended.push_back(&*node);
    former_others_.splice(former_others_.end(), others_, node);
  }
  const auto add = [&](const NodeAddress& address) {
    const std::string& name = address.store.replica.store;
    if (find(name) || std::ranges::count(others_, name, &RemoteNode::name) > 0) return;
    begun.push_back(&others_.emplace_back(world_, *this, transports_, address,
                                          options_.failover.check_timeout,
                                          lease_period(options_.failover)));
  };
  std::ranges::for_each(config_.others, add);
  Names listed{state().primary};
  for (const MemberState& member : state().members) listed.push_back(member.name);
  for (const std::string& name : listed) {
    if (has_seat(name)) add({.store = {{.group = local().options().replica.group, .store = name}}});
  }
  for (Peer* const store : peers()) {
    store->has_seat = has_seat(store->name());
    store->is_leaving = !has_name(config_.stores, store->name());
  }
  update_targets();
  for (RemoteNode* const node : ended) node->disconnect();
  for (RemoteNode* const node : begun) loops_.spawn(node->run(background_));
}

Task<void> NodeSet::set_seat(const Context& context, const std::string& store, bool has_seat) {
  const std::uint64_t epoch = leader_ ? leader_->last_visible().epoch.number : 0;
  const Roles::Edit edit = [&](GroupState& state) -> Result<void> {
    if (state.log_epoch != epoch || state.epoch != duty_epoch_) return fail(primary_has_moved());
    set_seat_in(state, store, has_seat);
    if (has_seat || has_name(config_.stores, store)) return {};
    std::erase_if(state.members, [&store](const MemberState& each) { return each.name == store; });
    if (state.wanted == store) state.wanted.clear();
    return {};
  };
  const Context limited = context.with_timeout(lease_.patience());
  co_return co_await roles_.change(limited, edit);
}

// News.

void NodeSet::on_change(Peer& store) {
  if (leader_) leader_->update();
  if (RemoteNode* const primary = lease_.primary()) primary->report_progress();
  if (store.fault() == nullptr && duty_ == Duty::leading) return;
  if (store.fault() != nullptr && has_primary()) {
    for (RemoteNode& other : others_) other.check_soon();  // One may be about to take over.
  }
  if (store.fault() != nullptr || duty_ != Duty::following || !store.is_available() ||
      others_.front().is_opening())
    changed_.notify_all();
}

void NodeSet::on_message(RemoteNode& node, bool is_heartbeat) {
  if (leader_) leader_->update();
  if (!is_heartbeat || local().replica() == nullptr) return;
  const RemoteNode::Contact& contact = node.contact();
  const bool is_primary_failing =
      &node == lease_.primary() && contact.failure && node.fault() == nullptr;
  if (contact.heartbeat.wants_check || is_primary_failing) {
    for (Member& member : members_) member.check_soon();
  }
  changed_.notify_all();
}

void NodeSet::on_state(const GroupState& before) {
  for (Member& member : members_)
    member.set_paused(state().member(member.name()).is_paused && member.name() != state().primary);
  for (const Peer* const store : peers()) {
    const bool has_seat = has_seat_in(state(), store->name());
    if (before.log_epoch > 0 && has_seat_in(before, store->name()) != has_seat)
      log_seat(failures_, *store, has_seat);
  }
  update_nodes();
  for (RemoteNode& other : others_) other.hurry();
  lease_.wake();
  changed_.notify_all();
  if (state().epoch == before.epoch) return;
  obstacle_.reset();
  served_ = world_.mono_now();
  if (before.epoch == 0 || !observers_.on_move) return;
  const bool is_failover = state().failovers != before.failovers;
  MoveReport report{before.primary, state().primary, state().epoch,
                    is_failover ? MoveKind::failover : MoveKind::switchover};
  report.exact = !state().may_lack_commits;
  observers_.on_move(report);
}

Sender NodeSet::introduce(const std::string& store) {
  const Result<Member*> member = store.empty() ? &front() : find(store);  // A store may have left.
  return {.store = member ? (*member)->name() : store,
          .clock = {process_, world_.mono_now().time_since_epoch()},
          .count = ++messages_,
          .follower = member ? (*member)->state() : FollowerState(),
          .state_digest = roles_.digest()};
}

Heartbeat NodeSet::heartbeat(const std::string& store) {
  const Member& member = store.empty() ? front() : *find(store).value_or(&front());
  Heartbeat own{.report = member.report(),
                .finds_primary_dead = lease_.finds_primary_dead(),
                .is_stopping = is_stopping_,
                .settings = config_.settings,
                .release = std::string(kVersion),
                .secret_ids = secret_ids};
  // The configured primary matters only to a node that begins the first epoch.
  if (state().epoch > 1) own.settings.erase("primary");
  own.report.reads_locally =
      !has_primary() && &member == local_ && (reads_.is_leased() || reads_.is_recent());
  for (const RemoteNode& other : others_) {
    // A node without the coordinator cannot take over, so its complaint must move no primary.
    if (other.contact().failure && !lease_.coordinator_error())
      own.unreachable.push_back(other.name());
  }
  if (const Error* const fault = member.fault()) own.fault = *fault;
  if (!has_primary() || &member != &front()) return own;
  own.replication = replication();
  if (obstacle_ && own.fault) own.failover_hold = obstacle_->message();
  if (Result<void> ready = check_ready(Purpose::read); !ready) own.unserved = ready.error();
  return own;
}

std::optional<ReadGrant> NodeSet::grant_reads(const RemoteNode& node) {
  const MonoTime now = world_.mono_now();
  if (!leader_ || !leader_->has_committed() || !check_ready(Purpose::read) ||
      !lease_.is_confirmed(now) || node.contact().is_omitted)
    return std::nullopt;
  const ReadGrant grant{leader_->last_visible(), leader_->roster().grant_lease(node)};
  if (grant.has_lease) leased_until_ = now + kReadLease;
  return grant;
}

asio::awaitable<void> NodeSet::supervise(Context context) {
  while (context.check()) {
    const std::uint32_t epoch = state().epoch;
    Result<void> acted;
    if (const auto turn = co_await turn_.acquire(context, {}))
      acted = co_await Moves(*this, context).act();
    if (state().epoch != epoch) continue;
    set_obstacle(acted);
    failures_.record({"choose a primary", ""}, has_primary() ? acted : Result<void>());
    const RemoteNode* const primary = lease_.primary();
    // A primary that only serves reads must not keep the writes waiting forever.
    if (primary != nullptr ? primary->is_responsive() : leader_ && check_ready(Purpose::read))
      served_ = world_.mono_now();
    // A failing step must not be repeated at the pace of the heartbeats that it causes.
    const Context pause = context.with_timeout(kHeartbeatInterval);
    if (acted) {
      std::ignore = co_await changed_.wait(pause);
    } else {
      std::ignore = co_await changed_.wait_until(pause, [&] { return state().epoch != epoch; });
    }
  }
}

asio::awaitable<void> NodeSet::record_incidents(Context context) {
  while (co_await context.sleep(until_next(world_, 1s))) {
    if (state().epoch == 0) continue;
    const RemoteNode* const primary = lease_.primary();
    const IncidentWatch::Facts facts{
        .is_leading = leader_ && has_primary() && lease_.check_serving(),
        .primary_restarts = primary != nullptr ? primary->contact().restarts : 0};
    const IncidentLog before = state().incidents;
    roles_.learn_incidents(observe_incidents(before, facts));
    // A witness is polled rarely, and a restart of all nodes would forget the news until then.
    if (!facts.is_leading || state().incidents == before || lease_.coordinator_error()) continue;
    const Context brief = context.with_timeout(1s);
    std::ignore = co_await roles_.sync(brief);  // The lease repeats and reports a failure.
  }
}

// The status.

std::optional<Replication> NodeSet::replication() const {
  if (has_primary()) return duty_epoch_ == state().epoch ? ReplicaSet::replication() : std::nullopt;
  const RemoteNode* const primary = lease_.primary();
  if (primary == nullptr || primary->fault() != nullptr) return std::nullopt;
  return primary->contact().heartbeat.replication;
}

void NodeSet::add_roles(GroupStatus& status) const {
  status.epoch = state().epoch;
  describe_state(state(), status);
  if (lease_.coordinator_error() && roles_.is_shared())
    status.coordinator_error = lease_.coordinator_error()->to_string();
  std::vector<const Peer*> stores;
  for (const Member& member : members_) stores.push_back(&member);
  for (const RemoteNode& other : others_) stores.push_back(&other);
  const Names vouched = find_vouched(policy(), stores, state().primary);
  for (TargetStatus& target : status.targets) {
    if (!target.is_known &&
        (state().member(target.name).is_in_sync() || has_name(vouched, target.name)))
      target.standing = Standing::in_sync;
    if (target.name != local().name()) continue;
    target.reads_locally = reads_.is_leased() || reads_.is_recent();
    if (const RemoteNode* const primary = lease_.primary()) target.round_trip = primary->latency();
  }
  std::optional<Error> unserved;
  if (const RemoteNode* const primary = lease_.primary()) {
    const Heartbeat& news = primary->contact().heartbeat;
    unserved = news.unserved;
    if (primary->is_responsive() && !news.failover_hold.empty())
      status.failover_hold = {news.failover_hold, std::nullopt};
  } else if (const Result<void> ready = check_ready(Purpose::read); !ready) {
    unserved = ready.error();
  }
  if (!unserved || status.primary_health != Health::healthy) return;
  const bool is_new = world_.mono_now() < roles_.since() + lease_.patience();
  status.primary_health = is_new ? Health::unknown : Health::unhealthy;
  status.primary_error = unserved->to_string();
}

// Clients.

Result<void> NodeSet::check_ready(Purpose purpose) const {
  GODWIT_CHECK(lease_.check_serving());
  const bool is_ready =
      duty_epoch_ == state().epoch &&
      (purpose == Purpose::read ? duty_ == Duty::leading || duty_ == Duty::reading
                                : duty_ == Duty::leading && !is_moving_ && !has_stopped_);
  if (is_ready) return {};
  if (!obstacle_) return fail(Code::unavailable, "the primary is not ready yet");
  // A client would take the failed condition of a succession for the condition of its own write.
  if (obstacle_->code() != Code::precondition_failed) return fail(*obstacle_);
  return fail(Error(Code::unavailable, obstacle_->message()).caused_by(*obstacle_));
}

/// Returns false once a failover, or the start of an epoch, should have ended.
bool NodeSet::is_worth_waiting() const {
  return !obstacle_ && !has_stopped_ && world_.mono_now() < served_ + 10s + 3 * lease_.patience();
}

Task<void> NodeSet::await_ready(const Context& context, Purpose purpose) {
  const MonoTime begun = world_.mono_now();
  // A read may show any state since its request's arrival, so all its calls share a confirmation.
  const Trace* const request = purpose == Purpose::read ? context.trace().get() : nullptr;
  const MonoTime since = request != nullptr ? request->arrival().value_or(begun) : begun;
  while (has_primary()) {
    Result<void> ready = check_ready(purpose);
    // A write would fail at a store that is about to be replaced.
    if (ready && purpose == Purpose::write && local().fault() != nullptr && is_worth_waiting() &&
        policy().fails_over && world_.mono_now() < begun + 10s)
      ready = fail(*local().fault());
    if (ready && lease_.is_confirmed(since)) co_return ready;
    if (ready) ready = co_await lease_.confirm(context, since);
    if (ready) continue;
    Result<void> waited = ready;
    if (is_moving_ || is_worth_waiting())
      waited = co_await changed_.wait(context, world_.mono_now() + kHeartbeatInterval);
    if (!waited) co_return fail(std::move(waited).error().with(Outcome::not_applied));
  }
  co_return fail(primary_has_moved());
}

Task<std::shared_ptr<Leader>> NodeSet::leader(const Context& context) {
  GODWIT_CO_CHECK(co_await await_ready(context, Purpose::write));
  co_return leader_;
}

Task<void> NodeSet::await_readable(const Context& context) {
  GODWIT_CO_CHECK(co_await await_ready(context, Purpose::read));
  const std::shared_ptr<Leader> leader = leader_;
  if (!leader || leader->has_committed()) co_return Result<void>();
  GODWIT_CO_CHECK(co_await leader->wait_for_first_commit(context));
  co_return co_await await_ready(context, Purpose::read);
}

// A commit that has needed a target is safe, because a successor has that target's promise.
Task<void> NodeSet::confirm(const Context& context, const Leader& leader) {
  const MonoTime committed = world_.mono_now();
  while (policy().may_commit_alone()) {
    if (&leader == handed_over_) break;
    if (&leader != leader_.get() || duty_epoch_ != state().epoch)
      co_return fail(primary_has_moved());
    Result<void> confirmed = lease_.check_serving();
    if (confirmed) confirmed = co_await lease_.confirm(context, committed);
    if (confirmed) break;
    if (!is_worth_waiting()) co_return confirmed;
    GODWIT_CO_CHECK(co_await changed_.wait(context, world_.mono_now() + kHeartbeatInterval));
  }
  co_return Result<void>();
}

Task<RemoteNode*> NodeSet::locate(const Context& context) {
  while (!has_primary()) {
    RemoteNode* const primary = lease_.primary();
    if (state().epoch > 0 && primary != nullptr && primary->is_responsive()) co_return primary;
    Result<void> waited;
    const Error* const fault = primary != nullptr ? primary->fault() : nullptr;
    const bool is_misconfigured = fault != nullptr && (fault->code() == Code::invalid_argument ||
                                                       primary->contact().is_omitted);
    if (is_worth_waiting() && !is_misconfigured) {
      waited = co_await changed_.wait(context, world_.mono_now() + kHeartbeatInterval);
    } else if (fault == nullptr) {
      waited = fail(Code::unavailable, "no node knows yet which store is the primary");
    } else {
      waited = fail(Code::unavailable, fmt::format("the primary {} is unavailable: {}",
                                                   primary->name(), fault->message()));
    }
    if (!waited) co_return fail(std::move(waited).error().with(Outcome::not_applied));
  }
  co_return nullptr;
}

Task<void> NodeSet::await_following(const Context& context, const Member& store,
                                    const Peer& primary) {
  const auto is_primary = [&] { return state().epoch > 0 && state().primary == primary.name(); };
  GODWIT_CO_CHECK(co_await changed_.wait_until(
      context, [&] { return !is_primary() || duty_ == Duty::following; }));
  if (!is_primary()) co_return fail(primary_has_moved());
  if (store.is_available()) co_return Result<void>();
  co_return fail(store.fault() != nullptr
                     ? *store.fault()
                     : Error(Code::unavailable, "the store is paused or opening"));
}

// Operators.

Task<MoveReport> NodeSet::move_primary(const Context& context, const MoveOptions& options) {
  if (!options.to.empty() && !has_name(config_.stores, options.to))
    co_return fail(Code::not_found, fmt::format("the group has no store '{}'", options.to));
  const bool is_failover = options.kind == MoveKind::failover;
  RemoteNode* primary = lease_.primary();
  if (!is_failover) {
    GODWIT_CO_TRY(primary, co_await locate(context));
  }
  // A living primary steps down by itself.
  if (primary != nullptr && primary->is_responsive()) {
    auto answer = co_await primary->query<MoveReport>(context, "move", options);
    if (answer || !is_failover) co_return answer ? *std::move(answer) : fail(answer.error());
  }
  if (!is_failover) GODWIT_CO_CHECK(co_await await_ready(context, Purpose::write));
  // The successor may have restarted since the last heartbeat.
  const auto successor = std::ranges::find(others_, options.to, &RemoteNode::name);
  if (successor != others_.end() && !successor->is_available())
    co_await successor->exchange(context);
  if (is_failover) {
    const Context limited = context.with_timeout(lease_.patience());
    GODWIT_CO_CHECK(co_await roles_.sync(limited));
  }
  const std::uint32_t epoch = state().epoch;
  GODWIT_CO_TRY(KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  if (cancels_failback(options_.failover, state(), state().primary, options))
    co_return co_await Moves(*this, context).stay(options);
  if (state().epoch != epoch || options.to == state().primary)
    co_return fail(Code::precondition_failed, fmt::format("'{}' is the primary", state().primary));
  Moves moves(*this, context);
  if (is_failover) co_return co_await moves.fail_over(options);
  co_return co_await moves.switch_over(options);
}

Task<void> NodeSet::pause_failover(const Context& context, bool is_paused) {
  const Roles::Edit edit = [is_paused](GroupState& state) -> Result<void> {
    state.epoch = std::max(state.epoch, 1U);
    state.failover_is_paused = is_paused;
    return {};
  };
  co_return co_await roles_.change(context, edit);
}

Task<void> NodeSet::pause_target(const Context& context, const std::string& name, bool is_paused) {
  const Roles::Edit edit = [&](GroupState& state) -> Result<void> {
    if (!has_name(config_.stores, name) || name == state.primary)
      return fail(Code::not_found, fmt::format("the group has no target '{}'", name));
    state.epoch = std::max(state.epoch, 1U);
    state.edit(name).is_paused = is_paused;
    return {};
  };
  co_return co_await roles_.change(context, edit);
}

void NodeSet::begin_stop() {
  is_draining_ = true;
  changed_.notify_all();
}

asio::awaitable<void> NodeSet::hand_over(const Context& context) {
  begin_stop();
  is_stopping_ = true;
  co_await exchange_news(context, others_);
  if (!has_primary() || !policy().fails_over || state().failover_is_paused) co_return;
  const auto turn = co_await turn_.acquire(context, {});
  if (!turn || !leader_) co_return;
  co_await Moves(*this, context).hand_over();
}

asio::awaitable<void> NodeSet::stop_serving(const Context& context) {
  // The calls that other nodes have sent before they learned of the new primary get a response.
  if (handed_over_ != nullptr)
    std::ignore = co_await context.sleep(options_.failover.check_timeout / 2);
  has_stopped_ = true;
  changed_.notify_all();
  const std::shared_ptr<Leader> leader = leader_;
  if (!leader || !has_primary()) co_return;
  const Context limited = context.with_timeout(2 * lease_.patience());
  const Result<void> named = co_await leader->roster().name_only_complete_targets(limited);
  failures_.report({"record the targets that lag", ""}, named);
  co_await Moves(*this, limited).set_veto();
  if (named) co_await Moves(*this, limited).lift_veto();
  // The other nodes enforce the veto even if the coordinator has missed it.
  const Context last = context.with_timeout(options_.failover.check_timeout);
  if (state().veto.changes > 0) co_await exchange_news(last, others_);
}

}  // namespace godwit::log
