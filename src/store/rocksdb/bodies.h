#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "kv/database.h"
#include "store/rocksdb/rows.h"

namespace godwit::rocks {

/// A body that is being written. Until it is `finish`ed nobody owns it, which a row says, so that a
/// crash leaves no bytes behind. One that is made anew takes its first chunk without any call.
struct StagedUpload {
  Run run;           ///< `size`: of what was appended; `number`: 0 until something is written
  std::string last;  ///< the chunk that is not written yet: it goes along with the owner
  bool marked = false;
};

/// The bytes of objects: written in chunks, pinned while they are read, freed when nobody owns or
/// reads them. All calls block. Thread-safe.
class Bodies {
 public:
  /// Rows that are read or erased at once.
  static constexpr std::size_t kAtOnce = 1000;

  explicit Bodies(kv::Database& database) : database_(database) {}

  /// Frees what a crash has left unowned. Before all other calls. Cost: one row for each body that
  /// was being written, or read although it was replaced.
  [[nodiscard]] Result<void> sweep();

  /// `bytes`: a chunk. All but the last must be full.
  [[nodiscard]] Result<void> append(StagedUpload& staged, std::string bytes);
  /// Adds to `batch` what makes the staged upload its owner's. Failure: nothing was added.
  [[nodiscard]] Result<void> finish(kv::Batch& batch, StagedUpload& staged);
  /// Frees a staged upload that got no owner. Also after a write of unknown outcome, since the
  /// write made here ends the doubt. What fails is done by the next `sweep`.
  void discard(const StagedUpload& staged);

  /// Adds to `batch` that nobody owns these any more; `retire` must follow when it is written.
  static void disown(kv::Batch& batch, const std::vector<Run>& runs);
  /// Frees these now, or when the last one who reads them is done.
  void retire(const std::vector<Run>& runs);

  void pin(const std::vector<Run>& runs);
  void unpin(const std::vector<Run>& runs);

  /// Failure: corrupted when it is not there, or not as long as it must be.
  [[nodiscard]] Result<std::string> chunk(const Run& run, std::uint32_t index);

 private:
  struct Pinned {
    std::size_t readers = 0;
    bool retired = false;
  };
  [[nodiscard]] Result<void> number(StagedUpload& staged);
  void free(const std::vector<Run>& runs);

  kv::Database& database_;
  std::mutex numbers_;
  std::uint64_t next_ = 1;
  std::uint64_t reserved_ = 1;
  std::mutex pins_;
  std::map<std::uint64_t, Pinned> pinned_;
  std::vector<Run> left_;  // by their last reader, who may not block: `retire` frees them
};

}  // namespace godwit::rocks
