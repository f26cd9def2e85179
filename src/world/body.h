#pragma once

#include <cstddef>
#include <string>

#include "base/bytes.h"
#include "world/task.h"

namespace godwit {

/// A pull-based byte stream. The reader sets the pace (backpressure) and owns the buffer.
///
/// Only one coroutine may read at a time. A body may be destroyed before its end, which releases
/// the underlying resources.
class Body {
 public:
  virtual ~Body() = default;

  /// Reads up to `into.size()` (> 0) bytes and returns the count, or 0 at the end of the stream.
  /// Errors: the source's error; `corrupted` if the source ended before its declared length. After
  /// an error the body is unusable unless `rewind` succeeds.
  [[nodiscard]] virtual Task<std::size_t> read(MutableByteSpan into) = 0;

  /// Seeks to the first byte so that the body can be sent again.
  /// Errors: unsupported (the default; most streams cannot rewind).
  [[nodiscard]] virtual Result<void> rewind();
};

/// A rewindable body that owns its bytes.
class MemoryBody final : public Body {
 public:
  explicit MemoryBody(std::string bytes) : bytes_(std::move(bytes)) {}
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  [[nodiscard]] Result<void> rewind() override;

 private:
  std::string bytes_;
  std::size_t position_ = 0;
};

/// A rewindable body over borrowed bytes, which must outlive the body.
class ViewBody final : public Body {
 public:
  explicit ViewBody(ByteSpan bytes) : bytes_(bytes) {}
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  [[nodiscard]] Result<void> rewind() override;

 private:
  ByteSpan bytes_;
  std::size_t position_ = 0;
};

/// Replays the bytes already read from a body, then continues with the rest of that body. Both
/// arguments must outlive this object.
class ChainedBody final : public Body {
 public:
  ChainedBody(ByteSpan first, Body& rest) : first_(first), rest_(rest) {}

  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;

 private:
  ViewBody first_;
  Body& rest_;
};

/// Reads all of `body`. Errors: limit_exceeded above `max_size` bytes; the body's own error.
[[nodiscard]] Task<std::string> read_all(Body& body, Bytes max_size);

/// Returns `prefix` followed by bytes from `body`, up to `max_size` bytes in total. The buffer
/// grows as data arrives, so a slow body uses little memory.
[[nodiscard]] Task<std::string> read_up_to(Body& body, std::string prefix, Bytes max_size);

/// Fills `into` and returns the byte count, which is short only at the end of the body.
[[nodiscard]] Task<std::size_t> read_full(Body& body, MutableByteSpan into);

}  // namespace godwit
