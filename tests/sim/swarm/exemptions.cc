#include "sim/swarm/exemptions.h"

#include <fmt/format.h>

#include <array>
#include <string_view>
#include <utility>

namespace godwit::swarm {
namespace {

struct ExemptionRow {
  std::string_view name;
  /// What is counted. "histories" are those that the judge rejects without the exemption.
  std::string_view unit;
  std::string_view limit;  ///< a page below docs/, and the anchor of a section
  std::string_view entry;  ///< words of that section, which `scripts/check` looks for
};

/// Has a row for each `Exemption`, in the same order.
constexpr auto kExemptions = std::to_array<ExemptionRow>({
    {"stale_settings", "histories", "reference/guarantees.md#terms",
     "or older while the node is cut off"},
    {"unrefreshed_settings", "histories", "reference/limits.md#agreement-needs-reachable-nodes",
     "stops the nodes from refreshing their copies"},
    {"max_staleness", "histories", "reference/guarantees.md#terms",
     "may miss the writes of that period"},
    {"deleted_bucket", "histories", "reference/limits.md#agreement-needs-reachable-nodes",
     "A node learns that another node has deleted a bucket"},
    {"lost_writes", "histories", "internals/failover.md#writes-at-risk",
     "The acknowledged writes after that point are *at risk*"},
    {"stalled_cut", "histories", "reference/limits.md#writes-keep-their-order",
     "one slow object holds back that bucket's recovery point"},
    {"lost_protection", "histories", "internals/failover.md#protections",
     "the latest protections are missing"},
    {"replayed_protection", "histories", "internals/failover.md#protections",
     "Locks take effect, but never their release"},
    {"failed_hold", "histories", "reference/guarantees.md#conditions-of-g1-and-g2",
     "a failed legal hold"},
    {"overtaking_access_key", "histories", "reference/guarantees.md#the-state-after-a-failover",
     "access keys, revocations and locks"},
    {"overtaking_external_write", "histories", "reference/guarantees.md#the-state-after-a-failover",
     "whose order godwit does not know"},
    {"deposed_primary", "histories", "internals/rare-faults.md#two-daemons-that-both-serve",
     "a live former primary can serve stale reads and acknowledge `async` writes"},
    {"unarchived_hole", "histories", "internals/rare-faults.md#faults-during-a-failover",
     "If a promoted target had only a hole for a set-aside write"},

    {"refusal_passed_on", "responses", "reference/limits.md#a-store-can-refuse-an-object",
     "A write that a store refuses as invalid or unsupported"},
    {"partial_bucket_change", "claims of no effect that are not checked",
     "reference/limits.md#defects-with-separate-causes", "describes only the last step"},
    {"unreadable_hole", "failed requests", "reference/review.md#holes",
     "A read gets the data from another store**, or fails with 503"},
    {"events_after_failover", "histories", "reference/s3-features.md#guarantees-of-events",
     "Such a write may have been announced, and no event retracts it"},
    {"events_without_targets", "histories", "reference/s3-features.md#guarantees-of-events",
     "While too few targets are available"},

    {"late_status", "comparisons of the stores", "reference/limits.md#each-node-has-its-own-view",
     "until it has heard of another node's latest writes"},
    {"holes_in_status", "targets or nodes that count as caught up", "reference/review.md#holes",
     "The store stays in sync, finishes its initial sync"},
    {"holes_in_stores", "objects that some store does not list", "reference/review.md#holes",
     "the store keeps the key's previous object"},

    {"too_few_targets", "losses after which no write is tried",
     "reference/guarantees.md#what-the-guarantees-cost", "With too few reachable targets"},
    {"slow_witness", "outages of writes", "guides/two-sites.md#losing-a-site",
     "A slow witness lengthens these pauses"},
    {"awaited_takeover", "outages of writes", "reference/limits.md#agreement-needs-reachable-nodes",
     "waits up to 8 seconds for a takeover"},
    {"unnoticed_partition", "forced failovers that are delayed",
     "reference/guarantees.md#conditions-of-g1-and-g2", "during the 0.7 seconds after"},
    {"incomplete_target", "failovers that are not forced",
     "reference/guarantees.md#the-state-after-a-failover", "once the store has finished its"},

    {"refusing_job", "failed calls", "internals/replication.md#an-empty-data_dir",
     "which limits what the process may do"},
    {"stale_job", "keys", "internals/replication.md#an-empty-data_dir",
     "serves reads and listings, which may be stale"},
    {"merged_jobs", "keys", "reference/guarantees.md#the-state-after-a-failover",
     "the puts and deletes of earlier runs"},
    {"forced_job", "keys", "internals/rare-faults.md#lost-state",
     "an operator forced a failover or paused a target while those stores were unreachable"},
});
static_assert(kExemptions.size() == std::to_underlying(Exemption::forced_job) + 1);

}  // namespace

std::string Exemptions::text() const {
  std::string text;
  for (std::size_t i = 0; i < kExemptions.size(); ++i) {
    const ExemptionRow& row = kExemptions[i];
    const auto used = uses_.find(static_cast<Exemption>(i));
    text += fmt::format("exemption: {} {} {} (docs/{})\n", row.name,
                        used == uses_.end() ? 0 : used->second, row.unit, row.limit);
  }
  return text;
}

}  // namespace godwit::swarm
