#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string_view>

#include "base/result.h"

namespace godwit {

/// Maximum nesting depth. Bounds the stack use of code that walks a document recursively.
inline constexpr int kDeepestJson = 64;

/// Parses JSON text (RFC 8259). For duplicate member names the last value wins. Numbers have the
/// precision of 64-bit integers and doubles.
/// Errors: invalid_argument for invalid JSON, or nesting deeper than kDeepestJson.
[[nodiscard]] Result<nlohmann::json> parse_json(std::string_view text);

}  // namespace godwit
