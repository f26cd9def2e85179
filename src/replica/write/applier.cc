#include "replica/write/applier.h"

#include <algorithm>
#include <set>
#include <utility>

#include "replica/copy/merge_inputs.h"
#include "replica/format/catalog_dump.h"
#include "replica/format/cut_record.h"
#include "replica/format/upload_state.h"
#include "replica/format/version_attributes.h"
#include "replica/reconcile/safety_tombstones.h"
#include "replica/state/archive.h"
#include "replica/write/refused_copies.h"

namespace godwit::replica {
namespace {

/// Returns the write in `offer` that the primary must judge: one that `peer` made as the primary of
/// an epoch that has ended, or any old write of a store in Roles::outdated.
std::optional<catalog::Dot> write_to_judge(const ReplicaCore& core, const Peer& peer,
                                           const catalog::FeedEntry& offer) {
  const Roles& roles = core.roles;
  if (!predates(offer.record, roles.epoch) || peer.name() == roles.primary) return std::nullopt;
  if (offer.own && peer.name() != core.options.name) return offer.own->id;  // not in a sealed cut
  const bool is_outdated = core.is_target() && std::ranges::count(roles.outdated, peer.name()) > 0;
  if (!is_outdated || offer.record.versions.empty()) return std::nullopt;
  return offer.record.versions.back().dot;
}

/// Returns true if no client was told that `loser` was written: its acknowledgement needed a
/// target, and a later primary that holds all such writes has not seen it. `own` is the mark of the
/// row that holds `loser`. In an `async` group, a tentative write can repeat an acknowledged body.
bool was_never_acknowledged(const ReplicaCore& core, const catalog::Version& loser,
                            const std::optional<catalog::OwnWrite>& own) {
  if (core.options.mode == Mode::async || core.roles.may_lack_commits) return false;
  return own && own->id == loser.dot && own->is_tentative() && loser.epoch < core.roles.epoch;
}

/// Returns true if this target's version `held` is a protection that may have been acknowledged,
/// and that the sender of `offer` has not seen. A hidden version has no value, so the primary could
/// neither replay the protection nor list it for review once `offer` has been applied.
bool is_unseen_protection(const catalog::Version& held, const catalog::FeedEntry& offer) {
  return catalog::is_protection(offer.key) && !offer.record.context.covers(held.dot);
}

/// Returns true if `keep_versions` has kept `loser`, and S3 versioning has kept the same version as
/// `winner`. The winner has the same data, and only adds a label.
bool is_redundant_copy(const std::string& key, const catalog::Version& loser,
                       const catalog::Version& winner) {
  return kind_of(key).is_in_history && loser.label().empty() && !winner.label().empty();
}

/// Returns true if `before` has a record of a lock or of an imported label, and both versions are
/// other programs' objects. An object with the same time is the same version, imported again.
Task<bool> replaces_locked_null(const Context& context, ReplicaCore& core, const std::string& key,
                                const catalog::Version& before, const catalog::Version& after) {
  if (core.policies.is_empty() || before.time == after.time) co_return false;
  if (!before.label().empty() || !after.label().empty()) co_return false;
  for (const Attribute attribute : {Attribute::lock, Attribute::label}) {
    const std::string record_key = attribute_key(attribute, key, before.time);
    GODWIT_CO_TRY(const catalog::Entry entry,
                  co_await core.catalog.find_latest(context, record_key));
    if (!entry.record.versions.empty()) co_return true;
  }
  co_return false;
}

/// Returns true if the store holds the object of the row `entry`, or should hold it.
bool expects_object(const catalog::Entry& entry) {
  return !entry.record.versions.empty() && entry.stored.gap != catalog::Gap::skipped;
}

/// Returns true if `offer` adds nothing to the row `old`, and its sender has yet to receive the
/// row's write. Extends `is_outdated_echo` to this replica's deletes: their tombstones stay in the
/// change feed until the sender has read them.
bool is_echo_of_replaced(const catalog::Record& offer, const catalog::Entry& old,
                         const catalog::ReplicaState& self) {
  if (!old.record.versions.empty()) return is_outdated_echo(offer, old.record, self.clock);
  if (!old.own || old.own->id.replica != self.id) return false;
  const auto is_own = [&old](const catalog::Version& write) { return write.dot == old.own->id; };
  return std::ranges::all_of(old.record.hidden, is_own) && !offer.context.covers(old.own->id) &&
         seen(old.record, self.clock).covers(offer.context);
}

/// Records `offer` without touching the store. REQUIRES: the store has no object for the key.
Result<void> take_skipped(catalog::CatalogTables& tables, catalog::RowBatch& changes,
                          const catalog::FeedEntry& offer) {
  GODWIT_CHECK(tables.take(changes, offer.key, offer.record));
  GODWIT_TRY(const catalog::Entry taken, catalog::CatalogTables::find(changes, offer.key));
  catalog::StoredObject stored;
  if (!taken.record.versions.empty()) {
    // Without an ETag, a listing would ask the store, and omit the key.
    stored = {std::max(offer.stored.size, taken.stored.size), "skipped", catalog::Gap::skipped};
  }
  return tables.set_stored(changes, offer.key, stored);
}

/// Returns true if `after` is ahead of `cut`, and would replace a version that belongs to `cut`.
bool overwrites_cut(const catalog::CutState& cut, const catalog::FeedEntry& change,
                    const std::optional<catalog::Version>& before,
                    const std::optional<catalog::Version>& after) {
  return cut.timeline && before && after && !overtakes_cuts(change) &&
         holds(change.record.versions, after->dot) &&
         is_ahead_of(*cut.timeline, change.key, *after) &&
         !is_ahead_of(*cut.timeline, change.key, *before);
}

/// Archives the store's object if the inferred delete `offer` is about to remove that object.
Task<void> archive_before_delete(const Context& context, const ReplicaCore& core, Fetcher& fetcher,
                                 const catalog::FeedEntry& offer) {
  GODWIT_CO_TRY(const catalog::Entry own, co_await core.catalog.find_latest(context, offer.key));
  const auto version = core.winner(own.record.versions);
  if (!version || !offer.record.context.covers(version->dot)) co_return Result<void>();
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, core.store, offer.key));
  if (!object) co_return Result<void>();
  const Result<void> doubt =
      fail(Error(Code::not_found, "another store lacks the object, so it is archived and deleted")
               .at(location_of(core.store, "remove", offer.key))
               .with_hint("if that store has lost data, restore it from .godwit/conflicts/"));
  core.report("confirm that an earlier process has deleted an object", doubt);
  co_return co_await fetcher.archive_object(context, *object,
                                            resolved_key(version->dot, offer.key));
}

}  // namespace

