#pragma once

#include <memory>
#include <string>

#include "store/coding/encryption.h"
#include "world/body.h"
#include "world/bulkhead.h"

namespace godwit::replica {

/// An anonymous file, which disappears with its last Spool or with the process.
class SpoolFile;

/// A body in a range of an anonymous file. The body is written once, in order, and is then read in
/// chunks. Each chunk is encrypted and authenticated with a key that never leaves this object, so
/// the disk can neither reveal nor alter the body. A disk that hangs fails the calls after a few
/// seconds. Thread safety: engine executor only.
class Spool {
 public:
  /// The unit of reads and writes. A writer or a reader needs up to twice this much memory.
  static constexpr Bytes kChunkSize = 256 * kKiB;

  /// Takes the next range of `file`, for a body of `size` bytes. See BodySpace::open_spool.
  Spool(std::shared_ptr<SpoolFile> file, Bytes size);
  Spool(Spool&&) = delete;

  /// Adds the next bytes of the body. An error is kept for `status`.
  [[nodiscard]] asio::awaitable<void> append(ByteSpan bytes);
  /// Reads one chunk. Errors: unavailable. REQUIRES: the whole body has been written.
  [[nodiscard]] Task<std::string> read_chunk(std::size_t index) const;

  /// Returns true if the whole body has been written, and no call has failed.
  [[nodiscard]] bool is_complete() const { return status_ && written_ == size_; }
  /// Returns the error of a failed write or read.
  [[nodiscard]] const Result<void>& status() const { return status_; }
  [[nodiscard]] Bytes size() const { return size_; }

 private:
  const std::shared_ptr<SpoolFile> file_;
  const Bytes offset_;
  const Bytes size_;
  coding::MasterKey key_;
  Bytes written_ = 0;
  std::string unwritten_;  ///< less than a chunk
  mutable Result<void> status_;
};

/// A body that also appends its bytes to a spool. Both arguments must outlive this object.
class SpoolingBody final : public Body {
 public:
  SpoolingBody(Body& source, Spool& spool) : source_(source), spool_(spool) {}
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;

 private:
  Body& source_;
  Spool& spool_;
};

/// Counts bytes in a total until destruction.
class BodyReservation {
 public:
  BodyReservation(std::shared_ptr<Bytes> total, Bytes size);
  BodyReservation(BodyReservation&&) = delete;
  ~BodyReservation();

 private:
  std::shared_ptr<Bytes> total_;
  Bytes size_;
};

/// The memory and the disk space that one group has for the bodies that await their copies.
/// Reservations and spools may outlive this object. Thread safety: engine executor only.
class BodySpace {
 public:
  /// Smaller bodies share a file of this size, so the limit on bytes also bounds the open files.
  static constexpr Bytes kMinFileSize = 8 * kMiB;

  struct Limits {
    Bytes memory = 0;
    Bytes disk = 0;
  };

  BodySpace(World& world, std::string directory, Limits limits)
      : world_(world), directory_(std::move(directory)), limits_(limits) {}

  /// Reserves memory for the key and the metadata of an object, or returns null.
  [[nodiscard]] std::shared_ptr<BodyReservation> reserve_entry(Bytes size);
  /// Reserves memory for a body, or returns null. Leaves half of the memory to the entries of
  /// spooled bodies.
  [[nodiscard]] std::shared_ptr<BodyReservation> reserve_body(Bytes size);
  /// Returns an empty spool for a body of `size` bytes, or null at the limit.
  /// Errors: disk errors; no_space if the disk is nearly full.
  [[nodiscard]] Task<std::shared_ptr<Spool>> open_spool(Bytes size);

 private:
  World& world_;
  const std::string directory_;
  const Limits limits_;
  Bulkhead threads_{world_};
  std::shared_ptr<Bytes> used_memory_ = std::make_shared<Bytes>(0);
  std::shared_ptr<Bytes> used_disk_ = std::make_shared<Bytes>(0);
  std::weak_ptr<SpoolFile> shared_file_;  ///< takes the next small body
};

}  // namespace godwit::replica
