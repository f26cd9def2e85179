#include "patroni/dns_cache.h"

#include <fmt/format.h>
#include <netdb.h>

#include <boost/asio/ip/tcp.hpp>
#include <memory>

namespace godwit::patroni {
namespace {

constexpr Duration kRefreshInterval = std::chrono::seconds(10);

/// Resolves a host name (blocking). Returns the addresses in the system's order (RFC 6724).
Result<DnsCache::Addresses> resolve_host(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_ADDRCONFIG;
  addrinfo* raw = nullptr;
  const int result = ::getaddrinfo(host.c_str(), nullptr, &hints, &raw);
  if (result != 0) {
    return fail(Code::unavailable,
                fmt::format("cannot resolve '{}': {}", host, ::gai_strerror(result)));
  }
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> list(raw, &::freeaddrinfo);
  DnsCache::Addresses found;
  for (const addrinfo* info = list.get(); info != nullptr; info = info->ai_next) {
    asio::ip::tcp::endpoint address;
    if (info->ai_addrlen > address.capacity()) continue;
    std::copy_n(reinterpret_cast<const char*>(info->ai_addr), info->ai_addrlen,
                reinterpret_cast<char*>(address.data()));
    found.push_back(address.address());
  }
  return found;
}

}  // namespace

Task<DnsCache::Addresses> DnsCache::look_up(const Context& context, const std::string& host) {
  boost::system::error_code is_a_name;
  const auto address = asio::ip::make_address(host, is_a_name);
  if (!is_a_name) co_return Addresses{address};
  Entry& entry = entries_[host];
  const bool is_old =
      entry.addresses.empty() || world_.mono_now() - entry.resolved_at >= kRefreshInterval;
  if (is_old && !std::exchange(entry.is_resolving, true)) tasks_.spawn(refresh(host));
  if (entry.addresses.empty() && entry.is_resolving) {
    GODWIT_CO_CHECK(co_await entry.resolved.wait(context));
  }
  if (entry.addresses.empty()) co_return fail(Code::unavailable, entry.last_error);
  co_return entry.addresses;
}

asio::awaitable<void> DnsCache::refresh(std::string host) {
  auto work = [host] { return resolve_host(host); };
  Result<Addresses> found = co_await run_blocking(world_, std::move(work));
  Entry& entry = entries_[host];
  if (found) {
    entry.addresses = *std::move(found);
    entry.resolved_at = world_.mono_now();
  } else {
    entry.last_error = found.error().message();
  }
  entry.is_resolving = false;
  entry.resolved.notify_all();
}

}  // namespace godwit::patroni
