#pragma once

#include "node/calls/node_scopes.h"
#include "node/calls/shard_scopes.h"

// The table of calls, from which the HTTP API and the libraries learn where a call runs and how its
// replies combine. To add a call, write a function whose first parameter is a Call or a Session,
// and give it a row. Rename a call if its meaning changes.
namespace godwit::node::calls {

using enum CallKind;
using enum WritesKeys;

// The columns are the function, its shards, its nodes, the keys that it writes, its name and kind.
// clang-format off
inline constexpr Table kGroupCalls{
  Row<status,          EveryShard,     PromptNodes,   none>{"status", repeatable},
  Row<node_status,     EveryShard,     ThisNode,      none>{"node_status", repeatable},
  Row<metrics,         EveryShard,     ThisNode,      none>{"metrics", repeatable},
  Row<events,          EveryShard,     EveryNode,     none>{"events", repeatable},
  Row<new_events,      GivenShard,     ThisNode,      none>{"new_events", repeatable},
  Row<probe,           EveryShard,     ThisNode,      none>{"probe", repeatable},
  Row<review,          ShardsOfPrefix, NodesOfQuery,  none>{"review", repeatable},
  Row<resolve,         WhereverFound,  NodesOfItem,    any>{"resolve", write},
  Row<list_versions,   ShardOfKey,     PrimaryOrHere, none>{"versions", repeatable},
  Row<list_deleted,    ShardByShard,   NodeOfPrimary, none>{"list_deleted", repeatable},
  Row<restore,         ShardByShard,   NodeOfPrimary,  any>{"restore", write},
  Row<undelete,        ShardByShard,   NodeOfPrimary,  any>{"undelete", write},
  Row<purge,           ShardByShard,   NodeOfPrimary,  any>{"purge", write},
  Row<pause,           EveryShard,     HereOrTarget,  none>{"pause", write},
  Row<resume,          EveryShard,     HereAndTarget, none>{"resume", write},
  Row<set_workers,     EveryShard,     NodeOfTarget,  none>{"set_workers", repeatable},
  Row<move_primary,    MovingTogether, ThisNode,      none>{"move_primary", write},
  Row<resume_writes,   EveryShard,     NodeOfPrimary, none>{"resume_writes", write},
  Row<pause_failover,  EveryShard,     ThisNode,      none>{"pause_failover", write},
  Row<resume_failover, EveryShard,     ThisNode,      none>{"resume_failover", write}};

/// Also has the calls that only libraries make. These may use the streams of their `Call`.
inline constexpr auto kLibraryCalls = kGroupCalls.with(
  Row<greet,         GivenShard,     ThisNode,    none>{"greet", repeatable},
  Row<extend,        GivenShard,     ThisNode,    none>{"extend", repeatable},
  Row<finish,        GivenShard,     ThisNode,    none>{"finish", upkeep},
  Row<put,           ShardOfKey,     ThisNode, its_key>{"put", write},
  Row<remove,        ShardOfKey,     ThisNode, its_key>{"remove", write},
  Row<get,           ShardOfKey,     ThisNode,    none>{"get", repeatable},
  Row<head,          ShardOfKey,     ThisNode,    none>{"head", repeatable},
  Row<list,          ShardsOfPrefix, ThisNode,    none>{"list", repeatable},
  Row<verify,        EveryShard,     ThisNode,    none>{"verify", upkeep},
  Row<repair,        SharingLimit,   ThisNode,     any>{"repair", upkeep},
  Row<sync,          EveryShard,     ThisNode,     any>{"sync", upkeep},
  Row<scan,          EveryShard,     ThisNode,     any>{"scan", upkeep},
  Row<import_change, ShardOfKey,     ThisNode, its_key>{"import_change", repeatable},
  Row<begin_job,     ShardOfKey,     ThisNode, its_key>{"begin_job", repeatable},
  Row<job_status,    ShardOfKey,     ThisNode,    none>{"job_status", repeatable},
  Row<await_job,     ShardOfKey,     ThisNode,    none>{"await_job", upkeep},
  Row<suspend_reads, EveryShard,     ThisNode,    none>{"suspend_reads", repeatable},
  Row<resume_reads,  EveryShard,     ThisNode,    none>{"resume_reads", repeatable},
  Row<set_alerts,    EveryShard,     ThisNode,    none>{"set_alerts", repeatable});
// clang-format on

}  // namespace godwit::node::calls
