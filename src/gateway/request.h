#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/config.h"
#include "gateway/s3_error.h"
#include "http/request_parser.h"

/// From the head of a request to an operation of S3. Pure.
namespace godwit::gateway {

using Query = std::map<std::string, std::string, std::less<>>;

struct Request {
  std::string method;
  std::string host;      ///< as the client has named it
  std::string raw_path;  ///< as it was sent
  bool is_bucket_in_host = false;
  std::string bucket;  ///< "": the request is about all buckets
  std::string key;     ///< "": it is about the bucket
  Query query;         ///< decoded
  /// Names in lower case. Also the `x-amz-` parameters of the query, where links have them.
  http::Headers headers;

  [[nodiscard]] std::optional<std::string_view> parameter(std::string_view name) const;
};

/// `host` names the bucket where it is BUCKET.`domain`; else the path does.
/// Refused: broken escapes, a parameter that is there twice.
[[nodiscard]] OrRefused<Request> parse_request(const http::RequestHead& head, std::string_view host,
                                               std::string_view domain);
/// "a=1&b". Refused: as above.
[[nodiscard]] OrRefused<Query> parse_query(std::string_view text);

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
  get_object,  ///< or its head
  get_tags,
  put_object,  ///< or a copy
  delete_object,
  create_upload,
  put_part,  ///< or a copy
  list_parts,
  complete_upload,
  abort_upload
};

struct Asked {
  Operation operation{};
  Right right{};  ///< at the bucket
};

/// Refused with NotImplemented: an operation, parameter or header that asks for what is not built.
[[nodiscard]] OrRefused<Asked> operation_of(const Request& request);

/// What `x-amz-copy-source` names.
struct ObjectName {
  std::string bucket;
  std::string key;
};
[[nodiscard]] OrRefused<ObjectName> parse_copy_source(std::string_view text);

/// A parameter that counts something; `otherwise` where it is not there.
[[nodiscard]] OrRefused<Bytes> count_of(const Request& request, std::string_view name,
                                        Bytes otherwise);

/// What `to_hex` has made of a token that a client brings back; nothing for any other text.
[[nodiscard]] std::optional<std::string> from_hex(std::string_view text);

}  // namespace godwit::gateway
