#include "objects/records/key_record.h"

#include <fmt/format.h>

#include <utility>

#include "base/text.h"
#include "replica/format/key_kind.h"
#include "world/secret.h"

namespace godwit::objects {
namespace {

constexpr std::size_t kGrantIdSize = 8;  ///< in bytes
constexpr std::string_view kRevocationPrefix =
    replica::kRevocationKeys.substr(replica::kRevocationKeys.rfind('/') + 1);

std::string key_label(const KeyRecord& record) {
  return fmt::format("access key {} {}", record.id, record.grant_id);
}

std::string grant_list(const GrantIds& grants) { return fmt::to_string(fmt::join(grants, " ")); }

void add_listed_grants(std::string_view list, GrantIds& grants) {
  for (const std::string_view id : split(list, ' ')) grants.emplace(id);
}

}  // namespace

std::string new_grant_id(World& world) { return new_secret(world, kGrantIdSize); }

KeyRecord KeyRecord::parse(std::string id, std::string_view value) {
  Fields fields = decode_fields(value).value_or(Fields());
  fields.try_emplace("key", "malformed");
  KeyRecord record{.id = std::move(id), .grant_id = fields["grant"], .encrypted = fields["key"]};
  add_listed_grants(fields["ended"], record.ended);
  return record;
}

std::string KeyRecord::encode() const {
  return encode_fields({{"grant", grant_id}, {"key", encrypted}, {"ended", grant_list(ended)}});
}

ProtectedBy KeyRecord::protected_by(std::string_view secrets) const {
  return decrypt_record(secrets, key_label(*this), encrypted).secret;
}

Result<KeyContent> KeyRecord::decrypt(std::string_view secrets) const {
  const DecryptedRecord decrypted = decrypt_record(secrets, key_label(*this), encrypted);
  if (decrypted.secret == ProtectedBy::none) {
    return fail(Error(Code::corrupted, fmt::format("cannot decrypt the access key '{}'", id))
                    .with_hint("restore the original cluster_secret, or revoke the key"));
  }
  GODWIT_TRY(Fields fields, decode_fields(decrypted.text));
  KeyContent content{.secret = fields["secret"]};
  if (fields.contains("policy"))
    content.imported_policy = std::make_shared<ImportedPolicy>(ImportedPolicy{fields["policy"]});
  for (const Right right : kRights) {
    for (std::string_view line : split(fields[name_of(right)], '\n')) {
      const std::string_view grant = take_until(line, ' ');
      content.rights.push_back({std::string(grant), right, std::string(line)});
    }
  }
  return content;
}

void KeyRecord::encrypt(World& world, std::string_view secrets, const KeyContent& content) {
  Fields fields{{"secret", content.secret}};
  if (content.imported_policy) fields["policy"] = content.imported_policy->lines;
  for (const GrantedRight& granted : content.rights)
    fields[name_of(granted.right)] += fmt::format("{} {}\n", granted.grant_id, granted.pattern);
  encrypted = encrypt_record(world, secrets, key_label(*this), encode_fields(fields));
}

AccessKey KeyRecord::to_key(const KeyContent& content, const GrantIds& revoked) const {
  AccessKey key{.id = id,
                .secret = content.secret,
                .incarnation = grant_id,
                .imported_policy = content.imported_policy};
  for (const GrantedRight& granted : content.rights) {
    if (!revoked.contains(granted.grant_id))
      (key.*patterns_of(granted.right)).push_back(granted.pattern);
  }
  return key;
}

RevocationRecord::RevocationRecord(const GrantIds& grants)
    : value(grant_list(grants)),
      name(fmt::format("{}{:.32}", kRevocationPrefix, to_hex(sha256(as_bytes(value))))) {}

bool is_revocation(std::string_view name) { return name.starts_with(kRevocationPrefix); }

GrantIds revoked_grants(const RecordFolder::Values& records) {
  GrantIds revoked;
  for (auto record = records.lower_bound(kRevocationPrefix);
       record != records.end() && is_revocation(record->first); ++record) {
    add_listed_grants(record->second, revoked);
  }
  return revoked;
}

std::vector<KeyRecord> active_keys(const RecordFolder::Values& records) {
  const GrantIds revoked = revoked_grants(records);
  std::vector<KeyRecord> keys;
  for (const auto& [name, value] : records) {
    if (is_revocation(name)) continue;
    KeyRecord record = KeyRecord::parse(name, value);
    if (record.has_key(revoked)) keys.push_back(std::move(record));
  }
  return keys;
}

}  // namespace godwit::objects
