#include "daemon/common/schema.h"

#include <cctype>
#include <ranges>

namespace godwit::daemon {
namespace {

/// Adds a keyword to `schema`. Wraps a $ref in allOf, because siblings of a $ref are ignored.
Json with_keyword(Json schema, const char* name, Json value) {
  if (schema.contains("$ref")) schema = {{"allOf", Json::array({std::move(schema)})}};
  schema[name] = std::move(value);
  return schema;
}

Json choice_schema(std::string_view types) {
  const bool is_enum = std::islower(static_cast<unsigned char>(types.front())) != 0;
  Json choices = Json::array();
  for (const auto part : std::views::split(types, '|')) {
    const std::string_view choice(part);
    choices.push_back(is_enum ? Json(choice) : schema_of(choice));
  }
  if (is_enum) return {{"type", "string"}, {"enum", std::move(choices)}};
  return {{"oneOf", std::move(choices)}};
}

}  // namespace

Schema derive(const Shape& shape) {
  Schema schema{.name = shape.name};
  for (const auto& [name, value, help] : shape.fields) {
    const char* mark = value.is_required ? "" : "?";
    schema.properties.push_back({std::string(name) + mark, value.type, help});
  }
  return schema;
}

std::vector<Schema> process_schemas() {
  return {{"Alive", {{"status", "string"}, {"version", "string"}}},
          {"Reloaded",
           {{"applied", "[string]", "config keys whose new values are in effect"},
            {"refused", "[NotReloaded]"},
            {"notes?", "[string]", "about applied changes that take time"},
            {"dry_run", "boolean"}}},
          {"NotReloaded",
           {{"key", "string"},
            {"why", "string", "empty for a key whose changes always need a restart"},
            {"needs_restart", "boolean", "false if the change has failed"}}}};
}

Json schema_of(std::string_view type) {
  const std::string_view inner = type.substr(1, type.size() - 2);
  if (type.starts_with('[')) return {{"type", "array"}, {"items", schema_of(inner)}};
  if (type.starts_with('{')) {
    return {{"type", "object"}, {"additionalProperties", schema_of(inner)}};
  }
  if (type.ends_with('?')) {
    return with_keyword(schema_of(type.substr(0, type.size() - 1)), "nullable", true);
  }
  if (type.find('|') != std::string_view::npos) return choice_schema(type);
  if (std::isupper(static_cast<unsigned char>(type.front())) != 0) {
    return {{"$ref", "#/components/schemas/" + std::string(type)}};
  }
  return {{"type", type}};
}

Json schema_of(const Schema& schema) {
  Json required = Json::array();
  Json properties = Json::object();
  for (const Property& property : schema.properties) {
    std::string name(property.name);
    if (name.ends_with('?')) {
      name.pop_back();
    } else {
      required.push_back(name);
    }
    Json result = schema_of(property.type);
    if (!property.help.empty())
      result = with_keyword(std::move(result), "description", property.help);
    properties[name] = std::move(result);
  }
  return {
      {"type", "object"}, {"required", std::move(required)}, {"properties", std::move(properties)}};
}

}  // namespace godwit::daemon
