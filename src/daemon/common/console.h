#pragma once

#include <span>
#include <string_view>

#include "daemon/common/route.h"

// The console's files (web/), which are embedded in the binary.
namespace godwit::daemon {

/// One embedded file.
struct Asset {
  std::string_view name;  ///< "app.js"
  std::string_view bytes;
  std::string_view gzip;  ///< `bytes`, compressed
  std::string_view etag;  ///< quoted
};

/// Returns the program's assets. Each daemon defines this function with `godwit_embed_console`.
[[nodiscard]] std::span<const Asset> assets();
/// Returns the asset with exactly this name, or null.
[[nodiscard]] const Asset* find_asset(std::span<const Asset> all, std::string_view name);
/// Builds the response: compressed if the client accepts gzip, or 304 if the ETag matches.
/// The Content-Security-Policy restricts the page to this daemon's scripts and API.
[[nodiscard]] http::ServerResponse asset_response(const Asset& asset,
                                                  const http::Headers& request_headers);
/// Responds with the asset `name`. Errors: not_found.
[[nodiscard]] Task<Reply> send_asset(ApiRequest& request, std::span<const Asset> all,
                                     std::string_view name);

}  // namespace godwit::daemon
