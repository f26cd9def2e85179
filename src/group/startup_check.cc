#include "group/startup_check.h"

#include <algorithm>

#include "group/ping.h"
#include "replica/trust/restored.h"

namespace godwit::group {
namespace {

asio::awaitable<void> add_if_outdated(const Context& context, Member& member,
                                      std::vector<Member*>& outdated) {
  const auto is_outdated = co_await member.replica->trust().is_outdated(context);
  if (is_outdated.value_or(false)) outdated.push_back(&member);
  // Otherwise requests would wait for a hung store again, until its first health check ends.
  if (!is_outdated && is_outdated.error().code() == Code::timed_out)
    member.health.record(fail(Error(is_outdated.error())));
}

/// Overwrites the markers of `members`, so that the previous `data_dir` counts as outdated. Only
/// logs errors, because each marker is written again once its store is compared with its catalog.
asio::awaitable<void> claim_markers(const Context& context, ReplicaSet& replicas,
                                    const std::vector<Member*>& members) {
  const Context bounded = context.with_timeout(replicas.options().health_check_timeout);
  for (Member* const member : members) {
    const Result<void> claimed = co_await member->replica->trust().claim(bounded);
    replicas.failures().report({"claim the store", member->name()}, claimed);
  }
}

/// Returns true if one process serves all stores of a group without a primary. Such a group merges
/// concurrent writes, so it need not wait for the previous process.
bool claims_without_waiting(const GroupOptions& options) {
  return options.other_process_timeout > Duration::zero() && options.primary.empty() &&
         !options.remembers_state;
}

}  // namespace

asio::awaitable<void> StartupCheck::read_markers(const Context& context) {
  outdated_.emplace();
  TaskGroup reads(context.world().executor());
  for (Member* const member : replicas_.members()) {
    if (skipped_.contains(member->name())) continue;
    reads.spawn(add_if_outdated(context, *member, *outdated_));
  }
  co_await reads.join();
}

Task<void> StartupCheck::claim_stores(const Context& context) {
  const GroupOptions& options = replicas_.options();
  if (claims_without_waiting(options)) co_return Result<void>();  // see `verify_catalogs`
  const Duration timeout = options.other_process_timeout;
  if (timeout <= Duration::zero() && !options.remembers_state) co_return Result<void>();
  co_await read_markers(context);
  // A note may name another primary than `options` does, so MarkerKeeper must decide first.
  const bool has_notes = std::ranges::any_of(replicas_.members(), [](const Member* member) {
    return member->replica->trust().identity().note().has_value();
  });
  for (Member* const member : replicas_.members()) member->is_held = has_notes;
  if (outdated_->empty()) co_return Result<void>();
  std::vector<Store*> stores;
  for (const Member* const member : *outdated_) {
    // The last process of a sealed store has closed.
    if (member->replica->trust().dumps().seal() == 0) stores.push_back(&member->replica->store());
  }
  if (options.on_wait && !stores.empty()) options.on_wait(timeout + IdleTracker::kMaxPause);
  GODWIT_CO_TRY(const bool is_taken, co_await is_served(context, stores, timeout));
  if (is_taken) {
    co_return fail(Error(Code::precondition_failed, "the group is served by another node")
                       .with_hint(std::string(replica::kSecondWriterHint)));
  }
  co_await claim_markers(context, replicas_, *outdated_);
  co_return Result<void>();
}

asio::awaitable<void> StartupCheck::verify_catalogs(const Context& context) {
  const GroupOptions& options = replicas_.options();
  std::vector<const replica::Peer*> local;
  for (Member* const member : replicas_.members()) local.push_back(member->replica.get());
  if (!outdated_) co_await read_markers(context);
  // A short run writes no other marker, so nothing else tells the previous `data_dir` about it.
  if (claims_without_waiting(options)) co_await claim_markers(context, replicas_, *outdated_);
  const Context bounded = context.with_timeout(options.health_check_timeout);
  const std::optional<bool> was_restored =
      co_await replica::was_restored_from_backup(bounded, local, options.remote);
  if (!outdated_->empty() || was_restored.value_or(false)) {
    co_await renew_ids(replicas_, replica::Outdated::yes);
  } else if (!was_restored.has_value()) {
    // No peer could say if we were restored. Keep voting, or a full restart would need every node.
    co_await renew_ids(replicas_, replica::Outdated::maybe);
  }
}

}  // namespace godwit::group
