#include "daemon/monitoring/drill.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/duration.h"
#include "base/timestamp.h"
#include "daemon/monitoring/attention.h"
#include "node/calls/combine_rules.h"
#include "node/session/objects.h"
#include "world/disk.h"

namespace godwit::daemon {
namespace {

/// A smaller object would travel within the log, and be read from there.
constexpr Bytes kSize = 128 * kKiB;
/// Metadata that distinguishes drill objects from user objects under the same prefix.
constexpr const char* kMadeBy = "made-by";
constexpr const char* kDrill = "godwit drill";
constexpr std::size_t kMaxLeftovers = 1000;
constexpr Bytes kMaxRecordBytes = kMiB;
/// How often to poll a target for the test object, in case no event announces its arrival.
constexpr Duration kFallbackPollInterval = std::chrono::seconds(1);
/// Poll interval for a target on another node. Short, since no local event announces its copy.
constexpr Duration kRemotePollInterval = std::chrono::milliseconds(10);
/// Read timeout, so that a hung store does not delay the others.
constexpr Duration kReadTimeout = std::chrono::seconds(10);

std::string bytes_of(std::uint64_t seed) {
  std::string bytes(kSize, '\0');
  for (char& byte : bytes) {
    seed = seed * 6364136223846793005U + 1442695040888963407U;
    byte = static_cast<char>(seed >> 56U);
  }
  return bytes;
}

/// Returns kDrillPrefix, with a number that places the folder in `shard` if necessary.
std::string drill_folder_of(const Shard& shard) {
  std::string folder(kDrillPrefix);
  const std::string name = folder.substr(0, folder.size() - 1);
  for (int number = 1; !shard.holds(folder); ++number) folder = fmt::format("{}-{}/", name, number);
  return folder;
}

/// When each target applied the test object's write or deletion, or why the target rejected it.
struct Arrivals {
  std::map<std::string, MonoTime> applied;
  std::map<std::string, std::string> rejected;

  [[nodiscard]] bool has_result(const std::string& target) const {
    return applied.contains(target) || rejected.contains(target);
  }
};

class Drill {
 public:
  Drill(const Context& context, node::Session& session, const DrillOptions& options)
      : context_(context), world_(context.world()), session_(session), options_(options) {
    const std::uint64_t seed = world_.random();
    bytes_ = bytes_of(seed);
    report_.began = world_.wall_now();
    report_.key = fmt::format("{}{}-{:08x}", drill_folder_of(session.hosting().shard),
                              timestamp(report_.began), seed & 0xFFFFFFFFU);
    report_.size = kSize;
  }

  Task<DrillReport> run() {
    const MonoTime begun = world_.mono_now();
    list_stores();
    co_await remove_leftovers();
    Events& events = session_.group().events();
    const std::uint64_t handler = events.subscribe([this](const Event& event) { record(event); });
    if (co_await write()) co_await follow_write();
    co_await remove();
    events.unsubscribe(handler);
    report_.took = world_.mono_now() - begun;
    if (!is_cancelled()) co_return std::move(report_);
    if (report_.cleaned)
      co_return fail(Code::cancelled, "the drill was cancelled; its object is removed");
    co_return fail(
        Code::cancelled,
        fmt::format("the drill was cancelled; its object {} is removed by the next drill",
                    report_.key));
  }

 private:
  using Stores = std::vector<StoreDrill*>;
  /// Checks one store, and returns true once the result for that store is final.
  using Check = asio::awaitable<bool> (Drill::*)(StoreDrill&);

  static void fail_store(StoreDrill& store, std::string why, std::string hint) {
    store.proof = Proof::failed;
    store.why = std::move(why);
    store.hint = std::move(hint);
  }

  StoreDrill& primary() { return report_.stores.front(); }
  void step() { options_.progress({.done = ++steps_done_, .total = 2 + 2 * tested_targets_}); }
  [[nodiscard]] bool is_cancelled() const { return context_.cancel().cancelled(); }

