#include "group/health.h"

namespace godwit::group {
namespace {

constexpr std::uint32_t kFailuresOfUnhealthy = 3;
constexpr std::uint32_t kSuccessesOfHealthy = 2;

}  // namespace

bool goes_on(const Error& error) {
  return error.code() != Code::invalid_argument && error.code() != Code::precondition_failed &&
         error.code() != Code::cancelled;
}

void HealthTracker::note(const Result<void>& answer) {
  const Health before = health_;
  if (answer) {
    failures_ = 0;
    ++successes_;
    if (before != Health::unhealthy || successes_ >= kSuccessesOfHealthy) {
      health_ = Health::healthy;
      last_error_.clear();
    }
  } else {
    successes_ = 0;
    ++failures_;
    last_error_ = answer.error().to_string();
    if (failures_ >= kFailuresOfUnhealthy || before == Health::unknown) {
      health_ = Health::unhealthy;
    } else if (before != Health::unhealthy) {
      health_ = Health::degraded;
    }
  }
}

}  // namespace godwit::group
