#include "model/log/succession_model.h"

#include "primary/succession.h"

// A history has one client write, at any moment. No plan depends on the contents of an entry, so
// a history that loses one of several writes has a counterpart that loses this write.
namespace godwit::log::model::succession {
namespace {

using Byte = std::uint8_t;
constexpr Byte kStores = 3;
constexpr Set kAll = 0b111;
constexpr std::array<Byte, kStores> kEach{0, 1, 2};

std::string name_of(Byte store) { return {static_cast<char>('a' + store)}; }
Byte store_of(const std::string& name) { return Byte(name.front() - 'a'); }
Set without(Set set, Byte store) { return Set(set & ~only(store)); }

Names names_of(Set set) {
  Names names;
  for (const Byte store : kEach) {
    if (has(set, store)) names.push_back(name_of(store));
  }
  return names;
}

Set set_of(const Names& names) {
  Set set = 0;
  for (const std::string& name : names) set |= only(store_of(name));
  return set;
}

struct SmallEpoch {
  Byte number = 0;
  Byte id = 0;
  bool operator==(const SmallEpoch&) const = default;
  [[nodiscard]] Epoch real() const { return {number, id}; }
};

/// A position in a log, and the state there. Indexes count from 1 in each epoch.
struct Point {
  SmallEpoch epoch = {};
  Byte index = 0;
  Byte primary = 0;
  Set members = 0;
  bool has_write = false;
  Set unproven = 0;  ///< the log's epochs without a proof, if Budget::may_diverge
  [[nodiscard]] Position real() const { return {epoch.real(), index}; }
};

struct Log {
  Point complete = {};
  Point received = {};
  SmallEpoch promised = {};
  bool is_filling = false;
};

/// A `deposed` node still commits. In one process, a `failed` leader awaits its failover.
enum class Role : Byte { none, leading, deposed, failed };

/// A `failed` leader keeps only `last`, as its commit, with kAll for members that are changing.
struct Leader {
  Role role = Role::none;
  Point last = {};                   ///< the last entry, which no store needs to have yet
  std::array<Set, 12> members = {};  ///< by index
  Byte write = 0;                    ///< the first index whose state has the write
  Byte commit = 0;
  Set named = 0;  ///< as a deposed leader knows the coordinator's state

  [[nodiscard]] bool is_running() const { return role == Role::leading || role == Role::deposed; }
  [[nodiscard]] Point at(Byte index) const {
    return {last.epoch,   index, last.primary, members.at(index), write != 0 && index >= write,
            last.unproven};
  }
  [[nodiscard]] Byte index_of(const Point& point) const {
    return point.epoch == last.epoch ? point.index : 0;
  }
  [[nodiscard]] bool is_changing_members() const {
    const auto later = std::span(members).first(last.index + 1U).subspan(commit);
    return commit == 0 || std::ranges::count(later, last.members) != std::ssize(later);
  }
};

/// The coordinator's state, or the LastEpoch of one process.
struct Record {
  SmallEpoch epoch = {};
  Byte primary = 0;
  Set named = 0;
  bool has_moved = false;
  bool may_lack_commits = false;
  bool is_forced = false;
};

enum class Write : Byte { none, pending, acknowledged };
enum class Rule : Byte { none, keeps_write, proof_holds, reviews_write, takes_over };

struct State {
  std::array<Log, kStores> logs = {};
  Leader leader = {};
  Record record = {};
  Write write = Write::none;
  Byte epochs = 0;  ///< This field and the next two are the rest of the budget.
  Byte drops = 0;
  Byte emptyings = 0;
  Rule broken = Rule::none;
};

class Model {
 public:
  Model(Layout layout, const Policy& policy, Budget budget, Mutant mutant)
      : has_nodes_(layout == Layout::nodes), policy_(policy), budget_(budget), mutant_(mutant) {}

  /// Returns a group whose stores all have the first entry of the primary "a".
  [[nodiscard]] State first() const {
    State s{.epochs = budget_.epochs, .drops = budget_.drops, .emptyings = budget_.emptyings};
    const Set members = !policy_.has_members() ? 0 : room() == 1 ? 0b010 : 0b110;
    s.record = {.epoch = {1, kUsualId}, .named = has_nodes_ ? members : Set()};
    lead(s, {s.record.epoch, 1, 0, members});
    if (!has_nodes_) s.logs[0].promised = s.record.epoch;
    s.logs.fill(s.logs[0]);
    return committed(s);
  }

