#pragma once

#include <string>
#include <utility>

#include "http/transport.h"

namespace godwit::test {

/// A complete response with the body "hello".
inline const std::string kHello = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello";

struct Answer {
  unsigned status = 0;
  std::string body;
};

/// Sends the request and reads the whole response, up to 64 MiB.
inline Task<Answer> fetch(http::Transport& client, Context context, http::Request& request) {
  GODWIT_CO_TRY(http::Response response, co_await client.send(context, request));
  GODWIT_CO_TRY(std::string body, co_await read_all(*response.body, 64 * kMiB));
  co_return Answer{response.status, std::move(body)};
}

}  // namespace godwit::test
