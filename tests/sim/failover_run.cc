#include "sim/failover_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <sstream>
#include <utility>

#include "base/duration.h"
#include "sim/cluster.h"
#include "sim/existing_data.h"
#include "sim/linearizability.h"
#include "sim/older_versions.h"
#include "sim/register.h"
#include "sim/s3_workload.h"
#include "sim/takers.h"

namespace godwit::sim {
namespace {

using namespace std::chrono_literals;
using Node = Cluster::Node;
using Status = Operation::Status;

Cluster::Options cluster_options(const FailoverScenario& scenario) {
  std::optional<objects::Config> s3;
  if (scenario.gateway) s3 = {.buckets = {{S3Workload::kBucket, {.group = Cluster::kGroup}}}};
  return {.nodes = scenario.nodes,
          .etcd = scenario.etcd,
          .mode = scenario.mode,
          .keep_versions = scenario.keep_versions,
          .detection = {.others_write = scenario.direct_writer,
                        .propagate_deletes = scenario.direct_deletes > 0},
          .s3 = std::move(s3),
          .round_trip = scenario.round_trip,
          .clock_skew = scenario.clock_skew,
          .timeouts =
              scenario.default_timeouts ? Cluster::default_timeouts() : Cluster::short_timeouts()};
}

/// Classifies the response to `write`. A write that was applied but not committed can still be
/// lost, so its outcome is unknown.
Status status_of(const Operation& write, const Result<void>& response) {
  if (response) return Status::ok;
  if (response.error().outcome() != godwit::Outcome::not_applied) return Status::unknown;
  const bool is_mismatch = write.expected && response.error().code() == Code::precondition_failed;
  return is_mismatch ? Status::condition_failed : Status::not_applied;
}

class FailoverRun {
 public:
  FailoverRun(const FailoverScenario& scenario, std::uint64_t seed)
      : scenario_(scenario),
        world_(seed),
        context_(world_),
        cluster_(world_, cluster_options(scenario)),
        versions_(world_, scenario.keep_versions),
        s3_(world_, scenario.multipart, reporter()),
        prefilled_(scenario.prefilled, reporter()),
        direct_writer_(world_, first_store(), reporter()) {}

  Outcome run() {
    if (!world_.run(play())) violate("the run never ends");
    outcome_.trace = world_.trace();
    outcome_.coverage_marks = world_.marks();
    return std::move(outcome_);
  }

 private:
  void violate(const std::string& what) { outcome_.violations.push_back(what); }
  ReportViolation reporter() {
    return [this](const std::string& what) { violate(what + at(now())); };
  }
  /// Returns the true time since the start of the run.
  Duration now() { return world_.mono_now().time_since_epoch(); }
  static std::string at(Duration time) {
    return fmt::format(" at {:.3f} s", std::chrono::duration<double>(time).count());
  }
  Store& first_store() { return cluster_.store(Cluster::kStores.front()); }
  template <class R>
  auto& any_of(R& all) {
    return all[world_.random() % all.size()];
  }

  asio::awaitable<void> play() {
    if (scenario_.prefilled > 0) co_await prefill();
    co_await cluster_.open();
    if (scenario_.prefilled == 0) co_await settle();
    cluster_.lose(scenario_.lost);
    cluster_.options().late = scenario_.late;
    last_write_ = now();
    TaskGroup clients(world_.executor());
    for (Node& node : cluster_.nodes()) {
      for (int i = 0; i < (scenario_.nodes ? 2 : 4); ++i) clients.spawn(client(node));
    }
    clients.spawn(count_primaries());
    if (scenario_.direct_writer) clients.spawn(write_directly_and_scan());
    for (std::uint64_t i = 0; i < scenario_.faults; ++i) {
      (void)co_await context_.sleep(scenario_.calm + up_to(world_, scenario_.calm * 3 / 4));
      co_await inflict(any_of(scenario_.kinds));
    }
    (void)co_await context_.sleep(scenario_.calm);
    is_over_ = true;
    co_await clients.join();
    cluster_.lose(0);
    cluster_.options().late = 0;
    co_await settle();
    if (scenario_.direct_writer) {
      co_await scan();
      co_await settle();
      co_await direct_writer_.check_copies(cluster_.stores());
    }
    co_await prefilled_.check_copies(context_, cluster_.stores());
    for (auto& [key, history] : history_) co_await check(key, history);
    co_await check_older_versions();
    outcome_.moves = cluster_.nodes().front().group->status().epoch - 1;
    outcome_.simulated = now();
    for (const auto& [time, report] : cluster_.moves())
      story_ += " a move" + at(time.time_since_epoch()) + " " + report + ";";
    if (!outcome_.violations.empty()) violate("the faults:" + story_);
    co_await cluster_.close();
  }

