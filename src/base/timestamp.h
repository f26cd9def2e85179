#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "godwit/units.h"

namespace godwit {

/// Formats `time` in UTC. Supports %Y, %m, %d, %H, %M, %S, %a and %b like `strftime` in the "C"
/// locale, and %f for milliseconds.
[[nodiscard]] std::string format_time(std::string_view pattern, WallTime time);

/// Formats `time` as RFC 3339, for example "2026-11-21T05:31:10.123Z".
[[nodiscard]] std::string timestamp(WallTime time);

/// Parses an ISO 8601 date, with an optional time of day and zone, to whole milliseconds. A time
/// without a zone is UTC. Returns nullopt for other text, and for years outside 1970 to 2200.
[[nodiscard]] std::optional<WallTime> parse_iso_time(std::string_view text);

}  // namespace godwit
