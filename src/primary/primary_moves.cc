#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "primary/primary_replica.h"

// PrimaryReplica: switchover and failover.
namespace godwit::primary {
namespace {

constexpr Duration kPollInterval = std::chrono::milliseconds(5);
/// Maximum number of keys per feed page.
constexpr std::size_t kPage = 1000;
/// During a failover, the timeout for abandoned writes to end and for other nodes to report keys.
constexpr Duration kOtherNodesTimeout = std::chrono::milliseconds(500);

/// Describes a role change for operators, including the writes that may be lost.
std::string story_of(const MoveReport& report) {
  constexpr std::size_t kMaxNamedKeys = 20;
  std::string story = "from " + report.from;
  if (report.at_risk.empty()) {
    return report.exact ? story
                        : story +
                              "; writes that no target acknowledged are at risk until the old "
                              "primary returns";
  }
  const std::size_t count = report.at_risk.size();
  story += "; at risk until the old primary returns: " +
           (count == 1 ? "a write to " : std::to_string(count) + " writes, to ");
  for (std::size_t i = 0; i < std::min(count, kMaxNamedKeys); ++i) {
    story += (i == 0 ? "'" : ", '") + report.at_risk[i].key + "'";
  }
  return count > kMaxNamedKeys ? story + " and others" : story;
}

/// Waits until `target` has applied everything that the primary has now.
Task<void> until_caught_up(const Context& context, replica::Peer& primary,
                           const replica::Peer& target) {
  GODWIT_CO_TRY(const catalog::Page feed,
                co_await primary.read_feed(context, catalog::kEndOfFeed, 1));
  while (true) {
    const catalog::ReplicaState& own = primary.self();
    if (catalog::position_of(own.read_by, target.self().id) >= feed.end) co_return Result<void>();
    const std::uint64_t waiting = target.self().clock.lacks_of(own.clock);
    const auto waited = co_await context.sleep(kPollInterval);
    if (waited) continue;
    co_return fail(Error(waited.error().code(), "'" + target.name() + "' has not caught up (" +
                                                    std::to_string(waiting) +
                                                    " writes): nothing was changed")
                       .with_hint("try again when the target's lag is small, or allow more time"));
  }
}

/// Returns the keys that `target` has not yet read from the primary's feed, and the keys being
/// written, each with the time of its change.
Task<std::map<std::string, HybridTime>> unread_by(const Context& context, replica::Replica& primary,
                                                  const replica::Peer& target, HybridTime now) {
  std::map<std::string, HybridTime> keys;
  for (const auto& [key, write] : primary.status().pending) keys[key] = now;
  catalog::Page page{.end = catalog::position_of(primary.self().read_by, target.self().id)};
  while (!page.is_last) {
    GODWIT_CO_TRY(page, co_await primary.read_feed(context, page.end, kPage));
    for (const catalog::FeedEntry& each : page.offers) keys[each.key] = HybridTime{each.position};
  }
  co_return keys;
}

/// Returns true if `store` responds and has applied `record`.
asio::awaitable<bool> is_known_at(const Context& context, replica::Peer& store,
                                  const std::string& key, const catalog::Record& record) {
  const auto known = co_await store.read_key(context, key);
  co_return known && !is_news(record, known->record);
}

/// Waits for a store that has just recovered, which stays unhealthy until it passes two checks.
asio::awaitable<void> until_checked(const Context& context, const Member& store) {
  const Context patient = context.with_timeout(std::chrono::seconds(5));
  for (Result<void> slept; slept && store.health.health() == Health::unhealthy;) {
    slept = co_await patient.sleep(kPollInterval);
  }
}

asio::awaitable<void> record_if_unreachable(Context context, Member& member, Duration timeout,
                                            std::set<std::string>& silent) {
  const auto answer = co_await ping(context, member, timeout);
  if (!answer) silent.insert(member.name());
}

}  // namespace

// Choosing the new primary.

/// Returns the targets whose store or node does not respond.
asio::awaitable<std::set<std::string>> PrimaryReplica::unreachable_targets(const Context& context) {
  std::set<std::string> silent;
  TaskGroup pings(world_.executor());
  for (Member* const member : stores_->replicas().members()) {
    if (member->name() == role_.primary()) continue;
    pings.spawn(record_if_unreachable(context, *member, options_.failover.check_timeout, silent));
  }
  co_await pings.join();
  for (OtherNode* const node : options_.nodes) {
    const auto* const other = lease_->find(node->replica().name());
    if (other->failure || !other->heard.store_is_reachable) silent.insert(node->replica().name());
  }
  silent.erase(role_.primary());
  co_return silent;
}

/// Returns why `target` cannot become the primary, or an empty string if it can.
std::string PrimaryReplica::why_not(const replica::Peer& target,
                                    const std::set<std::string>& silent) const {
  if (target.name() == role_.primary()) return "is the primary already";
  if (stores_->replicas().role_of(target.name()).is_read_replica) return "is a read replica";
  if (target.self().is_paused) return "is paused";
  if (silent.contains(target.name())) return "is unreachable";
  if (const auto member = stores_->replicas().find(target.name())) {
    return (*member)->health.health() == Health::unhealthy ? "is not healthy" : "";
  }
  const Heartbeat& heard = lease_->find(target.name())->heard;
  if (!heard.coordinator_is_reachable) return "cannot use etcd";
  return heard.is_stopping ? "is stopping" : "";
}

/// Returns `wanted`, or if it is empty the most up-to-date eligible target, then by priority.
Result<replica::Peer*> PrimaryReplica::candidate(const std::string& wanted,
                                                 const std::set<std::string>& silent) const {
  std::vector<replica::Peer*> stores = stores_->replicas().peers();
  if (!wanted.empty()) {
    const auto found = std::ranges::find(stores, wanted, &replica::Peer::name);
    if (found == stores.end()) return std::unexpected(stores_->replicas().find(wanted).error());
    const std::string reason = why_not(**found, silent);
    if (reason.empty()) return *found;
    return fail(Error(Code::precondition_failed, "'" + wanted + "' " + reason)
                    .with_hint("`godwit status` shows each store"));
  }
  catalog::Clock all;
  for (const replica::Peer* const each : stores) all.join(each->self().clock);
  std::ranges::sort(stores, {}, [&](const replica::Peer* each) {
    return std::tuple(each->self().clock.lacks_of(all),
                      stores_->replicas().role_of(each->name()).priority, each->name());
  });
  std::string reasons;
  for (replica::Peer* const each : stores) {
    const std::string reason = why_not(*each, silent);
    if (reason.empty()) return each;
    if (each->name() == role_.primary()) continue;
    reasons += (reasons.empty() ? "" : "; ") + each->name() + " " + reason;
  }
  return fail(Code::unavailable, "no target can become primary: " + reasons);
}

/// Checks that enough targets respond for an automatic failover. An unreachable node cannot tell
/// the new primary which writes it has acknowledged.
Result<void> PrimaryReplica::check_enough_reachable(const std::set<std::string>& silent) const {
  const std::size_t targets = stores_->replicas().peers().size() - 1;
  if (silent.size() == targets) return fail(Code::unavailable, "no target is reachable either");
  if (!lease_) return {};
  const GroupOptions& group = stores_->options();
  const bool may_hide = group.mode == Mode::semi_sync && silent.size() >= group.min_sync_replicas;
  if (2 * silent.size() < targets && !may_hide) return {};
  return fail(Code::unavailable,
              *silent.begin() + " is also unreachable and may hold writes that no other store has");
}

// Changing the primary.

/// Adds to `report` the writes that `to` lacks and that no reachable target can supply.
Task<void> PrimaryReplica::find_at_risk(const Context& context, replica::Peer& to,
                                        const std::set<std::string>& silent,
                                        MoveReport& report) const {
  const Member* const here = locate().here;
  if (here == nullptr) {
    // The keys are known only to the catalog of the failed node.
    report.lacking = to.self().clock.lacks_of(primary_peer().self().clock);
    report.exact = false;
    co_return Result<void>();
  }
  replica::Replica& primary = *here->replica;
  std::vector<replica::Peer*> others = stores_->replicas().peers();
  std::erase_if(others, [&](const replica::Peer* each) {
    return each == &primary || each == &to || silent.contains(each->name());
  });
  const HybridTime now = stores_->replicas().clock().last();
  GODWIT_CO_TRY(const auto unread, co_await unread_by(context, primary, to, now));
  const Context patient = lease_ ? context.with_timeout(kOtherNodesTimeout) : context;
  for (const auto& [key, changed] : unread) {
    if (key.starts_with(kOwnKeys)) continue;
    GODWIT_CO_TRY(const auto record, co_await primary.record_of(key, replica::Pending::included));
    bool is_safe = co_await is_known_at(patient, to, key, record);
    if (is_safe) continue;
    ++report.lacking;
    for (replica::Peer* const other : others) {
      if (!is_safe) is_safe = co_await is_known_at(patient, *other, key, record);
    }
    if (is_safe) continue;
    const auto* const last = chosen(ConflictPolicy::last_write_wins, record.versions);
    const catalog::Version removal{.dot = {}, .time = changed};
    const catalog::Version& version = last == nullptr ? removal : *last;
    report.at_risk.push_back({.key = key,
                              .version = replica::public_version(version, primary.region()),
                              .removal = last == nullptr});
  }
  report.backfilled = report.lacking - report.at_risk.size();
  report.exact = report.at_risk.empty() || patient.check().has_value();
  co_return Result<void>();
}

/// Blocks writes once `to` has nearly caught up, and returns when it has all writes.
Task<void> PrimaryReplica::drain_to(const Context& context, const MoveOptions& options,
                                    const replica::Peer& to) {
  replica::Peer& primary = primary_peer();
  const auto in_flight = [](const Error& error) {
    return fail(Error(error.code(), "a write is still in flight: nothing was changed")
                    .with_hint("try again, or allow more time"));
  };
  // Large uploads and the backlog can take a long time, so do not block other calls yet.
  Context patient = context.with_timeout(options.patience);
  Result<void> waited;
  while (waited && uploads_ > 0) waited = co_await patient.sleep(kPollInterval);
  if (!waited) co_return in_flight(waited.error());
  GODWIT_CO_CHECK(co_await until_caught_up(patient, primary, to));
  patient = context.with_timeout(options.patience);
  waited = co_await role_.block_writes(patient);
  while (waited && primary.uncommitted_writes() > 0) waited = co_await patient.sleep(kPollInterval);
  if (!waited) co_return in_flight(waited.error());
  co_return co_await until_caught_up(patient, primary, to);
}

/// Changes the primary. Runs on the primary's node, or on any node if the primary's node is
/// unreachable. Leaves writes blocked; the caller releases them.
Task<MoveReport> PrimaryReplica::move_from_here(const Context& context,
                                                const MoveOptions& options) {
  const bool is_here = locate().here != nullptr;
  const bool is_failover = options.kind == MoveKind::failover;
  MoveReport report{.from = role_.primary(),
                    .epoch = role_.epoch() + 1,
                    .kind = options.kind,
                    .automatic = options.automatic};
  const auto check_unmoved = [&]() -> Result<void> {
    if (role_.epoch() + 1 == report.epoch) return {};
    return fail(Code::precondition_failed,
                "'" + role_.primary() + "' has become primary in the meantime");
  };
  std::set<std::string> silent;
  if (is_failover || options.to.empty() || lease_) {
    silent = co_await unreachable_targets(context);
  } else if (const auto named = stores_->replicas().find(options.to)) {
    co_await record_if_unreachable(context, **named, options_.failover.check_timeout, silent);
    if (silent.empty()) co_await until_checked(context, **named);
  }
  GODWIT_CO_CHECK(check_unmoved());
  if (options.automatic) GODWIT_CO_CHECK(check_enough_reachable(silent));
  GODWIT_CO_TRY(replica::Peer* const to, candidate(options.to, silent));
  report.to = to->name();
  if (options.dry_run) {
    GODWIT_CO_CHECK(co_await find_at_risk(context, *to, silent, report));
    // A switchover would wait for the missing writes, so none are at risk.
    if (!is_failover) report.at_risk.clear();
    co_return report;
  }
  if (is_failover && is_here) {
    role_.give_up();
    // A write that is blocked on its client may not end in time. Its key is reported as at risk.
    (void)co_await role_.block_writes(context.with_timeout(kOtherNodesTimeout));
  }
  if (is_failover) GODWIT_CO_CHECK(co_await find_at_risk(context, *to, silent, report));
  if (!is_failover) GODWIT_CO_CHECK(co_await drain_to(context, options, *to));
  GODWIT_CO_CHECK(check_unmoved());
  if (is_here) {
    if (lease_) lease_->step_down();
    GODWIT_CO_CHECK(co_await role_.move(context, role_.state(), report.to, options.kind));
  } else {
    GODWIT_CO_CHECK(co_await lease_->replace_primary(context, report.to, options));
  }
  note_move(story_of(report));
  co_return report;
}

Task<MoveReport> PrimaryReplica::move_primary(const Context& context, const MoveOptions& options) {
  GODWIT_CO_CHECK(stores_->replicas().check_membership());
  if (locate().there != nullptr && !options.automatic) {
    co_await lease_->exchange(context, primary_peer().name());
  }
  if (OtherNode* const node = locate().there; node != nullptr && !options.automatic) {
    auto answers = check_serving();
    if (answers && !lease_->find(role_.primary())->heard.coordinator_is_reachable) {
      answers = fail(Code::unavailable, "the primary " + role_.primary() + " cannot use etcd");
    }
    if (answers) {
      auto moved = co_await node->move_primary(context, role_.state(), options);
      co_await lease_->exchange(context, node->replica().name());
      co_return moved;
    }
    if (options.kind == MoveKind::switchover) {
      co_return fail(std::move(answers).error().with_hint(
          "`godwit failover` does not need the current primary"));
    }
  }
  if (options.dry_run) co_return co_await move_from_here(context, options);
  if (options_.has_etcd && lease_->trouble()) {
    co_return fail(Code::unavailable, "etcd is unreachable: " + lease_->trouble()->to_string());
  }
  if (std::exchange(is_moving_, true)) {
    co_return fail(Code::precondition_failed, "another switchover or failover is in progress");
  }
  auto moved = co_await move_from_here(context, options);
  is_moving_ = false;
  if (role_.is_held()) role_.release_writes();
  co_return moved;
}

asio::awaitable<void> PrimaryReplica::hand_over(const Context& context) {
  if (!lease_) co_return;
  lease_->set_stopping();
  const bool is_wanted = options_.failover.automatic && !role_.state().failover_is_paused;
  // Refresh the view of the other nodes, which may be stopping too.
  co_await lease_->exchange_all(context);
  if (is_wanted && locate().here != nullptr) {
    const MoveOptions options;
    const auto moved = co_await move_primary(context, options);
    if (!moved) {
      events().emit({.type = EventType::failover_failed,
                     .target = role_.primary(),
                     .message = "the primary is stopping, and the switchover failed: " +
                                moved.error().message()});
    }
    co_await lease_->exchange_all(context);
    // Requests that other nodes forwarded before they learned of the change are still in flight.
    (void)co_await context.sleep(options_.failover.check_timeout / 2);
  }
  co_await stores_->finish_copies(context);
}

Result<void> PrimaryReplica::check_may_change() const {
  if (lease_) {
    return fail(Error(Code::unsupported, "each store of this group is served by its own daemon")
                    .with_hint("to add or remove a target, change all configs and restart"));
  }
  if (!is_moving_) return {};
  return fail(Code::precondition_failed,
              "a switchover, a failover or a change of targets is in progress");
}

Task<void> PrimaryReplica::add_target(const Context& context, ReplicaStore store,
                                      const TargetRole& role) {
  GODWIT_CO_CHECK(check_may_change());
  role_.add_store(store.name);
  is_moving_ = true;
  auto added = co_await stores_->add_store(context, std::move(store), role);
  is_moving_ = false;
  co_return added;
}

Task<void> PrimaryReplica::remove_target(const std::string& target) {
  GODWIT_CO_CHECK(check_may_change());
  GODWIT_CO_CHECK(stores_->replicas().pair_of(target));
  const GroupOptions& group = stores_->options();
  const auto counts = [&](const Member* each) {
    const std::string& name = each->name();
    return name != target && name != role_.primary() &&
           !stores_->replicas().role_of(name).is_read_replica;
  };
  const auto left = std::ranges::count_if(stores_->replicas().members(), counts);
  if (group.mode == Mode::semi_sync && std::cmp_less(left, group.min_sync_replicas)) {
    co_return fail(Code::invalid_argument,
                   "min_sync_replicas is " + std::to_string(group.min_sync_replicas) + ", but " +
                       std::to_string(left) + " targets would be left to acknowledge");
  }
  co_return co_await stores_->remove_store(target);
}

Task<void> PrimaryReplica::pause_failover(const Context& context, bool is_paused) {
  const PrimaryRole::Edit pause = [is_paused](GroupState& state) -> Result<void> {
    state.failover_is_paused = is_paused;
    return {};
  };
  auto changed = co_await role_.change(context, pause);
  if (changed || !options_.has_etcd) co_return changed;
  co_return fail(std::move(changed).error().with_context("etcd"));
}

}  // namespace godwit::primary
