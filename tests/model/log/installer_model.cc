#include "model/log/installer_model.h"

#include <algorithm>
#include <span>

#include "replica/decide/install_step.h"

namespace godwit::log::model::installer {
namespace {

using Body = std::uint8_t;
using Bodies = std::uint8_t;  ///< a set
constexpr Body kNone = 0;
constexpr Body kDamaged = 5;
constexpr Body kForeign = 6;
constexpr Body kUnseen = 7;
/// The key's own name. The other names are spares. A free one stands for a name that is new.
constexpr std::uint8_t kOwn = 0;
constexpr std::uint8_t kNames = 7;

constexpr Bodies only(Body body) { return body == kNone ? Bodies{0} : Bodies(1U << body); }

struct Request {
  enum class Verb : std::uint8_t { none, copy, upload, remove };
  Verb verb = Verb::none;
  std::uint8_t to = kOwn;
  std::uint8_t from = kOwn;
  Body body = kNone;        ///< that the sender means to write
  Body expected = kUnseen;  ///< the condition, if any
  auto operator<=>(const Request&) const = default;
};

struct State {
  // The log. It has no record of installs.
  Body current = kNone;
  Bodies kept = 0;
  Bodies mentioned = 0;
  // The store.
  std::array<Body, kNames> content = {};
  std::array<Body, kNames> synced = {};  ///< only in a directory
  std::array<Request, 2> late = {};
  bool refuses_name = false;
  // The process.
  std::array<Body, kNames> seen = {};
  std::uint8_t unsettled = 0;  ///< a set of names
  bool is_refused = false;
  Body staged = kNone;
  Request pending = {};
  // The checker.
  Body last_body = kNone;
  Bodies excused = 0;  ///< another program has destroyed these bodies
  bool is_foreign_reviewed = false;
  bool is_foreign_lost = false;
  bool is_overtaken = false;  ///< a failed or replaced write has replaced a later write
  Budget left = {};

  [[nodiscard]] Bodies referenced() const { return kept | only(current) | only(staged); }
  [[nodiscard]] bool is_settled(std::uint8_t name) const { return (unsettled >> name & 1U) == 0; }
  void unsettle(std::uint8_t name) { unsettled |= std::uint8_t(1U << name); }
};

using Successors = model::Successors<State>;

class Model {
 public:
  Model(StoreKind store, Budget budget, Mutant mutant)
      : store_(store), mutant_(mutant), has_foreign_writer_(budget.foreign_writes > 0) {}

  /// Returns the steps that need no fault and no client.
  [[nodiscard]] Successors progress(const State& state) const {
    Successors next;
    if (state.late[0].verb != Request::Verb::none) {
      for (std::size_t i = 0; i < state.late.size(); ++i) add_late_request(state, i, next);
    }
    if (state.pending.verb != Request::Verb::none) {
      next.emplace_back("the request is answered", answered(state));
      return next;
    }
    if (state.staged != kNone) {
      next.emplace_back("the staged write commits", written(state, state.staged, kNone));
      next.back().second.staged = kNone;
    }
    add_installer(state, next);
    add_collector(state, next);
    if (state.is_settled(kOwn) && state.seen[kOwn] != state.content[kOwn] &&
        state.seen[kOwn] != kUnseen && has_foreign_writer_) {
      next.emplace_back("a change is detected", state).second.seen[kOwn] = kUnseen;
    }
    return next;
  }

  [[nodiscard]] Successors disturbances(const State& state) const {
    Successors next;
    if (state.left.writes > 0) add_clients(state, next);
    if (state.left.crashes > 0) add_crashes(state, next);
    if (state.left.timeouts > 0 && state.pending.verb != Request::Verb::none && !is_directory()) {
      State& after = next.emplace_back("the request times out", abandoned(state)).second;
      --after.left.timeouts;
      if (!is(Mutant::timeout_leaves_name_settled)) after.unsettle(state.pending.to);
      if (state.pending.to == kOwn) after.seen[kOwn] = kUnseen;
      if (state.pending.verb == Request::Verb::upload) after.staged = kNone;
    }
    if (state.left.foreign_writes > 0) {
      for (const Body body : {kForeign, kNone}) {
        State& after = next.emplace_back("another program writes or deletes", state).second;
        --after.left.foreign_writes;
        after.excused |= only(state.content[kOwn]);
        after.content[kOwn] = body;
        if (is_directory()) after.synced[kOwn] = body;
      }
    }
    const bool is_idle = state.pending.verb == Request::Verb::none;
    if ((is_idle && may_forget(facts_of(state))) || is(Mutant::draft_forgets_obsolete_body)) {
      next.emplace_back("a checkpoint forgets the replaced bodies", state).second.mentioned &=
          state.referenced();
    }
    if (state.left.refusals > 0) {
      State& after = next.emplace_back("the store begins to refuse the name", state).second;
      --after.left.refusals;
      after.refuses_name = true;
    }
    return next;
  }

