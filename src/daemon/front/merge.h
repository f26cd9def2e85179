#pragma once

#include <map>
#include <string>
#include <vector>

#include "daemon/common/json.h"

// Combines the shards' responses into that of one group. All functions are pure.
namespace godwit::daemon {

/// Adds one shard's response to `sum`, so that the result never overstates. Counts add up. Times,
/// states and flags take the worst value, and an unknown value stays unknown. Lists are joined, and
/// their entries about the same subject are merged. The names of the fields select the rules.
void merge_into(Json& sum, const Json& part);

/// Adds a problem to the status of a group.
void add_attention(Json& status, const char* kind, const std::string& message, const char* todo);

/// One shard's status, or an error response instead.
struct ShardStatus {
  std::string owner;
  Json body;
};
/// Returns the status of the group `name`, with the list `shards`. Reports the shards that do not
/// respond, and those whose primaries differ.
[[nodiscard]] Json merge_status(const std::string& name, std::vector<ShardStatus> shards);

/// Merges pages of objects in key order, up to `limit` entries and as far as all are complete.
[[nodiscard]] Json merge_object_pages(const std::vector<Json>& pages, std::size_t limit);

/// Joins Prometheus texts, and adds the label `shard` to each series.
[[nodiscard]] std::string merge_metrics(const std::map<std::uint32_t, std::string>& texts);

}  // namespace godwit::daemon
