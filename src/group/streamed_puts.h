#pragma once

#include <map>
#include <string>

#include "replica/state/types.h"

namespace godwit::group {

/// Keeps slow clients from blocking a key. A large put holds its key's lock while its body streams
/// to the store. Once another write of the key is waiting, the put may spend one more second in
/// total waiting for its client, and is then interrupted. Time spent in the store does not count.
/// Thread safety: engine executor only.
class StreamedPuts {
 public:
  /// Reports that a write of `key` has arrived, which must wait for the key's earlier puts.
  void announce(const std::string& key);

  /// Awaits `put`, which reads `body`, and interrupts the body if the client delays another write.
  /// REQUIRES: `body.body` and `body.interrupt` are set, and `put` has not started.
  [[nodiscard]] Task<Receipt> watch(World& world, const std::string& key, transfer::Incoming& body,
                                    Task<Receipt> put);

 private:
  class WatchedBody;

  std::multimap<std::string, WatchedBody*> bodies_;  ///< by key
};

}  // namespace godwit::group
