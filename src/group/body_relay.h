#pragma once

#include <memory>

#include "group/replica_set.h"

namespace godwit::group {

/// Keeps the body of a client's write for the readers that would otherwise download from the
/// writer's store: the node's other healthy stores (replica::KeptBodies), and other nodes and the
/// assembly of an upload (replica::RecentBodies). A body of up to GroupOptions::part_size stays in
/// memory while there is room. Other bodies, and parts that await their completion, are spooled in
/// `data_dir`. A body that finds no room is downloaded. Thread safety: engine executor only.
class BodyRelay {
 public:
  BodyRelay(World& world, ReplicaSet& replicas) : world_(world), replicas_(replicas) {}

  /// Executes `write` at `writer`. Results and errors are those of Replica::apply.
  [[nodiscard]] Task<replica::Written> apply(const Context& context, const Member& writer,
                                             const replica::ClientWrite& write,
                                             replica::Replication replication);

 private:
  struct Readers;

  [[nodiscard]] Readers readers_of(const Member& writer, const replica::ClientWrite& write) const;
  [[nodiscard]] Task<replica::Written> put(const Context& context, const Member& writer,
                                           const replica::ClientWrite& write,
                                           replica::Replication replication);
  [[nodiscard]] Task<replica::Written> complete(const Context& context, const Member& writer,
                                                const replica::ClientWrite& write,
                                                replica::Replication replication);

  World& world_;
  ReplicaSet& replicas_;
};

/// Frees the recent bodies of `writer` that no healthy node still has to copy.
void release_copied_bodies(const ReplicaSet& replicas, const Member& writer);

}  // namespace godwit::group
