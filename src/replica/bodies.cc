#include "replica/bodies.h"

#include <fmt/core.h>

#include "base/assert.h"
#include "base/checksum.h"
#include "base/crc.h"
#include "replica/format/operation.h"
#include "replica/log/frame.h"
#include "store/disk_reserve.h"
#include "store/objects.h"
#include "transfer/incoming.h"
#include "transfer/verified_body.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

constexpr std::size_t kConcurrentParts = 8;
constexpr std::size_t kRandomIdSize = 12;

std::string owner_checksum(std::string_view group, std::string_view key) {
  const std::uint32_t crc = crc32c(as_bytes(fmt::format("{}/{}", group, key)));
  std::string bytes;
  for (unsigned shift = 0; shift < 32; shift += 8) bytes += static_cast<char>(crc >> shift);
  return bytes;
}

/// Returns true if the store makes no copies, or none with parts of these sizes.
bool must_stream(const Result<PutResult>& copied) {
  return !copied && (copied.error().code() == Code::unsupported ||
                     copied.error().code() == Code::invalid_argument);
}

/// Returns the ID at the end of a spare's name, or "".
std::string id_in(std::string_view spare) {
  return from_hex(spare.substr(spare.rfind('-') + 1)).value_or("");
}

/// Returns the name of a spare without its body's ID. Each folder has 4,096 spares.
std::string spare_stem(const RunId& run, std::uint64_t counter) {
  return fmt::format("{}{:016x}-{:016x}/{:013x}/{:03x}", kSpareKeys, run.generation, run.id,
                     counter >> 12U, counter & 0xfffU);
}

/// Makes `object`, the response to the GET `sent`, return and verify the bytes that are `wanted`.
Task<void> verify(const Context& context, const transfer::AnsweredGet& sent, GetResult& object,
                  const GetOptions& wanted, transfer::BlockChecksums checksums) {
  transfer::Verification verification{.expected = {.crcs = std::move(checksums)}};
  if (wanted.range)
    co_return co_await verify_range(context, sent, object, wanted, std::move(verification));
  transfer::verify_whole(context.world(), object, std::move(verification));
  co_return Result<void>();
}

/// Reports the progress of a long copy.
class ObservedBody final : public Body {
 public:
  /// `source` must outlive this object.
  ObservedBody(Body& source, std::function<void()> on_read)
      : source_(source), on_read_(std::move(on_read)) {}

  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override {
    on_read_();
    return source_.read(into);
  }
  [[nodiscard]] Result<void> rewind() override { return source_.rewind(); }

 private:
  Body& source_;
  const std::function<void()> on_read_;
};

/// Makes a copy of the whole `object` fail unless it has the bytes of `body`.
void verify_copy(World& world, GetResult& object, const format::Body& body) {
  transfer::verify_whole(world, object,
                         {.expected = {transfer::BlockChecksums::decode(body.block_checksums())},
                          .release = transfer::Release::at_once});
}

}  // namespace

/// Reads a range of consecutive pieces, and opens each piece when its turn comes.
class Bodies::PiecesBody final : public Body {
 public:
  PiecesBody(Context context, Store& store, Pieces pieces, ByteRange range)
      : context_(std::move(context)), store_(store), pieces_(std::move(pieces)), rest_(range) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    while (rest_.size > 0) {
      if (open_) {
        GODWIT_CO_TRY(const std::size_t count, co_await open_->read(into));
        rest_.size -= std::min<Bytes>(count, rest_.size);
        if (count > 0) co_return count;
        open_.reset();
      }
      if (next_ == pieces_->size()) co_return fail(Code::corrupted, "a part is truncated");
      const Piece& piece = (*pieces_)[next_++];
      const Bytes skipped = std::min(rest_.offset, piece.range.size);
      rest_.offset -= skipped;
      if (skipped == piece.range.size) continue;
      const GetOptions wanted{
          .range = ByteRange{skipped, std::min(piece.range.size - skipped, rest_.size)}};
      Result<GetResult> part = co_await store_.get(context_, piece.key, wanted);
      // The pieces are pinned, so only a fault can have removed one.
      if (replica::is_not_found(part)) co_return fail(Code::corrupted, "a part is missing");
      if (!part) co_return fail(std::move(part).error());
      open_ = std::move(part->body);
    }
    co_return 0;
  }

 private:
  const Context context_;
  Store& store_;
  const Pieces pieces_;
  ByteRange rest_;  ///< relative to the piece `next_`
  std::size_t next_ = 0;
  std::unique_ptr<Body> open_;
};

