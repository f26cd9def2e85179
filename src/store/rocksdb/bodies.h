#pragma once

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "kv/database.h"
#include "store/rocksdb/rows.h"

namespace godwit::rocks {

/// A body that is being written. Until `finish`, a row marks the body as unowned, so that recovery
/// can free its chunks. The first chunk stays in memory and needs no database call.
struct PendingBody {
  Extent extent;     ///< `size` counts the appended bytes; `number` is 0 until the first write
  std::string last;  ///< the latest chunk; the last is written in the owner's batch
  bool marked = false;
};

/// Stores object data in chunks. A body is pinned while it is read, and freed when it has neither
/// an owner nor a reader. All calls block. Thread-safe.
class Bodies {
 public:
  /// Maximum number of rows per scan or erase batch.
  static constexpr std::size_t kRowsPerBatch = 1000;

  explicit Bodies(kv::Database& database) : database_(database) {}

  /// Frees the unowned bodies left by a crash. Call before any other method. Reads one row per body
  /// that was being written, or was replaced but still being read.
  [[nodiscard]] Result<void> sweep();

  /// Appends one chunk. All chunks except the last must have `kChunk` bytes.
  [[nodiscard]] Result<void> append(PendingBody& pending, std::string bytes);
  /// Adds the last chunk to `batch` and clears the unowned marker. Adds nothing on failure.
  [[nodiscard]] Result<void> finish(kv::Batch& batch, PendingBody& pending);
  /// Frees a body that was not committed. Safe after a write with an unknown outcome, because this
  /// write cancels the earlier one. On failure, the next `sweep` frees the body.
  void discard(const PendingBody& pending);

  /// Adds unowned markers for `extents` to `batch`. Call `retire` after writing the batch.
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
  std::vector<Extent> left_;  // for the next `retire` to free, because `unpin` must not block
};

}  // namespace godwit::rocks
