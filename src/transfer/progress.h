#pragma once

#include <cstdint>
#include <string_view>

#include "base/bytes.h"
#include "godwit/error.h"
#include "world/task.h"
#include "world/time.h"

namespace godwit::transfer {

/// Live counters of a sync run, readable at any time on the event loop thread.
/// At the end of a run, replicated + skipped + failed == total.
struct Progress {
  std::uint64_t total = 0;       ///< source objects seen, after filters
  std::uint64_t replicated = 0;  ///< copied, or would be copied in a dry run
  std::uint64_t skipped = 0;     ///< already identical, or skipped with a reported reason
  std::uint64_t failed = 0;
  std::uint64_t deleted = 0;  ///< deleted from the target, or would be in a dry run
  std::uint64_t delete_failed = 0;
  Bytes bytes = 0;         ///< transferred to the target, including repeated parts
  Bytes bytes_queued = 0;  ///< total size of the objects queued so far
  std::uint64_t retries = 0;
  bool listing_done = false;  ///< once true, `total` is final
};

enum class EventKind : std::uint8_t {
  copied,
  would_copy,
  deleted,
  would_delete,
  failed,   ///< `error` is set; the run continues
  retried,  ///< `error` is set
  resumed,  ///< a copy resumed from its checkpoint, with `bytes` already uploaded
  missing,  ///< verify: only the source has the object
  extra,    ///< verify: only the target has the object
  different,
  doubtful,  ///< verify: a power loss may have corrupted the object
  metadata_only,
  unreadable,
  note  ///< `message` has information for the operator
};

/// Returns the name used in `--json` and the docs, such as "would_copy".
[[nodiscard]] std::string_view to_string(EventKind kind);

/// An event for one object. The views and `error` are valid only during the callback.
struct Event {
  EventKind kind = EventKind::note;
  std::string_view key;
  Bytes bytes = 0;
  const Error* error = nullptr;
  std::string_view message;
};

/// Receives a sync's events on the event loop thread. Callbacks block that thread and must be fast.
class Observer {
 public:
  virtual ~Observer() = default;
  virtual void on_event(const Event& event) = 0;
  /// Called at the start. `progress` stays valid until the run returns.
  virtual void on_start(const Progress& progress) = 0;
  /// Called between the pages of a verification to apply backpressure. An error aborts the run.
  [[nodiscard]] virtual Task<void> wait_for_capacity();
};

}  // namespace godwit::transfer
