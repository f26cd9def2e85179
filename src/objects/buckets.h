#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "objects/object.h"
#include "objects/protocol/config.h"
#include "world/trace.h"

namespace godwit::objects {

/// A bucket as an operator sees it.
struct BucketInfo {
  std::string name;
  BucketLocation location;
  bool is_configured = false;  ///< defined in the config file
  BucketSettings settings;
  std::optional<group::Usage> usage = {};  ///< absent if not requested, or unknown on this node
  std::optional<replica::VersioningPolicy> versioning = {};  ///< likewise; this node's copy
};

/// The set of buckets: those in the config, and the top-level folders of `new_buckets_in`.
///
/// A folder is a bucket while it has any object,
/// so existing data needs no import. The empty object `NAME/`, the marker, keeps an empty bucket in
/// existence. A bucket's settings are a system record in the bucket's own group. A primary creates
/// and deletes buckets atomically, and rejects writes to a deleted bucket
/// (replica/decide/decide.h). In other groups, a write that races with the deletion makes the
/// bucket exist again, and so is never hidden.
///
/// A bucket with a location is such a folder in another group. Its record in `new_buckets_in`, the
/// pointer, reserves the name. The pointer is written last and deleted last (decision 73).
///
/// Errors of all calls: 503 if the bucket's group is not open; those of the group.
/// Thread safety: event loop thread only.
class Buckets {
 public:
  using Edit = std::function<void(Fields&)>;

  /// `config` and `groups` must outlive this object. The groups must be open.
  Buckets(World& world, const Config& config, const Groups& groups);

  /// Follows the changes of other nodes until the groups' context is cancelled.
  [[nodiscard]] asio::awaitable<void> run();

  /// Resolves a bucket name, usually without I/O. Errors: NoSuchBucket.
  [[nodiscard]] S3Task<Bucket> find(const std::string& name, const RequestId& request_id);
  /// Returns where a bucket is or would be, according to this node's copy of the records.
  [[nodiscard]] BucketLocation location_of(const std::string& name) const;
  /// Checks that S3 clients would see a write to the folder of the bucket `name` in `group`.
  /// Errors: invalid_argument.
  [[nodiscard]] Result<void> check_group(const std::string& name, const std::string& group) const;
  /// Returns this node's copy of a bucket's settings, or null if the bucket has no record or its
  /// group is not open. Waits for the first copy, and does no other I/O.
  [[nodiscard]] S3Task<std::shared_ptr<const BucketSettings>> settings(const std::string& name);
  /// Like `settings`, for authorizing a request. Errors: also 503 while the bucket lacks the import
  /// that `require_imports` demands, because its protections are unknown.
  [[nodiscard]] S3Task<std::shared_ptr<const BucketSettings>> settings_in_force(
      const std::string& name, const RequestId& request_id);
  /// Declares that the buckets which godwit has not created have settings to import.
  void require_imports() { requires_imports_ = true; }
  /// Returns the condition that is notified when a bucket turns out to need an import.
  [[nodiscard]] ConditionVariable& import_wanted() { return import_wanted_; }
  /// Returns true if the bucket is configured, or if `find` has found it. Does no I/O.
  [[nodiscard]] bool is_known(const std::string& name) const;
  /// Returns true if the bucket is known, and the primary has not reported its deletion since.
  [[nodiscard]] bool is_current(const std::string& name) const;
  /// Lists all buckets by name, without their usage.
  [[nodiscard]] S3Task<std::vector<BucketInfo>> all(const RequestId& request_id);
  /// Describes a bucket, with its usage. Errors: NoSuchBucket.
  [[nodiscard]] S3Task<BucketInfo> info(const std::string& name, const RequestId& request_id);
  /// Returns this node's copies of `setting` for the buckets of an open group, by bucket name.
  [[nodiscard]] std::map<std::string, std::string> documents_in(const std::string& group,
                                                                BucketSetting setting) const;
  /// Returns this node's copies of the records of all buckets, by bucket name.
  [[nodiscard]] std::map<std::string, Fields> records() const;
  /// Returns true once the settings of all buckets have been loaded.
  [[nodiscard]] bool is_loaded() const;
  /// Returns RecordFolder::is_recent for the settings of a bucket.
  [[nodiscard]] bool is_recent(const std::string& name) const;
  /// Refreshes those copies now.
  [[nodiscard]] Task<void> refresh();
  /// Returns a number that changes whenever `records` may have.
  [[nodiscard]] std::uint64_t generation() const;
  /// Makes later requests verify the settings again. Call after a change of the cluster secret.
  void invalidate();

