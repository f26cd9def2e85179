#include "world/body.h"

#include <algorithm>

namespace godwit {
namespace {

// Initial buffer size of `read_all`. Small, because most bodies read whole are short responses.
constexpr std::size_t kReadAllFirst = 4 * kKiB;
constexpr std::size_t kReadAllStep = 64 * kKiB;

std::size_t take(ByteSpan from, std::size_t& position, MutableByteSpan into) {
  const std::size_t count = std::min(into.size(), from.size() - position);
  // Avoid ranges::copy, which copies byte by byte in libstdc++ 12.
  std::copy_n(from.subspan(position).begin(), count, into.begin());
  position += count;
  return count;
}

}  // namespace

Result<void> Body::rewind() {
  return fail(Code::unsupported, "this stream cannot be read a second time");
}

Task<std::size_t> MemoryBody::read(MutableByteSpan into) {
  co_return take(as_bytes(bytes_), position_, into);
}

Result<void> MemoryBody::rewind() {
  position_ = 0;
  return {};
}

Task<std::size_t> ViewBody::read(MutableByteSpan into) { co_return take(bytes_, position_, into); }

Result<void> ViewBody::rewind() {
  position_ = 0;
  return {};
}

Task<std::size_t> ChainedBody::read(MutableByteSpan into) {
  GODWIT_CO_TRY(const std::size_t count, co_await first_.read(into));
  if (count > 0) co_return count;
  co_return co_await rest_.read(into);
}

Task<std::string> read_all(Body& body, Bytes max_size) {
  std::string all;
  for (;;) {
    const std::size_t before = all.size();
    all.resize(before + std::clamp(before, kReadAllFirst, kReadAllStep));
    const MutableByteSpan space = std::as_writable_bytes(std::span(all)).subspan(before);
    GODWIT_CO_TRY(const std::size_t count, co_await body.read(space));
    all.resize(before + count);
    if (count == 0) break;
    if (all.size() > max_size) {
      co_return fail(Code::limit_exceeded, "a body is larger than " + format_bytes(max_size));
    }
  }
  // Release the spare capacity, because callers may keep a small body for a long time.
  all.shrink_to_fit();
  co_return all;
}

Task<std::string> read_up_to(Body& body, std::string prefix, Bytes max_size) {
  constexpr Bytes kFirst = 8 * kKiB;
  constexpr Bytes kMaxGrowthStep = 256 * kKiB;
  while (prefix.size() < max_size) {
    const std::size_t filled = prefix.size();
    prefix.resize(filled +
                  std::min(std::clamp<Bytes>(filled, kFirst, kMaxGrowthStep), max_size - filled));
    const MutableByteSpan space = std::as_writable_bytes(std::span(prefix)).subspan(filled);
    GODWIT_CO_TRY(const std::size_t got, co_await read_full(body, space));
    prefix.resize(filled + got);
    if (got < space.size()) break;
  }
  co_return prefix;
}

Task<std::size_t> read_full(Body& body, MutableByteSpan into) {
  std::size_t filled = 0;
  while (filled < into.size()) {
    GODWIT_CO_TRY(const std::size_t count, co_await body.read(into.subspan(filled)));
    if (count == 0) break;
    filled += count;
  }
  co_return filled;
}

}  // namespace godwit