  asio::awaitable<void> prefill() {
    co_await prefilled_.fill(context_, first_store());
    for (std::uint64_t i = 0; i < scenario_.keys; ++i) {
      const std::string key = fmt::format("k{}", i);
      co_await write_directly(context_, first_store(), key, key + "-0");
      history_[key].push_back({.kind = Operation::Kind::write,
                               .value = key + "-0",
                               .end = now(),
                               .status = Status::ok,
                               .details = "existing data"});
    }
    // Keep the first requests from being concurrent with these writes.
    (void)co_await context_.sleep(1s);
  }

  // Faults.

  /// Injects a fault, usually at the primary, and returns when the fault has ended.
  asio::awaitable<void> inflict(std::string kind) {
    const std::string store = happens(world_, 0.75) ? cluster_.primary() : any_of(Cluster::kStores);
    Node& node = cluster_.node_of(store);
    story_ += " " + kind + " of " + store + at(now());
    const Duration duration = up_to(world_, 10s);
    is_lease_revoked_ = kind == "forced_failover";
    const bool is_cut_off = kind == "cut_off" || kind == "forced_failover";
    if (kind == "switchover") {
      const MoveOptions to_any{.to = any_of(Cluster::kStores), .patience = 2s};
      co_await move_primary(to_any);
    } else if (kind == "stop") {
      co_await cluster_.stop(node);
    } else if (kind == "kill" || kind == "power_loss") {
      ++outcome_.crashes;
      const Crash how = kind == "kill" ? Crash::process : Crash::power;
      co_await cluster_.kill(node, how);
    } else if (is_cut_off || kind == "cut_from_nodes" || kind == "cut_from_etcd") {
      cluster_.network().cut(node.name, kind != "cut_from_etcd");
      node.reaches_etcd = kind == "cut_from_nodes";
    } else if (kind == "etcd_away") {
      for (Node& each : cluster_.nodes()) each.reaches_etcd = false;
    } else if (kind == "etcd_emptied") {
      co_await cluster_.empty_etcd();
    } else if (kind == "freeze") {
      cluster_.freeze(node, duration);
    } else if (kind == "store_away") {
      cluster_.set_away(store, true);
    } else if (kind == "store_stalls") {
      cluster_.set_stalled(store, true);
    } else {
      violate("there is no fault '" + kind + "'");
    }
    if (kind == "forced_failover") {
      const MoveOptions forced{.kind = MoveKind::failover};
      co_await move_primary(forced);
    }
    (void)co_await context_.sleep(duration);
    story_ += ", over" + at(now()) + " with the primary " + cluster_.primary() + ";";
    if (!node.is_up) co_await cluster_.start(node);
    cluster_.network().cut(node.name, false);
    cluster_.set_away(store, false);
    cluster_.set_stalled(store, false);
    for (Node& each : cluster_.nodes()) each.reaches_etcd = true;
  }

  /// Sends an operator's command to a random node. The command may fail.
  asio::awaitable<void> move_primary(const MoveOptions& options) {
    Node& node = any_of(cluster_.nodes());
    const auto moved = co_await node.group->move_primary(Context(*node.world), options);
    story_ += fmt::format(" ({} at node {})", moved ? "done" : "refused", node.name);
  }

  // Clients.

  asio::awaitable<void> client(Node& node) {
    while (!is_over_) {
      (void)co_await context_.sleep(up_to(world_, scenario_.think_time));
      co_await node.world->until_running();
      if (!node.is_up) continue;
      ++node.calls;
      co_await send_requests(node);
      --node.calls;
    }
  }

