#pragma once

#include "godwit/versions.h"
#include "replica/fetcher.h"
#include "replica/intent_log.h"

namespace godwit::replica {

/// Returns the content for a copy of `version` that has `label` and keeps the version's ETag.
[[nodiscard]] catalog::SharedContent content_of_copy(const catalog::Version& version, Label label);

/// Keeps copies of overwritten and deleted objects for the period `keep_versions` (version_key.h).
/// Copies with a Label belong to S3 versioning: they never expire, and `purge` skips them.
class VersionKeeper {
 public:
  VersionKeeper(ReplicaCore& core, StoreTrust& trust, IntentLog& intents, Fetcher& fetcher)
      : core_(core), trust_(trust), intents_(intents), fetcher_(fetcher) {}

  /// Returns the settings of the buckets with S3 versioning.
  [[nodiscard]] PolicyCache& policies() { return core_.policies; }
  /// Saves a copy of the key's current version, if any, before a write at `time` replaces it.
  [[nodiscard]] Task<void> retain_current(const Context& context, const Held& held,
                                          HybridTime time);
  /// Saves a copy of `version`, whose object has `etag`. The copy gets the timestamp `replaced`.
  [[nodiscard]] Task<void> retain(const Context& context, const Held& held,
                                  const catalog::Version& version, const std::string& etag,
                                  HybridTime replaced, catalog::SharedContent content = {});
  /// Like `retain`, but gives the copy a label.
  [[nodiscard]] Task<void> add_to_history(const Context& context, const Held& held,
                                          const catalog::Version& version, const std::string& etag,
                                          HybridTime replaced);
  /// Returns true if a version overwritten at the time `replaced` is older than `keep_versions`.
  [[nodiscard]] bool has_expired(HybridTime replaced) const {
    return replaced.wall() + core_.options.keep_versions <= core_.world.wall_now();
  }
  /// Deletes retained versions that have expired. Does nothing at a target, which replicates the
  /// primary's deletes instead. A version that cannot be deleted does not keep the others from
  /// expiring, but its error is returned. Cost: a catalog scan of the retained versions.
  [[nodiscard]] Task<void> expire_versions(const Context& context);
  /// Deletes the selected versions among the next 1000, even if `keep_versions` is now off.
  /// Errors: also precondition_failed at a target.
  [[nodiscard]] Task<PurgeReport> purge(const Context& context, const PurgeOptions& options);

 private:
  [[nodiscard]] Task<bool> remove_if_replaced_by(const Context& context, const std::string& key,
                                                 WallTime time);

  ReplicaCore& core_;
  StoreTrust& trust_;
  IntentLog& intents_;
  Fetcher& fetcher_;
};

}  // namespace godwit::replica
