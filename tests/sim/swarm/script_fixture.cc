#include "sim/swarm/script_fixture.h"

#include <algorithm>
#include <iostream>
#include <utility>

#include "base/checksum.h"
#include "sim/region.h"
#include "sim/swarm/inspection.h"
#include "sim/swarm/judge.h"
#include "store/layers/around.h"
#include "support/hooks.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using sim::Cluster;

constexpr const char* kSpares = ".godwit/bodies/";

class SlowBodies final : public Around {
 public:
  SlowBodies(std::unique_ptr<Store> store, const Duration& delay)
      : Around(std::move(store)), delay_(delay) {}

 private:
  Task<Context> before(const Context& context, StoreCall call) override {
    const bool is_body = call.key.starts_with(kSpares) || call.key.starts_with("docs/");
    if (call.operation == godwit::Operation::put && is_body && delay_ > 0s)
      GODWIT_CO_CHECK(co_await context.sleep(delay_));
    co_return context;
  }

  const Duration& delay_;
};

Cluster::Options options_of(const Variant& variant, Story& story) {
  Cluster::Options options{.nodes = variant.has_node_per_store,
                           .mode = variant.mode,
                           .round_trip = 100ms,
                           .timeouts = Cluster::default_timeouts()};
  options.stores.resize(variant.stores);
  options.is_daemon = true;
  options.etcd = variant.coordination != Coordination::none;
  options.witness = variant.coordination == Coordination::witness;
  if (variant.degrades) options.on_insufficient_acks = OnInsufficientAcks::degrade;
  if (!variant.host.empty()) options.hosts["c"] = variant.host;
  if (variant.has_vault) options.read_replicas = {"c"};
  options.tuning.pause_after_loss = 0s;
  if (variant.stages_bodies || !variant.has_node_per_store) options.tuning.max_inline_size = 0;
  if (variant.has_spare) options.spares = {"d"};
  if (!variant.lifecycle_day.empty())
    options.environment = {{test::require_hook(TestHook::lifecycle_day), variant.lifecycle_day}};
  options.log = [&story](const std::string& node) -> LogSink& { return story.log_of(node); };
  options.s3 = {.new_buckets_in = Cluster::kGroup,
                .keys_in = Cluster::kGroup,
                .cluster_secret = "the secret of the simulated cluster"};
  if (variant.is_location) {
    options.s3->new_buckets_in = options.s3->keys_in = Cluster::kHomeGroup;
    options.s3->locations = {Cluster::kGroup};
  }
  return options;
}

template <class T>
Task<T> as_task(asio::awaitable<T> work) {
  co_return co_await std::move(work);
}

bool is_settled(const GroupStatus& status, const std::string& primary) {
  return status.primary == primary && status.primary_health == Health::healthy &&
         std::ranges::all_of(status.targets, [](const TargetStatus& target) {
           return target.health == Health::healthy && target.caught_up;
         });
}

}  // namespace

std::ostream& operator<<(std::ostream& out, const Variant& variant) {
  out << to_string(variant.mode) << "_" << variant.stores
      << (variant.has_node_per_store ? "_nodes" : "_stores_on_one_node");
  if (!variant.host.empty()) out << (variant.has_vault ? "_vault_at_" : "_c_at_") << variant.host;
  if (variant.degrades) out << "_degrade";
  if (variant.coordination == Coordination::witness) out << "_witness";
  if (variant.coordination == Coordination::none) out << "_manual";
  if (variant.stages_bodies) out << "_staged";
  return variant.versioning.empty() ? out : out << "_" << variant.versioning;
}

ScriptedTest::ScriptedTest() : cluster_(world_, options_of(GetParam(), story_)) {
  cluster_.options().wrap = [this](const std::string& name, std::unique_ptr<Store> store) {
    return std::make_unique<SlowBodies>(std::move(store), body_delays_[name]);
  };
  cluster_.on_change([this](const std::string& store) {
    ++changes_[store];
    progressed_.notify_all();
  });
}

