#include "daemon/monitoring/metrics_text.h"

#include <fmt/format.h>

#include <set>

#include "base/public_enums.h"
#include "daemon/common/process_metrics.h"
#include "node/reports/group_metrics.h"

namespace godwit::daemon {
namespace {

using prometheus::Kind;
using prometheus::kUnknown;
using prometheus::label;
using prometheus::MetricsWriter;
using prometheus::seconds;
using GroupMetric = prometheus::Metric<GroupMetricsInput>;

const std::vector<GroupMetric>& drill_metrics() {
  using G = const GroupMetricsInput&;
  static const std::vector<GroupMetric> metrics = {
      {"godwit_last_drill_timestamp_seconds", Kind::gauge,
       "Unix time at which the group's last drill started.",
       [](G g) {
         return g.last_drill.is_null() ? kUnknown : g.last_drill.value("at_ms", 0.0) / 1000;
       }},
      {"godwit_last_drill_success", Kind::gauge, "1 if the last drill verified every store.",
       [](G g) {
         return g.last_drill.is_null() ? kUnknown
                                       : double(g.last_drill.value("result", "") == "proven");
       }}};
  return metrics;
}

void add_s3_requests(MetricsWriter& out,
                     const std::map<std::string, gateway::RequestMetrics>& all) {
  using S3 = gateway::RequestMetrics;
  const auto for_each = [&all](auto table, auto write) {
    for (const auto& [labels, s3] : all) {
      for (const auto& [key, value] : s3.*table) write(key, value, labels);
    }
  };
  out.begin("godwit_s3_requests_total", Kind::counter,
            "Requests to the S3 endpoint. A label is empty if its value is unknown.");
  for_each(&S3::requests, [&](auto& series, auto count, auto& more) {
    const auto& [operation, bucket, status] = series;
    out.value(fmt::format("{},{},status=\"{}\"{}", label("operation", operation),
                          label("bucket", bucket), status, more),
              double(count));
  });
  out.begin("godwit_s3_request_seconds", Kind::histogram,
            "Time from the head of an S3 request to the end of its response.");
  for_each(&S3::durations, [&](auto& operation, auto& times, auto& more) {
    out.value(label("operation", operation) + more, times);
  });
  out.begin("godwit_s3_stage_seconds", Kind::histogram,
            "Time of the stages of the S3 requests that this node executes. Stages can overlap.");
  for_each(&S3::stages, [&](auto& stage, auto& times, auto& more) {
    out.value(label("stage", stage) + more, times);
  });
  out.begin("godwit_s3_bytes_total", Kind::counter,
            "Bytes in the bodies of S3 requests and responses.");
  for_each(&S3::traffic, [&](auto& bucket, auto& traffic, auto& more) {
    out.value(label("bucket", bucket) + ",direction=\"received\"" + more, double(traffic.received));
    out.value(label("bucket", bucket) + ",direction=\"sent\"" + more, double(traffic.sent));
  });
  out.begin("godwit_s3_events_waiting", Kind::gauge, "Events that this node has yet to deliver.");
  for_each(&S3::events, [&](auto& webhook, auto& events, auto& more) {
    out.value(label("webhook", webhook) + more, double(events.waiting));
  });
  out.begin("godwit_s3_events_dropped_total", Kind::counter,
            "Events that were lost because the backlog or a store was full.");
  for_each(&S3::events, [&](auto& webhook, auto& events, auto& more) {
    out.value(label("webhook", webhook) + more, double(events.dropped));
  });
  out.begin("godwit_s3_expired_total", Kind::counter,
            "Versions, delete markers and uploads that lifecycle rules expired on this node.");
  for_each(&S3::expired, [&](auto& series, auto count, auto& more) {
    out.value(label("bucket", series.first) + "," + label("kind", series.second) + more,
              double(count));
  });
}

void add_node_state(MetricsWriter& out, const NodeState& node) {
  out.begin("godwit_certificate_expiry_timestamp_seconds", Kind::gauge,
            "Unix time at which the certificate of a config key expires.");
  for (const CertificateExpiry& each : node.certificates) {
    out.value(label("setting", each.setting), seconds(each.expires.time_since_epoch()));
  }
  const auto labels_of = [](const DiskUse& disk) {
    return fmt::format("{},{},{}", label("group", disk.group), label("store", disk.store),
                       label("path", disk.path));
  };
  out.begin("godwit_disk_free_bytes", Kind::gauge,
            "Free space on the disk of a store, or of data_dir if the label store is empty.");
  for (const DiskUse& disk : node.disks) out.value(labels_of(disk), double(disk.space.free));
  out.begin("godwit_disk_size_bytes", Kind::gauge, "Size of the disk of a store or of data_dir.");
  for (const DiskUse& disk : node.disks) out.value(labels_of(disk), double(disk.space.total));
  out.begin("godwit_secret_unreadable_records", Kind::gauge,
            "Access keys, policies and ACLs that this node's cluster secret does not match.");
  out.value("", double(node.unreadable_records));
  out.begin("godwit_secret_mismatched_nodes", Kind::gauge, "Nodes with another cluster secret.");
  for (const auto& [group, stores] : node.other_secrets) {
    out.value(label("group", group), double(stores.size()));
  }
}

void add_incidents(MetricsWriter& out,
                   const std::map<std::string, std::vector<IncidentReport>>& by_group) {
  std::set<std::string> series;
  for (const auto& [group, reports] : by_group) {
    for (const IncidentReport& report : reports) {
      if (!report.pages) continue;
      series.insert(
          fmt::format("{},{},{},{},{},{},{},{}", label("site", report.site), label("group", group),
                      label("kind", enum_name(report.incident.kind)),
                      label("summary", report.summary), label("cause", report.incident.cause),
                      label("lost", report.lost), label("risk", report.risk),
                      label("next_step", Attention{.remedy = report.remedy}.todo())));
    }
  }
  out.begin("godwit_incident", Kind::gauge,
            "1 while an incident needs an operator, and for 15 minutes after a failover.");
  for (const std::string& labels : series) out.value(labels, 1);
}

}  // namespace

std::string metrics_text(const std::vector<GroupMetricsInput>& groups,
                         const ProcessMetricsInput& process, const std::string& alias) {
  std::vector<prometheus::GroupSample> samples;
  prometheus::Labeled<GroupMetricsInput> labeled;
  for (const GroupMetricsInput& group : groups) {
    samples.push_back({group.status, group.metrics, group.labels});
    labeled.emplace_back(label("group", group.status.name) + group.labels, &group);
  }
  MetricsWriter out;
  add_process(out, "godwit_", {.is_ready = process.ready, .connections = process.connections});
  add_problems(out, "godwit_", "group", process.problems);
  add_incidents(out, process.incidents);
  out.begin("godwit_jobs_running", Kind::gauge, "Running syncs, verifies, repairs and drills.");
  out.value("", double(process.jobs_running));
  prometheus::add_groups(out, samples, alias);
  for (const GroupMetric& metric : drill_metrics()) out.add(metric, labeled);
  add_s3_requests(out, process.s3);
  add_node_state(out, process.node);
  out.begin("godwit_traces_exported_total", Kind::counter,
            "Requests whose spans the OTLP collector has accepted.");
  out.value("", double(process.traces_exported));
  out.begin("godwit_traces_dropped_total", Kind::counter,
            "Requests whose spans were lost, because the collector was too slow or refused them.");
  out.value("", double(process.traces_dropped));
  if (!process.open_shards.empty())
    out.begin("godwit_shard_open", Kind::gauge, "1 if this node serves the shard, otherwise 0.");
  for (std::size_t shard = 0; shard < process.open_shards.size(); ++shard)
    out.value(label("shard", std::to_string(shard)), process.open_shards[shard] ? 1 : 0);
  return out.take();
}

}  // namespace godwit::daemon