std::string new_body_id(World& world, std::string_view group, std::string_view key) {
  std::string id(kRandomIdSize, '\0');
  world.fill_secure_random(std::as_writable_bytes(std::span(id)));
  return id + owner_checksum(group, key);
}

std::string stranger_id(std::string_view store, const ObjectInfo& object) {
  const Md5Digest digest = md5(as_bytes(fmt::format("{}/{}/{}/{}", store, object.key, object.etag,
                                                    object.modified.time_since_epoch().count())));
  return from_hex(to_hex(digest)).value();
}

bool is_body_id_of(std::string_view id, std::string_view group, std::string_view key) {
  return id.size() > kRandomIdSize && id.substr(kRandomIdSize) == owner_checksum(group, key);
}

Metadata with_body_id(Metadata metadata, const std::string& id) {
  metadata.user[kBodyMetadata] = to_hex(as_bytes(id));
  return metadata;
}

std::string body_id_of(const ObjectInfo& object) {
  const auto found = object.metadata.user.find(kBodyMetadata);
  return found == object.metadata.user.end() ? "" : from_hex(found->second).value_or("");
}

bool holds(const ObjectInfo& object, const format::Location& body) {
  if (object.size != body.size()) return false;
  // Another program can change the bytes and keep the metadata.
  const bool has_etag = object.etag == body.store_etag();
  return body_id_of(object) == body.id() ? has_etag || !(body.has_name() || body.is_edited())
                                         : has_etag && body.is_adopted();
}

std::string Bodies::new_spare(const format::Location& body) {
  const std::string_view separator = replica::kind_of(body.key()).is_part ? kSpareOfPart : "-";
  const std::string stem = spare_stem(run_, spares_++).append(separator);
  return *unrecorded_.insert(stem + to_hex(as_bytes(body.id()))).first;
}

bool Bodies::has_own_spare(const format::Location& body) const {
  if (body.has_spare_segment()) return from_message(body.spare_segment()).run == run_;
  return body.spare_object() >= spare_stem(run_, 0);
}

std::string Bodies::first_unrecorded() const {
  return unrecorded_.empty() ? spare_stem(run_, spares_) : *unrecorded_.begin();
}

Task<void> Bodies::visit_spares(const Context& context, const std::string& first,
                                const SpareVisitor& visit) {
  // The bound is exclusive, and the name without its ID sorts just before the name.
  const std::string before =
      std::max(first.substr(0, kSpareStemSize), spare_stem({first_known_run_, 0}, 0));
  const auto listing = store_.list({.prefix = std::string(kSpareKeys),
                                    .start_after = before,
                                    .end_before = spare_stem(run_, spares_),
                                    .has_plain_names = true});

  while (true) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return Result<void>();
    for (const ListEntry& entry : page) {
      if (unrecorded_.contains(entry.key)) continue;
      const std::string id = id_in(entry.key);
      GODWIT_CO_CHECK(co_await visit(entry.key, id));
    }
  }
}

void Bodies::discard(std::string name, MonoTime earliest) {
  unrecorded_.insert(name);
  discarded_.emplace(earliest, std::move(name));
}

MonoTime Bodies::next_deletion() const {
  return discarded_.empty() ? kNoDeadline : discarded_.begin()->first;
}

Task<void> Bodies::delete_discarded(const Context& context) {
  constexpr Duration kPinnedPause = std::chrono::seconds(10);
  const MonoTime now = context.world().mono_now();
  std::erase_if(pins_, [](const Pieces::weak_type& pin) { return pin.expired(); });
  std::set<std::string> pinned;
  for (const Pieces::weak_type& pin : pins_) {
    for (const Piece& piece : *pin.lock()) pinned.insert(piece.key);
  }
  std::vector<std::string> names;
  while (next_deletion() <= now) {
    std::string name = std::move(discarded_.extract(discarded_.begin()).mapped());
    pinned.contains(name) ? discard(std::move(name), now + kPinnedPause)
                          : names.push_back(std::move(name));
  }
  // A change of the catalog can have taken effect although it has failed.
  const auto select_unused = [&names](const CatalogRows& rows) -> Result<std::vector<std::string>> {
    std::vector<std::string> unused;
    for (const std::string& name : names) {
      GODWIT_TRY(const auto body, rows.locate(id_in(name)));
      if (!body || body->spare_object() != name) unused.push_back(name);
    }
    return unused;
  };
  const auto unused = co_await catalog_.read(context, select_unused);
  Result<void> deleted = unused ? Result<void>() : fail(unused.error());
  if (unused) deleted = co_await log_.remove(context, *unused);
  for (std::string& name : names) deleted ? mark_recorded(name) : discard(std::move(name));
  co_return deleted;
}

