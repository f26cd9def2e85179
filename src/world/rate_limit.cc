#include "world/rate_limit.h"

#include <algorithm>
#include <chrono>

namespace godwit {

double RateLimit::tokens_at(const Bucket& bucket, MonoTime now) const {
  const double gained = std::chrono::duration<double>(now - bucket.at).count() * rate_.per_second;
  return std::min(bucket.tokens + gained, rate_.burst);
}

/// Finds or creates the caller's token bucket. To make room, evicts full buckets: no state is lost.
RateLimit::Bucket& RateLimit::bucket_of(const std::string& caller, MonoTime now) {
  const auto found = buckets_.find(caller);
  if (found != buckets_.end()) return found->second;
  if (buckets_.size() >= kMaxCallers) {
    std::erase_if(buckets_,
                  [&](const auto& entry) { return tokens_at(entry.second, now) >= rate_.burst; });
  }
  const std::string& name = buckets_.size() < kMaxCallers ? caller : std::string();
  return buckets_.try_emplace(name, Bucket{.tokens = rate_.burst, .at = now}).first->second;
}

bool RateLimit::is_exhausted(const std::string& caller, MonoTime now) const {
  auto found = buckets_.find(caller);
  if (found == buckets_.end() && buckets_.size() >= kMaxCallers) found = buckets_.find("");
  return found != buckets_.end() && tokens_at(found->second, now) < 1;
}

std::optional<Duration> RateLimit::take(const std::string& caller, MonoTime now) {
  if (rate_.per_second <= 0) return std::nullopt;
  Bucket& bucket = bucket_of(caller, now);
  bucket.tokens = tokens_at(bucket, now);
  bucket.at = now;
  if (bucket.tokens >= 1) {
    bucket.tokens -= 1;
    return std::nullopt;
  }
  const std::chrono::duration<double> wait((1 - bucket.tokens) / rate_.per_second);
  return std::chrono::ceil<std::chrono::milliseconds>(wait);
}

}  // namespace godwit
