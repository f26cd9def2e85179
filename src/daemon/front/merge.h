#pragma once

#include <map>
#include <string>
#include <vector>

#include "daemon/common/json.h"
#include "daemon/monitoring/problems.h"

// Combines the shards' responses into that of one group. All functions are pure.
namespace godwit::daemon {

/// Adds one shard's response to `sum`, so that the result never overstates. Counts add up. Times,
/// states and flags take the worst value, and an unknown value stays unknown. Lists are joined, and
/// their entries about the same subject are merged. The names of the fields select the rules.
void merge_into(Json& sum, const Json& part);

/// One shard's status, or an error response instead.
struct ShardStatus {
  std::string owner;
  Json body;

  [[nodiscard]] bool is_served() const { return !body.contains("error"); }
};
/// Returns the problems that no single shard can see: shards that do not respond, shards with
/// different primaries, and `absent_nodes`, which cannot take shards.
[[nodiscard]] std::vector<Attention> sharding_problems(
    const std::string& name, const std::vector<ShardStatus>& shards,
    const std::vector<std::string>& absent_nodes);
/// Returns the status of the group `name`, with the list `shards`. Lists each of the shards'
/// problems once, followed by `problems`.
[[nodiscard]] Json merge_status(const std::string& name, std::vector<ShardStatus> shards,
                                const std::vector<Attention>& problems);
/// Adds `problems` to the merged responses of the doctor, and sorts the checks by severity.
void add_to_diagnosis(Json& diagnosis, const std::vector<Attention>& problems);

/// Merges pages of objects in key order, up to `limit` entries and as far as all are complete.
[[nodiscard]] Json merge_object_pages(const std::vector<Json>& pages, std::size_t limit);

/// Joins Prometheus texts, and adds the label `shard` to each series except those of `own`.
[[nodiscard]] std::string merge_metrics(const std::map<std::uint32_t, std::string>& texts,
                                        std::string_view own = {});

}  // namespace godwit::daemon
