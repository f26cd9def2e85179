#pragma once

#include "replica/copy/fetcher.h"

namespace godwit::replica {

/// Maintains the copies from which a late write of an exposed key is undone (exposed_keys.h).
/// Fetcher reads the copies. Thread safety: engine executor only.
class SafetyCopies {
 public:
  SafetyCopies(const ReplicaCore& core, Fetcher& fetcher) : core_(core), fetcher_(fetcher) {}

  /// Copies the key's object, which is `version` with `etag`, unless the copy exists already.
  /// REQUIRES: the key is exposed. Errors: as for Fetcher::copy_own.
  [[nodiscard]] Task<void> save(const Context& context, const Held& held,
                                const catalog::Version& version, const std::string& etag);
  /// Like `save`, for the current version of `record`. Does nothing if the key has no object.
  [[nodiscard]] Task<void> save_current(const Context& context, const Held& held,
                                        const catalog::Record& record,
                                        const catalog::StoredObject& stored);
  /// Deletes the copy of a version that has been replaced. Logs errors instead of returning them,
  /// because `remove_unused` deletes the copy later. REQUIRES: the key is exposed.
  [[nodiscard]] asio::awaitable<void> discard(const Context& context, const Held& held,
                                              const catalog::Dot& replaced);
  /// Returns the store keys of all safety copies.
  [[nodiscard]] Task<std::vector<std::string>> list(const Context& context) const;
  /// Makes the next `remove_unused` list the store. Call this when a key is no longer exposed.
  void expect_unused() { may_have_unused_ = true; }
  /// Deletes the copies of all keys that are no longer exposed.
  /// Cost: a listing after `expect_unused`, and otherwise nothing.
  [[nodiscard]] Task<void> remove_unused(const Context& context);

 private:
  [[nodiscard]] Task<void> sweep(const Context& context);

  const ReplicaCore& core_;
  Fetcher& fetcher_;
  bool may_have_unused_ = false;
};

}  // namespace godwit::replica
