#include "replication/delivery_facts.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "transfer/content_check.h"

namespace godwit::replication {
namespace {

using journal::Change;

/// Finds out about one key. All that it is given outlives it.
class Inquiry {
 public:
  Inquiry(const Context& context, Engine& engine, const Target& target,
          const journal::TargetTask& task)
      : context_(context), engine_(engine), target_(target), task_(task) {}

  [[nodiscard]] Task<DeliveryFacts> run();

 private:
  [[nodiscard]] Task<void> look_at_both();
  void doubt_lost_primary();
  [[nodiscard]] Task<void> hold_primary_to_its_word();
  [[nodiscard]] bool was_undone() const;
  [[nodiscard]] Task<bool> give_again();
  void seek();
  [[nodiscard]] Task<void> learn_rules();
  [[nodiscard]] Task<void> find_same();
  [[nodiscard]] Task<Seen> was_seen();
  [[nodiscard]] Task<OnlyThere> if_only_there();

  const Context& context_;
  Engine& engine_;
  const Target& target_;
  const journal::TargetTask& task_;
  DeliveryFacts found_;
};

Task<DeliveryFacts> Inquiry::run() {
  const std::string& key = task_.write.key;
  if (engine_.suspects.contains(key)) {
    co_return fail(Error(Code::unavailable, "an older write may land at the primary yet")
                       .at(location_of(*engine_.primary, "head", key)));
  }
  found_.write = task_.write;
  found_.rules.doubted = target_.doubts.contains(key);
  const Duration age = engine_.world.wall_now() - task_.since;
  found_.rules.overdue = age > engine_.config.late_write_window;
  GODWIT_CO_CHECK(co_await look_at_both());
  doubt_lost_primary();
  if (found_.rules.overdue) {
    GODWIT_CO_CHECK(co_await hold_primary_to_its_word());
  }
  GODWIT_CO_CHECK(co_await learn_rules());
  co_return std::move(found_);
}

/// The primary is not asked for what it has taken from this node just now.
Task<void> Inquiry::look_at_both() {
  const journal::Write& write = task_.write;
  const Context context = context_.with_timeout(target_.config.sync_timeout);
  const RecentPuts::Put* recent = engine_.recent.find(write.key, write.version);
  if (recent != nullptr && recent->stays && write.change == Change::put && !found_.rules.overdue) {
    found_.primary = ObjectInfo{.key = write.key,
                                .size = recent->body->size(),
                                .etag = recent->etag,
                                .metadata = recent->metadata};
  } else {
    GODWIT_CO_TRY(found_.primary, co_await look(context, *engine_.primary, write.key));
    if (found_.primary) engine_.last_seen.met(write.key, *found_.primary);
  }
  GODWIT_CO_TRY(found_.there, co_await look(context, *target_.store, write.key));
  found_.ours = sighting_of(found_.primary);
  found_.theirs = sighting_of(found_.there);
  co_return Result<void>();
}

/// What a primary had acknowledged that was lost since may be nowhere else: its word no longer
/// counts, what is there does.
void Inquiry::doubt_lost_primary() {
  journal::Write& write = found_.write;
  const bool of_old = write.version.epoch < engine_.epoch;
  found_.rules.of_old = of_old && write.version.epoch > 0;
  found_.rules.was_taken = of_old && journal::brings_object(write.change);
  if (found_.rules.was_taken || (of_old && found_.primary)) write.change = Change::compare;
}

/// Of a write that it must show by now. Failure: it does not; look again when it was given it.
Task<void> Inquiry::hold_primary_to_its_word() {
  const std::optional<ObjectInfo>& primary = found_.primary;
  if (was_undone()) {
    GODWIT_CO_TRY(const bool given, co_await give_again());
    if (!given && !primary) seek();
    if (given || !primary) co_return fail(changed_meanwhile(*engine_.primary, task_.write.key));
  }
  if (found_.ours && found_.ours->through_us && found_.ours->version < found_.write.version) {
    engine_.world.mark("the primary holds an older object than it acknowledged");
    found_.write.change = Change::compare;
  }
  co_return Result<void>();
}

/// The primary shows that an older write, or removal, has landed there late: after this one, which
/// it has acknowledged. Not where others may have done it.
bool Inquiry::was_undone() const {
  const GroupConfig& config = engine_.config;
  const journal::Write& write = found_.write;
  const std::optional<ObjectInfo>& primary = found_.primary;
  if (write.change != Change::put && write.change != Change::remove) return false;
  if (!primary) return write.change == Change::put && !config.detection.others_write;
  const bool older = carries_version(*primary) && version_of(*primary) < write.version;
  return older &&
         (!config.detection.others_write || delay_of(*primary) <= config.late_write_window);
}

/// Gives the primary once more what it had acknowledged. False when nobody has it.
Task<bool> Inquiry::give_again() {
  const CancelScope until_paused(context_, target_.bodies.token());
  GODWIT_CO_TRY(const auto held,
                co_await engine_.locks.acquire(until_paused.context(), task_.write.key));
  if (is_outrun(engine_, target_, task_)) co_return true;
  GODWIT_CO_TRY(const bool given, co_await heal(context_, engine_, *engine_.primary, task_.write));
  if (!given) co_return false;
  // Others may have been given what has landed there.
  std::vector<journal::Write> writes(1, task_.write);
  GODWIT_CO_TRY(const auto owed, co_await engine_.journal.begin_taken(std::move(writes)));
  for (const journal::Sequence intent : owed) engine_.journal.owe(intent);
  engine_.world.mark("the primary is given again what it had acknowledged");
  co_return true;
}

/// Nobody who answers has a put that the primary had acknowledged: what came late was written over
/// all of it. One who is away may have it yet.
void Inquiry::seek() {
  engine_.world.mark("an acknowledged write is sought everywhere");
  engine_.suspects.try_emplace(task_.write.key, task_.write, engine_.world.mono_now());
  engine_.changed.notify_all();
}

Task<void> Inquiry::learn_rules() {
  const journal::Write& write = task_.write;
  const std::optional<Sighting>& theirs = found_.theirs;
  Rules& rules = found_.rules;
  GODWIT_CO_TRY(rules.seen, co_await was_seen());
  GODWIT_CO_CHECK(co_await find_same());
  GODWIT_CO_TRY(rules.only_there, co_await if_only_there());
  rules.policy = engine_.config.conflict_resolution;
  rules.others_write = engine_.config.detection.others_write;
  rules.keeps_removed = !engine_.config.detection.propagate_removals;
  const auto* queue = engine_.journal.target(target_.config.name);
  const bool is_unremoved =
      theirs && queue != nullptr && queue->tells_of_removals() && theirs->version > write.removed;
  if (is_unremoved && rules.was_taken) {
    GODWIT_CO_TRY(const bool was_lost,
                  co_await engine_.journal.lost().has(write.key, write.version));
    // One that was not lost may have been removed by others, and nobody has told yet.
    rules.is_kept = was_lost || !rules.others_write;
  } else if (is_unremoved && write.version == Version{}) {
    // Perhaps a put that nobody found is looked for: what was before it may be nowhere else.
    rules.is_kept = !rules.others_write && theirs->version.epoch < engine_.epoch;
  }
  rules.taken_elsewhere = rules.was_taken && write.version.region != target_.config.region;
  co_return Result<void>();
}

/// Tokens of two kinds of stores prove nothing, and what is the same is no conflict, nor news.
Task<void> Inquiry::find_same() {
  const std::optional<Sighting>& ours = found_.ours;
  std::optional<Sighting>& theirs = found_.theirs;
  if (!ours || !theirs || ours->size != theirs->size) co_return Result<void>();
  const bool noticed = found_.write.change == Change::noticed;
  const bool told = !ours->etag.empty() && theirs->source == ours->etag;
  const bool is_known = theirs->through_us && found_.rules.seen == Seen::yes;
  if (told || (is_known && !noticed)) co_return Result<void>();
  const transfer::StorePair stores{*engine_.primary, *target_.store};
  const ListEntry source = row_of(*found_.primary);
  const ListEntry target = row_of(*found_.there);
  GODWIT_CO_TRY(const bool same, co_await transfer::same_content(context_, stores, source, target));
  if (same) theirs->etag = ours->etag;
  if (same && noticed) theirs->source = ours->etag;
  co_return Result<void>();
}

/// Whether the target's object was seen by whoever has written, or removed, the key since.
Task<Seen> Inquiry::was_seen() {
  const std::optional<Sighting>& ours = found_.ours;
  const std::optional<Sighting>& theirs = found_.theirs;
  const journal::Write& write = found_.write;
  if (!theirs || !theirs->through_us) co_return Seen::yes;
  const Version newest = ours ? std::max(ours->version, write.version) : write.version;
  // One primary has seen all that it took; but a copy does not say who took what it was made of.
  const bool is_copy = ours && !ours->through_us && !ours->source.empty();
  if (!is_copy && theirs->version.epoch >= newest.epoch) co_return Seen::yes;
  journal::LostWrites& lost = engine_.journal.lost();
  GODWIT_CO_TRY(const bool named, co_await lost.has(write.key, theirs->version));
  if (named) {
    engine_.world.mark("a key was written anew after its write was lost");
    co_return Seen::no;
  }
  const bool compared = !engine_.deposed.contains(target_.config.name);
  co_return compared || !lost.may_be_any() ? Seen::yes : Seen::perhaps;
}

/// What it means if the primary has no such key. Of one that was primary its tasks tell what was
/// removed since; not if it was no target of the group for a while.
Task<OnlyThere> Inquiry::if_only_there() {
  const std::string& key = task_.write.key;
  const std::optional<Sighting>& theirs = found_.theirs;
  // A put that is looked for, and has arrived there.
  if (theirs && engine_.journal.is_sought(key, theirs->version)) co_return OnlyThere::acknowledged;
  const bool may_have_more =
      engine_.tenure.was_elsewhere || engine_.deposed.contains(target_.config.name);
  if (!may_have_more) co_return OnlyThere::removed;
  if (!theirs || !theirs->through_us) co_return OnlyThere::acknowledged;
  GODWIT_CO_TRY(const bool past, co_await engine_.journal.lost().is_past(key, theirs->version));
  co_return past ? OnlyThere::removed : OnlyThere::acknowledged;
}

}  // namespace

Task<DeliveryFacts> find_facts(const Context& context, Engine& engine, const Target& target,
                               const journal::TargetTask& task) {
  Inquiry inquiry(context, engine, target, task);
  co_return co_await inquiry.run();
}

bool is_outrun(const Engine& engine, const Target& target, const journal::TargetTask& task) {
  const std::string& key = task.write.key;
  const auto* queue = engine.journal.target(target.config.name);
  const bool newer = queue == nullptr || queue->newest_of_taken(key) > task.write.version;
  return newer || engine.is_open(key);
}

}  // namespace godwit::replication
