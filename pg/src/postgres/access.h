#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

// Finds pg_hba.conf rules that allow access without a password. Does no I/O.
namespace godwit::postgres {

/// Returns a string field, or "" if the field is missing or has another type.
[[nodiscard]] inline std::string text_of(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : "";
}

/// Returns the `trust` rules that match any of `addresses`, formatted like "line 7: host all all
/// 10.0.0.0/8 trust". `rules` holds the non-local rows of `pg_hba_file_rules`, in file order. A
/// rule with a host name is assumed to match every address.
[[nodiscard]] std::vector<std::string> trusting_lines(const nlohmann::json& rules,
                                                      const std::vector<std::string>& addresses);

/// Returns true for a loopback address such as "127.0.0.1" or "::1".
[[nodiscard]] bool is_loopback(const std::string& address);

}  // namespace godwit::postgres
