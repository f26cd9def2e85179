#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sim/swarm/sightings.h"

/// The judge of a group's speed and traffic while nothing fails. The judge knows no protocol: its
/// evidence is the clients' responses, the targets' plain objects and the counters of the links.
/// Each limit follows from the line between the sites and from the sizes of the writes.
namespace godwit::swarm {

/// The line between any two sites.
struct Line {
  Bytes bytes_per_second = 0;  ///< in each direction
  Duration round_trip{};       ///< while the line is idle
  Bytes packet_size = 0;

  [[nodiscard]] Duration time_for(Bytes size) const;
};

/// A read or a listing with a short response.
struct TimedRead {
  std::string request;
  Duration start{};
  Duration end{};
  std::size_t bodies = 0;  ///< the maximum number of bodies that can be crossing a link meanwhile
};

/// Checks that no read takes longer than four round trips, each of which waits for a packet of each
/// body. That time suffices to ask the primary, but not to wait for a large write.
[[nodiscard]] std::optional<Violation> judge_reads(const Line& line,
                                                   const std::vector<TimedRead>& reads);

/// Checks the age of each bucket's recovery point in the stores of `sightings`.
///
/// A store cannot undo an overwrite or a delete of a plain object, so these writes appear there
/// only when the bucket's recovery point has passed them. Each acknowledged write, or a later write
/// of its key, must appear within two seconds and the round trips of an install. That time begins
/// when half of the line could have carried the writes of the same bucket. Other buckets excuse no
/// further delay. REQUIRES: the writes of each key are sequential.
[[nodiscard]] std::optional<Violation> judge_recovery_points(const Line& line,
                                                             const History& history,
                                                             const Sightings& sightings);

/// The bytes that one direction of a line has carried for some requests.
struct Traffic {
  std::string link;  ///< such as "a to b"
  Bytes carried = 0;
  Bytes written = 0;  ///< the sum of `charge_for` over the writes
  std::size_t reads = 0;
};

/// Returns the size of a write's body.
[[nodiscard]] Bytes size_of(const Request& write);
/// Returns the bytes that a write counts for. A small write counts as 16 KiB.
[[nodiscard]] Bytes charge_for(const Request& write);
/// Checks that a link has carried at most 1.15 bytes per byte written, and 2 KiB per read.
[[nodiscard]] std::optional<Violation> judge_traffic(const Traffic& traffic);

}  // namespace godwit::swarm
