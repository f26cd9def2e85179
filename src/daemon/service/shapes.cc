#include "daemon/service/shapes.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "base/duration.h"
#include "base/integer.h"
#include "daemon/common/audit_log.h"
#include "objects/records/import_state.h"
#include "objects/registry.h"
#include "store/spec.h"

namespace godwit {

Shape shape_of(const ObjectLocation& location) {
  return {"Location",
          {{"store", location.store},
           {"region", location.region},
           {"state", location.state, "unknown: the store did not respond"}}};
}

Shape shape_of(const DeletedPage& page) {
  return {"Deleted",
          {{"objects", page.objects, "the last version of each deleted key"},
           {"folders", page.folders, "subfolders that have deleted keys"},
           {"next", page.next, "empty on the last page; otherwise pass as `start_after`"}}};
}

}  // namespace godwit

namespace godwit::objects {

constexpr std::array kVersioningStates{"off", "enabled", "suspended"};

Shape shape_of(const BucketSettings& settings, const replica::VersioningPolicy& versioning) {
  constexpr std::array kModes{"none", "governance", "compliance"};
  const replica::DefaultRetention& retention = versioning.retention;
  JsonValue documents(JsonValue::Json::object(), "{string}");
  for (const char* name : {"acl", "cors", "lifecycle", "policy", "tagging"}) {
    const auto found = settings.fields.find(name);
    if (found != settings.fields.end()) documents.json[name] = found->second;
  }
  return {
      "BucketSettings",
      {{"versioning", JsonValue(kVersioningStates.at(std::to_underlying(versioning.state)),
                                "off|enabled|suspended")},
       {"object_lock", versioning.has_lock},
       {"retention_mode",
        JsonValue(kModes.at(std::to_underlying(retention.mode)), "none|governance|compliance"),
        "the default for new versions"},
       {"retention_days", retention.days},
       {"retention_years", retention.years},
       {"policy_unreadable", settings.is_policy_unreadable,
        "the policy is damaged, and denies all"},
       {"documents", documents, "those of acl, cors, lifecycle, policy and tagging that are set"}}};
}

Shape shape_of(const BucketInfo& bucket) {
  const group::Usage usage = bucket.usage.value_or(group::Usage());
  const BucketSettings& settings = bucket.settings;
  const auto versioning = bucket.versioning.value_or(replica::VersioningPolicy());
  const std::string state = kVersioningStates.at(std::to_underlying(versioning.state));
  return {"Bucket",
          {{"name", bucket.name},
           {"group", bucket.location.group},
           {"prefix", bucket.location.prefix},
           {"configured", bucket.is_configured, "true if the config file defines the bucket"},
           {"public", settings.is_public(), "the policy or the ACL allows something to everyone"},
           {"public_objects", settings.has_public_objects, "some object has had a public ACL"},
           {"ignores_acls", settings.ignores_acls(), "public ACLs have no effect"},
           {"versioning", only_if(bucket.versioning.has_value(), state),
            "off, enabled or suspended; absent if unknown"},
           {"object_lock", only_if(bucket.versioning.has_value(), versioning.has_lock)},
           {"created", only_if(settings.created != WallTime(), settings.created)},
           {"objects", only_if(bucket.usage.has_value(), usage.objects), "absent if unknown"},
           {"bytes", only_if(bucket.usage.has_value(), usage.bytes)},
           {"max_objects", settings.quota.max_objects, "0: no limit"},
           {"max_bytes", settings.quota.max_bytes, "0: no limit"},
           {"not_imported", not_imported_of(settings.fields),
            "what was not carried over from an adopted S3 service"}}};
}

Shape shape_of(const KeyInfo& info, const std::string& new_secret) {
  const auto& imported = info.key.imported_policy;
  return {"AccessKey",
          {{"name", info.key.id, "the access key ID"},
           {"secret", if_any(new_secret), "only in the response that generates the secret"},
           {"configured", info.is_configured, "true if the config file defines the key"},
           {"read", info.key.read},
           {"write", info.key.write},
           {"delete", info.key.remove},
           {"list", info.key.list},
           {"imported_policy", if_any(imported ? imported->lines : std::string()),
            "MinIO's policies, one per line, which limit the key"},
           {"error", if_any(info.error), "why this node cannot use the key"}}};
}

}  // namespace godwit::objects

namespace godwit::gateway {

Shape shape_of(const AuditRecord& record) {
  return {"AuditRecord",
          {{"time", record.time, "when the request ended, by its node's clock"},
           {"node", record.node},
           {"kind", record.kind},
           {"operation", record.operation},
           {"group", if_any(record.group)},
           {"key", if_any(record.key), "the object's key in the group"},
           {"prefix", record.prefix, "instead of `key`, for a change of a bucket or of many keys"},
           {"details", if_any(record.details), "further arguments, as NAME=VALUE"},
           {"error", if_any(record.error), "absent after a success"},
           {"access_key", if_any(record.access_key), "or a token's role; absent if a login failed"},
           {"person", if_any(record.person)},
           {"address", if_any(record.address)},
           {"request_id", if_any(record.request_id)},
           {"dropped", only_if(record.dropped > 0, record.dropped),
            "the number of lost records for which this record stands"}}};
}

}  // namespace godwit::gateway

