#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"

namespace godwit::postgres {

/// How far a call came that failed.
enum class Reached : std::uint8_t {
  nobody,  ///< there was no answer
  server   ///< it answers, and refuses
};

/// One server, and how to log in there.
struct Address {
  std::string name;  ///< "HOST:PORT", for people; has no secrets
  std::vector<std::pair<std::string, std::string>> settings;  ///< of libpq

  /// What libpq is told of `keyword`, or "".
  [[nodiscard]] std::string setting(const std::string& keyword) const;
  void set(const std::string& keyword, const std::string& value);
  /// For programs that take a connection string. Without the password, which others would see.
  [[nodiscard]] std::string connection_string() const;
};

/// Whether the address, a service that it names, or the environment may give `keyword` a value.
[[nodiscard]] bool is_given(const Address& address, const std::string& keyword);

/// Where nobody has named a host and `directory` has the socket of that port, names it as the host.
/// The servers of Debian and Red Hat listen there; the libpq of our releases looks in /tmp only.
[[nodiscard]] Address with_local_socket(Address address,
                                        const std::string& directory = "/var/run/postgresql");

/// Reads connection strings and URLs of libpq; several hosts in one are several servers.
/// Failure: invalid_argument, in libpq's own words.
[[nodiscard]] Result<std::vector<Address>> parse_servers(const std::vector<std::string>& texts);

}  // namespace godwit::postgres
