#pragma once

#include <array>
#include <memory>
#include <string>
#include <utility>

#include "world/key_locks.h"

namespace godwit::table {

/// Connections to a server, each used by one caller at a time, and kept for the next one. Who finds
/// all of them in use waits for one. Concurrency: engine executor.
template <class Connection>
class Connections {
 public:
  static constexpr std::size_t kMost = 16;

  explicit Connections(World& world) : in_use_(world) {}

  /// A place for one connection, which is empty at first. Whoever has it makes the connection, and
  /// drops one that is of no more use.
  struct Lease {
    KeyLocks::Held held;
    std::unique_ptr<Connection>* connection;
  };

  /// Failure: cancelled, timed_out.
  [[nodiscard]] Task<Lease> take(const Context& context) {
    std::size_t place = 0;
    while (place < kMost && in_use_.held(std::to_string(place))) ++place;
    if (place == kMost) place = next_++ % kMost;
    GODWIT_CO_TRY(auto held, co_await in_use_.acquire(context, std::to_string(place)));
    co_return Lease{std::move(held), &connections_.at(place)};
  }
  void close() { connections_ = {}; }

 private:
  KeyLocks in_use_;
  std::array<std::unique_ptr<Connection>, kMost> connections_;
  std::size_t next_ = 0;  ///< to wait for
};

}  // namespace godwit::table
