#pragma once

#include <map>
#include <memory>
#include <string>

#include "group/interface/group_interface.h"
#include "world/failure_log.h"

/// The object layer: the operations that the S3 gateway, the HTTP API and the CLI share.
namespace godwit::objects {

class DataKeys;

/// A replication group (a set of stores with the same objects) that holds buckets.
struct Group {
  group::GroupInterface* replicas = nullptr;
  Context context;     ///< has no deadline
  std::string region;  ///< this node's region
  Duration timeout{};  ///< per operation, excluding body transfer time; 0 disables it
  bool has_primary = false;
  FailureLog* failures = nullptr;  ///< receives the results of background work; may be null
  std::shared_ptr<DataKeys> data_keys = {};  ///< set by `Registry` if there is a cluster secret

  [[nodiscard]] Context operation_context() const {
    return timeout == Duration::zero() ? context : context.with_timeout(timeout);
  }
  /// Returns the options for reads that must not be stale, whatever the group's read preference.
  [[nodiscard]] ReadOptions latest_reads() const {
    ReadOptions options{.region = region};
    if (has_primary) options.preference = ReadPreference::primary;
    return options;
  }
};
using Groups = std::map<std::string, Group>;

}  // namespace godwit::objects
