#pragma once

#include <memory>

#include "store/file/file_tree.h"

namespace godwit::file {

/// A copy from one tree of this machine to another, inside the kernel where it can, in steps
/// between which it can be given up. All calls block. Not thread-safe.
class FileCopy {
 public:
  struct Ends {
    std::shared_ptr<const Tree> source;
    std::shared_ptr<const Tree> target;
    std::string key;  ///< at the target
  };

  /// `random` makes the staged upload's name.
  FileCopy(Ends ends, CopySource from, PutOptions options, std::uint64_t random)
      : ends_(std::move(ends)),
        from_(std::move(from)),
        options_(std::move(options)),
        random_(random) {}

  /// Failure: not_found; precondition_failed when the source is another version; no_space.
  [[nodiscard]] Result<void> begin();
  /// Copies up to 64 MiB, or compares them where the source was appended to meanwhile; true when
  /// nothing is left. Failure: precondition_failed when the source changed otherwise since `begin`.
  [[nodiscard]] Result<bool> step();
  /// Failure: of Tree::commit.
  [[nodiscard]] Result<PutResult> commit();

 private:
  /// Failure: precondition_failed when the source changed otherwise.
  [[nodiscard]] Result<bool> was_appended_to() const;
  [[nodiscard]] Result<void> compare(Bytes offset, Bytes count) const;

  Ends ends_;
  CopySource from_;
  PutOptions options_;
  std::uint64_t random_;
  std::unique_ptr<File> source_;
  FileStat before_;
  std::string beginning_;
  StagedUpload staged_;
  Bytes done_ = 0;
  Bytes to_compare_ = 0;  ///< the last of the bytes that were copied
};

}  // namespace godwit::file
