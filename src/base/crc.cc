#include "base/crc.h"

#include <array>
#include <bit>
#include <cstring>

#ifdef __x86_64__
#include <immintrin.h>
#endif

namespace godwit {
namespace {

/// The CRC-32C and CRC-64/NVME polynomials, in reflected (bit-reversed) form.
constexpr std::uint32_t kCastagnoli = 0x82f63b78;
constexpr std::uint64_t kNvme = 0x9a6c9329ac4bc9b5;

constexpr std::size_t kStep = 8;
template <class U>
using Tables = std::array<std::array<U, 256>, kStep>;

/// tables[n][b] is the contribution of byte `b` to the remainder when `n` more bytes follow.
template <class U>
constexpr Tables<U> make_tables(U polynomial) {
  Tables<U> tables{};
  for (std::size_t byte = 0; byte < 256; ++byte) {
    U value = static_cast<U>(byte);
    for (int bit = 0; bit < 8; ++bit) value = (value >> 1) ^ ((value & 1) != 0 ? polynomial : 0);
    tables[0][byte] = value;
  }
  for (std::size_t n = 1; n < kStep; ++n) {
    for (std::size_t byte = 0; byte < 256; ++byte) {
      const U before = tables[n - 1][byte];
      tables[n][byte] = (before >> 8) ^ tables[0][before & 0xff];
    }
  }
  return tables;
}

constexpr Tables<std::uint32_t> kCastagnoliTables = make_tables(kCastagnoli);
constexpr Tables<std::uint64_t> kNvmeTables = make_tables(kNvme);

std::uint64_t load(const std::byte* from) {
  static_assert(std::endian::native == std::endian::little);
  std::uint64_t word = 0;
  std::memcpy(&word, from, sizeof word);
  return word;
}

/// Slicing-by-8: processes eight bytes per step with eight independent table lookups.
template <class U>
U run_tables(const Tables<U>& tables, U state, ByteSpan bytes) {
  for (; bytes.size() >= kStep; bytes = bytes.subspan(kStep)) {
    const std::uint64_t word = load(bytes.data()) ^ state;
    state = 0;
    for (std::size_t n = 0; n < kStep; ++n) state ^= tables[kStep - 1 - n][word >> (8 * n) & 0xff];
  }
  for (const std::byte byte : bytes) {
    const auto index = (state ^ std::to_integer<U>(byte)) & 0xff;
    state = (state >> 8) ^ tables[0][static_cast<std::size_t>(index)];
  }
  return state;
}

#ifdef __x86_64__
__attribute__((target("sse4.2"))) std::uint32_t run_sse42(std::uint32_t state, ByteSpan bytes) {
  std::uint64_t wide = state;
  for (; bytes.size() >= kStep; bytes = bytes.subspan(kStep)) {
    wide = _mm_crc32_u64(wide, load(bytes.data()));
  }
  auto narrow = static_cast<std::uint32_t>(wide);
  for (const std::byte byte : bytes) {
    narrow = _mm_crc32_u8(narrow, std::to_integer<std::uint8_t>(byte));
  }
  return narrow;
}

constexpr std::size_t kLane = 1024;

/// Returns what `state` becomes after `kLane` zero bytes. The result is linear in `state`.
std::uint64_t skip_lane(std::uint64_t state) {
  static const auto tables = [] {
    const std::array<std::byte, kLane> zeros{};
    std::array<std::array<std::uint32_t, 256>, 4> made{};
    for (std::size_t n = 0; n < made.size(); ++n) {
      for (std::uint32_t byte = 0; byte < 256; ++byte)
        made[n][byte] = run_sse42(byte << (8 * n), zeros);
    }
    return made;
  }();
  std::uint64_t skipped = 0;
  for (std::size_t n = 0; n < tables.size(); ++n) skipped ^= tables[n][state >> (8 * n) & 0xff];
  return skipped;
}

/// Interleaves three lanes, because the instruction takes three cycles but can start in each cycle.
/// Source: Gopal et al., "Fast CRC Computation for iSCSI Polynomial Using CRC32 Instruction".
__attribute__((target("sse4.2"))) std::uint32_t run_lanes(std::uint32_t state, ByteSpan bytes) {
  for (; bytes.size() >= 3 * kLane; bytes = bytes.subspan(3 * kLane)) {
    std::uint64_t first = state;
    std::uint64_t second = 0;
    std::uint64_t third = 0;
    for (const std::byte* at = bytes.data(); at != bytes.data() + kLane; at += kStep) {
      first = _mm_crc32_u64(first, load(at));
      second = _mm_crc32_u64(second, load(at + kLane));
      third = _mm_crc32_u64(third, load(at + 2 * kLane));
    }
    state = static_cast<std::uint32_t>(skip_lane(skip_lane(first) ^ second) ^ third);
  }
  return run_sse42(state, bytes);
}

/// Returns x^exponent modulo the CRC-32C polynomial, in reflected form.
consteval std::uint32_t power_of_x(std::size_t exponent) {
  std::uint32_t power = 0x80000000;
  for (; exponent > 0; --exponent) power = (power >> 1) ^ ((power & 1) * kCastagnoli);
  return power;
}

/// Keeps two units of the processor busy. Carry-less multiplications fold the first half of each
/// chunk into 128 bytes with the same CRC, while the CRC instruction runs over four further lanes.
/// Source: Gopal et al., "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ
/// Instruction".
__attribute__((target("sse4.2,avx2,vpclmulqdq"))) std::uint32_t run_fused(std::uint32_t state,
                                                                          ByteSpan bytes) {
  using Vector [[gnu::vector_size(32)]] = long long;  // A template drops an attribute of __m256i.
  constexpr std::size_t kVector = sizeof(Vector);
  constexpr std::size_t kLanes = 4;
  constexpr std::size_t kHalf = kLanes * kLane;
  // These factors move the two words of each 16 bytes forward by one round of all vectors.
  constexpr std::int64_t kFirst = power_of_x(8 * kLanes * kVector + 31);
  constexpr std::int64_t kSecond = power_of_x(8 * kLanes * kVector - 33);
  const __m256i factors{kFirst, kSecond, kFirst, kSecond};
  for (; bytes.size() >= 2 * kHalf; bytes = bytes.subspan(2 * kHalf)) {
    const std::byte* const chunk = bytes.data();
    std::array<Vector, kLanes> folded{};
    std::array<std::uint64_t, kLanes> lanes{};
    for (std::size_t at = 0; at < kLane; at += kVector) {
#pragma GCC unroll 4
      for (std::size_t i = 0; i < kLanes; ++i) {
        __m256i next{};
        std::memcpy(&next, chunk + kLanes * at + i * kVector, kVector);
        folded[i] = next ^ _mm256_clmulepi64_epi128(folded[i], factors, 0x00) ^
                    _mm256_clmulepi64_epi128(folded[i], factors, 0x11);
#pragma GCC unroll 4
        for (std::size_t word = 0; word < kVector; word += kStep)
          lanes[i] = _mm_crc32_u64(lanes[i], load(chunk + kHalf + i * kLane + at + word));
      }
    }
    const std::array<Vector, kLanes> remainder = folded;  // lets `folded` stay in registers
    std::uint64_t joined = state;
    for (std::size_t i = 0; i < kLanes; ++i) joined = skip_lane(joined);
    joined ^= run_sse42(0, std::as_bytes(std::span(remainder)));
#pragma GCC unroll 4
    for (std::size_t i = 0; i < kLanes; ++i) joined = skip_lane(joined) ^ lanes[i];
    state = static_cast<std::uint32_t>(joined);
  }
  return run_lanes(state, bytes);
}
#endif

}  // namespace

void Crc32c::update(ByteSpan bytes) {
#ifdef __x86_64__
  static const bool has_sse42 = __builtin_cpu_supports("sse4.2") != 0;
  static const bool can_fuse =
      __builtin_cpu_supports("avx2") != 0 && __builtin_cpu_supports("vpclmulqdq") != 0;
  if (has_sse42) {
    state_ = can_fuse ? run_fused(state_, bytes) : run_lanes(state_, bytes);
    return;
  }
#endif
  state_ = run_tables(kCastagnoliTables, state_, bytes);
}

void Crc64Nvme::update(ByteSpan bytes) { state_ = run_tables(kNvmeTables, state_, bytes); }

}  // namespace godwit