void ScriptedTest::SetUp() {
  run(cluster_.open());
  settle();
  must({.verb = Verb::create_bucket,
        .bucket = "docs",
        .location = GetParam().is_location ? Cluster::kGroup : ""});
  const std::string& versioning = GetParam().versioning;
  if (!versioning.empty()) must({Verb::set_versioning, "docs", "", "", versioning});
}

void ScriptedTest::TearDown() {
  run(background_.join());
  // Without a coordinator, an operator's node cannot know that the primary has committed alone.
  const bool may_be_alone = GetParam().degrades && GetParam().coordination == Coordination::none;
  const Mode mode = may_be_alone ? Mode::async : GetParam().mode;
  const Expectations expectations{.first_fault = 0s, .failovers = lossy_failovers(cluster_, mode)};
  for (const Violation& violation : judge(client_.history(), expectations)) {
    ADD_FAILURE() << "violation: " << violation.rule << "\n" << violation.details;
  }
  if (HasFailure()) {
    std::cout << "events:" << story_.text() << "\n";
    for (const auto& [time, move] : cluster_.moves())
      std::cout << "at " << seconds_of(time.time_since_epoch()) << ": " << move << "\n";
  }
  run(cluster_.close());
}

Response ScriptedTest::send(Request request, const std::string& store) {
  Cluster::Node& node = store.empty() ? primary_node() : cluster_.node_of(store);
  return result_of(as_task(client_.send(node, std::move(request)))).value();
}

Response ScriptedTest::must(const Request& request) {
  Response response = send(request);
  EXPECT_EQ(response.status, Status::ok) << client_.history().back().to_string();
  return response;
}

std::string ScriptedTest::put(const std::string& content) {
  const Response response = must({Verb::put, "docs", "k", "", content});
  return response.versions.empty() ? "" : response.versions.front().id;
}

std::string ScriptedTest::read(const std::string& key) {
  const Response response = send({Verb::get, "docs", key});
  return response.versions.empty() ? response.error : response.versions.front().content;
}

test::S3Response ScriptedTest::send_unjudged(test::S3Request request) {
  return result_of(as_task(primary_node().s3->send(std::move(request)))).value();
}

void ScriptedTest::start(Request request) {
  response_.reset();
  background_.spawn(send_in_background(std::move(request)));
}

asio::awaitable<void> ScriptedTest::send_in_background(Request request) {
  response_ = co_await client_.send(primary_node(), std::move(request));
  progressed_.notify_all();
}

Response ScriptedTest::finish() {
  run(background_.join());
  return response_.value_or(Response());
}

void ScriptedTest::set_reachable(const std::string& store, bool is_reachable) {
  story_.add(store + (is_reachable ? " is reachable" : " is isolated"));
  if (!GetParam().has_node_per_store) return cluster_.set_away(store, !is_reachable);
  cluster_.network().cut(store, !is_reachable);
  cluster_.node_of(store).reaches_etcd = is_reachable;
}

void ScriptedTest::isolate_targets() {
  for (const std::string& store : cluster_.options().stores) set_reachable(store, store == "a");
}

void ScriptedTest::isolate_only_a() {
  for (const std::string& store : cluster_.options().stores) set_reachable(store, store != "a");
}

void ScriptedTest::fail_over() {
  if (!GetParam().has_node_per_store) {
    isolate_targets();
    wait(1s);  // the node may be copying an object that it has already read from "a"
  }
  isolate_only_a();
  const auto has_successor = [this] {
    return cluster_.primary() != "a" && primary_node().group->is_serving();
  };
  EXPECT_TRUE(until(has_successor)) << "no failover";
}

void ScriptedTest::request_failover(const std::string& to) {
  const MoveOptions forced{.kind = MoveKind::failover, .to = to};
  EXPECT_TRUE(until([&] { return cluster_.primary() == to || move_primary(to, forced); }));
}

void ScriptedTest::force_failover(const std::string& to) {
  request_failover(to);
  EXPECT_TRUE(until([&] { return cluster_.primary() == to && node(to).group->is_serving(); }))
      << to << " does not take over";
}

Result<MoveReport> ScriptedTest::move_primary(const std::string& store,
                                              const MoveOptions& options) {
  return result_of(node(store).group->failover().move_primary(context_, options));
}

