#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "journal/journal.h"
#include "replication/acks.h"
#include "replication/activity.h"
#include "replication/drafts.h"
#include "replication/endings.h"
#include "replication/external_changes.h"
#include "replication/failover.h"
#include "replication/gate.h"
#include "replication/identity.h"
#include "replication/last_seen.h"
#include "replication/members.h"
#include "replication/open_puts.h"
#include "replication/recent.h"
#include "replication/removal_limit.h"
#include "replication/suspects.h"
#include "replication/tenure.h"
#include "replication/types.h"
#include "topology/events.h"
#include "topology/metrics.h"
#include "version/hybrid_clock.h"
#include "version/merge.h"
#include "world/key_locks.h"

namespace godwit::replication {

/// What the parts of a group share. Engine executor.
struct Engine {
  Engine(World& in, GroupConfig how, std::unique_ptr<journal::Journal> log, LastMarkers& last)
      : world(in),
        config(std::move(how)),
        journal_owner(std::move(log)),
        journal(*journal_owner),
        markers(last),
        clock(config.max_clock_drift, journal.clock()),
        activity(in),
        gate(in, tenure, activity),
        locks(in),
        drafts(in),
        events(in),
        changed(in.executor()) {}

  World& world;
  GroupConfig config;
  std::unique_ptr<Store> primary;
  std::unique_ptr<journal::Journal> journal_owner;
  journal::Journal& journal;
  LastMarkers& markers;
  HybridClock clock;
  Activity activity;
  Tenure tenure;
  Gate gate;
  KeyLocks locks;
  Acks acks;
  Endings endings;
  RecentPuts recent;
  LastSeen last_seen;
  ExternalChanges being_written;
  RemovalLimit removals;
  OpenPuts open_puts;
  Drafts drafts;
  Suspects suspects;
  Mergers mergers;
  Events events;
  GroupCounts counts;
  std::map<std::string, std::unique_ptr<Target>> targets;
  /// Targets that were removed, and those that became primary, which have no store. Kept until the
  /// end: reads and verifications that are under way may still stand on them.
  std::vector<std::unique_ptr<Target>> retired;
  /// The primary carries our marker, so that it is the place that it was.
  bool primary_is_marked = false;
  bool primary_was_marked = false;  ///< already when we began: one without a marker is not it
  MonoTime primary_answered{};      ///< when it last did
  Detector primary_health;
  RoundTrip primary_round_trip;
  ReadTimes primary_read_times;
  /// A target's health or state, or an unsettled write, has changed.
  Signal changed;
  CancelSource writes;             ///< cancelled when the primary is given up; see `as_told`
  std::optional<Refusal> refusal;  ///< of writes; see GroupStatus
  std::optional<FailoverHold> failover_hold;  ///< the same
  bool failover_is_paused = false;            ///< as the coordinator knows it
  std::uint32_t epoch = 1;
  Holder holder;                ///< this node, as it serves the group or wants to
  std::string state_directory;  ///< where copies keep notes of what has arrived; empty: nowhere
  /// Targets that may hold acknowledged writes that nobody else has, and have not been compared
  /// since: see PrimaryMover::with_more. Kept by the coordinator (`fenced`). With the time since
  /// when we know it: what was on its way there may land for a while.
  std::map<std::string, MonoTime> deposed;
  /// Until then what was on its way to the primary when it was a target may land, under keys that
  /// nobody knows any more: see `suspects` for the others.
  MonoTime primary_quiet_from{};
  /// Tells the coordinator that a deposed target has been compared.
  std::function<Task<void>(const Context&, std::string)> let_in;
  /// See Noticed::notice_again.
  std::function<Task<Notice>(const Context&, const std::string&)> notice;
  std::function<void(const MoveReport&)> on_move = [](const MoveReport&) {};
  std::function<void(const std::string&, Duration)> on_wait = [](const std::string&, Duration) {};
  /// How long each unsettled write has been looked at without an answer.
  std::map<journal::Sequence, MonoTime> unsettled_since;

