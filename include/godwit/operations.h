#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/config.h"
#include "godwit/error.h"
#include "godwit/events.h"
#include "godwit/object.h"
#include "godwit/review.h"
#include "godwit/status.h"
#include "godwit/types.h"
#include "godwit/verification.h"
#include "godwit/versions.h"

// The options and results of the operations of godwit/replicated_store.h. Those of monitoring,
// review, verification and versions have their own headers, which this header includes.
namespace godwit {

struct WriteOptions {
  Metadata metadata = {};
  /// Compare-and-set: the write fails with precondition_failed unless the primary holds the
  /// expected version. Costs one extra request to the primary.
  std::optional<Expected> expected = {};
  std::optional<Mode> mode = {};  ///< default: the group's mode
  std::string region = {};        ///< multi-primary: region to write to; empty: the local region
  /// Multi-primary only: backdates the put to this time. If the key already has a version with the
  /// same or a later time, that version stays and the receipt reports `superseded`. Deletes keep no
  /// timestamp, so a put after a delete always applies.
  /// Errors: invalid_argument if the time is more than `max_clock_drift` in the future; unsupported
  /// for a delete, or in a primary-replica group.
  std::optional<WallTime> time = {};
  /// Merges the body with the stored object instead of replacing it, so that no concurrent update
  /// is lost. Requires a group without a primary that uses ConflictPolicy::merge.
  /// Errors: unsupported in other groups; invalid_argument if the merger rejects the bodies.
  bool merge = false;
  Priority priority = Priority::normal;
  /// Timeout for the whole call, including acknowledgements. 0: `ReplicationConfig::call_timeout`.
  Duration timeout{};
  /// Optional output. Filled in if the write is known to have taken effect, even if the call fails
  /// for lack of acknowledgements. Must stay valid until the call returns or its callback runs.
  Receipt* receipt = nullptr;
  /// A caller-chosen ID that appears in the log line of a slow request, and in its trace.
  std::string request_id = {};
  /// The W3C `traceparent` of the caller's span. Daemons, other nodes and background copies join
  /// that trace. A malformed value is ignored, as W3C Trace Context requires.
  std::string traceparent = {};
};

struct ReadOptions {
  std::optional<ReadPreference> preference = {};  ///< default: the group's read preference
  /// A session token from a receipt. The read returns this version or a newer one, and fails with
  /// `unavailable` if no store has either. Needed only if another process made the write.
  std::optional<Version> at_least = {};
  /// Reads only from the store with this name, even if its copy is older than an acknowledged
  /// write. Empty: choose a store by `preference`.
  /// Additional errors: invalid_argument for an unknown store (not_found always refers to the
  /// object); precondition_failed for a paused target; corrupted if that copy is damaged.
  std::string from = {};
  std::string region = {};  ///< the reader's region; empty: `ReplicationConfig::region`
  /// The part of the body to read. May extend past the end of the object.
  /// Additional errors: invalid_argument if the range contains no byte of the object.
  std::optional<ByteRange> range = {};
  Bytes max_bytes = Bytes{256} << 20;  ///< size limit for a body that is read into memory
  Duration timeout{};                  ///< 0: `ReplicationConfig::call_timeout`
  std::string request_id = {};         ///< see `WriteOptions::request_id`
  /// Lets this node's target serve a read without asking the primary, under a read lease or within
  /// `ReplicationConfig::max_staleness`. Has no effect if `preference` is set to `primary`.
  bool may_be_local = false;
  std::string traceparent = {};  ///< see `WriteOptions::traceparent`
};

/// An object's attributes and version, without its body.
struct Head {
  ObjectInfo info;
  Version version;
  std::string from;  ///< the store that served the read
};

struct Object {
  std::string body;
  Head head;
};

struct ListRange {
  std::string prefix = {};       ///< key prefix; empty: all keys
  std::string start_after = {};  ///< exclusive; empty: start at the first key
};

/// The result of `full_sync`. The counts include client writes replicated in the meantime.
struct SyncReport {
  std::uint64_t items_synced = 0;  ///< objects copied or deleted
  std::uint64_t items_failed = 0;  ///< objects that became dead letters
  Duration duration{};
};

/// The writes that one target has not yet received.
struct TargetBacklog {
  std::string target;
  std::uint64_t tasks = 0;
  std::uint64_t dead_letters = 0;
  std::string cause = {};  ///< why the target accepts no copies, if known
};

/// The work outstanding when a store was closed. The work is durable and resumes at the next open.
struct CloseReport {
  bool drained = false;                 ///< true if no work is outstanding
  std::uint64_t in_doubt = 0;           ///< writes that a store may or may not have applied
  std::vector<TargetBacklog> backlogs;  ///< only targets that have a backlog
};

/// Describes the outstanding work and its causes in one line.
[[nodiscard]] std::string to_string(const CloseReport& report);

}  // namespace godwit
