#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "patroni/death.h"
#include "patroni/names.h"
#include "patroni/socket.h"
#include "postgres/address.h"
#include "world/context.h"

namespace godwit::patroni {

/// Whether a standby gets WAL.
enum class WalStream : std::uint8_t {
  unknown,  ///< it does not answer, or may not say so: its user needs pg_monitor
  runs,
  ended
};

struct Wal {
  WalStream stream = WalStream::unknown;
  std::string sender;                 ///< "HOST:PORT" of the server that it streams from
  std::optional<Duration> heard_ago;  ///< since that one's last message
};

/// A connection; ends with its last copy.
using Line = std::shared_ptr<Socket>;

struct Connected {
  Port port = Port::silent;
  Line line;  ///< null: it is not open
};

/// What the machines of a cluster are asked when their leader may be dead. Tests answer themselves.
/// Concurrency: the World's executor. No call outlives its context by more than a moment.
class Machines {
 public:
  virtual ~Machines() = default;

  /// Sends nothing.
  [[nodiscard]] virtual asio::awaitable<Connected> connect(const Context& context,
                                                           const std::string& host,
                                                           std::uint16_t port) = 0;
  /// Returns when the other side has ended the connection: within a moment when the server dies,
  /// some seconds after its machine has fallen silent, and after a minute in any case, for
  /// PostgreSQL waits no longer for a client's first word.
  [[nodiscard]] virtual asio::awaitable<void> wait_for_end(const Context& context, Line line) = 0;
  [[nodiscard]] virtual asio::awaitable<Wal> ask_standby(const Context& context,
                                                         const Member& standby) = 0;
  /// Runs the fence command: success says that the machine has ended.
  /// Failure: with what the command has printed; timed_out, and then it is killed.
  [[nodiscard]] virtual Task<void> fence(const Context& context, const Member& leader) = 0;
};

/// The login of a member's server, by its name or its address. Null: there is none.
/// Failure: unavailable where a name cannot be looked up, so that nobody knows.
[[nodiscard]] Task<const postgres::Address*> find_login(
    const Context& context, Names& names, const std::vector<postgres::Address>& logins,
    const Member& member);

/// `logins`: how to log in to the servers; one that is not among them is asked as the first.
/// `names` outlives it.
[[nodiscard]] std::unique_ptr<Machines> make_machines(World& world, Names& names,
                                                      std::vector<postgres::Address> logins,
                                                      std::string fence_command);

}  // namespace godwit::patroni
