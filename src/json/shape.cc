#include "json/shape.h"

#include <algorithm>
#include <utility>

#include "base/timestamp.h"

namespace godwit {

JsonValue::JsonValue(Json value, std::string its_type)
    : json(std::move(value)), type(std::move(its_type)) {}
JsonValue::JsonValue(Shape shape) : type(shape.name) { json = std::move(shape).json(); }
JsonValue::JsonValue(const std::string& text) : JsonValue(text, "string") {}
JsonValue::JsonValue(Duration duration)
    : JsonValue(std::chrono::duration<double, std::milli>(duration).count()) {}
JsonValue::JsonValue(WallTime time) : JsonValue(timestamp(time)) {}
JsonValue::JsonValue(const std::optional<Error>& error)
    : JsonValue(only_if(error.has_value(), error ? error->to_string() : "")) {}

std::string JsonValue::one_of(const std::vector<std::string>& words) {
  std::string text;
  for (const std::string& word : words) text += (text.empty() ? "" : "|") + word;
  return text;
}

JsonValue only_if(bool condition, JsonValue value) {
  value.is_required = false;
  value.is_present = condition;
  return value;
}

JsonValue if_any(const std::string& text) { return only_if(!text.empty(), text); }

JsonValue or_null(JsonValue value) {
  return {value.is_present ? std::move(value.json) : JsonValue::Json(), value.type + "?"};
}

JsonValue since_1970(WallTime time) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(time.time_since_epoch()).count();
}

Shape Shape::with(std::vector<Field> more) && {
  for (Field& field : more) {
    const auto existing = std::ranges::find(fields, field.name, &Field::name);
    if (existing == fields.end()) {
      fields.push_back(std::move(field));
    } else {
      *existing = std::move(field);
    }
  }
  return std::move(*this);
}

JsonValue::Json Shape::json() && {
  auto object = JsonValue::Json::object();
  for (Field& field : fields) {
    if (field.value.is_present) object[std::string(field.name)] = std::move(field.value.json);
  }
  return object;
}

std::string Shape::text() && {
  return std::move(*this).json().dump(-1, ' ', false, JsonValue::Json::error_handler_t::replace);
}

}  // namespace godwit
