#include "http/inlet.h"

#include <atomic>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <utility>

#include "http/stream.h"
#include "world/signal.h"

namespace godwit::http {

/// The handler's view of an exchange that belongs to another thread.
class Inlet::InnerExchange final : public Exchange {
 public:
  InnerExchange(const Inlet& inlet, Exchange& outer, CancelToken stopping, CancelToken abandoned)
      : inlet_(inlet),
        outer_(outer),
        size_(outer.body_size()),
        stopping_(std::move(stopping)),
        abandoned_(std::move(abandoned)) {}

  /// Fails the pending call and all later calls.
  void disconnect() {
    is_disconnected_ = true;
    abort_body();
  }

  const RequestHead& head() const override { return outer_.head(); }
  std::optional<Bytes> body_size() const override { return size_; }
  bool has_responded() const override { return has_responded_; }
  const CancelToken& stopping() const override { return stopping_; }
  const CancelToken& abandoned() const override { return abandoned_; }
  std::shared_ptr<WritePermit> permit() const override { return outer_.permit(); }

  Task<void> log_in(const Login& login) override { return call(outer_.log_in(login)); }
  Task<std::size_t> read(MutableByteSpan into) override {
    if (size_ == received_) co_return 0;
    GODWIT_CO_TRY(const std::size_t count, co_await call(outer_.read(into)));
    received_ += count;
    co_return count;
  }
  Task<std::string> read_body(Bytes limit) override { return call(outer_.read_body(limit)); }
  Task<void> respond(ServerResponse response) override {
    has_responded_ = true;
    return call(outer_.respond(std::move(response)));
  }
  Task<void> begin(ServerResponse response, ResponseLength size) override {
    has_responded_ = true;
    return call(outer_.begin(std::move(response), size));
  }
  Task<void> send(ByteSpan bytes) override { return call(outer_.send(bytes)); }
  Task<void> end() override { return call(outer_.end()); }

  bool evict_if_slow() override {
    notify([&outer = outer_] { outer.evict_if_slow(); });
    return false;  // the request will fail, and release its resources then
  }
  void set_response_deadline(MonoTime deadline) override {
    notify([&outer = outer_, deadline] { outer.set_response_deadline(deadline); });
  }
  void abort_body() override {
    notify([&outer = outer_] { outer.abort_body(); });
  }

 private:
  template <class T>
  Task<T> call(Task<T> task) {
    if (is_disconnected_ || !inlet_.may_respond_())
      co_return fail(Code::unavailable, "the server has stopped");
    co_return co_await asio::co_spawn(inlet_.world_.executor(), std::move(task),
                                      asio::use_awaitable);
  }
  /// Runs `action` on the other thread, whose queue has it ahead of the end of the request.
  void notify(std::function<void()> action) {
    asio::dispatch(inlet_.world_.executor(), std::move(action));
  }

  const Inlet& inlet_;
  Exchange& outer_;
  const std::optional<Bytes> size_;
  const CancelToken stopping_;
  const CancelToken abandoned_;
  Bytes received_ = 0;
  bool has_responded_ = false;
  bool is_disconnected_ = false;
};

class Inlet::InnerServer final : public Server {
 public:
  InnerServer(Inlet& inlet, World& world, Handler handler)
      : inlet_(inlet), world_(world), handler_(std::move(handler)), idle_(world.executor()) {}

  Endpoint endpoint() const override { return inlet_.endpoint_; }
  std::size_t connections() const override { return requests_; }
  Result<void> renew_certificate(const TlsOptions& /*own*/) override { return {}; }
  asio::awaitable<void> stop(Duration grace) override {
    {
      const std::scoped_lock lock(inlet_.mutex_);
      inlet_.server_ = nullptr;
    }
    stopping_.cancel();
    Alarm end_of_grace(world_, world_.mono_now() + grace, [this] { disconnected_.cancel(); });
    while (requests_ > 0) co_await idle_.wait();
    std::ignore = co_await end_of_grace.stop();
  }

  /// Keeps this server alive until `handle` ends, and returns the executor for that call.
  asio::any_io_executor admit() {
    ++requests_;
    return world_.executor();
  }
  asio::awaitable<void> handle(Exchange& outer, CancelSource& abandoned) {
    InnerExchange exchange(inlet_, outer, stopping_.token(), abandoned.token());
    const CancelRegistration on_disconnect = disconnected_.token().on_cancel([&] {
      exchange.disconnect();
      abandoned.cancel();
    });
    co_await handler_(exchange);
    if (--requests_ == 0) idle_.notify_all();
  }

 private:
  Inlet& inlet_;
  World& world_;
  const Handler handler_;
  std::atomic<std::size_t> requests_ = 0;
  Signal idle_;
  CancelSource stopping_;
  CancelSource disconnected_;
};

ServerFactory Inlet::factory() {
  return [this](World& world, const ServerOptions& /*options*/, Handler handler) {
    auto server = std::make_unique<InnerServer>(*this, world, std::move(handler));
    const std::scoped_lock lock(mutex_);
    server_ = server.get();
    return Result<std::unique_ptr<Server>>(std::move(server));
  };
}

asio::awaitable<bool> Inlet::serve(Exchange& exchange) {
  std::unique_lock lock(mutex_);
  InnerServer* const server = server_;
  if (server == nullptr || !may_respond_()) co_return false;
  const asio::any_io_executor executor = server->admit();
  lock.unlock();
  const auto abandoned = std::make_shared<CancelSource>();
  const CancelRegistration on_abandoned = exchange.abandoned().on_cancel(
      [&] { asio::post(executor, [abandoned] { abandoned->cancel(); }); });
  co_await asio::co_spawn(executor, server->handle(exchange, *abandoned), asio::use_awaitable);
  co_return true;
}

// NOLINTNEXTLINE(*-unnecessary-value-param): the handler is moved.
asio::awaitable<void> serve_on(World& world, Handler handler, World& home, Exchange& exchange) {
  Inlet inlet(home, {});
  const auto server = inlet.factory()(world, {}, std::move(handler));
  const bool is_served = co_await inlet.serve(exchange);
  GODWIT_ASSERT(server && is_served);
}

}  // namespace godwit::http
