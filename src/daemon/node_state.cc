#include "daemon/node_state.h"

#include <fmt/format.h>

#include <algorithm>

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
          .todo = fmt::format("renew {}, then run godwit reload", certificate.path)};
}

Attention space_problem(const DiskUse& disk) {
  return {.kind = "low_space",
          .target = disk.store,
          .message = fmt::format("{}is low on space: {} of {} free",
                                 disk.store.empty() ? "the daemon's data_dir " : "",
                                 format_bytes(disk.space.free), format_bytes(disk.space.total)),
          .todo = fmt::format("free space on the disk of {}, or enlarge the disk", disk.path)};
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
                                "policies or ACLs ({} unreadable)",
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
  return problems;
}

}  // namespace godwit::daemon
