#include "group/health.h"

namespace godwit::group {
namespace {

constexpr std::uint32_t kFailuresUntilUnhealthy = 3;
constexpr std::uint32_t kSuccessesUntilHealthy = 2;

}  // namespace

bool may_succeed_elsewhere(const Error& error) {
  return error.code() != Code::invalid_argument && error.code() != Code::precondition_failed &&
         error.code() != Code::cancelled;
}

void HealthTracker::record(const Result<void>& result) {
  const Health before = health_;
  if (result) {
    failures_ = 0;
    ++successes_;
    if (before != Health::unhealthy || successes_ >= kSuccessesUntilHealthy) {
      health_ = Health::healthy;
      requests_ = {};
    }
  } else {
    successes_ = 0;
    ++failures_;
    requests_ = result;
    if (failures_ >= kFailuresUntilUnhealthy || before == Health::unknown) {
      health_ = Health::unhealthy;
    } else if (before != Health::unhealthy) {
      health_ = Health::degraded;
    }
  }
}

bool HealthTracker::is_broken() const {
  const auto is_fault = [](const Result<void>& result) {
    return !result && result.error().code() != Code::throttled &&
           result.error().code() != Code::no_space;
  };
  return is_fault(last_write_) || (health_ == Health::unhealthy && is_fault(requests_));
}

bool HealthTracker::is_throttled() const {
  const auto throttles = [](const Result<void>& result) {
    return !result && result.error().code() == Code::throttled;
  };
  return !is_broken() && (throttles(requests_) || throttles(last_write_));
}

Result<void> HealthTracker::check() const {
  const Result<void>& ended = requests_ ? last_write_ : requests_;
  const Result<void>& worst = progress_ ? ended : progress_;
  if (worst) return {};
  return fail(Error(Code::unavailable, worst.error().to_string()).caused_by(worst.error()));
}

std::string HealthTracker::last_error() const {
  const Result<void> checked = check();
  return checked ? "" : checked.error().message();
}

}  // namespace godwit::group
