#include "primary/failover/planned_stop.h"

#include "group/commit_tracker.h"

namespace godwit::primary {
namespace {

/// How long `finish` waits for the writes in flight, and then for their catalog commits.
constexpr Duration kLastWritesTimeout = std::chrono::seconds(1);
/// Interval between checks of the targets, which send no signal, while a veto waits for them.
constexpr Duration kVetoCheckInterval = std::chrono::milliseconds(100);

}  // namespace

asio::awaitable<void> PlannedStop::run(Context context) {
  FailoverVeto sent;
  const auto may_lift = [this] { return has_veto() && !is_stopping_; };
  const auto has_work = [&] {
    return may_lift() || (is_stopping_ && has_veto() && role_.state().veto != sent);
  };
  while (context.check()) {
    if (!co_await role_.availability().wait_until(context, has_work)) break;
    if (may_lift()) {
      const auto is_safe = co_await are_writes_safe(context);
      if (!is_safe || !may_lift()) {
        co_await role_.sleep(context, kVetoCheckInterval);
        continue;
      }
      role_.lift_veto();
    }
    // After an error, the regular calls of any node bring the coordinator up to date.
    sent = role_.state().veto;
    const Context limited = context.with_timeout(patience_with(role_.coordinator()));
    const Result<void> synced = co_await role_.sync(limited);
    if (!context.check()) break;
    node_.group.replicas().failures().report({"record a planned stop", ""}, synced);
    node_.group.options().log->write(
        LogLevel::info,
        sent.is_set ? "automatic failover waits until the targets hold all acknowledged writes"
                    : "automatic failover no longer waits for the targets",
        {});
  }
}

void PlannedStop::record_inherited_writes(const Member& primary) {
  if (inherited_in_ == role_.epoch()) return;
  weak_writes_ = begun_writes(primary);
  if (primary.replica->readiness().is_known) inherited_in_ = role_.epoch();
}

void PlannedStop::record_weak_write(const Member& primary) {
  weak_writes_.join(begun_writes(primary));
  if (is_stopping_ && replaceable_primary() != nullptr) role_.set_veto();
}

void PlannedStop::begin() {
  is_stopping_ = true;
  const Member* const primary = replaceable_primary();
  // A primary whose store has failed is replaced whether or not its node stops.
  if (primary == nullptr || lease_.is_primary_lost()) return;
  record_inherited_writes(*primary);
  if (!members_.would_failover_find(std::bind_front(&PlannedStop::has_weak_writes, this)))
    role_.set_veto();
}

asio::awaitable<void> PlannedStop::hand_over(const Context& context) {
  begin();
  co_await lease_.leave(context, [this, &context] { return switch_over(context); });
}

asio::awaitable<void> PlannedStop::switch_over(const Context& context) {
  const MoveOptions options{.is_temporary = true};
  const auto moved = co_await mover_.move(context, options);
  if (moved) co_return;
  node_.group.events().emit({.type = EventType::failover_failed,
                             .target = role_.primary(),
                             .message = "the primary is stopping, and the switchover failed: " +
                                        moved.error().message()});
}

Task<void> PlannedStop::finish(const Context& context) {
  begin();  // this node may have been promoted during its drain
  if (!has_veto()) co_return Result<void>();
  const auto is_idle = [this] { return !role_.is_reconfiguring(); };
  GODWIT_CO_CHECK(co_await role_.availability().wait_until(context, is_idle));
  role_.begin_reconfiguration();
  const Context brief = context.with_timeout(kLastWritesTimeout);
  if (!co_await role_.block_writes(brief)) role_.abandon_primary();
  if (co_await are_writes_safe(context)) role_.lift_veto();

  TaskGroup heartbeats(node_.world.executor());
  for (const replica::RemoteReplica* const other : node_.group.options().remote)
    heartbeats.spawn(lease_.refresh(context, other->name()));
  const Result<void> synced = co_await role_.sync(context);
  co_await heartbeats.join();
  co_return synced;
}

/// Returns the primary if this process serves it, and another node could replace it automatically.
const Member* PlannedStop::replaceable_primary() const {
  const bool is_replaceable = !node_.group.options().remote.empty() &&
                              lease_.check_automatic_failover() &&
                              node_.group.replicas().check_membership();
  return is_replaceable ? lease_.locate_primary().local : nullptr;
}

bool PlannedStop::has_veto() const {
  return role_.state().veto.is_set && node_.group.replicas().check_membership() &&
         lease_.locate_primary().local != nullptr;
}

bool PlannedStop::has_weak_writes(const replica::Peer& target) const {
  // The stop of an `async` primary must keep all writes, even those that are yet to come.
  if (is_stopping_ && node_.group.options().mode == Mode::async) return false;
  return inherited_in_ == role_.epoch() && target.self().clock.covers(weak_writes_);
}

/// Returns true if the primary is local, and a failover would keep the writes that need the veto.
asio::awaitable<bool> PlannedStop::are_writes_safe(const Context& context) {
  const Member* const primary = lease_.locate_primary().local;
  if (primary == nullptr || !primary->replica->readiness().is_known) co_return false;
  record_inherited_writes(*primary);
  const Context brief = context.with_timeout(kLastWritesTimeout);
  const Result<catalog::FeedPosition> end = co_await primary->replica->feed_end(brief);
  if (primary != lease_.locate_primary().local) co_return false;
  co_return members_.would_failover_find([&](const replica::Peer& target) {
    return has_weak_writes(target) ||
           (end && group::applied_position(node_.group.replicas(), *primary, target) >= *end);
  });
}

}  // namespace godwit::primary
