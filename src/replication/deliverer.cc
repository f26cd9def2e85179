#include "replication/deliverer.h"

#include <algorithm>
#include <utility>

#include "replication/rescue.h"

namespace godwit::replication {

using journal::Change;
using transfer::Precondition;

/// How often a key is looked at whose object at the target changes under our eyes.
constexpr int kMostLooks = 5;

Task<Arrived> Deliverer::deliver(const Context& context, const journal::TargetTask& task) {
  if (removes_blind(task)) {
    auto arrived = co_await writer_.remove_known(context, task.write);
    const bool refused = !arrived && arrived.error().code() == Code::precondition_failed;
    if (!refused) co_return arrived;
    engine_.world.mark("a removal's condition does not hold");
  }
  if (const auto blind = this->blind(task)) {
    auto arrived = co_await deliver_blind(context, task, *blind);
    if (arrived) co_return arrived;
    const bool at_primary = arrived.error().where().store == engine_.primary->identity().url;
    const bool refused = arrived.error().code() == Code::precondition_failed;
    const bool gone = at_primary && arrived.error().code() == Code::not_found;
    if (!refused && !gone) co_return arrived;
    engine_.world.mark(at_primary ? "a copy's source is another"
                                  : "a delivery's condition does not hold");
    if (!at_primary) writer_.known().was_wrong(task.write.key);
  }
  for (int looks = 0; looks < kMostLooks; ++looks) {
    auto arrived = co_await look_and_deliver(context, task);
    if (!arrived || !arrived->outdated) co_return arrived;
  }
  co_return fail(Error(Code::unavailable, "the target's object changes all the time")
                     .at(location_of(*target_.store, "put", task.write.key)));
}

/// What has failed once, or is in conflict or in doubt, is looked at.
bool Deliverer::is_plain(const journal::TargetTask& task) const {
  const std::string& key = task.write.key;
  return task.attempts == 0 && !in_conflict_.contains(key) && !target_.doubts.contains(key) &&
         !engine_.suspects.contains(key);
}

/// What we have put there in this epoch goes, and nothing of others: none writes there, or the
/// store removes on a condition.
bool Deliverer::removes_blind(const journal::TargetTask& task) const {
  const journal::Write& write = task.write;
  const bool safe = target_.config.is_exclusive || writer_.removes_if();
  return safe && write.change == Change::remove && write.version.epoch == engine_.epoch &&
         is_plain(task) && !engine_.deposed.contains(target_.config.name) &&
         writer_.known().has_older(write.key, write.version);
}

/// Nothing: look.
std::optional<Deliverer::Blind> Deliverer::blind(const journal::TargetTask& task) {
  const journal::Write& write = task.write;
  auto missing = target_.missing.take(write.key);
  if (!is_plain(task) || !writer_.puts_if()) return std::nullopt;
  const Precondition absent{.condition = Condition::absent, .etag = {}};
  if (write.change == Change::compare) {
    if (!missing || missing->size > engine_.config.part_size) return std::nullopt;
    return Blind{.expected = absent, .row = *std::move(missing)};
  }
  // One that was primary may hold what nobody knows of.
  if (engine_.deposed.contains(target_.config.name)) return std::nullopt;
  if (!journal::brings_object(write.change) || write.version.epoch != engine_.epoch) {
    return std::nullopt;
  }
  const RecentPuts::Put* recent = engine_.recent.find(write.key, write.version);
  if (recent == nullptr && write.size > engine_.config.part_size) return std::nullopt;
  const Version& version = recent != nullptr ? recent->version : write.version;
  auto expected = writer_.known().expect(write.key, version);
  const bool matches = expected && expected->condition == Condition::matches;
  if (!expected || (matches && !target_.store->capabilities().put_if_match)) return std::nullopt;
  return Blind{.expected = *std::move(expected), .row = {.key = write.key, .size = write.size}};
}

Task<Arrived> Deliverer::deliver_blind(const Context& context, const journal::TargetTask& task,
                                       const Blind& blind) {
  const journal::Write& write = task.write;
  const RecentPuts::Put* recent = engine_.recent.find(write.key, write.version);
  Arrived arrived;
  if (recent != nullptr && write.change == Change::put) {
    GODWIT_CO_TRY(arrived,
                  co_await writer_.put_recent(context, write.key, *recent, blind.expected));
  } else {
    GODWIT_CO_TRY(arrived, co_await writer_.copy(context, write, blind.row, blind.expected));
  }
  const bool guessed = write.change != Change::compare;
  if (guessed && blind.expected.condition == Condition::absent) writer_.known().was_right();
  co_return arrived;
}

Task<Arrived> Deliverer::look_and_deliver(const Context& context, const journal::TargetTask& task) {
  const std::string& key = task.write.key;
  GODWIT_CO_TRY(const DeliveryFacts found, co_await find_facts(context, engine_, target_, task));
  const Plan plan = plan_delivery(found.write, found.ours, found.theirs, found.rules);
  // Once, however often it takes to settle it.
  if (plan.conflict && in_conflict_.insert(key).second) {
    target_.counts.conflicts += 1;
    engine_.events.emit(
        {.type = EventType::conflict_detected, .target = target_.config.name, .key = key});
  }
  auto arrived = co_await carry_out(context, task, found, plan);
  if (!arrived || arrived->outdated) co_return arrived;
  if (found.rules.doubted) target_.doubts.erase(key);
  if (plan.conflict) engine_.journal.lost().found(key, found.theirs->version);
  // By the policy; what a person has chosen is counted where it was chosen.
  if (in_conflict_.erase(key) > 0 && plan.conflict) engine_.counts.conflicts_resolved += 1;
  co_return arrived;
}

Task<Arrived> Deliverer::carry_out(const Context& context, const journal::TargetTask& task,
                                   const DeliveryFacts& found, const Plan& plan) {
  const std::string& key = task.write.key;
  const std::optional<ObjectInfo>& primary = found.primary;
  const Sides sides{.primary = primary, .at_target = writer_.still(found.there)};
  Arrived arrived{.version = primary ? version_of(*primary) : task.write.version};
  // What an earlier primary was noticed to have, the one of today may never have had.
  const bool noticed = found.write.change == Change::noticed && primary;
  if (noticed) arrived.version = std::max(arrived.version, task.write.version);
  std::optional<Version> as;
  if (plan.restamp) as = arrived.version;
  arrived.lost = !primary && task.write.change != Change::remove;
  const bool lost_put = arrived.lost && journal::brings_object(task.write.change);
  if (lost_put) engine_.world.mark("a put was lost with its primary");
  // Nobody has told of a removal: the primary may have been emptied since it was listed.
  if (plan.step == Step::remove && task.write.change == Change::compare) {
    GODWIT_CO_CHECK(co_await check_place(context, engine_));
    // Nor does a write that has come since it was looked at.
    if (is_outrun(engine_, target_, task)) co_return fail(changed_meanwhile(*engine_.primary, key));
  }
  const Outrun outrun = [&] { return is_outrun(engine_, target_, task); };
  const bool replaces = plan.step == Step::put || plan.step == Step::remove;
  if (plan.conflict && replaces) {
    GODWIT_CO_CHECK(co_await rescue(context, engine_, *target_.store, key));
  }
  switch (plan.step) {
    case Step::nothing: break;
    case Step::put: {
      GODWIT_CO_TRY(Arrived put, co_await writer_.put(context, key, sides, as));
      put.version = std::max(put.version, arrived.version);
      co_return put;
    }
    case Step::restore: co_return co_await restore(context, key, sides);
    case Step::remove: {
      GODWIT_CO_TRY(arrived.moved, co_await writer_.remove(context, key, sides));
      arrived.outdated = !arrived.moved;
      break;
    }
    case Step::look_again:
      co_return fail(Error(Code::not_found, "the primary does not show what was written to it")
                         .at(location_of(*engine_.primary, "head", key)));
    case Step::adopt: co_return co_await adopt(context, task, primary);
    case Step::adopt_anew: {
      GODWIT_CO_TRY(const ObjectInfo theirs,
                    co_await conflicts_.adopt_anew(context, target_, key, primary, outrun));
      co_return co_await put_newest(context, key, theirs);
    }
    case Step::merge: {
      GODWIT_CO_TRY(const ObjectInfo theirs,
                    co_await conflicts_.merge(context, target_, key, outrun));
      GODWIT_CO_CHECK(co_await rescue(context, engine_, *target_.store, key));
      co_return co_await put_newest(context, key, theirs);
    }
    case Step::leave: target_.counts.left_alone += 1; break;
    case Step::notice: {
      GODWIT_CO_TRY(const Notice notice, co_await engine_.notice(context, key));
      // What it is news of has a task of its own, which takes the place of this one.
      if (notice == Notice::known) co_return fail(changed_meanwhile(*engine_.primary, key));
      arrived.lost = true;
      break;
    }
    case Step::ask:
      co_return fail(Error(Code::precondition_failed, "conflict: both objects stay")
                         .with_hint("choose one of them")
                         .at(location_of(*target_.store, "put", key)));
  }
  co_return arrived;
}

/// Nobody knows which of both objects is the damaged one: the target's is kept, if it can be read.
Task<Arrived> Deliverer::restore(const Context& context, const std::string& key,
                                 const Sides& sides) {
  const auto doubt = target_.doubts.find(key);
  if (doubt != target_.doubts.end() && doubt->second == FindingKind::different) {
    const auto kept = co_await rescue(context, engine_, *target_.store, key);
    if (!kept && kept.error().retry() == Retry::later) co_return std::unexpected(kept.error());
  }
  const std::optional<Version> as_it_is;
  co_return co_await writer_.put(context, key, sides, as_it_is);
}

/// After a conflict with `settled`, which the target holds.
Task<Arrived> Deliverer::put_newest(const Context& context, const std::string& key,
                                    const ObjectInfo& settled) {
  // Its body is in what the primary has now.
  engine_.journal.lost().found(key, version_of(settled));
  GODWIT_CO_TRY(auto newest, co_await look(context, *engine_.primary, key));
  if (!newest) co_return fail(changed_meanwhile(*engine_.primary, key));
  const Sides sides{.primary = std::move(newest), .at_target = writer_.still(settled)};
  const std::optional<Version> as_it_is;
  co_return co_await writer_.put(context, key, sides, as_it_is);
}

/// The target's object has won over `seen`, and is newer: it becomes a write of its version.
Task<Arrived> Deliverer::adopt(const Context& context, const journal::TargetTask& task,
                               const std::optional<ObjectInfo>& seen) {
  const std::string& key = task.write.key;
  // A writer may hold the key for long; who was paused meanwhile is asked nothing.
  const CancelScope until_paused(context, target_.bodies.token());
  GODWIT_CO_TRY(const auto held, co_await engine_.locks.acquire(until_paused.context(), key));
  GODWIT_CO_TRY(const auto there, co_await look(context, *target_.store, key));
  if (!there) co_return fail(changed_meanwhile(*engine_.primary, key));
  GODWIT_CO_TRY(const auto ours, co_await look(context, *engine_.primary, key));
  const Version version = version_of(*there);
  if (is_outrun(engine_, target_, task) || !is_one_state(seen, ours)) {
    co_return fail(changed_meanwhile(*engine_.primary, key));
  }
  GODWIT_CO_CHECK(engine_.clock.observe(version.time, engine_.world.wall_now()));
  GODWIT_CO_CHECK(co_await rescue(context, engine_, *engine_.primary, key));
  journal::Write write{.key = key, .version = version, .size = there->size};
  GODWIT_CO_TRY(const auto intent, co_await engine_.journal.begin(std::move(write)));
  const auto copied = co_await writer_.copy_back(context, *there, ours);
  if (!copied) {
    // Its version is of before, but it is the primary of today that may take it yet.
    engine_.unsettled_since.emplace(intent, engine_.world.mono_now());
    engine_.journal.leave_unsettled(intent);
    engine_.changed.notify_all();
    co_return std::unexpected(copied.error());
  }
  engine_.world.mark("an object is adopted");
  engine_.recent.erase(key);
  engine_.last_seen.wrote(key, version, "");
  engine_.commit(intent, key, version);
  engine_.journal.lost().found(key, version);
  co_return Arrived{.version = version, .bytes = *copied, .moved = true};
}

}  // namespace godwit::replication
