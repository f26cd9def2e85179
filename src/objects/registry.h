#pragma once

#include <utility>

#include "objects/buckets.h"
#include "objects/records/access_keys.h"
#include "objects/records/data_keys.h"
#include "world/signal.h"

namespace godwit::objects {

/// Owns a node's buckets and access keys, and the tasks that keep them current.
/// Thread safety: event loop thread only, except for the constructor.
class Registry {
 public:
  /// `groups` are the open groups that `config` uses. They must stay open until `stop` returns.
  Registry(World& world, Config config, Groups groups)
      : world_(world),
        config_(std::move(config)),
        groups_(std::move(groups)),
        buckets_(world, config_, groups_),
        keys_(world, config_, groups_),
        tasks_(world.executor()) {
    for (auto& [name, group] : groups_) {
      group.context = group.context.with_cancel(stopped_.token());
      if (!config_.cluster_secret.empty())
        group.data_keys = std::make_shared<DataKeys>(group, config_.cluster_secret);
    }
  }

  /// Starts the background tasks. Call once, and await `stop` before destruction.
  void start() {
    tasks_.spawn(buckets_.run());
    tasks_.spawn(keys_.run());
    for (DataKeys* const keys : data_keys()) tasks_.spawn(keys->run());
  }
  /// Cancels all operations on the buckets and keys, including later operations.
  void cancel() { stopped_.cancel(); }
  /// Calls `cancel`, and waits for the background tasks.
  [[nodiscard]] asio::awaitable<void> stop() {
    cancel();
    return tasks_.join();
  }

  [[nodiscard]] World& world() { return world_; }
  [[nodiscard]] const Config& config() const { return config_; }
  [[nodiscard]] const Groups& groups() const { return groups_; }
  [[nodiscard]] Buckets& buckets() { return buckets_; }
  [[nodiscard]] AccessKeys& keys() { return keys_; }
  /// Returns true once the bucket settings and access keys are loaded. Earlier requests wait.
  [[nodiscard]] bool is_loaded() const { return buckets_.is_loaded() && keys_.is_loaded(); }

  /// Checks this node's copy of the records against the cluster secret. Does no I/O.
  [[nodiscard]] SecretUse secret_use();
  /// Replaces the cluster secret, or deletes it. REQUIRES: the old value is not empty.
  /// Errors: precondition_failed if a record would become unreadable.
  [[nodiscard]] Result<void> set_cluster_secret(const std::string& secrets);
  /// Protects all readable records with the first cluster secret. Returns the number of changed
  /// records. Can be repeated after an error. Errors: those of changing a key or a bucket.
  [[nodiscard]] Task<std::uint64_t> reencrypt(LostAcls lost, std::string request_id);

 private:
  [[nodiscard]] std::vector<DataKeys*> data_keys() const;
  [[nodiscard]] SecretUse count_records(const std::string& secrets) const;

  World& world_;
  Config config_;
  CancelSource stopped_;
  Groups groups_;
  Buckets buckets_;
  AccessKeys keys_;
  SecretUse secret_use_;
  std::uint64_t counted_generation_ = 0;  ///< of the keys and buckets in `secret_use_`
  TaskGroup tasks_;
};

}  // namespace godwit::objects
