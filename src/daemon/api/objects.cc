#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "base/text.h"
#include "codec/codec.h"
#include "daemon/common/serve.h"
#include "daemon/service/api.h"
#include "daemon/service/audit.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/scopes.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"
#include "gateway/admission/download.h"
#include "gateway/protocol/payload.h"
#include "node/session/objects.h"
#include "objects/encryption.h"
#include "objects/registry.h"
#include "objects/uploads_table.h"
#include "objects/versions.h"
#include "store/objects.h"

namespace godwit::daemon {
namespace {

constexpr Bytes kMaxUploadedObject = Bytes{5} << 40;  // as in S3
constexpr std::uint64_t kMaxListed = 1000;
constexpr Duration kDefaultRequestTimeout = std::chrono::minutes(1);
constexpr std::string_view kMetaPrefix = "x-godwit-meta-";

Result<Duration> timeout_of(const Call& call) {
  GODWIT_TRY(const auto timeout, duration_argument("timeout", call.argument("timeout")));
  return timeout.value_or(kDefaultRequestTimeout);
}

std::string traceparent_of(const Call& call) {
  return std::string(call.exchange.head().headers.find(kTraceparentHeader).value_or(""));
}

Result<ReadOptions> read_options(const Call& call) {
  ReadOptions options{.from = call.argument("from"),
                      .region = call.argument("region"),
                      .request_id = call.id,
                      .traceparent = traceparent_of(call)};
  if (const std::string preference = call.argument("preference"); !preference.empty()) {
    GODWIT_TRY(options.preference, parse_read_preference(preference));
  }
  GODWIT_TRY(options.at_least, version_argument("at_least", call.argument("at_least")));
  GODWIT_TRY(options.timeout, timeout_of(call));
  return options;
}

/// Returns a write's precondition, from `?expected=` or `If-None-Match: *` (RFC 9110 §13.1.2).
Result<std::string> expected_by(const Call& call) {
  const http::Headers& headers = call.exchange.head().headers;
  const std::string_view absent = headers.find("If-None-Match").value_or("");
  if (headers.find("If-Match") || headers.find("If-Unmodified-Since") ||
      (!absent.empty() && absent != "*")) {
    return fail(
        Error(Code::unsupported, "the only supported conditional header is 'If-None-Match: *'")
            .with_hint(
                "use ?expected=VERSION with the version from a receipt or from X-Godwit-Version"));
  }
  return absent.empty() ? call.argument("expected") : "absent";
}

Result<WriteOptions> write_options(const Call& call) {
  WriteOptions options{.region = call.argument("region"),
                       .request_id = call.id,
                       .traceparent = traceparent_of(call)};
  if (const std::string mode = call.argument("mode"); !mode.empty()) {
    GODWIT_TRY(options.mode, parse_mode(mode));
  }
  GODWIT_TRY(const std::string expected, expected_by(call));
  if (expected == "absent") {
    options.expected = Expected{};
  } else if (!expected.empty()) {
    GODWIT_TRY(auto version, version_argument("expected", expected));
    options.expected = Expected{.version = std::move(version)};
  }
  options.merge = call.argument("merge") == "true";
  GODWIT_TRY(options.timeout, timeout_of(call));
  return options;
}

/// Extracts object metadata from the headers of a PUT.
Metadata metadata_of(const http::Headers& headers) {
  Metadata metadata;
  const auto text = [&headers](const char* name) {
    return std::string(headers.find(name).value_or(""));
  };
  metadata.content_type = text("Content-Type");
  metadata.cache_control = text("Cache-Control");
  metadata.content_disposition = text("Content-Disposition");
  metadata.content_encoding = text("Content-Encoding");
  metadata.content_language = text("Content-Language");
  metadata.expires = text("Expires");
  for (const auto& [name, value] : headers.fields()) {
    const std::string field = lower(name);
    if (field.starts_with(kMetaPrefix)) metadata.user[field.substr(kMetaPrefix.size())] = value;
  }
  return metadata;
}

http::Headers headers_of(const Head& head) {
  http::Headers headers;
  const auto set = [&headers](const char* name, const std::string& value) {
    if (!value.empty()) headers.set(name, value);
  };
  const Metadata& metadata = head.info.metadata;
  headers.set("Content-Type",
              metadata.content_type.empty() ? "application/octet-stream" : metadata.content_type);
  set("Cache-Control", metadata.cache_control);
  set("Content-Disposition", metadata.content_disposition);
  set("Content-Encoding", metadata.content_encoding);
  set("Content-Language", metadata.content_language);
  set("Expires", metadata.expires);
  if (!head.info.etag.empty()) headers.set("ETag", "\"" + head.info.etag + "\"");
  headers.set("Last-Modified", http::http_date(head.info.modified));
  headers.set("X-Godwit-Version", head.version.to_text());
  headers.set("X-Godwit-From", head.from);
  // A stored HTML page must not run scripts with this API's origin.
  headers.set("Content-Security-Policy", "sandbox");
  headers.set("X-Content-Type-Options", "nosniff");
  for (const auto& [name, value] : metadata.user) {
    if (!is_reserved_metadata(name)) headers.add(std::string(kMetaPrefix) + name, value);
  }
  return headers;
}

objects::DataKeys* data_keys_of(const Call& call) {
  const S3Endpoint* const s3 = call.shard->s3();
  return s3 == nullptr ? nullptr : s3->data_keys(call.path.at("group"));
}

Result<objects::Object> object_to_read(node::Session& session, const std::string& key,
                                       const ReadOptions& options) {
  GODWIT_CHECK(check_user_key(key));
  return objects::Object{whole_group(session, options), key};
}

/// Makes `object` follow the rules of the bucket `name`, if that bucket exists.
Task<void> apply_bucket(objects::Registry& registry, const std::string& group,
                        const std::string& name, const std::string& request_id,
                        objects::Object& object) {
  auto found = co_await registry.buckets().find(name, request_id);
  GODWIT_CO_CHECK(registry.buckets().check_group(name, group));
  // A write to a new top-level folder creates the bucket.
  if (!found && found.error().code == objects::kNoSuchBucket) co_return Result<void>();
  GODWIT_CO_TRY(object.bucket, objects::to_result(std::move(found)));
  co_return Result<void>();
}

/// The key of a write, and the S3 bucket whose rules apply to that key.
struct WriteAddress {
  explicit WriteAddress(const Call& call)
      : group(call.path.at("group")),
        key(call.path.at("key")),
        s3(call.shard->s3()),
        permit(call.exchange.permit()) {
    if (s3 != nullptr) bucket = call.service.config().s3->gateway.bucket_of(group, key);
  }

