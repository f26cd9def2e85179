#include "replica/state/policy_cache.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace godwit::replica {

Task<void> PolicyCache::refresh(const Context& context) {
  const std::uint64_t generation = catalog_.generation(kPolicyFolder);
  if (generation_ == generation) co_return Result<void>();
  std::map<std::string, VersioningPolicy> policies;
  const catalog::Catalog::EntryVisitor visit = [&](std::string_view key, catalog::Entry& entry) {
    const auto* const version = chosen(ConflictPolicy::last_write_wins, entry.record.versions);
    if (version != nullptr && version->content) {
      policies.emplace(key, VersioningPolicy::parse(version->content->value));
    }
    return kv::WalkStep();
  };
  const std::string folder = fmt::format("{}{}/", catalog::kSystemKeys, kPolicyFolder);
  GODWIT_CO_CHECK(co_await catalog_.walk(context, folder, folder, visit));
  if (generation_ > generation) co_return Result<void>();  // a later call has finished first
  generation_ = generation;
  policies_ = std::move(policies);
  co_return Result<void>();
}

Task<std::optional<VersioningPolicy>> PolicyCache::find(const Context& context,
                                                        const std::string& key) {
  std::optional<VersioningPolicy> policy;
  if (is_empty()) co_return policy;
  GODWIT_CO_CHECK(co_await refresh(context));
  for (const std::string& name : policy_keys_of(key)) {
    const auto found = policies_.find(name);
    if (found == policies_.end()) continue;
    // A bucket overrides a bucket that spans the whole group, but cannot lift its object lock.
    VersioningPolicy inner = found->second;
    if (policy && inner.retention.mode == RetentionMode::none) inner.retention = policy->retention;
    const bool overrides = inner.state != Versioning::off && !(policy && policy->has_lock);
    if (!policy || overrides || inner.has_lock) policy = inner;
  }
  co_return policy;
}

Task<bool> PolicyCache::is_versioned(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const std::optional<VersioningPolicy> policy, co_await find(context, key));
  co_return policy.value_or(VersioningPolicy()).state != Versioning::off;
}

Task<bool> PolicyCache::has_versioned_below(const Context& context, const std::string& prefix) {
  GODWIT_CO_TRY(const bool is_inside, co_await is_versioned(context, prefix + "*"));
  if (is_inside || prefix.contains('/')) co_return is_inside;
  // The buckets whose names start with `prefix`.
  const std::string first = policy_key(prefix + "/");
  co_return std::ranges::any_of(policies_, [&first](const auto& bucket) {
    return bucket.first.starts_with(first) && bucket.second.state != Versioning::off;
  });
}

}  // namespace godwit::replica
