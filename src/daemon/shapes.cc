#include "daemon/shapes.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "base/duration.h"
#include "base/integer.h"
#include "daemon/postgres_attention.h"
#include "objects/registry.h"
#include "repair/locations.h"
#include "repair/versions.h"

namespace godwit::repair {

Shape shape_of(const DeletedPage& page) {
  return {"Deleted",
          {{"objects", page.objects, "the last version of each deleted key"},
           {"folders", page.folders, "subfolders that have deleted keys"},
           {"next", page.next, "empty on the last page; otherwise pass as `start_after`"}}};
}

Shape shape_of(const ObjectLocation& location) {
  return {"Location",
          {{"store", location.store},
           {"region", location.region},
           {"state", location.state, "unknown: the store did not respond"}}};
}

}  // namespace godwit::repair

namespace godwit::objects {

Shape shape_of(const BucketSettings& settings, const replica::VersioningPolicy& versioning) {
  constexpr std::array kStates{"off", "enabled", "suspended"};
  constexpr std::array kModes{"none", "governance", "compliance"};
  const replica::DefaultRetention& retention = versioning.retention;
  JsonValue documents(JsonValue::Json::object(), "{string}");
  for (const char* name : {"acl", "cors", "lifecycle", "policy", "tagging"}) {
    const auto found = settings.fields.find(name);
    if (found != settings.fields.end()) documents.json[name] = found->second;
  }
  return {
      "BucketSettings",
      {{"versioning",
        JsonValue(kStates.at(std::to_underlying(versioning.state)), "off|enabled|suspended")},
       {"object_lock", versioning.has_lock},
       {"retention_mode",
        JsonValue(kModes.at(std::to_underlying(retention.mode)), "none|governance|compliance"),
        "the default for new versions"},
       {"retention_days", retention.days},
       {"retention_years", retention.years},
       {"documents", documents, "those of acl, cors, lifecycle, policy and tagging that are set"}}};
}

Shape shape_of(const BucketInfo& bucket) {
  const group::Usage usage = bucket.usage.value_or(group::Usage());
  const BucketSettings& settings = bucket.settings;
  return {"Bucket",
          {{"name", bucket.name},
           {"group", bucket.location.group},
           {"prefix", bucket.location.prefix},
           {"configured", bucket.is_configured, "true if the config file defines the bucket"},
           {"created", only_if(settings.created != WallTime(), settings.created)},
           {"objects", only_if(bucket.usage.has_value(), usage.objects), "absent if unknown"},
           {"bytes", only_if(bucket.usage.has_value(), usage.bytes)},
           {"max_objects", settings.quota.max_objects, "0: no limit"},
           {"max_bytes", settings.quota.max_bytes, "0: no limit"}}};
}

Shape shape_of(const KeyInfo& info, const std::string& new_secret) {
  return {"AccessKey",
          {{"name", info.key.id, "the access key ID"},
           {"secret", if_any(new_secret), "only in the response that generates the secret"},
           {"configured", info.is_configured, "true if the config file defines the key"},
           {"read", info.key.read},
           {"write", info.key.write},
           {"delete", info.key.remove},
           {"list", info.key.list},
           {"error", if_any(info.error), "why this node cannot use the key"}}};
}

}  // namespace godwit::objects

