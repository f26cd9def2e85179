#pragma once

#include <map>
#include <optional>
#include <string>

#include "world/time.h"

namespace godwit {

/// The request rate allowed for one caller.
struct Rate {
  double per_second = 0;  ///< 0: unlimited
  double burst = 1;       ///< token bucket capacity
};

/// A rate limiter with one token bucket (about 100 bytes) per recent caller.
/// Not thread-safe.
class RateLimit {
 public:
  /// Maximum number of buckets. Further callers share one bucket.
  static constexpr std::size_t kMaxCallers = 10'000;

  explicit RateLimit(Rate rate) : rate_(rate) {}

  /// Changes the rate for subsequent calls.
  void configure(Rate rate) { rate_ = rate; }
  /// Takes a token. Returns nullopt on success, otherwise the time until the next token.
  [[nodiscard]] std::optional<Duration> take(const std::string& caller, MonoTime now);
  /// Returns true if the caller's bucket is empty. Takes no token.
  [[nodiscard]] bool is_exhausted(const std::string& caller, MonoTime now) const;
  /// Returns the number of callers that have a bucket.
  [[nodiscard]] std::size_t callers() const { return buckets_.size(); }

 private:
  struct Bucket {
    double tokens = 0;  ///< tokens available at time `at`
    MonoTime at{};
  };

  [[nodiscard]] double tokens_at(const Bucket& bucket, MonoTime now) const;
  [[nodiscard]] Bucket& bucket_of(const std::string& caller, MonoTime now);

  Rate rate_;
  std::map<std::string, Bucket> buckets_;
};

}  // namespace godwit