  [[nodiscard]] static const char* broken_rule(const State& s) {
    constexpr std::array<const char*, 5> kRules{
        nullptr, "an unforced plan loses an acknowledged write",
        "a proven plan lacks an acknowledged write",
        "an acknowledged write is dropped without a review", "no store takes over (G4)"};
    return kRules.at(std::to_underlying(s.broken));
  }

  [[nodiscard]] static bool is_final(const State& s) {
    const auto follows = [&s](const Log& log) { return accepts(log, s.leader.last.epoch); };
    return s.leader.role != Role::leading || s.leader.commit == s.leader.last.index ||
           !std::ranges::all_of(s.logs, follows);
  }

  /// Each store follows the leader at its own pace. The primary's log can be behind a target's.
  [[nodiscard]] Successors<State> progress(const State& s) const {
    Successors<State> out;
    const Leader& leader = s.leader;
    for (const Byte store : kEach) {
      const Log& log = s.logs[store];
      if (!leader.is_running() || !accepts(log, leader.last.epoch)) continue;
      const Byte received = leader.index_of(log.received);
      const Byte complete = leader.index_of(log.complete);
      // An emptied node reads the coordinator's state first, and jumps to the primary's position.
      const bool is_empty = log.received.index == 0;
      if (received < leader.last.index && !(is_empty && leader.role == Role::deposed)) {
        State next = s;
        Log& later = next.logs[store];
        later.is_filling |= is_empty;
        later.received = is_empty ? s.logs[leader.last.primary].received : leader.at(received + 1);
        if (!has_nodes_) later.promised = leader.last.epoch;
        if (!budget_.delays_bodies || store == leader.last.primary) later.complete = later.received;
        add(out, received == 0 ? "joins the epoch:" : "receives an entry:", only(store),
            committed(next));
      }
      if (complete < received) {
        State next = s;
        next.logs[store].complete =
            log.complete.index == 0 ? log.received : leader.at(complete + 1);
        add(out, "completes an entry:", only(store), committed(next));
      }
      if (log.is_filling && complete > 0 && leader.commit > 0)
        add(out, "is filled:", only(store), s).logs[store].is_filling = false;
    }
    if (leader.role == Role::leading && s.record.has_moved) {
      Record& record = add(out, "the epoch is marked as begun", 0, s).record;
      record.has_moved = record.may_lack_commits = record.is_forced = false;
    }
    return out;
  }

  [[nodiscard]] Successors<State> disturbances(const State& s) const {
    Successors<State> out;
    if (s.epochs == 0) return out;
    if (s.leader.is_running()) append(s, out);
    if (s.leader.role == Role::leading && has_nodes_ && policy_.has_members()) rename(s, out);
    if (s.leader.role == Role::leading && budget_.switches_over) switch_over(s, out);
    disrupt(s, out);
    for (Set reached = 1; reached <= kAll; ++reached) {
      if (has_nodes_) {
        if (!has(reached, s.record.primary))
          appoint(s, reached, out);
        else if (s.leader.role == Role::none)
          take_up(s, reached, out);
      } else if (!s.leader.is_running()) {
        if (s.leader.role == Role::none) open(s, reached, out);
        fail_over(s, reached, out);
      }
    }
    return out;
  }

 private:
  static constexpr Byte kUsualId = 100;

  [[nodiscard]] bool is(Mutant mutant) const { return mutant_ == mutant; }
  [[nodiscard]] int room() const {
    return policy_.mode == Mode::sync ? kStores - 1 : static_cast<int>(policy_.min_sync_replicas);
  }
  [[nodiscard]] bool may_drop(const State& s) const {
    return s.drops > 0 && (policy_.degrades || budget_.pauses);
  }
  static bool accepts(const Log& log, SmallEpoch epoch) {
    return log.promised == epoch || log.promised.number < epoch.number;
  }

