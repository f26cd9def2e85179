#include "daemon/metrics_text.h"

#include <charconv>
#include <cmath>
#include <functional>
#include <limits>

#include "base/public_enums.h"
#include "base/version.h"
#include "daemon/postgres_attention.h"

namespace godwit::daemon {
namespace {

std::string escaped(const std::string& text) {
  std::string out;
  for (const char c : text) {
    if (c == '\\' || c == '"') out += '\\';
    if (c == '\n') {
      out += "\\n";
    } else {
      out += c;
    }
  }
  return out;
}

std::string number(double value) {
  char text[32];
  const auto end = std::to_chars(text, text + sizeof text, value);
  return {text, end.ptr};
}

double seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

enum class Kind : std::uint8_t { gauge, counter, histogram };
BOOST_DESCRIBE_ENUM(Kind, gauge, counter, histogram)

/// Builds the response text, one metric at a time.
class Page {
 public:
  void begin(const std::string& name, Kind kind, const char* help) {
    name_ = name;
    text_ += "# HELP " + name + " " + help + "\n# TYPE " + name + " " +
             std::string(enum_name(kind)) + "\n";
  }
  void value(const std::string& labels, double value) { line("", labels, value); }
  /// Writes all series of a histogram. `labels` must not be empty.
  void value(const std::string& labels, const DurationHistogram& histogram) {
    std::uint64_t up_to = 0;
    for (std::size_t i = 0; i < histogram.kBounds.size(); ++i) {
      up_to += histogram.counts()[i];
      const std::string bound = number(seconds(histogram.kBounds[i]));
      line("_bucket", labels + ",le=\"" + bound + "\"", double(up_to));
    }
    line("_bucket", labels + ",le=\"+Inf\"", double(histogram.count()));
    line("_sum", labels, seconds(histogram.sum()));
    line("_count", labels, double(histogram.count()));
  }
  [[nodiscard]] std::string take() { return std::move(text_); }

 private:
  void line(const char* suffix, const std::string& labels, double value) {
    text_ += name_ + suffix;
    if (!labels.empty()) text_ += "{" + labels + "}";
    text_ += " " + number(value) + "\n";
  }

