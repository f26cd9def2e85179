#include "objects/records/access_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "base/text.h"
#include "world/secret.h"

namespace godwit::objects {
namespace {

constexpr std::size_t kMaxCredentialLength = 128;
/// MinIO has the same minimum, so migrated applications can keep their credentials.
constexpr std::size_t kMinSecretLength = 8;
/// The record of a revoked key. A deleted record could return if `data_dir` is lost while a store
/// lags, whereas the newer of two records always wins.
constexpr std::string_view kRevoked = "revoked";

/// Returns the label of a key's record, which makes the record valid under one ID only.
std::string key_label(const std::string& id) { return "access key " + id; }

std::string encrypt_key(World& world, const std::string& cluster_secret, const AccessKey& key) {
  Fields fields{{"secret", key.secret}, {"incarnation", key.incarnation}};
  for (const Right right : kRights) {
    fields[name_of(right)] = fmt::to_string(fmt::join(key.*patterns_of(right), "\n"));
  }
  return encrypt_record(world, cluster_secret, key_label(key.id), encode_fields(fields));
}

Result<AccessKey> decrypt_key(const std::string& cluster_secret, const std::string& id,
                              std::string_view record) {
  const DecryptedRecord decrypted = decrypt_record(cluster_secret, key_label(id), record);
  if (decrypted.secret == ProtectedBy::none) {
    return fail(Error(Code::corrupted, fmt::format("cannot decrypt the access key '{}'", id))
                    .with_hint("restore the original cluster_secret, or revoke the key"));
  }
  GODWIT_TRY(Fields fields, decode_fields(decrypted.text));
  AccessKey key{.id = id, .secret = fields["secret"], .incarnation = fields["incarnation"]};
  for (const Right right : kRights) {
    const std::vector<std::string_view> patterns = split(fields[name_of(right)], '\n');
    (key.*patterns_of(right)).assign(patterns.begin(), patterns.end());
  }
  return key;
}

bool is_valid_id(std::string_view id) {
  const auto is_legal = [](unsigned char c) {
    return std::isalnum(c) != 0 || std::string_view("-_.@").contains(static_cast<char>(c));
  };
  return !id.empty() && id.size() <= kMaxCredentialLength && !id.starts_with('.') &&
         std::ranges::all_of(id, is_legal);
}

std::unexpected<Error> no_such_access_key(const std::string& id) {
  return fail(Error(Code::not_found, fmt::format("there is no access key '{}'", id))
                  .with_hint("see godwit key list"));
}

Result<void> add_pattern(std::vector<std::string>& patterns, const std::string& named) {
  if (std::ranges::count(patterns, named) == 0) patterns.push_back(named);
  return {};
}

Result<void> remove_pattern(std::vector<std::string>& patterns, const std::string& named) {
  std::erase_if(patterns, [&](const std::string& own) { return overlap(own, named) == own; });
  for (const std::string& own : patterns) {
    if (!overlap(own, named)) continue;
    return fail(Error(Code::invalid_argument,
                      fmt::format("the key has this right through the pattern '{}'", own))
                    .with_hint("deny that pattern, then allow narrower patterns"));
  }
  return {};
}

}  // namespace

KeyRecordState check_key_record(const std::string& cluster_secret, const std::string& id,
                                std::string_view record) {
  if (record == kRevoked) return KeyRecordState::revoked;
  return decrypt_key(cluster_secret, id, record) ? KeyRecordState::usable
                                                 : KeyRecordState::undecryptable;
}

AccessKeys::AccessKeys(World& world, const Config& config, const Groups& groups)
    : world_(world), config_(config), configured_(config.keys) {
  const auto group = groups.find(config.keys_in);
  if (!config.cluster_secret.empty() && group != groups.end()) {
    records_.emplace(group->second, "keys");
  }
}

asio::awaitable<void> AccessKeys::run() {
  if (records_) co_await records_->run();
}

void AccessKeys::configure(std::vector<AccessKey> keys) {
  configured_ = std::move(keys);
  invalidate();
}

bool AccessKeys::is_loaded() const {
  return config_.cluster_secret.empty() || (records_ && records_->is_loaded());
}

bool AccessKeys::is_configured(const std::string& id) const {
  return std::ranges::count(configured_, id, &AccessKey::id) > 0;
}

Task<void> AccessKeys::wait_until_loaded() {
  if (is_loaded()) co_return Result<void>();
  GODWIT_CO_TRY(RecordFolder* const folder, records());
  co_return co_await folder->wait_until_loaded();
}

std::uint64_t AccessKeys::generation() const {
  return reloads_ + (records_ && records_->is_loaded() ? records_->generation() : 0);
}

std::vector<KeyInfo> AccessKeys::snapshot() const {
  std::vector<KeyInfo> keys;
  for (const AccessKey& key : configured_) keys.push_back({.key = key, .is_configured = true});
  if (!records_ || !records_->is_loaded()) return keys;
  for (const auto& [id, record] : records_->values()) {
    if (record == kRevoked || is_configured(id)) continue;
    auto& [source, info] = decrypted_[id];
    if (source.empty() || source != record) {
      Result<AccessKey> key = decrypt_key(config_.cluster_secret, id, record);
      info = key ? KeyInfo{.key = *std::move(key)}
                 : KeyInfo{.key = {.id = id}, .error = key.error().to_string()};
      source = record;
    }
    keys.push_back(info);
  }
  return keys;
}

std::vector<AccessKey> AccessKeys::usable() const {
  std::vector<AccessKey> keys;
  for (KeyInfo& info : snapshot()) {
    if (info.error.empty()) keys.push_back(std::move(info.key));
  }
  return keys;
}

Task<std::vector<KeyInfo>> AccessKeys::list() {
  if (config_.cluster_secret.empty()) co_return snapshot();
  GODWIT_CO_TRY(RecordFolder* const folder, records());
  GODWIT_CO_CHECK(co_await folder->refresh());
  co_return snapshot();
}

SecretUse AccessKeys::count_records(const std::string& secrets) const {
  SecretUse use;
  if (!records_ || !records_->is_loaded()) return use;
  for (const auto& [id, record] : records_->values()) {
    if (record == kRevoked || is_configured(id)) continue;
    use.add(decrypt_record(secrets, key_label(id), record).secret);
  }
  return use;
}

Task<std::uint64_t> AccessKeys::reencrypt() {
  if (records_ && records_->is_read_only()) {
    GODWIT_CO_CHECK(co_await records_->refresh());
    co_return 0;
  }
  GODWIT_CO_TRY(RecordFolder* const folder, records());
  GODWIT_CO_CHECK(co_await folder->refresh());
  const RecordFolder::Values listed = folder->values();
  std::uint64_t changed = 0;
  for (const auto& [id, value] : listed) {
    const std::string label = key_label(id);
    if (decrypt_record(config_.cluster_secret, label, value).secret != ProtectedBy::another)
      continue;
    // The key may have been changed or revoked since the listing.
    const RecordFolder::Edit edit = [&](std::optional<std::string>& record) {
      const DecryptedRecord key =
          decrypt_record(config_.cluster_secret, label, record.value_or(""));
      if (key.secret == ProtectedBy::another)
        record = encrypt_record(world_, config_.cluster_secret, label, key.text);
      return Result<void>();
    };
    GODWIT_CO_CHECK(co_await folder->update(id, edit));
    ++changed;
  }
  co_return changed;
}

Result<RecordFolder*> AccessKeys::records() {
  if (records_) return &*records_;
  if (!config_.cluster_secret.empty()) {
    return fail(Code::unavailable,
                fmt::format("the group '{}', which holds the keys, is not open", config_.keys_in));
  }
  return fail(Error(Code::precondition_failed, "run-time access keys need a cluster secret")
                  .with_hint("set cluster_secret in [node] on all nodes, and restart"));
}

Task<void> AccessKeys::update(const std::string& id, RecordFolder::Edit edit) {
  if (is_configured(id)) {
    co_return fail(Error(Code::precondition_failed,
                         fmt::format("the access key '{}' is defined in the config", id))
                       .with_hint("change the key there, and reload"));
  }
  if (!is_valid_id(id)) co_return no_such_access_key(id);
  GODWIT_CO_TRY(RecordFolder* const folder, records());
  co_return co_await folder->update(id, [&](std::optional<std::string>& record) -> Result<void> {
    if (record == kRevoked) record.reset();
    GODWIT_CHECK(edit(record));
    if (!record) record = kRevoked;
    return {};
  });
}

Result<void> check_credentials(const std::string& id, const std::string& secret) {
  if (!is_valid_id(id)) {
    return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a valid key ID", id))
                    .with_hint("use up to 128 letters, digits and the characters -_.@"));
  }
  if (secret.size() < kMinSecretLength || secret.size() > kMaxCredentialLength) {
    return fail(Code::invalid_argument, "the secret must have 8 to 128 characters");
  }
  return {};
}

