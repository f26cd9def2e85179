#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "daemon/common/route.h"
#include "json/shape.h"

namespace godwit::daemon {

/// One field of a JSON response.
struct Property {
  std::string name;  ///< a trailing '?' marks an optional field
  std::string type;  ///< in the notation of `JsonValue::type` (json/shape.h)
  std::string_view help = "";
};

/// The schema of a JSON object in a response.
struct Schema {
  std::string_view name;
  std::vector<Property> properties;
};

[[nodiscard]] Schema derive(const Shape& shape);
/// Derives a response's schema from default-constructed values, of which only the types matter.
[[nodiscard]] Schema derive(const auto&... empty) { return derive(shape_of(empty...)); }

/// Returns the schemas of the liveness check and of a reload.
[[nodiscard]] std::vector<Schema> process_schemas();

/// Returns an OpenAPI 3.0 document, indented. `schemas` must include "Error".
[[nodiscard]] std::string openapi_document(std::string_view title,
                                           const std::vector<RouteInfo>& routes,
                                           const std::vector<Schema>& schemas);

/// Converts a `Property::type` to JSON Schema.
[[nodiscard]] Json schema_of(std::string_view type);
/// Converts an object schema to JSON Schema.
[[nodiscard]] Json schema_of(const Schema& schema);

}  // namespace godwit::daemon
