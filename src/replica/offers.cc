// Replica: serving the change feed and applying offers from peers.
#include <algorithm>
#include <utility>

#include "replica/archive.h"
#include "replica/details.h"
#include "replica/version_key.h"

namespace godwit::replica {

using catalog::CatalogTables;
using catalog::Changes;
using catalog::Dot;
using catalog::FeedEntry;
using catalog::Record;
using catalog::StoredObject;

Task<catalog::Page> Replica::read_feed(const Context& /*context*/, catalog::FeedPosition after,
                                       std::size_t most) {
  return catalog_->read_feed(after, most);
}

Task<FeedEntry> Replica::read_key(const Context& /*context*/, const std::string& key) {
  return catalog_->read_key(key);
}

Task<FeedEntry> Replica::read_resolved_key(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
  GODWIT_CO_CHECK(co_await until_resolved(context, key));
  co_return co_await catalog_->read_key(key);
}

Task<Vote> Replica::state_of(const Context& context, const std::string& key) {
  const auto votes = co_await verifier_.until_voting(context);
  const std::string missing = votes ? "" : votes.error().message();
  // Read the clock before the record. A concurrent delete may then be missed, but an existing
  // version is never reported as deleted.
  const catalog::Clock clock = self().clock;
  const auto shown = co_await head(context, key);
  if (!shown && shown.error().code() != Code::not_found) co_return std::unexpected(shown.error());
  GODWIT_CO_TRY(catalog::Known known, co_await catalog_->find(key));
  known.record.context = seen(known.record, clock);
  // The store may have applied a pending write without having responded yet.
  const std::optional<Stamp> stamp =
      shown ? stamp_of(shown->info.metadata, options_.owner_of(key)) : Stamp{.dot = kNothing};
  const bool has_landed = stamp && stamp->dot == known.pending;
  if (has_landed) known.record = join(known.record, known.change);
  co_return Vote{.record = std::move(known.record), .missing = missing};
}

/// Applies the state of `key` from every reachable peer, ahead of their feeds.
asio::awaitable<void> Replica::catch_up(const Context& context, const std::string& key) {
  const std::vector<Peer*> peers = peers_;
  for (Peer* const peer : peers) {
    const auto known = co_await peer->read_key(context, key);
    if (known) (void)co_await apply(context, *peer, *known);
  }
}

Task<void> Replica::note_read(const Context& /*context*/, catalog::ReplicaId reader,
                              catalog::FeedPosition position) {
  auto step = [reader, position](CatalogTables& tables, Changes& /*changes*/) -> Result<void> {
    return tables.note_read_by(reader, position);
  };
  co_return co_await catalog_->write(step, kv::Durability::later);
}

Task<Record> Replica::record_of(const std::string& key, Pending pending) const {
  // Read the clock before the record, as in `state_of`.
  const catalog::Clock clock = self().clock;
  GODWIT_CO_TRY(catalog::Known known, co_await catalog_->find(key));
  known.record.context = seen(known.record, clock);
  if (known.pending && pending == Pending::included) co_return join(known.record, known.change);
  co_return std::move(known.record);
}

Task<void> Replica::save_progress(const FeedProgress& progress) {
  auto step = [&progress](CatalogTables& tables, Changes& /*changes*/) -> Result<void> {
    if (tables.self().id != progress.reader) return {};
    tables.advance(progress.feed, progress.position, progress.clock);
    return {};
  };
  co_return co_await catalog_->write(step, kv::Durability::now);
}

Task<void> Replica::set_paused(bool is_paused) {
  return catalog_->set(&catalog::ReplicaState::is_paused, is_paused, kv::Durability::now);
}

Task<void> Replica::forget_former_peers() {
  const ReplicaIds peers = peer_ids();
  auto step = [&peers](CatalogTables& tables, Changes& /*changes*/) -> Result<void> {
    const auto read_from = tables.self().read_from;
    for (const auto& [peer, position] : read_from) {
      if (std::ranges::count(peers, peer) == 0) tables.forget(peer);
    }
    return {};
  };
  co_return co_await catalog_->write(step, kv::Durability::later);
}

Replica::ReplicaIds Replica::peer_ids() const {
  ReplicaIds ids;
  for (const Peer* const peer : peers_) ids.push_back(peer->self().id);
  return ids;
}

Replica::Change Replica::compare(const catalog::Entry& old, const catalog::Clock& clock,
                                 const Record& offer, const ReplicaIds& peers) const {
  const auto shown_of = [&](const std::vector<catalog::Version>& versions) {
    return copy_of(chosen(options_.policy, versions));
  };
  const auto holds = [](const std::vector<catalog::Version>& versions, const auto& version) {
    return version && std::ranges::find(versions, *version) != versions.end();
  };
  const auto merged = merge(old.record, seen(old.record, clock), offer);
  Change change{.before = shown_of(old.record.versions),
                .after = shown_of(merged.versions),
                .loser = {},
                .stored = old.stored};
  if (change.before != change.after && holds(merged.versions, change.before)) {
    change.loser = change.before;
  }
  const auto offered = shown_of(offer.versions);
  const bool is_news = holds(merged.versions, offered) && !holds(old.record.versions, offered);
  if (is_news && offered != change.after) change.loser = offered;
  const catalog::ReplicaId writer = change.loser ? change.loser->dot.replica : 0;
  change.is_of_peer = std::ranges::find(peers, writer) != peers.end();
  return change;
}

Task<std::vector<FeedEntry>> Replica::apply_metadata_only(const Context& context,
                                                          std::vector<FeedEntry> offers) {
  GODWIT_CO_CHECK(co_await verifier_.until_known(context));
  const ReplicaIds peers = peer_ids();
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<std::vector<FeedEntry>> {
    std::vector<FeedEntry> left;
    for (FeedEntry& offer : offers) {
      GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, offer.key));
      const bool is_known = compare(old, tables.self().clock, offer.record, peers).is_known();
      if (is_known && !tables.intents().contains(offer.key)) {
        GODWIT_CHECK(tables.take(changes, offer.key, offer.record));
      } else {
        left.push_back(std::move(offer));
      }
    }
    return left;
  };
  co_return co_await catalog_->write(step, kv::Durability::later);
}

