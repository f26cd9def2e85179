#include "objects/encryption.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/integer.h"
#include "base/text.h"
#include "group/interface/local_view.h"
#include "objects/protocol/xml.h"
#include "objects/records/data_keys.h"
#include "replica/format/key_kind.h"

namespace godwit::objects {
namespace {

std::unexpected<Error> damaged_envelope() {
  return fail(Code::corrupted, "the metadata of the encrypted object is damaged");
}

std::unexpected<Error> key_refused(const char* why) { return fail(Code::invalid_argument, why); }

/// Encrypts or decrypts the checksums, which would otherwise confirm a guess of the content. Each
/// envelope has its own salt, so no key stream is used twice.
void toggle_checksums(const coding::MasterKey& key, transfer::Attributes& attributes) {
  std::size_t number = 0;
  const auto toggle = [&](std::string& digest) {
    if (digest.empty()) return;
    const std::string label = fmt::format("checksum {} {}", number++, attributes.envelope);
    const Sha256Digest stream = hmac_sha256(key.bytes, as_bytes(label));
    for (std::size_t i = 0; i < std::min(digest.size(), stream.size()); ++i)
      digest[i] = static_cast<char>(static_cast<std::byte>(digest[i]) ^ stream[i]);
  };
  toggle(attributes.digest);
  for (transfer::Attributes::Part& part : attributes.parts) toggle(part.digest);
}

/// Returns the text that binds an envelope to the client's object, wherever a store keeps the data.
/// The text includes the group, because a bucket that is a whole group has no prefix.
std::string envelope_owner(const Bucket& bucket, std::string_view name) {
  return (bucket.group->local_view().group_name() + '\0').append(replica::client_key_of(name));
}

coding::Salt salt_in(const Envelope& envelope) {
  coding::Salt salt{};
  std::ranges::copy(as_bytes(envelope.sealed).first(salt.size()), salt.begin());
  return salt;
}

Task<ObjectKey> unseal(const Bucket& bucket, const Envelope& envelope) {
  ObjectKey opened;
  if (envelope.key_id.empty()) {
    if (!bucket.encryption.customer_key) {
      co_return key_refused(
          "the object is encrypted with a customer's key (SSE-C): send that key with an S3 client");
    }
    opened.master = *bucket.encryption.customer_key;
  } else {
    if (bucket.data_keys == nullptr)
      co_return key_refused("the object is encrypted: use a node with [s3] and cluster_secret");
    GODWIT_CO_TRY(opened.master, co_await bucket.data_keys->find(envelope.key_id));
  }
  const coding::EncryptionParams params{.key_id = {}, .salt = salt_in(envelope)};
  const ByteSpan sealed = as_bytes(envelope.sealed);
  const auto text = coding::decrypt_text(opened.master, params, sealed.subspan(params.salt.size()));
  if (!text && envelope.key_id.empty())
    co_return key_refused("the customer key differs from the key that encrypted the object");
  if (!text) co_return damaged_envelope();
  std::ranges::copy(as_bytes(*text).first(coding::kKeySize), opened.key.bytes.begin());
  opened.etag = text->substr(coding::kKeySize);
  co_return opened;
}

}  // namespace

std::string Envelope::to_text() const {
  return fmt::format("{},{},{},{},{}", size, parts, key_id, etag, to_base64(as_bytes(sealed)));
}

Result<Envelope> Envelope::parse(std::string_view text) {
  constexpr std::size_t kMinSealed = sizeof(coding::Salt) + coding::kKeySize + coding::kTagSize;
  const auto bytes = parse_integer<Bytes>(take_until(text, ','));
  const auto count = parse_integer<std::uint32_t>(take_until(text, ','));
  const std::string id(take_until(text, ','));
  const std::string visible_etag(take_until(text, ','));
  std::string rest = from_base64(text).value_or("");
  if (!bytes || !count || rest.size() < kMinSealed) return damaged_envelope();
  return Envelope{*bytes, *count, id, visible_etag, std::move(rest)};
}

std::string_view envelope_in(const Metadata& metadata) {
  const auto found = metadata.user.find(kEnvelopeMetadata);
  return found == metadata.user.end() ? std::string_view() : found->second;
}

Task<ObjectKey> ObjectKey::create(const Bucket& bucket, std::string_view name) {
  ObjectKey created{.owner = envelope_owner(bucket, name)};
  if (bucket.encryption.customer_key) {
    created.master = *bucket.encryption.customer_key;
  } else if (bucket.data_keys != nullptr) {
    GODWIT_CO_TRY(created.master, co_await bucket.data_keys->active());
  } else {
    co_return fail(Code::unsupported,
                   "server-side encryption needs cluster_secret in [node] of the server's config");
  }
  bucket.context.world().fill_secure_random(created.key.bytes);
  co_return created;
}

Task<ObjectKey> ObjectKey::open(const Bucket& bucket, std::string_view name,
                                std::string_view envelope) {
  const Result<Envelope> parsed = Envelope::parse(envelope);
  if (!envelope.empty()) GODWIT_CO_CHECK(parsed);
  if (!parsed || (bucket.encryption.customer_key && !parsed->key_id.empty()))
    co_return key_refused("the encryption parameters do not apply to this object");
  std::string expected = envelope_owner(bucket, name);
  if (!coding::is_bound_to(salt_in(*parsed), expected))
    co_return fail(Code::corrupted, "the object was encrypted for another group, bucket or key");
  GODWIT_CO_TRY(ObjectKey opened, co_await unseal(bucket, *parsed));
  opened.owner = std::move(expected);
  co_return opened;
}

transfer::Attributes ObjectKey::seal(World& world, Envelope envelope,
                                     transfer::Attributes plain) const {
  coding::EncryptionParams params;
  world.fill_secure_random(params.salt);
  coding::bind_salt(params.salt, owner);
  const std::string text = std::string(as_text(key.bytes)) + envelope.etag;
  if (!master.id.empty()) envelope.etag.clear();
  envelope.key_id = master.id;
  envelope.sealed = std::string(as_text(params.salt)) + coding::encrypt_text(master, params, text);
  plain.envelope = envelope.to_text();
  toggle_checksums(key, plain);
  return plain;
}

std::string ObjectKey::etag_of(const std::string& md5, std::uint32_t part) const {
  if (!master.id.empty()) return md5;
  const std::string label = fmt::format("etag {} {}", part, md5);
  return to_hex(hmac_sha256(key.bytes, as_bytes(label))).substr(0, md5.size());
}

void set_envelope(WriteParams& options, const transfer::Attributes& sealed) {
  options.metadata.user[kEnvelopeMetadata] = sealed.envelope;
  options.attributes = sealed.encode();
}

Task<void> reveal(const Bucket& bucket, std::string envelope, Bytes& size, std::string& etag,
                  std::string& attributes) {
  const Result<Envelope> parsed = Envelope::parse(envelope);
  if (!parsed) co_return Result<void>();  // a read reports the damage
  size = parsed->size;
  if (!parsed->etag.empty()) etag = parsed->etag;
  auto plain = transfer::Attributes::decode(attributes);
  plain.envelope = std::move(envelope);
  const Result<ObjectKey> opened = co_await unseal(bucket, *parsed);
  if (opened) {
    // An object that has outlived its log can have a preliminary envelope, without an ETag.
    if (parsed->etag.empty() && !opened->etag.empty()) etag = opened->etag;
    toggle_checksums(opened->key, plain);
  } else {
    const Code code = opened.error().code();
    if (code != Code::invalid_argument && code != Code::corrupted) GODWIT_CO_CHECK(opened);
    plain.digest.clear();
    for (transfer::Attributes::Part& part : plain.parts) part.digest.clear();
  }
  attributes = plain.encode();
  co_return Result<void>();
}

Task<void> reveal(const Bucket& bucket, ListEntry& entry) {
  const std::string listed = entry.etag;
  std::string_view envelope = listed;
  entry.etag = take_until(envelope, transfer::kBeforeEnvelope);
  std::string attributes;
  co_return co_await reveal(bucket, std::string(envelope), entry.size, entry.etag, attributes);
}

Task<void> reveal(const Bucket& bucket, ObjectInfo& object) {
  GODWIT_ASSERT(!envelope_in(object.metadata).empty());
  return reveal(bucket, std::string(envelope_in(object.metadata)), object.size, object.etag,
                object.attributes);
}

S3Result<void> check_encryption_algorithm(std::string_view name) {
  if (name == "AES256") return {};
  if (name.starts_with("aws:kms"))
    return refuse(kNotImplemented, "godwit does not support SSE-KMS: use AES256");
  return refuse(kInvalidArgument, "the encryption algorithm must be AES256");
}

S3Result<std::string> normalize_encryption(std::string_view xml, const std::string& /*bucket*/) {
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, "ServerSideEncryptionConfiguration"));
  GODWIT_CHECK(root.expect("Rule{}"));
  const XmlElement& rule = root.children.front();
  GODWIT_CHECK(rule.expect("ApplyServerSideEncryptionByDefault{} BucketKeyEnabled?"));
  GODWIT_CHECK(rule.flag_of("BucketKeyEnabled"));
  const XmlElement& choice = *rule.find("ApplyServerSideEncryptionByDefault");
  GODWIT_CHECK(choice.expect("SSEAlgorithm KMSMasterKeyID?"));
  GODWIT_CHECK(check_encryption_algorithm(choice.text_of("SSEAlgorithm")));
  if (!choice.text_of("KMSMasterKeyID").empty())
    return refuse(kInvalidArgument, "KMSMasterKeyID does not apply to AES256");
  return root.to_xml();
}

std::unexpected<Error> ciphertext_uploaded() {
  return fail(Code::invalid_argument,
              "the body is an encrypted object from a godwit store: read the object through "
              "godwit, after godwit recover if necessary");
}

}  // namespace godwit::objects