using catalog::CatalogTables;
using catalog::FeedEntry;
using catalog::Record;
using catalog::RowBatch;
using catalog::StoredObject;

/// The effect that applying a peer's change (an offer) would have on a key.
struct Applier::Effect {
  std::optional<catalog::Version> before;  ///< the version that the store holds now
  std::optional<catalog::Version> after;   ///< the version that the store should hold
  /// A concurrent version, local or the peer's, that loses the conflict and must be archived.
  std::optional<catalog::Version> loser;
  StoredObject stored;         ///< size and ETag of the object that the store holds now
  bool is_peer_loser = false;  ///< a peer wrote `loser`, so that peer reports the conflict
  bool hides_before = false;   ///< `before` loses to a concurrent write of a later epoch
  std::optional<catalog::OwnWrite> own = {};  ///< of the local row
  /// The result of the key's previous write has just failed to commit, so nothing else is set.
  bool is_unknown = false;
  bool awaits_cut = false;  ///< the store has begun to follow cuts, so nothing else is set
};

Applier::Effect Applier::effect_of(const Record& offer, const catalog::Entry& old,
                                   const catalog::VersionVector& clock) const {
  const auto contains = [](const std::vector<catalog::Version>& versions, const auto& version) {
    return version && std::ranges::find(versions, *version) != versions.end();
  };
  const catalog::Merged merged = merge(old.record, seen(old.record, clock), offer);
  const auto is_concurrent = [&](const std::optional<catalog::Version>& version) {
    return contains(merged.versions, version) || contains(merged.hidden, version);
  };
  Effect effect{core_.winner(old.record.versions), core_.winner(merged.versions), std::nullopt,
                old.stored};
  effect.own = old.own;
  effect.hides_before = contains(merged.hidden, effect.before);
  if (effect.before != effect.after && is_concurrent(effect.before)) effect.loser = effect.before;
  const auto offered = core_.winner(offer.versions);
  const bool is_new = is_concurrent(offered) && !contains(old.record.versions, offered) &&
                      !contains(old.record.hidden, offered);
  if (is_new && offered != effect.after) effect.loser = offered;
  return effect;
}

Task<std::vector<FeedEntry>> Applier::apply_metadata_only(const Context& context,
                                                          std::vector<FeedEntry> offers) {
  GODWIT_CO_CHECK(co_await trust_.until_known(context));
  const bool has_unmanaged = reconciler_.has_unmanaged();
  const std::uint32_t epoch = core_.roles.epoch;
  const bool has_primary = core_.roles.has_primary;
  const bool is_primary = has_primary && !core_.is_target();
  const bool copies_marks = core_.copies_marks();
  std::set<std::string> exposed_deletes;
  std::set<std::string> skippable;
  for (const FeedEntry& offer : offers) {
    core_.catalog.will_read(offer.key);
    if (!is_primary && offer.record.versions.empty() && needs_safety_tombstone(core_, offer.key))
      exposed_deletes.insert(offer.key);
    if (!is_upload_state(offer.key)) continue;
    // A part that found no room on disk would have to be downloaded later, so it is copied now.
    const KeptObject* const kept = kept_bodies().find(offer.key);
    const bool is_in_memory = kept != nullptr && kept->spools.empty();
    if ((skips_uploads() && !is_in_memory) || offer.stored.gap == catalog::Gap::skipped)
      skippable.insert(offer.key);
  }
  auto step = [&](CatalogTables& tables, RowBatch& changes) -> Result<std::vector<FeedEntry>> {
    std::vector<FeedEntry> remaining;
    for (FeedEntry& offer : offers) {
      GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, offer.key));
      const Effect effect = effect_of(offer.record, old, tables.self().clock);
      // The delete of an unknown key must also remove an unmanaged object from the store.
      const bool needs_store =
          effect.before != effect.after || effect.loser || (old.position == 0 && has_unmanaged) ||
          exposed_deletes.contains(offer.key) || may_add_merge_inputs(core_, offer, old.record);
      const bool may_be_leftover = offer.own && predates(offer.record, epoch) &&
                                   !seen(old.record, tables.self().clock).covers(offer.own->id);
      const bool is_settled = !may_be_leftover && !tables.intents().contains(offer.key);
      if (is_settled && skippable.contains(offer.key) && !expects_object(old)) {
        GODWIT_CHECK(take_skipped(tables, changes, offer));
      } else if (is_settled && !needs_store) {
        const bool is_echo = is_primary && is_echo_of_replaced(offer.record, old, tables.self());
        if (has_primary && repeats_version(offer.record, old.record, tables.self().clock))
          offer.record.context = old.record.context;
        const auto mark = copies_marks ? offer.own : std::nullopt;
        if (!is_echo) GODWIT_CHECK(tables.take(changes, offer.key, offer.record, mark));
      } else {
        remaining.push_back(std::move(offer));
      }
    }
    return remaining;
  };
  co_return co_await core_.catalog.write(step, kv::Durability::later);
}

