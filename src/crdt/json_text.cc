#include "crdt/json_text.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

namespace godwit {

Result<nlohmann::json> parse_json(std::string_view text) {
  bool too_deep = false;
  // The parser is iterative, and never builds the values that this callback rejects.
  const auto keep = [&too_deep](int depth, nlohmann::json::parse_event_t, nlohmann::json&) {
    too_deep = too_deep || depth > kDeepestJson;
    return depth <= kDeepestJson;
  };
  nlohmann::json json = nlohmann::json::parse(text, keep, false);
  if (too_deep) {
    return fail(Code::invalid_argument,
                fmt::format("the JSON is nested more than {} levels deep", kDeepestJson));
  }
  if (json.is_discarded()) return fail(Code::invalid_argument, "not JSON");
  return json;
}

}  // namespace godwit
