#pragma once

#include "replica/fetcher.h"
#include "replica/intent_log.h"

namespace godwit::replica {

/// Retains replaced versions for `ReplicaOptions::keep_versions`. See version_key.h.
class VersionKeeper {
 public:
  VersionKeeper(ReplicaCore& core, StoreTrust& trust, IntentLog& intents, Fetcher& fetcher)
      : core_(core), trust_(trust), intents_(intents), fetcher_(fetcher) {}

  /// Retains the key's current version, if any, before a local write at `time`.
  [[nodiscard]] Task<void> retain_current(const Context& context, const Held& held,
                                          HybridTime time);
  /// Retains `version`, which the store holds with `etag`, as a local write at the time `replaced`.
  [[nodiscard]] Task<void> retain(const Context& context, const Held& held,
                                  const catalog::Version& version, const std::string& etag,
                                  HybridTime replaced);
  /// Returns true if the retention of a version that was replaced at `replaced` has ended.
  [[nodiscard]] bool has_expired(HybridTime replaced) const {
    return replaced.wall() + core_.options.keep_versions <= core_.world.wall_now();
  }
  /// Deletes retained versions that have expired. Does nothing at a target, which replicates the
  /// primary's deletes instead. Cost: a catalog scan of the retained versions.
  [[nodiscard]] Task<void> expire_versions(const Context& context);

 private:
  ReplicaCore& core_;
  StoreTrust& trust_;
  IntentLog& intents_;
  Fetcher& fetcher_;
};

}  // namespace godwit::replica