  std::string name_;
  std::string text_;
};

using Groups = std::vector<GroupMetricsInput>;

std::string labels_of(const GroupMetricsInput& group) {
  return "group=\"" + escaped(group.status.name) + "\"";
}

std::string labels_of(const GroupMetricsInput& group, const TargetStatus& target) {
  return labels_of(group) + ",target=\"" + escaped(target.name) + "\",region=\"" +
         escaped(target.region) + "\"";
}

constexpr double kUnknown = std::numeric_limits<double>::quiet_NaN();

struct GroupMetric {
  std::string name;
  Kind kind;
  const char* help;
  double (*value)(const GroupMetricsInput&);
};

struct TargetMetric {
  std::string name;
  Kind kind;
  const char* help;
  double (*value)(const TargetStatus&);
};

const std::vector<GroupMetric>& group_metrics() {
  using G = const GroupMetricsInput&;
  static const std::vector<GroupMetric> metrics = {
      {"godwit_writes_total", Kind::counter, "Writes accepted by the primary.",
       [](G g) { return double(g.metrics.writes_to_primary); }},
      {"godwit_writes_degraded_total", Kind::counter,
       "Writes acknowledged although too few targets held them.",
       [](G g) { return double(g.metrics.writes_degraded); }},
      {"godwit_conflicts_detected_total", Kind::counter, "Conflicts detected.",
       [](G g) { return double(g.metrics.conflicts_detected); }},
      {"godwit_conflicts_resolved_total", Kind::counter,
       "Conflicts resolved by the policy or by an operator.",
       [](G g) { return double(g.metrics.conflicts_resolved); }},
      {"godwit_failovers_total", Kind::counter, "Unplanned changes of the primary.",
       [](G g) { return double(g.metrics.failovers); }},
      {"godwit_hedged_reads_total", Kind::counter,
       "Reads also sent to a second store because the first was slow.",
       [](G g) { return double(g.metrics.hedged_reads); }},
      {"godwit_moving_seconds_total", Kind::counter,
       "Time during which at least one transfer to a target was in flight.",
       [](G g) { return seconds(g.metrics.moving_time); }},
      {"godwit_conflicts", Kind::gauge, "Conflicts awaiting review under the manual policy.",
       [](G g) { return double(g.status.conflicts); }},
      {"godwit_removals_held", Kind::gauge,
       "External removals above most_removals that await review.",
       [](G g) { return double(g.status.removals_held); }},
      {"godwit_in_doubt_writes", Kind::gauge,
       "Writes with an unknown outcome because the response was lost.",
       [](G g) { return double(g.status.in_doubt); }},
      {"godwit_external_writes_under_way", Kind::gauge,
       "Objects being written externally to the primary and not yet imported.",
       [](G g) { return double(g.status.being_written); }},
      {"godwit_writes_refused", Kind::gauge,
       "1 if writes are refused because a disk is full or not writable.",
       [](G g) { return double(g.status.refusal.has_value()); }},
      {"godwit_etcd_failing", Kind::gauge,
       "1 if this node cannot use etcd, which prevents failover.",
       [](G g) { return double(!g.status.etcd_error.empty()); }},
      {"godwit_scan_in_trouble", Kind::gauge,
       "1 if scans of the primary fail, so that external changes may be missed.",
       [](G g) { return double(g.scan_failing); }},
      {"godwit_epoch", Kind::gauge, "Increases by one with each change of the primary.",
       [](G g) { return double(g.status.epoch); }},
      {"godwit_events_dropped_total", Kind::counter,
       "Events dropped because handlers were too slow.",
       [](G g) { return double(g.status.events_dropped); }}};
  return metrics;
}

const std::vector<TargetMetric>& target_metrics() {
  using T = const TargetStatus&;
  static const std::vector<TargetMetric> metrics = {
      {"godwit_lag_seconds", Kind::gauge,
       "Age of the oldest acknowledged write missing from the target; 0 if none, absent if "
       "unknown.",
       [](T t) { return t.is_known ? seconds(t.lag) : kUnknown; }},
      {"godwit_queue_tasks", Kind::gauge,
       "Writes queued or in flight for the target; absent if unknown.",
       [](T t) { return t.is_known ? double(t.tasks) : kUnknown; }},
      {"godwit_dead_letters", Kind::gauge,
       "Writes that the target rejects; godwit review shows the reasons.",
       [](T t) { return double(t.dead_letters); }},
      {"godwit_caught_up", Kind::gauge,
       "1 if the target durably holds every write made through godwit.",
       [](T t) { return double(t.caught_up); }},
      {"godwit_differing_objects", Kind::gauge,
       "Objects missing or different on the target at the last comparison; 0 after a repair.",
       [](T t) { return t.last_comparison ? double(t.last_comparison->differ) : 0; }},
      {"godwit_extra_objects", Kind::gauge,
       "Objects on the target that were unknown to the group at the last comparison.",
       [](T t) { return t.last_comparison ? double(t.last_comparison->extra) : 0; }},
      {"godwit_workers", Kind::gauge, "Maximum number of concurrent copies.",
       [](T t) { return double(t.workers); }},
      {"godwit_deliveries_active", Kind::gauge, "Deliveries in flight.",
       [](T t) { return double(t.active); }},
      {"godwit_round_trip_seconds", Kind::gauge,
       "Smoothed probe round-trip time; 0 before the first.",
       [](T t) { return seconds(t.round_trip); }},
      {"godwit_replicated_total", Kind::counter, "Writes replicated, each counted once.",
       [](T t) { return double(t.counts.replicated); }},
      {"godwit_failed_total", Kind::counter, "Writes that became dead letters.",
       [](T t) { return double(t.counts.failed); }},
      {"godwit_attempts_total", Kind::counter, "Delivery attempts.",
       [](T t) { return double(t.counts.attempts); }},
      {"godwit_replicated_bytes_total", Kind::counter, "Bytes replicated.",
       [](T t) { return double(t.counts.bytes); }}};
  return metrics;
}

void add_target(Page& page, const Groups& groups, const TargetMetric& metric) {
  page.begin(metric.name, metric.kind, metric.help);
  for (const GroupMetricsInput& group : groups) {
    for (const TargetStatus& target : group.status.targets) {
      // The target's own node exports its counters, so a sum over all nodes counts each once.
      if (target.is_remote && metric.kind == Kind::counter) continue;
      const double value = metric.value(target);
      if (!std::isnan(value)) page.value(labels_of(group, target), value);
    }
  }
}

/// Writes one series per enumerator: 1 for the current state `is`, 0 for the rest.
template <class E>
void add_states(Page& page, const std::string& labels, E is) {
  for_each_name<E>([&](std::string_view name, E value) {
    page.value(labels + ",state=\"" + std::string(name) + "\"", value == is ? 1 : 0);
  });
}

template <class E>
void add_states_of_targets(Page& page, const Groups& groups, E TargetStatus::* state) {
  for (const GroupMetricsInput& group : groups) {
    for (const TargetStatus& target : group.status.targets) {
      add_states(page, labels_of(group, target), target.*state);
    }
  }
}

void add_histograms(Page& page, const Groups& groups) {
  page.begin("godwit_write_seconds", Kind::histogram, "Latency of successful writes.");
  for (const GroupMetricsInput& group : groups)
    page.value(labels_of(group), group.metrics.write_time);
  page.begin("godwit_read_seconds", Kind::histogram, "Time to first byte of successful reads.");
  for (const GroupMetricsInput& group : groups)
    page.value(labels_of(group), group.metrics.read_time);
  page.begin("godwit_replication_seconds", Kind::histogram,
             "Time from the acknowledgement of a write to its arrival at the target.");
  for (const GroupMetricsInput& group : groups) {
    for (const TargetStatus& target : group.status.targets) {
      if (!target.is_remote) page.value(labels_of(group, target), target.counts.replication_time);
    }
  }
}

/// Omits groups that have never run a drill.
void add_drills(Page& page, const Groups& groups) {
  page.begin("godwit_last_drill_timestamp_seconds", Kind::gauge,
             "Unix time at which the group's last drill started.");
  for (const GroupMetricsInput& group : groups) {
    if (group.last_drill.is_null()) continue;
    page.value(labels_of(group), group.last_drill.value("at_ms", 0.0) / 1000);
  }
  page.begin("godwit_last_drill_success", Kind::gauge, "1 if the last drill verified every store.");
  for (const GroupMetricsInput& group : groups) {
    if (group.last_drill.is_null()) continue;
    page.value(labels_of(group), group.last_drill.value("result", "") == "proven" ? 1 : 0);
  }
}

/// Omits targets that have never been compared.
void add_comparisons(Page& page, const Groups& groups) {
  page.begin("godwit_last_comparison_timestamp_seconds", Kind::gauge,
             "Unix time of the target's last comparison with the primary.");
  for (const GroupMetricsInput& group : groups) {
    for (const TargetStatus& target : group.status.targets) {
      if (!target.last_comparison) continue;
      const Duration since_1970 = target.last_comparison->when.time_since_epoch();
      page.value(labels_of(group, target), seconds(since_1970));
    }
  }
}

void add_alias(Page& page, const Groups& groups, const std::string& alias) {
  const std::vector<TargetMetric> metrics = {
      {alias + "lag_seconds", Kind::gauge, "Alias of godwit_lag_seconds.",
       [](const TargetStatus& t) { return t.is_known ? seconds(t.lag) : kUnknown; }},
      {alias + "queue_size", Kind::gauge, "Alias of godwit_queue_tasks.",
       [](const TargetStatus& t) { return t.is_known ? double(t.tasks) : kUnknown; }},
      {alias + "success", Kind::counter, "Alias of godwit_replicated_total.",
       [](const TargetStatus& t) { return double(t.counts.replicated); }},
      {alias + "total", Kind::counter, "Writes that were replicated or failed.",
       [](const TargetStatus& t) { return double(t.counts.replicated + t.counts.failed); }}};
  for (const TargetMetric& metric : metrics) add_target(page, groups, metric);
}

struct ClusterMetric {
  const char* name;
  Kind kind;
  const char* help;
  double (*value)(const patroni::Status&);
};

const std::vector<ClusterMetric>& cluster_metrics() {
  using S = const patroni::Status&;
  static const std::vector<ClusterMetric> metrics = {
      {"godwit_postgres_writable", Kind::gauge, "1 if a server accepts writes.",
       [](S s) { return s.leader.empty() ? 0.0 : 1.0; }},
      {"godwit_postgres_may_lose_bytes", Kind::gauge,
       "WAL bytes that no standby has received; absent if unknown.",
       [](S s) {
         const auto bytes = may_lose(s);
         return bytes ? double(*bytes) : kUnknown;
       }},
      {"godwit_postgres_sessions", Kind::gauge, "Client sessions through this node.",
       [](S s) { return double(s.proxy.sessions); }},
      {"godwit_postgres_sessions_cut_total", Kind::counter,
       "Sessions closed because their server is no longer the leader.",
       [](S s) { return double(s.proxy.cut); }},
      {"godwit_postgres_sessions_refused_total", Kind::counter,
       "Sessions refused because no server was available in time, or at max_sessions.",
       [](S s) { return double(s.proxy.refused); }},
      {"godwit_postgres_dead_leaders_total", Kind::counter,
       "Leaders that this node has proven dead.", [](S s) { return double(s.sessions_ended); }}};
  return metrics;
}

void add_clusters(Page& page, const std::vector<PostgresMetricsInput>& clusters) {
  const auto label = [](const std::string& name, const std::string& text) {
    return name + "=\"" + escaped(text) + "\"";
  };
  for (const ClusterMetric& metric : cluster_metrics()) {
    page.begin(metric.name, metric.kind, metric.help);
    for (const PostgresMetricsInput& cluster : clusters) {
      const double value = metric.value(cluster.status);
      if (!std::isnan(value)) page.value(label("cluster", cluster.name), value);
    }
  }
  page.begin("godwit_postgres_lag_seconds", Kind::gauge,
             "Time since the primary was at the standby's WAL position; absent if unknown.");
  for (const PostgresMetricsInput& cluster : clusters) {
    for (const postgres::ServerStatus& server : cluster.status.servers.servers) {
      if (!server.lag) continue;
      page.value(label("cluster", cluster.name) + "," + label("server", server.name),
                 seconds(*server.lag));
    }
  }
}

}  // namespace

std::string metrics_text(const Groups& groups, const std::vector<PostgresMetricsInput>& clusters,
                         const ProcessMetricsInput& process, const std::string& alias) {
  Page page;
  page.begin("godwit_build_info", Kind::gauge, "Always 1; the version is a label.");
  page.value("version=\"" + escaped(kVersion) + "\"", 1);
  page.begin("godwit_ready", Kind::gauge, "1 if all groups are open.");
  page.value("", process.ready ? 1 : 0);
  page.begin("godwit_api_connections", Kind::gauge, "Connections to the API.");
  page.value("", double(process.connections));
  page.begin("godwit_jobs_running", Kind::gauge, "Running syncs, verifies, repairs and drills.");
  page.value("", double(process.jobs_running));
  for (const GroupMetric& metric : group_metrics()) {
    page.begin(metric.name, metric.kind, metric.help);
    for (const GroupMetricsInput& group : groups) page.value(labels_of(group), metric.value(group));
  }
  page.begin("godwit_primary", Kind::gauge, "Always 1; a label names the primary.");
  for (const GroupMetricsInput& group : groups) {
    page.value(labels_of(group) + ",store=\"" + escaped(group.status.primary) + "\"", 1);
  }
  page.begin("godwit_primary_health", Kind::gauge, "1 for the primary's current health.");
  for (const GroupMetricsInput& group : groups) {
    const std::string labels =
        labels_of(group) + ",store=\"" + escaped(group.status.primary) + "\"";
    add_states(page, labels, group.status.primary_health);
  }
  for (const TargetMetric& metric : target_metrics()) add_target(page, groups, metric);
  add_comparisons(page, groups);
  page.begin("godwit_target_health", Kind::gauge, "1 for the target's current health.");
  add_states_of_targets(page, groups, &TargetStatus::health);
  page.begin("godwit_target_state", Kind::gauge, "1 for the target's current replication state.");
  add_states_of_targets(page, groups, &TargetStatus::state);
  add_histograms(page, groups);
  add_drills(page, groups);
  add_clusters(page, clusters);
  if (!alias.empty()) add_alias(page, groups, alias);
  return page.take();
}

}  // namespace godwit::daemon