  /// Adds an event that concerns `stores`, and returns the state after the event.
  State& add(Successors<State>& out, const char* event, Set stores, const State& next) const {
    std::string& label = labels_[{event, stores}];
    if (label.empty()) {
      label = event;
      for (const std::string& name : names_of(stores)) label += " " + name;
    }
    return out.emplace_back(label.c_str(), next).second;
  }

  // An epoch: voters.cc and leader.cc.

  [[nodiscard]] State committed(State s) const {
    Leader& leader = s.leader;
    Completion targets;
    for (const Byte store : kEach) {
      if (store != leader.last.primary)
        targets[name_of(store)] = leader.index_of(s.logs[store].complete);
    }
    std::vector<Membership> changes;
    for (Byte i = 1; i <= leader.last.index; ++i) {
      if (i == 1 || leader.members[i] != leader.members[i - 1])
        changes.push_back({i, names_of(leader.members[i])});
    }
    if (is(Mutant::ignores_an_added_member)) changes.resize(1);
    std::uint64_t own = leader.index_of(s.logs[leader.last.primary].complete);
    if (is(Mutant::commits_only_the_first_entry)) own = 1;
    const std::uint64_t commit =
        policy_.has_quorum() && !is(Mutant::commits_without_a_quorum)
            ? std::min(own, quorum_index(targets, policy_.min_sync_replicas))
            : members_index(targets, changes, own);
    leader.commit = std::max(leader.commit, Byte(commit));
    if (s.write == Write::pending && leader.commit >= leader.write) s.write = Write::acknowledged;
    return s;
  }

  /// The leader appends the write, or a change of the members.
  void append(const State& s, Successors<State>& out) const {
    const Leader& leader = s.leader;
    const Set members = leader.last.members;
    const auto with_entry = [&](Set later, Byte write) {
      State next = s;
      const Byte index = leader.last.index + 1;
      next.leader.members.at(index) = later;
      next.leader.write = write;
      next.leader.last = next.leader.at(index);
      return next;
    };
    Set in_sync = 0;
    for (const Byte store : kEach) {
      if (store != leader.last.primary && leader.index_of(s.logs[store].complete) > 0)
        in_sync |= only(store);
    }
    const bool has_targets =
        policy_.has_quorum() ? std::popcount(in_sync) >= room()
                             : includes(in_sync, members) &&
                                   (members != 0 || policy_.may_commit_alone() || budget_.pauses);
    if (s.write == Write::none && has_targets && !s.record.has_moved)
      add(out, "a client writes", 0, with_entry(members, leader.last.index + 1)).write =
          Write::pending;
    if (!policy_.has_members()) return;
    const Set named = leader.role == Role::deposed ? leader.named : s.record.named;
    for (Set later = 0; later <= kAll; ++later) {
      const bool drops = !includes(later, members);
      if (later == members || !includes(members | in_sync, later) ||
          std::popcount(later) > room() || !includes(later, named & members) ||
          (drops && !may_drop(s)))
        continue;
      add(out, "the members become:", later, with_entry(later, leader.write)).drops -= drops;
    }
  }

  /// Leader::wanted_names
  void rename(const State& s, Successors<State>& out) const {
    const Leader& leader = s.leader;
    if (s.record.has_moved) return;
    for (const Byte store : kEach) {
      const Log& log = s.logs[store];
      if (has(s.record.named, store)) {
        if (may_drop(s) || log.is_filling)
          add(out, "loses its name:", only(store), s).record.named ^= only(store);
      } else if (has(leader.last.members, store) && !leader.is_changing_members() &&
                 leader.index_of(log.complete) >= leader.commit && !log.is_filling) {
        add(out, "is named:", only(store), s).record.named |= only(store);
      }
    }
  }

  void disrupt(const State& s, Successors<State>& out) const {
    const Leader& leader = s.leader;
    // A write that stays unacknowledged has nothing to lose.
    if (leader.role != Role::none && s.write != Write::pending) {
      add(out, "the leader's process stops", 0, s).leader = {};
      if (!has_nodes_ && leader.is_running()) {
        const bool knows_members =
            !leader.is_changing_members() || is(Mutant::trusts_uncommitted_members);
        Point last = leader.at(leader.commit);
        if (!knows_members) last.members = kAll;
        add(out, "the primary's store fails", 0, s).leader = {Role::failed, last};
      }
    }
    if (budget_.loses_data_dir && !has_nodes_ && leader.role == Role::none)
      add(out, "the data_dir is lost", 0, s).record = {};
    for (const Byte store : kEach) {
      const bool is_closed =
          leader.role == Role::none || (has_nodes_ && store != leader.last.primary);
      if (s.emptyings == 0 || !is_closed) continue;
      State& next = add(out, "is emptied:", only(store), s);
      next.logs[store] = {};
      --next.emptyings;
    }
  }

