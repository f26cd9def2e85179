#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/checksum.h"
#include "transfer/bandwidth.h"
#include "world/body.h"
#include "world/context.h"
#include "world/io_threads.h"

namespace godwit::transfer {

/// Wraps a body to count its bytes and apply the bandwidth limit.
class MeteredBody final : public Body {
 public:
  MeteredBody(Body& inner, const Context& context, BandwidthLimiter& limiter, Bytes& counter)
      : inner_(inner), context_(context), limiter_(limiter), counter_(counter) {}
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;

 private:
  Body& inner_;
  const Context& context_;
  BandwidthLimiter& limiter_;
  Bytes& counter_;
};

/// Wraps a body to compute its MD5-based ETag. The last read fails unless the ETag is as expected,
/// so that a store that commits at the end of the body never commits corrupt data.
class HashingBody final : public Body {
 public:
  /// Computes a multipart ETag for `part_size`, or a plain MD5 if `part_size` is nullopt. An empty
  /// `expected` skips the check.
  HashingBody(World& world, Body& inner, std::optional<Bytes> part_size, std::string expected);
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  /// Returns the ETag. Valid once `read` has returned 0.
  [[nodiscard]] const std::string& etag() const { return etag_; }

 private:
  struct EtagHash {
    void update(ByteSpan bytes);
    [[nodiscard]] std::string finish();

    std::optional<Bytes> part_size;
    Md5 md5;
    Bytes in_part = 0;
    std::vector<std::string> parts;
  };

  Body& inner_;
  std::string expected_;
  PipelinedHash<EtagHash> hash_;
  std::string etag_;
};

/// Reads and discards all of `body`, adding its length to `bytes_read`.
[[nodiscard]] Task<void> read_through(Body& body, Bytes& bytes_read);

}  // namespace godwit::transfer