Task<Applied> Applier::apply(const Context& context, Peer& peer, const FeedEntry& offer,
                             KeyHistory history) {
  GODWIT_CO_CHECK(co_await trust_.until_open(context));
  if ((offer.own || write_to_judge(core_, peer, offer)) && history != KeyHistory::judged)
    GODWIT_CO_CHECK(co_await check_admitted(context, peer, offer));
  if (history == KeyHistory::to_fetch)
    GODWIT_CO_CHECK(co_await fetch_history(context, peer, offer));
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, offer.key));
  std::optional<FeedEntry> successor = core_.pushes.successor_of(offer);
  const auto attempt = [&] { return apply_latest(context, held, peer, offer, successor); };
  Result<Applied> applied = co_await attempt();
  if (applied) co_return applied;
  // That another target lacks the data proves nothing, because the primary may have it.
  const bool is_authority = !core_.is_target() || peer.name() == core_.roles.primary;
  const auto retry = [&] { return confirm_if_hole(context, core_, held, attempt()); };
  applied = co_await installer_.holes().insist(context, held, std::move(applied), retry,
                                               is_authority ? &peer : nullptr);
  if (!calls_for_hole(applied)) co_return applied;
  const FeedEntry& refused = successor ? *successor : offer;
  const bool is_inherited_hole = is_authority && refused.stored.is_hole();
  if (applied.error().reason() == Reason::hole && !is_inherited_hole) co_return applied;
  co_return co_await apply_refused(context, held, peer, refused, applied.error());
}

Task<Applied> Applier::leave_hole(const Context& context, Peer& peer, const FeedEntry& offer,
                                  const Error& cause) {
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, offer.key));
  if (!trust_.is_known()) GODWIT_CO_CHECK(co_await reconciler_.reconcile(context, held));
  co_return co_await apply_refused(context, held, peer, offer, cause);
}

/// Records `offer` without changing the key's object, because `cause` calls for a hole.
Task<Applied> Applier::apply_refused(const Context& context, const Held& held, Peer& peer,
                                     const FeedEntry& offer, const Error& cause) {
  const std::string& key = held.key();
  Holes& holes = installer_.holes();
  GODWIT_CO_TRY(const catalog::Entry old, co_await core_.catalog.find_latest(context, key));
  const Effect effect = effect_of(offer.record, old, core_.catalog.self().clock);
  const bool is_rewrite = effect.after && has_body(key, *effect.after) &&
                          holds_body(core_, key, old, body_id(key, *effect.after));
  // If only the copy of the peer's losing version was refused, the peer's own archive suffices.
  if (effect.before == effect.after || is_rewrite) {
    GODWIT_CO_CHECK(co_await intents_.give_up(context, held));
    auto step = [&](CatalogTables& tables, RowBatch& changes) {
      return tables.take(changes, key, offer.record);
    };
    GODWIT_CO_CHECK(co_await core_.catalog.write(step, kv::Durability::now));
    co_return Applied();
  }
  if (effect.after) {
    GODWIT_CO_CHECK(co_await check_decided(context, core_, key, *effect.after, cause));
    const Result<void> stashed = co_await holes.stash(context, held);
    if (!stashed && !is_refusal(stashed.error())) co_return std::unexpected(stashed.error());
    core_.report("stash an older version", stashed);
  }
  catalog::Hole hole{.cause = cause.to_string()};
  if (effect.before && old.stored.gap == catalog::Gap::none) {
    const bool is_loser = effect.loser == effect.before &&
                          kind_of(key).archives(/*is_deleted=*/!effect.after) &&
                          !was_never_acknowledged(core_, *effect.before, old.own);
    GODWIT_CO_TRY(const bool is_last,
                  co_await is_last_copy(context, core_, peer, key, *effect.before));
    if (is_loser || is_last) hole.leftover = kUnarchivedLeftover;
  }
  const Bytes size = effect.after ? offer.stored.size : 0;
  GODWIT_CO_CHECK(co_await holes.take(context, held, offer.record, size, std::move(hole)));
  co_return Applied{.hole = cause};
}

