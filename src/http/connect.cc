// Connection setup for `Pool`: DNS lookup, TCP connect, proxy tunnel and TLS handshake.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/write.hpp>
#include <filesystem>
#include <utility>

#include "http/connection.h"
#include "http/response_head.h"
#include "http/unix_socket.h"

namespace godwit::http {
namespace {

using namespace std::chrono_literals;
using asio::ip::tcp;
using boost::system::error_code;

/// Connect timeout for one address while other addresses remain to be tried.
constexpr Duration kAddressTimeout = 2s;

/// Returns a fingerprint of the modification times of the CA, certificate and key files.
std::string stamp_of(const TlsOptions& options) {
  std::string stamp;
  for (const std::string& file : {options.ca_file, options.certificate_file, options.key_file}) {
    if (file.empty()) continue;
    std::error_code none;
    const auto written = std::filesystem::last_write_time(file, none);
    stamp += fmt::format("{} ", written.time_since_epoch().count());
  }
  return stamp;
}

asio::awaitable<void> try_address(World& world, tcp::socket& socket, const tcp::endpoint& address,
                                  MonoTime until, error_code& error) {
  error_code ignored;
  socket.close(ignored);
  socket.open(address.protocol(), error);
  if (error) co_return;
  Alarm alarm(world, until, [&socket] {
    error_code unused;
    socket.cancel(unused);
  });
  co_await socket.async_connect(address, asio::redirect_error(asio::use_awaitable, error));
  const bool late = co_await alarm.stop();
  if (late && error) error = asio::error::timed_out;
}

Error refused_by_proxy(const Proxy& proxy, const std::string& name, unsigned status) {
  Error error(Code::unavailable, fmt::format("the proxy {} refused to connect to {}: status {}",
                                             proxy.endpoint.to_string(), name, status));
  if (status == 407) {
    return std::move(error)
        .with(Retry::never)
        .with_hint("the proxy requires a login: HTTPS_PROXY=http://NAME:PASSWORD@HOST:PORT");
  }
  return std::move(error).with_hint("check HTTPS_PROXY and NO_PROXY");
}

}  // namespace

Task<void> Pool::connect(const Context& context, Lease& lease) {
  if (!options_.socket.empty()) {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_TRY(lease->stream, connect_at(world_, options_.socket));
    ++stats_.connections;
    co_return Result<void>();
  }
  const MonoTime limit = world_.mono_now() + options_.connect_timeout;
  lease->limit = limit < context.deadline() ? TimeoutKind::connecting : TimeoutKind::deadline;
  lease->expires = std::min(limit, context.deadline());
  const Endpoint& to = lease->proxy != nullptr ? lease->proxy->endpoint : lease->endpoint;
  GODWIT_CO_TRY(tcp::socket socket, co_await connect_tcp(to, lease));
  ++stats_.connections;
  if (lease->endpoint.scheme == Scheme::http) {
    lease->stream = plain_stream(std::move(socket));
    co_return Result<void>();
  }
  if (lease->proxy != nullptr) GODWIT_CO_CHECK(co_await tunnel(lease, socket));
  co_return co_await secure(lease, std::move(socket));
}

Task<std::vector<tcp::endpoint>> Pool::resolve(const Endpoint& to, Lease& lease) {
  CancelSource aborted;
  const Context context = Context(world_).with_cancel(aborted.token());
  lease->interrupt = [&aborted] { aborted.cancel(); };
  if (lease->aborted) aborted.cancel();
  Result<Addresses> addresses = co_await names_.look_up(context, to.host);
  lease->interrupt = nullptr;
  if (lease->aborted) co_return fail(lease.explain("resolve", {}));
  if (!addresses)
    co_return fail(std::move(addresses).error().with_hint("check the host name of the endpoint"));
  // The address with the most recent timeout ends up last.
  for (const asio::ip::address& avoided : lease->host->avoided) {
    if (std::erase(*addresses, avoided) > 0) addresses->push_back(avoided);
  }
  std::vector<tcp::endpoint> endpoints;
  for (const asio::ip::address& address : *addresses) endpoints.emplace_back(address, to.port);
  co_return endpoints;
}

Task<tcp::socket> Pool::connect_tcp(const Endpoint& to, Lease& lease) {
  GODWIT_CO_TRY(const std::vector<tcp::endpoint> addresses, co_await resolve(to, lease));
  tcp::socket socket(world_.executor());
  lease->interrupt = [&socket] {
    error_code ignored;
    socket.close(ignored);
  };
  error_code error = asio::error::host_not_found;
  for (std::size_t i = 0; i < addresses.size() && error && !lease->aborted; ++i) {
    const MonoTime now = world_.mono_now();
    const auto left = static_cast<Duration::rep>(addresses.size() - i);
    // The host's last IP address gets all the remaining time, which the pool's watchdog enforces.
    const MonoTime until = left == 1
                               ? lease->expires + 1s
                               : now + std::min((lease->expires - now) / left, kAddressTimeout);
    if (addresses.size() > 1) lease->address = addresses[i].address();
    co_await try_address(world_, socket, addresses[i], until, error);
    if (error == asio::error::timed_out && lease->address) lease->host->avoid(*lease->address);
  }
  lease->interrupt = nullptr;
  if (error || lease->aborted) {
    const std::string proxy =
        lease->proxy == nullptr ? "" : fmt::format(" the proxy {} for", to.to_string());
    co_return fail(lease.explain("connect to" + proxy, error));
  }
  socket.set_option(tcp::no_delay(true), error);
  co_return std::move(socket);
}

Task<void> Pool::tunnel(Lease& lease, tcp::socket& socket) {
  Endpoint to = lease->endpoint;
  to.scheme = Scheme::http;  // for https, authority() would omit port 443, which CONNECT needs
  const std::string name = to.port == 80 ? to.authority() + ":80" : to.authority();
  std::string request = fmt::format("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\n", name);
  if (!lease->proxy->authorization.empty()) {
    request += fmt::format("Proxy-Authorization: {}\r\n", lease->proxy->authorization);
  }
  request += "\r\n";
  lease->interrupt = [&socket] {
    error_code ignored;
    socket.close(ignored);
  };
  error_code error;
  co_await asio::async_write(socket, asio::buffer(request),
                             asio::redirect_error(asio::use_awaitable, error));
  std::string response;
  while (!error && !response.ends_with("\r\n\r\n") && response.size() < kMaxHeadSize) {
    // Read byte by byte, to avoid consuming any of the TLS stream that follows the response.
    std::array<char, 1> byte{};
    co_await socket.async_read_some(asio::buffer(byte),
                                    asio::redirect_error(asio::use_awaitable, error));
    if (!error) response += byte[0];
  }
  lease->interrupt = nullptr;
  if (error || lease->aborted) {
    const std::string proxy = lease->proxy->endpoint.to_string();
    co_return fail(lease.explain(fmt::format("through the proxy {} to", proxy), error));
  }
  GODWIT_CO_TRY(const ResponseHead head, parse_response_head(response, HeadRequest::yes));
  if (head.status >= 200 && head.status < 300) co_return Result<void>();
  co_return fail(refused_by_proxy(*lease->proxy, name, head.status));
}

Task<void> Pool::secure(Lease& lease, tcp::socket socket) {
  Host& server = *lease->host;
  GODWIT_CO_CHECK(co_await load_tls(server.requested_tls, *server.tls));
  std::unique_ptr<TlsStream> stream = tls_stream(world_, std::move(socket), *server.tls->context,
                                                 lease->endpoint.host, server.session);
  TlsStream& tls = *stream;
  lease->stream = std::move(stream);
  // If the request was aborted while the TLS files loaded, no stream existed yet. Close it now.
  if (lease->aborted) lease->stream->close();
  const Result<void> shaken = co_await tls.handshake();
  if (lease->aborted) co_return fail(lease.explain("TLS with", {}));
  co_return shaken;
}

Task<void> Pool::load_tls(const TlsOptions& requested_tls, TlsContext& tls) {
  while (tls.loading) co_await tls.loaded.wait();
  std::string stamp = stamp_of(options_.tls) + stamp_of(requested_tls);
  if (tls.context && tls.stamp == stamp) co_return Result<void>();
  tls.loading = true;
  auto load = [&all = options_.tls, &requested_tls] { return make_tls(all, requested_tls); };
  Result<std::unique_ptr<asio::ssl::context>> loaded =
      co_await run_blocking(world_, std::move(load));
  tls.loading = false;
  tls.loaded.notify_all();
  // If the reload failed (say, on a half-written certificate), keep the old TLS context for now.
  if (!loaded && tls.context) co_return Result<void>();
  if (!loaded) co_return fail(std::move(loaded).error());
  tls.context = *std::move(loaded);
  tls.stamp = std::move(stamp);
  co_return Result<void>();
}

}  // namespace godwit::http
