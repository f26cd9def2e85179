#pragma once

#include <boost/describe/class.hpp>
#include <boost/describe/members.hpp>
#include <chrono>
#include <string>
#include <string_view>
#include <type_traits>

#include "base/enum_names.h"
#include "base/packing.h"

/// Serializes values in the binary format of packing.h. Each type is encoded as follows:
///
///   number, bool, duration, time   a varint
///   enum                           a varint; BOOST_DESCRIBE_ENUM lists the valid values
///   string                         length, then bytes
///   optional                       0, or 1 followed by the value
///   vector, set, map               element count, then the elements
///   struct                         the fields listed by BOOST_DESCRIBE_STRUCT, in that order
///   any other type                 needs a specialization of `Packed`
namespace godwit {

template <class T>
struct Packed {
  static void add(Packer& packer, const T& value);
  /// Returns false on malformed input. `value` must be default-constructed.
  [[nodiscard]] static bool read(Unpacker& packed, T& value);
};

template <class... T>
void pack_into(Packer& packer, const T&... values) {
  (Packed<T>::add(packer, values), ...);
}

/// Reads `values` in order. Returns false if any is missing or malformed. Allows trailing data.
template <class... T>
[[nodiscard]] bool unpack_from(Unpacker& packed, T&... values) {
  return (Packed<T>::read(packed, values) && ...) && !packed.is_broken();
}

template <class... T>
[[nodiscard]] std::string pack(const T&... values) {
  Packer packer;
  pack_into(packer, values...);
  return packer.take();
}

/// Returns true if `text` decodes to exactly these values, with no trailing data.
template <class... T>
[[nodiscard]] bool unpack(std::string_view text, T&... values) {
  Unpacker packed(text);
  return unpack_from(packed, values...) && packed.is_complete();
}

namespace packing {

template <class T>
using Fields = boost::describe::describe_members<T, boost::describe::mod_public>;

/// Reads one element and adds it to the vector, set or map `container`.
template <class T>
[[nodiscard]] bool read_element(Unpacker& packed, T& container) {
  if constexpr (requires { typename T::mapped_type; }) {
    typename T::key_type key{};
    return unpack_from(packed, key) && unpack_from(packed, container[key]);
  } else {
    typename T::value_type element{};
    if (!unpack_from(packed, element)) return false;
    container.insert(container.end(), std::move(element));
    return true;
  }
}

}  // namespace packing

template <class T>
void Packed<T>::add(Packer& packer, const T& value) {
  if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
    packer.add(static_cast<std::uint64_t>(value));
  } else if constexpr (std::is_same_v<T, std::string>) {
    packer.add(std::string_view(value));
  } else if constexpr (requires { value.time_since_epoch(); }) {
    pack_into(packer, value.time_since_epoch());
  } else if constexpr (requires { value.count(); }) {
    pack_into(packer, value.count());
  } else if constexpr (requires { value.has_value(); }) {
    pack_into(packer, value.has_value());
    if (value) pack_into(packer, *value);
  } else if constexpr (requires { value.second; }) {
    pack_into(packer, value.first, value.second);
  } else if constexpr (requires { value.begin(); }) {
    pack_into(packer, value.size());
    for (const auto& element : value) pack_into(packer, element);
  } else {
    boost::mp11::mp_for_each<packing::Fields<T>>(
        [&](auto field) { pack_into(packer, value.*field.pointer); });
  }
}

template <class T>
bool Packed<T>::read(Unpacker& packed, T& value) {
  bool is_read = true;
  if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
    const std::uint64_t number = packed.number();
    value = static_cast<T>(number);
    is_read = static_cast<std::uint64_t>(value) == number;
    if constexpr (std::is_enum_v<T>) is_read = is_read && !enum_name(value).empty();
  } else if constexpr (std::is_same_v<T, std::string>) {
    value = packed.text();
  } else if constexpr (requires { value.time_since_epoch(); }) {
    value = T(typename T::duration(static_cast<typename T::rep>(packed.number())));
  } else if constexpr (requires { value.count(); }) {
    value = T(static_cast<typename T::rep>(packed.number()));
  } else if constexpr (requires { value.has_value(); }) {
    if (packed.number() != 0) is_read = unpack_from(packed, value.emplace());
  } else if constexpr (requires { value.begin(); }) {
    for (std::uint64_t left = packed.number(); left > 0 && is_read; --left) {
      is_read = packing::read_element(packed, value);
    }
  } else {
    boost::mp11::mp_for_each<packing::Fields<T>>(
        [&](auto field) { is_read = is_read && unpack_from(packed, value.*field.pointer); });
  }
  return is_read;
}

}  // namespace godwit
