#pragma once

#include <optional>
#include <string>
#include <utility>

#include "base/checksum.h"
#include "store/store.h"

namespace godwit {

// For drivers that take in bodies.

/// The next `size` bytes of a body. Failure: of the body; corrupted when it ends before.
[[nodiscard]] Task<std::string> read_piece(Upload upload, std::size_t size);
/// corrupted when the body goes on behind its announced end.
[[nodiscard]] Task<void> expect_end(Upload upload);
/// All of a body that is small. Failure: as above.
[[nodiscard]] Task<std::string> read_exactly(Upload upload);
/// That a body is not as long as announced.
[[nodiscard]] std::unexpected<Error> wrong_length(Upload upload);

/// A body that tells the MD5 of what went through it.
class Md5Body final : public Body {
 public:
  explicit Md5Body(Body& inner) : inner_(inner) {}
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  [[nodiscard]] Result<void> rewind() override;
  /// In hexadecimal; once, at the end.
  [[nodiscard]] std::string finish() { return to_hex(md5_.finish()); }

 private:
  Body& inner_;
  Md5 md5_;
};

/// An upload whose MD5 is taken on its way, if that is wanted. Stays where it was made.
class HashedUpload {
 public:
  HashedUpload(Upload upload, bool is_wanted) : upload_(upload) {
    if (is_wanted) upload_.body = &hashed_.emplace(*upload.body);
  }
  /// Wanted where the object's ETag must be found out.
  HashedUpload(Upload upload, const PutOptions& options)
      : HashedUpload(upload, options.s3_etag && options.content_etag.empty()) {}
  HashedUpload(HashedUpload&&) = delete;

  [[nodiscard]] Upload upload() const { return upload_; }
  /// Once, at the end. `otherwise`: where it was not wanted.
  [[nodiscard]] std::string md5_or(std::string otherwise) {
    return hashed_ ? hashed_->finish() : std::move(otherwise);
  }

 private:
  Upload upload_;
  std::optional<Md5Body> hashed_;
};

}  // namespace godwit
