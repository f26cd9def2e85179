#pragma once

#include <map>
#include <memory>
#include <string>

#include "coordination/coordinator.h"
#include "coordination/group_file.h"
#include "world/signal.h"

namespace godwit {

/// The coordinator of a single node: a directory with one file for each group, and a lock that
/// keeps every other process out.
///
/// - A file is replaced as a whole (written beside, synced, renamed, the directory synced): after a
///   crash it is the old or the new one. What could not be said to be durable is written again
///   before anyone is told it, so no read is ever taken back.
/// - A damaged file, or one of a newer format, fails every call of its group, with the path and
///   what to do; it is never taken for an empty one, which would begin at epoch 0 again.
/// - Leases end with the process.
///
/// Cost: a change is two fsyncs and a rename, one at a time; a read is free after the first.
/// Concurrency: as Coordinator. Many holders may share one.
class LocalCoordinator final : public Coordinator {
 public:
  /// Makes the directory if it is not there. Failure: precondition_failed when another process has
  /// it open; what the disk fails with.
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

  static constexpr std::size_t kMostGroups = 1024;

 private:
  struct Group {
    GroupRecord record;
    bool is_sure = false;  ///< `record` is what the disk says, and durable
  };
  struct Lease {
    Duration ttl{};
    MonoTime end{};
  };
  class Turn;
  struct Visit;

  LocalCoordinator(World& world, std::string directory, std::shared_ptr<void> lock);

  [[nodiscard]] Task<Visit> visit(const Context& context, const std::string& group);
  [[nodiscard]] Task<void> make_sure(Group& group);
  [[nodiscard]] Task<void> save(Group& group, GroupRecord next);
  [[nodiscard]] std::string path_of(const std::string& group) const;

  World& world_;
  std::string directory_;
  std::shared_ptr<void> lock_;
  std::map<std::string, Group> groups_;
  std::map<LeaseId, Lease> leases_;
  Signal free_;
  bool busy_ = false;
};

}  // namespace godwit
