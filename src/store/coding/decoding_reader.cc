#include "store/coding/decoding_reader.h"

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "store/errors.h"
#include "store/etag.h"

namespace godwit::coding {
namespace {

constexpr std::size_t kPiece = 256 * kKiB;
/// Bytes fetched from the end of a compressed body in one request; usually covers the frame index.
constexpr Bytes kEnd = 16 * kKiB;
/// Maximum attempts at a read when the object is replaced between requests.
constexpr std::size_t kTries = 3;

/// Decodes a stored body as it is read.
class DecodedBody final : public Body {
 public:
  DecodedBody(const Context& context, std::unique_ptr<Body> stored, const DecodingPlan& plan)
      : context_(context), stored_(std::move(stored)), decoding_(plan) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    while (at_ == plain_.size()) {
      if (decoding_.done()) co_return 0;
      GODWIT_CO_CHECK(context_.check());
      GODWIT_CO_CHECK(co_await decode_more());
    }
    const std::size_t count = std::min(into.size(), plain_.size() - at_);
    std::copy_n(as_bytes(plain_).subspan(at_).begin(), count, into.begin());
    at_ += count;
    co_return count;
  }

 private:
  Task<void> decode_more() {
    if (needs_input_) {
      std::string piece(kPiece, '\0');
      const MutableByteSpan space = std::as_writable_bytes(std::span(piece));
      GODWIT_CO_TRY(const std::size_t count, co_await stored_->read(space));
      piece.resize(count);
      decoding_.add(std::move(piece));
    }
    plain_.clear();
    at_ = 0;
    auto read_plaintext = [this] { return decoding_.read_plaintext(plain_); };
    GODWIT_CO_CHECK(co_await run_blocking(context_.world(), std::move(read_plaintext)));
    needs_input_ = plain_.empty();
    co_return Result<void>();
  }

  Context context_;
  std::unique_ptr<Body> stored_;
  Decoding decoding_;
  std::string plain_;
  std::size_t at_ = 0;
  bool needs_input_ = true;
};

std::unexpected<Error> damaged(const std::string& what) {
  return fail(Code::corrupted, "the stored object is damaged: " + what);
}

/// Returns the size after decryption and before decompression.
Result<Bytes> coded_size(const DecodedInfo& decoded) {
  return decoded.encoding->encryption ? decrypted_size(decoded.stored_size)
                                      : Result<Bytes>(decoded.stored_size);
}

/// Returns true if the plaintext size or ETag must be read from the compressed body's trailer.
bool needs_index(const EncodingInfo& encoding) {
  return encoding.compression != Compression::none && (!encoding.size || encoding.etag.empty());
}

/// Returns true if an encrypted object was written or copied to its present key.
bool is_at_its_key(const DecodedInfo& decoded) {
  const std::string& key = decoded.info.key;
  Salt binding = decoded.encoding->encryption->salt;
  if (const std::string& text = decoded.encoding->copy_nonce; !text.empty()) {
    // A copy has the salt of its source. Decrypting its metadata has authenticated the nonce.
    const std::string nonce = from_base64(text).value_or("");
    if (nonce.size() != binding.size()) return false;
    std::ranges::copy(as_bytes(nonce), binding.begin());
  } else if (decoded.info.metadata.user.empty() && is_bound_to(binding, bound_name(key))) {
    return true;  // an older version without any metadata counts only if a catalog knows its bytes
  }
  // The copy tool binds its objects to "", and a group can adopt those under any key.
  return is_bound_to(binding, key) || is_bound_to(binding, "");
}

}  // namespace

std::string etag_from_stored(const std::string& stored_etag) {
  // Keep an ETag that starts with "doubtful-": the prefix warns of possible power-loss damage.
  return is_doubtful(stored_etag) ? stored_etag : "coded-" + stored_etag;
}

Task<DecodedInfo> DecodingReader::head(const Context& context, const std::string& key) {
  for (std::size_t tries = 1;; ++tries) {
    GODWIT_CO_TRY(ObjectInfo stored, co_await inner_.head(context, key));
    stored.key = key;
    Result<DecodedInfo> decoded = co_await describe(context, std::move(stored));
    const bool replaced = !decoded && decoded.error().code() == Code::precondition_failed;
    if (!replaced || tries == kTries) co_return decoded;
  }
}

