#pragma once

#include <map>
#include <optional>
#include <vector>

#include "replica/log/log.pb.h"
#include "replica/log/log_objects.h"

namespace godwit::log {

/// Receives the rows of the checkpoint that a log is replayed from.
class RowLoader {
 public:
  virtual ~RowLoader() = default;
  /// Returns true if the loader needs the rows of `checkpoint`, and has discarded its own. Called
  /// again for an older checkpoint if this one turns out to be unusable.
  [[nodiscard]] virtual Task<bool> begin(const format::Manifest& checkpoint) = 0;
  /// The rows of later blocks override earlier rows.
  [[nodiscard]] virtual Task<void> add(format::Block block) = 0;
};

/// A checkpoint and all later segments.
struct Tail {
  format::Manifest checkpoint;
  /// From `checkpoint.replay_from()` on, including seals, and without the inline bodies' bytes.
  std::vector<format::Segment> segments = {};
  Place end = {};            ///< the last segment; has the number 0 if the newest run has none
  bool is_fallback = false;  ///< A newer checkpoint is unusable.
  /// The runs that have a claim but no segment, and are newer than the run of `end`.
  std::vector<RunId> later_claims = {};

  /// Returns true if no process has written since a process closed the log.
  [[nodiscard]] bool is_closed() const {
    return end == Place() || (!segments.empty() && segments.back().is_last());
  }
};

/// Reads a store's log without any write, even while another process writes.
/// Thread safety: engine executor only, and one call at a time.
class LogReader {
 public:
  /// Both arguments must outlive this object.
  LogReader(LogObjects& objects, RowLoader& loader) : objects_(objects), loader_(loader) {}

  /// Loads the newest usable checkpoint, and reads the segments after it. A further call keeps
  /// that checkpoint, if possible.
  /// Errors: not_found if the store has no checkpoint; corrupted if no checkpoint is usable or a
  /// segment is missing; unavailable if the log keeps changing; those of the store and the loader.
  [[nodiscard]] Task<Tail> read(const Context& context);

 private:
  struct Walk;

  [[nodiscard]] Task<format::Manifest> load_checkpoint(const Context& context);
  [[nodiscard]] Task<void> fetch_segments(const Context& context, const Place& first);
  [[nodiscard]] Walk walk() const;
  [[nodiscard]] std::map<RunId, Place> recorded_ends(const RunId& first) const;

  LogObjects& objects_;
  RowLoader& loader_;
  std::optional<format::Manifest> checkpoint_;
  bool is_fallback_ = false;
  /// The segments from the checkpoint on. A claim and a damaged segment have no value.
  std::map<Place, std::optional<format::Segment>> found_;
};

}  // namespace godwit::log
