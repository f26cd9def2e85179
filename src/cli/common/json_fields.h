#pragma once

#include <string>

#include "base/duration.h"
#include "cli/common/format.h"

// Accessors for the daemon's JSON responses. Missing fields yield an empty or zero value.
namespace godwit::cli {

/// Returns a string field, escaped for printing on one line.
[[nodiscard]] inline std::string text_of(const ServiceJson& json, const char* name) {
  const auto found = json.find(name);
  return found != json.end() && found->is_string() ? escape_key(found->get<std::string>()) : "";
}

[[nodiscard]] inline double number_of(const ServiceJson& json, const char* name) {
  const auto found = json.find(name);
  return found != json.end() && found->is_number() ? found->get<double>() : 0;
}

[[nodiscard]] inline std::uint64_t count_of(const ServiceJson& json, const char* name) {
  return static_cast<std::uint64_t>(number_of(json, name));
}

/// Formats a count field as a decimal number.
[[nodiscard]] inline std::string count_text(const ServiceJson& json, const char* name) {
  return std::to_string(count_of(json, name));
}

/// Formats a field that holds milliseconds.
[[nodiscard]] inline std::string duration_of(const ServiceJson& json, const char* name) {
  const double ms = number_of(json, name);
  if (ms <= 0) return "0";
  return format_duration(
      std::chrono::duration_cast<Duration>(std::chrono::duration<double, std::milli>(ms)));
}

/// Returns true if the field is null, which is how the daemon reports an unknown value.
[[nodiscard]] inline bool is_unknown(const ServiceJson& target, const char* name) {
  return target.contains(name) && target[name].is_null();
}

[[nodiscard]] inline std::string lag_of(const ServiceJson& target) {
  return is_unknown(target, "lag_ms") ? "unknown" : duration_of(target, "lag_ms");
}

[[nodiscard]] inline const ServiceJson& list_of(const ServiceJson& json, const char* name) {
  static const ServiceJson none = ServiceJson::array();
  const auto found = json.find(name);
  return found == json.end() || !found->is_array() ? none : *found;
}

}  // namespace godwit::cli
