#include "base/text.h"
#include "base/version.h"
#include "daemon/common/schema.h"

namespace godwit::daemon {
namespace {

const char* json_type_of(Type type) {
  switch (type) {
    case Type::text: return "string";
    case Type::boolean: return "boolean";
    case Type::count: return "integer";
  }
  return "";
}

/// Converts "{key...}" to "{key}", since OpenAPI has no wildcard path parameters.
std::string plain_path(std::string path) {
  const std::size_t dots = path.find("...}");
  if (dots != std::string::npos) path.erase(dots, 3);
  return path;
}

Json parameters_of(const RouteInfo& route) {
  Json parameters = Json::array();
  for (const std::string_view segment : split(route.path, '/')) {
    if (!segment.starts_with('{')) continue;
    std::string name(segment.substr(1, segment.size() - 2));
    const bool is_wildcard = name.ends_with("...");
    if (is_wildcard) name.resize(name.size() - 3);
    parameters.push_back(
        {{"name", name},
         {"in", "path"},
         {"required", true},
         {"description", is_wildcard ? "the rest of the path; '/' need not be escaped" : name},
         {"schema", {{"type", "string"}}}});
  }
  for (const Argument& argument : route.query) {
    parameters.push_back({{"name", argument.name},
                          {"in", "query"},
                          {"required", argument.required},
                          {"description", argument.help},
                          {"schema", {{"type", json_type_of(argument.type)}}}});
  }
  return parameters;
}

/// Returns an OpenAPI `content` object. `type` is a media type or a `Property::type`.
Json content_of(const std::string& type) {
  if (type.find('/') == std::string::npos) {
    return {{"application/json", {{"schema", schema_of(type)}}}};
  }
  return {{type, {{"schema", {{"type", "string"}, {"format", "binary"}}}}}};
}

Json body_of(const RouteInfo& route) {
  if (route.input == Input::bytes) {
    return {{"content", content_of("application/octet-stream")}};
  }
  Json properties = Json::object();
  Json required = Json::array();
  for (const Argument& argument : route.fields) {
    properties[argument.name] = {{"type", json_type_of(argument.type)},
                                 {"description", argument.help}};
    if (argument.required) required.push_back(argument.name);
  }
  Json schema{{"type", "object"}, {"additionalProperties", false}, {"properties", properties}};
  if (!required.empty()) schema["required"] = required;
  return {{"required", !required.empty()},
          {"content", {{"application/json", {{"schema", std::move(schema)}}}}}};
}

Json response_of(const RouteInfo& route, const char* description) {
  Json response{{"description", description}};
  if (!route.response.empty()) response["content"] = content_of(route.response);
  return response;
}

Json operation_of(const RouteInfo& route) {
  const char* role = route.access == Access::open      ? "No token required."
                     : route.access == Access::metrics ? "Role: metrics or read."
                     : route.access == Access::read    ? "Role: read."
                     : route.access == Access::hook ? "Role: operate, or the group's hook secret."
                                                    : "Role: operate.";
  Json operation{{"summary", route.summary}, {"description", role}};
  Json parameters = parameters_of(route);
  if (!parameters.empty()) operation["parameters"] = std::move(parameters);
  if (route.input != Input::nothing) operation["requestBody"] = body_of(route);
  if (route.access != Access::open) {
    operation["security"] = Json::array({{{"token", Json::array()}}});
  }
  Json& responses = operation["responses"];
  responses["2XX"] = response_of(route, "Done.");
  if (route.error_status_with_body != 0) {
    responses[std::to_string(route.error_status_with_body)] =
        response_of(route, "Currently unavailable.");
  }
  responses["default"] = {{"$ref", "#/components/responses/Error"}};
  return operation;
}

Json components(const std::vector<Schema>& schemas) {
  Json by_name = Json::object();
  for (const Schema& schema : schemas) by_name[std::string(schema.name)] = schema_of(schema);
  return {
      {"securitySchemes", {{"token", {{"type", "http"}, {"scheme", "bearer"}}}}},
      {"schemas", std::move(by_name)},
      {"responses",
       {{"Error", {{"description", "The request failed."}, {"content", content_of("Error")}}}}}};
}

}  // namespace

std::string openapi_document(std::string_view title, const std::vector<RouteInfo>& routes,
                             const std::vector<Schema>& schemas) {
  Json paths = Json::object();
  for (const RouteInfo& route : routes) {
    paths[plain_path(route.path)][lower(route.method)] = operation_of(route);
  }
  const Json document{{"openapi", "3.0.3"},
                      {"info", {{"title", title}, {"version", kVersion}}},
                      {"paths", std::move(paths)},
                      {"components", components(schemas)}};
  return document.dump(2) + "\n";
}

}  // namespace godwit::daemon
