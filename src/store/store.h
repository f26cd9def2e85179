#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/capabilities.h"
#include "store/object.h"
#include "world/body.h"
#include "world/context.h"

namespace godwit {

/// Identifies a store, for messages and for detecting overlapping stores.
struct StoreIdentity {
  std::string scheme;   ///< for example "s3"
  std::string url;      ///< printable, without secrets
  std::string service;  ///< equal for stores that support server-side copy between them
  /// The canonical location. Equal for stores with the same key space, and a prefix of the location
  /// of any store nested inside. A directory's location therefore ends in '/'.
  std::string location;
};

struct GetOptions {
  std::optional<ByteRange> range;
  /// The required ETag; a mismatch fails with precondition_failed. Ignored without `get_if_match`.
  std::string if_match;
  /// The probable size of the object. A store may fetch several small objects with one request.
  std::optional<Bytes> size_hint = {};
};

struct GetResult {
  ObjectInfo info;  ///< `size` is the size of the whole object, even for a range
  std::unique_ptr<Body> body;
  /// The body streams from a local file. It holds a descriptor, but no connection or large buffer.
  bool is_local_file = false;
};

/// The precondition of a put: none, no object has the key, or the object has a given ETag.
enum class Condition : std::uint8_t { none, absent, matches };

struct PutOptions {
  Metadata metadata;
  Condition condition = Condition::none;
  std::string etag;  ///< for Condition::matches
  /// The source's modification time, for stores with `keeps_modified`.
  std::optional<WallTime> modified;
  /// The source's permissions, if the source is a file. Only `file:` stores apply them.
  std::optional<Permissions> permissions;
  /// The expected content ETag as reported by the source (see etag.h), or empty. Stores that can
  /// check a plain MD5 do so before the object becomes visible, and fail with `corrupted`. Stores
  /// without content-based ETags record this value as the object's ETag.
  std::string content_etag;
  /// Gives the object the ETag that S3 would. If `content_etag` is empty, the file and RocksDB
  /// stores hash the body as it arrives. A multipart upload created with this flag behaves as in
  /// S3: part ETags are MD5s, and the metadata comes from `create`. `complete` adds its own user
  /// metadata if the store supports that.
  bool s3_etag = false;
  /// Makes `put` extend an object from this offset on, and ignore the other options. An append is
  /// not atomic: until it has succeeded, any of the new bytes may be missing or wrong. Repeating an
  /// append is harmless. Errors: not_found; precondition_failed if the object is shorter.
  /// REQUIRES: the store has `appends`; the object was written without an ETag or metadata.
  std::optional<Bytes> append_at = {};
  /// No client waits for the put, so the store may delay it to share work with other such puts.
  bool is_background = false;
};

struct RemoveOptions {
  /// The required ETag, for a call with a single key; empty deletes unconditionally. A mismatch
  /// fails with precondition_failed. Unsupported without `remove_if_match`.
  std::string if_match;
};

/// A body and its exact size.
struct Upload {
  Body* body = nullptr;
  Bytes size = 0;
};

struct PutResult {
  std::string etag;  ///< ETag of the stored object
};

enum class Depth : std::uint8_t {
  all,    ///< every key under the prefix
  level,  ///< keys up to the next '/', and each common prefix once
  /// The top-level directories as common prefixes, even if empty. The prefix is "" or "NAME/".
  /// A store must have `has_directories`. A group lists none if its writable store has none.
  directories
};

struct ListOptions {
  std::string prefix;
  // These two bounds also apply to common prefixes, which are compared as if they were keys.
  std::string start_after;  ///< exclusive; empty: from the start
  std::string end_before;   ///< exclusive; empty: to the end
  Depth depth = Depth::all;
  std::size_t page_size = 1000;
  /// Called on the event loop thread for each name that exists but is not an object, so that the
  /// name does not look deleted. `what` describes the entry ("a symbolic link"). The call comes
  /// before any key that sorts after the name's subtree. A name may be reported more than once.
  std::function<void(const std::string& key, std::string_view what)> left_out;
  /// Like `left_out`, for a file or a folder (which ends in '/') whose objects cannot be listed.
  /// Without this function, such a listing fails at its end, so that the objects never look
  /// deleted.
  std::function<void(const std::string& key, std::string_view why)> unreadable;
  /// After `prefix`, every wanted key has at most `kMaxPlainName` letters, digits, hyphens and
  /// single slashes. A store then need not look for escaped names.
  bool has_plain_names = false;
  static constexpr std::size_t kMaxPlainName = 128;
};

/// Iterates over keys in bytewise order.
class Listing {
 public:
  virtual ~Listing() = default;
  /// Returns the next entries, at most about one page. The result is empty only at the end, never
  /// because of an error. A failure does not advance the position, so the call can be retried.
  [[nodiscard]] virtual Task<std::vector<ListEntry>> next(const Context& context) = 0;
};

struct UploadId {
  std::string key;
  std::string id;
  WallTime started{};  ///< set only by `Multipart::list`
  /// The resume state that `put_part` returned for all parts so far (`PartInfo::notes`), in any
  /// order. Used only by `Multipart::parts`, to resume an upload that another process started.
  std::vector<std::string> notes{};
};

struct PartInfo {
  std::uint32_t number = 0;  ///< starts at 1
  Bytes size = 0;
  std::string etag;
  /// Opaque resume state that some stores return from `Multipart::put_part`. Save these lines to
  /// resume the upload in another process. Losing a line only means uploading parts again.
  std::vector<std::string> notes{};
};

/// The position of a part. Stores without numbered parts write the part at `offset`.
struct PartPosition {
  /// An `offset` that lets the store derive the position from the parts passed to `complete`. Use
  /// for all parts of an upload or for none.
  static constexpr Bytes kAnyOffset = ~Bytes{0};

