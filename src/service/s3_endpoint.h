#pragma once

#include <memory>

#include "http/transport.h"
#include "service/config.h"
#include "service/groups.h"

namespace godwit::service {

/// [s3]: the gateway (src/gateway), on the event loop of the groups that have buckets.
/// Concurrency: the service's executor.
class S3Endpoint {
 public:
  /// `groups` have been opened, and are closed after this. Listens not yet.
  S3Endpoint(const S3Config& config, const Groups& groups, LogSink& log);
  S3Endpoint(S3Endpoint&&) = delete;
  /// After `close`.
  ~S3Endpoint();

  /// Failure: as http::listen.
  [[nodiscard]] Task<http::Endpoint> listen(const S3Config& config);
  /// For requests, and connections, from now on.
  [[nodiscard]] Task<void> set_keys(const std::vector<gateway::AccessKey>& keys);
  /// Failure: as http::Server::renew_certificate.
  [[nodiscard]] Task<void> renew_certificate(const http::TlsOptions& own);
  /// Gives the requests that are under way that long.
  [[nodiscard]] asio::awaitable<void> close(Duration grace);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace godwit::service
