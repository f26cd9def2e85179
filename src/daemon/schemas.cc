#include "daemon/schemas.h"

#include <algorithm>
#include <cctype>
#include <ranges>
#include <string>

#include "daemon/doctor.h"
#include "daemon/drill.h"
#include "daemon/jobs.h"
#include "daemon/shapes.h"
#include "objects/registry.h"
#include "repair/locations.h"
#include "repair/versions.h"

namespace godwit::daemon {
namespace {

Schema derive(const Shape& shape) {
  Schema schema{.name = shape.name};
  for (const auto& [name, value, help] : shape.fields) {
    const char* mark = value.is_required ? "" : "?";
    schema.properties.push_back({std::string(name) + mark, value.type, help});
  }
  return schema;
}

/// Derives a response's schema from default-constructed values, of which only the types matter.
Schema derive(const auto&... empty) { return derive(shape_of(empty...)); }

// Returns the JSON schemas of general API responses. A schema is derived from the response's
// `shape_of` function (its list of fields) if there is one, and is otherwise written by hand.
std::vector<Schema> system_schemas() {
  return {
      {"Error",
       {{"error", "ErrorDetail"},
        {"request_id", "string", "also in the log and in the X-Request-Id header"},
        {"receipt?", "Receipt", "present if the write took effect with too few acknowledgements"}}},
      derive(shape_of_error(Error(Code::not_found, ""))),
      {"Alive", {{"status", "string"}, {"version", "string"}}},
      {"Readiness",
       {{"ready", "boolean"},
        {"groups", "{open|no_store|no_primary|no_quorum|opening|not_served}"},
        {"postgres?", "{open|leader_unresponsive|wrong_cluster|not_served}",
         "absent without clusters"}}},
      {"Role",
       {{"role", "read|operate"}, {"s3", "boolean", "true if this daemon has an S3 endpoint"}}},
      {"StoreRole", {{"role", "primary|target|away", "away: the primary is unreachable"}}},
      {"Reloaded",
       {{"applied", "[string]", "config keys whose new values are in effect"},
        {"refused", "[NotReloaded]"},
        {"dry_run", "boolean"}}},
      {"NotReloaded",
       {{"key", "string"},
        {"why", "string"},
        {"needs_restart", "boolean", "false if the change has failed"}}},
      {"Diagnosis",
       {{"severity", "ok|advice|warning|problem", "the highest severity of all checks"},
        {"checks", "[Check]", "most severe first"},
        {"probed", "boolean", "true if the stores were also probed"}}},
      derive(CheckResult()),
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
          derive("", patroni::Status()),
          {"PostgresServer",
           {{"name", "string"},
            {"role", "unknown|primary|standby"},
            {"health", JsonValue(Health()).type},
            {"why", "string", "the reason if the server is not healthy"},
            {"timeline", "integer"},
            {"position", "integer"},
            {"lag_ms", "number?", "null for a primary, or if unknown"},
            {"lag_bytes", "integer?"}}},
          derive(patroni::Promotion()),
          derive(patroni::ProxyCounts()),
          {"PostgresPort",
           {{"server", "string", "the server that receives the next session; \"\" if none"}}}};
}

std::vector<Schema> group_schemas() {
  return {
      {"Groups", {{"groups", "[Group|GroupThatOpens]"}}},
      derive(shape_of_unopened("", std::nullopt)),
      derive(GroupStatus(), ReplicationConfig(), "", Json()),
      derive(Refusal()),
      derive(FailoverHold()),
      derive(LastMove()),
      derive(NodeVersion()),
      derive(Attention()),
      derive(LastComparison()),
      derive(SyncProgress()),
      derive(TargetStatus(), GroupStatus()),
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
      derive(MoveReport(), MoveOptions()),
      derive(WriteAtRisk()),
      derive(ReplicationMetrics()),
      derive(TargetMetrics()),
      derive(DurationHistogram()),
      derive(ReplicationStatus()),
      derive(KpiReport()),
      derive(Kpi()),
      {"Events",
       {{"events", "[Event]"}, {"unreachable?", "[string]", "stores whose nodes did not respond"}}},
      derive(Event()),
      derive(Receipt()),
      derive(TargetAck()),
      derive(JobStatus()),
      derive(TargetJob()),
      {"Added", {{"note", "string"}}},
      derive(ReviewPage()),
      derive(ReviewItem()),
      {"Versions", {{"versions", "[ObjectVersion]", "newest first"}}},
      derive(ObjectVersion()),
      derive(RestoreReport(), RestoreOptions()),
      derive(RestoreStep()),
      derive(PurgeReport(), PurgeOptions()),
      {"Jobs",
       {{"jobs", "[Job]"}, {"unreachable?", "[string]", "stores whose nodes did not respond"}}},
      derive(Jobs::shape()),
      derive(Finding()),
      derive(VerifyReport()),
      derive(RepairReport()),
      derive(SyncAllReport()),
      derive(TargetSync()),
      derive(DrillReport()),
      derive(StoreDrill())};
}

std::vector<Schema> object_schemas() {
  return {{"Objects", {{"objects", "[Object]"}, {"more", "boolean"}}},
          derive(ListEntry()),
          {"Usage", {{"objects", "integer"}, {"bytes", "integer"}}},
          {"Link", {{"url", "string"}}},
          {"Locations", {{"locations", "[Location]"}}},
          derive(repair::ObjectLocation()),
          derive(repair::DeletedPage()),
          {"Buckets", {{"buckets", "[Bucket]"}}},
          derive(objects::BucketInfo()),
          derive(objects::BucketSettings(), replica::VersioningPolicy()),
          {"AccessKeys", {{"keys", "[AccessKey]"}}},
          derive(objects::KeyInfo())};
}

/// Adds a keyword to `schema`. Wraps a $ref in allOf, because siblings of a $ref are ignored.
Json with_keyword(Json schema, const char* name, Json value) {
  if (schema.contains("$ref")) schema = {{"allOf", Json::array({std::move(schema)})}};
  schema[name] = std::move(value);
  return schema;
}

Json choice_schema(std::string_view types) {
  const bool is_enum = std::islower(static_cast<unsigned char>(types.front())) != 0;
  Json choices = Json::array();
  for (const auto part : std::views::split(types, '|')) {
    const std::string_view choice(part);
    choices.push_back(is_enum ? Json(choice) : schema_of(choice));
  }
  if (is_enum) return {{"type", "string"}, {"enum", std::move(choices)}};
  return {{"oneOf", std::move(choices)}};
}

}  // namespace

const std::vector<Schema>& schemas() {
  static const std::vector<Schema> all = [] {
    std::vector<Schema> result = system_schemas();
    std::ranges::move(postgres_schemas(), std::back_inserter(result));
    std::ranges::move(group_schemas(), std::back_inserter(result));
    std::ranges::move(object_schemas(), std::back_inserter(result));
    return result;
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
    return with_keyword(schema_of(type.substr(0, type.size() - 1)), "nullable", true);
  }
  if (type.find('|') != std::string_view::npos) return choice_schema(type);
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
    Json result = schema_of(property.type);
    if (!property.help.empty())
      result = with_keyword(std::move(result), "description", property.help);
    properties[name] = std::move(result);
  }
  return {
      {"type", "object"}, {"required", std::move(required)}, {"properties", std::move(properties)}};
}

}  // namespace godwit::daemon
