#include "daemon/drill.h"

#include <algorithm>
#include <condition_variable>
#include <cstdio>
#include <map>
#include <utility>

#include "base/duration.h"
#include "base/timestamp.h"
#include "daemon/attention.h"
#include "world/disk.h"

namespace godwit::daemon {
namespace {

constexpr Bytes kSize = 64 * kKiB;
/// Metadata that distinguishes drill objects from user objects under the same prefix.
constexpr const char* kMadeBy = "made-by";
constexpr const char* kDrill = "godwit drill";
constexpr std::size_t kMaxLeftovers = 1000;
constexpr Bytes kMaxRecordBytes = kMiB;
/// Poll interval, as a fallback for dropped events.
constexpr Duration kFallbackPollInterval = std::chrono::seconds(1);
/// Poll interval if a target is on another node, whose arrivals raise no local events.
constexpr Duration kRemotePollInterval = std::chrono::milliseconds(10);
/// Read timeout, so that a hung store does not delay the others.
constexpr Duration kRead = std::chrono::seconds(10);

std::string bytes_of(std::uint64_t seed) {
  std::string bytes(kSize, '\0');
  for (char& each : bytes) {
    seed = seed * 6364136223846793005U + 1442695040888963407U;
    each = static_cast<char>(seed >> 56U);
  }
  return bytes;
}

std::string key_of(WallTime at, std::uint64_t seed) {
  char tail[16];
  std::snprintf(tail, sizeof tail, "%08x", static_cast<unsigned>(seed & 0xFFFFFFFFU));
  return std::string(kDrillPrefix) + timestamp(at) + "-" + tail;
}

/// Records when each target applied or rejected the drill's latest operation. Thread-safe.
class Arrivals {
 public:
  explicit Arrivals(World& world) : world_(world) {}

  void hear(const Event& event) {
    const std::lock_guard lock(mutex_);
    if (event.type == EventType::write_replicated) {
      arrived_[event.target] = world_.mono_now();
    } else if (event.type == EventType::write_failed) {
      refused_[event.target] = event.message;
    } else {
      return;
    }
    ++count_;
    changed_.notify_all();
  }
  /// Resets the state before the next operation.
  void forget() {
    const std::lock_guard lock(mutex_);
    arrived_.clear();
    refused_.clear();
  }
  [[nodiscard]] std::uint64_t count() const {
    const std::lock_guard lock(mutex_);
    return count_;
  }
  /// Waits until `count()` differs from `known`, for at most `most`.
  void wait(std::uint64_t known, Duration most, const std::stop_token& stop) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, stop, most, [&] { return count_ != known; });
  }
  [[nodiscard]] bool heard_of(const std::string& target) const {
    const std::lock_guard lock(mutex_);
    return arrived_.contains(target) || refused_.contains(target);
  }
  /// Returns the arrival time, or the current time if no event was received.
  [[nodiscard]] MonoTime when(const std::string& target) const {
    const std::lock_guard lock(mutex_);
    const auto found = arrived_.find(target);
    return found == arrived_.end() ? world_.mono_now() : found->second;
  }
  /// Returns the error message if the target rejected the operation.
  [[nodiscard]] std::optional<std::string> refused(const std::string& target) const {
    const std::lock_guard lock(mutex_);
    const auto found = refused_.find(target);
    return found == refused_.end() ? std::nullopt : std::optional(found->second);
  }

 private:
  World& world_;
  mutable std::mutex mutex_;
  std::condition_variable_any changed_;
  std::uint64_t count_ = 0;
  std::map<std::string, MonoTime> arrived_;
  std::map<std::string, std::string> refused_;
};

class Drill {
 public:
  Drill(World& world, ReplicatedStore& store, const DrillOptions& options, std::stop_token stop)
      : world_(world),
        store_(store),
        options_(options),
        stop_(std::move(stop)),
        bytes_(bytes_of(options.seed)),
        arrivals_(world) {
    report_.began = world.wall_now();
    report_.key = key_of(report_.began, options.seed);
    report_.size = kSize;
  }

  Result<DrillReport> run() {
    const MonoTime begun = world_.mono_now();
    GODWIT_CHECK(list_stores());
    remove_leftovers();
    GODWIT_TRY(const std::uint64_t handler, store_.on_event([this](const Event& event) {
      if (event.key == report_.key) arrivals_.hear(event);
    }));
    if (write()) follow_write();
    remove();
    store_.remove_handler(handler);
    report_.took = world_.mono_now() - begun;
    if (!stop_.stop_requested()) return std::move(report_);
    return fail(Code::cancelled, report_.cleaned
                                     ? "the drill was cancelled; its object is removed"
                                     : "the drill was cancelled; its object " + report_.key +
                                           " is removed by the next drill");
  }

 private:
  using Waiting = std::vector<StoreDrill*>;

  static void fail_store(StoreDrill& store, std::string why, std::string hint) {
    store.proof = Proof::failed;
    store.why = std::move(why);
    store.hint = std::move(hint);
  }

  StoreDrill& primary() { return report_.stores.front(); }
  void step() { options_.progress(++done_, 2 + 2 * tried_); }

