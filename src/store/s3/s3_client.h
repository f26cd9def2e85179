#pragma once

#include <memory>
#include <optional>
#include <string>

#include "http/sigv4.h"
#include "store/s3/s3_config.h"
#include "store/s3/s3_credentials.h"
#include "store/s3/s3_route.h"
#include "store/s3/s3_snapshot.h"
#include "world/context.h"

namespace godwit::s3 {

class Client;

/// One S3 API request.
struct Call {
  const char* operation = "";  ///< name for error messages, such as "put"
  const char* method = "GET";
  const std::string* key = nullptr;  ///< relative to the store; null for a bucket request
  std::string query;                 ///< URL-encoded, without '?'
  std::string version_id = {};       ///< set by `Snapshot::pin`
  http::Headers headers;
  Body* body = nullptr;
  Bytes body_size = 0;
  /// The `payload_hash` of an in-memory body. Empty for object data, which is signed and
  /// checksummed as configured.
  std::string body_hash;
  /// The connection pool. Use `second` while another response is still open, to avoid deadlock.
  /// Requests with a body always use `second`, because the body may come from an open response.
  http::Lane lane = http::Lane::first;
  std::string_view upload_id = {};  ///< the ID in `query`, if the request addresses an upload
  Client* source = nullptr;         ///< the bucket that a server-side copy reads
  std::string source_key = {};
  ChecksumKind checksum = ChecksumKind::none;  ///< sent as a trailer, if the URL names none
};

/// Tracks whether a body has been read. An unread body can be resent without rewinding.
class WatchedBody final : public Body {
 public:
  explicit WatchedBody(Body* inner) : inner_(inner) {}
  Task<std::size_t> read(MutableByteSpan into) override {
    touched_ = true;
    return inner_->read(into);
  }
  Result<void> rewind() override {
    if (inner_ != nullptr && touched_) GODWIT_CHECK(inner_->rewind());
    touched_ = false;
    return {};
  }

 private:
  Body* inner_;
  bool touched_ = false;
};

inline constexpr Bytes kMaxResponseSize = 64 * kMiB;

/// Signs and sends requests for one bucket, and converts error responses to Errors.
///
/// Corrects clock skew, a wrong region, redirects and expired credentials from the response, and
/// retries a few times within the call. A retry requires a body that is unread or rewindable.
/// Corrections apply to all later calls. Use only on the event loop thread.
class Client {
 public:
  Client(World& world, http::Transport& transport, Config config, const StoreSpec& spec);

  /// Sends a request and returns any response with a status below 300. Other responses become
  /// errors (see s3_errors.h) that name the store, operation and key.
  [[nodiscard]] Task<http::Response> send_as_is(const Context& context, Call& call);
  /// Like `send_as_is`, but in the service's dialect (s3_adapter.h).
  [[nodiscard]] Task<http::Response> send(const Context& context, Call& call);
  /// Like `send`, but returns the response body. A 200 response with an <Error> body is an error.
  [[nodiscard]] Task<std::string> send_for_text(const Context& context, Call& call);

  /// Returns a presigned URL for a request without a body, valid for `lifetime`. Uses the region
  /// and clock offset learned so far. Errors: any credentials error; unsupported if anonymous.
  [[nodiscard]] Task<std::string> presign(const Context& context, const Call& call,
                                          std::chrono::seconds lifetime);

  [[nodiscard]] const Config& config() const { return config_; }
  /// Returns the past state to which `send` confines all requests, or null without `as_of`.
  [[nodiscard]] Snapshot* snapshot() { return snapshot_.get(); }
  [[nodiscard]] Dialect& dialect() const { return *config_.dialect; }
  /// Returns the service's listing order, as detected by earlier listings.
  [[nodiscard]] ListOrder list_order() const { return list_order_; }
  void set_list_order(ListOrder order) { list_order_ = order; }
  [[nodiscard]] Where error_location(const Call& call) const;
  /// Fails with invalid_argument if the key is invalid or too long with the store's prefix.
  [[nodiscard]] Result<void> check_key(const Call& call) const;
  /// Applies `check_segments`, unless the service is known to keep such segments.
  [[nodiscard]] Result<void> check_path(std::string_view key) const;
  /// Returns the encoded "/bucket/prefix-key" for the x-amz-copy-source header.
  [[nodiscard]] std::string copy_source(const std::string& key) const;

 private:
  /// The settings used by one attempt, to detect whether a concurrent request has corrected them.
  struct Attempt {
    Route route;
    std::string region;
    Duration clock_offset{};
    http::Credentials keys;
  };
  /// A signed request and its aws-chunked body, if any.
  struct Signed {
    http::Request request;
    std::unique_ptr<Body> chunks;
  };
  enum class ShouldRetry : std::uint8_t { no, yes };

  [[nodiscard]] Error failed(const Call& call, Error error) const;
  [[nodiscard]] http::Request make_request(const Attempt& attempt, const Call& call) const;
  void refresh(Attempt& attempt) const;
  [[nodiscard]] Signed sign(const Attempt& attempt, const Call& call, Body* body);
  [[nodiscard]] std::optional<http::ChunkSigner> authorize(const Attempt& attempt,
                                                           std::string_view payload,
                                                           http::Request& request);
  [[nodiscard]] std::string payload_of(const Attempt& attempt, const Call& call) const;
  [[nodiscard]] ShouldRetry apply_corrections(Attempt& attempt, const Call& call,
                                              const http::Response& response,
                                              const std::string& body);
  [[nodiscard]] ShouldRetry correct_clock(const Attempt& attempt, const http::Response& response,
                                          Duration min_skew);
  [[nodiscard]] ShouldRetry correct_region(const Attempt& attempt, const std::string& region);
  [[nodiscard]] ShouldRetry correct_location(Attempt& attempt, const Call& call,
                                             const http::Response& response,
                                             const std::string& body);

  World& world_;
  http::Transport& transport_;
  Config config_;
  CredentialsProvider credentials_;
  std::unique_ptr<Snapshot> snapshot_;
  http::Signer signer_;
  Route route_;
  Duration clock_offset_{};  // server clock minus local clock
  ListOrder list_order_ = ListOrder::unknown;
};

/// Returns the hex SHA-256 of an in-memory body.
[[nodiscard]] std::string payload_hash(std::string_view body);

/// Returns the position of the first segment that `check_segments` rejects, or npos.
[[nodiscard]] std::size_t find_unsafe_segment(std::string_view key);
/// Rejects a key with a "." or ".." segment between slashes or backslashes. Some services and
/// proxies resolve such segments, which would reach objects outside the store's prefix.
/// Errors: invalid_argument.
[[nodiscard]] Result<void> check_segments(std::string_view key);

}  // namespace godwit::s3
