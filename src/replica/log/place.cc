#include "replica/log/place.h"

#include <fmt/core.h>

#include "base/integer.h"
#include "replica/log/log.pb.h"

namespace godwit::log {

std::string name_of(const Place& place) {
  return fmt::format("{:016x}-{:016x}-{:016x}", place.run.generation, place.run.id, place.number);
}

std::optional<Place> parse_place(std::string_view name) {
  constexpr std::size_t kDigits = 16;
  if (name.size() != 3 * kDigits + 2) return std::nullopt;
  const auto field = [name](std::size_t index) {
    return parse_integer<std::uint64_t>(name.substr(index * (kDigits + 1), kDigits), 16)
        .value_or(0);
  };
  const Place place{{field(0), field(1)}, field(2)};
  return name_of(place) == name ? std::optional(place) : std::nullopt;
}

Place from_message(const format::Place& message) {
  return {{message.generation(), message.run_id()}, message.number()};
}

format::Place to_message(const Place& place) {
  format::Place message;
  message.set_generation(place.run.generation);
  message.set_run_id(place.run.id);
  message.set_number(place.number);
  return message;
}

}  // namespace godwit::log
