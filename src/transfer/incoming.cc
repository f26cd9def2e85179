#include "transfer/incoming.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "base/checksum.h"
#include "transfer/part_layout.h"
#include "transfer/part_tries.h"
#include "world/condition.h"
#include "world/io_threads.h"
#include "world/signal.h"

namespace godwit::transfer {
namespace {

/// Timeout for one attempt to upload a part of `kDefaultPartSize` bytes.
constexpr Duration kPartAttemptTimeout = std::chrono::minutes(2);
constexpr Duration kAbortTimeout = std::chrono::seconds(5);
constexpr std::size_t kMaxPartsInFlight = 4;

std::unexpected<Error> wrong_size(const Incoming& incoming) {
  return fail(Error(Code::invalid_argument,
                    fmt::format("the body's length is not the declared {} bytes", *incoming.size))
                  .with(Outcome::not_applied));
}

/// Returns the size of the first part. For a known size, the parts must fit the store's part limit.
/// An unknown size starts with `kDefaultPartSize`, because most bodies are small.
Result<Bytes> first_part(const Incoming& incoming, const Capabilities& store) {
  if (!incoming.size) return std::clamp(kDefaultPartSize, store.min_part_size, store.max_part_size);
  const auto layout = choose_layout(*incoming.size, kMaxBufferedBody, store);
  if (layout) return layout->part_size;
  return fail(Error(Code::limit_exceeded, fmt::format("a body of {} exceeds the store's size limit",
                                                      format_bytes(*incoming.size)))
                  .with(Outcome::not_applied));
}

/// Uploads a body in parts while the body is still arriving. Sends several parts concurrently, and
/// reads the body only as fast as the store accepts the parts.
class PartUpload {
 public:
  PartUpload(const Context& context, Store& store, UploadId id)
      : stop_(context.cancel()),
        context_(context.with_cancel(stop_.token())),
        store_(store),
        id_(std::move(id)),
        senders_(context.world().executor()) {}

  /// Uploads all of `body`, starting with parts of `first` bytes, and returns the parts in order.
  Task<std::vector<PartInfo>> run(PrefetchedBody& body, Bytes first) {
    Result<void> sent = co_await send_all(body, first);
    stop_.cancel();
    co_await senders_.join();
    GODWIT_CO_CHECK(std::move(sent));
    std::vector<PartInfo> parts;
    for (auto& [number, part] : parts_) parts.push_back(std::move(part));
    co_return parts;
  }

 private:
  Task<void> send_all(PrefetchedBody& body, Bytes first) {
    const std::vector<Bytes>& given = body.rest.part_sizes;
    Bytes size = 0;
    for (std::uint32_t number = 1;; ++number) {
      Bytes part_size =
          body.rest.size ? first : part_of_unknown_body(first, number, store_.capabilities());
      if (!given.empty()) part_size = given[std::min<std::size_t>(number, given.size()) - 1];
      GODWIT_CO_TRY(std::string bytes,
                    co_await read_up_to(*body.rest.body, std::move(body.begun), part_size));
      body.begun.clear();
      if (bytes.empty()) break;
      const bool is_last = bytes.size() < part_size;
      const PartPosition position{.number = number,
                                  .offset = given.empty() ? size : PartPosition::kAnyOffset};
      size += bytes.size();
      GODWIT_CO_CHECK(co_await wait_for_parts(kMaxPartsInFlight - 1));
      ++in_flight_;
      senders_.spawn(send(position, std::move(bytes)));
      if (is_last) break;
      // Limit memory: after the part size has grown, wait for each part before buffering the next.
      GODWIT_CO_CHECK(co_await wait_for_parts(part_size > first ? 0 : kMaxPartsInFlight));
    }
    if (body.rest.size && size != *body.rest.size) co_return wrong_size(body.rest);
    body.rest.size = size;  // the caller records the size, which may have been unknown
    co_return co_await wait_for_parts(0);
  }

  /// Waits until at most `limit` parts are in flight. Errors: the first error of any part.
  Task<void> wait_for_parts(std::size_t limit) {
    const auto is_over = [&] { return error_ || in_flight_ <= limit; };
    GODWIT_CO_CHECK(co_await part_ended_.wait_until(context_, is_over));
    if (error_) co_return fail(Error(*error_));
    co_return Result<void>();
  }

  asio::awaitable<void> send(PartPosition position, std::string bytes) {
    std::uint64_t retries = 0;
    auto attempt = [&] { return send_once(position, bytes); };
    Result<PartInfo> part = co_await send_with_tries(context_, attempt, retries);
    if (part) {
      parts_[position.number] = *std::move(part);
    } else if (!error_) {
      error_ = std::move(part).error();
    }
    --in_flight_;
    part_ended_.notify_all();
  }

  Task<PartInfo> send_once(PartPosition position, const std::string& bytes) {
    ViewBody body(as_bytes(bytes));
    const Upload part{.body = &body, .size = bytes.size()};
    const auto scale = static_cast<Duration::rep>(std::max<Bytes>(1, part.size / kDefaultPartSize));
    const Context timed = context_.with_timeout(kPartAttemptTimeout * scale);
    co_return co_await store_.multipart()->put_part(timed, id_, position, part);
  }

