#include "store/coding/encryption.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>
#include <new>

#include "base/checksum.h"

namespace godwit::coding {
namespace {

constexpr std::string_view kMagic = "GODWIT\r\x02";
constexpr std::string_view kForBody = "godwit 1 body";
constexpr std::string_view kForText = "godwit 1 text";
constexpr std::size_t kNonceSize = 12;
constexpr std::size_t kNumberSize = 4;

using Nonce = std::array<std::byte, kNonceSize>;

static_assert(kMagic.size() + kMaxKeyIdLength + sizeof(Salt) == kEncryptionHeaderSize);
static_assert(sizeof(NoncePrefix) + kNumberSize + 1 == kNonceSize);

unsigned char* raw(char* bytes) { return reinterpret_cast<unsigned char*>(bytes); }
const unsigned char* raw(const std::byte* bytes) {
  return reinterpret_cast<const unsigned char*>(bytes);
}
int length(std::size_t size) { return static_cast<int>(size); }

void must(bool worked) {
  if (!worked) throw std::bad_alloc();
}

/// HKDF-SHA256 (RFC 5869) with a single output block.
KeyBytes derive(const MasterKey& key, const Salt& salt, std::string_view purpose) {
  Sha256Digest extracted = hmac_sha256(salt, key.bytes);
  const KeyBytes derived = hmac_sha256(extracted, as_bytes(std::string(purpose) + '\x01'));
  OPENSSL_cleanse(extracted.data(), extracted.size());
  return derived;
}

/// Builds a nonce from the prefix, the big-endian chunk number and the last-chunk flag.
Nonce nonce_of(ByteSpan prefix, ChunkPosition position) {
  Nonce nonce{};
  std::ranges::copy(prefix, nonce.begin());
  for (std::size_t i = 0; i < kNumberSize; ++i) {
    nonce[kNonceSize - 2 - i] = static_cast<std::byte>(position.number >> (8 * i));
  }
  nonce.back() = std::byte{position.last};
  return nonce;
}

std::unexpected<Error> decryption_failed() {
  return fail(Error(Code::corrupted, "the encrypted body is damaged or from another object"));
}

/// AES-256-GCM with a fixed key and fixed associated data (`about`).
class Cipher {
 public:
  Cipher(KeyBytes key, std::string about) : about_(std::move(about)) {
    must(context_ != nullptr &&
         EVP_CipherInit_ex(context_, EVP_aes_256_gcm(), nullptr, raw(key.data()), nullptr, 1) == 1);
    OPENSSL_cleanse(key.data(), key.size());
  }
  Cipher(Cipher&&) = delete;
  ~Cipher() { EVP_CIPHER_CTX_free(context_); }

  void encrypt(const Nonce& nonce, ByteSpan plain, std::string& encrypted) {
    const std::size_t at = encrypted.size();
    encrypted.resize(at + plain.size() + kTagSize);
    start(nonce, 1);
    update(plain, encrypted.data() + at);
    int more = 0;
    must(EVP_CipherFinal_ex(context_, raw(encrypted.data() + at + plain.size()), &more) == 1);
    must(EVP_CIPHER_CTX_ctrl(context_, EVP_CTRL_AEAD_GET_TAG, length(kTagSize),
                             encrypted.data() + at + plain.size()) == 1);
  }

  [[nodiscard]] bool decrypt(const Nonce& nonce, ByteSpan encrypted, std::string& plain) {
    if (encrypted.size() < kTagSize) return false;
    const std::size_t at = plain.size();
    const std::size_t size = encrypted.size() - kTagSize;
    std::string tag(as_text(encrypted.last(kTagSize)));
    plain.resize(at + size);
    start(nonce, 0);
    update(encrypted.first(size), plain.data() + at);
    must(EVP_CIPHER_CTX_ctrl(context_, EVP_CTRL_AEAD_SET_TAG, length(kTagSize), tag.data()) == 1);
    int more = 0;
    const bool right = EVP_CipherFinal_ex(context_, raw(tag.data()), &more) == 1;
    if (!right) plain.resize(at);
    return right;
  }

