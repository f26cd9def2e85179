#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "objects/versions.h"
#include "store/s3/s3_settings.h"

namespace godwit::objects {

/// Returns true if the service refuses to show one setting or version, and a retry is futile.
[[nodiscard]] bool is_permanent_refusal(const Error& error);

/// Imports the versions and delete markers of one bucket of an adopted service (decision 67).
/// Use one of `predict`, `import` and `count_later`. Each reads the service's whole listing, and
/// after an error continues from the page that failed.
/// Errors: those of the group, and those of the service that a retry can cure.
/// Thread safety: event loop thread only.
class VersionImporter {
 public:
  /// `context` and `service` must outlive this object.
  VersionImporter(const Context& context, s3::SettingsReader& service, std::string bucket)
      : context_(context), service_(service), name_(std::move(bucket)) {}

  /// Counts the versions that `import` would omit, as far as the listing shows them.
  [[nodiscard]] Task<void> predict();
  /// Copies the older versions and markers to the history, and labels the current objects.
  /// Idempotent. REQUIRES: `bucket` has versioning, and no client can have deleted a version.
  [[nodiscard]] Task<void> import(const Bucket& bucket);
  /// Counts the versions that `bucket` lacks, and that other programs have written since `start`.
  [[nodiscard]] Task<void> count_later(const Bucket& bucket, WallTime start);

  /// Appends a line for each kind of loss.
  void report(std::vector<std::string>& not_imported) const;
  /// Returns true if `line` reports a loss of `import`, which later imports must report again.
  [[nodiscard]] static bool is_lasting_loss(const std::string& line);

 private:
  using KeyVersions = std::vector<s3::ListedVersion>;  ///< of one key, newest first
  using Visitor = std::function<Task<void>(const KeyVersions&)>;

  [[nodiscard]] Task<void> walk(Visitor visit);
  [[nodiscard]] Task<void> import_key(const Bucket& bucket, const KeyVersions& versions);
  [[nodiscard]] Task<void> copy_older(const Object& object, const s3::ListedVersion& version,
                                      const replica::Label& label, WallTime replaced);
  /// Returns false, and counts a loss, if godwit cannot represent `versions[index]`.
  [[nodiscard]] bool admit(const KeyVersions& versions, std::size_t index);

  const Context& context_;
  s3::SettingsReader& service_;
  std::string name_;
  std::string position_;    ///< of the next page
  KeyVersions unfinished_;  ///< the last key of the previous page, which the next may continue
  bool is_done_ = false;
  const char* subject_ = "versions";             ///< of the lines of `report`
  std::map<std::string, std::uint64_t> losses_;  ///< numbers of versions by cause; 0 if unknown
};

}  // namespace godwit::objects
