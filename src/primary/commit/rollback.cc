#include "primary/commit/rollback.h"

#include <algorithm>

#include <utility>

#include <fmt/format.h>
#include "primary/role/write_fence.h"
#include "replica/format/bucket_record.h"
#include "replica/format/version_attributes.h"

namespace godwit::primary {
namespace {

constexpr Duration kWitnessTimeout = std::chrono::seconds(2);
constexpr Duration kRetryInterval = std::chrono::seconds(1);

std::uint32_t epoch_of_write(const catalog::FeedEntry& row) {
  return std::max(epoch_of(row.record), catalog::kFirstEpoch);
}

bool is_bucket_setting(const std::string& key) {
  return key.starts_with(replica::bucket_key("")) || key.starts_with(replica::policy_key("/"));
}

/// Returns true if the primary's row has been written in a later epoch than `row`, and so prevails.
Task<bool> has_changed_since(const Context& context, const Member& primary,
                             const catalog::FeedEntry& row) {
  GODWIT_CO_TRY(const catalog::Entry own, co_await primary.replica->entry_of(context, row.key));
  co_return epoch_of(own.record) > epoch_of_write(row);
}

/// Returns true if `row` adds a marker or deletes a version, and a later epoch has written the key.
/// That write began from the committed history, which would have included `row`.
Task<bool> is_overtaken_delete(const Context& context, const Member& primary,
                               const catalog::FeedEntry& row) {
  const auto older = replica::parse_version_key(row.key);
  const catalog::Version* const version = labelled(row.record);
  if (!older || (version != nullptr && !replica::Label::of(*version).is_marker)) co_return false;
  GODWIT_CO_TRY(const catalog::Entry current,
                co_await primary.replica->entry_of(context, older->key));
  co_return epoch_of(current.record) > epoch_of_write(row);
}

/// Returns true if `row` holds a null version, and a later epoch has replaced or deleted the key's
/// null version.
Task<bool> is_replaced_null(const Context& context, const Member& primary,
                            const catalog::FeedEntry& row) {
  if (row.record.versions.empty()) co_return false;
  const catalog::Version& version = row.record.versions.back();
  const bool is_seen = catalog::kind_of(row.key).is_user_data || !version.label().empty();
  if (!is_seen || !replica::Label::of(version).is_null) co_return false;
  // Without versioning, that epoch's row of the key decides. If the row has not arrived yet, a
  // rollback would defeat it too, although it may hold an acknowledged put.
  const std::string client_key(catalog::client_key_of(row.key));
  GODWIT_CO_TRY(const bool is_versioned,
                co_await primary.replica->is_versioned(context, client_key));
  if (!is_versioned) co_return false;
  const std::string key = replica::version_key(client_key, replica::kAnyNullVersion);
  GODWIT_CO_TRY(const catalog::Entry tombstone, co_await primary.replica->entry_of(context, key));
  co_return epoch_of(tombstone.record) > epoch_of_write(row);
}

/// Returns true if a later primary has written `theirs` without having accepted the write in `row`,
/// as a rollback does. `own` is the current primary's state of the row.
bool was_passed_over(const catalog::FeedEntry& row, const catalog::FeedEntry& theirs,
                     const catalog::Record& own) {
  if (!theirs.own || epoch_of(theirs.record) <= epoch_of_write(row)) return false;
  return holds(theirs.record.hidden, row.own->id) || holds(own.versions, theirs.own->base);
}

/// Returns the changes of `former` that belong together with `offer`, in the order of their steps.
Task<std::vector<catalog::FeedEntry>> related_rows(const Context& context, const Member& primary,
                                                   replica::Peer& former,
                                                   const catalog::FeedEntry& offer) {
  const std::string key(catalog::client_key_of(offer.key));
  GODWIT_CO_TRY(const bool is_versioned, co_await primary.replica->is_versioned(context, key));
  if (!is_versioned && key == offer.key && labelled(offer.record) == nullptr)
    co_return std::vector{offer};
  // Read the key first, so that the history has every row that the key depends on.
  GODWIT_CO_TRY(catalog::FeedEntry current, co_await former.read_key(context, key));
  GODWIT_CO_TRY(auto rows,
                co_await primary.replica->applier().missing_history(context, former, key));
  if (key != offer.key && std::ranges::count(rows, offer.key, &catalog::FeedEntry::key) == 0)
    rows.push_back(offer);
  if (current.position != 0) rows.push_back(std::move(current));
  co_return rows;
}

/// Returns true if `row` would bring back a version that a later epoch has deleted, or delete a
/// version that a later epoch has locked.
Task<bool> defies_later_epoch(const Context& context, const Member& primary,
                              const catalog::FeedEntry& row) {
  const auto older = replica::parse_version_key(row.key);
  std::string key;
  if (older && row.record.versions.empty()) {
    key = attribute_key(replica::Attribute::lock, older->key, older->written);
  } else if (const catalog::Version* const version = labelled(row.record);
             version != nullptr && !older) {
    key = replica::version_key(row.key, replica::version_id(*version));
  } else {
    co_return false;
  }
  GODWIT_CO_TRY(const catalog::Entry entry, co_await primary.replica->entry_of(context, key));
  const bool is_contrary = entry.record.versions.empty() != row.record.versions.empty();
  co_return is_contrary&& epoch_of(entry.record) > epoch_of_write(row);
}

/// Returns true if a target's `row` would make a version current that a later epoch has deleted.
Task<bool> revives_version(const Context& context, const Member& primary,
                           const catalog::FeedEntry& row) {
  GODWIT_CO_TRY(const bool is_defiant, co_await defies_later_epoch(context, primary, row));
  if (!is_defiant) co_return false;
  GODWIT_CO_TRY(const auto own,
                co_await primary.replica->record_of(context, row.key, replica::Pending::left_out));
  co_return is_news(row.record, own);
}

/// Returns true if the newest entry in the history of `key` is not the current one.
Task<bool> hides_newest_version(const Context& context, const Member& primary,
                                const std::string& key) {
  const std::string prefix = std::string(replica::kHistoryKeys) + catalog::history_name(key, "");
  const auto listing = primary.replica->list({.prefix = prefix, .page_size = 1});
  GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
  co_return !page.empty() && !replica::Label::parse(page.front().label).is_latest;
}

}  // namespace

Task<replica::Applied> Rollback::judge(const Context& context, Member& primary,
                                       replica::Peer& former, const catalog::FeedEntry& offer) {
  replica::Applier& applier = primary.replica->applier();
  if (epoch_of(offer.record) > node_.role.epoch()) {
    // This primary has been replaced. The new state tells whether its leftovers need a review.
    co_await lease_.refresh(context, former.name());
    co_return co_await applier.apply(context, former, offer);
  }
  // A primary that is still being filled, or has lost its catalog, has no state to return to.
  if (primary.lacks_keys || primary.replica->readiness().is_rebuilding) {
    GODWIT_CO_TRY(auto rows, co_await related_rows(context, primary, former, offer));
    co_return co_await apply_all(context, primary, former, std::move(rows));
  }
  if (!offer.own) {
    // A target can finish its copy of a failed write long after the takeover. The older
    // versions that a target keeps by itself have the first epoch, whatever the age of their
    // bucket.
    if (catalog::kind_of(offer.key).is_user_data) {
      GODWIT_CO_TRY(const bool is_homeless, co_await lost_its_bucket(context, primary, offer));
      GODWIT_CO_TRY(const bool is_revival, co_await revives_version(context, primary, offer));
      if (is_homeless || is_revival) GODWIT_CO_CHECK(co_await undo(context, primary, offer));
    }
    co_return co_await applier.apply(context, former, offer);
  }
  GODWIT_CO_TRY(const bool is_leftover, co_await applier.is_leftover(context, former, offer));
  const std::string key(catalog::client_key_of(offer.key));
  GODWIT_CO_TRY(const bool is_versioned, co_await primary.replica->is_versioned(context, key));
  // An earlier call may have failed after it adopted the write, and before it settled the key.
  bool may_be_unsettled = is_versioned && !offer.own->is_tentative() && takeover_.may_miss_writes();
  if (is_versioned && !is_leftover && !may_be_unsettled) {
    GODWIT_CO_TRY(may_be_unsettled, co_await hides_newest_version(context, primary, key));
  }
  if (!is_leftover && !may_be_unsettled) co_return co_await applier.apply(context, former, offer);

  const std::string bucket = key.substr(0, key.find('/'));
  GODWIT_CO_TRY(const auto bucket_lock, co_await executor_.buckets().share(context, bucket));
  GODWIT_CO_TRY(const auto key_lock, co_await executor_.lock_history(context, key));
  GODWIT_CO_TRY(auto rows, co_await related_rows(context, primary, former, offer));
  GODWIT_CO_TRY(const std::vector<Verdict> verdicts,
                co_await verdicts_on(context, primary, former, rows));
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (verdicts[i] == Verdict::discard || verdicts[i] == Verdict::roll_back) {
      GODWIT_CO_CHECK(co_await undo(context, primary, rows[i]));
    } else if (verdicts[i] == Verdict::adopt && rows[i].key == key) {
      GODWIT_CO_TRY(const bool loses, co_await has_changed_since(context, primary, rows[i]));
      if (loses && is_versioned) {
        unsettled_.insert(key);
        GODWIT_CO_CHECK(co_await primary.replica->history().join(context, former, rows[i]));
      }
      // Replicas archive no system record, but an operator must learn of a lost revocation or lock.
      if (loses && catalog::is_protection(key) && takeover_.is_forced())
        GODWIT_CO_CHECK(co_await applier.archive(context, rows[i]));
    }
  }
  GODWIT_CO_TRY(const replica::Applied applied,
                co_await apply_all(context, primary, former, std::move(rows)));
  if (applied.has_changed_store) takeover_.record_return(former);
  if (is_versioned && (!is_leftover || std::ranges::count(verdicts, Verdict::adopt) > 0)) {
    node_.world.mark("a former primary's versions join the history");
    unsettled_.insert(key);
    GODWIT_CO_CHECK(
        co_await write(context, primary, key, replica::Settle(), catalog::Firmness::firm));
    unsettled_.erase(key);
  }
  co_return applied;
}

