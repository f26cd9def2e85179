#include "node/session/objects.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include "replica/format/system_record.h"
#include "store/objects.h"
#include "transfer/attributes.h"
#include "world/tracer.h"

namespace godwit::node {
namespace {

ReadOptions with_default_region(const Session& session, ReadOptions options) {
  if (options.region.empty()) options.region = session.region();
  return options;
}

Head take_head(group::ReadResult& read) {
  return {.info = std::move(read.object.info),
          .version = std::move(read.version),
          .from = std::move(read.from)};
}

}  // namespace

Result<void> check_readable(const std::string& key) {
  const replica::KeyKind& kind = replica::kind_of(key);
  return kind.is_addressable && !kind.is_user_data ? check_user_key(key) : Result<void>();
}

Result<void> check_listing(const ListRange& range, const ReadOptions& options) {
  if (options.at_least || options.range) {
    return fail(Code::invalid_argument,
                "at_least and range apply to a single object, not to a listing");
  }
  return check_readable(range.prefix);
}

Result<void> check_body_size(Bytes size, Bytes max_size) {
  if (size <= max_size) return {};
  return fail(Error(Code::limit_exceeded, "the body is larger than " + format_bytes(max_size))
                  .with_hint("use a streaming read"));
}

Task<Receipt> put_object(Session& session, const std::string& key, std::string_view body,
                         const WriteOptions& options, std::stop_token stop) {
  const StopScope scope(session.context(options.timeout), stop);
  TracedRequest request(session.tracer(), scope.context(), options, {"put", key, body.size()});
  GODWIT_CO_CHECK(request.check(check_user_key(key)));
  ViewBody bytes(as_bytes(body));
  const transfer::Incoming incoming{.body = &bytes, .size = body.size()};
  const WriteParams params = write_params(options);
  co_return request.check(co_await session.group().put(request.context(), key, incoming, params));
}

Task<Receipt> remove_object(Session& session, const std::string& key, const WriteOptions& options,
                            std::stop_token stop) {
  const StopScope scope(session.context(options.timeout), stop);
  TracedRequest request(session.tracer(), scope.context(), options, {"remove", key});
  GODWIT_CO_CHECK(request.check(check_user_key(key)));
  const WriteParams params = write_params(options);
  co_return request.check(co_await session.group().remove(request.context(), key, params));
}

Task<Object> get_object(Session& session, const std::string& key, const ReadOptions& options,
                        std::stop_token stop) {
  const StopScope scope(session.context(options.timeout), stop);
  TracedRequest request(session.tracer(), scope.context(), options, {"get", key});
  GODWIT_CO_CHECK(request.check(check_readable(key)));
  const ReadOptions regional = with_default_region(session, options);
  GODWIT_CO_TRY(auto&& read,
                request.check(co_await session.group().get(request.context(), key, regional)));
  Bytes size = read.object.info.size;
  if (options.range) size = std::min(size, options.range->size);
  request.set_bytes(size);
  const StageTimer reading(request.context(), StageKind::store, read.from, kReadBody);
  GODWIT_CO_TRY(std::string body,
                request.check(co_await read_whole(*read.object.body, size, options.max_bytes)));
  co_return Object{.body = std::move(body), .head = take_head(read)};
}

Task<Head> head_object(Session& session, const std::string& key, const ReadOptions& options,
                       std::stop_token stop) {
  const StopScope scope(session.context(options.timeout), stop);
  TracedRequest request(session.tracer(), scope.context(), options, {"head", key});
  GODWIT_CO_CHECK(request.check(check_readable(key)));
  const ReadOptions regional = with_default_region(session, options);
  co_return request.check(co_await session.group().head(request.context(), key, regional));
}

Task<OpenObject> open_object(Session& session, const std::string& key, const ReadOptions& options,
                             std::stop_token stop) {
  TracedRequest request(session.tracer(), session.streaming_context(options.timeout, {}), options,
                        {"get", key});
  std::unique_ptr<OpenObject::Stream> stream(
      new OpenObject::Stream{.scope = {request.context(), stop}});
  GODWIT_CO_CHECK(request.check(check_readable(key)));
  const ReadOptions regional = with_default_region(session, options);
  GODWIT_CO_TRY(auto&& read, request.check(co_await session.group().get(stream->scope.context(),
                                                                        key, regional)));
  stream->body = std::move(read.object.body);
  co_return OpenObject{.head = take_head(read), .stream = {session, std::move(stream)}};
}

Task<std::size_t> read_chunk(Session& /*session*/, const OpenObject& object, MutableByteSpan into) {
  return read_full(*object.stream->body, into);
}

Task<std::vector<ListEntry>> list_objects(Session& session, const ListRange& range,
                                          std::size_t max_entries, const ReadOptions& options) {
  TracedRequest request(session.tracer(), Context(session.world()), options,
                        {"list", range.prefix});
  GODWIT_CO_CHECK(request.check(check_listing(range, options)));
  const ListOptions keys{.prefix = range.prefix, .start_after = range.start_after};
  const auto listing = session.group().list(keys, with_default_region(session, options));
  std::vector<ListEntry> entries;
  while (entries.size() < max_entries) {
    const Context context = session.context(options.timeout).with_trace(request.context().trace());
    GODWIT_CO_TRY(std::vector<ListEntry> page, request.check(co_await listing->next(context)));
    if (page.empty()) break;
    std::ranges::move(page, std::back_inserter(entries));
  }
  if (entries.size() > max_entries) entries.resize(max_entries);
  for (ListEntry& entry : entries)
    entry.etag.resize(std::min(entry.etag.size(), entry.etag.find(transfer::kBeforeEnvelope)));
  co_return entries;
}

Task<std::string> read_whole(Body& body, Bytes size, Bytes max_size) {
  GODWIT_CO_CHECK(check_body_size(size, max_size));
  std::string bytes(size, '\0');
  GODWIT_CO_TRY(const std::size_t count,
                co_await read_full(body, std::as_writable_bytes(std::span(bytes))));
  bytes.resize(count);
  co_return bytes;
}

}  // namespace godwit::node