/// If the peer overwrote the key while its change `offer` was queued, applies that `successor`
/// under the same key lock. Requeuing would never finish on a key that is overwritten constantly.
/// A newer version that has been pushed is preferred, because it needs no request to the peer.
Task<Applied> Applier::apply_latest(const Context& context, const Held& held, Peer& peer,
                                    const FeedEntry& offer, std::optional<FeedEntry>& successor) {
  const FeedEntry& first = successor ? *successor : offer;
  GODWIT_CO_CHECK(co_await withdrawals_.check_offer(context, held, peer, first));
  GODWIT_CO_CHECK(co_await reconciler_.reconcile_for_offer(context, held, peer, first));
  GetResult opened;  // the object of `successor`, if it has a body
  for (int attempt = 1;; ++attempt) {
    const FeedEntry& tried = successor ? *successor : offer;
    if (attempt > 1) GODWIT_CO_CHECK(co_await withdrawals_.check_offer(context, held, peer, tried));
    auto applied = co_await apply_once(context, held, peer, tried, opened);
    opened = {};
    if (applied || attempt == kMaxAttempts || !peer.last_error().empty()) co_return applied;
    if (auto pushed = core_.pushes.successor_of(tried)) {
      successor = std::move(pushed);
      continue;
    }
    if (is_refusal(applied.error())) co_return applied;
    // If a successor has failed too, the key is probably rewritten faster than a GET can follow.
    auto reading = attempt == 1 ? peer.read_key(context, offer.key)
                                : fetcher_.open_latest(context, peer, offer.key, opened);
    auto latest = co_await std::move(reading);
    if (!latest || !latest->record.context.covers(tried.record.context)) co_return applied;
    if (latest->record.versions == tried.record.versions || core_.defers(*latest))
      co_return applied;
    GODWIT_CO_TRY(const bool must_wait, co_await is_leftover(context, peer, *latest));
    if (must_wait) co_return applied;
    GODWIT_CO_CHECK(co_await fetch_history(context, peer, *latest));
    successor = *std::move(latest);
  }
}

Task<bool> Applier::is_leftover(const Context& context, const Peer& peer,
                                const FeedEntry& offer) const {
  const auto write = write_to_judge(core_, peer, offer);
  if (!write) co_return false;
  GODWIT_CO_TRY(const catalog::Entry own, co_await core_.catalog.find_latest(context, offer.key));
  co_return !seen(own.record, core_.catalog.self().clock).covers(*write);
}

/// Fails if `offer` is a leftover. A target first copies the key from the primary, which has
/// usually accepted or rolled back the write already.
Task<void> Applier::check_admitted(const Context& context, const Peer& peer,
                                   const FeedEntry& offer) {
  GODWIT_CO_TRY(bool must_wait, co_await is_leftover(context, peer, offer));
  const auto primary = std::ranges::find(core_.peers, core_.roles.primary, &Peer::name);
  if (must_wait && primary != core_.peers.end()) {
    Peer& source = **primary;
    GODWIT_CO_TRY(const FeedEntry verdict, co_await source.read_key(context, offer.key));
    const auto write = write_to_judge(core_, peer, offer);
    // A store that is behind gets the verdict with its next cut. A sealed cut cannot wait for that.
    const bool awaits_cut = core_.defers(verdict) && peer.name() != core_.options.name;
    if (write && !awaits_cut && verdict.record.context.covers(*write))
      GODWIT_CO_CHECK(co_await apply(context, source, verdict));
    GODWIT_CO_TRY(must_wait, co_await is_leftover(context, peer, offer));
  }
  if (!must_wait) co_return Result<void>();
  co_return fail(
      Error(
          Code::unavailable,
          fmt::format("the primary has yet to accept or roll back a write of the former primary {}",
                      peer.name()))
          .with(Retry::later));
}

/// Applies the peer's changes of the key's history, if `offer` changes a key with versions.
Task<void> Applier::fetch_history(const Context& context, Peer& peer, const FeedEntry& offer) {
  if (!kind_of(offer.key).is_user_data) co_return Result<void>();
  const bool has_label = labelled(offer.record) != nullptr;
  if (!has_label && core_.policies.is_empty()) co_return Result<void>();
  GODWIT_CO_TRY(const bool is_versioned, co_await core_.policies.is_versioned(context, offer.key));
  if (!has_label && !is_versioned) co_return Result<void>();
  GODWIT_CO_TRY(catalog::Entry own, co_await core_.catalog.find_latest(context, offer.key));
  own.record.context.join(core_.catalog.self().clock);
  if (!is_news(offer.record, own.record)) co_return Result<void>();
  GODWIT_CO_TRY(const std::vector<FeedEntry> rows,
                co_await missing_history(context, peer, offer.key));
  // A delete must reach a full store, and the feed delivers the history when the store has room. In
  // the other modes, this store's object may be a copy on which a commit has counted.
  const bool frees_space = offer.record.versions.empty() && core_.options.mode == Mode::async;
  for (const FeedEntry& row : rows) {
    const Result<Applied> applied = co_await apply(context, peer, row);
    // If the peer has a hole, this store's object may be the only copy.
    if (!frees_space || !is_out_of_space(applied) || row.stored.is_hole()) GODWIT_CO_CHECK(applied);
  }
  co_return Result<void>();
}

Task<std::vector<FeedEntry>> Applier::missing_history(const Context& context, Peer& peer,
                                                      const std::string& key,
                                                      std::optional<catalog::FeedPage> page) {
  if (!page) page = {.end = catalog::position_of(core_.catalog.self().read_from, peer.self().id)};
  std::vector<FeedEntry> missing;
  while (true) {
    for (FeedEntry& row : page->offers) {
      const catalog::VersionVector clock = core_.catalog.self().clock;
      GODWIT_CO_TRY(catalog::KeyState own, co_await core_.catalog.find(context, row.key));
      own.record.context.join(clock);
      // A delete matters even without an object here, because a third store may offer the object.
      const bool is_new_delete = row.record.versions.empty() && own.position == 0;
      const bool is_unseen = row.own && !own.record.context.covers(row.own->id);
      if (is_unseen || is_new_delete || is_news(row.record, own.record))
        missing.push_back(std::move(row));
    }
    if (page->is_last) co_return missing;
    GODWIT_CO_TRY(page, co_await peer.read_history(context, key, page->end));
  }
}

