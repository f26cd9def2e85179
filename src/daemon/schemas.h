#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "daemon/json.h"

namespace godwit::daemon {

/// One field of a JSON response.
struct Property {
  std::string name;  ///< a trailing '?' marks an optional field
  std::string type;  ///< in the notation of `JsonValue::type` (node/json.h)
  std::string_view help = "";
};

/// The schema of a JSON object in a response.
struct Schema {
  std::string_view name;
  std::vector<Property> properties;
};

/// Returns the schemas of all responses, for the OpenAPI document. Most are derived from the
/// response's `Shape` (node/json.h). ServiceTest validates every response against them.
[[nodiscard]] const std::vector<Schema>& schemas();

/// Converts a `Property::type` to JSON Schema.
[[nodiscard]] Json schema_of(std::string_view type);
/// Converts an object schema to JSON Schema.
[[nodiscard]] Json schema_of(const Schema& schema);

}  // namespace godwit::daemon
