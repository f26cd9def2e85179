#pragma once

#include <string>
#include <string_view>

namespace godwit {

/// Identifies a program to the code that godwit and godwit-pg share.
struct Program {
  std::string_view name;             ///< of the binary, and of its config file without ".toml"
  std::string_view variable_prefix;  ///< starts the name of each environment variable

  /// Returns the full name of an environment variable: "GODWIT_TOKEN" for "TOKEN".
  [[nodiscard]] std::string variable(std::string_view suffix) const {
    return std::string(variable_prefix).append(suffix);
  }
};

inline constexpr Program kGodwit{.name = "godwit", .variable_prefix = "GODWIT_"};

}  // namespace godwit