  CancelSource stop_;
  Context context_;
  Store& store_;
  UploadId id_;
  std::map<std::uint32_t, PartInfo> parts_;  // uploaded parts, by number
  std::size_t in_flight_ = 0;
  std::optional<Error> error_;
  ConditionVariable part_ended_;
  TaskGroup senders_;
};

/// Tries to abort `id`, even after a cancellation. `godwit prune uploads` removes any leftovers.
asio::awaitable<void> abandon_upload(World& world, Multipart& multipart, const UploadId& id) {
  const Context timed = Context(world).with_timeout(kAbortTimeout);
  std::ignore = co_await multipart.abort(timed, id);
}

Task<PutResult> put_parts(const Context& context, Store& store, const std::string& key,
                          PrefetchedBody& body, const PutOptions& options) {
  GODWIT_CO_TRY(const Bytes first, first_part(body.rest, store.capabilities()));
  Multipart& multipart = *store.multipart();
  Result<UploadId> id = co_await multipart.create(context, key, options);
  if (!id) co_return fail(std::move(id).error().with(Outcome::not_applied));
  PartUpload upload(context, store, *id);
  Result<std::vector<PartInfo>> parts = co_await upload.run(body, first);
  if (!parts) {
    co_await abandon_upload(context.world(), multipart, *id);
    co_return fail(std::move(parts).error().with(Outcome::not_applied));
  }
  Result<PutResult> stored = co_await multipart.complete(context, *id, *parts, options);
  if (!stored && stored.error().outcome() == Outcome::not_applied) {
    co_await abandon_upload(context.world(), multipart, *id);
  }
  co_return stored;
}

}  // namespace

Bytes Uploaded::size() const {
  Bytes size = 0;
  for (const UploadedPart& part : parts) size += part.size;
  return size;
}

std::vector<Bytes> part_sizes_of(const PrefetchedBody& body) {
  const Incoming& incoming = body.rest;
  if (!incoming.part_sizes.empty()) return incoming.part_sizes;
  if (incoming.uploaded == nullptr) {
    // No part sizes are needed for a small buffered body: its copies use a single PUT anyway.
    if (body.is_whole || !incoming.size || !incoming.s3_etag) return {};
    return {*incoming.size};
  }
  std::vector<Bytes> sizes;
  for (const UploadedPart& part : incoming.uploaded->parts) sizes.push_back(part.size);
  return part_sizes_of(std::move(sizes));
}

Task<PrefetchedBody> prefetch_body(const Incoming& incoming) {
  PrefetchedBody body{.rest = incoming};
  const bool streams = incoming.s3_etag && incoming.size &&
                       (*incoming.size >= kMaxBufferedBody || !incoming.may_buffer);
  if (streams || incoming.body == nullptr || !incoming.part_sizes.empty()) co_return body;
  // Read one extra byte to detect a body that is longer than declared.
  const Bytes limit = std::min(incoming.size.value_or(kMaxBufferedBody) + 1, kMaxBufferedBody);
  GODWIT_CO_TRY(body.begun, co_await read_up_to(*incoming.body, {}, limit));
  body.is_whole = body.begun.size() < kMaxBufferedBody;
  if (body.is_whole && incoming.size && body.begun.size() != *incoming.size) {
    co_return wrong_size(incoming);
  }
  co_return body;
}

Task<PutResult> put_body(const Context& context, Store& store, const std::string& key,
                         PrefetchedBody& body, PutOptions options) {
  GODWIT_ASSERT(body.rest.uploaded == nullptr && !body.rest.origin);
  options.s3_etag = body.rest.s3_etag;
  options.content_etag = body.rest.etag;
  if (body.is_whole) {
    if (options.s3_etag && options.content_etag.empty()) {
      const auto hash = [&] { options.content_etag = to_hex(md5(as_bytes(body.begun))); };
      co_await run_on_io_thread(context.world(), body.begun.size(), hash);
    }
    ViewBody bytes(as_bytes(body.begun));
    const Upload upload{.body = &bytes, .size = body.begun.size()};
    co_return co_await store.put(context, key, upload, options);
  }
  if (store.multipart() != nullptr && !body.rest.part_sizes.empty()) {
    co_return co_await put_parts(context, store, key, body, options);
  }
  const bool is_one_put =
      options.s3_etag && body.rest.size && *body.rest.size <= store.capabilities().max_put_size;
  if (store.multipart() != nullptr && !is_one_put) {
    options.s3_etag = false;
    co_return co_await put_parts(context, store, key, body, options);
  }
  if (!body.rest.size) {
    co_return fail(
        Error(Code::limit_exceeded, "the store needs the size of a large body in advance")
            .with(Outcome::not_applied)
            .with_hint("pass the size with the put"));
  }
  ChainedBody bytes(as_bytes(body.begun), *body.rest.body);
  const Upload upload{.body = &bytes, .size = *body.rest.size};
  co_return co_await store.put(context, key, upload, options);
}

}  // namespace godwit::transfer
