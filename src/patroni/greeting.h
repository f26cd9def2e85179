#pragma once

#include <cstdint>
#include <string>
#include <string_view>

/// What a client of PostgreSQL says first, and how it is refused:
/// https://www.postgresql.org/docs/current/protocol-message-formats.html
namespace godwit::patroni {

enum class Greeting : std::uint8_t {
  start,       ///< user and database; the server asks for the password next
  encryption,  ///< asks whether the server takes TLS or GSSAPI; what follows depends on the answer
  cancel,      ///< ends the query of another session, and is answered by the end of the connection
  unknown      ///< TLS at once, or another protocol: for the server to judge
};

/// So many bytes tell what it is.
constexpr std::size_t kGreetingHead = 8;
/// No greeting is longer; PostgreSQL's own limit.
constexpr std::size_t kLongestGreeting = 10'000;

[[nodiscard]] Greeting greeting_of(std::string_view head);
/// With the head; of an unknown one the head only, as its end is not known.
[[nodiscard]] std::size_t greeting_size(std::string_view head);

/// An ErrorResponse that ends the session. `state`: SQLSTATE.
[[nodiscard]] std::string refusal(std::string_view state, std::string_view message,
                                  std::string_view hint);

}  // namespace godwit::patroni