/// A version that was replaced while its offer was queued can no longer be copied. In that case,
/// apply its successor under the same lock: on a busy key, a requeued offer would be stale again.
Task<Applied> Replica::apply(const Context& context, Peer& peer, const FeedEntry& offer) {
  GODWIT_CO_CHECK(co_await verifier_.until_open(context));
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, offer.key));
  // An unmanaged object may be identical to the offered object, which saves the copy.
  const ReconcileOptions stance{.imports_unmanaged = !offer.record.versions.empty()};
  if (!verifier_.is_known() || has_unmanaged_) {
    GODWIT_CO_CHECK(co_await reconcile_locked(context, offer.key, stance));
  }
  std::optional<FeedEntry> newer;
  for (int tries = 1;; ++tries) {
    const FeedEntry& tried = newer ? *newer : offer;
    auto applied = co_await apply_locked(context, peer, tried);
    if (applied || tries == kMaxAttempts || !peer.trouble().empty()) co_return applied;
    auto now = co_await peer.read_key(context, offer.key);
    if (!now || !now->record.context.covers(tried.record.context)) co_return applied;
    if (now->record.versions == tried.record.versions) co_return applied;
    newer = *std::move(now);
  }
}

Task<Applied> Replica::apply_locked(const Context& context, Peer& peer, const FeedEntry& offer) {
  const std::string& key = offer.key;
  const Fetcher::Source source = Fetcher::Source::of(peer, offer);
  GODWIT_CO_TRY(const bool is_resolved, co_await resolve_doubt(context, key));
  if (!is_resolved) co_return write_in_doubt(*store_, key);
  for (const catalog::Version& each : offer.record.versions) {
    (void)clock_.observe(each.time, world_.wall_now());
  }
  Applied applied;
  std::optional<catalog::Version> judged;
  for (int tries = 0; tries < kMaxAttempts; ++tries) {
    GODWIT_CO_TRY(const Change change, co_await begin_apply(offer, judged));
    if (change.loser && change.loser != judged) {
      GODWIT_CO_TRY(const bool equal, co_await is_equal(context, change, source));
      if (equal) {
        GODWIT_CO_CHECK(co_await take_equal(offer));
        co_return applied;
      }
      GODWIT_CO_CHECK(co_await fetcher_.archive(context, key, *change.loser));
      judged = change.loser;
      applied.has_lost = applied.has_lost || (!change.is_of_peer && !options_.joiner);
      continue;
    }
    if (change.before == change.after) co_return applied;
    const auto shown = co_await carry_out(context, peer, offer, change);
    if (shown) {
      applied.refusal = shown->refusal;
      applied.is_shown = applied.refusal.empty();
      applied.bytes = change.after ? source.row.size : 0;
      co_return applied;
    }
    if (shown.error().code() != Code::precondition_failed) co_return std::unexpected(shown.error());
    // The store holds an external write. Import it, so that it takes part in conflict resolution.
    const ReconcileOptions stance{.imports_unmanaged = true};
    GODWIT_CO_CHECK(co_await reconcile_locked(context, key, stance));
  }
  co_return write_in_doubt(*store_, key);
}

/// Applies an offer's change to the store. REQUIRES: the key's lock and a durable intent.
Task<StoredObject> Replica::carry_out(const Context& context, Peer& peer, const FeedEntry& offer,
                                      const Change& change) {
  const std::string& key = offer.key;
  const bool is_there = change.before && !change.stored.is_removed();
  if (is_there && keeps_versions_of(key)) {
    const CurrentVersion shown{*change.before, change.stored};
    auto kept = co_await keep_replaced(context, peer, offer, shown);
    if (!kept) {
      const Result<StoredObject> unsent = fail(std::move(kept).error().with(Outcome::not_applied));
      end(key, unsent);
      co_return unsent;
    }
  }
  const bool is_offered = change.after == copy_of(chosen(options_.policy, offer.record.versions));
  const Fetcher::Source source = is_offered ? Fetcher::Source::of(peer, offer) : kAnybody;
  const auto replaced = unchanged(is_there, change.stored.etag);
  co_return co_await deliver(context, key, change.after, replaced, source);
}

