#pragma once

#include <optional>
#include <string>
#include <utility>

#include "base/checksum.h"
#include "store/store.h"

namespace godwit {

// Helpers for drivers that receive bodies.

/// Reads the next `size` bytes. Errors: the body's error; corrupted if the body ends early.
[[nodiscard]] Task<std::string> read_piece(Upload upload, std::size_t size);
/// Fails with corrupted if the body continues past its declared size.
[[nodiscard]] Task<void> expect_end(Upload upload);
/// Reads a small body into memory. Errors: the body's error; corrupted on a size mismatch.
[[nodiscard]] Task<std::string> read_exactly(Upload upload);
/// Returns the error for a body whose length differs from its declared size.
[[nodiscard]] std::unexpected<Error> wrong_length(Upload upload);

/// Wraps a body to compute the MD5 of the bytes read.
class Md5Body final : public Body {
 public:
  explicit Md5Body(Body& inner) : inner_(inner) {}
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  [[nodiscard]] Result<void> rewind() override;
  /// Returns the MD5 in hexadecimal. Call once, at the end of the body.
  [[nodiscard]] std::string finish() { return to_hex(md5_.finish()); }

 private:
  Body& inner_;
  Md5 md5_;
};

/// Wraps an upload to optionally compute its MD5 while it is read. Not movable.
class HashedUpload {
 public:
  HashedUpload(Upload upload, bool is_wanted) : upload_(upload) {
    if (is_wanted) upload_.body = &hashed_.emplace(*upload.body);
  }
  /// Hashes only if `options` asks for an S3 ETag and does not supply one.
  HashedUpload(Upload upload, const PutOptions& options)
      : HashedUpload(upload, options.s3_etag && options.content_etag.empty()) {}
  HashedUpload(HashedUpload&&) = delete;

  [[nodiscard]] Upload upload() const { return upload_; }
  /// Returns the MD5, or `otherwise` if hashing is off. Call once, at the end of the body.
  [[nodiscard]] std::string md5_or(std::string otherwise) {
    return hashed_ ? hashed_->finish() : std::move(otherwise);
  }

 private:
  Upload upload_;
  std::optional<Md5Body> hashed_;
};

}  // namespace godwit
