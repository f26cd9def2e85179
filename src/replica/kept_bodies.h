#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "replica/push.h"
#include "store/store.h"

namespace godwit::replica {

/// The objects that this node has just written to another store and still has in memory. A copy
/// reads such an object instead of downloading it. Thread safety: engine executor only.
class KeptBodies {
 public:
  /// How long an object waits for its copy.
  static constexpr Duration kLifetime = std::chrono::seconds(30);

  void add(const std::string& key, catalog::Dot write, std::shared_ptr<const PushedObject> object,
           MonoTime now);
  /// Returns the object of `write` as the response to a GET, or a result without a body. Forgets
  /// that object and the writer's earlier objects of `key`, so a retry reads from a store.
  [[nodiscard]] GetResult take(const std::string& key, catalog::Dot write);
  /// Forgets the objects whose lifetime has ended by `now`.
  void expire(MonoTime now);

 private:
  struct Kept {
    std::shared_ptr<const PushedObject> object;
    MonoTime expires;
  };
  std::map<std::pair<std::string, catalog::Dot>, Kept> objects_;
};

}  // namespace godwit::replica
