#include "daemon/common/console.h"

#include <fmt/format.h>

#include <utility>

namespace godwit::daemon {
namespace {

/// The hash allows the import map in index.html. Image previews are `data:` URLs, which have an
/// opaque origin.
constexpr const char* kContentSecurityPolicy =
    "default-src 'self'; script-src 'self' 'sha256-FT+BO/v9Z3ZZJALZCaxpf5kGDIBr/ux7y/LTPshtoa4='; "
    "img-src 'self' data:; object-src 'none'; frame-src 'none'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'";

const char* media_type_of(std::string_view name) {
  if (name.ends_with(".html")) return "text/html; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".svg")) return "image/svg+xml";
  return "application/octet-stream";
}

/// Returns true if an Accept-Encoding such as "br, gzip;q=0.5" allows gzip. "q=0" forbids it.
bool accepts_gzip(std::string_view accepted) {
  const std::size_t at = accepted.find("gzip");
  if (at == std::string_view::npos) return false;
  const std::string_view rest = accepted.substr(at, accepted.find(',', at) - at);
  return rest.find("q=0") == std::string_view::npos || rest.find("q=0.") != std::string_view::npos;
}

}  // namespace

const Asset* find_asset(std::span<const Asset> all, std::string_view name) {
  const auto found = std::ranges::find(all, name, &Asset::name);
  return found == all.end() ? nullptr : &*found;
}

http::ServerResponse asset_response(const Asset& asset, const http::Headers& request_headers) {
  http::ServerResponse response;
  response.headers.set("Content-Security-Policy", kContentSecurityPolicy);
  response.headers.set("X-Content-Type-Options", "nosniff");
  response.headers.set("Referrer-Policy", "no-referrer");
  // Always revalidate, so that a browser never runs cached scripts against another daemon version.
  response.headers.set("Cache-Control", "no-cache");
  response.headers.set("Vary", "Accept-Encoding");
  // The ETag is weak because both encodings share it.
  response.headers.set("ETag", "W/" + std::string(asset.etag));
  if (request_headers.find("If-None-Match").value_or("").contains(asset.etag)) {
    response.status = 304;
    return response;
  }
  response.headers.set("Content-Type", media_type_of(asset.name));
  const bool gzip = accepts_gzip(request_headers.find("Accept-Encoding").value_or(""));
  if (gzip) response.headers.set("Content-Encoding", "gzip");
  response.body = gzip ? asset.gzip : asset.bytes;
  return response;
}

Task<Reply> send_asset(ApiRequest& request, std::span<const Asset> all, std::string_view name) {
  const Asset* asset = find_asset(all, name);
  if (asset == nullptr) {
    co_return fail(Error(Code::not_found, fmt::format("the console has no file '{}'", name))
                       .with_hint("open the console at /"));
  }
  http::ServerResponse response = asset_response(*asset, request.exchange.head().headers);
  response.headers.set("X-Request-Id", request.id);
  Reply reply{.status = response.status, .sent = true};
  GODWIT_CO_CHECK(co_await request.exchange.respond(std::move(response)));
  co_return reply;
}

}  // namespace godwit::daemon
