#include "transfer/incoming.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "transfer/part_layout.h"
#include "transfer/part_upload.h"
#include "transfer/staged_uploads.h"
#include "world/signal.h"

namespace godwit::transfer {
namespace {

/// Timeout for one attempt to upload a part of `kDefaultPartSize` bytes.
constexpr Duration kPartAttemptTimeout = std::chrono::minutes(2);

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

/// Feeds the body to `upload` part by part, at the store's pace.
Task<void> feed_parts(const Context& context, PartUpload& upload, PrefetchedBody& body, Bytes first,
                      const Capabilities& store) {
  Bytes size = 0;
  for (std::uint32_t number = 1;; ++number) {
    const Bytes part_size = body.rest.size ? first : part_of_unknown_body(first, number, store);
    GODWIT_CO_TRY(std::string bytes,
                  co_await read_up_to(*body.rest.body, std::move(body.begun), part_size));
    body.begun.clear();
    const bool is_last = bytes.size() < part_size;
    if (bytes.empty()) break;
    const PartPosition position{.number = number, .offset = size};
    size += bytes.size();
    upload.add({position, std::move(bytes)});
    // Once the parts have grown, buffer only one at a time.
    const std::size_t held = part_size > first ? 0 : PartUpload::kStreams;
    GODWIT_CO_CHECK(co_await upload.wait_until_outstanding_at_most(context, held));
    if (is_last) break;
  }
  if (body.rest.size && size != *body.rest.size) co_return wrong_size(body.rest);
  upload.finish_input();
  co_return co_await upload.until_sent(context);
}

Task<PutResult> put_parts(const Context& context, Store& store, const std::string& key,
                          PrefetchedBody& body, const PutOptions& options) {
  GODWIT_CO_TRY(const Bytes first, first_part(body.rest, store.capabilities()));
  PartUpload upload(context, store, key, options, kPartAttemptTimeout);
  TaskGroup sending(context.world().executor());
  sending.spawn(upload.run());
  auto fed = co_await feed_parts(context, upload, body, first, store.capabilities());
  if (!fed) {
    co_await upload.abandon();
    co_await sending.join();
    co_return fail(std::move(fed).error().with(Outcome::not_applied));
  }
  co_await sending.join();
  co_return co_await upload.complete(context);
}

}  // namespace

Bytes Uploaded::size() const {
  Bytes size = 0;
  for (const PartInfo& part : parts) size += part.size;
  return size;
}

std::vector<Bytes> part_sizes_of(const PrefetchedBody& body) {
  const Incoming& incoming = body.rest;
  if (incoming.uploaded == nullptr) {
    // A buffered body is copied in one put anyway.
    if (body.is_whole || !incoming.size || !incoming.s3_etag) return {};
    return {*incoming.size};
  }
  std::vector<Bytes> sizes;
  for (const PartInfo& part : incoming.uploaded->parts) sizes.push_back(part.size);
  return part_sizes_of(std::move(sizes));
}

Task<PrefetchedBody> prefetch_body(const Incoming& incoming) {
  PrefetchedBody body{.rest = incoming};
  const bool streams = incoming.s3_etag && incoming.size &&
                       (*incoming.size >= kMaxBufferedBody || !incoming.may_buffer);
  if (streams || incoming.uploaded != nullptr) co_return body;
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
  if (const Uploaded* const uploaded = body.rest.uploaded) {
    StagedUploads staged(store);
    co_return co_await staged.or_native().complete(context, uploaded->upload, uploaded->parts,
                                                   options);
  }
  options.s3_etag = body.rest.s3_etag;
  options.content_etag = body.rest.etag;
  if (body.is_whole) {
    if (options.s3_etag && options.content_etag.empty()) {
      options.content_etag = to_hex(md5(as_bytes(body.begun)));
    }
    ViewBody bytes(as_bytes(body.begun));
    const Upload upload{.body = &bytes, .size = body.begun.size()};
    co_return co_await store.put(context, key, upload, options);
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
