#include "sim/failover_run.h"

#include <algorithm>
#include <array>
#include <set>
#include <sstream>
#include <utility>

#include "base/duration.h"
#include "sim/cluster.h"
#include "sim/older_versions.h"
#include "sim/register.h"
#include "sim/s3_workload.h"
#include "sim/takers.h"

namespace godwit::sim {
namespace {

using namespace std::chrono_literals;
using Node = Cluster::Node;

/// A read or write as observed by its client.
struct Call {
  std::string body;  ///< "" for a delete or a missing object
  MonoTime begun{};
  MonoTime ended{};
  godwit::Outcome outcome = godwit::Outcome::unknown;
  bool has_copy = false;      ///< a target acknowledged the write
  std::string expected = {};  ///< the body that a conditional write expects; "" if unconditional
};

struct KeyHistory {
  std::vector<Call> writes;
  std::vector<Call> reads;
};

class FailoverRun {
 public:
  FailoverRun(const FailoverScenario& scenario, std::uint64_t seed)
      : scenario_(scenario),
        world_(seed),
        context_(world_),
        cluster_(world_, {.nodes = scenario.nodes,
                          .etcd = scenario.etcd,
                          .mode = scenario.mode,
                          .keep_versions = scenario.keep_versions,
                          .detection = {.others_write = scenario.others,
                                        .propagate_removals = scenario.others},
                          .gateway = scenario.gateway}),
        versions_(world_, scenario.keep_versions),
        s3_(world_, scenario.multipart,
            [this](const std::string& what) { violate(what + at(world_.mono_now())); }) {}

  Outcome run() {
    if (!world_.run(play())) violate("the run never ends");
    outcome_.trace = world_.trace();
    outcome_.coverage_marks = world_.marks();
    return std::move(outcome_);
  }

 private:
  void violate(const std::string& what) { outcome_.violations.push_back(what); }
  [[nodiscard]] std::string at(MonoTime time) const {
    return " at " + std::to_string((time - begun_) / 1ms) + " ms";
  }
  template <class R>
  auto& any_of(R& all) {
    return all[world_.random() % all.size()];
  }

  asio::awaitable<void> play() {
    begun_ = world_.mono_now();
    co_await cluster_.open();
    co_await settle();
    cluster_.lose(scenario_.lost);
    cluster_.options().late = scenario_.late;
    last_write_ = world_.mono_now();
    TaskGroup clients(world_.executor());
    for (Node& node : cluster_.nodes()) {
      for (int i = 0; i < (scenario_.nodes ? 2 : 4); ++i) clients.spawn(client(node));
    }
    clients.spawn(count_primaries());
    if (scenario_.others) clients.spawn(others());
    for (std::uint64_t i = 0; i < scenario_.faults; ++i) {
      (void)co_await context_.sleep(4s + up_to(world_, 3s));
      co_await inflict(any_of(scenario_.kinds));
    }
    is_over_ = true;
    co_await clients.join();
    cluster_.lose(0);
    cluster_.options().late = 0;
    if (scenario_.others) co_await check_others();
    co_await settle();
    for (auto& [key, history] : history_) co_await check(key, history);
    co_await check_older_versions();
    outcome_.moves = cluster_.nodes().front().group->status().epoch - 1;
    outcome_.simulated = world_.mono_now() - begun_;
    if (!outcome_.violations.empty()) violate("the faults:" + story_);
    co_await cluster_.close();
  }

  // Faults.

  /// Injects a fault, usually at the primary, and returns when the fault has ended.
  asio::awaitable<void> inflict(std::string kind) {
    const std::string store = happens(world_, 0.75) ? cluster_.primary() : any_of(Cluster::kStores);
    Node& node = cluster_.node_of(store);
    story_ += " " + kind + " of " + store + at(world_.mono_now());
    const bool is_cut_off = kind == "cut_off" || kind == "forced_failover";
    if (kind == "switchover") {
      const MoveOptions to_any{.to = any_of(Cluster::kStores), .patience = 2s};
      (void)co_await any_of(cluster_.nodes()).group->move_primary(context_, to_any);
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
    } else if (kind == "store_away") {
      cluster_.set_away(store, true);
    } else {
      violate("there is no fault '" + kind + "'");
    }
    if (kind == "forced_failover") {
      const MoveOptions forced{.kind = MoveKind::failover};
      (void)co_await any_of(cluster_.nodes()).group->move_primary(context_, forced);
    }
    (void)co_await context_.sleep(up_to(world_, 10s));
    story_ += ", over" + at(world_.mono_now()) + " with the primary " + cluster_.primary() + ";";
    if (!node.is_up) co_await cluster_.start(node);
    cluster_.network().cut(node.name, false);
    cluster_.set_away(store, false);
    for (Node& each : cluster_.nodes()) each.reaches_etcd = true;
  }

  // Clients.

