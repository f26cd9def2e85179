#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>

/// What Patroni writes, read without a failure for what is not there or of another type.
namespace godwit::patroni {

[[nodiscard]] inline std::string text_of(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : "";
}

[[nodiscard]] inline std::int64_t number_of(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_number() ? found->get<std::int64_t>() : 0;
}

/// As Patroni reads a switch.
[[nodiscard]] inline bool is_on(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  if (found == object.end()) return false;
  if (found->is_boolean()) return found->get<bool>();
  return *found == "on" || *found == "true" || *found == "yes" || *found == "1" || *found == 1;
}

/// Patroni before 4 says "master".
[[nodiscard]] inline std::string role_of(const std::string& told) {
  return told == "master" ? "primary" : told;
}

}  // namespace godwit::patroni