  /// Creates a bucket. Errors: InvalidBucketName; BucketAlreadyOwnedByYou; AccessDenied without
  /// `new_buckets_in`; NotImplemented for object lock in a group without a primary.
  /// With a `group`: InvalidLocationConstraint; BucketAlreadyExists if another group has the
  /// bucket.
  [[nodiscard]] S3Task<void> create(const std::string& name, const RequestId& request_id,
                                    replica::CreateBucket request = {}, std::string group = {});

  /// Deletes a bucket and its settings. Errors: NoSuchBucket; BucketNotEmpty; AccessDenied for a
  /// configured bucket, or as `request` demands.
  [[nodiscard]] S3Task<void> remove(const std::string& name, const RequestId& request_id,
                                    replica::DeleteBucket request = {});
  /// Changes the fields of a bucket's record atomically. Errors: NoSuchBucket.
  [[nodiscard]] S3Task<void> edit(const std::string& name, const RequestId& request_id,
                                  Edit change);
  /// Replaces a setting, or deletes it if `document` is nullopt. An invalid document keeps the
  /// previous setting. A non-empty `option` is stored with the document, in the field FIELD_option.
  /// Errors: NoSuchBucket; EntityTooLarge; those of `setting.normalize` and `check_access_limits`.
  [[nodiscard]] S3Task<void> set(const std::string& name, const RequestId& request_id,
                                 BucketSetting setting, std::optional<std::string_view> document,
                                 std::string_view option = {});
  /// Changes the given limits of a bucket's quota. Errors: NoSuchBucket; InvalidArgument for a
  /// bucket with a nested prefix, whose usage the catalog does not maintain.
  [[nodiscard]] S3Task<void> set_quota(const std::string& name, const RequestId& request_id,
                                       std::optional<std::uint64_t> max_objects,
                                       std::optional<Bytes> max_bytes);

 private:
  [[nodiscard]] S3Task<void> create_at_home(const std::string& name, const RequestId& request_id,
                                            replica::CreateBucket request);
  [[nodiscard]] S3Task<void> remove_from_group(const std::string& name, const RequestId& request_id,
                                               replica::DeleteBucket request);
  [[nodiscard]] std::string pointer_of(const std::string& name) const;
  [[nodiscard]] S3Task<Bucket> follow_pointer(const std::string& name, const RequestId& request_id);
  [[nodiscard]] S3Task<void> drop_dangling_pointer(const std::string& name,
                                                   const RequestId& request_id, bool is_deleted);
  [[nodiscard]] S3Task<std::string> prepare_in(const std::string& group, const std::string& name,
                                               const RequestId& request_id,
                                               const replica::CreateBucket& request);
  [[nodiscard]] S3Result<Bucket> resolve(const BucketLocation& location,
                                         const RequestId& request_id) const;
  [[nodiscard]] S3Task<void> check_exists(const std::string& name, const Bucket& bucket,
                                          RecordFolder& records);
  [[nodiscard]] Result<BucketInfo> describe(const std::string& name) const;
  [[nodiscard]] std::shared_ptr<BucketState> state_of(const std::string& name);
  /// Returns the bucket's state, with the settings that `records` now holds.
  [[nodiscard]] Result<std::shared_ptr<BucketState>> current_state(const std::string& name,
                                                                   const RecordFolder& records);

  World& world_;
  const Config& config_;
  const Groups& groups_;
  std::map<std::string, RecordFolder> records_;                 ///< by group
  std::map<std::string, std::shared_ptr<BucketState>> states_;  ///< of the buckets that were found
  RecordFolder* home_ = nullptr;  ///< of `new_buckets_in`, if that group is open
  bool requires_imports_ = false;
  ConditionVariable import_wanted_;
};

}  // namespace godwit::objects