  /// Runs on the group's thread, which a group with buckets shares with the gateway.
  Task<objects::Object> resolve(node::Session& session, const WriteOptions& options) const {
    GODWIT_CO_TRY(objects::Object object,
                  object_to_read(session, key,
                                 {.timeout = options.timeout, .request_id = options.request_id}));
    if (!bucket.empty())
      GODWIT_CO_CHECK(co_await s3->call(apply_bucket, group, bucket, options.request_id, object));
    object.bucket.context = object.bucket.context.with_permit(permit);
    co_return object;
  }

  std::string group;
  std::string key;
  S3Endpoint* s3;
  std::shared_ptr<WritePermit> permit;  ///< may be null
  std::string bucket;                   ///< empty if no bucket can contain the key
};

/// A body that belongs to another event loop. Buffering the first bytes on that loop saves a small
/// body the thread switches.
class CrossLoopBody final : public Body {
 public:
  /// Fills the buffer with the next bytes. The argument outlives the task.
  using ReadRest = std::function<Task<std::size_t>(const MutableByteSpan&)>;

  /// `read_rest` is null if `buffered` is the whole body.
  CrossLoopBody(std::string buffered, ReadRest read_rest)
      : buffered_(std::move(buffered)), read_rest_(std::move(read_rest)) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    GODWIT_CO_TRY(const std::size_t count, co_await buffered_.read(into));
    if (count > 0 || !read_rest_) co_return count;
    co_return co_await read_rest_(into);
  }

