#pragma once

#include <map>
#include <memory>
#include <string>

#include "coordination/coordinator.h"
#include "coordination/group_file.h"
#include "world/key_locks.h"

namespace godwit {

/// The coordinator for a single node: a directory with one file per group, and a lock that excludes
/// other processes.
///
/// - Files are replaced atomically (write, fsync, rename, fsync the directory), so a crash leaves
///   the old or the new state. A state that may not be durable is rewritten before it is returned,
///   so a read is never rolled back.
/// - A damaged file, or a file in a newer format, fails every call for its group, with the path and
///   a remedy. It is never treated as empty, which would restart at epoch 0.
/// - Leases end with the process.
///
/// Cost: two fsyncs and a rename per change, serialized. Reads are cached after the first.
/// Thread safety: as for Coordinator. Several groups may share one instance.
class LocalCoordinator final : public Coordinator {
 public:
  /// Opens the directory, creating it if necessary.
  /// Errors: precondition_failed if another process has it open; disk errors.
  [[nodiscard]] static Task<std::unique_ptr<LocalCoordinator>> open(const Context& context,
                                                                    const std::string& directory);

  [[nodiscard]] Task<GroupSnapshot> read(const Context& context, const std::string& group) override;
  [[nodiscard]] Task<std::uint64_t> compare_and_swap(const Context& context,
                                                     const std::string& group,
                                                     const GroupSnapshot& next) override;
  [[nodiscard]] Task<LeaseId> grant_lease(const Context& context,
                                          std::chrono::seconds ttl) override;
  [[nodiscard]] Task<void> renew_lease(const Context& context, LeaseId lease) override;
  [[nodiscard]] Task<void> check_lease(const Context& context, LeaseId lease) override;
  [[nodiscard]] Task<void> revoke_lease(const Context& context, LeaseId lease) override;
  [[nodiscard]] Task<void> close() override;

  static constexpr std::size_t kMaxGroups = 1024;

 private:
  struct Group {
    GroupRecord record;
    bool is_durable = false;  ///< `record` matches the disk and is durable
  };
  struct Lease {
    Duration ttl{};
    MonoTime end{};
  };
  struct LockedGroup {
    KeyLocks::Held lock;
    Group* group;
  };

  LocalCoordinator(World& world, std::string directory, std::shared_ptr<void> lock);

  [[nodiscard]] Task<LockedGroup> lock_group(const Context& context, const std::string& group);
  [[nodiscard]] Task<void> reload(Group& group);
  [[nodiscard]] Task<void> save(Group& group, GroupRecord next);
  [[nodiscard]] std::string path_of(const std::string& group) const;

  World& world_;
  std::string directory_;
  std::shared_ptr<void> directory_lock_;
  std::map<std::string, Group> groups_;
  std::map<LeaseId, Lease> leases_;
  KeyLocks locks_;  ///< serializes calls, so that each sees the previous call's durable state
};

}  // namespace godwit