  std::uint32_t number = 0;
  Bytes offset = 0;
};

class Store;

enum class MetadataFrom : std::uint8_t {
  source,  ///< copied from the source object
  options  ///< replaced by `PutOptions::metadata`
};

/// The source of a server-side copy: an object or byte range on the same storage service.
struct CopySource {
  Store* store = nullptr;  ///< may be a wrapper; `driver()` returns the backend
  std::string key;
  std::string if_match;            ///< required ETag, or precondition_failed; empty: any
  std::optional<ByteRange> range;  ///< only for `Multipart::copy_part`
  MetadataFrom metadata = MetadataFrom::source;  ///< only for `Store::copy`
  Bytes size_hint = 0;  ///< the size of the object, which tells how long the copy may take
};

/// Multipart uploads. The object is invisible until `complete`. Parts may be uploaded in any order,
/// concurrently and repeatedly (the last upload wins).
/// Errors: as for `Store::put`; not_found for an unknown upload.
class Multipart {
 public:
  virtual ~Multipart() = default;
  [[nodiscard]] virtual Task<UploadId> create(const Context& context, const std::string& key,
                                              const PutOptions& options) = 0;
  [[nodiscard]] virtual Task<PartInfo> put_part(const Context& context, const UploadId& upload,
                                                PartPosition position, Upload part) = 0;
  [[nodiscard]] virtual Task<PartInfo> copy_part(const Context& context, const UploadId& upload,
                                                 PartPosition position,
                                                 const CopySource& source) = 0;
  /// Returns the uploaded parts, ordered by number. A store that compresses or encrypts includes
  /// another process's parts only if `upload.notes` has their resume state. Errors: not_found.
  [[nodiscard]] virtual Task<std::vector<PartInfo>> parts(const Context& context,
                                                          const UploadId& upload) = 0;
  /// Assembles `parts` into the object. Errors: precondition_failed as for `put`; invalid_argument
  /// if `parts` is empty, is out of order or names a missing or replaced part (the upload stays
  /// open).
  [[nodiscard]] virtual Task<PutResult> complete(const Context& context, const UploadId& upload,
                                                 std::span<const PartInfo> parts,
                                                 const PutOptions& options) = 0;
  /// Discards the upload and its parts. Succeeds if the upload does not exist.
  [[nodiscard]] virtual Task<void> abort(const Context& context, const UploadId& upload) = 0;
  /// Lists the uploads that are neither completed nor aborted.
  [[nodiscard]] virtual Task<std::vector<UploadId>> list(const Context& context,
                                                         const std::string& prefix) = 0;
};

/// For stores whose URL can start to refer to a different location, such as a directory whose disk
/// is unmounted or that was replaced by a copy.
class MountPoint {
 public:
  virtual ~MountPoint() = default;
  /// Returns a unique identifier of the location that the URL refers to now.
  /// Errors: unavailable if the location does not exist.
  [[nodiscard]] virtual Task<std::string> name(const Context& context) = 0;
  /// Pins the store to the location `name`: calls fail with `unavailable` while the URL refers to
  /// any other location. "" removes the restriction.
  virtual void bind(std::string name) = 0;
};

/// An object store. Objects are replaced atomically: readers see the old or the new version.
///
/// Keys are relative to the store's root (an S3 prefix, a directory). A key that the store cannot
/// represent exactly is rejected with invalid_argument. Every error names the store, operation and
/// key. Any call may fail with permission_denied, throttled, unavailable, timed_out or cancelled;
/// `outcome()` then reports whether a write took effect.
/// Calls may run concurrently on the event loop thread. Arguments must outlive the returned task.
class Store {
 public:
  virtual ~Store() = default;

