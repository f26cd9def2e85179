#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace godwit::swarm {

/// A documented limit of godwit, for which the judge accepts what the guarantees would forbid.
/// exemptions.cc names the entry of each limit, and says what is counted.
enum class Exemption : std::uint8_t {
  // The search for an order of the requests.
  stale_settings,
  unrefreshed_settings,
  max_staleness,
  deleted_bucket,
  lost_writes,
  stalled_cut,
  lost_protection,
  replayed_protection,
  failed_hold,
  overtaking_access_key,
  overtaking_external_write,
  deposed_primary,
  unarchived_hole,
  // Responses and events.
  refusal_passed_on,
  partial_bucket_change,
  unreadable_hole,
  events_after_failover,
  events_without_targets,
  // The status and the stores.
  late_status,
  holes_in_status,
  holes_in_stores,
  // Outages, and faults that are not injected.
  too_few_targets,
  slow_witness,
  awaited_takeover,
  unnoticed_partition,
  incomplete_target,
  // Jobs with empty disks.
  refusing_job,
  stale_job,
  merged_jobs,
  forced_job,
};

/// Counts the uses of the exemptions in one run.
class Exemptions {
 public:
  Exemptions() = default;
  /// Creates the exemptions of a trial, which finds out whether a history needs `withdrawn`.
  explicit Exemptions(Exemption withdrawn) : withdrawn_(withdrawn) {}

  /// Counts a use and returns true, unless the exemption is withdrawn.
  bool excuse(Exemption exemption) {
    if (exemption == withdrawn_) return false;
    ++uses_[exemption];
    return true;
  }
  void add(const Exemptions& other) {
    for (const auto& [exemption, count] : other.uses_) uses_[exemption] += count;
  }

  /// Returns true in a trial, whose violations need no evidence.
  [[nodiscard]] bool is_trial() const { return withdrawn_.has_value(); }
  /// Returns the counts of the exemptions that were used.
  [[nodiscard]] const std::map<Exemption, std::uint64_t>& uses() const { return uses_; }
  /// Returns a line "exemption: NAME COUNT UNIT (LIMIT)" for every exemption, even if unused.
  [[nodiscard]] std::string text() const;

 private:
  std::optional<Exemption> withdrawn_;
  std::map<Exemption, std::uint64_t> uses_;
};

}  // namespace godwit::swarm
