#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/duration.h"

// Storage classes. A version has a *label*, which clients and lifecycle rules set, and which is the
// same at every store. Each store translates that label into a class of its own service.
// Source: docs.aws.amazon.com, Amazon S3 User Guide, "Transitioning objects using S3 Lifecycle".
namespace godwit {

/// The user metadata that holds a version's label, unless that label is STANDARD.
inline constexpr const char* kClassMetadata = "godwit-class";
/// The labels: S3's classes that need no restore. A transition can only lead to a later one.
inline constexpr auto kStorageClasses =
    std::to_array<std::string_view>({"STANDARD", "REDUCED_REDUNDANCY", "STANDARD_IA",
                                     "INTELLIGENT_TIERING", "ONEZONE_IA", "GLACIER_IR"});
/// S3 bills a smaller object in a cold class as if it had this size.
inline constexpr Bytes kMinColdSize = 128 * kKiB;

/// Returns the position of `label` in `kStorageClasses`, or their number. "" means STANDARD.
[[nodiscard]] constexpr std::size_t coldness_of(std::string_view label) {
  if (label.empty()) return 0;
  return static_cast<std::size_t>(std::ranges::find(kStorageClasses, label) -
                                  kStorageClasses.begin());
}

/// How one store uses the classes of its service. By default, no object changes its class.
struct Tiers {
  bool has_s3_classes = false;  ///< Each label is also a class of the service.
  std::string cold_class = {};  ///< for any other version with a label, and for old versions
  std::optional<Duration> cold_after = {};
  Bytes min_size = kMinColdSize;

  [[nodiscard]] bool is_used() const { return has_s3_classes || !cold_class.empty(); }
  /// Returns the class for a version that was written `age` ago, or "" to leave it where it is.
  [[nodiscard]] std::string class_for(const std::string& label, Duration age, Bytes size) const {
    if (size < min_size) return "";
    if (!label.empty()) return has_s3_classes ? label : cold_class;
    return cold_after && age >= *cold_after ? cold_class : "";
  }
};

}  // namespace godwit
