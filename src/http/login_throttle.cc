#include "http/login_throttle.h"

#include <utility>

namespace godwit::http {

bool LoginThrottle::record(const Login& login, const std::string& address, MonoTime now) {
  if (login.result == Login::Result::accepted) return wrong_.is_exhausted(address, now);
  log_failure(login, address, now);
  RateLimit& failures = login.result == Login::Result::wrong ? wrong_ : invalid_;
  return failures.take(address, now).has_value();
}

void LoginThrottle::log_failure(const Login& login, const std::string& address, MonoTime now) {
  constexpr std::size_t kMaxReasonLength = 200;  // the reason may quote the request
  if (lines_per_address_.take(address, now) || lines_.take("", now)) {
    ++unlogged_;
    return;
  }
  if (!log_.wants(LogLevel::warning)) return;
  log_.write(LogLevel::warning, "authentication failed",
             {{"server", server_},
              {"address", address},
              {"reason", login.reason.substr(0, kMaxReasonLength)},
              {"unlogged_failures", std::exchange(unlogged_, 0)}});
}

}  // namespace godwit::http
