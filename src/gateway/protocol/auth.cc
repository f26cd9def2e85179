#include "gateway/protocol/auth.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/text.h"
#include "gateway/protocol/subresources.h"
#include "http/url.h"
#include "identity/session.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_xml.h"

namespace godwit::gateway {
namespace {

constexpr std::string_view kAlgorithm = "AWS4-HMAC-SHA256";
constexpr std::string_view kPresignedSignature = "X-Amz-Signature";
constexpr std::string_view kSessionToken = "x-amz-security-token";
constexpr std::size_t kMaxCachedSessions = 1000;
constexpr Duration kMaxClockSkew = std::chrono::minutes(15);
constexpr std::chrono::seconds kMaxPresignedLifetime = std::chrono::days(7);

/// Parses "20130524T000000Z".
std::optional<WallTime> parse_amz_date(std::string_view text) {
  if (text.size() != 16) return std::nullopt;
  constexpr std::string_view kLayout = "....-..-.....:..:...";
  std::array<char, kLayout.size()> iso_8601{};
  auto next = text.begin();
  std::ranges::transform(kLayout, iso_8601.begin(), [&](char c) { return c == '.' ? *next++ : c; });
  return s3::parse_timestamp(std::string_view(iso_8601));
}

/// Returns one value from "NAME=VALUE, NAME=VALUE". `name` includes the '='.
std::string_view field_of(std::string_view header, std::string_view name) {
  const std::size_t at = header.find(name);
  if (at == std::string_view::npos) return {};
  std::string_view rest = header.substr(at + name.size());
  rest = take_until(rest, ',');
  return take_until(rest, ' ');
}

std::string canonical_query(const Query& query) {
  std::string text;
  for (const auto& [name, value] : query) {
    if (name == kPresignedSignature) continue;
    text.append(http::uri_encode(name, http::Slash::encode)).append("=");
    text.append(http::uri_encode(value, http::Slash::encode)).append("&");
  }
  return text;
}

/// Returns the query parameters in the form of headers. The query is always signed.
std::set<http::Headers::Field> query_as_headers(const Request& request) {
  std::set<http::Headers::Field> headers;
  for (const auto& [name, value] : request.query) headers.emplace(lower(name), value);
  return headers;
}

using SignedHeaders = std::vector<std::pair<std::string_view, std::string_view>>;

/// Collects the signed headers. Rejects unsigned `x-amz-` headers, so that the holder of a
/// presigned URL or of a captured request cannot change what the request does.
S3Result<SignedHeaders> signed_headers(const Request& request, std::string_view list) {
  if (std::cmp_greater(std::ranges::count(list, ';'), http::RequestParser::kMaxFields)) {
    return refuse(kAuthorizationMalformed, "the list of signed headers is too long");
  }
  std::vector<std::string_view> names = split(list, ';');
  std::ranges::sort(names);
  const std::set<http::Headers::Field> in_query = query_as_headers(request);
  if (!std::ranges::count(names, "host")) return refuse(kAccessDenied, "Host is not signed");
  SignedHeaders headers;
  headers.reserve(names.size());
  headers.emplace_back("host", request.host);
  for (const auto& header : request.headers.fields()) {
    const std::string& name = header.first;
    const bool is_signed = std::ranges::binary_search(names, std::string_view(name));
    if (is_signed && name != "host") headers.emplace_back(name, header.second);
    const bool must_be_signed = name.starts_with("x-amz-") && name != "x-amz-content-sha256";
    if (must_be_signed && !is_signed && !in_query.contains(header)) {
      return refuse(kAccessDenied, fmt::format("the header '{}' is not signed", name));
    }
  }
  // A proxy may have stripped the signed Expect header. Restore it so that the signature matches.
  if (std::ranges::count(names, "expect") > 0 && !request.headers.find("expect")) {
    headers.emplace_back("expect", "100-continue");
  }
  return headers;
}

std::unexpected<S3Error> signature_mismatch() {
  return refuse(kSignatureMismatch,
                "the signature does not match the request: is the secret key right, and does a "
                "proxy forward Host and the path unchanged?");
}

std::unexpected<S3Error> expired() { return refuse(kAccessDenied, "Request has expired"); }

bool is_signed_parameter_v2(std::string_view name) {
  return name.starts_with("response-") || is_subresource(name);
}

/// Rejects a query whose signed text could also stand for other parameters. SigV2 joins the decoded
/// parameters with '&', so the holder of a link could hide `versionId` in the preceding value.
S3Result<void> check_unambiguous_v2(const Query& query) {
  for (const auto& [name, value] : query) {
    if (!is_signed_parameter_v2(name)) continue;
    bool is_ambiguous = name.find_first_of("&=") != std::string::npos;
    std::string_view rest = std::string_view(value).substr(std::min(value.find('&'), value.size()));
    while (!rest.empty() && !is_ambiguous) {
      std::string_view piece = take_until(rest, '&');
      is_ambiguous = is_signed_parameter_v2(take_until(piece, '='));
    }
    if (!is_ambiguous) continue;
    return refuse(kInvalidArgument,
                  "a query parameter contains another parameter, which signature version 2 cannot "
                  "sign safely: use AWS4-HMAC-SHA256");
  }
  return {};
}

std::string text_to_sign_v2(const Request& request, std::string_view time, std::string_view path) {
  std::string text = fmt::format("{}\n{}\n{}\n{}\n", request.method,
                                 request.headers.find("content-md5").value_or(""),
                                 request.headers.find("content-type").value_or(""), time);
  std::map<std::string_view, std::string> amz;
  for (const auto& [name, value] : request.headers.fields()) {
    if (name.starts_with("x-amz-")) amz.emplace(name, value);
  }
  for (const auto& [name, value] : amz) text += fmt::format("{}:{}\n", name, value);
  if (request.is_bucket_in_host) text.append("/").append(request.bucket);
  text += path;
  char separator = '?';
  for (const auto& [name, value] : request.query) {
    if (!is_signed_parameter_v2(name)) continue;
    text.append(1, std::exchange(separator, '&')).append(name);
    if (!value.empty()) text.append("=").append(value);
  }
  return text;
}

/// `time` is the Date header, or the expiry of a presigned URL.
S3Result<void> check_signature_v2(const Request& request, const AccessKey& key,
                                  std::string_view time, std::string_view signature) {
  GODWIT_CHECK(check_unambiguous_v2(request.query));
  const auto matches = [&](std::string_view path) {
    const std::string text = text_to_sign_v2(request, time, path);
    return is_same_secret(signature, to_base64(hmac_sha1(as_bytes(key.secret), as_bytes(text))));
  };
  // boto3 sends "/BUCKET" but signs "/BUCKET/".
  const bool lacks_slash = request.key.empty() && !request.raw_path.ends_with('/');
  if (matches(request.raw_path) || (lacks_slash && matches(request.raw_path + '/'))) return {};
  return signature_mismatch();
}

S3Result<WallTime> check_request_time(std::optional<WallTime> time, WallTime now) {
  if (!time || *time < WallTime())
    return refuse(kAccessDenied, "the request has no valid x-amz-date");
  if (*time <= now + kMaxClockSkew && *time >= now - kMaxClockSkew) return *time;
  return refuse(kTimeSkewed, "the client's clock is off by over 15 minutes: the server's time is " +
                                 http::amz_date(now));
}

}  // namespace

bool has_v2_header(const Request& request) {
  return request.headers.find("authorization").value_or("").starts_with("AWS ");
}

bool has_credentials(const Request& request) {
  return request.headers.find("authorization") || request.query.contains(kPresignedSignature) ||
         request.query.contains("Signature");
}

Authenticated anonymous_client(const Request& request) {
  const std::string_view payload =
      request.headers.find("x-amz-content-sha256").value_or(http::kUnsignedPayload);
  return {std::make_shared<const AccessKey>(AccessKey{.id = "(anonymous)"}), std::string(payload)};
}

http::Login failed_login(const S3Error& error) {
  const bool is_guess = error.code == kSignatureMismatch || error.code == kInvalidAccessKey;
  return {.result = is_guess ? http::Login::Result::wrong : http::Login::Result::invalid,
          .reason = error.message};
}

/// The unverified SigV4 fields of a request.
struct Authenticator::SignatureFields {
  std::string_view credential;  ///< "KEY/DATE/REGION/s3/aws4_request"
  std::string_view headers;     ///< "host;x-amz-date"
  std::string_view signature;
  std::string_view payload;
  WallTime time{};
  std::string_view service = "s3";
};

Authenticator::Authenticator(const std::vector<AccessKey>& keys, std::string cluster_secret,
                             identity::Providers providers)
    : cluster_secret_(std::move(cluster_secret)), providers_(std::move(providers)) {
  for (const AccessKey& key : keys) keys_[key.id].key = std::make_shared<const AccessKey>(key);
}

S3Result<Authenticator::KeyEntry*> Authenticator::find(std::string_view id,
                                                       const http::Headers& headers, WallTime now) {
  const auto found = keys_.find(id);
  if (found != keys_.end()) return &found->second;
  const std::string_view token = headers.find(kSessionToken).value_or("");
  if (token.empty()) return refuse(kInvalidAccessKey, "there is no such access key");
  const Sha256Digest hash = sha256(as_bytes(token));
  if (!sessions_.contains(hash)) {
    GODWIT_TRY(const auto opened, identity::Session::open(cluster_secret_, token));
    GODWIT_TRY(AccessKey key, opened.effective_key(permanent_key(opened.key.id).get(), providers_));
    if (sessions_.size() >= kMaxCachedSessions) sessions_.clear();
    sessions_[hash] = {{.key = std::make_shared<const AccessKey>(std::move(key))},
                       opened.id,
                       opened.terms.expires};
  }
  SessionEntry& session = sessions_.at(hash);
  if (session.id != id) return refuse(identity::kInvalidToken, "the session token is invalid");
  if (now < session.expires) return &session.entry;
  return refuse(identity::kExpiredToken, "the temporary credentials have expired");
}

std::shared_ptr<const AccessKey> Authenticator::permanent_key(std::string_view id) const {
  const auto found = keys_.find(id);
  return found == keys_.end() ? nullptr : found->second.key;
}

S3Result<Authenticated> Authenticator::check_sts(Request request, std::string_view body,
                                                 WallTime now) {
  if (!request.headers.find("authorization"))
    return refuse(kAccessDenied, "the request is not signed");
  request.headers.set("x-amz-content-sha256", to_hex(sha256(as_bytes(body))));
  GODWIT_TRY(SignatureFields claim, parse_authorization_header(request, now));
  claim.service = "sts";
  return check_v4(request, claim, now);
}

S3Result<Authenticated> Authenticator::check(const Request& request, WallTime now) {
  if (has_v2_header(request)) return check_v2_header(request, now);
  if (request.headers.find("authorization")) {
    GODWIT_TRY(const SignatureFields claim, parse_authorization_header(request, now));
    return check_v4(request, claim, now);
  }
  if (request.query.contains(kPresignedSignature)) {
    GODWIT_TRY(const SignatureFields claim, parse_presigned_url(request, now));
    return check_v4(request, claim, now);
  }
  if (request.query.contains("Signature")) return check_v2_url(request, now);
  return refuse(kAccessDenied, "the request is not signed");
}

S3Result<Authenticated> Authenticator::check_form(const Form& form, WallTime now) {
  const bool is_v4 = form.field("x-amz-algorithm") == kAlgorithm;
  const std::string_view signature = form.field(is_v4 ? "x-amz-signature" : "signature");
  const auto credential = split(form.field(is_v4 ? "x-amz-credential" : "awsaccesskeyid"), '/');
  const ByteSpan policy = as_bytes(form.field("policy"));
  if (policy.empty() || signature.empty() || credential.size() != (is_v4 ? 5U : 1U)) {
    return refuse(
        kInvalidArgument,
        "a signed form needs policy, x-amz-algorithm, x-amz-credential and x-amz-signature");
  }
  http::Headers token;
  token.add(kSessionToken, std::string(form.field(kSessionToken)));
  GODWIT_TRY(const KeyEntry* const entry, find(credential[0], token, now));
  const std::string& secret = entry->key->secret;
  std::string expected;
  if (is_v4) {
    Sha256Digest key = hmac_sha256(as_bytes("AWS4" + secret), as_bytes(credential[1]));
    for (const auto step : std::to_array<std::string_view>({credential[2], "s3", "aws4_request"})) {
      key = hmac_sha256(key, as_bytes(step));
    }
    expected = to_hex(hmac_sha256(key, policy));
  } else {
    expected = to_base64(hmac_sha1(as_bytes(secret), policy));
  }
  if (!is_same_secret(signature, expected)) {
    return refuse(kSignatureMismatch, "the signature does not match the form's policy");
  }
  return Authenticated{entry->key, std::string(http::kUnsignedPayload)};
}

S3Result<Authenticator::SignatureFields> Authenticator::parse_authorization_header(
    const Request& request, WallTime now) {
  const std::string_view header = request.headers.find("authorization").value_or("");
  if (header.substr(0, header.find(' ')) != kAlgorithm) {
    return refuse(kNotImplemented, "unsupported signature version: use AWS4-HMAC-SHA256");
  }
  // The signature of a presigned URL is also valid in the header, where it would outlast the URL.
  if (request.query.contains("X-Amz-Expires"))
    return refuse(kInvalidArgument, "a presigned URL must not have an Authorization header");
  const auto amz_date = request.headers.find("x-amz-date");
  const auto time = amz_date ? parse_amz_date(*amz_date)
                             : s3::parse_http_date(request.headers.find("date").value_or(""));
  GODWIT_TRY(const WallTime signed_at, check_request_time(time, now));
  const auto payload = request.headers.find("x-amz-content-sha256");
  if (!payload) return refuse(kInvalidRequest, "the header x-amz-content-sha256 is missing");
  return SignatureFields{.credential = field_of(header, "Credential="),
                         .headers = field_of(header, "SignedHeaders="),
                         .signature = field_of(header, "Signature="),
                         .payload = *payload,
                         .time = signed_at};
}

S3Result<Authenticator::SignatureFields> Authenticator::parse_presigned_url(const Request& request,
                                                                            WallTime now) {
  const auto parameter = [&](std::string_view name) {
    return request.parameter(name).value_or("");
  };
  const auto time = parse_amz_date(parameter("X-Amz-Date"));
  if (parameter("X-Amz-Expires").starts_with('-')) return expired();
  const auto seconds = s3::to_size(parameter("X-Amz-Expires"));
  if (parameter("X-Amz-Algorithm") != kAlgorithm || !time || !seconds) {
    return refuse(kPresignedUrlMalformed,
                  "a presigned URL needs X-Amz-Algorithm, X-Amz-Date and X-Amz-Expires");
  }
  if (std::cmp_greater(*seconds, kMaxPresignedLifetime.count())) {
    return refuse(kAccessDenied, "X-Amz-Expires must be at most 7 days");
  }
  if (*time > now + kMaxClockSkew) return refuse(kAccessDenied, "Request is not valid yet");
  if (now > *time + std::chrono::seconds(*seconds)) return expired();
  return SignatureFields{
      .credential = parameter("X-Amz-Credential"),
      .headers = parameter("X-Amz-SignedHeaders"),
      .signature = parameter(kPresignedSignature),
      .payload = request.headers.find("x-amz-content-sha256").value_or(http::kUnsignedPayload),
      .time = *time};
}

S3Result<Authenticated> Authenticator::check_v4(const Request& request,
                                                const SignatureFields& claim, WallTime now) {
  const std::vector<std::string_view> scope = split(claim.credential, '/');
  if (scope.size() != 5 || scope[3] != claim.service) {
    return refuse(
        kAuthorizationMalformed,
        fmt::format("the credential is not KEY/DATE/REGION/{}/aws4_request", claim.service));
  }
  GODWIT_TRY(KeyEntry* const entry, find(scope[0], request.headers, now));
  GODWIT_TRY(const SignedHeaders headers, signed_headers(request, claim.headers));
  if (!entry->signer || entry->signer->region() != scope[2] || entry->service != claim.service) {
    entry->signer.emplace(std::string(scope[2]), std::string(claim.service));
    entry->service = claim.service;
  }
  const http::Credentials credentials{entry->key->id, entry->key->secret, {}};
  const std::string query = canonical_query(request.query);
  const auto sign = [&](std::string_view path) {
    return entry->signer->signature(
        credentials, {request.method, path, query, headers, claim.payload, claim.time});
  };
  std::string expected = sign(request.raw_path);
  // A browser or proxy may have re-encoded the path. Retry with the canonical encoding.
  if (!is_same_secret(claim.signature, expected)) {
    expected =
        sign(http::uri_encode(http::uri_decode(request.raw_path).value_or(""), http::Slash::keep));
    if (!is_same_secret(claim.signature, expected)) return signature_mismatch();
  }
  Authenticated authenticated{entry->key, std::string(claim.payload)};
  if (claim.payload.starts_with(http::kSignedChunks)) {
    authenticated.chunks = entry->signer->chunks(credentials, claim.time, expected);
  }
  return authenticated;
}

S3Result<Authenticated> Authenticator::check_v2_url(const Request& request, WallTime now) {
  const std::string_view expires = request.parameter("Expires").value_or("");
  const auto expiry = s3::to_size(expires);
  if (!expiry)
    return refuse(kAccessDenied, "a presigned URL needs AWSAccessKeyId, Expires and Signature");
  GODWIT_TRY(const KeyEntry* const entry,
             find(request.parameter("AWSAccessKeyId").value_or(""), request.headers, now));
  const std::string_view signature = request.parameter("Signature").value_or("");
  GODWIT_CHECK(check_signature_v2(request, *entry->key, expires, signature));
  const auto seconds = std::chrono::floor<std::chrono::seconds>(now.time_since_epoch());
  if (std::cmp_greater(seconds.count(), *expiry)) return expired();
  return Authenticated{entry->key, std::string(http::kUnsignedPayload)};
}

S3Result<Authenticated> Authenticator::check_v2_header(const Request& request, WallTime now) {
  std::string_view signature = request.headers.find("authorization").value_or("");
  signature.remove_prefix(signature.find(' ') + 1);
  const std::string_view id = take_until(signature, ':');
  if (signature.empty())
    return refuse(kInvalidArgument, "Authorization is not 'AWS KEY:SIGNATURE'");
  // x-amz-date replaces Date, and is signed like the other x-amz- headers.
  const auto amz_date = request.headers.find("x-amz-date");
  const std::string_view date = amz_date ? "" : request.headers.find("date").value_or("");
  GODWIT_CHECK(check_request_time(s3::parse_http_date(amz_date.value_or(date)), now));
  GODWIT_TRY(const KeyEntry* const entry, find(id, request.headers, now));
  GODWIT_CHECK(check_signature_v2(request, *entry->key, date, signature));
  const auto payload =
      request.headers.find("x-amz-content-sha256").value_or(http::kUnsignedPayload);
  if (payload.starts_with(http::kSignedChunks)) {
    return refuse(kInvalidRequest, "signed chunks require AWS4-HMAC-SHA256");
  }
  return Authenticated{entry->key, std::string(payload)};
}

}  // namespace godwit::gateway
