#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>

#include "godwit/error.h"
#include "godwit/units.h"

namespace godwit {

/// A hybrid logical clock timestamp: 48 bits of milliseconds since 1970 and a 16-bit counter within
/// the millisecond. Timestamp order is consistent with causality.
struct HybridTime {
  std::uint64_t value = 0;

  static constexpr unsigned kCounterBits = 16;
  static constexpr std::uint64_t kCounterMask = (1U << kCounterBits) - 1;

  /// Returns the first timestamp in the millisecond of `time`. Times before 1970 map to 0.
  [[nodiscard]] static HybridTime at(WallTime time);
  [[nodiscard]] WallTime wall() const;
  [[nodiscard]] std::uint64_t counter() const { return value & kCounterMask; }
  auto operator<=>(const HybridTime&) const = default;
};

/// The user metadata key that holds the version of an object written through godwit.
inline constexpr const char* kVersionMetadata = "godwit-version";

/// The version of an object or of a delete. Versions are totally ordered by the primary's epoch,
/// then by time, then by the region of origin, so ties break the same way everywhere.
struct Version {
  std::uint32_t epoch = 0;  ///< incremented with each new primary; 0 for another program's write
  HybridTime time;
  std::string region;

  auto operator<=>(const Version&) const = default;
  bool operator==(const Version&) const = default;

  /// Returns the form stored in metadata: EPOCH-TIME-REGION, at most 90 bytes. The numbers have 8
  /// and 16 lower-case hexadecimal digits, so the strings of one region sort in version order.
  [[nodiscard]] std::string to_text() const;
  /// Parses the output of `to_text`. Errors: invalid_argument for any other text.
  [[nodiscard]] static Result<Version> parse(std::string_view text);
};

}  // namespace godwit
