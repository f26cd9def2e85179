#pragma once

#include <memory>
#include <string>

#include "coordination/local_coordinator.h"
#include "primary/role/primary_role.h"

namespace godwit::primary {

/// Keeps the newest epoch and its primary on the disk of a node that coordinates through etcd.
/// Otherwise a node that restarts without access to etcd would follow a deposed primary again, and
/// acknowledge its writes. Costs two fsyncs per epoch.
/// Errors of all calls: those of LocalCoordinator. Thread safety: engine executor only.
class SavedEpoch {
 public:
  /// `role` must outlive this object.
  SavedEpoch(World& world, PrimaryRole& role, std::string group)
      : role_(role), group_(std::move(group)), locks_(world) {}

  /// Opens `directory`, and makes the role adopt the saved state.
  [[nodiscard]] Task<void> open(const Context& context, std::string directory);
  /// Returns once the role's current epoch is durable. Does nothing unless `open` was called.
  [[nodiscard]] Task<void> save(const Context& context);
  [[nodiscard]] Task<void> close();

 private:
  PrimaryRole& role_;
  const std::string group_;
  std::unique_ptr<LocalCoordinator> disk_;
  std::uint32_t saved_ = 0;  ///< the newest epoch that is known to be durable
  KeyLocks locks_;           ///< serializes `save`
};

}  // namespace godwit::primary
