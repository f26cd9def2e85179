#include "sim/swarm/script_fixture.h"

#include <algorithm>
#include <iostream>
#include <utility>

#include "base/checksum.h"
#include "sim/region.h"
#include "sim/swarm/judge.h"
#include "support/hooks.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using sim::Cluster;

Cluster::Options options_of(const Variant& variant, Story& story) {
  Cluster::Options options{.nodes = variant.has_node_per_store,
                           .mode = variant.mode,
                           .round_trip = 100ms,
                           .timeouts = Cluster::default_timeouts()};
  options.stores.resize(variant.stores);
  options.etcd = variant.coordination != Coordination::none;
  options.witness = variant.coordination == Coordination::witness;
  if (variant.degrades) options.on_insufficient_acks = OnInsufficientAcks::degrade;
  if (!variant.host.empty()) options.hosts["c"] = variant.host;
  if (variant.has_vault) options.read_replicas = {"c"};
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
  return variant.versioning.empty() ? out : out << "_" << variant.versioning;
}

ScriptedTest::ScriptedTest() : cluster_(world_, options_of(GetParam(), story_)) {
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
  const Expectations expectations{.first_fault = 0s,
                                  .failovers = lossy_failovers(cluster_, GetParam().mode)};
  for (const Violation& violation : judge(client_.history(), expectations)) {
    ADD_FAILURE() << "violation: " << violation.rule << "\n" << violation.details;
  }
  if (HasFailure()) std::cout << "events:" << story_.text() << "\n";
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
  const auto has_successor = [this] { return primary_role(primary_node()).primary() != "a"; };
  EXPECT_TRUE(until(has_successor)) << "no failover";
}

void ScriptedTest::force_failover(const std::string& to) {
  const MoveOptions forced{.kind = MoveKind::failover, .to = to};
  EXPECT_TRUE(until([&] {
    return cluster_.primary() == to ||
           result_of(primary_role(cluster_.node_of(to)).move_primary(context_, forced));
  }));
}

Response ScriptedTest::interrupt(Request request, const std::string& content) {
  start(std::move(request));
  bool is_due = false;
  while (!is_due && until_changed("a")) is_due = content.empty() || holds("a", "docs/k", content);
  EXPECT_TRUE(is_due) << "the request has ended before the partition";
  if (GetParam().has_node_per_store) {
    isolate_only_a();
  } else {
    isolate_targets();
  }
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

bool ScriptedTest::is_set_aside(const std::string& content) {
  const ListOptions entries{.prefix = ".godwit/conflicts/aside."};
  return std::ranges::any_of(cluster_.options().stores, [&](const std::string& store) {
    const auto listing = cluster_.store(store).list(entries);
    const std::vector<ListEntry> page = result_of(listing->next(context_)).value();
    return std::ranges::any_of(page,
                               [&](const auto& row) { return holds(store, row.key, content); });
  });
}

}  // namespace godwit::swarm
