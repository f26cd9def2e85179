#include "http/listener.h"

#include <algorithm>

#include "base/text.h"

namespace godwit::http {
namespace {

/// Returns the comma-separated items of all headers called `name`, in order.
std::vector<std::string_view> header_items(const Headers& headers, std::string_view name) {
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

/// Removes the port that some proxies add, as in "192.0.2.1:5000" or "[2001:db8::1]:5000".
std::string_view address_of_hop(std::string_view hop) {
  if (hop.starts_with('[')) return hop.substr(1, hop.find(']') - 1);
  return std::ranges::count(hop, ':') == 1 ? hop.substr(0, hop.find(':')) : hop;
}

}  // namespace

void Listener::identify_client(RequestHead& head) const {
  const auto is_trusted = [this](std::string_view text) {
    return std::ranges::any_of(trusted_proxies, [&](const IpRange& proxies) {
      const std::optional<IpRange> address = IpRange::parse_address(text);
      return address && proxies.contains(*address);
    });
  };
  std::vector<std::string_view> hops = header_items(head.headers, "x-forwarded-for");
  const std::vector<std::string_view> schemes = header_items(head.headers, "x-forwarded-proto");
  const bool is_all_https = std::ranges::all_of(
      schemes, [](std::string_view scheme) { return equals_ignoring_case(scheme, "https"); });
  if (!is_trusted(head.peer)) {
    head.is_peer_a_proxy = !hops.empty() || !schemes.empty() || head.headers.find("forwarded") ||
                           head.headers.find("x-real-ip");
    head.is_secure = has_tls && is_all_https;
    return;
  }
  std::ranges::transform(hops, hops.begin(), address_of_hop);
  // Each proxy appends the address of its peer. The client can forge everything before its own.
  while (hops.size() > 1 && is_trusted(hops.back())) hops.pop_back();
  head.is_peer_a_proxy = hops.empty() || !IpRange::parse_address(hops.back());
  if (!head.is_peer_a_proxy) head.peer = hops.back();
  head.is_secure = !schemes.empty() && is_all_https;
}

}  // namespace godwit::http
