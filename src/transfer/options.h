#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "godwit/types.h"
#include "transfer/bandwidth.h"
#include "transfer/filter.h"
#include "world/time.h"

namespace godwit::transfer {

/// How a sync decides whether an object differs.
enum class Compare : std::uint8_t {
  automatic,  ///< size, then content ETags if comparable, otherwise time
  size_only,  ///< size only
  time,       ///< size, then modification time
  checksum    ///< size, then content ETags if comparable, otherwise the content
};

/// The order in which objects are copied. Applies only within the queue (`Jobs::kQueueLength`
/// objects), so that memory use is bounded.
enum class Order : std::uint8_t {
  listed,  ///< listing order
  smallest_first,
  largest_first,
  oldest_first,
  newest_first
};

/// The transfer settings common to all commands that copy objects.
struct TransferOptions {
  /// Number of concurrent transfers of objects or parts. If absent, adapts to the throughput.
  std::optional<std::size_t> transfers;
  /// Number of key ranges listed concurrently, if both stores can start a listing at any key.
  std::size_t listers = 8;
  BandwidthTimetable bandwidth;
  Order order = Order::listed;
  /// Larger objects are copied in resumable parts, unless that would change an ETag that is an MD5.
  Bytes multipart_threshold = 64 * kMiB;
  /// Part size if the source has no part layout to preserve. Grows to fit the target's `max_parts`.
  Bytes part_size = 16 * kMiB;
  /// Number of concurrent part transfers per object over a high-latency link.
  std::size_t part_streams = 4;
  /// Maximum attempts per object. An object that awaits a retry is not counted in `transfers`.
  std::size_t attempts = 4;
  /// Absolute directory for checkpoints and locks. Empty disables locking and resuming across runs.
  std::string state_directory;
};

using godwit::Extra;
using godwit::VerifyLevel;

enum class Run : std::uint8_t { real, dry };
/// Whether an empty source may cause all target objects to be deleted.
enum class EmptySource : std::uint8_t { refuse, accept };

struct SyncOptions {
  TransferOptions transfer;
  Filter filter;
  Compare compare = Compare::automatic;
  Extra extra = Extra::keep;
  /// If more objects would be deleted, none are, and the run fails with limit_exceeded.
  std::uint64_t max_delete = std::numeric_limits<std::uint64_t>::max();
  EmptySource empty_source = EmptySource::refuse;
  Run run = Run::real;
};

struct VerifyOptions {
  TransferOptions transfer;
  Filter filter;
  VerifyLevel level = VerifyLevel::listing;
  std::string prefix;  ///< only keys with this prefix
};

struct RepairOptions {
  VerifyOptions verify;
  Extra extra = Extra::keep;
  std::uint64_t max_delete = std::numeric_limits<std::uint64_t>::max();
  Run run = Run::real;
};

}  // namespace godwit::transfer
