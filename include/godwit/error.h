#pragma once

#include <chrono>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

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

/// The specific cause of an error, for callers that need more than its Code. Later releases may add
/// reasons. The names never change, because they appear in JSON and in messages between nodes.
enum class Reason : std::uint8_t {
  none,                 ///< The code says all that is known.
  connection_refused,   ///< A server refused, reset or closed a connection of this process.
  upstream_refused,     ///< Another godwit process responded, and reported `connection_refused`.
  insufficient_acks,    ///< Too few stores have acknowledged the write.
  key_rejected,         ///< A target rejects this one object. Overrides `insufficient_acks`.
  no_such_version,      ///< The key has no retained version of that time or ID.
  bucket_deleted,       ///< A client has deleted the bucket at godwit's S3 endpoint.
  bucket_has_settings,  ///< The caller may delete only a bucket without settings.
  no_such_bucket,       ///< The store's bucket or container does not exist.
  access_denied,        ///< The store accepts the credentials, but forbids this request.
  wrong_endpoint,       ///< Another region or endpoint serves the store's bucket.
  checksum_required,    ///< The store requires a checksum with this request.
  path_conflict,        ///< A file or a directory is in the way of the key's path.
  server_error,         ///< The store has answered with HTTP 500.
  hole,                 ///< The object exists, but no reachable store can supply its data.
  metadata_lost,        ///< The store is a copy that lacks the metadata of its locks and settings.
  condition_failed,     ///< The object is not in the state that a conditional write expects.
  writes_lost,  ///< A failover may have lost writes, so the bucket refuses new ones for now.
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

  bool operator==(const Where&) const = default;
};

/// An error: its code, message and location, whether a retry can help, whether the operation took
/// effect, and a suggested remedy. The message and the hint are for people, and can change in any
/// release. Programs decide by `code()` and `reason()`.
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
  [[nodiscard]] Reason reason() const { return reason_; }
  /// Returns the retry class. The default is `later` for throttled, unavailable and timed_out.
  [[nodiscard]] Retry retry() const { return retry_; }
  [[nodiscard]] Outcome outcome() const { return outcome_; }
  [[nodiscard]] const std::string& message() const;
  [[nodiscard]] const Where& where() const;
  [[nodiscard]] const std::string& hint() const;  ///< suggested remedy; may be empty
  /// Returns the S3 error code, such as "SlowDown", or PostgreSQL's SQLSTATE. May be empty.
  [[nodiscard]] const std::string& service_code() const;
  /// Returns the setting, such as "nodes.listen", or the name of the store that an error in a
  /// configuration concerns. May be empty.
  [[nodiscard]] const std::string& setting() const;
  /// Returns the minimum retry delay that the service requested (`Retry-After`), if any.
  [[nodiscard]] std::optional<std::chrono::milliseconds> retry_after() const;

  // Builders. Each returns *this, so that calls can be chained.
  Error&& with(Reason reason) &&;
  Error&& with(Retry retry) &&;
  Error&& with(Outcome outcome) &&;
  Error&& with_hint(std::string hint) &&;
  Error&& with_retry_after(std::chrono::milliseconds pause) &&;
  Error&& with_service_code(std::string code) &&;
  Error&& with_setting(std::string setting) &&;
  /// Copies the reason and the service code of `cause`, which this error reports in other terms.
  Error&& caused_by(const Error& cause) &&;
  /// Fills in the fields of `where()` that are still empty, so the innermost location wins.
  Error&& at(Where where) &&;
  /// Prepends "`context`: " to the message.
  Error&& with_context(std::string_view context) &&;

  /// Formats the error as one line: "STORE: OPERATION KEY: message (hint)".
  [[nodiscard]] std::string to_string() const;

  /// Compares all properties, for example to report a repeated error only once.
  [[nodiscard]] bool operator==(const Error& other) const;

 private:
  friend class ExpectedError;
  struct Detail;
  /// Deletes a detail, unless all errors of an ExpectedError share it.
  struct Release {
    void operator()(Detail* detail) const;
  };
  [[nodiscard]] Detail& own_detail();

  std::unique_ptr<Detail, Release> detail_;
  Code code_;
  Reason reason_ = Reason::none;
  Retry retry_;
  Outcome outcome_ = Outcome::not_applied;
};

/// Returns the name used in logs, `--json` and docs, such as "not_found".
[[nodiscard]] std::string_view to_string(Code code);
[[nodiscard]] std::string_view to_string(Reason reason);
[[nodiscard]] std::string_view to_string(Outcome outcome);

/// A value or an error. `value()` throws an Exception if the result is an error.
template <class T>
using Result = std::expected<T, Error>;

/// The exception of `Result::value()`: `error()` returns the Error, and `what()` its `to_string()`.
using Exception = std::bad_expected_access<Error>;

}  // namespace godwit

/// Differs from the standard library's template only in `what()`, which describes the error.
template <>
class std::bad_expected_access<godwit::Error> : public std::bad_expected_access<void> {
 public:
  explicit bad_expected_access(godwit::Error error)
      : error_(std::move(error)), what_(error_.to_string()) {}

  [[nodiscard]] const char* what() const noexcept override { return what_.c_str(); }
  [[nodiscard]] godwit::Error& error() & noexcept { return error_; }
  [[nodiscard]] const godwit::Error& error() const& noexcept { return error_; }
  [[nodiscard]] godwit::Error&& error() && noexcept { return std::move(error_); }
  [[nodiscard]] const godwit::Error&& error() const&& noexcept { return std::move(error_); }

 private:
  godwit::Error error_;
  std::string what_;
};
