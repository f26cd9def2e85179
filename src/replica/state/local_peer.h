#pragma once

#include <memory>
#include <string>
#include <utility>

#include "replica/state/peer.h"
#include "replica/state/policy_cache.h"
#include "replica/state/types.h"

namespace godwit::replica {

/// The store and the catalog of a Replica, as other replicas and the group read them.
/// Errors of all calls: those of the catalog. Thread safety: engine executor only.
class LocalPeer : public Peer {
 public:
  /// Returns the row of `key` after all queued commits. Costs no fsync.
  [[nodiscard]] Task<catalog::Entry> entry_of(const Context& context, const std::string& key) {
    return catalog_->find_latest(context, key);
  }
  /// Returns the committed row of `key` and its pending write, without waiting for queued commits.
  [[nodiscard]] Task<catalog::KeyState> committed_state(const Context& context,
                                                        const std::string& key) const {
    return catalog_->find(context, key);
  }
  /// Waits for the catalog's next commit, for at most `max_wait`. Errors: those of `context`.
  [[nodiscard]] Task<void> wait_for_commit(const Context& context, Duration max_wait) {
    return catalog_->wait_for_commit(context, max_wait);
  }
  /// Returns the versions of `key`, with a causal context that covers all writes that the replica
  /// has seen.
  [[nodiscard]] Task<catalog::Record> record_of(const Context& context, const std::string& key,
                                                Pending pending) const;
  /// Returns the end of the change feed after all queued commits.
  [[nodiscard]] Task<catalog::FeedPosition> feed_end(const Context& context);
  /// Checks that the catalog can commit durably.
  [[nodiscard]] Task<void> probe_catalog(const Context& context);
  /// Durably pauses or resumes replication with all peers.
  [[nodiscard]] Task<void> set_paused(bool is_paused) {
    return catalog_->set(&catalog::ReplicaState::is_paused, is_paused, kv::Durability::now);
  }
  /// Durably records the stage of the initial sync.
  [[nodiscard]] Task<void> set_sync_stage(SyncStage stage);

  /// Records that the replica sent a push to another node, or received one from another node.
  void record_push_traffic(MonoTime now) { traffic_until_ = now + std::chrono::milliseconds(200); }
  /// Returns true if pushes have crossed the network recently. The change feeds then mostly repeat
  /// what was pushed, and can be read less often.
  [[nodiscard]] bool has_push_traffic(MonoTime now) const { return now < traffic_until_; }

  // Reads of many rows, documented in Catalog.

  [[nodiscard]] Task<void> drain(const Context& context) { return catalog_->drain(context); }
  [[nodiscard]] auto rows(const Context& context, const std::string& prefix,
                          const std::string& after) const {
    return catalog_->rows(context, prefix, after);
  }
  [[nodiscard]] auto walk(const Context& context, const std::string& prefix,
                          const catalog::Catalog::EntryVisitor& visit) const {
    return catalog_->walk(context, prefix, prefix, visit);
  }
  [[nodiscard]] auto usage(const Context& context, const std::string& prefix) const {
    return catalog_->usage(context, prefix);
  }
  [[nodiscard]] auto held_deletes(const Context& context, const std::string& after,
                                  std::size_t limit) const {
    return catalog_->held_deletes(context, after, limit);
  }
  [[nodiscard]] auto holes(const Context& context, const std::string& after) const {
    return catalog_->holes(context, after);
  }
  [[nodiscard]] auto generation(std::string_view folder) const {
    return catalog_->generation(folder);
  }
  /// Returns true if the catalog is outside `data_dir`, and can therefore fail by itself.
  [[nodiscard]] bool has_remote_catalog() const { return !catalog_->database_url().empty(); }
  [[nodiscard]] catalog::Catalog& catalog() { return *catalog_; }

  // The buckets' versioning, documented in PolicyCache.

  [[nodiscard]] bool may_have_policies() const { return !policies_.is_empty(); }
  [[nodiscard]] auto policy_of(const Context& context, const std::string& key) {
    return policies_.find(context, key);
  }
  [[nodiscard]] auto is_versioned(const Context& context, const std::string& key) {
    return policies_.is_versioned(context, key);
  }

  [[nodiscard]] const std::string& name() const override { return name_; }
  [[nodiscard]] const std::string& region() const override { return region_; }
  [[nodiscard]] const catalog::ReplicaState& self() const override { return catalog_->self(); }
  [[nodiscard]] const std::string& last_error() const override { return no_error_; }
  [[nodiscard]] asio::awaitable<void> changed() override { return catalog_->changed(); }
  void wake() override { catalog_->wake(); }
  [[nodiscard]] Task<catalog::FeedPage> read_feed(const Context& context,
                                                  catalog::FeedPosition after,
                                                  std::size_t limit) override;
  [[nodiscard]] Task<catalog::FeedPage> read_history(const Context& context, const std::string& key,
                                                     catalog::FeedPosition after) override {
    constexpr std::size_t kPageSize = 100;  // a page must fit into a push
    return catalog_->read_history(context, key, after, kPageSize);
  }
  [[nodiscard]] Task<void> acknowledge_feed(const Context& /*context*/, catalog::ReplicaId reader,
                                            catalog::FeedPosition position) override {
    auto step = [reader, position](catalog::CatalogTables& tables, catalog::RowBatch& /*changes*/) {
      return tables.set_read_by(reader, position);
    };
    return catalog_->write(step, kv::Durability::later);
  }
  [[nodiscard]] Store& store() override { return *store_; }

 protected:
  LocalPeer(const Roles& roles, std::string name, std::string region, std::unique_ptr<Store> store,
            std::unique_ptr<catalog::Catalog> catalog)
      : roles_(roles),
        name_(std::move(name)),
        region_(std::move(region)),
        store_(std::move(store)),
        catalog_(std::move(catalog)) {}
  [[nodiscard]] PolicyCache& policies() { return policies_; }

 private:
  const Roles& roles_;
  const std::string name_;
  const std::string region_;
  const std::string no_error_ = {};  ///< a local replica is always reachable
  const std::unique_ptr<Store> store_;
  const std::unique_ptr<catalog::Catalog> catalog_;
  PolicyCache policies_{*catalog_};
  MonoTime traffic_until_ = MonoTime::min();
};

}  // namespace godwit::replica
