// Multipart uploads. The gateway keeps no state: each upload is a native upload on the store that
// accepts writes, and the client's upload ID combines the store's name and the store's upload ID.
#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/timestamp.h"
#include "gateway/call.h"
#include "gateway/object_headers.h"
#include "store/etag.h"
#include "store/objects.h"
#include "store/s3/s3_headers.h"

namespace godwit::gateway {
namespace {

/// Minimum size of every part except the last. Enforced even if the receiving store allows smaller
/// parts, because replication uses the same part sizes on the other stores.
constexpr Bytes kMinPartSize = 5 * kMiB;
constexpr Bytes kMaxPartSize = 5 * kGiB;

/// The multipart upload that a request addresses.
struct OpenUpload {
  Object object;
  group::UploadStore destination;
  UploadId id;  ///< the store's own ID
};

std::string client_upload_id(const std::string& store, const UploadId& upload) {
  return to_hex(as_bytes(fmt::format("{}/{}", store, upload.id)));
}

template <class T>
S3Result<T> map_missing_upload(Result<T> result) {
  return map_error(std::move(result), Code::not_found, kNoSuchUpload);
}

S3Task<OpenUpload> resolve_upload(const Call& call) {
  GODWIT_CO_TRY(Object object, co_await resolve_object(call));
  const std::string id = from_hex(call.request.parameter("uploadId").value_or("")).value_or("");
  const std::size_t slash = id.find('/');
  if (slash == std::string::npos || slash == 0 || id.ends_with('/')) {
    co_return refuse(kNoSuchUpload, "there is no such upload");
  }
  const Context context = object.bucket.operation_context();
  const std::string store = id.substr(0, slash);
  auto found = co_await object.bucket.group->uploads(context, store);
  if (!found && found.error().code() == Code::not_found) {
    co_return refuse(kNoSuchUpload,
                     fmt::format("the upload's store, '{}', no longer accepts writes", store));
  }
  GODWIT_CO_TRY(group::UploadStore destination, std::move(found));
  UploadId upload{object.key, id.substr(slash + 1)};
  co_return OpenUpload{std::move(object), std::move(destination), std::move(upload)};
}

S3Task<std::vector<PartInfo>> parts_of(const OpenUpload& upload) {
  const Context context = upload.object.bucket.operation_context();
  co_return map_missing_upload(co_await upload.destination.multipart->parts(context, upload.id));
}

S3Task<PartInfo> send_part(const Call& call, const OpenUpload& upload, std::uint32_t number,
                           Upload part) {
  GODWIT_CO_TRY(const AdmissionControl::Share stream,
                co_await call.admission.for_upload(call.holder()));
  const Context context = upload.object.bucket.operation_context(part.size);
  const PartPosition position{number, PartPosition::kAnyOffset};
  co_return map_missing_upload(
      co_await upload.destination.multipart->put_part(context, upload.id, position, part));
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
  GODWIT_CO_TRY(const OpenSource open, co_await open_copy_source(call, range));
  const GetResult& source = open.object;
  const ByteRange copied = range.value_or(ByteRange{0, source.info.size});
  if (copied.offset + copied.size > source.info.size) {
    co_return refuse(kInvalidRange, fmt::format("the source has {} bytes", source.info.size));
  }
  if (copied.size > kMaxPartSize) co_return refuse(kEntityTooLarge, "a part is over 5 GiB");
  const Upload body{source.body.get(), copied.size};
  GODWIT_CO_TRY(const PartInfo part, co_await send_part(call, upload, number, body));
  XmlWriter xml("CopyPartResult");
  xml.add("LastModified", timestamp(call.world.wall_now())).add("ETag", quoted(part.etag));
  co_return xml.finish();
}

/// Validates the client's part list against the uploaded parts and fills in the sizes.
S3Result<void> match_parts(std::vector<PartInfo>& requested,
                           const std::vector<PartInfo>& uploaded_parts) {
  for (PartInfo& part : requested) {
    const std::string name = fmt::format("part {}", part.number);
    const auto match = std::ranges::lower_bound(uploaded_parts, part.number, {}, &PartInfo::number);
    if (match == uploaded_parts.end() || match->number != part.number || match->etag != part.etag) {
      return refuse(kInvalidPart, name + " was not uploaded, or its ETag does not match");
    }
    part.size = match->size;
    if (part.size < kMinPartSize && &part != &requested.back()) {
      return refuse(kEntityTooSmall, name + " is under 5 MiB and is not the last part");
    }
  }
  return {};
}

/// Creates the object from `parts`, and returns its ETag.
S3Task<std::string> assemble(const Call& call, const OpenUpload& upload,
                             std::vector<PartInfo> parts) {
  GODWIT_CO_TRY(const std::vector<PartInfo> uploaded_parts, co_await parts_of(upload));
  GODWIT_CO_CHECK(match_parts(parts, uploaded_parts));
  const transfer::Uploaded uploaded{upload.destination.store, upload.id, std::move(parts)};
  const transfer::Incoming body{.size = uploaded.size(), .uploaded = &uploaded};
  const auto declared = call.request.headers.find("x-amz-mp-object-size");
  if (declared && s3::to_size(*declared) != body.size) {
    co_return refuse(kInvalidRequest,
                     "the total size of the parts does not match x-amz-mp-object-size");
  }
  WriteOptions options;
  GODWIT_CO_TRY(options.expected, co_await write_precondition(call, upload.object));
  GODWIT_CO_TRY(const Receipt receipt, co_await write_object(upload.object, body, options));
  co_return receipt.etag;
}

/// Completes an upload. A client that has lost the response sends the request again, so the request
/// also succeeds if the upload is gone and the object consists of exactly these parts.
S3Task<std::string> complete(const Call& call, const OpenUpload& upload,
                             std::vector<PartInfo> parts) {
  const std::optional<std::string> expected = compose_etag(parts);
  S3Result<std::string> etag = co_await assemble(call, upload, std::move(parts));
  const Bucket& bucket = upload.object.bucket;
  // An uncommitted object may be left from a completion that failed for lack of copies.
  if (!etag && etag.error().code == kNoSuchUpload && bucket.reads_only_committed) {
    const Context context = bucket.operation_context();
    const Result<Head> head = co_await bucket.group->head(context, upload.object.key, bucket.reads);
    if (!head && head.error().code() != Code::not_found)
      co_return std::unexpected<S3Error>(head.error());
    if (head && head->info.etag == expected) etag = head->info.etag;
  }
  GODWIT_CO_CHECK(etag);
  XmlWriter xml("CompleteMultipartUploadResult");
  xml.add("Location", call.request.raw_path).add("Bucket", call.request.bucket);
  xml.add("Key", call.request.key).add("ETag", quoted(*etag));
  co_return xml.finish();
}

/// Returns the uploads after `key-marker` and `upload-id-marker`, sorted, as the client sees them.
std::vector<UploadId> uploads_after_markers(const Request& request, const Bucket& bucket,
                                            const std::string& store,
                                            std::vector<UploadId> uploads) {
  const std::string_view key_marker = request.parameter("key-marker").value_or("");
  const std::string_view id_marker = request.parameter("upload-id-marker").value_or("");
  std::erase_if(uploads, [](const UploadId& upload) { return upload.key.starts_with(kOwnKeys); });
  for (UploadId& upload : uploads) {
    upload.id = client_upload_id(store, upload);
    upload.key.erase(0, bucket.prefix.size());
  }
  std::erase_if(uploads, [&](const UploadId& upload) {
    return upload.key < key_marker ||
           (upload.key == key_marker && (id_marker.empty() || upload.id <= id_marker));
  });
  std::ranges::sort(uploads, {},
                    [](const UploadId& upload) { return std::tie(upload.key, upload.id); });
  return uploads;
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
  PutOptions options{.s3_etag = true};
  GODWIT_CO_TRY(options.metadata, metadata_of(call.request));
  const Context context = object.bucket.operation_context();
  const std::string any_store;
  GODWIT_CO_TRY(const group::UploadStore destination,
                co_await object.bucket.group->uploads(context, any_store));
  GODWIT_CO_TRY(const UploadId upload,
                co_await destination.multipart->create(context, object.key, options));
  XmlWriter xml("InitiateMultipartUploadResult");
  xml.add("Bucket", call.request.bucket).add("Key", call.request.key);
  xml.add("UploadId", client_upload_id(destination.store, upload));
  co_return call.xml_response(xml.finish());
}

Reply put_part(const Call& call) {
  GODWIT_CO_TRY(const Bytes declared, integer_parameter(call.request, "partNumber", 0));
  if (declared < 1 || declared > kMaxPartNumber)
    co_return refuse(kInvalidArgument, "partNumber must be from 1 to 10,000");
  const auto number = static_cast<std::uint32_t>(declared);
  GODWIT_CO_TRY(const OpenUpload upload, co_await resolve_upload(call));
  if (call.request.headers.find("x-amz-copy-source")) {
    call.record.operation = "UploadPartCopy";
    co_return co_await reply_when_done(call, copy_part(call, upload, number));
  }
  GODWIT_CO_TRY(const Bytes size, call.payload.size());
  const Upload body{&call.payload, size};
  GODWIT_CO_TRY(const PartInfo part, co_await send_part(call, upload, number, body));
  co_return call.upload_response(part.etag);
}

Reply list_parts(const Call& call) {
  GODWIT_CO_TRY(const Bytes after, integer_parameter(call.request, "part-number-marker", 0));
  GODWIT_CO_TRY(Bytes max_entries, integer_parameter(call.request, "max-parts", kMaxPageSize));
  max_entries = std::min<Bytes>(max_entries, kMaxPageSize);
  GODWIT_CO_TRY(const OpenUpload upload, co_await resolve_upload(call));
  GODWIT_CO_TRY(std::vector<PartInfo> parts, co_await parts_of(upload));
  std::erase_if(parts, [after](const PartInfo& part) { return part.number <= after; });
  XmlWriter xml("ListPartsResult");
  xml.add("Bucket", call.request.bucket).add("Key", call.request.key);
  xml.add("UploadId", call.request.parameter("uploadId").value_or(""));
  xml.add("StorageClass", "STANDARD").add("PartNumberMarker", after).add("MaxParts", max_entries);
  xml.flag("IsTruncated", parts.size() > max_entries);
  if (parts.size() > max_entries) parts.resize(max_entries);
  xml.add("NextPartNumberMarker", parts.empty() ? after : parts.back().number);
  // Clients require an upload time for each part. Stores report none, so send the current time.
  const std::string now = timestamp(call.world.wall_now());
  for (const PartInfo& part : parts) {
    xml.open("Part").add("PartNumber", part.number).add("LastModified", now);
    xml.add("ETag", quoted(part.etag)).add("Size", part.size).close();
  }
  co_return call.xml_response(xml.finish());
}

Reply complete_upload(const Call& call) {
  if (call.payload.has_checksum()) {
    co_return refuse(kNotImplemented,
                     "godwit supports part checksums but not full-object checksums");
  }
  GODWIT_CO_TRY(const OpenUpload upload, co_await resolve_upload(call));
  GODWIT_CO_TRY(const Document body, co_await read_document(call));
  GODWIT_CO_TRY(std::vector<PartInfo> parts, parse_completion(body.text));
  auto work = complete(call, upload, std::move(parts));
  co_return co_await reply_when_done(call, std::move(work));
}

Reply abort_upload(const Call& call) {
  GODWIT_CO_TRY(const OpenUpload upload, co_await resolve_upload(call));
  // Check that the upload exists: a store's abort succeeds for a missing upload or a wrong key.
  GODWIT_CO_CHECK(co_await parts_of(upload));
  const Context context = upload.object.bucket.operation_context();
  GODWIT_CO_CHECK(co_await upload.destination.multipart->abort(context, upload.id));
  co_return call.response(204);
}

Reply list_uploads(const Call& call) {
  const Request& request = call.request;
  GODWIT_CO_TRY(const Bucket bucket, co_await call.bucket());
  GODWIT_CO_TRY(const Bytes max_entries, integer_parameter(request, "max-uploads", kMaxPageSize));
  const PageQuery query{.prefix = std::string(request.parameter("prefix").value_or("")),
                        .delimiter = std::string(request.parameter("delimiter").value_or("")),
                        .after = std::string(request.parameter("key-marker").value_or("")),
                        .max_entries = std::min<std::size_t>(max_entries, kMaxPageSize)};
  const Context context = bucket.operation_context();
  const std::string any_store;
  GODWIT_CO_TRY(const group::UploadStore destination,
                co_await bucket.group->uploads(context, any_store));
  GODWIT_CO_TRY(auto all,
                co_await destination.multipart->list(context, bucket.prefix + query.prefix));
  XmlWriter xml("ListMultipartUploadsResult");
  xml.add("Bucket", request.bucket).add("Prefix", encode_listed_name(request, query.prefix));
  xml.add("KeyMarker", encode_listed_name(request, query.after))
      .add("MaxUploads", query.max_entries);
  if (request.query.contains("encoding-type")) xml.add("EncodingType", "url");
  add_uploads(xml, request, query,
              uploads_after_markers(request, bucket, destination.store, std::move(all)));
  co_return call.xml_response(xml.finish());
}

}  // namespace godwit::gateway
