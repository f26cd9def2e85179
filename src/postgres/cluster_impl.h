#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <vector>

#include "godwit/postgres.h"
#include "postgres/server.h"
#include "postgres/view.h"
#include "postgres/watcher.h"
#include "world/real/real_clock.h"
#include "world/real/real_thread.h"

namespace godwit::postgres {

/// Each costs a thread.
inline constexpr std::size_t kMostServers = 32;

/// What the calls of a cluster share. `view` needs `mutex`; the servers look after themselves.
struct Cluster::Impl {
  Impl(const ClusterOptions& given, std::vector<Address> addresses);
  Impl(Impl&&) = delete;
  ~Impl();

  /// Begins to watch, and returns when there is something to be said of the servers.
  void start();
  void watch(std::size_t server);
  [[nodiscard]] MonoTime deadline(Duration timeout) const {
    return real_mono_now() + (timeout > Duration::zero() ? timeout : options.timeout);
  }
  /// A connection on which the primary can be written to. Where there was a primary, it waits for
  /// the next one.
  [[nodiscard]] Result<Server::Lease> lease_primary(MonoTime deadline);
  /// Ends the wait for a primary's answer when another one is there.
  [[nodiscard]] Patience patience_for_primary(const Server& server, MonoTime deadline);

  const ClusterOptions options;
  std::vector<std::unique_ptr<Server>> servers;
  std::mutex mutex;
  std::condition_variable changed;  ///< something was heard of a server
  View view;
  std::size_t turn = 0;  ///< the standby that was asked last
  bool is_open = false;  ///< the first looks are over
  std::atomic<bool> is_stopping = false;
  std::vector<RealThread> watchers;
};

}  // namespace godwit::postgres
