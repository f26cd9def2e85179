#pragma once

#include <memory>

#include "group/replica_set.h"

namespace godwit::group {

/// Passes the body of a client's write to the node's other healthy stores, which then need not
/// download it (replica/kept_bodies.h). A body is not kept if it is larger than a part, or if
/// GroupOptions::max_kept_bytes are in use. Thread safety: engine executor only.
class BodyRelay {
 public:
  explicit BodyRelay(ReplicaSet& replicas) : replicas_(replicas) {}

  /// Executes `write` at `writer`. Results and errors are those of Replica::apply.
  [[nodiscard]] Task<replica::Written> apply(const Context& context, const Member& writer,
                                             const replica::ClientWrite& write,
                                             replica::Replication replication);

 private:
  ReplicaSet& replicas_;
  std::shared_ptr<Bytes> kept_bytes_ = std::make_shared<Bytes>(0);  ///< the bodies may outlive this
};

}  // namespace godwit::group