  /// Sends a read, a write, or a read and then a write that is conditional on the read's result.
  asio::awaitable<void> send_requests(Node& node) {
    if (scenario_.prefilled > 0 && happens(world_, 0.4)) {
      co_return co_await prefilled_.check_read(call_context(node), *node.group, read_options(node));
    }
    const std::string key = fmt::format("k{}", world_.random() % scenario_.keys);
    if (happens(world_, 0.5)) co_return co_await write(node, key, std::nullopt);
    const std::optional<Object> seen = co_await read(node, key);
    const bool can_be_expected = seen && !(scenario_.gateway && seen->body.empty());
    if (can_be_expected && happens(world_, 0.3)) co_await write(node, key, seen);
  }

  Context call_context(Node& node) {
    const bool is_impatient = scenario_.impatient > 0 && happens(world_, scenario_.impatient);
    const Duration timeout =
        is_impatient ? 500ms + up_to(world_, 3500ms) : cluster_.options().timeouts.call;
    return Context(*node.world).with_timeout(timeout).with_cancel(node.ended.token());
  }

  ReadOptions read_options(const Node& node) {
    constexpr std::array kPreferences{ReadPreference::primary, ReadPreference::secondary,
                                      ReadPreference::nearest};
    return {.preference = any_of(kPreferences), .region = node.name};
  }

  /// Reads an object by calling the node's group directly, with a random read preference.
  Task<Object> get_from_group(Node& node, const std::string& key) {
    const Context context = call_context(node);
    const ReadOptions options = read_options(node);
    GODWIT_CO_TRY(const group::ReadResult got, co_await node.group->get(context, key, options));
    const auto body = co_await read_all(*got.object.body, kMiB);
    co_return Object{.body = body.value(), .head = {.version = got.version, .from = got.from}};
  }

  /// Writes `body` by calling the node's group directly. An empty body deletes the key.
  Task<void> write_to_group(Node& node, const std::string& key, const std::string& body,
                            const std::optional<Object>& seen) {
    const Context context = call_context(node);
    WriteParams options;
    if (seen) options.expected = seen->body.empty() ? Expected{} : Expected{seen->head.version};
    ViewBody bytes(as_bytes(body));
    const transfer::Incoming incoming{.body = &bytes, .size = body.size()};
    auto writing = body.empty() ? node.group->remove(context, key, options)
                                : node.group->put(context, key, incoming, options);
    GODWIT_CO_CHECK(co_await std::move(writing));
    co_return Result<void>();
  }

  /// Describes where a request ran: the node, and the epochs that the node knew before and after.
  static std::string describe_node(const Node& node, std::uint32_t epoch_at_start) {
    const std::uint32_t epoch = node.group->status().epoch;
    const std::string text = fmt::format("node {}, epoch {}", node.name, epoch_at_start);
    return epoch == epoch_at_start ? text : fmt::format("{} to {}", text, epoch);
  }

  /// Reads a key and records the result. Returns an empty body if the key is absent, and nothing if
  /// the read fails.
  asio::awaitable<std::optional<Object>> read(Node& node, const std::string& key) {
    const Duration start = now();
    const std::uint32_t epoch = node.group->status().epoch;
    auto reading = scenario_.gateway ? s3_.get(*node.s3, key) : get_from_group(node, key);
    const Result<Object> got = co_await std::move(reading);
    if (!node.is_up || (!got && got.error().code() != Code::not_found)) co_return std::nullopt;
    const Object object = got.value_or(Object());
    std::string details = describe_node(node, epoch);
    if (!object.head.from.empty()) {
      details += fmt::format("; store {} has a version of epoch {}", object.head.from,
                             object.head.version.epoch);
    }
    history_[key].push_back({.value = object.body,
                             .start = start,
                             .end = now(),
                             .status = Status::ok,
                             .details = std::move(details)});
    co_return object;
  }

