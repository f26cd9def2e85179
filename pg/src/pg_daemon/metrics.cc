#include "pg_daemon/metrics.h"

#include <fmt/ranges.h>

#include "daemon/common/process_metrics.h"
#include "pg_daemon/attention.h"

namespace godwit::pg {
namespace {

using prometheus::Kind;
using prometheus::label;
using ClusterMetric = prometheus::Metric<patroni::Status>;

struct ClusterSample {
  std::string name;
  patroni::Status status;
  bool is_served = true;  ///< false while the proxy cannot listen
};

const std::vector<ClusterMetric>& cluster_metrics() {
  using S = const patroni::Status&;
  static const std::vector<ClusterMetric> metrics = {
      {"godwit_postgres_writable", Kind::gauge, "1 if a server accepts writes.",
       [](S s) { return s.writable().empty() ? 0.0 : 1.0; }},
      {"godwit_postgres_standby_cluster", Kind::gauge, "1 if the cluster follows another cluster.",
       [](S s) { return s.is_standby_cluster() ? 1.0 : 0.0; }},
      {"godwit_postgres_may_lose_bytes", Kind::gauge,
       "WAL bytes that no standby has received; absent if unknown.",
       [](S s) {
         const auto bytes = wal_at_risk(s);
         return bytes ? double(*bytes) : prometheus::kUnknown;
       }},
      {"godwit_postgres_sessions", Kind::gauge, "Client sessions through this node.",
       [](S s) { return double(s.proxy.sessions); }},
      {"godwit_postgres_sessions_cut_total", Kind::counter,
       "Sessions closed because their server is no longer the leader.",
       [](S s) { return double(s.proxy.cut); }},
      {"godwit_postgres_sessions_refused_total", Kind::counter,
       "Sessions refused because no server was available in time, or at max_sessions.",
       [](S s) { return double(s.proxy.refused); }},
      {"godwit_postgres_etcd_members_failing", Kind::gauge,
       "Members of the cluster's etcd that are unreachable, leaderless or full.",
       [](S s) {
         return double(std::ranges::count_if(
             s.etcd_members, [](const auto& member) { return !member.error.empty(); }));
       }},
      {"godwit_postgres_dead_leaders_total", Kind::counter,
       "Leaders that this node has proven dead.", [](S s) { return double(s.sessions_ended); }}};
  return metrics;
}

void add_clusters(prometheus::MetricsWriter& out, const std::vector<ClusterSample>& inputs) {
  prometheus::Labeled<patroni::Status> clusters;
  out.begin("godwit_postgres_served", Kind::gauge, "0 while this node's proxy is not listening.");
  for (const auto& [name, status, is_served] : inputs) {
    out.value(label("cluster", name), is_served ? 1 : 0);
    clusters.emplace_back(label("cluster", name), &status);
  }
  for (const ClusterMetric& metric : cluster_metrics()) out.add(metric, clusters);
  out.begin("godwit_postgres_server_healthy", Kind::gauge,
            "0 if the server is unreachable, frozen, lagging, not streaming or diverged.");
  for (const auto& [labels, cluster] : clusters) {
    for (const postgres::ServerStatus& server : cluster->servers.servers) {
      out.value(fmt::format("{},{}", labels, label("server", server.name)),
                server.health == Health::healthy ? 1 : 0);
    }
  }
  out.begin("godwit_postgres_lag_seconds", Kind::gauge,
            "Time since the primary was at the standby's WAL position; absent if unknown.");
  for (const auto& [labels, cluster] : clusters) {
    for (const postgres::ServerStatus& server : cluster->servers.servers) {
      if (!server.lag) continue;
      out.value(fmt::format("{},{}", labels, label("server", server.name)),
                prometheus::seconds(*server.lag));
    }
  }
  out.begin("godwit_postgres_slot_retained_bytes", Kind::gauge,
            "WAL that a replication slot makes the server retain.");
  for (const auto& [labels, cluster] : clusters) {
    for (const postgres::ServerStatus& server : cluster->servers.servers) {
      for (const postgres::Slot& slot : server.slots) {
        out.value(
            fmt::format("{},{},{}", labels, label("server", server.name), label("slot", slot.name)),
            double(slot.retained));
      }
    }
  }
}

/// Exports the records as labels, so that an alert can print them.
void add_incidents(prometheus::MetricsWriter& out, const std::vector<ClusterSample>& inputs,
                   WallTime now) {
  constexpr Duration kExportedFor = std::chrono::hours(1);
  const auto labels_of = [](const ClusterSample& input) {
    return label("cluster", input.name) + "," + label("system_id", input.status.state->system_id);
  };
  out.begin("godwit_postgres_cluster_info", Kind::gauge,
            "Always 1. The regions of one database share the label system_id.");
  for (const ClusterSample& input : inputs) {
    if (input.status.state && !input.status.state->system_id.empty())
      out.value(labels_of(input), 1);
  }
  out.begin("godwit_postgres_incident", Kind::gauge,
            "The Unix time at which an incident began, until an hour after its end.");
  for (const ClusterSample& input : inputs) {
    for (const patroni::Incident& each : input.status.incidents) {
      if (!input.status.state || (each.ended && now - *each.ended > kExportedFor)) continue;
      const std::vector<std::string> labels{labels_of(input),
                                            label("id", std::to_string(each.id)),
                                            label("kind", enum_name(each.kind)),
                                            label("state", each.ended ? "closed" : "open"),
                                            label("lossless", each.is_lossless ? "true" : "false"),
                                            label("summary", each.summary),
                                            label("cause", each.cause),
                                            label("lost", each.lost),
                                            label("risk", each.risk),
                                            label("next_step", each.next_step)};
      const auto began = std::chrono::floor<std::chrono::seconds>(each.began.time_since_epoch());
      out.value(fmt::to_string(fmt::join(labels, ",")), double(began.count()));
    }
  }
}

}  // namespace

std::string metrics_text(Service& service) {
  std::vector<ClusterSample> samples;
  std::vector<daemon::Attention> problems;
  for (const auto& [name, served] : service.clusters().all()) {
    std::ranges::move(served.problems(name), std::back_inserter(problems));
    samples.push_back({.name = name,
                       .status = served.cluster ? served.cluster->status() : patroni::Status(),
                       .is_served = served.cluster != nullptr});
  }
  prometheus::MetricsWriter out;
  daemon::add_process(out, "godwit_postgres_",
                      {.is_ready = service.is_ready(), .connections = service.connections()});
  daemon::add_problems(out, "godwit_postgres_", "cluster", problems);
  add_clusters(out, samples);
  add_incidents(out, samples, service.clusters().now());
  return out.take();
}

}  // namespace godwit::pg
