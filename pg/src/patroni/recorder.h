#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "patroni/incidents.h"

namespace godwit::patroni {

/// Keeps a cluster's journal in etcd current.
///
/// Every daemon runs a recorder. Each reads Patroni's keys after every change, calls `advance`, and
/// writes the journal unless another daemon was faster. A recorder that may not write continues in
/// memory. Use only on the event loop thread. Await `stop` before destroying this object.
class Recorder {
 public:
  /// Returns the last polls of the servers, or nullopt if they may belong to another cluster.
  using Observe = std::function<std::optional<Observation>()>;

  /// `etcd` must outlive the recorder. `prefix` is from `prefix_of`.
  Recorder(World& world, etcd::Client& etcd, std::string prefix, Observe observe);
  Recorder(Recorder&&) = delete;

  void start();
  [[nodiscard]] asio::awaitable<void> stop();

  /// Reports that this daemon has revoked the lease of a dead leader.
  void note_revocation(const std::string& member);
  /// Returns the records as of the last read from etcd, oldest first.
  [[nodiscard]] std::vector<Incident> incidents(const std::string& cluster) const;
  /// Returns why the journal cannot be parsed or written although etcd responds, or "".
  [[nodiscard]] const std::string& last_error() const { return last_error_; }

 private:
  [[nodiscard]] asio::awaitable<void> run();
  /// Reads the cluster's keys, and writes the journal if it has changed.
  [[nodiscard]] Task<void> record();
  [[nodiscard]] asio::awaitable<Watched> check_watched(const State& state);

  World& world_;
  etcd::Client& etcd_;
  const std::string prefix_;
  const Observe observe_;

  State state_;
  Journal journal_;  ///< the journal in `state_`, advanced to `state_`
  std::string last_error_;
  /// The last state in which no successor held the leader key: its revision, and when it was read.
  std::int64_t watched_revision_ = 0;
  MonoTime watched_at_{};
  std::string revoked_;
  MonoTime revoked_at_{};
  MonoTime paced_until_{};  ///< each write advances this time by `kWritePace`
  CancelSource stop_;
  Context context_ = Context(world_).with_cancel(stop_.token()).with_request_id("patroni");
  TaskGroup tasks_;
};

}  // namespace godwit::patroni
