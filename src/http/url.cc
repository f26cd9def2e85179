#include "http/url.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/integer.h"
#include "base/percent.h"

namespace godwit::http {
namespace {

constexpr std::uint16_t kHttpPort = 80;
constexpr std::uint16_t kHttpsPort = 443;

constexpr std::string_view kNameCharacters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~";
/// Characters allowed in an IPv6 address, including its zone ID.
constexpr std::string_view kAddressCharacters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789:.%";

std::unexpected<Error> bad_url(std::string_view text, std::string_view why) {
  return fail(Code::invalid_argument, fmt::format("'{}': {}", text, why));
}

std::uint16_t default_port(Scheme scheme) {
  return scheme == Scheme::http ? kHttpPort : kHttpsPort;
}

Result<void> parse_authority(std::string_view whole, std::string_view authority,
                             Endpoint& endpoint) {
  if (authority.find('@') != std::string_view::npos) {
    return bad_url("http(s) URL", "user names and passwords do not belong in a URL");
  }
  std::size_t colon = authority.rfind(':');
  if (authority.starts_with('[')) {
    const std::size_t close = authority.find(']');
    if (close == std::string_view::npos) return bad_url(whole, "'[' without ']'");
    endpoint.host = authority.substr(1, close - 1);
    colon = close + 1 < authority.size() ? close + 1 : std::string_view::npos;
    if (colon != std::string_view::npos && authority[colon] != ':') {
      return bad_url(whole, "only a port may follow ']'");
    }
  } else {
    endpoint.host = authority.substr(0, colon);
  }
  if (endpoint.host.empty()) return bad_url(whole, "the host is missing");
  const bool bracketed = authority.starts_with('[');
  const std::string_view allowed = bracketed ? kAddressCharacters : kNameCharacters;
  const bool is_host = endpoint.host.find_first_not_of(allowed) == std::string::npos &&
                       (endpoint.host.find(':') != std::string::npos) == bracketed;
  if (!is_host) {
    return bad_url(whole, "the host is neither a name nor an address");
  }
  endpoint.port = default_port(endpoint.scheme);
  if (colon == std::string_view::npos) return {};
  const std::string_view port = authority.substr(colon + 1);
  if (!parse_integer_into(port, endpoint.port) || endpoint.port == 0) {
    return bad_url(whole, fmt::format("'{}' is not a valid port", port));
  }
  return {};
}

}  // namespace

std::string Endpoint::authority() const {
  std::string text = host.find(':') == std::string::npos ? host : fmt::format("[{}]", host);
  if (port != default_port(scheme)) text += ":" + std::to_string(port);
  return text;
}

std::string Endpoint::to_string() const {
  return (scheme == Scheme::http ? "http://" : "https://") + authority();
}

Result<Url> parse_url(std::string_view text) {
  Url url;
  std::string_view rest = text;
  if (rest.starts_with("http://")) {
    rest.remove_prefix(7);
  } else if (rest.starts_with("https://")) {
    url.endpoint.scheme = Scheme::https;
    rest.remove_prefix(8);
  } else {
    return bad_url(text, "the URL must begin with http:// or https://");
  }
  const bool printable = std::ranges::all_of(rest, [](char c) { return c > ' ' && c != 0x7f; });
  if (!printable) return bad_url("URL", "spaces and control characters are not allowed");
  const std::size_t path = std::min(rest.find_first_of("/?#"), rest.size());
  GODWIT_CHECK(parse_authority(text, rest.substr(0, path), url.endpoint));
  url.target = rest.substr(path, rest.find('#', path) - path);
  if (!url.target.starts_with('/')) url.target.insert(0, "/");
  return url;
}

std::string uri_encode(std::string_view text, Slash slash) {
  return percent_encode(text, slash == Slash::keep ? "-._~/" : "-._~");
}

Result<std::string> uri_decode(std::string_view text) {
  std::string plain(text);
  if (!percent_decode(plain)) return bad_url(text, "invalid '%' escape");
  return plain;
}

}  // namespace godwit::http
