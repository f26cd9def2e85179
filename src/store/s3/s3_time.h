#pragma once

#include <optional>
#include <string_view>

#include "base/integer.h"
#include "store/s3/s3_xml.h"

namespace godwit::s3 {

/// Parses an RFC 3339 time, which must end in "Z" or in an offset such as "+02:00".
[[nodiscard]] inline std::optional<WallTime> parse_zoned_time(std::string_view text) {
  const std::optional<WallTime> local = parse_timestamp(text);
  if (!local || text.ends_with('Z')) return local;
  const std::string_view zone = text.substr(text.size() - std::string_view("+00:00").size());
  const auto hours = parse_integer<unsigned>(zone.substr(1, 2));
  const auto minutes = parse_integer<unsigned>(zone.substr(4));
  if (!hours || !minutes || (zone[0] != '+' && zone[0] != '-')) return std::nullopt;
  const std::chrono::minutes offset(*hours * 60 + *minutes);
  return zone[0] == '+' ? *local - offset : *local + offset;
}

}  // namespace godwit::s3