 private:
  MemoryBody buffered_;
  ReadRest read_rest_;
};

/// An object opened for a GET.
struct FoundObject {
  node::OpenObject object;  ///< has no stream if `first_chunk` holds all bytes to send
  ByteRange range = {};     ///< the bytes to send
  std::string first_chunk = {};
  gateway::AdmissionControl::Source source = {};
};

/// Opens an object, or its `requested` range, and reads the first chunk, so that a small object
/// needs only one switch to the group's thread. Runs on that thread.
Task<FoundObject> find_object(node::Session& session, const Call& call, const ReadOptions& options,
                              const std::optional<objects::RequestedRange>& requested,
                              std::stop_token stop) {
  GODWIT_CO_TRY(objects::Object source, object_to_read(session, call.path.at("key"), options));
  source.bucket.data_keys = data_keys_of(call);
  if (const std::string id = call.argument("version"); !id.empty()) {
    GODWIT_CO_TRY(source.key, objects::older_version_key(source.key, id));
  }
  TracedRequest request(session.tracer(), session.streaming_context(options.timeout, {}), options,
                        {"get", source.key});
  source.bucket.context = source.bucket.context.with_trace(request.context().trace());
  std::unique_ptr<node::OpenObject::Stream> stream(
      new node::OpenObject::Stream{.scope = {request.context(), stop}});
  GODWIT_CO_TRY(group::ReadResult read,
                request.check(co_await source.open(stream->scope.context(), requested)));
  node::OpenObject object{.head = {read.object.info, read.version, read.from}};
  if (!read.object.body) co_return FoundObject{std::move(object)};
  stream->body = std::move(read.object.body);
  object.stream = {session, std::move(stream)};
  const Bytes size = object.head.info.size;
  const ByteRange range =
      requested ? requested->within(size).value_or(ByteRange()) : ByteRange{0, size};
  // The extra byte makes the read reach the end of the body, where the store verifies the object.
  std::string chunk(std::min<Bytes>(range.size + 1, node::kChunkSize), '\0');
  const MutableByteSpan buffer = std::as_writable_bytes(std::span(chunk));
  const StageTimer reading(request.context(), StageKind::store, read.from, kReadBody);
  GODWIT_CO_TRY(const std::size_t count,
                request.check(co_await node::read_chunk(session, object, buffer)));
  if (count < chunk.size()) object.stream = {};
  chunk.resize(count);
  co_return FoundObject{std::move(object), range, std::move(chunk),
                        gateway::Download::source_of(read.object)};
}

Task<Head> find_head(node::Session& session, const Call& call, const ReadOptions& options) {
  GODWIT_CO_TRY(objects::Object object, object_to_read(session, call.path.at("key"), options));
  object.bucket.data_keys = data_keys_of(call);
  TracedRequest request(session.tracer(), object.bucket.operation_context(), options,
                        {"head", object.key});
  GODWIT_CO_TRY(const auto read, request.check(co_await object.head(request.context())));
  co_return Head{read.object.info, read.version, read.from};
}

Reply range_not_satisfiable(const Call& call, Bytes size) {
  Reply reply =
      error_reply(Error(Code::invalid_argument, "the range is outside the object"), call.id);
  reply.status = 416;
  reply.headers.set("Content-Range", fmt::format("bytes */{}", size));
  return reply;
}

http::ServerResponse object_response(const Call& call, const Head& head,
                                     const std::optional<ByteRange>& range) {
  http::ServerResponse response{.status = range ? 206U : 200U, .headers = headers_of(head)};
  response.headers.set("X-Request-Id", call.id);
  response.headers.set("Accept-Ranges", "bytes");
  if (range) {
    response.headers.set("Content-Range",
                         fmt::format("bytes {}-{}/{}", range->offset,
                                     range->offset + range->size - 1, head.info.size));
  }
  return response;
}

/// Sends the response that a `gateway::Download` has returned, unless the download has done so.
Task<Reply> finish_download(Call& call, objects::S3Result<http::ServerResponse> result) {
  GODWIT_CO_TRY(http::ServerResponse response, objects::to_result(std::move(result)));
  Reply reply{.status = response.status, .sent = true};
  if (call.exchange.has_responded()) co_return reply;
  GODWIT_CO_CHECK(co_await call.exchange.respond(std::move(response)));
  co_return reply;
}

/// Serves a GET. Returns nullopt, with the object closed, if `download` has to wait.
Task<std::optional<Reply>> try_get_object(Call& call, gateway::Download& download) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  GODWIT_CO_TRY(ReadOptions options, read_options(call));
  World& world = call.service.world();
  // Without an explicit timeout, only the start of the response has a deadline.
  if (call.argument("timeout").empty()) {
    call.exchange.set_response_deadline(world.mono_now() + std::exchange(options.timeout, {}));
  }
  const auto requested =
      objects::parse_range(call.exchange.head().headers.find("Range").value_or(""));
  std::stop_source stop;
  CancelRegistration until_open = call.exchange.abandoned().on_cancel([&] { stop.request_stop(); });
  auto opened = co_await group->host->call(find_object, call, options, requested, stop.get_token());
  until_open = {};
  if (!opened && call.exchange.abandoned().cancelled()) {
    co_return fail(Error(Code::timed_out, "no store responded in time")
                       .with_hint("add ?timeout=5m to wait longer"));
  }
  GODWIT_CO_TRY(FoundObject found, std::move(opened));
  const Head& head = found.object.head;
  if (requested && found.range.size == 0) co_return range_not_satisfiable(call, head.info.size);
  if (!download.try_reserve(found.source, found.range.size)) co_return std::nullopt;
  http::ServerResponse response =
      object_response(call, head, requested ? std::optional(found.range) : std::nullopt);
  CrossLoopBody::ReadRest read_rest;
  if (found.object.stream) {
    read_rest = [&](const MutableByteSpan& into) {
      return group->host->call(node::read_chunk, found.object, into);
    };
  }
  CrossLoopBody body(std::move(found.first_chunk), std::move(read_rest));
  auto sent = co_await download.send_body(std::move(response), body, found.range.size);
  co_return co_await finish_download(call, std::move(sent));
}

