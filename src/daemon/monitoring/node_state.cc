#include "daemon/monitoring/node_state.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "base/duration.h"
#include "base/timestamp.h"

namespace godwit::daemon {
namespace {

/// Less than the 30 days at which ACME clients renew, so that a working renewal causes no warning.
constexpr Duration kCertificateWarning = std::chrono::days(14);
constexpr Bytes kMinFreePercent = 5;

Attention certificate_problem(const CertificateExpiry& certificate, WallTime now) {
  const bool has_expired = certificate.expires <= now;
  return {.kind = has_expired ? "certificate_expired" : "certificate_expiring",
          .message = fmt::format("the certificate of {} {} at {}", certificate.setting,
                                 has_expired ? "expired" : "expires",
                                 format_time("%Y-%m-%d %H:%M UTC", certificate.expires)),
          .todo = fmt::format("renew {}, then run: godwit config reload", certificate.path)};
}

Attention space_problem(const DiskUse& disk) {
  return {.kind = "low_space",
          .target = disk.store,
          .message = fmt::format("{}is low on space: {} of {} free",
                                 disk.store.empty() ? "the daemon's data_dir " : "",
                                 format_bytes(disk.space.free), format_bytes(disk.space.total)),
          .todo = fmt::format("free space on the disk of {}, or enlarge the disk", disk.path)};
}

/// Names the first few buckets: "'a', 'b' and 7 more".
std::string bucket_names(const std::vector<std::string>& buckets) {
  constexpr std::size_t kMaxNamed = 5;
  const std::span named(buckets.data(), std::min(buckets.size(), kMaxNamed));
  const std::size_t more = buckets.size() - named.size();
  return fmt::format("'{}'{}", fmt::join(named, "', '"),
                     more == 0 ? "" : fmt::format(" and {} more", more));
}

void add_import_problems(const Imports& imports, std::vector<Attention>& problems) {
  if (!imports.unfinished.empty()) {
    problems.push_back(
        {.kind = "importing",
         .message = "the settings are still being imported for " + bucket_names(imports.unfinished),
         .todo = "wait: a bucket accepts S3 requests only after its first import. If the service "
                 "is lost: godwit bucket import BUCKET --abandon"});
  }
  if (imports.incomplete.empty()) return;
  problems.push_back(
      {.kind = "not_imported",
       .message = "not everything was imported from the S3 service for " +
                  bucket_names(imports.incomplete),
       .todo = "read the details: godwit bucket list; then: godwit bucket import BUCKET --accept"});
}

}  // namespace

std::vector<Attention> attention_of(const NodeState& node, const GroupStatus& group) {
  std::vector<Attention> problems;
  const auto affects_group = [&](const auto& each) {
    return each.group.empty() || each.group == group.name;
  };
  for (const CertificateExpiry& certificate : node.certificates) {
    if (!affects_group(certificate) || certificate.expires > group.at + kCertificateWarning)
      continue;
    problems.push_back(certificate_problem(certificate, group.at));
  }
  if (node.unreadable_records > 0) {
    problems.push_back(
        {.kind = "secret_of_records",
         .message = fmt::format("this node's cluster_secret does not match the stored access keys, "
                                "policies, ACLs or encrypted objects ({} unreadable)",
                                node.unreadable_records),
         .todo = "add the original secret to cluster_secret, and reload; if that secret is lost, "
                 "see the runbook"});
  }
  if (const auto others = node.other_secrets.find(group.name); others != node.other_secrets.end()) {
    for (const std::string& store : others->second) {
      problems.push_back({.kind = "secret_of_node",
                          .target = store,
                          .message = "is on a node with another cluster_secret",
                          .todo = "give all nodes the same cluster_secret, and reload them"});
    }
  }
  for (const DiskUse& disk : node.disks) {
    const auto is_reported_full = [&](const TargetStatus& target) {
      return target.name == disk.store && target.is_full;
    };
    const Bytes enough = std::min(disk.space.total / 100 * kMinFreePercent, node.ample_space);
    if (!affects_group(disk) || disk.space.free >= enough ||
        std::ranges::any_of(group.targets, is_reported_full)) {
      continue;
    }
    problems.push_back(space_problem(disk));
  }
  if (node.imports.group == group.name) add_import_problems(node.imports, problems);
  return problems;
}

}  // namespace godwit::daemon
