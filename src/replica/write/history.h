#pragma once

#include "godwit/versions.h"
#include "replica/copy/fetcher.h"
#include "replica/reconcile/holes.h"
#include "world/window.h"

namespace godwit::replica {

/// Returns the content for a copy of `version` that has `label` and keeps the version's ETag.
[[nodiscard]] catalog::SharedContent content_of_copy(const catalog::Version& version, Label label);

/// Gives `version`, the current version of `key`, the label from its record if an import has
/// written one (Attribute::label). The version keeps its `version_id`.
/// Errors: those of the catalog.
[[nodiscard]] Task<void> add_imported_label(const Context& context, ReplicaCore& core,
                                            const std::string& key, catalog::Version& version);

/// Who can see an older version.
enum class Audience : std::uint8_t {
  tenants,   ///< S3 clients; the version has a Label, and stays until a client or a rule deletes it
  operators  ///< only `godwit ls --versions` and `restore`; the version expires after
             ///< `keep_versions`
};

/// Returns the older version in `row`, or nullopt for a delete marker, a deleted version or a row
/// of another kind.
[[nodiscard]] std::optional<ObjectVersion> older_version(const catalog::CatalogRow& row);

/// The older versions of a replica's keys (version_key.h). Each key has one history, whether S3
/// versioning or `keep_versions` has kept a version. This class adds, lists and expires versions.
/// Only VersionedWrite deletes those that tenants can see.
/// Errors of all calls: those of the store and the catalog. Thread safety: engine executor only.
class History {
 public:
  History(ReplicaCore& core, StoreTrust& trust, IntentLog& intents, Fetcher& fetcher, Holes& holes)
      : core_(core), trust_(trust), intents_(intents), fetcher_(fetcher), holes_(holes) {}

  /// Adds `version`, whose object is `stored`, to the history. `write.time` is when the
  /// version was replaced. For `known`, see Fetcher::copy_own.
  [[nodiscard]] Task<void> keep(const Context& context, const Held& held,
                                const catalog::Version& version,
                                const catalog::StoredObject& stored, LocalWrite write,
                                Audience audience, const ObjectInfo* known = nullptr);

  /// With `keep_versions`, keeps the key's current version before a write at `time` replaces it.
  [[nodiscard]] Task<void> keep_current(const Context& context, const Held& held, HybridTime time);

  /// Returns the current and the older versions of `key`, newest first, without delete markers.
  /// Errors: also invalid_argument for an invalid key; those of StoreTrust::until_known.
  [[nodiscard]] Task<std::vector<ObjectVersion>> versions_of(const Context& context,
                                                             const std::string& key);
  /// Returns the earliest time from which the replaced versions of `key` are still kept, or nullopt
  /// if none are kept. With `is_prefix`, returns the earliest such time of any key below `key`.
  [[nodiscard]] Task<std::optional<WallTime>> horizon(const Context& context,
                                                      const std::string& key, bool is_prefix);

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
  [[nodiscard]] Task<catalog::SharedContent> labelled_content(
      const Context& context, const std::string& key, const catalog::Version& version) const;
  [[nodiscard]] Task<void> purge_row(const Context& context, const catalog::CatalogRow& row,
                                     const PurgeOptions& options, PurgeReport& report);
  [[nodiscard]] Task<bool> remove_if_replaced_by(const Context& context, const std::string& key,
                                                 WallTime time);

  ReplicaCore& core_;
  StoreTrust& trust_;
  IntentLog& intents_;
  Fetcher& fetcher_;
  Holes& holes_;
  Window purges_{core_.world};
};

}  // namespace godwit::replica
