#include "gateway/calls/call.h"

#include <fmt/format.h>

#include <utility>

#include "gateway/calls/encryption_headers.h"
#include "gateway/calls/notifier.h"
#include "gateway/calls/other_shards.h"
#include "gateway/protocol/object_headers.h"
#include "objects/tags.h"
#include "objects/versions.h"
#include "world/signal.h"

namespace godwit::gateway {
namespace {

/// Interval between the spaces sent during a slow response. The AWS SDK for C++ gives up after 3 s
/// with less than one byte per second.
constexpr Duration kHeartbeatInterval = std::chrono::milliseconds(250);
/// Maximum XML request size: fits DeleteObjects with 1,000 long keys, or a list of 10,000 parts.
constexpr Bytes kMaxDocumentSize = 4 * kMiB;

/// Keeps a slow response alive. Sends the head and XML declaration once, then a space per call.
Task<void> send_heartbeat(const Call& call) {
  if (call.exchange.has_responded()) co_return co_await call.exchange.send(as_bytes(" "));
  const http::ResponseLength unknown;
  http::ServerResponse head = call.xml_response("");
  if (call.early_headers) {
    for (const auto& [name, value] : call.early_headers->fields()) head.headers.set(name, value);
  }
  GODWIT_CO_CHECK(co_await call.exchange.begin(std::move(head), unknown));
  co_return co_await call.exchange.send(as_bytes(kXmlDeclaration));
}

/// Sends heartbeats until `context` is cancelled or the client disconnects.
asio::awaitable<void> send_heartbeats(const Call& call, Context context, Silence silence) {
  Bytes received = call.payload.bytes_read();
  MonoTime since = call.world.mono_now();
  while (co_await context.sleep(kHeartbeatInterval)) {
    const MonoTime now = call.world.mono_now();
    if (std::exchange(received, call.payload.bytes_read()) != call.payload.bytes_read())
      since = now;
    if (now - since < (call.early_headers ? silence.with_headers : silence.longest)) continue;
    if (!co_await send_heartbeat(call)) break;
  }
}

}  // namespace

http::ServerResponse new_response(World& world, const std::string& id, unsigned status) {
  http::ServerResponse response{.status = status};
  response.headers.add("Date", http::http_date(world.wall_now()));
  response.headers.add("Server", "godwit");
  response.headers.add("x-amz-request-id", id);
  return response;
}

http::ServerResponse with_document(http::ServerResponse response, const std::string& document) {
  response.headers.add("Content-Type", "application/xml");
  response.body.append(kXmlDeclaration).append(document);
  return response;
}

http::ServerResponse Call::response(unsigned status) const {
  http::ServerResponse result = new_response(world, id, status);
  for (const auto& [name, value] : headers.fields()) result.headers.add(name, value);
  return result;
}

http::ServerResponse Call::xml_response(const std::string& document) const {
  return with_document(response(), document);
}

http::ServerResponse Call::upload_response(const std::string& etag,
                                           const Attributes& checksum) const {
  http::ServerResponse result = response();
  result.headers.add("ETag", quoted(etag));
  add_checksum(result.headers, checksum);
  return result;
}

S3Task<Bucket> Call::bucket(const std::string& name) const {
  GODWIT_CO_TRY(Bucket && found, co_await buckets.find(name, id));
  found.reads.may_be_local = may_be_local;
  if (found.state->settings->notifications && !request.is_read())
    found.origin = std::make_shared<EventOrigin>(event_origin_of(*this));
  if (auto permit = exchange.permit()) found.context = found.context.with_permit(std::move(permit));
  if (is_forwarded) found.reads.preference = ReadPreference::primary;
  co_return found;
}

S3Task<Document> read_document(const Call& call) {
  const Bytes size =
      std::min(call.exchange.body_size().value_or(kMaxDocumentSize), kMaxDocumentSize);
  GODWIT_CO_TRY(auto memory, co_await call.admission.for_document(call.holder(), size));
  auto read = co_await read_all(call.payload, kMaxDocumentSize);
  GODWIT_CO_TRY(std::string text, map_error(std::move(read), Code::limit_exceeded, kMalformedXml));
  // A client can delay its document, and choose the content after its credentials have ended.
  if (call.confirm_signer) GODWIT_CO_CHECK(call.confirm_signer());
  co_return Document{std::move(text), std::move(memory)};
}

S3Task<std::string> with_heartbeats(const Call& call, S3Task<std::string> work, Silence silence) {
  CancelSource done;
  TaskGroup heartbeats(call.world.executor());
  heartbeats.spawn(send_heartbeats(call, Context(call.world).with_cancel(done.token()), silence));
  S3Result<std::string> document = co_await std::move(work);
  done.cancel();
  co_await heartbeats.join();
  co_return document;
}

Reply reply_when_done(const Call& call, S3Task<std::string> work, Silence silence) {
  const S3Result<std::string> document = co_await with_heartbeats(call, std::move(work), silence);
  if (call.exchange.has_responded()) {
    const std::string remainder =
        document ? *document : error_document(document.error(), call.id.text());
    const Result<void> sent = co_await call.exchange.send(as_bytes(remainder));
    // Ignore a send failure: the client has disconnected, so nobody is left to notify.
    if (sent) std::ignore = co_await call.exchange.end();
  }
  if (!document) co_return std::unexpected(document.error());
  co_return call.xml_response(*document);
}

Reply serve_setting(const Call& call, BucketSetting setting, std::string_view option) {
  const Request& request = call.request;
  GODWIT_CO_TRY(const Bucket bucket, co_await call.bucket());
  if (request.method == "PUT") {
    GODWIT_CO_TRY(const Document body, co_await read_document(call));
    GODWIT_CO_CHECK(co_await call.buckets.set(request.bucket, call.id, setting, body.text, option));
    co_return call.response();
  }
  if (request.method == "DELETE") {
    GODWIT_CO_CHECK(co_await call.buckets.set(request.bucket, call.id, setting, std::nullopt));
    co_return call.response(204);
  }
  const Fields& fields = bucket.state->settings->fields;
  const auto stored = fields.find(setting.field);
  if (stored == fields.end()) {
    co_return refuse(setting.missing, fmt::format("the bucket has no {} setting", setting.field));
  }
  co_return call.xml_response(stored->second);
}

S3Task<Object> resolve_object(const Call& call) {
  GODWIT_CO_TRY(Bucket && bucket, co_await call.bucket());
  GODWIT_CO_TRY(std::string key, bucket.key_of(call.request.key));
  GODWIT_CO_TRY(bucket.encryption,
                parse_encryption_headers(call.request, call.origin, kEncryptionHeader));
  const auto version = call.request.parameter("versionId");
  if (version) GODWIT_CO_CHECK(check_version_id(*version));
  co_return Object{std::move(bucket), std::move(key), std::string(version.value_or(""))};
}

S3Task<OpenSource> open_copy_source(const Call& call, std::optional<ByteRange> range,
                                    const Bucket* destination) {
  const http::Headers& headers = call.request.headers;
  GODWIT_CO_TRY(const ObjectName name,
                parse_copy_source(headers.find("x-amz-copy-source").value_or("")));
  call.record.source = fmt::format("{}/{}", name.bucket, name.key);
  if (call.shards != nullptr && !call.shards->is_own(name.bucket))
    co_return co_await call.shards->open_source(call, name.bucket, range);
  const Action action = iam("GetObject").on_version(name.version_id.value_or(""));
  GODWIT_CO_CHECK(co_await call.authorize(action, name.bucket, name.key));
  GODWIT_CO_TRY(Bucket bucket, co_await call.bucket(name.bucket));
  GODWIT_CO_TRY(const std::string key, bucket.key_of(name.key));
  GODWIT_CO_TRY(bucket.encryption,
                parse_encryption_headers(call.request, call.origin, kSourceEncryptionHeader));
  GODWIT_CO_TRY(
      AdmissionControl::Share stream,
      co_await call.admission.for_download(call.holder(), AdmissionControl::Source::connection));
  if (name.version_id) GODWIT_CO_CHECK(check_version_id(*name.version_id));
  const Object object{bucket, key, name.version_id.value_or("")};
  const S3Code missing = name.version_id ? kNoSuchVersion : kNoSuchKey;
  const bool shares_stores = destination != nullptr && destination->group == bucket.group &&
                             bucket.has_primary && !destination->encrypts();
  std::optional<transfer::Origin> origin;
  Result<group::ReadResult> read;
  if (shares_stores) read = co_await object.head(bucket.context);
  if (shares_stores && read) origin = object.origin_of(*read, range);
  if (!origin) {
    std::optional<RequestedRange> requested;
    if (range) requested = RequestedRange{range->offset, range->size};
    read = co_await object.open(bucket.context, requested);
  }
  GODWIT_CO_TRY(group::ReadResult source, map_error(std::move(read), Code::not_found, missing));
  Metadata& metadata = source.object.info.metadata;
  if (involves_key(bucket, source.object.info))
    GODWIT_CO_CHECK(co_await ObjectKey::open(bucket, key, envelope_in(metadata)));
  metadata.user.erase(kEnvelopeMetadata);
  if (!source.object.body && !origin)
    co_return refuse(kInvalidRequest, "the range starts after the end of the source");
  if (!source.object.info.label.empty()) {
    call.headers.add("x-amz-copy-source-version-id", version_of(source).id);
  }
  if (evaluate_conditions(headers, "x-amz-copy-source-", source.object.info) !=
      ConditionResult::met) {
    co_return refuse(kPreconditionFailed, "a precondition on the copy source failed");
  }
  if (has_tag_changes(bucket)) {
    GODWIT_CO_TRY(metadata.tags, co_await tags_of(object, source));
  }
  const bool copies_tags = !metadata.tags.empty() && !call.request.query.contains("uploadId") &&
                           headers.find("x-amz-tagging-directive") != "REPLACE";
  if (copies_tags) {
    const Action tagging = iam("GetObjectTagging").on_version(object.version_id).implied();
    GODWIT_CO_CHECK(co_await call.authorize(tagging, name.bucket, name.key));
  }
  const bool is_own =
      name.bucket == call.request.bucket && name.key == call.request.key && !name.version_id;
  co_return OpenSource{std::move(source.object), std::move(stream), std::move(origin),
                       is_own ? std::optional(std::move(source.version)) : std::nullopt};
}

}  // namespace godwit::gateway
