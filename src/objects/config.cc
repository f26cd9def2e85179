#include "objects/config.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace godwit::objects {
namespace {

using Patterns = std::vector<std::string>;

/// Returns patterns for the buckets that both lists name.
Patterns intersection(const Patterns& first, const Patterns& second) {
  Patterns both;
  for (const std::string& a : first) {
    for (const std::string& b : second) {
      // Of two patterns that overlap, one matches the other, which is the narrower pattern.
      if (names_bucket(a, b)) {
        both.push_back(b);
      } else if (names_bucket(b, a)) {
        both.push_back(a);
      }
    }
  }
  return both;
}

}  // namespace

bool names_bucket(std::string_view pattern, std::string_view bucket) {
  if (!pattern.ends_with('*')) return pattern == bucket;
  return bucket.starts_with(pattern.substr(0, pattern.size() - 1));
}

bool AccessKey::may(Right right, std::string_view bucket) const {
  const auto matches = [bucket](const std::vector<std::string>& patterns) {
    return std::ranges::any_of(patterns,
                               [&](const auto& pattern) { return names_bucket(pattern, bucket); });
  };
  switch (right) {
    case Right::read: return matches(read);
    case Right::write: return matches(write);
    case Right::remove: return matches(remove);
    case Right::list: return matches(list);
    case Right::any: return matches(read) || matches(write) || matches(remove) || matches(list);
  }
  std::unreachable();
}

std::vector<AccessKey> without_new_rights(const std::vector<AccessKey>& current,
                                          const std::vector<AccessKey>& wanted) {
  std::vector<AccessKey> keys;
  for (AccessKey key : wanted) {
    const auto before = std::ranges::find(current, key.id, &AccessKey::id);
    if (before == current.end()) continue;
    for (const auto right :
         {&AccessKey::read, &AccessKey::write, &AccessKey::remove, &AccessKey::list}) {
      key.*right = intersection(key.*right, (*before).*right);
    }
    keys.push_back(std::move(key));
  }
  return keys;
}

bool Config::uses(const std::string& group) const {
  return group == new_buckets_in || std::ranges::any_of(buckets, [&](const auto& entry) {
           return entry.second.group == group;
         });
}

Result<void> check_bucket_name(std::string_view name) {
  const auto is_alphanumeric = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
  };
  const auto is_legal = [&](char c) { return is_alphanumeric(c) || c == '.' || c == '-'; };
  const bool has_valid_size = name.size() >= 3 && name.size() <= 63;
  if (has_valid_size && is_alphanumeric(name.front()) && is_alphanumeric(name.back()) &&
      std::ranges::all_of(name, is_legal)) {
    return {};
  }
  return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a valid bucket name", name))
                  .with_hint("use 3 to 63 lower-case letters, digits, dots and hyphens"));
}

}  // namespace godwit::objects
