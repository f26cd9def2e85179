#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace godwit {

/// Percent-encodes (RFC 3986, 2.1) everything except letters, digits and the characters in `keep`.
[[nodiscard]] std::string percent_encode(std::string_view text, std::string_view keep);

/// How to decode '+'. In form encoding, '+' means a space.
enum class Plus : std::uint8_t { itself, space };

/// Decodes percent escapes in place. Returns false on a malformed escape, leaving `text`
/// unspecified.
[[nodiscard]] bool percent_decode(std::string& text, Plus plus = Plus::itself);

}  // namespace godwit
