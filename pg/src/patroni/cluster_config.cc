#include "patroni/cluster_config.h"

#include <fmt/format.h>

#include <algorithm>

namespace godwit::patroni {
namespace {

/// Converts the shorthand "a:5432" to a libpq connection string.
std::string connection_string(const std::string& server) {
  const std::size_t colon = server.rfind(':');
  const bool is_libpq_syntax = server.find_first_of("=/") != std::string::npos;
  if (is_libpq_syntax) return server;
  if (colon == std::string::npos) return "host=" + server;
  return fmt::format("host={} port={}", server.substr(0, colon), server.substr(colon + 1));
}

}  // namespace

std::vector<std::string> connection_strings(const ClusterConfig& config) {
  std::vector<std::string> texts;
  std::ranges::transform(config.servers, std::back_inserter(texts), connection_string);
  return texts;
}

Result<std::vector<postgres::Address>> addresses_of(const ClusterConfig& config) {
  auto addresses = postgres::parse_servers(connection_strings(config));
  if (!addresses)
    return fail(std::move(addresses).error().with_context("servers").with_setting("servers"));
  return addresses;
}

Result<void> check(const ClusterConfig& config) {
  GODWIT_CHECK(addresses_of(config));
  for (const std::string& endpoint : config.etcd.endpoints) {
    const auto url = http::parse_url(endpoint);
    if (!url) return fail(Error(url.error()).with_context("etcd").with_setting("etcd"));
  }
  const ProxyOptions& proxy = config.proxy;
  if (!proxy.read_write.empty() && proxy.read_write == proxy.read_only) {
    return fail(Error(Code::invalid_argument,
                      fmt::format("read_only: {} is already used by read_write", proxy.read_only))
                    .with_setting("read_only")
                    .with_hint("use two different ports"));
  }
  return {};
}

}  // namespace godwit::patroni
