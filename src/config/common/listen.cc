// Parses and checks listen addresses.
#include <fmt/format.h>

#include <boost/asio/ip/address.hpp>

#include "base/integer.h"
#include "config/common/config.h"

namespace godwit::config {

bool ListenAt::is_loopback() const {
  return address.starts_with("127.") || address == "::1" || address == "0:0:0:0:0:0:0:1";
}

std::string ListenAt::to_string() const {
  return address.contains(':') ? fmt::format("[{}]:{}", address, port)
                               : fmt::format("{}:{}", address, port);
}

ListenAt listen_for(const std::string& host, std::uint16_t port) {
  ListenAt at{.address = host == "localhost" ? "127.0.0.1" : host, .port = port};
  if (!at.is_loopback()) at.address = host.contains(':') ? "::" : "0.0.0.0";
  return at;
}

Result<ListenAt> parse_listen(const std::string& text) {
  const std::size_t colon = text.rfind(':');
  const auto invalid_address = [](std::string_view part, std::string_view problem) {
    return fail(Error(Code::invalid_argument, fmt::format("'{}' {}", part, problem))
                    .with_hint("such as 127.0.0.1:7070 or [::1]:7070"));
  };
  if (colon == std::string::npos) return invalid_address(text, "has no port");
  ListenAt at{.address = text.substr(0, colon)};
  if (at.address.starts_with('[') && at.address.ends_with(']')) {
    at.address = at.address.substr(1, at.address.size() - 2);
  }
  if (at.address == "localhost") at.address = "127.0.0.1";
  boost::system::error_code parse_error;
  asio::ip::make_address(at.address, parse_error);
  if (parse_error) return invalid_address(at.address, "is not an IP address");
  const std::string port = text.substr(colon + 1);
  if (!parse_integer_into(port, at.port)) return invalid_address(port, "is not a valid port");
  return at;
}

Result<void> check_listen_security(const ApiConfig& api) {
  GODWIT_TRY(const ListenAt at, parse_listen(api.listen));
  if (at.is_loopback() || !api.operate_token.empty()) return {};
  return fail(Error(Code::invalid_argument,
                    fmt::format("api.listen: {} is reachable from other hosts, but no token is set",
                                api.listen))
                  .with_hint("set api.operate_token, or listen on 127.0.0.1"));
}

}  // namespace godwit::config