asio::awaitable<void> Rollback::run(Context context) {
  std::uint32_t settled_epoch = 0;
  // The previous process may have ended during `judge`.
  bool is_due = lease_.locate_primary().local != nullptr &&
                (takeover_.may_miss_writes() ||
                 std::ranges::any_of(node_.role.state().members, &MemberState::is_deposed));
  while (context.check()) {
    const std::uint32_t epoch = node_.role.epoch();
    is_due = is_due || (epoch != settled_epoch && may_inherit_unsettled_keys());
    Member* const primary = lease_.locate_primary().local;
    if (primary == nullptr) {
      unsettled_.clear();
    } else if (!node_.role.blocks_writes() && takeover_.has_commits()) {
      const auto report = [this](const Result<void>& result) {
        node_.group.replicas().failures().report({"make the newest versions current", ""}, result);
      };
      report(co_await settle_interrupted(context, *primary));
      if (is_due) {
        const Result<void> settled = co_await settle_all(context, *primary);
        report(settled);
        is_due = !settled;
        if (settled) settled_epoch = epoch;
      }
    }
    co_await node_.role.sleep(context, kRetryInterval);
  }
}

/// Returns true if this epoch's predecessor may have failed while it judged a former primary. Both
/// stores are then behind, unless an operator has promoted the former primary.
bool Rollback::may_inherit_unsettled_keys() {
  const GroupState& state = node_.role.state();
  return state.epoch > catalog::kFirstEpoch + 1 && takeover_.may_miss_writes() &&
         (state.is_forced || std::ranges::count_if(state.members, &MemberState::is_behind) > 1);
}

