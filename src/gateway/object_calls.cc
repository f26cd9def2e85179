#include <algorithm>
#include <memory>
#include <utility>

#include "base/timestamp.h"
#include "gateway/call.h"
#include "gateway/object_headers.h"
#include "world/signal.h"

namespace godwit::gateway {
namespace {

/// Buffer size for response bodies. A smaller body is buffered whole instead of streamed.
constexpr std::size_t kPiece = 256 * kKiB;
constexpr std::size_t kConcurrentDeletes = 32;
constexpr Bytes kMaxCopySize = 5 * kGiB;

template <class T>
S3Result<T> found(Result<T> result) {
  return where(std::move(result), Code::not_found, kNoSuchKey);
}

/// Maps a send failure to a client error, since a disconnect is not a server fault.
S3Result<void> sent(const Result<void>& result) {
  if (result) return {};
  return refuse(kRequestTimeout, result.error().message());
}

S3Task<GetResult> head_of(const Context& context, const Object& object) {
  const Bucket& bucket = object.bucket;
  GODWIT_CO_TRY(Head head, found(co_await bucket.group->head(context, object.key, bucket.reads)));
  co_return GetResult{std::move(head.info), nullptr};
}

/// Opens an object for reading. The body is null if the range is unsatisfiable or the object
/// changed while being opened. A suffix range costs an extra HEAD, since stores need an offset.
S3Task<GetResult> open_object(const Context& context, const Object& object,
                              const std::optional<WantedRange>& wanted) {
  ReadOptions options = object.bucket.reads;
  std::optional<Bytes> size;
  if (wanted && wanted->first) options.range = ByteRange{*wanted->first, wanted->size};
  if (wanted && !wanted->first) {
    GODWIT_CO_TRY(GetResult head, co_await head_of(context, object));
    size = head.info.size;
    options.range = wanted->within(*size);
    if (!options.range) co_return head;
  }
  auto got = co_await object.bucket.group->get(context, object.key, options);
  if (got) {
    if (size && got->object.info.size != *size) got->object.body.reset();
    co_return std::move(got->object);
  }
  const bool may_be_outside = wanted && got.error().code() == Code::invalid_argument;
  if (may_be_outside) co_return co_await head_of(context, object);
  co_return found<GetResult>(fail(std::move(got).error()));
}

/// Sends the body, holding back the last bytes until the store has verified the whole object. A
/// client that receives Content-Length bytes assumes that they are correct.
Reply send_body(const Call& call, http::Answer answer, Body& body, Bytes size) {
  if (size < kPiece) {
    answer.body.resize(size + 1);
    GODWIT_CO_TRY(const std::size_t count,
                  co_await read_full(body, std::as_writable_bytes(std::span(answer.body))));
    if (count != size) co_return refuse(kInternalError, "the store returned an unexpected length");
    answer.body.resize(size);
    co_return answer;
  }
  GODWIT_CO_TRY(const AdmissionControl::Share stream, call.room.for_download());
  const http::ResponseLength announced{size};
  GODWIT_CO_CHECK(sent(co_await call.exchange.begin(answer, announced)));
  const auto piece = std::make_unique_for_overwrite<std::byte[]>(kPiece);
  for (Bytes left = size; left > 0;) {
    const MutableByteSpan room(piece.get(), std::min<Bytes>(kPiece, left));
    GODWIT_CO_TRY(const std::size_t count, co_await body.read(room));
    left -= count;
    if (left == 0) GODWIT_CO_CHECK(co_await read_all(body, 0));
    if (count == 0) co_return refuse(kInternalError, "the store returned an unexpected length");
    GODWIT_CO_CHECK(sent(co_await call.exchange.send(room.first(count))));
  }
  GODWIT_CO_CHECK(sent(co_await call.exchange.end()));
  co_return answer;
}

Reply send_head(const Call& call, http::Answer answer, Bytes size) {
  const http::ResponseLength announced{size};
  GODWIT_CO_CHECK(sent(co_await call.exchange.begin(answer, announced)));
  GODWIT_CO_CHECK(sent(co_await call.exchange.end()));
  co_return answer;
}

/// Returns true if `If-Range` does not match, so the whole object must be sent (RFC 9110 §13.1.5).
bool is_other_version(const Request& request, const ObjectInfo& object) {
  const auto version = request.headers.find("if-range");
  return version && *version != quoted(object.etag) && *version != http::http_date(object.modified);
}

/// Returns true if `directive` is REPLACE: the copy takes its metadata or tags from the request.
S3Result<bool> replaces(const Request& request, const std::string& directive) {
  const std::string_view said = request.headers.find(directive).value_or("COPY");
  if (said == "COPY" || said == "REPLACE") return said == "REPLACE";
  return refuse(kInvalidArgument, directive + " must be COPY or REPLACE");
}

/// Streams the data through this node, because source and destination may be in different groups.
S3Task<std::string> copy_object(const Call& call, const Object& object, WriteOptions options) {
  GODWIT_CO_TRY(const bool has_metadata, replaces(call.request, "x-amz-metadata-directive"));
  GODWIT_CO_TRY(const bool has_tags, replaces(call.request, "x-amz-tagging-directive"));
  GODWIT_CO_TRY(const OpenSource open, co_await open_copy_source(call, std::nullopt));
  const GetResult& source = open.object;
  if (source.info.size > kMaxCopySize) {
    co_return refuse(kInvalidRequest, "the source is over 5 GiB: copy it in parts");
  }
  auto tags = has_tags ? options.metadata.tags : source.info.metadata.tags;
  if (!has_metadata) options.metadata = source.info.metadata;
  options.metadata.tags = std::move(tags);
  options.metadata.storage_class.clear();
  transfer::Incoming body{.body = source.body.get(), .size = source.info.size, .s3_etag = true};
  GODWIT_CO_TRY(const AdmissionControl::Share room, co_await call.room.for_put(body));
  GODWIT_CO_TRY(const Receipt receipt, co_await put_into(object, body, options));
  XmlWriter xml("CopyObjectResult");
  xml.add("LastModified", timestamp(receipt.version.time.wall())).add("ETag", quoted(receipt.etag));
  co_return xml.finish();
}

S3Task<void> remove_object(const Bucket& bucket, const std::string& name,
                           const WriteOptions& options) {
  GODWIT_CO_TRY(const std::string key, bucket.key_of(name));
  const Context context = bucket.patient();
  GODWIT_CO_CHECK(where(co_await bucket.group->remove(context, key, options),
                        Code::precondition_failed,
                        options.expected ? kPreconditionFailed : kUnavailable));
  co_return S3Result<void>();
}

/// Work queue shared by the coroutines of one DeleteObjects request.
struct Removals {
  const Bucket& bucket;
  const std::vector<std::string>& keys;
  std::vector<S3Result<void>> outcomes;
  std::size_t next = 0;
};

asio::awaitable<void> remove_next(Removals& removals) {
  const WriteOptions options;
  while (removals.next < removals.keys.size()) {
    const std::size_t i = removals.next++;
    auto outcome = co_await remove_object(removals.bucket, removals.keys[i], options);
    removals.outcomes[i] = std::move(outcome);
  }
}

S3Task<std::string> remove_all(const Call& call, const Bucket& bucket, const Deletions& wanted) {
  Removals removals{bucket, wanted.keys, std::vector<S3Result<void>>(wanted.keys.size())};
  TaskGroup workers(call.world.executor());
  for (std::size_t i = 0; i < kConcurrentDeletes; ++i) workers.spawn(remove_next(removals));
  co_await workers.join();
  XmlWriter xml("DeleteResult");
  for (std::size_t i = 0; i < wanted.keys.size(); ++i) {
    const S3Result<void>& outcome = removals.outcomes[i];
    if (outcome && wanted.is_quiet) continue;
    xml.open(outcome ? "Deleted" : "Error").add("Key", wanted.keys[i]);
    if (!outcome)
      xml.add("Code", outcome.error().code.name).add("Message", outcome.error().message);
    xml.close();
  }
  co_return xml.finish();
}

}  // namespace

Reply get_object(const Call& call) {
  const Request& request = call.request;
  GODWIT_CO_TRY(const Object object, co_await object_of(call));
  // The deadline applies only to the first byte. The client may read the body at its own pace.
  const CancelScope wanted_scope(object.bucket.context, call.exchange.unwanted());
  const Context& context = wanted_scope.context();
  call.exchange.set_response_deadline(object.bucket.patient().deadline());
  const bool is_head = request.method == "HEAD";
  auto wanted = parse_range(request.headers.find("range").value_or(""));
  auto opening = is_head ? head_of(context, object) : open_object(context, object, wanted);
  GODWIT_CO_TRY(GetResult got, co_await std::move(opening));
  if (wanted && is_other_version(request, got.info)) {
    wanted.reset();
    got.body.reset();
    auto again = is_head ? head_of(context, object) : open_object(context, object, wanted);
    GODWIT_CO_TRY(got, co_await std::move(again));
  }
  const Verdict verdict = judge_conditions(request.headers, "", got.info);
  if (verdict == Verdict::failed) co_return refuse(kPreconditionFailed, "a precondition failed");
  http::Answer answer = answer_of(call.world, call.id, verdict == Verdict::holds ? 200 : 304);
  describe(got.info, request, answer.headers);
  if (verdict == Verdict::not_modified) co_return answer;
  Bytes size = got.info.size;
  if (wanted) {
    const auto range = wanted->within(size);
    if (!range)
      co_return refuse(kInvalidRange, "the object has " + std::to_string(size) + " bytes");
    answer.status = 206;
    answer.headers.add("Content-Range", "bytes " + std::to_string(range->offset) + "-" +
                                            std::to_string(range->offset + range->size - 1) + "/" +
                                            std::to_string(size));
    size = range->size;
  }
  if (is_head) co_return co_await send_head(call, std::move(answer), size);
  if (!got.body) co_return refuse(kUnavailable, "the object was replaced while being opened");
  co_return co_await send_body(call, std::move(answer), *got.body, size);
}

Reply get_tags(const Call& call) {
  GODWIT_CO_TRY(const Object object, co_await object_of(call));
  const Context context = object.bucket.patient();
  GODWIT_CO_TRY(const GetResult head, co_await head_of(context, object));
  XmlWriter xml("Tagging");
  xml.open("TagSet");
  for (const auto& [name, value] : head.info.metadata.tags) {
    xml.open("Tag").add("Key", name).add("Value", value).close();
  }
  co_return with_document(answer_of(call.world, call.id), xml.finish());
}

Reply put_object(const Call& call) {
  GODWIT_CO_TRY(const Object object, co_await object_of(call));
  WriteOptions options;
  GODWIT_CO_TRY(options.metadata, metadata_of(call.request));
  GODWIT_CO_TRY(options.expected, co_await expected_of(call, object));
  if (call.request.headers.find("x-amz-copy-source")) {
    auto work = copy_object(call, object, std::move(options));
    co_return co_await reply_when_done(call, std::move(work));
  }
  GODWIT_CO_TRY(const Bytes size, call.payload.size());
  transfer::Incoming body{
      .body = &call.payload, .size = size, .s3_etag = true, .etag = call.payload.md5()};
  GODWIT_CO_TRY(const AdmissionControl::Share room, co_await call.room.for_put(body));
  GODWIT_CO_TRY(const Receipt receipt, co_await put_into(object, body, options));
  http::Answer answer = answer_of(call.world, call.id);
  answer.headers.add("ETag", quoted(receipt.etag));
  call.payload.add_checksum_header(answer.headers);
  co_return answer;
}

Reply delete_object(const Call& call) {
  GODWIT_CO_TRY(const Object object, co_await object_of(call));
  WriteOptions options;
  GODWIT_CO_TRY(options.expected, co_await expected_of(call, object));
  GODWIT_CO_CHECK(co_await remove_object(object.bucket, call.request.key, options));
  co_return answer_of(call.world, call.id, 204);
}

Reply delete_objects(const Call& call) {
  GODWIT_CO_TRY(const Bucket bucket, co_await call.buckets.find(call.request.bucket, call.id));
  GODWIT_CO_TRY(const std::string text, co_await call.payload.read_text());
  GODWIT_CO_TRY(const Deletions wanted, parse_deletions(text));
  GODWIT_CO_TRY(const std::string document, co_await remove_all(call, bucket, wanted));
  co_return with_document(answer_of(call.world, call.id), document);
}

}  // namespace godwit::gateway