  // Both layouts: member.cc and replica_set.cc.

  [[nodiscard]] std::vector<Candidate> gather(const State& s, Set reached) const {
    std::vector<Candidate> stores;
    stores.reserve(kStores);
    if (is(Mutant::misses_a_reachable_target) && reached != kAll) reached = without(reached, 2);
    for (const Byte store : kEach) {
      const Log& log = s.logs[store];
      Candidate& each = stores.emplace_back(Candidate{name_of(store), has(reached, store)});
      each.is_paused = !each.is_reached && budget_.pauses;  // A pause only permits more plans.
      if (!each.is_reached) continue;
      each.is_filling = log.is_filling && !is(Mutant::filling_store_vouches);
      each.is_recent = policy_.mode == Mode::async;
      each.promised = is(Mutant::hides_promises) ? 0 : log.promised.number;
      each.received = log.received.real();
      each.complete = is(Mutant::ranks_by_received_entries) ? each.received : log.complete.real();
      each.furthest = each.complete;
      if (log.received.index == 0) continue;
      each.roles = {name_of(log.received.primary)};
      if (policy_.has_members()) each.roles->members = names_of(log.received.members);
    }
    return stores;
  }

  /// Returns the stores that have a log, and are not filling.
  static Set vouchers(const State& s) {
    Set set = 0;
    for (const Byte store : kEach) {
      if (s.logs[store].received.index > 0 && !s.logs[store].is_filling) set |= only(store);
    }
    return set;
  }

  /// Returns true if G4 demands a failover from `lost` to the `reached` stores.
  [[nodiscard]] bool must_fail_over(const State& s, Set reached, Byte lost, Set members) const {
    const Set able = without(reached & vouchers(s), lost);
    if (policy_.has_quorum()) return std::popcount(able) + room() >= kStores;
    return policy_.has_members() ? members != 0 && includes(able, members) : able != 0;
  }

  /// Checks `plan`. Returns false if the history ends: after its last epoch, or without the write.
  bool judge(const State& s, const Succession& plan, bool is_forced, const char* event, Set reached,
             Successors<State>& out) const {
    if (s.write == Write::none || s.logs[store_of(plan.successor)].complete.has_write)
      return s.epochs > 1;
    const auto has_copy = [](const Log& log) { return log.complete.has_write; };
    // RowComparer keeps a write if either log has an unproven epoch after their common point.
    const auto drops_copy = [&](const Log& log) {
      return has_copy(log) && log.complete.unproven == first_entry(s, plan, {}).unproven;
    };
    if (budget_.may_diverge) {
      if (std::ranges::any_of(s.logs, drops_copy))
        add(out, event, reached, s).broken = Rule::reviews_write;
    } else if (policy_.mode != Mode::async && !is_forced && std::ranges::any_of(s.logs, has_copy)) {
      add(out, event, reached, s).broken = Rule::keeps_write;
    } else if (plan.is_proven || is(Mutant::proves_every_plan)) {
      add(out, event, reached, s).broken = Rule::proof_holds;
    }
    return false;
  }

  [[nodiscard]] Point first_entry(const State& s, const Succession& plan, SmallEpoch epoch) const {
    const Byte successor = store_of(plan.successor);
    const Log& log = s.logs[successor];
    Point first{
        epoch, 1, successor, set_of(plan.members), log.complete.has_write, log.received.unproven};
    if (budget_.may_diverge && (!plan.is_proven && !is(Mutant::proves_every_plan)))
      first.unproven |= only(s.epochs);
    return first;
  }

  static void lead(State& s, const Point& first) {
    Log& log = s.logs[first.primary];
    log.complete = log.received = first;
    s.leader = {Role::leading, first, {0, first.members}, Byte(first.has_write)};
  }

