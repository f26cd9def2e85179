#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/duration.h"

/// Checks the history of one key against the guarantees of a group with a primary:
///
/// - G1: the key is linearizable, including conditional writes and deletes.
/// - G2: a write reported as failed takes effect before the next acknowledged write, or never.
///
/// The key is absent at first, so record existing data as a write. Both checks accept repeated
/// values, but find more faults if every put has a unique value. tests/support/linearizability.py
/// has the same checks for the model and the chaos tests.
///
/// Sources: Wing, Gong: "Testing and Verifying Concurrent Objects", JPDC 1993. Lowe: "Testing for
/// Linearizability", CCPE 2017.
namespace godwit::sim {

/// A client's request and its result. All times come from the same clock.
struct Operation {
  enum class Kind : std::uint8_t { read, write };
  enum class Status : std::uint8_t {
    ok,
    condition_failed,  ///< not applied, because the key had another value
    not_applied,       ///< failed, and guaranteed to have no effect
    unknown,           ///< failed or received no response, and may take effect later
  };
  static constexpr Duration kNoResponse = Duration::max();

  Kind kind = Kind::read;
  std::string value = {};  ///< the value written or read; "" means deleted or absent
  std::optional<std::string> expected = {};  ///< a write applies only if the key has this value
  Duration start{};
  Duration end = kNoResponse;
  Status status = Status::unknown;
  std::string details = {};  ///< for the reader of a violation: the node, the epochs, the error

  [[nodiscard]] bool is_write() const { return kind == Kind::write; }
  [[nodiscard]] bool is_acknowledged_write() const { return is_write() && status == Status::ok; }
  /// Returns true if the write's condition holds for a key that has the value `current`.
  [[nodiscard]] bool accepts(const std::string& current) const {
    return !expected || *expected == current;
  }
  [[nodiscard]] std::string to_string() const;
};

using KeyHistory = std::vector<Operation>;

struct Violation {
  std::string reason;
  KeyHistory evidence;  ///< a minimal part of the history that proves the violation, by start time

  /// Returns the reason, followed by a line for each operation of the evidence.
  [[nodiscard]] std::string to_string() const;
};

/// Checks G1. A search that visits more than `max_states` states is also reported as a violation,
/// without evidence, so that an unchecked history never passes.
[[nodiscard]] std::optional<Violation> check_linearizable(KeyHistory history,
                                                          std::size_t max_states = 1'000'000);

/// Checks G2. The "next" acknowledged write is any write that started after the failure was
/// reported. G2 does not cover a write that received no response.
///
/// In an `async` group, a failover can hide the acknowledged write and so uncover the failed write
/// again. Pass only the writes, without `expected`, and the reads after the replicas converged.
[[nodiscard]] std::optional<Violation> check_failed_writes(const KeyHistory& history);

}  // namespace godwit::sim
