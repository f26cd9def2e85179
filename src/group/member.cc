#include "group/member.h"

#include "replica/archive.h"

namespace godwit::group {

asio::awaitable<void> refresh_conflicts(const Context& context, Member& member, Duration timeout) {
  const std::uint64_t archived = member.replica->status().archived;
  if (member.conflicts_as_of == archived) co_return;
  const Context bounded = context.with_timeout(timeout);
  auto names = co_await replica::archived_names(bounded, member.replica->store());
  if (!names) co_return;
  member.conflicts = *std::move(names);
  member.conflicts_as_of = archived;
}

}  // namespace godwit::group
