#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace godwit {

/// Parses a name that takes no options: a path, or the text after "REMOTE:". The name is literal,
/// except for the closing '?' described at `needs_closing` (spec.h).
/// Errors: invalid_argument if the name appears to end in options. A user who asks for encryption
/// must not get a plaintext directory named after the option.
[[nodiscard]] Result<std::string> parse_plain_name(std::string_view text);

}  // namespace godwit
