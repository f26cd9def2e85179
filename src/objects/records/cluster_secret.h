#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "objects/records/record_folder.h"

/// Protects system records with the cluster secret (decision 64). Each parameter `secrets` is the
/// value of `cluster_secret`, with one secret per line. The first secret protects new records, and
/// all secrets are accepted.
namespace godwit::objects {

/// The fields of a bucket's record that grant access, and that the cluster secret authenticates.
inline constexpr const char* kPolicyField = "policy";
inline constexpr const char* kAclField = "acl";

/// Which of the secrets protects a record.
enum class ProtectedBy : std::uint8_t { first, another, none };

/// Counts the access keys, data keys, policies and ACLs that the first secret does not protect.
struct SecretUse {
  std::uint64_t outdated = 0;    ///< protected by another of the secrets
  std::uint64_t unreadable = 0;  ///< protected by none of the secrets

  void add(ProtectedBy secret);
};

/// Returns the secrets, or one empty secret if there are none.
[[nodiscard]] std::vector<std::string> split_secrets(std::string_view secrets);
/// Returns an ID for each secret, which a node may reveal to other nodes. Returns the ID of the
/// empty secret if `secrets` is empty.
[[nodiscard]] std::vector<std::string> secret_ids(std::string_view secrets);
/// Returns true if each of two nodes accepts the other's first secret. REQUIRES: neither is empty.
[[nodiscard]] bool accept_each_other(const std::vector<std::string>& own_ids,
                                     const std::vector<std::string>& other_ids);

/// Encrypts `text`. The result can be decrypted only with the same `label`.
[[nodiscard]] std::string encrypt_record(World& world, std::string_view secrets,
                                         const std::string& label, std::string_view text);
struct DecryptedRecord {
  ProtectedBy secret = ProtectedBy::none;
  std::string text = {};
};
[[nodiscard]] DecryptedRecord decrypt_record(std::string_view secrets, const std::string& label,
                                             std::string_view record);

/// Authenticates a value that grants access to a bucket, so that a value planted in a store grants
/// nothing. Returns "", which never verifies, without a cluster secret.
[[nodiscard]] std::string grant_mac(const std::string& secrets, const std::string& bucket,
                                    const std::string& field, const std::string& value);
/// Returns the secret with which `grant_mac` returns `mac`.
[[nodiscard]] ProtectedBy verify_grant(std::string_view secrets, const std::string& bucket,
                                       const std::string& field, const std::string& value,
                                       std::string_view mac);

/// The field of a bucket's record that holds the secrets of its objects' ACLs, encrypted. These
/// never change, so that a rotation need not rewrite objects.
inline constexpr const char* kObjectSecretsField = "object_secrets";
/// Sets `kObjectSecretsField` to `secrets`, unless the field exists.
void keep_object_secrets(World& world, const std::string& secrets, const std::string& bucket,
                         Fields& fields);
/// Returns the secrets of a bucket's object ACLs, or `secrets` if the field is absent or
/// unreadable.
[[nodiscard]] std::string object_secrets(const std::string& secrets, const std::string& bucket,
                                         const Fields& fields);

/// What to do with a `kObjectSecretsField` or a data key that no secret decrypts.
enum class LostAcls : std::uint8_t { keep, discard };

/// Adds the protected fields of a bucket's record to `use`.
void count_bucket(const std::string& secrets, const std::string& bucket, const Fields& fields,
                  SecretUse& use);
/// Protects the readable fields of a bucket's record with the first secret.
void reencrypt_bucket(World& world, const std::string& secrets, const std::string& bucket,
                      LostAcls lost, Fields& fields);

}  // namespace godwit::objects
