#include "daemon/answers.h"

#include <algorithm>
#include <cctype>
#include <ranges>
#include <string>

#include "daemon/doctor.h"
#include "daemon/drill.h"
#include "daemon/jobs.h"
#include "daemon/shapes.h"

namespace godwit::daemon {
namespace {

Schema of(const Shape& shape) {
  Schema schema{.name = shape.name};
  for (const auto& [name, value, help] : shape.fields) {
    const char* mark = value.is_required ? "" : "?";
    schema.properties.push_back({std::string(name) + mark, value.type, help});
  }
  return schema;
}

/// Derives a schema from the shape of placeholder values.
Schema of(const auto&... empty) { return of(shape_of(empty...)); }

// Hand-written schemas are only for responses without a `Shape`: small ones built by their
// handlers, the series of history.cc, and the servers of postgres/json.cc (a lower layer).
std::vector<Schema> system_schemas() {
  return {
      {"Error",
       {{"error", "ErrorDetail"},
        {"request_id", "string", "also in the log and in the X-Request-Id header"},
        {"receipt?", "Receipt", "present if the write took effect with too few acknowledgements"}}},
      of(shape_of_error(Error(Code::not_found, ""))),
      {"Alive", {{"status", "string"}, {"version", "string"}}},
      {"Readiness", {{"ready", "boolean"}, {"groups", "{open|no_store|opening|not_served}"}}},
      {"Role", {{"role", "read|operate"}}},
      {"StoreRole", {{"role", "primary|target|away", "away: the primary is unreachable"}}},
      {"Reloaded",
       {{"applied", "[string]", "config keys whose new values are in effect"},
        {"refused", "[NotReloaded]"}}},
      {"NotReloaded", {{"key", "string"}, {"why", "string"}}},
      {"Diagnosis",
       {{"severity", "ok|advice|warning|problem", "the highest severity of all checks"},
        {"checks", "[Check]", "most severe first"},
        {"probed", "boolean", "true if the stores were also probed"}}},
      of(CheckResult()),
      {"Heard",
       {{"queued", "integer", "number of changes queued for checking"},
        {"ignored?", "[Ignored]"},
        {"subscription?", "Subscription", "present if SNS requests a subscription confirmation"}}},
      {"Ignored", {{"event", "string"}, {"key", "string"}, {"why", "string"}}},
      {"Subscription",
       {{"topic", "string"},
        {"confirm", "string", "the confirmation URL"},
        {"what_to_do", "string"}}}};
}

std::vector<Schema> postgres_schemas() {
  return {{"PostgresClusters", {{"clusters", "[PostgresCluster|GroupThatOpens]"}}},
          of("", patroni::Status()),
          {"PostgresServer",
           {{"name", "string"},
            {"role", "unknown|primary|standby"},
            {"health", JsonValue(Health()).type},
            {"why", "string", "the reason if the server is not healthy"},
            {"timeline", "integer"},
            {"position", "integer"},
            {"lag_ms", "number?", "null for a primary, or if unknown"},
            {"lag_bytes", "integer?"}}},
          of(patroni::Promotion()),
          of(patroni::ProxyCounts()),
          {"PostgresPort",
           {{"server", "string", "the server that receives the next session; \"\" if none"}}}};
}

std::vector<Schema> group_schemas() {
  return {{"Groups", {{"groups", "[Group|GroupThatOpens]"}}},
          of(shape_of_closed("", std::nullopt)),
          of(GroupStatus(), ReplicationConfig(), "", Json()),
          of(Refusal()),
          of(FailoverHold()),
          of(Attention()),
          of(LastComparison()),
          of(TargetStatus(), GroupStatus()),
          {"History",
           {{"interval_ms", "integer"},
            {"last", "integer", "number of the newest sample; pass as `after` in the next request"},
            {"at_ms", "[integer]", "Unix time of each sample"},
            {"targets", "[Series]"}}},
          {"Series",
           {{"name", "string"},
            {"lag_ms", "[integer?]", "one value per sample; null if unknown"},
            {"tasks", "[integer?]"},
            {"bytes_per_second", "[integer?]"},
            {"writes_per_second", "[number?]"}}},
          of(MoveReport(), MoveOptions()),
          of(WriteAtRisk()),
          of(ReplicationMetrics()),
          of(TargetMetrics()),
          of(DurationHistogram()),
          of(ReplicationStatus()),
          of(KpiReport()),
          of(Kpi()),
          {"Events", {{"events", "[Event]"}}},
          of(Event()),
          of(Receipt()),
          of(TargetAck()),
          {"Objects", {{"objects", "[Object]"}, {"more", "boolean"}}},
          of(ListEntry()),
          of(JobStatus()),
          of(TargetJob()),
          {"Added", {{"note", "string"}}},
          of(ReviewPage()),
          of(ReviewItem()),
          {"Versions", {{"versions", "[ObjectVersion]", "newest first"}}},
          of(ObjectVersion()),
          of(RestoreReport(), RestoreOptions()),
          of(RestoreStep()),
          {"Jobs", {{"jobs", "[Job]"}}},
          of(Jobs::shape()),
          of(Finding()),
          of(VerifyReport()),
          of(RepairReport()),
          of(SyncAllReport()),
          of(TargetSync()),
          of(DrillReport()),
          of(StoreDrill())};
}

/// Adds a keyword to `schema`. Wraps a $ref in allOf, because siblings of a $ref are ignored.
Json with(Json schema, const char* name, Json value) {
  if (schema.contains("$ref")) schema = {{"allOf", Json::array({std::move(schema)})}};
  schema[name] = std::move(value);
  return schema;
}

Json any_of(std::string_view types) {
  const bool words = std::islower(static_cast<unsigned char>(types.front())) != 0;
  Json choices = Json::array();
  for (const auto part : std::views::split(types, '|')) {
    const std::string_view one(part);
    choices.push_back(words ? Json(one) : schema_of(one));
  }
  if (words) return {{"type", "string"}, {"enum", std::move(choices)}};
  return {{"oneOf", std::move(choices)}};
}

}  // namespace

const std::vector<Schema>& schemas() {
  static const std::vector<Schema> all = [] {
    std::vector<Schema> made = system_schemas();
    std::ranges::move(postgres_schemas(), std::back_inserter(made));
    std::ranges::move(group_schemas(), std::back_inserter(made));
    return made;
  }();
  return all;
}

Json schema_of(std::string_view type) {
  const std::string_view inner = type.substr(1, type.size() - 2);
  if (type.starts_with('[')) return {{"type", "array"}, {"items", schema_of(inner)}};
  if (type.starts_with('{')) {
    return {{"type", "object"}, {"additionalProperties", schema_of(inner)}};
  }
  if (type.ends_with('?')) {
    return with(schema_of(type.substr(0, type.size() - 1)), "nullable", true);
  }
  if (type.find('|') != std::string_view::npos) return any_of(type);
  if (std::isupper(static_cast<unsigned char>(type.front())) != 0) {
    return {{"$ref", "#/components/schemas/" + std::string(type)}};
  }
  return {{"type", type}};
}

Json schema_of(const Schema& schema) {
  Json required = Json::array();
  Json properties = Json::object();
  for (const Property& property : schema.properties) {
    std::string name(property.name);
    if (name.ends_with('?')) {
      name.pop_back();
    } else {
      required.push_back(name);
    }
    Json made = schema_of(property.type);
    if (!property.help.empty()) made = with(std::move(made), "description", property.help);
    properties[name] = std::move(made);
  }
  return {
      {"type", "object"}, {"required", std::move(required)}, {"properties", std::move(properties)}};
}

}  // namespace godwit::daemon
