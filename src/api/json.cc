#include "api/json.h"

#include "godwit/events.h"
#include "godwit/status.h"

namespace godwit {

using api::add_time;
using api::dump;
using api::Json;
using api::milliseconds;

namespace {

Json json_of(const DurationHistogram& histogram) {
  return {{"count", histogram.count()},
          {"mean_ms", milliseconds(histogram.mean())},
          {"p50_ms", milliseconds(histogram.percentile(0.5))},
          {"p99_ms", milliseconds(histogram.percentile(0.99))}};
}

Json json_of(const LastComparison& comparison) {
  Json json{{"when", timestamp(comparison.when)},
            {"by", to_string(comparison.by)},
            {"compared", comparison.compared},
            {"differ", comparison.differ},
            {"extra", comparison.extra}};
  if (!comparison.prefix.empty()) json["prefix"] = comparison.prefix;
  return json;
}

/// Never 0 where nobody knows.
Json known(const TargetStatus& target, Json value) {
  return target.is_known ? std::move(value) : Json();
}

auto since_1970(WallTime time) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(time.time_since_epoch()).count();
}

}  // namespace

std::string to_json(const Event& event) {
  Json json{
      {"number", event.number}, {"event", to_string(event.type)}, {"at_ms", since_1970(event.at)}};
  if (!event.target.empty()) json["target"] = event.target;
  if (!event.key.empty()) json["key"] = event.key;
  if (!event.message.empty()) json["message"] = event.message;
  if (event.type == EventType::sync_completed) json["failed"] = event.failed;
  return dump(json);
}

std::string to_json(const GroupStatus& status) {
  Json targets = Json::array();
  for (const TargetStatus& target : status.targets) {
    Json json = {{"name", target.name},
                 {"region", target.region},
                 {"remote", target.is_remote},
                 {"health", to_string(target.health)},
                 {"state", to_string(target.state)},
                 {"caught_up", target.caught_up},
                 {"in_doubt", target.in_doubt},
                 {"lag_ms", known(target, milliseconds(target.lag))},
                 {"tasks", known(target, target.tasks)},
                 {"dead_letters", target.dead_letters},
                 {"replicated", target.counts.replicated},
                 {"failed", target.counts.failed},
                 {"attempts", target.counts.attempts},
                 {"conflicts", target.counts.conflicts},
                 {"put_back", target.counts.put_back},
                 {"counted_since_ms", since_1970(target.counted_since)},
                 {"workers", target.workers},
                 {"active", target.active}};
    if (target.is_full) json["is_full"] = true;
    if (target.last_comparison) json["last_comparison"] = json_of(*target.last_comparison);
    add_time(json, "last_sync_time", target.last_sync_time());
    if (!target.why_failed.empty()) json["why_failed"] = target.why_failed;
    if (!target.last_error.empty()) json["last_error"] = target.last_error;
    if (target.round_trip > Duration::zero()) {
      json["round_trip_ms"] = milliseconds(target.round_trip);
    }
    targets.push_back(std::move(json));
  }
  Json json{{"name", status.name},
            {"topology", to_string(status.topology)},
            {"primary", status.primary},
            {"primary_region", status.primary_region},
            {"primary_health", to_string(status.primary_health)},
            {"at", timestamp(status.at)},
            {"epoch", status.epoch},
            {"write_quorum", status.write_quorum},
            {"read_quorum", status.read_quorum},
            {"in_doubt", status.in_doubt},
            {"conflicts", status.conflicts},
            {"removals_held", status.removals_held},
            {"being_written", status.being_written},
            {"writes_degraded", status.writes_degraded},
            {"failover_paused", status.failover_is_paused},
            {"targets", targets},
            {"handler_errors", status.handler_errors},
            {"events_dropped", status.events_dropped}};
  if (status.refusal) {
    json["refusal"] = {{"since", timestamp(status.refusal->since)},
                       {"store", status.refusal->store},
                       {"why", status.refusal->why}};
  }
  if (status.failover_hold) {
    json["failover_hold"] = {{"why", status.failover_hold->why}};
    add_time(json["failover_hold"], "until", status.failover_hold->until);
  }
  add_time(json, "last_failover", status.last_failover);
  add_time(json, "last_sync_time", status.last_sync_time());
  return dump(json);
}

std::string to_json(const ReplicationMetrics& metrics) {
  Json lags = Json::object();
  Json rates = Json::object();
  Json targets = Json::array();
  for (const TargetMetrics& target : metrics.targets) {
    lags[target.name] = milliseconds(target.lag);
    rates[target.name] = target.success_rate_percent;
    targets.push_back({{"name", target.name},
                       {"replicated", target.replicated},
                       {"failed", target.failed},
                       {"attempts", target.attempts},
                       {"has_data", target.has_data},
                       {"replication_time", json_of(target.replication_time)}});
  }
  const Json json{{"writes_to_primary", metrics.writes_to_primary},
                  {"writes_replicated", metrics.writes_replicated},
                  {"writes_failed", metrics.writes_failed},
                  {"writes_degraded", metrics.writes_degraded},
                  {"conflicts_detected", metrics.conflicts_detected},
                  {"conflicts_resolved", metrics.conflicts_resolved},
                  {"failovers", metrics.failovers},
                  {"hedged_reads", metrics.hedged_reads},
                  {"hedges_won", metrics.hedges_won},
                  {"write_time", json_of(metrics.write_time)},
                  {"read_time", json_of(metrics.read_time)},
                  {"current_lag_ms", lags},
                  {"average_replication_time_ms", milliseconds(metrics.average_replication_time)},
                  {"bytes_replicated", metrics.bytes_replicated},
                  {"moving_time_ms", milliseconds(metrics.moving_time)},
                  {"replica_success_rates", rates},
                  {"targets", targets}};
  return dump(json);
}

}  // namespace godwit
