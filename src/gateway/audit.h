#pragma once

#include "gateway/protocol/audit_record.h"
#include "gateway/protocol/request.h"
#include "objects/buckets.h"
#include "objects/lifecycle.h"

// Describes the gateway's changes for the audit log. Use only on the gateway's executor.
namespace godwit::gateway {

/// Passes a record to `sink` for each object or bucket that a finished request has changed or has
/// tried to change. `request` need not be authenticated.
void audit_request(const Request& request, const AccessRecord& access,
                   const objects::Buckets& buckets, const AuditSink& sink);

/// Describes a delete by a lifecycle rule. `id` is that of the version or of the upload.
[[nodiscard]] AuditRecord audit_expiry(const objects::BucketLocation& bucket,
                                       const objects::LifecycleSubject& subject,
                                       const std::string& id, const std::string& rule);

}  // namespace godwit::gateway