  /// Both layouts move the primary to a target that has all entries, once those are committed.
  void switch_over(State s, Successors<State>& out) const {
    const Point last = s.leader.last;
    if (s.leader.commit < last.index || s.record.has_moved) return;
    s.leader = {};
    for (const Byte to : kEach) {
      const Log& log = s.logs[to];
      if (to == last.primary || log.complete.real() != last.real() || log.is_filling) continue;
      Set members = without(last.members, to);
      if (members != last.members || policy_.mode == Mode::sync) members |= only(last.primary);
      const Succession plan{name_of(to), "", "", /*is_proven=*/true, names_of(members)};
      const Set both = only(to) | only(last.primary);
      if (has_nodes_) {
        State& next =
            add(out, "a switchover appoints:", only(to), moved(s, plan, /*is_forced=*/false));
        if (policy_.has_members()) next.record.named |= only(last.primary);
      } else if (s.epochs > 1) {
        for (const Set reached : {both, kAll})
          succeed(s, plan, "a switchover reaches:", reached, out);
      }
    }
  }

  // One process: local_set.cc.

  void open(const State& s, Set reached, Successors<State>& out) const {
    std::optional<LastEpoch> last;
    if (s.record.epoch.number > 0) last = {s.record.epoch.real(), name_of(s.record.primary)};
    const char* const event = "a process starts with:";
    const std::vector<Candidate> stores = gather(s, reached);
    if (!last && std::ranges::none_of(stores, &Candidate::has_log) && !budget_.starts_anew) return;
    const Result<Succession> plan = plan_opening(policy_, stores, last);
    if (!plan && reached == kAll && vouchers(s) != 0)
      add(out, event, reached, s).broken = Rule::takes_over;
    if (plan && judge(s, *plan, /*is_forced=*/false, event, reached, out))
      succeed(s, *plan, event, reached, out);
  }

  void fail_over(const State& s, Set reached, Successors<State>& out) const {
    const bool has_leader = s.leader.role == Role::failed;
    const Point& last = s.leader.last;
    if (has_leader ? has(reached, last.primary) : !budget_.forces) return;
    LostPrimary lost{has_leader ? name_of(last.primary) : ""};
    if (last.index > 0) lost.commit = last.real();
    if (last.index > 0 && last.members != kAll) lost.members = names_of(last.members);
    const std::vector<Candidate> stores = gather(s, reached);
    for (const bool is_forced : {false, true}) {
      if (is_forced ? !budget_.forces : !has_leader || !policy_.fails_over) continue;
      const char* const event = is_forced ? "a forced failover reaches:" : "a failover reaches:";
      const Result<Succession> plan = plan_failover(policy_, stores, lost, is_forced);
      const bool is_due = is_forced ? (reached & vouchers(s)) != 0
                                    : must_fail_over(s, reached, last.primary, last.members);
      if (!plan && is_due) add(out, event, reached, s).broken = Rule::takes_over;
      if (plan && judge(s, *plan, is_forced, event, reached, out))
        succeed(s, *plan, event, reached, out);
    }
  }

  /// Adds the whole succession, and a crash after each of its steps.
  void succeed(State s, const Succession& plan, const char* event, Set reached,
               Successors<State>& out) const {
    Byte number = s.record.epoch.number + 1;
    for (const Byte store : kEach) {
      if (has(reached, store)) number = std::max<Byte>(number, s.logs[store].promised.number + 1);
    }
    // Only the order of two IDs matters, and only if their epochs have the same number.
    const auto may_collide = [number](const Log& log) { return log.promised.number >= number; };
    const int spread = std::ranges::any_of(s.logs, may_collide) ? kUsualId / s.epochs : 0;
    Point first = first_entry(s, plan, {});
    --s.epochs;
    s.leader = {};
    for (const int id : {kUsualId - spread, kUsualId + spread}) {
      const SmallEpoch epoch = first.epoch = {number, Byte(id)};
      State next = s;
      for (Set promisers = 1; promisers <= reached; ++promisers) {
        if (!includes(reached, promisers)) continue;
        next = s;
        for (const Byte store : kEach) {
          if (has(promisers, store)) next.logs[store].promised = epoch;
        }
        add(out, "a succession crashes after the promises of:", promisers, next);
      }
      const Record last{epoch, store_of(plan.successor)};
      add(out, "a succession crashes before its first entry, with:", reached, next).record = last;
      lead(next, first);
      next.record = last;
      add(out, event, reached, committed(next));
      if (spread == 0) break;
    }
  }

