#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "http/transport.h"
#include "store/capabilities.h"

namespace godwit::s3 {

/// How a service takes the precondition of a write.
enum class Conditions : std::uint8_t {
  bare,         ///< If-Match without quotes, which Ceph requires and most services accept
  quoted,       ///< If-Match with quotes
  generations,  ///< x-goog-if-generation-match, on Google Cloud Storage
  refused,      ///< the service rejects conditions, or rejects conditions that hold
  ignored,      ///< the service applies a write whose condition does not hold
  disabled,     ///< by the URL option
};

/// The servers that alter data without a refusal, and are therefore recognized by their headers.
enum class Software : std::uint8_t { other, ceph, seaweedfs };

/// The user metadata that records an object's content ETag in a bucket with opaque ETags.
inline constexpr std::string_view kRecordedEtag = "x-amz-meta-godwit-content-etag";
/// Precedes an ETag that looks like an MD5 but is none.
inline constexpr std::string_view kOpaquePrefix = "opaque-";

/// The ways in which a service differs from plain S3, as learned from its responses. The buckets of
/// `s3://*` share one dialect. s3_adapter.h applies the dialect to requests.
struct Dialect {
  Conditions conditions = Conditions::bare;
  bool is_probed = false;  ///< `conditions` is known, not assumed
  bool has_conditional_delete = true;
  bool has_conditional_completion = true;
  bool has_bulk_delete = true;
  bool needs_checksums = false;     ///< as a bucket with a default retention does
  bool has_opaque_etags = false;    ///< some or all ETags are not MD5s
  std::optional<bool> keeps_tags;   ///< nullopt until the first tagged write
  bool versions_own_keys = false;   ///< the bucket that holds the internal objects is versioned
  bool refuses_purges = false;      ///< those versions cannot be listed or deleted
  bool keeps_dot_segments = false;  ///< the service has listed a name such as "a/../b"
  Software software = Software::other;

  /// Returns true if '_' in the names of user metadata becomes '-'.
  [[nodiscard]] bool replaces_underscores() const { return software == Software::ceph; }
  /// Returns true if folders exist as in a file system, so that "a/b" destroys an object "a".
  [[nodiscard]] bool has_real_folders() const { return software == Software::seaweedfs; }
  /// Returns true if a copy with new metadata also keeps the metadata of its source.
  [[nodiscard]] bool copies_keep_metadata() const { return software == Software::seaweedfs; }
  [[nodiscard]] bool has_conditions() const { return conditions <= Conditions::generations; }
  /// Learns from the headers of any response.
  void observe(const http::Headers& headers);
  /// Withdraws the capabilities that the service lacks.
  void restrict(Capabilities& can) const;
  bool operator==(const Dialect&) const = default;
};

/// Returns true if the response is about an object that is encrypted with a KMS or customer key.
[[nodiscard]] bool has_opaque_etag(const http::Headers& headers);
/// Returns `etag` in a form that cannot be mistaken for a hash of the content.
[[nodiscard]] std::string mark_opaque(std::string etag);

}  // namespace godwit::s3
