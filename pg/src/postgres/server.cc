#include "postgres/server.h"

#include <fmt/format.h>

#include "world/real/real_clock.h"

namespace godwit::postgres {

Result<Server::Lease> Server::lease(Connection::Use use, const WaitLimit& limit) {
  GODWIT_CHECK(acquire_slot(limit));
  while (std::unique_ptr<Connection> kept = take_idle(use)) {
    if (kept->is_reusable()) return Lease(*this, use, std::move(kept));
  }
  Reached reached{};
  Result<std::unique_ptr<Connection>> opened = Connection::open(address_, use, limit, reached);
  if (opened) return Lease(*this, use, *std::move(opened));
  release_slot();
  return fail(std::move(opened).error().with(Outcome::not_applied));
}

Result<void> Server::acquire_slot(const WaitLimit& limit) {
  std::unique_lock lock(mutex_);
  while (in_use_ == max_connections_) {
    const Duration left = limit.deadline - real_mono_now();
    if (left <= Duration::zero() ||
        slot_released_.wait_for(lock, left) == std::cv_status::timeout) {
      return fail(Error(Code::timed_out, fmt::format("all {} connections to {} are in use",
                                                     max_connections_, address_.name))
                      .with_hint("raise max_connections"));
    }
  }
  ++in_use_;
  return {};
}

std::unique_ptr<Connection> Server::take_idle(Connection::Use use) {
  const std::scoped_lock lock(mutex_);
  Idle& kept = idle(use);
  if (kept.empty()) return nullptr;
  std::unique_ptr<Connection> last = std::move(kept.back());
  kept.pop_back();
  return last;
}

void Server::put_back(Connection::Use use, std::unique_ptr<Connection> connection) {
  if (connection->is_reusable()) {
    const std::scoped_lock lock(mutex_);
    idle(use).push_back(std::move(connection));
  } else {
    connection.reset();
  }
  release_slot();
}

void Server::release_slot() {
  {
    const std::scoped_lock lock(mutex_);
    --in_use_;
  }
  slot_released_.notify_one();
}

}  // namespace godwit::postgres