/// Archives `effect.loser`. Returns true if the loss is reported as a conflict.
Task<bool> Applier::archive_loser(const Context& context, const Effect& effect, Peer& peer,
                                  const FeedEntry& offer) {
  const std::string& key = offer.key;
  const catalog::Version& loser = *effect.loser;
  const auto& own = effect.loser == effect.before ? effect.own : offer.own;
  const bool needs_review = !was_never_acknowledged(core_, loser, own);
  const bool is_hidden = !effect.after || loser.epoch < effect.after->epoch;
  if (needs_review && is_hidden && loser.epoch >= catalog::kFirstEpoch) {
    GODWIT_CO_TRY(const bool is_kept,
                  co_await set_aside_.add_hidden(context, peer, offer, loser, own));
    // A set-aside write has lost a conflict only if a client has changed the key since.
    if (is_kept) co_return last_change(offer.record).epoch > loser.epoch;
  }
  const std::string entry =
      needs_review ? archive_key(loser.dot, key) : unacknowledged_key(loser.dot, key);
  GODWIT_CO_CHECK(co_await fetcher_.archive_version(context, key, loser, entry));
  co_return needs_review;
}

Task<Applied> Applier::apply_once(const Context& context, const Held& held, Peer& peer,
                                  const FeedEntry& offer, GetResult& opened) {
  GODWIT_ASSERT(held.key() == offer.key);
  for (const catalog::Version& version : offer.record.versions) {
    // If the peer's time is too far ahead, still store its version but leave the clock unchanged.
    (void)core_.clock.observe(version.time, core_.world.wall_now());
  }
  if (is_inferred_delete(offer.record))
    GODWIT_CO_CHECK(co_await archive_before_delete(context, core_, fetcher_, offer));
  GODWIT_CO_CHECK(co_await archive_merge_inputs(context, core_, fetcher_, offer));
  Applied applied;
  std::optional<catalog::Version> archived;
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    GODWIT_CO_CHECK(co_await intents_.resolve(context, held));
    GODWIT_CO_TRY(const Effect effect, co_await begin_apply(held, offer, archived));
    if (effect.is_unknown) continue;
    if (effect.awaits_cut)
      co_return fail(
          Error(Code::unavailable, "the change must wait for its cut").with(Retry::later));
    if (effect.loser && catalog::is_protection(offer.key)) {
      co_return fail(Error(Code::unavailable, "the primary has yet to see this store's own change")
                         .with(Retry::later));
    }
    if (effect.loser && effect.loser != archived) {
      GODWIT_CO_TRY(const bool is_adopted, co_await adopt_if_equal(context, effect, peer, offer));
      if (is_adopted) co_return applied;
      GODWIT_CO_TRY(const bool is_conflict, co_await archive_loser(context, effect, peer, offer));
      archived = effect.loser;
      if (is_conflict && !effect.is_peer_loser && !core_.options.merger) applied.has_lost = true;
      continue;
    }
    if (!effect.before && !effect.after) co_await save_safety_tombstone(context, core_, held);
    if (effect.before == effect.after) co_return applied;
    const auto stored = co_await update_store(context, held, effect, peer, offer, opened);
    if (stored) {
      applied.has_changed_store = true;
      applied.bytes = effect.after ? offer.stored.size : 0;
      co_return applied;
    }
    if (is_not_found(stored) && effect.after && !holds(offer.record.versions, effect.after->dot)) {
      // The peer's change exposes the loser of an earlier conflict, but no store holds the loser
      // any more. No retry can succeed, so let the change replace the loser too.
      core_.lost.raise(effect.after->dot);
      FeedEntry extended = offer;
      extended.record.context.raise(effect.after->dot);
      co_return co_await apply_once(context, held, peer, extended, opened);
    }
    if (stored.error().code() != Code::precondition_failed ||
        (attempt > 0 && is_refusal(stored.error())))
      co_return fail(Error(stored.error()));
    // Another program wrote the object. Record or archive that object, and try again.
    const ReconcileOptions options{.offer = &offer, .offered_by = &peer};
    GODWIT_CO_CHECK(co_await reconciler_.reconcile(context, held, options));
  }
  co_return core_.in_doubt_error(offer.key);
}

