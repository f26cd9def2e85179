#include "gateway/admission/download.h"

#include <algorithm>
#include <memory>

namespace godwit::gateway {
namespace {

/// Buffer size for response bodies. A smaller body is buffered whole instead of streamed.
constexpr std::size_t kBufferSize = 256 * kKiB;

/// Maps a send failure to a client error, since a disconnect is not a server fault.
S3Result<void> map_send_error(const Result<void>& result) {
  if (result) return {};
  return refuse(kRequestTimeout, result.error().message());
}

}  // namespace

S3Task<http::ServerResponse> Download::send_body(http::ServerResponse response, Body& body,
                                                 Bytes size) {
  if (size < kBufferSize) {
    response.body.resize(size + 1);
    GODWIT_CO_TRY(const std::size_t count,
                  co_await read_full(body, std::as_writable_bytes(std::span(response.body))));
    if (count != size) co_return refuse(kInternalError, "the store returned an unexpected length");
    response.body.resize(size);
    co_return response;
  }
  GODWIT_CO_TRY(const AdmissionControl::Share stream, admission.for_download(holder));
  const http::ResponseLength announced{size};
  GODWIT_CO_CHECK(map_send_error(co_await holder.exchange.begin(response, announced)));
  const auto buffer = std::make_unique_for_overwrite<std::byte[]>(kBufferSize);
  for (Bytes left = size; left > 0;) {
    const MutableByteSpan window(buffer.get(), std::min<Bytes>(kBufferSize, left));
    GODWIT_CO_TRY(const std::size_t count, co_await body.read(window));
    left -= count;
    if (left == 0) GODWIT_CO_CHECK(co_await read_all(body, 0));
    if (count == 0) co_return refuse(kInternalError, "the store returned an unexpected length");
    GODWIT_CO_CHECK(map_send_error(co_await holder.exchange.send(window.first(count))));
    bytes_streamed += count;
  }
  GODWIT_CO_CHECK(map_send_error(co_await holder.exchange.end()));
  co_return response;
}

S3Task<http::ServerResponse> Download::send_head(http::ServerResponse response, Bytes size) const {
  const http::ResponseLength announced{size};
  GODWIT_CO_CHECK(map_send_error(co_await holder.exchange.begin(response, announced)));
  GODWIT_CO_CHECK(map_send_error(co_await holder.exchange.end()));
  co_return response;
}

}  // namespace godwit::gateway