  void record(const Event& event) {
    if (event.key != report_.key) return;
    if (event.type == EventType::write_replicated) {
      arrivals_.applied[event.target] = world_.mono_now();
    } else if (event.type == EventType::write_failed) {
      arrivals_.rejected[event.target] = event.message;
    } else {
      return;
    }
    has_new_event_ = true;
    new_event_.notify_all();
  }

  /// Formats a CLI command for a hint.
  [[nodiscard]] std::string command(const std::string& what, const std::string& store) const {
    return fmt::format("godwit {} {} --group {}", what, store, group_);
  }

  [[nodiscard]] std::string hint_of(const TargetStatus& target) const {
    if (target.state == State::paused) return command("targets resume", target.name);
    if (target.health == Health::unhealthy) return "check that the store is running and reachable";
    return "see godwit status for details";
  }

  void list_stores() {
    const GroupStatus status = session_.status();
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
      if (target.is_remote) poll_interval_ = kRemotePollInterval;
      StoreDrill store{
          .store = target.name, .region = target.region, .role = all_write ? "replica" : "target"};
      const bool served = target.state == State::active || target.state == State::syncing;
      if (!served || target.health == Health::unhealthy) {
        store.why = summary_of(target);
        store.hint = hint_of(target);
      } else {
        ++tested_targets_;
      }
      report_.stores.push_back(std::move(store));
    }
  }

  /// Deletes objects left by interrupted drills.
  asio::awaitable<void> remove_leftovers() {
    const ListRange range{.prefix = std::string(drill_folder_of(session_.hosting().shard))};
    const auto entries =
        co_await node::list_objects(session_, range, kMaxLeftovers, {.timeout = kReadTimeout});
    if (!entries) co_return;  // the next drill tries again
    for (const ListEntry& entry : *entries) {
      const auto head = co_await node::head_object(
          session_, entry.key, {.preference = ReadPreference::primary, .timeout = kReadTimeout});
      if (!head) continue;
      const auto& user = head->info.metadata.user;
      const auto maker = user.find(kMadeBy);
      if (maker == user.end() || maker->second != kDrill) continue;
      (void)co_await node::remove_object(session_, entry.key, {.timeout = kReadTimeout});
    }
  }

  asio::awaitable<bool> write() {
    const MonoTime begun = world_.mono_now();
    WriteOptions options{.mode = Mode::async, .region = region_, .timeout = options_.timeout};
    options.metadata.user[kMadeBy] = kDrill;
    const auto written = co_await node::put_object(session_, report_.key, bytes_, options);
    acknowledged_ = world_.mono_now();
    step();
    if (!written) {
      for (StoreDrill* target : targets_to_test()) {
        target->why = "not tested because the write failed";
      }
      fail_store(primary(), "the write failed: " + written.error().to_string(),
                 "the group accepts no writes: see godwit status");
      co_return false;
    }
    primary().written = acknowledged_ - begun;
    co_return true;
  }

  /// Runs `check` for each store after an event and periodically, until it has returned true for
  /// all stores or the timeout expires. Returns the stores that timed out, or none if cancelled.
  asio::awaitable<Stores> wait_for_all(Stores waiting, Check check) {
    const MonoTime deadline = world_.mono_now() + options_.timeout;
    MonoTime next_poll = world_.mono_now() + poll_interval_;
    while (true) {
      has_new_event_ = false;
      const MonoTime now = world_.mono_now();
      const bool polls = now >= std::min(next_poll, deadline);
      if (polls) next_poll = now + poll_interval_;
      for (StoreDrill*& store : waiting) {
        if (!polls && !arrivals_.has_result(store->store)) continue;
        if (!co_await (this->*check)(*store)) continue;
        store = nullptr;
        step();
      }
      std::erase(waiting, nullptr);
      if (is_cancelled()) co_return Stores();
      if (waiting.empty() || now >= deadline) co_return waiting;
      if (!has_new_event_) (void)co_await new_event_.wait(context_, std::min(next_poll, deadline));
    }
  }

