#pragma once

#include <map>
#include <string>
#include <vector>

#include "group/group_interface.h"
#include "objects/config.h"
#include "objects/listing.h"
#include "objects/s3_error.h"

namespace godwit::objects {

/// A replication group (a set of stores with the same objects) that the gateway serves.
struct Group {
  group::GroupInterface* replicas = nullptr;
  Context context;     ///< has no deadline
  std::string region;  ///< this node's region
  Duration timeout{};  ///< per operation, excluding body transfer time; 0 disables it
  bool has_primary = false;
};
using Groups = std::map<std::string, Group>;

/// An S3 bucket resolved to its replication group and key prefix, for the duration of one request.
struct Bucket {
  group::GroupInterface* group = nullptr;
  std::string prefix;
  Context context;  ///< has no deadline
  Duration timeout{};
  ReadOptions reads;  ///< the options for every read
  /// If true, a read returns a write only once the write has the copies that its mode requires.
  bool reads_only_committed = false;

  /// Prepends the bucket's prefix to an S3 key. Rejects invalid, reserved and overlong keys.
  [[nodiscard]] S3Result<std::string> key_of(const std::string& key) const;
  /// Returns the context for one operation, whose deadline allows for transferring `size` bytes.
  [[nodiscard]] Context operation_context(Bytes size = 0) const;
  /// Returns one page of the bucket's listing (see `list_page`), with the bucket's prefix removed.
  [[nodiscard]] Task<ListPage> list(PageQuery query) const;
};

/// The set of buckets: those in the config and those created by clients.
///
/// A client-created bucket is the prefix NAME/ in the group `new_buckets_in`. The empty marker
/// object `_buckets/NAME` records its existence, so the bucket replicates like any object. Markers
/// are cached for a few seconds, during which another node may still serve a deleted bucket.
/// Use only on the event loop thread.
class Buckets {
 public:
  /// `config` must outlive this object. `groups` must be open. `stop` cancels all operations.
  Buckets(const Config& config, Groups groups, const CancelToken& stop);

  /// Resolves a bucket name. Errors: NoSuchBucket; 503 if its replication group is not open.
  [[nodiscard]] S3Task<Bucket> find(const std::string& name, const std::string& request_id);
  /// Lists all buckets by name. `modified` is the creation time of a client-created bucket.
  [[nodiscard]] S3Task<std::vector<ListEntry>> all(const std::string& request_id) const;
  /// Creates a bucket. Succeeds if the bucket already exists, as S3 does in us-east-1.
  [[nodiscard]] S3Task<void> create(const std::string& name, const std::string& request_id);
  /// Deletes a bucket. Fails if the bucket is not empty or is defined in the config.
  [[nodiscard]] S3Task<void> remove(const std::string& name, const std::string& request_id);
  /// Returns true if the bucket is configured, or if `find` has found it. Does no I/O.
  [[nodiscard]] bool is_known(const std::string& name) const;

 private:
  [[nodiscard]] S3Result<Bucket> resolve(const BucketLocation& location,
                                         const std::string& request_id) const;
  /// Returns a pseudo-bucket that holds one empty object per client-created bucket, named after it.
  [[nodiscard]] S3Result<Bucket> markers(const std::string& request_id) const;

  const Config& config_;
  Groups groups_;
  std::map<std::string, MonoTime> seen_;  ///< when each bucket was last known to exist
};

}  // namespace godwit::objects
