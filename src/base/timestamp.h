#pragma once

#include <string>
#include <string_view>

#include "godwit/units.h"

namespace godwit {

/// `pattern`, with a time in UTC in place of %Y, %m, %d, %H, %M, %S, %a and %b, as `strftime` has
/// them in the locale "C", and of %f, its milliseconds.
[[nodiscard]] std::string format_time(std::string_view pattern, WallTime time);

/// "2026-11-21T05:31:10.123Z"
[[nodiscard]] std::string timestamp(WallTime time);

}  // namespace godwit
