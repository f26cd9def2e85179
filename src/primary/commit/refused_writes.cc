#include "primary/commit/refused_writes.h"

#include <utility>
#include <vector>

#include "primary/role/write_fence.h"

namespace godwit::primary {
namespace {

constexpr Duration kDecisionInterval = std::chrono::seconds(2);
/// Limits of the failed puts that are remembered. Further ones stand.
constexpr std::size_t kMaxUndecidedKeys = 10'000;
constexpr std::size_t kMaxFailedPutsPerKey = 100;
/// How often to ask for the targets' promises and the previous data before the failed put stands.
constexpr int kMaxUndoAttempts = 3;
constexpr Duration kRenounceTimeout = std::chrono::seconds(5);

template <class T>
bool is_refused(const Result<T>& result) {
  return !result && result.error().reason() == Reason::key_rejected;
}

/// Returns false if `write` may replace a version that only other stores hold. An undo would then
/// restore an outdated row, and thereby destroy that version.
bool knows_previous(const Member& primary, const group::ClientWrite& write) {
  return !primary.lacks_keys && primary.replica->self().clock.covers(write.replaced);
}

/// Has every other store renounce `put`, and returns the writes of its key that any of them has.
/// Stores that do not vote are included, because they pass their rows on.
Task<catalog::VersionVector> renounce_everywhere(const Context& context, const ReplicaSet& replicas,
                                                 const Member& primary,
                                                 const catalog::FeedEntry& put) {
  catalog::VersionVector seen;
  const std::vector<replica::Peer*> peers = replicas.peers();
  for (replica::Peer* const peer : peers) {
    if (peer == primary.replica.get()) continue;
    const Context limited = context.with_timeout(kRenounceTimeout);
    GODWIT_CO_TRY(const catalog::FeedEntry row, co_await peer->renounce(limited, put));
    seen.join(row.record.context);
  }
  if (replicas.peers() != peers) co_return fail(Code::unavailable, "the targets have changed");
  co_return seen;
}

}  // namespace

Task<Receipt> RefusedWrites::write(const Context& context, Member& primary,
                                   group::ClientWrite& write) {
  const bool may_be_undone = node_.group.options().undoes_refused_writes() &&
                             write.body() != nullptr && catalog::kind_of(write.key).is_user_data;
  return may_be_undone ? put(context, primary, write) : committer_.write(context, primary, write);
}

Task<Receipt> RefusedWrites::put(const Context& context, Member& primary,
                                 group::ClientWrite& write) {
  const std::string& key = write.key;
  const std::uint32_t epoch = node_.role.epoch();
  Undecided& state = keys_[key];
  if (state.epoch != epoch || state.primary != &primary) {
    if (state.primary != nullptr)
      state.primary->replica->applier().withdrawals().undecided().erase(key);
    state = {.primary = &primary, .epoch = epoch, .users = state.users};
  }
  ++state.users;
  primary.replica->applier().withdrawals().undecided().insert(key);
  std::optional<replica::Overwrite> overwrite;
  if (knows_previous(primary, write)) write.overwrite = &overwrite;
  Result<Receipt> written = co_await committer_.write(context, primary, write);
  write.overwrite = nullptr;

  const bool has_room =
      keys_.size() <= kMaxUndecidedKeys && state.failed.size() < kMaxFailedPutsPerKey;
  // An undo would bring back an object that another program has deleted from this store.
  if (overwrite && overwrite->previous.stored.is_removed()) overwrite.reset();
  if (!written && overwrite && has_room && state.epoch == epoch) {
    state.failed[overwrite->write] = std::move(overwrite->previous);
    state.is_refused = is_refused(written);
  }
  Result<bool> is_undone = false;
  if (state.is_refused) is_undone = co_await decide(context, key, state);
  release(key);
  node_.group.replicas().failures().report({"undo a refused write yet", primary.name()}, is_undone);
  if (!is_refused(written)) co_return written;
  // A failover can still bring the put back until the undo is committed.
  Outcome outcome = Outcome::unknown;
  if (is_undone.value_or(false)) {
    if (co_await committer_.commit(context, primary, key)) outcome = Outcome::not_applied;
  }
  co_return fail(std::move(written).error().with(outcome).with_hint(
      "make the target accept the object, or set on_insufficient_acks = \"degrade\""));
}

void RefusedWrites::release(const std::string& key) {
  Undecided& state = keys_.at(key);
  GODWIT_ASSERT(state.users > 0);
  if (--state.users > 0 || !state.failed.empty()) return;
  state.primary->replica->applier().withdrawals().undecided().erase(key);
  committer_.undos().end(key);
  keys_.erase(key);
}

asio::awaitable<void> RefusedWrites::run(Context context) {
  if (!node_.group.options().undoes_refused_writes()) co_return;
  while (co_await context.sleep(kDecisionInterval)) {
    std::vector<std::string> idle;
    for (const auto& [key, state] : keys_) {
      if (state.users == 0) idle.push_back(key);
    }
    for (const std::string& key : idle) {
      const CancelScope until_abandoned(context, node_.role.abandoned());
      node_.group.replicas().failures().report(
          {"undo a refused write yet", ""}, co_await decide_later(until_abandoned.context(), key));
    }
  }
}

Task<void> RefusedWrites::decide_later(const Context& context, const std::string& key) {
  const Context limited = context.with_timeout(kDecisionInterval);
  GODWIT_CO_TRY(const KeyLocks::Held history, co_await histories_.acquire(limited, key));
  const auto found = keys_.find(key);
  if (found == keys_.end()) co_return Result<void>();
  ++found->second.users;
  const Result<bool> decided = co_await decide(context, key, found->second);
  release(key);
  GODWIT_CO_CHECK(decided);
  co_return Result<void>();
}

/// Undoes the key's failed puts if a target refuses the last one, and then returns true. Forgets
/// the failed puts once they are undone, committed or replaced.
Task<bool> RefusedWrites::decide(const Context& context, const std::string& key, Undecided& state) {
  Member& primary = *state.primary;
  // Another put in flight would take the undo for its acknowledgement.
  if (state.users > 1) co_return false;
  if (state.epoch != node_.role.epoch()) state.failed.clear();
  if (state.failed.empty()) co_return false;
  GODWIT_CO_TRY(const auto row, co_await primary.replica->read_resolved_key(context, key));
  if (state.users > 1) co_return false;
  committer_.undos().end(key);
  if (!may_undo(key, state, row.own, row.position) || state.attempts == kMaxUndoAttempts)
    state.failed.clear();
  if (state.failed.empty()) co_return false;
  if (!state.is_refused) {
    // The put has failed for an outage, so only a push can reveal a refusal.
    const group::Voters voters = commits_.voters(primary);
    if (available_voters(node_.group.replicas(), lease_, voters) >= voters.needed)
      state.is_refused = is_refused(co_await committer_.commit(context, primary, key));
    co_return false;
  }
  std::set<std::string>& withdrawn = primary.replica->applier().withdrawals().withdrawn();
  withdrawn.insert(key);
  const Result<bool> is_undone = co_await withdraw(context, row, state);
  withdrawn.erase(key);
  co_return is_undone;
}

/// A read may have returned a failed put that was committed later.
bool RefusedWrites::may_undo(const std::string& key, const Undecided& state,
                             const std::optional<catalog::OwnWrite>& put,
                             catalog::FeedPosition position) {
  return put && state.failed.contains(put->id) &&
         !commits_.is_committed(*state.primary, key, position);
}

/// Undoes the put in `row` and the failed puts before it, as far as no other store has them.
/// Returns true if it has undone any. REQUIRES: the key is marked as withdrawn.
Task<bool> RefusedWrites::withdraw(const Context& context, const catalog::FeedEntry& row,
                                   Undecided& state) {
  const std::string& key = row.key;
  Member& primary = *state.primary;
  const auto seen = co_await renounce_everywhere(context, node_.group.replicas(), primary, row);
  if (!seen) ++state.attempts;
  // Reads of the key wait for the decision, so a hung store gets only one attempt.
  if (!seen && seen.error().code() == Code::timed_out && context.check())
    state.attempts = kMaxUndoAttempts;
  GODWIT_CO_CHECK(seen);
  std::erase_if(state.failed, [&seen](const auto& put) { return seen->covers(put.first); });
  if (state.users > 1 || state.epoch != node_.role.epoch()) co_return false;
  if (!may_undo(key, state, row.own, row.position)) co_return false;
  catalog::Entry previous = state.failed.at(row.own->id);
  while (may_undo(key, state, previous.own, previous.position))
    previous = state.failed.at(previous.own->id);
  UndoLog& undos = committer_.undos();
  undos.begin(key);
  const Result<void> undone = co_await undo(context, primary, key, {&row.own->id, &previous});
  if (undone || undone.error().outcome() == Outcome::not_applied) undos.end(key);
  if (!undone && undone.error().reason() == Reason::hole) ++state.attempts;
  GODWIT_CO_CHECK(undone);
  node_.world.mark("a refused write is undone");
  std::erase_if(state.failed, [&row](const auto& put) { return put.first <= row.own->id; });
  co_return true;
}

Task<void> RefusedWrites::undo(const Context& context, Member& primary, const std::string& key,
                               replica::Undo operation) {
  if (node_.role.blocks_writes() || primary.replica->is_target()) co_return fail(primary_changed());
  const WriteParams options;
  group::ClientWrite request{.key = key, .operation = operation, .options = options};
  const WriteFence fence(node_, lease_, request, kNoDeadline);
  const PrimaryRole::WriteInFlight in_flight(node_.role, request);
  const replica::Replication replication{.firmness = catalog::Firmness::tentative};
  GODWIT_CO_CHECK(co_await primary.replica->apply(context, request, replication));
  co_return Result<void>();
}

}  // namespace godwit::primary
