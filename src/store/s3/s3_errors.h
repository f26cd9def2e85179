#pragma once

#include <string>

#include "http/transport.h"

namespace godwit::s3 {

/// The contents of an S3 error response.
struct ErrorResponse {
  unsigned status = 0;
  std::string code;     ///< S3 error code, such as "NoSuchKey"; empty without a body
  std::string message;  ///< the service's message
};

/// Converts an error response to an Error. This is the only place that maps S3 codes and statuses.
/// Source: docs.aws.amazon.com, Amazon S3 API, "Error responses", and observed Ceph RGW responses.
[[nodiscard]] Error to_error(const ErrorResponse& failure, const http::Headers& headers);

/// Returns the error for a copy response without an ETag. The outcome is unknown.
[[nodiscard]] Error no_etag();

/// Returns the error for a put whose response ETag differs from the MD5 of the data sent.
[[nodiscard]] Error etag_mismatch(const std::string& sent, const std::string& stored);

}  // namespace godwit::s3
