#include "gateway/calls/version_calls.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/timestamp.h"
#include "gateway/protocol/object_headers.h"
#include "gateway/protocol/version_xml.h"

namespace godwit::gateway {
namespace {

constexpr S3Code kNoLockConfiguration{404, "ObjectLockConfigurationNotFoundError"};
constexpr S3Code kNoSuchLock{404, "NoSuchObjectLockConfiguration"};
constexpr std::string_view kLockModeHeader = "x-amz-object-lock-mode";
constexpr std::string_view kLockDateHeader = "x-amz-object-lock-retain-until-date";
constexpr std::string_view kLegalHoldHeader = "x-amz-object-lock-legal-hold";

/// Returns this node's view of the policy, which costs no I/O but can lag.
Task<VersioningPolicy> local_versioning(const Object& object) {
  const Context context = object.bucket.operation_context();
  co_return co_await object.bucket.group->local_view().versioning(context, object.key);
}

/// Rejects a request before its body is read. The primary repeats this check.
S3Task<void> require_object_lock(const Object& object) {
  GODWIT_CO_CHECK(check_versioning_support(object.bucket));
  GODWIT_CO_TRY(VersioningPolicy policy, co_await local_versioning(object));
  if (!policy.has_lock) {
    GODWIT_CO_TRY(policy, co_await versioning_of(object.bucket));
  }
  if (policy.has_lock) co_return S3Result<void>();
  GODWIT_CO_CHECK(co_await object.bucket.check_incarnation());
  co_return refuse(kInvalidRequest, "object lock is not enabled for the bucket");
}

S3Result<void> check_future(const Call& call, const Retention& retention) {
  if (retention.mode == RetentionMode::none || retention.until > call.world.wall_now()) return {};
  return refuse(kInvalidArgument, "the retain-until date must be in the future");
}

/// Returns the retention of a new object for which the client has requested `requested`.
/// Errors: AccessDenied if the request undercuts the bucket's default without a grant.
S3Task<Retention> permitted_retention(const Call& call, const Object& object, Retention requested) {
  // A client that asks for exactly the default period computes the date earlier, on its own clock.
  constexpr Duration kTolerance = std::chrono::minutes(15);
  GODWIT_CO_TRY(const Retention raised, co_await raise_to_default(call, object, requested));
  if (raised.mode == requested.mode && raised.until - requested.until <= kTolerance) {
    co_return raised;
  }
  co_return refuse(kAccessDenied,
                   "a retention that is shorter or weaker than the bucket's default needs an "
                   "owner, or an Allow of s3:PutObjectRetention");
}

S3Task<Bucket> bucket_to_configure(const Call& call) {
  GODWIT_CO_TRY(Bucket bucket, co_await call.bucket());
  GODWIT_CO_CHECK(check_versioning_support(bucket));
  co_return bucket;
}

/// Converts the error of a read, and reports a delete marker in `call.headers`.
S3Task<void> failed_read(const Call& call, const Object& object, Error error) {
  if (error.code() != Code::not_found) co_return fail(std::move(error));
  const bool has_id = !object.version_id.empty();
  GODWIT_CO_TRY(const VersioningPolicy policy, co_await local_versioning(object));
  std::optional<VersionEntry> found;
  if (has_id || policy.state != Versioning::off) {
    // The object is absent even if its history cannot be listed now, as during a rebuild.
    const auto listed = co_await find_version(object);
    // Only the history can tell a delete marker from a version that does not exist.
    if (!listed && has_id) co_return std::unexpected(listed.error());
    found = listed.value_or(std::nullopt);
  }
  // This node may not have learned yet that versioning is suspended.
  if (found && !found->version.is_marker && object.version_id == kNullVersion &&
      policy.state != Versioning::off) {
    co_return refuse(kUnavailable, "the null version was replaced during the read");
  }
  const bool is_marker = found && found->version.is_marker;
  call.headers.add("x-amz-delete-marker", is_marker ? "true" : "false");
  if (is_marker) call.headers.add("x-amz-version-id", found->version.id);
  if (!has_id) co_return std::unexpected(S3Error(kNoSuchKey, error));
  if (!is_marker) co_return refuse(kNoSuchVersion, "there is no such version");
  call.headers.add("Last-Modified", http::http_date(found->object.modified));
  co_return refuse(kIsDeleteMarker, "the version is a delete marker");
}

/// Reads the attributes of the version whose lock a request addresses.
S3Task<group::ReadResult> head_lockable(const Call& call, const Object& object) {
  GODWIT_CO_CHECK(co_await require_object_lock(object));
  const Context context = object.bucket.operation_context();
  auto read = co_await object.head(context);
  if (!read) GODWIT_CO_CHECK(co_await failed_read(call, object, read.error()));
  co_return *std::move(read);
}

void add_version_entry(XmlWriter& xml, const Request& request, const VersionEntry& entry) {
  const ListEntry& object = entry.object;
  xml.open(entry.version.is_marker ? "DeleteMarker" : "Version");
  xml.add("Key", encode_listed_name(request, object.key)).add("VersionId", entry.version.id);
  xml.flag("IsLatest", entry.is_latest).add("LastModified", timestamp(object.modified));
  if (!entry.version.is_marker) {
    xml.add("ETag", quoted(object.etag)).add("Size", object.size);
    xml.add("StorageClass", storage_class_of(object));
  }
  add_owner(xml);
  xml.close();
}

/// Returns the versioning of the request's bucket. A deleted bucket can leave that record behind.
S3Task<VersioningPolicy> versioning_to_report(const Call& call) {
  GODWIT_CO_TRY(const Bucket bucket, co_await call.bucket());
  GODWIT_CO_TRY(const VersioningPolicy policy, co_await versioning_of(bucket));
  GODWIT_CO_CHECK(co_await bucket.check_incarnation());
  co_return policy;
}

}  // namespace

Reply get_versioning(const Call& call) {
  GODWIT_CO_TRY(const VersioningPolicy policy, co_await versioning_to_report(call));
  XmlWriter xml("VersioningConfiguration");
  if (policy.state != Versioning::off) {
    xml.add("Status", policy.state == Versioning::enabled ? "Enabled" : "Suspended");
  }
  co_return call.xml_response(xml.finish());
}

Reply put_versioning(const Call& call) {
  GODWIT_CO_TRY(const Bucket bucket, co_await bucket_to_configure(call));
  GODWIT_CO_TRY(const Document body, co_await read_document(call));
  GODWIT_CO_TRY(const Versioning state, parse_versioning(body.text));
  GODWIT_CO_CHECK(co_await set_versioning(bucket, state));
  co_return call.response();
}

Reply list_object_versions(const Call& call) {
  const Request& request = call.request;
  GODWIT_CO_TRY(const Bucket bucket, co_await call.bucket());
  GODWIT_CO_TRY(const PageQuery query, page_query_of(request, "key-marker"));
  const std::string after_id(request.parameter("version-id-marker").value_or(""));
  if (!after_id.empty()) {
    GODWIT_CO_CHECK(check_version_id(after_id));
    if (query.after.empty()) co_return refuse(kInvalidArgument, "key-marker is missing");
  }
  GODWIT_CO_TRY(const VersionPage page, co_await list_versions(bucket, query, after_id));
  if (page.entries.empty()) GODWIT_CO_CHECK(co_await bucket.confirm_empty(query));
  XmlWriter xml("ListVersionsResult");
  xml.add("Name", request.bucket).add("Prefix", encode_listed_name(request, query.prefix));
  xml.add("KeyMarker", encode_listed_name(request, query.after)).add("VersionIdMarker", after_id);
  if (page.is_truncated) {
    const VersionEntry& last = page.entries.back();
    xml.add("NextKeyMarker", encode_listed_name(request, last.object.key));
    xml.add("NextVersionIdMarker", last.exact_id);
  }
  if (!query.delimiter.empty()) xml.add("Delimiter", encode_listed_name(request, query.delimiter));
  if (request.query.contains("encoding-type")) xml.add("EncodingType", "url");
  xml.add("MaxKeys", query.max_entries).flag("IsTruncated", page.is_truncated);
  for (const VersionEntry& entry : page.entries) {
    if (!entry.object.is_prefix) add_version_entry(xml, request, entry);
  }
  for (const VersionEntry& entry : page.entries) {
    if (!entry.object.is_prefix) continue;
    xml.open("CommonPrefixes").add("Prefix", encode_listed_name(request, entry.object.key)).close();
  }
  co_return call.xml_response(xml.finish());
}

Reply get_lock_configuration(const Call& call) {
  GODWIT_CO_TRY(const VersioningPolicy policy, co_await versioning_to_report(call));
  if (!policy.has_lock) co_return refuse(kNoLockConfiguration, "the bucket has no object lock");
  XmlWriter xml("ObjectLockConfiguration");
  xml.add("ObjectLockEnabled", "Enabled");
  if (const auto& retention = policy.retention; retention.mode != RetentionMode::none) {
    xml.open("Rule").open("DefaultRetention").add("Mode", mode_name(retention.mode));
    xml.add(retention.days > 0 ? "Days" : "Years", retention.days + retention.years);
  }
  co_return call.xml_response(xml.finish());
}

Reply put_lock_configuration(const Call& call) {
  GODWIT_CO_TRY(const Bucket bucket, co_await bucket_to_configure(call));
  GODWIT_CO_TRY(const Document body, co_await read_document(call));
  GODWIT_CO_TRY(const auto retention, parse_lock_configuration(body.text));
  GODWIT_CO_CHECK(co_await enable_object_lock(bucket, retention));
  co_return call.response();
}

Reply get_retention(const Call& call) {
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  GODWIT_CO_TRY(const auto version, co_await head_lockable(call, object));
  const ObjectLock lock = replica::Label::parse(version.object.info.label).lock;
  const auto [mode, until] = lock.retention;
  if (mode == RetentionMode::none) co_return refuse(kNoSuchLock, "the version has no retention");
  XmlWriter xml("Retention");
  xml.add("Mode", mode_name(mode)).add("RetainUntilDate", timestamp(until));
  co_return call.xml_response(xml.finish());
}

Reply put_retention(const Call& call) {
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  GODWIT_CO_CHECK(co_await head_lockable(call, object));
  GODWIT_CO_TRY(const Document body, co_await read_document(call));
  replica::SetLock change;
  change.bypasses_governance = co_await bypasses_governance(call, call.request.key);
  GODWIT_CO_TRY(change.retention, parse_retention(body.text));
  GODWIT_CO_CHECK(check_future(call, *change.retention));
  GODWIT_CO_CHECK(co_await set_lock(object, change));
  co_return call.response();
}

Reply get_legal_hold(const Call& call) {
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  GODWIT_CO_TRY(const auto version, co_await head_lockable(call, object));
  const ObjectLock lock = replica::Label::parse(version.object.info.label).lock;
  if (!lock.legal_hold) co_return refuse(kNoSuchLock, "the version has no legal hold");
  XmlWriter xml("LegalHold");
  co_return call.xml_response(xml.add("Status", *lock.legal_hold ? "ON" : "OFF").finish());
}

Reply put_legal_hold(const Call& call) {
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  GODWIT_CO_CHECK(co_await head_lockable(call, object));
  GODWIT_CO_TRY(const Document body, co_await read_document(call));
  replica::SetLock change;
  GODWIT_CO_TRY(change.legal_hold, parse_legal_hold(body.text));
  GODWIT_CO_CHECK(co_await set_lock(object, change));
  co_return call.response();
}

S3Task<void> describe_version(const Call& call, const Object& object,
                              const Result<group::ReadResult>& read) {
  if (!read) co_return co_await failed_read(call, object, read.error());
  GODWIT_CO_TRY(const VersioningPolicy policy, co_await local_versioning(object));
  const std::string& label = read->object.info.label;
  if (label.empty() && policy.state == Versioning::off) co_return S3Result<void>();
  call.headers.add("x-amz-version-id", version_of(*read).id);
  const replica::Label parsed = replica::Label::parse(label);
  const bool is_policy_missing = policy.state == Versioning::off && !parsed.is_null;
  if (policy.has_lock || is_policy_missing || parsed.lock != ObjectLock()) {
    const ObjectLock& lock = parsed.lock;
    const auto authorize = [&call](Action action) {
      return call.authorize(action, call.request.bucket, call.request.key);
    };
    const S3Result<void> sees_retention = co_await authorize(iam("GetObjectRetention"));
    const S3Result<void> sees_hold = co_await authorize(iam("GetObjectLegalHold"));
    if (sees_retention && lock.retention.mode != RetentionMode::none) {
      call.headers.add(kLockModeHeader, mode_name(lock.retention.mode));
      call.headers.add(kLockDateHeader, timestamp(lock.retention.until));
    }
    if (sees_hold && lock.legal_hold) {
      call.headers.add(kLegalHoldHeader, *lock.legal_hold ? "ON" : "OFF");
    }
  }
  co_return S3Result<void>();
}

void add_version_header(const Call& call, const Receipt& receipt) {
  const VersionId version = version_of(receipt);
  if (version.id != kNullVersion) call.headers.add("x-amz-version-id", version.id);
}

Reply reply_with_version(const Call& call, const Object& object, S3Task<std::string> work) {
  constexpr Duration kMaxSilence = std::chrono::seconds(25);  // most SDKs wait for 30 s or more
  GODWIT_CO_TRY(const VersioningPolicy policy, co_await local_versioning(object));
  // The AWS SDK for C++ gives up after 3 s, and is better off without the version ID.
  const bool is_patient =
      !call.request.headers.find("user-agent").value_or("").contains("aws-sdk-cpp");
  Silence silence;
  if (policy.state == Versioning::enabled && is_patient) silence.longest = kMaxSilence;
  co_return co_await reply_when_done(call, std::move(work), silence);
}

S3Task<ObjectLock> requested_lock(const Call& call, const Object& object) {
  const auto mode_text = call.request.headers.find(kLockModeHeader);
  const auto date_text = call.request.headers.find(kLockDateHeader);
  const auto hold = call.request.headers.find(kLegalHoldHeader);
  if (!mode_text && !date_text && !hold) co_return ObjectLock();
  GODWIT_CO_CHECK(co_await require_object_lock(object));
  ObjectLock lock;
  const auto authorize = [&call](Action action) {
    return call.authorize(action, call.request.bucket, call.request.key);
  };
  if (hold == "ON") GODWIT_CO_CHECK(co_await authorize(iam("PutObjectLegalHold")));
  if (mode_text || date_text) {
    GODWIT_CO_CHECK(co_await authorize(iam("PutObjectRetention")));
    const auto mode = parse_retention_mode(mode_text.value_or(""));
    const auto until = parse_retention_date(date_text.value_or(""));
    if (!mode || !until) {
      co_return refuse(kInvalidArgument,
                       "x-amz-object-lock-mode must be GOVERNANCE or COMPLIANCE, with an RFC 3339 "
                       "x-amz-object-lock-retain-until-date up to the year 2200");
    }
    lock.retention = Retention{*mode, *until};
    GODWIT_CO_CHECK(check_future(call, lock.retention));
    GODWIT_CO_TRY(lock.retention, co_await permitted_retention(call, object, lock.retention));
  }
  if (hold && *hold != "ON" && *hold != "OFF") {
    co_return refuse(kInvalidArgument, "x-amz-object-lock-legal-hold must be ON or OFF");
  }
  if (hold) lock.legal_hold = *hold == "ON";
  co_return lock;
}

Task<Retention> raise_to_default(const Call& call, const Object& object, Retention retention) {
  if (has_owner_grant(call, iam("PutObjectRetention"))) co_return retention;
  GODWIT_CO_TRY(VersioningPolicy policy, co_await versioning_of(object.bucket));
  if (policy.retention.mode == RetentionMode::none) {
    GODWIT_CO_TRY(policy, co_await local_versioning(object));  // includes an enclosing bucket
  }
  const Retention minimum = policy.retention.starting_at(call.world.wall_now());
  if (minimum.mode == RetentionMode::compliance) retention.mode = minimum.mode;
  retention.until = std::max(retention.until, minimum.until);
  co_return retention;
}

asio::awaitable<bool> bypasses_governance(const Call& call, const std::string& key) {
  const auto header = call.request.headers.find("x-amz-bypass-governance-retention");
  if (!equals_ignoring_case(header.value_or(""), "true")) co_return false;
  const Action action = iam("BypassGovernanceRetention");
  co_return (co_await call.authorize(action, call.request.bucket, key)).has_value();
}

}  // namespace godwit::gateway