namespace godwit::daemon {

Shape shape_of(const Attention& attention) {
  return {"Attention",
          {{"kind", attention.kind},
           {"message", attention.message},
           {"target", if_any(attention.target)},
           {"todo", if_any(attention.todo), "suggested action"}}};
}

Shape shape_of(const LastMove& move) {
  return {"LastMove",
          {{"kind", move.kind},
           {"from", move.from, "the former primary"},
           {"at", move.at},
           {"fenced", move.is_fenced, "`from` has not rejoined since the failover"},
           {"at_risk", or_null(move.at_risk), "writes that only `from` held; null if unknown"}}};
}

Shape shape_of(const TargetStatus& target, const GroupStatus& status) {
  return shape_of(target).with({{"note", summary_of(target, status), "the target's status as text"},
                                {"compared", comparison_of(target, status.at),
                                 "time and result of the last comparison as text"}});
}

Shape shape_of(const GroupStatus& status, const ReplicationConfig& config,
               const std::string& last_scan_error, const Json& last_drill) {
  const auto with_summary = [&](const TargetStatus& target) { return shape_of(target, status); };
  const std::vector<StoreConfig> remote = config.remote_stores();
  const bool is_remote = std::ranges::count(remote, status.primary, &StoreConfig::name) > 0;
  return shape_of(status).with(
      {{"targets", JsonValue::list_of(status.targets, with_summary)},
       {"configured_primary", config.primary.name},
       {"mode", config.mode, "the default for writes"},
       {"min_sync_replicas", config.min_sync_replicas, "targets that a semi_sync write needs"},
       {"may_degrade", config.on_insufficient_acks == OnInsufficientAcks::degrade,
        "writes succeed even if too few targets acknowledge them"},
       {"automatic_failover", config.failover.automatic, "as configured; see `failover_paused`"},
       {"keep_versions_ms", config.keep_versions, "0: off"},
       {"last_move",
        only_if(status.last_move.has_value(), shape_of(status.last_move.value_or(LastMove())))},
       {"primary_remote", is_remote, "another node serves the primary"},
       {"attention", attention_of(status, config, last_scan_error),
        "problems that need an operator"},
       {"open", true},
       {"last_drill", {last_drill, "Drill?"}}});
}

Shape shape_of(const patroni::Promotion& promotion) {
  return {"PostgresPromotion",
          {{"timeline", promotion.timeline, "the timeline that ended"},
           {"position", promotion.position, "where"},
           {"when", promotion.when},
           {"leader", promotion.leader, "leader of the next timeline; \"\" if not recorded"},
           {"why", promotion.why}}};
}

Shape shape_of(const patroni::ProxyCounts& counts) {
  return {"PostgresProxy",
          {{"sessions", counts.sessions, "now"},
           {"waiting", counts.waiting, "sessions waiting for a leader"},
           {"begun", counts.begun},
           {"cut", counts.cut, "sessions closed because the leader changed"},
           {"refused", counts.refused},
           {"bytes", counts.bytes, "in both directions"}}};
}

Shape shape_of(const std::string& name, const patroni::Status& status) {
  const Json observed = Json::parse(postgres::to_json(status.servers));
  const patroni::State state = status.state.value_or(patroni::State());
  const auto promotion = [](const patroni::Promotion& entry) { return shape_of(entry); };
  return {"PostgresCluster",
          {{"name", name},
           {"open", true},
           {"leader", state.leader, "according to Patroni; \"\" if none"},
           {"failover_paused", state.is_paused, "true if Patroni's automatic failover is paused"},
           {"cluster", {observed["cluster"], "string"}, "PostgreSQL's system identifier"},
           {"primary", status.servers.primary, "the server that reports itself as writable"},
           {"alarms", status.servers.alarms},
           {"servers", {observed["servers"], "[PostgresServer]"}},
           {"synchronous",
            {status.state ? to_string(state.synchronous) : "unknown", "unknown|off|on|quorum"}},
           {"may_lose_bytes", or_null(wal_at_risk(status)),
            "WAL at risk if the leader were lost now; null if unknown"},
           {"history", JsonValue::list_of(state.history, promotion), "oldest first"},
           {"proxy", shape_of(status.proxy)},
           {"sessions_ended", status.sessions_ended,
            "number of leaders that this node has proven dead"},
           {"last_failover_ms", or_null(status.last_failover),
            "time from proving the leader dead to having a new leader"},
           {"attention", attention_of(name, status), "problems that need an operator"}}};
}

Shape shape_of_unopened(const std::string& name, const std::optional<Error>& failure) {
  const Attention why{.kind = failure ? "not_served" : "opening",
                      .message = failure ? "not served: " + failure->to_string() : "not open yet"};
  return {"GroupThatOpens", {{"name", name}, {"open", false}, {"attention", std::vector{why}}}};
}

Shape shape_of_error(const Error& error) {
  return {"ErrorDetail",
          {{"code", std::string(to_string(error.code()))},
           {"message", error.message()},
           {"retry", error.retry() == Retry::later, "true if the same request may succeed later"},
           {"outcome",
            {to_string(error.outcome()), "not_applied|applied|unknown"},
            "whether the write took effect"},
           {"hint", if_any(error.hint()), "suggested action"},
           {"region", if_any(error.where().region)},
           {"store", if_any(error.where().store)},
           {"operation", if_any(error.where().operation), "the store operation that failed"},
           {"key", if_any(error.where().key)}}};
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
