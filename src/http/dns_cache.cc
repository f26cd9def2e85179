#include "http/dns_cache.h"

#include <fmt/format.h>
#include <netdb.h>

#include <algorithm>
#include <boost/asio/ip/tcp.hpp>
#include <memory>
#include <mutex>

namespace godwit::http {
namespace {

/// The last addresses of each host name. All caches share them, because a client may first need a
/// host during an outage, as after a failover. Thread-safe.
class KnownAddresses {
 public:
  static KnownAddresses& instance() {
    static KnownAddresses known;
    return known;
  }
  [[nodiscard]] Addresses get(const std::string& host) {
    const std::lock_guard lock(mutex_);
    return addresses_[host];
  }
  void set(const std::string& host, Addresses addresses) {
    const std::lock_guard lock(mutex_);
    addresses_[host] = std::move(addresses);
  }

 private:
  std::mutex mutex_;
  std::map<std::string, Addresses> addresses_;
};

}  // namespace

Result<Addresses> resolve_host(const std::string& host) {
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
  Addresses found;
  for (const addrinfo* info = list.get(); info != nullptr; info = info->ai_next) {
    asio::ip::tcp::endpoint address;
    if (info->ai_addrlen > address.capacity()) continue;
    std::copy_n(reinterpret_cast<const char*>(info->ai_addr), info->ai_addrlen,
                reinterpret_cast<char*>(address.data()));
    found.push_back(address.address());
  }
  return found;
}

Task<Addresses> DnsCache::look_up(const Context& context, const std::string& host) {
  boost::system::error_code is_a_name;
  const auto address = asio::ip::make_address(host, is_a_name);
  if (!is_a_name) co_return Addresses{address};
  Entry& entry = entries_[host];
  if (world_.mono_now() >= entry.fresh_until && !std::exchange(entry.is_resolving, true)) {
    entry.started_at = world_.mono_now();
    tasks_.spawn(refresh(host));
  }
  KnownAddresses& known = KnownAddresses::instance();
  const MonoTime latest =
      known.get(host).empty() ? kNoDeadline : entry.started_at + options_.max_wait;
  if (entry.is_resolving && world_.mono_now() < latest) {
    GODWIT_CO_CHECK(co_await entry.resolved.wait(context, latest));
  }
  Addresses addresses = known.get(host);
  if (addresses.empty()) GODWIT_CO_CHECK(Result<void>(entry.last_lookup));
  co_return addresses;
}

asio::awaitable<void> DnsCache::refresh(std::string host) {
  auto work = [host, resolve = options_.resolve] { return resolve(host); };
  Result<Addresses> found = co_await run_blocking(world_, std::move(work));
  Entry& entry = entries_[host];
  if (found) {
    KnownAddresses::instance().set(host, *std::move(found));
    entry.fresh_until = world_.mono_now() + options_.max_age;
  } else {
    entry.last_lookup = fail(std::move(found).error());
  }
  entry.is_resolving = false;
  entry.resolved.notify_all();
}

}  // namespace godwit::http
