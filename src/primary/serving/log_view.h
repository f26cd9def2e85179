#pragma once

#include "group/interface/local_view.h"
#include "primary/replica_set.h"

namespace godwit::log {

/// Implements LocalView on the catalog of ReplicaSet::local.
class LogView final : public group::LocalView {
 public:
  /// `stores` must outlive this object.
  LogView(ReplicaSet& stores) : stores_(stores) {}

  Task<std::vector<group::SystemRecord>> records(const Context& context,
                                                 const std::string& prefix) const override;
  Task<group::Usage> usage(const Context& context, const std::string& prefix) const override;
  Task<replica::VersioningPolicy> versioning(const Context& context,
                                             const std::string& key) const override;
  Task<std::vector<ObjectVersion>> versions_of(const Context& context,
                                               const std::string& key) const override;
  bool is_all_replicated() const override;
  Task<bool> is_replicated(const Context& context, const std::string& key, HybridTime time,
                           const std::string& label) const override;
  const std::string& group_name() const override { return options().group; }
  bool keeps_versions() const override { return options().keeps_versions; }
  bool has_several_stores() const override { return stores_.peers().size() > 1; }
  bool has_primary() const override { return true; }
  bool has_single_writer() const override { return true; }
  bool is_writer() const override { return stores_.has_primary(); }
  Result<void> check_complete() const override;

 private:
  [[nodiscard]] const ReplicaOptions& options() const { return stores_.local().options().replica; }

  ReplicaSet& stores_;
};

}  // namespace godwit::log
