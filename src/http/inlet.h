#pragma once

#include <functional>
#include <memory>
#include <mutex>

#include "http/server.h"

namespace godwit::http {

/// Lets several servers, on any threads, share one port. The server that has the socket passes a
/// request to `serve`, and the handler that was given to `factory` processes the request on its own
/// thread. Each read and write of that handler costs two thread switches. Thread-safe.
class Inlet {
 public:
  /// `world` runs the server that listens at `endpoint`. While `may_respond` returns false, no
  /// request is accepted and nothing is sent. That function must be thread-safe.
  Inlet(
      World& world, Endpoint endpoint, std::function<bool()> may_respond = [] { return true; })
      : world_(world), endpoint_(std::move(endpoint)), may_respond_(std::move(may_respond)) {}

  /// Returns a replacement for `http::listen`, which ignores its options. The inlet must outlive
  /// the resulting server.
  [[nodiscard]] ServerFactory factory();
  /// Returns false, without touching `exchange`, if no handler accepts requests. Otherwise returns
  /// when the handler does. Call on the thread of `world`.
  [[nodiscard]] asio::awaitable<bool> serve(Exchange& exchange);

 private:
  class InnerServer;
  class InnerExchange;

  World& world_;
  const Endpoint endpoint_;
  const std::function<bool()> may_respond_;
  std::mutex mutex_;
  InnerServer* server_ = nullptr;  ///< guarded by `mutex_`
};

/// Runs `handler` on the thread of `world` for one `exchange`, which belongs to the thread of
/// `home`. Call on the thread of `home`.
[[nodiscard]] asio::awaitable<void> serve_on(World& world, Handler handler, World& home,
                                             Exchange& exchange);

}  // namespace godwit::http
