#include "daemon/monitoring/node_state.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "base/duration.h"
#include "base/timestamp.h"
#include "store/disk_reserve.h"

namespace godwit::daemon {
namespace {

/// Less than the 30 days at which ACME clients renew, so that a working renewal causes no warning.
constexpr Duration kCertificateWarning = std::chrono::days(14);
constexpr Bytes kMinFreePercent = 5;

Attention certificate_problem(const CertificateExpiry& certificate, const GroupStatus& group) {
  const bool has_expired = certificate.expires <= group.at;
  return describe(has_expired ? Problem::certificate_expired : Problem::certificate_expiring,
                  {.group = group.name, .resource = certificate.path},
                  fmt::format("the certificate of {} {} at {}", certificate.setting,
                              has_expired ? "expired" : "expires",
                              format_time("%Y-%m-%d %H:%M UTC", certificate.expires)));
}

Attention space_problem(const DiskUse& disk, const GroupStatus& group) {
  return describe(Problem::low_space, {group.name, disk.store, disk.path},
                  fmt::format("{}is low on space: {} of {} free",
                              disk.store.empty() ? "the daemon's data_dir " : "",
                              format_bytes(disk.space.free), format_bytes(disk.space.total)));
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
        describe(Problem::importing, {imports.group},
                 "the settings are still being imported for " + bucket_names(imports.unfinished)));
  }
  if (imports.incomplete.empty()) return;
  problems.push_back(describe(
      Problem::not_imported, {imports.group},
      "not everything was imported from the S3 service for " + bucket_names(imports.incomplete)));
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
    problems.push_back(certificate_problem(certificate, group));
  }
  if (node.unreadable_records > 0) {
    problems.push_back(
        describe(Problem::secret_of_records, {group.name},
                 fmt::format("this node's cluster_secret does not match the stored access keys, "
                             "policies, ACLs or encrypted objects ({} unreadable)",
                             node.unreadable_records)));
  }
  if (const auto others = node.other_secrets.find(group.name); others != node.other_secrets.end()) {
    for (const std::string& store : others->second) {
      problems.push_back(describe(Problem::secret_of_node, {group.name, store},
                                  "is on a node with another cluster_secret"));
    }
  }
  for (const DiskUse& disk : node.disks) {
    const auto is_reported_full = [&](const TargetStatus& target) {
      return target.name == disk.store && target.is_full;
    };
    // The warning must precede the first refused write, also on a small disk.
    const Bytes wanted = std::max(disk.space.total / 100 * kMinFreePercent,
                                  2 * DiskReserve::size_for(disk.space.total));
    const Bytes enough = std::min(wanted, node.ample_space);
    if (!affects_group(disk) || disk.space.free >= enough ||
        std::ranges::any_of(group.targets, is_reported_full)) {
      continue;
    }
    problems.push_back(space_problem(disk, group));
  }
  if (!node.access_log_error.empty()) {
    problems.push_back(describe(Problem::access_log, {group.name},
                                "cannot write the access log: " + node.access_log_error));
  }
  if (!node.span_export_error.empty()) {
    problems.push_back(describe(Problem::span_export, {group.name},
                                "cannot export spans: " + node.span_export_error));
  }
  if (node.imports.group == group.name) add_import_problems(node.imports, problems);
  return problems;
}

}  // namespace godwit::daemon
