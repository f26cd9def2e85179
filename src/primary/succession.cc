#include "primary/succession.h"

#include <utility>

#include "replica/decide/start_plan.h"

namespace godwit::log {
namespace {

using Stores = std::span<const Candidate>;

const Candidate* find_store(Stores stores, const std::string& name) {
  const auto found = std::ranges::find(stores, name, &Candidate::name);
  return found == stores.end() ? nullptr : &*found;
}

bool are_reached(Stores stores, const Names& names) {
  return std::ranges::all_of(names, [stores](const std::string& name) {
    const Candidate* const store = find_store(stores, name);
    return store != nullptr && store->has_log();
  });
}

/// Returns true if every quorum has a store among the reached logs.
bool meets_every_quorum(const Policy& policy, Stores stores) {
  return count_copies(stores, std::not_fn(&Candidate::can_vouch)) <= policy.min_sync_replicas;
}

/// Returns true if the reached stores can commit, once the paused stores have been dropped. An
/// epoch that cannot commit would gain nothing, and would outrank the logs of the other stores.
bool can_commit(const Policy& policy, Stores stores, const std::optional<Names>& members,
                std::size_t newcomers = 0) {
  if (policy.may_commit_alone()) return true;
  if (policy.has_quorum())
    return count_copies(stores, &Candidate::is_reached) + newcomers > policy.min_sync_replicas;
  return std::ranges::all_of(stores, [&members](const Candidate& store) {
    return store.is_reached || store.is_paused || (members && !has_name(*members, store.name));
  });
}

/// Returns the most complete log. Among equals, `preferred` comes first.
/// `has_all_logs` says that the former primary's log is among them. REQUIRES: some store has a log.
const Candidate& best_log(const Policy& policy, Stores stores, const std::string& preferred,
                          bool has_all_logs = false) {
  std::vector<const Candidate*> owners;
  for (const Candidate& store : stores) {
    if (store.has_log())
      owners.insert(store.name == preferred ? owners.begin() : owners.end(), &store);
  }
  std::vector<LogSummary> logs;
  for (const Candidate* const store : owners) logs.push_back({store->complete});
  const Candidate& best = *owners[plan_start(logs, 1).successor];
  // In `async` mode, a protection counts once it is complete in its own bucket. No bucket passes a
  // write of a stronger mode, so the preferred store then has all such writes of the best log.
  const Candidate& first = *owners.front();
  const bool is_ahead = first.name == preferred && first.furthest > best.complete;
  return policy.mode == Mode::async && is_ahead && !has_all_logs ? first : best;
}

/// Returns true if another store is ahead of `successor` in some bucket. In `async` mode, those
/// writes may have been acknowledged before a machine was restored.
bool is_overtaken(const Policy& policy, Stores stores, const std::string& successor) {
  const Position complete = find_store(stores, successor)->complete;
  return policy.mode == Mode::async && std::ranges::any_of(stores, [&](const Candidate& store) {
           return store.has_log() && store.name != successor && store.furthest > complete;
         });
}

/// Returns the first store that may take over without an operator, or null.
const Candidate* first_complete(Stores stores, const std::function<bool(const Candidate&)>& fits) {
  const auto found = std::ranges::find_if(
      stores, [&fits](const Candidate& store) { return store.can_vouch() && fits(store); });
  return found == stores.end() ? nullptr : &*found;
}

/// Returns the members of the first entry. `previous` is absent if commits had no members.
Names first_members(const Policy& policy, Stores stores, const Succession& plan,
                    const std::optional<Names>& previous, bool drops_unreached) {
  Names members;
  for (const Candidate& store : stores) {
    if (!policy.has_members() || store.name == plan.successor) continue;
    if (policy.mode != Mode::sync && store.is_beside(*find_store(stores, plan.successor))) continue;
    if (!store.is_reached && (drops_unreached || store.name == plan.former)) continue;
    const bool has_room = policy.mode == Mode::sync || members.size() < policy.min_sync_replicas;
    if (has_room && (!previous || store.name == plan.former || has_name(*previous, store.name)))
      members.push_back(store.name);
  }
  return members;
}

std::unexpected<Error> too_few_stores(const std::string& why) {
  return fail(Error(Code::unavailable, why)
                  .with(Outcome::not_applied)
                  .with_hint("bring the other stores back, or force a failover"));
}

}  // namespace

std::size_t count_copies(Stores stores, const std::function<bool(const Candidate&)>& is_counted) {
  std::vector<const Candidate*> copies;
  for (const Candidate& store : stores) {
    const auto is_sibling = [&store](const Candidate* other) { return store.is_beside(*other); };
    if (is_counted(store) && std::ranges::none_of(copies, is_sibling)) copies.push_back(&store);
  }
  return copies.size();
}

Result<Succession> plan_opening(const Policy& policy, Stores stores,
                                const std::optional<LastEpoch>& last) {
  const Candidate& newest = *std::ranges::max_element(stores, {}, [](const Candidate& store) {
    return store.has_log() ? store.received : Position();
  });
  const bool is_new = !newest.has_log();
  const RecordedRoles roles = newest.roles.value_or(RecordedRoles{newest.name});
  const bool is_outdated = last && last->epoch.number > newest.received.epoch.number;
  const bool is_own = last && last->epoch == newest.received.epoch;
  const Names members = roles.members.value_or(Names());

  Succession plan{.former = is_outdated ? last->primary : roles.primary};
  const Candidate* const former = find_store(stores, plan.former);
  const bool has_primary =
      former != nullptr && (is_new ? former->is_reached : former->has_log() && !is_outdated);
  const Candidate* const wanted =
      has_primary ? former : first_complete(stores, [](const Candidate&) { return true; });
  if (wanted == nullptr) return too_few_stores("no complete store is reachable");

  // A primary that has lost its log may have had later writes, like an unreachable store.
  const bool has_lost_log = !is_new && former != nullptr && !former->has_log();
  const bool has_reached_all = std::ranges::all_of(stores, &Candidate::is_reached);
  // Without `last`, any store that lacks a log may have been the primary of a later epoch.
  const bool knows_former = is_new || last || std::ranges::all_of(stores, &Candidate::has_log);
  plan.is_proven = has_reached_all && !has_lost_log && knows_former;
  plan.is_loss = has_lost_log && policy.may_commit_alone();
  const auto may_continue = [&] {
    if (!can_commit(policy, stores, roles.members)) return false;
    if (is_new) return !last;
    if (!has_primary && !policy.fails_over) return false;
    if (policy.has_quorum()) return meets_every_quorum(policy, stores);
    // A log can show a member that lacks bodies, or whose addition has never committed. The absent
    // stores must therefore be too few to have committed a write.
    const auto absent = std::ranges::count_if(
        stores, [](const Candidate& store) { return !store.can_vouch() && !store.is_paused; });
    if (!policy.may_commit_alone() && std::cmp_greater(absent, policy.min_sync_replicas))
      return false;
    if (has_primary && (is_own || !policy.fails_over)) return true;
    if (policy.mode == Mode::async) return policy.replays;
    // A later epoch may have other members. Only an operator's pause lets the primary of a `sync`
    // group drop a member.
    const std::uint64_t promised = std::ranges::max(stores, {}, &Candidate::promised).promised;
    const bool knows_members = has_primary ? promised <= newest.received.epoch.number
                                           : !policy.degrades && !is_outdated && !members.empty();
    return knows_members && are_reached(stores, members);
  };
  if (!has_reached_all && !may_continue())
    return too_few_stores("an unreachable store may have later writes");
  plan.wanted = wanted->name;
  plan.successor =
      is_new ? plan.wanted : best_log(policy, stores, plan.wanted, plan.is_proven).name;
  plan.is_proven &= !is_overtaken(policy, stores, plan.successor);
  plan.members = first_members(policy, stores, plan, roles.members, policy.degrades);
  return plan;
}

Result<Succession> plan_failover(const Policy& policy, Stores all, const LostPrimary& lost,
                                 bool is_forced, const std::string& wanted) {
  std::vector<Candidate> stores(all.begin(), all.end());
  for (Candidate& store : stores) store.is_reached &= store.name != lost.name;
  const Names members = lost.members.value_or(Names());
  const Candidate* next = first_complete(stores, [&](const Candidate& store) {
    if (policy.has_quorum()) return true;
    return policy.has_members() ? has_name(members, store.name) : store.is_recent;
  });
  const bool is_safe = next != nullptr && (policy.has_quorum() ? meets_every_quorum(policy, stores)
                                                               : are_reached(stores, members));
  if (!is_safe && !is_forced) return too_few_stores("no reachable target is known to be in sync");
  if (next == nullptr) next = first_complete(stores, [](const Candidate&) { return true; });
  if (!wanted.empty()) next = find_store(stores, wanted);
  if (next == nullptr || !next->has_log()) {
    const std::string why =
        wanted.empty() ? "no reachable target can take over" : "'" + wanted + "' cannot take over";
    return fail(
        Error(Code::unavailable, lost.name.empty() ? why : why + " from '" + lost.name + "'")
            .with(Outcome::not_applied)
            .with_hint("`godwit status` shows whether a failover has happened already"));
  }

  // An entry beyond the members is uncommitted, and a later start would miss that entry.
  std::vector<Candidate> eligible = stores;
  std::erase_if(eligible, [&](const Candidate& store) {
    const bool is_outsider = policy.has_members() && !has_name(members, store.name);
    return is_safe && (is_outsider || store.is_filling);
  });
  const Candidate& best = best_log(policy, eligible, next->name);
  // A later switchover stops the service a second time, so it needs a reason.
  if (wanted.empty() && best.can_vouch() && !best.is_paused && best.priority <= next->priority)
    next = &best;
  Succession plan{.successor = best.name,
                  .wanted = next->name,
                  .former = lost.name,
                  .is_former_lost = true,
                  .is_failover = true};
  const bool has_all = lost.commit != Position() && best.complete >= lost.commit;
  plan.is_loss = !has_all && (!is_safe || policy.mode == Mode::async);
  // A quorum that has made no promise can still commit writes that the new epoch would outrank.
  plan.is_proven = !plan.is_loss && (is_safe || !policy.has_quorum());
  plan.members = first_members(policy, stores, plan, lost.members, /*drops_unreached=*/true);
  return plan;
}

Result<void> check_keeps_reads(const Policy& policy, Stores stores, std::uint64_t number) {
  const auto has_joined = [number](const Candidate& store) {
    return store.can_vouch() && store.complete.epoch.number >= number;
  };
  if (!policy.has_quorum() || can_commit(policy, stores, {}) ||
      std::ranges::any_of(stores, has_joined))
    return {};
  return too_few_stores("no reachable store has caught up with the last primary");
}

Result<Succession> plan_appointed(const Policy& policy, Stores stores,
                                  const Appointment& appointment) {
  const Candidate& own = *find_store(stores, appointment.primary);
  const bool is_new = std::ranges::none_of(stores, &Candidate::has_log);
  const bool has_reached_all = std::ranges::all_of(stores, &Candidate::is_reached);
  // A primary that has lost its log may have had later writes, like an unreachable store.
  const bool has_all_logs =
      has_reached_all && std::ranges::all_of(stores, [&](const auto& store) {
        return store.can_vouch() || (!appointment.has_moved && store.name != own.name);
      });
  const Candidate& best = is_new ? own : best_log(policy, stores, own.name, has_all_logs);
  // The primary's machine may have been restored, so only a target can vouch for the last commit.
  std::vector<Candidate> targets(stores.begin(), stores.end());
  for (Candidate& store : targets) store.is_reached &= !store.is_beside(own);
  const bool is_vouched =
      policy.has_quorum() ? meets_every_quorum(policy, targets)
                          : policy.has_members() && std::ranges::any_of(targets, [&](auto& each) {
                              return each.can_vouch() && has_name(appointment.named, each.name);
                            });
  // A store may have been emptied since the move.
  const bool has_moved_commits =
      is_vouched || (policy.has_quorum() ? meets_every_quorum(policy, stores) : own.has_log());
  const auto has_commits = [&] {
    if (is_new) return appointment.last_epoch == 0;
    if (best.received.epoch.number > appointment.last_epoch) return false;  // The record is lost.
    if (policy.mode == Mode::async || is_vouched) return true;
    if (!appointment.has_moved) return own.received.epoch.number == appointment.last_epoch;
    return has_moved_commits;
  };
  if (!has_reached_all && !appointment.is_forced && !has_commits())
    return too_few_stores("an unreachable store may have later writes");
  const std::optional<Names> named = is_new ? std::nullopt : std::optional(appointment.named);
  if (!appointment.has_moved && !can_commit(policy, stores, named, appointment.newcomers))
    return too_few_stores("too few targets are reachable");

  Succession plan{.successor = best.name, .wanted = own.name};
  // After a forced move, the former primary can still commit with the unreachable stores.
  const bool is_exact = !appointment.may_lack_commits && !appointment.is_forced;
  if (is_new)
    plan.is_proven = has_reached_all || appointment.last_epoch == 0;
  else
    plan.is_proven =
        has_all_logs || (appointment.has_moved ? is_exact && has_moved_commits : is_vouched);
  plan.is_loss = !plan.is_proven && (appointment.has_moved || !own.has_log());
  plan.is_proven &= !is_overtaken(policy, stores, plan.successor);
  plan.members = first_members(policy, stores, plan, named, policy.degrades);
  return plan;
}

}  // namespace godwit::log
