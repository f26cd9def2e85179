#include "objects/uploads.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "objects/encryption.h"
#include "objects/uploads_table.h"
#include "store/etag.h"
#include "store/receive.h"

namespace godwit::objects {
namespace {

using replica::UploadRecord;
using transfer::Attributes;
using transfer::ChecksumKind;
using transfer::Uploaded;
using transfer::UploadedPart;

/// Minimum size of every part except the last, as in S3.
constexpr Bytes kMinPartSize = 5 * kMiB;
/// Maximum number of uploads that wait to release their parts. The sweep handles any others.
constexpr std::size_t kMaxReleases = 1000;
/// Limits of the growing interval at which a completed upload checks the targets' lag.
constexpr Duration kFirstReleaseDelay = std::chrono::seconds(1);
constexpr Duration kMaxReleaseDelay = std::chrono::seconds(30);

std::unexpected<S3Error> no_upload() { return refuse(kNoSuchUpload, "there is no such upload"); }

S3Task<UploadRecord> find_upload(const UploadTable& table, const UploadId& upload) {
  GODWIT_CO_TRY(auto record, co_await table.find(upload.id));
  if (!record || record->key != upload.key) co_return no_upload();
  co_return *std::move(record);
}

S3Task<UploadRecord> find_open(const UploadTable& table, const UploadId& upload) {
  GODWIT_CO_TRY(UploadRecord record, co_await find_upload(table, upload));
  if (!record.is_open()) co_return no_upload();
  co_return record;
}

/// Calls `on_end` when a body has been read completely.
struct WatchedBody final : Body {
  WatchedBody(Body& body, std::function<void()> callback)
      : inner(body), on_end(std::move(callback)) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    GODWIT_CO_TRY(const std::size_t count, co_await inner.read(into));
    if (count == 0 && on_end) std::exchange(on_end, nullptr)();
    co_return count;
  }

  Body& inner;
  std::function<void()> on_end;
};

/// Writes a part's data under a new key, so that concurrent attempts never wait for each other.
/// Passes the part to `on_received` as soon as its ETag is known, and before any success.
Task<UploadedPart> write_part_data(const Bucket& bucket, const std::string& id,
                                   std::uint32_t number, transfer::Incoming body,
                                   std::function<void(const UploadedPart&)> on_received) {
  World& world = bucket.context.world();
  UploadedPart part{.number = number, .size = body.size.value_or(0), .token = world.random()};
  HashedUpload hashed(world, {body.body, part.size}, body.etag.empty());
  const auto describe = [&]() -> asio::awaitable<void> {
    part.etag = co_await hashed.md5_or(body.etag);
    part.modified = world.wall_now();
    on_received(part);
  };
  TaskGroup describing(world.executor());
  WatchedBody watched(*hashed.upload().body, [&] { describing.spawn(describe()); });
  body.body = &watched;
  body.s3_etag = true;
  const Context context = bucket.operation_context(part.size);
  const std::string key = replica::part_key(id, part);
  const WriteParams options;
  const Result<Receipt> written = co_await bucket.group->put(context, key, body, options);
  co_await describing.join();
  GODWIT_CO_CHECK(written);
  if (watched.on_end) co_await describe();
  co_return part;
}

/// Returns a stored part as its client sees it.
Task<UploadedPart> reveal_part(const Bucket& bucket, UploadedPart part) {
  const std::string envelope = transfer::decode_envelope(part.attributes);
  if (!envelope.empty())
    GODWIT_CO_CHECK(co_await reveal(bucket, envelope, part.size, part.etag, part.attributes));
  co_return part;
}

/// Returns the key of an upload, or nullopt if neither the upload nor the request uses encryption.
Task<std::optional<ObjectKey>> open_upload_key(const Bucket& bucket, const UploadRecord& record) {
  const std::string_view envelope = envelope_in(record.metadata);
  if (envelope.empty() && !bucket.encryption.customer_key && !bucket.encryption.is_requested)
    co_return std::nullopt;
  co_return co_await ObjectKey::open(bucket, record.key, envelope);
}

/// Converts a client's part to its stored form, which is encrypted if the upload has a key.
class PartEncoder {
 public:
  PartEncoder(World& world, const std::optional<ObjectKey>& key, std::uint32_t number,
              const transfer::Incoming& source)
      : body(source), world_(world), key_(key), size_(*source.size) {
    if (key) body = encrypting_.emplace(world, key->key, number, source).incoming();
  }

