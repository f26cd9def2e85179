#include "world/socket_watch.h"

#include <poll.h>

#include <boost/asio/redirect_error.hpp>

#include "world/signal.h"

namespace godwit {

asio::awaitable<void> SocketWatch::watch(Ready ready, CancelSource& over) {
  using asio::posix::descriptor_base;
  const auto what =
      ready == Ready::to_read ? descriptor_base::wait_read : descriptor_base::wait_write;
  boost::system::error_code error;
  co_await socket_.async_wait(what, asio::redirect_error(asio::use_awaitable, error));
  over.cancel();
}

Task<void> SocketWatch::wait(const Context& context, Ready ready) {
  GODWIT_CO_CHECK(context.check());
  World& world = context.world();
  CancelSource over;
  TaskGroup watcher(world.executor());
  watcher.spawn(watch(ready, over));
  {
    const CancelScope until(context, over.token());
    (void)co_await world.sleep_until(context.deadline(), until.context().cancel());
  }
  const bool is_ready = over.token().cancelled();
  boost::system::error_code ignored;
  if (!is_ready) socket_.cancel(ignored);
  co_await watcher.join();
  if (is_ready) co_return Result<void>();
  GODWIT_CO_CHECK(context.check());
  co_return fail(Code::timed_out, "the server did not respond in time");
}

bool SocketWatch::is_closed() {
  pollfd request{.fd = socket_.native_handle(), .events = POLLRDHUP, .revents = 0};
  return ::poll(&request, 1, 0) != 0;
}

}  // namespace godwit
