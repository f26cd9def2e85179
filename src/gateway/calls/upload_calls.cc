// The HTTP and XML side of multipart uploads. objects/uploads.h implements the operations.
#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/timestamp.h"
#include "gateway/calls/attribute_calls.h"
#include "gateway/calls/call.h"
#include "gateway/calls/conditions.h"
#include "gateway/calls/encryption_headers.h"
#include "gateway/calls/version_calls.h"
#include "gateway/protocol/object_headers.h"
#include "store/s3/s3_headers.h"

namespace godwit::gateway {
namespace {

constexpr Bytes kMaxPartSize = 5 * kGiB;

/// The multipart upload that a request addresses.
struct OpenUpload {
  Object object;
  UploadId id;
};

S3Task<OpenUpload> resolve_upload(const Call& call) {
  GODWIT_CO_TRY(Object object, co_await resolve_object(call));
  if (object.bucket.encryption.customer_key) confirm_encryption(call);
  UploadId id{object.key, std::string(call.request.parameter("uploadId").value_or(""))};
  co_return OpenUpload{std::move(object), std::move(id)};
}

S3Task<transfer::UploadedPart> send_part(
    const Call& call, const OpenUpload& upload, std::uint32_t number, transfer::Incoming body,
    ChecksumKind verified, std::function<void(const transfer::UploadedPart&)> on_received = {}) {
  GODWIT_CO_TRY(const AdmissionControl::Share stream,
                co_await call.admission.for_upload(call.holder()));
  body.may_buffer = body.size <= AdmissionControl::kMaxExemptSize;
  co_return co_await call.uploads.put_part(upload.object.bucket, upload.id, number, std::move(body),
                                           verified, std::move(on_received));
}

/// Stores the body of an UploadPart, and adds the headers of the response. Returns the document
/// that ends an early response.
S3Task<std::string> receive_part(const Call& call, const OpenUpload& upload, std::uint32_t number) {
  const auto add_headers = [&call](http::Headers& headers, const transfer::UploadedPart& part) {
    confirm_envelope(call, transfer::decode_envelope(part.attributes));
    headers.add("ETag", quoted(part.etag));
    add_checksum(headers, Attributes::decode(part.attributes));
  };
  const auto announce = [&](const auto& part) { add_headers(call.early_headers.emplace(), part); };
  GODWIT_CO_TRY(const transfer::Incoming body, call.payload.incoming());
  GODWIT_CO_TRY(const auto part, co_await send_part(call, upload, number, body,
                                                    call.payload.checksum().kind, announce));
  add_headers(call.headers, part);
  co_return XmlWriter("UploadPartResult").finish();
}

/// Makes one attempt of `copy_into`.
S3Task<transfer::UploadedPart> try_part_copy(const Call& call, const OpenUpload& upload,
                                             std::uint32_t number, std::optional<ByteRange> range,
                                             const Bucket* destination) {
  GODWIT_CO_TRY(const OpenSource open, co_await open_copy_source(call, range, destination));
  const GetResult& source = open.object;
  const ByteRange copied = range.value_or(ByteRange{0, source.info.size});
  if (copied.offset + copied.size > source.info.size) {
    co_return refuse(kInvalidRange, fmt::format("the source has {} bytes", source.info.size));
  }
  if (copied.size > kMaxPartSize) co_return refuse(kEntityTooLarge, "a part is over 5 GiB");
  if (open.origin)
    co_return co_await call.uploads.copy_part(upload.object.bucket, upload.id, number,
                                              *open.origin);
  const transfer::Incoming body{.body = source.body.get(), .size = copied.size};
  co_return co_await send_part(call, upload, number, body, ChecksumKind::none);
}

S3Task<std::string> copy_part(const Call& call, const OpenUpload& upload, std::uint32_t number) {
  std::optional<ByteRange> range;
  if (const auto text = call.request.headers.find("x-amz-copy-source-range")) {
    const auto requested = parse_range(*text);
    if (!requested || !requested->first || text->ends_with('-')) {
      co_return refuse(kInvalidArgument, "x-amz-copy-source-range is not bytes=FIRST-LAST");
    }
    range = ByteRange{*requested->first, requested->size};
  }
  const auto attempt = [&](const Bucket* destination) {
    return try_part_copy(call, upload, number, range, destination);
  };
  GODWIT_CO_TRY(const auto part,
                co_await copy_into<transfer::UploadedPart>(call, upload.object.bucket, attempt));
  confirm_envelope(call, transfer::decode_envelope(part.attributes));
  XmlWriter xml("CopyPartResult");
  xml.add("LastModified", timestamp(call.world.wall_now())).add("ETag", quoted(part.etag));
  add_checksum(xml, Attributes::decode(part.attributes));
  co_return xml.finish();
}

S3Task<std::string> complete(const Call& call, const OpenUpload& upload, Completion request) {
  GODWIT_CO_TRY(request.checksum, declared_checksum(call.request));
  GODWIT_CO_TRY(request.is_composite, requests_composite(call.request));
  request.precondition = [&] { return write_precondition(call, upload.object); };
  // The default period starts with the object, which can be days younger than the upload.
  request.final_retention = [&](Retention own) {
    return raise_to_default(call, upload.object, own);
  };
  if (const auto declared = call.request.headers.find("x-amz-mp-object-size")) {
    request.size = s3::to_size(*declared);
    if (!request.size) co_return refuse(kInvalidRequest, "x-amz-mp-object-size is not a number");
  }
  const auto result = co_await call.uploads.complete(upload.object.bucket, upload.id, request);
  if (!result) GODWIT_CO_CHECK(co_await explain_refusal(call, upload.object, result.error()));
  const CompletedUpload& completed = *result;
  const Receipt& receipt = completed.receipt;
  add_version_header(call, receipt);
  confirm_envelope(call, completed.checksum.envelope);
  XmlWriter xml("CompleteMultipartUploadResult");
  xml.add("Location", call.request.raw_path).add("Bucket", call.request.bucket);
  xml.add("Key", call.request.key).add("ETag", quoted(receipt.etag));
  add_checksum(xml, completed.checksum);
  add_checksum_type(xml, completed.checksum);
  co_return xml.finish();
}

/// Returns the uploads after `key-marker` and `upload-id-marker`, sorted, as the client sees them.
std::vector<UploadId> uploads_after_markers(const Request& request, const Bucket& bucket,
                                            std::vector<UploadId> uploads) {
  const std::string_view key_marker = request.parameter("key-marker").value_or("");
  const std::string_view id_marker = request.parameter("upload-id-marker").value_or("");
  for (UploadId& upload : uploads) upload.key.erase(0, bucket.prefix.size());
  std::erase_if(uploads, [&](const UploadId& upload) {
    return upload.key < key_marker ||
           (upload.key == key_marker && (id_marker.empty() || upload.id <= id_marker));
  });
  std::ranges::sort(uploads, {},
                    [](const UploadId& upload) { return std::tie(upload.key, upload.id); });
  return uploads;
}

void add_initiator_and_owner(XmlWriter& xml) {
  xml.open("Initiator").add("ID", "godwit").add("DisplayName", "godwit").close();
  add_owner(xml);
}

void add_uploads(XmlWriter& xml, const Request& request, const PageQuery& query,
                 const std::vector<UploadId>& uploads) {
  std::string_view last_prefix = query.after;
  std::size_t count = 0;
  UploadId last;
  bool is_truncated = false;
  for (const UploadId& upload : uploads) {
    const std::string_view common = query.common_prefix(upload.key);
    if (!common.empty() && common <= last_prefix) continue;
    is_truncated = count++ == query.max_entries;
    if (is_truncated) break;
    if (common.empty()) {
      xml.open("Upload")
          .add("Key", encode_listed_name(request, upload.key))
          .add("UploadId", upload.id);
      add_initiator_and_owner(xml);
      xml.add("StorageClass", "STANDARD").add("Initiated", timestamp(upload.started)).close();
      last = upload;
    } else {
      xml.open("CommonPrefixes").add("Prefix", encode_listed_name(request, common)).close();
      last = {std::string(common)};
      last_prefix = common;
    }
  }
  xml.add("NextKeyMarker", encode_listed_name(request, last.key))
      .add("NextUploadIdMarker", last.id);
  xml.flag("IsTruncated", is_truncated);
}

}  // namespace

Reply create_upload(const Call& call) {
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  GODWIT_CO_TRY(WriteParams options, co_await new_object_options(call, object));
  GODWIT_CO_TRY(const Attributes checksum, upload_checksum(call.request));
  options.attributes = checksum.encode();
  GODWIT_CO_TRY(const std::string id,
                co_await call.uploads.create(object.bucket, object.key, options));
  if (checksum.kind != ChecksumKind::none) {
    call.headers.add("x-amz-checksum-algorithm", std::string(checksum_name(checksum.kind)));
    call.headers.add("x-amz-checksum-type", std::string(checksum_type(checksum)));
  }
  XmlWriter xml("InitiateMultipartUploadResult");
  xml.add("Bucket", call.request.bucket).add("Key", call.request.key);
  xml.add("UploadId", id);
  co_return call.xml_response(xml.finish());
}

Reply put_part(const Call& call) {
  GODWIT_CO_TRY(const std::uint32_t number, requested_part(call.request));
  if (number == 0) co_return refuse(kInvalidArgument, "partNumber is missing");
  GODWIT_CO_TRY(const OpenUpload upload, co_await resolve_upload(call));
  if (call.request.headers.find("x-amz-copy-source")) {
    call.record.operation = "UploadPartCopy";
    co_return co_await reply_when_done(call, copy_part(call, upload, number));
  }
  const Silence silence{.with_headers = std::chrono::seconds(2), .longest = Duration::max()};
  // Few clients look for an error in this body, so a failure leaves an early response incomplete.
  GODWIT_CO_TRY(const std::string document,
                co_await with_heartbeats(call, receive_part(call, upload, number), silence));
  // Ignore a send failure: the client has disconnected, so nobody is left to notify.
  if (call.exchange.has_responded()) {
    if (co_await call.exchange.send(as_bytes(document))) std::ignore = co_await call.exchange.end();
  }
  co_return call.response();
}

Reply list_parts(const Call& call) {
  GODWIT_CO_TRY(const Bytes after, integer_parameter(call.request, "part-number-marker", 0));
  GODWIT_CO_TRY(Bytes max_entries, integer_parameter(call.request, "max-parts", kMaxPageSize));
  max_entries = std::min<Bytes>(max_entries, kMaxPageSize);
  GODWIT_CO_TRY(const OpenUpload upload, co_await resolve_upload(call));
  GODWIT_CO_TRY(UploadParts listed, co_await Uploads::parts(upload.object.bucket, upload.id));
  auto& [parts, checksum] = listed;
  std::erase_if(parts, [after](const auto& part) { return part.number <= after; });
  XmlWriter xml("ListPartsResult");
  xml.add("Bucket", call.request.bucket).add("Key", call.request.key);
  xml.add("UploadId", call.request.parameter("uploadId").value_or(""));
  xml.add("StorageClass", "STANDARD").add("PartNumberMarker", after).add("MaxParts", max_entries);
  xml.flag("IsTruncated", parts.size() > max_entries);
  if (parts.size() > max_entries) parts.resize(max_entries);
  xml.add("NextPartNumberMarker", parts.empty() ? after : parts.back().number);
  add_initiator_and_owner(xml);
  if (checksum.kind != ChecksumKind::none) {
    xml.add("ChecksumAlgorithm", checksum_name(checksum.kind));
    xml.add("ChecksumType", checksum_type(checksum));
  }
  for (const transfer::UploadedPart& part : parts) {
    xml.open("Part").add("PartNumber", part.number).add("LastModified", timestamp(part.modified));
    add_checksum(xml, Attributes::decode(part.attributes));
    xml.add("ETag", quoted(part.etag)).add("Size", part.size).close();
  }
  co_return call.xml_response(xml.finish());
}

Reply complete_upload(const Call& call) {
  GODWIT_CO_TRY(const OpenUpload upload, co_await resolve_upload(call));
  GODWIT_CO_TRY(const Document body, co_await read_document(call));
  GODWIT_CO_TRY(Completion request, parse_completion(body.text));
  auto work = complete(call, upload, std::move(request));
  co_return co_await reply_with_version(call, upload.object, std::move(work));
}

Reply abort_upload(const Call& call) {
  GODWIT_CO_TRY(const OpenUpload upload, co_await resolve_upload(call));
  GODWIT_CO_CHECK(co_await call.uploads.abort(upload.object.bucket, upload.id));
  co_return call.response(204);
}

Reply list_uploads(const Call& call) {
  const Request& request = call.request;
  GODWIT_CO_TRY(const Bucket bucket, co_await call.bucket());
  GODWIT_CO_TRY(const Bytes max_entries, integer_parameter(request, "max-uploads", kMaxPageSize));
  GODWIT_CO_TRY(PageQuery query, page_query_of(request, "key-marker"));
  query.max_entries = std::min<std::size_t>(max_entries, kMaxPageSize);
  GODWIT_CO_TRY(auto all, co_await Uploads::list(bucket, bucket.prefix + query.prefix));
  XmlWriter xml("ListMultipartUploadsResult");
  xml.add("Bucket", request.bucket).add("Prefix", encode_listed_name(request, query.prefix));
  xml.add("KeyMarker", encode_listed_name(request, query.after))
      .add("MaxUploads", query.max_entries);
  if (request.query.contains("encoding-type")) xml.add("EncodingType", "url");
  add_uploads(xml, request, query, uploads_after_markers(request, bucket, std::move(all)));
  co_return call.xml_response(xml.finish());
}

}  // namespace godwit::gateway
