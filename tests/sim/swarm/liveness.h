#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "godwit/types.h"
#include "sim/swarm/judge.h"

/// The judge of G4. It decides from the config and the injected fault which service must resume,
/// and never consults godwit's status.
namespace godwit::swarm {

/// The permanent loss of one store or node, in a group whose stores had all recovered from earlier
/// faults.
struct Loss {
  Mode mode = Mode::semi_sync;
  OnInsufficientAcks on_insufficient_acks = OnInsufficientAcks::fail;
  std::size_t survivors = 1;  ///< stores, without read replicas; siblings count as one
  bool is_primary = true;
  bool awaits_takeover = false;  ///< another machine of the lost region is expected to start
  bool has_slow_witness = false;

  /// Returns true if the survivors satisfy the mode. Reads must resume in any case.
  [[nodiscard]] bool permits_writes() const;
  /// Returns the maximum time from the loss until a new request has succeeded.
  [[nodiscard]] Duration max_outage() const;
};

/// The times from a loss until the first new read and write succeeded. Absent if none did.
struct Outage {
  std::optional<Duration> of_reads = {};
  std::optional<Duration> of_writes = {};
};

/// Returns the violation if `outage` is longer than `loss` explains.
[[nodiscard]] std::optional<Violation> judge_outage(const Loss& loss, const Outage& outage,
                                                    Exemptions& exemptions);

}  // namespace godwit::swarm