Task<DecodedInfo> DecodingReader::describe(const Context& context, ObjectInfo stored) {
  DecodedInfo decoded{.info = std::move(stored)};
  decoded.stored_etag = decoded.info.etag;
  decoded.stored_size = decoded.info.size;
  const bool is_unclear = may_be_encoded(decoded.info);
  GODWIT_CO_TRY(decoded.encoding, extract_encoding(keys_, decoded.info.metadata));
  if (!decoded.encoding && is_unclear) {
    GODWIT_CO_TRY(decoded.encoding, co_await recognize(context, decoded));
  }
  const bool is_encrypted = decoded.encoding && decoded.encoding->encryption;
  if (keys_ != nullptr && !is_encrypted && !spec_.accepts_plain) {
    co_return fail(Error(Code::corrupted, "the store is encrypted, but this object is not")
                       .with_hint("delete the object from the store, or set plain_objects=accept"));
  }
  if (is_encrypted && spec_.binds_keys && !is_at_its_key(decoded))
    co_return damaged("it was encrypted under another name");
  if (!decoded.encoding) co_return decoded;
  decoded.info.parts.reset();
  decoded.info.part_size.reset();
  EncodingInfo& encoding = *decoded.encoding;
  if (needs_index(encoding)) {
    GODWIT_CO_TRY(const FrameSummary summary, co_await summary_of(context, decoded));
    encoding.size = summary.plain_size;
    if (encoding.etag.empty()) encoding.etag = to_hex(summary.md5);
  } else if (encoding.compression == Compression::none) {
    GODWIT_CO_TRY(const Bytes size, coded_size(decoded));
    if (encoding.size && *encoding.size != size) co_return damaged("the length is wrong");
    encoding.size = size;
  }
  const bool has_etag = !encoding.etag.empty() && !is_doubtful(decoded.stored_etag);
  decoded.info.etag = has_etag ? encoding.etag : etag_from_stored(decoded.stored_etag);
  decoded.info.size = *encoding.size;
  co_return decoded;
}

/// Returns true if only the body can tell the encoding of an object whose metadata names none.
bool DecodingReader::may_be_encoded(const ObjectInfo& stored) const {
  if (stored.size < kEndSize) return false;
  if (keys_ != nullptr && !spec_.accepts_plain) return true;
  return spec_.changes() && stored.metadata.user.empty();
}

/// Reads the encoding from the body of an object that has lost its metadata.
Task<std::optional<EncodingInfo>> DecodingReader::recognize(const Context& context,
                                                            DecodedInfo decoded) {
  EncodingInfo& encoding = decoded.encoding.emplace();
  ByteRange first{0, std::min(decoded.stored_size, kEncryptionHeaderSize)};
  GODWIT_CO_TRY(std::string beginning, co_await read_coded(context, decoded, first));
  if (keys_ != nullptr) encoding.encryption = parse_encryption_header(beginning);
  if (encoding.encryption) {
    // An unknown key must not fail a listing: the header is not authenticated.
    if (!keys_->find(encoding.encryption->key_id)) co_return damaged("its key is unknown");
    GODWIT_CO_TRY(const Bytes size, coded_size(decoded));
    if (size < kEndSize) co_return encoding;
    first.size = kEndSize;
    GODWIT_CO_TRY(beginning, co_await read_coded(context, decoded, first));
  }
  encoding.compression = compression_of(beginning);
  if (encoding.compression != Compression::none) {
    // Only godwit's index tells its own compression from a user's compressed file.
    const Result<FrameSummary> summary = co_await summary_of(context, decoded);
    if (!summary && summary.error().code() != Code::corrupted)
      co_return std::unexpected(summary.error());
    if (!summary) encoding.compression = Compression::none;
    if (!summary && encoding.encryption) GODWIT_CO_CHECK(co_await read_end(context, decoded));
  }
  if (!encoding.encryption && encoding.compression == Compression::none) co_return std::nullopt;
  co_return encoding;
}

Task<GetResult> DecodingReader::get(const Context& context, const std::string& key,
                                    const GetOptions& options) {
  for (std::size_t tries = 1;; ++tries) {
    auto attempt =
        options.range ? get_range(context, key, options) : get_whole(context, key, options);
    Result<GetResult> got = co_await std::move(attempt);
    const bool replaced = !got && got.error().code() == Code::precondition_failed;
    if (!replaced || !options.if_match.empty() || tries == kTries) co_return got;
  }
}

