#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace godwit {

/// A range of IPv4 or IPv6 addresses. All functions are pure.
class IpRange {
 public:
  /// Parses CIDR notation, or a single address. Returns nullopt if `text` is neither.
  [[nodiscard]] static std::optional<IpRange> parse(std::string_view text);
  /// Parses a single address, and ignores the zone of an IPv6 address.
  [[nodiscard]] static std::optional<IpRange> parse_address(std::string_view text);

  /// Returns true if `other` lies within this range. An IPv6 range has no IPv4 addresses.
  [[nodiscard]] bool contains(const IpRange& other) const;
  /// Returns true if S3 regards access from this range as public: the range is larger than /8 in
  /// IPv4 or /32 in IPv6. Source: Amazon S3 User Guide, "The meaning of public".
  [[nodiscard]] bool is_public() const;

 private:
  [[nodiscard]] bool is_v4() const;

  std::array<std::uint8_t, 16> bytes_{};  ///< an IPv4 address is mapped to ::ffff:0:0/96
  unsigned prefix_bits_ = 128;
};

}  // namespace godwit