Task<KeyInfo> AccessKeys::create(std::string id, std::string secret) {
  const AccessKey key{.id = id.empty() ? "GW" + new_secret(world_, 9) : id,
                      .secret = secret.empty() ? new_secret(world_) : secret,
                      .incarnation = std::to_string(world_.wall_now().time_since_epoch().count())};
  GODWIT_CO_CHECK(check_credentials(key.id, key.secret));
  GODWIT_CO_CHECK(co_await update(key.id, [&](std::optional<std::string>& record) -> Result<void> {
    if (record) {
      return fail(Code::precondition_failed, fmt::format("the access key '{}' already exists", id));
    }
    const auto is_active = [](const auto& entry) { return entry.second != kRevoked; };
    if (std::cmp_greater_equal(std::ranges::count_if(records_->values(), is_active), kMaxKeys)) {
      return fail(Code::precondition_failed, "the limit of 10,000 access keys is reached");
    }
    record = encrypt_key(world_, config_.cluster_secret, key);
    return {};
  }));
  co_return KeyInfo{.key = key};
}

Task<KeyInfo> AccessKeys::edit_rights(std::string id, Grant grant, RightsEdit edit) {
  GODWIT_CO_CHECK(check_pattern(grant.pattern));
  if (grant.rights.empty()) {
    co_return fail(Code::invalid_argument, "name at least one of read, write, delete and list");
  }
  AccessKey key;
  GODWIT_CO_CHECK(co_await update(id, [&](std::optional<std::string>& record) -> Result<void> {
    if (!record) return no_such_access_key(id);
    GODWIT_TRY(key, decrypt_key(config_.cluster_secret, id, *record));
    for (const Right right : grant.rights)
      GODWIT_CHECK(edit(key.*patterns_of(right), grant.pattern));
    record = encrypt_key(world_, config_.cluster_secret, key);
    return {};
  }));
  co_return KeyInfo{.key = key};
}

Task<KeyInfo> AccessKeys::allow(std::string id, Grant grant) {
  return edit_rights(std::move(id), std::move(grant), add_pattern);
}

Task<KeyInfo> AccessKeys::deny(std::string id, Grant grant) {
  return edit_rights(std::move(id), std::move(grant), remove_pattern);
}

Task<void> AccessKeys::revoke(std::string id) {
  co_return co_await update(id, [&](std::optional<std::string>& record) -> Result<void> {
    if (!std::exchange(record, std::nullopt)) return no_such_access_key(id);
    return {};
  });
}

}  // namespace godwit::objects
