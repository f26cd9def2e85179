#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"

namespace godwit::postgres {

/// Whether a failed call reached the server.
enum class Reached : std::uint8_t {
  nobody,  ///< no response
  server   ///< the server responded with an error
};

/// The address and login settings of one server.
struct Address {
  std::string name;  ///< "HOST:PORT" for display; contains no secrets
  std::vector<std::pair<std::string, std::string>> settings;  ///< libpq keywords and values

  /// Returns the value of a libpq keyword, or "".
  [[nodiscard]] std::string setting(const std::string& keyword) const;
  void set(const std::string& keyword, const std::string& value);
  /// Returns a connection string for a command line. Omits the password, which `ps` would expose.
  [[nodiscard]] std::string connection_string() const;
  /// Returns a connection string with all settings, including the password.
  [[nodiscard]] std::string secret_connection_string() const;
  /// Returns the address of another server that accepts the same login.
  [[nodiscard]] Address moved_to(const std::string& host, std::uint16_t port) const;
};

/// Returns true if `keyword` may be set by the address, its `service`, or the environment.
[[nodiscard]] bool is_given(const Address& address, const std::string& keyword);

/// If no host is set and `directory` contains a socket for the port, uses that socket. Debian and
/// Red Hat put the socket there, but the libpq in our release builds only searches /tmp.
[[nodiscard]] Address with_local_socket(Address address,
                                        const std::string& directory = "/var/run/postgresql");

/// Parses libpq connection strings and URLs. A multi-host string yields one address per host.
/// Errors: invalid_argument with libpq's message.
[[nodiscard]] Result<std::vector<Address>> parse_servers(const std::vector<std::string>& texts);

}  // namespace godwit::postgres
