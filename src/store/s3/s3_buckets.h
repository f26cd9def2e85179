#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "store/s3/s3_client.h"
#include "store/store.h"
#include "world/key_locks.h"

namespace godwit::s3 {

/// Opens the store of one bucket, without I/O.
using OpenBucket = std::function<Result<std::unique_ptr<Store>>(const std::string& name)>;

/// The buckets of a service, and the *bucket objects* (the keys `NAME/`) that stand for them.
///
/// A bucket cannot hold metadata, so the system bucket has a *record* `.godwit/buckets/NAME`:
///
///   bucket    record    bucket object
///   missing   any       absent
///   exists    missing   empty: another program created the bucket
///   exists    hidden    absent: the bucket exists only to hold other keys
///   exists    other     the record
///
/// A write of one key therefore never makes another key appear. Only buckets that ListBuckets has
/// returned are accessed, so no request reaches a bucket of another account.
/// Errors: as for `Store`. Use only on the event loop thread.
class BucketSet {
 public:
  BucketSet(World& world, http::Transport& transport, const Config& config, const StoreSpec& spec,
            OpenBucket open);

  [[nodiscard]] const std::string& system_bucket() const { return client_.config().system_bucket; }
  /// Returns true if `name` follows S3's naming rules and is not the system bucket.
  [[nodiscard]] bool is_user_bucket(std::string_view name) const;

  /// Requests the names and creation times of all buckets.
  [[nodiscard]] Task<std::map<std::string, WallTime>> list(const Context& context);
  /// Returns a bucket's store, which lives as long as this object. Sends a request only if the
  /// bucket is not known to exist. Errors: not_found.
  [[nodiscard]] Task<Store*> find(const Context& context, const std::string& name);
  /// Like `find`, but creates a missing bucket.
  [[nodiscard]] Task<Store*> find_or_create(const Context& context, const std::string& name);
  /// Makes the next call check again whether the bucket exists.
  void invalidate(const std::string& name) { existing_.erase(name); }

  /// Opens a bucket object. Errors: not_found.
  [[nodiscard]] Task<GetResult> get_object(const Context& context, const std::string& name,
                                           const GetOptions& options);
  /// Returns the attributes of a bucket object, or nullopt if the object is absent.
  [[nodiscard]] Task<std::optional<ObjectInfo>> head_object(const Context& context,
                                                            const std::string& name);
  /// Like `head_object`, for a bucket that `list` has just returned.
  [[nodiscard]] Task<std::optional<ObjectInfo>> describe(const Context& context,
                                                         const std::string& name, WallTime created);
  /// Creates the bucket if necessary, and writes its bucket object. Preconditions are atomic only
  /// among the calls of this process.
  [[nodiscard]] Task<PutResult> put_object(const Context& context, const std::string& name,
                                           Upload upload, PutOptions options);
  /// Deletes a bucket object, and the bucket if it is empty.
  [[nodiscard]] Task<void> remove_object(const Context& context, const std::string& name,
                                         const RemoveOptions& options);
  /// Retries the deletion of a bucket that `remove_object` found not empty. Call this after
  /// deleting objects, because replication can reorder the deletes. Does no I/O for any other
  /// bucket.
  [[nodiscard]] Task<void> finish_removal(const Context& context, const std::string& name);

 private:
  using Held = KeyLocks::Held;
  [[nodiscard]] Result<Store*> store_of(const std::string& name);
  [[nodiscard]] Task<Store*> create_if_missing(const Context& context, const Held& bucket);
  [[nodiscard]] Task<bool> delete_if_empty(const Context& context, const Held& bucket);
  [[nodiscard]] Task<void> hide_object(const Context& context, const Held& bucket);
  [[nodiscard]] Task<PutResult> put_record(const Context& context, const Held& bucket,
                                           Upload upload, const PutOptions& options);

  Client client_;  ///< addresses the service, not a bucket
  OpenBucket open_;
  KeyLocks locks_;  ///< by bucket name
  std::map<std::string, std::unique_ptr<Store>> stores_;
  std::set<std::string> existing_;
  std::set<std::string> pending_removals_;
};

/// Returns true if S3 accepts `name` for a new bucket.
[[nodiscard]] bool is_bucket_name(std::string_view name);

}  // namespace godwit::s3