  [[nodiscard]] const char* broken_rule(const State& state) const {
    if (state.content[kOwn] == kDamaged) return "a plain file is damaged";
    if (state.is_overtaken) return "an old write overtakes a later write";
    const bool is_reported =
        is_installed(facts_of(state)) || is(Mutant::commit_counts_as_installed);
    const bool is_undisturbed = state.is_settled(kOwn) && !has_foreign_writer_ &&
                                !state.is_refused && state.staged == kNone;
    if (is_reported && is_undisturbed && state.content[kOwn] != state.current)
      return "a direct reader misses an installed write";
    Bodies stored = state.excused | only(state.staged);
    for (const Body body : state.content) stored |= only(body);
    if ((state.referenced() & ~stored) != 0) return "a referenced body is lost";
    return state.is_foreign_lost ? "another program's object is lost" : nullptr;
  }

  /// Returns true if the own name has the current body if it can, and no spare is needless.
  [[nodiscard]] static bool is_final(const State& state) {
    Bodies spares = 0;
    for (const Body body : std::span(state.content).subspan(1)) {
      if ((spares & only(body)) != 0) return false;
      spares |= only(body);
    }
    if (state.content[kOwn] != state.current && state.is_refused)
      return (spares & ~state.kept) == (only(state.current) & ~state.kept);
    return state.content[kOwn] == state.current && (spares & ~state.kept) == 0;
  }

 private:
  [[nodiscard]] bool is(Mutant mutant) const { return mutant_ == mutant; }
  [[nodiscard]] bool is_directory() const { return store_ == StoreKind::directory; }

  // The store.

  [[nodiscard]] static bool refuses(const State& state, const Request& request) {
    return state.refuses_name && request.to == kOwn;
  }

  [[nodiscard]] bool land(State& state, const Request& request) const {
    if (refuses(state, request)) return false;
    if (request.expected != kUnseen && request.expected != state.content[request.to]) return false;
    const Body body =
        request.verb == Request::Verb::copy ? state.content[request.from] : request.body;
    if (request.verb == Request::Verb::copy && body == kNone) return false;
    const bool is_unreviewed = state.content[request.to] == kForeign && !state.is_foreign_reviewed;
    if (is_unreviewed && request.to == kOwn && store_ == StoreKind::conditional)
      state.is_foreign_lost = true;
    state.content[request.to] = body;
    return true;
  }

  [[nodiscard]] State answered(State state) const {
    const Request request = std::exchange(state.pending, {});
    if (refuses(state, request)) {
      state.is_refused = !is(Mutant::insists_on_refused_name);
      if (is(Mutant::releases_body_of_refused_name)) state.seen[kOwn] = request.body;
      if (request.verb == Request::Verb::upload) state.staged = kNone;
      return state;
    }
    if (!land(state, request)) {
      state.seen[request.to == kOwn ? kOwn : request.from] = kUnseen;
      if (request.verb == Request::Verb::copy && request.to == kOwn)
        state.seen[request.from] = state.content[request.from];
      if (request.verb == Request::Verb::upload) state.staged = kNone;
      return state;
    }
    const bool trusts = is(Mutant::trusts_content_of_copy);
    state.seen[request.to] = trusts ? request.body : state.content[request.to];
    if (state.seen[request.to] != request.body) state.seen[kOwn] = kUnseen;
    const bool skips_sync = is(Mutant::draft_syncs_only_before_release) && request.to != kOwn;
    if (is_directory() && !skips_sync) state.unsettle(request.to);
    return state;
  }

  [[nodiscard]] static State abandoned(State state) {
    // A third late request would take the place of one that never arrives.
    if (state.pending.verb != Request::Verb::none) state.late[1] = std::exchange(state.pending, {});
    std::ranges::sort(state.late, std::greater());
    return state;
  }

  void add_late_request(const State& state, std::size_t index, Successors& next) const {
    if (state.late[index].verb == Request::Verb::none) return;
    State after = state;
    const Request request = std::exchange(after.late[index], {});
    std::ranges::sort(after.late, std::greater());
    next.emplace_back("a late request is lost", after);
    if (land(after, request)) next.emplace_back("a late request lands", after);
  }

