#pragma once

#include <array>
#include <atomic>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "gateway/protocol/audit_record.h"
#include "world/world.h"

namespace godwit::daemon {

using gateway::AuditKind;
using gateway::AuditRecord;

/// Selects the records that meet all conditions. An empty text is no condition.
struct AuditQuery {
  static constexpr std::uint32_t kMaxLimit = 1000;

  std::string group = {};
  std::string key = {};         ///< also selects the changes of a prefix of this key
  std::string prefix = {};      ///< also selects the changes of a shorter prefix
  std::string access_key = {};  ///< or a person
  std::optional<AuditKind> kind = {};
  std::optional<WallTime> since = {};
  std::optional<WallTime> before = {};
  std::uint32_t limit = 100;
};

/// States how complete one node's part of an answer is.
struct AuditCoverage {
  std::string node;
  /// By AuditKind: the time from which the node has kept its records. Empty without an answer.
  std::vector<WallTime> since = {};
  std::string error = {};  ///< why some or all of the node's records are missing
};

struct AuditPage {
  std::vector<AuditRecord> records = {};  ///< newest first
  bool has_more = false;
  std::vector<AuditCoverage> nodes = {};

  /// Adds `part`, and keeps the newest `limit` records and any that have the same time as the last.
  void merge(AuditPage part, std::size_t limit);
};

/// The part of the access log that a daemon always keeps: one JSON line per change. As with
/// `AccessLog`, requests never wait for the disk, and only `flush` writes. Each kind of record has
/// its own buffer, its own share of the size, and its own series of files, of which the oldest is
/// deleted first:
///
///   audit-deletion-1798932215000000.jsonl   all deletions from this time, in microseconds,
///   audit-deletion-1799017409123456.jsonl   up to the time of the next file
///
/// Thread-safe.
class AuditLog {
 public:
  /// The memory for the unwritten records of one kind. Further records are dropped and counted.
  static constexpr Bytes kMaxBuffered = 16 * kMiB;

  struct Options {
    std::string directory;  ///< created if missing
    Bytes size = 0;         ///< of all files together
    std::string node;
  };

  explicit AuditLog(World& world);

  /// Lets `flush` write. Until then, the records stay in the buffers. Call at most once.
  void open(Options options);
  /// Returns true if `flush` has work to do.
  [[nodiscard]] bool is_due() const { return is_open_ && has_news_; }
  /// Sets the time of `record`, shortens overlong texts, and buffers it.
  void add(AuditRecord record);
  /// Writes the buffered records, without fsync, and a record with the number of dropped ones.
  /// Blocks. Errors: those of the disk, after which the records stay buffered; limit_exceeded if
  /// records were dropped.
  [[nodiscard]] Result<void> flush();
  /// Flushes, and reads the files. A record of dropped records matches every key and client.
  /// Blocks. Errors: unavailable before `open`; those of reading.
  [[nodiscard]] Result<AuditPage> search(const AuditQuery& query);

 private:
  static constexpr std::size_t kKinds = 4;

  struct Buffer {
    std::vector<AuditRecord> records;
    Bytes size = 0;
    std::uint64_t dropped = 0;
  };
  struct Segment {
    WallTime start{};
    Bytes size = 0;
  };
  /// The files of one kind.
  struct Series {
    std::deque<Segment> segments;  ///< oldest first; empty until listed, and after an error
    std::string unwritten;
    bool has_begun = false;  ///< this process has written the series
  };

  [[nodiscard]] WallTime next_time();
  [[nodiscard]] Result<void> flush(AuditKind kind);
  [[nodiscard]] Result<void> list_segments(AuditKind kind, Series& series);
  [[nodiscard]] Result<void> write(AuditKind kind, Series& series);
  [[nodiscard]] std::string path_of(AuditKind kind, const Segment& segment) const;

  World& world_;
  const WallTime began_;
  Options options_;
  std::atomic<bool> is_open_ = false;
  std::atomic<bool> has_news_ = true;

  std::mutex mutex_;  ///< guards the next two members, and is never held during I/O
  std::array<Buffer, kKinds> buffers_;
  WallTime last_time_{};

  std::mutex disk_mutex_;  ///< guards `series_`
  std::array<Series, kKinds> series_;
};

}  // namespace godwit::daemon
