#pragma once

#include <algorithm>
#include <boost/preprocessor/seq/for_each.hpp>
#include <boost/preprocessor/tuple/enum.hpp>
#include <boost/preprocessor/tuple/to_seq.hpp>
#include <limits>
#include <type_traits>
#include <utility>

#include "base/reason.h"
#include "peers/codec_enums.h"

/// Copies the members of a struct to and from the fields of the same names in a generated message.
/// The lite runtime has no reflection, so macros spell out the accessors. Only for codec.cc.
namespace godwit::peers::codec {

/// Names the `Message` for T, and has the functions `write` and `read`. See GODWIT_MAP.
template <class T>
struct Mapping;

/// Returns the lowest protocol version whose nodes handle the direct members of `value` correctly.
/// codec.cc specializes this function for each type with a field that is marked "requires".
template <class T>
std::uint32_t required_protocol(const T& /*value*/) {
  return kProtocols.oldest;
}

template <class T>
concept Nullable = requires(T value) { value.reset(); };
template <class T>
concept Repeated = requires(T field) { field.Add(); };

/// Returns false for a value that is represented by the absence of its field.
template <class T>
bool is_sent(const T& value) {
  if constexpr (Nullable<T>) return static_cast<bool>(value);
  if constexpr (requires { value.empty(); }) return !value.empty();
  return true;
}

/// Converts `value` for a numeric or enum field. A field that is too narrow is a compile error.
template <class Field, class T>
Field to_scalar(const T& value) {
  if constexpr (Nullable<T>) {
    return to_scalar<Field>(*value);
  } else if constexpr (std::is_enum_v<T>) {
    return static_cast<Field>(wire_number(value));
  } else if constexpr (requires { value.time_since_epoch(); }) {
    return value.time_since_epoch().count();
  } else if constexpr (std::is_same_v<T, Duration>) {
    return value.count();
  } else if constexpr (std::is_same_v<T, HybridTime>) {
    return value.value;
  } else {
    return Field{value};
  }
}

/// Fills the fields of one message.
struct Writer {
  std::uint32_t required = kProtocols.oldest;  ///< by everything that has been written

  template <class T, class Field>
  void write(const T& value, Field& field) {
    if constexpr (std::is_same_v<T, Field>) {
      field = value;
    } else if constexpr (Nullable<T>) {
      write(*value, field);
    } else if constexpr (std::is_same_v<T, catalog::VersionVector>) {
      write(value.dots(), field);
    } else if constexpr (Repeated<Field>) {
      for (const auto& element : value) write(element, *field.Add());
    } else {
      Mapping<T>::write(*this, value, field);
    }
  }
  static void write(const std::pair<const std::string, std::string>& value, wire::Pair& field) {
    field.set_name(value.first);
    field.set_value(value.second);
  }
  static void write(const Error& error, wire::Error& field) {
    field.set_code(to_scalar<wire::Code>(error.code()));
    field.set_message(error.message());
    field.set_hint(error.hint());
    field.set_may_retry(error.retry() == Retry::later);
    field.set_outcome(to_scalar<wire::Outcome>(error.outcome()));
    field.set_reason(std::string(to_string(error.reason())));
    field.set_service_code(error.service_code());
  }
};

/// Reads the fields of one message into default-constructed values.
struct Reader {
  bool has_unknown_enum = false;  ///< and the enum has no substitute

  template <class Field, class T>
  void read(const Field& field, T& value) {
    if constexpr (std::is_same_v<T, Field>) {
      value = field;
    } else if constexpr (Nullable<T>) {
      read(field, value.emplace());
    } else if constexpr (std::is_enum_v<T>) {
      value = enum_of<T>(field);
    } else if constexpr (requires { value.time_since_epoch(); }) {
      value = T(typename T::duration(field));
    } else if constexpr (std::is_integral_v<Field>) {
      value = T{field};
    } else if constexpr (Repeated<Field>) {
      for (const auto& element : field) add(element, value);
    } else {
      Mapping<T>::read(*this, field, value);
    }
  }
  template <class Field, class T>
  void read(const Field& field, std::shared_ptr<const T>& value) {
    auto created = std::make_shared<T>();
    read(field, *created);
    value = std::move(created);
  }
  void read(const wire::Error& field, std::optional<Error>& error) {
    error = Error(enum_of<Code>(field.code()), field.message())
                .with(received_reason(field.reason()))
                .with_service_code(field.service_code())
                .with_hint(field.hint())
                .with(field.may_retry() ? Retry::later : Retry::never)
                .with(enum_of<Outcome>(field.outcome()));
  }