/// Records the peer's change, or the intent to copy its object, and returns the effect. Records
/// nothing if a version would lose a conflict and the caller has not yet `archived` that version.
Task<Applier::Effect> Applier::begin_apply(const Held& held, const FeedEntry& change,
                                           const std::optional<catalog::Version>& archived) {
  GODWIT_ASSERT(held.key() == change.key);
  const std::string& key = held.key();
  const Record& offer = change.record;
  const std::vector<catalog::ReplicaId> peers = core_.peer_ids();
  const bool is_target = core_.is_target();
  const bool may_hold_lost_commit = is_target && core_.roles.may_lack_commits;
  const auto mark = core_.copies_marks() ? change.own : std::nullopt;
  auto step = [&](CatalogTables& tables, RowBatch& changes) -> Result<Effect> {
    if (tables.intents().contains(key)) return Effect{.is_unknown = true};
    GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, key));
    Effect effect = effect_of(offer, old, tables.self().clock);
    if (is_target && overwrites_cut(tables.self().cut, change, effect.before, effect.after))
      return Effect{.awaits_cut = true};
    if (effect.hides_before && may_hold_lost_commit && is_unseen_protection(*effect.before, change))
      return effect;
    if (!kind_of(key).archives(/*is_deleted=*/!effect.after)) effect.loser.reset();
    // The store that has the data of a losing hole archives it.
    if ((effect.loser == effect.before ? old.stored : change.stored).is_hole())
      effect.loser.reset();
    const bool has_hole = old.stored.is_hole() || change.stored.is_hole();
    if (effect.loser && effect.after && !has_hole &&
        is_redundant_copy(key, *effect.loser, *effect.after))
      effect.loser.reset();
    if (change.stored.is_hole() && effect.after && has_body(key, *effect.after) &&
        holds_body(core_, key, old, body_id(key, *effect.after))) {
      effect.loser.reset();
      effect.before = effect.after;  // the peer has rewritten a hole whose data is here
    }
    if (old.stored.gap == catalog::Gap::skipped) {
      const bool is_offered = effect.after == core_.winner(offer.versions);
      if (effect.after && is_offered) effect.before.reset();  // the object is copied after all
    }
    if (change.stored.gap == catalog::Gap::skipped && !expects_object(old)) {
      GODWIT_CHECK(take_skipped(tables, changes, change));
      effect.before = effect.after;
    } else if (effect.loser && effect.loser != archived) {
      effect.is_peer_loser = std::ranges::count(peers, effect.loser->dot.replica) > 0;
    } else if (effect.before == effect.after) {
      GODWIT_CHECK(tables.take(changes, key, offer, mark));
    } else {
      tables.begin_copy(changes, key, offer, effect.after ? effect.after->dot : kNoObject, mark);
    }
    return effect;
  };
  core_.catalog.will_read(key);
  co_return co_await core_.catalog.write(step, kv::Durability::now);
}

/// If the local object and the peer's object are identical, which is not a conflict, records the
/// peer's change without a copy and returns true.
Task<bool> Applier::adopt_if_equal(const Context& context, const Effect& effect, Peer& peer,
                                   const FeedEntry& offer) {
  if (!effect.before || !effect.after || effect.stored.is_hole()) co_return false;
  GODWIT_CO_TRY(const bool is_locked, co_await replaces_locked_null(context, core_, offer.key,
                                                                    *effect.before, *effect.after));
  if (is_locked) co_return false;  // the lock would not apply to the adopted version
  // The object's metadata would keep the wrong label.
  if (effect.before->label() != effect.after->label()) co_return false;
  // A saved copy of an old version needs no comparison: its key contains the version's unique ID.
  if (!kind_of(offer.key).is_in_history) {
    if (offer.stored.etag.empty() || offer.stored.size != effect.stored.size) co_return false;
    GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, core_.store, offer.key));
    if (!object || object->etag != effect.stored.etag) co_return false;
    const Fetcher::Source source = Fetcher::Source::of(peer, offer);
    GODWIT_CO_TRY(const bool is_equal, co_await fetcher_.is_equal(context, *object, source));
    if (!is_equal) co_return false;
  }
  core_.world.mark("what is equal is not copied");
  auto step = [&](CatalogTables& tables, RowBatch& changes) {
    return tables.take(changes, offer.key, offer.record);
  };
  GODWIT_CO_CHECK(co_await core_.catalog.write(step, kv::Durability::later));
  co_return true;
}

/// Applies `effect` to the store. REQUIRES: `begin_apply` has logged the write in the catalog.
Task<StoredObject> Applier::update_store(const Context& context, const Held& held,
                                         const Effect& effect, Peer& peer, const FeedEntry& offer,
                                         GetResult& opened) {
  GODWIT_ASSERT(held.key() == offer.key);
  const catalog::KeyKind& kind = kind_of(offer.key);
  const bool has_object = effect.before && effect.stored.gap == catalog::Gap::none;
  if (has_object && kind.is_user_data) {
    auto kept = co_await save_replaced(context, held, effect, peer, offer);
    if (!kept) co_return intents_.end_unsent(held, std::move(kept).error());
  }
  const bool is_offered = effect.after == core_.winner(offer.record.versions);
  Fetcher::Source source = is_offered ? Fetcher::Source::of(peer, offer) : kAnySource;
  source.opened = &opened;
  auto replaced = unchanged(has_object ? std::optional(effect.stored.etag) : std::nullopt);
  if (effect.stored.is_hole()) {
    const Result<catalog::Hole> hole = co_await installer_.holes().find(context, offer.key);
    if (!hole) co_return intents_.end_unsent(held, hole.error());
    // The store may refuse a delete too, and has nothing to delete.
    if (!effect.after && !hole->leftover)
      co_return co_await intents_.end(context, held, StoredObject());
    replaced = unchanged(hole->leftover);
  }
  Result<Fetcher::Assembly> assembly;
  const bool is_kept = kept_bodies().find(offer.key) != nullptr;
  if (effect.after && !source.part_sizes.empty() && kind.is_user_data && !is_kept) {
    assembly = co_await gather_parts(context, peer, offer.key, effect.after->dot);
    if (assembly) source.assembly = &*assembly;  // otherwise, the object is copied as usual
  }
  const MonoTime slow_after = core_.world.mono_now() + std::chrono::seconds(1);
  auto stored = co_await installer_.install(context, held, effect.after, replaced, source);
  // Callers repeat a refused copy under the key's lock, and would wait for a silent peer each time.
  // The store that has supplied the data instead offers the change too.
  if (!stored && is_refusal(stored.error()) && core_.is_own(stored.error()) &&
      !peer.last_error().empty() && core_.world.mono_now() > slow_after) {
    co_return fail(Error(Code::unavailable, peer.name() + " is unreachable: " + peer.last_error())
                       .with(Outcome::not_applied));
  }
  if (stored && kind.has_draft) co_await fetcher_.assembler().update_draft(context, held);
  co_return stored;
}

