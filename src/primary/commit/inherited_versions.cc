#include "primary/commit/inherited_versions.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "primary/role/write_fence.h"

namespace godwit::primary {
namespace {

/// Returns true if `theirs` would win over `ours` by its epoch, without having replaced `ours`.
bool is_rival(const catalog::Record& theirs, const catalog::Record& ours) {
  const auto is_replaced = [&theirs](const catalog::Version& version) {
    return theirs.context.covers(version.dot) && !holds(theirs.hidden, version.dot);
  };
  const bool is_successor =
      !ours.versions.empty() && std::ranges::all_of(ours.versions, is_replaced);
  return !is_successor && predates(ours, epoch_of(theirs));
}

}  // namespace

Task<void> InheritedVersions::secure(const Context& context, Member& primary,
                                     const std::string& key) {
  if (!gate_.is_enabled()) co_return Result<void>();
  GODWIT_CO_TRY(const bool needs_rewrite, co_await is_contested(context, primary, key));
  if (!needs_rewrite) co_return Result<void>();
  node_.world.mark("an inherited version is written again");
  const auto rewritten = co_await rewrite(context, primary, key);
  if (rewritten) co_return Result<void>();
  if (context.cancel().cancelled()) co_return context.check();
  co_return fail(Error(Code::unavailable, "cannot commit a version from an earlier epoch: " +
                                              rewritten.error().message())
                     .caused_by(rewritten.error()));
}

/// Returns true if a store that the primary does not query may hold a write of `key` that has a
/// later epoch than the key's current state, and that was made without knowledge of that state.
Task<bool> InheritedVersions::is_contested(const Context& context, const Member& primary,
                                           const std::string& key) {
  const std::uint32_t epoch = node_.role.epoch();
  const auto has_epoch_since = [epoch](std::uint32_t written) {
    return std::max(written, catalog::kFirstEpoch) + 1 < epoch;
  };
  // A switchover leaves no write behind.
  const bool has_failed_over = node_.role.state().failovers.last != WallTime();
  if (!has_failed_over || !has_epoch_since(catalog::kFirstEpoch)) co_return false;
  const std::vector<const replica::Peer*> unqueried = takeover_.unqueried();
  if (unqueried.empty()) co_return false;
  GODWIT_CO_TRY(const catalog::KeyState state,
                co_await primary.replica->committed_state(context, key));
  if (state.position == 0 || !has_epoch_since(epoch_of(state.record))) co_return false;
  // An object that is missing from the store cannot be rewritten, and must not become a delete.
  if (state.stored.gap != catalog::Gap::none && !state.stored.is_hole()) co_return false;
  ReplicaSet& replicas = node_.group.replicas();
  for (const replica::Peer* const peer : unqueried) {
    if (peer == primary.replica.get()) continue;  // `primary` was replaced during the call
    if (const auto member = replicas.find(peer->name());
        member && !(*member)->replica->has_remote_catalog()) {
      // A catalog in data_dir is readable even if its store is lost.
      GODWIT_CO_TRY(const catalog::Record theirs, co_await (*member)->replica->record_of(
                                                      context, key, replica::Pending::included));
      if (is_rival(theirs, state.record)) co_return true;
      continue;
    }
    const bool has_seen_state = state.position <= group::applied_position(replicas, primary, *peer);
    const catalog::FeedEntry* const queued = replicas.follower(primary, *peer).queue().find(key);
    if (!has_seen_state || (queued != nullptr && is_rival(queued->record, state.record)))
      co_return true;
  }
  co_return false;
}

/// Writes the key's object again, or deletes an absent key again, and waits for the commit.

Task<Receipt> InheritedVersions::rewrite(const Context& context, Member& primary,
                                         const std::string& key) {
  GODWIT_CO_CHECK(co_await gate_.admit_write(context, primary, node_.group.options().mode));
  const auto older = replica::parse_version_key(key);
  const WriteParams options;
  group::ClientWrite write{.key = older ? older->key : key,
                           .operation = replica::Rewrite{older ? older->id : ""},
                           .options = options};
  if (node_.role.blocks_writes() || primary.replica->is_target()) co_return fail(primary_changed());
  const WriteFence fence(node_, lease_, write, kNoDeadline);
  const PrimaryRole::WriteInFlight in_flight(node_.role, write);
  co_return co_await committer_.write(context, primary, write);
}

}  // namespace godwit::primary
