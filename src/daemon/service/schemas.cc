#include "daemon/service/schemas.h"

#include <algorithm>
#include <string>

#include "daemon/common/audit_log.h"
#include "daemon/monitoring/doctor.h"
#include "daemon/monitoring/drill.h"
#include "daemon/resources/jobs.h"
#include "daemon/service/shapes.h"
#include "objects/registry.h"

namespace godwit::daemon {
namespace {

// Returns the JSON schemas of general API responses. A schema is derived from the response's
// `shape_of` function (its list of fields) if there is one, and is otherwise written by hand.
std::vector<Schema> system_schemas() {
  return {
      {"Error",
       {{"error", "ErrorDetail"},
        {"request_id", "string", "also in the log and in the X-Request-Id header"},
        {"receipt?", "Receipt", "present if the write took effect with too few acknowledgements"}}},
      derive(shape_of_error(Error(Code::not_found, ""))),
      {"Readiness",
       {{"ready", "boolean"},
        {"groups",
         "{open|some_shards|no_store|no_primary|no_quorum|opening|starting|not_served|cut_off}"}}},
      {"Issuers", {{"issuers", "[string]"}}},
      {"LoginStart",
       {{"url", "string", "the provider's login page"},
        {"ticket", "string", "finishes this login within 10 minutes"}}},
      {"Login",
       {{"token", "string", "valid for 8 hours"},
        {"person", "string"},
        {"console", "boolean", "true if the token is a bearer token for this API"},
        {"keys", "[string]", "the access keys whose rights the person has"}}},
      {"TemporaryCredentials",
       {{"id", "string"},
        {"secret", "string"},
        {"session_token", "string"},
        {"expires", "string"}}},
      {"Role",
       {{"role", "read|operate"},
        {"s3", "boolean", "true if this daemon has an S3 endpoint"},
        {"new_buckets_in", "string", "the group whose top-level folders are buckets, or empty"}}},
      {"Node",
       {{"disks", "[Disk]", "the file systems of this node's stores and of its data directory"},
        {"s3?", "S3Traffic", "absent without an open S3 endpoint"}}},
      {"Disk",
       {{"group", "string", "empty for the data directory, like `store`"},
        {"store", "string"},
        {"free_bytes", "integer"},
        {"total_bytes", "integer"}}},
      {"S3Traffic",
       {{"url", "string", "the endpoint; its host is 0.0.0.0 or [::] if unknown"},
        {"requests", "integer", "since the daemon started, like the other counters"},
        {"server_errors", "integer", "responses with a status of 500 or higher"},
        {"received_bytes", "integer"},
        {"sent_bytes", "integer"}}},
      {"StoreRole", {{"role", "primary|target|unhealthy", "unhealthy: the primary does not work"}}},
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

std::vector<Schema> group_schemas() {
  return {
      {"Groups", {{"groups", "[Group|GroupThatOpens]"}}},
      derive(shape_of_unopened("", {})),
      derive(shape_of(GroupStatus(), GroupConfig(), {}, {}, Json())
                 .with({{"shards", only_if(false, JsonValue(Json(), "[Shard]")),
                         "by index; only with shards or a region of several nodes"}})),
      {"Shard",
       {{"owner", "string", "the node in this region; empty if there is none"},
        {"primary", "string", "empty if unknown"},
        {"epoch", "integer"}}},
      derive(Refusal()),
      derive(FailoverHold()),
      derive(PendingFailback()),
      derive(IncidentReport()),
      derive(NodeVersion()),
      derive(Attention()),
      derive(RemedyStep()),
      derive(LastComparison()),
      derive(ScrubStatus()),
      derive(BackgroundFailure()),
      derive(SyncProgress()),
      derive(shape_of(TargetStatus(), GroupStatus())),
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
      derive(StoreCallMetrics()),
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
      {"Replaced", {{"dry_run", "boolean"}, {"note", "string", "the effects, as text"}}},
      derive(ReviewPage()),
      derive(ReviewItem()),
      {"Versions",
       {{"versions", "[ObjectVersion]", "newest first"},
        {"unreachable?", "string", "the primary, if this node has answered in its place"}}},
      derive(ObjectVersion()),
      derive(RestoreReport(), RestoreOptions()),
      derive(RestoreStep()),
      derive(PurgeReport(), PurgeOptions())};
}

std::vector<Schema> job_schemas() {
  return {{"Jobs",
           {{"jobs", "[Job]"}, {"unreachable?", "[string]", "stores whose nodes did not respond"}}},
          derive(JobView()),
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
          {"Uploads", {{"uploads", "[Upload]"}}},
          {"Upload", {{"id", "string"}, {"key", "string"}, {"age_ms", "integer"}}},
          {"ObjectTags", {{"tagging", "string", "S3's Tagging document"}}},
          {"Link", {{"url", "string"}}},
          {"Locations", {{"locations", "[Location]"}}},
          derive(ObjectLocation()),
          derive(DeletedPage()),
          derive(AuditPage()),
          derive(AuditRecord()),
          derive(AuditCoverage()),
          {"Buckets", {{"buckets", "[Bucket]"}}},
          derive(objects::BucketInfo()),
          derive(objects::BucketSettings(), replica::VersioningPolicy()),
          {"AccessKeys", {{"keys", "[AccessKey]"}}},
          derive(objects::KeyInfo()),
          {"Reencrypted",
           {{"changed", "integer", "number of rewritten access keys and buckets"},
            {"outdated", "integer", "records that still need another of this node's secrets"},
            {"unreadable", "integer", "records that match none of this node's secrets"}}}};
}

}  // namespace

const std::vector<Schema>& schemas() {
  static const std::vector<Schema> all = [] {
    std::vector<Schema> result = system_schemas();
    std::ranges::move(process_schemas(), std::back_inserter(result));
    std::ranges::move(group_schemas(), std::back_inserter(result));
    std::ranges::move(job_schemas(), std::back_inserter(result));
    std::ranges::move(object_schemas(), std::back_inserter(result));
    return result;
  }();
  return all;
}

}  // namespace godwit::daemon
