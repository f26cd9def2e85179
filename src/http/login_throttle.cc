#include "http/login_throttle.h"

namespace godwit::http {

bool LoginThrottle::record(const Login& login, const std::string& address, MonoTime now) {
  if (login.result == Login::Result::accepted) return wrong_.is_exhausted(address, now);
  log_failure(login, address);
  RateLimit& failures = login.result == Login::Result::wrong ? wrong_ : invalid_;
  return failures.take(address, now).has_value();
}

void LoginThrottle::log_failure(const Login& login, const std::string& address) {
  constexpr std::size_t kMaxReasonLength = 200;  // the reason may quote the request
  if (!log_.wants(LogLevel::warning)) return;
  log_.write(LogLevel::warning, "authentication failed",
             {LogField::subject("server", server_),
              LogField::subject("address", address),
              {"reason", login.reason.substr(0, kMaxReasonLength)}});
}

}  // namespace godwit::http
