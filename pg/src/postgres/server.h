#pragma once

#include <condition_variable>
#include <cstddef>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "postgres/connection.h"

namespace godwit::postgres {

/// The connection pool for one server. Thread-safe.
class Server {
 public:
  Server(Address address, std::size_t max_connections)
      : address_(std::move(address)), max_connections_(max_connections) {}
  Server(Server&&) = delete;

  /// A borrowed connection, returned to the pool on destruction.
  class Lease {
   public:
    Lease(Server& server, Connection::Use use, std::unique_ptr<Connection> connection)
        : server_(&server), use_(use), connection_(std::move(connection)) {}
    Lease(Lease&& other) noexcept = default;
    Lease& operator=(Lease&&) = delete;
    ~Lease() {
      if (connection_) server_->put_back(use_, std::move(connection_));
    }
    /// Closes the connection instead of returning it.
    void discard() {
      connection_.reset();
      server_->release_slot();
    }
    [[nodiscard]] const Server& server() const { return *server_; }
    [[nodiscard]] Connection* operator->() const { return connection_.get(); }
    [[nodiscard]] Connection& operator*() const { return *connection_; }

   private:
    Server* server_;
    Connection::Use use_;
    std::unique_ptr<Connection> connection_;
  };

  /// Reuses or opens a connection, waiting while all `max_connections` are in use.
  /// Errors: timed_out, and those of `Connection::open`.
  [[nodiscard]] Result<Lease> lease(Connection::Use use, const WaitLimit& limit);
  [[nodiscard]] const Address& address() const { return address_; }

 private:
  using Idle = std::vector<std::unique_ptr<Connection>>;
  void put_back(Connection::Use use, std::unique_ptr<Connection> connection);
  [[nodiscard]] Result<void> acquire_slot(const WaitLimit& limit);
  [[nodiscard]] std::unique_ptr<Connection> take_idle(Connection::Use use);
  void release_slot();
  [[nodiscard]] Idle& idle(Connection::Use use) {
    return use == Connection::Use::read ? readers_ : writers_;
  }

  const Address address_;
  const std::size_t max_connections_;
  std::mutex mutex_;
  std::condition_variable slot_released_;  ///< notified when `in_use_` falls
  std::size_t in_use_ = 0;
  Idle readers_;  ///< most recently used last
  Idle writers_;
};

}  // namespace godwit::postgres