  // Several nodes: moves.cc.

  [[nodiscard]] Result<Succession> plan_take_up(const State& s, Set reached) const {
    const Record& record = s.record;
    const Set named = is(Mutant::names_every_target) ? without(kAll, record.primary) : record.named;
    return plan_appointed(
        policy_, gather(s, reached),
        {name_of(record.primary), names_of(named), record.epoch.number, record.has_moved,
         record.may_lack_commits && !is(Mutant::forgets_the_risk_of_a_move), record.is_forced});
  }

  static State moved(State s, const Succession& plan, bool is_forced) {
    if (s.leader.role == Role::leading) {
      s.leader.role = Role::deposed;
      s.leader.named = s.record.named;
    }
    s.record.primary = store_of(plan.successor);
    s.record.named = without(s.record.named, s.record.primary);
    s.record.has_moved = true;
    s.record.may_lack_commits |= !plan.is_proven;
    s.record.is_forced |= is_forced;
    return s;
  }

  /// Moves::fail_over, at a target, and at a primary that knows its commits.
  void appoint(const State& s, Set reached, Successors<State>& out) const {
    std::vector<Candidate> stores = gather(s, reached);
    LostPrimary lost{name_of(s.record.primary), {}, names_of(s.record.named & reached)};
    for (Candidate& store : stores) store.is_recent |= has_name(*lost.members, store.name);
    for (const bool is_own : {false, true}) {
      if (is_own && (s.leader.role != Role::leading || s.leader.commit == 0)) continue;
      if (is_own) lost.commit = s.leader.at(s.leader.commit).real();
      Result<Succession> plan = plan_failover(policy_, stores, lost, /*is_forced=*/false);
      const bool is_due = must_fail_over(s, reached, s.record.primary, s.record.named & reached);
      if (!plan && is_due) add(out, "a failover reaches:", reached, s).broken = Rule::takes_over;
      const bool is_forced = !plan && budget_.forces;
      if (is_forced) plan = plan_failover(policy_, stores, lost, is_forced);
      if (!plan) continue;
      plan->is_proven &=
          !(policy_.may_commit_alone() && (is_forced || policy_.mode == Mode::async));
      const char* const event = !is_forced ? "a failover reaches:"
                                : is_own   ? "a forced failover at the primary reaches:"
                                           : "a forced failover reaches:";
      State& next = add(out, event, reached, moved(s, *plan, is_forced));
      if (s.leader.role == Role::none && !plan_take_up(next, reached))
        next.broken = Rule::takes_over;
    }
  }

  /// Moves::take_up. A deposed leader can continue only with the stores that have not promised, so
  /// its remaining steps may as well come first.
  void take_up(const State& s, Set reached, Successors<State>& out) const {
    const char* const event = "the appointed node reaches:";
    const Result<Succession> plan = plan_take_up(s, reached);
    if (!plan && reached == kAll) add(out, event, reached, s).broken = Rule::takes_over;
    if (!plan) return;
    if (store_of(plan->successor) != s.record.primary) {
      add(out, "the appointment passes on, with:", reached, moved(s, *plan, /*is_forced=*/false));
    } else if (judge(s, *plan, s.record.is_forced, event, reached, out)) {
      State next = s;
      --next.epochs;
      ++next.record.epoch.number;
      next.record.named &= set_of(plan->members);
      add(out, "the appointed node crashes before its first entry, with:", reached, next);
      lead(next, first_entry(s, *plan, next.record.epoch));
      add(out, event, reached, committed(next));
    }
  }

  const bool has_nodes_;
  const Policy policy_;
  const Budget budget_;
  const Mutant mutant_;
  mutable std::map<std::pair<const char*, Set>, std::string> labels_;
};

}  // namespace

Exploration explore(Layout layout, const Policy& policy, Budget budget, Mutant mutant) {
  const Model model(layout, policy, budget, mutant);
  return Search<State, Model>(model).run(model.first());
}

}  // namespace godwit::log::model::succession
