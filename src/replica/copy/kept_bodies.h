#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "replica/copy/spool.h"
#include "replica/state/push.h"
#include "store/store.h"

namespace godwit::replica {

/// An object whose body is in memory or on disk.
struct KeptObject {
  std::shared_ptr<const PushedObject> object;
  /// If not empty, the body consists of these spools, and `object` has no body.
  std::vector<std::shared_ptr<const Spool>> spools = {};
  std::shared_ptr<const BodyReservation> entry_memory = {};
  std::shared_ptr<const BodyReservation> body_memory = {};

  [[nodiscard]] Bytes size() const;
  /// Returns false once the read of a spool has failed.
  [[nodiscard]] bool is_readable() const;
  /// Returns the response to a HEAD.
  [[nodiscard]] ObjectInfo describe(const std::string& key, const std::string& etag) const;
  /// Returns a range of the body, which may outlive this object. REQUIRES: the range exists.
  [[nodiscard]] std::unique_ptr<Body> open(ByteRange range) const;
};

/// Estimates the memory that a kept object takes besides its body.
[[nodiscard]] Bytes entry_size(const std::string& key, const Metadata& metadata);

/// The objects that this node has just written to another store and still has. A copy reads such an
/// object instead of downloading it. Thread safety: engine executor only.
class KeptBodies {
 public:
  /// How long an object waits for its copy. A part on disk first waits for the end of its upload.
  static constexpr Duration kLifetime = std::chrono::seconds(30);
  static constexpr Duration kSpooledLifetime = std::chrono::hours(1);

  void add(const std::string& key, catalog::Dot write, KeptObject kept, MonoTime now);
  /// Returns the object of `write` as the response to a GET, or a result without a body. Forgets
  /// that object and the writer's earlier objects of `key`, so a retry reads from a store.
  [[nodiscard]] GetResult take(const std::string& key, catalog::Dot write);
  /// Returns any object of `key`, or null.
  [[nodiscard]] const KeptObject* find(const std::string& key) const;
  /// Returns true if the key of some object starts with `prefix`.
  [[nodiscard]] bool has_below(const std::string& prefix) const;
  /// Forgets all objects of `key`.
  void forget(const std::string& key);
  /// Forgets the objects whose lifetime has ended by `now`.
  void expire(MonoTime now);

 private:
  struct Entry {
    KeptObject kept;
    MonoTime expires;
  };
  std::map<std::pair<std::string, catalog::Dot>, Entry> objects_;
};

}  // namespace godwit::replica