void Bodies::mark_applied(StagedBody body) {
  if (body.object) body.object->keep();
  mark_recorded(body.location.spare_object());
  if (!body.inline_bytes.empty()) inline_.keep(body.body.id(), std::move(body.inline_bytes));
}

/// Returns the spares of a body's parts. The installer discards a spare only after the catalog has
/// forgotten it, so the pin is in time. Errors: not_found if a part has been released.
Task<Bodies::Pieces> Bodies::pin_parts(const Context& context, const format::Location& body) {
  const auto locate_parts = [&body](const CatalogRows& rows) -> Result<std::vector<Piece>> {
    std::vector<Piece> pieces;
    for (const format::Body& part : body.spare_parts().parts()) {
      GODWIT_TRY(const auto location, rows.locate(part.id()));
      if (!location || !location->has_spare_object()) return no_such_object();
      pieces.push_back({location->spare_object(), {0, part.size()}});
    }
    return pieces;
  };
  GODWIT_CO_TRY(auto pieces, co_await catalog_.read_atomically(context, locate_parts));
  const Pieces pinned = std::make_shared<const std::vector<Piece>>(std::move(pieces));
  pins_.push_back(pinned);
  co_return pinned;
}

Task<bool> Bodies::has_spare(const Context& context, const format::Location& body) {
  Result<void> found;
  if (body.has_spare_segment()) {
    if (auto bytes = co_await inline_.read(context, body); !bytes) found = fail(bytes.error());
  } else if (body.has_spare_object()) {
    co_return co_await log_.exists(context, body.spare_object());
  } else if (const auto parts = co_await pin_parts(context, body); parts) {
    found = co_await for_each_index(
        context.world(), (*parts)->size(), kConcurrentParts, [&](std::size_t i) -> Task<void> {
          GODWIT_CO_CHECK(co_await store_.head(context, (**parts)[i].key));
          co_return Result<void>();
        });
  } else {
    found = fail(parts.error());
  }
  if (!found && !is_unusable(found.error())) co_return fail(std::move(found).error());
  co_return found.has_value();
}

Task<GetResult> Bodies::open_spare(const Context& context, const format::Location& body,
                                   const GetOptions& options) {
  if (body.has_spare_object()) co_return co_await store_.get(context, body.spare_object(), options);
  if (body.size() == 0) co_return GetResult{.body = std::make_unique<MemoryBody>("")};
  if (body.spare_case() == format::Location::SPARE_NOT_SET) co_return no_such_object();
  GODWIT_CO_TRY(const ByteRange range, resolve_range(options, body.size()));
  GetResult spare{.info = {.size = body.size()}};
  if (body.has_spare_segment()) {
    GODWIT_CO_TRY(const std::string bytes, co_await inline_.read(context, body));
    if (bytes.size() != body.size())
      co_return fail(Code::corrupted, "a body in the log is truncated");
    spare.body = std::make_unique<MemoryBody>(bytes.substr(range.offset, range.size));
  } else {
    GODWIT_CO_TRY(Pieces parts, co_await pin_parts(context, body));
    spare.body = std::make_unique<PiecesBody>(context, store_, std::move(parts), range);
  }
  co_return spare;
}

Task<GetResult> Bodies::open(const Context& context, const format::Body& body,
                             const format::Location& location,
                             const std::optional<ByteRange>& range) {
  const GetOptions wanted{.range = range, .size_hint = body.size()};
  GODWIT_CO_CHECK(resolve_range(wanted, body.size()));
  auto checksums = transfer::BlockChecksums::decode(body.block_checksums());
  const GetOptions sent = transfer::widened(wanted, checksums);
  const std::string* name = &location.spare_object();
  Result<GetResult> object = no_such_object();
  if (location.has_spare_object() || location.has_spare_segment())
    object = co_await open_spare(context, location, sent);
  if (replica::is_not_found(object) && !location.key().empty()) {
    // The location is a hint, so the body may have its key's name by now.
    name = &location.key();
    object = co_await store_.get(context, *name, sent);
    if (object && !holds(object->info, location)) object = no_such_object();
    // A range can be outside another body that has the name.
    if (!object && range && object.error().code() == Code::invalid_argument) {
      GODWIT_CO_TRY(const auto occupant, co_await head_if_exists(context, store_, *name));
      if (!occupant || !holds(*occupant, location)) object = no_such_object();
    }
  }
  // Parts come last, because a missing part shows only in the middle of the read.
  if (location.has_spare_parts() && !object) object = co_await open_spare(context, location, sent);
  if (!object) co_return object;
  if (object->info.size != body.size())
    co_return fail(Code::corrupted, "the stored object has the wrong size");
  const std::string etag = object->info.etag;
  GODWIT_CO_CHECK(
      co_await verify(context, {store_, *name, sent, etag}, *object, wanted, std::move(checksums)));
  co_return object;
}

