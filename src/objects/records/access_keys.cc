#include "objects/records/access_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "world/secret.h"

namespace godwit::objects {
namespace {

constexpr std::size_t kMaxCredentialLength = 128;
/// MinIO has the same minimum, so migrated applications can keep their credentials.
constexpr std::size_t kMinSecretLength = 8;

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

Result<void> add_right(std::vector<GrantedRight>& rights, const GrantedRight& named) {
  const auto is_same = [&](const GrantedRight& own) {
    return own.right == named.right && own.pattern == named.pattern;
  };
  if (std::ranges::none_of(rights, is_same)) rights.push_back(named);
  return {};
}

Result<void> remove_right(std::vector<GrantedRight>& rights, const GrantedRight& named) {
  std::erase_if(rights, [&](const GrantedRight& own) {
    return own.right == named.right && overlap(own.pattern, named.pattern) == own.pattern;
  });
  for (const GrantedRight& own : rights) {
    if (own.right != named.right || !overlap(own.pattern, named.pattern)) continue;
    return fail(Error(Code::invalid_argument,
                      fmt::format("the key has this right through the pattern '{}'", own.pattern))
                    .with_hint("deny that pattern, then allow narrower patterns"));
  }
  return {};
}

Task<void> write_revocation(RecordFolder& folder, const GrantIds& grants) {
  const RevocationRecord revocation(grants);
  const RecordFolder::Edit add = [&](std::optional<std::string>& value) {
    value = revocation.value;
    return Result<void>();
  };
  Result<void> written = co_await folder.update(revocation.name, add);
  if (written) co_return written;
  // The store's own code could tell the client that the key is unchanged.
  co_return fail(
      Error(Code::unavailable, "cannot make the revocation permanent: " + written.error().message())
          .caused_by(written.error())
          .with(Outcome::unknown)
          .with_hint("repeat the request"));
}

}  // namespace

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
  const GrantIds revoked = revoked_grants(records_->values());
  for (const auto& [id, value] : records_->values()) {
    if (is_revocation(id) || is_configured(id)) continue;
    auto& [source, record, content] = decrypted_[id];
    if (source.empty() || source != value) {
      record = KeyRecord::parse(id, value);
      content = record.decrypt(config_.cluster_secret);
      source = value;
    }
    if (!record.has_key(revoked)) continue;
    keys.push_back(content ? KeyInfo{.key = record.to_key(*content, revoked)}
                           : KeyInfo{.key = {.id = id}, .error = content.error().to_string()});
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

Task<void> AccessKeys::refresh() {
  if (config_.cluster_secret.empty()) co_return Result<void>();
  GODWIT_CO_TRY(RecordFolder* const folder, records());
  co_return co_await folder->refresh();
}

Task<std::vector<KeyInfo>> AccessKeys::list() {
  GODWIT_CO_CHECK(co_await refresh());
  co_return snapshot();
}

SecretUse AccessKeys::count_records(const std::string& secrets) const {
  SecretUse use;
  if (!records_ || !records_->is_loaded()) return use;
  for (const KeyRecord& record : active_keys(records_->values())) {
    if (!is_configured(record.id)) use.add(record.protected_by(secrets));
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
  const std::string& secrets = config_.cluster_secret;
  const std::vector<KeyRecord> keys = active_keys(folder->values());
  std::uint64_t changed = 0;
  for (const KeyRecord& listed : keys) {
    if (listed.protected_by(secrets) != ProtectedBy::another) continue;
    // The key may have been changed or revoked since the listing.
    const RecordFolder::Edit edit = [&](std::optional<std::string>& value) -> Result<void> {
      KeyRecord record = KeyRecord::parse(listed.id, value.value_or(""));
      if (record.protected_by(secrets) != ProtectedBy::another) return {};
      GODWIT_TRY(const KeyContent content, record.decrypt(secrets));
      record.encrypt(world_, secrets, content);
      value = record.encode();
      return {};
    };
    GODWIT_CO_CHECK(co_await folder->update(listed.id, edit));
    ++changed;
  }
  co_return changed;
}

Result<RecordFolder*> AccessKeys::records() {
  if (records_ && !config_.cluster_secret.empty()) return &*records_;
  if (!config_.cluster_secret.empty()) {
    return fail(Code::unavailable,
                fmt::format("the group '{}', which holds the keys, is not open", config_.keys_in));
  }
  return fail(Error(Code::precondition_failed, "run-time access keys need a cluster secret")
                  .with_hint("set cluster_secret in [node] on all nodes, and restart"));
}

/// Applies `edit` to the key's record, and then writes the revocation of the grants that have
/// ended.
Task<void> AccessKeys::update(const std::string& id, KeyEdit edit) {
  if (is_configured(id)) {
    co_return fail(Error(Code::precondition_failed,
                         fmt::format("the access key '{}' is defined in the config", id))
                       .with_hint("change the key there, and reload"));
  }
  if (!is_valid_id(id)) co_return no_such_access_key(id);
  GODWIT_CO_TRY(RecordFolder* const folder, records());
  GrantIds ended;
  Result<void> edited;
  bool needs_refresh = false;
  bool is_refreshed = false;
  const RecordFolder::Edit change = [&](std::optional<std::string>& value) -> Result<void> {
    KeyRecord record = value ? KeyRecord::parse(id, *value) : KeyRecord{id};
    const GrantIds revoked = revoked_grants(folder->values());
    // The record is current, but the copy may hold a revocation that a forced failover has lost.
    needs_refresh = !is_refreshed && record.has_key({}) && !record.has_key(revoked);
    if (needs_refresh) return fail(Code::unavailable, "the key's revocation is unconfirmed");
    std::erase_if(record.ended, [&](const std::string& grant) { return revoked.contains(grant); });
    ended = record.ended;
    // A reload may have deleted the cluster secret since the change began.
    GODWIT_CHECK(records());
    edited = edit(record, revoked);
    if (!edited) return edited;
    ended = record.ended;
    value = record.encode();
    return edited;
  };
  Result<void> updated = co_await folder->update(id, change);
  if (needs_refresh) {
    GODWIT_CO_CHECK(co_await folder->refresh());
    is_refreshed = true;
    updated = co_await folder->update(id, change);
  }
  // A refused edit still finishes an interrupted change, so that a second `revoke` reports
  // not_found only for a key that cannot return.
  if ((updated || !edited) && !ended.empty())
    GODWIT_CO_CHECK(co_await write_revocation(*folder, ended));
  if (!edited) GODWIT_CO_CHECK(co_await folder->confirm(id));
  co_return updated;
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

Task<KeyInfo> AccessKeys::create(std::string id, std::string secret,
                                 std::shared_ptr<const ImportedPolicy> policy) {
  const AccessKey key{.id = id.empty() ? "GW" + new_secret(world_, 9) : id,
                      .secret = secret.empty() ? new_secret(world_) : secret,
                      .incarnation = new_grant_id(world_),
                      .imported_policy = policy};
  GODWIT_CO_CHECK(check_credentials(key.id, key.secret));
  const KeyEdit add = [&](KeyRecord& record, const GrantIds& revoked) -> Result<void> {
    if (record.has_key(revoked)) {
      return fail(Code::precondition_failed, fmt::format("the access key '{}' already exists", id));
    }
    const RecordFolder::Values& all = records_->values();
    if (all.size() >= kMaxKeys && active_keys(all).size() >= kMaxKeys) {
      return fail(Code::precondition_failed, "the limit of 10,000 access keys is reached");
    }
    record.grant_id = key.incarnation;
    record.encrypt(world_, config_.cluster_secret,
                   {.secret = key.secret, .imported_policy = policy});
    return {};
  };
  GODWIT_CO_CHECK(co_await update(key.id, add));
  co_return KeyInfo{.key = key};
}

Task<KeyInfo> AccessKeys::edit_rights(std::string id, Grant grant, RightsEdit edit) {
  GODWIT_CO_CHECK(check_pattern(grant.pattern));
  if (grant.rights.empty()) {
    co_return fail(Code::invalid_argument, "name at least one of read, write, delete and list");
  }
  AccessKey key;
  const KeyEdit change = [&](KeyRecord& record, const GrantIds& revoked) -> Result<void> {
    if (!record.has_key(revoked)) return no_such_access_key(id);
    GODWIT_TRY(KeyContent content, record.decrypt(config_.cluster_secret));
    std::vector<GrantedRight>& rights = content.rights;
    std::erase_if(rights, [&](const GrantedRight& own) { return revoked.contains(own.grant_id); });
    for (const GrantedRight& before : rights) record.ended.insert(before.grant_id);
    for (const Right right : grant.rights)
      GODWIT_CHECK(edit(rights, {new_grant_id(world_), right, grant.pattern}));
    for (const GrantedRight& kept : rights) record.ended.erase(kept.grant_id);
    record.encrypt(world_, config_.cluster_secret, content);
    key = record.to_key(content, revoked);
    return {};
  };
  GODWIT_CO_CHECK(co_await update(id, change));
  co_return KeyInfo{.key = key};
}

Task<KeyInfo> AccessKeys::allow(std::string id, Grant grant) {
  return edit_rights(std::move(id), std::move(grant), add_right);
}

Task<KeyInfo> AccessKeys::deny(std::string id, Grant grant) {
  return edit_rights(std::move(id), std::move(grant), remove_right);
}

Task<void> AccessKeys::revoke(std::string id) {
  const KeyEdit end = [&](KeyRecord& record, const GrantIds& revoked) -> Result<void> {
    if (!record.has_key(revoked)) return no_such_access_key(id);
    if (!record.grant_id.empty()) record.ended.insert(record.grant_id);
    record.encrypted.clear();
    return {};
  };
  co_return co_await update(id, end);
}

}  // namespace godwit::objects
