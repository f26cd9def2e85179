#pragma once

#include <map>
#include <memory>
#include <string>

#include "replica/format/stored_attributes.h"
#include "replica/state/replica_core.h"

/// Connects transfer/verified_body.h to a replica: where a version's other copies are, whom to tell
/// about damage, and how a version gets the checksums that its write did not record.
namespace godwit::replica {

/// What a read does with a damaged block, besides reporting it.
enum class IfDamaged : std::uint8_t { read_elsewhere, fail };

/// An object that is being read.
struct ReadCopy {
  Peer& holder;
  std::string name;  ///< in the holder's store
  std::string key;
  catalog::Version version;
};

/// Returns the copies of the same version in all stores, starting with `self`, the replica of
/// `core`. Damage is reported to the holder. The replicas must outlive the result.
[[nodiscard]] std::unique_ptr<transfer::OtherCopies> other_copies(const Context& context,
                                                                  const ReplicaCore& core,
                                                                  Peer& self, ReadCopy read,
                                                                  IfDamaged action);

/// Adds `checksums` to the version `dot` of `key`, which may still be pending. Logs any error.
[[nodiscard]] asio::awaitable<void> record_checksums(const Context& context,
                                                     const ReplicaCore& core, std::string key,
                                                     catalog::Dot dot,
                                                     const transfer::BlockChecksums& checksums);

/// Reads the source of one copy, whole or in concurrent ranges. Verifies the bytes if the version
/// has checksums, and otherwise computes the version's first checksums. Must outlive its bodies.
class CheckedSource {
 public:
  /// `store` is the holder's store or a view of it, and should hold `stored`. All references must
  /// outlive this object.
  CheckedSource(const ReplicaCore& core, Peer& self, ReadCopy read, Store& store,
                catalog::StoredObject stored, IfDamaged action);

  /// Returns true if the version has checksums, so that every range is verified. Otherwise only a
  /// GET of the whole object is verified, by any checksum that the object carries.
  [[nodiscard]] bool verifies() const { return !expected_.blocks().empty(); }
  /// Returns true if a copy in ranges would not be verified, or would read each block repeatedly.
  [[nodiscard]] bool needs_single_get() const;
  /// Like Store::get. A body fails with corrupted if the source is damaged.
  [[nodiscard]] Task<GetResult> get(const Context& context, const GetOptions& options);
  /// Like `get`, for the response to an earlier GET of the whole object.
  [[nodiscard]] GetResult adopt(const Context& context, GetResult whole);
  /// Reads the whole object, for a copy whose bytes bypass this process.
  [[nodiscard]] Task<void> read_all(const Context& context);

  /// Returns true if a response had another ETag than `stored`, as a file has after an edit.
  [[nodiscard]] bool has_changed() const { return has_changed_; }
  /// Returns the first checksums. Has no blocks unless every byte of the object has been read.
  [[nodiscard]] transfer::BlockChecksums computed() const;

 private:
  [[nodiscard]] transfer::Verification verification(const Context& context,
                                                    transfer::Checksums expected) const;
  void observe(GetResult& got, Bytes offset);

  const ReplicaCore& core_;
  Peer& self_;
  const ReadCopy read_;
  Store& store_;
  const catalog::StoredObject stored_;
  const IfDamaged action_;
  const transfer::BlockChecksums expected_;
  std::map<Bytes, transfer::BlockChecksums> ranges_;  ///< that have been read, by offset
  bool has_changed_ = false;
};

}  // namespace godwit::replica
