#include "gateway/call.h"

#include <utility>

#include "gateway/object_headers.h"
#include "world/signal.h"

namespace godwit::gateway {
namespace {

/// Keep-alive interval. Clients time out after a minute without data.
constexpr Duration kHeartbeatInterval = std::chrono::seconds(10);

asio::awaitable<void> send_heartbeats(const Call& call, Context context) {
  for (Result<void> goes_on = co_await context.sleep(kHeartbeatInterval); goes_on;) {
    if (call.exchange.answered()) {
      goes_on = co_await call.exchange.send(as_bytes(" "));
    } else {
      http::Answer head = with_document(answer_of(call.world, call.id), "");
      const http::ResponseLength unknown;
      goes_on = co_await call.exchange.begin(std::move(head), unknown);
      if (goes_on) goes_on = co_await call.exchange.send(as_bytes(kXmlDeclaration));
    }
    if (goes_on) goes_on = co_await context.sleep(kHeartbeatInterval);
  }
}

}  // namespace

http::Answer answer_of(World& world, const std::string& id, unsigned status) {
  http::Answer answer{.status = status};
  answer.headers.add("Date", http::http_date(world.wall_now()));
  answer.headers.add("Server", "godwit");
  answer.headers.add("x-amz-request-id", id);
  return answer;
}

http::Answer with_document(http::Answer answer, const std::string& document) {
  answer.headers.add("Content-Type", "application/xml");
  answer.body.append(kXmlDeclaration).append(document);
  return answer;
}

Reply reply_when_done(const Call& call, S3Task<std::string> work) {
  CancelSource done;
  TaskGroup signs(call.world.executor());
  signs.spawn(send_heartbeats(call, Context(call.world).with_cancel(done.token())));
  const S3Result<std::string> document = co_await std::move(work);
  done.cancel();
  co_await signs.join();
  if (call.exchange.answered()) {
    const std::string rest = document ? *document : error_document(document.error(), call.id);
    const Result<void> sent = co_await call.exchange.send(as_bytes(rest));
    if (sent) (void)co_await call.exchange.end();
  }
  if (!document) co_return std::unexpected(document.error());
  co_return with_document(answer_of(call.world, call.id), *document);
}

S3Task<Object> object_of(const Call& call) {
  GODWIT_CO_TRY(Bucket bucket, co_await call.buckets.find(call.request.bucket, call.id));
  GODWIT_CO_TRY(std::string key, bucket.key_of(call.request.key));
  co_return Object{std::move(bucket), std::move(key)};
}

S3Task<std::optional<Expected>> expected_of(const Call& call, const Object& object) {
  const auto none_match = call.request.headers.find("if-none-match");
  const auto match = call.request.headers.find("if-match");
  if (!none_match && !match) co_return std::nullopt;
  if (none_match && (*none_match != "*" || match || call.request.method == "DELETE")) {
    co_return refuse(kNotImplemented,
                     "writes support either If-Match or, for puts, If-None-Match: *");
  }
  if (none_match) co_return Expected();
  const Bucket& bucket = object.bucket;
  const Context context = bucket.patient();
  auto head = co_await bucket.group->head(context, object.key, bucket.reads);
  GODWIT_CO_TRY(const Head there, where(std::move(head), Code::not_found, kNoSuchKey));
  if (!names_etag(*match, there.info.etag)) {
    co_return refuse(kPreconditionFailed, "the object's ETag does not match If-Match");
  }
  co_return Expected{there.version};
}

S3Task<Receipt> put_into(const Object& object, const transfer::Incoming& body,
                         const WriteOptions& options) {
  const Context context = object.bucket.patient(body.size.value_or(0));
  Result<Receipt> put = co_await object.bucket.group->put(context, object.key, body, options);
  const bool is_gone = !put && put.error().code() == Code::not_found;
  if (is_gone && body.uploaded != nullptr) co_return refuse(kNoSuchUpload, put.error().to_string());
  co_return where(std::move(put), Code::precondition_failed,
                  options.expected ? kPreconditionFailed : kUnavailable);
}

S3Task<OpenSource> open_copy_source(const Call& call, std::optional<ByteRange> range) {
  const http::Headers& headers = call.request.headers;
  GODWIT_CO_TRY(const ObjectName name,
                parse_copy_source(headers.find("x-amz-copy-source").value_or("")));
  if (!call.signer.may(Right::read, name.bucket)) {
    co_return refuse(kAccessDenied, "the access key may not read '" + name.bucket + "'");
  }
  GODWIT_CO_TRY(Bucket bucket, co_await call.buckets.find(name.bucket, call.id));
  GODWIT_CO_TRY(const std::string key, bucket.key_of(name.key));
  bucket.reads.range = range;
  GODWIT_CO_TRY(AdmissionControl::Share stream, call.room.for_download());
  auto read = co_await bucket.group->get(bucket.context, key, bucket.reads);
  GODWIT_CO_TRY(group::Answer got, where(std::move(read), Code::not_found, kNoSuchKey));
  if (judge_conditions(headers, "x-amz-copy-source-", got.object.info) != Verdict::holds) {
    co_return refuse(kPreconditionFailed, "a precondition on the copy source failed");
  }
  co_return OpenSource{std::move(got.object), std::move(stream)};
}

}  // namespace godwit::gateway
