#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/config.h"
#include "godwit/error.h"
#include "godwit/object.h"
#include "godwit/units.h"

namespace godwit {

/// An application-defined store for objects of any size. Assign an implementation to
/// `StoreConfig::store` to use it like any other store. For small objects, ItemStore is simpler.
///
/// The store keeps two things per key, and replaces both atomically: the body, and a short string
/// of attributes in which godwit encodes the object's checksum and metadata. godwit keeps its own
/// data under keys that start with ".godwit/". A streaming put of more than 8 MiB to this store
/// must state its size.
/// Thread safety: the methods are called concurrently from several threads. A Reader or a Writer
/// gets one call at a time, from any thread. A call that takes more than a minute is abandoned and
/// treated as a timeout. Exceptions become store errors.
class CustomStore {
 public:
  struct Entry {
    std::string key;
    Bytes size = 0;
    /// The bytes that were passed to `Writer::commit`. Empty if another program wrote the body, or
    /// if a listing lacks them; godwit then opens the object, and reads it if necessary.
    std::string attributes = {};
  };

  /// One version of an object, which later writes and deletes do not change.
  class Reader {
   public:
    virtual ~Reader() = default;
    [[nodiscard]] virtual Entry entry() const = 0;
    /// Fills all of `into` with the bytes from `offset` on. The range lies within the body.
    [[nodiscard]] virtual Result<void> read(Bytes offset, std::span<std::byte> into) = 0;
  };

  /// A new version of an object. Destruction without `commit` must leave the key unchanged.
  class Writer {
   public:
    virtual ~Writer() = default;
    /// Receives the next piece of the body, which has at most 1 MiB.
    [[nodiscard]] virtual Result<void> append(std::string_view bytes) = 0;
    /// Makes the version current. The version must be durable on return.
    [[nodiscard]] virtual Result<void> commit(const std::string& attributes) = 0;
  };

  virtual ~CustomStore() = default;
  /// Returns the name used in messages. Stores with equal URLs are treated as the same location.
  [[nodiscard]] virtual std::string url() const = 0;
  /// Returns the current version of an object, or null if the key does not exist.
  [[nodiscard]] virtual Result<std::unique_ptr<Reader>> open(const std::string& key) = 0;
  /// Begins a version whose body has `size` bytes.
  [[nodiscard]] virtual Result<std::unique_ptr<Writer>> create(const std::string& key,
                                                               Bytes size) = 0;
  /// Deletes an object durably. Succeeds if the key does not exist.
  [[nodiscard]] virtual Result<void> erase(const std::string& key) = 0;
  /// Returns the first objects whose keys start with `prefix` and sort after `start_after`, in
  /// bytewise key order. Any number is allowed, but an empty result ends the listing.
  [[nodiscard]] virtual Result<std::vector<Entry>> list(const std::string& prefix,
                                                        const std::string& start_after) = 0;
};

/// A CustomStore on top of any map from IDs to byte strings. Implement `url` and the four methods
/// below.
///
/// The body of "KEY" is the unmodified item "KEY", and its attributes are another item under
/// ".godwit/". Every read and listing loads whole items, and an item has at most 256 MiB.
class ItemStore : public CustomStore {
 public:
  /// Creates or replaces an item. The item must be durable on return.
  [[nodiscard]] virtual Result<void> put(const std::string& id, const std::string& body) = 0;
  /// Returns the item, or nullopt if it does not exist.
  [[nodiscard]] virtual Result<std::optional<std::string>> get(const std::string& id) = 0;
  /// Deletes an item. Succeeds if the item does not exist.
  [[nodiscard]] virtual Result<void> remove(const std::string& id) = 0;
  /// Returns the IDs that start with `prefix`, in any order. Further IDs are ignored.
  [[nodiscard]] virtual Result<std::vector<std::string>> ids(const std::string& prefix) = 0;

 private:
  Result<std::unique_ptr<Reader>> open(const std::string& key) final;
  Result<std::unique_ptr<Writer>> create(const std::string& key, Bytes size) final;
  Result<void> erase(const std::string& key) final;
  Result<std::vector<Entry>> list(const std::string& prefix, const std::string& start_after) final;
};

/// An object's attributes and body.
struct StoredObject {
  ObjectInfo info;
  std::string body;
};

/// A blocking client for a single store, without replication.
///
/// Errors: not_found, permission_denied, unavailable and the other codes in godwit/error.h, each
/// with a suggested remedy.
/// Thread safety: all methods are thread-safe.
class ObjectStore {
 public:
  /// Opens the store at `url` without performing I/O.
  /// Errors: invalid_argument for a bad URL, with a suggestion.
  [[nodiscard]] static Result<std::unique_ptr<ObjectStore>> open(const std::string& url,
                                                                 StoreSecrets secrets = {});
  ObjectStore(ObjectStore&&) = delete;
  /// Waits for in-flight calls.
  ~ObjectStore();

  [[nodiscard]] const std::string& url() const;  ///< without secrets
  /// Stores an object from memory. The object is durable on return. With `expected_etag`, the key
  /// must have that ETag, or no object if the ETag is empty.
  /// Additional errors: precondition_failed with Reason::condition_failed; unsupported if the store
  /// cannot test the condition atomically, as a directory cannot test an ETag.
  [[nodiscard]] Result<void> put(const std::string& key, std::string_view body,
                                 const Metadata& metadata = {},
                                 const std::optional<std::string>& expected_etag = {});
  /// Writes the next bytes of a body to `into` and returns their count, or 0 at the end.
  using Source = std::function<Result<std::size_t>(std::span<std::byte> into)>;
  /// Stores an object of any size, streamed from `source` on the calling thread. After an error or
  /// an exception from `source`, nothing is written.
  [[nodiscard]] Result<void> put(const std::string& key, const Source& source,
                                 const Metadata& metadata = {});
  /// Reads an object, or a part of it, into memory. `info.size` is that of the whole object.
  [[nodiscard]] Result<StoredObject> get(const std::string& key,
                                         std::optional<ByteRange> range = {});
  [[nodiscard]] Result<ObjectInfo> head(const std::string& key);
  /// Deletes an object. Succeeds if the key does not exist.
  [[nodiscard]] Result<void> remove(const std::string& key);

  /// Receives the number of bytes transferred so far. Called on the calling thread a few times per
  /// second and at the end. An exception aborts the transfer.
  using BytesSink = std::function<void(Bytes)>;
  /// Uploads a local file, in parts if the file is large, and verifies checksums before returning.
  [[nodiscard]] Result<void> upload(const std::string& path, const std::string& key,
                                    const Metadata& metadata = {}, const BytesSink& progress = {});
  /// Downloads an object to a local file, which is replaced atomically.
  [[nodiscard]] Result<void> download(const std::string& key, const std::string& path,
                                      const BytesSink& progress = {});

  /// Returns up to `most` objects whose keys start with `prefix` and sort after `start_after`, in
  /// bytewise key order.
  [[nodiscard]] Result<std::vector<ListEntry>> list(const std::string& prefix = {},
                                                    const std::string& start_after = {},
                                                    std::size_t most = 1000);

 private:
  struct Impl;
  explicit ObjectStore(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace godwit
