#include <charconv>
#include <limits>
#include <utility>

#include "api/object_calls.h"
#include "base/text.h"
#include "daemon/api.h"
#include "daemon/service.h"
#include "daemon/shapes.h"

namespace godwit::daemon {
namespace {

/// Total memory for fully buffered request bodies.
constexpr Bytes kBodiesHeld = 64 * kMiB;
/// Memory charged per streamed upload, which buffers at least one part.
constexpr Bytes kUploadHeld = 8 * kMiB;
constexpr Bytes kUploadsHeld = 512 * kMiB;
constexpr std::uint64_t kMaxListed = 1000;
constexpr std::string_view kMetaPrefix = "x-godwit-meta-";

Result<Duration> timeout_of(const Call& call) {
  GODWIT_TRY(const auto timeout, duration_argument("timeout", call.argument("timeout")));
  return timeout.value_or(call.service.config().api.request_timeout);
}

Result<ReadOptions> read_options(const Call& call) {
  ReadOptions options{
      .from = call.argument("from"), .region = call.argument("region"), .request_id = call.id};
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
  WriteOptions options{.region = call.argument("region"), .request_id = call.id};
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
    headers.add(std::string(kMetaPrefix) + name, value);
  }
  return headers;
}

/// A requested byte range: "bytes=5-9", "bytes=5-" or "bytes=-5".
struct RequestedRange {
  std::optional<Bytes> first;  ///< absent for a suffix range; `last` is then its length
  std::optional<Bytes> last;

  /// Clamps the range to an object of `size` bytes. The result is empty if unsatisfiable.
  [[nodiscard]] ByteRange of(Bytes size) const {
    if (!first) return {.offset = size - std::min(size, *last), .size = std::min(size, *last)};
    const Bytes end = last && *last < size ? *last + 1 : size;
    return {.offset = *first, .size = end > *first ? end - *first : 0};
  }
};

/// Parses a Range header. Returns nullopt if there is no valid range: the whole object is sent.
std::optional<RequestedRange> range_of(std::string_view text) {
  constexpr std::string_view kUnit = "bytes=";
  if (!text.starts_with(kUnit)) return std::nullopt;
  text.remove_prefix(kUnit.size());
  const std::size_t dash = text.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  const auto number = [](std::string_view digits) -> std::optional<Bytes> {
    Bytes value = 0;
    const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), value);
    const bool whole = read.ec == std::errc() && read.ptr == digits.data() + digits.size();
    return whole ? std::optional(value) : std::nullopt;
  };
  const RequestedRange asked{.first = number(text.substr(0, dash)),
                             .last = number(text.substr(dash + 1))};
  if (!asked.first && !asked.last) return std::nullopt;
  if (asked.first && asked.last && *asked.last < *asked.first) return std::nullopt;
  return asked;
}

/// An object opened for a GET. Has no body if the range is empty.
struct FoundObject {
  api::OpenObject object;
  ByteRange range;  ///< the bytes to send
};

/// Opens a suffix range, or a range that may start past the end. Needs an extra HEAD for the size.
Task<FoundObject> head_and_open(api::ObjectCalls& objects, const std::string& key,
                                ReadOptions options, const RequestedRange& asked) {
  constexpr int kMaxOpenAttempts = 5;
  for (int looks = 1;; ++looks) {
    FoundObject found;
    GODWIT_CO_TRY(found.object.head, co_await objects.head(key, options));
    const Bytes size = found.object.head.info.size;
    found.range = asked.of(size);
    if (found.range.size == 0) co_return found;
    options.range = found.range;
    auto opened = co_await objects.get(key, options);
    // A different size means that the object was overwritten after the HEAD.
    const bool is_same = opened && opened->head.info.size == size;
    if (!is_same && looks < kMaxOpenAttempts) continue;
    if (!opened) co_return std::unexpected(opened.error());
    if (!is_same) co_return fail(Code::unavailable, "the object keeps changing during the read");
    found.object = *std::move(opened);
    co_return found;
  }
}

Task<FoundObject> open_object(api::ObjectCalls& objects, const std::string& key,
                              ReadOptions options, const std::optional<RequestedRange>& asked) {
  if (asked && !asked->first) co_return co_await head_and_open(objects, key, options, *asked);
  if (asked) options.range = asked->of(std::numeric_limits<Bytes>::max());
  FoundObject found;
  auto opened = co_await objects.get(key, options);
  const bool may_lie_behind = asked && !opened && opened.error().code() == Code::invalid_argument;
  options.range.reset();
  if (may_lie_behind) co_return co_await head_and_open(objects, key, options, *asked);
  if (!opened) co_return std::unexpected(opened.error());
  found.object = *std::move(opened);
  const Bytes size = found.object.head.info.size;
  found.range = asked ? asked->of(size) : ByteRange{.offset = 0, .size = size};
  co_return found;
}

