#pragma once

#include <string>
#include <vector>

#include "gateway/protocol/names.h"
#include "objects/versions.h"
#include "store/s3/s3_settings.h"

namespace godwit::gateway {

/// The ID of the statement that closes a bucket whose protection cannot be imported.
inline constexpr std::string_view kClosingStatement = "ClosedByGodwitImport";

/// Returns a policy with that statement, which denies all requests to `bucket`.
[[nodiscard]] std::string closing_policy(const std::string& bucket);

/// What godwit takes over from one bucket of an adopted S3 service (decision 67).
struct ImportPlan {
  struct Setting {
    BucketSetting kind;
    std::string document;        ///< normalized
    bool is_protection = false;  ///< the bucket must not be served without this setting
    /// Names the default of the service that this setting reproduces. Null for a bucket's own.
    const char* reproduces = nullptr;
  };

  std::string bucket;
  VersioningPolicy versioning = {};
  std::vector<Setting> settings = {};
  /// One line for everything that is not carried over. Each starts with the name of its subject.
  std::vector<std::string> not_imported = {};

  /// Returns the names of the settings that are carried over.
  [[nodiscard]] std::vector<std::string> imported() const;
};

/// Reads a bucket's settings, and changes nothing. If godwit cannot enforce a protection,
/// the plan's policy denies all requests. Errors: those of the service that a retry can cure.
[[nodiscard]] Task<ImportPlan> plan_import(const Context& context, s3::SettingsReader& service,
                                           std::string bucket);

struct ImportPreview {
  std::vector<ImportPlan> buckets;
  /// One line for each way in which godwit responds differently from the service, in any bucket.
  std::vector<std::string> changes;
};

/// Plans the import of all buckets of the `s3://*` store `spec`, as a dry run.
[[nodiscard]] Task<ImportPreview> plan_imports(const Context& context, http::Transport& transport,
                                               StoreSpec spec);

}  // namespace godwit::gateway
