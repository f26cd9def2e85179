#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <vector>

#include "daemon/monitoring/problems.h"
#include "godwit/status.h"
#include "world/disk.h"

namespace godwit::daemon {

struct CertificateExpiry {
  std::string group;    ///< empty if the whole node depends on the certificate
  std::string setting;  ///< the config key that names `path`
  std::string path;
  WallTime expires{};
};

/// The file system of a store, or of `data_dir` if `group` and `store` are empty.
struct DiskUse {
  std::string group = {};
  std::string store = {};
  std::string path;
  DiskSpace space = {};
};

/// The buckets of an adopted S3 service that need attention.
struct Imports {
  std::string group = {};
  std::vector<std::string> unfinished = {};  ///< known only on the node that has the service
  std::vector<std::string> incomplete = {};  ///< have losses that no operator has accepted
};

/// The state of the certificates, the disks and the cluster secret on which the groups depend.
struct NodeState {
  std::vector<CertificateExpiry> certificates = {};
  std::vector<DiskUse> disks = {};
  /// A disk with this much free space is not low on space, whatever its size.
  Bytes ample_space = std::numeric_limits<Bytes>::max();
  /// The access keys, policies and ACLs that none of this node's cluster secrets protects.
  std::uint64_t unreadable_records = 0;
  /// By group: a store of each node whose cluster secret does not match this node's.
  std::map<std::string, std::vector<std::string>> other_secrets = {};
  Imports imports = {};
  std::string access_log_error = {};   ///< from `ApiService::access_log_error`
  std::string span_export_error = {};  ///< from `SpanExporter::error`
};

/// Returns the node's problems that affect a group.
[[nodiscard]] std::vector<Attention> attention_of(const NodeState& node, const GroupStatus& group);

}  // namespace godwit::daemon
