#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

/// Object lock, in the buckets for which an S3 client has enabled it.
/// Source: docs.aws.amazon.com, Amazon S3 User Guide, "Locking objects with Object Lock".
namespace godwit {

/// Ordered from the weakest mode to the strictest.
enum class RetentionMode : std::uint8_t {
  none,
  governance,  ///< can be bypassed with a permission
  compliance   ///< cannot be shortened or bypassed
};

using RetentionDate = std::chrono::sys_time<std::chrono::milliseconds>;

struct Retention {
  RetentionMode mode = RetentionMode::none;
  RetentionDate until{};
  bool operator==(const Retention&) const = default;
};

/// The protection of one version against deletion.
struct ObjectLock {
  Retention retention = {};
  std::optional<bool> legal_hold = {};  ///< absent if never set

  bool operator==(const ObjectLock&) const = default;
};

}  // namespace godwit