  // The replica.

  [[nodiscard]] static Spare spare_of(const State& state, Body body) {
    Spare best = Spare::none;
    for (std::uint8_t name = 1; name < kNames && body != kNone; ++name) {
      if (state.seen[name] == body)
        best = std::max(best, state.is_settled(name) ? Spare::settled : Spare::unsettled);
    }
    return best;
  }

  [[nodiscard]] Occupant occupant_in(const State& state) const {
    const Body seen = state.seen[kOwn];
    if (seen == kUnseen) return Occupant::unseen;
    if (seen == kNone) return Occupant::nothing;
    if (seen == state.current) return Occupant::current;
    if (seen == state.staged) return Occupant::staged;
    if ((state.kept & only(seen)) != 0 && !is(Mutant::overwrites_referenced_body))
      return Occupant::referenced;
    const bool is_known = (state.mentioned & only(seen)) != 0;
    return is_known || is(Mutant::overwrites_unknown_object) ? Occupant::obsolete
                                                             : Occupant::unknown;
  }

  [[nodiscard]] NameFacts facts_of(const State& state) const {
    return {.has_current = state.current != kNone,
            .occupant = occupant_in(state),
            .is_settled = state.is_settled(kOwn),
            .is_refused = state.is_refused,
            .of_current = spare_of(state, state.current),
            .of_occupant = spare_of(state, state.seen[kOwn])};
  }

  [[nodiscard]] std::uint8_t new_spare(const State& state, Body body) const {
    if (is(Mutant::draft_names_spare_by_body)) return body;
    for (std::uint8_t name = 1;; ++name) {
      const auto uses = [name](const Request& each) {
        return each.to == name || each.from == name;
      };
      if (state.content.at(name) == kNone && state.synced[name] == kNone &&
          state.seen[name] == kNone && state.is_settled(name) && !uses(state.pending) &&
          std::ranges::none_of(state.late, uses))
        return name;
    }
  }

  /// Stages or fetches `body`, which is durable before the log refers to it.
  void store_spare(State& state, Body body) const {
    const std::uint8_t name = new_spare(state, body);
    state.content[name] = state.seen[name] = body;
    if (is_directory()) state.synced[name] = body;
    state.excused &= Bodies(~only(body));
  }

  void add_installer(const State& state, Successors& next) const {
    using enum Request::Verb;
    const Body occupant = state.seen[kOwn];
    const bool has_conditions = store_ == StoreKind::conditional && !is(Mutant::omits_conditions);
    const Body expected = has_conditions ? occupant : kUnseen;
    const auto spare =
        std::uint8_t(std::ranges::find(state.seen.begin() + 1, state.seen.end(), state.current) -
                     state.seen.begin());
    const auto step = [&](const char* name) -> State& {
      return next.emplace_back(name, state).second;
    };
    switch (next_install_step(facts_of(state))) {
      case InstallStep::done: break;
      case InstallStep::look: step("look").seen[kOwn] = state.content[kOwn]; break;
      case InstallStep::review: {
        State& after = step("review");
        if (occupant != kForeign && is(Mutant::imports_own_orphan))
          after.is_overtaken = std::exchange(after.current, occupant) > occupant;
        after.kept |= only(occupant);
        after.mentioned |= only(occupant);
        // A late request may replace an unacknowledged body, and any object if it has no condition.
        if (occupant != kForeign || !has_conditions) after.excused |= only(occupant);
        if (occupant != kForeign) break;
        const bool is_repeated = std::exchange(after.is_foreign_reviewed, true);
        State imported = written(after, kForeign, state.current);
        imported.is_overtaken = is_repeated;
        next.emplace_back("import", imported);
        break;
      }
      case InstallStep::preserve:
        step("preserve").pending = {copy, new_spare(state, occupant), kOwn, occupant};
        break;
      case InstallStep::fetch: store_spare(step("fetch"), state.current); break;
      case InstallStep::put:
        step("put").pending = {copy, kOwn, spare, state.current, expected};
        break;
      case InstallStep::remove:
        step("remove").pending = {remove, kOwn, kOwn, kNone, expected};
        break;
      case InstallStep::settle: break;  // `add_collector` offers this step at any time
      case InstallStep::release: send_delete(step("release"), spare); break;
    }
  }