/// Makes the newest version of `key` current.
Task<void> Rollback::settle(const Context& context, Member& primary, std::string key) {
  const std::string bucket = key.substr(0, key.find('/'));
  GODWIT_CO_TRY(const auto bucket_lock, co_await executor_.buckets().share(context, bucket));
  GODWIT_CO_TRY(const auto key_lock, co_await executor_.lock_history(context, key));
  GODWIT_CO_CHECK(
      co_await write(context, primary, key, replica::Settle(), catalog::Firmness::firm));
  unsettled_.erase(key);
  co_return Result<void>();
}

Task<void> Rollback::settle_interrupted(const Context& context, Member& primary) {
  const std::set<std::string> keys = unsettled_;
  Result<void> result;
  for (const std::string& key : keys) {
    if (!unsettled_.contains(key)) continue;
    Result<void> settled = co_await settle(context, primary, key);
    if (result) result = std::move(settled);
  }
  co_return result;
}

/// Settles each key whose newest version is not current. A key that fails delays no other key.
Task<void> Rollback::settle_all(const Context& context, Member& primary) {
  const auto listing = primary.replica->list({.prefix = std::string(replica::kHistoryKeys)});
  std::string key;
  Result<void> result;
  while (true) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return result;
    for (const ListEntry& entry : page) {
      const std::string_view name = std::string_view(entry.key).substr(0, entry.key.find('\0'));
      if (name.substr(replica::kHistoryKeys.size()) == key) continue;  // an older version
      key = name.substr(replica::kHistoryKeys.size());
      if (replica::Label::parse(entry.label).is_latest) continue;
      node_.world.mark("a new primary settles a key for its predecessor");
      Result<void> settled = co_await settle(context, primary, key);
      if (result) result = std::move(settled);
    }
  }
}

