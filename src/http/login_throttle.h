#pragma once

#include <string>

#include "godwit/log.h"
#include "world/rate_limit.h"

namespace godwit::http {

/// The result of checking a request's credentials.
struct Login {
  enum class Result : std::uint8_t {
    accepted,
    invalid,  ///< the credentials are missing, malformed or expired, so no secret was tested
    wrong     ///< the secret is wrong, so the request may be a guess
  };
  Result result = Result::accepted;
  std::string client = {};  ///< if accepted: the identity, such as an access key ID
  std::string reason = {};  ///< otherwise: the reason, for the log
};

/// Slows down the guessing of secrets, and logs failed logins.
///
/// An address may fail 100 times, and 10 times a second after that. Further failures are answered
/// late. While an address has too many wrong secrets, its correct logins are answered late too,
/// because a guesser would otherwise need to wait only for the quick response. Not thread-safe.
class LoginThrottle {
 public:
  static constexpr Duration kDelay = std::chrono::seconds(1);

  /// `server` names the port in log lines. `log` must outlive the throttle.
  LoginThrottle(LogSink& log, std::string server) : log_(log), server_(std::move(server)) {}

  /// Records a login from `address`. Returns true if the response must wait for kDelay.
  [[nodiscard]] bool record(const Login& login, const std::string& address, MonoTime now);

 private:
  static constexpr Rate kFailures{.per_second = 10, .burst = 100};

  void log_failure(const Login& login, const std::string& address);

  LogSink& log_;
  std::string server_;
  RateLimit wrong_{kFailures};
  RateLimit invalid_{kFailures};
};

}  // namespace godwit::http
