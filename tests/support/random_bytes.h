#pragma once

#include <cstdint>
#include <cstring>
#include <string>

namespace godwit::test {

/// Returns `size` incompressible bytes that depend only on `seed`. The generator is SplitMix64,
/// written inline because <random> is very slow in an unoptimised build.
inline std::string random_bytes(std::size_t size, std::uint64_t seed) {
  std::string bytes(size + sizeof seed, '\0');
  char* const data = bytes.data();
  for (std::size_t at = 0; at < size; at += sizeof seed) {
    std::uint64_t word = seed += 0x9e3779b97f4a7c15U;
    word = (word ^ (word >> 30U)) * 0xbf58476d1ce4e5b9U;
    word = (word ^ (word >> 27U)) * 0x94d049bb133111ebU;
    word ^= word >> 31U;
    std::memcpy(data + at, &word, sizeof word);
  }
  bytes.resize(size);
  return bytes;
}

}  // namespace godwit::test
