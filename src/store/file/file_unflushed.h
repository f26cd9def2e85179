#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string>
#include <vector>

#include "world/disk.h"

namespace godwit::file {

/// Tracks which files a power loss may have corrupted under `fsync=batch`.
///
/// Before the first unsynced file is published, a durable marker (`Marker`) is written to
/// `.godwit/unflushed`. The marker holds the start time, by the file system's clock, and the boot
/// ID. `flush` syncs everything and removes the marker, so a marker from another boot indicates a
/// power loss. Files changed since the start time are in doubt: their data, metadata and mtime are
/// unreliable. The next writer adds an end time to the marker, so that later files are sound. The
/// marker then stays, because only a full scan could prove that it covers no file.
///
/// A process locks its markers. An unlocked marker from the current boot belongs to a killed
/// process: nothing is in doubt, and the next flush removes the marker.
/// Thread-safe; all calls block.
class Unflushed {
 public:
  /// `sync_names` must make `directory` and its path durable.
  Unflushed(Disk& disk, std::string directory, std::function<Result<void>()> sync_names);

  /// Returns true if a power loss may have occurred between writing and syncing this file. An
  /// unreadable marker is an error.
  [[nodiscard]] Result<bool> in_doubt(const FileStat& file) const;

  /// A shared lock, held during a write. `flush` waits until all such locks are released.
  using Writing = std::shared_lock<std::shared_mutex>;
  enum class Synced : std::uint8_t { by_its_writer, by_flush };
  /// Registers a write. Hold the result from before the file's last change until it is published.
  /// `changed` is the file's ctime. The first call after a flush records on disk that writes began.
  [[nodiscard]] Result<Writing> begin(Synced synced, WallTime changed) const;

  /// Makes all registered writes durable. Does nothing if there are no unsynced writes. After a
  /// failed sync, the extent of the loss is unknown: every later flush fails, and the next store
  /// opened on this directory treats all files of this run as possibly corrupt.
  [[nodiscard]] Result<void> flush(const std::string& root) const;

 private:
  /// The time range of a run that ended without a successful flush.
  struct DoubtfulRange {
    std::string path;
    WallTime since{};
    std::optional<WallTime> until;
  };
  /// A file that flags unsynced writes, made by this process or by one that died since boot.
  struct Marker {
    std::string path;
    WallTime since{};
    std::shared_ptr<void> lock;
  };

  [[nodiscard]] Result<void> load() const;
  [[nodiscard]] Result<void> close_doubts(WallTime now) const;
  [[nodiscard]] Result<void> merge_doubts() const;
  [[nodiscard]] Result<void> create_marker(WallTime since) const;
  [[nodiscard]] Result<std::shared_ptr<void>> lock_marker(const std::string& path,
                                                          const std::string& text) const;
  [[nodiscard]] Result<std::vector<std::string>> paths() const;
  [[nodiscard]] Result<void> adopt_abandoned(std::vector<Marker>& markers) const;
  [[nodiscard]] Result<void> remove(const std::vector<Marker>& markers) const;
  void mark_lost(const std::vector<Marker>& markers) const;

  Disk& disk_;
  std::string directory_;
  std::function<Result<void>()> sync_names_;
  mutable std::shared_mutex gate_;
  mutable std::mutex mutex_;  // guards the members below
  mutable bool loaded_ = false;
  mutable bool closed_ = false;  // every entry of `doubts_` has an end time
  mutable std::string boot_;     // boot ID; empty if unknown
  mutable std::vector<DoubtfulRange> doubts_;
  mutable std::atomic<bool> no_doubts_ = false;
  mutable WallTime open_at_ = WallTime::min();  // latest ctime seen in a range without an end
  mutable std::vector<Marker> markers_;
  mutable std::optional<Error> lost_;
};

}  // namespace godwit::file