namespace godwit::daemon {

Shape shape_of(const AuditCoverage& coverage) {
  JsonValue since(Json::object(), "{string}");
  const std::vector<std::string> kinds = enum_names<AuditKind>();
  for (std::size_t i = 0; i < std::min(kinds.size(), coverage.since.size()); ++i)
    since.json[kinds[i]] = JsonValue(coverage.since[i]).json;
  return {"AuditCoverage",
          {{"node", coverage.node},
           {"since", only_if(!coverage.since.empty(), since),
            "by kind: the time from which the node has kept its records"},
           {"error", if_any(coverage.error), "why some or all of its records are missing"}}};
}

Shape shape_of(const AuditPage& page) {
  const WallTime last = page.records.empty() ? WallTime() : page.records.back().time;
  return {"Audit",
          {{"records", page.records},
           {"next", only_if(page.has_more, last.time_since_epoch() / std::chrono::microseconds(1)),
            "present if older records match; pass as `before`"},
           {"nodes", page.nodes}}};
}

Shape shape_of(const IncidentReport& report) {
  return shape_of(report.incident)
      .with({{"state", report.state, "recent: over, but `godwit status` still shows it"},
             {"summary", report.summary},
             {"when", report.when, "the times as text"},
             {"lost", report.lost, "what was lost, as text"},
             {"risk", if_any(report.risk), "the present risk, while the incident is open"},
             {"steps", report.remedy, "the next steps"}});
}

Shape shape_of(const TargetStatus& target, const GroupStatus& status) {
  return shape_of(target).with({{"note", summary_of(target, status), "the target's status as text"},
                                {"compared", comparison_of(target, status.at),
                                 "time and result of the last comparison as text"}});
}

namespace {

/// Returns the witness's URL without its folder, which differs between shards, or "".
std::string witness_bucket(const GroupConfig& config) {
  if (config.coordinator.url.empty()) return "";
  const Result<StoreSpec> spec = parse_store_url(config.coordinator.url, "/");
  return spec ? fmt::format("{}://{}", spec->scheme, spec->name) : "";
}

Health coordinator_health(const GroupStatus& status) {
  if (!status.coordinator_error.empty()) return Health::unhealthy;
  return status.epoch == 0 ? Health::unknown : Health::healthy;
}

}  // namespace

Shape shape_of(const GroupStatus& status, const GroupConfig& config,
               const std::vector<Attention>& problems, const std::vector<IncidentReport>& incidents,
               const Json& last_drill) {
  const auto with_summary = [&](const TargetStatus& target) { return shape_of(target, status); };
  const std::vector<StoreConfig> remote = config.remote_stores();
  const bool is_remote = std::ranges::count(remote, status.primary, &StoreConfig::name) > 0;
  const std::string witness = witness_bucket(config);
  return shape_of(status).with(
      {{"targets", JsonValue::list_of(status.targets, with_summary)},
       {"configured_primary", config.configured_primary},
       {"mode", config.mode, "the default for writes"},
       {"min_sync_replicas", config.min_sync_replicas, "targets that a semi_sync write needs"},
       {"may_degrade", config.on_insufficient_acks == OnInsufficientAcks::degrade,
        "writes succeed even if too few targets acknowledge them"},
       {"automatic_failover", config.failover.automatic, "as configured; see `failover_paused`"},
       {"witness", if_any(witness), "the witness's bucket, such as s3://my-witness"},
       {"witness_health", only_if(!witness.empty(), coordinator_health(status)),
        "at this node's last call; see `coordinator_error`"},
       {"keep_versions_ms", config.keep_versions, "0: off"},
       {"incidents", incidents, "recent outages and moves of the primary, oldest first"},
       {"primary_remote", is_remote, "another node serves the primary"},
       {"attention", problems, "problems that need an operator"},
       {"open", true},
       {"last_drill", {last_drill, "Drill?"}}});
}

Result<std::optional<Duration>> duration_argument(const std::string& name,
                                                  const std::string& text) {
  if (text.empty()) return std::nullopt;
  auto duration = parse_duration(text);
  if (!duration) return fail(std::move(duration).error().with_context(fmt::format("'{}'", name)));
  return *duration;
}

Result<std::optional<Version>> version_argument(const std::string& name, const std::string& text) {
  if (text.empty()) return std::nullopt;
  auto version = Version::parse(text);
  if (!version) return fail(std::move(version).error().with_context(fmt::format("'{}'", name)));
  return *std::move(version);
}

std::uint64_t count_argument(const Call& call, const std::string& name, std::uint64_t fallback) {
  return parse_integer<std::uint64_t>(call.argument(name)).value_or(fallback);
}

std::string field(const Call& call, const std::string& name) {
  const auto found = call.body.find(name);
  return found == call.body.end() ? std::string() : found->get<std::string>();
}

}  // namespace godwit::daemon
