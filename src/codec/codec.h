#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <boost/pfr/core.hpp>
#include <span>
#include <stop_token>
#include <string>
#include <tuple>
#include <type_traits>
#include <vector>

#include "base/public_enums.h"
#include "world/body.h"

// Encodes the arguments and results of calls as Protocol Buffers messages. The C++ types
// are the schema, so a new field cannot be forgotten:
//
//   struct, argument list         a message, whose Nth member has the field number N
//   integer, bool, enum, time     a varint
//   generated message             itself
//   optional, vector, map         an optional or a repeated field; a map's entry is a message
//
// Other fields are omitted if they are zero or empty, and are read as such if they are missing. A
// release may therefore append a member whose zero means the old behaviour.
namespace godwit::codec {

/// A field that has a meaning only in its own process, and is not sent.
template <class T>
concept Local =
    std::is_pointer_v<T> || std::same_as<T, std::stop_token> || std::same_as<T, ProgressSink>;
template <class T>
concept Optional = requires(T value) { value.has_value(); };
template <class T>
concept Generated = requires(T value) { value.SerializeAsString(); };
template <class T>
concept Repeated = std::ranges::range<T> && !std::same_as<T, std::string>;

/// One occurrence of a field in a message.
struct Field {
  enum class Type : std::uint8_t { missing, varint, fixed64, bytes };
  std::uint32_t number = 0;
  Type type = Type::missing;
  std::uint64_t integer = 0;
  std::string_view bytes = {};
};
enum class IfZero : std::uint8_t { omit, keep };
void append(std::string& message, const Field& field, IfZero if_zero);

// These classes have private members, and travel as the following messages.
struct ErrorMessage {
  std::string basics;  ///< see http::encode_error
  std::uint8_t outcome = 0;
  Where where;
  std::string setting;
  std::optional<std::chrono::milliseconds> retry_after;
};
struct HistogramMessage {
  std::vector<std::uint64_t> words;
};
[[nodiscard]] ErrorMessage to_message(const Error& error);
[[nodiscard]] HistogramMessage to_message(const DurationHistogram& histogram);

/// Calls `visit` with all elements of a tuple, or all fields of a struct.
template <class T, class Visit>
auto with_fields(T& value, Visit visit) {
  if constexpr (Repeated<std::remove_const_t<T>>) {
    return visit(value);  // an optional list needs a message of its own
  } else if constexpr (std::is_aggregate_v<T>) {
    return std::apply(visit, boost::pfr::structure_tie(value));
  } else {
    return std::apply(visit, value);
  }
}

/// Returns a message with `members` as its fields.
template <class... T>
[[nodiscard]] std::string encode(const T&... members);

template <class T>
void add_value(std::string& message, std::uint32_t number, const T& value, IfZero if_zero) {
  using enum Field::Type;
  if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
    append(message, {number, varint, static_cast<std::uint64_t>(value)}, if_zero);
  } else if constexpr (std::same_as<T, double>) {
    append(message, {number, fixed64, std::bit_cast<std::uint64_t>(value)}, if_zero);
  } else if constexpr (std::same_as<T, std::string>) {
    append(message, {number, bytes, 0, value}, if_zero);
  } else if constexpr (Generated<T>) {
    add_value(message, number, value.SerializeAsString(), if_zero);
  } else if constexpr (requires { typename T::clock; }) {
    add_value(message, number, value.time_since_epoch(), if_zero);
  } else if constexpr (requires { typename T::period; }) {
    add_value(message, number, value.count(), if_zero);
  } else if constexpr (std::same_as<T, Error> || std::same_as<T, DurationHistogram>) {
    add_value(message, number, to_message(value), if_zero);
  } else {
    const auto nested = [](const auto&... members) { return codec::encode(members...); };
    add_value(message, number, with_fields(value, nested), if_zero);
  }
}

template <class T>
void add_member(std::string& message, std::uint32_t number, const T& member) {
  if constexpr (Optional<T>) {
    if (member) add_value(message, number, *member, IfZero::keep);
  } else if constexpr (Repeated<T>) {
    for (const auto& element : member) add_value(message, number, element, IfZero::keep);
  } else if constexpr (!Local<T>) {
    add_value(message, number, member, IfZero::omit);
  }
}

template <class... T>
std::string encode(const T&... members) {
  std::string message;
  [[maybe_unused]] std::uint32_t number = 0;
  (add_member(message, ++number, members), ...);
  return message;
}

[[nodiscard]] Error malformed();

/// Reads one message into structs, and keeps the first error. Two bytes can stand for a large empty
/// struct, so a message is malformed if its lists would take more than `memory_for` its size.
class Decoder {
 public:
  enum class UnknownFields : std::uint8_t { skip, reject };

