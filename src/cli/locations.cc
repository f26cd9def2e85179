#include "cli/locations.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/suggest.h"
#include "cli/common/exit_code.h"
#include "store/plain_name.h"
#include "store/schemes/schemes.h"

namespace godwit::cli {
namespace {

/// Returns true for "name:prefix", unless `name` is a URL scheme or `text` is a path.
bool looks_like_remote(const std::string& text) {
  const std::size_t colon = text.find(':');
  if (colon == std::string::npos || text.find('/') < colon) return false;
  const std::vector<std::string> schemes = scheme_names();
  return std::ranges::find(schemes, text.substr(0, colon)) == schemes.end() &&
         text.compare(colon + 1, 2, "//") != 0;
}

/// Appends the text after "REMOTE:" to the remote's prefix. An rclone remote has no bucket, so the
/// first path component becomes the bucket.
void append(StoreSpec& spec, std::string rest) {
  if (spec.scheme == "s3" && spec.name.empty()) {
    while (rest.starts_with('/')) rest.erase(0, 1);
    const std::size_t slash = std::min(rest.find('/'), rest.size());
    spec.name = rest.substr(0, slash);
    rest.erase(0, std::min(slash + 1, rest.size()));
  }
  if (rest.empty()) return;
  const bool has_separator =
      spec.prefix.empty() || spec.prefix.ends_with('/') || rest.starts_with('/');
  spec.prefix += has_separator ? rest : "/" + rest;
}

std::unexpected<Error> no_such_remote(const std::string& text, const std::string& name,
                                      const Config& config) {
  const auto unusable = config.unusable.find(name);
  if (unusable != config.unusable.end()) return fail(Error(unusable->second));
  if (std::ranges::count(config.groups, name) > 0) {
    return usage_error(fmt::format("'{}' is a group, but this command needs a store", name),
                       "godwit status lists the group's stores");
  }
  std::vector<std::string> candidates = scheme_names();
  for (const auto& [remote, spec] : config.remotes) candidates.push_back(remote);
  std::string message =
      fmt::format("'{}' is not a store type, a remote, or a group of a running daemon", name);
  const auto rclone = config.unusable.find("");
  if (rclone != config.unusable.end()) message += "; " + rclone->second.message();
  return usage_error(std::move(message), fmt::format("{}; for a file with that name, write './{}'",
                                                     suggest(name, candidates), text));
}

Result<StoreSpec> parse_remote(const std::string& text, const Config& config) {
  const std::size_t colon = text.find(':');
  const std::string name = text.substr(0, colon);
  const auto found = config.remotes.find(name);
  if (found == config.remotes.end()) return no_such_remote(text, name, config);
  StoreSpec spec = found->second;
  GODWIT_TRY(std::string rest, parse_plain_name(text.substr(colon + 1)));
  append(spec, std::move(rest));
  if (spec.scheme == "s3" && spec.name.empty()) {
    return usage_error(fmt::format("'{}' does not name a bucket", text),
                       fmt::format("write {}:BUCKET/PREFIX", name));
  }
  return spec;
}

Result<StoreSpec> parse_spec(const std::string& text, const Config& config,
                             const std::string& working_directory) {
  if (looks_like_remote(text)) return parse_remote(text, config);
  return parse_store_url(text, working_directory);
}

/// Returns true if the user's `text` ends in '/'. The parsed, absolute path has lost that '/'.
bool names_directory(const std::string& text) {
  const bool is_url = is_store_url(text) && !looks_like_remote(text);
  if (is_url) return without_options(text).ends_with('/');
  return parse_plain_name(text).value_or("").ends_with('/');
}

/// Moves the object's key from `location.spec.prefix` to `.key`; for a file, only the base name.
void split_key(Location& location) {
  StoreSpec& spec = location.spec;
  if (spec.scheme == "file") {
    const std::size_t slash = spec.prefix.find_last_of('/');
    location.key = spec.prefix.substr(slash + 1);
    spec.prefix = slash == 0 ? "/" : spec.prefix.substr(0, slash);
  } else {
    location.key = std::exchange(spec.prefix, {});
  }
}

}  // namespace

Result<Location> parse_location(const std::string& text, LocationKind kind, const Config& config,
                                const std::string& working_directory) {
  Location location;
  GODWIT_TRY(location.spec, parse_spec(text, config, working_directory));
  StoreSpec& spec = location.spec;
  if (kind == LocationKind::tree) {
    const bool needs_slash =
        spec.scheme != "file" && !spec.prefix.empty() && !spec.prefix.ends_with('/');
    if (needs_slash) spec.prefix += '/';
    return location;
  }
  split_key(location);
  if (location.key.empty()) {
    return usage_error(fmt::format("'{}' does not name an object", text), "append a key");
  }
  return location;
}

Result<Location> parse_destination(const std::string& text, const std::string& name,
                                   const Config& config, const std::string& working_directory) {
  Location location;
  GODWIT_TRY(location.spec, parse_spec(text, config, working_directory));
  if (location.spec.scheme == "file" && names_directory(text)) {
    location.key = name;
    return location;
  }
  split_key(location);
  if (location.key.empty() || location.key.ends_with('/')) location.key += name;
  return location;
}

}  // namespace godwit::cli
