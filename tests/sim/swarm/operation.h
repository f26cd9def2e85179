#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/duration.h"

namespace godwit::swarm {

/// What a client or an operator asks for. The comments give the meaning of `Request::value`.
enum class Verb : std::uint8_t {
  // Writes of a key.
  put,      ///< the content
  copy,     ///< the content of the key's own version that CopyObject reads
  restore,  ///< the same for `godwit restore`
  remove,
  remove_version,
  set_tags,  ///< the value of the only tag
  set_retention,
  set_hold,  ///< "ON" or "OFF"
  // Writes of a bucket.
  create_bucket,  ///< `kWithLock` or ""
  delete_bucket,
  set_versioning,  ///< "Enabled" or "Suspended"
  set_policy,      ///< the key that the policy hides, or "" to delete the policy
  set_lifecycle,   ///< the prefix that expires, or "" to delete the rule
  // Writes of an access key.
  create_key,  ///< the secret
  revoke_key,
  set_right,  ///< `kAllow` or "", for the right to read
  // Reads.
  get,
  get_version,
  get_tags,
  list_versions,
  get_versioning,
  get_lock,
  // Reads that a node may serve from its own copy of the settings.
  head_bucket,
  get_policy,
  get_hidden,  ///< a key that a policy may hide
  use_key,     ///< the secret
};

inline constexpr Verb kLastWrite = Verb::set_right;
inline constexpr Verb kLastRead = Verb::use_key;

inline constexpr const char* kWithLock = "with-lock";
inline constexpr const char* kAllow = "allow";
inline constexpr const char* kNullId = "null";
/// Ends a content that was uploaded in parts, and therefore has another ETag than its copies.
inline constexpr char kInParts = '*';
/// Precedes the size in a content such as "v1+4096", whose body is padded or cut to that size.
inline constexpr char kSized = '+';

inline constexpr const char* kDocs = "docs";
/// The bucket that another program has made in the store.
inline constexpr const char* kExisting = "existing";
/// Begins the keys that a store may refuse. Some of their versions have `kRefusedMetadata`.
inline constexpr const char* kRefusedPrefix = "refused/";
inline constexpr const char* kRefusedMetadata = "refused";
/// With locations, each creation of a bucket with this prefix chooses either group. All other
/// buckets are in the location.
inline constexpr const char* kRoamingPrefix = "roaming-";
/// The `Operation::origin` of a write that another program has made in a store.
inline constexpr const char* kExternal = "direct";

struct Lock {
  bool is_retained = false;  ///< under a compliance retention that outlasts the run
  bool is_held = false;

  [[nodiscard]] bool protects() const { return is_retained || is_held; }
  auto operator<=>(const Lock&) const = default;
};

struct Request {
  Verb verb = Verb::get;
  std::string bucket = {};  ///< empty if `key` is the ID of an access key
  std::string key = {};     ///< empty for a request to the bucket itself
  std::string version = {};
  std::string value = {};
  std::optional<std::string> expected = {};  ///< a put's condition: a content, or "" for absent
  Lock lock = {};                            ///< of a put
  std::string location = {};                 ///< of a new bucket; empty for the default
  Bytes bytes_per_second = 0;                ///< of the client's connection; 0 for no limit
  bool operator==(const Request&) const = default;
};

/// A version or a delete marker, as a response shows it.
struct ShownVersion {
  std::string id;
  std::string content = {};  ///< empty for a delete marker
  bool is_latest = false;    ///< only in listings
  Lock lock = {};            ///< only for get_version
};

enum class Status : std::uint8_t {
  ok,
  refused,   ///< a 4xx response: the request had no effect
  declined,  ///< a 5xx response which states that the request had no effect
  failed,    ///< another 5xx response: the request may have taken effect
  silent,    ///< the node stopped before it responded
};

struct Response {
  Status status = Status::silent;
  std::string error = {};  ///< the S3 error code
  /// The versions that were created, read or listed, newest first. Empty after a write that has
  /// not reported the ID of its version.
  std::vector<ShownVersion> versions = {};
  std::string value = {};  ///< the tag or setting that was read
};

/// A request and its response. Times count from the start of the run.
struct Operation {
  Request request;
  Response response = {};
  Duration start{};
  Duration end{};
  std::string origin = {};  ///< the client's node and its primaries, such as "c>a>b"
  bool is_final = false;    ///< sent after the faults ended and the stores converged
  std::uint32_t epoch = 0;  ///< that the client's node knew at the request

  [[nodiscard]] bool is_write() const { return request.verb <= kLastWrite; }
  [[nodiscard]] bool is_cached_read() const { return request.verb >= Verb::head_bucket; }
  [[nodiscard]] bool is_ok() const { return response.status == Status::ok; }
  /// Returns true if the response is one that a server without faults can give.
  [[nodiscard]] bool is_decided() const { return response.status <= Status::refused; }
  [[nodiscard]] bool got(std::string_view error) const { return response.error == error; }
  [[nodiscard]] std::string to_string() const;
};
using History = std::vector<Operation>;

[[nodiscard]] std::string_view name_of(Verb verb);
/// Returns a short hash of a version ID, for readers.
[[nodiscard]] std::string short_id(const std::string& id);
/// Formats a time as seconds with three decimals.
[[nodiscard]] std::string seconds_of(Duration time);

}  // namespace godwit::swarm
