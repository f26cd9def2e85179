#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "http/dns_cache.h"
#include "patroni/death.h"
#include "patroni/socket.h"
#include "postgres/address.h"
#include "world/context.h"

namespace godwit::patroni {

/// Whether a standby is receiving WAL.
enum class WalStream : std::uint8_t {
  unknown,  ///< unreachable, or the user lacks pg_monitor
  streaming,
  ended
};

struct Wal {
  WalStream stream = WalStream::unknown;
  std::string sender;                        ///< "HOST:PORT" of the upstream server
  std::optional<Duration> last_message_age;  ///< time since the last message from `sender`
};

/// A shared connection, closed with its last reference.
using SharedSocket = std::shared_ptr<Socket>;

struct Connected {
  Port port = Port::silent;
  SharedSocket socket;  ///< null unless `port` is open
};

/// Probes the machines of a cluster whose leader may be dead. Tests substitute a fake.
/// Use only on the event loop thread. Every call returns promptly once its context ends.
class Machines {
 public:
  virtual ~Machines() = default;

  /// Opens a TCP connection without sending anything.
  [[nodiscard]] virtual asio::awaitable<Connected> connect(const Context& context,
                                                           const std::string& host,
                                                           std::uint16_t port) = 0;
  /// Waits until the peer closes the connection: immediately if the server dies, within seconds if
  /// its machine becomes unreachable, and at the latest after PostgreSQL's authentication timeout.
  [[nodiscard]] virtual asio::awaitable<void> wait_for_close(const Context& context,
                                                             SharedSocket socket) = 0;
  [[nodiscard]] virtual asio::awaitable<Wal> query_standby(const Context& context,
                                                           const Member& standby) = 0;
  /// Runs the fence command. Success means that the machine is off.
  /// Errors include the command's output. On timeout the command is killed.
  [[nodiscard]] virtual Task<void> fence(const Context& context, const Member& leader) = 0;
};

/// Returns the entry of `logins` for a member, matched by host name or IP address. A member without
/// an entry gets the first entry's credentials. REQUIRES: `logins` is not empty.
[[nodiscard]] asio::awaitable<postgres::Address> login_for(
    const Context& context, http::DnsCache& names, const std::vector<postgres::Address>& logins,
    const Member& member);

/// Creates the real implementation, which logs in by `login_for`. `names` must outlive the result.
[[nodiscard]] std::unique_ptr<Machines> make_machines(World& world, http::DnsCache& names,
                                                      std::vector<postgres::Address> logins,
                                                      std::string fence_command);

}  // namespace godwit::patroni
