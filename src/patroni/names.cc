#include "patroni/names.h"

#include <netdb.h>

#include <boost/asio/ip/tcp.hpp>
#include <memory>

namespace godwit::patroni {
namespace {

constexpr Duration kFresh = std::chrono::seconds(10);

/// Resolves a host name (blocking). Returns the addresses in the system's order (RFC 6724).
Result<DnsCache::Addresses> ask_system(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_ADDRCONFIG;
  addrinfo* raw = nullptr;
  const int result = ::getaddrinfo(host.c_str(), nullptr, &hints, &raw);
  if (result != 0) {
    return fail(Code::unavailable, "cannot resolve '" + host + "': " + ::gai_strerror(result));
  }
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> list(raw, &::freeaddrinfo);
  DnsCache::Addresses found;
  for (const addrinfo* one = list.get(); one != nullptr; one = one->ai_next) {
    asio::ip::tcp::endpoint address;
    if (one->ai_addrlen > address.capacity()) continue;
    std::copy_n(reinterpret_cast<const char*>(one->ai_addr), one->ai_addrlen,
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
  Name& name = names_[host];
  const bool is_old = name.addresses.empty() || world_.mono_now() - name.answered_at >= kFresh;
  if (is_old && !name.is_asked) {
    name.is_asked = true;
    name.answered = CancelSource();
    tasks_.spawn(ask(*this, host));
  }
  if (name.addresses.empty()) {
    const CancelScope until(context, name.answered.token());
    (void)co_await world_.sleep_until(context.deadline(), until.context().cancel());
    GODWIT_CO_CHECK(context.check());
  }
  if (name.addresses.empty()) co_return fail(Code::unavailable, name.trouble);
  co_return name.addresses;
}

asio::awaitable<void> DnsCache::ask(DnsCache& names, std::string host) {
  auto work = [host] { return ask_system(host); };
  Result<Addresses> found = co_await run_blocking(names.world_, std::move(work));
  Name& name = names.names_[host];
  if (found) {
    name.addresses = *std::move(found);
    name.answered_at = names.world_.mono_now();
  } else {
    name.trouble = found.error().message();
  }
  name.is_asked = false;
  name.answered.cancel();
}

}  // namespace godwit::patroni
