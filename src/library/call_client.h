#pragma once

#include <memory>
#include <string>

#include "http/client.h"
#include "node/calls/table.h"

namespace godwit::library {

/// A server (node/calls/call_server.h) that this client has greeted.
struct Link {
  http::Endpoint endpoint;
  RemoteClock clock = {};
  CancelSource silent = {};  ///< cancelled if the server no longer responds; ends its calls
  CancelSource ended = {};   ///< cancelled once the server certainly starts no more writes
};

/// The data that flows during a call, and the caller's limits.
struct CallStreams {
  Body* upload = nullptr;
  Bytes upload_size = 0;  ///< or `http::kUnknownSize`
  node::UpdateSink emit = {};
  /// Prepares both streams for another attempt. Returns false if that is impossible.
  std::function<bool()> restart = [] { return true; };
  Duration timeout{};  ///< the limit that the server applies, or 0
  std::stop_token stop = {};
};

using node::EncodedCall;

template <auto function, class... Args>
[[nodiscard]] EncodedCall encode_call(const Args&... args) {
  return node::calls::kLibraryCalls.encode<function>(args...);
}

/// Sends single attempts at calls. Thread safety: engine thread only.
class CallClient {
 public:
  struct Attempt {
    Result<std::string> result;
    bool has_lost_server = false;  ///< the error concerns the server, not the operation
    /// The server may start the write until this time, so its failure must not be reported earlier.
    MonoTime fenced_at = {};
  };

  /// `path` precedes the name of each call. `token` may be empty. The calls go to `shard`.
  CallClient(World& world, http::ClientOptions options, std::string path, std::string token,
             std::uint32_t shard = 0);

  [[nodiscard]] asio::awaitable<Attempt> attempt(const Context& context, Link& link,
                                                 const EncodedCall& call,
                                                 const CallStreams& streams);
  /// Makes one attempt at a short call, which never waits behind the application's calls.
  template <auto function, class... Args>
  [[nodiscard]] Task<node::ValueOf<function>> ask(Context context, Link& link, Args... args) {
    Attempt asked = co_await exchange(context, link, encode_call<function>(args...), {},
                                      {.deadline = link.clock.reading}, http::Lane::control);
    GODWIT_CO_TRY(const std::string answer, std::move(asked.result));
    co_return codec::decode<node::ValueOf<function>>(answer);
  }
  /// REQUIRES: no attempt is running.
  [[nodiscard]] Task<void> close() { return http_->close(); }

 private:
  [[nodiscard]] asio::awaitable<Attempt> exchange(const Context& context, const Link& link,
                                                  const EncodedCall& call,
                                                  const CallStreams& streams,
                                                  node::CallHeader header, http::Lane lane);
  [[nodiscard]] asio::awaitable<void> keep_extending(Context context, Link& link, std::uint64_t id,
                                                     MonoTime& expiry);

  const http::Proxying proxying_;
  const std::unique_ptr<http::Client> http_;
  const std::string path_;
  const std::string query_;
  const std::string token_;
};

}  // namespace godwit::library
