#pragma once

#include <optional>
#include <string>

#include "store/coding/coded_upload.h"
#include "store/coding/coding_spec.h"
#include "store/coding/decoding_reader.h"
#include "store/coding/encoding_info.h"
#include "store/store.h"

namespace godwit::coding {

/// How a multipart upload in progress is compressed and encrypted, and the upload's expected ETag.
struct UploadEncoding {
  Coding coding;
  std::string etag;  ///< plaintext ETag; empty if unknown
};

/// Compresses and encrypts objects and writes them to the wrapped store. The constructor's
/// references and `keys` must outlive this object; `keys` may be null.
class EncodingWriter {
 public:
  EncodingWriter(World& world, Store& inner, DecodingReader& reader, CodingSpec spec,
                 const KeyRing* keys)
      : world_(world), inner_(inner), reader_(reader), spec_(std::move(spec)), keys_(keys) {}

  [[nodiscard]] Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                                    const PutOptions& options);
  /// Copies the stored bytes of `source`, an object of this store, without decoding them.
  /// Errors: also unsupported unless the copy moves a version (`bound_name`) and has new metadata,
  /// or if the bytes have yet to be verified or encrypted.
  [[nodiscard]] Task<PutResult> copy(const Context& context, const std::string& key,
                                     const CopySource& source, const PutOptions& options);

  /// Returns true if new bodies are compressed or encrypted.
  [[nodiscard]] bool changes() const { return spec_.changes(); }
  [[nodiscard]] PartCut& part_cut() { return part_cut_; }
  /// Returns the compression and encryption parameters for a new body, with a fresh random salt.
  [[nodiscard]] Coding new_coding(const std::string& key);
  /// Returns the parameters for resuming another process's upload: same salt, new nonce prefix.
  /// Errors: not_found if the metadata `marked` lacks encoding fields; see `extract_encoding`.
  [[nodiscard]] Result<UploadEncoding> resumed_encoding(Metadata marked);
  /// Returns `options` with the `EncodingInfo` added, for the inner store. `size` and `etag`
  /// describe the plaintext and may be unknown.
  [[nodiscard]] PutOptions with_encoding(const PutOptions& options, const Coding& coding,
                                         std::optional<Bytes> size, std::string etag) const;
  /// Translates an If-Match condition in `options` from the plaintext ETag to the stored ETag.
  /// Errors: precondition_failed if the plaintext ETag does not match; unsupported.
  [[nodiscard]] Task<PutOptions> with_stored_etag(const Context& context, const std::string& key,
                                                  const PutOptions& options);
  /// Returns `stored` with the plaintext's ETag: `etag` if known, otherwise `md5`, otherwise a
  /// value derived from the ETag of the encoded bytes.
  [[nodiscard]] static PutResult plaintext_result(const PutResult& stored, const std::string& etag,
                                                  const std::optional<Md5Digest>& md5);

 private:
  struct Coded;
  [[nodiscard]] int level_of(Compression compression) const;
  [[nodiscard]] Task<PutResult> put_small(const Context& context, const std::string& key,
                                          std::string body, const PutOptions& options);
  [[nodiscard]] Task<PutResult> put_large(const Context& context, const std::string& key,
                                          Upload upload, const PutOptions& options);
  [[nodiscard]] Task<PutResult> put_coded(const Context& context, const std::string& key,
                                          Upload upload, const PutOptions& options,
                                          const Coding& coding);
  [[nodiscard]] Coded encode_small(std::string body, const PutOptions& options,
                                   Coding coding) const;

  World& world_;
  Store& inner_;
  DecodingReader& reader_;
  CodingSpec spec_;
  const KeyRing* keys_;
  PartCut part_cut_ = PartCut::aligned;
};

}  // namespace godwit::coding
