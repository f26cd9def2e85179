#pragma once

#include <fmt/format.h>

#include <boost/describe/enum.hpp>
#include <boost/describe/enumerators.hpp>
#include <boost/mp11/algorithm.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/suggest.h"

/// Config, logs and JSON spell enum values by their enumerator names. Declare the names once with
/// BOOST_DESCRIBE_ENUM; public_enums.h does so for the enums in include/godwit.
namespace godwit {

/// Calls `visit(name, value)` for each enumerator, in declaration order.
template <class E, class Visit>
void for_each_name(const Visit& visit) {
  boost::mp11::mp_for_each<boost::describe::describe_enumerators<E>>(
      [&visit](auto element) { visit(std::string_view(element.name), element.value); });
}

/// Returns the name of `value`, or "" if the value is not listed.
template <class E>
[[nodiscard]] std::string_view enum_name(E value) {
  std::string_view found;
  for_each_name<E>([&](std::string_view name, E element) {
    if (element == value) found = name;
  });
  return found;
}

template <class E>
[[nodiscard]] std::vector<std::string> enum_names() {
  std::vector<std::string> names;
  for_each_name<E>([&names](std::string_view name, E /*element*/) { names.emplace_back(name); });
  return names;
}

/// Parses an enumerator name. `what` names the enum in the error message, for example "mode".
/// Errors: invalid_argument, with the closest valid name as a hint.
template <class E>
[[nodiscard]] Result<E> parse_enum(std::string_view what, std::string_view name) {
  Result<E> found = fail(Error(Code::invalid_argument, fmt::format("'{}' is not a {}", name, what))
                             .with_hint(suggest(name, enum_names<E>())));
  for_each_name<E>([&](std::string_view known, E element) {
    if (known == name) found = element;
  });
  return found;
}

}  // namespace godwit
