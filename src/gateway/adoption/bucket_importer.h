#pragma once

#include <memory>
#include <set>
#include <string>

#include "gateway/adoption/import_plan.h"
#include "http/client.h"
#include "objects/registry.h"
#include "objects/tasks/version_importer.h"

namespace godwit::gateway {

/// Imports the settings and versions of the buckets that other programs have created in an adopted
/// S3 service, which is the configured primary of the group `new_buckets_in` (decision 67). Never
/// changes those buckets in the service. Every step can be repeated, and the last one records the
/// import in the bucket's record.
/// Thread safety: event loop thread only.
class BucketImporter {
 public:
  /// Starts importing. `service` is the `s3://*` store named `store`.
  /// REQUIRES: the group is open in `registry`.
  BucketImporter(World& world, Registry& registry, std::string store, StoreSpec service,
                 const std::string& ca_file);
  /// Waits for the end of the work. Await this after `Registry::cancel`, and before destruction.
  [[nodiscard]] asio::awaitable<void> join();

  /// Returns the buckets whose import has begun but not succeeded.
  [[nodiscard]] const std::set<std::string>& unfinished() const { return unfinished_; }

 private:
  /// What the earlier attempts to import a bucket have completed.
  struct Progress {
    VersionImporter versions;
    VersionEntry last_locked = {};
  };

  [[nodiscard]] asio::awaitable<void> run();
  [[nodiscard]] Task<void> start_imports();
  [[nodiscard]] asio::awaitable<void> import_until_done(std::string name);
  [[nodiscard]] Task<void> import_bucket(const std::string& name, Progress& progress);
  [[nodiscard]] Task<void> import_versions(const Bucket& bucket, const Fields& before,
                                           VersionImporter& versions, ImportPlan& plan);
  [[nodiscard]] Task<void> import_locks(const Bucket& bucket, Progress& progress);
  [[nodiscard]] Task<void> import_lock(const Bucket& bucket, const VersionEntry& entry);
  [[nodiscard]] Task<void> import_setting(const Bucket& bucket, const ImportPlan::Setting& setting,
                                          std::vector<std::string>& not_imported);

  World& world_;
  Buckets& buckets_;
  const Group& group_;
  std::string store_;
  std::unique_ptr<http::Client> client_;
  s3::SettingsReader service_;
  std::set<std::string> unfinished_;
  std::size_t running_ = 0;  ///< attempts in progress
  ConditionVariable attempt_ended_;
  TaskGroup tasks_;
};

/// Ends an import of versions whose service is lost. The bucket may lack locks and a policy, so it
/// is closed, and the loss is recorded.
/// Errors: precondition_failed if the bucket has no such import; those of Buckets::edit.
[[nodiscard]] Task<void> abandon_import(Buckets& buckets, const std::string& name,
                                        const std::string& request_id);

}  // namespace godwit::gateway
