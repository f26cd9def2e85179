#include "transfer/attributes.h"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <bit>
#include <optional>
#include <tuple>
#include <utility>
#include <variant>

#include "base/checksum.h"
#include "base/crc.h"
#include "base/packing.h"
#include "world/io_threads.h"

namespace godwit::transfer {
namespace {

constexpr std::uint64_t kMaxAttributeParts = 10'000;

/// CRC-32 of ISO 3309, as in gzip.
class GzipCrc {
 public:
  void update(ByteSpan bytes) {
    if (bytes.empty()) return;  // zlib resets the CRC if the pointer is null
    state_ = ::crc32_z(state_, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
  }
  [[nodiscard]] std::uint32_t value() const { return static_cast<std::uint32_t>(state_); }

 private:
  uLong state_ = 0;
};

struct NoChecksum {
  static void update(ByteSpan /*bytes*/) {}
  static std::string finish() { return {}; }
};

std::string to_big_endian(std::uint64_t value, std::size_t size) {
  std::string bytes;
  while (size-- > 0) bytes += static_cast<char>(value >> (8 * size));
  return bytes;
}

/// Polynomials modulo a CRC's generator, in reflected order: the top bit is the coefficient of x^0.
struct CrcRing {
  std::uint64_t generator;
  std::size_t size;  ///< in bytes

