#include "gateway/protocol/client_origin.h"

#include <algorithm>

#include "base/text.h"

namespace godwit::gateway {
namespace {

/// Returns the comma-separated items of all headers called `name`, in order.
std::vector<std::string_view> header_items(const http::Headers& headers, std::string_view name) {
  std::vector<std::string_view> items;
  for (const auto& [field, value] : headers.fields()) {
    if (!equals_ignoring_case(field, name)) continue;
    std::string_view rest = value;
    do {
      items.push_back(trim(take_until(rest, ',')));
    } while (!rest.empty());
  }
  return items;
}

}  // namespace

ClientOrigin Listener::origin_of(const http::RequestHead& head) const {
  const auto is_trusted = [this](std::string_view text) {
    return std::ranges::any_of(trusted_proxies, [&](const Network& proxies) {
      const std::optional<Network> address = Network::parse_address(text);
      return address && proxies.contains(*address);
    });
  };
  std::vector<std::string_view> hops = header_items(head.headers, "x-forwarded-for");
  const std::vector<std::string_view> schemes = header_items(head.headers, "x-forwarded-proto");
  const bool is_all_https = std::ranges::all_of(
      schemes, [](std::string_view scheme) { return equals_ignoring_case(scheme, "https"); });
  if (!is_trusted(head.peer)) {
    const bool is_proxied = !hops.empty() || !schemes.empty() || head.headers.find("forwarded") ||
                            head.headers.find("x-real-ip");
    return {.address = is_proxied ? "" : head.peer, .is_secure = has_tls && is_all_https};
  }
  // Each proxy appends the address of its peer. The client can forge everything before its own.
  while (hops.size() > 1 && is_trusted(hops.back())) hops.pop_back();
  return {.address = std::string(hops.empty() ? "" : hops.back()),
          .is_secure = !schemes.empty() && is_all_https};
}

}  // namespace godwit::gateway