  static void send_delete(State& state, std::uint8_t spare) {
    state.seen[spare] = kNone;
    state.pending = {Request::Verb::remove, spare, spare};
  }

  /// Settles the names, and deletes the spares that nothing needs.
  void add_collector(const State& state, Successors& next) const {
    // Without a check of its tenure, a former process can send a request after any wait.
    const bool has_waited =
        state.late[0].verb == Request::Verb::none || is(Mutant::installs_without_tenure);
    if (state.unsettled != 0 && has_waited) {
      State& after = next.emplace_back("settle", state).second;
      after.unsettled = 0;
      after.seen = state.content;
      if (is_directory()) after.synced = state.content;
    }
    for (std::uint8_t name = 1; name < kNames; ++name) {
      const Body body = state.seen[name];
      if (body == kNone) continue;
      State after = state;
      send_delete(after, name);
      if ((state.referenced() & only(body)) == 0 || spare_of(after, body) == Spare::settled) {
        next.emplace_back("collect", after);
        return;
      }
    }
  }

  // Clients and crashes.

  [[nodiscard]] static State written(State state, Body body, Body keeps) {
    state.kept = Bodies((state.kept | only(keeps)) & ~only(body));
    state.current = body;
    state.mentioned |= only(body);
    return state;
  }

  void add_clients(State state, Successors& next) const {
    --state.left.writes;
    const auto fresh = Body(state.last_body + 1);
    for (const Body keeps : {kNone, state.current}) {
      State& put = next.emplace_back("a client puts", written(state, fresh, keeps)).second;
      store_spare(put, put.last_body = fresh);
      if (state.current == kNone) break;
      next.emplace_back("a client deletes", written(state, kNone, keeps));
    }
    for (Body body = 1; body <= state.last_body; ++body) {
      if ((state.kept & state.mentioned & only(body)) != 0)
        next.emplace_back("an older version becomes current", written(state, body, kNone));
    }
    NameFacts facts = facts_of(state);
    const bool creates = store_ != StoreKind::unconditional;
    if (creates && is(Mutant::draft_stages_in_place_by_conditional_create)) facts.is_settled = true;
    if (is_directory() || state.pending.verb != Request::Verb::none || !may_stage_in_place(facts))
      return;
    State& after = next.emplace_back("a client stages in place", state).second;
    after.staged = after.last_body = fresh;
    after.pending = {Request::Verb::upload, kOwn, kOwn, fresh, creates ? kNone : kUnseen};
  }

  void add_crashes(const State& state, Successors& next) const {
    State dead = is_directory() ? state : abandoned(state);
    dead.pending = {};
    dead.staged = kNone;
    dead.is_refused = false;
    --dead.left.crashes;
    const bool was_installed =
        state.is_settled(kOwn) && next_install_step(facts_of(state)) == InstallStep::done;
    const bool has_new_file =
        dead.content[kOwn] != dead.synced[kOwn] && dead.content[kOwn] != kNone;
    if (is_directory() && has_new_file && is(Mutant::names_file_before_sync))
      next.emplace_back("the power fails", dead).second.content[kOwn] = kDamaged;
    // A power cut undoes any subset of the changes that are not synced.
    for (unsigned undone = 0; undone < (is_directory() ? 1U << kNames : 1U); ++undone) {
      State after = dead;
      bool is_distinct = true;
      for (std::uint8_t name = 0; name < kNames; ++name) {
        if ((undone >> name & 1U) == 0) continue;
        is_distinct &= std::exchange(after.content[name], dead.synced[name]) != dead.synced[name];
      }
      if (!is_distinct) continue;
      after.seen = after.content;
      after.seen[kOwn] = kUnseen;
      after.unsettled = 0;
      if (!is(Mutant::crash_leaves_name_settled) &&
          !(is(Mutant::draft_unsettles_only_names_with_entries) && was_installed))
        after.unsettle(kOwn);
      for (std::uint8_t name = 1; name < kNames; ++name) {
        if (after.seen[name] != kNone && !is(Mutant::trusts_spare_found_at_start))
          after.unsettle(name);
      }
      next.emplace_back(undone == 0 ? "the process crashes" : "the power fails", after);
    }
  }

  const StoreKind store_;
  const Mutant mutant_;
  const bool has_foreign_writer_;
};

}  // namespace

Exploration explore(StoreKind store, Budget budget, Mutant mutant) {
  const Model model(store, budget, mutant);
  return Search<State, Model>(model).run({.left = budget});
}

}  // namespace godwit::log::model::installer
