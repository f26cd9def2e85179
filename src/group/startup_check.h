#pragma once

#include <set>
#include <string>

#include "group/replica_set.h"

namespace godwit::group {

/// Finds out at startup whether this node's catalogs are current. Each store has a numbered marker
/// object, which is ahead of the catalog if `data_dir` is new or restored, or another process runs.
/// Call `claim_stores`, then `verify_catalogs`. Thread safety: engine executor only.
class StartupCheck {
 public:
  explicit StartupCheck(ReplicaSet& replicas) : replicas_(replicas) {}

  /// Leaves `stores`, which have just timed out, to their first health check.
  void skip(std::set<std::string> stores) { skipped_ = std::move(stores); }
  /// Takes over stores last used by another process, as their ownership marker object shows. Needs
  /// GroupOptions::other_process_timeout, and does nothing if that is 0.
  /// Errors: precondition_failed if that process is still running; cancelled, timed_out.
  [[nodiscard]] Task<void> claim_stores(const Context& context);
  /// Gives all members new replica IDs if the catalogs may be outdated. A restored `data_dir` has
  /// old catalogs of all stores, and any one store may reveal that, so no store may accept writes
  /// before this call returns. If the stores were restored too, only other nodes can detect it.
  [[nodiscard]] asio::awaitable<void> verify_catalogs(const Context& context);

 private:
  [[nodiscard]] asio::awaitable<void> read_markers(const Context& context);

  ReplicaSet& replicas_;
  std::set<std::string> skipped_;
  /// The stores whose rollback-detection marker is newer than their catalog. Absent until checked.
  std::optional<std::vector<Member*>> outdated_;
};

}  // namespace godwit::group
