#include "primary/routing/local_reads.h"

#include <algorithm>
#include <utility>

namespace godwit::primary {
namespace {

constexpr Duration kCheckpointInterval = std::chrono::milliseconds(200);
constexpr Duration kCheckpointRetry = std::chrono::seconds(1);
constexpr Duration kCheckpointTimeout = std::chrono::seconds(3);
constexpr std::size_t kMaxCheckpoints = 1000;
/// A listing goes to the primary if more changes than this may be uncommitted.
constexpr std::size_t kMaxCheckedChanges = 1000;

}  // namespace

asio::awaitable<void> LocalReads::run(Context context, AskPrimary ask) {
  if (node_.group.options().remote.empty()) co_return;
  for (Duration pause{}; co_await context.sleep(pause);) {
    pause = kCheckpointInterval;
    OtherNode* const node = lease_.locate_primary().remote;
    if (node == nullptr) continue;
    const replica::Peer& primary = node->replica();
    const Member& store = node_.group.replicas().home();
    const bool may_lease = members_.is_required(node_.role.state(), store.name());
    if (max_staleness_ == Duration::zero() && !may_lease) continue;
    // The primary would have to wait for a new lease to expire before it drops this store.
    if (may_lease && store.pushes.is_suspect) continue;
    advance(store, primary);
    const std::uint32_t epoch = node_.role.epoch();
    const catalog::ReplicaId feed = primary.self().id;
    Checkpoint checkpoint{.asked = node_.world.mono_now(),
                          .own = catalog::position_of(store.replica->self().read_by, feed),
                          .restarts = lease_.node_of(primary.name()).restarts};
    const Context limited = context.with_timeout(kCheckpointTimeout);
    // The lease reports an unreachable primary, so an error needs no report of its own.
    const Result<FeedProgress> progress = co_await ask(limited, store.name());
    if (!progress) pause = kCheckpointRetry;
    if (!progress || node_.role.epoch() != epoch || progress->epoch != epoch) continue;
    if (feed == 0 || progress->feed != feed || unapplied_.size() == kMaxCheckpoints) continue;
    checkpoint.primary = *progress;
    unapplied_.push_back(checkpoint);
    advance(store, primary);
  }
}

/// Moves on to the newest checkpoint that `store` has reached.
void LocalReads::advance(const Member& store, const replica::Peer& primary) {
  if (std::exchange(replica_, store.replica->self().id) != store.replica->self().id) {
    unapplied_.clear();
    applied_ = uncommitted_ = std::nullopt;
    committed_ = 0;
  }
  const auto is_obsolete = [&](const Checkpoint& checkpoint) {
    return checkpoint.primary.epoch != node_.role.epoch() ||
           checkpoint.primary.feed != primary.self().id;
  };
  std::erase_if(unapplied_, is_obsolete);
  if (uncommitted_ && is_obsolete(*uncommitted_)) uncommitted_.reset();
  const group::Follower& follower = node_.group.replicas().follower(store, primary);
  while (!unapplied_.empty() && follower.has_all_up_to(unapplied_.front().primary.end)) {
    applied_ = unapplied_.front();
    unapplied_.pop_front();
    // A commit counts only once its checkpoint is applied: the other targets may have skipped a
    // version that was replaced meanwhile, and this store must not hold that version either.
    const catalog::FeedPosition committed = applied_->primary.committed;
    if (!uncommitted_ || committed >= applied_->primary.end) uncommitted_ = applied_;
    if (committed < uncommitted_->primary.end) continue;
    committed_ = uncommitted_->own;
    uncommitted_ = applied_;
  }
}

Member* LocalReads::leased_store() const {
  if (!applied_ || !applied_->primary.is_leased) return nullptr;
  // The next primary, or the next process of this primary, does not know of the lease.
  const bool is_valid = applied_->primary.epoch == node_.role.epoch() &&
                        applied_->restarts == lease_.node_of(node_.role.primary()).restarts &&
                        node_.world.mono_now() - applied_->asked <= less_drift(kReadLeasePeriod);
  return is_valid ? working_store() : nullptr;
}

Member* LocalReads::recent_store() const {
  if (!applied_ || max_staleness_ == Duration::zero()) return nullptr;
  const bool is_recent = max_staleness_ == kUnboundedStaleness ||
                         node_.world.mono_now() - applied_->asked <= less_drift(max_staleness_);
  return is_recent ? working_store() : nullptr;
}

/// Returns this node's store if the store is a target that can serve reads, and otherwise null.
Member* LocalReads::working_store() const {
  if (lease_.locate_primary().local != nullptr) return nullptr;
  Member& store = node_.group.replicas().home();
  const Health health = store.health.health();
  const bool works = (health == Health::healthy || health == Health::degraded) &&
                     store.replica->self().id == replica_ && !store.lacks_keys;
  return works && !store.is_paused() && !store.reads_suspended ? &store : nullptr;
}

/// Returns the position in the store's own feed up to which all rows are committed.
catalog::FeedPosition LocalReads::committed_position() const {
  // Whatever the store holds is committed if the primary commits alone, or has no other target,
  // except for the leftovers of an earlier epoch.
  const GroupState& state = node_.role.state();
  const bool is_held_enough =
      node_.group.options().mode == Mode::async || node_.group.replicas().size() == 2;
  const bool is_settled = applied_ && applied_->primary.epoch == state.epoch &&
                          !state.may_diverge(node_.group.replicas().home().name());
  return is_held_enough && is_settled ? catalog::kEndOfFeed : committed_;
}

Task<NewestRecord> LocalReads::confirm_key(const Context& context, const Member& store,
                                           const std::string& key) const {
  const catalog::FeedPosition committed = committed_position();
  GODWIT_CO_TRY(catalog::KeyState state, co_await store.replica->committed_state(context, key));
  if (state.position > committed) co_return std::nullopt;
  co_return std::move(state.record);
}

Task<bool> LocalReads::confirm_range(const Context& context, const Member& store,
                                     const ListOptions& range) const {
  const catalog::FeedPosition committed = committed_position();
  if (store.replica->self().last <= committed) co_return true;
  GODWIT_CO_TRY(const catalog::FeedPage page,
                co_await store.replica->read_feed(context, committed, kMaxCheckedChanges));
  const auto is_in_range = [&range](const catalog::FeedEntry& change) {
    return change.key.starts_with(range.prefix) && change.key > range.start_after;
  };
  co_return page.is_last&& std::ranges::none_of(page.offers, is_in_range);
}

}  // namespace godwit::primary
