#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sim/swarm/client.h"
#include "sim/swarm/dice.h"
#include "sim/swarm/liveness.h"
#include "sim/swarm/plan.h"

namespace godwit::swarm {

/// Injects the fault of a plan that never heals, and observes as a client whether service resumes.
class Disaster {
 public:
  /// All arguments must outlive this object.
  Disaster(World& world, const Plan& plan, sim::Cluster& cluster, Story& story)
      : world_(world), plan_(plan), cluster_(cluster), story_(story) {}

  /// Destroys a store at `time`, and waits until service has resumed or is long overdue.
  /// REQUIRES: the plan loses a store, and the group has recovered from all earlier faults.
  [[nodiscard]] asio::awaitable<std::optional<Violation>> strike(Duration time);
  /// Keeps all targets down for longer than `max_failover_lag` while clients write, destroys the
  /// primary, and starts the targets. Returns a violation if one of them takes over.
  [[nodiscard]] asio::awaitable<std::optional<Violation>> leave_only_stale_sites();

  /// Returns the client that observes the outage.
  [[nodiscard]] const Client& client() const { return client_; }
  /// Returns the stores that `strike` has destroyed.
  [[nodiscard]] const sim::Cluster::Names& victims() const { return victims_; }
  /// Returns true if the survivors satisfy the mode of every group.
  [[nodiscard]] bool permits_writes() const { return permits_writes_; }

 private:
  using Node = sim::Cluster::Node;

  [[nodiscard]] std::string choose_victim();
  [[nodiscard]] Loss loss_in(const std::string& group) const;
  [[nodiscard]] asio::awaitable<void> destroy_node(Node& node);
  void destroy_store(const std::string& store);
  [[nodiscard]] asio::awaitable<Outage> measure_outage(const Loss& loss, Duration start);
  [[nodiscard]] asio::awaitable<void> probe(Request request, Duration start,
                                            std::optional<Duration>& outage);
  [[nodiscard]] asio::awaitable<bool> write_until(Duration end);
  [[nodiscard]] Node& any_running_node();
  [[nodiscard]] asio::awaitable<void> sleep(Duration duration);
  [[nodiscard]] Duration now() const { return world_.mono_now().time_since_epoch(); }

  World& world_;
  const Plan& plan_;
  sim::Cluster& cluster_;
  Story& story_;
  Client client_{world_, cluster_, story_};
  Dice dice_{plan_.seed, "disaster"};
  sim::Cluster::Names victims_;
  bool permits_writes_ = true;
  Duration write_pause_{};
};

}  // namespace godwit::swarm
