#pragma once

#include "daemon/common/audit_log.h"
#include "daemon/service/api.h"
#include "node/calls/row.h"

// Describes the changes of the HTTP API's clients for the audit log. Only the node that has
// authenticated a request records it, except that a library's call is recorded by the owner of its
// shard, which decodes the arguments. Use only on the main event loop.
namespace godwit::daemon {

/// Records a request that has ended with `reply`, unless it is a read or a dry run.
void audit_api_request(Service& service, const RouteInfo& route, const ApiRequest& request,
                       const Reply& reply, const gateway::AccessRecord& access);

/// A `node::ObserveCall` for the library's `request`.
void audit_library_call(const Call& request, const node::CallInfo& call,
                        const std::string& arguments, const Result<std::string>& result);

}  // namespace godwit::daemon
