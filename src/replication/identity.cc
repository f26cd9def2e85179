#include "replication/identity.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/crc.h"
#include "coordination/holder_json.h"
#include "replication/failover.h"
#include "replication/versioned.h"
#include "world/signal.h"

namespace godwit::replication {
namespace {

using Json = nlohmann::json;

constexpr int kFormat = 1;
constexpr Bytes kLargest = 64 * kKiB;

std::unexpected<Error> unreadable(const std::string& why) {
  return fail(Error(Code::corrupted, "the store's marker cannot be read: " + why)
                  .with_hint("see what '" + std::string(kMarkerKey) +
                             "' holds; remove it if the store belongs to no group"));
}

std::uint32_t crc_of(const Json& json) {
  const std::string text = json.dump();
  return crc32c(as_bytes(text));
}

/// The store has answered, and what it holds is not for us to write over.
bool is_answer(const Error& error) {
  return error.code() == Code::corrupted || error.code() == Code::unsupported;
}

Task<void> put_marker(const Context& context, Store& store, const Marker& marker,
                      Condition condition) {
  const std::string key(kMarkerKey);
  const std::string text = to_text(marker);
  ViewBody body(as_bytes(text));
  const Upload upload{.body = &body, .size = text.size()};
  const PutOptions options{.metadata = {.content_type = "application/json"},
                           .condition = condition};
  GODWIT_CO_CHECK(co_await store.put(context, key, upload, options));
  co_return Result<void>();
}

/// The name of the place to which the marker went; "" where a store is always at one place.
Task<std::string> put_numbered(const Context& context, Store& store, Marker marker,
                               std::uint64_t number, Condition condition) {
  marker.number = number;
  GODWIT_CO_CHECK(co_await put_marker(context, store, marker, condition));
  MountPoint* const place = store.mount_point();
  if (place == nullptr) co_return std::string();
  GODWIT_CO_TRY(std::string name, co_await place->name(context));
  place->bind(name);
  co_return name;
}

Task<void> put_next(const Context& context, LastMarkers& markers, Store& store, Marker marker,
                    std::uint64_t above, Condition condition) {
  const std::string name = marker.target;
  const auto put = [&context, &store, marker = std::move(marker), condition](std::uint64_t number) {
    return put_numbered(context, store, marker, number, condition);
  };
  NextMarker next{.store = name, .above = above, .put = put};
  co_return co_await markers.mark(std::move(next));
}

/// Where the node's memory is lost, the primary's marker tells. Without it each target may: nobody
/// knows any more which of them a failover has deposed. But for those that were never marked.
std::set<std::string> who_may_have_more(const GroupConfig& config, const Marker& latest,
                                        const std::map<std::string, Marker>& markers) {
  const auto primary = markers.find(config.primary);
  const bool tells = primary != markers.end() && primary->second.epoch == latest.epoch;
  if (tells) return primary->second.fenced;
  std::set<std::string> names;
  for (const TargetConfig& target : config.targets) {
    const auto marker = markers.find(target.name);
    if (marker == markers.end() || marker->second.epoch > 0) names.insert(target.name);
  }
  return names;
}

}  // namespace

std::string to_text(const Marker& marker) {
  Json json = {{"format", kFormat},
               {"group", marker.group},
               {"target", marker.target},
               {"epoch", marker.epoch},
               {"primary", marker.primary},
               {"holder", marker.holder},
               {"released", marker.released},
               {"challenger", marker.challenger},
               {"straggler", marker.straggler},
               {"number", marker.number},
               {"of_primary", marker.of_primary},
               {"fenced", marker.fenced}};
  json["crc32c"] = crc_of(json);
  return json.dump(2) + "\n";
}

Result<Marker> parse_marker(std::string_view text) {
  Json json = Json::parse(text, nullptr, false);
  if (!json.is_object()) return unreadable("it is no JSON object");
  try {
    if (json.at("format").get<int>() > kFormat) {
      return fail(Error(Code::unsupported, "the store was marked by a newer release of godwit")
                      .with_hint("run that release"));
    }
    // A wrong bit would name another node.
    const auto crc = json.find("crc32c");
    if (crc != json.end()) {
      const auto said = crc->get<std::uint32_t>();
      json.erase(crc);
      if (crc_of(json) != said) return unreadable("its checksum does not fit");
    }
    Marker marker;
    json.at("group").get_to(marker.group);
    json.at("target").get_to(marker.target);
    json.at("epoch").get_to(marker.epoch);
    json.at("primary").get_to(marker.primary);
    // Markers of older releases do not tell the rest.
    marker.holder = json.value("holder", Holder{});
    marker.released = json.value("released", false);
    marker.challenger = json.value("challenger", std::string());
    marker.straggler = json.value("straggler", std::string());
    marker.number = json.value("number", std::uint64_t{0});
    marker.of_primary = json.value("of_primary", std::uint64_t{0});
    marker.fenced = json.value("fenced", std::set<std::string>());
    return marker;
  } catch (const Json::exception& error) {
    return unreadable(error.what());
  }
}

Task<std::optional<Marker>> read_marker(const Context& context, Store& store) {
  const std::string key(kMarkerKey);
  const GetOptions options;
  auto got = co_await store.get(context, key, options);
  if (!got && got.error().code() == Code::not_found) co_return std::nullopt;
  if (!got) co_return std::unexpected(std::move(got).error());
  GODWIT_CO_TRY(const std::string text, co_await read_all(*got->body, kLargest));
  auto marker = parse_marker(text);
  if (marker) co_return *std::move(marker);
  co_return fail(std::move(marker).error().at(location_of(store, "get", key)));
}

Task<void> write_marker(const Context& context, Store& store, const Marker& marker) {
  co_return co_await put_marker(context, store, marker, Condition::none);
}

Task<void> put_next_marker(const Context& context, LastMarkers& markers, Store& store,
                           Marker marker, const std::optional<Marker>& there) {
  const std::uint64_t above = there ? there->number : 0;
  co_return co_await put_next(context, markers, store, std::move(marker), above, Condition::none);
}

Continuity judge_marker(const std::optional<LastMarker>& known,
                        const std::optional<Marker>& there) {
  std::optional<std::uint64_t> number;
  if (there) number = there->number;
  const bool is_asked = there && !(there->challenger.empty() && there->straggler.empty());
  return is_asked && known ? Continuity::same : judge(known, number);
}

Task<bool> keeps_conditions(const Context& context, LastMarkers& markers, Store& store,
                            Marker marker) {
  const auto taken =
      co_await put_next(context, markers, store, std::move(marker), 0, Condition::absent);
  if (taken) co_return false;
  if (taken.error().code() == Code::precondition_failed) co_return true;
  co_return std::unexpected(taken.error());
}

Result<void> check_owner(const Marker& marker, const std::string& group, const std::string& target,
                         const Store& store) {
  if (marker.group == group && marker.target == target) return {};
  const bool is_renamed = marker.group == group;
  const std::string what =
      is_renamed ? "is '" + marker.target + "' of this group already, and '" + target + "' is meant"
                 : "belongs to the group '" + marker.group + "', as '" + marker.target + "'";
  const std::string hint =
      is_renamed ? "a store keeps its name in a group: name it '" + marker.target + "'"
                 : "if it is that group, and only its path has changed, open it with name=\"" +
                       marker.group + "\" and the data_dir that it had; else take another bucket " +
                       "or prefix, or remove '" + std::string(kMarkerKey) + "' there";
  return fail(Error(Code::precondition_failed, store.identity().url + " " + what).with_hint(hint));
}

Task<Heard> find_markers(const Context& context, const GroupConfig& config,
                         const GroupStores& stores) {
  Heard heard;
  for (const auto& [name, store] : stores) {
    const Context patient = context.with_timeout(config.health_check_timeout);
    auto marker = co_await read_marker(patient, *store);
    if (!marker && is_answer(marker.error())) co_return std::unexpected(std::move(marker).error());
    if (!marker) {
      if (name == config.primary) heard.why_not_primary = std::move(marker).error();
      continue;
    }
    if (*marker) GODWIT_CO_CHECK(check_owner(**marker, config.name, name, *store));
    heard.markers.emplace(name, std::move(*marker).value_or(Marker{}));
  }
  co_return heard;
}

Marker latest_of(const std::map<std::string, Marker>& markers) {
  const auto rank = [](const auto& each) {
    return std::tie(each.second.epoch, each.second.holder.term);
  };
  const auto latest = std::ranges::max_element(markers, {}, rank);
  return latest == markers.end() ? Marker{} : latest->second;
}

Result<void> check_served_last(const Holder& there, const Holder& known) {
  const bool others_did = there.node != known.node && there.term >= known.term;
  if (known.term == 0 || !others_did) return {};
  return fail(Error(Code::precondition_failed,
                    "the group has been served since by another node, " + there.node +
                        ": what the journal here tells of the targets is out of date")
                  .with_hint("go on there; or, to serve it here, stop that one, move the data_dir "
                             "here away, and start anew: everything is compared then"));
}

bool shows_later_marker(const Heard& heard, const LastMarkers& markers, const std::string& node) {
  return std::ranges::any_of(heard.markers, [&](const auto& each) {
    const auto& [name, marker] = each;
    return marker.holder.node == node &&
           judge_marker(markers.of(name), marker) == Continuity::ahead;
  });
}

Task<GroupState> agreed_state(const Context& context, Coordinator& coordinator,
                              const GroupConfig& config, const Heard& heard) {
  const Marker latest = latest_of(heard.markers);
  GODWIT_CO_TRY(GroupSnapshot snapshot, co_await coordinator.read(context, config.name));
  const Holder& known = snapshot.state.holder;
  GODWIT_CO_CHECK(check_served_last(latest.holder, known));
  // What a node has noted that never served the group may be out of date.
  const bool may_know = known.term > 0 || snapshot.state.epoch > latest.epoch;
  if (snapshot.revision != 0 && may_know && snapshot.state.epoch >= latest.epoch) {
    co_return std::move(snapshot.state);
  }
  const std::string stores_know = "the stores know epoch " + std::to_string(latest.epoch) +
                                  " with the primary '" + latest.primary + "', ";
  if (known.term > 0) {
    co_return fail(Error(Code::precondition_failed, stores_know + "the coordinator only epoch " +
                                                        std::to_string(snapshot.state.epoch))
                       .with_hint("its state is an old copy: restore the newest, or remove it and "
                                  "name that primary in the config"));
  }
  // Where all answer, nobody can know of a later one.
  const bool all_answered = heard.markers.size() == config.targets.size() + 1;
  const std::string& primary = all_answered && latest.epoch > 0 ? latest.primary : config.primary;
  if (latest.epoch > 0 && latest.primary != primary) {
    co_return fail(Error(Code::precondition_failed,
                         stores_know + "the coordinator knows nothing, and the config names '" +
                             config.primary + "'")
                       .with_hint("set primary = \"" + latest.primary + "\", and move it later"));
  }
  if (latest.epoch == 0 && heard.why_not_primary) {
    co_return fail(Error(*heard.why_not_primary)
                       .because_of("nobody knows the group, which begins with its primary"));
  }
  GODWIT_CO_TRY(const GroupConfig now, with_primary(config, primary));
  snapshot.state.epoch = latest.epoch + 1;
  snapshot.state.primary = now.primary;
  snapshot.state.primary_region = now.primary_region;
  snapshot.state.marked = latest.epoch > 0;
  if (latest.epoch > 0) snapshot.state.fenced = who_may_have_more(now, latest, heard.markers);
  GODWIT_CO_CHECK(co_await coordinator.compare_and_swap(context, config.name, snapshot));
  co_return std::move(snapshot.state);
}

}  // namespace godwit::replication