Reply no_byte_in_range(const Call& call, Bytes size) {
  Reply reply =
      error_reply(Error(Code::invalid_argument, "the range is outside the object"), call.id);
  reply.status = 416;
  reply.headers.set("Content-Range", "bytes */" + std::to_string(size));
  return reply;
}

http::Answer answer_of(const Call& call, const Head& head, const std::optional<ByteRange>& range) {
  http::Answer answer{.status = range ? 206U : 200U, .headers = headers_of(head)};
  answer.headers.set("X-Request-Id", call.id);
  answer.headers.set("Accept-Ranges", "bytes");
  if (range) {
    answer.headers.set("Content-Range", "bytes " + std::to_string(range->offset) + "-" +
                                            std::to_string(range->offset + range->size - 1) + "/" +
                                            std::to_string(head.info.size));
  }
  return answer;
}

/// Streams a body that is larger than its first buffer. Aborts the response if the body ends early.
Task<void> stream_object(http::Exchange& exchange, http::Answer answer, FoundObject& found) {
  GODWIT_CO_CHECK(co_await exchange.begin(std::move(answer), {found.range.size}));
  std::string& piece = found.object.begun;
  GODWIT_CO_CHECK(co_await exchange.send(as_bytes(piece)));
  piece.resize(api::ObjectCalls::kPiece);
  const MutableByteSpan room = std::as_writable_bytes(std::span(piece));
  for (std::size_t count = room.size(); count == room.size();) {
    GODWIT_CO_TRY(count, co_await found.object.rest->read(room));
    GODWIT_CO_CHECK(co_await exchange.send(room.first(count)));
  }
  co_return co_await exchange.end();
}

Task<Reply> get_object(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  GODWIT_CO_TRY(ReadOptions options, read_options(call));
  World& world = call.service.world();
  // Without an explicit timeout, only the start of the response has a deadline.
  if (call.argument("timeout").empty()) {
    call.exchange.set_response_deadline(world.mono_now() + std::exchange(options.timeout, {}));
  }
  api::ObjectCalls objects(world, *group->store, call.exchange.unwanted());
  const auto asked = range_of(call.exchange.head().headers.find("Range").value_or(""));
  auto opened = co_await open_object(objects, call.path["key"], options, asked);
  if (!opened && call.exchange.unwanted().cancelled()) {
    co_return fail(Code::timed_out, "no store responded within api.request_timeout");
  }
  if (!opened) co_return std::unexpected(opened.error());
  FoundObject& found = *opened;
  const Head& head = found.object.head;
  if (asked && found.range.size == 0) co_return no_byte_in_range(call, head.info.size);
  http::Answer answer = answer_of(call, head, asked ? std::optional(found.range) : std::nullopt);
  Reply reply{.status = answer.status, .sent = true};
  if (found.object.rest) {
    GODWIT_CO_CHECK(co_await stream_object(call.exchange, std::move(answer), found));
    co_return reply;
  }
  answer.body = std::move(found.object.begun);
  GODWIT_CO_CHECK(co_await call.exchange.respond(std::move(answer)));
  co_return reply;
}

Task<Reply> head_object_route(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  GODWIT_CO_TRY(const ReadOptions options, read_options(call));
  api::ObjectCalls objects(call.service.world(), *group->store);
  GODWIT_CO_TRY(const Head head, co_await objects.head(call.path["key"], options));
  http::Answer answer = answer_of(call, head, std::nullopt);
  Reply reply{.status = answer.status, .sent = true};
  GODWIT_CO_CHECK(co_await call.exchange.begin(std::move(answer), {head.info.size}));
  GODWIT_CO_CHECK(co_await call.exchange.end());
  co_return reply;
}

/// Builds the response to a write. If the write was applied but lacks acknowledgements, the error
/// includes the receipt, which lists the stores that hold the write.
Result<Reply> write_reply(const Call& call, const Result<Receipt>& written,
                          const Receipt& receipt) {
  Reply reply;
  if (written) {
    reply.body = shape_of(*written).json();
    return reply;
  }
  reply = error_reply(written.error(), call.id);
  const auto expected = expected_by(call);
  const bool conditional = expected && !expected->empty();
  if (conditional && written.error().code() == Code::precondition_failed) reply.status = 412;
  if (written.error().outcome() == Outcome::applied) {
    reply.body["receipt"] = shape_of(receipt).json();
  }
  return reply;
}

