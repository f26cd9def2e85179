#include "primary/commit/rollback.h"

#include <algorithm>
#include <utility>

#include "primary/role/write_fence.h"
#include "replica/format/cut_record.h"
#include "replica/format/marker.h"
#include "replica/format/origin.h"
#include "replica/format/protection_record.h"
#include "replica/format/version_attributes.h"

namespace godwit::primary {
namespace {

constexpr Duration kWitnessTimeout = std::chrono::seconds(2);

std::uint32_t epoch_of_write(const catalog::FeedEntry& row) {
  return std::max(epoch_of(row.record), catalog::kFirstEpoch);
}

/// Returns the primary's row of `key`, whose context covers all writes that the primary has seen.
Task<catalog::Entry> row_at_primary(const Context& context, const Member& primary,
                                    const std::string& key) {
  const catalog::VersionVector clock = primary.replica->self().clock;
  GODWIT_CO_TRY(catalog::Entry own, co_await primary.replica->entry_of(context, key));
  own.record.context.join(clock);
  co_return own;
}

/// Returns true if `row` has a put or a delete that `own` has not seen.
bool has_unseen_write(const catalog::FeedEntry& row, const catalog::Record& own) {
  const auto is_unseen = [&own](const catalog::Dot& write) { return !own.context.covers(write); };
  return is_news(row.record, own) || (row.own && is_unseen(row.own->id)) ||
         std::ranges::any_of(row.record.versions, is_unseen, &catalog::Version::dot);
}

/// Returns true if a store has made the change in `row` without a client, by importing an external
/// change, repairing a key or keeping a replaced version. A target gives such a write the first
/// epoch at any time.
bool is_work_of_a_store(const LocalNode& node, const replica::Peer& peer,
                        const catalog::FeedEntry& row, const catalog::Record& own) {
  if (row.own) return false;
  const bool is_object = catalog::kind_of(row.key).is_user_data;
  if (is_object && replica::overtakes_cuts(row)) return true;  // an external put
  const auto& versions = row.record.versions;
  const auto is_author = [&](const replica::Peer* store) {
    const catalog::ReplicaId id = store->self().id;
    if (versions.empty()) return row.record.context.of(id) > own.context.of(id);
    return std::ranges::any_of(versions, [id](const auto& put) { return put.dot.replica == id; });
  };
  // A store marks its clients' writes, but a delete does not name its author for certain.
  const bool imports_deletes = is_object && node.group.options().detection.propagate_deletes;
  if ((!versions.empty() || imports_deletes) && is_author(&peer)) return true;
  // The primary has seen all writes that a settled target once made for clients.
  const GroupState& state = node.role.state();
  return std::ranges::any_of(node.group.replicas().peers(), [&](const replica::Peer* store) {
    const MemberState& member = state.member(store->name());
    return member.name != state.primary && member.is_in_sync() && !member.is_unmerged &&
           is_author(store);
  });
}

/// Returns true if the leftover `row` is a write of `peer` that needed a target, and the primary
/// has read all other stores without finding it. After a second failover, `may_lack_commits` cannot
/// tell this, because it waits for `peer` as for any target.
bool has_reached_no_target(const LocalNode& node, Takeover& takeover, const replica::Peer& peer,
                           const catalog::FeedEntry& row) {
  const GroupState& state = node.role.state();
  if (!row.own || !row.own->is_tentative() || predates(row.record, state.forced_epoch))
    return false;
  const std::vector<replica::Peer*> unmerged = takeover.unmerged();
  if (unmerged.size() != 1 || unmerged.front() != &peer) return false;
  return std::ranges::all_of(state.members, [&node](const MemberState& member) {
    return node.group.replicas().peer(member.name) != nullptr;
  });
}

/// Returns true if the leftover `row` of the former primary `peer` needed a target, and each target
/// that the takeover is still reading confirms that it has neither that write nor any other write
/// of the row that the primary's record `own` has not seen. Any doubt or error returns false.
asio::awaitable<bool> is_denied_by_targets(const Context& context, const LocalNode& node,
                                           PrimaryLease& lease, Takeover& takeover,
                                           const replica::Peer& peer, const catalog::FeedEntry& row,
                                           const catalog::Record& own) {
  const GroupState state = node.role.state();
  if (!row.own || !row.own->is_tentative() || !takeover.may_be_committed(row)) co_return false;
  const MemberState& author = state.member(peer.name());
  if (!author.is_former || takeover.is_forced()) co_return false;
  // A former primary can be the only holder of a commit that it has inherited, but not of its own.
  if (author.is_unmerged && predates(row.record, state.epoch - 1)) co_return false;
  // A target may hold an older version in another row, as its key's current version.
  if (catalog::kind_of(row.key).is_in_history) co_return false;
  ReplicaSet& replicas = node.group.replicas();
  for (const MemberState& member : state.members) {
    if (!member.is_unmerged || member.name == author.name) continue;
    replica::Peer* const target = replicas.peer(member.name);
    if (target == nullptr || !target->has_synced() || replicas.is_unavailable(*target))
      co_return false;
    // Until a node learns of this epoch, it may still acknowledge the write.
    const NodeView view = lease.node_of(member.name);
    if (!view.is_reachable || !view.knows_epoch) co_return false;
    const Context limited = context.with_timeout(kWitnessTimeout);
    const auto theirs = co_await target->read_key(limited, row.key);
    if (!theirs || theirs->record.context.covers(row.own->id) || has_unseen_write(*theirs, own))
      co_return false;
  }
  co_return node.role.epoch() == state.epoch && !takeover.is_forced();
}

/// Returns the marked row of the put that a target has copied as `copy`, if the primary still has
/// that row queued from another store, or else null. The row is valid until the caller suspends.
const catalog::FeedEntry* queued_original_of(ReplicaSet& replicas, const Member& primary,
                                             const catalog::FeedEntry& copy) {
  if (copy.record.versions.size() != 1) return nullptr;
  for (const replica::Peer* const store : replicas.peers()) {
    if (store == primary.replica.get()) continue;
    const catalog::FeedEntry* const row = replicas.follower(primary, *store).queue().find(copy.key);
    if (row != nullptr && row->own && row->own->id == copy.record.versions.front().dot) return row;
  }
  return nullptr;
}

/// Returns true for all protections but locks, which `replay_lock` writes without a target.
bool always_needs_target(std::string_view key) {
  return catalog::is_protection(key) &&
         !key.substr(catalog::kSystemKeys.size()).starts_with("locks/");
}

/// Returns true if `row` is a put that only `peer` holds, a store that the markers showed as
/// behind. A commit leaves two copies, so the put has failed, or a process whose tombstones are
/// lost has deleted the object. An unreachable, incomplete or removed store may have a copy.
asio::awaitable<bool> is_sole_copy(const Context& context, const LocalNode& node,
                                   const replica::Peer& peer, const catalog::FeedEntry& row) {
  ReplicaSet& replicas = node.group.replicas();
  const std::vector<MemberState> members = node.role.state().members;
  const bool has_spares = replicas.options().mode == Mode::semi_sync && members.size() > 2 &&
                          replicas.options().on_insufficient_acks == OnInsufficientAcks::fail;
  const bool is_plain_put = catalog::kind_of(row.key).is_user_data &&
                            !row.record.versions.empty() && labelled(row.record) == nullptr;
  if (!has_spares || !is_plain_put ||
      std::ranges::count(replicas.roles().outdated, peer.name()) == 0)
    co_return false;
  for (const MemberState& member : members) {
    if (member.name == peer.name()) continue;
    const Member* const other = replicas.find(member.name).value_or(nullptr);
    if (other == nullptr || !other->is_marked_complete() ||
        replicas.is_unavailable(*other->replica))
      co_return false;
    const Context limited = context.with_timeout(kWitnessTimeout);
    const auto object = co_await other->replica->store().head(limited, row.key);
    if (object || object.error().code() != Code::not_found) co_return false;
  }
  co_return true;
}

/// Returns the changes of `peer` that belong together with `offer`, in the order of their steps.
Task<std::vector<catalog::FeedEntry>> related_rows(const Context& context, const Member& primary,
                                                   replica::Peer& peer,
                                                   const catalog::FeedEntry& offer) {
  const std::string key(catalog::client_key_of(offer.key));
  GODWIT_CO_TRY(const bool is_versioned, co_await primary.replica->is_versioned(context, key));
  if (!is_versioned && key == offer.key && labelled(offer.record) == nullptr)
    co_return std::vector{offer};
  // Read the key first, so that the history has every row that the key depends on.
  GODWIT_CO_TRY(catalog::FeedEntry current, co_await peer.read_key(context, key));
  GODWIT_CO_TRY(auto rows, co_await primary.replica->applier().missing_history(context, peer, key));
  if (key != offer.key && std::ranges::count(rows, offer.key, &catalog::FeedEntry::key) == 0)
    rows.push_back(offer);
  rows.push_back(std::move(current));
  std::erase_if(rows, [](const catalog::FeedEntry& row) { return row.position == 0; });
  co_return rows;
}

/// Sets aside a version that is locked at `peer`, if the primary has deleted it. The primary's
/// delete has seen the version, and so would remove the last copy without a conflict.
Task<void> keep_locked_version(const Context& context, const Member& primary, replica::Peer& peer,
                               const replica::LockSubject& locked) {
  const std::string older = replica::version_key(locked.key, locked.version);
  GODWIT_CO_TRY(const catalog::Entry own, co_await primary.replica->entry_of(context, older));
  if (own.position == 0 || !own.record.versions.empty()) co_return Result<void>();
  GODWIT_CO_TRY(catalog::FeedEntry row, co_await peer.read_key(context, older));
  if (row.record.versions.empty()) {
    GODWIT_CO_TRY(row, co_await peer.read_key(context, locked.key));
    const auto is_locked = [&](const catalog::Version& version) {
      return replica::version_id(version) == locked.version;
    };
    if (std::ranges::none_of(row.record.versions, is_locked)) co_return Result<void>();
  }
  const auto source = replica::Fetcher::Source::of(peer, row);
  co_return co_await primary.replica->applier().set_aside(context, row,
                                                          replica::Acknowledged::possibly, source);
}

/// Returns false for a delete, and for a replaced version that only `keep_versions` has kept.
bool has_body_to_review(const catalog::FeedEntry& row) {
  if (catalog::kind_of(row.key).is_in_history) return labelled(row.record) != nullptr;
  return !row.record.versions.empty();
}

/// Returns true if `row` makes a version current that a client has deleted in a later epoch.
Task<bool> revives_deleted_version(const Context& context, const Member& primary,
                                   const catalog::FeedEntry& row) {
  const catalog::Version* const version = labelled(row.record);
  if (version == nullptr || !catalog::kind_of(row.key).is_user_data) co_return false;
  const std::string name = replica::version_key(row.key, replica::version_id(*version));
  GODWIT_CO_TRY(const catalog::Entry copy, co_await primary.replica->entry_of(context, name));
  co_return copy.record.versions.empty() &&
      replica::last_change(copy.record).epoch > epoch_of_write(row);
}

/// Sets `row` aside. Errors: those of the stores, with Reason::key_rejected if `peer` keeps
/// refusing to give this one body while it serves another.
Task<void> set_leftover_aside(const Context& context, const Member& primary, replica::Peer& peer,
                              const catalog::FeedEntry& row, replica::Acknowledged acknowledged) {
  constexpr int kMaxRefusals = 3;
  const auto source = replica::Fetcher::Source::of(peer, row);
  const GetOptions whole;
  for (int refusals = 1;; ++refusals) {
    auto kept = co_await primary.replica->applier().set_aside(context, row, acknowledged, source);
    if (kept || !replica::is_refusal(kept.error()) ||
        primary.replica->cuts().core().is_own(kept.error()))
      co_return kept;
    if (!co_await peer.store().get(context, replica::kMarkerKey, whole)) co_return kept;
    if (refusals == kMaxRefusals)
      co_return fail(std::move(kept).error().with(Reason::key_rejected));
  }
}

}  // namespace

Task<replica::Applied> Rollback::judge(const Context& context, Member& primary, replica::Peer& peer,
                                       const catalog::FeedEntry& offer) {
  if (epoch_of(offer.record) > node_.role.epoch()) {
    // This primary has been replaced. The new state tells whether its leftovers need a review.
    co_await lease_.refresh(context, peer.name());
    // The store must first close its timeline, or its last state would mix two epochs.
    if (primary.replica->is_target())
      co_return fail(Code::cancelled, "the change must wait for its cut");
    co_return co_await primary.replica->applier().apply(context, peer, offer);
  }
  GODWIT_CO_TRY(Rows rows, co_await related_rows(context, primary, peer, offer));
  GODWIT_CO_TRY(Rows leftovers, co_await leftovers_in(context, primary, peer, rows));
  GODWIT_CO_TRY(leftovers, co_await unwanted(context, primary, peer, leftovers));
  if (leftovers.empty()) co_return co_await apply_all(context, primary, peer, rows);

  const std::string key(catalog::client_key_of(offer.key));
  const std::string bucket = key.substr(0, key.find('/'));
  GODWIT_CO_TRY(const auto bucket_lock, co_await executor_.buckets().share(context, bucket));
  GODWIT_CO_TRY(const auto key_lock, co_await executor_.lock_history(context, key));
  GODWIT_CO_TRY(const bool has_commits, co_await fetch_commits(context, primary, peer, offer.key));
  GODWIT_CO_TRY(leftovers, co_await leftovers_in(context, primary, peer, leftovers));
  bool stands_in = false;
  if (!has_commits && !leftovers.empty()) {
    GODWIT_CO_TRY(stands_in, co_await may_stand_in(context, primary, leftovers));
  }
  if (stands_in) stands_in = !co_await is_sole_copy(context, node_, peer, leftovers.back());
  if (stands_in) {
    node_.world.mark("a returning store stands in for a lost target");
  } else {
    for (const catalog::FeedEntry& row : leftovers) {
      const bool has_failed = has_reached_no_target(node_, takeover_, peer, row);
      if (!has_commits || (may_be_lost_protection(row) && !has_failed))
        GODWIT_CO_CHECK(co_await replay_lock(context, primary, peer, row));
    }
    GODWIT_CO_CHECK(co_await roll_back(context, primary, peer, leftovers));
  }
  co_return co_await apply_all(context, primary, peer, rows);
}

/// Returns the leftovers of clients among the `rows` of `peer`.
Task<Rollback::Rows> Rollback::leftovers_in(const Context& context, const Member& primary,
                                            const replica::Peer& peer, const Rows& rows) const {
  Rows leftovers;
  if (takeover_.merges(primary, peer)) co_return leftovers;
  for (const catalog::FeedEntry& row : rows) {
    if (!predates(row.record, node_.role.epoch())) continue;
    // No reader finds a part without the record that names it.
    if (catalog::is_add_only(row.key) || catalog::kind_of(row.key).has_draft) continue;
    if (primary.claimed_epoch == node_.role.epoch())
      GODWIT_CO_CHECK(co_await takeover_.rebuild_key(context, row.key));
    GODWIT_CO_TRY(const catalog::Entry own, co_await row_at_primary(context, primary, row.key));
    // An object that another program has removed cannot be written again.
    if (own.stored.is_removed() || !has_unseen_write(row, own.record)) continue;
    if (!is_work_of_a_store(node_, peer, row, own.record)) leftovers.push_back(row);
  }
  co_return leftovers;
}

/// Returns the `leftovers` of `peer` that the takeover does not take.
Task<Rollback::Rows> Rollback::unwanted(const Context& context, const Member& primary,
                                        const replica::Peer& peer, const Rows& leftovers) {
  Rows rest;
  for (const catalog::FeedEntry& row : leftovers) {
    GODWIT_CO_TRY(const catalog::Entry own, co_await row_at_primary(context, primary, row.key));
    if (takeover_.takes(peer, row, own.record.context)) {
      GODWIT_CO_TRY(const bool is_too_late, co_await is_contradicted(context, primary, row));
      // A merge would hide such a protection without a replay or a review.
      const bool is_hidden =
          catalog::is_protection(row.key) && predates(row.record, epoch_of(own.record));
      const bool is_sole = co_await is_sole_copy(context, node_, peer, row);
      if (!is_too_late && !is_hidden && !is_sole) continue;
    }
    rest.push_back(row);
  }
  co_return rest;
}

/// Copies what the takeover has yet to take of `key` and its history, because a rollback would
/// defeat those writes too. Returns false if a lost store may have committed a write of `peer`.
Task<bool> Rollback::fetch_commits(const Context& context, Member& primary,
                                   const replica::Peer& peer, const std::string& key) {
  bool has_commits = !takeover_.is_forced();
  const std::vector<replica::Peer*> sources = takeover_.sources_of(key);
  for (replica::Peer* const source : sources) {
    const bool is_needed = source != &peer && node_.role.state().member(source->name()).is_unmerged;
    const NodeView node = lease_.node_of(source->name());
    if (!node.is_reachable) {
      has_commits = has_commits && !is_needed;
      continue;
    }
    if (!node.knows_epoch)
      co_return fail(Code::unavailable, source->name() + " has not learned of the new primary");
    const Context limited = context.with_timeout(kWitnessTimeout);
    GODWIT_CO_TRY(const catalog::FeedEntry theirs, co_await source->read_key(limited, key));
    GODWIT_CO_TRY(Rows rows, co_await related_rows(context, primary, *source, theirs));
    GODWIT_CO_TRY(const Rows leftovers, co_await leftovers_in(context, primary, *source, rows));
    GODWIT_CO_TRY(const Rows rest, co_await unwanted(context, primary, *source, leftovers));
    // The catalog of a lost store still tells whether the store had anything to give.
    if (node_.group.replicas().is_unavailable(*source)) {
      has_commits = has_commits && rest.size() == leftovers.size();
      continue;
    }
    std::erase_if(rows, [&rest](const catalog::FeedEntry& row) {
      return row.position == 0 || std::ranges::count(rest, row.key, &catalog::FeedEntry::key) > 0;
    });
    GODWIT_CO_CHECK(co_await apply_all(context, primary, *source, rows));
  }
  co_return has_commits;
}

/// Returns true if the `leftovers` of one key replace the copies of a lost target. They may also be
/// the steps of a failed request, and so take effect together, and only if nothing has followed.
Task<bool> Rollback::may_stand_in(const Context& context, const Member& primary,
                                  const Rows& leftovers) {
  const std::string key(catalog::client_key_of(leftovers.front().key));
  GODWIT_CO_TRY(const catalog::Entry current, co_await primary.replica->entry_of(context, key));
  for (const catalog::FeedEntry& row : leftovers) {
    if (!takeover_.may_be_committed(row)) co_return false;
    GODWIT_CO_TRY(const catalog::Entry own, co_await primary.replica->entry_of(context, row.key));
    if (std::max(epoch_of(own.record), epoch_of(current.record)) > epoch_of_write(row))
      co_return false;
    GODWIT_CO_TRY(const bool is_too_late, co_await is_contradicted(context, primary, row));
    if (is_too_late) co_return false;
    if (!row.record.versions.empty()) continue;
    GODWIT_CO_TRY(const bool is_needed, co_await protects_objects(context, primary, row.key));
    if (is_needed) co_return false;
  }
  co_return true;
}

/// Returns true if a later epoch, which did not wait for `row`, has deleted or created the row's
/// bucket, has deleted the version that `row` makes current, or has locked the one that it deletes.
Task<bool> Rollback::is_contradicted(const Context& context, const Member& primary,
                                     const catalog::FeedEntry& row) {
  const std::uint32_t epoch = epoch_of_write(row);
  const std::string key(catalog::client_key_of(row.key));
  const auto older = replica::parse_version_key(row.key);
  // A version that a target has kept has the first epoch, whatever the age of its bucket.
  if (older && !row.own) co_return false;
  if (row.record.versions.empty()) {
    if (!older) co_return false;
    const std::string name = attribute_key(replica::Attribute::lock, key, older->written);
    GODWIT_CO_TRY(const catalog::Entry lock, co_await primary.replica->entry_of(context, name));
    co_return !lock.record.versions.empty() && epoch_of(lock.record) > epoch;
  }
  GODWIT_CO_TRY(const bool is_versioned, co_await primary.replica->is_versioned(context, key));
  const catalog::Version* const version = labelled(row.record);
  if (is_versioned && !older && version != nullptr) {
    const std::string name = replica::version_key(key, replica::version_id(*version));
    GODWIT_CO_TRY(const catalog::Entry copy, co_await primary.replica->entry_of(context, name));
    if (copy.record.versions.empty() && epoch_of(copy.record) > epoch) co_return true;
  }
  co_return co_await executor_.buckets().has_changed_since(context, primary, key, epoch);
}

/// Returns false if `row` needed a target, and the primary has all that any target acknowledged.
bool Rollback::may_be_acknowledged(const catalog::FeedEntry& row) const {
  return node_.group.options().mode == Mode::async || node_.role.state().may_lack_commits ||
         !row.own || !row.own->is_tentative();
}

/// Returns true if the protection in `row` may have been acknowledged although the takeover has not
/// found it. Unlike other writes, a protection needs a target in `async` mode too.
bool Rollback::may_be_lost_protection(const catalog::FeedEntry& row) const {
  if (row.own && !row.own->is_tentative()) return true;
  return node_.role.state().may_lack_commits && (!row.own || !takeover_.may_be_committed(row));
}

/// Tightens a version's lock if `row` is a lock record that protects the version. The write is
/// firm, so that the next primary replays it in turn.
Task<void> Rollback::replay_lock(const Context& context, Member& primary, replica::Peer& peer,
                                 const catalog::FeedEntry& row) {
  const catalog::Version* const record = chosen(node_.group.options().policy, row.record.versions);
  if (!catalog::is_protection(row.key) || record == nullptr || !record->content)
    co_return Result<void>();
  const auto subject = replica::parse_lock_subject(record->content->value);
  if (!subject) co_return Result<void>();
  GODWIT_CO_TRY(const ObjectLock lock, replica::parse_lock_record(record->content->value));
  if (replica::check_removable(lock, {}, node_.world.wall_now())) co_return Result<void>();

  GODWIT_CO_CHECK(co_await fetch_commits(context, primary, peer, subject->key));
  const replica::TightenLock tighten{subject->version, lock};
  const Result<void> written =
      co_await write(context, primary, subject->key, tighten, catalog::Firmness::firm);
  if (replica::is_not_found(written))
    co_return co_await keep_locked_version(context, primary, peer, *subject);
  // A damaged record already forbids every delete, and `roll_back` lists the lock for review.
  if (!written && written.error().code() == Code::precondition_failed) co_return Result<void>();
  co_return written;
}

/// Sets the `leftovers` of `peer` aside, and makes the primary's state of their rows prevail.
Task<void> Rollback::roll_back(const Context& context, Member& primary, replica::Peer& peer,
                               const Rows& leftovers) {
  for (const catalog::FeedEntry& row : leftovers) {
    node_.world.mark("a former primary's write is rolled back");
    GODWIT_CO_TRY(const catalog::Entry own, co_await row_at_primary(context, primary, row.key));
    const bool has_lost =
        epoch_of(own.record) > epoch_of_write(row) && !is_news(row.record, own.record);
    const auto older = replica::parse_version_key(row.key);
    // A client has since deleted this very version.
    if (has_lost && older && own.record.versions.empty() &&
        replica::last_change(own.record).epoch > epoch_of_write(row))
      continue;
    auto acknowledged =
        may_be_acknowledged(row) ? replica::Acknowledged::possibly : replica::Acknowledged::never;
    if (acknowledged == replica::Acknowledged::possibly) {
      const bool has_failed =
          co_await is_denied_by_targets(context, node_, lease_, takeover_, peer, row, own.record);
      if (has_failed) acknowledged = replica::Acknowledged::never;
    }
    // A target's copy does not tell whether its write needed a target, but the original row does,
    // and most protections always need one. A deleted version is no loss.
    if (!row.own && takeover_.may_be_committed(row)) {
      GODWIT_CO_TRY(const bool is_deleted, co_await revives_deleted_version(context, primary, row));
      const auto* const original = queued_original_of(node_.group.replicas(), primary, row);
      const bool has_failed = original != nullptr
                                  ? !may_be_acknowledged(*original)
                                  : always_needs_target(row.key) && !may_be_lost_protection(row);
      if (is_deleted || has_failed) acknowledged = replica::Acknowledged::never;
    }
    const Result<void> kept =
        co_await set_leftover_aside(context, primary, peer, row, acknowledged);
    // One refused body must not keep its store from rejoining. If that store cannot read the body,
    // it keeps the object behind a hole until it can archive the object.
    const bool is_expendable = !may_be_acknowledged(row) || !has_body_to_review(row);
    const bool may_skip = !kept && (kept.error().reason() == Reason::key_rejected ||
                                    (is_expendable && replica::is_refusal(kept.error())));
    if (!kept && !may_skip) co_return kept;
    node_.group.replicas().failures().report({"archive a failed write", primary.name()}, kept);
    if (has_lost) continue;
    const std::string key(catalog::client_key_of(row.key));
    const replica::Rewrite rewrite{older ? older->id : ""};
    GODWIT_CO_CHECK(co_await write(context, primary, key, rewrite, catalog::Firmness::tentative));
  }
  co_return Result<void>();
}

/// Applies `rows`, about which the primary has decided, and returns the result of the last row.
Task<replica::Applied> Rollback::apply_all(const Context& context, Member& primary,
                                           replica::Peer& peer, const Rows& rows) {
  replica::Applied applied;
  for (const catalog::FeedEntry& row : rows) {
    if (primary.replica->is_target() || (row.own && node_.role.blocks_writes()))
      co_return fail(primary_changed());
    GODWIT_CO_TRY(applied, co_await primary.replica->applier().apply(context, peer, row,
                                                                     replica::KeyHistory::judged));
  }
  co_return applied;
}

/// Writes to the primary without a commit. If the primary fails first, its successor decides again.
Task<void> Rollback::write(const Context& context, Member& primary, std::string key,
                           replica::Operation operation, catalog::Firmness firmness) {
  if (node_.role.blocks_writes() || primary.replica->is_target()) co_return fail(primary_changed());
  const WriteParams options;
  group::ClientWrite request{.key = key, .operation = std::move(operation), .options = options};
  const WriteFence fence(node_, lease_, request, kNoDeadline);
  const PrimaryRole::WriteInFlight in_flight(node_.role, request);
  const replica::Replication replication{.firmness = firmness};
  GODWIT_CO_CHECK(co_await primary.replica->apply(context, request, replication));
  co_return Result<void>();
}

}  // namespace godwit::primary
