#pragma once

#include "daemon/resources/served_shard.h"
#include "node/calls/table.h"

namespace godwit {
BOOST_DESCRIBE_ENUM(Severity, ok, advice, warning, problem)
}

// The daemon's own rows of the table of calls (node/calls/table.h), whose functions take a
// ShardCall. dispatcher.h makes the calls. Use only on the main event loop.
namespace godwit::daemon {

/// Describes the request on whose behalf a call runs.
struct CallOrigin {
  std::string group = {};  ///< empty for a call about all groups
  std::string request_id = {};
  std::string caller = {};   ///< how the client logged in
  std::string address = {};  ///< of the client
  bool spans_nodes = false;  ///< false: ignore the call's scope of nodes
};

/// The surroundings of one call at its shard.
struct ShardCall {
  World& world;
  ServedShard& shard;
  CallOrigin origin;
  std::shared_ptr<WritePermit> permit;  ///< may be null
  std::stop_token stop = {};            ///< requested if the caller gives up

  [[nodiscard]] Result<ServedGroup*> group() const { return shard.groups().find(origin.group); }
};

struct ObjectPage {
  std::vector<ListEntry> entries;
  std::optional<std::string> end;  ///< the last key, if more keys follow
};
struct ObjectCount {
  std::uint64_t objects = 0;
  Bytes bytes = 0;
};
/// The entries of a list, each of which exists in only one shard.
struct Entries {
  std::map<std::string, std::string> texts;  ///< in JSON, by the name that orders the list

  [[nodiscard]] Json json() const;
};
/// The jobs of a group. A node is named by a store, and this node by "".
struct JobLists {
  std::map<std::string, std::vector<JobView>> by_node;
  std::vector<std::string> unreachable = {};  ///< from any shard
};
struct Reencryption {
  bool discards_lost = false;
  std::string request_id;
};
struct Reencrypted {
  std::uint64_t changed = 0;
  std::uint64_t outdated = 0;
  std::uint64_t unreadable = 0;
};

void combine(ObjectPage& all, const ObjectPage& part);
void combine(ObjectCount& all, const ObjectCount& part);
void combine(Entries& all, const Entries& part);
void combine(JobLists& all, const JobLists& part);
void combine(Reencrypted& all, const Reencrypted& part);
void add_node(JobLists& all, const std::string& store, const Result<JobLists>& reply);
/// Adds the problems that only the node of `store` can see.
void add_node(Observation& all, const std::string& store, const Result<Observation>& reply);

/// Returns all of a shard's keys in a group as one bucket. Runs on the group's thread.
[[nodiscard]] objects::Bucket whole_group(node::Session& session, ReadOptions reads);

namespace shard_calls {

// Monitoring.
/// Returns the word of /readyz for each group.
[[nodiscard]] Task<std::map<std::string, std::string>> readiness(ShardCall& call);
/// Also succeeds for a group that is not open.
[[nodiscard]] Task<Observation> observe(ShardCall& call);

// Lists.
[[nodiscard]] Task<ObjectPage> list(ShardCall& call, const objects::PageQuery& query,
                                    const ReadOptions& options);
[[nodiscard]] Task<ObjectCount> usage(ShardCall& call, const std::string& prefix);
[[nodiscard]] Task<Entries> uploads(ShardCall& call, const std::string& prefix);
[[nodiscard]] Task<Entries> buckets(ShardCall& call);

// Jobs; see `Jobs`.
[[nodiscard]] Task<std::uint64_t> last_job(ShardCall& call);
[[nodiscard]] Task<JobView> start_job(ShardCall& call, const JobRequest& request);
[[nodiscard]] Task<JobView> job(ShardCall& call, std::uint64_t number);
[[nodiscard]] Task<JobLists> jobs(ShardCall& call);
[[nodiscard]] Task<void> cancel_job(ShardCall& call, std::uint64_t number);

// Other changes.
/// Queues those of `changes` that belong to the shard. See `ChangeDetector::offer`.
[[nodiscard]] Task<void> offer(ShardCall& call, std::vector<Change> changes);
/// Brings the shard's copy of the access keys up to date.
[[nodiscard]] Task<void> refresh_keys(ShardCall& call);
/// See `Registry::reencrypt`. Refuses while another node could not read the result.
[[nodiscard]] Task<Reencrypted> reencrypt(ShardCall& call, const Reencryption& request);

using node::EveryNode, node::EveryShard, node::GivenShard, node::ShardsOfPrefix, node::PromptNodes,
    node::ThisNode, node::Row;
using enum node::CallKind;
using enum node::WritesKeys;

// clang-format off
inline constexpr auto kDaemonCalls = node::calls::kGroupCalls.with(
  Row<readiness,  GivenShard,     ThisNode,    none>{"readiness", repeatable},
  Row<observe,    GivenShard,     PromptNodes, none>{"observe", repeatable},
  Row<list,       ShardsOfPrefix, ThisNode,    none>{"list", repeatable},
  Row<usage,      ShardsOfPrefix, ThisNode,    none>{"usage", repeatable},
  Row<uploads,    ShardsOfPrefix, ThisNode,    none>{"uploads", repeatable},
  Row<buckets,    EveryShard,     ThisNode,    none>{"buckets", repeatable},
  Row<last_job,   GivenShard,     ThisNode,    none>{"last_job", repeatable},
  Row<start_job,  EveryShard,     ThisNode,     any>{"start_job", write},
  Row<job,        GivenShard,     ThisNode,    none>{"job", repeatable},
  Row<jobs,       EveryShard,     EveryNode,   none>{"jobs", repeatable},
  Row<cancel_job, GivenShard,     ThisNode,    none>{"cancel_job", write},
  Row<offer,      EveryShard,     ThisNode,     any>{"offer", write},
  Row<refresh_keys, EveryShard,   ThisNode,    none>{"refresh_keys", repeatable},
  Row<reencrypt,  GivenShard,     ThisNode,     any>{"reencrypt", write});
// clang-format on

}  // namespace shard_calls
}  // namespace godwit::daemon