Task<Reply> get_object(Call& call) {
  gateway::Download download{call.service.admission(), {call.caller, call.exchange}};
  GODWIT_CO_TRY(auto reply, co_await try_get_object(call, download));
  if (!reply) {
    GODWIT_CO_CHECK(objects::to_result(co_await download.wait()));
    GODWIT_CO_TRY(reply, co_await try_get_object(call, download));
  }
  if (!reply) co_return too_busy("too many large objects are being read");
  co_return *std::move(reply);
}

Task<Reply> head_object_route(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  GODWIT_CO_TRY(const ReadOptions options, read_options(call));
  GODWIT_CO_TRY(const Head head, co_await group->host->call(find_head, call, options));
  const gateway::Download download{call.service.admission(), {call.caller, call.exchange}};
  auto sent = co_await download.send_head(object_response(call, head, {}), head.info.size);
  co_return co_await finish_download(call, std::move(sent));
}

/// Builds the response to a write. If the write was applied but too few stores acknowledged it, the
/// error includes the receipt, which lists the stores that hold the write.
Reply write_reply(const Call& call, const Result<Receipt>& written, const Receipt& receipt) {
  if (written) return {.body = shape_of(*written).json()};
  Reply reply = error_reply(written.error(), call.id);
  const auto expected = expected_by(call);
  const bool conditional = expected && !expected->empty();
  if (conditional && written.error().code() == Code::precondition_failed) reply.status = 412;
  if (written.error().outcome() == Outcome::applied) {
    reply.body["receipt"] = shape_of(receipt).json();
  }
  return reply;
}

