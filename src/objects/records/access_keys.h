#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "objects/protocol/config.h"
#include "objects/records/cluster_secret.h"
#include "objects/records/key_record.h"
#include "objects/records/record_folder.h"

namespace godwit::objects {

/// An access key and its origin.
struct KeyInfo {
  AccessKey key;
  bool is_configured = false;  ///< defined in the config file, and so read-only
  std::string error = {};      ///< why the key's record is unreadable and the key is rejected
};

/// Rights on the objects that one pattern names (see `AccessKey`).
struct Grant {
  std::string pattern;
  std::vector<Right> rights;
};

/// Validates the ID and the secret of a new key. Errors: invalid_argument.
[[nodiscard]] Result<void> check_credentials(const std::string& id, const std::string& secret);

/// The S3 access keys: those in the config, and those created at run time.
///
/// A run-time key is a system record of the group `keys_in`. Its secret and rights are encrypted
/// and authenticated with the cluster secret, so access to a store neither reveals a secret nor
/// grants a right. A configured key hides a record with the same ID. A successful `deny` or
/// `revoke` prevails over all changes that had not seen it (key_record.h).
///
/// Errors of all changes: precondition_failed without a cluster secret or for a configured key;
/// those of `RecordFolder::update`. Thread safety: event loop thread only.
class AccessKeys {
 public:
  static constexpr std::size_t kMaxKeys = 10'000;

  /// `config` and `groups` must outlive this object.
  AccessKeys(World& world, const Config& config, const Groups& groups);

  /// Follows the changes of other nodes until the groups' context is cancelled.
  [[nodiscard]] asio::awaitable<void> run();
  /// Takes the run-time keys from another shard, where all changes must be made. Call before `run`.
  void follow(RecordFolder::Source source) {
    if (records_) records_->follow(std::move(source));
  }
  /// Replaces the configured keys.
  void configure(std::vector<AccessKey> keys);
  /// Changes the `generation`. Call after a change of the cluster secret.
  void invalidate() {
    ++reloads_;
    decrypted_.clear();
  }

  /// Returns false while `usable` lacks the run-time keys.
  [[nodiscard]] bool is_loaded() const;
  /// Returns true if the config defines the key, so that no other node can revoke it.
  [[nodiscard]] bool is_configured(const std::string& id) const;
  /// See RecordFolder::is_recent.
  [[nodiscard]] bool is_recent() const { return !records_ || records_->is_recent(); }
  /// Waits until `is_loaded`. Errors: unavailable; timed_out.
  [[nodiscard]] Task<void> wait_until_loaded();
  /// Returns a number that changes whenever `usable` may have.
  [[nodiscard]] std::uint64_t generation() const;
  /// Returns the keys that may sign requests, configured keys first. Does no I/O.
  [[nodiscard]] std::vector<AccessKey> usable() const;
  /// Applies the changes that other nodes and shards have made. Errors: those of the group's reads.
  [[nodiscard]] Task<void> refresh();
  /// Reads all keys from the group, including keys with unreadable records.
  [[nodiscard]] Task<std::vector<KeyInfo>> list();

  /// Adds a key without rights. Generates an empty `id` or `secret`.
  /// Errors: invalid_argument; precondition_failed if the ID is taken.
  [[nodiscard]] Task<KeyInfo> create(std::string id, std::string secret,
                                     std::shared_ptr<const ImportedPolicy> policy = {});
  /// Adds rights to a key. Errors: invalid_argument; not_found.
  [[nodiscard]] Task<KeyInfo> allow(std::string id, Grant grant);
  /// Removes the rights that a key has within `grant.pattern`. Errors: not_found; invalid_argument
  /// if the key would keep a right through a wider pattern.
  [[nodiscard]] Task<KeyInfo> deny(std::string id, Grant grant);
  /// Deletes a key, which also invalidates its presigned URLs. Errors: not_found.
  [[nodiscard]] Task<void> revoke(std::string id);

  /// Checks this node's copy of the run-time keys against `secrets`. Does no I/O.
  [[nodiscard]] SecretUse count_records(const std::string& secrets) const;
  /// Encrypts the readable keys with the first cluster secret. Returns the number of changed keys.
  [[nodiscard]] Task<std::uint64_t> reencrypt();

 private:
  using KeyEdit = std::function<Result<void>(KeyRecord& record, const GrantIds& revoked)>;
  using RightsEdit = Result<void> (*)(std::vector<GrantedRight>& rights, const GrantedRight& named);

  struct DecryptedKey {
    std::string value;
    KeyRecord record;
    Result<KeyContent> content;
  };

  [[nodiscard]] std::vector<KeyInfo> snapshot() const;
  [[nodiscard]] Result<RecordFolder*> records();
  [[nodiscard]] Task<void> update(const std::string& id, KeyEdit edit);
  [[nodiscard]] Task<KeyInfo> edit_rights(std::string id, Grant grant, RightsEdit edit);

  World& world_;
  const Config& config_;
  std::vector<AccessKey> configured_;
  std::uint64_t reloads_ = 0;
  /// Each key's last record and its content, so that one change does not decrypt all keys again.
  mutable std::map<std::string, DecryptedKey> decrypted_;
  std::optional<RecordFolder> records_;  ///< absent without a cluster secret or an open group
};

}  // namespace godwit::objects
