#pragma once

#include <string>
#include <string_view>

#include "objects/encrypted_body.h"
#include "objects/object.h"

/// Server-side encryption (decision 71). The group stores ciphertext like any other object, and
/// this layer translates bodies, sizes, ETags and checksums. Thread safety: event loop thread only.
namespace godwit::objects {

using transfer::kEnvelopeMetadata;

/// Describes an encrypted object or part. The text form is "SIZE,PARTS,KEY_ID,ETAG,BASE64".
struct Envelope {
  Bytes size = 0;           ///< of the plaintext
  std::uint32_t parts = 1;  ///< that were encrypted separately
  std::string key_id = {};  ///< names a data key; empty for a customer's key
  std::string etag = {};    ///< stored in the clear only for a customer's key
  std::string sealed = {};  ///< a salt, and the encrypted object key and ETag

  [[nodiscard]] std::string to_text() const;
  /// Errors: corrupted.
  [[nodiscard]] static Result<Envelope> parse(std::string_view text);
};

/// Returns the text of an object's envelope, or "" if the object is not encrypted.
[[nodiscard]] std::string_view envelope_in(const Metadata& metadata);

/// The random key of one object or upload, and the master key that protects it.
struct ObjectKey {
  coding::MasterKey master = {};
  coding::MasterKey key = {};
  std::string etag = {};   ///< from the opened envelope
  std::string owner = {};  ///< the group, bucket and key to which `seal` binds an envelope

  /// Creates the key of a new object. `name` includes the bucket's prefix.
  /// Errors: unsupported without a cluster secret; those of `DataKeys::active`.
  [[nodiscard]] static Task<ObjectKey> create(const Bucket& bucket, std::string_view name);
  /// Opens the envelope of the object or older version `name` for the request of `bucket`.
  /// Errors: invalid_argument if the request has a wrong, missing or superfluous customer key;
  /// those of `DataKeys::find`; corrupted, also if the envelope belongs to another object.
  [[nodiscard]] static Task<ObjectKey> open(const Bucket& bucket, std::string_view name,
                                            std::string_view envelope);

  /// Returns the attributes to store for a plaintext with the size, parts and ETag in `envelope`: a
  /// new envelope, and the `plain` attributes with encrypted checksums.
  [[nodiscard]] transfer::Attributes seal(World& world, Envelope envelope,
                                          transfer::Attributes plain) const;
  /// Returns the ETag of a part or a whole object. With a customer's key, the ETag must be visible
  /// without that key, so it is a keyed hash of the MD5.
  [[nodiscard]] std::string etag_of(const std::string& md5, std::uint32_t part) const;
};

/// Makes a write store `sealed`, a result of `ObjectKey::seal`.
void set_envelope(WriteParams& options, const transfer::Attributes& sealed);

/// Replaces the stored size, ETag and encoded attributes of an object or a part with those of its
/// plaintext. Without the key, omits the checksums and the ETag of SSE-S3, so that the object can
/// still be listed, tagged and deleted. Errors: timed_out; cancelled.
[[nodiscard]] Task<void> reveal(const Bucket& bucket, std::string envelope, Bytes& size,
                                std::string& etag, std::string& attributes);
/// Returns true if an entry of a group's listing must be passed to `reveal`.
[[nodiscard]] inline bool is_encrypted(const ListEntry& entry) {
  return entry.etag.contains(transfer::kBeforeEnvelope);
}
[[nodiscard]] Task<void> reveal(const Bucket& bucket, ListEntry& entry);
/// REQUIRES: `object` has an envelope.
[[nodiscard]] Task<void> reveal(const Bucket& bucket, ObjectInfo& object);

/// Validates the document of PutBucketEncryption. Errors: MalformedXML; NotImplemented for KMS.
[[nodiscard]] S3Result<std::string> normalize_encryption(std::string_view xml,
                                                         const std::string& bucket);
inline constexpr BucketSetting kEncryptionSetting{
    .field = "encryption",
    .missing = {404, "ServerSideEncryptionConfigurationNotFoundError"},
    .normalize = normalize_encryption};

/// Checks the name of an algorithm. Errors: NotImplemented for KMS; InvalidArgument.
[[nodiscard]] S3Result<void> check_encryption_algorithm(std::string_view name);
/// Returns the error for a client that uploads a store's ciphertext together with its envelope.
[[nodiscard]] std::unexpected<Error> ciphertext_uploaded();

}  // namespace godwit::objects