/// Copies the missing parts of the upload that `write` completed. Asks `peer` for the object's
/// metadata and its part list, unless a push has brought them.
/// Errors: also not_found if `write` completed no upload, if the parts have been deleted, or if all
/// of them would have to be downloaded.
Task<Fetcher::Assembly> Applier::gather_parts(const Context& context, Peer& peer,
                                              const std::string& key, catalog::Dot write) {
  const auto pushed = core_.pushes.object_of(key, write);
  ObjectInfo object;
  if (pushed) {
    object = {.key = key, .modified = pushed->modified, .metadata = pushed->metadata};
  } else {
    GODWIT_CO_TRY(object, co_await peer.store().head(context, key));
  }
  const auto stamp = core_.stamp(object, key);
  const auto name = object.metadata.user.find(kPartListMetadata);
  if (!stamp || stamp->dot != write || name == object.metadata.user.end())
    co_return no_such_object();
  const std::string list_key = std::string(kPartKeys) + name->second;
  if (skips_uploads()) {
    const std::string id = upload_id_in(list_key);
    GODWIT_CO_TRY(const bool has_part, co_await fetcher_.assembler().has_any_part(context, id));
    if (!has_part && !kept_bodies().has_below(std::string(kPartKeys) + id + '.'))
      co_return no_such_object();
  }
  std::string list;
  if (!pushed) {
    GODWIT_CO_CHECK(co_await fetch_if_absent(context, peer, list_key));
    GODWIT_CO_TRY(list, co_await fetcher_.assembler().read_state(context, list_key));
  }
  GODWIT_CO_TRY(transfer::Uploaded upload, decode_part_list(pushed ? pushed->body : list));
  if (pushed) object.size = upload.size();
  if (upload.size() != object.size) co_return no_such_object();
  for (const transfer::UploadedPart& part : upload.parts) {
    GODWIT_CO_CHECK(co_await fetch_if_absent(context, peer, part_key(upload.id, part)));
  }
  co_return Fetcher::Assembly{std::move(upload), std::move(object)};
}

Task<void> Applier::fetch_if_absent(const Context& context, Peer& peer, std::string key) {
  GODWIT_CO_TRY(bool is_present, co_await fetcher_.assembler().has_object(context, key));
  if (is_present) co_return Result<void>();
  GODWIT_CO_TRY(const FeedEntry offer, co_await peer.read_key(context, key));
  if (offer.record.versions.empty()) co_return no_such_object();
  GODWIT_CO_CHECK(co_await apply(context, peer, offer));
  GODWIT_CO_TRY(is_present, co_await fetcher_.assembler().has_object(context, key));
  if (!is_present) co_return no_such_object();
  co_return Result<void>();
}

/// Saves the current version as S3 versioning or `keep_versions` requires.
Task<void> Applier::save_replaced(const Context& context, const Held& held, const Effect& effect,
                                  Peer& peer, const FeedEntry& offer) {
  GODWIT_ASSERT(held.key() == offer.key);
  const catalog::Version& version = *effect.before;
  GODWIT_CO_TRY(const bool is_versioned, co_await core_.policies.is_versioned(context, offer.key));
  const bool has_successor_label = effect.after && !effect.after->label().empty();
  const bool is_external = is_versioned && effect.after && !has_successor_label;
  // A hidden version goes to the archive, and not into the key's history, unless it was current at
  // the primary when another program replaced it. After a rebuild, only the targets know that one.
  const bool was_current =
      !core_.is_target() || (version.content && version.content->is_rebuilt &&
                             std::ranges::count(core_.roles.outdated, core_.options.name) == 0);
  if (effect.hides_before && !(is_external && was_current)) co_return Result<void>();
  // Between two objects without labels, the write may predate the bucket's versioning.
  bool is_plain =
      version.label().empty() && !has_successor_label && (effect.after || !is_versioned);
  // Outside versioned buckets, a null label only preserves the attributes of a rewritten object.
  const auto is_null = [](const auto& other) { return !other || Label::of(*other).is_null; };
  if (!is_versioned && is_null(effect.before) && is_null(effect.after)) is_plain = true;
  if (is_plain && is_versioned && effect.after) {
    GODWIT_CO_TRY(const bool is_locked,
                  co_await replaces_locked_null(context, core_, offer.key, version, *effect.after));
    is_plain = !is_locked;
  }
  if (is_plain) {
    if (!core_.keeps_versions_of(offer.key)) co_return Result<void>();
    co_return co_await retain_replaced(context, held, effect, peer, offer);
  }
  const std::string copy_key = version_key(offer.key, version_id(version));
  if (core_.catalog.pending().contains(copy_key))
    GODWIT_CO_CHECK(co_await core_.catalog.drain(context));
  GODWIT_CO_TRY(const catalog::KeyState own_copy, co_await core_.catalog.find(context, copy_key));
  if (own_copy.stored.is_hole()) {
    GODWIT_CO_TRY(const bool is_last,
                  co_await is_last_copy(context, core_, peer, offer.key, version));
    GODWIT_CO_TRY(const Held older, co_await core_.locks.acquire(context, copy_key));
    if (is_last) co_return co_await installer_.holes().stash(context, older);
  }
  if (own_copy.position != 0) co_return Result<void>();

  // The primary has saved or deleted the version, unless another program overwrote the object
  // there, or a restored primary never saw the version.
  const bool may_be_acknowledged =
      effect.own ? !effect.own->is_tentative() : !version.label().empty();
  const bool is_replaced_null =
      is_null(effect.before) && (!is_versioned || (effect.after && is_null(effect.after)));
  const bool was_unseen = effect.loser == effect.before && may_be_acknowledged && !is_replaced_null;
  if (!was_unseen && !is_external) co_return Result<void>();
  const LocalWrite write{.time = HybridTime{offer.position}, .may_leave_hole = true};
  auto kept =
      co_await history_.keep(context, held, version, effect.stored, write, Audience::tenants);
  co_return is_not_found(kept) ? Result<void>() : kept;
}

