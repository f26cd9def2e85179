#include "patroni/state.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <ctime>
#include <nlohmann/json.hpp>
#include <set>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "patroni/json.h"
#include "world/wall_time.h"

namespace godwit::patroni {
namespace {

using nlohmann::json;

constexpr std::uint16_t kDefaultPort = 5432;
constexpr std::string_view kMembers = "members/";

Result<json> parse(const etcd::KeyValue& key) {
  json parsed = json::parse(key.value, nullptr, false);
  if (!parsed.is_discarded()) return parsed;
  return fail(Error(Code::corrupted, "the value is not valid Patroni data").at({.key = key.key}));
}

/// Parses a URL such as "postgres://10.0.0.1:5432/postgres". IPv6 addresses are in brackets.
void read_address(std::string_view url, Member& member) {
  if (const auto scheme = url.find("://"); scheme != url.npos) url.remove_prefix(scheme + 3);
  url = url.substr(0, url.find_first_of("/?"));
  if (const auto user = url.rfind('@'); user != url.npos) url.remove_prefix(user + 1);
  const std::size_t bracket = url.find(']');
  const std::size_t colon = url.find(':', bracket == url.npos ? 0 : bracket);
  member.host = url.substr(0, colon);
  if (bracket != url.npos) member.host = url.substr(1, bracket - 1);
  member.port = kDefaultPort;
  if (colon == url.npos) return;
  std::from_chars(url.data() + colon + 1, url.data() + url.size(), member.port);
}

/// Evaluates a tag as Patroni does, by Python's rules: even the string "false" is true.
bool is_set(const json& tag) { return !tag.empty() && tag != false && tag != 0 && tag != ""; }

Member read_member(std::string name, const json& value) {
  Member member{.name = std::move(name),
                .role = role_of(text_of(value, "role")),
                .state = text_of(value, "state"),
                .timeline = static_cast<std::uint32_t>(number_of(value, "timeline"))};
  read_address(text_of(value, "conn_url"), member);
  read_tags(value, member);
  const std::string api = text_of(value, "api_url");
  const std::size_t host = api.find("://");
  member.api = api.substr(0, host == api.npos ? host : api.find('/', host + 3));
  // Patroni reports this field since version 3.1.
  const std::string follows = text_of(value, "replication_state");
  if (member.state == "running" && !follows.empty()) member.state = follows;
  return member;
}

void read_config(const json& value, State& state) {
  if (value.contains("loop_wait")) {
    state.loop_wait = std::chrono::seconds(number_of(value, "loop_wait"));
  }
  if (value.contains("maximum_lag_on_failover")) {
    state.max_lag_on_failover = static_cast<Bytes>(number_of(value, "maximum_lag_on_failover"));
  }
  // The second name replaced the first in Patroni 3, and takes precedence.
  for (const char* const name : {"master_start_timeout", "primary_start_timeout"}) {
    if (!value.contains(name)) continue;
    state.primary_start_timeout = std::chrono::seconds(number_of(value, name));
  }
  const json::json_pointer commit("/postgresql/parameters/synchronous_commit");
  state.is_commit_local =
      value.contains(commit) &&
      (value[commit] == "local" || value[commit] == "off" || value[commit] == false);
  state.is_paused = is_on(value, "pause");
  if (is_on(value, "synchronous_mode")) state.synchronous = Synchronous::on;
  if (text_of(value, "synchronous_mode") == "quorum") state.synchronous = Synchronous::quorum;
  const json standby = value.contains("standby_cluster") ? value["standby_cluster"] : json();
  if (!text_of(standby, "restore_command").empty()) state.upstream = "an archive";
  if (!text_of(standby, "host").empty()) state.upstream = text_of(standby, "host");
  // Patroni ignores `synchronous_mode` in a standby cluster.
  if (state.is_standby_cluster()) state.synchronous = Synchronous::off;
}

/// Splits "a,b".
std::vector<std::string> read_names(std::string_view list) {
  std::vector<std::string> names;
  for (const std::string_view name : split(list, ',')) {
    if (!name.empty()) names.emplace_back(name);
  }
  return names;
}

/// Parses [[1, 67108864, "no recovery target specified", "2026-01-31T05:00:00+00:00", "b"], ...].
std::vector<Promotion> read_history(const json& value) {
  const auto word = [](const json& line, std::size_t at) {
    return line.size() > at && line[at].is_string() ? line[at].get<std::string>() : "";
  };
  std::vector<Promotion> history;
  if (!value.is_array()) return history;
  for (const json& line : value) {
    if (!line.is_array() || line.size() < 3) continue;
    if (!line[0].is_number_integer() || !line[1].is_number_integer()) continue;
    history.push_back({.timeline = line[0].get<std::uint32_t>(),
                       .position = line[1].get<std::uint64_t>(),
                       .why = word(line, 2),
                       .when = parse_time(word(line, 3)),
                       .leader = word(line, 4)});
  }
  return history;
}

/// Sets the roles of the synchronous standbys, which Patroni records as plain "replica".
void mark_synchronous_standbys(State& state) {
  if (state.synchronous == Synchronous::off) state.synchronous_standbys.clear();
  for (Member& member : state.members) {
    const std::vector<std::string>& names = state.synchronous_standbys;
    const bool is_synchronous = std::ranges::find(names, member.name) != names.end();
    if (!is_synchronous || member.role != "replica") continue;
    member.role = state.synchronous == Synchronous::quorum ? "quorum_standby" : "sync_standby";
  }
}

}  // namespace

void read_tags(const json& description, Member& member) {
  const json tags = description.contains("tags") ? description["tags"] : json::object();
  const bool has_no_priority =
      tags.contains("failover_priority") && number_of(tags, "failover_priority") <= 0;
  member.may_lead = !(tags.contains("nofailover") ? is_set(tags["nofailover"]) : has_no_priority);
  member.serves_reads = !tags.contains("noloadbalance") || !is_set(tags["noloadbalance"]);
}

std::string_view to_string(Synchronous synchronous) {
  switch (synchronous) {
    case Synchronous::off: return "off";
    case Synchronous::on: return "on";
    case Synchronous::quorum: return "quorum";
  }
  return "";
}

const Member* State::find(const std::string& name) const {
  const auto found = std::ranges::find(members, name, &Member::name);
  return found == members.end() ? nullptr : &*found;
}

std::string prefix_of(const std::string& name_space, const std::string& scope) {
  std::string_view inner = name_space;
  while (inner.starts_with('/')) inner.remove_prefix(1);
  while (inner.ends_with('/')) inner.remove_suffix(1);
  return inner.empty() ? fmt::format("/{}/", scope) : fmt::format("/{}/{}/", inner, scope);
}

std::optional<WallTime> parse_time(const std::string& text) {
  std::tm fields{};
  const char* rest = ::strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S", &fields);
  if (rest == nullptr) return std::nullopt;
  rest += std::strspn(rest, ".0123456789");
  std::tm zone{};
  if (*rest != '\0' && ::strptime(rest, "%z", &zone) == nullptr) return std::nullopt;
  return wall_time(std::chrono::seconds(::timegm(&fields) - zone.tm_gmtoff), {});
}

Result<State> parse_state(const etcd::Snapshot& snapshot, const std::string& prefix) {
  State state;
  state.revision = snapshot.revision;
  for (const etcd::KeyValue& each : snapshot.keys) {
    if (!each.key.starts_with(prefix)) continue;
    const std::string name = each.key.substr(prefix.size());
    if (name == "leader") {
      state.leader = each.value;
      state.lease = each.lease;
    } else if (name == "initialize") {
      state.system_id = each.value;
    } else if (name.starts_with(kMembers)) {
      GODWIT_TRY(const json value, parse(each));
      state.members.push_back(read_member(name.substr(kMembers.size()), value));
    } else if (name == "config") {
      GODWIT_TRY(const json value, parse(each));
      read_config(value, state);
      state.settings = each.value;
    } else if (name == "sync") {
      GODWIT_TRY(const json value, parse(each));
      state.synchronous_standbys = read_names(text_of(value, "sync_standby"));
      state.synchronous_leader = text_of(value, "leader");
    } else if (name == "status") {
      const json value = json::parse(each.value, nullptr, false);
      state.leader_position = static_cast<std::uint64_t>(number_of(value, "optime"));
    } else if (name == "failover") {
      // Patroni leaves an empty object when it has finished a request.
      const json value = json::parse(each.value, nullptr, false);
      if (text_of(value, "leader").empty() && text_of(value, "member").empty()) continue;
      state.requested_for = parse_time(text_of(value, "scheduled_at")).value_or(WallTime());
    } else if (name == kJournalKey) {
      state.journal = each;
    } else if (name == "history") {
      GODWIT_TRY(const json value, parse(each));
      state.history = read_history(value);
    }
  }
  mark_synchronous_standbys(state);
  return state;
}

Task<State> read_state(const Context& context, etcd::Client& etcd, const std::string& name_space,
                       const std::string& scope) {
  const std::string prefix = prefix_of(name_space, scope);
  GODWIT_CO_TRY(const etcd::Snapshot snapshot, co_await etcd.list(context, prefix));
  if (!snapshot.keys.empty()) co_return parse_state(snapshot, prefix);
  const std::string above = prefix_of(name_space, "");
  const std::string root = above.substr(0, above.size() - 1);
  GODWIT_CO_TRY(const etcd::Snapshot all, co_await etcd.list(context, root));
  std::set<std::string> scopes;
  for (const etcd::KeyValue& each : all.keys) {
    const std::size_t end = each.key.find('/', root.size());
    if (end != std::string::npos) scopes.insert(each.key.substr(root.size(), end - root.size()));
  }
  const std::string hint = scopes.empty()
                               ? "no clusters found: does Patroni use this etcd, with `etcd3:`?"
                               : fmt::format("known clusters: {}", fmt::join(scopes, ", "));
  co_return fail(
      Error(Code::not_found, fmt::format("there is no Patroni cluster '{}' under {}", scope, root))
          .with_hint(hint));
}

}  // namespace godwit::patroni
