#include "gateway/calls/other_shards.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/described.h"
#include "objects/versions.h"
#include "store/packed_metadata.h"

namespace godwit::gateway {
namespace {

/// Carries the attributes of a copy's source, or else the S3 error, in base64.
constexpr const char* kSourceHeader = "X-Godwit-Source";
constexpr const char* kSourceVersionHeader = "x-amz-copy-source-version-id";

std::unexpected<Error> malformed_call() {
  return fail(Code::corrupted, "a message between two shards is malformed");
}

http::RpcClient client_of(http::Transport& transport, std::uint32_t shard) {
  return {
      transport, {.endpoint = {.host = "shard", .port = static_cast<std::uint16_t>(shard)}}, "/"};
}

std::string pack_cursor(const group::RecordCursor& cursor) {
  return pack(cursor.journal, cursor.changes, cursor.is_listing, cursor.listed);
}

bool unpack_cursor(std::string_view text, group::RecordCursor& cursor) {
  return unpack(text, cursor.journal, cursor.changes, cursor.is_listing, cursor.listed);
}

std::string pack_source(const S3Result<OpenSource>& source) {
  if (!source) return pack(std::string(source.error().code.name), source.error().message);
  const ObjectInfo& info = source->object.info;
  Packer packer;
  pack_into(packer, std::string(), info.size, info.etag, info.attributes);
  pack(packer, info.metadata);
  return packer.take();
}

S3Result<ObjectInfo> unpack_source(std::string_view text) {
  constexpr std::array kCodes{kAccessDenied, kInvalidArgument,    kInvalidRange,   kInvalidRequest,
                              kNoSuchBucket, kNoSuchKey,          kNoSuchVersion,  kSlowDown,
                              kKeyTooLong,   kPreconditionFailed, kIsDeleteMarker, kInternalError};
  Unpacker packed(text);
  if (const std::string name = packed.text(); !name.empty()) {
    const auto* const code = std::ranges::find(kCodes, name, &S3Code::name);
    return refuse(code == kCodes.end() ? kUnavailable : *code, packed.text());
  }
  ObjectInfo info;
  if (!unpack_from(packed, info.size, info.etag, info.attributes)) return malformed_call();
  info.metadata = unpack_metadata(packed);
  if (!packed.is_complete()) return malformed_call();
  return info;
}

}  // namespace

OtherShards::OtherShards(Shard own, http::Transport& transport, Registry& registry,
                         OpenSourceFor open)
    : own_(own),
      transport_(transport),
      registry_(registry),
      group_(registry.groups().at(needed_group(registry.config()))),
      open_(std::move(open)) {
  if (own_.index != 0) registry_.keys().follow(std::bind_front(&OtherShards::key_changes, this));
}

Task<std::string> OtherShards::ask(Context context, std::uint32_t shard, std::string call,
                                   std::string arguments) const {
  co_return co_await client_of(transport_, shard).ask(context, call, arguments);
}

asio::awaitable<void> OtherShards::answer(http::Exchange& exchange) {
  const std::string& call = exchange.head().target;
  const auto arguments = co_await exchange.read_body(kMiB);
  if (!arguments) co_return co_await http::refuse_call(exchange, 400);
  World& world = group_.context.world();
  if (call == "/buckets") co_return co_await http::serve_call(world, exchange, answer_buckets());
  if (call == "/keys")
    co_return co_await http::serve_call(world, exchange,
                                        answer_keys(*arguments, exchange.stopping()));
  if (call != "/source") co_return co_await http::refuse_call(exchange, 404);
  const Result<void> sent = co_await answer_source(exchange, *arguments);
  if (!sent && !exchange.has_responded()) co_await http::refuse_call(exchange, sent.error());
}

// Access keys.

Task<group::RecordChanges> OtherShards::key_changes(const Context& context,
                                                    const group::RecordQuery& query) const {
  const std::string arguments = pack(query.prefix, pack_cursor(query.cursor), query.names,
                                     static_cast<std::uint64_t>(query.max_wait.count()));
  GODWIT_CO_TRY(const std::string response, co_await ask(context, 0, "keys", arguments));
  group::RecordChanges changes;
  std::string cursor;
  Fields values;
  std::vector<std::string> absent;
  if (!unpack(response, cursor, changes.is_restart, changes.has_more, values, absent) ||
      !unpack_cursor(cursor, changes.cursor)) {
    co_return malformed_call();
  }
  for (auto& [name, value] : values) changes.records.push_back({name, std::move(value)});
  for (std::string& name : absent) changes.records.push_back({std::move(name)});
  co_return changes;
}

Task<std::string> OtherShards::answer_keys(const std::string& arguments, CancelToken stopping) {
  constexpr Duration kTimeout = std::chrono::seconds(5);
  group::RecordQuery query;
  std::string cursor;
  std::uint64_t max_wait = 0;
  if (!unpack(arguments, query.prefix, cursor, query.names, max_wait) ||
      !unpack_cursor(cursor, query.cursor)) {
    co_return malformed_call();
  }
  query.max_wait = Duration(std::min<std::uint64_t>(max_wait, kTimeout.count()));
  const CancelScope scope(group_.context.with_timeout(kTimeout), stopping);
  GODWIT_CO_TRY(auto changes, co_await group_.replicas->record_changes(scope.context(), query));
  Fields values;
  std::vector<std::string> absent;
  for (auto& [name, value] : changes.records) {
    if (value) values[name] = *value;
    if (!value) absent.push_back(name);
  }
  co_return pack(pack_cursor(changes.cursor), changes.is_restart, changes.has_more, values, absent);
}

// ListBuckets.

Task<void> OtherShards::add_buckets(std::vector<BucketInfo>& buckets) const {
  std::map<std::uint32_t, Result<std::string>> responses;
  TaskGroup calls(group_.context.world().executor());
  for (std::uint32_t shard = 0; shard < own_.count; ++shard) {
    if (shard == own_.index) continue;
    calls.spawn(
        store_result(ask(group_.operation_context(), shard, "buckets", ""), responses[shard]));
  }
  co_await calls.join();
  for (const auto& [shard, response] : responses) {
    if (!response) co_return fail(response.error());
    std::map<std::string, std::uint64_t> created;
    std::map<std::string, std::string> groups;
    if (!unpack(*response, created, groups)) co_return malformed_call();
    for (const auto& [name, ticks] : created) {
      buckets.push_back({.name = name, .location = {groups[name]}});
      buckets.back().settings.created = WallTime(WallTime::duration(ticks));
    }
  }
  std::ranges::sort(buckets, {}, &BucketInfo::name);
  co_return Result<void>();
}

Task<std::string> OtherShards::answer_buckets() {
  const std::string request_id = "shards";
  GODWIT_CO_TRY(const auto buckets, to_result(co_await registry_.buckets().all(request_id)));
  std::map<std::string, std::uint64_t> created;
  std::map<std::string, std::string> groups;
  for (const BucketInfo& bucket : buckets) {
    groups[bucket.name] = bucket.location.group;
    created[bucket.name] =
        static_cast<std::uint64_t>(bucket.settings.created.time_since_epoch().count());
  }
  co_return pack(created, groups);
}

// Copies.

S3Task<OpenSource> OtherShards::open_source(const Call& call, const std::string& bucket,
                                            std::optional<ByteRange> range) const {
  GODWIT_CO_TRY(
      AdmissionControl::Share stream,
      co_await call.admission.for_download(call.holder(), AdmissionControl::Source::connection));
  const http::Envelope request{.head = call.exchange.head(), .route = call.id};
  const ByteRange bytes = range.value_or(ByteRange());
  const std::string arguments = pack(request.encode(), range.has_value(), bytes.offset, bytes.size);
  const http::RpcClient shard = client_of(transport_, shard_of(bucket));
  GODWIT_CO_TRY(http::Response response, co_await shard.begin(group_.context, "source", arguments));
  const auto packed = from_base64(response.headers.find(kSourceHeader).value_or(""));
  if (!packed) co_return malformed_call();
  GODWIT_CO_TRY(ObjectInfo info, unpack_source(*packed));
  if (const auto version = response.headers.find(kSourceVersionHeader))
    call.headers.add(kSourceVersionHeader, std::string(*version));
  co_return OpenSource{{std::move(info), std::move(response.body)}, std::move(stream)};
}

Task<void> OtherShards::answer_source(http::Exchange& link, const std::string& arguments) {
  std::string head;
  bool has_range = false;
  ByteRange range;
  if (!unpack(arguments, head, has_range, range.offset, range.size)) co_return malformed_call();
  std::optional<http::Envelope> request = http::Envelope::decode(head);
  if (!request) co_return malformed_call();
  http::EnvelopeExchange exchange(link, *std::move(request));
  http::ServerResponse response;
  const auto wanted = has_range ? std::optional(range) : std::nullopt;
  const S3Result<OpenSource> source = co_await open_(exchange, wanted, response.headers);
  response.headers.set(kSourceHeader, to_base64(as_bytes(pack_source(source))));
  if (!source) co_return co_await link.respond(std::move(response));
  // Without a length, the body ends only after the store has verified the whole object.
  GODWIT_CO_CHECK(co_await link.begin(std::move(response), {}));
  co_return co_await http::send_to_end(link, *source->object.body, source->object.info.size);
}

}  // namespace godwit::gateway