/// Records the offer, or the intent to copy it, and returns the change. Records nothing if the
/// change has a loser other than `judged`, the version that the caller has already archived.
Task<Replica::Change> Replica::begin_apply(const FeedEntry& offer,
                                           const std::optional<catalog::Version>& judged) {
  const ReplicaIds peers = peer_ids();
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<Change> {
    GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, offer.key));
    Change change = compare(old, tables.self().clock, offer.record, peers);
    if (change.loser && change.loser != judged) return change;
    if (change.before == change.after) {
      GODWIT_CHECK(tables.take(changes, offer.key, offer.record));
    } else {
      const Dot shows = change.after ? change.after->dot : kNothing;
      tables.begin_copy(changes, offer.key, offer.record, shows);
    }
    return change;
  };
  co_return co_await catalog_->write(step, kv::Durability::now);
}

/// Returns true if the local and offered objects are identical, which is not a conflict.
Task<bool> Replica::is_equal(const Context& context, const Change& change,
                             const Fetcher::Source& source) {
  // The key of a retained version determines its content, whichever store created it.
  if (change.before && is_version_key(source.row.key)) co_return true;
  const bool may_be =
      change.before && !source.row.etag.empty() && change.stored.size == source.row.size;
  if (!may_be) co_return false;
  GODWIT_CO_TRY(const auto there, co_await look(context, *store_, source.row.key));
  if (!there || there->etag != change.stored.etag) co_return false;
  co_return co_await fetcher_.is_equal(context, *there, source);
}

Task<void> Replica::take_equal(const FeedEntry& offer) {
  world_.mark("what is equal is not copied");
  auto step = [&](CatalogTables& tables, Changes& changes) {
    return tables.take(changes, offer.key, offer.record);
  };
  co_return co_await catalog_->write(step, kv::Durability::later);
}

/// Copies the key's current object to the conflict archive before it is replaced.
/// REQUIRES: the key's lock is held. Otherwise a version that arrives in between would be replaced
/// without being archived.
Task<void> Replica::archive_current(const Context& context, const std::string& key) {
  GODWIT_CO_CHECK(co_await until_resolved(context, key));
  GODWIT_CO_CHECK(co_await reconcile_locked(context, key));
  GODWIT_CO_TRY(const auto shown, co_await look(context, *store_, key));
  GODWIT_CO_TRY(const catalog::Entry known, co_await catalog_->find_latest(key));
  const catalog::Version* const version = chosen(options_.policy, known.record.versions);
  if (!shown || version == nullptr) co_return Result<void>();
  co_return co_await fetcher_.keep(context, *shown, resolved_key(version->dot, key));
}

/// Durably writes the intent to store version `shows`, or to delete the object if `shows` is
/// absent. Call this before writing to the store. REQUIRES: the key's lock is held.
Task<void> Replica::begin_copy(const std::string& key, const Record& offer,
                               const std::optional<catalog::Version>& shows) {
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<void> {
    tables.begin_copy(changes, key, offer, shows ? shows->dot : kNothing);
    return {};
  };
  co_return co_await catalog_->write(step, kv::Durability::now);
}

/// Writes `version` to the store, or deletes the object if `version` is absent, and ends the
/// intent. Returns the stored object's attributes, or a gap if the store rejects the key.
/// REQUIRES: the key's lock is held and its intent is durable.
Task<StoredObject> Replica::deliver(const Context& context, const std::string& key,
                                    const std::optional<catalog::Version>& version,
                                    const transfer::Precondition& replaced,
                                    const Fetcher::Source& source) {
  Result<StoredObject> sent;
  if (version) {
    const Fetcher::CopyRequest wanted{key, *version, key, replaced};
    const bool may_be_here = is_version_key(key);
    if (may_be_here) sent = co_await copy_from_current(context, wanted);
    if (!may_be_here || (!sent && sent.error().outcome() == Outcome::not_applied)) {
      sent = co_await fetcher_.fetch(context, wanted, source);
    }
    if (!sent && is_refused(*store_, sent.error())) {
      Error refusal = sent.error();
      sent = co_await take_refusal(context, wanted, source, std::move(refusal));
    }
  } else {
    const auto removed = co_await remove_replaced(context, *store_, key, replaced);
    // A key that the store cannot hold has no object to delete.
    if (!removed && !is_refused(*store_, removed.error())) sent = std::unexpected(removed.error());
  }
  end(key, sent);
  if (sent) co_return sent;
  // A client write that depends on this copy has not started, so report it as not applied.
  co_return fail(std::move(sent).error().with(Outcome::not_applied));
}

}  // namespace godwit::replica