  /// Formats a CLI command for a hint.
  [[nodiscard]] std::string command(const std::string& what, const std::string& store) const {
    return "godwit " + what + " " + store + " --group " + group_;
  }

  [[nodiscard]] std::string hint_of(const TargetStatus& target) const {
    if (target.state == State::paused) return command("targets resume", target.name);
    if (target.health == Health::unhealthy) return "check that the store is running and reachable";
    return "see godwit status for details";
  }

  Result<void> list_stores() {
    GODWIT_TRY(const GroupStatus status, store_.status());
    group_ = status.name;
    const bool all_write = status.topology != Topology::primary_replica;
    // Without a primary, the first store takes the write.
    const std::string writer = all_write ? status.targets.front().name : status.primary;
    const std::string region = all_write ? status.targets.front().region : status.primary_region;
    report_.stores.push_back({.store = writer,
                              .region = region,
                              .role = all_write ? "replica" : "primary",
                              .takes_write = true});
    if (all_write) region_ = region;
    for (const TargetStatus& target : status.targets) {
      if (target.name == writer || (all_write && target.is_remote)) continue;
      if (target.is_remote) between_looks_ = kRemotePollInterval;
      StoreDrill store{
          .store = target.name, .region = target.region, .role = all_write ? "replica" : "target"};
      const bool served = target.state == State::active || target.state == State::syncing;
      if (!served || target.health == Health::unhealthy) {
        store.why = note_of(target);
        store.hint = hint_of(target);
      } else {
        ++tried_;
      }
      report_.stores.push_back(std::move(store));
    }
    return {};
  }

  /// Deletes objects left by interrupted drills.
  void remove_leftovers() {
    std::vector<std::string> keys;
    const ListRange range{.prefix = std::string(kDrillPrefix)};
    (void)store_.list(range, [&keys](const ListEntry& entry) {
      keys.push_back(entry.key);
      return keys.size() < kMaxLeftovers;
    });
    for (const std::string& key : keys) {
      const auto head = store_.head(key, {.preference = ReadPreference::primary});
      if (!head) continue;
      const auto& user = head->info.metadata.user;
      const auto maker = user.find(kMadeBy);
      if (maker != user.end() && maker->second == kDrill) (void)store_.remove(key);
    }
  }

  bool write() {
    const MonoTime begun = world_.mono_now();
    WriteOptions how{.mode = Mode::async, .region = region_, .timeout = options_.patience};
    how.metadata.user[kMadeBy] = kDrill;
    const auto written = store_.put(report_.key, bytes_, how);
    acknowledged_ = world_.mono_now();
    step();
    if (!written) {
      for (StoreDrill* target : targets_to_try()) {
        target->why = "not tested because the write failed";
      }
      fail_store(primary(), "the write failed: " + written.error().to_string(),
                 "the group accepts no writes: see godwit status");
      return false;
    }
    primary().written = acknowledged_ - begun;
    return true;
  }

  /// Calls `ended` for each store after an event and periodically, until it has returned true for
  /// all stores or the timeout expires. Returns the stores that are still pending.
  template <class Ended>
  Waiting await_all(Waiting waiting, Ended ended) {
    const MonoTime deadline = world_.mono_now() + options_.patience;
    MonoTime next_look = world_.mono_now() + between_looks_;
    for (;;) {
      const std::uint64_t count = arrivals_.count();
      const MonoTime now = world_.mono_now();
      const bool at_all = now >= std::min(next_look, deadline);
      if (at_all) next_look = now + between_looks_;
      std::erase_if(waiting, [&](StoreDrill* store) {
        const bool over = (at_all || arrivals_.heard_of(store->store)) && ended(*store);
        if (over) step();
        return over;
      });
      if (waiting.empty() || now >= deadline || stop_.stop_requested()) return waiting;
      arrivals_.wait(count, std::min(next_look, deadline) - now, stop_);
    }
  }

  /// Returns the time from the acknowledgement to the arrival at `store`.
  [[nodiscard]] Duration taken_by(const StoreDrill& store) const {
    return std::max(arrivals_.when(store.store) - acknowledged_, Duration::zero());
  }

  void read_back(StoreDrill& store, const std::string& body) {
    store.verified = body == bytes_;
    if (store.verified) return;
    fail_store(store, "returned different bytes than were written",
               "run godwit verify and godwit repair; the store or the network corrupts objects");
  }

  /// Reads the object from `store`. Returns true once the result, good or bad, is final.
  bool has_answered(StoreDrill& store) {
    const auto found = store_.get(report_.key, {.from = store.store, .timeout = kRead});
    if (found) {
      if (!store.takes_write) store.written = taken_by(store);
      read_back(store, found->body);
      return true;
    }
    if (store.takes_write) {
      fail_store(store, "cannot be read: " + found.error().to_string(),
                 "the store accepted the write; see godwit status");
      return true;
    }
    const auto refused = arrivals_.refused(store.store);
    if (!refused) return false;
    fail_store(store, "rejected the object: " + *refused, command("review --store", store.store));
    return true;
  }

