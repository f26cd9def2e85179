#pragma once

#include <array>
#include <memory>
#include <string>
#include <utility>

#include "world/key_locks.h"

namespace godwit::table {

/// A connection pool. Each connection serves one caller at a time, and callers wait when all are in
/// use. Use only on the engine executor.
template <class Connection>
class Connections {
 public:
  static constexpr std::size_t kMaxTableConnections = 16;

  explicit Connections(World& world) : in_use_(world) {}

  /// Exclusive use of one pool slot, initially empty. The holder opens or replaces the connection.
  struct Lease {
    KeyLocks::Held held;
    std::unique_ptr<Connection>* connection;
  };

  /// Waits for a slot. Errors: cancelled, timed_out.
  [[nodiscard]] Task<Lease> take(const Context& context) {
    std::size_t place = 0;
    while (place < kMaxTableConnections && in_use_.held(std::to_string(place))) ++place;
    if (place == kMaxTableConnections) place = next_++ % kMaxTableConnections;
    GODWIT_CO_TRY(auto held, co_await in_use_.acquire(context, std::to_string(place)));
    co_return Lease{std::move(held), &connections_.at(place)};
  }
  void close() { connections_ = {}; }

 private:
  KeyLocks in_use_;
  std::array<std::unique_ptr<Connection>, kMaxTableConnections> connections_;
  std::size_t next_ = 0;  ///< round-robin slot to wait for when all are in use
};

}  // namespace godwit::table
