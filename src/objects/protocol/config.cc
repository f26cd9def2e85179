#include "objects/protocol/config.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "store/s3/s3_buckets.h"
#include "store/shard.h"

namespace godwit::objects {
namespace {

using Patterns = std::vector<std::string>;

/// Returns patterns for the buckets that both lists name.
Patterns intersection(const Patterns& first, const Patterns& second) {
  Patterns both;
  for (const std::string& a : first) {
    for (const std::string& b : second) {
      if (auto common = overlap(a, b)) both.push_back(*std::move(common));
    }
  }
  return both;
}

std::string_view bucket_part(std::string_view pattern) { return take_until(pattern, '/'); }

std::string_view prefix_part(std::string_view pattern) {
  return pattern.substr(std::min(pattern.size(), bucket_part(pattern).size() + 1));
}

template <class Predicate>
bool has_pattern(const AccessKey& key, Right wanted, const Predicate& matches) {
  return std::ranges::any_of(kRights, [&](Right right) {
    return (wanted == right || wanted == Right::any) &&
           std::ranges::any_of(key.*patterns_of(right), matches);
  });
}

}  // namespace

const char* name_of(Right right) {
  constexpr std::array kNames{"read",      "write", "delete", "list", "read, write, delete or list",
                              "administer"};
  return kNames.at(std::to_underlying(right));
}

Patterns AccessKey::* patterns_of(Right right) {
  constexpr std::array kMembers{&AccessKey::read, &AccessKey::write, &AccessKey::remove,
                                &AccessKey::list};
  GODWIT_ASSERT(std::to_underlying(right) < kMembers.size());
  return kMembers.at(std::to_underlying(right));
}

bool names_bucket(std::string_view pattern, std::string_view bucket) {
  pattern = bucket_part(pattern);
  if (!pattern.ends_with('*')) return pattern == bucket;
  return bucket.starts_with(pattern.substr(0, pattern.size() - 1));
}

Result<void> check_pattern(std::string_view pattern) {
  std::string example(bucket_part(pattern));
  if (example.ends_with('*')) example.replace(example.size() - 1, 1, "abc");
  const bool is_literal = prefix_part(pattern).find_first_of("*\n") == std::string_view::npos;
  if (is_literal && check_bucket_name(example)) return {};
  return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a valid pattern", pattern))
                  .with_hint("write BUCKET or BUCKET/PREFIX; only BUCKET may end in '*'"));
}

std::optional<std::string> overlap(std::string_view first, std::string_view second) {
  // Of two parts that overlap, one matches the other, which is the narrower part.
  const bool has_narrower_bucket = names_bucket(second, bucket_part(first));
  const bool has_narrower_prefix = prefix_part(first).starts_with(prefix_part(second));
  if (!has_narrower_bucket && !names_bucket(first, bucket_part(second))) return std::nullopt;
  if (!has_narrower_prefix && !prefix_part(second).starts_with(prefix_part(first)))
    return std::nullopt;
  const std::string_view with_prefix = has_narrower_prefix ? first : second;
  return fmt::format("{}{}", bucket_part(has_narrower_bucket ? first : second),
                     with_prefix.substr(bucket_part(with_prefix).size()));
}

bool AccessKey::may(Right right, std::string_view bucket, std::string_view prefix) const {
  if (right == Right::own) {
    const auto is_whole_bucket = [&](std::string_view pattern) {
      return names_bucket(pattern, bucket) && prefix_part(pattern).empty();
    };
    return std::ranges::all_of(
        kRights, [&](Right each) { return has_pattern(*this, each, is_whole_bucket); });
  }
  return has_pattern(*this, right, [&](std::string_view pattern) {
    return names_bucket(pattern, bucket) && prefix.starts_with(prefix_part(pattern));
  });
}

bool AccessKey::may_somewhere(Right right, std::string_view bucket) const {
  return has_pattern(*this, right,
                     [&](std::string_view pattern) { return names_bucket(pattern, bucket); });
}

std::vector<AccessKey> without_new_rights(const std::vector<AccessKey>& current,
                                          const std::vector<AccessKey>& wanted) {
  std::vector<AccessKey> keys;
  for (AccessKey key : wanted) {
    const auto before = std::ranges::find(current, key.id, &AccessKey::id);
    if (before == current.end()) continue;
    for (const Right right : kRights) {
      const auto patterns = patterns_of(right);
      key.*patterns = intersection(key.*patterns, (*before).*patterns);
    }
    keys.push_back(std::move(key));
  }
  return keys;
}

bool Config::uses(const std::string& group) const {
  return group == new_buckets_in || group == keys_in || locations.contains(group) ||
         std::ranges::any_of(buckets,
                             [&](const auto& entry) { return entry.second.group == group; });
}

BucketLocation Config::location_of(const std::string& bucket) const {
  const auto configured = buckets.find(bucket);
  return configured == buckets.end() ? BucketLocation{new_buckets_in, bucket + "/"}
                                     : configured->second;
}

std::uint32_t Config::shard_of(const std::string& bucket, std::uint32_t shards) const {
  return Shard{.count = shards}.index_of(location_of(bucket).prefix);
}

std::string Config::bucket_of(const std::string& group, std::string_view key) const {
  if (group == new_buckets_in || locations.contains(group)) {
    const std::string folder(bucket_part(key));
    return key.contains('/') && check_bucket_name(folder) && !buckets.contains(folder) ? folder
                                                                                       : "";
  }
  std::string innermost;
  for (const auto& [name, location] : buckets) {
    if (location.group != group || !key.starts_with(location.prefix)) continue;
    if (innermost.empty() || location.prefix > buckets.at(innermost).prefix) innermost = name;
  }
  return innermost;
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

Result<void> check_new_bucket_name(std::string_view name) {
  GODWIT_CHECK(check_bucket_name(name));
  const auto invalid = [&](const std::string& hint) {
    return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a valid bucket name", name))
                    .with_hint(hint));
  };
  if (!s3::is_bucket_name(name))
    return invalid("put a letter or digit on both sides of each dot, and avoid an IP address");
  for (const std::string_view prefix : {"xn--", "sthree-", "amzn-s3-demo-"}) {
    if (name.starts_with(prefix)) return invalid(fmt::format("S3 reserves the prefix {}", prefix));
  }
  for (const std::string_view suffix : {"-s3alias", "--ol-s3", ".mrap", "--x-s3", "--table-s3"}) {
    if (name.ends_with(suffix)) return invalid(fmt::format("S3 reserves the suffix {}", suffix));
  }
  return {};
}

}  // namespace godwit::objects