/// Runs on the group's thread. Cancellation interrupts a read that waits for the client.
Task<Receipt> put_at(node::Session& session, const WriteAddress& address,
                     const transfer::Incoming& body, const WriteOptions& options) {
  const Context timed = body.interrupt
                            ? session.streaming_context(options.timeout, options.request_id)
                            : session.context(options.timeout, options.request_id);
  TracedRequest request(session.tracer(), timed.with_permit(address.permit), options,
                        {"put", address.key, body.size.value_or(0)});
  const Context& context = request.context();
  GODWIT_CO_TRY(const objects::Object object,
                request.check(co_await address.resolve(session, options)));
  CancelRegistration on_cancel;
  if (body.interrupt) on_cancel = context.cancel().on_cancel(body.interrupt);
  const WriteParams params = write_params(options);
  co_return request.check(objects::to_result(co_await object.put(context, body, params)));
}

/// Writes the request's body to the group. Buffers a small body, and streams a large one.
Task<Receipt> put_payload(Call& call, node::Host& host, gateway::Payload& payload,
                          WriteOptions options) {
  GODWIT_CO_CHECK(objects::to_result(payload.check_max_size()));
  const WriteAddress address(call);
  transfer::Incoming incoming{
      .body = &payload, .size = call.exchange.body_size(), .s3_etag = !address.bucket.empty()};
  auto admitted = co_await call.service.admission().for_put({call.caller, call.exchange}, incoming);
  GODWIT_CO_TRY(const auto share, objects::to_result(std::move(admitted)));
  transfer::PrefetchedBody start;
  if (incoming.size.value_or(0) < transfer::kMaxBufferedBody) {
    GODWIT_CO_TRY(start, co_await transfer::prefetch_body(incoming));
  }
  CrossLoopBody::ReadRest read_rest;
  World& home = call.service.world();
  if (start.is_whole) {
    incoming.size = start.begun.size();
  } else {
    read_rest = [&](MutableByteSpan into) { return node::run_on(home, read_full(payload, into)); };
    // The abort runs on the HTTP thread (`home`) before the result of the write arrives there, so
    // `call` is still alive then.
    incoming.interrupt = [&] {
      asio::post(home.executor(), [&call] { call.exchange.abort_body(); });
    };
    // A streamed upload has no deadline unless the client sets one.
    if (call.argument("timeout").empty()) options.timeout = {};
  }
  CrossLoopBody body(std::move(start.begun), std::move(read_rest));
  incoming.body = &body;
  co_return co_await host.call(put_at, address, incoming, options);
}

Task<Reply> put_object(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  GODWIT_CO_TRY(WriteOptions options, write_options(call));
  options.metadata = metadata_of(call.exchange.head().headers);
  if (!objects::envelope_in(options.metadata).empty()) co_return objects::ciphertext_uploaded();
  std::erase_if(options.metadata.user,
                [](const auto& field) { return is_reserved_metadata(field.first); });
  Receipt receipt;
  options.receipt = &receipt;
  gateway::Payload payload(call.service.world(), call.exchange, kMaxUploadedObject);
  const auto written = co_await put_payload(call, *group->host, payload, std::move(options));
  // If the request body was rejected, report why: the store's error only says that a read failed.
  if (const auto& refusal = payload.refusal()) co_return fail(refusal->to_error());
  if (!written && written.error().code() == Code::limit_exceeded) {
    co_return std::unexpected(written.error());
  }
  co_return write_reply(call, written, receipt);
}

Task<Receipt> remove_at(node::Session& session, const WriteAddress& address,
                        const WriteOptions& options) {
  GODWIT_CO_TRY(const objects::Object object, co_await address.resolve(session, options));
  TracedRequest request(session.tracer(),
                        session.context(options.timeout).with_permit(address.permit), options,
                        {"remove", address.key});
  const WriteParams params = write_params(options);
  co_return request.check(objects::to_result(co_await object.remove(request.context(), params)));
}

Task<Reply> remove_object(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  GODWIT_CO_TRY(WriteOptions options, write_options(call));
  Receipt receipt;
  options.receipt = &receipt;
  const WriteAddress address(call);
  const auto written = co_await group->host->call(remove_at, address, options);
  co_return write_reply(call, written, receipt);
}

