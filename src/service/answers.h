#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "service/json.h"

namespace godwit::service {

/// A part of an answer.
struct Property {
  std::string name;  ///< with a '?' behind it: not in every answer
  std::string type;  ///< as JsonValue::type (api/json.h)
  std::string_view help = "";
};

/// An object of an answer.
struct Schema {
  std::string_view name;
  std::vector<Property> properties;
};

/// Those of all answers, for the OpenAPI document. Most are read from the Shape that makes the
/// answer (api/json.h). ServiceTest holds each answer that any test gets against them.
[[nodiscard]] const std::vector<Schema>& schemas();

/// JSON Schema of a type as Property has it.
[[nodiscard]] Json schema_of(std::string_view type);
/// The same, of an object.
[[nodiscard]] Json schema_of(const Schema& schema);

}  // namespace godwit::service
