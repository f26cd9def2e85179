#include "replication/tenure.h"

#include <algorithm>
#include <chrono>
#include <tuple>

#include "replication/engine.h"
#include "replication/versioned.h"

namespace godwit::replication {
namespace {

/// How often a node looks whether the one before it has answered.
constexpr Duration kLookForAnswer = std::chrono::seconds(2);
/// How often a write looks whether the primary is claimed.
constexpr Duration kLookForClaim = std::chrono::milliseconds(250);

std::unexpected<Error> served_by(const std::string& node) {
  return fail(
      Error(Code::precondition_failed, "the group is served by another node: " + node)
          .with(Outcome::not_applied)
          .with_hint("one process serves a store, and others go through it (`godwit run` "
                     "serves many): call that one; to serve the group here, stop it first"));
}

Error not_itself(const Engine& engine, Code code) {
  return Error(code, "the primary " + engine.primary->identity().url +
                         " is another place than it was: it was emptied, is not mounted, or was "
                         "set back to an old copy")
      .with(Outcome::not_applied)
      .with_hint("bring it back, or fail over to a target" + engine.if_made_anew());
}

/// Why the primary does not answer. One that is not the place that it was may be new on purpose.
Error no_answer(const Engine& engine, const Error& why) {
  Error told = Error(why).with(Outcome::not_applied);
  const bool is_elsewhere =
      engine.primary->mount_point() != nullptr && why.code() == Code::unavailable;
  if (!is_elsewhere || why.hint().empty()) return told;
  return std::move(told).with_hint(why.hint() + engine.if_made_anew());
}

/// By the latest epoch first: what was written in it wins over what was written before.
bool outranks(const Marker& there, const Engine& engine) {
  return std::tie(there.epoch, there.holder.term) >= std::tie(engine.epoch, engine.holder.term);
}

/// Nothing that this node has sent can take effect any more, wherever it was sent.
bool is_quiet(const Engine& engine) {
  const MonoTime now = engine.world.mono_now();
  const auto may_land = [&engine, now](const auto& each) {
    const auto* queue = engine.journal.target(each.first);
    return queue == nullptr || queue->backlog().in_doubt > 0 || engine.quiet_from(each.first) > now;
  };
  const auto is_suspect = [now](const auto& each) { return each.second.until > now; };
  return engine.journal.unsettled().empty() && engine.primary_quiet_from <= now &&
         std::ranges::none_of(engine.suspects, is_suspect) &&
         std::ranges::none_of(engine.targets, may_land);
}

bool names_us_alone(const Marker& there, const Engine& engine) {
  return there.holder == engine.holder && there.challenger.empty() && there.straggler.empty() &&
         !there.released;
}

/// Gives the node that the marker names the time to answer, and its last writes that to land.
Task<void> outwait(const Context& context, Engine& engine, Store& primary, Marker there) {
  World& world = engine.world;
  const Duration call = engine.config.health_check_timeout;
  const Duration enough = Tenure::kLongest + engine.config.late_write_window;
  engine.on_wait(there.holder.node, enough);
  there.challenger = engine.holder.node;
  GODWIT_CO_CHECK(co_await write_marker(context.with_timeout(call), primary, there));
  const MonoTime until = world.mono_now() + enough;
  while (true) {
    const bool is_over = world.mono_now() >= until;
    const auto now = co_await read_marker(context.with_timeout(call), primary);
    if (is_over && !now) co_return std::unexpected(now.error());
    const bool stands = !now || (*now && (*now)->challenger == there.challenger);
    if (!stands) {
      world.mark("a node learns that the one before it lives");
      engine.tenure.end(*now ? (*now)->holder.node : there.holder.node);
      co_return engine.tenure.check();
    }
    if (is_over) break;
    GODWIT_CO_CHECK(co_await context.sleep(kLookForAnswer));
  }
  world.mark("a node takes over from one that is gone");
  co_return Result<void>();
}

/// `there`: what the primary's marker says.
Task<void> succeed(const Context& context, Engine& engine, Store& primary, const Marker& there,
                   const Holder& known) {
  const Holder& before = there.holder;
  if (before.node.empty() || before == engine.holder) co_return Result<void>();
  if (auto may = check_served_last(before, known); !may) {
    engine.tenure.end(before.node);
    co_return may;
  }
  if (before.node == engine.holder.node || there.released) co_return Result<void>();
  co_return co_await outwait(context, engine, primary, there);
}

/// What a restart must know of the primary: that this node has claimed it, before its marker says
/// so, and that it is `marked`, before it takes a write, for no target may carry a marker yet.
Task<void> note_claim(const Context& context, const Engine& engine, Coordinator& coordinator,
                      bool marked) {
  const std::string& group = engine.config.name;
  GODWIT_CO_TRY(GroupSnapshot snapshot, co_await coordinator.read(context, group));
  GroupState& state = snapshot.state;
  if (state.holder == engine.holder && state.marked >= marked) co_return Result<void>();
  state.holder = engine.holder;
  state.marked |= marked;
  GODWIT_CO_CHECK(co_await coordinator.compare_and_swap(context, group, snapshot));
  co_return Result<void>();
}

/// Whoever waits for the primary to be marked is told. One that was slow may have taken the marker.
void note_refusal(Engine& engine, const Error& error) {
  const bool is_answer = error.outcome() == Outcome::not_applied &&
                         error.code() != Code::timed_out && error.code() != Code::cancelled;
  if (is_answer) engine.tenure.refusal = {.why = error, .when = engine.world.mono_now()};
}

}  // namespace

Result<void> Tenure::check() const {
  if (successor_) return served_by(*successor_);
  return {};
}

bool hear(Engine& engine, const Marker& there) {
  const bool names_us = there.holder.node.empty() || there.holder == engine.holder;
  if (names_us || !outranks(there, engine)) return false;
  engine.world.mark("a node learns that another one has taken over");
  engine.tenure.end(there.holder.node);
  engine.changed.notify_all();
  return true;
}

Task<bool> look_at_primary(const Context& context, Engine& engine) {
  const MonoTime asked = engine.world.mono_now();
  const std::uint32_t epoch = engine.epoch;
  const auto known = engine.markers.of(engine.config.primary);
  Store& primary = *engine.primary;
  const std::string key(kMarkerKey);
  GODWIT_CO_TRY(const auto seen, co_await look(context, primary, key));
  const std::string etag = seen ? seen->etag : "";
  std::optional<Marker> marker;
  const bool is_known = !etag.empty() && etag == engine.tenure.seen;
  if (seen && !is_known) {
    GODWIT_CO_TRY(marker, co_await read_marker(context, primary));
  }
  if (engine.epoch != epoch) co_return fail(Code::unavailable, "the primary has moved meanwhile");
  if (marker && hear(engine, *marker)) co_return false;
  const bool may_be_new = !engine.primary_is_marked && !engine.primary_was_marked;
  const bool is_itself = is_known || (!marker && may_be_new) || engine.check_primary(known, marker);
  if (!engine.primary_is_marked) co_return is_itself;
  if (is_itself && !is_known && !names_us_alone(*marker, engine)) {
    // Somebody wants to know whether this node lives, or has something to say; or an old marker has
    // landed late.
    engine.tenure.owes_comparison |= !marker->straggler.empty();
    const Marker ours = engine.marker_of(engine.config.primary);
    GODWIT_CO_CHECK(co_await put_next_marker(context, engine.markers, primary, ours, marker));
  } else if (is_itself) {
    engine.tenure.seen = etag;
  }
  if (is_itself) {
    engine.tenure.renew(asked);
  } else {
    engine.tenure.suspend();
  }
  co_return is_itself;
}

Result<void> check_answers(const Engine& engine) {
  if (!engine.tenure.was_elsewhere) return {};
  return fail(not_itself(engine, Code::unavailable));
}

Task<void> check_place(const Context& context, Engine& engine) {
  const auto known = engine.markers.of(engine.config.primary);
  GODWIT_CO_TRY(const auto marker, co_await read_marker(context, *engine.primary));
  if (marker) (void)hear(engine, *marker);
  GODWIT_CO_CHECK(engine.tenure.check());
  GODWIT_CO_CHECK(engine.check_primary(known, marker));
  if (engine.primary_is_marked) co_return Result<void>();
  co_return fail(Error(Code::precondition_failed, "the primary is not claimed by this node yet")
                     .at(location_of(*engine.primary, "get", std::string(kMarkerKey))));
}

Result<void> check_takes_marker(const Engine& engine, MonoTime since) {
  const auto& refusal = engine.tenure.refusal;
  const bool is_new = !engine.primary_is_marked && !engine.primary_was_marked;
  if (!refusal || !is_new) return {};
  if (refusal->why.retry() == Retry::later && refusal->when < since) return {};
  return fail(Error(refusal->why).with(Outcome::not_applied));
}

Task<void> ensure_tenure(const Context& context, Engine& engine) {
  const MonoTime begun = engine.world.mono_now();
  while (!engine.tenure.holds(engine.world.mono_now())) {
    GODWIT_CO_CHECK(engine.tenure.check());
    const Context patient = context.with_timeout(engine.config.health_check_timeout);
    const auto looked = co_await look_at_primary(patient, engine);
    if (!looked) co_return fail(no_answer(engine, looked.error()));
    if (engine.tenure.holds(engine.world.mono_now())) break;
    GODWIT_CO_CHECK(check_takes_marker(engine, begun));
    const auto waited = co_await context.sleep(kLookForClaim);
    if (waited) continue;
    if (!*looked) co_return fail(not_itself(engine, waited.error().code()));
    co_return std::unexpected(waited.error());
  }
  co_return Result<void>();
}

Task<bool> claim_primary(const Context& context, Engine& engine, Coordinator& coordinator) {
  const GroupConfig& config = engine.config;
  Store& primary = *engine.primary;
  const std::uint32_t epoch = engine.epoch;
  const Context patient = context.with_timeout(config.health_check_timeout);
  const auto known = engine.markers.of(config.primary);
  const auto there = co_await read_marker(patient, primary);
  if (!there) {
    note_refusal(engine, there.error());
    co_return false;
  }
  if (!*there && engine.primary_was_marked) {
    GODWIT_CO_TRY(const GroupSnapshot agreed, co_await coordinator.read(context, config.name));
    if (agreed.state.holder.term > 0) {
      // It was here before: it is lost, and a target takes its place.
      engine.tenure.suspend();
      co_return false;
    }
    co_return fail(Error(Code::precondition_failed,
                         "the primary " + primary.identity().url +
                             " has no marker, though a target of the group has one: it was "
                             "emptied, or is not the place that it was")
                       .with(Retry::later)  // once it is mounted
                       .with_hint("make a target the primary, and this one a target of another "
                                  "name"));
  }
  if (*there) {
    GODWIT_CO_CHECK(check_owner(**there, config.name, config.primary, primary));
    if (judge_marker(known, *there) == Continuity::set_back) {
      engine.tenure.suspend();
      co_return false;
    }
    GODWIT_CO_TRY(const GroupSnapshot agreed, co_await coordinator.read(context, config.name));
    GODWIT_CO_CHECK(co_await succeed(context, engine, primary, **there, agreed.state.holder));
    const Holder& before = (*there)->holder;
    if (before != engine.holder && before.term >= engine.holder.term) {
      engine.holder.term = before.term + 1;
    }
  }
  const bool has_marker = there->has_value();
  GODWIT_CO_CHECK(co_await note_claim(context, engine, coordinator, has_marker));
  if (engine.epoch != epoch) co_return false;  // it would get the name of the new one
  const MonoTime asked = engine.world.mono_now();
  const Context soon = context.with_timeout(config.health_check_timeout);
  const Marker ours = engine.marker_of(config.primary);
  const auto written = co_await put_next_marker(soon, engine.markers, primary, ours, *there);
  if (!written) {
    note_refusal(engine, written.error());
    co_return false;
  }
  GODWIT_CO_CHECK(co_await note_claim(context, engine, coordinator, true));
  if (engine.epoch != epoch) co_return false;
  engine.primary_is_marked = true;
  engine.tenure.is_contested = false;
  engine.tenure.renew(asked);
  co_return true;
}

Task<void> tell_successor(const Context& context, Engine& engine) {
  if (!engine.primary_is_marked) co_return Result<void>();  // it has written nothing
  const Context patient = context.with_timeout(engine.config.health_check_timeout);
  GODWIT_CO_TRY(auto marker, co_await read_marker(patient, *engine.primary));
  if (!marker || marker->holder == engine.holder) co_return Result<void>();
  marker->straggler = engine.holder.node;
  co_return co_await write_marker(patient, *engine.primary, *marker);
}

Task<void> release_primary(const Context& context, Engine& engine) {
  // Another place would be taken for the primary by its marker.
  const bool is_ours = engine.primary_is_marked && !engine.tenure.was_elsewhere;
  if (!is_ours || engine.tenure.successor() || !is_quiet(engine)) co_return Result<void>();
  const Context patient = context.with_timeout(engine.config.failover.check_timeout);
  const auto known = engine.markers.of(engine.config.primary);
  GODWIT_CO_TRY(const auto there, co_await read_marker(patient, *engine.primary));
  GODWIT_CO_CHECK(engine.check_primary(known, there));
  Marker last = engine.marker_of(engine.config.primary);
  last.released = true;
  co_return co_await put_next_marker(patient, engine.markers, *engine.primary, last, there);
}

}  // namespace godwit::replication
