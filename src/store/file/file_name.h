#pragma once

#include <string>
#include <string_view>

/// Maps file names, which are any bytes, to keys, which are UTF-8. This format is persistent.
///
/// A byte XX that is not valid UTF-8 becomes the private-use character U+EFXX, its *stand-in*. If a
/// name contains a stand-in itself, each of its three bytes is replaced too, so that no two names
/// have the same key. All other text is unchanged:
///
///   M FC ller       M U+EFFC ller
///   EE BF BC        U+EFEE U+EFBF U+EFBC
///
/// Both functions also accept a relative path, and are thread-safe.
namespace godwit::file {

[[nodiscard]] std::string key_of_name(std::string_view name);

/// Reverses `key_of_name`. A key whose stand-ins spell valid text, such as U+EFC3 U+EFBC, belongs
/// to no name, and `check_key` rejects that key.
[[nodiscard]] std::string name_of_key(std::string_view key);

}  // namespace godwit::file
