#pragma once

#include <deque>
#include <string>

#include "world/context.h"

namespace godwit::transfer {

/// Remembers the keys whose source object was recently replaced in the middle of a copy.
/// Thread safety: engine executor only.
class RewrittenKeys {
 public:
  /// How long a key is remembered.
  static constexpr Duration kLifetime = std::chrono::minutes(10);
  /// Maximum number of keys. Beyond the limit, the oldest key is forgotten.
  static constexpr std::size_t kMaxKeys = 1024;

  void add(std::string key, MonoTime now);
  [[nodiscard]] bool contains(const std::string& key, MonoTime now) const;

 private:
  struct Rewrite {
    std::string key;
    MonoTime expires;
  };
  std::deque<Rewrite> rewrites_;  ///< oldest first
};

}  // namespace godwit::transfer
