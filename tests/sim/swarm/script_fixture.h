#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "sim/swarm/client.h"
#include "support/run_task.h"
#include "world/signal.h"

namespace godwit::swarm {

enum class Coordination : std::uint8_t { etcd, witness, none };

/// The group that a scripted test runs on. The stores are 100 ms apart.
struct Variant {
  Mode mode = Mode::semi_sync;
  std::size_t stores = 3;
  bool has_node_per_store = true;
  std::string versioning = {};  ///< of the bucket "docs": "", "Enabled" or "Suspended"
  bool degrades = false;
  Coordination coordination = Coordination::etcd;
  bool has_spare = false;          ///< the store "d" can join
  bool is_location = false;        ///< the home group holds the names of the buckets
  std::string lifecycle_day = {};  ///< a duration such as "10m"; empty for a real day
  std::string host = {};           ///< if set, the node that also serves "c"
  bool has_vault = false;          ///< "c" is a read replica
  /// No body travels in its entry, so a store can refuse a body, or lack one. A single node always
  /// stages, because the node would otherwise deliver a lost primary's bodies from memory.
  bool stages_bodies = false;
};

/// Prints a name such as "semi_sync_3_nodes".
std::ostream& operator<<(std::ostream& out, const Variant& variant);

/// A fixture for tests that script requests and faults, with default timeouts on simulated time.
/// The group starts with the primary "a" and the empty bucket "docs". After the test, the judge
/// checks every response. No pause of the writes follows a failover. A failed test prints all
/// responses and the logs of the nodes.
class ScriptedTest : public testing::TestWithParam<Variant> {
 protected:
  using Condition = std::function<bool()>;

  ScriptedTest();
  void SetUp() override;
  void TearDown() override;

  // Requests go to the primary's node, unless `store` selects another node.

  Response send(Request request, const std::string& store = {});
  /// Sends a request, and fails the test unless the request succeeds.
  Response must(const Request& request);
  /// Writes "docs/k", and returns the ID of the new version.
  std::string put(const std::string& content);
  /// Returns the content of a key in "docs", or else the error code.
  std::string read(const std::string& key = "k");
  /// Sends a request that has no Verb. The judge does not see the request.
  test::S3Response send_unjudged(test::S3Request request);
  /// Starts a request, whose response `finish` returns. Only one such request can be in flight.
  void start(Request request);
  Response finish();

  // Faults.

  void set_reachable(const std::string& store, bool is_reachable);
  /// Makes all stores but "a" unreachable. An isolated node reaches neither other nodes nor etcd.
  void isolate_targets();
  /// Isolates "a", and makes the other stores reachable.
  void isolate_only_a();
  /// Isolates "a" and its unreplicated writes, and waits until another store is the primary.
  void fail_over();
  /// Repeats an operator's failover to `to` until it is accepted. A store with a more complete log
  /// is the primary until `to` has caught up.
  void request_failover(const std::string& to);
  /// Calls `request_failover`, and waits until `to` is the primary.
  void force_failover(const std::string& to);
  /// Sends a write that reaches only "a", and fails over.
  Response interrupt(Request request);
  /// Makes `store` fail the writes of `path` and of all spares. The store thereby takes no body of
  /// that key, and otherwise only the bodies of new keys.
  void refuse_bodies(const std::string& store, const std::string& path, Code code);
  /// Kills the nodes of `stores`, and starts them again. No failover happens in between.
  void restart_in_place(const std::vector<std::string>& stores, Crash how);
  /// Sends an operator's request to the node of `store`.
  Result<MoveReport> move_primary(const std::string& store, const MoveOptions& options);
  void reconnect_all();
  /// Calls `reconnect_all` and `settle`. All later reads are final.
  void bring_back();

  // Waiting.

  void wait(Duration duration);
  /// Returns false if `condition` does not become true within `limit`.
  [[nodiscard]] bool until(const Condition& condition, Duration limit = std::chrono::minutes(3));
  /// Returns at the instant of the next change of `store`, before any target can have that change.
  /// Returns false if the started request ends first.
  [[nodiscard]] bool until_changed(const std::string& store);
  /// Waits until all targets have caught up, and all nodes have refreshed their settings.
  void settle();

  /// Returns true if `store` holds `content` under `path`. Bypasses the nodes.
  [[nodiscard]] bool holds(const std::string& store, const std::string& path,
                           const std::string& content);
  /// Waits until `holds` is true, because a store installs a write only after the response. A store
  /// that has refused the object needs up to a minute for its next attempt.
  [[nodiscard]] bool installs(const std::string& store, const std::string& path,
                              const std::string& content, Duration limit = std::chrono::seconds(5));
  [[nodiscard]] std::vector<ReviewItem> review();
  /// Returns true if the review list has a put of `content`, whose body can be read.
  [[nodiscard]] bool is_set_aside(const std::string& content);
  /// Returns the spares of `store` that no row needs.
  [[nodiscard]] std::vector<std::string> needless_spares_of(const std::string& store);

  [[nodiscard]] sim::Cluster::Node& node(const std::string& store) {
    return cluster_.node_of(store);
  }
  [[nodiscard]] sim::Cluster::Node& primary_node() { return node(cluster_.primary()); }
  // These three functions return the view of the primary's node.
  [[nodiscard]] GroupStatus status() { return primary_node().replicas().status(); }
  [[nodiscard]] const GroupState& state() { return *primary_node().state(); }
  /// A store that is no target counts as joining.
  [[nodiscard]] TargetStatus target(const std::string& store);
  [[nodiscard]] Standing standing(const std::string& store) { return target(store).standing; }
  void run(asio::awaitable<void> work) { EXPECT_TRUE(world_.run(std::move(work))); }
  template <class T>
  Result<T> result_of(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }

  SimWorld world_{1};
  const Context context_{world_};
  Story story_{world_, Detail::everything};
  /// How long a store takes for each staged body, while the writes of its log stay fast.
  std::map<std::string, Duration> body_delays_;
  sim::Cluster cluster_;
  Client client_{world_, cluster_, story_};

 private:
  asio::awaitable<void> send_in_background(Request request);

  TaskGroup background_{world_.executor()};
  std::optional<Response> response_;  ///< of the started request
  std::map<std::string, std::size_t> changes_;
  ConditionVariable progressed_;  ///< a store has changed, or the started request has ended
};

}  // namespace godwit::swarm
