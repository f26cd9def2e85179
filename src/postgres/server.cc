#include "postgres/server.h"

#include "world/real/real_clock.h"

namespace godwit::postgres {

Result<Server::Lease> Server::lease(Connection::Use use, const WaitLimit& patience) {
  GODWIT_CHECK(wait_for_place(patience));
  while (std::unique_ptr<Connection> kept = take_idle(use)) {
    if (kept->is_reusable()) return Lease(*this, use, std::move(kept));
  }
  Reached reached{};
  Result<std::unique_ptr<Connection>> opened = Connection::open(address_, use, patience, reached);
  if (opened) return Lease(*this, use, *std::move(opened));
  leave_place();
  return fail(std::move(opened).error().with(Outcome::not_applied));
}

Result<void> Server::wait_for_place(const WaitLimit& patience) {
  std::unique_lock lock(mutex_);
  while (in_use_ == max_connections_) {
    const Duration left = patience.deadline - real_mono_now();
    if (left <= Duration::zero() || left_.wait_for(lock, left) == std::cv_status::timeout) {
      return fail(Error(Code::timed_out, "all " + std::to_string(max_connections_) +
                                             " connections to " + address_.name + " are in use")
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

void Server::take_back(Connection::Use use, std::unique_ptr<Connection> connection) {
  if (!connection->is_reusable()) connection.reset();
  {
    const std::scoped_lock lock(mutex_);
    if (connection) idle(use).push_back(std::move(connection));
  }
  leave_place();
}

void Server::leave_place() {
  {
    const std::scoped_lock lock(mutex_);
    --in_use_;
  }
  left_.notify_one();
}

}  // namespace godwit::postgres
