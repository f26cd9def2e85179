#pragma once

#include <memory>

#include "group/replica_set.h"

namespace godwit::group {

/// Passes the body of a client's write to the node's other healthy stores, which then need not
/// download it (replica/copy/kept_bodies.h). A body of up to GroupOptions::part_size stays in
/// memory. A larger body is spooled in `data_dir`, and so are the parts from which `async` targets
/// write the finished object. A body that finds no room is downloaded. Thread safety: engine
/// executor only.
class BodyRelay {
 public:
  BodyRelay(World& world, ReplicaSet& replicas) : world_(world), replicas_(replicas) {}

  /// Executes `write` at `writer`. Results and errors are those of Replica::apply.
  [[nodiscard]] Task<replica::Written> apply(const Context& context, const Member& writer,
                                             const replica::ClientWrite& write,
                                             replica::Replication replication);

 private:
  [[nodiscard]] std::vector<replica::KeptBodies*> receivers(const Member& writer, Bytes size) const;
  [[nodiscard]] asio::awaitable<std::shared_ptr<replica::Spool>> open_spool(Bytes size);
  void join_parts(const Member& writer, const replica::ClientWrite& write,
                  const replica::Written& written);

  World& world_;
  ReplicaSet& replicas_;
  Bulkhead spool_threads_{world_};
  // The bodies may outlive this object.
  std::shared_ptr<Bytes> kept_bytes_ = std::make_shared<Bytes>(0);
  std::shared_ptr<Bytes> spooled_bytes_ = std::make_shared<Bytes>(0);
};

}  // namespace godwit::group