Task<Reply> list_objects(Call& call) {
  GODWIT_CO_CHECK(find_group(call));
  GODWIT_CO_TRY(const ReadOptions options, read_options(call));
  const std::uint64_t limit =
      std::clamp<std::uint64_t>(count_argument(call, "limit", kMaxListed), 1, kMaxListed);
  const objects::PageQuery query{.prefix = call.argument("prefix"),
                                 .delimiter = call.argument("delimiter"),
                                 .after = call.argument("start_after"),
                                 .max_entries = limit};
  GODWIT_CO_TRY(ObjectPage page, co_await Dispatcher(call).run<shard_calls::list>(query, options));
  const bool has_more = page.end || page.entries.size() > limit;
  page.entries.resize(std::min<std::size_t>(page.entries.size(), limit));
  co_return Reply{.body = {{"objects", JsonValue(page.entries).json}, {"more", has_more}}};
}

/// Applies the rules of the S3 endpoint to an object of a library's call. Runs on the group's
/// thread.
Task<void> apply_s3_rules(const Call& call, objects::Object& object, node::CallKind kind) {
  S3Endpoint* const s3 = call.shard->s3();
  object.bucket.data_keys = data_keys_of(call);
  if (s3 == nullptr || kind != node::CallKind::write) co_return Result<void>();
  const std::string& group = call.path.at("group");
  const auto find = [&] { return call.service.config().s3->gateway.bucket_of(group, object.key); };
  GODWIT_CO_TRY(const std::string bucket,
                co_await node::run_on(call.service.world(), node::deferred(find)));
  if (bucket.empty()) co_return Result<void>();
  const Context fenced = object.bucket.context;
  GODWIT_CO_CHECK(co_await s3->call(apply_bucket, group, bucket, call.id, object));
  object.bucket.context = fenced;
  co_return Result<void>();
}

/// Applies two rules of the other routes to a library's call: checks the token again once the
/// arguments have arrived, and logs an operator's successful action.
class LibraryExchange final : public http::Exchange {
 public:
  explicit LibraryExchange(Call& call) : call_(call), inner_(call.exchange) {}

  /// Receives nothing before the first read, because a declined call must not consume its upload.
  Task<std::size_t> read(MutableByteSpan into) override {
    if (!body_) GODWIT_CO_CHECK(co_await receive_arguments());
    co_return co_await body_->read(into);
  }
  Task<std::string> read_body(Bytes limit) override {
    if (!body_) GODWIT_CO_CHECK(co_await receive_arguments());
    co_return co_await read_all(*body_, limit);
  }
  Task<void> respond(http::ServerResponse response) override {
    const bool has_succeeded = response.body.starts_with(std::to_underlying(Frame::Kind::value));
    if (has_succeeded && std::ranges::count(kOperatorCalls, call_.path.at("call")) > 0)
      log_action(call_);
    return inner_.respond(std::move(response));
  }

  const http::RequestHead& head() const override { return inner_.head(); }
  std::optional<Bytes> body_size() const override { return inner_.body_size(); }
  Task<void> log_in(const http::Login& login) override { return inner_.log_in(login); }
  bool evict_if_slow() override { return inner_.evict_if_slow(); }
  Task<void> begin(http::ServerResponse response, http::ResponseLength size) override {
    return inner_.begin(std::move(response), size);
  }
  Task<void> send(ByteSpan bytes) override { return inner_.send(bytes); }
  Task<void> end() override { return inner_.end(); }
  bool has_responded() const override { return inner_.has_responded(); }
  const CancelToken& stopping() const override { return inner_.stopping(); }
  const CancelToken& abandoned() const override { return inner_.abandoned(); }
  void set_response_deadline(MonoTime deadline) override { inner_.set_response_deadline(deadline); }
  void abort_body() override { inner_.abort_body(); }
  std::shared_ptr<WritePermit> permit() const override { return inner_.permit(); }

 private:
  using Frame = codec::Frame;

