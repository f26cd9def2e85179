#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/protocol/names.h"
#include "http/request_parser.h"
#include "objects/protocol/config.h"

/// Parses the heads of S3 requests. Does no I/O.
namespace godwit::gateway {

using Query = std::map<std::string, std::string, std::less<>>;

/// The parsed head of an S3 request.
struct Request {
  std::string method;
  std::string host;      ///< the host that the client addressed
  std::string raw_path;  ///< still percent-encoded
  bool is_bucket_in_host = false;
  std::string bucket;  ///< empty for service-level requests
  std::string key;     ///< empty for bucket-level requests
  Query query;         ///< decoded
  /// Headers with lower-case names, including the `x-amz-` query parameters of presigned URLs.
  http::Headers headers;

  [[nodiscard]] std::optional<std::string_view> parameter(std::string_view name) const;
  [[nodiscard]] bool is_read() const { return method == "GET" || method == "HEAD"; }
};

/// Parses a request. The bucket comes from `host` if that is BUCKET.`domain`, otherwise from the
/// path. Rejects invalid escapes and duplicate parameters.
[[nodiscard]] S3Result<Request> parse_request(const http::RequestHead& head, std::string_view host,
                                              std::string_view domain);
/// Parses "a=1&b". Rejects invalid escapes and duplicate parameters.
[[nodiscard]] S3Result<Query> parse_query(std::string_view text);

/// A bucket and key, as given in `x-amz-copy-source`.
struct ObjectName {
  std::string bucket;
  std::string key;
  std::optional<std::string> version_id = {};
};
[[nodiscard]] S3Result<ObjectName> parse_copy_source(std::string_view text);

/// Returns a non-negative integer query parameter, or `default_value` if it is absent.
[[nodiscard]] S3Result<Bytes> integer_parameter(const Request& request, std::string_view name,
                                                Bytes default_value);

/// Decodes hexadecimal text, such as a continuation token. Returns nullopt if it is invalid.
[[nodiscard]] std::optional<std::string> from_hex(std::string_view text);

}  // namespace godwit::gateway
