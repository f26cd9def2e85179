#pragma once

#include <span>
#include <string>

#include "world/body.h"

namespace godwit::api {

/// Reads a whole body of known `size` into a buffer of exactly that size.
/// Errors: limit_exceeded if `size` exceeds `most`; the body's errors.
[[nodiscard]] inline Task<std::string> read_whole(Body& body, Bytes size, Bytes most) {
  if (size > most) {
    co_return fail(Error(Code::limit_exceeded, "the body is larger than " + format_bytes(most))
                       .with_hint("use a streaming read"));
  }
  std::string bytes(size, '\0');
  GODWIT_CO_TRY(const std::size_t count,
                co_await read_full(body, std::as_writable_bytes(std::span(bytes))));
  bytes.resize(count);
  co_return bytes;
}

}  // namespace godwit::api
