#include "store/spec.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>

#include "base/percent.h"
#include "base/suggest.h"
#include "base/text.h"
#include "store/plain_name.h"

namespace godwit {
namespace {

constexpr std::array<std::string_view, 9> kSecretOptions = {
    "access_key", "secret_key",  "session_token", "password", "token",
    "secret",     "account_key", "sas_token",     "sig"};

/// The URL option names of all store types.
const std::vector<std::string> kOptionNames = {"account",
                                               "addressing",
                                               "anonymous",
                                               "as_of",
                                               "ca_dir",
                                               "ca_file",
                                               "checksum",
                                               "client_cert",
                                               "client_key",
                                               "cold_after",
                                               "cold_class",
                                               "compression",
                                               "compression_level",
                                               "compression_min_size",
                                               "conditional_put",
                                               "encryption_key_file",
                                               "endpoint",
                                               "escape_keys",
                                               "etag",
                                               "fsync",
                                               "list_version",
                                               "memory",
                                               "metadata_copies",
                                               "missing",
                                               "overload",
                                               "payload",
                                               "plain_objects",
                                               "profile",
                                               "region",
                                               "requester_pays",
                                               "s3_classes",
                                               "sse",
                                               "sse_kms_key_id",
                                               "sslmode",
                                               "storage_class",
                                               "symlinks",
                                               "system_bucket"};

bool is_secret(std::string_view name) {
  return std::ranges::find(kSecretOptions, name) != kSecretOptions.end();
}

/// Returns true if any item in `query` names an option, with or without a value. A misspelt option
/// name followed by a value also counts, because treating that text as part of the key would write
/// to the wrong location.
bool names_options(std::string_view query) {
  while (!query.empty()) {
    const std::string_view item = take_until(query, '&');
    const std::string_view name = item.substr(0, item.find('='));
    const bool has_value = name.size() < item.size();
    if (has_value && (is_secret(name) || nearest(name, kOptionNames))) return true;
    if (std::ranges::find(kOptionNames, name) != kOptionNames.end()) return true;
  }
  return false;
}

/// Returns the index of the '?' that starts the options, or `rest.size()` if there are none. `rest`
/// is the URL after "scheme:".
std::size_t options_at(std::string_view rest) {
  // A bucket name cannot contain '?'.
  const std::size_t first = rest.find('?');
  const std::size_t name = rest.starts_with("//") ? 2 : 0;
  if (first < rest.find('/', name)) return first;
  const std::size_t last = rest.rfind('?');
  const bool found = last != std::string_view::npos && names_options(rest.substr(last + 1));
  return found ? last : rest.size();
}

/// Redacts a URL that may contain secrets, by dropping the options and any text before an '@'.
std::string printable(std::string_view text) {
  const std::string_view whole = text.substr(0, text.find('?'));
  const std::size_t slashes = whole.find("://");
  if (slashes == std::string_view::npos) return std::string(whole);
  // Secret keys can contain '/', so hide everything up to the last '@'.
  const std::size_t at = whole.rfind('@');
  if (at == std::string_view::npos || at < slashes) return std::string(whole);
  return fmt::format("{}...{}", whole.substr(0, slashes + 3), whole.substr(at));
}

std::unexpected<Error> bad_url(std::string_view text, std::string_view why) {
  return fail(Error(Code::invalid_argument,
                    fmt::format("'{}' is not a store URL: {}", printable(text), why))
                  .with_hint("write s3://BUCKET/PREFIX?endpoint=URL, file:///DIR, "
                             "rocksdb:///DIR//PREFIX, postgres://HOST/DATABASE, "
                             "memory:NAME, REMOTE:PREFIX or a path"));
}

Result<void> parse_options(std::string_view whole, std::string_view query, StoreSpec& spec) {
  while (!query.empty()) {
    const std::string_view item = take_until(query, '&');
    const std::size_t equals = item.find('=');
    if (equals == std::string_view::npos || equals == 0) {
      return bad_url(whole, fmt::format("'{}' is not OPTION=VALUE", item));
    }
    const std::string name(item.substr(0, equals));
    if (is_secret(name)) {
      return fail(Error(Code::invalid_argument, fmt::format("a URL must not contain '{}'", name))
                      .with_hint("use the environment (AWS_ACCESS_KEY_ID, "
                                 "AWS_SECRET_ACCESS_KEY), a profile or godwit.toml"));
    }
    std::string value(item.substr(equals + 1));
    if (!percent_decode(value)) return bad_url(whole, "a '%' that does not begin an escape");
    if (!spec.options.emplace(name, std::move(value)).second) {
      return bad_url(whole, fmt::format("'{}' is given twice", name));
    }
  }
  return {};
}

std::string absolute(std::string_view path, std::string_view working_directory) {
  std::string whole = path.starts_with('/') ? std::string() : std::string(working_directory) + "/";
  whole += path;
  // Remove ".", ".." and repeated slashes, so that each directory has one spelling.
  std::vector<std::string_view> parts;
  for (const std::string_view part : split(whole, '/')) {
    if (part == ".." && !parts.empty()) parts.pop_back();
    if (!part.empty() && part != "." && part != "..") parts.push_back(part);
  }
  return fmt::format("/{}", fmt::join(parts, "/"));
}

bool is_scheme(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '+';
  });
}