  static constexpr Bytes kMaxArguments = 256 * kKiB;
  /// These calls emit no updates, so each response is a single frame.
  static constexpr auto kOperatorCalls = std::to_array<std::string_view>(
      {"move_primary", "restore", "undelete", "purge", "resolve", "pause", "resume",
       "pause_failover", "resume_failover", "resume_writes", "set_workers", "set_alerts"});

  Task<void> receive_arguments() {
    const auto receive = [this](const MutableByteSpan& into) { return inner_.read(into); };
    CrossLoopBody unchecked("", receive);
    GODWIT_CO_TRY(const Frame arguments, co_await Frame::read_from(unchecked, kMaxArguments));
    if (granted_access(call_.service, head()) != Access::operate)
      co_return fail(Code::permission_denied, "the token is no longer valid");
    body_.emplace(arguments.bytes(), receive);
    co_return Result<void>();
  }

  Call& call_;
  http::Exchange& inner_;
  std::optional<CrossLoopBody> body_;  ///< set once the token has been checked
};

Task<Reply> serve_library_call(Call& call) {
  transfer::Incoming body{.size = call.exchange.body_size()};
  auto admitted = co_await call.service.admission().for_put({call.caller, call.exchange}, body);
  GODWIT_CO_TRY(const auto share, objects::to_result(std::move(admitted)));
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  LibraryExchange checked(call);
  // Behind a tunnel, `in_shard_of_library` has applied the rules at the client's node.
  http::Exchange& exchange = call.service.has_fixed_shards() ? checked : call.exchange;
  GODWIT_CO_CHECK(co_await group->host->library_calls().serve(
      call.service.world(), exchange, call.path.at("call"),
      std::bind_front(apply_s3_rules, std::cref(call)),
      std::bind_front(run_for_library, std::cref(call)),
      std::bind_front(audit_library_call, std::cref(call))));
  co_return Reply{.sent = true};
}

/// A library greets each shard, and chooses the shard of each call itself.
Task<Reply> in_shard_of_library(Call& call, const Route& route) {
  const std::uint64_t index = count_argument(call, "shard", 0);
  if (index >= call.service.config().layout.shards)
    co_return fail(Code::not_found, fmt::format("there is no shard {}", index));
  LibraryExchange checked(call);
  http::Exchange& exchange = call.service.has_fixed_shards() ? call.exchange : checked;
  const Call passed{{.exchange = exchange, .id = call.id, .path = call.path, .caller = call.caller},
                    call.service};
  co_return co_await in_shard(passed, route, static_cast<std::uint32_t>(index));
}

Task<Reply> count_objects(Call& call) {
  const std::string prefix = call.argument("prefix");
  GODWIT_CO_TRY(const auto usage, co_await Dispatcher(call).run<shard_calls::usage>(prefix));
  co_return Reply{.body = {{"objects", usage.objects}, {"bytes", usage.bytes}}};
}

Task<Reply> list_open_uploads(Call& call) {
  const std::string prefix = call.argument("prefix");
  GODWIT_CO_TRY(const auto uploads, co_await Dispatcher(call).run<shard_calls::uploads>(prefix));
  co_return Reply{.body = {{"uploads", uploads.json()}}};
}

/// Runs on the group's thread.
Task<Reply> abort_open_upload(node::Session& session, const Call& call) {
  objects::Bucket keys = whole_group(session, {.request_id = call.id});
  keys.has_primary = session.has_primary();
  keys.context = keys.context.with_permit(call.exchange.permit());
  const objects::UploadTable table(keys);
  const std::string& id = call.path.at("upload");
  GODWIT_CO_TRY(const auto record, co_await table.find(id));
  // A target may still need the parts of a completed upload.
  if (record && record->is_open()) {
    GODWIT_CO_CHECK(co_await table.remove(replica::upload_record_key(id)));
    GODWIT_CO_CHECK(co_await table.remove_parts(id));
  }
  co_return Reply{.status = 204};
}

Task<Reply> abort_upload(Call& call) { return call_group(call, abort_open_upload, call); }