  /// Puts or deletes a key and records the result. With `seen`, the write is conditional on the key
  /// still being in that state.
  asio::awaitable<void> write(Node& node, const std::string& key, std::optional<Object> seen) {
    const MonoTime begun = world_.mono_now();
    const std::uint32_t epoch = node.group->status().epoch;
    Operation call{.kind = Operation::Kind::write, .start = now()};
    if (seen) call.expected = seen->body;
    if (call.expected == "" || !happens(world_, 0.15)) call.value = next_body(key);
    auto writing = scenario_.gateway
                       ? s3_.write(*node.s3, key, call.value, seen ? seen->head.info.etag : "")
                       : write_to_group(node, key, call.value, seen);
    const Result<void> written = co_await std::move(writing);
    call.details = describe_node(node, epoch);
    if (node.is_up) {
      call.end = now();
      call.status = status_of(call, written);
      if (!written) call.details += "; " + written.error().message();
    }
    history_[key].push_back(call);
    if (call.status == Status::ok && !call.value.empty()) versions_.note(key, call.value, begun);
    ++(written ? outcome_.copies : outcome_.failures);
    const bool has_failed = !written && written.error().code() != Code::precondition_failed;
    if (has_failed && node.is_up && scenario_.nothing_fails) {
      violate("a write has failed" + at(now()) + ": " + written.error().to_string());
    }
    if (!written) co_return;
    const Duration pause = now() - std::exchange(last_write_, now());
    if (scenario_.longest_pause > 0s && pause > scenario_.longest_pause) {
      violate("no write for " + format_duration(pause) + at(now()));
    }
  }

  std::string next_body(const std::string& key) { return fmt::format("{}-{}", key, ++last_); }

  /// Runs the direct writer, and sometimes has its store scanned.
  asio::awaitable<void> write_directly_and_scan() {
    while (!is_over_) {
      (void)co_await context_.sleep(up_to(world_, 1s));
      if (scenario_.shared_keys && happens(world_, 0.3)) {
        const std::string key = fmt::format("k{}", world_.random() % 4);
        const std::string body = happens(world_, scenario_.direct_deletes) ? "" : next_body(key);
        // This write takes effect whenever godwit detects it, so record no end time in the history.
        history_[key].push_back(
            {.kind = Operation::Kind::write, .value = body, .start = now(), .details = "direct"});
        co_await write_directly(context_, first_store(), key, body);
      } else {
        co_await direct_writer_.change_a_key(scenario_.direct_deletes);
      }
      if (happens(world_, scenario_.direct_wipes)) co_await direct_writer_.delete_godwit_folder();
      if (happens(world_, 0.3)) co_await scan();
    }
  }

  /// Asks the node of the direct writer's store for a scan, unless that node is down or frozen.
  asio::awaitable<void> scan() {
    Node& node = cluster_.node_of(Cluster::kStores.front());
    if (!node.is_up || node.world->is_frozen()) co_return;
    const Context context = Context(*node.world).with_cancel(node.ended.token());
    ++node.calls;
    (void)co_await node.group->stores().scan(context);
    --node.calls;
  }

  // Checks of the guarantees.

  asio::awaitable<void> count_primaries() {
    while (!is_over_ && scenario_.nodes && !scenario_.two_primaries) {
      const bool has_two = !is_lease_revoked_ && cluster_.serving() > 1;
      if (has_two) co_return violate("two primaries" + at(now()));
      (void)co_await context_.sleep(20ms);
    }
  }

  /// Waits until all nodes report a healthy group.
  asio::awaitable<void> settle() {
    const auto is_well = [this](const Node& node) {
      const GroupStatus status = node.group->status();
      return status.primary == cluster_.primary() && status.primary_health == Health::healthy &&
             status.in_doubt == 0 && std::ranges::all_of(status.targets, &TargetStatus::caught_up);
    };
    for (int seconds = 0; seconds < 300; ++seconds) {
      (void)co_await context_.sleep(1s);
      if (std::ranges::all_of(cluster_.nodes(), is_well)) co_return;
    }
    violate("the nodes never agree");
  }

  asio::awaitable<std::string> body_at(const std::string& store, const std::string& key) {
    return read_directly(context_, cluster_.store(store), key);
  }