/// A request body with a size limit.
class RequestBody final : public Body {
 public:
  RequestBody(http::Exchange& exchange, Bytes most) : exchange_(exchange), most_(most) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    GODWIT_CO_TRY(const std::size_t count, co_await exchange_.read(into));
    read_ += count;
    if (read_ > most_) co_return too_large(most_);
    co_return count;
  }
  [[nodiscard]] static std::unexpected<Error> too_large(Bytes most) {
    return fail(Code::limit_exceeded, "the body is larger than " + format_bytes(most));
  }

 private:
  http::Exchange& exchange_;
  Bytes most_;
  Bytes read_ = 0;
};

Task<std::unique_ptr<Budget::Share>> take_memory(Call& call, std::optional<Bytes> size) {
  Service& service = call.service;
  const bool is_held = size && *size <= api::ObjectCalls::kMaxBufferedBody;
  if (is_held) co_return co_await service.bodies().take(service.world(), *size, kBodiesHeld);
  co_return co_await service.uploads().take(service.world(), kUploadHeld, kUploadsHeld);
}

Task<Reply> put_object(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  GODWIT_CO_TRY(WriteOptions options, write_options(call));
  options.metadata = metadata_of(call.exchange.head().headers);
  const Bytes most = call.service.config().api.max_body;
  const std::optional<Bytes> size = call.exchange.body_size();
  if (size.value_or(0) > most) co_return RequestBody::too_large(most);
  const bool is_large = size.value_or(kUploadHeld) > api::ObjectCalls::kMaxBufferedBody;
  // A large upload has no deadline unless the client sets one.
  if (is_large && call.argument("timeout").empty()) options.timeout = {};
  GODWIT_CO_TRY(const auto share, co_await take_memory(call, size));
  Receipt receipt;
  options.receipt = &receipt;
  RequestBody body(call.exchange, most);
  api::ObjectCalls objects(call.service.world(), *group->store);
  const api::SentBody sent{
      .body = &body, .size = size, .give_up = [&call] { call.exchange.abort_body(); }};
  const auto written = co_await objects.put(call.path["key"], sent, options);
  if (!written && written.error().code() == Code::limit_exceeded) {
    co_return std::unexpected(written.error());
  }
  co_return write_reply(call, written, receipt);
}

Task<Reply> remove_object(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  GODWIT_CO_TRY(WriteOptions options, write_options(call));
  Receipt receipt;
  options.receipt = &receipt;
  api::ObjectCalls objects(call.service.world(), *group->store);
  const Result<Receipt> written = co_await objects.remove(call.path["key"], options);
  co_return write_reply(call, written, receipt);
}

Task<Reply> list_objects(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  GODWIT_CO_TRY(const ReadOptions options, read_options(call));
  const std::uint64_t most =
      std::clamp<std::uint64_t>(count_argument(call, "limit", kMaxListed), 1, kMaxListed);
  const ListRange range{.prefix = call.argument("prefix"),
                        .start_after = call.argument("start_after")};
  api::ObjectCalls objects(call.service.world(), *group->store);
  GODWIT_CO_TRY(const api::ListPage page, co_await objects.list(range, most, options));
  Reply reply;
  reply.body = {{"objects", JsonValue(page.entries).json}, {"more", page.has_more}};
  co_return reply;
}

}  // namespace

std::vector<Route> object_routes() {
  const std::string all = "/api/v1/groups/{group}/objects";
  const std::string one = all + "/{key...}";
  const Argument timeout{.name = "timeout", .help = "such as 10s"};
  const std::vector<Argument> from_where = {
      {.name = "preference", .help = "primary, secondary, nearest, any or secondary_only"},
      {.name = "from", .help = "read only from this store, even if its data is stale"},
      {.name = "region", .help = "the client's region, for preference=nearest"},
      timeout};
  std::vector<Argument> reads = from_where;
  reads.push_back(
      {.name = "at_least", .help = "minimum version to return, from a write's receipt"});
  std::vector<Argument> lists = from_where;
  lists.push_back({.name = "prefix", .help = "list only the keys with this prefix"});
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
           .work = list_objects,
           .summary = "Lists objects in key order",
           .answer = "Objects",
           .query = lists},
          {.method = "GET",
           .path = one,
           .work = get_object,
           .summary = "Reads an object, or one byte range given in the Range header",
           .answer = "*/*",
           .query = reads},
          {.method = "HEAD",
           .path = one,
           .work = head_object_route,
           .summary = "Returns the metadata of an object",
           .query = reads},
          {.method = "PUT",
           .path = one,
           .access = Access::operate,
           .work = put_object,
           .summary = "Writes an object, with metadata from the X-Godwit-Meta-NAME headers",
           .answer = "Receipt",
           .query = puts,
           .input = Input::bytes},
          {.method = "DELETE",
           .path = one,
           .access = Access::operate,
           .work = remove_object,
           .summary = "Removes an object from all stores",
           .answer = "Receipt",
           .query = writes}};
}

}  // namespace godwit::daemon
