#include "daemon/common/checks.h"

#include <fmt/format.h>

#include "base/duration.h"
#include "daemon/common/request.h"
#include "http/transport.h"

namespace godwit::daemon {
namespace {

constexpr Duration kMaxScrapeInterval = std::chrono::minutes(10);

void check_tokens(const NodeFacts& node, CheckList& checks) {
  if (node.has_tokens) return checks.pass("tokens", "the API requires a token");
  checks.flag({.id = "tokens",
               .severity = Severity::advice,
               .what = "the API requires no token",
               .why = "every user of this machine has full access to the API",
               .todo = "set api.read_token and api.operate_token"});
}

void check_tls(const NodeFacts& node, CheckList& checks) {
  if (node.has_tls) return checks.pass("tls", "the API uses https");
  if (!node.reachable) return checks.pass("tls", "the API is reachable only from this machine");
  checks.flag({.id = "tls",
               .severity = Severity::warning,
               .what = "the API is reachable from other hosts over plain http",
               .why = "an eavesdropper can read the token and all transferred data",
               .todo = "set api.certificate_file, or listen on 127.0.0.1 behind a proxy"});
}

void check_monitoring(const NodeFacts& node, CheckList& checks) {
  const Duration unmonitored = std::min(node.up, node.since_scrape.value_or(node.up));
  if (unmonitored < kMaxScrapeInterval) return checks.pass("alerts", "/metrics is being scraped");
  checks.flag({.id = "alerts",
               .severity = Severity::advice,
               .what = "/metrics has not been scraped for " + format_duration(unmonitored),
               .why = "lag and failovers go unnoticed without monitoring",
               .todo = "scrape /metrics with Prometheus and load the packaged alert rules"});
}

}  // namespace

CheckResult check_of(const Attention& problem) {
  return {.id = problem.kind,
          .severity = problem.severity,
          .group = problem.subject.group,
          .about = problem.subject.target,
          .what = problem.message,
          .why = problem.consequence,
          .todo = problem.todo()};
}

void check_api(const NodeFacts& node, CheckList& checks) {
  check_tokens(node, checks);
  check_tls(node, checks);
  check_monitoring(node, checks);
}

void check_etcd(const std::string& owner, const EtcdAccess& etcd,
                std::vector<CheckResult>& findings) {
  for (const std::string& text : etcd.endpoints) {
    const auto url = http::parse_url(text);
    if (!url || is_loopback_host(url->endpoint.authority())) continue;
    const bool has_tls = url->endpoint.scheme == http::Scheme::https;
    if (has_tls && etcd.has_credentials) continue;
    findings.push_back(
        {.id = "open_etcd",
         .severity = Severity::warning,
         .group = owner,
         .what = fmt::format("etcd at {} is used without {}", text, has_tls ? "a login" : "TLS"),
         .why = "anyone who can write to etcd can move the primary",
         .todo = "use https endpoints, and set etcd_certificate or etcd_user"});
    return;
  }
}

Shape shape_of(const CheckResult& check) {
  return {"Check",
          {{"id", check.id, "stable identifier of the check"},
           {"severity", {to_string(check.severity), "ok|advice|warning|problem"}},
           {"group", if_any(check.group)},
           {"about", if_any(check.about), "the store concerned"},
           {"what", check.what},
           {"why", if_any(check.why)},
           {"todo", if_any(check.todo)}}};
}

Json shape(const std::vector<CheckResult>& checks) {
  const Severity worst = checks.empty() ? Severity::ok : checks.front().severity;
  return {{"severity", to_string(worst)}, {"checks", JsonValue(checks).json}};
}

}  // namespace godwit::daemon
