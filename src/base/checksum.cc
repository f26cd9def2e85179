// OpenSSL deprecates the low-level hash functions in favour of EVP. But EVP hides MD5's state, and
// its allocations and lookups cost more than the short hashes of a request signature.
#define OPENSSL_SUPPRESS_DEPRECATED

#include "base/checksum.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/md5.h>
#include <openssl/sha.h>
#include <xxhash.h>

#include <algorithm>
#include <cstring>
#include <new>
#include <variant>

#include "base/assert.h"

namespace godwit {
namespace {

const unsigned char* raw(ByteSpan bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

template <std::size_t N>
unsigned char* raw(std::array<std::byte, N>& digest) {
  return reinterpret_cast<unsigned char*>(digest.data());
}

SHA256_CTX sha256_begun_with(ByteSpan prefix) {
  SHA256_CTX context;
  SHA256_Init(&context);
  SHA256_Update(&context, prefix.data(), prefix.size());
  return context;
}

Sha256Digest sha256_ended_with(SHA256_CTX context, ByteSpan rest) {
  SHA256_Update(&context, rest.data(), rest.size());
  Sha256Digest digest{};
  SHA256_Final(raw(digest), &context);
  return digest;
}

}  // namespace

struct Md5::Impl {
  MD5_CTX context{};

  Impl() { MD5_Init(&context); }
};

Md5::Md5() : impl_(std::make_unique<Impl>()) {}
Md5::Md5(const Md5Digest& state, Bytes hashed) : Md5() {
  MD5_CTX& context = impl_->context;
  std::size_t at = 0;
  for (MD5_LONG* word : {&context.A, &context.B, &context.C, &context.D}) {
    std::memcpy(word, state.data() + at, sizeof *word);
    at += sizeof *word;
  }
  const Bytes bits = hashed * 8;
  context.Nl = static_cast<MD5_LONG>(bits);
  context.Nh = static_cast<MD5_LONG>(bits >> 32);
}
Md5::Md5(Md5&&) noexcept = default;
Md5& Md5::operator=(Md5&&) noexcept = default;
Md5::~Md5() = default;

void Md5::update(ByteSpan bytes) { MD5_Update(&impl_->context, bytes.data(), bytes.size()); }

Md5Digest Md5::state() const {
  const MD5_CTX& context = impl_->context;
  Md5Digest state{};
  std::size_t at = 0;
  for (const MD5_LONG word : {context.A, context.B, context.C, context.D}) {
    std::memcpy(state.data() + at, &word, sizeof word);
    at += sizeof word;
  }
  return state;
}

Md5Digest Md5::finish() {
  Md5Digest digest{};
  MD5_Final(raw(digest), &impl_->context);
  MD5_Init(&impl_->context);
  return digest;
}

struct Xxh128::Impl {
  XXH3_state_t* state = XXH3_createState();

