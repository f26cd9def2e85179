#pragma once

#include "daemon/common/audit_log.h"
#include "daemon/common/reload.h"
#include "daemon/service/shard_calls.h"

// The rows of the table of calls (node/calls/table.h) that concern a whole process, whichever
// shards it has. `Dispatcher::ask_node` makes the calls. Use only on the main event loop.
namespace godwit::daemon {

class Service;

BOOST_DESCRIBE_ENUM(ReloadMode, apply, dry_run)

/// The surroundings of one call at its node.
struct NodeCall {
  Service& service;
  CallOrigin origin;
};

// The scopes of these rows: the caller addresses each node itself.
struct NoShard {};
struct GivenNode {};

namespace node_calls {

/// Searches the audit log for the records of the call's group. See `AuditLog::search`.
[[nodiscard]] Task<AuditPage> audit(NodeCall& call, AuditQuery query);
/// See `Service::reload`.
[[nodiscard]] Task<ReloadReport> reload(NodeCall& call, ReloadMode mode);

using node::Row;
using enum node::CallKind;
using enum node::WritesKeys;

// clang-format off
inline constexpr node::Table kNodeCalls{
  Row<audit,  NoShard, GivenNode, none>{"audit", repeatable},
  Row<reload, NoShard, GivenNode, none>{"reload", write}};
// clang-format on

}  // namespace node_calls
}  // namespace godwit::daemon
