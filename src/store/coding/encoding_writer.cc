#include "store/coding/encoding_writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/errors.h"
#include "store/etag.h"
#include "store/receive.h"

namespace godwit::coding {
namespace {

constexpr std::size_t kPiece = kMiB;
constexpr Duration kAbortTimeout = std::chrono::seconds(5);

Coding unencrypted(const Coding& coding) {
  return {.compression = coding.compression, .level = coding.level};
}

std::string encode_in_memory(const std::string& body, const Coding& coding) {
  std::string coded;
  // Reserve room for the nonces and tags too, or appending the last chunk would reallocate.
  if (coding.encryption)
    coded.reserve(kEncryptionHeaderSize + chunks_of(body.size()) * kChunkOverhead + body.size());
  Encoder encoder(coding);
  encoder.add(as_bytes(body), coded);
  encoder.finish(coded);
  return coded;
}

/// Streams the whole of `upload` into `to` and finishes the encoding.
Task<void> add_all(const Context& context, CodedUpload& to, Upload upload) {
  for (Bytes left = upload.size; left > 0;) {
    GODWIT_CO_CHECK(context.check());
    const std::size_t size = std::min<Bytes>(left, kPiece);
    GODWIT_CO_TRY(std::string piece, co_await read_piece({upload.body, upload.size}, size));
    left -= piece.size();
    GODWIT_CO_CHECK(co_await to.add(context, std::move(piece)));
  }
  GODWIT_CO_CHECK(co_await expect_end(upload));
  co_return co_await to.finish(context);
}

}  // namespace

/// A small body, encoded in memory.
struct EncodingWriter::Coded {
  Result<void> checked;
  std::string bytes;
  PutOptions options;
  std::string etag;      ///< plaintext ETag
  bool changed = false;  ///< false if the body is stored unencoded
};

int EncodingWriter::level_of(Compression compression) const {
  const bool chosen = compression == spec_.compression && spec_.level != 0;
  return chosen ? spec_.level : default_level(compression);
}

Coding EncodingWriter::new_coding(const std::string& key) {
  Coding coding{.compression = spec_.compression, .level = level_of(spec_.compression)};
  if (keys_ != nullptr) {
    coding.key = keys_->active_key();
    coding.encryption = EncryptionParams{.key_id = coding.key.id};
    world_.fill_secure_random(coding.encryption->salt);
    bind_salt(coding.encryption->salt, spec_.binds_keys ? key : "");
    world_.fill_secure_random(coding.prefix);
  }
  return coding;
}

Result<UploadEncoding> EncodingWriter::resumed_encoding(Metadata marked) {
  GODWIT_TRY(const std::optional<EncodingInfo> encoding, extract_encoding(keys_, marked));
  if (!encoding) return no_such_upload();
  UploadEncoding begun{
      .coding = {.compression = encoding->compression, .level = level_of(encoding->compression)},
      .etag = encoding->etag};
  if (encoding->encryption) {
    GODWIT_TRY(const MasterKey* key, keys_->find(encoding->encryption->key_id));
    begun.coding.key = *key;
    begun.coding.encryption = encoding->encryption;
    world_.fill_secure_random(begun.coding.prefix);
  }
  return begun;
}

PutOptions EncodingWriter::with_encoding(const PutOptions& options, const Coding& coding,
                                         std::optional<Bytes> size, std::string etag) const {
  PutOptions marked = options;
  marked.content_etag.clear();
  const EncodingInfo encoding{.compression = coding.compression,
                              .encryption = coding.encryption,
                              .size = size,
                              .etag = std::move(etag)};
  write_encoding(encoding, keys_, marked.metadata);
  return marked;
}

Task<PutOptions> EncodingWriter::with_stored_etag(const Context& context, const std::string& key,
                                                  const PutOptions& options) {
  PutOptions translated = options;
  if (options.condition != Condition::matches) co_return translated;
  if (!inner_.capabilities().put_if_match) {
    co_return fail(Code::unsupported, "the store does not support If-Match on a put");
  }
  const Result<DecodedInfo> decoded = co_await reader_.head(context, key);
  if (!decoded && decoded.error().code() != Code::not_found) co_return fail(Error(decoded.error()));
  if (!decoded) co_return fail(Code::precondition_failed, "the object does not exist");
  if (decoded->info.etag != options.etag) co_return version_mismatch();
  translated.etag = decoded->stored_etag;
  co_return translated;
}

PutResult EncodingWriter::plaintext_result(const PutResult& stored, const std::string& etag,
                                           const std::optional<Md5Digest>& md5) {
  if (is_doubtful(stored.etag)) return stored;
  if (!etag.empty()) return {.etag = etag};
  return {.etag = md5 ? to_hex(*md5) : etag_from_stored(stored.etag)};
}

Task<PutResult> EncodingWriter::put(const Context& context, const std::string& key, Upload upload,
                                    const PutOptions& options) {
  GODWIT_CO_CHECK(context.check());
  GODWIT_CO_CHECK(check_key(key));
  GODWIT_CO_CHECK(check_not_encoded(options.metadata));
  GODWIT_CO_TRY(const PutOptions here, co_await with_stored_etag(context, key, options));
  if (!spec_.changes()) co_return co_await inner_.put(context, key, upload, here);
  if (upload.size > kMaxInMemoryBody) co_return co_await put_large(context, key, upload, here);
  GODWIT_CO_TRY(std::string body, co_await read_exactly(upload));
  GODWIT_CO_CHECK(context.check());
  co_return co_await put_small(context, key, std::move(body), here);
}

Task<PutResult> EncodingWriter::copy(const Context& context, const std::string& key,
                                     const CopySource& source, const PutOptions& options) {
  const bool has_metadata =
      source.metadata == MetadataFrom::options && !options.metadata.user.empty();
  if (bound_name(source.key) != bound_name(key) || !has_metadata)
    co_return fail(Code::unsupported, "an encoded store copies only versions server-side");
  GODWIT_CO_CHECK(check_not_encoded(options.metadata));
  GODWIT_CO_TRY(DecodedInfo original, co_await reader_.head(context, source.key));
  if (!source.if_match.empty() && source.if_match != original.info.etag)
    co_return version_mismatch();
  std::optional<EncodingInfo>& encoding = original.encoding;
  const bool is_encrypted = encoding && encoding->encryption;
  if ((keys_ != nullptr && !is_encrypted) || is_doubtful(original.stored_etag))
    co_return fail(Code::unsupported, "the source has yet to be encrypted or verified");

  GODWIT_CO_TRY(PutOptions here, co_await with_stored_etag(context, key, options));
  CopySource stored = source;
  stored.store = &inner_;
  stored.if_match = original.stored_etag;
  if (!encoding) co_return co_await inner_.copy(context, key, stored, here);
  Salt nonce{};
  world_.fill_secure_random(nonce);
  bind_salt(nonce, spec_.binds_keys ? key : "");
  encoding->copy_nonce = to_base64(nonce);
  write_encoding(*encoding, keys_, here.metadata);
  const bool has_content_etag =
      inner_.capabilities().etag_is_md5 && ContentEtag::parse(original.stored_etag);
  here.content_etag = has_content_etag ? original.stored_etag : "";
  GODWIT_CO_TRY(const PutResult copied, co_await inner_.copy(context, key, stored, here));
  co_return plaintext_result(copied, encoding->etag, std::nullopt);
}

EncodingWriter::Coded EncodingWriter::encode_small(std::string body, const PutOptions& options,
                                                   Coding coding) const {
  const Bytes size = body.size();
  Coded coded{.bytes = std::move(body), .options = options, .etag = options.content_etag};
  const Md5Digest digest = md5(as_bytes(coded.bytes));
  coded.checked = check_md5(options.content_etag, to_hex(digest));
  if (coded.etag.empty()) coded.etag = to_hex(digest);
  if (!coded.checked) return coded;
  if (coding.compression != Compression::none && size >= spec_.min_size) {
    std::string compressed = encode_in_memory(coded.bytes, unencrypted(coding));
    coded.changed = is_gain(size, compressed.size());
    if (coded.changed) coded.bytes = std::move(compressed);
  }
  if (!coded.changed) coding.compression = Compression::none;
  if (coding.encryption) {
    Coding encryption_only = coding;
    encryption_only.compression = Compression::none;
    coded.bytes = encode_in_memory(coded.bytes, encryption_only);
    coded.changed = true;
  }
  if (coded.changed) coded.options = with_encoding(options, coding, size, coded.etag);
  if (!coded.changed) mark_unencoded(coded.bytes, coded.options.metadata);
  return coded;
}

Task<PutResult> EncodingWriter::put_small(const Context& context, const std::string& key,
                                          std::string body, const PutOptions& options) {
  auto work = [this, body = std::move(body), &options, coding = new_coding(key)]() mutable {
    return encode_small(std::move(body), options, coding);
  };
  const Coded coded = co_await run_blocking(world_, std::move(work));
  if (!coded.checked) co_return fail(Error(coded.checked.error()));
  ViewBody bytes(as_bytes(coded.bytes));
  const Upload upload{&bytes, coded.bytes.size()};
  GODWIT_CO_TRY(const PutResult stored, co_await inner_.put(context, key, upload, coded.options));
  if (!coded.changed) co_return stored;
  co_return plaintext_result(stored, coded.etag, std::nullopt);
}

/// Puts a body too large for memory. Compresses only if the first `kMaxInMemoryBody` bytes shrink.
Task<PutResult> EncodingWriter::put_large(const Context& context, const std::string& key,
                                          Upload upload, const PutOptions& options) {
  GODWIT_CO_TRY(std::string begun, co_await read_piece(upload, kMaxInMemoryBody));
  Coding coding = new_coding(key);
  if (coding.compression != Compression::none) {
    auto shrinks = [&begun, trial = unencrypted(coding)] {
      return is_gain(begun.size(), encode_in_memory(begun, trial).size());
    };
    if (!co_await run_blocking(world_, std::move(shrinks))) coding.compression = Compression::none;
  }
  ChainedBody body(as_bytes(begun), *upload.body);
  const Upload resumed{&body, upload.size};
  if (!coding.encryption && coding.compression == Compression::none) {
    PutOptions marked = options;
    mark_unencoded(begun, marked.metadata);
    co_return co_await inner_.put(context, key, resumed, marked);
  }
  if (inner_.multipart() == nullptr) {
    co_return fail(
        Code::unsupported,
        fmt::format(
            "the store has no multipart uploads, which encoded objects of more than {} need",
            format_bytes(kMaxInMemoryBody)));
  }
  co_return co_await put_coded(context, key, resumed, options, coding);
}

Task<PutResult> EncodingWriter::put_coded(const Context& context, const std::string& key,
                                          Upload upload, const PutOptions& options,
                                          const Coding& coding) {
  const PutOptions here = with_encoding(options, coding, upload.size, options.content_etag);
  GODWIT_CO_TRY(UploadId begun, co_await inner_.multipart()->create(context, key, here));
  CodedUpload coded(world_, inner_, part_cut_, std::move(begun), coding);
  Result<void> sent = co_await add_all(context, coded, upload);
  if (sent && coded.md5()) sent = check_md5(options.content_etag, to_hex(*coded.md5()));
  Result<PutResult> stored = fail(Code::internal, "");
  if (sent) {
    stored = co_await coded.complete(context, here);
  } else {
    stored = fail(std::move(sent).error());
  }
  if (stored) co_return plaintext_result(*stored, options.content_etag, coded.md5());
  if (stored.error().outcome() != Outcome::unknown) {
    // Abort the multipart upload even after cancellation. On failure, `godwit prune uploads` cleans
    // up later.
    const Context last = Context(world_).with_timeout(kAbortTimeout);
    (void)co_await coded.abort(last);
  }
  co_return stored;
}

}  // namespace godwit::coding
