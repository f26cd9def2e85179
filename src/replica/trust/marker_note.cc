#include "replica/trust/marker_note.h"

#include <nlohmann/json.hpp>

#include "coordination/group_file.h"

namespace godwit::replica {
namespace {

Result<MarkerNote> decode_note(const nlohmann::json& json) {
  try {
    MarkerNote note;
    GODWIT_TRY(note.state, decode_group_state(json.at("state").dump()));
    GODWIT_CHECK(check_succession({}, note.state));
    if (note.state.primary.empty()) return fail(Code::corrupted, "it names no primary");
    json.at("excluded").get_to(note.excluded);
    json.at("is_complete").get_to(note.is_complete);
    return note;
  } catch (const nlohmann::json::exception& error) {
    return fail(Code::corrupted, error.what());
  }
}

}  // namespace

std::string encode_note(const MarkerNote& note) {
  const nlohmann::json json{{"state", nlohmann::json::parse(encode_group_state(note.state))},
                            {"excluded", note.excluded},
                            {"is_complete", note.is_complete}};
  return json.dump();
}

Result<MarkerContents> parse_marker(const Store& store, const std::string& text) {
  MarkerContents marker;
  GODWIT_TRY(marker.names, parse_marker_names(store, text));
  const nlohmann::json json = nlohmann::json::parse(text);
  if (!json.contains("note")) return marker;
  Result<MarkerNote> note = decode_note(json["note"]);
  if (!note) {
    return fail(
        Error(Code::corrupted, "the store's marker cannot be read: " + note.error().message())
            .at(location_of(store, "get", kMarkerKey))
            .with_hint("delete the marker if no other group uses the store"));
  }
  marker.note = *std::move(note);
  return marker;
}

Task<std::optional<MarkerContents>> read_marker(const Context& context, Store& store) {
  const GetOptions whole;
  auto got = co_await store.get(context, kMarkerKey, whole);
  if (!got && got.error().code() == Code::not_found) co_return std::nullopt;
  if (!got) co_return std::unexpected(std::move(got).error());
  GODWIT_CO_TRY(const std::string text, co_await read_all(*got->body, kMaxMarkerSize));
  GODWIT_CO_TRY(MarkerContents marker, parse_marker(store, text));
  co_return std::optional(std::move(marker));
}

}  // namespace godwit::replica
