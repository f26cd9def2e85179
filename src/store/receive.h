#pragma once

#include <optional>
#include <string>
#include <utility>

#include "base/checksum.h"
#include "store/store.h"
#include "world/io_threads.h"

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

/// Wraps a body to compute the MD5 of the bytes read, on the I/O threads.
class Md5Body final : public Body {
 public:
  Md5Body(World& world, Body& inner) : world_(world), inner_(inner), md5_(world) {}
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  [[nodiscard]] Result<void> rewind() override;
  /// Returns the MD5 in hexadecimal. Call once, at the end of the body.
  [[nodiscard]] asio::awaitable<std::string> finish();

 private:
  World& world_;
  Body& inner_;
  PipelinedHash<Md5> md5_;
};

/// Wraps an upload to optionally compute its MD5 while it is read. Not movable.
class HashedUpload {
 public:
  HashedUpload(World& world, Upload upload, bool is_wanted) : upload_(upload) {
    if (is_wanted) upload_.body = &hashed_.emplace(world, *upload.body);
  }
  /// Hashes only if `options` asks for an S3 ETag and does not supply one.
  HashedUpload(World& world, Upload upload, const PutOptions& options)
      : HashedUpload(world, upload, options.s3_etag && options.content_etag.empty()) {}
  HashedUpload(HashedUpload&&) = delete;

  [[nodiscard]] Upload upload() const { return upload_; }
  /// Returns the MD5, or `otherwise` if hashing is off. Call once, at the end of the body.
  [[nodiscard]] asio::awaitable<std::string> md5_or(std::string otherwise);

 private:
  Upload upload_;
  std::optional<Md5Body> hashed_;
};

}  // namespace godwit
