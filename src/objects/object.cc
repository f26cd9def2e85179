#include "objects/object.h"

#include <algorithm>
#include <utility>

#include "base/integer.h"
#include "objects/encryption.h"
#include "objects/versions.h"
#include "replica/format/version_key.h"
#include "store/errors.h"

namespace godwit::objects {
namespace {

/// Caps the offsets of a range, so that sums of offsets and sizes cannot overflow.
constexpr Bytes kMaxOffset = Bytes{1} << 62;
/// Maximum number of attempts to open a range of an object whose size keeps changing.
constexpr int kMaxOpenAttempts = 5;

S3Result<Receipt> map_write_error(Result<Receipt> written, const WriteParams& options) {
  // A store that refuses the object with HTTP 409 says nothing about the client's condition.
  const bool is_refused = !written && !is_unmet_condition(written.error());
  return map_error(std::move(written), Code::precondition_failed,
                   options.expected && !is_refused ? kPreconditionFailed : kUnavailable);
}

bool has_envelope(const Result<group::ReadResult>& read) {
  return read && !envelope_in(read->object.info.metadata).empty();
}

/// Decrypts `read`, whose body holds the stored bytes of `range`, or else of the whole object.
Task<group::ReadResult> decrypt(const Object& object, group::ReadResult read,
                                std::optional<EncryptedRange> range) {
  ObjectInfo& info = read.object.info;
  GODWIT_CO_TRY(const auto opened,
                co_await ObjectKey::open(object.bucket, object.key, envelope_in(info.metadata)));
  GODWIT_CO_CHECK(co_await reveal(object.bucket, info));
  const EncryptedRange whole{.size = info.size, .ends_with_source = true};
  read.object.body = decrypt_body(opened.key, std::move(read.object.body), range.value_or(whole));
  co_return read;
}

/// Locates `range` in an `object` that `head` has returned. Returns nullopt unless it is encrypted.
std::optional<EncryptedRange> locate_in(const ObjectInfo& object, ByteRange range) {
  const std::string_view envelope = envelope_in(object.metadata);
  if (envelope.empty()) return std::nullopt;
  auto parts = transfer::Attributes::decode(object.attributes).parts;
  if (Envelope::parse(envelope).value_or(Envelope()).parts == 1) parts.assign(1, {object.size});
  return locate_encrypted(range, object.size, parts);
}

/// Opens a range whose stored position depends on the object's size or encryption.
Task<group::ReadResult> open_after_head(const Context& context, const Object& object,
                                        RequestedRange range) {
  ReadOptions options = object.bucket.reads;
  for (int attempt = 0; attempt < kMaxOpenAttempts; ++attempt) {
    GODWIT_CO_TRY(group::ReadResult found, co_await object.head(context));
    const ObjectInfo& info = found.object.info;
    options.range = range.within(info.size);
    if (!options.range) co_return found;
    const std::optional<EncryptedRange> encrypted = locate_in(info, *options.range);
    if (encrypted) options.range = encrypted->stored;
    auto read = co_await object.bucket.group->get(context, object.key, options);
    if (!read && read.error().code() != Code::invalid_argument) co_return read;
    if (!read || envelope_in(read->object.info.metadata) != envelope_in(info.metadata)) continue;
    if (encrypted) co_return co_await decrypt(object, *std::move(read), encrypted);
    if (read->object.info.size == info.size) co_return read;
  }
  co_return fail(Code::unavailable, "the object keeps changing during the read");
}

/// Encrypts and writes an object. The envelope holds the MD5, so the plain object of a stream gets
/// a preliminary envelope with only the key, and the row gets the complete one.
S3Task<Receipt> put_encrypted(const Context& context, const Object& object,
                              const transfer::Incoming& plain, WriteParams options) {
  if (options.merge) co_return refuse(kInvalidRequest, "an encrypted object cannot be merged");
  if (!plain.size) {
    co_return refuse(
        kMissingLength,
        "a bucket with default encryption needs the size of a large object in advance");
  }
  const Bucket& bucket = object.bucket;
  GODWIT_CO_TRY(const Reservation space,
                co_await bucket.reserve(object.key, encrypted_size(*plain.size)));
  GODWIT_CO_TRY(const ObjectKey key, co_await ObjectKey::create(bucket, object.key));
  EncryptingBody encrypting(context.world(), key.key, 1, plain);
  Envelope envelope{.size = *plain.size};
  const std::string requested = options.attributes;
  const auto seal = [&] {
    if (envelope.etag.empty()) envelope.etag = key.etag_of(encrypting.md5(), 1);
    return key.seal(context.world(), envelope,
                    transfer::Attributes::decode(with_digest(requested, plain)));
  };
  const transfer::Incoming body = encrypting.incoming();
  GODWIT_CO_TRY(transfer::PrefetchedBody start, co_await transfer::prefetch_body(body));
  set_envelope(options, start.is_whole ? seal() : key.seal(context.world(), envelope, {}));
  if (!start.is_whole) start.rest.seal = [&seal] { return seal().encode(); };
  auto applied = co_await bucket.apply(context, object.key, replica::Put{&start}, options);
  S3Result<Receipt> written = map_write_error(std::move(applied), options);
  if (written) written->etag = envelope.etag;
  co_return written;
}

}  // namespace

std::optional<ByteRange> RequestedRange::within(Bytes object) const {
  const Bytes offset = first.value_or(object - std::min(size, object));
  if (offset >= object) return std::nullopt;
  return ByteRange{offset, std::min(size, object - offset)};
}

std::optional<RequestedRange> parse_range(std::string_view text) {
  constexpr std::string_view kUnit = "bytes=";
  const std::size_t dash = text.find('-');
  if (!text.starts_with(kUnit) || dash == std::string_view::npos) return std::nullopt;
  const auto first = parse_integer<Bytes>(text.substr(kUnit.size(), dash - kUnit.size()));
  const auto last = parse_integer<Bytes>(text.substr(dash + 1));
  if (dash == kUnit.size() && last) return RequestedRange{std::nullopt, *last};
  if (!first || (last ? *last < *first : !text.ends_with('-'))) return std::nullopt;
  const Bytes begin = std::min(*first, kMaxOffset);
  return RequestedRange{begin, std::min(last.value_or(kMaxOffset), kMaxOffset) - begin + 1};
}

Task<group::ReadResult> Object::head(const Context& context) const {
  if (!version_id.empty()) co_return co_await read_version(context, *this, nullptr);
  Result<Head> found = co_await bucket.group->head(context, key, bucket.reads);
  if (!found) co_return std::unexpected(std::move(found).error());
  if (!envelope_in(found->info.metadata).empty())
    GODWIT_CO_CHECK(co_await reveal(bucket, found->info));
  co_return group::ReadResult{
      {std::move(found->info), nullptr}, std::move(found->version), std::move(found->from)};
}

Task<group::ReadResult> Object::open(const Context& context,
                                     std::optional<RequestedRange> range) const {
  if (!version_id.empty()) {
    const ReadBody open_holder = [&](const Object& holder) { return holder.open(context, range); };
    co_return co_await read_version(context, *this, open_holder);
  }
  if (!range || (range->first && !bucket.encrypts())) {
    ReadOptions options = bucket.reads;
    if (range) options.range = ByteRange{*range->first, range->size};
    auto read = co_await bucket.group->get(context, key, options);
    if (has_envelope(read)) {
      if (!range) co_return co_await decrypt(*this, *std::move(read), std::nullopt);
    } else if (read || !range || read.error().code() != Code::invalid_argument) {
      co_return read;  // a store reports a range that starts past the end as invalid_argument
    }
  }
  co_return co_await open_after_head(context, *this, *range);
}

std::optional<transfer::Origin> Object::origin_of(const group::ReadResult& found,
                                                  std::optional<ByteRange> range) const {
  const ObjectInfo& info = found.object.info;
  const ByteRange copied = range.value_or(ByteRange{0, info.size});
  if (!envelope_in(info.metadata).empty() || copied.offset + copied.size > info.size)
    return std::nullopt;
  const std::string id = replica::Label::parse(info.label).id;
  return transfer::Origin{id.empty() ? key : replica::version_key(key, id),
                          found.version.time.value, info.etag, copied};
}

S3Task<Receipt> Object::put(const Context& context, const transfer::Incoming& body,
                            const WriteParams& options) const {
  if (bucket.encrypts() && body.uploaded == nullptr)
    co_return co_await put_encrypted(context, *this, body, options);
  // The quota already counts the parts of an upload.
  const std::optional<Bytes> growth =
      body.uploaded != nullptr ? std::optional<Bytes>(0) : body.size;
  GODWIT_CO_TRY(const Reservation space, co_await bucket.reserve(key, growth));
  co_return map_write_error(co_await bucket.put(context, key, body, options), options);
}

S3Task<Receipt> Object::remove(const Context& context, const WriteParams& options) const {
  // A bucket that exists only through its objects must outlive the last object.
  if (bucket.state && bucket.state->is_implicit) GODWIT_CO_CHECK(co_await bucket.put_marker());
  if (!version_id.empty()) co_return co_await remove_version(context, *this, options);
  co_return map_write_error(co_await bucket.apply(context, key, replica::Delete(), options),
                            options);
}

}  // namespace godwit::objects
