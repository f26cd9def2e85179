#include "replica/log/marker.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "replica/format/marker.h"
#include "replica/format/operation.h"

namespace godwit::log {

constexpr int kMarkerFormat = 1;
constexpr std::array kFencingNames{"seals", "claims", "revocations"};

Task<std::optional<Marker>> read_marker(const Context& context, Store& store) {
  LogObjects objects(store, Fencing::claims);
  const auto text = co_await objects.read(context, replica::kMarkerKey, replica::kMaxMarkerSize);
  if (replica::is_not_found(text)) co_return std::nullopt;
  GODWIT_CO_CHECK(text);
  GODWIT_CO_TRY(replica::MarkerNames names, replica::parse_marker_names(store, *text));
  // The marker of a divided store belongs to no shard.
  GODWIT_CO_CHECK(replica::check_marker_names(store, names, {names.group, names.store}));
  nlohmann::json json = nlohmann::json::parse(*text, nullptr, false);
  const auto* const fencing =
      std::find(kFencingNames.begin(), kFencingNames.end(), json["fencing"]);
  if (json["log"] != kMarkerFormat || fencing == kFencingNames.end()) {
    co_return fail(Error(Code::unsupported, "another release of godwit has written the store")
                       .at(location_of(store, "get", replica::kMarkerKey)));
  }
  co_return Marker{std::move(names.group), std::move(names.store),
                   static_cast<Fencing>(fencing - kFencingNames.begin())};
}

Task<void> write_marker(const Context& context, Store& store, const Marker& marker) {
  const nlohmann::json json{{"group", marker.group},
                            {"target", marker.store},
                            {"log", kMarkerFormat},
                            {"fencing", kFencingNames.at(std::to_underlying(marker.fencing))}};
  LogObjects objects(store, marker.fencing);
  const std::string text = json.dump(2) + '\n';
  co_return co_await objects.write(context, replica::kMarkerKey, text);
}

}  // namespace godwit::log