Task<ObjectInfo> Bodies::head(const Context& context, const format::Location& body) {
  if (body.has_spare_object()) co_return co_await store_.head(context, body.spare_object());
  GODWIT_CO_TRY(ObjectInfo object, co_await store_.head(context, body.key()));
  if (!holds(object, body)) co_return no_such_object();
  co_return object;
}

/// Cuts an oversized object into pieces of one request each.
std::vector<Bodies::Piece> Bodies::split(const std::string& key, Bytes size) const {
  if (size <= store_.capabilities().max_put_size) return {{key, {0, size}}};
  const Bytes step = std::max(kGiB, size / store_.capabilities().max_parts + 1);
  std::vector<Piece> pieces;
  for (Bytes offset = 0; offset < size; offset += step)
    pieces.push_back({key, {offset, std::min(step, size - offset)}, false});
  return pieces;
}

/// Returns true if the store can assemble `pieces` by itself.
bool Bodies::can_copy(std::span<const Piece> pieces) const {
  const Capabilities& store = store_.capabilities();
  if (!store.server_side_copy || store_.multipart() == nullptr || !store.s3_uploads) return false;
  return pieces.size() <= store.max_parts && std::ranges::all_of(pieces, [&](const Piece& piece) {
           const Bytes least = &piece == &pieces.back() ? 1 : store.min_part_size;
           return piece.range.size >= least && piece.range.size <= store.max_part_size;
         });
}

Task<PutResult> Bodies::copy_pieces(const Context& context, std::span<const Piece> pieces,
                                    const std::string& etag, const std::string& to,
                                    PutOptions options, std::string* first_md5) {
  if (!can_copy(pieces)) co_return fail(Code::unsupported, "the store cannot assemble the object");
  Multipart& multipart = *store_.multipart();
  options.s3_etag = true;
  auto upload = co_await multipart.create(context, to, options);
  if (!upload) co_return fail(std::move(upload).error().with(Outcome::not_applied));
  std::vector<PartInfo> parts(pieces.size());
  const auto copy = [&](std::size_t i) -> Task<void> {
    CopySource source{&store_, pieces[i].key, etag, pieces[i].range};
    if (pieces[i].is_whole) source.range.reset();
    source.size_hint = pieces[i].range.size;
    const PartPosition position{static_cast<std::uint32_t>(i + 1), PartPosition::kAnyOffset};
    GODWIT_CO_TRY(parts[i], co_await multipart.copy_part(context, *upload, position, source));
    co_return Result<void>();
  };
  auto copied = co_await for_each_index(context.world(), parts.size(), kConcurrentParts, copy);
  // SeaweedFS rejects some correct sources. A stream also fails if the source has really changed.
  if (!copied && copied.error().code() == Code::precondition_failed)
    copied = fail(
        Error(Code::unsupported, "the store refuses to copy a part").caused_by(copied.error()));
  Result<PutResult> written;
  if (copied) {
    if (first_md5 != nullptr) *first_md5 = parts.front().etag;
    written = co_await multipart.complete(context, *upload, parts, options);
  } else {
    written = fail(std::move(copied).error().with(Outcome::not_applied));
  }
  // `godwit prune uploads` removes the upload if this fails too.
  if (!written) std::ignore = co_await multipart.abort(context, *upload);
  co_return written;
}

bool Bodies::can_copy_range(const format::Location& body, ByteRange range,
                            const std::string& md5) const {
  const Capabilities& store = store_.capabilities();
  const bool has_object =
      body.has_spare_object() || (body.has_name() && !body.store_etag().empty());
  if (!has_object || !store.server_side_copy) return false;
  if (range.size == body.size() && !md5.empty()) return range.size <= store.max_put_size;
  const Piece piece{.key = {}, .range = range};
  return (!md5.empty() || store.put_returns_md5) && can_copy({&piece, 1});
}

