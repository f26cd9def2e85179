#include "store/s3/s3_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/text.h"
#include "http/url.h"
#include "store/s3/s3_adapter.h"
#include "store/s3/s3_chunked_body.h"
#include "store/s3/s3_errors.h"
#include "store/s3/s3_xml.h"

namespace godwit::s3 {
namespace {

constexpr Bytes kLargestErrorBody = 64 * kKiB;
/// Larger bodies use "Expect: 100-continue", so that a rejected request does not transfer the body.
constexpr Bytes kExpectContinueThreshold = kMiB;
/// Maximum attempts per call: enough to correct the clock, region, host and credentials.
constexpr int kMaxAttempts = 5;
/// Minimum clock skew that is assumed to be the cause of a 403 without a body. AWS tolerates 15
/// minutes of skew, other services less.
constexpr Duration kMinSkew = std::chrono::minutes(4);
/// Minimum skew to correct after RequestTimeTooSkewed. The Date header has whole seconds.
constexpr Duration kMinReportedSkew = std::chrono::seconds(2);
constexpr const char* kChunkedSize = "x-amz-decoded-content-length";

ErrorResponse parse_error_response(unsigned status, const std::string& body) {
  return {.status = status, .code = find_text(body, "Code"), .message = find_text(body, "Message")};
}

/// Detects an If-Match write to a missing object, for which AWS returns 404 and other services 412.
bool is_if_match_on_missing_object(const Call& call, const ErrorResponse& failure) {
  const bool writes = call.body != nullptr && call.headers.find("if-match").has_value();
  return writes && failure.status == 404 && (failure.code == "NoSuchKey" || failure.code.empty());
}

/// Returns true if fresh credentials may help. The error codes vary, and some services send none.
bool rejects_credentials(const ErrorResponse& failure) {
  constexpr std::array<std::string_view, 3> kExpiryCodes{"ExpiredToken", "TokenRefreshRequired",
                                                         "InvalidToken"};
  if (failure.status == 401 || failure.status == 403) return true;
  return failure.status == 400 &&
         (failure.code.empty() ||
          std::ranges::find(kExpiryCodes, failure.code) != kExpiryCodes.end());
}

ChecksumKind checksum_of(const Config& config, const Call& call) {
  return config.checksum == ChecksumKind::none ? call.checksum : config.checksum;
}

bool is_redirect(unsigned status) { return status == 301 || status == 307 || status == 308; }

}  // namespace

std::string payload_hash(std::string_view body) { return to_hex(sha256(as_bytes(body))); }

Client::Client(World& world, http::Transport& transport, Config config, const StoreSpec& spec)
    : world_(world),
      transport_(transport),
      config_(std::move(config)),
      credentials_(world, transport, config_, spec),
      snapshot_(config_.as_of ? std::make_unique<Snapshot>(*this, *config_.as_of) : nullptr),
      signer_(config_.region, "s3"),
      route_(config_) {}

Where Client::error_location(const Call& call) const {
  return {.region = config_.region,
          .store = config_.url,
          .operation = call.operation,
          .key = config_.key_label + (call.key == nullptr ? std::string() : *call.key)};
}

/// Adds the store, operation and key to `error`. Marks a failed read as having changed nothing.
Error Client::failed(const Call& call, Error error) const {
  const std::string_view method = call.method;
  if (method == "GET" || method == "HEAD") error = std::move(error).with(Outcome::not_applied);
  return std::move(error).at(error_location(call));
}

std::size_t find_unsafe_segment(std::string_view key) {
  for (std::size_t begin = 0; begin < key.size();) {
    const std::size_t end = std::min(key.find_first_of("/\\", begin), key.size());
    const std::string_view segment = key.substr(begin, end - begin);
    if (segment == "." || segment == "..") return begin;
    begin = end + 1;
  }
  return std::string_view::npos;
}

Result<void> check_segments(std::string_view key) {
  if (find_unsafe_segment(key) == std::string_view::npos) return {};
  return fail(Code::invalid_argument, "a key in an S3 store cannot have a '.' or '..' segment");
}

Result<void> Client::check_path(std::string_view key) const {
  // A proxy that resolves the segments then only invalidates the signature.
  return dialect().keeps_dot_segments ? Result<void>() : check_segments(key);
}

Result<void> Client::check_key(const Call& call) const {
  Result<void> checked = godwit::check_key(*call.key);
  if (checked) checked = check_path(*call.key);
  if (checked && config_.prefix.size() + call.key->size() > kLongestKey) {
    checked = fail(Code::invalid_argument, "a key has at most 1024 bytes, its prefix included");
  }
  if (!checked) return fail(std::move(checked).error().at(error_location(call)));
  return checked;
}

std::string Client::copy_source(const std::string& key) const {
  return fmt::format("/{}/{}", config_.bucket,
                     http::uri_encode(config_.prefix + key, http::Slash::keep));
}

/// Returns the value of x-amz-content-sha256.
std::string Client::payload_of(const Attempt& attempt, const Call& call) const {
  static const std::string kEmpty = payload_hash("");
  if (!call.body_hash.empty()) return call.body_hash;
  if (call.body == nullptr) return kEmpty;
  const bool sums = checksum_of(config_, call) != ChecksumKind::none;
  // Over plain HTTP, services accept a trailing checksum only if the chunks are signed.
  const bool open = attempt.route.endpoint().scheme == http::Scheme::http;
  const bool chunk_signed = config_.payload == Payload::signed_bytes || (sums && open);
  if (call.body_size == 0) return std::string(chunk_signed ? kEmpty : http::kUnsignedPayload);
  if (chunk_signed && !attempt.keys.anonymous()) {
    return std::string(sums ? http::kSignedChunksTrailer : http::kSignedChunks);
  }
  return std::string(sums ? http::kUnsignedChunksTrailer : http::kUnsignedPayload);
}

http::Request Client::make_request(const Attempt& attempt, const Call& call) const {
  http::Request request;
  request.method = call.method;
  request.endpoint = attempt.route.endpoint();
  request.headers = call.headers;
  request.target = attempt.route.path_of(call.key);
  if (!call.query.empty()) request.target += "?" + call.query;
  if (!call.version_id.empty()) {
    request.target += call.query.empty() ? "?versionId=" : "&versionId=";
    request.target += encode_query_value(call.version_id);
  }
  if (call.body_size > kExpectContinueThreshold) request.expect = http::Expect::continue_100;
  request.tls = &config_.tls;
  request.lane = call.body == nullptr ? call.lane : http::Lane::second;
  if (config_.requester_pays == Support::yes) {
    request.headers.add("x-amz-request-payer", "requester");
  }
  return request;
}

Client::Signed Client::sign(const Attempt& attempt, const Call& call, Body* body) {
  Signed made{make_request(attempt, call), nullptr};
  http::Headers& headers = made.request.headers;
  const std::string payload = payload_of(attempt, call);
  const bool chunked = payload.starts_with("STREAMING-");
  const ChecksumKind checksum = checksum_of(config_, call);
  const bool sums =
      call.body != nullptr && call.body_hash.empty() && checksum != ChecksumKind::none;
  const std::string sum_header(checksum_header(checksum));
  if (chunked) headers.add(kChunkedSize, std::to_string(call.body_size));
  if (chunked && sums) headers.add("x-amz-trailer", sum_header);
  // The checksum of an empty body is known in advance, so send it as a header.
  if (!chunked && sums) headers.add(sum_header, Checksum(checksum).text());
  if (!attempt.keys.anonymous() || chunked) headers.add("x-amz-content-sha256", payload);
  ChunkOptions chunks{.signer = {}, .checksum = checksum};
  if (!attempt.keys.anonymous()) chunks.signer = authorize(attempt, payload, made.request);
  made.request.body = body;
  made.request.body_size = call.body_size;
  if (!chunked) return made;
  made.chunks = make_chunked_body(*body, call.body_size, chunks);
  made.request.body = made.chunks.get();
  made.request.body_size = chunked_size(call.body_size, chunks);
  return made;
}

/// Signs the request. Returns a chunk signer if `payload` calls for signed chunks.
std::optional<http::ChunkSigner> Client::authorize(const Attempt& attempt, std::string_view payload,
                                                   http::Request& request) {
  const WallTime time = world_.wall_now() + attempt.clock_offset;
  request.headers.add("x-amz-date", http::amz_date(time));
  if (!attempt.keys.session_token.empty()) {
    request.headers.add("x-amz-security-token", attempt.keys.session_token);
  }
  use_one_header_prefix(request.headers);
  std::vector<std::pair<std::string_view, std::string_view>> headers;
  headers.reserve(request.headers.fields().size() + 1);
  headers.emplace_back("host", attempt.route.authority());
  for (const auto& [name, value] : request.headers.fields()) {
    // Proxies, and the front end of Google Cloud Storage, rewrite Accept-Encoding.
    if (name != "accept-encoding") headers.emplace_back(name, value);
  }
  std::string_view query = request.target;
  const std::string_view path = take_until(query, '?');
  const http::SigningInput input{.method = request.method,
                                 .path = path,
                                 .query = query,
                                 .headers = headers,
                                 .payload_hash = payload,
                                 .time = time};
  std::string authorization = signer_.authorization(attempt.keys, input);
  std::optional<http::ChunkSigner> chunks;
  if (payload.starts_with(http::kSignedChunks)) {
    chunks = signer_.chunks(attempt.keys, time, authorization);
  }
  request.headers.add("Authorization", std::move(authorization));
  return chunks;
}

/// Updates `attempt` with any route, region or clock offset learned from error responses.
void Client::refresh(Attempt& attempt) const {
  attempt.clock_offset = clock_offset_;
  attempt.route = attempt.route.in_region(attempt.region, signer_.region());
  attempt.region = signer_.region();
}

Client::ShouldRetry Client::correct_clock(const Attempt& attempt, const http::Response& response,
                                          Duration min_skew) {
  // If a concurrent call has corrected the clock offset since this attempt was signed, just retry.
  if (clock_offset_ != attempt.clock_offset) return ShouldRetry::yes;
  const auto date = response.headers.find("Date");
  const auto server_time = date ? parse_http_date(*date) : std::nullopt;
  if (!server_time) return ShouldRetry::no;
  const Duration offset = *server_time - world_.wall_now();
  if (std::chrono::abs(offset - clock_offset_) < min_skew) return ShouldRetry::no;
  clock_offset_ = offset;
  return ShouldRetry::yes;
}

Client::ShouldRetry Client::correct_region(const Attempt& attempt, const std::string& region) {
  if (region.empty() || region == attempt.region) return ShouldRetry::no;
  if (region == signer_.region()) return ShouldRetry::yes;
  // AWS has a separate endpoint per region.
  route_ = route_.in_region(signer_.region(), region);
  signer_ = http::Signer(region, "s3");
  config_.region = region;
  return ShouldRetry::yes;
}

Client::ShouldRetry Client::correct_location(Attempt& attempt, const Call& call,
                                             const http::Response& response,
                                             const std::string& body) {
  std::optional<Route> route;
  if (const auto location = response.headers.find("Location")) {
    const auto url = http::parse_url(*location);
    if (url) route = attempt.route.redirected(*url, call.key);
  } else if (const std::string host = find_text(body, "Endpoint"); !host.empty()) {
    route = attempt.route.redirected(host);
  }
  if (!route || *route == attempt.route) return ShouldRetry::no;
  attempt.route = *route;
  if (response.status != 307) route_ = *route;
  return ShouldRetry::yes;
}

Client::ShouldRetry Client::apply_corrections(Attempt& attempt, const Call& call,
                                              const http::Response& response,
                                              const std::string& body) {
  const std::string code = find_text(body, "Code");
  // An error response to HEAD has no body, only headers.
  const bool has_no_body = body.empty();
  if (code == "RequestTimeTooSkewed") return correct_clock(attempt, response, kMinReportedSkew);
  if (has_no_body && response.status == 403) return correct_clock(attempt, response, kMinSkew);
  const bool elsewhere = is_redirect(response.status);
  const bool malformed =
      code == "AuthorizationHeaderMalformed" || (has_no_body && response.status == 400);
  if (!elsewhere && !malformed) return ShouldRetry::no;
  const auto header = response.headers.find("x-amz-bucket-region");
  const ShouldRetry region =
      correct_region(attempt, header ? std::string(*header) : find_text(body, "Region"));
  const ShouldRetry route =
      elsewhere ? correct_location(attempt, call, response, body) : ShouldRetry::no;
  return region == ShouldRetry::yes ? region : route;
}

Task<http::Response> Client::send(const Context& context, Call& call) {
  return send_adapted(context, *this, call);
}

Task<http::Response> Client::send_as_is(const Context& context, Call& call) {
  if (auto safe = check_path(call.key == nullptr ? std::string_view() : *call.key); !safe) {
    co_return fail(std::move(safe).error().at(error_location(call)));
  }
  // The ID can come from a client, and SeaweedFS uses it as a path in a URL of its own.
  if (!check_segments(call.upload_id) || call.upload_id.find_first_of("%?#") != std::string::npos) {
    co_return fail(Error(Code::not_found, "there is no such upload").at(error_location(call)));
  }
  if (snapshot_) {
    Result<void> pinned = co_await snapshot_->pin(context, call);
    if (!pinned) co_return fail(std::move(pinned).error().at(error_location(call)));
  }
  WatchedBody body(call.body);
  Attempt attempt{route_, signer_.region(), clock_offset_, {}};
  for (int tries = 1;; ++tries) {
    refresh(attempt);
    Result<http::Credentials> found = co_await credentials_.get(context);
    if (!found) co_return fail(std::move(found).error().at(error_location(call)));
    attempt.keys = *std::move(found);
    Signed made = sign(attempt, call, call.body == nullptr ? nullptr : &body);
    Result<http::Response> response = co_await transport_.send(context, made.request);
    if (!response) co_return fail(failed(call, std::move(response).error()));
    dialect().observe(response->headers);
    if (response->status < 300) co_return response;
    const std::string error_body =
        (co_await read_all(*response->body, kLargestErrorBody)).value_or("");
    ErrorResponse failure = parse_error_response(response->status, error_body);
    bool is_corrected = apply_corrections(attempt, call, *response, error_body) == ShouldRetry::yes;
    if (!is_corrected && rejects_credentials(failure)) {
      is_corrected = co_await credentials_.renew(context, attempt.keys);
    }
    if (is_corrected && tries < kMaxAttempts && body.rewind()) continue;
    if (is_if_match_on_missing_object(call, failure)) failure.code = "PreconditionFailed";
    co_return fail(failed(call, to_error(failure, response->headers)));
  }
}

Task<std::string> Client::presign(const Context& context, const Call& call,
                                  std::chrono::seconds lifetime) {
  if (snapshot_) co_return fail(Code::unsupported, "a store with the option as_of has no links");
  const Result<http::Credentials> found = co_await credentials_.get(context);
  if (!found) co_return fail(Error(found.error()).at(error_location(call)));
  if (found->anonymous()) {
    co_return fail(
        Error(Code::unsupported, "signing a URL requires credentials").at(error_location(call)));
  }
  const std::vector<std::pair<std::string_view, std::string_view>> headers{
      {"host", route_.authority()}};
  const std::string path = route_.path_of(call.key);
  const bool pays = config_.requester_pays == Support::yes;
  const http::SigningInput input{.method = call.method,
                                 .path = path,
                                 .query = pays ? "x-amz-request-payer=requester" : "",
                                 .headers = headers,
                                 .payload_hash = http::kUnsignedPayload,
                                 .time = world_.wall_now() + clock_offset_};
  co_return fmt::format("{}{}?{}", route_.endpoint().to_string(), path,
                        signer_.presigned_query(*found, input, lifetime));
}

Task<std::string> Client::send_for_text(const Context& context, Call& call) {
  GODWIT_CO_TRY(http::Response response, co_await send(context, call));
  Result<std::string> body = co_await read_all(*response.body, kMaxResponseSize);
  if (!body) co_return fail(std::move(body).error().at(error_location(call)));
  // Some operations send status 200 first and report a failure in the body.
  if (body->find("<Error>") != std::string::npos && root_name(*body) == "Error") {
    Error error = to_error(parse_error_response(500, *body), response.headers);
    co_return fail(std::move(error).at(error_location(call)));
  }
  co_return body;
}

}  // namespace godwit::s3
