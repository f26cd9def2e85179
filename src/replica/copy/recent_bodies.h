#pragma once

#include <deque>
#include <functional>
#include <optional>

#include "replica/copy/kept_bodies.h"

namespace godwit::replica {

/// The bodies that this node has recently written to a replica's store, and still has. Other nodes
/// copy these bodies, and Assembler joins them, so that the store bills no download.
///
/// A write ID names one body for good, so nothing here becomes outdated. A read that names no
/// write, such as a comparison or a repair, always reaches the store.
/// Errors of all calls: those of the store. Thread safety: engine executor only.
class RecentBodies {
 public:
  /// `store` must outlive this object.
  explicit RecentBodies(Store& store) : store_(store) {}
  [[nodiscard]] const Store& store() const { return store_; }

  /// Adds the object that `write` has stored under `key`, where the object has the ETag `etag`.
  void add(const std::string& key, catalog::Dot write, KeptObject kept, std::string etag,
           MonoTime now);

  /// Like Store::get, but returns the object of `write` if that object is here, even if the key has
  /// changed since.
  [[nodiscard]] Task<GetResult> get(const Context& context, const std::string& key,
                                    std::optional<catalog::Dot> write,
                                    const GetOptions& options) const;
  /// The same for Store::head.
  [[nodiscard]] Task<ObjectInfo> head(const Context& context, const std::string& key,
                                      std::optional<catalog::Dot> write) const;
  /// Returns the data of a part, or null. The key of a part is never overwritten.
  [[nodiscard]] const KeptObject* find_part(const std::string& key) const;

  /// Forgets the oldest objects, up to the first whose write `is_needed`. Spooled parts stay.
  void release(const std::function<bool(catalog::Dot)>& is_needed);
  /// Forgets all objects of `key`.
  void forget(const std::string& key);
  /// Forgets the objects that are older than KeptBodies::kSpooledLifetime at `now`.
  void expire(MonoTime now);

 private:
  using Name = std::pair<std::string, catalog::Dot>;
  struct Entry {
    KeptObject kept;
    std::string etag;
    MonoTime expires;
  };

  [[nodiscard]] const Entry* find(const std::string& key, std::optional<catalog::Dot> write) const;
  [[nodiscard]] const Entry* find_by_etag(const std::string& key,
                                          std::optional<std::string_view> etag) const;

  Store& store_;
  std::map<Name, Entry> objects_;
  std::deque<Name> order_;  ///< the objects for `release`, oldest first
};

}  // namespace godwit::replica
