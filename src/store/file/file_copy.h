#pragma once

#include <memory>

#include "store/file/file_tree.h"

namespace godwit::file {

/// Copies a file between two local trees, inside the kernel if possible. Works in steps so that the
/// caller can cancel in between. All calls block. Not thread-safe.
class FileCopy {
 public:
  static constexpr Bytes kStep = 64 * kMiB;

  struct Ends {
    std::shared_ptr<const Tree> source;
    std::shared_ptr<const Tree> target;
    std::string key;  ///< target key
  };

  /// `random` is used to name the staging file.
  FileCopy(Ends ends, CopySource from, PutOptions options, std::uint64_t random)
      : ends_(std::move(ends)),
        from_(std::move(from)),
        options_(std::move(options)),
        random_(random) {}

  /// Opens the source and creates the staging file. The first `step` calls this if necessary.
  /// Errors: not_found; precondition_failed if the source's ETag does not match; no_space.
  [[nodiscard]] Result<void> begin();
  /// Copies up to `kStep` bytes, and returns true when finished. If the source grew during the
  /// copy, further steps compare the copied data with the source. Errors: precondition_failed if
  /// the source changed since `begin` other than by appending.
  [[nodiscard]] Result<bool> step();
  /// Atomically gives the finished copy its target name. Errors: see `Tree::commit`.
  [[nodiscard]] Result<PutResult> commit();

  /// Returns the source's size. REQUIRES: a step has succeeded.
  [[nodiscard]] Bytes size() const { return before_.size; }

 private:
  /// Returns true if the source grew. Fails with precondition_failed on any other change.
  [[nodiscard]] Result<bool> was_appended_to() const;
  [[nodiscard]] Result<void> compare(Bytes offset, Bytes count) const;

  Ends ends_;
  CopySource from_;
  PutOptions options_;
  std::uint64_t random_;
  std::unique_ptr<File> source_;
  FileStat before_;
  std::string beginning_;
  std::optional<StagingFile> staged_;  ///< set by `begin`
  Bytes done_ = 0;
  Bytes to_compare_ = 0;  ///< copied bytes still to recheck against a source that has grown
};

}  // namespace godwit::file
