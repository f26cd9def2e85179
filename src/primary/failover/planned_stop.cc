#include "primary/failover/planned_stop.h"

#include "group/commit_tracker.h"

namespace godwit::primary {
namespace {

/// How long `hold_failover` waits for the writes in flight, and then for their catalog commits.
constexpr Duration kLastWritesTimeout = std::chrono::seconds(1);

}  // namespace

asio::awaitable<void> PlannedStop::hand_over(const Context& context) {
  return lease_.leave(context, [this, &context] { return switch_over(context); });
}

asio::awaitable<void> PlannedStop::switch_over(const Context& context) {
  const MoveOptions options{.is_temporary = true};
  const auto moved = co_await mover_.move(context, options);
  if (moved) co_return;
  node_.group.events().emit({.type = EventType::failover_failed,
                             .target = node_.role.primary(),
                             .message = "the primary is stopping, and the switchover failed: " +
                                        moved.error().message()});
}

Task<void> PlannedStop::hold_failover(const Context& context) {
  const ReplicaSet& replicas = node_.group.replicas();
  PrimaryRole& role = node_.role;
  const group::GroupOptions& options = replicas.options();
  const bool is_async = options.mode == Mode::async;
  // Commits do not wait for a target that is behind, and only an operator may weaken `sync`.
  const bool needs_all_targets =
      options.mode == Mode::sync && options.on_insufficient_acks == OnInsufficientAcks::fail;
  if (options.remote.empty() || needs_all_targets || (!is_async && weak_writes_.empty()))
    co_return Result<void>();
  const Member* const primary = lease_.locate_primary().local;
  // A primary whose store has failed is replaced whether or not its node stops.
  if (primary == nullptr || lease_.is_primary_lost()) co_return Result<void>();

  const auto is_idle = [&role] { return !role.is_reconfiguring(); };
  GODWIT_CO_CHECK(co_await role.availability().wait_until(context, is_idle));
  role.begin_reconfiguration();
  const Context brief = context.with_timeout(kLastWritesTimeout);
  if (!co_await role.block_writes(brief)) role.abandon_primary();
  const Context bounded = context.with_timeout(kLastWritesTimeout);
  const Result<catalog::FeedPosition> end = co_await primary->replica->feed_end(bounded);
  const std::function<bool(const replica::Peer&)> lacks_writes = [&](const replica::Peer& target) {
    if (end && group::applied_position(replicas, *primary, target) >= *end) return false;
    return is_async || !target.self().clock.covers(weak_writes_);
  };
  co_return co_await members_.drop_lagging(context, lacks_writes);
}

}  // namespace godwit::primary