void ScriptedTest::refuse_bodies(const std::string& store, const std::string& path, Code code) {
  cluster_.rejected(store)[path] = cluster_.rejected(store)[kSpares] = code;
}

// Killing a simulated process takes over a second, in which the other nodes could take over.
void ScriptedTest::restart_in_place(const std::vector<std::string>& stores, Crash how) {
  ASSERT_TRUE(result_of(primary_node().group->failover().pause_failover(context_)));
  wait(1s);
  for (const std::string& store : stores) run(cluster_.kill(node(store), how));
  for (const std::string& store : stores) run(cluster_.start(node(store)));
  EXPECT_TRUE(until([this] { return primary_node().group->is_serving(); }));
  wait(1s);
  ASSERT_TRUE(result_of(primary_node().group->failover().resume_failover(context_)));
}

// The request follows the partition at once, so "a" still counts on its targets.
Response ScriptedTest::interrupt(Request request) {
  if (GetParam().has_node_per_store) {
    isolate_only_a();
  } else {
    isolate_targets();
  }
  start(std::move(request));
  EXPECT_TRUE(until_changed("a")) << "the request has ended without a change";
  Response response = finish();
  if (GetParam().mode != Mode::async) {
    EXPECT_NE(response.status, Status::ok) << "the write was acknowledged without a target";
  }
  fail_over();
  return response;
}

void ScriptedTest::reconnect_all() {
  for (const std::string& store : cluster_.options().stores) set_reachable(store, true);
}

void ScriptedTest::bring_back() {
  reconnect_all();
  settle();
  client_.begin_final_reads();
}

void ScriptedTest::wait(Duration duration) { EXPECT_TRUE(result_of(context_.sleep(duration))); }

bool ScriptedTest::until(const Condition& condition, Duration limit) {
  const MonoTime deadline = world_.mono_now() + limit;
  while (!condition()) {
    if (world_.mono_now() >= deadline) return false;
    wait(20ms);
  }
  return true;
}

bool ScriptedTest::until_changed(const std::string& store) {
  const std::size_t before = changes_[store];
  const auto has_progressed = [&] { return response_ || changes_[store] > before; };
  return result_of(progressed_.wait_until(context_, has_progressed)) && !response_;
}

void ScriptedTest::settle() {
  const auto reports_settled = [this](const Cluster::Node& node) {
    return node.config.empty() || is_settled(node.replicas().status(), cluster_.primary());
  };
  wait(1s);  // a node learns of the writes of other nodes only after a delay
  EXPECT_TRUE(until([&] { return std::ranges::all_of(cluster_.nodes(), reports_settled); }))
      << "the group does not settle: " << to_json(primary_node().replicas().status());
  wait(Expectations::kMaxCacheAge);
}

bool ScriptedTest::holds(const std::string& store, const std::string& path,
                         const std::string& content) {
  const auto digest = result_of(as_task(sim::digest_at(context_, cluster_.store(store), path)));
  return digest.value() == to_hex(md5(as_bytes(content)));
}

bool ScriptedTest::installs(const std::string& store, const std::string& path,
                            const std::string& content, Duration limit) {
  return until([&] { return holds(store, path, content); }, limit);
}

std::vector<ReviewItem> ScriptedTest::review() {
  const ReviewQuery everything;
  return result_of(primary_node().group->archive().review(context_, everything)).value().items;
}

bool ScriptedTest::is_set_aside(const std::string& content) {
  const auto items = result_of(as_task(review_items_of(context_, primary_node().replicas())));
  const std::string digest = to_hex(md5(as_bytes(content)));
  return std::ranges::any_of(items.value(),
                             [&digest](const auto& item) { return item.second == digest; });
}

std::vector<std::string> ScriptedTest::needless_spares_of(const std::string& store) {
  return result_of(as_task(needless_spares(context_, node(store), cluster_.store(store)))).value();
}

TargetStatus ScriptedTest::target(const std::string& store) {
  const GroupStatus group = status();
  if (const TargetStatus* const found = sim::find_target(group, store)) return *found;
  TargetStatus absent;
  absent.standing = Standing::joining;
  return absent;
}

}  // namespace godwit::swarm