  asio::awaitable<void> client(Node& node) {
    while (!is_over_) {
      (void)co_await context_.sleep(up_to(world_, 400ms));
      if (!node.is_up) continue;
      const std::string key = "k" + std::to_string(world_.random() % scenario_.keys);
      const Context patient =
          context_.with_timeout(Cluster::kCallTimeout).with_cancel(node.ended.token());
      ++node.calls;
      std::optional<Object> seen;
      const bool is_read = happens(world_, 0.5);
      if (is_read) seen = co_await read(patient, node, key);
      if (!is_read || (seen && happens(world_, 0.3))) co_await write(patient, node, key, seen);
      --node.calls;
    }
  }

  /// Reads an object by calling the node's group directly, with a random read preference.
  Task<Object> get_from_group(const Context& context, Node& node, const std::string& key) {
    constexpr std::array kPreferences{ReadPreference::primary, ReadPreference::secondary,
                                      ReadPreference::nearest};
    const ReadOptions options{.preference = any_of(kPreferences), .region = node.name};
    GODWIT_CO_TRY(const group::ReadResult got, co_await node.group->get(context, key, options));
    const auto body = co_await read_all(*got.object.body, kMiB);
    co_return Object{.body = body.value(), .head = {.version = got.version}};
  }

  /// Writes `body` by calling the node's group directly. An empty body deletes the key.
  static Task<void> write_to_group(const Context& context, Node& node, const std::string& key,
                                   const std::string& body, const std::optional<Object>& seen) {
    WriteOptions options;
    if (seen) options.expected = Expected{seen->head.version};
    ViewBody bytes(as_bytes(body));
    const transfer::Incoming incoming{.body = &bytes, .size = body.size()};
    auto writing = body.empty() ? node.group->remove(context, key, options)
                                : node.group->put(context, key, incoming, options);
    GODWIT_CO_CHECK(co_await std::move(writing));
    co_return Result<void>();
  }

  /// Reads a key and records the result. Returns nothing if the key is absent or the read fails.
  asio::awaitable<std::optional<Object>> read(const Context& context, Node& node,
                                              const std::string& key) {
    const MonoTime begun = world_.mono_now();
    auto reading = scenario_.gateway ? s3_.get(*node.s3, key) : get_from_group(context, node, key);
    const Result<Object> got = co_await std::move(reading);
    if (!node.is_up || (!got && got.error().code() != Code::not_found)) co_return std::nullopt;
    history_[key].reads.push_back({.body = got ? got->body : "", .begun = begun});
    if (!got) co_return std::nullopt;
    co_return *got;
  }

  /// Puts or deletes a key and records the result. With `seen`, the write is conditional on that
  /// object still being current.
  asio::awaitable<void> write(const Context& context, Node& node, const std::string& key,
                              const std::optional<Object>& seen) {
    Call call{.begun = world_.mono_now(), .expected = seen ? seen->body : ""};
    if (!happens(world_, 0.15)) call.body = key + "-" + std::to_string(++last_);
    auto writing = scenario_.gateway
                       ? s3_.write(*node.s3, key, call.body, seen ? seen->head.info.etag : "")
                       : write_to_group(context, node, key, call.body, seen);
    const Result<void> written = co_await std::move(writing);
    call.ended = world_.mono_now();
    if (node.is_up) call.outcome = written ? godwit::Outcome::applied : written.error().outcome();
    call.has_copy = written && scenario_.mode != Mode::async;
    history_[key].writes.push_back(call);
    const bool is_put = call.outcome == godwit::Outcome::applied && !call.body.empty();
    if (is_put) versions_.note(key, call.body, call.begun);
    ++(written ? outcome_.copies : outcome_.failures);
    const bool has_failed = !written && written.error().code() != Code::precondition_failed;
    if (has_failed && node.is_up && scenario_.nothing_fails) {
      violate("a write has failed" + at(call.ended) + ": " + written.error().to_string());
    }
    if (!written) co_return;
    const Duration pause = call.ended - std::exchange(last_write_, call.ended);
    if (scenario_.longest_pause > 0s && pause > scenario_.longest_pause) {
      violate("no write for " + format_duration(pause) + at(call.ended));
    }
  }

  /// Writes directly to the primary store, bypassing godwit, and sometimes has the store scanned.
  asio::awaitable<void> others() {
    Store& store = cluster_.store(cluster_.primary());
    Node& node = cluster_.node_of(cluster_.primary());
    while (!is_over_) {
      (void)co_await context_.sleep(up_to(world_, 1s));
      const bool is_own = happens(world_, 0.7);
      const std::string key = (is_own ? "o" : "k") + std::to_string(world_.random() % 4);
      const std::string text = happens(world_, 0.3) ? "" : key + "-" + std::to_string(++last_);
      // This write takes effect whenever godwit detects it, so record no end time in the history.
      if (!is_own) history_[key].writes.push_back({.body = text, .begun = world_.mono_now()});
      if (is_own) of_others_[key] = text;
      MemoryBody body(text);
      const Upload upload{.body = &body, .size = text.size()};
      const PutOptions options;
      if (text.empty()) (void)co_await remove_one(context_, store, key);
      if (!text.empty()) (void)co_await store.put(context_, key, upload, options);
      if (happens(world_, 0.3) && node.is_up) co_await scan(node);
    }
  }