  /// What the primary shows of the key is not the last word.
  [[nodiscard]] bool is_open(const std::string& key) const {
    return journal.is_unsettled(key) || suspects.contains(key);
  }
  /// An earlier write of the key may still take effect at the primary, over what is written now.
  [[nodiscard]] bool may_land_late(const std::string& key) const {
    const auto suspect = suspects.find(key);
    const bool suspected = suspect != suspects.end() && suspect->second.until > world.mono_now();
    return suspected || journal.is_unsettled(key);
  }
  /// Whatever was acknowledged, for good, and nothing that is still to be compared.
  [[nodiscard]] bool has_all(const std::string& target) const {
    const auto backlog = journal.backlog(target);
    return backlog && backlog->caught_up() && !deposed.contains(target);
  }
  /// See TargetStatus.
  [[nodiscard]] Duration lag_of(const std::string& target) const;
  void drop_suspect(const std::string& key) {
    if (suspects.erase(key) > 0) journal.drop_suspect(epoch, key);
  }
  /// A target's tasks must not be dropped: only they tell what it may have, and nobody else, since
  /// a primary was lost; and that what others had put there, when it was primary, was removed.
  [[nodiscard]] bool keeps_tasks() const {
    return !deposed.empty() || config.detection.others_write;
  }
  /// The target is compared as a whole, if possible instead of what it is owed.
  void compare_anew(journal::TargetQueue& queue) {
    if (keeps_tasks()) {
      queue.compare_anew();
    } else {
      queue.collapse();
    }
    changed.notify_all();
  }
  /// An error of what `writes` may have ended, for a caller who did not ask to stop.
  [[nodiscard]] Error as_told(const Context& caller, Error error) const;
  /// The primary has the write of this intent.
  void commit(journal::Sequence intent, const std::string& key, const Version& version) {
    open_puts.committed(key, version);
    journal.commit(intent, world.wall_now());
    // Whatever the primary lacked of the key is older now.
    if (!may_land_late(key)) drop_suspect(key);
  }
  /// Each store gets its place; those that the config does not name are let go.
  void take(GroupStores stores) {
    primary = std::move(stores.at(config.primary));
    for (const TargetConfig& target : config.targets) {
      targets[target.name] =
          std::make_unique<Target>(Target{.config = target,
                                          .store = std::move(stores.at(target.name)),
                                          .counted_since = world.wall_now()});
    }
  }
  /// Those of now, for loops that wait: each stays valid when it is retired meanwhile.
  [[nodiscard]] std::vector<const Target*> all_targets() const {
    std::vector<const Target*> all;
    for (const auto& [name, target] : targets) all.push_back(target.get());
    return all;
  }
  [[nodiscard]] Marker marker_of(const std::string& target) const {
    return {.group = config.name,
            .target = target,
            .epoch = epoch,
            .primary = config.primary,
            .holder = holder,
            .of_primary = marker_of_primary(),
            .fenced = fenced()};
  }
  /// The names of `deposed`.
  [[nodiscard]] std::set<std::string> fenced() const {
    std::set<std::string> names;
    for (const auto& [name, since] : deposed) names.insert(name);
    return names;
  }
  /// The number of the newest marker that the primary is known to have taken.
  [[nodiscard]] std::uint64_t marker_of_primary() const {
    const auto known = markers.of(config.primary);
    return known ? known->shown : 0;
  }
  /// The primary's marker says `there`; `known`: from before it was asked, for it may have been
  /// marked anew since. Failure: precondition_failed where what the primary does not have may not
  /// be taken for removed, with what to do.
  [[nodiscard]] Result<void> check_primary(const std::optional<LastMarker>& known,
                                           const std::optional<Marker>& there) const;
  /// What to do where a primary that has lost its marker is a new one: the end of a hint.
  [[nodiscard]] std::string if_made_anew() const {
    if (state_directory.empty()) return "";
    return "; if all stores were made anew, move " + state_directory + " away and start again";
  }
  /// Until then what was on its way to a deposed target may still land there. Were it removed
  /// before that, nothing would tell that what lands is older than the removal.
  [[nodiscard]] MonoTime deposed_until(const std::string& target) const {
    const auto found = deposed.find(target);
    return found == deposed.end() ? MonoTime{} : found->second + config.late_write_window;
  }
  /// Waits for that. Failure: cancelled.
  [[nodiscard]] Task<void> until_quiet(const Context& context, const std::string& target) const;
  /// From then on nothing lands at a target that was on its way there under a key that nobody
  /// knows.
  [[nodiscard]] MonoTime quiet_from(const std::string& target) const {
    const auto* queue = journal.target(target);
    const MonoTime unsure = queue == nullptr ? MonoTime{} : queue->unsure_until();
    return std::max(unsure, deposed_until(target));
  }
  [[nodiscard]] Version next_version() {
    return {.epoch = epoch, .time = clock.tick(world.wall_now()), .region = config.primary_region};
  }
};

/// `base`, doubled for each attempt up to `longest`, and up to a quarter more or less by chance, so
/// that those who failed together do not come back together.
[[nodiscard]] Duration backoff(World& world, const TargetConfig& config, std::uint32_t attempts);

}  // namespace godwit::replication
