#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gateway/config.h"
#include "gateway/listing.h"
#include "gateway/s3_error.h"
#include "topology/replica_group.h"

namespace godwit::gateway {

/// An open group on the gateway's event loop.
struct Group {
  topology::ReplicaGroup* replicas = nullptr;
  Context context;     ///< without a deadline
  std::string region;  ///< of this node
  Duration timeout{};  ///< of a call, beside the time that its body takes; 0: none
};
using Groups = std::map<std::string, Group>;

/// A bucket, for one request.
struct Bucket {
  topology::ReplicaGroup* group = nullptr;
  std::string prefix;
  Context context;  ///< without a deadline
  Duration timeout{};
  ReadOptions reads;

  /// The name of an object in the group. Refused: what no store can hold.
  [[nodiscard]] OrRefused<std::string> key_of(const std::string& key) const;
  /// For a call that moves so many bytes.
  [[nodiscard]] Context patient(Bytes size = 0) const;
  /// As `list_page`; names are those of the bucket.
  [[nodiscard]] Task<Page> list(PageQuery query) const;
};

/// Which buckets there are: those of the config, and those that clients have made.
///
/// One that a client has made is the prefix NAME/ of the group `new_buckets_in`, and the empty
/// object `_buckets/NAME` says that it is there: so it is replicated like its objects. That is
/// looked at every few seconds, so another node may serve a deleted bucket that much longer.
/// Concurrency: the groups' executor.
class Buckets {
 public:
  /// `config` outlives this. `groups`: those that are open. `stop` ends all that is under way.
  Buckets(const Config& config, Groups groups, const CancelToken& stop);

  /// Refused: NoSuchBucket; 503 where its group is not served.
  [[nodiscard]] Step<Bucket> find(const std::string& name, const std::string& request_id);
  /// By name; `modified`: when a client has made it.
  [[nodiscard]] Step<std::vector<ListEntry>> all(const std::string& request_id) const;
  /// One that is there is a success, as in S3's first region.
  [[nodiscard]] Step<void> create(const std::string& name, const std::string& request_id);
  /// Refused: one that has objects, or is of the config.
  [[nodiscard]] Step<void> remove(const std::string& name, const std::string& request_id);

 private:
  [[nodiscard]] OrRefused<Bucket> at(const BucketPlace& place, const std::string& request_id) const;
  [[nodiscard]] OrRefused<Bucket> markers(const std::string& request_id) const;

  const Config& config_;
  Groups groups_;
  std::map<std::string, MonoTime> seen_;  ///< buckets of clients, and when they were there last
};

}  // namespace godwit::gateway
