#include "primary/commit/committer.h"

#include <algorithm>
#include <utility>

namespace godwit::primary {
namespace {

/// How long a protection waits for a target before the targets are recorded as behind.
constexpr Duration kProtectionTimeout = std::chrono::seconds(2);

/// Limits of the search for the uncommitted writes of an earlier process.
constexpr std::size_t kFailurePageSize = 1000;
constexpr int kMaxFailurePages = 10;

constexpr std::size_t kMinEvictionSize = 1024;

}  // namespace

Task<Receipt> Committer::write(const Context& context, Member& primary, group::ClientWrite& write) {
  const std::vector<Member*> order{&primary};
  const bool is_listed = commits_.is_enabled() && catalog::kind_of(write.key).is_user_data;
  const auto entry = is_listed ? unconfirmed_.try_emplace(write.key).first : unconfirmed_.end();
  if (is_listed) ++entry->second.writers;
  Result<Receipt> written = co_await node_.group.writes().write_to(context, order, write);
  if (is_listed) {
    Unconfirmed& state = entry->second;
    GODWIT_ASSERT(state.writers > 0);
    // The write's row may not have reached the change feed yet.
    if (!written && written.error().outcome() != Outcome::not_applied) {
      state.failed =
          std::max(primary.replica->self().last + 1, HybridTime::at(node_.world.wall_now()).value);
    }
    if (--state.writers == 0 && state.failed == 0) unconfirmed_.erase(entry);
    if (unconfirmed_.size() >= next_eviction_) forget_committed(primary);
  }

  const bool is_shared = commits_.is_enabled() && write.options.mode != Mode::async;
  if (!written || is_shared || !write.is_protection()) co_return written;
  Result<void> committed = co_await commit(context, primary, write.key);
  if (!committed) co_return fail(std::move(committed).error().with(Outcome::unknown));
  co_return written;
}

Task<void> Committer::commit(const Context& context, const Member& primary,
                             const std::string& key) {
  GODWIT_CO_CHECK(co_await commits_.track(context, primary, key, replicate(context, primary, key)));
  co_return Result<void>();
}

Task<Receipt> Committer::replicate(const Context& context, const Member& primary,
                                   const std::string& key) {
  group::WritePath& writes = node_.group.writes();
  if (commits_.is_enabled()) co_return co_await writes.resend(context, primary, key);
  const group::Voters voters = commits_.voters(primary);
  const auto is_lost = [this](const replica::Peer* target) { return members_.is_lost(*target); };
  if (!std::ranges::all_of(voters.targets, is_lost)) {
    const Context limited = context.with_timeout(kProtectionTimeout);
    Result<Receipt> sent = co_await writes.resend(limited, primary, key);
    if (sent || !context.check()) co_return sent;
  }
  // The write must be durable here, since no other store holds it.
  GODWIT_CO_CHECK(co_await primary.replica->read_key(context, key));
  GODWIT_CO_CHECK(co_await members_.drop_all(context));
  co_return Receipt();
}

Task<std::vector<std::string>> Committer::unconfirmed(const Context& context, const Member& primary,
                                                      const std::string& first,
                                                      const std::string& last) {
  if (epoch_ != node_.role.epoch())
    GODWIT_CO_CHECK(co_await find_earlier_failures(context, primary));
  std::vector<std::string> keys;
  for (auto entry = unconfirmed_.lower_bound(first);
       entry != unconfirmed_.end() && entry->first <= last; ++entry) {
    keys.push_back(entry->first);
  }
  co_return keys;
}

/// Adds the tentative writes that the primary made before this process or this epoch began.
Task<void> Committer::find_earlier_failures(const Context& context, const Member& primary) {
  const std::uint32_t epoch = node_.role.epoch();
  catalog::FeedPage page{.end = commits_.committed_position(primary)};
  page.is_last = page.end >= primary.replica->self().last;
  for (int pages = 0; !page.is_last && pages < kMaxFailurePages; ++pages) {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_TRY(page, co_await primary.replica->read_feed(context, page.end, kFailurePageSize));
    for (const catalog::FeedEntry& row : page.offers) {
      if (!row.own || !row.own->is_tentative()) continue;
      catalog::FeedPosition& failed =
          unconfirmed_[std::string(catalog::client_key_of(row.key))].failed;
      failed = std::max(failed, row.position);
    }
  }
  epoch_ = epoch;
  co_return Result<void>();
}

void Committer::forget_committed(const Member& primary) {
  const catalog::FeedPosition committed = commits_.committed_position(primary);
  std::erase_if(unconfirmed_, [committed](const auto& entry) {
    return entry.second.writers == 0 && entry.second.failed <= committed;
  });
  next_eviction_ = std::max(2 * unconfirmed_.size(), kMinEvictionSize);
}

}  // namespace godwit::primary
