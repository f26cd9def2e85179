#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

/// Values from the limits of what the endpoint accepts. Each value follows from a seed and a short
/// name, so that histories stay readable and a reader knows what to expect.
namespace godwit::swarm {

/// Separates the name of a key from its hostile suffix. No encoding changes this text.
inline constexpr std::string_view kSuffixMark = "--";

using TextPairs = std::map<std::string, std::string>;

/// Returns `name`, `kSuffixMark` and a suffix. The key is short enough to have versions.
[[nodiscard]] std::string hostile_key(std::uint64_t seed, const std::string& name);
/// Returns up to nine tags, so that a client can add one more.
[[nodiscard]] TextPairs hostile_tags(std::uint64_t seed, const std::string& name);
/// Returns the headers of nearly 2 KiB of user metadata at most.
[[nodiscard]] TextPairs hostile_metadata(std::uint64_t seed, const std::string& name);

}  // namespace godwit::swarm
