#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace godwit {

/// Parses a location that takes no options: a path, or the text after "REMOTE:". The text is
/// literal, except that a final '?' added as an escape is removed (see `needs_closing` in spec.h).
/// Errors: invalid_argument if the text appears to end in URL options. Otherwise a request for
/// encryption would silently create an unencrypted directory with the option in its name.
[[nodiscard]] Result<std::string> parse_plain_name(std::string_view text);

}  // namespace godwit
