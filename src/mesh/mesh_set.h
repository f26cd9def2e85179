#pragma once

#include "mesh/puller.h"
#include "mesh/remote_store.h"

namespace godwit::mesh {

struct MeshOptions {
  MeshStore::Options stores;
  Topology topology = Topology::multi_primary;
  Mode mode = Mode::async;
  /// Of a leaderless group.
  std::size_t write_quorum = 1;
  std::size_t read_quorum = 1;
  std::size_t min_sync_replicas = 1;
};

/// The other nodes of a mesh. The transports must outlive the set.
struct Network {  // NOLINT(*-member-init): an aggregate of references has no default constructor.
  log::Transports transports;
  std::vector<log::NodeAddress> stores;
  log::SharedSettings settings;
};

/// The stores of a mesh, and the replication between them. Every store of this process pulls the
/// changes of every other store. Thread safety: engine executor only; calls may run concurrently.
class MeshSet {
 public:
  /// `parts.peers` and `parts.on_change` are unused. `network` is absent for a single process.
  MeshSet(World& world, std::span<const log::ReplicaSet::Setup> stores,
          std::optional<Network> network, const MeshOptions& options,
          const MeshStore::Parts& parts);

  /// Opens the stores, and waits for a moment until they have each other's changes. Errors, after
  /// which `close` must follow: those of log::Replica::open, if no store opens.
  [[nodiscard]] Task<void> start(const Context& context);
  /// Stops the replication, and closes the stores. See MeshStore::close.
  [[nodiscard]] asio::awaitable<void> close(Duration patience);
  /// Waits while the working stores make progress with their backlogs, or until `context` ends.
  [[nodiscard]] asio::awaitable<void> drain(const Context& context);

  [[nodiscard]] const MeshOptions& options() const { return options_; }
  /// Returns the stores of this process: the working ones first, and among them those in `region`.
  [[nodiscard]] std::vector<MeshStore*> nearest(const std::string& region = {});
  /// Errors: not_found, also for a store of another node.
  [[nodiscard]] Result<MeshStore*> find(const std::string& name);
  /// Returns all stores, those of this process first, in the order of the config.
  [[nodiscard]] std::vector<Peer*> peers();
  [[nodiscard]] std::list<MeshStore>& stores() { return stores_; }
  [[nodiscard]] std::list<RemoteStore>& remote() { return remote_; }
  [[nodiscard]] NodeFacts& facts() { return facts_; }
  /// Connects to the new stores among `addresses`, and leaves the omitted ones.
  /// REQUIRES: the set has a Network.
  void set_remote(const std::vector<log::NodeAddress>& addresses);

  /// Fails with unavailable if the other nodes reach another process at this node's address.
  [[nodiscard]] Result<void> check_unique() const;
  /// Waits until nothing suggests that the other nodes will ignore this node's writes. Errors, all
  /// not applied: those of `check_unique` and of `context`; unavailable if this node has met only
  /// nodes with different settings.
  [[nodiscard]] Task<void> await_admission(const Context& context);
  /// Waits for a few seconds until `store` is complete. Errors: unavailable; those of `context`.
  [[nodiscard]] Task<void> await_complete(const Context& context, const MeshStore& store);
  /// Makes sure that `store` has the system records with `prefix`. A store in its initial sync
  /// takes those from a complete store, ahead of the objects. Errors: as for `await_complete`.
  [[nodiscard]] Task<void> await_records(const Context& context, MeshStore& store,
                                         const std::string& prefix);

  struct Answer {
    Peer* store = nullptr;
    KeyVersions state;
  };
  /// Returns the states of `key` at `quorum` stores that may vote, or at all stores. Without a
  /// quorum, returns the states of the responsive stores. Errors: unavailable.
  [[nodiscard]] Task<std::vector<Answer>> gather(const Context& context, const std::string& key,
                                                 std::optional<std::size_t> quorum);

  struct Acks {
    std::vector<std::string> stores = {};
    std::optional<Error> last_error = {};

    /// Fails with Reason::insufficient_acks unless `needed` stores hold the write.
    [[nodiscard]] Result<void> check(const Context& context, std::size_t needed) const;
  };
  /// Returns the number of stores that must hold a write in `mode`.
  [[nodiscard]] std::size_t write_quorum_for(Mode mode);
  /// Sends `push` to the other stores, and returns once `needed` of them hold the write, or that
  /// has become impossible, or `context` has ended. The other calls continue.
  [[nodiscard]] asio::awaitable<Acks> push(const Context& context, Push push, std::size_t needed);
  /// Pushes the state of `key` at `writer`, as the group's mode requires. Errors: see Acks::check.
  [[nodiscard]] Task<void> confirm(const Context& context, MeshStore& writer,
                                   const std::string& key);

 private:
  struct Delivery;

  void connect(Peer& source);
  void update();
  [[nodiscard]] asio::awaitable<void> deliver(Peer& store, std::shared_ptr<Delivery> delivery);

  World& world_;
  const MeshOptions options_;
  FailureLog& failures_;
  const std::optional<Network> network_;
  NodeFacts facts_;
  std::list<MeshStore> stores_;
  std::list<RemoteStore> remote_;
  std::list<RemoteStore> former_remote_;  ///< may still be in use by a call
  std::list<Puller> pullers_;
  std::list<Puller> former_pullers_;
  const MonoTime introduced_ = world_.mono_now() + kIntroductionTime;
  bool awaits_openings_ = true;
  bool has_agreed_ = false;  ///< Another node has had this node's settings.
  ConditionVariable changed_;
  CancelSource stop_;
  const Context background_ = Context(world_).with_cancel(stop_.token());
  TaskGroup loops_;
};

}  // namespace godwit::mesh
