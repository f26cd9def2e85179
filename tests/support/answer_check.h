#pragma once

#include <optional>
#include <string>

#include "daemon/common/request.h"
#include "daemon/service/api.h"
#include "daemon/service/schemas.h"

namespace godwit::daemon {

/// Validates responses against the schemas of the OpenAPI document. Stricter than a client: an
/// undeclared field is also a violation. Every function returns the first violation.
class ResponseValidator {
 public:
  using Breach = std::optional<std::string>;

  /// Validates a response to METHOD PATH. `type` is the Content-Type.
  [[nodiscard]] Breach answer(const std::string& method, const std::string& path, unsigned status,
                              const std::string& type, const std::string& body) const {
    const std::string wanted = wanted_of(method, path, status);
    if (method == "HEAD" || status == 304 || wanted == "*/*") return std::nullopt;
    if (wanted.empty()) return body.empty() ? std::nullopt : Breach("it has a body");
    const bool is_media = wanted.find('/') != std::string::npos;
    if (!type.starts_with(is_media ? wanted : "application/json")) return "unexpected type " + type;
    if (is_media) return std::nullopt;
    return value(schema_of(wanted), Json::parse(body, nullptr, false), wanted);
  }

 private:
  /// Returns the expected response type, in the form of Route::response.
  static std::string wanted_of(const std::string& method, const std::string& path,
                               unsigned status) {
    for (const Route& route : routes()) {
      const auto names = match(route.path, path);
      if (!names || !*names || route.method != method) continue;
      if (status < 400 || status == route.error_status_with_body) return route.response;
    }
    return "Error";
  }

  [[nodiscard]] Breach value(const Json& schema, const Json& value, const std::string& at) const {
    if (value.is_null() && schema.value("nullable", false)) return std::nullopt;
    if (schema.contains("$ref")) {
      const Json::json_pointer name(schema["$ref"].get<std::string>().substr(1));
      return this->value(document_.at(name), value, at);
    }
    if (schema.contains("allOf")) return this->value(schema["allOf"][0], value, at);
    if (schema.contains("oneOf")) return one_of(schema["oneOf"], value, at);
    const Json words = schema.value("enum", Json());
    if (!words.is_null() && std::ranges::find(words, value) == words.end()) {
      return at + " is " + value.dump();
    }
    const std::string type = schema["type"];
    const bool fits = type == "object"    ? value.is_object()
                      : type == "array"   ? value.is_array()
                      : type == "string"  ? value.is_string()
                      : type == "boolean" ? value.is_boolean()
                      : type == "integer" ? value.is_number_integer()
                                          : value.is_number();
    if (!fits) return at + " is not of type " + type + ": " + value.dump();
    return type == "object" ? members(schema, value, at) : elements(schema, value, at);
  }

  [[nodiscard]] Breach one_of(const Json& schemas, const Json& value, const std::string& at) const {
    std::string all = at + " matches no alternative:";
    for (const Json& schema : schemas) {
      const Breach breach = this->value(schema, value, at);
      if (!breach) return breach;
      all += " " + *breach + ";";
    }
    return all;
  }

  [[nodiscard]] Breach elements(const Json& schema, const Json& value,
                                const std::string& at) const {
    if (!value.is_array()) return std::nullopt;
    for (const Json& element : value) {
      if (auto breach = this->value(schema["items"], element, at + "[]")) return breach;
    }
    return std::nullopt;
  }

  [[nodiscard]] Breach members(const Json& schema, const Json& value, const std::string& at) const {
    if (schema.size() == 1) return std::nullopt;  // an object of any kind
    for (const std::string name : schema.value("required", Json::array())) {
      if (!value.contains(name)) return at + "." + name + " is missing";
    }
    const Json known = schema.value("properties", Json::object());
    const Json others = schema.value("additionalProperties", Json());
    for (const auto& [name, member] : value.items()) {
      const std::string inner = at + "." + name;
      if (!known.contains(name) && others.is_null()) return inner + " is not in the document";
      const Json& wanted = known.contains(name) ? known[name] : others;
      if (auto breach = this->value(wanted, member, inner)) return breach;
    }
    return std::nullopt;
  }

  Json document_ = Json::parse(openapi());
};

}  // namespace godwit::daemon
