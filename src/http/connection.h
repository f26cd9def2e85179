#pragma once

#include <array>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl/context.hpp>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "http/client.h"
#include "http/dns_cache.h"
#include "http/proxy.h"
#include "http/stream.h"
#include "world/admission_queue.h"
#include "world/condition.h"
#include "world/signal.h"

namespace godwit::http {

/// The kinds of timeout that can abort a connection.
enum class TimeoutKind : std::uint8_t { deadline, connecting, idle };

struct Host;

/// Follows a request's body through the kernel's buffers, which can take long to empty.
struct UploadWatch {
  MonoTime deadline;  ///< of the request
  Bytes moved = 0;    ///< `Stream::bytes_moved` at the last check
};

/// A TCP connection to a server, with its read buffer.
struct Connection {
  Endpoint endpoint;
  Host* host = nullptr;             ///< owned by the pool
  Lane lane = Lane::first;          ///< quota that the current request counts against
  const Proxy* proxy = nullptr;     ///< owned by the pool; null for a direct connection
  std::unique_ptr<Stream> stream;   ///< null until connected
  std::function<void()> interrupt;  ///< cancels the current step of connection setup
  std::string input;                ///< read buffer; the unread bytes are [begin, end)
  std::size_t begin = 0;
  std::size_t end = 0;
  std::optional<asio::ip::address> address;  ///< set only if the name has other addresses too
  std::uint64_t uses = 0;
  MonoTime idle_since{};
  MonoTime expires = kNoDeadline;             ///< when the pool's watchdog aborts the connection
  TimeoutKind limit = TimeoutKind::deadline;  ///< the timeout that `expires` represents
  std::optional<UploadWatch> upload;          ///< set while a large request has no response
  std::optional<Error> aborted;               ///< why the connection was closed during an operation

  [[nodiscard]] std::string_view unread() const {
    return std::string_view(input).substr(begin, end - begin);
  }
  /// Returns the free space after the unread bytes, growing the buffer to fit `min_size` bytes.
  [[nodiscard]] MutableByteSpan space(std::size_t min_size);
  void abort(Error reason);
  /// Lets the connection expire at `idle` or at `deadline`, whichever comes first.
  void expire_at(MonoTime idle, MonoTime deadline);
};

class Pool;

/// Exclusive use of a connection. The destructor returns the connection to the pool if keep() was
/// called, and closes it otherwise.
class Lease {
 public:
  Lease(std::shared_ptr<Pool> pool, std::unique_ptr<Connection> connection);
  Lease(Lease&&) noexcept = default;
  Lease& operator=(Lease&&) = delete;
  ~Lease();

  [[nodiscard]] Connection& operator*() const { return *connection_; }
  [[nodiscard]] Connection* operator->() const { return connection_.get(); }
  /// Aborts the connection if `context` is cancelled during the lease.
  void watch_cancel(const Context& context);
  /// Restarts the idle timeout, capped at `deadline`.
  void extend(MonoTime deadline);
  /// Marks the connection as reusable.
  void keep() { keep_ = true; }
  /// Converts a socket error to an `Error`, or returns the reason for an earlier abort.
  [[nodiscard]] Error explain(std::string_view doing, const boost::system::error_code& error) const;
  [[nodiscard]] const ClientOptions& options() const;
  [[nodiscard]] ClientStats& stats() const;
  [[nodiscard]] World& world() const;

 private:
  std::shared_ptr<Pool> pool_;
  std::unique_ptr<Connection> connection_;
  CancelRegistration cancel_;
  bool keep_ = false;
};

/// The TLS context shared by all servers with the same `TlsOptions`. Reloaded when the CA,
/// certificate or key file changes.
struct TlsContext {
  explicit TlsContext(asio::any_io_executor executor) : loaded(std::move(executor)) {}
  std::unique_ptr<asio::ssl::context> context;
  std::string stamp;  ///< modification times of the loaded files
  bool loading = false;
  Signal loaded;
};

/// A request that is waiting for a connection slot.
struct Waiter {
  ConditionVariable woken;
  bool granted = false;
  std::unique_ptr<Connection> connection;  // null: the waiter must open a new connection
};

/// The usage of one of a server's connection quotas, which keep GETs from starving their PUTs.
struct LaneUse {
  std::size_t used = 0;         // slots in use or granted to a waiter
  std::deque<Waiter*> waiters;  // oldest first
};

/// The bounds of the concurrent TLS handshakes with one server. A burst starts at the minimum. Each
/// prompt handshake raises the limit by one, and each other one halves it, so that a peer that is
/// short of CPU completes a few handshakes instead of letting hundreds time out.
inline constexpr std::size_t kMinHandshakes = 4;
inline constexpr std::size_t kMaxHandshakes = 64;

/// Pool state for one combination of server, TLS options and proxy setting.
struct Host {
  [[nodiscard]] LaneUse& use(Lane lane) { return lanes[static_cast<std::size_t>(lane)]; }
  [[nodiscard]] auto& idle_for(Lane lane) { return lane == Lane::control ? idle_control : idle; }
  /// Makes new connections try all other addresses of the name first, and closes the idle
  /// connections to `address`, each of which could cost another timeout.
  void avoid(const asio::ip::address& address);

