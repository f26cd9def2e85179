#include "transfer/bodies.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/etag.h"

namespace godwit::transfer {
namespace {

constexpr std::size_t kReadBuffer = 128 * kKiB;

}  // namespace

Task<std::size_t> MeteredBody::read(MutableByteSpan into) {
  // Small steps keep the bytes visibly moving under a low limit.
  constexpr Bytes kStepsPerSecond = 4;
  if (const std::optional<Bytes> limit = limiter_.limit())
    into = into.first(std::clamp<Bytes>(*limit / kStepsPerSecond, 1, into.size()));
  GODWIT_CO_TRY(const std::size_t count, co_await inner_.read(into));
  if (count > 0 && !limiter_.unlimited()) {
    GODWIT_CO_CHECK(co_await limiter_.take(context_, count));
  }
  counter_ += count;
  co_return count;
}

HashingBody::HashingBody(World& world, Body& inner, std::optional<Bytes> part_size,
                         std::string expected)
    : inner_(inner), expected_(std::move(expected)), hash_(world, {.part_size = part_size}) {}

Task<std::size_t> HashingBody::read(MutableByteSpan into) {
  GODWIT_CO_TRY(const std::size_t count, co_await inner_.read(into));
  if (count > 0) {
    co_await hash_.update(into.first(count));
    co_return count;
  }
  if (etag_.empty()) etag_ = (co_await hash_.drain())->finish();
  if (!expected_.empty() && etag_ != expected_) {
    co_return fail(
        Error(Code::corrupted,
              fmt::format("the received data has the checksum {}, but the source reported {}",
                          etag_, expected_))
            .with(Retry::later));
  }
  co_return std::size_t{0};
}

Task<void> read_through(Body& body, Bytes& bytes_read) {
  std::string buffer(kReadBuffer, '\0');
  const MutableByteSpan space = std::as_writable_bytes(std::span(buffer));
  for (;;) {
    GODWIT_CO_TRY(const std::size_t count, co_await body.read(space));
    bytes_read += count;
    if (count == 0) co_return Result<void>();
  }
}

void HashingBody::EtagHash::update(ByteSpan bytes) {
  while (!bytes.empty()) {
    const Bytes left_in_part = part_size ? *part_size - in_part : bytes.size();
    const auto now = static_cast<std::size_t>(std::min<Bytes>(left_in_part, bytes.size()));
    md5.update(bytes.first(now));
    bytes = bytes.subspan(now);
    in_part += now;
    if (part_size && in_part == *part_size) {
      parts.push_back(to_hex(md5.finish()));
      in_part = 0;
    }
  }
}

std::string HashingBody::EtagHash::finish() {
  if (!part_size) return to_hex(md5.finish());
  if (in_part > 0 || parts.empty()) parts.push_back(to_hex(md5.finish()));
  return compose_etag(parts).value();
}

}  // namespace godwit::transfer
