#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "objects/registry.h"
#include "store/shard.h"
#include "store/spec.h"
#include "world/bulkhead.h"

namespace godwit::daemon {

/// Creates a bucket for each empty top-level directory of a store that accepts the writes of the
/// group `new_buckets_in`. Such a directory holds no object, so neither a scan nor a catalog sees
/// it. A store is read again only after its root has changed, and idles at the cost of a `stat`.
///
/// A deleted bucket does not return, because deleting its marker also removes its directory.
/// Thread safety: the gateway's thread only.
class EmptyFolders {
 public:
  /// Starts watching the directories among `stores`, which are this node's stores of the group.
  /// REQUIRES: the group is open in `registry`.
  EmptyFolders(objects::Registry& registry, const std::map<std::string, StoreSpec>& stores,
               Shard shard);
  EmptyFolders(EmptyFolders&&) = delete;

  /// Waits a few seconds at most, until the directories that existed at the start are buckets.
  [[nodiscard]] asio::awaitable<void> wait_for_first_buckets();
  /// Waits for the end of the work. Await this after `Registry::cancel`, and before destruction.
  [[nodiscard]] asio::awaitable<void> join() { return tasks_.join(); }

 private:
  class Root;

  [[nodiscard]] asio::awaitable<void> watch(std::string store, std::string path);
  [[nodiscard]] asio::awaitable<bool> create_buckets(const std::string& store,
                                                     std::vector<std::string> names,
                                                     std::shared_ptr<Root> root);
  [[nodiscard]] Task<void> create_bucket(const std::string& name, std::shared_ptr<Root> root);

  objects::Registry& registry_;
  const objects::Group& group_;
  const Shard shard_;
  Bulkhead threads_;
  std::size_t unfinished_ = 0;  ///< the stores whose first buckets have yet to be created
  ConditionVariable finished_;
  TaskGroup tasks_;
};

}  // namespace godwit::daemon
