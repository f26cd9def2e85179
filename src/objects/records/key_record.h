#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "objects/protocol/config.h"
#include "objects/records/cluster_secret.h"

/// The system records of run-time access keys.
///
/// A key, and each right that is given to it, is a *grant* with a random ID. A change that ends
/// grants first rewrites the key's record, which is its commit point. It then lists their IDs in a
/// *revocation*, a separate record that stores always merge (replica::is_add_only). A listed grant
/// is invalid in any record, so a revocation beats the edits that had not seen it:
///
///   epoch 1  A revokes the key with the grant ID 7, while B is unreachable.
///   epoch 2  An operator promotes B, and gives the key another right.
///            A returns. B's record of the key prevails, but A's revocation lists 7.
///
/// A key that is created again has a new grant ID. No function here does I/O.
namespace godwit::objects {

using GrantIds = std::set<std::string>;

[[nodiscard]] std::string new_grant_id(World& world);

struct GrantedRight {
  std::string grant_id;
  Right right = Right::read;
  std::string pattern;
};

/// The encrypted part of a key's record.
struct KeyContent {
  std::string secret;
  std::vector<GrantedRight> rights = {};
  std::shared_ptr<const ImportedPolicy> imported_policy = {};
};

struct KeyRecord {
  std::string id;  ///< the ID of the access key, and the name of the record
  /// Is not encrypted, so that a key can be revoked without the cluster secret that protects it.
  std::string grant_id = {};
  /// Empty once the key is revoked. The record stays, because a delete can be lost with `data_dir`.
  std::string encrypted = {};
  /// The ended grants that may lack a revocation, which the key's next change then writes.
  GrantIds ended = {};

  /// A malformed `value` yields a key that cannot be decrypted.
  [[nodiscard]] static KeyRecord parse(std::string id, std::string_view value);
  [[nodiscard]] std::string encode() const;

  [[nodiscard]] bool has_key(const GrantIds& revoked) const {
    return !encrypted.empty() && !revoked.contains(grant_id);
  }
  [[nodiscard]] ProtectedBy protected_by(std::string_view secrets) const;
  /// Errors: corrupted.
  [[nodiscard]] Result<KeyContent> decrypt(std::string_view secrets) const;
  /// Sets `encrypted`, which is valid only with the present `id` and `grant_id`.
  void encrypt(World& world, std::string_view secrets, const KeyContent& content);
  /// Returns the key with those rights of `content` that are not `revoked`.
  [[nodiscard]] AccessKey to_key(const KeyContent& content, const GrantIds& revoked) const;
};

/// A record in the folder of the keys, whose name is no valid key ID.
struct RevocationRecord {
  explicit RevocationRecord(const GrantIds& grants);

  std::string value;
  std::string name;  ///< has a hash of `value`, so that different revocations never conflict
};

[[nodiscard]] bool is_revocation(std::string_view name);
/// Returns the grants that the revocations among `records` list.
[[nodiscard]] GrantIds revoked_grants(const RecordFolder::Values& records);
/// Returns the records of the keys that are not revoked.
[[nodiscard]] std::vector<KeyRecord> active_keys(const RecordFolder::Values& records);

}  // namespace godwit::objects
