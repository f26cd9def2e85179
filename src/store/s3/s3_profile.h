#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "http/sigv4.h"
#include "world/world.h"

namespace godwit::s3 {

/// A profile's settings by name. A nested (indented) setting is named "OUTER.INNER", for example
/// `s3.endpoint_url`.
using Settings = std::map<std::string, std::string>;

/// Returns the merged settings of the sections named in `titles` (`default`, `profile NAME`); later
/// values win. Returns nullopt if there is no such section.
/// Errors: invalid_argument, with the line number, for invalid INI syntax.
[[nodiscard]] Result<std::optional<Settings>> parse_section(std::string_view text,
                                                            std::span<const std::string> titles);

/// Loads a profile like the AWS tools do: `~/.aws/credentials` ($AWS_SHARED_CREDENTIALS_FILE)
/// overrides `~/.aws/config` ($AWS_CONFIG_FILE). A referenced services section appears under names
/// such as "services.s3.endpoint_url". Returns nullopt if neither file has the profile. Blocks.
/// Errors: invalid_argument with file and line; any read error.
[[nodiscard]] Result<std::optional<Settings>> load_profile(World& world,
                                                           const std::string& profile);

/// Returns a profile's static keys, or nullopt if the profile has none.
/// Errors: invalid_argument, with a hint, for an incomplete key pair or an unsupported source
/// (single sign-on).
[[nodiscard]] Result<std::optional<http::Credentials>> keys_of(const Settings& settings,
                                                               const std::string& profile);

/// Maximum size of a credentials or token file.
inline constexpr Bytes kLargestFile = kMiB;

[[nodiscard]] std::string_view trim(std::string_view text);

}  // namespace godwit::s3