  asio::awaitable<void> scan(Node& node) {
    const Context patient = context_.with_cancel(node.ended.token());
    ++node.calls;
    (void)co_await node.group->stores().scan(patient);
    --node.calls;
  }

  // Checks of the guarantees.

  asio::awaitable<void> check_others() {
    co_await settle();
    co_await scan(cluster_.node_of(cluster_.primary()));
    co_await settle();
    for (const auto& [key, last] : of_others_) {
      for (const std::string& store : Cluster::kStores) {
        const std::string there = co_await body_at(store, key);
        if (there != last)
          violate(store + " holds '" + there + "' instead of '" + last + "' under " + key);
      }
    }
  }

  asio::awaitable<void> count_primaries() {
    while (!is_over_ && scenario_.nodes && !scenario_.two_primaries) {
      if (cluster_.serving() > 1) co_return violate("two primaries" + at(world_.mono_now()));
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

  asio::awaitable<std::string> body_at(std::string store, std::string key) {
    const GetOptions whole;
    auto got = co_await cluster_.store(store).get(context_, key, whole);
    if (!got) co_return "";
    const auto body = co_await read_all(*got->body, kMiB);
    co_return body.value();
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
    history.reads.push_back({.body = last, .begun = world_.mono_now()});
    std::erase_if(history.writes,
                  [](const Call& each) { return each.outcome == godwit::Outcome::not_applied; });
    for (const Call& put : history.writes) {
      const auto may_replace = [&put](const Call& other) {
        // A write with an unknown outcome may land late, so it may replace a put that began later.
        const bool is_in_doubt = other.outcome == godwit::Outcome::unknown &&
                                 other.begun + Cluster::kCallTimeout >= put.begun;
        return &other != &put && (is_in_doubt || other.ended >= put.begun);
      };
      const bool is_last = std::ranges::none_of(history.writes, may_replace);
      if (put.outcome != godwit::Outcome::applied || !is_last || put.body.empty() ||
          put.body == last)
        continue;
      if (!co_await is_archived(put.body)) violate(put.body + ": an acknowledged write is lost");
    }
    check_reads(key, history);
  }

  asio::awaitable<void> check_older_versions() {
    const auto lost = co_await versions_.check_kept(cluster_.stores());
    for (const std::string& what : lost) violate(what);
    const auto left = co_await versions_.check_expiry(cluster_.stores());
    for (const std::string& what : left) violate(what);
  }

  /// Returns true if a failover shortly after the write reported that the write may have been lost.
  [[nodiscard]] bool is_named(const std::string& key, const Call& write) const {
    const auto names = [&key](const auto& move) {
      return move.second.contains("'" + key + "'") ||
             move.second.contains("writes that no target acknowledged");
    };
    const auto& moves = cluster_.moves();
    return std::any_of(moves.lower_bound(write.begun),
                       moves.upper_bound(write.ended + 3 * Cluster::kLateWrites), names);
  }

  void check_reads(const std::string& key, const KeyHistory& history) {
    Register all;
    std::set<std::string> replaced;
    for (const Call& write : history.writes) {
      const std::size_t name = all.begin(write.body, write.begun);
      const bool is_safe =
          write.outcome == godwit::Outcome::applied && (write.has_copy || !is_named(key, write));
      if (!is_safe || scenario_.two_primaries) continue;
      all.end(name, write.ended);
      if (!write.expected.empty() && !replaced.insert(write.expected).second) {
        violate(key + ": two conditional writes both replaced " + write.expected);
      }
    }
    for (const Call& read : history.reads) {
      if (all.may_show(read.body, read.begun)) continue;
      violate(key + ": a read" + at(read.begun) + " returned '" + read.body +
              "', which was replaced or refused");
      for (const Call& write : history.writes) {
        if (write.body != read.body && (write.begun > read.begun || write.ended + 8s < read.begun))
          continue;
        violate("  '" + write.body + "' began" + at(write.begun) + ", " +
                std::string(to_string(write.outcome)) + at(write.ended) +
                (write.has_copy ? ", with a copy" : ""));
      }
      return;
    }
  }

  const FailoverScenario& scenario_;
  SimWorld world_;
  Context context_;
  Cluster cluster_;
  OlderVersions versions_;
  S3Workload s3_;
  std::map<std::string, KeyHistory> history_;
  std::map<std::string, std::string> of_others_;  ///< last external body by key; "" if deleted
  std::string story_;                             ///< log of the injected faults
  std::uint64_t last_ = 0;
  MonoTime begun_{};
  MonoTime last_write_{};
  bool is_over_ = false;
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
                                                            {"semi_sync", Mode::semi_sync}})},
                      {"keys", count(scenario.keys)},
                      {"faults", count(scenario.faults)},
                      {"kinds", text(kinds)},
                      {"late", share(scenario.late)},
                      {"lost", share(scenario.lost)},
                      {"two_primaries", yes_or_no(scenario.two_primaries)},
                      {"longest_pause", duration(scenario.longest_pause)},
                      {"keep_versions", duration(scenario.keep_versions)},
                      {"others", yes_or_no(scenario.others)},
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
