#include "replica/marker.h"

#include <nlohmann/json.hpp>

namespace godwit::replica {

Result<MarkerNames> parse_marker_names(const Store& store, const std::string& text) {
  const nlohmann::json json = nlohmann::json::parse(text, nullptr, false);
  const bool is_marker = json.is_object() && json.contains("group") && json.contains("target");
  if (is_marker && json["group"].is_string() && json["target"].is_string()) {
    return MarkerNames{.group = json["group"], .store = json["target"]};
  }
  return fail(Error(Code::corrupted, "the store's marker cannot be read")
                  .at(location_of(store, "get", kMarkerKey))
                  .with_hint("delete the marker if no other group uses the store"));
}

Task<std::optional<MarkerNames>> read_marker_names(const Context& context, Store& store) {
  const GetOptions whole;
  auto got = co_await store.get(context, kMarkerKey, whole);
  if (!got && got.error().code() == Code::not_found) co_return std::nullopt;
  if (!got) co_return std::unexpected(std::move(got).error());
  GODWIT_CO_TRY(const std::string text, co_await read_all(*got->body, kMaxMarkerSize));
  GODWIT_CO_TRY(MarkerNames names, parse_marker_names(store, text));
  co_return std::optional(std::move(names));
}

}  // namespace godwit::replica
