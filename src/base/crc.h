#pragma once

#include <cstdint>

#include "base/bytes.h"

namespace godwit {

/// Incremental CRC-32C (Castagnoli, RFC 3720 §B.4). Detects corruption, but not tampering.
/// Costs 0.1 CPU-s per GiB with hardware support (x86-64), otherwise the same as `Crc64Nvme`.
class Crc32c {
 public:
  void update(ByteSpan bytes);
  [[nodiscard]] std::uint32_t value() const { return ~state_; }

 private:
  std::uint32_t state_ = ~std::uint32_t{0};
};

[[nodiscard]] inline std::uint32_t crc32c(ByteSpan bytes) {
  Crc32c crc;
  crc.update(bytes);
  return crc.value();
}

/// Incremental CRC-64/NVME (NVM Command Set 1.0 §5.2.1.3.4), the checksum that AWS prefers.
/// Costs about 0.6 CPU-s per GiB.
class Crc64Nvme {
 public:
  void update(ByteSpan bytes);
  [[nodiscard]] std::uint64_t value() const { return ~state_; }

 private:
  std::uint64_t state_ = ~std::uint64_t{0};
};

}  // namespace godwit
