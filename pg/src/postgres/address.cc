#include "postgres/address.h"

#include <fmt/format.h>
#include <libpq-fe.h>

#include <algorithm>
#include <filesystem>
#include <memory>

#include "postgres/errors.h"

namespace godwit::postgres {
namespace {

using Settings = std::vector<std::pair<std::string, std::string>>;
using LibpqOptions = std::unique_ptr<PQconninfoOption, void (*)(PQconninfoOption*)>;

/// Splits a comma-separated list as libpq does: "" yields one empty element.
std::vector<std::string> split(const std::string& list) {
  std::vector<std::string> parts(1);
  for (const char c : list) {
    if (c == ',') {
      parts.emplace_back();
    } else {
      parts.back() += c;
    }
  }
  return parts;
}

Result<Settings> parse(const std::string& text) {
  char* error_text = nullptr;
  const LibpqOptions options(PQconninfoParse(text.c_str(), &error_text), &PQconninfoFree);
  if (!options) {
    const std::string why = trim_newlines(error_text == nullptr ? "out of memory" : error_text);
    PQfreemem(error_text);
    return fail(
        Error(Code::invalid_argument, "invalid connection string: " + why)
            .with_hint("for example \"host=a port=5432 dbname=orders\" or postgres://a/orders"));
  }
  Settings settings;
  for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
    if (option->val != nullptr) settings.emplace_back(option->keyword, option->val);
  }
  return settings;
}

/// Returns libpq's default for `keyword`, including values from the environment.
std::string libpq_default(const std::string& keyword) {
  const LibpqOptions defaults(PQconndefaults(), &PQconninfoFree);
  for (const PQconninfoOption* each = defaults.get(); each != nullptr && each->keyword != nullptr;
       ++each) {
    if (keyword == each->keyword && each->val != nullptr) return each->val;
  }
  return "";
}

std::string port_of(const Address& address) {
  const std::string port = address.setting("port");
  return port.empty() ? libpq_default("port") : port;
}

std::string name_of(const Address& address) {
  std::string host = address.setting("host");
  if (host.empty()) host = address.setting("hostaddr");
  if (host.empty()) host = libpq_default("host");
  if (host.empty()) host = "localhost";
  return fmt::format("{}:{}", host, port_of(address));
}

}  // namespace

std::string Address::setting(const std::string& keyword) const {
  const auto found = std::ranges::find(settings, keyword, &Settings::value_type::first);
  return found == settings.end() ? "" : found->second;
}

void Address::set(const std::string& keyword, const std::string& value) {
  std::erase_if(settings, [&](const auto& each) { return each.first == keyword; });
  settings.emplace_back(keyword, value);
}

Address Address::moved_to(const std::string& host, std::uint16_t port) const {
  Address other = *this;
  std::erase_if(other.settings, [](const auto& each) { return each.first == "hostaddr"; });
  other.set("host", host);
  other.set("port", std::to_string(port));
  other.name = name_of(other);
  return other;
}

std::string Address::connection_string() const {
  Address shown = *this;
  std::erase_if(shown.settings, [](const auto& each) { return each.first == "password"; });
  return shown.secret_connection_string();
}

std::string Address::secret_connection_string() const {
  std::string text;
  for (const auto& [keyword, value] : settings) {
    text += fmt::format("{}{}='", text.empty() ? "" : " ", keyword);
    for (const char c : value) {
      if (c == '\\' || c == '\'') text += '\\';
      text += c;
    }
    text += "'";
  }
  return text;
}

bool is_given(const Address& address, const std::string& keyword) {
  return !address.setting(keyword).empty() || !address.setting("service").empty() ||
         !libpq_default(keyword).empty();
}

Address with_local_socket(Address address, const std::string& directory) {
  if (is_given(address, "host") || is_given(address, "hostaddr")) return address;
  std::error_code error;
  if (std::filesystem::exists(fmt::format("{}/.s.PGSQL.{}", directory, port_of(address)), error)) {
    address.set("host", directory);
  }
  return address;
}

Result<std::vector<Address>> parse_servers(const std::vector<std::string>& texts) {
  std::vector<Address> servers;
  for (const std::string& text : texts) {
    GODWIT_TRY(Settings settings, parse(text));
    const Address multi_host{.name = "", .settings = std::move(settings)};
    const std::vector<std::string> hosts = split(multi_host.setting("host"));
    const std::vector<std::string> addresses = split(multi_host.setting("hostaddr"));
    const std::vector<std::string> ports = split(multi_host.setting("port"));
    const std::size_t count = std::max(hosts.size(), addresses.size());
    if (ports.size() != 1 && ports.size() != count) {
      return fail(
          Code::invalid_argument,
          fmt::format("{} ports for {} hosts in one connection string", ports.size(), count));
    }
    for (std::size_t i = 0; i < count; ++i) {
      Address server = multi_host;
      if (hosts.size() == count) server.set("host", hosts[i]);
      if (addresses.size() == count) server.set("hostaddr", addresses[i]);
      server.set("port", ports[ports.size() == 1 ? 0 : i]);
      std::erase_if(server.settings, [](const auto& each) { return each.second.empty(); });
      server.name = name_of(server);
      servers.push_back(std::move(server));
    }
  }
  return servers;
}

}  // namespace godwit::postgres
