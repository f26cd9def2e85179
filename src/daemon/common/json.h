#pragma once

#include <nlohmann/json.hpp>
#include <string>

namespace godwit::daemon {

using Json = nlohmann::ordered_json;

/// Serializes to one line. Replaces invalid UTF-8, which object keys and messages may contain.
[[nodiscard]] inline std::string dump(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace godwit::daemon
