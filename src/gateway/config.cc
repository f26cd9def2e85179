#include "gateway/config.h"

#include <algorithm>
#include <utility>

namespace godwit::gateway {

bool names_bucket(std::string_view pattern, std::string_view bucket) {
  if (!pattern.ends_with('*')) return pattern == bucket;
  return bucket.starts_with(pattern.substr(0, pattern.size() - 1));
}

bool AccessKey::may(Right right, std::string_view bucket) const {
  const auto has = [bucket](const std::vector<std::string>& patterns) {
    return std::ranges::any_of(patterns,
                               [bucket](const auto& each) { return names_bucket(each, bucket); });
  };
  switch (right) {
    case Right::read: return has(read);
    case Right::write: return has(write);
    case Right::remove: return has(remove);
    case Right::list: return has(list);
    case Right::any: return has(read) || has(write) || has(remove) || has(list);
  }
  std::unreachable();
}

bool Config::uses(const std::string& group) const {
  return group == new_buckets_in ||
         std::ranges::any_of(buckets, [&](const auto& each) { return each.second.group == group; });
}

Result<void> check_bucket_name(std::string_view name) {
  const auto is_plain = [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); };
  const auto is_legal = [&](char c) { return is_plain(c) || c == '.' || c == '-'; };
  const bool has_size = name.size() >= 3 && name.size() <= 63;
  if (has_size && is_plain(name.front()) && is_plain(name.back()) &&
      std::ranges::all_of(name, is_legal)) {
    return {};
  }
  return fail(
      Error(Code::invalid_argument, "'" + std::string(name) + "' is not a valid bucket name")
          .with_hint("use 3 to 63 lower-case letters, digits, dots and hyphens"));
}

}  // namespace godwit::gateway