 private:
  void start(const Nonce& nonce, int direction) {
    must(EVP_CipherInit_ex(context_, nullptr, nullptr, nullptr, raw(nonce.data()), direction) == 1);
    int taken = 0;
    must(EVP_CipherUpdate(context_, nullptr, &taken, raw(as_bytes(about_).data()),
                          length(about_.size())) == 1);
  }
  void update(ByteSpan from, char* to) {
    int given = 0;
    if (from.empty()) return;
    must(EVP_CipherUpdate(context_, raw(to), &given, raw(from.data()), length(from.size())) == 1);
  }

  EVP_CIPHER_CTX* context_ = EVP_CIPHER_CTX_new();
  std::string about_;
};

}  // namespace

MasterKey::~MasterKey() { OPENSSL_cleanse(bytes.data(), bytes.size()); }

void bind_salt(Salt& salt, std::string_view name) {
  constexpr std::size_t kHalf = sizeof(Salt) / 2;
  const std::string text = std::string(as_text(salt).substr(0, kHalf)).append(name);
  const Sha256Digest digest = sha256(as_bytes(text));
  std::copy_n(digest.begin(), kHalf, salt.begin() + kHalf);
}

bool is_bound_to(const Salt& salt, std::string_view name) {
  Salt bound = salt;
  bind_salt(bound, name);
  return bound == salt;
}

Result<Bytes> decrypted_size(Bytes encrypted) {
  if (encrypted < kEncryptionHeaderSize + kChunkOverhead) return decryption_failed();
  const Bytes chunks = encrypted - kEncryptionHeaderSize;
  const Bytes in_last = chunks % kEncryptedChunkSize;
  const bool empty_at_end = in_last == kChunkOverhead && chunks > kChunkOverhead;
  if (empty_at_end || (in_last != 0 && in_last < kChunkOverhead)) return decryption_failed();
  return chunks - (chunks / kEncryptedChunkSize + (in_last == 0 ? 0 : 1)) * kChunkOverhead;
}

std::string encryption_header(const EncryptionParams& encryption) {
  std::string header(kMagic);
  header += encryption.key_id;
  header.resize(kMagic.size() + kMaxKeyIdLength, '\0');
  header += as_text(encryption.salt);
  return header;
}

std::optional<EncryptionParams> parse_encryption_header(std::string_view header) {
  if (header.size() != kEncryptionHeaderSize || !header.starts_with(kMagic)) return std::nullopt;
  const std::string_view id = header.substr(kMagic.size(), kMaxKeyIdLength);
  EncryptionParams encryption{.key_id = std::string(id.substr(0, id.find('\0')))};
  std::ranges::copy(as_bytes(header).last(sizeof(Salt)), encryption.salt.begin());
  return encryption;
}

struct ChunkCipher::Impl {
  Cipher cipher;
};

ChunkCipher::ChunkCipher(const MasterKey& key, const EncryptionParams& encryption)
    : impl_(
          new Impl{Cipher(derive(key, encryption.salt, kForBody), encryption_header(encryption))}) {
}
ChunkCipher::ChunkCipher(ChunkCipher&&) noexcept = default;
ChunkCipher::~ChunkCipher() = default;

void ChunkCipher::encrypt(const NoncePrefix& prefix, ChunkPosition position, ByteSpan plain,
                          std::string& encrypted) {
  must(position.number >> (8 * kNumberSize) == 0);
  encrypted += as_text(prefix);
  impl_->cipher.encrypt(nonce_of(prefix, position), plain, encrypted);
}

Result<void> ChunkCipher::decrypt(ChunkPosition position, ByteSpan encrypted, std::string& plain) {
  if (encrypted.size() < kChunkOverhead) return decryption_failed();
  const Nonce nonce = nonce_of(encrypted.first(sizeof(NoncePrefix)), position);
  if (!impl_->cipher.decrypt(nonce, encrypted.subspan(sizeof(NoncePrefix)), plain))
    return decryption_failed();
  return {};
}

std::string encrypt_text(const MasterKey& key, const EncryptionParams& encryption,
                         std::string_view text) {
  std::string encrypted;
  Cipher(derive(key, encryption.salt, kForText), encryption_header(encryption))
      .encrypt({}, as_bytes(text), encrypted);
  return encrypted;
}

Result<std::string> decrypt_text(const MasterKey& key, const EncryptionParams& encryption,
                                 ByteSpan encrypted) {
  std::string text;
  Cipher cipher(derive(key, encryption.salt, kForText), encryption_header(encryption));
  if (!cipher.decrypt({}, encrypted, text)) return decryption_failed();
  return text;
}

}  // namespace godwit::coding
