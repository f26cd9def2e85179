#pragma once

#include <map>
#include <memory>
#include <string>

#include "gateway/admission/fair_pool.h"
#include "gateway/protocol/names.h"
#include "objects/protocol/config.h"
#include "transfer/incoming.h"
#include "world/rate_limit.h"

namespace godwit::gateway {

/// Admission control for requests, and for bodies, which move at the client's pace.
///
/// A streaming body usually holds a store connection, and a store has 256 for reads and 256 for
/// writes. Slow clients must leave some free for small requests, replication and health checks; a
/// failed health check could trigger a failover. A download from a local file holds only a file
/// descriptor. Errors of all calls: SlowDown.
/// Use only on the event loop thread.
class AdmissionControl {
 public:
  using Holder = FairPool::Holder;
  using Share = std::unique_ptr<FairPool::Share>;
  /// The resource that an open download holds.
  enum class Source : std::uint8_t { connection, file };
  /// The store connections for each direction. A single access key can take 160 of them.
  static constexpr Bytes kMaxStreams = 180;
  static constexpr Bytes kMaxBufferedBytes = 256 * kMiB;
  /// Bodies up to this size bypass these limits: the connection limit bounds their total memory.
  static constexpr Bytes kMaxExemptSize = 64 * kKiB;

  explicit AdmissionControl(World& world);

  /// Counts a request against the key's `rate_limit`.
  [[nodiscard]] S3Result<void> for_request(const AccessKey& key);
  /// Reserves memory to buffer a small PUT body, so that the write can be retried on another store.
  /// Also reserves memory for a body that is sent in parts. For other bodies, reserves one of the
  /// limited upload streams.
  [[nodiscard]] S3Task<Share> for_put(Holder holder, transfer::Incoming& body);
  /// Reserves memory for an XML body of `size` bytes, waiting up to 10 s.
  [[nodiscard]] S3Task<Share> for_document(Holder holder, Bytes size);
  /// Reserves one of the limited concurrent uploads, waiting up to 10 s.
  [[nodiscard]] S3Task<Share> for_upload(Holder holder);
  /// Reserves a download, waiting up to 10 s. The caller must not hold the source while it waits.
  [[nodiscard]] S3Task<Share> for_download(Holder holder, Source source);
  /// Reserves a download, or returns null.
  [[nodiscard]] Share for_download_now(const Holder& holder, Source source);
  /// Returns the buffer size for a new download. Many downloads get smaller buffers.
  [[nodiscard]] std::size_t download_buffer_size() const;

 private:
  [[nodiscard]] FairPool& pool_of(Source source) {
    return source == Source::file ? files_ : downloads_;
  }

  World& world_;
  std::map<std::string, RateLimit> rates_;  ///< by access key
  FairPool buffered_{world_, kMaxBufferedBytes};
  FairPool uploads_{world_, kMaxStreams};
  FairPool downloads_{world_, kMaxStreams};
  FairPool files_;
};

}  // namespace godwit::gateway
