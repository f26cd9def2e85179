#pragma once

#include <boost/asio/ip/address.hpp>
#include <map>
#include <string>
#include <vector>

#include "world/condition.h"
#include "world/context.h"
#include "world/signal.h"

namespace godwit::patroni {

/// A DNS cache for the servers' host names.
///
/// Runs at most one lookup per name at a time, and refreshes entries after 10 s. Serves the old
/// addresses during a refresh and while DNS is down.
/// Use only on the event loop thread. Await `close` before destroying the cache.
class DnsCache {
 public:
  using Addresses = std::vector<asio::ip::address>;

  explicit DnsCache(World& world) : world_(world), tasks_(world.executor()) {}

  /// Resolves a host name or IP address.
  /// Errors: unavailable (with the resolver's message), timed_out, cancelled.
  [[nodiscard]] Task<Addresses> look_up(const Context& context, const std::string& host);
  /// Waits for in-flight lookups, which cannot be interrupted.
  [[nodiscard]] asio::awaitable<void> close() { return tasks_.join(); }

 private:
  struct Entry {
    Addresses addresses;
    std::string last_error;  ///< last lookup error
    MonoTime resolved_at{};
    bool is_resolving = false;
    ConditionVariable resolved;  ///< notified when the current lookup completes
  };

  asio::awaitable<void> refresh(std::string host);

  World& world_;
  std::map<std::string, Entry> entries_;
  TaskGroup tasks_;
};

}  // namespace godwit::patroni