  asio::awaitable<bool> is_archived(const std::string& body) {
    for (const std::string& store : Cluster::kStores) {
      const auto listing = cluster_.store(store).list({.prefix = ".godwit/conflicts/"});
      const auto page = co_await listing->next(context_);
      for (const ListEntry& each : *page) {
        const std::string kept = co_await body_at(store, each.key);
        if (kept == body) co_return true;
      }
    }
    co_return false;
  }

  asio::awaitable<void> check(const std::string& key, KeyHistory& history) {
    const std::string last = co_await body_at(cluster_.primary(), key);
    for (const std::string& store : Cluster::kStores) {
      const std::string there = co_await body_at(store, key);
      if (there != last) violate(key + ": the stores hold different objects");
    }
    history.push_back({.value = last,
                       .start = now(),
                       .end = now(),
                       .status = Status::ok,
                       .details = "the primary's store at the end"});
    const auto report = [&](const std::optional<Violation>& violation) {
      if (violation) violate(key + ": " + violation->to_string());
    };
    if (scenario_.mode != Mode::async && !scenario_.shared_keys && !scenario_.two_primaries) {
      report(check_linearizable(history));
      report(check_failed_writes(history));
      co_return;
    }
    if (!scenario_.two_primaries) report(check_failed_writes(writes_and_final_read(key, history)));
    report(find_stale_read(key, history));
    co_await check_last_puts(history);
  }

  /// Checks that each acknowledged put that nothing may have replaced is current or archived.
  asio::awaitable<void> check_last_puts(const KeyHistory& history) {
    for (const Operation& put : history) {
      if (!put.is_acknowledged_write() || put.value.empty()) continue;
      const auto may_replace = [&](const Operation& other) {
        if (&other == &put || !other.is_write()) return false;
        if (other.status == Status::ok) return other.end >= put.start;
        // A write with an unknown outcome may land late, so it may replace a put that began later.
        return other.status == Status::unknown &&
               other.start + cluster_.options().timeouts.call >= put.start;
      };
      if (put.value == history.back().value || std::ranges::any_of(history, may_replace)) continue;
      if (!co_await is_archived(put.value)) violate(put.value + ": an acknowledged write is lost");
    }
  }

  asio::awaitable<void> check_older_versions() {
    const auto lost = co_await versions_.check_kept(cluster_.stores());
    for (const std::string& what : lost) violate(what);
    const auto left = co_await versions_.check_expiry(cluster_.stores());
    for (const std::string& what : left) violate(what);
  }

  /// Returns true if a failover shortly after the write reported that the write may have been lost.
  [[nodiscard]] bool is_named(const std::string& key, const Operation& write) const {
    constexpr Duration kMaxFailoverDelay = 30s;
    const auto names = [&key](const auto& move) {
      return move.second.contains("'" + key + "'") ||
             move.second.contains("writes that no target acknowledged");
    };
    const auto& moves = cluster_.moves();
    return std::any_of(moves.lower_bound(MonoTime(write.start)),
                       moves.upper_bound(MonoTime(write.end + kMaxFailoverDelay)), names);
  }

  /// Returns the part of a history that G2 covers without G1: the writes and the final read. A
  /// write that a failover may have lost counts as a write without a response.
  [[nodiscard]] KeyHistory writes_and_final_read(const std::string& key,
                                                 const KeyHistory& history) const {
    KeyHistory part;
    for (const Operation& operation : history) {
      if (!operation.is_write() && &operation != &history.back()) continue;
      Operation& copy = part.emplace_back(operation);
      copy.expected.reset();
      if (copy.is_acknowledged_write() && scenario_.mode == Mode::async && is_named(key, copy)) {
        copy.status = Status::unknown;
        copy.end = Operation::kNoResponse;
      }
    }
    return part;
  }

