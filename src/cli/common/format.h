#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/units.h"

// Formats values for the terminal.
namespace godwit::cli {

using ServiceJson = nlohmann::ordered_json;

/// Serializes to one line, and replaces invalid UTF-8.
[[nodiscard]] std::string dump(const ServiceJson& json);
/// Formats rows as aligned columns. The first row is the header.
[[nodiscard]] std::string table(const std::vector<std::vector<std::string>>& rows);

/// Makes a key printable on one line: escapes control characters and replaces invalid UTF-8.
[[nodiscard]] std::string escape_key(std::string_view key);
/// Formats a count: "1 key", "3 keys".
[[nodiscard]] std::string counted(std::uint64_t number, const std::string& what);
/// Converts ASCII letters to upper case.
[[nodiscard]] std::string upper(std::string text);
/// Formats a time in UTC: "2026-11-21 05:31:10Z".
[[nodiscard]] std::string format_time(WallTime time);

}  // namespace godwit::cli
