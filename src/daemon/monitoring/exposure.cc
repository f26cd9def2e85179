#include "daemon/monitoring/exposure.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <utility>

#include "daemon/common/request.h"
#include "node/stores/public_bucket.h"
#include "store/coding/coding_spec.h"
#include "world/disk.h"

namespace godwit::daemon {
namespace {

bool is_plain_and_reachable(const std::string& listen, const std::string& certificate_file) {
  return !listen.empty() && certificate_file.empty() && !is_loopback_host(listen);
}

/// Returns true if other users, such as a web server, can read the store's directory.
asio::awaitable<bool> is_public_directory(World& world, const std::string& path) {
  auto read_stat = [&disk = world.disk(), &path] { return disk.stat(path); };
  const Result<FileStat> stat = co_await run_blocking(world, std::move(read_stat));
  co_return stat && (stat->permissions.mode & S_IXOTH) != 0;
}

}  // namespace

std::vector<CheckResult> find_open_ports(const config::Config& config) {
  std::vector<CheckResult> findings;
  if (config.s3 && is_plain_and_reachable(config.s3->listen, config.s3->certificate_file)) {
    findings.push_back({.id = "s3_tls",
                        .severity = Severity::warning,
                        .what = "the S3 endpoint is reachable from other hosts without TLS",
                        .why = "an eavesdropper can read objects and replay requests",
                        .todo = "set s3.certificate_file, or listen on 127.0.0.1 behind a proxy"});
  }
  for (const GroupConfig& group : config.groups) {
    if (is_plain_and_reachable(group.nodes.listen, group.nodes.certificate_file)) {
      findings.push_back({.id = "nodes_tls",
                          .severity = Severity::warning,
                          .group = group.name,
                          .what = "the port for other nodes is reachable without TLS",
                          .why = "an eavesdropper can read the token and all replicated objects",
                          .todo = "set nodes_certificate, unless the network is encrypted"});
    }
    const EtcdConfig& etcd = group.etcd;
    const bool has_login = !etcd.user.empty() || !etcd.certificate_file.empty();
    check_etcd(group.name, {.endpoints = etcd.endpoints, .has_credentials = has_login}, findings);
  }
  return findings;
}

asio::awaitable<std::vector<CheckResult>> find_public_versions(const Context& context,
                                                               config::Config config) {
  std::vector<CheckResult> findings;
  for (const GroupConfig& group : config.groups) {
    if (group.keep_versions == Duration::zero()) continue;
    for (auto& [name, spec] : config.detect[group.name].places) {
      const auto coding = coding::take_coding(spec);
      if (!coding || (*coding && !(*coding)->key_file.empty())) continue;  // encrypted
      CheckResult finding{.id = "public_versions",
                          .group = group.name,
                          .about = name,
                          .why = "deleted and overwritten objects remain below .godwit/bodies/",
                          .todo = "deny public access to .godwit/, or turn keep_versions off"};
      if (spec.scheme == "s3") {
        if (!co_await node::is_public_bucket(context, spec, group.ca_file)) continue;
        finding.severity = Severity::warning;
        finding.what = "the bucket is public, including its older versions";
      } else if (spec.scheme == "file") {
        if (!co_await is_public_directory(context.world(), spec.prefix)) continue;
        finding.severity = Severity::advice;
        finding.what = "older versions are public if a web server serves this directory";
      }
      if (!finding.what.empty()) findings.push_back(std::move(finding));
    }
  }
  co_return findings;
}

}  // namespace godwit::daemon