/// Applies `rows`, about which the primary has decided, and returns the result of the last row.
Task<replica::Applied> Rollback::apply_all(const Context& context, Member& primary,
                                           replica::Peer& former,
                                           std::vector<catalog::FeedEntry> rows) {
  replica::Applied applied;
  for (const catalog::FeedEntry& row : rows) {
    if (primary.replica->is_target() || node_.role.blocks_writes())
      co_return fail(primary_changed());
    GODWIT_CO_TRY(applied, co_await primary.replica->applier().apply(context, former, row,
                                                                     replica::KeyHistory::judged));
  }
  co_return applied;
}

/// Returns true if `row` writes to a bucket that has been deleted or created in a later epoch.
Task<bool> Rollback::lost_its_bucket(const Context& context, const Member& primary,
                                     const catalog::FeedEntry& row) {
  if (row.record.versions.empty() || epoch_of(row.record) == 0) co_return false;
  const std::string key(catalog::client_key_of(row.key));
  GODWIT_CO_TRY(const bool has_changed, co_await executor_.buckets().has_changed_since(
                                            context, primary, key, epoch_of_write(row)));
  if (!has_changed) co_return false;
  GODWIT_CO_TRY(const auto own,
                co_await primary.replica->record_of(context, row.key, replica::Pending::left_out));
  if (!is_news(row.record, own)) co_return row.own.has_value();
  // Replicas do not archive an older version that loses to a delete.
  const catalog::Version* const version = labelled(row.record);
  if (key != row.key && version != nullptr && !replica::Label::of(*version).is_marker) {
    GODWIT_CO_CHECK(co_await primary.replica->applier().archive(context, row));
  }
  co_return true;
}

/// Decides about all `rows` before any is changed, because that would affect the other verdicts.
Task<std::vector<Rollback::Verdict>> Rollback::verdicts_on(
    const Context& context, Member& primary, const replica::Peer& former,
    const std::vector<catalog::FeedEntry>& rows) {
  std::vector<Verdict> verdicts;
  bool adopts_operation = false;
  for (const catalog::FeedEntry& row : rows) {
    verdicts.push_back(Verdict::merge);
    GODWIT_CO_TRY(const bool is_leftover,
                  co_await primary.replica->applier().is_leftover(context, former, row));
    if (!is_leftover) continue;
    GODWIT_CO_TRY(verdicts.back(), co_await verdict_on(context, primary, former, row));
    if (verdicts.back() == Verdict::adopt && row.own->is_tentative()) adopts_operation = true;
  }
  // The tentative rows are the steps of one operation, which is adopted as a whole.
  if (adopts_operation) {
    node_.world.mark("a write of unknown outcome is adopted");
    std::ranges::replace(verdicts, Verdict::roll_back, Verdict::adopt);
  }
  co_return verdicts;
}