  [[nodiscard]] std::uint64_t one() const { return std::uint64_t{1} << (8 * size - 1); }
  [[nodiscard]] std::uint64_t multiply(std::uint64_t a, std::uint64_t b) const {
    std::uint64_t product = 0;
    for (std::uint64_t bit = one(); bit != 0; bit >>= 1) {
      if ((a & bit) != 0) product ^= b;
      b = (b >> 1) ^ ((b & 1) * generator);
    }
    return product;
  }
  /// Returns x^(8 * count), the factor that shifts a CRC past `count` bytes.
  [[nodiscard]] std::uint64_t shift(Bytes count) const {
    std::uint64_t power = one();
    for (std::uint64_t square = one() >> 8; count != 0; count >>= 1) {
      if ((count & 1) != 0) power = multiply(power, square);
      square = multiply(square, square);
    }
    return power;
  }
};

constexpr CrcRing kCrc32cRing{0x82f63b78, 4};

/// Encodes the parts' sizes as pairs of a count and a size.
std::string encode_size_runs(std::span<const Attributes::Part> parts) {
  Packer packer;
  for (auto run = parts.begin(); run != parts.end();) {
    const auto differs = [run](const Attributes::Part& part) { return part.size != run->size; };
    const auto end = std::find_if(run, parts.end(), differs);
    packer.add(static_cast<std::uint64_t>(end - run));
    packer.add(run->size);
    run = end;
  }
  return packer.take();
}

/// Returns no parts unless `runs` describes exactly `count` parts.
std::vector<Attributes::Part> decode_size_runs(std::string_view runs, std::size_t count) {
  std::vector<Attributes::Part> parts;
  for (Unpacker packed(runs); parts.size() < count;) {
    const std::uint64_t length = packed.number();
    const Bytes size = packed.number();
    if (packed.is_broken() || length > count - parts.size()) return {};
    parts.insert(parts.end(), length, Attributes::Part{size});
  }
  return parts;
}

}  // namespace

std::string Attributes::encode() const {
  if (*this == Attributes()) return {};
  // The rest is for the other fields.
  const std::size_t room = kMaxAttributesSize - 128 - envelope.size();
  std::string sizes = encode_size_runs(parts);
  std::string digests;
  for (const Part& part : parts) digests += part.digest;
  if (sizes.size() + digests.size() > room) digests.clear();
  if (sizes.size() > room) sizes.clear();
  Packer packer;
  packer.add(static_cast<std::uint64_t>(kind));
  packer.add(static_cast<std::uint64_t>(is_composite));
  packer.add(std::uint64_t{part_count});
  for (const std::string_view text :
       std::initializer_list<std::string_view>{digest, request, sizes, digests}) {
    packer.add(text);
  }
  if (!envelope.empty()) packer.add(envelope);
  return packer.take();
}

Attributes Attributes::decode(std::string_view text) {
  Unpacker packed(text);
  Attributes result;
  const std::uint64_t kind_number = packed.number();
  result.is_composite = packed.number() != 0;
  const std::uint64_t count = packed.number();
  if (kind_number > std::to_underlying(ChecksumKind::sha256) || count > kMaxAttributeParts) {
    return {};
  }
  result.kind = static_cast<ChecksumKind>(kind_number);
  result.part_count = static_cast<std::uint32_t>(count);
  result.digest = packed.text();
  result.request = packed.text();
  result.parts = decode_size_runs(packed.text(), count);
  const std::string digests = packed.text();
  if (packed.is_broken()) return {};
  result.envelope = packed.text();
  const std::size_t size = result.digest.size();
  if (digests.size() != size * result.parts.size()) return result;
  for (std::size_t i = 0; i < result.parts.size(); ++i) {
    result.parts[i].digest = digests.substr(i * size, size);
  }
  return result;
}

std::string decode_envelope(std::string_view encoded) {
  constexpr std::size_t kMinEnvelopeSize = 100;
  if (encoded.size() < kMinEnvelopeSize) return {};
  Unpacker packed(encoded);
  for (int i = 0; i < 3; ++i) std::ignore = packed.number();
  for (int i = 0; i < 4; ++i) std::ignore = packed.text();
  return packed.text();
}

std::string with_digest(const std::string& encoded, const Incoming& body) {
  Attributes attributes = Attributes::decode(encoded);
  if (!attributes.awaits_digest() || !body.digest) return encoded;
  attributes.digest = body.digest();
  return attributes.encode();
}

struct Checksummer::State {
  std::variant<NoChecksum, GzipCrc, Crc32c, Crc64Nvme, Sha> hash;
  std::optional<std::string> digest;
};

Checksummer::Checksummer(ChecksumKind kind) : state_(std::make_unique<State>()) {
  switch (kind) {
    case ChecksumKind::none: break;
    case ChecksumKind::crc32: state_->hash = GzipCrc(); break;
    case ChecksumKind::crc32c: state_->hash = Crc32c(); break;
    case ChecksumKind::crc64nvme: state_->hash = Crc64Nvme(); break;
    case ChecksumKind::sha1: state_->hash = Sha(Sha::Kind::sha1); break;
    case ChecksumKind::sha256: state_->hash = Sha(Sha::Kind::sha256); break;
  }
}

Checksummer::~Checksummer() = default;

void Checksummer::update(ByteSpan bytes) {
  std::visit([bytes](auto& hash) { hash.update(bytes); }, state_->hash);
}

const std::string& Checksummer::digest() {
  const auto finish = [](auto& hash) -> std::string {
    if constexpr (requires { hash.finish(); }) {
      return hash.finish();
    } else {
      return to_big_endian(hash.value(), sizeof hash.value());
    }
  };
  std::optional<std::string>& digest = state_->digest;
  if (!digest) digest = std::visit(finish, state_->hash);
  return *digest;
}

bool is_crc(ChecksumKind kind) {
  using enum ChecksumKind;
  return kind == crc32 || kind == crc32c || kind == crc64nvme;
}

std::string composite_digest(ChecksumKind kind, std::span<const Attributes::Part> parts) {
  Checksummer checksum(kind);
  for (const Attributes::Part& part : parts) checksum.update(as_bytes(part.digest));
  return checksum.digest();
}

std::uint32_t concatenated_crc32c(std::uint32_t first, std::uint32_t second, Bytes second_size) {
  static const auto factors = [] {
    std::array<std::uint64_t, 64> by_bit{};
    for (std::size_t i = 0; i < by_bit.size(); ++i) by_bit[i] = kCrc32cRing.shift(Bytes{1} << i);
    return by_bit;
  }();
  std::uint64_t shifted = first;
  for (Bytes left = second_size; left != 0 && shifted != 0; left &= left - 1)
    shifted =
        kCrc32cRing.multiply(shifted, factors[static_cast<std::size_t>(std::countr_zero(left))]);
  return static_cast<std::uint32_t>(shifted) ^ second;
}

// crc(A + B) = crc(A) * x^(8 * |B|) + crc(B), because the initial and final inversions cancel out.
std::string combined_crc(ChecksumKind kind, std::span<const Attributes::Part> parts) {
  GODWIT_ASSERT(is_crc(kind));
  CrcRing ring{0xedb88320, 4};
  if (kind == ChecksumKind::crc32c) ring = kCrc32cRing;
  if (kind == ChecksumKind::crc64nvme) ring = {0x9a6c9329ac4bc9b5, 8};
  std::uint64_t whole = 0;
  std::uint64_t factor = ring.one();
  Bytes previous_size = 0;
  for (const Attributes::Part& part : parts) {
    if (std::exchange(previous_size, part.size) != part.size) factor = ring.shift(part.size);
    std::uint64_t crc = 0;
    for (const char byte : part.digest) crc = crc << 8 | static_cast<unsigned char>(byte);
    whole = ring.multiply(whole, factor) ^ crc;
  }
  return to_big_endian(whole, ring.size);
}

Task<std::size_t> ChecksummedBody::read_and_hash(MutableByteSpan into) {
  GODWIT_CO_TRY(const std::size_t count, co_await source_.read(into));
  co_await run_on_io_thread(world_, count, [&] { checksum_.update(into.first(count)); });
  co_return count;
}

}  // namespace godwit::transfer