  /// Checks the weaker form of oracle 5.
  std::optional<Violation> find_stale_read(const std::string& key,
                                           const KeyHistory& history) const {
    Register all;
    std::map<std::string, Operation> replacements;  // by expected value
    for (const Operation& write : history) {
      const bool may_apply = write.status == Status::ok || write.status == Status::unknown;
      if (!write.is_write() || !may_apply) continue;
      const std::size_t id = all.begin(write.value, MonoTime(write.start));
      const bool is_at_risk = write.status != Status::ok || scenario_.two_primaries ||
                              (scenario_.mode == Mode::async && is_named(key, write));
      if (is_at_risk) continue;
      all.end(id, MonoTime(write.end));
      if (write.expected.value_or("").empty()) continue;
      const auto [first, is_first] = replacements.emplace(*write.expected, write);
      if (!is_first) return Violation{"two writes replaced one version", {first->second, write}};
    }
    for (const Operation& read : history) {
      if (read.is_write() || all.may_show(read.value, MonoTime(read.start))) continue;
      Violation violation{"a read returned a value that was replaced or refused", {}};
      for (const Operation& write : history) {
        const bool is_recent = write.start <= read.start && write.end >= read.start - 8s;
        const bool is_source = write.value == read.value && !read.value.empty();
        if (write.is_write() && (is_recent || is_source)) violation.evidence.push_back(write);
      }
      violation.evidence.push_back(read);
      return violation;
    }
    return std::nullopt;
  }

  const FailoverScenario& scenario_;
  SimWorld world_;
  Context context_;
  Cluster cluster_;
  OlderVersions versions_;
  S3Workload s3_;
  PrefilledObjects prefilled_;
  DirectWriter direct_writer_;
  std::map<std::string, KeyHistory> history_;
  std::string story_;  ///< log of the injected faults
  std::uint64_t last_ = 0;
  Duration last_write_{};
  bool is_over_ = false;
  bool is_lease_revoked_ = false;  ///< the latest fault is a forced failover: see oracle 4
  Outcome outcome_;
};

}  // namespace

Outcome simulate(const FailoverScenario& scenario, std::uint64_t seed) {
  return FailoverRun(scenario, seed).run();
}

Result<FailoverScenario> parse_failover_scenario(const std::string& toml, const std::string& file) {
  FailoverScenario scenario{.name = scenario_name(file)};
  std::string kinds;
  const Takers run = {{"nodes", yes_or_no(scenario.nodes)},
                      {"etcd", yes_or_no(scenario.etcd)},
                      {"mode", choice<Mode>(scenario.mode, {{"async", Mode::async},
                                                            {"semi_sync", Mode::semi_sync},
                                                            {"sync", Mode::sync}})},
                      {"keys", count(scenario.keys)},
                      {"faults", count(scenario.faults)},
                      {"kinds", text(kinds)},
                      {"calm", duration(scenario.calm)},
                      {"think_time", duration(scenario.think_time)},
                      {"default_timeouts", yes_or_no(scenario.default_timeouts)},
                      {"impatient", share(scenario.impatient)},
                      {"round_trip", duration(scenario.round_trip)},
                      {"clock_skew", duration(scenario.clock_skew)},
                      {"prefilled", count(scenario.prefilled)},
                      {"late", share(scenario.late)},
                      {"lost", share(scenario.lost)},
                      {"two_primaries", yes_or_no(scenario.two_primaries)},
                      {"longest_pause", duration(scenario.longest_pause)},
                      {"keep_versions", duration(scenario.keep_versions)},
                      {"direct_writer", yes_or_no(scenario.direct_writer)},
                      {"direct_deletes", share(scenario.direct_deletes)},
                      {"direct_wipes", share(scenario.direct_wipes)},
                      {"shared_keys", yes_or_no(scenario.shared_keys)},
                      {"gateway", yes_or_no(scenario.gateway)},
                      {"multipart", share(scenario.multipart)},
                      {"nothing_fails", yes_or_no(scenario.nothing_fails)}};
  const Takers takers = {{"about", text(scenario.about)}, {"failovers", table(run, file)}};
  GODWIT_CHECK(take_all(toml, takers, file));
  std::istringstream words(kinds);
  for (std::string word; words >> word;) scenario.kinds.push_back(word);
  if (scenario.kinds.empty()) return wrong(file + ": 'kinds' names no fault");
  return scenario;
}

}  // namespace godwit::sim
