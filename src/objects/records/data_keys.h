#pragma once

#include <string>

#include "objects/records/cluster_secret.h"
#include "store/coding/encryption.h"
#include "world/key_locks.h"

namespace godwit::objects {

/// The folder of the system records that hold the data keys.
inline constexpr const char* kDataKeyFolder = "data-keys";

/// The master keys of a group's SSE-S3 objects (decision 71). Each cluster secret yields one data
/// key, so nodes agree on the key without coordination. A system record holds an encrypted copy of
/// the key, which outlives the secret's rotation. Thread safety: event loop thread only.
class DataKeys {
 public:
  DataKeys(Group group, std::string secrets)
      : group_(std::move(group)), secrets_(std::move(secrets)) {}
  DataKeys(DataKeys&&) = delete;

  /// Follows the changes of other nodes until the group's context is cancelled.
  [[nodiscard]] asio::awaitable<void> run() { return records_.run(); }
  void set_secrets(std::string secrets) { secrets_ = std::move(secrets); }

  /// Returns the key for new objects, once the key has a record. Errors: those of the group.
  [[nodiscard]] Task<coding::MasterKey> active();
  /// Errors: invalid_argument if no secret yields the key; those of `wait_until_loaded`.
  [[nodiscard]] Task<coding::MasterKey> find(const std::string& id);

  /// Adds this node's copies of the records to `use`.
  void count_records(const std::string& secrets, SecretUse& use) const;
  /// Returns a number that changes whenever those copies do.
  [[nodiscard]] std::uint64_t generation() const { return records_.generation(); }
  /// Protects the keys of all secrets and records with the first secret, and returns the number of
  /// existing records that have changed. A discarded key is kept, but is no longer counted as
  /// unreadable. Errors: those of the group.
  [[nodiscard]] Task<std::uint64_t> reencrypt(LostAcls lost);

 private:
  [[nodiscard]] Task<void> save(std::string id, Fields fields);
  [[nodiscard]] Task<void> save_key(const std::string& id, std::string_view key);

  Group group_;
  std::string secrets_;
  RecordFolder records_{group_, kDataKeyFolder};
  KeyLocks saving_{group_.context.world()};  ///< lets one of many first writes save the key
};

/// Decrypts the record of the data key `id`.
[[nodiscard]] DecryptedRecord decrypt_data_key(std::string_view secrets, const std::string& id,
                                               std::string_view record);

}  // namespace godwit::objects