  Waiting targets_to_try() {
    Waiting waiting;
    for (StoreDrill& store : report_.stores) {
      if (!store.takes_write && store.why.empty()) waiting.push_back(&store);
    }
    return waiting;
  }

  /// Records a timeout, using the store's current status as the explanation.
  void blame(StoreDrill& store, const std::string& what) {
    const auto status = store_.status();
    const std::string late = what + " after " + format_duration(options_.patience);
    TargetStatus now{.name = store.store};
    if (status) {
      const auto found = std::ranges::find(status->targets, store.store, &TargetStatus::name);
      if (found != status->targets.end()) now = *found;
    }
    fail_store(store, late + ": " + note_of(now), hint_of(now));
    if (now.state == State::paused) store.proof = Proof::not_proven;
  }

  void follow_write() {
    (void)has_answered(primary());
    const Waiting late = await_all(targets_to_try(), [this](auto& s) { return has_answered(s); });
    if (stop_.stop_requested()) return;
    for (StoreDrill* store : late) blame(*store, "does not have the object");
  }

  bool is_gone(StoreDrill& store) {
    const auto found = store_.head(report_.key, {.from = store.store, .timeout = kRead});
    if (found || found.error().code() != Code::not_found) return false;
    if (!store.takes_write) store.removed = taken_by(store);
    store.proof = Proof::proven;
    return true;
  }

  /// Deletes the test object, even if the write failed.
  void remove() {
    arrivals_.forget();
    const MonoTime begun = world_.mono_now();
    const auto removed = store_.remove(report_.key, {.mode = Mode::async});
    acknowledged_ = world_.mono_now();
    step();
    report_.cleaned = removed.has_value();
    if (!removed) {
      if (primary().why.empty()) {
        fail_store(primary(), "the removal failed: " + removed.error().to_string(),
                   "the next drill removes " + report_.key);
      }
      return;
    }
    primary().removed = acknowledged_ - begun;
    if (primary().verified && !is_gone(primary())) {
      fail_store(primary(), "still has the object that was removed", "see godwit status");
    }
    Waiting waiting = targets_to_try();
    std::erase_if(waiting, [](const StoreDrill* store) { return !store->verified; });
    const Waiting late = await_all(waiting, [this](auto& s) { return is_gone(s); });
    if (stop_.stop_requested()) return;
    for (StoreDrill* store : late) blame(*store, "still has the removed object");
  }

  World& world_;
  ReplicatedStore& store_;
  const DrillOptions& options_;
  std::stop_token stop_;
  const std::string bytes_;
  Arrivals arrivals_;
  std::string group_;
  std::string region_;  ///< region that takes the write; empty for the primary
  DrillReport report_;
  MonoTime acknowledged_{};
  Duration between_looks_ = kFallbackPollInterval;
  std::uint64_t tried_ = 0;  // number of targets under test
  std::uint64_t done_ = 0;
};

}  // namespace

Proof DrillReport::proof() const {
  Proof worst = Proof::proven;
  for (const StoreDrill& store : stores) worst = std::max(worst, store.proof);
  return worst;
}

Shape shape_of(const StoreDrill& store) {
  return {"StoreDrill",
          {{"store", store.store},
           {"region", store.region},
           {"role", {store.role, "primary|target|replica"}},
           {"result", store.proof},
           {"written_ms", store.written},
           {"verified", store.verified},
           {"removed_ms", store.removed},
           {"why", if_any(store.why)},
           {"hint", if_any(store.hint)}}};
}

Shape shape_of(const DrillReport& report) {
  return {"Drill",
          {{"result", report.proof()},
           {"key", report.key},
           {"at", report.began},
           {"at_ms", since_1970(report.began), "Unix time"},
           {"took_ms", report.took},
           {"size", report.size},
           {"cleaned", report.cleaned},
           {"stores", report.stores}}};
}

Result<DrillReport> run_drill(World& world, ReplicatedStore& store, const DrillOptions& options,
                              const std::stop_token& stop) {
  Drill drill(world, store, options, stop);
  return drill.run();
}

Result<void> DrillRecord::load() {
  GODWIT_TRY(const auto text, read_file_if_there(world_.disk(), path_, kMaxRecordBytes));
  if (!text) return {};
  Json json = Json::parse(*text, nullptr, false);
  const bool is_drill = json.is_object() && json.contains("result") && json["result"].is_string() &&
                        json.contains("at_ms") && json["at_ms"].is_number();
  if (!is_drill) {
    return fail(Error(Code::corrupted, path_ + " is not a valid drill report")
                    .with_hint("remove the file, or run a drill to overwrite it"));
  }
  const std::lock_guard lock(mutex_);
  last_ = std::move(json);
  return {};
}

Result<void> DrillRecord::save(const DrillReport& report) {
  const std::lock_guard lock(mutex_);
  last_ = shape_of(report).json();
  const std::string text = dump(last_) + "\n";
  GODWIT_CHECK(replace_file(world_.disk(), path_, as_bytes(text), godwit::Access::owner_only));
  return {};
}

Json DrillRecord::last() const {
  const std::lock_guard lock(mutex_);
  return last_;
}

}  // namespace godwit::daemon
