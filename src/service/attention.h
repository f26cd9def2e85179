#pragma once

#include <string>
#include <vector>

#include "godwit/config.h"
#include "godwit/status.h"

// What is to be said of a group in words, once for all who show it: API, command line, dashboard.
namespace godwit::service {

/// Something that a person should look at.
struct Attention {
  /// For programs: "primary_away", "writes_refused", "failover_paused", "etcd", "no_quorum",
  /// "one_copy", "scan", "conflicts", "removals_held"; of a target "failed", "paused", "away",
  /// "full", "dead_letters", "differs", "extra", "lag", "queue", "warning".
  std::string kind;
  std::string target;  ///< "" where it is about the group
  std::string message;
  std::string todo{};  ///< what helps; a command, where there is one
};

/// Empty: all is well. Of each target the worst only; the primary comes first.
/// `scan_trouble` is what Changes::trouble says.
[[nodiscard]] std::vector<Attention> attention_of(const GroupStatus& status,
                                                  const ReplicationConfig& config,
                                                  const std::string& scan_trouble = {});

/// Whether any store of the group that this process serves answers.
[[nodiscard]] bool has_store(const GroupStatus& status);

/// "primary" for a store that takes writes now, "away" for one that would if it answered, else
/// "target"; "" for none of the group.
[[nodiscard]] std::string role_of(const GroupStatus& status, const std::string& store);

/// How a target stands, in a few words. `status` is its group's.
[[nodiscard]] std::string note_of(const TargetStatus& target, const GroupStatus& status = {});

/// When a target was last compared with the primary, and what differs since: "3h 02m ago: 202
/// differ", "never".
[[nodiscard]] std::string comparison_of(const TargetStatus& target, WallTime now);

}  // namespace godwit::service
