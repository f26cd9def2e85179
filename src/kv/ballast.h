#pragma once

#include <string>

#include "base/bytes.h"

namespace godwit::kv {

/// Disk space that a database holds in the file `BALLAST`, and gives up when the disk is full. The
/// database can then record the deletes that free more space, even if another program has filled
/// the disk. The blocks lie beyond the end of the empty file, so backups do not copy them.
///
/// A file system without `fallocate` gets no ballast. Calls block. Only `free_space` is
/// thread-safe.
class Ballast {
 public:
  /// A disk with less free space counts as full.
  static constexpr Bytes kMinFree = 256 * kKiB;

  explicit Ballast(std::string directory) : directory_(std::move(directory)) {}

  /// Grows to `wanted` bytes, but leaves at least as much space free as the ballast holds.
  void grow(Bytes wanted);
  /// Frees the ballast, also that of an earlier process. Returns true if there was any.
  bool release();
  /// Like `release`, but only if the disk is full.
  bool release_if_full() { return free_space() < kMinFree && release(); }
  /// Returns the bytes that unprivileged users can write, or the maximum if that is unknown.
  [[nodiscard]] Bytes free_space() const;

 private:
  [[nodiscard]] std::string path() const { return directory_ + "/BALLAST"; }

  std::string directory_;
  Bytes size_ = 0;
};

}  // namespace godwit::kv
