#pragma once

#include <array>
#include <memory>
#include <string>
#include <utility>

#include "world/key_locks.h"

namespace godwit::table {

/// A connection pool. Each connection serves one caller at a time, and callers wait when all are in
/// use. Use only on the event loop thread.
template <class Connection>
class Connections {
 public:
  static constexpr std::size_t kMaxTableConnections = 16;

  explicit Connections(World& world) : in_use_(world) {}

  /// Exclusive use of one connection.
  struct Lease {
    KeyLocks::Held held;
    Connection* connection;
  };

  /// Waits for a slot, and calls `Connection::open` if the slot has no usable connection.
  /// Errors: cancelled, timed_out; any from `Connection::open`.
  template <class Server>
  [[nodiscard]] Task<Lease> take(const Context& context, const Server& server) {
    std::size_t slot = 0;
    while (slot < kMaxTableConnections && in_use_.held(std::to_string(slot))) ++slot;
    if (slot == kMaxTableConnections) slot = next_++ % kMaxTableConnections;
    GODWIT_CO_TRY(auto held, co_await in_use_.acquire(context, std::to_string(slot)));
    std::unique_ptr<Connection>& connection = connections_.at(slot);
    if (!connection || !connection->is_usable()) {
      GODWIT_CO_TRY(connection, co_await Connection::open(context, server));
    }
    co_return Lease{std::move(held), connection.get()};
  }
  void close() { connections_ = {}; }

 private:
  KeyLocks in_use_;
  std::array<std::unique_ptr<Connection>, kMaxTableConnections> connections_;
  std::size_t next_ = 0;  ///< round-robin slot to wait for when all are in use
};

}  // namespace godwit::table