  /// Completes the record of the `stored` part, and sets `plain`. Call once, at the end of `body`.
  UploadedPart describe(UploadedPart stored, Attributes checksum) {
    plain = stored;
    Attributes sealed = checksum;
    if (key_) {
      plain.size = size_;
      plain.etag = key_->etag_of(encrypting_->md5(), stored.number);
      sealed = key_->seal(world_, {.size = size_, .etag = plain.etag}, checksum);
      checksum.envelope = sealed.envelope;
    }
    plain.attributes = checksum.encode();
    stored.attributes = sealed.encode();
    return stored;
  }

  transfer::Incoming body;  ///< the bytes to store
  UploadedPart plain;       ///< the part as its client sees it

 private:
  World& world_;
  const std::optional<ObjectKey>& key_;
  Bytes size_;
  std::optional<EncryptingBody> encrypting_;
};

/// The parts of a completion as the stores hold them, and as the client sees them.
struct SelectedParts {
  Uploaded stored;
  Uploaded plain;
};

/// Validates the client's part list, and returns the parts that the list names.
S3Task<SelectedParts> select_parts(const Bucket& bucket, const std::string& id,
                                   const Completion& request) {
  const UploadTable table(bucket);
  GODWIT_CO_TRY(auto records,
                co_await table.read_below(fmt::format("{}{}.", replica::kPartRecords, id)));
  Uploaded selected{.id = id, .etag = compose_etag(request.parts).value_or("")};
  Uploaded stored{.id = id};
  std::vector<std::string> stored_etags;
  for (const PartInfo& wanted : request.parts) {
    const std::string key = replica::part_record_key(id, wanted.number);
    Result<UploadedPart> found = replica::decode_part(records[key]);
    GODWIT_CO_TRY(auto part, co_await reveal_part(bucket, found.value_or(UploadedPart())));
    if (!found || part.etag != wanted.etag) {
      // Unlike a read, a listing can lag after a failover and in a leaderless group.
      GODWIT_CO_TRY(const auto latest, co_await table.read(key));
      found = replica::decode_part(latest.value_or(""));
      GODWIT_CO_TRY(part, co_await reveal_part(bucket, found.value_or(UploadedPart())));
    }
    const std::string name = fmt::format("part {}", wanted.number);
    if (!found || part.etag != wanted.etag) {
      co_return refuse(kInvalidPart, name + " was not uploaded, or its ETag does not match");
    }
    if (part.size < kMinPartSize && &wanted != &request.parts.back()) {
      co_return refuse(kEntityTooSmall, name + " is under 5 MiB and is not the last part");
    }
    selected.parts.push_back(std::move(part));
    stored_etags.push_back(found->etag);
    stored.parts.push_back(*std::move(found));
  }
  if (request.size && request.size != selected.size()) {
    co_return refuse(kInvalidRequest, "the total size of the parts differs from the declared size");
  }
  stored.etag = compose_etag(stored_etags).value_or("");
  co_return SelectedParts{std::move(stored), std::move(selected)};
}

/// Returns the attributes of the object that `parts` form, and verifies the client's checksums.
S3Result<Attributes> combine_parts(const UploadRecord& record, std::span<const UploadedPart> parts,
                                   const Completion& request) {
  const Attributes& expected = request.checksum;
  Attributes object = Attributes::decode(record.attributes);
  if (object.kind == ChecksumKind::none && expected.kind != ChecksumKind::none) {
    object.kind = expected.kind;
    object.is_composite = !is_crc(object.kind) ||
                          request.is_composite.value_or(object.kind != ChecksumKind::crc64nvme);
  }
  object.part_count = static_cast<std::uint32_t>(parts.size());
  const bool has_checksum = object.kind != ChecksumKind::none;
  for (const UploadedPart& part : parts) {
    const Attributes own = Attributes::decode(part.attributes);
    const auto listed = request.part_checksums.find(part.number);
    const bool differs = listed != request.part_checksums.end() &&
                         listed->second.kind == own.kind && listed->second.digest != own.digest;
    if (differs || (has_checksum && own.kind != object.kind)) {
      return refuse(
          kInvalidPart,
          fmt::format("the checksum of part {} is missing or does not match", part.number));
    }
    object.parts.push_back({part.size, has_checksum ? own.digest : ""});
  }
  if (!has_checksum) return object;
  if (request.is_composite.value_or(object.is_composite) != object.is_composite) {
    return refuse(kBadDigest, "the upload was created with another x-amz-checksum-type");
  }
  if (!object.is_composite && !is_crc(object.kind))
    return refuse(kInvalidRequest, "only a CRC can have the checksum type FULL_OBJECT");
  object.digest = object.is_composite ? composite_digest(object.kind, object.parts)
                                      : combined_crc(object.kind, object.parts);
  if (expected.kind == ChecksumKind::none) return object;
  const bool is_same_count = expected.part_count == 0 || expected.part_count == object.part_count;
  if (expected.kind == object.kind && expected.digest == object.digest && is_same_count)
    return object;
  return refuse(kBadDigest, "the parts do not match the checksum of the object");
}

/// Writes the object, and then marks the upload as completed.
/// A store assembles only open uploads, so no other completion takes effect once this call returns.
S3Task<Receipt> commit_upload(const Bucket& bucket, const std::string& key, Uploaded upload,
                              const WriteParams& options) {
  const UploadTable table(bucket);
  World& world = bucket.context.world();
  upload.token = world.random();
  const transfer::Incoming body{.size = upload.size(), .etag = upload.etag, .uploaded = &upload};
  const Object object{bucket, key};
  const Context context = bucket.operation_context(upload.size());
  S3Result<Receipt> written = co_await object.put(context, body, options);
  if (!written && written.error().code != kNoSuchBucket &&
      written.error().to_error().code() == Code::not_found) {
    co_return refuse(kInvalidPart, "no store holds one of the parts: upload the parts again");
  }
  GODWIT_CO_TRY(Receipt receipt, std::move(written));
  const UploadRecord completed{.key = key,
                               .changed = world.wall_now(),
                               .etag = receipt.etag,
                               .parts_etag = upload.etag,
                               .label = receipt.label,
                               .attributes = options.attributes};
  auto marked = co_await table.write(replica::upload_record_key(upload.id),
                                     replica::encode_upload(completed));
  if (!marked) co_return fail(std::move(marked).error().with(Outcome::applied));
  co_return receipt;
}

/// Returns the attributes to store with the object that the `plain` parts form.
S3Task<Attributes> seal_upload(const Bucket& bucket, const UploadRecord& record,
                               const Uploaded& plain, const Completion& request) {
  Result<Envelope> envelope = Envelope::parse(envelope_in(record.metadata));
  const auto has_checksum = [](const UploadedPart& part) {
    return Attributes::decode(part.attributes).kind != ChecksumKind::none;
  };
  // Clients that predate checksums send no customer key with a completion.
  const bool needs_no_key = envelope && envelope->key_id.empty() &&
                            !bucket.encryption.customer_key &&
                            std::ranges::none_of(plain.parts, has_checksum);
  std::optional<ObjectKey> key;
  if (!needs_no_key) {
    GODWIT_CO_TRY(key, co_await open_upload_key(bucket, record));
  }
  GODWIT_CO_TRY(Attributes attributes, combine_parts(record, plain.parts, request));
  if (!envelope) co_return attributes;
  envelope->etag = plain.etag;
  envelope->size = plain.size();
  envelope->parts = attributes.part_count;
  if (key) co_return key->seal(bucket.context.world(), *envelope, attributes);
  attributes.envelope = envelope->to_text();
  co_return attributes;
}

/// Describes a completed upload, given its stored ETag and attributes.
S3Task<CompletedUpload> reveal_completed(const Bucket& bucket, Receipt receipt,
                                         const std::string& attributes) {
  const UploadedPart stored{.etag = receipt.etag, .attributes = attributes};
  GODWIT_CO_TRY(const UploadedPart plain, co_await reveal_part(bucket, stored));
  receipt.etag = plain.etag;
  co_return CompletedUpload{std::move(receipt), Attributes::decode(plain.attributes)};
}

S3Task<CompletedUpload> complete_open(const Bucket& bucket, const std::string& id,
                                      const UploadRecord& record, const Completion& request) {
  GODWIT_CO_TRY(SelectedParts upload, co_await select_parts(bucket, id, request));
  WriteParams options{.metadata = record.metadata, .lock = record.lock};
  GODWIT_CO_TRY(const auto attributes, co_await seal_upload(bucket, record, upload.plain, request));
  options.attributes = attributes.encode();
  if (!attributes.envelope.empty()) set_envelope(options, attributes);
  if (request.final_retention && record.lock.retention != Retention()) {
    GODWIT_CO_TRY(options.lock.retention, co_await request.final_retention(record.lock.retention));
  }
  if (request.precondition) {
    auto expected = co_await request.precondition();
    // An earlier attempt of this completion may have changed the object. Only the store can detect
    // that, so pass on a condition that fails in any other case.
    if (!expected && expected.error().code == kPreconditionFailed) expected = Expected{Version()};
    GODWIT_CO_TRY(options.expected, std::move(expected));
  }
  GODWIT_CO_TRY(Receipt receipt,
                co_await commit_upload(bucket, record.key, std::move(upload.stored), options));
  co_return co_await reveal_completed(bucket, std::move(receipt), options.attributes);
}

}  // namespace

