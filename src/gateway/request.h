#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/config.h"
#include "gateway/s3_error.h"
#include "http/request_parser.h"

/// Parses HTTP request heads and routes them to S3 operations. Does no I/O.
namespace godwit::gateway {

using Query = std::map<std::string, std::string, std::less<>>;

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
};

/// Parses a request. The bucket comes from `host` if that is BUCKET.`domain`, otherwise from the
/// path. Rejects invalid escapes and duplicate parameters.
[[nodiscard]] S3Result<Request> parse_request(const http::RequestHead& head, std::string_view host,
                                              std::string_view domain);
/// Parses "a=1&b". Rejects invalid escapes and duplicate parameters.
[[nodiscard]] S3Result<Query> parse_query(std::string_view text);

enum class Operation : std::uint8_t {
  list_buckets,
  create_bucket,
  head_bucket,
  delete_bucket,
  get_location,
  get_versioning,
  list_objects,
  delete_objects,
  list_uploads,
  get_object,  ///< also HeadObject
  get_tags,
  put_object,  ///< also CopyObject
  delete_object,
  create_upload,
  put_part,  ///< also UploadPartCopy
  list_parts,
  complete_upload,
  abort_upload
};

struct RoutedOperation {
  Operation operation{};
  Right right{};  ///< required permission on the bucket
};

/// Routes a request. Fails with NotImplemented for an unsupported operation, parameter or header.
[[nodiscard]] S3Result<RoutedOperation> operation_of(const Request& request);

/// A bucket and key, as given in `x-amz-copy-source`.
struct ObjectName {
  std::string bucket;
  std::string key;
};
[[nodiscard]] S3Result<ObjectName> parse_copy_source(std::string_view text);

/// Returns a non-negative integer query parameter, or `otherwise` if it is absent.
[[nodiscard]] S3Result<Bytes> count_of(const Request& request, std::string_view name,
                                       Bytes otherwise);

/// Decodes hexadecimal text, such as a continuation token. Returns nullopt if it is invalid.
[[nodiscard]] std::optional<std::string> from_hex(std::string_view text);

}  // namespace godwit::gateway