  Impl() {
    if (state == nullptr) throw std::bad_alloc();
    XXH3_128bits_reset(state);
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl() { XXH3_freeState(state); }
};

Xxh128::Xxh128() : impl_(std::make_unique<Impl>()) {}
Xxh128::Xxh128(Xxh128&&) noexcept = default;
Xxh128& Xxh128::operator=(Xxh128&&) noexcept = default;
Xxh128::~Xxh128() = default;

void Xxh128::update(ByteSpan bytes) {
  XXH3_128bits_update(impl_->state, bytes.data(), bytes.size());
}

Xxh128Digest Xxh128::finish() {
  XXH128_canonical_t canonical;
  XXH128_canonicalFromHash(&canonical, XXH3_128bits_digest(impl_->state));
  XXH3_128bits_reset(impl_->state);
  Xxh128Digest digest{};
  for (std::size_t i = 0; i < digest.size(); ++i) digest[i] = std::byte{canonical.digest[i]};
  return digest;
}

struct Sha::Impl {
  std::variant<SHA_CTX, SHA256_CTX> context;
};

Sha::Sha(Kind kind) : impl_(std::make_unique<Impl>()) {
  if (kind == Kind::sha1) SHA1_Init(&impl_->context.emplace<SHA_CTX>());
  if (kind == Kind::sha256) SHA256_Init(&impl_->context.emplace<SHA256_CTX>());
}
Sha::Sha(Sha&&) noexcept = default;
Sha& Sha::operator=(Sha&&) noexcept = default;
Sha::~Sha() = default;

void Sha::update(ByteSpan bytes) {
  if (auto* const sha1 = std::get_if<SHA_CTX>(&impl_->context)) {
    SHA1_Update(sha1, bytes.data(), bytes.size());
  } else {
    SHA256_Update(&std::get<SHA256_CTX>(impl_->context), bytes.data(), bytes.size());
  }
}

std::string Sha::finish() {
  Sha256Digest digest{};
  if (auto* const sha1 = std::get_if<SHA_CTX>(&impl_->context)) {
    SHA1_Final(raw(digest), sha1);
    SHA1_Init(sha1);
    return std::string(as_text(ByteSpan(digest).first(SHA_DIGEST_LENGTH)));
  }
  SHA256_Final(raw(digest), &std::get<SHA256_CTX>(impl_->context));
  SHA256_Init(&std::get<SHA256_CTX>(impl_->context));
  return std::string(as_text(digest));
}

Md5Digest md5(ByteSpan bytes) {
  Md5 hash;
  hash.update(bytes);
  return hash.finish();
}

Sha256Digest sha256(ByteSpan bytes) { return sha256_ended_with(sha256_begun_with(bytes), {}); }

struct HmacSha256::Pads {
  SHA256_CTX inner;
  SHA256_CTX outer;
};

HmacSha256::HmacSha256(ByteSpan key) {
  constexpr std::byte kInner{0x36};
  constexpr std::byte kOuter{0x5c};
  std::array<std::byte, SHA256_CBLOCK> pad{};
  if (key.size() > pad.size()) {
    std::ranges::copy(sha256(key), pad.begin());
  } else {
    std::ranges::copy(key, pad.begin());
  }
  for (std::byte& b : pad) b ^= kInner;
  const SHA256_CTX inner = sha256_begun_with(pad);
  for (std::byte& b : pad) b ^= kInner ^ kOuter;
  pads_ = std::make_shared<const Pads>(inner, sha256_begun_with(pad));
}

Sha256Digest HmacSha256::of(ByteSpan message) const {
  return sha256_ended_with(pads_->outer, sha256_ended_with(pads_->inner, message));
}

Sha256Digest hmac_sha256(ByteSpan key, ByteSpan message) { return HmacSha256(key).of(message); }

std::array<std::byte, 20> hmac_sha1(ByteSpan key, ByteSpan message) {
  std::array<std::byte, 20> digest{};
  HMAC(EVP_sha1(), key.data(), static_cast<int>(key.size()), raw(message), message.size(),
       raw(digest), nullptr);
  return digest;
}

std::string to_hex(ByteSpan bytes) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string text(bytes.size() * 2, '\0');
  auto digit = text.begin();
  for (const std::byte b : bytes) {
    *digit++ = kDigits[std::to_integer<unsigned>(b) >> 4];
    *digit++ = kDigits[std::to_integer<unsigned>(b) & 15];
  }
  return text;
}

std::optional<std::string> from_hex(std::string_view hex) {
  const auto is_digit = [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); };
  if (hex.size() % 2 != 0 || !std::ranges::all_of(hex, is_digit)) return std::nullopt;
  std::string bytes(hex.size() / 2, '\0');
  for (char& byte : bytes) {
    byte = static_cast<char>(hex_value(hex[0]) * 16 + hex_value(hex[1]));
    hex.remove_prefix(2);
  }
  return bytes;
}

Md5Digest md5_from_hex(std::string_view hex) {
  Md5Digest digest{};
  GODWIT_ASSERT(hex.size() == 2 * digest.size());
  for (std::size_t i = 0; i < digest.size(); ++i) {
    digest[i] = static_cast<std::byte>(hex_value(hex[2 * i]) << 4 | hex_value(hex[2 * i + 1]));
  }
  return digest;
}

int hex_value(char digit) {
  if (digit >= '0' && digit <= '9') return digit - '0';
  if (digit >= 'a' && digit <= 'f') return digit - 'a' + 10;
  if (digit >= 'A' && digit <= 'F') return digit - 'A' + 10;
  return -1;
}

std::string to_base64(ByteSpan bytes) {
  std::string text((bytes.size() + 2) / 3 * 4 + 1, '\0');
  const int length = EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()), raw(bytes),
                                     static_cast<int>(bytes.size()));
  text.resize(static_cast<std::size_t>(length));
  return text;
}

std::optional<std::string> from_base64(std::string_view text) {
  std::string bytes(text.size() / 4 * 3, '\0');
  const int length = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()),
                                     raw(as_bytes(text)), static_cast<int>(text.size()));
  if (length < 0) return std::nullopt;
  const auto padding = static_cast<std::size_t>(text.ends_with("==") ? 2 : text.ends_with('='));
  bytes.resize(static_cast<std::size_t>(length) - padding);
  // EVP_DecodeBlock tolerates whitespace and non-zero padding bits. Reject both by re-encoding.
  if (to_base64(as_bytes(bytes)) != text) return std::nullopt;
  return bytes;
}

bool is_same_secret(std::string_view given, std::string_view secret) {
  if (secret.empty()) return false;
  unsigned different = given.size() == secret.size() ? 0U : 1U;
  for (std::size_t i = 0; i < given.size(); ++i) {
    different |= static_cast<unsigned>(given[i] ^ secret[std::min(i, secret.size() - 1)]);
  }
  return different == 0;
}

}  // namespace godwit
