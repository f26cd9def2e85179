#include "gateway/admission/download.h"

#include <algorithm>
#include <memory>

#include "world/trace.h"

namespace godwit::gateway {
namespace {

/// A smaller body is buffered whole instead of streamed.
constexpr std::size_t kMinStreamedSize = 256 * kKiB;

/// Maps a send failure to a client error, since a disconnect is not a server fault.
S3Result<void> map_send_error(const Result<void>& result) {
  if (result) return {};
  return refuse(kRequestTimeout, result.error().message());
}

}  // namespace

bool Download::try_reserve(AdmissionControl::Source from, Bytes size) {
  if (size < kMinStreamedSize || (stream && from == source)) return true;
  source = from;
  stream = admission.for_download_now(holder, source);
  return stream != nullptr;
}

S3Task<void> Download::wait() {
  holder.exchange.set_response_deadline(kNoDeadline);
  GODWIT_CO_TRY(stream, co_await admission.for_download(holder, source));
  co_return S3Result<void>();
}

S3Task<http::ServerResponse> Download::send_body(http::ServerResponse response, Body& body,
                                                 Bytes size) {
  if (size < kMinStreamedSize) {
    const StageTimer reading(holder.trace, StageKind::store, store, kReadBody);
    response.body.resize(size + 1);
    GODWIT_CO_TRY(const std::size_t count,
                  co_await read_full(body, std::as_writable_bytes(std::span(response.body))));
    if (count != size) co_return refuse(kInternalError, "the store returned an unexpected length");
    response.body.resize(size);
    co_return response;
  }
  if (!try_reserve(source, size))
    co_return refuse(kSlowDown, "too many large objects are being read");
  const http::ResponseLength announced{size};
  GODWIT_CO_CHECK(map_send_error(co_await holder.exchange.begin(response, announced)));
  const std::size_t buffer_size = admission.download_buffer_size();
  const auto buffer = std::make_unique_for_overwrite<std::byte[]>(buffer_size);
  for (Bytes left = size; left > 0;) {
    const MutableByteSpan window(buffer.get(), std::min<Bytes>(buffer_size, left));
    StageTimer reading(holder.trace, StageKind::store, store, kReadBody);
    GODWIT_CO_TRY(const std::size_t count, co_await body.read(window));
    left -= count;
    if (left == 0) GODWIT_CO_CHECK(co_await read_all(body, 0));
    if (count == 0) co_return refuse(kInternalError, "the store returned an unexpected length");
    reading.end();
    const StageTimer sending(holder.trace, StageKind::client);
    GODWIT_CO_CHECK(map_send_error(co_await holder.exchange.send(window.first(count))));
    bytes_streamed += count;
  }
  GODWIT_CO_CHECK(map_send_error(co_await holder.exchange.end()));
  co_return response;
}

S3Task<http::ServerResponse> Download::send_head(http::ServerResponse response, Bytes size) const {
  const http::ResponseLength announced{size};
  const unsigned status = response.status;
  GODWIT_CO_CHECK(map_send_error(co_await holder.exchange.begin(std::move(response), announced)));
  GODWIT_CO_CHECK(map_send_error(co_await holder.exchange.end()));
  co_return http::ServerResponse{.status = status};
}

}  // namespace godwit::gateway
