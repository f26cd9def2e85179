#include "objects/records/data_keys.h"

#include <algorithm>

#include "base/checksum.h"

namespace godwit::objects {
namespace {

std::string data_key_label(const std::string& id) { return "data key " + id; }

coding::MasterKey data_key_of(const std::string& secret) {
  coding::MasterKey key;
  key.bytes = hmac_sha256(as_bytes(secret), as_bytes("server-side encryption"));
  key.id = to_hex(sha256(key.bytes)).substr(0, 16);
  return key;
}

/// Fails once a reload has deleted the cluster secret.
Result<void> check_has_secret(const std::string& secrets) {
  if (!secrets.empty()) return {};
  return fail(Code::unsupported,
              "server-side encryption needs cluster_secret in [node] of the server's config");
}

}  // namespace

DecryptedRecord decrypt_data_key(std::string_view secrets, const std::string& id,
                                 std::string_view record) {
  Fields fields = decode_fields(record).value_or(Fields());
  return decrypt_record(secrets, data_key_label(id), fields["key"]);
}

Task<void> DataKeys::save(std::string id, Fields fields) {
  const RecordFolder::Edit replace = [&](std::optional<std::string>& record) {
    record = encode_fields(fields);
    return Result<void>();
  };
  co_return co_await records_.update(id, replace);
}

Task<void> DataKeys::save_key(const std::string& id, std::string_view key) {
  World& world = group_.context.world();
  return save(id, {{"key", encrypt_record(world, secrets_, data_key_label(id), key)}});
}

Task<coding::MasterKey> DataKeys::active() {
  GODWIT_CO_CHECK(check_has_secret(secrets_));
  const coding::MasterKey key = data_key_of(split_secrets(secrets_).front());
  if (records_.values().contains(key.id)) co_return key;
  const Context context = group_.operation_context();
  GODWIT_CO_TRY(const KeyLocks::Held first, co_await saving_.acquire(context, key.id));
  if (!records_.values().contains(key.id)) GODWIT_CO_CHECK(co_await records_.reload(key.id));
  if (records_.values().contains(key.id)) co_return key;
  GODWIT_CO_CHECK(check_has_secret(secrets_));
  auto saved = co_await save_key(key.id, as_text(key.bytes));
  // The outcome describes the caller's write, which has not begun.
  if (!saved) co_return fail(std::move(saved).error().with(Outcome::not_applied));
  co_return key;
}

Task<coding::MasterKey> DataKeys::find(const std::string& id) {
  GODWIT_CO_CHECK(check_has_secret(secrets_));
  coding::MasterKey key;
  for (const std::string& secret : split_secrets(secrets_)) {
    key = data_key_of(secret);
    if (key.id == id) co_return key;
  }
  if (!records_.is_loaded()) GODWIT_CO_CHECK(co_await records_.wait_until_loaded());
  const auto record = records_.values().find(id);
  const std::string bytes =
      record == records_.values().end() ? "" : decrypt_data_key(secrets_, id, record->second).text;
  if (bytes.size() != key.bytes.size()) {
    co_return fail(Code::invalid_argument,
                   "the object was encrypted under another cluster_secret: the operator must add "
                   "that secret, and reload");
  }
  key.id = id;
  std::ranges::copy(as_bytes(bytes), key.bytes.begin());
  co_return key;
}

void DataKeys::count_records(const std::string& secrets, SecretUse& use) const {
  for (const auto& [id, record] : records_.values()) {
    const ProtectedBy secret = decrypt_data_key(secrets, id, record).secret;
    const bool is_discarded = decode_fields(record).value_or(Fields()).contains("discarded");
    if (secret != ProtectedBy::none || !is_discarded) use.add(secret);
  }
}

Task<std::uint64_t> DataKeys::reencrypt(LostAcls lost) {
  GODWIT_CO_CHECK(co_await records_.refresh());
  // A forced failover can have lost the record of a key that objects use.
  const std::vector<std::string> secrets = split_secrets(secrets_);
  for (const std::string& secret : std::span(secrets).subspan(1)) {
    const coding::MasterKey key = data_key_of(secret);
    if (records_.values().contains(key.id)) continue;
    GODWIT_CO_CHECK(co_await save_key(key.id, as_text(key.bytes)));
  }
  std::uint64_t changed = 0;
  const RecordFolder::Values records = records_.values();
  for (const auto& [id, record] : records) {
    const DecryptedRecord key = decrypt_data_key(secrets_, id, record);
    Fields fields = decode_fields(record).value_or(Fields());
    if (key.secret == ProtectedBy::none) {
      if (lost == LostAcls::keep || !fields.emplace("discarded", "1").second) continue;
      GODWIT_CO_CHECK(co_await save(id, fields));
    } else {
      if (key.secret == ProtectedBy::first && !fields.contains("discarded")) continue;
      GODWIT_CO_CHECK(co_await save_key(id, key.text));
    }
    ++changed;
  }
  co_return changed;
}

}  // namespace godwit::objects
