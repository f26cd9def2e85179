#include "gateway/audit.h"

#include "base/text.h"
#include "gateway/calls/call.h"
#include "gateway/calls/form_upload.h"
#include "objects/versions.h"

namespace godwit::gateway {
namespace {

/// Returns nullopt for the steps of an upload that no other client can see.
std::optional<AuditKind> audit_kind_of(std::string_view operation, const Request& request) {
  if (operation == "CreateMultipartUpload" || operation.starts_with("UploadPart"))
    return std::nullopt;
  if (operation == "DeleteObject" || operation == "DeleteObjects") return AuditKind::deletion;
  // Some clients repeat CreateBucket before each upload.
  return request.key.empty() && operation != "CreateBucket" ? AuditKind::admin : AuditKind::write;
}

/// Also names a request whose login has failed. Returns "" for an unsupported request.
std::string attempted_operation(const Request& request, const AccessRecord& access) {
  if (!access.operation.empty()) return access.operation;
  if (is_form_upload(request)) return "PostObject";
  const S3Result<const Route*> route = find_route(request);
  return route ? std::string((*route)->name) : "";
}

/// Adds the arguments of one change as the gateway understands them, and never as the client has
/// spelled them, so that a client cannot inflate its records to evict older ones.
void add_arguments(AuditRecord& record, const Request& request, std::string_view version) {
  if (!version.empty())
    record.add_detail("version", objects::check_version_id(version) ? version : "invalid");
  const auto bypass = request.headers.find("x-amz-bypass-governance-retention");
  if (equals_ignoring_case(bypass.value_or(""), "true"))
    record.add_detail("bypass_governance", "true");
}

}  // namespace

void audit_request(const Request& request, const AccessRecord& access,
                   const objects::Buckets& buckets, const AuditSink& sink) {
  if (request.is_read() || request.method == "OPTIONS" || request.bucket.empty()) return;
  const std::string operation = attempted_operation(request, access);
  const std::optional<AuditKind> kind = audit_kind_of(operation, request);
  if (operation.empty() || !kind) return;
  const objects::BucketLocation bucket = buckets.location_of(request.bucket);
  AuditRecord record = AuditRecord::of(access, *kind);
  record.operation = operation;
  record.group = bucket.group;
  record.add_detail("source", access.source);
  for (const DeleteOutcome& deletion : access.deletions) {
    AuditRecord each = record;
    each.key = bucket.prefix + deletion.key;
    add_arguments(each, request, deletion.version_id);
    if (!deletion.error.empty()) each.set_error(deletion.status, deletion.error);
    sink(std::move(each));
  }
  if (!access.deletions.empty()) return;
  add_arguments(record, request, request.parameter("versionId").value_or(""));
  if (request.key.empty()) {
    record.prefix = bucket.prefix;
  } else {
    record.key = bucket.prefix + request.key;
  }
  if (!access.error.empty()) record.set_error(access.status, access.error);
  // A client without any rights can cause these server errors, which never have an effect.
  if (access.error == kSlowDown.name || access.error == kNotImplemented.name)
    record.kind = AuditKind::refused;
  sink(std::move(record));
}

AuditRecord audit_expiry(const objects::BucketLocation& bucket,
                         const objects::LifecycleSubject& subject, const std::string& id,
                         const std::string& rule) {
  const bool is_upload = subject.kind == objects::LifecycleSubject::Kind::upload;
  AuditRecord record{.kind = is_upload ? AuditKind::write : AuditKind::deletion,
                     .operation = is_upload ? "ExpireUpload" : "ExpireObject",
                     .group = bucket.group,
                     .key = bucket.prefix + subject.key,
                     .access_key = "(lifecycle)"};
  record.add_detail("rule", rule);
  record.add_detail(is_upload ? "upload" : "version", id);
  if (!is_upload) record.add_detail("expired", name_of(subject.kind));
  return record;
}

}  // namespace godwit::gateway
