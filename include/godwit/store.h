#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/error.h"
#include "godwit/object.h"
#include "godwit/units.h"

namespace godwit {

/// Credentials of a store: `access_key`, `secret_key` and `session_token` for S3. If empty, they
/// come from the environment, credential files or instance metadata. Never printed.
using StoreSecrets = std::map<std::string, std::string>;

/// An application-defined store that maps IDs to byte strings. Assign an implementation to
/// `StoreConfig::store` to use it like any other store.
///
/// godwit keeps its own data (versions, metadata, the store's identity) in additional items under
/// ".godwit/". Every read and listing loads whole items, so the interface suits many small items
/// rather than large files.
/// Thread safety: the methods are called concurrently from several threads. A call that takes more
/// than a minute is abandoned and treated as a timeout. Exceptions become store errors.
class ItemStore {
 public:
  virtual ~ItemStore() = default;
  /// Returns the name used in messages. Stores with equal URLs are treated as the same location.
  [[nodiscard]] virtual std::string url() const = 0;
  /// Creates or replaces an item. The item must be durable on return.
  [[nodiscard]] virtual Result<void> put(const std::string& id, const std::string& body) = 0;
  /// Returns the item, or nullopt if it does not exist.
  [[nodiscard]] virtual Result<std::optional<std::string>> get(const std::string& id) = 0;
  /// Deletes an item. Succeeds if the item does not exist.
  [[nodiscard]] virtual Result<void> remove(const std::string& id) = 0;
  /// Returns the IDs of all items, in any order.
  [[nodiscard]] virtual Result<std::vector<std::string>> ids() = 0;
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
  /// Stores an object from memory. The object is durable on return.
  [[nodiscard]] Result<void> put(const std::string& key, std::string_view body,
                                 const Metadata& metadata = {});
  [[nodiscard]] Result<StoredObject> get(const std::string& key);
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
