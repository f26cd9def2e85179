#include "objects/registry.h"

#include <fmt/format.h>

namespace godwit::objects {

std::vector<DataKeys*> Registry::data_keys() const {
  std::vector<DataKeys*> all;
  for (const auto& [name, group] : groups_) {
    if (group.data_keys) all.push_back(group.data_keys.get());
  }
  return all;
}

SecretUse Registry::count_records(const std::string& secrets) const {
  SecretUse use = keys_.count_records(secrets);
  for (const auto& [name, fields] : buckets_.records()) count_bucket(secrets, name, fields, use);
  for (const DataKeys* const keys : data_keys()) keys->count_records(secrets, use);
  return use;
}

SecretUse Registry::secret_use() {
  std::uint64_t generation = keys_.generation() + buckets_.generation();
  for (const DataKeys* const keys : data_keys()) generation += keys->generation();
  if (std::exchange(counted_generation_, generation) != generation) {
    secret_use_ = count_records(config_.cluster_secret);
  }
  return secret_use_;
}

Result<void> Registry::set_cluster_secret(const std::string& secrets) {
  GODWIT_ASSERT(!config_.cluster_secret.empty());
  if (secrets == config_.cluster_secret) return {};
  const std::uint64_t lost = count_records(secrets).unreadable -
                             count_records(secrets + "\n" + config_.cluster_secret).unreadable;
  if (lost > 0) {
    const std::string message = fmt::format(
        "a removed secret still protects access keys, policies, ACLs or objects ({})", lost);
    const char* const hint =
        secrets.empty() ? "keep cluster_secret; rotate it to end all sessions"
                        : "keep it as the second line, reload, and run godwit key reencrypt";
    return fail(Error(Code::precondition_failed, message).with_hint(hint));
  }
  config_.cluster_secret = secrets;
  for (DataKeys* const keys : data_keys()) keys->set_secrets(secrets);
  keys_.invalidate();
  buckets_.invalidate();
  return {};
}

Task<std::uint64_t> Registry::reencrypt(LostAcls lost, std::string request_id) {
  GODWIT_CO_TRY(std::uint64_t changed, co_await keys_.reencrypt());
  for (DataKeys* const keys : data_keys()) {
    GODWIT_CO_TRY(const std::uint64_t count, co_await keys->reencrypt(lost));
    changed += count;
  }
  GODWIT_CO_CHECK(co_await buckets_.refresh());
  const std::map<std::string, Fields> records = buckets_.records();
  for (const auto& record : records) {
    const Buckets::Edit edit = [&](Fields& fields) {
      reencrypt_bucket(world_, config_.cluster_secret, record.first, lost, fields);
    };
    Fields edited = record.second;
    edit(edited);
    if (edited == record.second) continue;
    GODWIT_CO_CHECK(to_result(co_await buckets_.edit(record.first, request_id, edit)));
    ++changed;
  }
  co_return changed;
}

}  // namespace godwit::objects
