#include "store/coding/encryption.h"

#include <gtest/gtest.h>

#include "base/checksum.h"
#include "store/coding/key_file.h"
#include "support/fake_world.h"
#include "world/real/real_world.h"

namespace godwit::coding {
namespace {

MasterKey key_of(char first) {
  MasterKey key;
  key.id = "k1";
  for (std::size_t i = 0; i < key.bytes.size(); ++i) {
    key.bytes[i] = static_cast<std::byte>(first + static_cast<char>(i));
  }
  return key;
}

EncryptionParams seal_of(char first) {
  EncryptionParams seal{.key_id = "k1"};
  for (std::size_t i = 0; i < seal.salt.size(); ++i) {
    seal.salt[i] = static_cast<std::byte>(first + static_cast<char>(i));
  }
  return seal;
}

constexpr NoncePrefix kPrefix = {std::byte{1}, std::byte{2}, std::byte{3}, std::byte{4},
                                 std::byte{5}, std::byte{6}, std::byte{7}};

std::string encrypted(const std::string& plain) {
  ChunkCipher cipher(key_of(0), seal_of(64));
  std::string bytes = encryption_header(seal_of(64));
  const std::uint64_t chunks = chunks_of(plain.size());
  for (std::uint64_t i = 0; i < chunks; ++i) {
    const std::string chunk = plain.substr(i * kChunkSize, kChunkSize);
    cipher.encrypt(kPrefix, {.number = i, .last = i + 1 == chunks}, as_bytes(chunk), bytes);
  }
  return bytes;
}

Result<std::string> opened(std::string_view bytes) {
  GODWIT_TRY(const Bytes size, decrypted_size(bytes.size()));
  ChunkCipher cipher(key_of(0), seal_of(64));
  std::string plain;
  const std::uint64_t chunks = chunks_of(size);
  for (std::uint64_t i = 0; i < chunks; ++i) {
    const std::string_view chunk =
        bytes.substr(kEncryptionHeaderSize + i * kEncryptedChunkSize, kEncryptedChunkSize);
    GODWIT_CHECK(cipher.decrypt({.number = i, .last = i + 1 == chunks}, as_bytes(chunk), plain));
  }
  return plain;
}

TEST(Encryption, round_trips_for_every_size) {
  for (const std::size_t size :
       {0UL, 1UL, kChunkSize - 1, kChunkSize, kChunkSize + 1, 5 * kChunkSize}) {
    const std::string plain(size, 'x');
    const std::string bytes = encrypted(plain);
    EXPECT_EQ(decrypted_size(bytes.size()).value(), size);
    EXPECT_TRUE(opened(bytes).value() == plain);
  }
}

// The expected bytes were computed with Python's `cryptography` from the format in encryption.h.
TEST(Encryption, matches_an_independent_implementation) {
  const std::string bytes = encrypted("hello");
  EXPECT_EQ(to_hex(as_bytes(bytes).subspan(0, 16)), "474f445749540d026b31000000000000");
  EXPECT_EQ(to_hex(as_bytes(bytes).subspan(kEncryptionHeaderSize)),
            "01020304050607b31062210f4ad909cafbf454e7824d71c25dd5da72");
  EXPECT_EQ(to_hex(as_bytes(encrypt_text(key_of(0), seal_of(64), "5 abc"))),
            "4ab6d6c70d6c8fb3deda2834979f91743e6f469ee2");
}

TEST(Encryption, truncated_ciphertext_is_rejected) {
  const std::string bytes = encrypted(std::string(kChunkSize + 10, 'x'));
  for (const std::size_t size :
       {bytes.size() - 1, bytes.size() - 10, bytes.size() - 33,
        kEncryptionHeaderSize + kEncryptedChunkSize, kEncryptionHeaderSize + kChunkOverhead,
        kEncryptionHeaderSize, Bytes{0}}) {
    const auto plain = opened(std::string_view(bytes).substr(0, size));
    ASSERT_FALSE(plain) << size;
    EXPECT_EQ(plain.error().code(), Code::corrupted);
  }
}

TEST(Encryption, reordered_chunks_are_rejected) {
  const std::string bytes = encrypted(std::string(2 * kChunkSize, 'x'));
  const std::string swapped = bytes.substr(0, kEncryptionHeaderSize) +
                              bytes.substr(kEncryptionHeaderSize + kEncryptedChunkSize) +
                              bytes.substr(kEncryptionHeaderSize, kEncryptedChunkSize);
  EXPECT_FALSE(opened(swapped));
}

TEST(Encryption, text_decrypts_only_with_its_key_and_salt) {
  const std::string text = encrypt_text(key_of(0), seal_of(64), "17 etag");
  EXPECT_EQ(decrypt_text(key_of(0), seal_of(64), as_bytes(text)).value(), "17 etag");
  EXPECT_FALSE(decrypt_text(key_of(1), seal_of(64), as_bytes(text)));
  EXPECT_FALSE(decrypt_text(key_of(0), seal_of(65), as_bytes(text)));
}

const std::string kOne = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
const std::string kTwo = "AQECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";

TEST(KeyFile, the_first_key_encrypts_and_all_keys_decrypt) {
  const KeyRing ring =
      KeyRing::parse("# keys\n\nnew " + kOne + " # since May\nold " + kTwo + "\n", "f").value();
  EXPECT_EQ(ring.active_key().id, "new");
  EXPECT_EQ(ring.find("old").value()->bytes[0], std::byte{1});
  const auto other = ring.find("other");
  ASSERT_FALSE(other);
  EXPECT_EQ(other.error().code(), Code::permission_denied);
  EXPECT_EQ(other.error().message(), "the object is encrypted with key 'other', which is not in f");
}

TEST(KeyFile, errors_name_the_line_but_not_the_key) {
  const auto told = [](const std::string& text) {
    const auto ring = KeyRing::parse(text, "f");
    EXPECT_FALSE(ring);
    if (ring) return std::string();
    EXPECT_EQ(ring.error().code(), Code::invalid_argument);
    EXPECT_EQ(ring.error().to_string().find("AAEC"), std::string::npos);
    return ring.error().message();
  };
  EXPECT_EQ(told("a " + kOne + "\na " + kTwo), "f:2: key 'a' is defined twice");
  EXPECT_EQ(told("\na AAEC\n"), "f:2: key 'a' is not 32 bytes in Base64");
  EXPECT_EQ(told("a " + kOne + " more"), "f:1: key 'a' is not 32 bytes in Base64");
  EXPECT_EQ(told(kOne), "f:1: a key id is missing or invalid");
  EXPECT_EQ(told("# none\n"), "f has no key");
}

TEST(KeyFile, is_rejected_if_other_users_can_read_it) {
  test::FakeWorld world;
  world.write("keys", new_key_line(world, "k"));
  const std::string path = world.path("keys");
  std::filesystem::permissions(path, std::filesystem::perms(0644));
  const auto open = load_keys(world, path);
  ASSERT_FALSE(open);
  EXPECT_EQ(open.error().message(), path + " is readable by other users");
  std::filesystem::permissions(path, std::filesystem::perms(0600));
  EXPECT_EQ(load_keys(world, path)->active_key().id, "k");
  EXPECT_FALSE(load_keys(world, path + "x"));
}

TEST(KeyFile, is_found_by_name_in_the_credentials_directory) {
  test::FakeWorld world;
  world.write("keys", new_key_line(world, "k"));
  EXPECT_EQ(load_keys(world, "keys").error().message(), "'keys' is not an absolute path");
  world.variables["CREDENTIALS_DIRECTORY"] = world.path("");
  EXPECT_TRUE(load_keys(world, "keys"));
}

TEST(KeyFile, new_keys_differ) {
  RealWorld world;
  EXPECT_NE(new_key_line(world, "a"), new_key_line(world, "a"));
}

}  // namespace
}  // namespace godwit::coding
