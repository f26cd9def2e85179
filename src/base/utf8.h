#pragma once

#include <string_view>

namespace godwit {

/// Returns true if `text` is valid UTF-8 (RFC 3629: no overlong forms, no surrogates).
[[nodiscard]] bool is_utf8(std::string_view text);

}  // namespace godwit
