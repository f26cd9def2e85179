// Replica: retaining replaced versions. See version_key.h.
#include <utility>

#include "replica/details.h"
#include "replica/version_key.h"

namespace godwit::replica {

bool Replica::keeps_versions_of(const std::string& key) const {
  return options_.keep_versions > Duration::zero() && !is_version_key(key);
}

bool Replica::has_expired(HybridTime replaced) const {
  return replaced.wall() + options_.keep_versions <= world_.wall_now();
}

/// Retains the current version before a local write at `time`. REQUIRES: the key's lock is held.
Task<void> Replica::keep_current(const Context& context, const std::string& key, HybridTime time) {
  GODWIT_CO_TRY(const catalog::Entry entry, co_await catalog_->find_latest(key));
  const catalog::Version* const current = chosen(options_.policy, entry.record.versions);
  if (current == nullptr || entry.stored.gap != catalog::Gap::none) co_return Result<void>();
  const CurrentVersion shown{*current, entry.stored};
  auto kept = co_await keep_version(context, key, shown, time);
  if (kept) co_return kept;
  Error error = std::move(kept).error().with_context("keep_versions");
  // The client would take not_found and the outcome to refer to its own write.
  if (error.code() == Code::not_found) error = Error(Code::unavailable, error.message());
  co_return fail(std::move(error).with(Outcome::not_applied));
}

/// Retains the current version before an offer replaces it. Usually the peer has retained the
/// version already, except after an external overwrite. REQUIRES: the key's lock is held.
Task<void> Replica::keep_replaced(const Context& context, Peer& peer,
                                  const catalog::FeedEntry& offer, const CurrentVersion& shown) {
  const std::string kept = version_key(offer.key, version_id(shown.version));
  if (kept.size() > kLongestKey) co_return Result<void>();
  GODWIT_CO_TRY(const catalog::Entry own, co_await catalog_->find_latest(kept));
  if (!own.record.versions.empty()) co_return Result<void>();
  GODWIT_CO_TRY(const catalog::FeedEntry older, co_await peer.read_key(context, kept));
  if (!older.record.versions.empty()) {
    GODWIT_CO_CHECK(co_await apply(context, peer, older));
    co_return Result<void>();
  }
  const HybridTime replaced{offer.position};
  // An unmanaged object was never a version of the group. It is in the conflict archive instead.
  if (has_expired(replaced) || shown.version.time == kUnmanagedObjectTime) co_return Result<void>();
  const auto done = co_await keep_version(context, offer.key, shown, replaced);
  // If the store lost the version or cannot hold the name, do not block the key forever.
  if (!done && (done.error().code() == Code::not_found || is_refused(*store_, done.error()))) {
    co_return Result<void>();
  }
  co_return done;
}

/// Retains a version as a local write. Lock order: a key first, then its version keys.
Task<void> Replica::keep_version(const Context& context, const std::string& key,
                                 const CurrentVersion& shown, HybridTime replaced) {
  const std::string kept = version_key(key, version_id(shown.version));
  GODWIT_CO_CHECK(check_key(kept));
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, kept));
  GODWIT_CO_TRY(const catalog::Intent intent, co_await begin(context, kept, replaced));
  const Fetcher::CopyRequest wanted{.key = key,
                                    .version = shown.version,
                                    .target_key = kept,
                                    .replaced = {},
                                    .as = stamp_of_own(intent, replaced)};
  const auto sent = co_await fetcher_.copy_own(context, wanted, shown.stored.etag);
  end(kept, sent);
  if (!sent) co_return std::unexpected(sent.error());
  world_.mark("what is replaced is kept as an older version");
  co_return Result<void>();
}

/// Creates a retained version by a local copy of the key's current object, which avoids a transfer
/// between stores. Errors: also not_found if the current object is a different version.
Task<catalog::StoredObject> Replica::copy_from_current(const Context& context,
                                                       const Fetcher::CopyRequest& kept) {
  const auto name = parse_version_key(kept.key);
  if (!name) co_return no_such_object();
  GODWIT_CO_TRY(const catalog::Entry entry, co_await catalog_->find_latest(name->key));
  const catalog::Version* const current = chosen(options_.policy, entry.record.versions);
  if (current == nullptr || version_id(*current) != name->id) co_return no_such_object();
  const Stamp stamp{.dot = kept.version.dot, .version = public_version(kept.version, region())};
  const Fetcher::CopyRequest wanted{name->key, *current, kept.key, kept.replaced, stamp};
  co_return co_await fetcher_.copy_own(context, wanted, entry.stored.etag);
}

Task<void> Replica::expire_versions(const Context& context) {
  const auto is_due = [this](const catalog::Entry& entry) {
    const auto* const last = chosen(ConflictPolicy::last_write_wins, entry.record.versions);
    return last != nullptr && has_expired(last->time);
  };
  GODWIT_CO_CHECK(co_await verifier_.until_known(context));
  const std::string prefix(kVersionKeys);
  for (std::string after; true;) {
    GODWIT_CO_TRY(const std::vector<catalog::Row> rows, co_await catalog_->rows(prefix, after));
    if (rows.empty() || is_target()) co_return Result<void>();
    after = rows.back().key;
    for (const catalog::Row& row : rows) {
      if (!is_due(row.entry) || doubts_.contains(row.key)) continue;
      GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, row.key));
      GODWIT_CO_TRY(const catalog::Entry now, co_await catalog_->find_latest(row.key));
      if (is_due(now)) GODWIT_CO_CHECK(co_await remove_locked(context, row.key, kNoClock));
    }
  }
}

}  // namespace godwit::replica