Task<GetResult> DecodingReader::get_whole(const Context& context, const std::string& key,
                                          const GetOptions& options) {
  const GetOptions all;
  GODWIT_CO_TRY(GetResult got, co_await inner_.get(context, key, all));
  got.info.key = key;
  ObjectInfo stored = got.info;
  GODWIT_CO_TRY(const std::optional<EncodingInfo> encoding,
                extract_encoding(keys_, got.info.metadata));
  // Close this GET before another GET reads the body's ends, or the connection pool may deadlock.
  if (encoding ? needs_index(*encoding) : may_be_encoded(stored)) got.body.reset();
  GODWIT_CO_TRY(DecodedInfo decoded, co_await describe(context, std::move(stored)));
  if (!options.if_match.empty() && decoded.info.etag != options.if_match)
    co_return version_mismatch();
  if (!decoded.encoding && got.body) co_return got;
  if (!decoded.encoding) {
    GODWIT_CO_TRY(got, co_await inner_.get(context, key, all));
    if (got.info.etag != decoded.stored_etag) co_return version_mismatch();
    got.info = std::move(decoded.info);
    co_return got;
  }
  GODWIT_CO_TRY(const DecodingPlan plan, plan_for(decoded));
  got.is_local_file = false;  // a decoder buffers whole frames
  if (got.body) {
    got.body = std::make_unique<DecodedBody>(context, std::move(got.body), plan);
  } else {
    GODWIT_CO_TRY(got.body, co_await open(context, decoded, plan));
  }
  got.info = std::move(decoded.info);
  co_return got;
}

Task<GetResult> DecodingReader::get_range(const Context& context, const std::string& key,
                                          const GetOptions& options) {
  GODWIT_CO_TRY(DecodedInfo decoded, co_await head(context, key));
  if (!options.if_match.empty() && decoded.info.etag != options.if_match)
    co_return version_mismatch();
  GODWIT_CO_TRY(const ByteRange range, resolve_range(options, decoded.info.size));
  if (decoded.encoding) co_return co_await get_coded(context, decoded, range);
  const GetOptions stored_range{.range = options.range, .if_match = decoded.stored_etag};
  GODWIT_CO_TRY(GetResult got, co_await inner_.get(context, key, stored_range));
  if (got.info.etag != decoded.stored_etag) co_return version_mismatch();
  got.info.metadata = std::move(decoded.info.metadata);
  co_return got;
}

Task<GetResult> DecodingReader::get_coded(const Context& context, const DecodedInfo& decoded,
                                          const ByteRange& range) {
  DecodingPlan plan;
  if (decoded.encoding->compression == Compression::none) {
    GODWIT_CO_TRY(plan, plan_for(decoded, range));
  } else {
    GODWIT_CO_TRY(const FrameIndex index, co_await index_of(context, decoded));
    const std::uint64_t first = range.offset / kFrameSize;
    const std::uint64_t end = frames_of(range.offset + range.size);
    const ByteRange frames{index.size_of(0, first), index.size_of(first, end)};
    GODWIT_CO_TRY(plan, plan_for(decoded, frames));
    plan.compression = decoded.encoding->compression;
    plan.skip_plain = range.offset % kFrameSize;
  }
  plan.plain_size = range.size;
  GetResult got{.info = decoded.info};
  GODWIT_CO_TRY(got.body, co_await open(context, decoded, plan));
  co_return got;
}

/// Fetches the stored bytes of `plan` and returns a body that decodes them.
Task<std::unique_ptr<Body>> DecodingReader::open(const Context& context, const DecodedInfo& decoded,
                                                 DecodingPlan plan) {
  GetOptions options{.range = plan.stored, .if_match = decoded.stored_etag};
  if (plan.whole) options.range.reset();
  GODWIT_CO_TRY(GetResult got, co_await inner_.get(context, decoded.info.key, options));
  if (got.info.etag != decoded.stored_etag) co_return version_mismatch();
  co_return std::make_unique<DecodedBody>(context, std::move(got.body), plan);
}

