// The journal as JSON. A release may add members: a reader ignores those that it does not know, and
// keeps the default of a missing member.
#include <nlohmann/json.hpp>

#include "patroni/journal.h"
#include "world/wall_time.h"

namespace godwit::patroni {
namespace {

using nlohmann::json;

// Each `visit_fields` calls `field(name, member)` for the members of one struct.

template <class Field>
void visit_fields(ServerAddress& member, const Field& field) {
  field("name", member.name);
  field("host", member.host);
  field("port", member.port);
}

template <class Field>
void visit_fields(JournalEntry& entry, const Field& field) {
  field("id", entry.id);
  field("kind", entry.kind);
  field("ending", entry.ending);
  field("began", entry.began);
  field("ended", entry.ended);
  field("from", entry.from);
  field("to", entry.to);
  field("cause", entry.cause);
  field("request", entry.request);
  field("recovery_target", entry.recovery_target);
  field("proof", entry.proof);
  field("last_position", entry.last_position);
  field("timeline", entry.timeline);
  field("fork", entry.fork);
  field("promoted", entry.promoted);
  field("recovery_point", entry.recovery_point);
  field("missing", entry.missing);
}

template <class Field>
void visit_fields(Journal& journal, const Field& field) {
  field("entries", journal.entries);
  field("last_timeline", journal.last_timeline);
  field("primary", journal.primary);
  field("synchronous_standbys", journal.synchronous_standbys);
  field("request", journal.request);
  field("members", journal.members);
  field("is_standby_cluster", journal.is_standby_cluster);
  field("stalled_since", journal.stalled_since);
}

template <class T>
json encode_field(T value) {
  if constexpr (std::is_enum_v<T>) {
    return enum_name(value);
  } else if constexpr (std::is_integral_v<T> || std::is_same_v<T, std::string>) {
    return value;
  } else if constexpr (std::is_same_v<T, WallTime>) {
    return std::chrono::floor<std::chrono::milliseconds>(value.time_since_epoch()).count();
  } else if constexpr (std::is_same_v<T, std::optional<WallTime>>) {
    return value ? encode_field(*value) : json();
  } else if constexpr (std::ranges::range<T>) {
    json list = json::array();
    for (auto& each : value) list.push_back(encode_field(std::move(each)));
    return list;
  } else {
    json object = json::object();
    visit_fields(value, [&](const char* name, auto& field) { object[name] = encode_field(field); });
    return object;
  }
}

/// Returns false if `from` has the wrong type.
template <class T>
bool decode_field(const json& from, T& into) {
  if constexpr (std::is_enum_v<T>) {
    const Result<T> value = parse_enum<T>("name", from.is_string() ? from.get<std::string>() : "");
    if (value) into = *value;
    return value.has_value();
  } else if constexpr (std::is_integral_v<T> || std::is_same_v<T, std::string>) {
    const bool fits = from.type() == json(into).type();
    if (fits) from.get_to(into);
    return fits;
  } else if constexpr (std::is_same_v<T, WallTime>) {
    if (!from.is_number_integer()) return false;
    const auto milliseconds = from.get<std::int64_t>();
    into = wall_time(std::chrono::seconds(milliseconds / 1000),
                     std::chrono::milliseconds(milliseconds % 1000));
    return true;
  } else if constexpr (std::is_same_v<T, std::optional<WallTime>>) {
    return from.is_null() || decode_field(from, into.emplace());
  } else if constexpr (std::ranges::range<T>) {
    return from.is_array() && std::all_of(from.begin(), from.end(), [&into](const json& each) {
             return decode_field(each, into.emplace_back());
           });
  } else {
    bool fits = from.is_object();
    visit_fields(into, [&](const char* name, auto& field) {
      if (fits && from.contains(name)) fits = decode_field(from[name], field);
    });
    return fits;
  }
}

}  // namespace

std::string to_text(const Journal& journal) {
  return encode_field(journal).dump(-1, ' ', false, json::error_handler_t::replace);
}

Result<Journal> parse_journal(const std::string& text) {
  Journal journal;
  if (text.empty() || decode_field(json::parse(text, nullptr, false), journal)) return journal;
  return fail(
      Error(Code::corrupted, fmt::format("cannot parse the cluster's etcd key {}", kJournalKey))
          .with_hint("upgrade godwit-pg, or delete the key with etcdctl"));
}

}  // namespace godwit::patroni
