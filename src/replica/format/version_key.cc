#include "replica/format/version_key.h"

#include <charconv>

namespace godwit::replica {
namespace {

constexpr std::size_t kTimeDigits = 16;

}  // namespace

std::string version_key(std::string_view key, std::string_view id) {
  return std::string(kVersionKeys).append(key).append(kBeforeVersionId).append(id);
}

std::optional<VersionName> parse_version_key(std::string_view key) {
  if (!kind_of(key).is_in_history) return std::nullopt;
  key.remove_prefix(kVersionKeys.size());
  const std::size_t end = key.rfind(kBeforeVersionId);
  if (end == std::string_view::npos || end == 0) return std::nullopt;
  const std::string_view id = key.substr(end + kBeforeVersionId.size());
  VersionName name{.key = std::string(key.substr(0, end)), .id = std::string(id), .written = {}};
  const auto read = std::from_chars(id.data(), id.data() + id.size(), name.written.value, 16);
  const bool is_id = read.ptr == id.data() + kTimeDigits && !id.contains('/');
  return is_id ? std::optional(std::move(name)) : std::nullopt;
}

}  // namespace godwit::replica