  [[nodiscard]] virtual const StoreIdentity& identity() const = 0;
  [[nodiscard]] virtual const Capabilities& capabilities() const = 0;

  /// Returns an object's attributes. Errors: not_found.
  [[nodiscard]] virtual Task<ObjectInfo> head(const Context& context, const std::string& key) = 0;
  /// Opens an object for reading. The body returns the bytes of a single version, or fails midway
  /// with `corrupted` or `precondition_failed`.
  /// Errors: not_found; precondition_failed; invalid_argument for a range outside the object.
  [[nodiscard]] virtual Task<GetResult> get(const Context& context, const std::string& key,
                                            const GetOptions& options) = 0;
  /// Writes an object, durably unless the store was opened to defer fsyncs (see `flush`).
  /// Errors: precondition_failed; no_space; invalid_argument above `max_put_size`.
  [[nodiscard]] virtual Task<PutResult> put(const Context& context, const std::string& key,
                                            Upload upload, const PutOptions& options) = 0;
  /// Like `put`, but copies server-side. `source.metadata` selects the origin of the metadata and
  /// modification time. Errors: unsupported if `source.store` has a different `service`.
  [[nodiscard]] virtual Task<PutResult> copy(const Context& context, const std::string& key,
                                             const CopySource& source,
                                             const PutOptions& options) = 0;
  /// Deletes up to `max_removes` keys and returns one result per key, in order. An absent key is a
  /// success. The outer error is for a failure of the whole call.
  [[nodiscard]] virtual Task<std::vector<Result<void>>> remove(const Context& context,
                                                               std::span<const std::string> keys,
                                                               const RemoveOptions& options) = 0;
  /// Deletes `keys` unconditionally.
  [[nodiscard]] Task<std::vector<Result<void>>> remove(const Context& context,
                                                       std::span<const std::string> keys) {
    static const RemoveOptions any;
    return remove(context, keys, any);
  }
  /// Creates a listing. Does no I/O until `Listing::next`.
  [[nodiscard]] virtual std::unique_ptr<Listing> list(const ListOptions& options) = 0;
  /// Returns the multipart interface, owned by the store, or null if unsupported.
  [[nodiscard]] virtual Multipart* multipart() = 0;
  /// Returns the store's own `MountPoint`, or null if the URL always refers to the same location.
  [[nodiscard]] virtual MountPoint* mount_point() { return nullptr; }
  /// Makes all earlier puts durable if the store defers its fsyncs. Otherwise does nothing.
  [[nodiscard]] virtual Task<void> flush(const Context& context) = 0;
  /// Deletes the helper objects that the store has written and no longer uses. Can take hours, and
  /// may run concurrently with all other calls. Continues after errors, and returns the first.
  [[nodiscard]] virtual Task<void> collect_garbage(const Context& context);
  /// Stops background work. No call may be in flight or follow.
  [[nodiscard]] virtual Task<void> close() = 0;
  /// Returns the backend itself, without the wrappers for retries, metrics and so on.
  [[nodiscard]] virtual Store& driver() { return *this; }
};

// Helpers for drivers.

inline constexpr std::size_t kLongestKey = 1024;
/// Checks that `key` is 1 to 1024 bytes of UTF-8 without NUL. Errors: invalid_argument.
[[nodiscard]] Result<void> check_key(std::string_view key);
/// Checks that `parts` is non-empty and in ascending order. Errors: invalid_argument.
[[nodiscard]] Result<void> check_parts(std::span<const PartInfo> parts);
/// Returns the options for completing a multipart upload with S3 semantics, where the object gets
/// the metadata that was passed to `create` (`created`).
[[nodiscard]] PutOptions completed_like_s3(PutOptions options, Metadata created,
                                           std::span<const PartInfo> parts);
/// Builds an error location: `fail(Error(...).at(location_of(*this, "put", key)))`.
[[nodiscard]] Where location_of(const Store& store, std::string operation, std::string key);
[[nodiscard]] std::unexpected<Error> no_such_object();
/// Returns the range that a get reads from an object of `size` bytes, clamped to the object's end.
/// Errors: invalid_argument if the range starts past the end.
[[nodiscard]] Result<ByteRange> resolve_range(const GetOptions& options, Bytes size);

}  // namespace godwit
