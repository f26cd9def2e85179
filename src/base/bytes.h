#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "godwit/units.h"

namespace godwit {

using ByteSpan = std::span<const std::byte>;
using MutableByteSpan = std::span<std::byte>;

/// Convert between text and byte views without copying.
[[nodiscard]] inline ByteSpan as_bytes(std::string_view text) {
  return std::as_bytes(std::span(text.data(), text.size()));
}
[[nodiscard]] inline std::string_view as_text(ByteSpan bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

/// Returns the smallest string that sorts bytewise after every string starting with `prefix`, or an
/// empty string if there is no such bound.
[[nodiscard]] std::string prefix_upper_bound(std::string prefix);

/// Parses a size such as "8MiB", "1.5GiB", "64k", "100MB" or "512" (bytes). K/M/G/T and KiB… are
/// powers of 1024, KB/MB/GB/TB powers of 1000; case is ignored. Errors: invalid_argument.
[[nodiscard]] Result<Bytes> parse_bytes(std::string_view text);

/// Formats a size for display with at most three significant digits: "8 MiB", "1.50 GiB", "512 B".
[[nodiscard]] std::string format_bytes(Bytes bytes);

}  // namespace godwit
