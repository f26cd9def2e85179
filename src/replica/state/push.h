#pragma once

#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "catalog/tables.h"
#include "godwit/object.h"
#include "replica/format/stamp.h"
#include "replica/format/system_record.h"
#include "world/time.h"

/// Pushes: writes that are sent to a replica ahead of the change feed, to be acknowledged.
namespace godwit::replica {

/// Objects up to this size travel with their push. A target downloads larger objects itself.
inline constexpr Bytes kMaxPushedSize = 256 * kKiB;

/// The contents of a small object, kept in memory from the client's write.
struct PushedObject {
  Metadata metadata;  ///< includes the write ID (see Stamp)
  std::string md5;    ///< in hex, if the writer's store uses the MD5 as the ETag; otherwise empty
  WallTime modified{};
  std::string body;

  /// Returns true if the object is the result of a multipart upload. `body` is then the encoded
  /// part list, from which the receiver assembles the data (assembler.h). A client cannot forge the
  /// mark, because `put_stamp` removes it from the metadata of every write.
  [[nodiscard]] bool is_upload() const { return metadata.user.contains(kPartListMetadata); }
};

/// A write that its replica sends to another replica.
struct Push {
  std::string from;          ///< the name of the store that accepted the write
  std::uint32_t epoch = 0;   ///< the sender's epoch; a node in a later epoch does not acknowledge
  catalog::Dot write;        ///< the write's ID
  catalog::FeedEntry entry;  ///< the key's state at `from`, which includes or has replaced `write`
  std::shared_ptr<const PushedObject> object = {};  ///< the object of `write`; may be null
  /// If the key has versions: the uncommitted changes of its history, which are applied first. The
  /// receiver reads any further pages itself.
  std::optional<catalog::FeedPage> history = {};
  // Between nodes: the request that waits for this push.
  std::string request_id = {};
  std::string traceparent = {};

  /// Returns true if the receiver need not download the object.
  [[nodiscard]] bool is_self_contained() const {
    return object || entry.record.versions.empty() || kind_of(entry.key).has_value_in_catalog;
  }
  /// Returns true if the receiver may have to copy or assemble an object of any size.
  [[nodiscard]] bool may_copy() const {
    return !is_self_contained() || (object && object->is_upload()) ||
           (history && !history->offers.empty());
  }
};

/// What a replica durably holds after applying a push.
enum class Holding : std::uint8_t {
  version,    ///< the pushed version's object
  successor,  ///< the result of the pushed delete, or of a write that prevails over the push
  hole        ///< only the row of either, which is no acknowledgement
};

/// Returns true if a repair may have replaced `write`. `lost` is a replica's ReplicaStatus::lost.
[[nodiscard]] inline bool may_be_lost(const catalog::Dot& write,
                                      const catalog::VersionVector& lost) {
  return write.counter != 0 && lost.covers(write);  // a superseded write has no ID
}
/// Checks that `holding` acknowledges `write`. A successor does not if it may be the repair that
/// followed the loss of the write. `lost` is the ReplicaStatus::lost of the replica `store`.
/// Errors: unavailable.
[[nodiscard]] Result<void> check_not_repaired(Holding holding, const catalog::Dot& write,
                                              const catalog::VersionVector& lost,
                                              const std::string& store);

/// The pushes that a replica has received and is applying. Any task that holds a key's lock can use
/// them, so a copy neither downloads an object that is already here nor delays a newer push.
/// Thread safety: engine executor only.
class PushInbox {
 public:
  /// Keeps a push in the inbox until destruction. Both arguments must outlive this object.
  class Listed {
   public:
    Listed(PushInbox& inbox, const Push& push);
    Listed(Listed&&) = delete;
    ~Listed();

   private:
    PushInbox& inbox_;
    const Push& push_;
  };

  /// Returns the pushed object of the version `dot` of `key`, or null.
  [[nodiscard]] std::shared_ptr<const PushedObject> object_of(const std::string& key,
                                                              const catalog::Dot& dot) const;
  /// Returns true if a self-contained push replaces the version `dot` of `key`.
  [[nodiscard]] bool replaces(const std::string& key, const catalog::Dot& dot) const;
  /// Returns the newest self-contained push that replaces the versions of `offer`, as a change that
  /// includes `offer`. Returns nullopt if there is no such push.
  [[nodiscard]] std::optional<catalog::FeedEntry> successor_of(
      const catalog::FeedEntry& offer) const;

 private:
  /// The self-contained pushes of each key, in order of arrival.
  std::unordered_map<std::string, std::vector<const Push*>> pushes_;
};

}  // namespace godwit::replica
