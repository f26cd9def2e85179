#pragma once

#include "group/interface/local_view.h"

namespace godwit::group {

class ReplicaSet;

/// Implements LocalView on the catalogs of the local replicas.
class CatalogView final : public LocalView {
 public:
  /// `replicas` must outlive this object.
  explicit CatalogView(const ReplicaSet& replicas) : replicas_(replicas) {}

  Task<std::vector<SystemRecord>> records(const Context& context,
                                          const std::string& prefix) const override;
  Task<Usage> usage(const Context& context, const std::string& prefix) const override;
  Task<replica::VersioningPolicy> versioning(const Context& context,
                                             const std::string& key) const override;
  Task<std::vector<ObjectVersion>> versions_of(const Context& context,
                                               const std::string& key) const override;
  Task<Bytes> moved_size(const Context& context, const std::string& key,
                         const std::string& deleted_id) const override;
  bool is_all_replicated() const override;
  Task<bool> is_replicated(const Context& context, const std::string& key, HybridTime time,
                           const std::string& label) const override;
  const std::string& group_name() const override;
  bool keeps_versions() const override;
  bool has_several_stores() const override;
  bool has_primary() const override;
  bool has_single_writer() const override;
  bool is_writer() const override;
  Result<void> check_complete() const override;

 private:
  const ReplicaSet& replicas_;
};

}  // namespace godwit::group