/// Keeps a copy of the current version, which the peer's change `offer` replaces.
/// Usually the peer has made that copy already, except after an overwrite by another program.
Task<void> Applier::retain_replaced(const Context& context, const Held& held, const Effect& effect,
                                    Peer& peer, const FeedEntry& offer) {
  GODWIT_ASSERT(held.key() == offer.key);
  const catalog::Version& version = *effect.before;
  const std::string copy_key = version_key(held.key(), version_id(version));
  HybridTime replaced{offer.position};
  bool may_copy_later = false;
  if (!core_.is_target() && predates(offer.record, core_.roles.epoch)) {
    // An external change of a former primary becomes current only when it reaches another store.
    // The copy made below has a later epoch, and hides any copy that is dated too early.
    const bool is_from_writer = !effect.after || effect.after->dot.replica == peer.self().id;
    if (is_from_writer) replaced = core_.clock.tick(core_.world.wall_now());
  } else {
    GODWIT_CO_TRY(const catalog::Entry own_copy,
                  co_await core_.catalog.find_latest(context, copy_key));
    // A copy that has a row but no version has been purged, and must not return.
    if (own_copy.position != 0) co_return Result<void>();
    GODWIT_CO_TRY(const FeedEntry peer_copy, co_await peer.read_key(context, copy_key));
    if (!peer_copy.record.versions.empty()) {
      const Result<Applied> fetched = co_await apply(context, peer, peer_copy);
      if (fetched) co_return Result<void>();
      // A delete must reach a full store. Unless the store can link its own object, the feed
      // delivers the peer's copy when the store has room.
      may_copy_later = !effect.after && is_out_of_space(fetched) && !peer_copy.stored.is_hole();
      if (!may_copy_later) co_return std::unexpected(fetched.error());
    } else if (peer_copy.position != 0) {
      co_return Result<void>();
    }
  }
  if (history_.has_expired(replaced)) co_return Result<void>();
  const LocalWrite write{.time = replaced};
  auto kept =
      co_await history_.keep(context, held, version, effect.stored, write, Audience::operators);
  if (may_copy_later && is_out_of_space(kept)) co_return Result<void>();
  // If the old version is gone or the store rejects its copy, skip the copy: no retry can succeed.
  const bool is_impossible =
      !kept && (is_not_found(kept) || is_rejection(core_.store, kept.error()));
  co_return is_impossible ? Result<void>() : kept;
}

Task<Holding> Applier::holding_of(const Context& context, const Push& push) {
  GODWIT_CO_TRY(const catalog::Entry entry,
                co_await core_.catalog.find_latest(context, push.entry.key));
  const auto current = core_.winner(entry.record.versions);
  const bool is_recorded = seen(entry.record, core_.catalog.self().clock).covers(push.write);
  const auto hidden = std::ranges::find(entry.record.hidden, push.write, &catalog::Version::dot);
  const bool lost_to_later_epoch =
      hidden != entry.record.hidden.end() && hidden->epoch < epoch_of(entry.record);
  const bool is_missing =
      current && entry.stored.gap != catalog::Gap::none && !entry.stored.is_hole();
  if (!is_recorded || lost_to_later_epoch || is_missing) {
    co_return fail(Code::unavailable, "the store does not hold the object");
  }
  const bool is_current = current && current->dot == push.write;
  Holding holding = is_current ? Holding::version : Holding::successor;
  // The record of a hole is a complete copy of anything that has no body.
  if (entry.stored.is_hole() && current && has_body(push.entry.key, *current))
    holding = Holding::hole;
  GODWIT_CO_CHECK(check_not_repaired(holding, push.write, core_.lost, core_.options.name));
  co_return holding;
}

asio::awaitable<void> Applier::catch_up(const Context& context, const std::string& key) {
  const std::vector<Peer*> peers = core_.peers;
  for (Peer* const peer : peers) {
    const auto offer = co_await peer->read_key(context, key);
    if (offer) core_.report("update a key for a read", co_await apply(context, *peer, *offer));
  }
}

Task<void> Applier::save_progress(const FeedProgress& progress) {
  auto step = [&](CatalogTables& tables, RowBatch& /*changes*/) -> Result<void> {
    if (tables.self().id != progress.reader) return {};
    // A version vector that covered an unrecorded write would tell all peers that it was deleted.
    if (lost_results() != progress.lost_results) return {};
    tables.advance(progress.feed, progress.position, progress.clock);
    return {};
  };
  co_return co_await core_.catalog.write(step, kv::Durability::now);
}

Task<void> Applier::forget_former_peers() {
  const std::vector<catalog::ReplicaId> peers = core_.peer_ids();
  auto step = [&peers](CatalogTables& tables, RowBatch& /*changes*/) -> Result<void> {
    const auto read_from = tables.self().read_from;
    for (const auto& [peer, position] : read_from) {
      if (std::ranges::count(peers, peer) == 0) tables.forget(peer);
    }
    return {};
  };
  co_return co_await core_.catalog.write(step, kv::Durability::later);
}

}  // namespace godwit::replica