S3Task<std::string> Uploads::create(const Bucket& bucket, const std::string& key,
                                    const WriteParams& options) {
  const UploadTable table(bucket);
  std::string id = table.new_id();
  UploadRecord record{.key = key,
                      .metadata = options.metadata,
                      .changed = world_.wall_now(),
                      .lock = options.lock,
                      .attributes = options.attributes};
  if (bucket.encrypts()) {
    GODWIT_CO_TRY(const ObjectKey created, co_await ObjectKey::create(bucket, key));
    record.metadata.user[kEnvelopeMetadata] = created.seal(world_, {}, {}).envelope;
  }
  GODWIT_CO_CHECK(co_await table.create(id, record));
  co_return id;
}

S3Task<UploadedPart> Uploads::put_part(const Bucket& bucket, const UploadId& upload,
                                       std::uint32_t number, transfer::Incoming body,
                                       ChecksumKind verified,
                                       std::function<void(const UploadedPart&)> on_received) {
  GODWIT_ASSERT(body.size.has_value());
  const UploadTable table(bucket);
  GODWIT_CO_TRY(const UploadRecord record, co_await find_open(table, upload));
  GODWIT_CO_TRY(Reservation space, co_await bucket.reserve_part(*body.size));
  Attributes checksum{.kind = Attributes::decode(record.attributes).kind};
  if (checksum.kind == ChecksumKind::none) checksum.kind = verified;
  const bool is_verified = checksum.kind == verified && body.digest;
  transfer::ChecksummedBody hashed(world_, *body.body,
                                   is_verified ? ChecksumKind::none : checksum.kind);
  body.body = &hashed;
  GODWIT_CO_TRY(const auto upload_key, co_await open_upload_key(bucket, record));
  PartEncoder encoder(world_, upload_key, number, body);
  std::string described;
  const auto describe = [&](const UploadedPart& part) {
    checksum.digest = is_verified ? body.digest() : hashed.digest();
    described = replica::encode_part(encoder.describe(part, checksum));
    if (on_received) on_received(encoder.plain);
  };
  GODWIT_CO_CHECK(co_await write_part_data(bucket, upload.id, number, encoder.body, describe));
  space.reset();  // The catalog counts the part now.
  GODWIT_CO_CHECK(co_await record_part(bucket, upload, number, described));
  co_return encoder.plain;
}

