#pragma once

#include <chrono>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace godwit {

/// Error categories, chosen by how a caller should react, not by which component failed.
enum class Code : std::uint8_t {
  invalid_argument,     ///< The call can never succeed: fix the input, the URL or the config.
  not_found,            ///< The object, bucket or upload does not exist. Often an expected result.
  precondition_failed,  ///< A condition failed: already exists, changed, paused or closed.
  permission_denied,    ///< Credentials are missing, wrong, expired or insufficient.
  throttled,            ///< The service asked the client to slow down (429, 503 SlowDown).
  unavailable,          ///< The service or the network is down: refused, reset, 5xx, DNS.
  timed_out,            ///< A deadline or an idle timeout expired.
  cancelled,            ///< The caller cancelled the operation.
  corrupted,            ///< Data does not match its checksum, or a peer violated the protocol.
  no_space,             ///< The disk is full or a quota is exhausted.
  unsupported,          ///< The store lacks this feature (see its Capabilities).
  limit_exceeded,       ///< One of godwit's own limits was reached (`--max-delete`, a queue).
  internal,             ///< A bug in godwit. Please report it.
};

/// Whether repeating the same call can succeed. Check `outcome()` before retrying a write.
enum class Retry : std::uint8_t {
  never,  ///< The call will fail again.
  later,  ///< The call may succeed after a delay.
};

/// Whether a failed operation took effect at the store.
enum class Outcome : std::uint8_t {
  not_applied,  ///< The operation certainly had no effect.
  applied,      ///< The operation took effect; a later step failed.
  unknown,      ///< The operation may have taken effect, or still may. Do not retry blindly.
};

/// The location of an error. Empty fields are unknown.
struct Where {
  std::string region;
  std::string store;  ///< the store's printable URL, without secrets
  std::string operation;
  std::string key;
};

/// An error: its code, message and location, whether a retry can help, whether the operation took
/// effect, and a suggested remedy.
///
/// An Error is two machine words. The details are on the heap, so that a `Result` stays small.
/// Thread safety: concurrent const access is safe.
class Error {
 public:
  Error(Code code, std::string message);
  Error(const Error& other);
  Error& operator=(const Error& other);
  Error(Error&&) noexcept;
  Error& operator=(Error&&) noexcept;
  ~Error();

  [[nodiscard]] Code code() const { return code_; }
  /// Returns the retry class. The default is `later` for throttled, unavailable and timed_out.
  [[nodiscard]] Retry retry() const { return retry_; }
  [[nodiscard]] Outcome outcome() const { return outcome_; }
  [[nodiscard]] const std::string& message() const;
  [[nodiscard]] const Where& where() const;
  [[nodiscard]] const std::string& hint() const;  ///< suggested remedy; may be empty
  /// Returns the minimum retry delay that the service requested (`Retry-After`), if any.
  [[nodiscard]] std::optional<std::chrono::milliseconds> retry_after() const;

  // Builders. Each returns *this, so that calls can be chained.
  Error&& with(Retry retry) &&;
  Error&& with(Outcome outcome) &&;
  Error&& with_hint(std::string hint) &&;
  Error&& with_retry_after(std::chrono::milliseconds pause) &&;
  /// Fills in the fields of `where()` that are still empty, so the innermost location wins.
  Error&& at(Where where) &&;
  /// Prepends "`context`: " to the message.
  Error&& with_context(std::string_view context) &&;

  /// Formats the error as one line: "STORE: OPERATION KEY: message (hint)".
  [[nodiscard]] std::string to_string() const;

 private:
  struct Detail;
  std::unique_ptr<Detail> detail_;
  Code code_;
  Retry retry_;
  Outcome outcome_ = Outcome::not_applied;
};

/// Returns the name used in logs, `--json` and docs, such as "not_found".
[[nodiscard]] std::string_view to_string(Code code);
[[nodiscard]] std::string_view to_string(Outcome outcome);

/// A value or an error.
template <class T>
using Result = std::expected<T, Error>;

}  // namespace godwit
