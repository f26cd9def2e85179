#pragma once

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "kv/database.h"
#include "store/rocksdb/rows.h"

namespace godwit::rocks {

/// An object's data while it is being written. Until `finish`, a row flags the data as garbage, so
/// that crash recovery frees the chunks. A one-chunk body stays in memory until the commit.
struct PendingBody {
  Extent extent;     ///< `size` counts the appended bytes; `number` is 0 until the first write
  std::string last;  ///< the latest chunk; the final one is written with the object's row
  bool marked = false;
};

/// Stores object data in chunks. The data is freed once no object or upload refers to it and no
/// reader has it pinned. All calls block. Thread-safe.
class Bodies {
 public:
  /// Maximum number of rows per scan or erase batch.
  static constexpr std::size_t kRowsPerBatch = 1000;

  explicit Bodies(kv::Database& database) : database_(database) {}

  /// Frees data that a crash left without an object. Call before any other method. Reads one row
  /// per body that was being written, or was replaced but still being read.
  [[nodiscard]] Result<void> sweep();

  /// Appends one chunk. All chunks except the last must have `kChunk` bytes.
  [[nodiscard]] Result<void> append(PendingBody& pending, std::string bytes);
  /// Adds the last chunk to `batch`, and unflags the data as garbage. Adds nothing on failure.
  [[nodiscard]] Result<void> finish(kv::Batch& batch, PendingBody& pending);
  /// Frees the chunks of a failed put. Safe even if the commit's outcome is unknown: once this
  /// write succeeds, recovery cannot replay the commit. On failure, `sweep` frees the chunks.
  void discard(const PendingBody& pending);
  /// Like `discard`, but leaves the work to the next `retire`, and so does not block.
  void discard_later(const PendingBody& pending);

  /// Adds rows to `batch` that flag `extents` as garbage. Call `retire` after writing the batch.
  static void disown(kv::Batch& batch, const std::vector<Extent>& extents);
  /// Frees `extents` now, or after their last reader has finished.
  void retire(const std::vector<Extent>& extents);

  void pin(const std::vector<Extent>& extents);
  void unpin(const std::vector<Extent>& extents);

  /// Reads a chunk. Errors: corrupted if the chunk is missing or has the wrong size.
  [[nodiscard]] Result<std::string> chunk(const Extent& extent, std::uint32_t index);

 private:
  struct Pinned {
    std::size_t readers = 0;
    bool retired = false;
  };
  [[nodiscard]] Result<void> number(PendingBody& pending);
  void free(const std::vector<Extent>& extents);

  kv::Database& database_;
  std::mutex numbers_;
  std::uint64_t next_ = 1;
  std::uint64_t reserved_ = 1;
  std::mutex pins_;
  std::map<std::uint64_t, Pinned> pinned_;
  std::vector<Extent> left_;  // data that the next `retire` call frees, as `unpin` must not block
};

}  // namespace godwit::rocks
