#pragma once

#include <functional>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "godwit/replicated_store.h"
#include "support/gateway_client.h"

namespace godwit::sim {

/// Performs the reads and writes of simulated clients as S3 requests, and converts each response
/// to the result that the oracles expect from a group.
///
/// A 2xx status means that a write was applied, and a 4xx status that it was not. After a 503 or a
/// lost response the outcome is unknown. Two more properties are checked here:
/// - Every response has a status that S3 permits for the request. A 500 is never permitted, and
///   neither is the loss of an upload, so the group must not be async.
/// - Every ETag is the one that S3 would compute, whichever replica serves the object.
class S3Workload {
 public:
  static constexpr const char* kBucket = "bucket";
  using ReportViolation = std::function<void(const std::string&)>;

  /// `multipart_share` is the share of puts that use a multipart upload.
  S3Workload(World& world, double multipart_share, ReportViolation report)
      : world_(world), multipart_share_(multipart_share), report_(std::move(report)) {}

  /// Returns the body and the ETag of an object. Fails with not_found after NoSuchKey.
  [[nodiscard]] Task<Object> get(test::GatewayClient& client, std::string key);
  /// Puts `body`, or deletes the key if `body` is empty. A non-empty `if_match` is the ETag that
  /// the current object must have; otherwise the write fails with precondition_failed.
  /// REQUIRES: no two puts have the same body.
  [[nodiscard]] Task<void> write(test::GatewayClient& client, std::string key, std::string body,
                                 std::string if_match);

 private:
  /// Uploads the body of `put` as a part, and returns the request that completes the upload.
  [[nodiscard]] Task<test::S3Request> upload_part(test::GatewayClient& client, test::S3Request put);
  /// Sends a request and returns a successful response. `permitted` lists the acceptable 4xx
  /// responses, in the form of S3Response::summary.
  [[nodiscard]] Task<test::S3Response> send(test::GatewayClient& client, test::S3Request request,
                                            std::initializer_list<std::string_view> permitted);
  void check_etag(const std::string& body, const std::string& etag);

  World& world_;
  const double multipart_share_;
  const ReportViolation report_;
  std::map<std::string, std::string> multipart_etags_;  ///< expected ETags, by object body
};

}  // namespace godwit::sim
