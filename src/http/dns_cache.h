#pragma once

#include <boost/asio/ip/address.hpp>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "world/condition.h"
#include "world/context.h"
#include "world/signal.h"

namespace godwit::http {

using Addresses = std::vector<asio::ip::address>;

/// Resolves a host name (blocking). Returns the addresses in the system's order (RFC 6724).
[[nodiscard]] Result<Addresses> resolve_host(const std::string& host);

struct DnsOptions {
  Duration max_age = std::chrono::seconds(10);  ///< how long addresses are used without a lookup
  /// How long after its start a lookup is awaited, if the name has known addresses.
  Duration max_wait{};
  std::function<Result<Addresses>(const std::string& host)> resolve = resolve_host;
};

/// Resolves host names, with at most one lookup per name at a time. While a lookup is slow or
/// fails, returns the last addresses that any cache in this process has found.
/// Use only on the event loop thread. Await `close` before destroying the cache.
class DnsCache {
 public:
  explicit DnsCache(World& world, DnsOptions options = {})
      : world_(world), options_(std::move(options)), tasks_(world.executor()) {}

  /// Resolves a host name or IP address.
  /// Errors: unavailable (with the resolver's message), timed_out, cancelled.
  [[nodiscard]] Task<Addresses> look_up(const Context& context, const std::string& host);
  /// Waits for in-flight lookups, which cannot be interrupted.
  [[nodiscard]] asio::awaitable<void> close() { return tasks_.join(); }

 private:
  struct Entry {
    Result<void> last_lookup;
    MonoTime fresh_until = MonoTime::min();
    MonoTime started_at{};  ///< of the last lookup
    bool is_resolving = false;
    ConditionVariable resolved;  ///< notified when the current lookup completes
  };

  asio::awaitable<void> refresh(std::string host);

  World& world_;
  DnsOptions options_;
  std::map<std::string, Entry> entries_;
  TaskGroup tasks_;
};

}  // namespace godwit::http