/// Parses "/DIR//PREFIX". The separator is '//' because both parts can contain '/'.
Result<StoreSpec> parse_rocksdb(std::string_view text, std::string_view rest, StoreSpec spec) {
  if (!rest.starts_with('/')) return bad_url(text, "the directory must be absolute");
  const std::size_t parting = std::min(rest.find("//", 1), rest.size());
  spec.name = absolute(rest.substr(0, parting), "/");
  spec.prefix = rest.substr(std::min(parting + 2, rest.size()));
  return spec;
}

/// Parses "USER@HOST:PORT/DATABASE/PREFIX".
Result<StoreSpec> parse_database(std::string_view text, std::string_view rest, StoreSpec spec) {
  const std::size_t server = std::min(rest.find('/'), rest.size());
  const std::size_t at = rest.substr(0, server).rfind('@');
  const bool has_user = at != std::string_view::npos;
  if (has_user && rest.substr(0, at).find(':') != std::string_view::npos) {
    return bad_url(text, "passwords are not allowed in a URL: use godwit.toml");
  }
  if (server == (has_user ? at + 1 : 0)) return bad_url(text, "the server is missing");
  const std::size_t database = std::min(rest.find('/', server + 1), rest.size());
  if (database <= server + 1) return bad_url(text, "the database is missing");
  spec.name = rest.substr(0, database);
  spec.prefix = rest.substr(std::min(database + 1, rest.size()));
  return spec;
}

Result<StoreSpec> parse_bucket(std::string_view text, std::string_view rest, StoreSpec spec) {
  const std::size_t slash = std::min(rest.find('/'), rest.size());
  spec.name = rest.substr(0, slash);
  spec.prefix = rest.substr(std::min(slash + 1, rest.size()));
  if (spec.name.empty()) return bad_url(text, "the bucket is missing");
  // Reject USER:SECRET@BUCKET, where the secret may contain '/'.
  const bool has_colon = spec.name.find(':') != std::string::npos;
  if ((has_colon ? rest : spec.name).find('@') != std::string_view::npos) {
    return bad_url(text, "secrets are not allowed in a URL");
  }
  return spec;
}

/// Returns the URL without its scheme and options.
std::string location_text(const StoreSpec& spec) {
  if (spec.scheme == "memory") return spec.name;
  if (spec.scheme == "file") return "//" + spec.prefix;
  const char* joint = spec.scheme == "rocksdb" ? "//" : "/";
  return "//" + spec.name + (spec.prefix.empty() ? "" : joint + spec.prefix);
}

}  // namespace

bool is_store_url(std::string_view text) {
  const std::size_t colon = text.find(':');
  return colon != std::string_view::npos && is_scheme(text.substr(0, colon));
}

std::string_view without_options(std::string_view url) {
  const std::size_t location = url.find(':') + 1;
  url = url.substr(0, location + options_at(url.substr(location)));
  if (url.ends_with('?') && needs_closing(url.substr(0, url.size() - 1))) url.remove_suffix(1);
  return url;
}