  /// Returns the time from the acknowledgement of the write until `store` received the copy.
  [[nodiscard]] Duration delay_of(const StoreDrill& store) const {
    const auto event = arrivals_.applied.find(store.store);
    const MonoTime arrival = event == arrivals_.applied.end() ? world_.mono_now() : event->second;
    return std::max(arrival - acknowledged_, Duration::zero());
  }

  void read_back(StoreDrill& store, const std::string& body) {
    store.verified = body == bytes_;
    if (store.verified) return;
    fail_store(store, "returned different bytes than were written",
               "run godwit verify --repair; the store or the network corrupts objects");
  }

  /// Reads the object from `store`. Returns true once the result, good or bad, is final.
  /// Compares the test object in a target of this node. Returns an empty report for other stores.
  asio::awaitable<VerifyReport> compare(const StoreDrill& store) {
    if (store.role != "target") co_return VerifyReport();
    const VerifyOptions options{.level = VerifyLevel::content, .prefix = report_.key};
    const Context limited = context_.with_timeout(kReadTimeout);
    const FindingSink no_sink;
    const auto report =
        co_await session_.admin().upkeep().verify(limited, store.store, options, no_sink);
    co_return report ? report->found : VerifyReport();
  }

  asio::awaitable<bool> check_arrival(StoreDrill& store) {
    // A read falls back to another store and starts a repair, so a comparison comes first.
    const VerifyReport compared = co_await compare(store);
    const auto found = co_await node::get_object(session_, report_.key,
                                                 {.from = store.store, .timeout = kReadTimeout});
    // The replica repairs a damaged object, so another attempt would hide the damage.
    const bool is_damaged =
        !found && found.error().code() == Code::corrupted && found.error().retry() == Retry::never;
    if (found || is_damaged) {
      const bool differs = !found || compared.different > 0;
      if (!differs && compared.same < compared.total) co_return false;
      if (!store.takes_write) store.written = delay_of(store);
      read_back(store, differs ? "" : found->body);
      co_return true;
    }
    if (store.takes_write) {
      fail_store(store, "cannot be read: " + found.error().to_string(),
                 "the store accepted the write; see godwit status");
      co_return true;
    }
    const auto rejection = arrivals_.rejected.find(store.store);
    if (rejection == arrivals_.rejected.end()) co_return false;
    fail_store(store, "rejected the object: " + rejection->second,
               command("review --store", store.store));
    co_return true;
  }

  Stores targets_to_test() {
    Stores waiting;
    for (StoreDrill& store : report_.stores) {
      if (!store.takes_write && store.why.empty()) waiting.push_back(&store);
    }
    return waiting;
  }

  /// Records a timeout, using the store's current status as the explanation.
  void record_timeout(StoreDrill& store, const std::string& what) {
    const GroupStatus status = session_.status();
    const auto found = std::ranges::find(status.targets, store.store, &TargetStatus::name);
    const TargetStatus now =
        found == status.targets.end() ? TargetStatus{.name = store.store} : *found;
    fail_store(
        store,
        fmt::format("{} after {}: {}", what, format_duration(options_.timeout), summary_of(now)),
        hint_of(now));
    if (now.state == State::paused) store.proof = Proof::not_proven;
  }

  asio::awaitable<void> follow_write() {
    co_await check_arrival(primary());
    const Stores late = co_await wait_for_all(targets_to_test(), &Drill::check_arrival);
    for (StoreDrill* store : late) record_timeout(*store, "does not have the object");
  }

  asio::awaitable<bool> check_removal(StoreDrill& store) {
    const auto found = co_await node::head_object(session_, report_.key,
                                                  {.from = store.store, .timeout = kReadTimeout});
    if (found || found.error().code() != Code::not_found) co_return false;
    if (!store.takes_write) store.removed = delay_of(store);
    store.proof = Proof::proven;
    co_return true;
  }

