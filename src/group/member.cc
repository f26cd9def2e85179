#include "group/member.h"

#include "replica/archive.h"

namespace godwit::group {

Task<bool> is_rejected_object(const Context& context, const Member& member,
                              const std::string& name) {
  const std::string key = name.substr(name.find('/') + 1);
  const auto matches = [&](const catalog::Dot& dot) {
    return replica::archive_key(dot, key).ends_with("/" + name);
  };
  // An object that the store rejects is archived before the catalog commit, so check pending too.
  const auto& pending = member.replica->status().pending;
  if (pending.contains(key) && matches(*pending.at(key).stored_dot)) co_return true;
  if (member.replica->self().refused == 0) co_return false;
  GODWIT_CO_TRY(const catalog::FeedEntry entry, co_await member.replica->read_key(context, key));
  if (entry.stored.gap != catalog::Gap::refused) co_return false;
  co_return entry.record.versions.size() == 1 && matches(entry.record.versions.front().dot);
}

asio::awaitable<void> refresh_conflicts(const Context& context, Member& member, Duration timeout) {
  const std::uint64_t archived = member.replica->status().archived + member.replica->self().refused;
  if (member.conflicts_as_of == archived) co_return;
  const Context bounded = context.with_timeout(timeout);
  auto names = co_await replica::archived_names(bounded, member.replica->store());
  if (!names) co_return;
  std::vector<std::string> unresolved;
  for (std::string& name : *names) {
    const auto is_rejected = co_await is_rejected_object(context, member, name);
    if (!is_rejected.value_or(false)) unresolved.push_back(std::move(name));
  }
  member.conflicts = std::move(unresolved);
  member.conflicts_as_of = archived;
}

}  // namespace godwit::group