  TlsOptions requested_tls;  // the options given in the request
  Proxying proxying = Proxying::as_environment;
  std::optional<Proxy> proxy;
  TlsContext* tls = nullptr;
  TlsSession session;
  std::vector<std::unique_ptr<Connection>> idle;  // most recently used last
  std::vector<std::unique_ptr<Connection>> idle_control;
  Addresses avoided;  // the addresses that have timed out, most recent last
  std::array<LaneUse, 3> lanes;
  AdmissionQueue handshakes{kMinHandshakes};
};

enum class Reuse : std::uint8_t { allowed, never };

using Resolver = decltype(DnsOptions::resolve);

/// Like `make_client`, but with another resolver than the system's.
[[nodiscard]] std::unique_ptr<Client> make_client(World& world, ClientOptions options,
                                                  Resolver resolver);

/// A client's connections, grouped by server.
///
/// There is no timer per request. A watchdog task (`watch`) polls the active connections a few
/// times a second and aborts the expired ones. A second task (`reap`) closes old idle connections.
class Pool : public std::enable_shared_from_this<Pool> {
 public:
  Pool(World& world, ClientOptions options, Resolver resolver);
  Pool(Pool&&) = delete;

  /// Leases an idle connection or opens a new one. Waits while the request's connection quota is
  /// used up. Errors: unavailable, timed_out, cancelled, invalid_argument (bad proxy or TLS file).
  /// Nothing has been sent at this point, so an error's outcome is always not_applied.
  [[nodiscard]] Task<Lease> acquire(const Context& context, const Request& request, Reuse reuse);
  [[nodiscard]] asio::awaitable<void> close();
  [[nodiscard]] ClientStats& stats() { return stats_; }
  [[nodiscard]] const ClientOptions& options() const { return options_; }
  [[nodiscard]] World& world() { return world_; }

 private:
  friend class Lease;

  [[nodiscard]] Result<Host*> host(const Request& request);
  [[nodiscard]] bool is_reusable(const Connection& connection) const;
  /// Returns the most recently used idle connection that is still open, or null.
  [[nodiscard]] std::unique_ptr<Connection> take_idle(Host& server, Lane lane);
  /// Leases `connection`, or a new connection if it is null. REQUIRES: the request has a slot.
  [[nodiscard]] Task<Lease> lease(const Context& context, const Request& request, Host& server,
                                  std::unique_ptr<Connection> connection);
  /// Like `lease`, but first waits until the server's limit allows another TLS handshake.
  [[nodiscard]] Task<Lease> lease_in_turn(const Context& context, const Request& request,
                                          Host& server, Reuse reuse);
  /// Waits until the connection quota `lane` has room. Returns a connection to reuse, or null.
  [[nodiscard]] Task<std::unique_ptr<Connection>> wait_for_slot(const Context& context,
                                                                Host& server, Lane lane);
  /// Passes a slot of the quota `lane`, with its connection (may be null), to the longest-waiting
  /// request. If no request waits, frees the slot and moves the connection to the idle list.
  void hand_over_slot(Host& server, Lane lane, std::unique_ptr<Connection> connection);
  void release(std::unique_ptr<Connection> connection, bool keep);
  [[nodiscard]] std::string describe(TimeoutKind limit) const;

  // Defined in connect.cc.
  [[nodiscard]] Task<void> connect(const Context& context, Lease& lease);
  [[nodiscard]] Task<std::vector<asio::ip::tcp::endpoint>> resolve(const Endpoint& to,
                                                                   Lease& lease);
  [[nodiscard]] Task<asio::ip::tcp::socket> connect_tcp(const Endpoint& to, Lease& lease);
  [[nodiscard]] Task<void> tunnel(Lease& lease, asio::ip::tcp::socket& socket);
  [[nodiscard]] Task<void> secure(Lease& lease, asio::ip::tcp::socket socket);
  [[nodiscard]] Task<void> load_tls(const TlsOptions& requested_tls, TlsContext& tls);

  asio::awaitable<void> watch();
  asio::awaitable<void> reap();

  World& world_;
  ClientOptions options_;
  ClientStats stats_;
  std::map<TlsOptions, TlsContext> tls_;  // by request options; must outlive the connections
  std::map<Endpoint, std::vector<std::unique_ptr<Host>>> hosts_;
  std::vector<Connection*> in_use_;
  std::size_t waiting_ = 0;
  bool watching_ = false;
  bool reaping_ = false;
  CancelSource stop_;
  DnsCache names_;
  TaskGroup helpers_;  // `watch` and `reap`
  Signal returned_;
};

}  // namespace godwit::http
