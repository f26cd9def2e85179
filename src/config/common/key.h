#pragma once

#include <algorithm>
#include <functional>
#include <iterator>
#include <string>
#include <vector>

#include "config/common/value.h"

namespace godwit::config {

/// Defines one key of a TOML table. The same definitions drive parsing, suggestions for
/// misspelled keys, and the reference documentation.
template <class T>
struct Key {
  KeyInfo info;
  /// Parses a value into the config. Null for a key that holds nested tables.
  std::function<Result<void>(T&, const Value&)> parse;
  /// Returns the resolved secret. Null if the key is not a secret.
  std::function<std::string(T&)> secret;
  bool is_confidential = false;  ///< an inline value requires a private config file
};
template <class T>
using Keys = std::vector<Key<T>>;

/// A function that returns the member of the config struct `T` that holds a key's value.
template <class T, class Member>
using Field = Member& (*)(T&);

/// Makes a `Field` accessor for `member`. The calling scope must name the table's type `T`.
#define GODWIT_FIELD(member) (+[](T& table) -> auto& { return table.member; })

/// Defines a key whose type and default value are those of `field`.
template <class T, class Member>
Key<T> key(const char* name, Field<T, Member> field, const char* help) {
  T defaults{};
  return {{name, values_of(field(defaults)), show_value(field(defaults)), help},
          [field](T& into, const Value& given) { return read_value(given, field(into)); }};
}

inline constexpr const char* kRelativePathHelp =
    "; a relative path is resolved in `$CREDENTIALS_DIRECTORY`";

/// Defines a key whose value is "env:NAME", "file:PATH" or the secret itself.
template <class T, class SecretField>
void add_secret(Keys<T>& keys, const std::string& name, const SecretField& field,
                const std::string& what) {
  const auto parse = [field](T& into, const Value& given) {
    return read_secret(given, field(into));
  };
  keys.push_back({.info = {.name = name, .values = "[secret](#secrets)", .help = what},
                  .parse = parse,
                  .secret = field,
                  .is_confidential = true});
}

/// Rejects a secret that is short enough to guess. A token file has one secret per line.
[[nodiscard]] Result<void> check_strength(std::string_view secrets);

/// Like `add_secret`, for a secret with which clients log in to godwit.
template <class T>
void add_login_secret(Keys<T>& keys, const std::string& name, Field<T, std::string> field,
                      const std::string& what) {
  add_secret(keys, name, field, what);
  keys.back().parse = [field](T& into, const Value& given) -> Result<void> {
    GODWIT_CHECK(read_secret(given, field(into)));
    return check_strength(field(into));
  };
}

/// Defines a config key that names a file. Parsing only checks the file, which is loaded later.
template <class T>
Key<T> file_key(const char* name, Field<T, std::string> field, const std::string& help) {
  return {{name, "text", "", help + kRelativePathHelp},
          [field](T& into, const Value& given) { return read_path(given, field(into)); }};
}

/// Extends `key` with a validation that runs after the value is parsed.
template <class T>
Key<T> with_check(Key<T> key, Result<void> (*check)(const T&)) {
  key.parse = [parse = std::move(key.parse), check](T& into, const Value& given) -> Result<void> {
    GODWIT_CHECK(parse(into, given));
    return check(into);
  };
  return key;
}

template <class T>
void append(Keys<T>& keys, Keys<T> more) {
  std::ranges::move(more, std::back_inserter(keys));
}

template <class T>
Result<void> check_listen(const T& server) {
  GODWIT_CHECK(parse_listen(server.listen));
  return {};
}

template <class T>
Result<void> check_max_connections(const T& server) {
  if (server.max_connections > 0) return {};
  return fail(Code::invalid_argument, "must be at least 1");
}

template <class T>
void add_certificate(Keys<T>& keys) {
  keys.push_back(
      file_key("certificate_file", GODWIT_FIELD(certificate_file),
               "PEM certificate chain for https (default: plain http); can be reloaded"));
  keys.push_back(
      file_key("key_file", GODWIT_FIELD(key_file),
               "PEM private key (default: read from `certificate_file`); can be reloaded"));
}

template <class T>
void add_etcd_certificate(Keys<T>& keys, Field<T, std::string> certificate,
                          Field<T, std::string> private_key) {
  keys.push_back(file_key("etcd_certificate", certificate, "PEM client certificate for etcd"));
  keys.push_back(
      file_key("etcd_key", private_key, "PEM private key (default: read from `etcd_certificate`)"));
}

/// Describes the keys that have a help text. A nested table with a section of its own has none.
template <class T>
SectionInfo info_of(std::string name, const Keys<T>& keys) {
  SectionInfo section{.name = std::move(name)};
  for (const Key<T>& key : keys) {
    if (!key.info.help.empty()) section.keys.push_back(key.info);
  }
  return section;
}

/// Returns the keys of [api] that all daemons have.
[[nodiscard]] Keys<ApiConfig> common_api_keys();
[[nodiscard]] Keys<LogConfig> log_keys();

}  // namespace godwit::config
