#pragma once

#include <cstdint>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <string>

/// Lenient accessors for Patroni's JSON: missing or mistyped fields yield a default value.
namespace godwit::patroni {

[[nodiscard]] inline std::string text_of(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : "";
}

/// Like Patroni, also accepts a number in quotes.
[[nodiscard]] inline std::int64_t number_of(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  if (found != object.end() && found->is_string()) {
    return std::strtoll(text_of(object, name).c_str(), nullptr, 10);
  }
  return found != object.end() && found->is_number() ? found->get<std::int64_t>() : 0;
}

/// Parses a boolean setting as Patroni does.
[[nodiscard]] inline bool is_on(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  if (found == object.end()) return false;
  if (found->is_boolean()) return found->get<bool>();
  return *found == "on" || *found == "true" || *found == "yes" || *found == "1" || *found == 1;
}

/// Normalizes a role name. Patroni before version 4 reports "master".
[[nodiscard]] inline std::string role_of(const std::string& role) {
  return role == "master" ? "primary" : role;
}

}  // namespace godwit::patroni
