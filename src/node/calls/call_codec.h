#pragma once

#include <array>
#include <bit>
#include <boost/pfr/core.hpp>
#include <stop_token>
#include <string>
#include <tuple>
#include <type_traits>

#include "base/described.h"
#include "base/public_enums.h"
#include "world/body.h"

// Encodes the arguments and results of calls (calls.h) in the format of base/described.h. A struct
// needs no description: all its fields travel, so a new field cannot be forgotten. Instead, both
// sides of a call compare the `layout` of its types.
namespace godwit::node::codec {

/// A field that has a meaning only in its own process, and is not sent.
template <class T>
concept Local =
    std::is_pointer_v<T> || std::same_as<T, std::stop_token> || std::same_as<T, ProgressSink>;
template <class T>
concept Bitwise = std::same_as<T, double> || std::same_as<T, DurationHistogram>;
template <class T>
concept Scalar = std::is_integral_v<T> || std::is_enum_v<T> || std::same_as<T, std::string> ||
                 requires { typename T::period; };
template <class T>
concept Optional = requires(T value) { value.has_value(); };
template <class T>
concept Map = requires { typename T::mapped_type; };

void add_error(Packer& packer, const Error& error);
[[nodiscard]] bool read_error(Unpacker& packed, std::optional<Error>& error);

/// Calls `visit` with all elements of a tuple, or all fields of a struct.
template <class T, class Visit>
auto with_fields(T& value, Visit visit) {
  if constexpr (std::is_aggregate_v<T>) {
    return std::apply(visit, boost::pfr::structure_tie(value));
  } else {
    return std::apply(visit, value);
  }
}

template <class T>
void add(Packer& packer, const T& value) {
  if constexpr (std::same_as<T, Error>) {
    add_error(packer, value);
  } else if constexpr (Bitwise<T>) {
    pack_into(packer, std::bit_cast<std::array<std::uint64_t, sizeof(T) / 8>>(value));
  } else if constexpr (Scalar<T> || Map<T>) {
    pack_into(packer, value);
  } else if constexpr (Optional<T>) {
    pack_into(packer, value.has_value());
    if (value) add(packer, *value);
  } else if constexpr (std::ranges::range<T>) {
    pack_into(packer, value.size());
    for (const auto& element : value) add(packer, element);
  } else if constexpr (!Local<T>) {
    with_fields(value, [&](const auto&... fields) { (add(packer, fields), ...); });
  }
}

/// Returns false on malformed input. `value` must be default-constructed.
template <class T>
[[nodiscard]] bool read(Unpacker& packed, T& value) {
  bool is_read = true;
  if constexpr (std::same_as<T, std::optional<Error>>) {
    is_read = packed.number() == 0 || read_error(packed, value);
  } else if constexpr (Bitwise<T>) {
    std::array<std::uint64_t, sizeof(T) / 8> words{};
    is_read = packed.number() == words.size();
    for (std::uint64_t& word : words) word = packed.number();
    value = std::bit_cast<T>(words);
  } else if constexpr (Scalar<T> || Map<T>) {
    is_read = unpack_from(packed, value);
  } else if constexpr (Optional<T>) {
    is_read = packed.number() == 0 || read(packed, value.emplace());
  } else if constexpr (std::ranges::range<T>) {
    for (std::uint64_t left = packed.number(); left > 0 && is_read; --left)
      is_read = read(packed, value.emplace_back());
  } else if constexpr (!Local<T>) {
    is_read = with_fields(value, [&](auto&... fields) { return (read(packed, fields) && ...); });
  }
  return is_read && !packed.is_broken();
}

/// Returns a text that changes if a field of T is added, removed or given another type, or if an
/// enum changes.
template <class T>
[[nodiscard]] std::string layout() {
  if constexpr (std::is_void_v<T> || Local<T>) {
    return "";
  } else if constexpr (std::is_enum_v<T>) {
    return pack(enum_names<T>());
  } else if constexpr (std::same_as<T, std::string>) {
    return "s";
  } else if constexpr (std::same_as<T, Error>) {
    return "e";
  } else if constexpr (Map<T>) {
    return "m" + layout<typename T::key_type>() + layout<typename T::mapped_type>();
  } else if constexpr (Scalar<T> || Bitwise<T>) {
    return (Scalar<T> ? "n" : "b") + std::to_string(sizeof(T));
  } else if constexpr (Optional<T> || std::ranges::range<T>) {
    return (Optional<T> ? "?" : "*") + layout<typename T::value_type>();
  } else {
    const T sample{};
    return with_fields(sample, []<class... Field>(const Field&...) {
      return (std::string("(") + ... + layout<Field>()) + ")";
    });
  }
}

template <class... T>
[[nodiscard]] std::string encode(const T&... values) {
  Packer packer;
  (add(packer, values), ...);
  return packer.take();
}

[[nodiscard]] Error malformed();

/// Errors: corrupted.
template <class T>
[[nodiscard]] Result<T> decode(std::string_view text) {
  Unpacker packed(text);
  Result<T> value;
  if constexpr (!std::is_void_v<T>) {
    if (!read(packed, *value)) return fail(malformed());
  }
  if (!packed.is_complete()) return fail(malformed());
  return value;
}

/// One part of an HTTP body. A request is a `value` with the arguments, followed by the bytes of an
/// upload. A response is any number of updates, and then one frame of another kind.
struct Frame {
  enum class Kind : char {
    update = '.',
    value = '+',
    error = '-',
    declined = '!'  ///< an error of this server, after which another server may take the call
  };
  Kind kind = Kind::value;
  std::string payload;

  /// Returns the kind, the payload's size in 8 decimal digits, and the payload.
  [[nodiscard]] std::string bytes() const;
  /// Errors: those of `body`; corrupted, also if the payload exceeds `max_size`.
  [[nodiscard]] static Task<Frame> read_from(Body& body, Bytes max_size);
};
inline constexpr Bytes kMaxFrameSize = 64 * kMiB;

}  // namespace godwit::node::codec
