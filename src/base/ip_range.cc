#include "base/ip_range.h"

#include <arpa/inet.h>

#include <algorithm>
#include <string>

#include "base/integer.h"

namespace godwit {
namespace {

constexpr std::array<std::uint8_t, 12> kMappedPrefix{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
constexpr unsigned kMappedPrefixBits = 96;

}  // namespace

std::optional<IpRange> IpRange::parse_address(std::string_view text) {
  const bool is_v6 = text.contains(':');
  std::string address(is_v6 ? text.substr(0, text.find('%')) : text);
  if (!is_v6) address.insert(0, "::ffff:");
  IpRange network;
  if (text.contains('\0') || (!is_v6 && !text.contains('.')) ||
      ::inet_pton(AF_INET6, address.c_str(), network.bytes_.data()) != 1) {
    return std::nullopt;
  }
  return network;
}

std::optional<IpRange> IpRange::parse(std::string_view text) {
  const std::size_t slash = text.find('/');
  std::optional<IpRange> network = parse_address(text.substr(0, slash));
  if (!network || slash == std::string_view::npos) return network;
  const unsigned implied = text.contains(':') ? 0 : kMappedPrefixBits;
  const auto bits = parse_integer<unsigned>(text.substr(slash + 1));
  if (!bits || *bits > network->prefix_bits_ - implied) return std::nullopt;
  network->prefix_bits_ = implied + *bits;
  return network;
}

bool IpRange::contains(const IpRange& other) const {
  if (is_v4() != other.is_v4() || other.prefix_bits_ < prefix_bits_) return false;
  for (unsigned bit = 0; bit < prefix_bits_; ++bit) {
    const unsigned difference = bytes_.at(bit / 8) ^ other.bytes_.at(bit / 8);
    if ((difference & (0x80U >> (bit % 8))) != 0) return false;
  }
  return true;
}

bool IpRange::is_public() const { return prefix_bits_ < (is_v4() ? kMappedPrefixBits + 8 : 32); }

bool IpRange::is_v4() const {
  return prefix_bits_ >= kMappedPrefixBits &&
         std::equal(kMappedPrefix.begin(), kMappedPrefix.end(), bytes_.begin());
}

}  // namespace godwit