S3Task<UploadedPart> Uploads::copy_part(const Bucket& bucket, const UploadId& upload,
                                        std::uint32_t number, const transfer::Origin& origin) {
  const UploadTable table(bucket);
  GODWIT_CO_TRY(const UploadRecord record, co_await find_open(table, upload));
  if (!envelope_in(record.metadata).empty() ||
      Attributes::decode(record.attributes).kind != ChecksumKind::none)
    co_return fail(Code::unsupported, "the upload needs the bytes of the part");
  UploadedPart part{.number = number, .size = origin.range.size, .token = world_.random()};
  GODWIT_CO_TRY(Reservation space, co_await bucket.reserve_part(part.size));
  const Context context = bucket.operation_context(part.size);
  const std::string key = replica::part_key(upload.id, part);
  const transfer::Incoming body{.size = part.size, .origin = origin};
  const WriteParams options;
  GODWIT_CO_TRY(const Receipt receipt, co_await bucket.group->put(context, key, body, options));
  space.reset();
  part.etag = receipt.etag;
  part.modified = world_.wall_now();
  GODWIT_CO_CHECK(co_await record_part(bucket, upload, number, replica::encode_part(part)));
  co_return part;
}

/// Writes the record of a part whose data has been stored.
S3Task<void> Uploads::record_part(const Bucket& bucket, const UploadId& upload,
                                  std::uint32_t number, std::string described) {
  const UploadTable table(bucket);
  GODWIT_CO_CHECK(
      co_await table.write(replica::part_record_key(upload.id, number), std::move(described)));
  // The upload may have been completed or aborted while the part was in flight.
  const S3Result<UploadRecord> open = co_await find_open(table, upload);
  if (!open && open.error().code == kNoSuchUpload) release_parts(bucket, upload.id);
  GODWIT_CO_CHECK(open);
  co_return S3Result<void>();
}