bool needs_closing(std::string_view location) {
  // Ignore trailing '?'s: URL parsing strips one, so the key "a?region=x?" needs an extra '?' too.
  location = location.substr(0, location.find_last_not_of('?') + 1);
  const std::size_t last = location.rfind('?');
  return last != std::string_view::npos && names_options(location.substr(last + 1));
}

Result<std::string> parse_plain_name(std::string_view text) {
  if (!needs_closing(text)) return std::string(text);
  if (text.ends_with('?')) return std::string(text.substr(0, text.size() - 1));
  return fail(
      Error(Code::invalid_argument,
            fmt::format("'{}' ends in options, but only URLs accept options", printable(text)))
          .with_hint("use a URL (file:///DIR?OPTION=VALUE) or a store in "
                     "godwit.toml; if the name really ends this way, append '?'"));
}

std::string StoreSpec::to_url() const {
  std::string url = fmt::format("{}:{}", scheme, location_text(*this));
  if (needs_closing(url)) url += '?';
  char separator = '?';
  for (const auto& [option, value] : options) {
    url += fmt::format("{}{}={}", separator, option, percent_encode(value, "/-._~:+@,"));
    separator = '&';
  }
  return url;
}

Result<StoreSpec> parse_store_url(std::string_view text, std::string_view working_directory) {
  if (text.empty()) return bad_url(text, "the text is empty");
  StoreSpec spec;
  if (!is_store_url(text)) {
    spec.scheme = "file";
    GODWIT_TRY(const std::string path, parse_plain_name(text));
    spec.prefix = absolute(path, working_directory);
    return spec;
  }
  const std::size_t colon = text.find(':');
  spec.scheme = text.substr(0, colon);
  std::string_view rest = text.substr(colon + 1);
  const std::size_t options = options_at(rest);
  if (options < rest.size()) GODWIT_CHECK(parse_options(text, rest.substr(options + 1), spec));
  rest = without_options(text).substr(colon + 1);
  if (spec.scheme == "memory") {
    spec.name = rest;
    if (spec.name.empty()) return bad_url(text, "memory: needs a name");
    return spec;
  }
  if (!rest.starts_with("//"))
    return bad_url(text, fmt::format("'//' must follow '{}:'", spec.scheme));
  rest.remove_prefix(2);
  if (spec.scheme == "rocksdb") return parse_rocksdb(text, rest, std::move(spec));
  if (spec.scheme == "postgres") return parse_database(text, rest, std::move(spec));
  if (spec.scheme != "file") return parse_bucket(text, rest, std::move(spec));
  if (!rest.starts_with('/')) return bad_url(text, "the path must be absolute");
  spec.prefix = absolute(rest, "/");
  return spec;
}

Result<void> OptionReader::check() const {
  std::vector<std::string> names;
  for (const OptionInfo& info : known_) names.push_back(info.name);
  for (const auto& [name, value] : spec_.options) {
    if (std::ranges::find(names, name) != names.end()) continue;
    return fail(Error(Code::invalid_argument,
                      fmt::format("'{}' is not an option of {}: stores", name, spec_.scheme))
                    .with_hint(suggest(name, names)));
  }
  return {};
}

std::optional<std::string> OptionReader::text(const std::string& name) const {
  const auto found = spec_.options.find(name);
  if (found == spec_.options.end()) return std::nullopt;
  return found->second;
}

Result<std::string> OptionReader::choice(const std::string& name) const {
  const auto info = std::ranges::find(known_, name, &OptionInfo::name);
  GODWIT_ASSERT(info != known_.end() && !info->choices.empty());
  const std::vector<std::string>& choices = info->choices;
  const std::optional<std::string> value = text(name);
  if (!value) return choices.front();
  if (std::ranges::find(choices, *value) != choices.end()) return *value;
  return fail(
      Error(Code::invalid_argument, fmt::format("'{}' is not a value of option '{}'", *value, name))
          .with_hint(suggest(*value, choices)));
}

const std::string* OptionReader::secret(const std::string& name) const {
  const auto found = spec_.secrets.find(name);
  return found == spec_.secrets.end() ? nullptr : &found->second;
}

}  // namespace godwit
