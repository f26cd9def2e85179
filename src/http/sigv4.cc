#include "http/sigv4.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "base/timestamp.h"
#include "http/url.h"

namespace godwit::http {
namespace {

using Pair = std::pair<std::string_view, std::string_view>;

/// Length of the YYYYMMDD prefix of an `amz_date`.
constexpr std::size_t kDateSize = 8;
constexpr std::size_t kUsualText = 512;

/// Appends `value` without leading and trailing spaces, collapsing inner runs of spaces.
void append_trimmed(std::string& to, std::string_view value) {
  value.remove_prefix(std::min(value.find_first_not_of(' '), value.size()));
  while (!value.empty()) {
    to += take_until(value, ' ');
    value.remove_prefix(std::min(value.find_first_not_of(' '), value.size()));
    if (!value.empty()) to += ' ';
  }
}

void append_query(std::string& to, std::string_view query) {
  std::vector<Pair> items;
  while (!query.empty()) {
    const std::string_view item = take_until(query, '&');
    if (item.empty()) continue;
    const std::size_t equals = item.find('=');
    items.emplace_back(item.substr(0, equals),
                       equals == std::string_view::npos ? "" : item.substr(equals + 1));
  }
  std::ranges::sort(items);
  bool first = true;
  for (const auto& [name, value] : items) {
    if (!std::exchange(first, false)) to += '&';
    to.append(name).append("=").append(value);
  }
}

}  // namespace

std::string amz_date(WallTime time) { return format_time("%Y%m%dT%H%M%SZ", time); }

std::string canonical_request(const SigningInput& input, std::string& signed_headers) {
  std::string text;
  text.reserve(kUsualText);
  text.append(input.method).append("\n").append(input.path).append("\n");
  append_query(text, input.query);
  text += '\n';
  std::vector<Pair> sorted;
  if (!std::ranges::is_sorted(input.headers, {}, &Pair::first))
    std::ranges::stable_sort(sorted = input.headers, {}, &Pair::first);
  const std::vector<Pair>& headers = sorted.empty() ? input.headers : sorted;
  signed_headers.reserve(kUsualText);
  for (std::size_t i = 0; i < headers.size(); ++i) {
    // Repeated headers are joined into one line, in their original order.
    const bool again = i > 0 && headers[i].first == headers[i - 1].first;
    if (again) {
      text.back() = ',';
    } else {
      text.append(headers[i].first).append(":");
      if (!signed_headers.empty()) signed_headers += ';';
      signed_headers.append(headers[i].first);
    }
    append_trimmed(text, headers[i].second);
    text += '\n';
  }
  text.append("\n").append(signed_headers).append("\n").append(input.payload_hash);
  return text;
}

const HmacSha256& Signer::key_for(const Credentials& credentials, std::string_view date) {
  if (key_ && key_date_ == date && key_secret_ == credentials.secret_key) return *key_;
  key_date_ = date;
  key_secret_ = credentials.secret_key;
  const Sha256Digest day = hmac_sha256(as_bytes("AWS4" + key_secret_), as_bytes(date));
  const Sha256Digest region = hmac_sha256(day, as_bytes(region_));
  const Sha256Digest service = hmac_sha256(region, as_bytes(service_));
  return key_.emplace(hmac_sha256(service, as_bytes("aws4_request")));
}

std::string& Signer::append_scope(std::string& to, std::string_view time) const {
  to.append(time.substr(0, kDateSize)).append("/").append(region_);
  return to.append("/").append(service_).append("/aws4_request");
}

/// Signs a canonical request. `time` is in `amz_date` format.
std::string Signer::signature(const Credentials& credentials, std::string_view request,
                              std::string_view time) {
  std::string to_sign;
  to_sign.reserve(kUsualText);
  to_sign.append("AWS4-HMAC-SHA256\n").append(time).append("\n");
  append_scope(to_sign, time).append("\n").append(to_hex(sha256(as_bytes(request))));
  return to_hex(key_for(credentials, time.substr(0, kDateSize)).of(as_bytes(to_sign)));
}

std::string Signer::signature(const Credentials& credentials, const SigningInput& input) {
  std::string signed_headers;
  return signature(credentials, canonical_request(input, signed_headers), amz_date(input.time));
}

std::string Signer::authorization(const Credentials& credentials, const SigningInput& input) {
  std::string signed_headers;
  const std::string request = canonical_request(input, signed_headers);
  const std::string time = amz_date(input.time);
  std::string header;
  header.reserve(kUsualText);
  header.append("AWS4-HMAC-SHA256 Credential=").append(credentials.access_key).append("/");
  append_scope(header, time).append(", SignedHeaders=").append(signed_headers);
  header.append(", Signature=").append(signature(credentials, request, time));
  return header;
}

std::string Signer::presigned_query(const Credentials& credentials, SigningInput input,
                                    std::chrono::seconds lifetime) {
  const std::string time = amz_date(input.time);
  std::string signer = credentials.access_key + "/";
  append_scope(signer, time);
  std::string query(input.query);
  if (!query.empty()) query += '&';
  query += "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=" + uri_encode(signer, Slash::encode);
  query += fmt::format("&X-Amz-Date={}&X-Amz-Expires={}", time, lifetime.count());
  if (!credentials.session_token.empty()) {
    query += "&X-Amz-Security-Token=" + uri_encode(credentials.session_token, Slash::encode);
  }
  query += "&X-Amz-SignedHeaders=host";
  input.query = query;
  std::string signed_headers;
  const std::string request = canonical_request(input, signed_headers);
  return fmt::format("{}&X-Amz-Signature={}", query, signature(credentials, request, time));
}

ChunkSigner Signer::chunks(const Credentials& credentials, WallTime time,
                           std::string_view authorization) {
  static constexpr std::size_t kSignatureSize = 64;
  std::string written = amz_date(time);
  const std::string date = written.substr(0, kDateSize);
  std::string seed(authorization.substr(authorization.size() - kSignatureSize));
  std::string scope;
  append_scope(scope, written);
  return {key_for(credentials, date), std::move(written), std::move(scope), std::move(seed)};
}

std::string ChunkSigner::sign(ByteSpan chunk) { return sign_digest(sha256(chunk)); }

std::string ChunkSigner::sign_digest(ByteSpan digest) {
  static const std::string kEmpty = to_hex(sha256({}));
  return chain(fmt::format("AWS4-HMAC-SHA256-PAYLOAD\n{}\n{}\n{}\n{}\n{}", time_, scope_, previous_,
                           kEmpty, to_hex(digest)));
}

std::string ChunkSigner::sign_trailer(std::string_view trailer) {
  return chain(fmt::format("AWS4-HMAC-SHA256-TRAILER\n{}\n{}\n{}\n{}", time_, scope_, previous_,
                           to_hex(sha256(as_bytes(trailer)))));
}

std::string ChunkSigner::chain(const std::string& to_sign) {
  previous_ = to_hex(key_.of(as_bytes(to_sign)));
  return previous_;
}

}  // namespace godwit::http
