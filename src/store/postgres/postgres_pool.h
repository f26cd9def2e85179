#pragma once

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "store/postgres/postgres_session.h"
#include "world/admission_queue.h"

namespace godwit::table {

/// A connection pool. Each connection serves one caller at a time, and callers wait when all are in
/// use. If the server has too many connections, the pool shrinks to the connections that it holds,
/// and later grows again. Use only on the event loop thread.
class SessionPool {
 public:
  static constexpr std::size_t kMaxTableConnections = 16;
  /// Interval at which a pool that has shrunk may try one more connection.
  static constexpr Duration kGrowthInterval = std::chrono::seconds(5);
  /// Delay before another attempt, in which the server stops counting the refused connections.
  static constexpr Duration kRefusalPause = std::chrono::milliseconds(50);

  /// Exclusive use of one connection. Must not outlive the pool.
  class Lease {
   public:
    explicit Lease(SessionPool& pool) : pool_(&pool) {}
    Lease(Lease&& other) noexcept
        : connection(std::move(other.connection)), pool_(std::exchange(other.pool_, nullptr)) {}
    ~Lease() {
      if (pool_ == nullptr) return;
      if (connection) pool_->idle_.push_back(std::move(connection));
      pool_->slots_.leave();
    }

    std::unique_ptr<Session> connection;

   private:
    SessionPool* pool_;
  };

  /// Waits for a slot, and calls `Session::open` if no usable connection is idle. `open` must
  /// report "too many connections" as throttled.
  /// Errors: cancelled, timed_out; any from `Session::open`, but throttled only if the server
  /// refuses the pool's only connection.
  [[nodiscard]] Task<Lease> take(const Context& context, const Parameters& server) {
    while (true) {
      grow(context.world().mono_now());
      GODWIT_CO_CHECK(co_await slots_.enter(context));
      const bool is_only = slots_.limit() == 1;
      Result<Lease> lease = co_await connect(context, server);
      if (lease || lease.error().code() != Code::throttled) co_return lease;
      if (is_only) co_return lease;
      GODWIT_CO_CHECK(co_await context.sleep(kRefusalPause));
    }
  }
  void close() { idle_.clear(); }

 private:
  /// Takes over the caller's slot, and releases the slot on failure.
  [[nodiscard]] Task<Lease> connect(const Context& context, const Parameters& server) {
    Lease lease(*this);
    GODWIT_CO_CHECK(context.check());
    while (!idle_.empty() && !lease.connection) {
      if (idle_.back()->is_usable()) lease.connection = std::move(idle_.back());
      idle_.pop_back();
    }
    if (lease.connection) co_return lease;
    auto opened = co_await Session::open(context, server);
    if (!opened && opened.error().code() == Code::throttled) {
      const std::size_t others = slots_.admitted() - 1 + idle_.size();
      slots_.set_limit(std::min(slots_.limit(), others));
      next_growth_ = context.world().mono_now() + kGrowthInterval;
    }
    GODWIT_CO_TRY(lease.connection, std::move(opened));
    co_return lease;
  }

  void grow(MonoTime now) {
    if (now < next_growth_ || slots_.limit() == kMaxTableConnections) return;
    next_growth_ = now + kGrowthInterval;
    slots_.set_limit(slots_.limit() + 1);
  }

  AdmissionQueue slots_{kMaxTableConnections};
  std::vector<std::unique_ptr<Session>> idle_;
  MonoTime next_growth_{};
};

}  // namespace godwit::table
