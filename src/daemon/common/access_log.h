#pragma once

#include <mutex>
#include <string>

#include "gateway/protocol/access_record.h"
#include "world/world.h"

namespace godwit::daemon {

/// Appends all of `text` or nothing to a file, which is created for its owner only if it is
/// missing. Blocks. Errors: those of the disk.
[[nodiscard]] Result<void> append_to_file(Disk& disk, const std::string& path,
                                          std::string_view text);

/// Appends one JSON line per request to a file. Requests never wait for the disk: lines are
/// buffered until `flush`. Each flush reopens the file, so log rotation needs no signal.
/// Thread-safe, but calls of `flush` must not overlap.
class AccessLog {
 public:
  /// Lines beyond this much unwritten text are dropped, and `flush` reports their number.
  static constexpr Bytes kMaxBuffered = 64 * kMiB;

  /// Sets the file for subsequent flushes. An empty `path` turns the log off.
  void set_path(std::string path);
  [[nodiscard]] bool is_enabled() const;
  void add(const gateway::AccessRecord& record);
  /// Writes the buffered lines, and creates the file, for its owner only, if it is missing. Blocks.
  /// Errors: those of the disk, after which the lines stay buffered; limit_exceeded if lines were
  /// dropped since the last successful write.
  [[nodiscard]] Result<void> flush(Disk& disk);

 private:
  mutable std::mutex mutex_;
  std::string path_;
  std::string lines_;
  std::uint64_t dropped_ = 0;
};

}  // namespace godwit::daemon
