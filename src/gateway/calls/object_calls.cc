#include <fmt/format.h>

#include <utility>

#include "base/timestamp.h"
#include "gateway/admission/download.h"
#include "gateway/calls/attribute_calls.h"
#include "gateway/calls/call.h"
#include "gateway/calls/conditions.h"
#include "gateway/calls/encryption_headers.h"
#include "gateway/calls/tag_calls.h"
#include "gateway/calls/version_calls.h"
#include "gateway/calls/web_calls.h"
#include "gateway/protocol/object_headers.h"
#include "world/signal.h"

namespace godwit::gateway {
namespace {

constexpr Bytes kMaxCopySize = 5 * kGiB;
constexpr S3Code kSourceReplaced{409, "ConditionalRequestConflict"};

/// Returns true if `If-Range` does not match, so the whole object must be sent (RFC 9110 §13.1.5).
bool is_if_range_stale(const Request& request, const ObjectInfo& object) {
  const auto version = request.headers.find("if-range");
  return version && *version != quoted(object.etag) && *version != http::http_date(object.modified);
}

/// Returns true if `directive` is REPLACE: the copy takes its metadata or tags from the request.
S3Result<bool> replaces(const Request& request, const std::string& directive) {
  const std::string_view value = request.headers.find(directive).value_or("COPY");
  if (value == "COPY" || value == "REPLACE") return value == "REPLACE";
  return refuse(kInvalidArgument, directive + " must be COPY or REPLACE");
}

/// Rejects a copy of an object onto itself that would change nothing, as S3 does.
S3Result<void> check_copy_has_effect(const Request& request) {
  const http::Headers& headers = request.headers;
  GODWIT_TRY(const ObjectName source,
             parse_copy_source(headers.find("x-amz-copy-source").value_or("")));
  if (source.bucket != request.bucket || source.key != request.key || source.version_id) return {};
  for (const char* const name : {"x-amz-acl", "x-amz-checksum-algorithm", "x-amz-storage-class"}) {
    if (headers.find(name)) return {};
  }
  return refuse(kInvalidRequest,
                "to copy an object onto itself, set x-amz-metadata-directive to REPLACE");
}

/// Returns the attributes of a copy. A copy has no parts, so a composite checksum is computed
/// again.
S3Result<Attributes> attributes_of_copy(const Call& call, const ObjectInfo& source) {
  const Attributes original = Attributes::decode(source.attributes);
  Attributes copy{.request = request_token(call)};
  GODWIT_TRY(copy.kind, requested_algorithm(call.request));
  if (copy.kind == ChecksumKind::none) copy.kind = original.kind;
  if (copy.kind == original.kind && !original.is_composite) copy.digest = original.digest;
  const bool has_part_crcs = original.is_composite && is_crc(original.kind) &&
                             !original.parts.empty() && !original.parts.front().digest.empty();
  if (copy.kind == original.kind && has_part_crcs)
    copy.digest = combined_crc(copy.kind, original.parts);
  return copy;
}

S3Task<Receipt> put_admitted(const Call& call, const Object& object, transfer::Incoming body,
                             const WriteParams& options) {
  GODWIT_CO_TRY(const AdmissionControl::Share admission,
                co_await call.admission.for_put(call.holder(), body));
  const Context context = object.bucket.operation_context(body.size.value_or(0));
  co_return co_await object.put(context, body, options);
}

/// Makes one attempt of `copy_into`.
S3Task<WrittenObject> try_copy(const Call& call, const Object& object, WriteParams& options,
                               const Bucket* destination) {
  GODWIT_CO_TRY(options.expected, co_await write_precondition(call, object));
  GODWIT_CO_TRY(const bool has_metadata, replaces(call.request, "x-amz-metadata-directive"));
  GODWIT_CO_TRY(const bool has_tags, replaces(call.request, "x-amz-tagging-directive"));
  GODWIT_CO_TRY(const OpenSource open, co_await open_copy_source(call, std::nullopt, destination));
  const bool changes_key = object.bucket.encrypts() || has_customer_key(call.request);
  if (!has_metadata && !has_tags && !changes_key)
    GODWIT_CO_CHECK(check_copy_has_effect(call.request));
  const GetResult& source = open.object;
  if (source.info.size > kMaxCopySize) {
    co_return refuse(kInvalidRequest, "the source is over 5 GiB: copy it in parts");
  }
  auto tags = has_tags ? options.metadata.tags : source.info.metadata.tags;
  if (!has_tags && !tags.empty()) {
    // Inherited tags can publish or expire the copy, just like tags in the request.
    const Action tagging = iam("PutObjectTagging").implied();
    GODWIT_CO_CHECK(co_await call.authorize(tagging, call.request.bucket, call.request.key));
    GODWIT_CO_CHECK(authorize_new_tags(call, tags));
  }
  if (!has_metadata) options.metadata = source.info.metadata;
  options.metadata.tags = std::move(tags);
  // A copy never inherits the storage class or the ACL of its source.
  GODWIT_CO_CHECK(apply_storage_class(call.request, options.metadata));
  GODWIT_CO_CHECK(co_await apply_requested_acl(call, object, options.metadata));
  GODWIT_CO_TRY(Attributes attributes, attributes_of_copy(call, source.info));
  options.attributes = attributes.encode();
  transfer::Incoming body{.size = source.info.size, .s3_etag = true, .origin = open.origin};
  if (open.origin && attributes.awaits_digest())
    co_return fail(Code::unsupported, "the checksum of the copy needs its bytes");
  std::optional<transfer::ChecksummedBody> hashed;
  if (!open.origin) {
    body.body = &hashed.emplace(call.world, *source.body,
                                attributes.awaits_digest() ? attributes.kind : ChecksumKind::none);
    body.digest = [&hashed] { return hashed->digest(); };
  }
  // A copy onto its own source would otherwise undo a write that has come in between.
  const bool expects_source = open.own_version && !options.expected &&
                              object.bucket.group->local_view().has_single_writer();
  if (expects_source) options.expected = Expected{open.own_version};
  S3Result<Receipt> written = co_await put_admitted(call, object, std::move(body), options);
  if (expects_source && !written && written.error().code == kPreconditionFailed)
    co_return refuse(kSourceReplaced, "the object keeps changing during its copy: try again");
  GODWIT_CO_TRY(Receipt receipt, std::move(written));
  if (attributes.awaits_digest()) attributes.digest = hashed->digest();
  co_return WrittenObject{std::move(receipt), std::move(attributes), source.info.size};
}

/// Writes the object of a CopyObject.
S3Task<WrittenObject> write_copy(const Call& call, const Object& object, WriteParams& options) {
  constexpr int kMaxAttempts = 4;
  const WriteParams requested = options;
  const http::Headers common = call.headers;
  const auto copy = [&](const Bucket* destination) {
    return try_copy(call, object, options = requested, destination);
  };
  for (int attempt = 1;; ++attempt) {
    auto written = co_await copy_into<WrittenObject>(call, object.bucket, copy);
    if (written || written.error().code != kSourceReplaced || attempt == kMaxAttempts)
      co_return written;
    call.headers = common;
  }
}

/// Writes the object of a PutObject.
S3Task<WrittenObject> write_payload(const Call& call, const Object& object, WriteParams& options) {
  GODWIT_CO_TRY(options.expected, co_await write_precondition(call, object));
  GODWIT_CO_TRY(transfer::Incoming body, call.payload.incoming());
  Attributes attributes = call.payload.checksum();
  attributes.request = request_token(call);
  options.attributes = attributes.encode();
  const Bytes size = body.size.value_or(0);
  GODWIT_CO_TRY(Receipt receipt, co_await put_admitted(call, object, std::move(body), options));
  co_return WrittenObject{std::move(receipt), call.payload.checksum(), size};
}

/// Runs `write`, recognises a retry, and adds the headers that describe the new version.
S3Task<WrittenObject> write_object(const Call& call, const Object& object,
                                   decltype(write_copy)* write) {
  GODWIT_CO_TRY(WriteParams && options, co_await new_object_options(call, object));
  S3Result<WrittenObject> written = co_await write(call, object, options);
  if (!written) written = co_await find_earlier_attempt(call, object, written.error());
  if (!written) co_return written;
  add_version_header(call, written->receipt);
  add_expiration_header(call, object, written->receipt.version.time.wall(), written->size,
                        options.metadata.tags);
  co_return written;
}

S3Task<std::string> copy_object(const Call& call, const Object& object) {
  GODWIT_CO_TRY(const WrittenObject copy, co_await write_object(call, object, write_copy));
  XmlWriter xml("CopyObjectResult");
  xml.add("LastModified", timestamp(copy.receipt.version.time.wall()));
  xml.add("ETag", quoted(copy.receipt.etag));
  add_checksum(xml, copy.checksum);
  add_checksum_type(xml, copy.checksum);
  co_return xml.finish();
}

constexpr std::string_view kReplicationStatus = "x-amz-replication-status";

/// Adds the replication status of `read`. Unknown progress counts as pending.
asio::awaitable<void> add_replication_status(const Object& object, const group::ReadResult& read,
                                             http::Headers& headers) {
  const group::LocalView& view = object.bucket.group->local_view();
  Result<bool> is_complete = view.is_all_replicated();
  if (!*is_complete)
    is_complete = co_await view.is_replicated(object.bucket.operation_context(), object.key,
                                              read.version.time, read.object.info.label);
  headers.add(kReplicationStatus, is_complete.value_or(false) ? "COMPLETED" : "PENDING");
}

/// Serves a GET or a HEAD. Returns nullopt, with the object closed, if `download` has to wait.
S3Task<std::optional<http::ServerResponse>> try_get_object(const Call& call, Download& download) {
  const Request& request = call.request;
  GODWIT_CO_TRY(const Object& object, co_await resolve_object(call));
  // The deadline applies only to the first byte. The client may read the body at its own pace.
  const CancelScope until_disconnect(object.bucket.context, call.exchange.abandoned());
  const Context& context = until_disconnect.context();
  call.exchange.set_response_deadline(object.bucket.operation_context().deadline());
  const bool is_head = request.method == "HEAD";
  auto requested = parse_range(request.headers.find("range").value_or(""));
  GODWIT_CO_TRY(const std::uint32_t part, requested_part(request));
  const auto read = [&] {
    if (is_head) return object.head(context);
    return part > 0 ? open_part(context, object, part) : object.open(context, requested);
  };
  Result<group::ReadResult> found = co_await read();
  if (found && requested && is_if_range_stale(request, found->object.info)) {
    requested.reset();
    found->object.body.reset();
    found = co_await read();
  }
  if (found && call.authorized_version && found->version != *call.authorized_version) {
    GODWIT_CO_CHECK(co_await authorize_by_version(call, iam("GetObject"), object, *found));
  }
  if (found && involves_key(object.bucket, found->object.info))
    GODWIT_CO_CHECK(co_await check_read_key(call, object, found->object.info));
  GODWIT_CO_CHECK(co_await describe_version(call, object, found));
  GetResult& got = found->object;
  if (has_tag_changes(object.bucket)) {
    GODWIT_CO_TRY(got.info.metadata.tags, co_await local_tags_of(object, *found));
  }
  add_expiration_header(call, object, got.info.modified, got.info.size, got.info.metadata.tags);
  const ConditionResult conditions = evaluate_conditions(request.headers, "", got.info);
  if (conditions == ConditionResult::failed)
    co_return refuse(kPreconditionFailed, "a precondition failed");
  http::ServerResponse response = call.response(conditions == ConditionResult::met ? 200 : 304);
  add_object_headers(got.info, request, response.headers);
  if (conditions == ConditionResult::not_modified) co_return response;
  if (object.bucket.group->local_view().has_several_stores())
    co_await add_replication_status(object, *found, response.headers);
  Bytes size = got.info.size;
  if (part > 0) {
    GODWIT_CO_TRY(const ByteRange range, range_of_part(got.info, part));
    if (range.size > 0) requested = RequestedRange{range.offset, range.size};
    if (range.size == 0) size = 0;  // Content-Range cannot describe an empty part
  }
  if (part > 0 || !requested) add_attribute_headers(got.info, request, part, response.headers);
  if (requested) {
    const auto range = requested->within(size);
    if (!range) co_return refuse(kInvalidRange, fmt::format("the object has {} bytes", size));
    response.status = 206;
    response.headers.add("Content-Range", fmt::format("bytes {}-{}/{}", range->offset,
                                                      range->offset + range->size - 1, size));
    size = range->size;
  }
  if (is_head) co_return co_await download.send_head(std::move(response), size);
  if (!got.body) co_return response;
  if (!download.try_reserve(Download::source_of(got), size)) co_return std::nullopt;
  download.store = found->from;
  auto sent = co_await download.send_body(std::move(response), *got.body, size);
  call.record.bytes_sent = download.bytes_streamed;
  co_return sent;
}

}  // namespace

Reply get_object(const Call& call) {
  Download download{call.admission, call.holder()};
  const http::Headers common = call.headers;
  GODWIT_CO_TRY(auto response, co_await try_get_object(call, download));
  // A forwarded request would hold a connection between the nodes, so its sender queues it.
  if (!response && !call.is_forwarded) {
    call.headers = common;
    GODWIT_CO_CHECK(co_await download.wait());
    GODWIT_CO_TRY(response, co_await try_get_object(call, download));
  }
  if (!response) co_return refuse(kSlowDown, "too many large objects are being read");
  co_return *std::move(response);
}

S3Task<WriteParams> new_object_options(const Call& call, const Object& object) {
  WriteParams options;
  GODWIT_CO_TRY(options.metadata, metadata_of(call.request));
  GODWIT_CO_CHECK(authorize_new_tags(call, options.metadata.tags));
  GODWIT_CO_TRY(options.lock, co_await requested_lock(call, object));
  GODWIT_CO_CHECK(co_await apply_requested_acl(call, object, options.metadata));
  if (object.bucket.encrypts()) confirm_encryption(call);
  co_return options;
}

Reply put_object(const Call& call) {
  GODWIT_CO_TRY(const Object& object, co_await resolve_object(call));
  if (call.request.headers.find("x-amz-copy-source")) {
    call.record.operation = "CopyObject";
    co_return co_await reply_with_version(call, object, copy_object(call, object));
  }
  GODWIT_CO_TRY(const WrittenObject written, co_await write_object(call, object, write_payload));
  add_checksum_type(call.headers, written.checksum);
  co_return call.upload_response(written.receipt.etag, written.checksum);
}

}  // namespace godwit::gateway
