#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/checksum.h"
#include "world/bulkhead.h"
#include "world/disk.h"

namespace godwit::replica {

/// A body in an anonymous file, which disappears with this object or with the process. The file is
/// written once, in order, and is then read in chunks, each of which is verified. A disk that hangs
/// fails the calls after a few seconds. Thread safety: engine executor only.
class Spool {
 public:
  /// The unit of reads and writes, and therefore the memory that a writer or a reader needs.
  static constexpr Bytes kChunkSize = 256 * kKiB;

  /// `size` is the size of the whole body.
  Spool(World& world, Bulkhead threads, Bytes size)
      : world_(world), threads_(std::move(threads)), size_(size) {}
  Spool(Spool&&) = delete;
  ~Spool();

  /// Creates the file in `directory`. Errors: disk errors; no_space if less than `min_free` bytes
  /// are free there.
  [[nodiscard]] Task<void> create(std::string directory, Bytes min_free);
  /// Adds the next bytes of the body. After a disk error, the spool never becomes complete.
  /// REQUIRES: `create` has succeeded.
  [[nodiscard]] asio::awaitable<void> append(ByteSpan bytes);

  [[nodiscard]] bool is_complete() const { return file_ && written_ == size_; }
  [[nodiscard]] Bytes size() const { return size_; }
  [[nodiscard]] std::size_t chunk_count() const { return digests_.size(); }
  /// Reads one chunk. Errors: unavailable. REQUIRES: `is_complete`.
  [[nodiscard]] Task<std::string> read_chunk(std::size_t index) const;

 private:
  void close();

  World& world_;
  Bulkhead threads_;
  const Bytes size_;
  std::shared_ptr<File> file_;  ///< shared with the jobs that use it; null after an error
  Bytes written_ = 0;
  std::string unwritten_;              ///< less than a chunk
  std::vector<Xxh128Digest> digests_;  ///< of the written chunks
};

}  // namespace godwit::replica
