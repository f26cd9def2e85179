#pragma once

#include "group/key_rw_locks.h"
#include "group/status_watch.h"
#include "mesh/merged_values.h"
#include "mesh/mesh_set.h"

namespace godwit::mesh {

/// Serves the clients of a group without a primary, from the stores of this process.
///
/// A write goes to the nearest working store, and from there to as many others as its mode needs. A
/// read with a quorum first merges the other stores' versions into the nearest store.
/// Source: DeCandia et al.: "Dynamo: Amazon's Highly Available Key-value Store", SOSP 2007, 4.5.
class MeshGroup final : public group::GroupInterface {
 public:
  struct Options {
    MeshOptions mesh;
    AnnotatedMerger merger = {};  ///< for ConflictPolicy::merge
    group::StatusLimits alerts = {};
  };

  /// `failures` and `events` must outlive this object.
  MeshGroup(World& world, std::span<const log::ReplicaSet::Setup> stores,
            std::optional<Network> network, Options options, FailureLog& failures, Events& events);
  ~MeshGroup() override;

  /// Calls MeshSet::start.
  [[nodiscard]] Task<void> start(const Context& context);
  [[nodiscard]] MeshSet& stores() { return set_; }
  [[nodiscard]] World& world() const { return world_; }
  void set_alerts(const group::StatusLimits& alerts) { options_.alerts = alerts; }

  Task<Receipt> apply(const Context& context, const std::string& key, replica::Operation operation,
                      const WriteParams& options) override;
  Task<group::ReadResult> get(const Context& context, const std::string& key,
                              const ReadOptions& options) override;
  Task<Head> head(const Context& context, const std::string& key,
                  const ReadOptions& options) override;
  std::unique_ptr<Listing> list(const ListOptions& range, const ReadOptions& options) override;
  Task<group::RecordChanges> record_changes(const Context& context,
                                            const group::RecordQuery& query) override {
    return journal_.read(context, *this, query);
  }
  group::LocalView& local_view() override;
  GroupStatus status() const override;
  ReplicationMetrics metrics() const override;
  Events& events() override { return events_; }
  asio::awaitable<std::vector<StoreProbe>> probe(const Context& context) override;
  Task<void> close() override;
  /// Like `close`, but leaves the remaining installs to the next process after `patience`.
  [[nodiscard]] asio::awaitable<void> close_within(Duration patience);

 private:
  class Write;
  class Pages;
  class View;

  [[nodiscard]] Result<std::vector<MeshStore*>> readers(const ReadOptions& options);
  [[nodiscard]] Task<void> repair(const Context& context, MeshStore& store,
                                  std::span<const MeshSet::Answer> answers);
  template <class T>
  [[nodiscard]] Task<T> read(const Context& context, const std::string& key,
                             const ReadOptions& options,
                             std::function<Task<T>(const Context&, MeshStore&)> read_at);
  [[nodiscard]] Task<std::optional<group::ReadResult>> get_merged(const Context& context,
                                                                  MeshStore& store,
                                                                  const std::string& key,
                                                                  std::optional<ByteRange> range);
  [[nodiscard]] asio::awaitable<void> watch(Context context);

  World& world_;
  Options options_;
  FailureLog& failures_;
  Events& events_;
  group::RecordJournal journal_;
  mutable MeshSet set_;
  const std::unique_ptr<View> view_;
  /// Exclusive for a write that depends on the key's versions, and shared for other writes.
  group::KeyRwLocks locks_;
  ReplicationMetrics metrics_;
  CancelSource stop_;
  TaskGroup loops_;
};

}  // namespace godwit::mesh
