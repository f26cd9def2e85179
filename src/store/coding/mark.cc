#include "store/coding/mark.h"

#include <algorithm>
#include <charconv>

#include "base/checksum.h"

namespace godwit::coding {
namespace {

constexpr const char* kCoding = "godwit-coding";
constexpr const char* kSize = "godwit-size";
constexpr const char* kEtag = "godwit-etag";
constexpr const char* kEncryptedField = "godwit-sealed";
constexpr std::string_view kAes = "aes-256-gcm";
/// Placeholder for an unknown size in the encrypted text.
constexpr std::string_view kUnknown = "-";

std::string name_of(const EncodingInfo& mark) {
  std::string name;
  if (mark.compression != Compression::none) name = to_string(mark.compression);
  if (mark.seal) name += (name.empty() ? "" : "+") + std::string(kAes);
  return name;
}

std::unexpected<Error> bad_encoding(const std::string& what) {
  return fail(Code::corrupted, "the object's encoding metadata is invalid: " + what);
}

std::optional<std::string> take(Metadata& metadata, const char* name) {
  auto found = metadata.user.extract(name);
  if (!found) return std::nullopt;
  return std::move(found.mapped());
}

Result<void> read_size(std::string_view text, EncodingInfo& mark) {
  Bytes size = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), size);
  if (error != std::errc() || end != text.data() + text.size()) return bad_encoding("bad size");
  mark.size = size;
  return {};
}

Result<void> read_names(std::string_view names, EncodingInfo& mark) {
  const std::string_view first = names.substr(0, names.find('+'));
  const std::string_view rest =
      first.size() == names.size() ? std::string_view() : names.substr(first.size() + 1);
  if (first == to_string(Compression::zstd)) mark.compression = Compression::zstd;
  if (first == to_string(Compression::gzip)) mark.compression = Compression::gzip;
  if (first == kAes || rest == kAes) mark.seal.emplace();
  if (name_of(mark) == names) return {};
  return fail(
      Error(Code::unsupported, "the body has the unknown encoding '" + std::string(names) + "'")
          .with_hint("a newer godwit may have written the object"));
}

/// Parses "KEYID:BASE64", where BASE64 holds the salt and the encrypted "SIZE ETAG".
Result<void> read_encrypted(const std::optional<std::string>& value, const KeyRing* keys,
                            EncodingInfo& mark) {
  const std::size_t colon = value ? value->find(':') : std::string::npos;
  if (colon == std::string::npos) return bad_encoding("bad key id");
  EncryptionParams& seal = *mark.seal;
  seal.key_id = value->substr(0, colon);
  if (!check_key_id(seal.key_id)) return bad_encoding("bad key id");
  const auto bytes = from_base64(std::string_view(*value).substr(colon + 1));
  if (!bytes || bytes->size() < seal.salt.size()) return bad_encoding("bad salt");
  std::ranges::copy(as_bytes(*bytes).first(seal.salt.size()), seal.salt.begin());
  if (keys == nullptr) {
    return fail(Error(Code::permission_denied, "the object is encrypted with key '" + seal.key_id +
                                                   "', and the store was opened without a key file")
                    .with_hint("add encryption_key_file = \"FILE\" to the store"));
  }
  GODWIT_TRY(const MasterKey* key, keys->find(seal.key_id));
  GODWIT_TRY(const std::string text,
             decrypt_text(*key, seal, as_bytes(*bytes).subspan(seal.salt.size())));
  const std::size_t space = text.find(' ');
  if (space == std::string::npos) return bad_encoding("bad size");
  mark.etag = text.substr(space + 1);
  const std::string_view size = std::string_view(text).substr(0, space);
  return size == kUnknown ? Result<void>() : read_size(size, mark);
}

std::string encrypted_value(const EncodingInfo& mark, const MasterKey& key) {
  std::string text = mark.size ? std::to_string(*mark.size) : std::string(kUnknown);
  text += " " + mark.etag;
  const std::string bytes =
      std::string(as_text(mark.seal->salt)) + encrypt_text(key, *mark.seal, text);
  return mark.seal->key_id + ":" + to_base64(as_bytes(bytes));
}

}  // namespace

void write_mark(const EncodingInfo& mark, const KeyRing* keys, Metadata& metadata) {
  metadata.user[kCoding] = name_of(mark);
  if (mark.seal) {
    metadata.user[kEncryptedField] = encrypted_value(mark, *keys->find(mark.seal->key_id).value());
    return;
  }
  if (mark.size) metadata.user[kSize] = std::to_string(*mark.size);
  if (!mark.etag.empty()) metadata.user[kEtag] = mark.etag;
}

Result<std::optional<EncodingInfo>> extract_encoding(const KeyRing* keys, Metadata& metadata) {
  const auto coding = take(metadata, kCoding);
  const auto size = take(metadata, kSize);
  const auto etag = take(metadata, kEtag);
  const auto encrypted = take(metadata, kEncryptedField);
  if (!coding) return std::nullopt;
  EncodingInfo mark;
  GODWIT_CHECK(read_names(*coding, mark));
  if (mark.seal) {
    GODWIT_CHECK(read_encrypted(encrypted, keys, mark));
    return mark;
  }
  if (size) {
    GODWIT_CHECK(read_size(*size, mark));
  }
  mark.etag = etag.value_or("");
  return mark;
}

Result<void> check_unmarked(const Metadata& metadata) {
  if (!metadata.user.contains(kCoding)) return {};
  return fail(Error(Code::invalid_argument, "the object is already compressed or encrypted")
                  .with_hint("open the source store with its compression or its "
                             "encryption_key_file"));
}

}  // namespace godwit::coding
