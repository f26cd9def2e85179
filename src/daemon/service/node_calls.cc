#include "daemon/service/node_calls.h"

#include "daemon/service/service.h"

namespace godwit::daemon::node_calls {

Task<AuditPage> audit(NodeCall& call, AuditQuery query) {
  query.group = call.origin.group;
  query.limit = std::min(query.limit, AuditQuery::kMaxLimit);
  co_return co_await call.service.search_audit_log(std::move(query));
}

Task<ReloadReport> reload(NodeCall& call, ReloadMode mode) { return call.service.reload(mode); }

}  // namespace godwit::daemon::node_calls
