#include "store/s3/s3_multipart.h"

#include <fmt/format.h>

#include "store/etag.h"
#include "store/s3/s3_adapter.h"
#include "store/s3/s3_errors.h"
#include "store/s3/s3_fit.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_in_doubt.h"
#include "store/s3/s3_xml.h"

namespace godwit::s3 {
namespace {

constexpr std::size_t kMaxPartCount = 10'000;

/// Returns a request that addresses `upload`, which must outlive the request.
Call upload_call(const char* operation, const char* method, const UploadId& upload) {
  return {.operation = operation,
          .method = method,
          .key = &upload.key,
          .query = "uploadId=" + encode_query_value(upload.id),
          .upload_id = upload.id};
}

Call part_call(const char* operation, const UploadId& upload, std::uint32_t number) {
  Call call = upload_call(operation, "PUT", upload);
  call.query = fmt::format("partNumber={}&{}", number, call.query);
  return call;
}

/// Returns the error for a listing that makes no progress or returns keys outside its prefix.
std::unexpected<Error> listing_is_stuck(Where where) {
  return fail(Error(Code::corrupted, "the listing does not advance or left its prefix")
                  .at(std::move(where)));
}

}  // namespace

Result<void> add_copy_source(const Client& client, const CopySource& source, Call& call) {
  Client* const from = client_of(source.store);
  if (from == nullptr) {
    return fail(
        Error(Code::unsupported, "the source is not an s3: store").at(client.error_location(call)));
  }
  GODWIT_CHECK(from->check_path(source.key));
  call.source = from;
  call.source_key = source.key;
  call.headers.add("x-amz-copy-source", from->copy_source(source.key));
  if (!source.if_match.empty()) call.headers.add("x-amz-copy-source-if-match", source.if_match);
  return {};
}

Task<UploadId> S3Multipart::create(const Context& context, const std::string& key,
                                   const PutOptions& options) {
  Call call{.operation = "create upload", .method = "POST", .key = &key, .query = "uploads="};
  GODWIT_CO_CHECK(client_.check_key(call));
  add_metadata(call.headers, options, client_.config());
  GODWIT_CO_CHECK(co_await fit_to_service(context, client_, call));
  // Declare no checksum algorithm, or the completion would have to list each part's checksum. The
  // service verifies the checksum that comes with a part anyway.
  GODWIT_CO_TRY(const std::string response_text, co_await client_.send_for_text(context, call));
  const std::string id = find_text(response_text, "UploadId");
  if (id.empty())
    co_return fail(
        Error(Code::corrupted, "the response has no upload id").at(client_.error_location(call)));
  co_return UploadId{key, id, {}};
}

Task<PartInfo> S3Multipart::put_part(const Context& context, const UploadId& upload,
                                     PartPosition position, Upload part) {
  Call call = part_call("put part", upload, position.number);
  call.body = part.body;
  call.body_size = part.size;
  GODWIT_CO_TRY(http::Response response, co_await client_.send(context, call));
  const std::string etag = unquote(response.headers.find("ETag").value_or(""));
  co_return PartInfo{position.number, part.size, etag};
}

Task<PartInfo> S3Multipart::copy_part(const Context& context, const UploadId& upload,
                                      PartPosition position, const CopySource& source) {
  Call call = part_call("copy part", upload, position.number);
  GODWIT_CO_CHECK(add_copy_source(client_, source, call));
  Bytes size = 0;
  if (source.range) {
    size = source.range->size;
    const Bytes first = source.range->offset;
    call.headers.add("x-amz-copy-source-range",
                     fmt::format("bytes={}-{}", first, first + size - 1));
  }
  GODWIT_CO_TRY(const std::string response_text, co_await client_.send_for_text(context, call));
  std::string etag = unquote(find_text(response_text, "ETag"));
  if (etag.empty()) co_return fail(no_etag().at(client_.error_location(call)));
  co_return PartInfo{position.number, size, std::move(etag)};
}

Task<std::vector<PartInfo>> S3Multipart::parts(const Context& context, const UploadId& upload) {
  std::vector<PartInfo> all;
  std::string marker;
  for (;;) {
    Call call = upload_call("list parts", "GET", upload);
    if (!marker.empty()) call.query += "&part-number-marker=" + encode_query_value(marker);
    GODWIT_CO_TRY(std::string response_text, co_await client_.send_for_text(context, call));
    Result<PartsPage> page = parse_parts_page(response_text);
    if (!page) co_return fail(std::move(page).error().at(client_.error_location(call)));
    all.insert(all.end(), page->parts.begin(), page->parts.end());
    if (!page->truncated) co_return all;
    const bool has_advanced = !page->parts.empty() && all.size() < kMaxPartCount;
    if (!has_advanced || page->next_marker == marker)
      co_return listing_is_stuck(client_.error_location(call));
    marker = page->next_marker;
  }
}

Task<PutResult> S3Multipart::complete(const Context& context, const UploadId& upload,
                                      std::span<const PartInfo> parts, const PutOptions& options) {
  Call call = upload_call("complete upload", "POST", upload);
  // Check the order here, because Ceph RGW 16 accepts unordered parts and sorts them.
  Result<void> checked = check_parts(parts);
  if (!checked) co_return fail(std::move(checked).error().at(client_.error_location(call)));
  add_condition(call.headers, options);
  const std::string xml = complete_request(parts);
  MemoryBody body(xml);
  call.body = &body;
  call.body_size = xml.size();
  call.body_hash = payload_hash(xml);
  ExpectedObject expected{compose_etag(parts).value_or(""), context.world().mono_now()};
  Result<std::string> response_text = co_await client_.send_for_text(context, call);
  if (response_text && root_name(*response_text) != "CompleteMultipartUploadResult") {
    response_text = fail(Error(Code::corrupted, "the response does not confirm the completion")
                             .with(Outcome::unknown)
                             .at(client_.error_location(call)));
  }
  if (!response_text) {
    Error error = std::move(response_text).error();
    // If the upload is gone but the object exists, this or an earlier request completed the upload.
    const bool gone = error.code() == Code::not_found;
    if (gone) expected.since.reset();
    if (!gone && error.outcome() != Outcome::unknown) co_return fail(std::move(error));
    co_return co_await resolve_in_doubt_write(client_, context, upload.key, expected,
                                              std::move(error));
  }
  const std::string etag = unquote(find_text(*response_text, "ETag"));
  // Ceph RGW omits the ETag from the response.
  if (!etag.empty() && !client_.dialect().has_opaque_etags) co_return PutResult{etag};
  co_return co_await read_written_etag(context, client_, upload.key);
}

Task<void> S3Multipart::abort(const Context& context, const UploadId& upload) {
  Call call = upload_call("abort upload", "DELETE", upload);
  const Result<http::Response> response = co_await client_.send(context, call);
  if (response || response.error().code() == Code::not_found) co_return Result<void>();
  co_return fail(Error(response.error()));
}

Task<std::vector<UploadId>> S3Multipart::list(const Context& context, const std::string& prefix) {
  std::vector<UploadId> all;
  const std::string& own = client_.config().prefix;
  std::string markers;
  for (;;) {
    Call call{.operation = "list uploads"};
    // Avoid encoding-type=url: Ceph RGW 16 would encode the keys without declaring the encoding.
    call.query = fmt::format("uploads=&prefix={}{}", encode_query_value(own + prefix), markers);
    GODWIT_CO_TRY(std::string response_text, co_await client_.send_for_text(context, call));
    Result<UploadsPage> page = parse_uploads_page(response_text);
    if (!page) co_return fail(std::move(page).error().at(client_.error_location(call)));
    for (UploadId& upload : page->uploads) {
      // Reject a key outside the requested prefix, or the caller could abort someone else's upload.
      if (!upload.key.starts_with(own + prefix))
        co_return listing_is_stuck(client_.error_location(call));
      upload.key.erase(0, own.size());
      all.push_back(std::move(upload));
    }
    if (!page->truncated) co_return all;
    std::string next =
        fmt::format("&key-marker={}&upload-id-marker={}", encode_query_value(page->next_key),
                    encode_query_value(page->next_upload));
    if (page->uploads.empty() || next == markers)
      co_return listing_is_stuck(client_.error_location(call));
    markers = std::move(next);
  }
}

}  // namespace godwit::s3