Route usage_route() {
  return {.method = "GET",
          .path = "/api/v1/groups/{group}/usage",
          .handler = count_objects,
          .summary = "Counts objects and bytes in this node's catalog",
          .response = "Usage",
          .query = {{.name = "prefix", .help = "count only the keys with this prefix"}}};
}

}  // namespace

std::vector<Route> object_routes() {
  const std::string all = "/api/v1/groups/{group}/objects";
  const std::string object = all + "/{key...}";
  const Argument timeout{.name = "timeout", .help = "such as 10s"};
  const std::vector<Argument> source = {
      {.name = "preference", .help = "primary, secondary, nearest, any or secondary_only"},
      {.name = "from", .help = "read only from this store, even if its data is stale"},
      {.name = "region", .help = "the client's region, for preference=nearest"},
      timeout};
  std::vector<Argument> reads = source;
  reads.push_back(
      {.name = "at_least", .help = "minimum version to return, from a write's receipt"});
  std::vector<Argument> gets = reads;
  gets.push_back({.name = "version", .help = "the id of an older version, from /versions"});
  std::vector<Argument> lists = source;
  lists.push_back({.name = "prefix", .help = "list only the keys with this prefix"});
  lists.push_back({.name = "delimiter", .help = "combine keys up to this text, usually /"});
  lists.push_back({.name = "start_after", .help = "list only the keys after this key"});
  lists.push_back({.name = "limit", .type = Type::count, .help = "1 to 1000"});
  const std::vector<Argument> writes = {
      {.name = "mode", .help = "sync, semi_sync or async"},
      {.name = "region", .help = "with several primaries: the region whose store takes the write"},
      {.name = "expected",
       .help = "absent (same as 'If-None-Match: *'), or the version that the store must hold"},
      timeout};
  std::vector<Argument> puts = writes;
  puts.push_back(
      {.name = "merge",
       .type = Type::boolean,
       .help =
           "merge with the current object instead of replacing it, if the group merges conflicts"});
  return {{.method = "GET",
           .path = all,
           .handler = list_objects,
           .summary = "Lists objects in key order",
           .response = "Objects",
           .query = lists},
          usage_route(),
          {.method = "GET",
           .path = object,
           .handler = get_object,
           .scope = in_shard_of_key,
           .summary = "Reads an object, or one byte range given in the Range header",
           .response = "*/*",
           .query = gets},
          {.method = "HEAD",
           .path = object,
           .handler = head_object_route,
           .scope = in_shard_of_key,
           .summary = "Returns the metadata of an object",
           .query = reads},
          {.method = "PUT",
           .path = object,
           .access = Access::operate,
           .handler = put_object,
           .scope = in_shard_of_key,
           .summary = "Writes an object, with metadata from the X-Godwit-Meta-NAME headers",
           .response = "Receipt",
           .query = puts,
           .input = Input::bytes},
          {.method = "DELETE",
           .path = object,
           .access = Access::operate,
           .handler = remove_object,
           .scope = in_shard_of_key,
           .summary = "Removes an object from all stores",
           .response = "Receipt",
           .query = writes}};
}

std::vector<Route> library_routes() {
  return {{.method = "POST",
           .path = "/api/v1/groups/{group}/calls/{call}",
           .access = Access::operate,
           .handler = serve_library_call,
           .scope = in_shard_of_library,
           .summary = "Executes a call of a connected godwit library; the format is private",
           .response = "*/*",
           .query = {{.name = "shard", .type = Type::count, .help = "default: 0"}},
           .input = Input::bytes}};
}

std::vector<Route> upload_routes() {
  return {{.method = "GET",
           .path = "/api/v1/groups/{group}/uploads",
           .handler = list_open_uploads,
           .summary = "Lists the unfinished multipart uploads of S3 clients",
           .response = "Uploads",
           .query = {{.name = "prefix", .help = "only uploads of keys with this prefix"}}},
          {.method = "DELETE",
           .path = "/api/v1/groups/{group}/uploads/{upload}",
           .access = Access::operate,
           .handler = abort_upload,
           .scope = in_every_shard,
           .summary = "Aborts a multipart upload, unless the upload has already ended"}};
}

}  // namespace godwit::daemon