Task<std::string> DecodingReader::read_coded(const Context& context, const DecodedInfo& decoded,
                                             ByteRange coded) {
  GODWIT_CO_TRY(DecodingPlan plan, plan_for(decoded, coded));
  plan.plain_size = coded.size;
  GODWIT_CO_TRY(const std::unique_ptr<Body> body, co_await open(context, decoded, plan));
  co_return co_await read_all(*body, coded.size);
}

Task<std::string> DecodingReader::read_end(const Context& context, const DecodedInfo& decoded) {
  GODWIT_CO_TRY(const Bytes size, coded_size(decoded));
  if (size < kEndSize) co_return damaged("the body is too short");
  const Bytes count = std::min(size, kEnd);
  co_return co_await read_coded(context, decoded, {size - count, count});
}

Task<FrameSummary> DecodingReader::summary_of(const Context& context, const DecodedInfo& decoded) {
  const FrameFormat& format = format_of(decoded.encoding->compression);
  GODWIT_CO_TRY(const std::string end, co_await read_end(context, decoded));
  GODWIT_CO_TRY(const std::uint64_t frames, format.frames_at_end(as_bytes(end)));
  GODWIT_CO_TRY(const Bytes size, coded_size(decoded));
  const Bytes index = format.index_size(frames);
  if (index > size) co_return damaged("the index is longer than the object");
  ByteRange summary_range = format.summary_position(frames);
  summary_range.offset += size - index;
  const Bytes begin = size - end.size();
  if (summary_range.offset >= begin) {
    co_return format.summary(
        as_bytes(end).subspan(summary_range.offset - begin, summary_range.size));
  }
  GODWIT_CO_TRY(const std::string bytes, co_await read_coded(context, decoded, summary_range));
  co_return format.summary(as_bytes(bytes));
}

Task<FrameIndex> DecodingReader::index_of(const Context& context, const DecodedInfo& decoded) {
  const FrameFormat& format = format_of(decoded.encoding->compression);
  GODWIT_CO_TRY(std::string end, co_await read_end(context, decoded));
  GODWIT_CO_TRY(const std::uint64_t frames, format.frames_at_end(as_bytes(end)));
  GODWIT_CO_TRY(const Bytes size, coded_size(decoded));
  const Bytes wanted = format.index_size(frames);
  if (wanted > size) co_return damaged("the index is longer than the object");
  if (wanted > end.size()) {
    GODWIT_CO_TRY(end, co_await read_coded(context, decoded, {size - wanted, wanted}));
  }
  GODWIT_CO_TRY(FrameIndex index, format.index(as_bytes(end).last(wanted)));
  const bool fits =
      index.size_of(0, frames) + wanted == size && index.summary.plain_size == decoded.info.size;
  if (!fits) co_return damaged("the index does not match the body");
  co_return index;
}

Result<DecodingPlan> DecodingReader::plan_for(const DecodedInfo& decoded) const {
  DecodingPlan plan{.stored = {0, decoded.stored_size},
                    .compression = decoded.encoding->compression,
                    .plain_size = decoded.info.size,
                    .whole = true};
  if (!decoded.encoding->encryption) return plan;
  GODWIT_TRY(const MasterKey* key, keys_->find(decoded.encoding->encryption->key_id));
  GODWIT_TRY(const Bytes size, coded_size(decoded));
  plan.encryption = decoded.encoding->encryption;
  plan.key = *key;
  plan.header = true;
  plan.chunks = chunks_of(size);
  return plan;
}

/// Plans a read that only decrypts. `coded` is a range of the decrypted, still compressed bytes.
Result<DecodingPlan> DecodingReader::plan_for(const DecodedInfo& decoded, ByteRange coded) const {
  GODWIT_TRY(DecodingPlan plan, plan_for(decoded));
  plan.whole = false;
  plan.header = false;
  plan.compression = Compression::none;
  plan.stored = coded;
  if (!plan.encryption) return plan;
  plan.first_chunk = coded.offset / kChunkSize;
  plan.skip_coded = coded.offset % kChunkSize;
  const Bytes begin = kEncryptionHeaderSize + plan.first_chunk * kEncryptedChunkSize;
  const Bytes end =
      kEncryptionHeaderSize + chunks_of(coded.offset + coded.size) * kEncryptedChunkSize;
  plan.stored = {begin, std::min(end, decoded.stored_size) - begin};
  return plan;
}

}  // namespace godwit::coding
