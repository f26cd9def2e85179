#pragma once

#include <map>
#include <string>

#include "replica/copy/recent_bodies.h"
#include "replica/format/upload_state.h"
#include "replica/state/replica_core.h"

namespace godwit::replica {

/// Builds the object of a multipart upload from the parts in this replica's own store
/// (upload_state.h), so that a completion sends no data between regions.
///
/// The parts are copied into a *draft*, which is a native multipart upload of the store. A
/// directory or RocksDB store gets each part as it arrives, so a completion only publishes the
/// draft. S3 needs the write ID when the draft is created, and so copies the parts server-side on
/// completion. Other stores rewrite the data. A draft is only a cache: without one, a completion
/// takes longer. The draft of a directory only refers to the parts.
/// Errors of all calls: store and catalog errors. Thread safety: engine executor
/// only; calls may run concurrently.
class Assembler {
 public:
  /// Both arguments must outlive this object.
  Assembler(const ReplicaCore& core, RecentBodies& recent) : core_(core), recent_(recent) {}

  /// Returns true if the store is a service that cannot copy parts, or did not for the last upload.
  /// An assembly then downloads each part that RecentBodies lacks.
  [[nodiscard]] bool downloads_parts() const;

  /// Adds a new part to its draft, or discards the draft if the part was deleted. Logs errors.
  /// REQUIRES: the key is below kPartKeys, and has just been written or deleted.
  [[nodiscard]] asio::awaitable<void> update_draft(const Context& context, const Held& part);
  /// Writes the object `key` from the parts of `upload`, and leaves the parts in place.
  /// Errors: as for Store::put; not_found if the store lacks a part.
  [[nodiscard]] Task<PutResult> assemble(const Context& context, const std::string& key,
                                         const transfer::Uploaded& upload, PutOptions options);

  /// Returns true if the catalog lists an object for `key` in this store, or holds its value.
  [[nodiscard]] Task<bool> has_object(const Context& context, const std::string& key) const;
  /// Returns true if this store has at least one part of the upload `id`.
  [[nodiscard]] Task<bool> has_any_part(const Context& context, const std::string& id) const;
  /// Reads the record of the upload `id` from the catalog. Errors: also not_found.
  [[nodiscard]] Task<UploadRecord> find_upload(const Context& context, const std::string& id) const;
  /// Reads a small object, such as a part list, from the store. Errors: also not_found.
  [[nodiscard]] Task<std::string> read_state(const Context& context, std::string key) const;

 private:
  struct Draft {
    struct Part {
      std::string source;  ///< the key of the part's data
      PartInfo info;
    };
    UploadId native;
    std::map<std::uint32_t, Part> parts = {};  ///< by number
  };

  // `upload` is the lock of the upload's ID.
  [[nodiscard]] Task<void> add_part(const Context& context, const Held& upload,
                                    const std::string& source);
  [[nodiscard]] Task<void> create_draft(const Context& context, const Held& upload,
                                        const std::string& key, const PutOptions& options);
  [[nodiscard]] Task<void> ensure_part(const Context& context, Draft& draft, const std::string& id,
                                       const transfer::UploadedPart& part);
  [[nodiscard]] Task<void> copy_part(const Context& context, Draft& draft, std::string source,
                                     Bytes size);
  [[nodiscard]] Task<PutResult> publish(const Context& context, const transfer::Uploaded& upload,
                                        const PutOptions& options);
  [[nodiscard]] Task<void> discard_draft(const Context& context, const Held& upload);

  const ReplicaCore& core_;
  RecentBodies& recent_;
  bool has_streamed_ = false;            ///< since the last server-side copy of a part
  KeyLocks locks_{core_.world};          ///< by upload ID; taken after the locks of keys
  std::map<std::string, Draft> drafts_;  ///< by upload ID
};

}  // namespace godwit::replica
