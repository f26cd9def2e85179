#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "store/object.h"

/// The names of objects whose keys a store cannot use directly. This format is persistent.
///
/// A name spells the key in hexadecimal and ends in '-'. A new path segment starts after each '/'
/// of the key, and after 80 bytes. Names therefore sort like their keys, are valid on every file
/// system, and never collide:
///
///   a/     .godwit/escaped/612f-
///   a//b   .godwit/escaped/612f/2f/62-
///
/// A name spells at most `kMaxSpelledBytes`. The name of a longer key is *truncated*: the key's
/// SHA-256 follows the '-', and the object's metadata holds the rest of the key (the *tail*).
/// All functions are thread-safe.
namespace godwit::escaping {

inline constexpr std::string_view kEscapedNames = ".godwit/escaped/";
/// Limits a name to 440 bytes. Garage accepts 479, including the store's prefix.
inline constexpr std::size_t kMaxSpelledBytes = 120;

[[nodiscard]] inline bool is_escaped_name(std::string_view name) {
  return name.starts_with(kEscapedNames);
}
[[nodiscard]] std::string escaped_name(std::string_view key);
/// Returns the common prefix of the names of all keys that start with `prefix`. The result also
/// sorts before the name of every key that is not less than `prefix`.
[[nodiscard]] std::string escaped_prefix(std::string_view prefix);

/// The part of a key that a name spells.
struct SpelledKey {
  std::string text;
  bool is_truncated = false;
};
/// Returns nullopt if `name` is not a well-formed escaped name.
[[nodiscard]] std::optional<SpelledKey> parse_escaped_name(std::string_view name);

/// Adds the tail of `key`, if the key has one, to the metadata of an object that is being escaped.
void add_tail(std::string_view key, Metadata& metadata);
void remove_tail(Metadata& metadata);
/// Returns the key of an object with a truncated name, or nullopt if the tail is missing or wrong.
[[nodiscard]] std::optional<std::string> key_of_truncated(const ObjectInfo& object);

}  // namespace godwit::escaping
