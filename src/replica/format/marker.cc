#include "replica/format/marker.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "store/shard.h"

namespace godwit::replica {

Result<MarkerNames> parse_marker_names(const Store& store, const std::string& text) {
  const nlohmann::json json = nlohmann::json::parse(text, nullptr, false);
  const bool is_marker = json.is_object() && json.contains("group") && json.contains("target");
  if (is_marker && json["group"].is_string() && json["target"].is_string()) {
    const nlohmann::json shards = json.value("shards", nlohmann::json(1U));
    if (shards.is_number_unsigned() && shards >= 1U && shards <= Shard::kMaxCount)
      return MarkerNames{.group = json["group"], .store = json["target"], .shards = shards};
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

Result<void> check_marker_names(const Store& store, const MarkerNames& found,
                                const MarkerNames& wanted) {
  const std::string& url = store.identity().url;
  if (found.group != wanted.group || found.store != wanted.store) {
    return fail(
        Error(Code::precondition_failed,
              fmt::format("{} belongs to the group '{}', as '{}'", url, found.group, found.store))
            .with_hint(fmt::format("use another bucket or prefix, or delete '{}' from the store if "
                                   "that group no longer exists",
                                   kMarkerKey)));
  }
  if (found.shards == wanted.shards) return {};
  return fail(
      Error(Code::precondition_failed, fmt::format("{} was created with shards = {}, not {}", url,
                                                   found.shards, wanted.shards))
          .with_hint("restore that setting, because the number of shards cannot change"));
}

Task<void> ensure_marker_names(MarkerNames wanted, const Context& context, Store& store) {
  GODWIT_CO_TRY(auto found, co_await read_marker_names(context, store));
  if (found) co_return check_marker_names(store, *found, wanted);
  const nlohmann::json json{
      {"group", wanted.group}, {"target", wanted.store}, {"shards", wanted.shards}};
  const std::string text = json.dump(2) + "\n";
  ViewBody body(as_bytes(text));
  PutOptions options{.metadata = {.content_type = "application/json"}};
  if (store.capabilities().put_if_absent) options.condition = Condition::absent;
  const auto written = co_await store.put(context, kMarkerKey, {&body, text.size()}, options);
  if (written) co_return Result<void>();
  GODWIT_CO_TRY(found, co_await read_marker_names(context, store));  // of another shard
  co_return found ? check_marker_names(store, *found, wanted) : fail(written.error());
}

}  // namespace godwit::replica
