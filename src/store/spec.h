#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace godwit {

/// The parameters for opening a store, from a URL, a config file or code.
struct StoreSpec {
  std::string scheme;  ///< "s3", "file", "memory", "rocksdb", "postgres"
  /// The bucket or store name. Empty for file, the absolute directory for rocksdb, and
  /// "USER@HOST:PORT/DATABASE" for postgres.
  std::string name;
  std::string prefix;  ///< key prefix without leading '/'; for file: the absolute directory
  std::map<std::string, std::string> options;
  /// Credentials, which are never logged or put in a URL.
  std::map<std::string, std::string> secrets;
  /// Makes a store on a local disk stop short of filling it (disk_reserve.h). Not part of the URL.
  bool keeps_reserve = false;

  /// Returns true if the store is in a local directory, which may be missing or need an fsync.
  [[nodiscard]] bool on_disk() const { return scheme == "file" || scheme == "rocksdb"; }
  /// Returns a URL that parses to the same spec, without the secrets.
  [[nodiscard]] std::string to_url() const;
};

/// Parses "s3://BUCKET/PREFIX?option=value", "file:///ABS/DIR", "memory:NAME",
/// "rocksdb:///ABS/DIR//PREFIX", "postgres://USER@HOST:PORT/DATABASE/PREFIX", or a
/// plain path relative to `working_directory`.
///
/// Prefixes and directories are literal: '%' and '?' are ordinary characters. Options start at the
/// last '?', and only if an option name follows, so "s3://b/what?.txt" has no options. Option
/// values may be percent-encoded.
/// Errors: invalid_argument, with a valid example. Secrets are rejected, because URLs are logged.
[[nodiscard]] Result<StoreSpec> parse_store_url(std::string_view text,
                                                std::string_view working_directory);

/// Returns true if `text` is a URL, which may end in options, rather than a plain path.
[[nodiscard]] bool is_store_url(std::string_view text);
/// Returns `url` without its options.
[[nodiscard]] std::string_view without_options(std::string_view url);
/// Returns true if the end of this prefix or key looks like URL options, as in "a?region=x". The
/// URL then needs an extra '?' at the end, as an escape that is not part of the key.
[[nodiscard]] bool needs_closing(std::string_view location);

/// Describes a store option. docs/reference/stores.md is generated from these descriptions.
struct OptionInfo {
  std::string name;
  std::string help;
  std::string fallback;              ///< the default; empty means the first choice
  std::vector<std::string> choices;  ///< allowed values; empty means any text
};

/// Reads the options of a `StoreSpec` and validates them against a table of known options.
class OptionReader {
 public:
  OptionReader(const StoreSpec& spec, const std::vector<OptionInfo>& known)
      : spec_(spec), known_(known) {}

  /// Fails with invalid_argument for the first unknown option, suggesting the closest name.
  [[nodiscard]] Result<void> check() const;
  [[nodiscard]] std::optional<std::string> text(const std::string& name) const;
  /// Returns the value of an option with fixed choices, defaulting to the first choice.
  /// Errors: invalid_argument, suggesting the closest choice.
  [[nodiscard]] Result<std::string> choice(const std::string& name) const;
  [[nodiscard]] const std::string* secret(const std::string& name) const;

 private:
  const StoreSpec& spec_;
  const std::vector<OptionInfo>& known_;
};

}  // namespace godwit