 private:
  template <class Field, class T>
  void add(const Field& field, std::vector<T>& values) {
    read(field, values.emplace_back());
  }
  static void add(const std::string& field, std::set<std::string>& values) { values.insert(field); }
  static void add(const wire::Pair& field, std::map<std::string, std::string>& values) {
    values[field.name()] = field.value();
  }
  static void add(const wire::Dot& field, catalog::VersionVector& clock) {
    clock.raise({.replica = field.replica(), .counter = field.counter()});
  }

  template <class E>
  E enum_of(int number) {
    for (int i = 0; number != kNoNumber && i <= std::numeric_limits<std::uint8_t>::max(); ++i) {
      if (wire_number(static_cast<E>(i)) == number) return static_cast<E>(i);
    }
    if (!kSubstitute<E>) has_unknown_enum = true;
    return kSubstitute<E>.value_or(E());
  }
};

/// The Mapping of a vector to a message with the field `items`.
template <class List>
struct ListMapping {
  using Message = List;
  static void write(Writer& writer, const auto& from, List& to) {
    writer.write(from, *to.mutable_items());
  }
  static void read(Reader& reader, const List& from, auto& to) { reader.read(from.items(), to); }
};

}  // namespace godwit::peers::codec

#define GODWIT_WRITE_FIELD(r, data, name)                                     \
  if (is_sent(from.name)) {                                                   \
    if constexpr (requires { to.BOOST_PP_CAT(mutable_, name)(); }) {          \
      writer.write(from.name, *to.BOOST_PP_CAT(mutable_, name)());            \
    } else {                                                                  \
      to.BOOST_PP_CAT(set_, name)(to_scalar<decltype(to.name())>(from.name)); \
    }                                                                         \
  }

#define GODWIT_READ_FIELD(r, data, name)                                      \
  if constexpr (requires { from.BOOST_PP_CAT(has_, name)(); }) {              \
    if (from.BOOST_PP_CAT(has_, name)()) reader.read(from.name(), to.name);   \
  } else {                                                                    \
    static_assert(!Nullable<decltype(to.name)>, "mark the field `optional`"); \
    reader.read(from.name(), to.name);                                        \
  }

#define GODWIT_MAP_MEMBERS(Type, Name, sent, ...)                               \
  template <>                                                                   \
  struct Mapping<Type> {                                                        \
    using Message = wire::Name;                                                 \
    static void count_members(const Type& all) {                                \
      [[maybe_unused]] const auto& [__VA_ARGS__] = all;                         \
    }                                                                           \
    static void write(Writer& writer, const auto& from, auto& to) {             \
      writer.required = std::max(writer.required, required_protocol(from));     \
      BOOST_PP_SEQ_FOR_EACH(GODWIT_WRITE_FIELD, _, BOOST_PP_TUPLE_TO_SEQ(sent)) \
    }                                                                           \
    static void read(Reader& reader, const auto& from, auto& to) {              \
      BOOST_PP_SEQ_FOR_EACH(GODWIT_READ_FIELD, _, BOOST_PP_TUPLE_TO_SEQ(sent))  \
    }                                                                           \
  }

/// Maps the struct `Type` to the message `Name`. Does not compile unless `sent` lists every member.
#define GODWIT_MAP(Type, Name, sent) GODWIT_MAP_MEMBERS(Type, Name, sent, BOOST_PP_TUPLE_ENUM(sent))
/// Like GODWIT_MAP, for a struct whose members `unsent` have no meaning on another node.
#define GODWIT_MAP_PART(Type, Name, sent, unsent) \
  GODWIT_MAP_MEMBERS(Type, Name, sent, BOOST_PP_TUPLE_ENUM(sent), BOOST_PP_TUPLE_ENUM(unsent))
