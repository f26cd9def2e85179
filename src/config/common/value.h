#pragma once

#include <fmt/format.h>

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "base/public_enums.h"
#include "base/result.h"
#include "config/common/config.h"

namespace godwit::config {

/// A raw config value. File values are typed; environment and flag values are always strings.
struct Value {
  using Any = std::variant<std::string, std::int64_t, double, bool, std::vector<std::string>>;
  World& world;  ///< gives access to the environment variables and files that a value names
  Any any;
  bool is_untyped = false;  ///< the string in `any` may also be parsed as a number or a boolean

  /// Returns the value of an environment variable or a flag.
  [[nodiscard]] static Value untyped(World& world, std::string text) {
    return {.world = world, .any = std::move(text), .is_untyped = true};
  }
};

// Each overload parses a value, or fails with invalid_argument describing the expected form.
[[nodiscard]] Result<void> read_value(const Value& value, std::string& into);
/// A single string counts as a one-element list.
[[nodiscard]] Result<void> read_value(const Value& value, std::vector<std::string>& into);
[[nodiscard]] Result<void> read_value(const Value& value, bool& into);
[[nodiscard]] Result<void> read_value(const Value& value, Duration& into);
[[nodiscard]] Result<void> read_value(const Value& value, int& into);
[[nodiscard]] Result<void> read_value(const Value& value, std::uint32_t& into);
[[nodiscard]] Result<void> read_value(const Value& value, std::uint64_t& into);
template <class E>
  requires std::is_enum_v<E>
[[nodiscard]] Result<void> read_value(const Value& value, E& into) {
  const std::string* text = std::get_if<std::string>(&value.any);
  auto found = parse_enum<E>("value", text == nullptr ? "" : *text);
  if (!found) {
    const std::string given = text == nullptr ? "the value" : fmt::format("'{}'", *text);
    return fail(Error(Code::invalid_argument, given + " is not an allowed value")
                    .with_hint(found.error().hint()));
  }
  into = *found;
  return {};
}
/// Parses a possibly fractional number of `unit`s.
[[nodiscard]] Result<void> read_units(const Value& value, Duration unit, Duration& into);

// The prefixes of a value that names the location of a secret.
inline constexpr std::string_view kFromVariable = "env:";
inline constexpr std::string_view kFromFile = "file:";

/// Resolves "env:NAME" or "file:PATH". Any other string is the secret itself. A relative path is
/// resolved against systemd's $CREDENTIALS_DIRECTORY. Errors: invalid_argument if the secret is
/// missing or empty, or if other users can read its file.
[[nodiscard]] Result<void> read_secret(const Value& value, std::string& into);
/// Returns the rest of `value` if it is a string that starts with `prefix`.
[[nodiscard]] std::optional<std::string> after_prefix(const Value& value, std::string_view prefix);

/// Resolves a file name as `read_secret` does and checks that the file exists. An empty name is
/// allowed. Rejects a private key file that other users can read.
[[nodiscard]] Result<void> read_path(const Value& value, std::string& into);

/// Formats a value in config syntax, for the defaults in the reference.
[[nodiscard]] std::string show_value(const std::string& value);
[[nodiscard]] std::string show_value(const std::vector<std::string>& value);
[[nodiscard]] std::string show_value(Duration value);
[[nodiscard]] std::string show_value(std::integral auto value) { return fmt::to_string(value); }
template <class E>
  requires std::is_enum_v<E>
[[nodiscard]] std::string show_value(E value) {
  return std::string(enum_name(value));
}

/// Describes the values that a key of this type accepts, for the reference.
[[nodiscard]] inline std::string values_of(const std::string&) { return "text"; }
[[nodiscard]] inline std::string values_of(const std::vector<std::string>&) {
  return "list of texts";
}
[[nodiscard]] inline std::string values_of(bool) { return "`true`, `false`"; }
[[nodiscard]] inline std::string values_of(Duration) { return "duration"; }
[[nodiscard]] std::string values_of(std::integral auto) { return "number"; }
template <class E>
  requires std::is_enum_v<E>
[[nodiscard]] std::string values_of(E /*value*/) {
  return fmt::format("`{}`", fmt::join(enum_names<E>(), "`, `"));
}

}  // namespace godwit::config
