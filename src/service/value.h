#pragma once

#include <cstdint>
#include <string>
#include <type_traits>
#include <variant>
#include <vector>

#include "base/public_enums.h"
#include "base/result.h"
#include "service/config.h"

namespace godwit::service {

/// A value as it was found: typed in a file, always text in the environment and in flags.
struct Value {
  using Any = std::variant<std::string, std::int64_t, double, bool, std::vector<std::string>>;
  World& world;  ///< for what a value leads to: a variable, a file
  Any any;
  bool plain_text = false;  ///< not from a file: numbers are written as text
};

// What a value says, or invalid_argument with what it should look like. `Bytes` is a std::uint64_t,
// so sizes have names of their own.
[[nodiscard]] Result<void> read_value(const Value& value, std::string& into);
/// One text is a list of one.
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
    const std::string given = text == nullptr ? std::string("that") : "'" + *text + "'";
    return fail(Error(Code::invalid_argument, given + " is not one of its values")
                    .with_hint(found.error().hint()));
  }
  into = *found;
  return {};
}
/// "8MiB", or a number of bytes.
[[nodiscard]] Result<void> read_size(const Value& value, Bytes& into);
/// A number of `unit`s, fractions too.
[[nodiscard]] Result<void> read_units(const Value& value, Duration unit, Duration& into);

/// Where a secret is.
enum class SecretIn : std::uint8_t { value, variable, file };
/// The secret itself, that of the variable which it names, or of the file: a path that is not
/// absolute is below $CREDENTIALS_DIRECTORY, where systemd puts them.
[[nodiscard]] Result<void> read_secret(const Value& value, SecretIn where, std::string& into);

/// The path of a file that is there, or empty: none. A name is found as that of a secret's file.
/// One that holds a private key is refused where others can read it, as a secret's.
[[nodiscard]] Result<void> read_path(const Value& value, std::string& into);

/// As a file would say it; the default of a key in the reference.
[[nodiscard]] std::string show_value(const std::string& value);
[[nodiscard]] std::string show_value(const std::vector<std::string>& value);
[[nodiscard]] std::string show_value(bool value);
[[nodiscard]] std::string show_value(Duration value);
[[nodiscard]] std::string show_value(int value);
[[nodiscard]] std::string show_value(std::uint32_t value);
[[nodiscard]] std::string show_value(std::uint64_t value);
template <class E>
  requires std::is_enum_v<E>
[[nodiscard]] std::string show_value(E value) {
  return std::string(enum_name(value));
}
[[nodiscard]] std::string show_size(Bytes value);
[[nodiscard]] std::string show_units(Duration value, Duration unit);

/// What a key takes, in words of the reference.
[[nodiscard]] std::string values_of(const std::string& value);
[[nodiscard]] std::string values_of(const std::vector<std::string>& value);
[[nodiscard]] std::string values_of(bool value);
[[nodiscard]] std::string values_of(Duration value);
[[nodiscard]] std::string values_of(int value);
[[nodiscard]] std::string values_of(std::uint32_t value);
[[nodiscard]] std::string values_of(std::uint64_t value);
template <class E>
  requires std::is_enum_v<E>
[[nodiscard]] std::string values_of(E /*value*/) {
  std::string text;
  for (const std::string& name : enum_names<E>()) text += (text.empty() ? "`" : ", `") + name + "`";
  return text;
}

}  // namespace godwit::service