Task<Rollback::Verdict> Rollback::verdict_on(const Context& context, Member& primary,
                                             const replica::Peer& former,
                                             const catalog::FeedEntry& row) {
  GODWIT_CO_TRY(const bool is_homeless, co_await lost_its_bucket(context, primary, row));
  if (is_homeless) co_return Verdict::discard;
  GODWIT_CO_TRY(const bool is_defiant, co_await defies_later_epoch(context, primary, row));
  GODWIT_CO_TRY(const bool is_replaced, co_await is_replaced_null(context, primary, row));
  if (is_defiant || is_replaced) co_return Verdict::discard;
  if (!row.own->is_tentative() || takeover_.is_forced()) co_return Verdict::adopt;

  GODWIT_CO_TRY(const Verdict verdict, co_await ask_others(context, primary, former, row));
  if (verdict == Verdict::adopt) {
    GODWIT_CO_TRY(const bool is_overtaken, co_await is_overtaken_delete(context, primary, row));
    if (is_overtaken) co_return Verdict::discard;
  }
  if (verdict != Verdict::roll_back) co_return verdict;
  GODWIT_CO_TRY(const catalog::Entry own, co_await primary.replica->entry_of(context, row.key));
  // A rollback would also undo an acknowledged write that the leftover has overwritten.
  const bool has_base = seen(own.record, primary.replica->self().clock).covers(row.own->base);
  co_return has_base&& own.stored.gap == catalog::Gap::none ? Verdict::roll_back : Verdict::adopt;
}

/// Returns roll_back if the stores that the primary has not caught up with all lack the write in
/// `row`. Copies their versions of the row, which the rollback must not hide.
Task<Rollback::Verdict> Rollback::ask_others(const Context& context, Member& primary,
                                             const replica::Peer& former,
                                             const catalog::FeedEntry& row) {
  ReplicaSet& replicas = node_.group.replicas();
  replica::Applier& applier = primary.replica->applier();
  const std::vector<replica::Peer*> others = takeover_.unmerged();
  for (replica::Peer* const other : others) {
    if (other == &former || group::is_awaited(replicas, *other)) continue;
    const NodeView node = lease_.node_of(other->name());
    const GroupState& state = node_.role.state();
    const bool is_needless =
        state.member(other->name()).is_former && epoch_of_write(row) < state.settled_epoch;
    if (!node.is_reachable && is_needless) continue;
    if (!node.is_reachable && is_bucket_setting(row.key)) {
      // A wrong guess in either direction could leave a bucket without its protections.
      co_return fail(
          Error(Code::unavailable,
                fmt::format("only '{}' can tell whether a change of a bucket was committed",
                            other->name()))
              .with_hint("restore that store, or remove it from the group"));
    }
    if (!node.is_reachable) co_return Verdict::adopt;
    if (!node.knows_epoch)
      co_return fail(Code::unavailable, other->name() + " has not learned of the new primary");
    const Context limited = context.with_timeout(kWitnessTimeout);
    GODWIT_CO_TRY(const catalog::FeedEntry theirs, co_await other->read_key(limited, row.key));
    GODWIT_CO_TRY(const auto own, co_await primary.replica->record_of(context, row.key,
                                                                      replica::Pending::left_out));
    if (theirs.record.context.covers(row.own->id)) {
      if (!was_passed_over(row, theirs, own)) co_return Verdict::merge;
      node_.world.mark("a new primary repeats the rollback of its predecessor");
      continue;
    }
    const bool has_base =
        theirs.record.context.covers(row.own->base) && !own.context.covers(row.own->base);
    if (!has_base && !is_news(theirs.record, own)) continue;
    GODWIT_CO_TRY(const bool is_leftover, co_await applier.is_leftover(context, *other, theirs));
    if (is_leftover || replicas.is_unavailable(*other)) co_return Verdict::adopt;
    GODWIT_CO_CHECK(co_await applier.apply(context, *other, theirs));
  }
  co_return Verdict::roll_back;
}

/// Makes the primary's state of the row prevail over the leftover `row`.
Task<void> Rollback::undo(const Context& context, Member& primary, const catalog::FeedEntry& row) {
  node_.world.mark("a former primary's write is rolled back");
  GODWIT_CO_TRY(const bool loses, co_await has_changed_since(context, primary, row));
  if (loses) co_return Result<void>();
  const auto older = replica::parse_version_key(row.key);
  replica::Rewrite rewrite{older ? older->id : ""};
  // The primary of an epoch in between may hold an acknowledged put, which must not lose too.
  if (takeover_.may_miss_writes()) rewrite.tombstone_epoch = epoch_of_write(row) + 1;
  co_return co_await write(context, primary, older ? older->key : row.key, rewrite,
                           catalog::Firmness::tentative);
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
