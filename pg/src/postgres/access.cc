#include "postgres/access.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>

namespace godwit::postgres {
namespace {

using Json = nlohmann::json;

struct IpAddress {
  int family = 0;
  std::array<unsigned char, 16> bytes{};  ///< IPv4 uses the first four bytes
};

std::optional<IpAddress> parse_ip(const std::string& text) {
  IpAddress address;
  for (const int family : {AF_INET, AF_INET6}) {
    address.family = family;
    if (::inet_pton(family, text.c_str(), address.bytes.data()) == 1) return address;
  }
  return std::nullopt;
}

/// Returns true if `rule` may match `from`. Rules without a netmask (`all`, `samehost`, `samenet`,
/// host names) count as matches: only the server can evaluate them, and they often match a proxy.
bool matches(const Json& rule, const std::string& from) {
  const auto network = parse_ip(text_of(rule, "address"));
  const auto mask = parse_ip(text_of(rule, "netmask"));
  const auto address = parse_ip(from);
  if (!network || !mask || !address) return true;
  if (network->family != address->family) return false;
  for (std::size_t i = 0; i < address->bytes.size(); ++i) {
    if (((network->bytes[i] ^ address->bytes[i]) & mask->bytes[i]) != 0) return false;
  }
  return true;
}

bool has(const Json& rule, const char* list, const char* word) {
  const auto found = rule.find(list);
  return found != rule.end() && std::ranges::find(*found, Json(word)) != found->end();
}

/// Returns true if `rule` shadows later rules, since the first matching rule wins.
bool hides_all_below(const Json& rule) {
  return text_of(rule, "type") == "host" && has(rule, "databases", "all") &&
         has(rule, "users", "all");
}

std::string joined(const Json& rule, const char* list) {
  return fmt::format("{}", fmt::join(rule.value(list, std::vector<std::string>()), ","));
}

std::string line_of(const Json& rule) {
  const std::string mask = text_of(rule, "netmask");
  return fmt::format("line {}: {} {} {} {}{} trust", rule.value("line", 0), text_of(rule, "type"),
                     joined(rule, "databases"), joined(rule, "users"), text_of(rule, "address"),
                     mask.empty() ? "" : " " + mask);
}

}  // namespace

std::vector<std::string> trusting_lines(const Json& rules,
                                        const std::vector<std::string>& addresses) {
  std::vector<std::string> lines;
  for (const std::string& address : addresses) {
    bool is_hidden = false;  // an `all` rule shadows later rules, except replication rules
    for (const Json& rule : rules) {
      if (!matches(rule, address)) continue;
      const bool counts = !is_hidden || has(rule, "databases", "replication");
      if (counts && text_of(rule, "method") == "trust") {
        const std::string line = line_of(rule);
        if (std::ranges::find(lines, line) == lines.end()) lines.push_back(line);
      }
      is_hidden = is_hidden || hides_all_below(rule);
    }
  }
  return lines;
}

bool is_loopback(const std::string& address) {
  return address.starts_with("127.") || address == "::1";
}

}  // namespace godwit::postgres
