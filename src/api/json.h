#pragma once

#include <concepts>
#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/enum_names.h"
#include "godwit/error.h"
#include "godwit/units.h"

// An object of JSON is described once, by a `Shape shape_of(const T&)` in the namespace of T. It
// lists the fields with their values, as in json_shapes.cc. The values are the JSON. Their C++
// types are the schema, which is read from the shape of an empty T: so list every field, whatever
// the value is, and use `only_if` for one that is not always there.
namespace godwit {

struct Shape;

/// The value of a field, and what a schema says of it.
struct JsonValue {
  using Json = nlohmann::ordered_json;

  Json json;
  /// One of JSON Schema ("string", "integer", "number", "boolean"), the name of a Shape, "[T]" for
  /// a list, "{T}" for values by name, "a|b" for one of these words or shapes. With a '?' behind
  /// it, it may be null.
  std::string type;
  bool is_required = true;
  bool is_present = true;

  /// Where no C++ type says it.
  JsonValue(Json value, std::string its_type);

  // Implicit, so that a field is {"name", value}.
  JsonValue(Shape shape);
  JsonValue(const std::string& text);
  JsonValue(Duration duration);                  ///< in milliseconds, with a fraction
  JsonValue(WallTime time);                      ///< ISO 8601
  JsonValue(const std::optional<Error>& error);  ///< in words
  JsonValue(std::same_as<bool> auto truth) : JsonValue(truth, "boolean") {}
  JsonValue(std::floating_point auto number) : JsonValue(number, "number") {}
  template <std::integral N>
    requires(!std::same_as<N, bool>)
  JsonValue(N count) : JsonValue(count, "integer") {}
  template <class E>
    requires std::is_enum_v<E>
  JsonValue(E word) : JsonValue(enum_name(word), one_of(enum_names<E>())) {}
  template <class T>
    requires requires(T object) { shape_of(object); }
  JsonValue(const T& object) : JsonValue(shape_of(object)) {}
  template <class T>
  JsonValue(const std::vector<T>& list) : JsonValue(list_of(list, std::identity())) {}
  /// Left out where there is none.
  template <class T>
  JsonValue(const std::optional<T>& maybe) : JsonValue(maybe.value_or(T{})) {
    is_required = false;             // NOLINT(*-prefer-member-initializer): it delegates
    is_present = maybe.has_value();  // NOLINT(*-prefer-member-initializer): it delegates
  }

  /// A list of what `make` yields for each item.
  template <class T, class Make>
  [[nodiscard]] static JsonValue list_of(const std::vector<T>& list, const Make& make) {
    JsonValue all(Json::array(), "[" + JsonValue(make(T{})).type + "]");
    for (const T& item : list) all.json.push_back(JsonValue(make(item)).json);
    return all;
  }

 private:
  [[nodiscard]] static std::string one_of(const std::vector<std::string>& words);
};

/// Left out unless `condition` holds.
[[nodiscard]] JsonValue only_if(bool condition, JsonValue value);
/// Left out where it is empty.
[[nodiscard]] JsonValue if_any(const std::string& text);
/// Null where it would be left out.
[[nodiscard]] JsonValue or_null(JsonValue value);
/// In whole milliseconds.
[[nodiscard]] JsonValue since_1970(WallTime time);

/// An object of JSON, and its schema. Names and help are literals: they are not copied.
struct Shape {
  struct Field {
    std::string_view name;
    JsonValue value;
    std::string_view help = "";
  };

  std::string_view name;  ///< in the OpenAPI document
  std::vector<Field> fields;

  /// With more fields at the end. One whose name is there already takes that one's place.
  [[nodiscard]] Shape with(std::vector<Field> more) &&;
  [[nodiscard]] JsonValue::Json json() &&;
  /// The JSON in one line. Bytes that are no UTF-8, as keys may have them, are replaced.
  [[nodiscard]] std::string text() &&;
};

}  // namespace godwit
