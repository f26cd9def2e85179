#include "store/etag.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/checksum.h"
#include "base/integer.h"
#include "store/store.h"

namespace godwit {
namespace {

constexpr std::size_t kMd5Digits = 32;
constexpr std::uint32_t kMaxPartCount = 10'000;

bool is_hex(char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); }

bool is_md5(std::string_view text) {
  return text.size() == kMd5Digits && std::ranges::all_of(text, is_hex);
}

}  // namespace

std::optional<ContentEtag> ContentEtag::parse(std::string_view etag) {
  const std::string_view md5_hex = etag.substr(0, kMd5Digits);
  if (!is_md5(md5_hex)) return std::nullopt;
  if (etag.size() == kMd5Digits) return ContentEtag{md5_hex, 0};
  if (etag[kMd5Digits] != '-') return std::nullopt;
  const auto parts = parse_integer<std::uint32_t>(etag.substr(kMd5Digits + 1));
  if (!parts || *parts == 0 || *parts > kMaxPartCount) return std::nullopt;
  return ContentEtag{md5_hex, *parts};
}

std::optional<std::string> compose_etag(std::span<const std::string> part_md5s) {
  Md5 all;
  for (const std::string& hex : part_md5s) {
    if (!is_md5(hex)) return std::nullopt;
    all.update(md5_from_hex(hex));
  }
  return fmt::format("{}-{}", to_hex(all.finish()), part_md5s.size());
}

std::optional<std::string> compose_etag(std::span<const PartInfo> parts) {
  std::vector<std::string> md5s;
  md5s.reserve(parts.size());
  for (const PartInfo& part : parts) md5s.push_back(part.etag);
  return compose_etag(md5s);
}

}  // namespace godwit
