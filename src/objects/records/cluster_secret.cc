#include "objects/records/cluster_secret.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/checksum.h"
#include "base/text.h"
#include "store/coding/encryption.h"

namespace godwit::objects {
namespace {

constexpr std::array kGrantFields{kPolicyField, kAclField};

/// Returns the first secret for which `matches` returns true.
template <class Predicate>
ProtectedBy find_secret(std::string_view secrets, Predicate matches) {
  if (secrets.empty()) return ProtectedBy::none;
  const std::vector<std::string> all = split_secrets(secrets);
  const auto found = std::ranges::find_if(all, matches);
  if (found == all.end()) return ProtectedBy::none;
  return found == all.begin() ? ProtectedBy::first : ProtectedBy::another;
}

coding::MasterKey derive_key(const std::string& secret, const std::string& label) {
  coding::MasterKey key;
  key.bytes = hmac_sha256(as_bytes(secret), as_bytes(label));
  return key;
}

std::string object_secrets_label(const std::string& bucket) { return "object secrets " + bucket; }

DecryptedRecord decrypt_object_secrets(const std::string& secrets, const std::string& bucket,
                                       const Fields& fields) {
  const auto found = fields.find(kObjectSecretsField);
  if (found == fields.end()) return {};
  return decrypt_record(secrets, object_secrets_label(bucket), found->second);
}

/// REQUIRES: `fields` contains `field`.
ProtectedBy verify_field(const std::string& secrets, const std::string& bucket,
                         const Fields& fields, const std::string& field) {
  GODWIT_ASSERT(fields.contains(field));
  const auto mac = fields.find(field + "_mac");
  if (mac == fields.end()) return ProtectedBy::none;
  return verify_grant(secrets, bucket, field, fields.at(field), mac->second);
}

}  // namespace

std::vector<std::string> split_secrets(std::string_view secrets) {
  std::vector<std::string> lines;
  for (std::string_view line : split(secrets, '\n')) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (!line.empty()) lines.emplace_back(line);
  }
  if (lines.empty()) lines.emplace_back();
  return lines;
}

void SecretUse::add(ProtectedBy secret) {
  if (secret == ProtectedBy::another) ++outdated;
  if (secret == ProtectedBy::none) ++unreadable;
}

std::vector<std::string> secret_ids(std::string_view secrets) {
  std::vector<std::string> ids;
  for (const std::string& secret : split_secrets(secrets)) {
    ids.push_back(to_hex(hmac_sha256(as_bytes("secret ID"), as_bytes(secret))).substr(0, 16));
  }
  return ids;
}

bool accept_each_other(const std::vector<std::string>& own_ids,
                       const std::vector<std::string>& other_ids) {
  GODWIT_ASSERT(!own_ids.empty() && !other_ids.empty());
  return std::ranges::count(own_ids, other_ids.front()) > 0 &&
         std::ranges::count(other_ids, own_ids.front()) > 0;
}

// The result is a random salt, followed by the encrypted text.
std::string encrypt_record(World& world, std::string_view secrets, const std::string& label,
                           std::string_view text) {
  coding::EncryptionParams params;
  world.fill_secure_random(params.salt);
  return std::string(as_text(params.salt)) +
         coding::encrypt_text(derive_key(split_secrets(secrets).front(), label), params, text);
}

DecryptedRecord decrypt_record(std::string_view secrets, const std::string& label,
                               std::string_view record) {
  coding::EncryptionParams params;
  const std::string_view salt = record.substr(0, params.salt.size());
  std::ranges::copy(as_bytes(salt), params.salt.begin());
  DecryptedRecord decrypted;
  decrypted.secret = find_secret(secrets, [&](const std::string& secret) {
    const auto text = coding::decrypt_text(derive_key(secret, label), params,
                                           as_bytes(record.substr(salt.size())));
    if (text) decrypted.text = *text;
    return text.has_value();
  });
  return decrypted;
}

std::string grant_mac(const std::string& secrets, const std::string& bucket,
                      const std::string& field, const std::string& value) {
  if (secrets.empty()) return "";
  const std::string message = fmt::format("grant {} {} {}", bucket, field, value);
  return to_hex(hmac_sha256(as_bytes(split_secrets(secrets).front()), as_bytes(message)));
}

ProtectedBy verify_grant(std::string_view secrets, const std::string& bucket,
                         const std::string& field, const std::string& value, std::string_view mac) {
  return find_secret(secrets, [&](const std::string& secret) {
    return is_same_secret(mac, grant_mac(secret, bucket, field, value));
  });
}

void keep_object_secrets(World& world, const std::string& secrets, const std::string& bucket,
                         Fields& fields) {
  if (secrets.empty() || fields.contains(kObjectSecretsField)) return;
  fields[kObjectSecretsField] =
      encrypt_record(world, secrets, object_secrets_label(bucket), secrets);
}

std::string object_secrets(const std::string& secrets, const std::string& bucket,
                           const Fields& fields) {
  const DecryptedRecord kept = decrypt_object_secrets(secrets, bucket, fields);
  return kept.secret == ProtectedBy::none ? secrets : kept.text;
}

void count_bucket(const std::string& secrets, const std::string& bucket, const Fields& fields,
                  SecretUse& use) {
  for (const char* const field : kGrantFields) {
    if (fields.contains(field)) use.add(verify_field(secrets, bucket, fields, field));
  }
  if (fields.contains(kObjectSecretsField))
    use.add(decrypt_object_secrets(secrets, bucket, fields).secret);
}

void reencrypt_bucket(World& world, const std::string& secrets, const std::string& bucket,
                      LostAcls lost, Fields& fields) {
  for (const std::string field : kGrantFields) {
    if (!fields.contains(field)) continue;
    if (verify_field(secrets, bucket, fields, field) != ProtectedBy::another) continue;
    fields[field + "_mac"] = grant_mac(secrets, bucket, field, fields.at(field));
  }
  const DecryptedRecord kept = decrypt_object_secrets(secrets, bucket, fields);
  if (kept.secret == ProtectedBy::another) {
    fields[kObjectSecretsField] =
        encrypt_record(world, secrets, object_secrets_label(bucket), kept.text);
  }
  if (kept.secret == ProtectedBy::none && lost == LostAcls::discard)
    fields.erase(kObjectSecretsField);
  if (fields.contains("has_public_objects")) keep_object_secrets(world, secrets, bucket, fields);
}

}  // namespace godwit::objects
