#pragma once

#include <string>
#include <vector>

#include "coordination/etcd.h"
#include "world/failure_log.h"
#include "world/signal.h"

namespace godwit::etcd {

/// Checks each member of an etcd cluster. A Client hides the loss of a member by using another, so
/// without these checks the first sign of trouble would be the loss of etcd's quorum.
/// Source: https://etcd.io/docs/v3.5/op-guide/monitoring/#health-check
/// Thread safety: engine executor only.
class MemberMonitor {
 public:
  struct Member {
    std::string endpoint;
    std::string error;  ///< why the member keeps failing its checks; empty if it passes them
  };

  /// Starts checking `options.endpoints`. The references must outlive this object.
  MemberMonitor(World& world, http::Transport& transport, Options options, LogSink& log);
  MemberMonitor(MemberMonitor&&) = delete;

  /// Ends the checks. Call this before destruction.
  [[nodiscard]] asio::awaitable<void> stop();
  /// Returns the members in the order of `Options::endpoints`.
  [[nodiscard]] std::vector<Member> members() const;

 private:
  [[nodiscard]] asio::awaitable<void> monitor(std::string endpoint);
  [[nodiscard]] Task<void> check(const std::string& endpoint);

  http::Transport& transport_;
  const Options options_;
  FailureLog failures_;
  CancelSource stopped_;
  const Context context_;
  TaskGroup tasks_;
};

}  // namespace godwit::etcd
