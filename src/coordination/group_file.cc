#include "coordination/group_file.h"

#include <nlohmann/json.hpp>

#include "coordination/checked_text.h"

namespace godwit {

// An unknown word counts as the first standing, which is the safe one.
NLOHMANN_JSON_SERIALIZE_ENUM(Standing, {{Standing::behind, "behind"},
                                        {Standing::in_sync, "in_sync"},
                                        {Standing::joining, "joining"}})
NLOHMANN_JSON_SERIALIZE_ENUM(IncidentKind, {{IncidentKind::outage, "outage"},
                                            {IncidentKind::switchover, "switchover"},
                                            {IncidentKind::failover, "failover"}})

namespace {

using Json = nlohmann::json;

constexpr TextKind kKind{.name = "godwit-group", .format = 9};

Json to_json(WallTime time) { return time.time_since_epoch().count(); }
WallTime to_time(const Json& json) { return WallTime(Duration(json.get<Duration::rep>())); }

Json to_json(const std::optional<WallTime>& time) { return time ? to_json(*time) : Json(); }
std::optional<WallTime> to_optional_time(const Json& json) {
  return json.is_null() ? std::nullopt : std::optional(to_time(json));
}

Json to_json(const Incident& incident) {
  return {{"kind", incident.kind},
          {"store", incident.store},
          {"began_ns", to_json(incident.began)},
          {"ended_ns", to_json(incident.ended)},
          {"cause", incident.cause},
          {"successor", incident.successor},
          {"moved_ns", to_json(incident.moved)},
          {"epoch", incident.epoch},
          {"is_lossless", incident.is_lossless},
          {"lost_writes", incident.lost_writes},
          {"recovery_point_ns", to_json(incident.recovery_point)}};
}

Incident to_incident(const Json& json) {
  return {.kind = json.at("kind").get<IncidentKind>(),
          .store = json.at("store").get<std::string>(),
          .began = to_time(json.at("began_ns")),
          .ended = to_optional_time(json.at("ended_ns")),
          .cause = json.at("cause").get<std::string>(),
          .successor = json.at("successor").get<std::string>(),
          .moved = to_time(json.at("moved_ns")),
          .epoch = json.at("epoch").get<std::uint32_t>(),
          .is_lossless = json.at("is_lossless").get<bool>(),
          .lost_writes = json.at("lost_writes").get<std::uint64_t>(),
          .recovery_point = to_optional_time(json.at("recovery_point_ns"))};
}

Json to_json(const GroupState& state) {
  Json incidents = Json::array();
  for (const Incident& incident : state.incidents) incidents.push_back(to_json(incident));
  Json members = Json::object();
  for (const MemberState& member : state.members) {
    members[member.name] = {{"standing", member.standing},
                            {"is_leaving", member.is_leaving},
                            {"is_paused", member.is_paused},
                            {"is_displaced", member.is_displaced}};
  }
  return {{"epoch", state.epoch},
          {"primary", state.primary},
          {"members", std::move(members)},
          {"failovers",
           {{"last_ns", to_json(state.failovers.last)},
            {"day_ns", to_json(state.failovers.day)},
            {"that_day", state.failovers.that_day}}},
          {"failbacks",
           {{"last_ns", to_json(state.failbacks.last)}, {"relapses", state.failbacks.relapses}}},
          {"incidents", std::move(incidents)},
          {"failover_is_paused", state.failover_is_paused},
          {"lease", state.lease},
          {"changes", state.changes},
          {"veto", {{"changes", state.veto.changes}, {"is_set", state.veto.is_set}}},
          {"successor", state.successor},
          {"inherits_commits", state.inherits_commits},
          {"forced_epoch", state.forced_epoch},
          {"may_lack_commits", state.may_lack_commits},
          {"is_forced", state.is_forced},
          {"log_epoch", state.log_epoch},
          {"wanted", state.wanted}};
}

GroupState to_state(const Json& json) {
  GroupState state;
  json.at("epoch").get_to(state.epoch);
  json.at("primary").get_to(state.primary);
  for (const auto& [name, fields] : json.at("members").items()) {
    MemberState& member = state.edit(name);
    fields.at("standing").get_to(member.standing);
    fields.at("is_leaving").get_to(member.is_leaving);
    fields.at("is_paused").get_to(member.is_paused);
    fields.at("is_displaced").get_to(member.is_displaced);
  }
  const Json& failovers = json.at("failovers");
  state.failovers = {.last = to_time(failovers.at("last_ns")),
                     .day = to_time(failovers.at("day_ns")),
                     .that_day = failovers.at("that_day").get<std::uint32_t>()};
  const Json& failbacks = json.at("failbacks");
  state.failbacks = {.last = to_time(failbacks.at("last_ns")),
                     .relapses = failbacks.at("relapses").get<std::uint32_t>()};
  json.at("failover_is_paused").get_to(state.failover_is_paused);
  json.at("lease").get_to(state.lease);
  json.at("changes").get_to(state.changes);
  json.at("veto").at("changes").get_to(state.veto.changes);
  json.at("veto").at("is_set").get_to(state.veto.is_set);
  json.at("successor").get_to(state.successor);
  json.at("inherits_commits").get_to(state.inherits_commits);
  json.at("forced_epoch").get_to(state.forced_epoch);
  json.at("may_lack_commits").get_to(state.may_lack_commits);
  json.at("is_forced").get_to(state.is_forced);
  state.log_epoch = json.value("log_epoch", std::uint64_t{0});
  state.wanted = json.value("wanted", "");
  for (const Json& each : json.at("incidents"))
    merge_incidents(state.incidents, {{to_incident(each)}});
  return state;
}

GroupRecord to_record(const Json& json) {
  GroupRecord record;
  json.at("group").get_to(record.group);
  json.at("revision").get_to(record.snapshot.revision);
  record.snapshot.state = to_state(json.at("state"));
  return record;
}

}  // namespace

std::unexpected<Error> damaged_group(std::string_view reason) {
  return fail(
      Error(Code::corrupted, "damaged: " + std::string(reason))
          .with_hint(
              "restore a backup, or stop all nodes, move the file away and restart the group "
              "with an epoch higher than any in its stores"));
}

std::string encode_group(const GroupRecord& record) {
  const Json json = {{"group", record.group},
                     {"revision", record.snapshot.revision},
                     {"state", to_json(record.snapshot.state)}};
  return with_checksum(kKind, json.dump(2) + "\n");
}

Result<GroupRecord> decode_group(std::string_view text) {
  const Result<std::string_view> body = check_text(kKind, text);
  if (!body && body.error().code() == Code::corrupted) return damaged_group(body.error().message());
  if (!body) return fail(Error(body.error()));
  try {
    return to_record(Json::parse(*body));
  } catch (const Json::exception& error) {
    return damaged_group(error.what());
  }
}

std::string encode_group_state(const GroupState& state) { return to_json(state).dump(); }

Result<GroupState> decode_group_state(std::string_view json) {
  try {
    return to_state(Json::parse(json));
  } catch (const Json::exception& error) {
    return fail(Code::corrupted, error.what());
  }
}

}  // namespace godwit