  /// Deletes the test object, even if the write failed.
  asio::awaitable<void> remove() {
    arrivals_ = {};
    const MonoTime begun = world_.mono_now();
    const WriteOptions options{.mode = Mode::async,
                               .timeout = std::max<Duration>(options_.timeout, kReadTimeout)};
    const auto removed = co_await node::remove_object(session_, report_.key, options);
    acknowledged_ = world_.mono_now();
    step();
    report_.cleaned = removed.has_value();
    if (!removed) {
      if (primary().why.empty()) {
        fail_store(primary(), "the removal failed: " + removed.error().to_string(),
                   "the next drill removes " + report_.key);
      }
      co_return;
    }
    primary().removed = acknowledged_ - begun;
    if (primary().verified) {
      if (!co_await check_removal(primary()))
        fail_store(primary(), "still has the object that was removed", "see godwit status");
    }
    Stores waiting = targets_to_test();
    std::erase_if(waiting, [](const StoreDrill* store) { return !store->verified; });
    const Stores late = co_await wait_for_all(waiting, &Drill::check_removal);
    for (StoreDrill* store : late) record_timeout(*store, "still has the removed object");
  }

  const Context& context_;
  World& world_;
  node::Session& session_;
  const DrillOptions& options_;
  std::string bytes_;
  Arrivals arrivals_;
  bool has_new_event_ = false;
  ConditionVariable new_event_;
  std::string group_;
  std::string region_;  ///< region that takes the write; empty for the primary
  DrillReport report_;
  MonoTime acknowledged_{};
  Duration poll_interval_ = kFallbackPollInterval;
  std::uint64_t tested_targets_ = 0;  // number of targets under test
  std::uint64_t steps_done_ = 0;
};

}  // namespace

Proof DrillReport::proof() const {
  Proof worst = Proof::proven;
  for (const StoreDrill& store : stores) worst = std::max(worst, store.proof);
  return worst;
}

void combine(StoreDrill& all, const StoreDrill& part) {
  using namespace combining;
  using T = StoreDrill;
  by_rules(all, part, kFirst(&T::store, &T::region, &T::role, &T::takes_write), kMax(&T::proof),
           if_all_have(kMax)(&T::written, &T::removed), kEvery(&T::verified),
           kFirstText(&T::why, &T::hint));
}

void combine(DrillReport& all, const DrillReport& part) {
  using namespace combining;
  using T = DrillReport;
  by_rules(all, part, kFirst(&T::key, &T::size), kMin(&T::began), kMax(&T::took),
           kEvery(&T::cleaned), matched(kNested, &StoreDrill::store)(&T::stores));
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

Task<DrillReport> run_drill(const Context& context, node::Session& session,
                            const DrillOptions& options) {
  Drill drill(context, session, options);
  co_return co_await drill.run();
}

Task<void> DrillRecord::load() {
  auto read = [this] { return read_file_if_there(world_.disk(), path_, kMaxRecordBytes); };
  GODWIT_CO_TRY(const auto text, co_await run_blocking(world_, std::move(read)));
  if (!text) co_return Result<void>();
  Json json = Json::parse(*text, nullptr, false);
  const bool is_drill = json.is_object() && json.contains("result") && json["result"].is_string() &&
                        json.contains("at_ms") && json["at_ms"].is_number();
  if (!is_drill) {
    co_return fail(Error(Code::corrupted, path_ + " is not a valid drill report")
                       .with_hint("remove the file, or run a drill to overwrite it"));
  }
  last_ = std::move(json);
  co_return Result<void>();
}

Task<void> DrillRecord::save(Json report) {
  last_ = std::move(report);
  return run_blocking(world_, [this, text = dump(last_) + "\n"]() -> Result<void> {
    GODWIT_CHECK(replace_file(world_.disk(), path_, as_bytes(text), godwit::Access::owner_only));
    return {};
  });
}

}  // namespace godwit::daemon
