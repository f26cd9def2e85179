#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace godwit {

/// Reads what takes no options: a path, or what follows "REMOTE:". It stands for itself, but for
/// the
/// '?' that closes it where `needs_closing` (spec.h) holds. Failure: invalid_argument where it ends
/// in options: whoever asks for encryption must not get a directory of that name, in plain text.
[[nodiscard]] Result<std::string> parse_plain_name(std::string_view text);

}  // namespace godwit