  [[nodiscard]] static constexpr Bytes memory_for(Bytes size) {
    return std::min(kMiB + 64 * size, 256 * kMiB);
  }

  Decoder(UnknownFields unknown, Bytes size) : unknown_(unknown), memory_(memory_for(size)) {}

  template <class... T>
  void read(std::string_view message, T&... members) {
    const std::vector<Field> fields = split(message, sizeof...(T));
    [[maybe_unused]] std::uint32_t number = 0;
    (read_member(with_number(fields, ++number), members), ...);
    memory_ += fields.size() * sizeof(Field);
  }
  [[nodiscard]] const Result<void>& result() const { return result_; }

 private:
  using Fields = std::span<const Field>;

  template <class T>
  void read_member(Fields fields, T& member) {
    if constexpr (Optional<T>) {
      member.reset();
      if (!fields.empty()) read_value(fields.back(), member.emplace());
    } else if constexpr (requires { typename T::mapped_type; }) {
      std::vector<std::pair<typename T::key_type, typename T::mapped_type>> entries;
      read_member(fields, entries);
      if (take_memory(entries.size() * sizeof(typename T::value_type)))
        member = T(std::move_iterator(entries.begin()), std::move_iterator(entries.end()));
    } else if constexpr (Repeated<T>) {
      member.clear();
      if (!take_memory(fields.size() * sizeof(typename T::value_type))) return;
      member.reserve(fields.size());
      for (const Field& field : fields) read_value(field, member.emplace_back());
    } else if constexpr (!Local<T>) {
      read_value(fields.empty() ? Field() : fields.back(), member);
    }
  }
  void read_member(Fields fields, std::optional<Error>& error);
  void read_member(Fields fields, DurationHistogram& histogram);

  template <class T>
  void read_value(const Field& field, T& value) {
    using enum Field::Type;
    if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
      value = static_cast<T>(as(varint, field).integer);
      require(static_cast<std::uint64_t>(value) == field.integer);
      if constexpr (std::is_enum_v<T>) {
        if (enum_name(value).empty()) reject_as_newer();
      }
    } else if constexpr (std::same_as<T, double>) {
      value = std::bit_cast<double>(as(fixed64, field).integer);
    } else if constexpr (std::same_as<T, std::string>) {
      value = as(bytes, field).bytes;
    } else if constexpr (Generated<T>) {
      const std::string_view message = as(bytes, field).bytes;
      require(value.ParseFromArray(message.data(), static_cast<int>(message.size())));
    } else if constexpr (requires { typename T::period; }) {
      using Ticks = std::chrono::duration<typename T::rep, typename T::period>;
      value = T(Ticks(static_cast<typename T::rep>(as(varint, field).integer)));
    } else {
      with_fields(value, [&](auto&... members) { this->read(as(bytes, field).bytes, members...); });
    }
  }

  /// Returns the fields with the numbers 1 to `known`, sorted by number.
  [[nodiscard]] std::vector<Field> split(std::string_view message, std::size_t known);
  [[nodiscard]] static Fields with_number(Fields sorted, std::uint32_t number);
  /// Returns `field`, and records an error if it has another type.
  const Field& as(Field::Type type, const Field& field);
  /// Returns false after any error, and records one if less than `size` remains.
  [[nodiscard]] bool take_memory(Bytes size);
  void require(bool is_well_formed);
  void reject_as_newer();

  const UnknownFields unknown_;
  Bytes memory_;  ///< that remains
  Result<void> result_;
};

/// Reads the output of `encode(value)`, and skips the fields of a newer release.
/// Errors: corrupted; unsupported for an unknown enumerator.
template <class T>
[[nodiscard]] Result<T> decode(std::string_view message) {
  Decoder decoder(Decoder::UnknownFields::skip, message.size());
  Result<T> value;
  if constexpr (!std::is_void_v<T>) decoder.read(message, *value);
  GODWIT_CHECK(decoder.result());
  return value;
}

/// Reads the output of `encode(arguments...)`. A server must not ignore an option such as
/// `dry_run`. Errors: those of `decode`; unsupported if a field of a newer release is set.
template <class Tuple>
[[nodiscard]] Result<Tuple> decode_arguments(std::string_view message) {
  Decoder decoder(Decoder::UnknownFields::reject, message.size());
  Tuple arguments;
  std::apply([&](auto&... each) { decoder.read(message, each...); }, arguments);
  GODWIT_CHECK(decoder.result());
  return arguments;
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

}  // namespace godwit::codec
