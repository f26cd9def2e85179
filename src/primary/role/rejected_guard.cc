#include "primary/role/rejected_guard.h"

#include <vector>

namespace godwit::primary {

Task<void> check_not_rejected(const Context& context, group::ReplicaSet& replicas,
                              const group::Member& primary, const std::string& key) {
  replica::RejectedKeys& rejected = primary.replica->applier().rejected();
  Result<void> known = co_await rejected.check_known(key);
  if (known) co_return known;
  for (group::Follower* const follower : replicas.followers_of(primary)) {
    const catalog::FeedEntry* const offer = follower->queue().find(key);
    if (offer == nullptr || replicas.is_unavailable(follower->peer())) continue;
    if (!rejected.take_attempt(*offer)) break;
    replicas.failures().report({"copy a rejected object yet", primary.name()},
                               co_await follower->retry(context, key));
    co_return co_await rejected.check_known(key);
  }
  co_return known;
}

Task<void> check_not_rejected(const Context& context, group::ReplicaSet& replicas,
                              const group::Member& primary, const replica::ClientWrite& write) {
  std::vector<std::string> keys;
  if (replica::is_any<replica::DeleteBucket>(write.operation)) {
    keys = primary.replica->applier().rejected().below(write.key);
  } else if (write.options.expected || needs_history(write.operation)) {
    keys = {write.key};
  }
  for (const std::string& key : keys)
    GODWIT_CO_CHECK(co_await check_not_rejected(context, replicas, primary, key));
  co_return Result<void>();
}

}  // namespace godwit::primary
