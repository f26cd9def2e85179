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

// Each JSON object is described once, by a function `Shape shape_of(const T&)` in the namespace of
// T that lists the fields and their values (see event_shape.cc). The values give the JSON, and
// their C++ types give the schema. The schema is taken from the shape of an empty T, so always list
// every field, and use `only_if` for fields that can be absent.
namespace godwit {

struct Shape;

/// A field's value and its schema type.
struct JsonValue {
  using Json = nlohmann::ordered_json;

  Json json;
  /// A JSON Schema type ("string", "integer", "number", "boolean"), the name of a Shape, "[T]" for
  /// an array, "{T}" for a map, or "a|b" for a choice of strings or shapes. A trailing '?' means
  /// nullable.
  std::string type;
  bool is_required = true;
  bool is_present = true;

  /// Creates a value with an explicit schema type.
  JsonValue(Json value, std::string its_type);

  // Implicit, so that a field can be written as {"name", value}.
  JsonValue(Shape shape);
  JsonValue(const std::string& text);
  JsonValue(Duration duration);                  ///< in fractional milliseconds
  JsonValue(WallTime time);                      ///< ISO 8601
  JsonValue(const std::optional<Error>& error);  ///< the error message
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
  /// The field is omitted if `maybe` is empty.
  template <class T>
  JsonValue(const std::optional<T>& maybe) : JsonValue(maybe.value_or(T{})) {
    is_required = false;             // NOLINT(*-prefer-member-initializer): it delegates
    is_present = maybe.has_value();  // NOLINT(*-prefer-member-initializer): it delegates
  }

  /// Returns an array of `make(item)` for each item.
  template <class T, class Make>
  [[nodiscard]] static JsonValue list_of(const std::vector<T>& list, const Make& make) {
    JsonValue all(Json::array(), "[" + JsonValue(make(T{})).type + "]");
    for (const T& item : list) all.json.push_back(JsonValue(make(item)).json);
    return all;
  }

 private:
  [[nodiscard]] static std::string one_of(const std::vector<std::string>& words);
};

/// Omits the field unless `condition` holds.
[[nodiscard]] JsonValue only_if(bool condition, JsonValue value);
/// Omits the field if `text` is empty.
[[nodiscard]] JsonValue if_any(const std::string& text);
/// Writes null instead of omitting the field.
[[nodiscard]] JsonValue or_null(JsonValue value);
/// Returns `time` as whole milliseconds since 1970.
[[nodiscard]] JsonValue since_1970(WallTime time);

/// A JSON object and its schema. Names and help texts are not copied, so they must be literals.
struct Shape {
  struct Field {
    std::string_view name;
    JsonValue value;
    std::string_view help = "";
  };

  std::string_view name;  ///< the schema's name in the OpenAPI document
  std::vector<Field> fields;

  /// Appends fields. A field replaces an existing field of the same name.
  [[nodiscard]] Shape with(std::vector<Field> more) &&;
  [[nodiscard]] JsonValue::Json json() &&;
  /// Serializes the object as one line. Invalid UTF-8, which keys may contain, is replaced.
  [[nodiscard]] std::string text() &&;
};

}  // namespace godwit
