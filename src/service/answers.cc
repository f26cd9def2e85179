#include "service/answers.h"

#include <cctype>
#include <ranges>
#include <string>

#include "base/public_enums.h"
#include "service/drill.h"
#include "service/jobs.h"

namespace godwit::service {
namespace {

/// The names of an enum as the type of a Property: "keep|remove".
template <class E>
std::string_view one_of() {
  static const std::string names = [] {
    std::string text;
    for (const std::string& name : enum_names<E>()) text += (text.empty() ? "" : "|") + name;
    return text;
  }();
  return names;
}

std::vector<Schema> system_schemas() {
  return {
      {"Error",
       {{"error", "ErrorDetail"},
        {"request_id", "string", "as in the log, and in the header X-Request-Id"},
        {"receipt?", "Receipt", "of a write that took effect with too few acknowledgements"}}},
      {"ErrorDetail",
       {{"code", "string"},
        {"message", "string"},
        {"hint?", "string", "what to do"},
        {"retry", "boolean", "the same call may succeed later"},
        {"outcome", "not_applied|applied|unknown", "whether the write took effect"},
        {"region?", "string"},
        {"store?", "string"},
        {"operation?", "string", "of the store"},
        {"key?", "string"}}},
      {"Alive", {{"status", "string"}, {"version", "string"}}},
      {"Readiness", {{"ready", "boolean"}, {"groups", "{open|no_store|opening|not_served}"}}},
      {"Role", {{"role", "read|operate"}}},
      {"StoreRole", {{"role", "primary|target|away", "away: a primary that does not answer"}}},
      {"Reloaded",
       {{"applied", "[string]", "keys of the config that hold now"}, {"refused", "[NotReloaded]"}}},
      {"NotReloaded", {{"key", "string"}, {"why", "string"}}},
      {"Diagnosis",
       {{"severity", "ok|advice|warning|problem", "the worst"},
        {"checks", "[Check]", "the worst first"},
        {"probed", "boolean", "the stores were tried too"}}},
      {"Check",
       {{"id", "string", "stays as it is"},
        {"severity", "ok|advice|warning|problem"},
        {"group?", "string"},
        {"about?", "string", "a store"},
        {"what", "string"},
        {"why?", "string"},
        {"todo?", "string"}}},
      {"Heard",
       {{"queued", "integer", "changes that will be looked at"},
        {"ignored?", "[Ignored]"},
        {"subscription?", "Subscription", "SNS asks whether it is wanted"}}},
      {"Ignored", {{"event", "string"}, {"key", "string"}, {"why", "string"}}},
      {"Subscription",
       {{"topic", "string"}, {"confirm", "string", "a link"}, {"what_to_do", "string"}}}};
}

std::vector<Schema> postgres_schemas() {
  return {{"PostgresClusters", {{"clusters", "[PostgresCluster|GroupThatOpens]"}}},
          {"PostgresCluster",
           {{"name", "string"},
            {"open", "boolean"},
            {"leader", "string", "as Patroni has it; \"\": nobody"},
            {"failover_paused", "boolean", "Patroni lets the leader stay where it is"},
            {"cluster", "string", "PostgreSQL's system identifier"},
            {"primary", "string", "the server that takes writes, as it says itself"},
            {"alarms", "[string]"},
            {"servers", "[PostgresServer]"},
            {"synchronous", "unknown|off|on|quorum"},
            {"may_lose_bytes", "integer?",
             "of the WAL, if the leader were lost now; null: nobody knows"},
            {"history", "[PostgresPromotion]", "the oldest first"},
            {"proxy", "PostgresProxy"},
            {"sessions_ended", "integer", "of leaders that this node has proven dead"},
            {"last_failover_ms", "number?", "from the proof to the next leader"},
            {"attention", "[Attention]", "what a person should look at"}}},
          {"PostgresServer",
           {{"name", "string"},
            {"role", "unknown|primary|standby"},
            {"health", one_of<Health>()},
            {"why", "string", "it is not healthy"},
            {"timeline", "integer"},
            {"position", "integer"},
            {"lag_ms", "number?", "null: of a primary, or nobody knows"},
            {"lag_bytes", "integer?"}}},
          {"PostgresPromotion",
           {{"timeline", "integer", "that has ended"},
            {"position", "integer", "where"},
            {"when", "string"},
            {"leader", "string", "of the next one; \"\": it was not noted"},
            {"why", "string"}}},
          {"PostgresProxy",
           {{"sessions", "integer", "now"},
            {"waiting", "integer", "of them: for a leader"},
            {"begun", "integer"},
            {"cut", "integer", "that were with a former leader"},
            {"refused", "integer"},
            {"bytes", "integer", "both ways"}}},
          {"PostgresPort", {{"server", "string", "that gets the next session; \"\": none"}}}};
}

std::vector<Schema> group_schemas() {
  return {
      {"Groups", {{"groups", "[Group|GroupThatOpens]"}}},
      {"GroupThatOpens", {{"name", "string"}, {"open", "boolean"}, {"attention", "[Attention]"}}},
      {"Group",
       {{"name", "string"},
        {"at", "string", "when it was so"},
        {"topology", one_of<Topology>()},
        {"primary", "string", "the store that is it now; \"\": all `targets` are"},
        {"primary_region", "string"},
        {"primary_health", one_of<Health>()},
        {"epoch", "integer", "grows with each move of the primary"},
        {"write_quorum", "integer", "stores that must have a write; 0: there is a primary"},
        {"read_quorum", "integer", "stores that must answer a read; 0: there is a primary"},
        {"in_doubt", "integer", "writes of which it is not known yet whether they took effect"},
        {"conflicts", "integer", "that wait for a person, under the policy `manual`"},
        {"removals_held", "integer", "of others, beyond `most_removals`: they wait for a person"},
        {"being_written", "integer",
         "objects that others are writing to the primary: taken when they rest, or after a while"},
        {"writes_degraded", "integer", "that had too few acknowledgements in time"},
        {"refusal?", "Refusal", "writes are refused; until an object is put again"},
        {"failover_paused", "boolean", "an operator lets the primary stay where it is"},
        {"failover_hold?", "FailoverHold", "the primary is lost, and no other store takes over"},
        {"last_failover?", "string", "when; absent: there was none"},
        {"targets", "[Target]"},
        {"handler_errors", "integer"},
        {"events_dropped", "integer"},
        {"last_sync_time?", "string", "the oldest of its targets', once all have one"},
        {"primary_remote", "boolean", "another node serves the primary"},
        {"configured_primary", "string"},
        {"attention", "[Attention]", "what a person should look at"},
        {"open", "boolean"},
        {"last_drill", "Drill?"}}},
      {"Refusal",
       {{"since", "string"},
        {"store", "string", "the primary; \"\": it is the disk of data_dir"},
        {"why", "string", "the error of the last one"}}},
      {"FailoverHold",
       {{"why", "string"}, {"until?", "string", "then one may; absent: nobody knows"}}},
      {"Attention",
       {{"kind", "string"},
        {"message", "string"},
        {"target?", "string"},
        {"todo?", "string", "what helps"}}}};
}

std::vector<Schema> target_schemas() {
  return {
      {"Comparison",
       {{"when", "string", "it ended"},
        {"by", one_of<ComparedBy>()},
        {"compared", "integer", "keys on either side"},
        {"differ", "integer", "objects that the target lacks, or has otherwise, until mended"},
        {"extra", "integer", "objects that others put there, under keys that the group lacks"},
        {"prefix?", "string", "only keys that begin so were compared"}}},
      {"Target",
       {{"name", "string"},
        {"region", "string"},
        {"remote", "boolean", "another node serves it"},
        {"health", one_of<Health>()},
        {"state", one_of<State>()},
        {"caught_up", "boolean", "it has every write that was made through godwit"},
        {"in_doubt", "integer", "keys at which an older write may still land"},
        {"lag_ms", "number?", "the age of the oldest write that it lacks; null: nobody knows"},
        {"tasks", "integer?", "writes that wait for it; null: nobody knows"},
        {"dead_letters", "integer"},
        {"replicated", "integer"},
        {"failed", "integer"},
        {"attempts", "integer"},
        {"conflicts", "integer", "that were found there"},
        {"put_back", "integer", "objects that it had lost, or others had removed there"},
        {"counted_since_ms", "integer", "since 1970: when it became a target, or the group opened"},
        {"workers", "integer"},
        {"active", "integer", "deliveries under way"},
        {"is_full?", "boolean"},
        {"last_comparison?", "Comparison", "absent: it was never compared"},
        {"last_sync_time?", "string",
         "of that, if it was of all keys and the target lacks nothing"},
        {"why_failed?", "string"},
        {"last_error?", "string"},
        {"round_trip_ms?", "number"},
        {"note", "string", "how it stands, in words"},
        {"compared", "string", "when it was last compared, and what differs, in words"}}},
      {"History",
       {{"interval_ms", "integer"},
        {"last", "integer", "the number of the newest moment: `after` of the next call"},
        {"at_ms", "[integer]", "each moment, since 1970"},
        {"targets", "[Series]"}}},
      {"Series",
       {{"name", "string"},
        {"lag_ms", "[integer?]", "by moment; null: not known"},
        {"tasks", "[integer?]"},
        {"bytes_per_second", "[integer?]"},
        {"writes_per_second", "[number?]"}}}};
}

std::vector<Schema> move_schemas() {
  return {{"Moved",
           {{"from", "string"},
            {"to", "string"},
            {"epoch", "integer"},
            {"kind", one_of<MoveKind>()},
            {"lacking", "integer", "writes that the new primary lacks"},
            {"backfilled", "integer", "of those, that it is given from elsewhere"},
            {"at_risk", "[WriteAtRisk]"},
            {"exact", "boolean", "false: there may be more at risk"},
            {"dry_run", "boolean"}}},
          {"WriteAtRisk", {{"key", "string"}, {"version", "string"}, {"removal", "boolean"}}}};
}

std::vector<Schema> figure_schemas() {
  return {
      {"Metrics",
       {{"writes_to_primary", "integer"},
        {"writes_replicated", "integer"},
        {"writes_failed", "integer"},
        {"writes_degraded", "integer"},
        {"conflicts_detected", "integer"},
        {"conflicts_resolved", "integer"},
        {"failovers", "integer"},
        {"hedged_reads", "integer"},
        {"hedges_won", "integer"},
        {"write_time", "Times"},
        {"read_time", "Times"},
        {"current_lag_ms", "{number}", "by target"},
        {"average_replication_time_ms", "number"},
        {"bytes_replicated", "integer"},
        {"moving_time_ms", "number"},
        {"replica_success_rates", "{number}", "percent, by target"},
        {"targets", "[TargetMetrics]"}}},
      {"TargetMetrics",
       {{"name", "string"},
        {"replicated", "integer"},
        {"failed", "integer"},
        {"attempts", "integer"},
        {"has_data", "boolean"},
        {"replication_time", "Times"}}},
      {"Times",
       {{"count", "integer"}, {"mean_ms", "number"}, {"p50_ms", "number"}, {"p99_ms", "number"}}},
      {"Replication",
       {{"running", "boolean"},
        {"primary", "string"},
        {"primary_region", "string", "a store's name where the config has no region for it"},
        {"secondary_regions", "[string]", "of the targets, each once"},
        {"queue_size", "integer"},
        {"active_replications", "integer"},
        {"workers", "integer"},
        {"total_replicated", "integer"},
        {"total_failed", "integer"},
        {"total_bytes", "integer"},
        {"average_duration_ms", "number"},
        {"replication_lag_ms", "number"},
        {"healthy_count", "integer", "targets that are healthy"},
        {"last_sync?", "string", "as last_sync_time of the group"}}},
      {"Kpis",
       {{"all_met", "boolean"},
        {"lag_seconds", "Kpi"},
        {"success_rate_percent", "Kpi"},
        {"queue", "Kpi"},
        {"bytes_per_second", "Kpi"}}},
      {"Kpi",
       {{"value", "number"}, {"limit", "number"}, {"has_data", "boolean"}, {"met", "boolean"}}},
      {"Events", {{"events", "[Event]"}}},
      {"Event",
       {{"number", "integer"},
        {"event", one_of<EventType>()},
        {"at_ms", "integer", "since 1970"},
        {"target?", "string"},
        {"key?", "string"},
        {"message?", "string"},
        {"failed?", "boolean", "of sync_completed: it has broken off"}}}};
}

std::vector<Schema> object_schemas() {
  return {{"Receipt",
           {{"version", "string"},
            {"etag", "string"},
            {"superseded", "boolean", "a newer write of the key was there already"},
            {"targets", "[TargetAck]"}}},
          {"TargetAck", {{"target", "string"}, {"ack", one_of<Ack>()}}},
          {"Objects", {{"objects", "[Object]"}, {"more", "boolean"}}},
          {"Object",
           {{"key", "string"}, {"size", "integer"}, {"etag", "string"}, {"modified", "string"}}},
          {"Requested",
           {{"key", "string"},
            {"state", one_of<JobState>()},
            {"size_bytes", "integer"},
            {"retry_count", "integer", "deliveries after the first one of each target"},
            {"targets", "[RequestedOfTarget]"},
            {"started_at?", "string", "when the first delivery began"},
            {"completed_at?", "string", "when all targets had ended it"}}},
          {"RequestedOfTarget",
           {{"target", "string"}, {"state", one_of<JobState>()}, {"error?", "string"}}},
          {"Added", {{"note", "string"}}}};
}

std::vector<Schema> review_schemas() {
  return {{"ReviewPage",
           {{"items", "[ReviewItem]", "in the order of their ids; fewer than `limit`: the last"},
            {"skipped", "[string]", "stores that did not answer: their conflicts are missing"}}},
          {"ReviewItem",
           {{"id", "string", "by which it is resolved"},
            {"kind", one_of<ReviewKind>()},
            {"key", "string"},
            {"store", "string", "where it is so; of a conflict the first one that keeps the loser"},
            {"region", "string", "of a conflict: where the loser was written; \"\": by others"},
            {"reason", "string"},
            {"size", "integer", "of the version that it is about; 0 also where that is not known"},
            {"written", "string", "when that version was"},
            {"since", "string", "it is on the list"},
            {"tries", "integer", "of a dead letter, since the daemon began"},
            {"next_try?", "string", "of one that is tried again by itself"}}}};
}

std::vector<Schema> version_schemas() {
  return {{"Versions", {{"versions", "[ObjectVersion]", "the newest first"}}},
          {"ObjectVersion",
           {{"key", "string"},
            {"id", "string", "the same in every region"},
            {"size", "integer"},
            {"written", "string"},
            {"replaced?", "string", "when it was overwritten or removed; absent: it is current"}}},
          {"Restored",
           {{"dry_run", "boolean"},
            {"at?", "string", "the time that was meant: `at` of the next call"},
            {"steps", "[RestoreStep]", "none for keys that have not changed since"},
            {"next", "string", "`start_after` of the next call; \"\": that was all"}}},
          {"RestoreStep",
           {{"key", "string"},
            {"action", "restore|remove"},
            {"version?", "ObjectVersion", "that becomes a new write"},
            {"error?", "string", "why this step has failed"}}}};
}

std::vector<Schema> job_schemas() {
  return {{"Jobs", {{"jobs", "[Job]"}}},
          {"Job",
           {{"id", "integer"},
            {"kind", one_of<JobKind>()},
            {"group", "string"},
            {"target", "string", "\"\": all"},
            {"state", "running|completed|failed|cancelled"},
            {"began", "string"},
            {"elapsed_ms", "number"},
            {"findings_count", "integer"},
            {"prefix?", "string"},
            {"done?", "integer"},
            {"total?", "integer"},
            {"total_is_estimate?", "boolean"},
            {"percent?", "integer"},
            {"cancelling?", "boolean"},
            {"all_well?", "boolean", "once it is completed"},
            {"report?", "VerifyReport|RepairReport|SyncReport|Drill"},
            {"error?", "string"},
            {"findings?", "[Finding]", "the first 1000; not in lists of jobs"}}},
          {"Finding",
           {{"finding", one_of<FindingKind>()},
            {"target", "string"},
            {"key", "string"},
            {"error?", "string"}}}};
}

std::vector<Schema> report_schemas() {
  return {{"VerifyReport",
           {{"target", "string"},
            {"is_consistent", "boolean"},
            {"primary_count", "integer"},
            {"target_count", "integer"},
            {"total", "integer"},
            {"same", "integer"},
            {"unproven", "integer"},
            {"in_flight", "integer", "differs, but is on its way"},
            {"missing", "integer"},
            {"extra", "integer"},
            {"different", "integer"},
            {"metadata_only", "integer"},
            {"unreadable", "integer"},
            {"bytes_read", "integer"},
            {"lag_ms", "number"},
            {"duration_ms", "number"},
            {"error?", "string"}}},
          {"RepairReport",
           {{"found", "VerifyReport"},
            {"is_complete", "boolean"},
            {"repaired", "integer"},
            {"unchanged", "integer"},
            {"failed", "integer"},
            {"pending", "integer"},
            {"error?", "string"}}},
          {"SyncReport",
           {{"is_complete", "boolean"},
            {"total", "integer"},
            {"replicated", "integer"},
            {"skipped", "integer"},
            {"failed", "integer"},
            {"pending", "integer"},
            {"targets", "[SyncOfTarget]"}}},
          {"SyncOfTarget",
           {{"target", "string"},
            {"total", "integer"},
            {"replicated", "integer"},
            {"skipped", "integer"},
            {"failed", "integer"},
            {"pending", "integer"},
            {"bytes", "integer"},
            {"duration_ms", "number"},
            {"error?", "string"}}},
          {"Drill",
           {{"result", one_of<Proof>()},
            {"key", "string"},
            {"at", "string"},
            {"at_ms", "integer", "since 1970"},
            {"took_ms", "number"},
            {"size", "integer"},
            {"cleaned", "boolean"},
            {"stores", "[StoreDrill]"}}},
          {"StoreDrill",
           {{"store", "string"},
            {"region", "string"},
            {"role", "primary|target|replica"},
            {"result", one_of<Proof>()},
            {"written_ms?", "number"},
            {"verified", "boolean"},
            {"removed_ms?", "number"},
            {"why?", "string"},
            {"hint?", "string"}}}};
}

/// The schema, and something to say of it. What stands beside a $ref is not looked at.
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
    std::vector<Schema> made;
    for (auto&& some : {system_schemas(), postgres_schemas(), group_schemas(), target_schemas(),
                        move_schemas(), figure_schemas(), object_schemas(), review_schemas(),
                        version_schemas(), job_schemas(), report_schemas()}) {
      made.insert(made.end(), some.begin(), some.end());
    }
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

}  // namespace godwit::service
