#pragma once

#include "base/integer.h"
#include "replica/format/stamp.h"
#include "transfer/attributes.h"

/// Describes objects with server-side encryption from the catalog alone.
namespace godwit::replica {

/// Returns the envelope of `version`, or "".
[[nodiscard]] inline std::string envelope_of(const catalog::Version& version) {
  return version.content ? transfer::decode_envelope(version.content->attributes) : std::string();
}

/// Returns true if `version` is encrypted, but the `object` in its place is plain data.
[[nodiscard]] inline bool lacks_envelope(const ObjectInfo& object,
                                         const catalog::Version& version) {
  return !envelope_of(version).empty() &&
         !object.metadata.user.contains(transfer::kEnvelopeMetadata);
}

/// See transfer::kBeforeEnvelope. An unknown ETag stays empty.
inline void append_envelope(ListEntry& entry, const std::string& envelope) {
  if (!envelope.empty() && !entry.etag.empty()) entry.etag += transfer::kBeforeEnvelope + envelope;
}

/// Calls `set_public_attributes` and `append_envelope`.
inline void set_listed_attributes(ListEntry& entry, const catalog::Version& version) {
  set_public_attributes(entry, version);
  append_envelope(entry, envelope_of(version));
}

/// Returns the size that clients see of a version that occupies `stored` bytes.
[[nodiscard]] inline Bytes plaintext_size(const catalog::Version& version, Bytes stored) {
  const std::string envelope = envelope_of(version);
  return parse_integer<Bytes>(envelope.substr(0, envelope.find(','))).value_or(stored);
}

}  // namespace godwit::replica