S3Task<CompletedUpload> Uploads::complete(const Bucket& bucket, const UploadId& upload,
                                          const Completion& request) {
  const UploadTable table(bucket);
  GODWIT_CO_TRY(const KeyLocks::Held lock, co_await closing_.acquire(bucket.context, upload.id));
  GODWIT_CO_TRY(UploadRecord record, co_await find_upload(table, upload));
  if (record.is_open()) {
    auto completed = co_await complete_open(bucket, upload.id, record, request);
    if (completed) {
      release_parts(bucket, upload.id);
      co_return completed;
    }
    if (completed.error().code.status >= 500) co_return std::unexpected(completed.error());
    // Another node may have completed or aborted the upload meanwhile.
    GODWIT_CO_TRY(record, co_await find_upload(table, upload));
    if (record.is_open()) co_return std::unexpected(completed.error());
  }
  const Receipt receipt{.etag = record.parts_etag, .label = record.label};
  GODWIT_CO_TRY(auto repeated, co_await reveal_completed(bucket, receipt, record.attributes));
  if (repeated.receipt.etag != compose_etag(request.parts)) co_return no_upload();
  if (repeated.checksum.envelope.empty()) repeated.receipt.etag = record.etag;
  // Without a primary, this store shows a completion that may lack its acknowledgements.
  if (!bucket.has_primary) {
    GODWIT_CO_CHECK(co_await table.write(replica::upload_record_key(upload.id),
                                         replica::encode_upload(record)));
  }
  co_return repeated;
}

S3Task<void> Uploads::abort(const Bucket& bucket, const UploadId& upload) {
  const UploadTable table(bucket);
  GODWIT_CO_TRY(const KeyLocks::Held lock, co_await closing_.acquire(bucket.context, upload.id));
  GODWIT_CO_CHECK(co_await find_open(table, upload));
  GODWIT_CO_CHECK(co_await table.remove(replica::upload_record_key(upload.id)));
  release_parts(bucket, upload.id);
  co_return S3Result<void>();
}

S3Task<UploadParts> Uploads::parts(const Bucket& bucket, const UploadId& upload) {
  const UploadTable table(bucket);
  GODWIT_CO_TRY(const UploadRecord record, co_await find_open(table, upload));
  GODWIT_CO_TRY(const auto records,
                co_await table.read_below(fmt::format("{}{}.", replica::kPartRecords, upload.id)));
  std::vector<UploadedPart> parts;
  for (const auto& [key, text] : records) {
    GODWIT_CO_TRY(parts.emplace_back(), replica::decode_part(text));
  }
  if (bucket.has_primary) {
    // The record of an unacknowledged part can survive a failover without the part's data.
    GODWIT_CO_TRY(const auto stored,
                  co_await table.keys_below(fmt::format("{}{}.", kPartKeys, upload.id)));
    std::erase_if(parts, [&](const UploadedPart& part) {
      return !stored.contains(replica::part_key(upload.id, part));
    });
  }
  for (UploadedPart& part : parts) {
    GODWIT_CO_TRY(part, co_await reveal_part(bucket, part));
  }
  co_return UploadParts{std::move(parts), Attributes::decode(record.attributes)};
}

S3Task<std::vector<UploadId>> Uploads::list(const Bucket& bucket, std::string prefix) {
  const UploadTable table(bucket);
  GODWIT_CO_TRY(const auto records,
                co_await table.read_below(replica::upload_record_key(table.id_prefix())));
  std::vector<UploadId> uploads;
  for (const auto& [key, text] : records) {
    GODWIT_CO_TRY(UploadRecord record, replica::decode_upload(text));
    if (!record.is_open() || !record.key.starts_with(prefix)) continue;
    uploads.push_back({std::move(record.key), replica::upload_id_in(key), record.changed});
  }
  co_return uploads;
}

/// Deletes the parts of an upload that has ended, in the background.
void Uploads::release_parts(const Bucket& bucket, const std::string& id) {
  if (releases_.running() < kMaxReleases) releases_.spawn(release_when_spent(bucket, id));
}

asio::awaitable<void> Uploads::release_when_spent(Bucket bucket, std::string id) {
  bucket.context = Context(world_).with_cancel(stopped_.token());
  const UploadTable table(bucket);
  const WallTime ended = world_.wall_now();
  const auto record = co_await table.find(id);
  bool is_spent = record && !*record;  // no target needs the parts of an aborted upload
  for (Duration delay = kFirstReleaseDelay; !is_spent;
       delay = std::min(2 * delay, kMaxReleaseDelay)) {
    if (!co_await bucket.context.sleep(delay)) co_return;
    is_spent = table.are_parts_spent(ended);
  }
  const Result<void> removed = co_await table.remove_parts(id);
  if (bucket.context.check()) failures_.report({"delete the parts of an upload yet", ""}, removed);
}

asio::awaitable<void> Uploads::stop() {
  stopped_.cancel();
  co_await releases_.join();
}

}  // namespace godwit::objects
