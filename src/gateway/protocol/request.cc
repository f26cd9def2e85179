#include "gateway/protocol/request.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/checksum.h"
#include "base/percent.h"
#include "base/text.h"
#include "gateway/protocol/subresources.h"
#include "store/s3/s3_headers.h"

namespace godwit::gateway {
namespace {

S3Result<std::string> decoded(std::string_view text, Plus plus) {
  std::string plain(text);
  if (percent_decode(plain, plus)) return plain;
  return refuse(kInvalidUri, "the URL has an invalid '%' escape");
}

/// Returns the bucket of a virtual-hosted request, or "" if `host` is not under `domain`.
std::string bucket_of_host(std::string_view host, std::string_view domain) {
  if (domain.empty()) return {};
  const std::string name = lower(host.substr(0, host.rfind(':')));
  const std::string rest = "." + lower(domain);
  return name.ends_with(rest) ? name.substr(0, name.size() - rest.size()) : "";
}

/// Splits "BUCKET/KEY".
ObjectName split_name(std::string_view path) {
  const std::string_view bucket = take_until(path, '/');
  return {std::string(bucket), std::string(path)};
}

/// Adds the `x-amz-` query parameters that are not headers already.
S3Result<void> add_query_headers(Request& request) {
  std::set<std::string> names;
  for (const auto& [parameter, value] : request.query) {
    std::string name = lower(parameter);
    if (!name.starts_with("x-amz-")) continue;
    // SigV2 signs lines of "NAME:VALUE", so such a parameter could stand in for signed headers.
    if (!http::is_field_name(name) || !http::is_field_value(value)) {
      return refuse(kInvalidArgument, fmt::format("'{}' cannot be sent as a header", name));
    }
    if (names.empty()) {
      for (const auto& header : request.headers.fields()) names.insert(header.first);
    }
    if (names.insert(name).second) request.headers.add(name, value);
  }
  return {};
}

/// Joins repeated `x-amz-` headers as a signature does, so that handlers see the signed value.
void add_header(http::Headers& headers, const std::string& name, const std::string& value) {
  const auto earlier = std::ranges::find(headers.fields(), name, &http::Headers::Field::first);
  if (earlier != headers.fields().end() && name.starts_with("x-amz-")) {
    headers.set(name, earlier->second + "," + value);
  } else {
    headers.add(name, value);
  }
}

/// Parses the query of a download. Web pages append text that is malformed or repeats a name, which
/// is an error only for the parameters that a download uses.
S3Result<Query> parse_download_query(std::string_view text) {
  Query query;
  for (std::string_view item : split(text, '&')) {
    S3Result<Query> parsed = parse_query(item);
    if (parsed) query.merge(*parsed);
    if (parsed && parsed->empty()) continue;
    const std::string name = decoded(take_until(item, '='), Plus::space).value_or("");
    const bool is_used = is_subresource(name) || name.starts_with("response-") ||
                         lower(name).starts_with("x-amz-") || name == "AWSAccessKeyId" ||
                         name == "Expires" || name == "Signature";
    if (is_used) return parse_query(text);  // names the error
  }
  return query;
}

}  // namespace

std::optional<std::string_view> Request::parameter(std::string_view name) const {
  const auto found = query.find(name);
  if (found == query.end()) return std::nullopt;
  return found->second;
}

S3Result<Query> parse_query(std::string_view text) {
  Query query;
  while (!text.empty()) {
    std::string_view item = take_until(text, '&');
    if (item.empty()) continue;
    GODWIT_TRY(const std::string name, decoded(take_until(item, '='), Plus::space));
    GODWIT_TRY(std::string value, decoded(item, Plus::space));
    if (!query.emplace(name, std::move(value)).second) {
      return refuse(kInvalidArgument, fmt::format("duplicate query parameter '{}'", name));
    }
  }
  return query;
}

S3Result<Request> parse_request(const http::RequestHead& head, std::string_view host,
                                std::string_view domain) {
  std::string_view target = head.target;
  if (!target.starts_with('/')) return refuse(kInvalidUri, "the path must begin with '/'");
  const std::string_view raw_path = take_until(target, '?');
  Request request{
      .method = head.method, .host = std::string(host), .raw_path = std::string(raw_path)};
  GODWIT_TRY(const std::string path, decoded(raw_path.substr(1), Plus::itself));
  std::string bucket = bucket_of_host(host, domain);
  request.is_bucket_in_host = !bucket.empty();
  ObjectName name = bucket.empty() ? split_name(path) : ObjectName{std::move(bucket), path};
  if (name.bucket.empty() && !path.empty())
    return refuse(kInvalidUri, "the path has no bucket name");
  request.bucket = std::move(name.bucket);
  request.key = std::move(name.key);
  const bool is_download = request.is_read() && !request.key.empty();
  GODWIT_TRY(request.query, is_download ? parse_download_query(target) : parse_query(target));
  for (const auto& [field, value] : head.headers.fields())
    add_header(request.headers, lower(field), value);
  GODWIT_CHECK(add_query_headers(request));
  return request;
}

S3Result<ObjectName> parse_copy_source(std::string_view text) {
  constexpr std::string_view kVersion = "?versionId=";
  std::optional<std::string> version_id;
  if (const std::size_t end = text.rfind(kVersion); end != std::string_view::npos) {
    version_id = text.substr(end + kVersion.size());
    text = text.substr(0, end);
  }
  GODWIT_TRY(const std::string path, decoded(text.substr(text.starts_with('/')), Plus::itself));
  ObjectName name = split_name(path);
  name.version_id = std::move(version_id);
  if (!name.bucket.empty() && !name.key.empty()) return name;
  return refuse(kInvalidArgument, "x-amz-copy-source is not BUCKET/KEY");
}

S3Result<Bytes> integer_parameter(const Request& request, std::string_view name,
                                  Bytes default_value) {
  const auto text = request.parameter(name);
  if (!text) return default_value;
  if (const auto count = s3::to_size(*text)) return *count;
  return refuse(kInvalidArgument, fmt::format("'{}' must be a non-negative integer", name));
}

std::optional<std::string> from_hex(std::string_view text) {
  if (text.size() % 2 != 0) return std::nullopt;
  std::string bytes(text.size() / 2, '\0');
  for (std::size_t i = 0; i < text.size(); i += 2) {
    const int high = hex_value(text[i]);
    const int low = hex_value(text[i + 1]);
    if (high < 0 || low < 0) return std::nullopt;
    bytes[i / 2] = static_cast<char>(high * 16 + low);
  }
  return bytes;
}

}  // namespace godwit::gateway