Task<PutResult> Bodies::copy_range(const Context& context, const format::Location& body,
                                   ByteRange range, const std::string& to, const Metadata& metadata,
                                   std::string& md5) {
  const std::string& key = body.has_spare_object() ? body.spare_object() : body.key();
  const std::string etag = body.has_spare_object() ? "" : body.store_etag();
  const bool is_whole = range.size == body.size();
  const auto source = co_await head(context, body);
  if (!source) co_return fail(Error(source.error()).with(Outcome::not_applied));
  // Only the copy of a part can take a range, reports the MD5 at every service, and inherits no
  // tags. A service without tags would refuse the header that drops them.
  Result<PutResult> copied;
  if (is_whole && !md5.empty() && source->metadata.tags.empty()) {
    const CopySource whole{&store_, key, etag, std::nullopt, MetadataFrom::options, range.size};
    const PutOptions options{.metadata = metadata, .content_etag = md5};
    copied = co_await store_.copy(context, to, whole, options);
  } else {
    const std::array pieces{Piece{key, range, is_whole}};
    const PutOptions options{.metadata = metadata};
    std::string* const wanted_md5 = md5.empty() ? &md5 : nullptr;
    copied = co_await copy_pieces(context, pieces, etag, to, options, wanted_md5);
  }
  if (!copied || body.has_spare_object() || copied->etag == etag) co_return copied;
  // Some services ignore the condition on the source, whose name may have had another body.
  const auto unchanged = co_await head(context, body);
  co_return unchanged ? std::move(copied) : fail(Error(unchanged.error()).with(Outcome::unknown));
}

Task<PutResult> Bodies::stream(const Context& context, const GetResult& source,
                               const std::string& to, const PutOptions& options) {
  const Bytes size = source.info.size;
  ObservedBody observed(*source.body, [this] { ++streamed_; });
  if (size <= store_.capabilities().max_put_size)
    co_return co_await store_.put(context, to, {&observed, size}, options);
  transfer::PrefetchedBody body{.rest = {.body = &observed, .size = size}};
  co_return co_await transfer::put_body(context, store_, to, body, options);
}

Task<PutResult> Bodies::copy_spare(const Context& context, const format::Body& body,
                                   const format::Location& location, const std::string& to,
                                   const PutOptions& options) {
  // A copy within the store cannot have a condition.
  const std::string any_etag;
  const PutOptions plain{.metadata = options.metadata, .content_etag = options.content_etag};
  if (location.has_spare_object() && store_.capabilities().server_side_copy) {
    const std::vector<Piece> pieces = split(location.spare_object(), location.size());
    const CopySource whole{.store = &store_,
                           .key = location.spare_object(),
                           .metadata = MetadataFrom::options,
                           .size_hint = location.size()};
    auto copying = pieces.size() == 1 ? store_.copy(context, to, whole, plain)
                                      : copy_pieces(context, pieces, any_etag, to, plain);
    auto copied = co_await std::move(copying);
    if (!must_stream(copied)) co_return copied;
  } else if (location.has_spare_parts()) {
    GODWIT_CO_TRY(const Pieces parts, co_await pin_parts(context, location));
    auto copied = co_await copy_pieces(context, *parts, any_etag, to, plain);
    if (!must_stream(copied)) co_return copied;
  }
  const GetOptions whole;
  auto source = co_await open_spare(context, location, whole);
  if (!source) co_return fail(std::move(source).error().with(Outcome::not_applied));
  verify_copy(context.world(), *source, body);
  co_return co_await stream(context, *source, to, options);
}

Task<PutResult> Bodies::copy_occupant(const Context& context, const format::Location& body,
                                      const std::string& to, PutOptions options, bool verifies) {
  const std::vector<Piece> pieces = split(body.key(), body.size());
  // In a directory, a link needs two syncs, whereas small background puts share theirs.
  const bool shares_syncs =
      options.is_background && store_.capabilities().appends && body.size() <= 64 * kKiB;
  if (store_.capabilities().server_side_copy && pieces.size() == 1 && !shares_syncs) {
    const CopySource source{.store = &store_,
                            .key = body.key(),
                            .if_match = body.store_etag(),
                            .size_hint = body.size()};
    auto copied = co_await store_.copy(context, to, source, options);
    if (!must_stream(copied)) co_return copied;
  }
  const GetOptions whole;
  GODWIT_CO_TRY(GetResult source, co_await store_.get(context, body.key(), whole));
  if (!holds(source.info, body))
    co_return fail(Code::precondition_failed, "the object has been replaced");
  options.metadata = source.info.metadata;
  if (pieces.size() > 1) {
    source.body.reset();
    auto copied = co_await copy_pieces(context, pieces, source.info.etag, to, options);
    if (!must_stream(copied)) co_return copied;
    const GetOptions same{.if_match = source.info.etag};
    GODWIT_CO_TRY(source, co_await store_.get(context, body.key(), same));
  }
  if (verifies) {
    GODWIT_CO_TRY(const auto content, co_await catalog_.content_of(context, body));
    if (content) verify_copy(context.world(), source, *content);
  }
  co_return co_await stream(context, source, to, options);
}

}  // namespace godwit::log
