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
#include "world/process_local.h"
#include "world/real/real_clock.h"
#include "world/real/real_thread.h"

namespace godwit::postgres {

/// Maximum number of servers in a cluster. Each server needs its own polling thread.
inline constexpr std::size_t kMaxServers = 32;

/// State shared by all calls on a cluster. `mutex` guards `view`; each `Server` has its own lock.
struct Cluster::Impl : ProcessLocal<Impl> {
  Impl(const ClusterOptions& given, std::vector<Address> addresses);
  Impl(Impl&&) = delete;
  ~Impl();
  [[nodiscard]] std::unique_ptr<Impl> reopen() const;

  /// Starts the watcher threads and waits for the first results.
  void start();
  /// Polls a server until the cluster is destroyed. Runs on that server's watcher thread.
  void watch(std::size_t server);
  [[nodiscard]] MonoTime deadline(Duration timeout) const {
    return real_mono_now() + (timeout > Duration::zero() ? timeout : options.timeout);
  }
  /// Leases a write connection to the primary. If the cluster has lost its primary, waits for a new
  /// one until `deadline`.
  [[nodiscard]] Result<Server::Lease> lease_primary(MonoTime deadline);
  /// Returns a wait limit that also expires when another server becomes primary.
  [[nodiscard]] WaitLimit wait_limit_for_primary(const Server& server, MonoTime deadline);

  const ClusterOptions options;
  std::vector<std::unique_ptr<Server>> servers;
  std::mutex mutex;
  std::condition_variable changed;  ///< notified after every poll
  View view;
  std::size_t turn = 0;  ///< round-robin position: the standby used last
  bool is_open = false;  ///< startup has finished
  std::atomic<bool> is_stopping = false;
  std::vector<RealThread> watchers;
};

}  // namespace godwit::postgres
