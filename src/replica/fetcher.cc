#include "replica/fetcher.h"

#include <algorithm>
#include <utility>

#include "replica/archive.h"
#include "replica/details.h"
#include "replica/version_key.h"
#include "store/etag.h"
#include "transfer/comparison.h"
#include "transfer/content_check.h"

namespace godwit::replica {
namespace {

/// Objects up to this size are streamed even if a server-side copy is possible, because one GET and
/// one conditional PUT suffice.
constexpr Bytes kStreamed = kMiB;

bool can_check(const Store& store, Condition condition) {
  const Capabilities& can = store.capabilities();
  return condition == Condition::matches ? can.put_if_match : can.put_if_absent;
}

/// Converts a peer's error to unavailable, so that it is not mistaken for a missing object.
Error not_heard(const Peer& peer, const Error& why) {
  return Error(Code::unavailable,
               peer.name() + " may hold the object but is unreachable: " + why.message());
}

/// Checks a precondition with a HEAD, for stores without conditional writes.
Task<void> check_replaced(const Context& context, Store& store, const std::string& key,
                          const transfer::Precondition& replaced) {
  if (replaced.condition == Condition::none) co_return Result<void>();
  GODWIT_CO_TRY(const auto there, co_await look(context, store, key));
  const std::string etag = there ? there->etag : "";
  if (etag == replaced.etag) co_return Result<void>();
  co_return fail(Error(Code::precondition_failed, "the object changed before it could be replaced")
                     .at(location_of(store, "put", key)));
}

}  // namespace

Task<void> remove_replaced(const Context& context, Store& store, const std::string& key,
                           const transfer::Precondition& replaced) {
  RemoveOptions options;
  if (replaced.condition == Condition::matches && store.capabilities().remove_if_match) {
    options.if_match = replaced.etag;
  } else {
    GODWIT_CO_CHECK(co_await check_replaced(context, store, key, replaced));
  }
  co_return co_await remove_one(context, store, key, options);
}

Task<std::vector<catalog::Record>> Fetcher::ask_all(const Context& context,
                                                    const std::string& key) const {
  std::vector<catalog::Record> answers;
  const std::vector<Peer*> peers = peers_;
  for (Peer* const peer : peers) {
    auto known = co_await peer->read_key(context, key);
    if (!known) co_return fail(not_heard(*peer, known.error()));
    answers.push_back(std::move(known->record));
  }
  co_return answers;
}

Fetcher::Fetcher(World& world, const Parts& parts, Peer& own, const StoreTrust& verifier)
    : store_(parts.store),
      options_(parts.options),
      peers_(parts.peers),
      own_(own),
      verifier_(verifier),
      copies_(world, {.multipart_threshold = options_.part_size,
                      .part_size = options_.part_size,
                      .state_directory = options_.state_directory}) {}

/// Lists a version's sources: replicas where it is current, then the conflict archives.
Task<Fetcher::Sources> Fetcher::sources(const Context& context, const CopyRequest& wanted) {
  const bool is_for_archive = wanted.target_key != wanted.key;
  std::vector<Peer*> held_by = peers_;
  if (is_for_archive) held_by.insert(held_by.begin(), &own_);
  Sources sources;
  for (Peer* const replica : held_by) {
    const auto known = co_await replica->read_key(context, wanted.key);
    if (!known) {
      sources.unheard = not_heard(*replica, known.error());
      continue;  // another replica may hold the version
    }
    const auto* const shown = chosen(options_.policy, known->record.versions);
    if (shown == nullptr || shown->dot != wanted.version.dot) continue;
    sources.all.push_back(Source::of(*replica, *known));
  }
  // An outdated catalog may not know that the key was deleted. Do not resurrect a conflict's loser
  // from the archives in that case, unless the loser is part of a merged value.
  const bool may_be_removed =
      verifier_.is_renewed() && wanted.replaced.condition == Condition::absent;
  if (may_be_removed && !is_for_archive && !options_.joiner) co_return sources;
  std::vector<Peer*> archives = peers_;
  if (!is_for_archive) archives.insert(archives.begin(), &own_);
  const std::string archived = archive_key(wanted.version.dot, wanted.key);
  for (Peer* const replica : archives) sources.all.push_back({replica, {.key = archived}});
  co_return sources;
}

Task<catalog::StoredObject> Fetcher::fetch(const Context& context, const CopyRequest& wanted,
                                           const Source& first) {
  std::vector<Source> all;
  if (first.replica != nullptr) all.push_back(first);
  bool is_complete = false;
  Error last(Code::not_found, "no store has this version of the object");
  for (std::size_t i = 0; i < all.size() || !is_complete; ++i) {
    if (i == all.size()) {
      GODWIT_CO_TRY(Sources others, co_await sources(context, wanted));
      std::ranges::move(others.all, std::back_inserter(all));
      if (others.unheard) last = *std::move(others.unheard);
      is_complete = true;
      if (i == all.size()) break;
    }
    const Source& source = all[i];
    auto copied = co_await copy(context, source, wanted);
    if (copied) co_return copied;
    if (copied.error().code() == Code::not_found) {
      // The source's store contradicts its catalog, so it was changed externally.
      if (source.row.key == wanted.key) source.replica->recheck(wanted.key);
      continue;
    }
    last = std::move(copied).error();
    // If our store refuses the key, no source helps, and its error would hide the refusal.
    const bool is_over = last.code() == Code::precondition_failed || is_refused(store_, last);
    if (is_over || last.outcome() != Outcome::not_applied) break;
  }
  co_return fail(std::move(last).at(location_of(store_, "copy", wanted.key)));
}

Task<catalog::StoredObject> Fetcher::copy_own(const Context& context, const CopyRequest& wanted,
                                              const std::string& etag) {
  GODWIT_CO_TRY(const ObjectInfo there, co_await store_.head(context, wanted.key));
  const auto stamp = stamp_of(there.metadata, options_.owner_of(wanted.key));
  const bool is_stamped = stamp && stamp->dot == wanted.version.dot;
  // If the ETag is unknown or unreliable, fall back to the stamp.
  const bool is_it = etag.empty() || is_doubtful(there.etag) ? is_stamped : there.etag == etag;
  if (!is_it) co_return fail(Code::not_found, "the store holds a different version");
  const Source own{&own_, row_of(there)};
  co_return co_await copy(context, own, wanted);
}

/// Copies from one source. Errors: also not_found if the source does not hold the version.
Task<catalog::StoredObject> Fetcher::copy(const Context& context, const Source& source,
                                          const CopyRequest& wanted) {
  Store& from = source.replica->store();
  ListEntry row = source.row;
  if (row.etag.empty()) {
    GODWIT_CO_TRY(const auto there, co_await look(context, from, row.key));
    if (!there) co_return no_such_object();
    row = row_of(*there);
  }
  const Owner owner = options_.owner_of(wanted.key);
  const auto is_stamped = [&](const ObjectInfo& info) {
    const auto stamp = stamp_of(info.metadata, owner);
    return stamp && stamp->dot == wanted.version.dot;
  };
  bool is_other = false;
  const transfer::SourcePredicate fits = [&](const ObjectInfo& info) {
    is_other = !is_stamped(info) && info.etag != source.row.etag;
    return !is_other;
  };
  const bool is_older_version = is_version_key(wanted.target_key);
  const transfer::Annotate annotate = [&](const ObjectInfo& info, PutOptions& copy) {
    if (wanted.target_key != wanted.key && !is_older_version) note_key(wanted.key, copy);
    if (!fits(info)) return;
    const Owner of_copy = options_.owner_of(wanted.target_key);
    if (wanted.as) return put_stamp(copy.metadata, of_copy, *wanted.as);
    if (is_stamped(info)) return;
    const Version version = public_version(wanted.version, source.replica->region());
    put_stamp(copy.metadata, owner, {.dot = wanted.version.dot, .version = version, .context = {}});
  };
  const transfer::StorePair stores{from, store_};
  auto copier = copies_.between(stores, &annotate);
  const bool is_small = row.size <= std::min(kStreamed, options_.part_size);
  const bool is_moved = is_older_version && source.replica == &own_;
  const bool is_in_service = (!is_small || is_moved) && transfer::same_service(stores);
  // Clearing the ETag forces a multipart copy, so that a failure loses only one part.
  if (row.size > options_.part_size && !is_in_service && source.cuts.empty()) row.etag.clear();
  copier.keep_etag(source.cuts);
  const transfer::CopyGuard guard{.target = wanted.replaced, .fits = fits};
  Result<catalog::StoredObject> copied;
  if (is_in_service) {
    copied = co_await copy_in_service(context, copier, row, wanted.target_key, guard);
  } else {
    copied = co_await copy_with(context, copier, row, wanted.target_key, guard);
  }
  if (copied && copied->etag == source.row.etag) copied->cuts = source.cuts;
  if (!is_other) co_return copied;
  // If the mismatch was detected too late, the store now holds the wrong version.
  const bool is_harmless = !copied && copied.error().outcome() == Outcome::not_applied;
  if (is_harmless) co_return fail(Code::not_found, "the store holds a different version");
  co_return fail(
      Error(Code::unavailable, "the object changed while it was copied").with(Outcome::applied));
}

/// Streams a copy, checking both the source version and the precondition on the destination.
Task<catalog::StoredObject> Fetcher::copy_with(const Context& context, transfer::Copier& copier,
                                               const ListEntry& row, const std::string& key,
                                               transfer::CopyGuard guard) {
  if (!can_check(store_, guard.target.condition)) {
    GODWIT_CO_CHECK(co_await check_replaced(context, store_, key, guard.target));
    guard.target = {};
  }
  GODWIT_CO_TRY(transfer::Copied copied, co_await copier.copy_if(context, row, key, guard));
  co_return catalog::StoredObject{copied.source.size, std::move(copied.etag)};
}

/// Makes a server-side copy. The destination's precondition is checked only by a preceding HEAD.
Task<catalog::StoredObject> Fetcher::copy_in_service(const Context& context,
                                                     transfer::Copier& copier, const ListEntry& row,
                                                     const std::string& key,
                                                     const transfer::CopyGuard& guard) {
  GODWIT_CO_CHECK(co_await check_replaced(context, store_, key, guard.target));
  GODWIT_CO_CHECK(co_await copier.copy_in_service(context, row, key, guard.fits));
  auto there = co_await store_.head(context, key);
  if (!there) co_return fail(std::move(there).error().with(Outcome::applied));
  co_return catalog::StoredObject{there->size, there->etag};
}

Task<void> Fetcher::archive(const Context& context, const std::string& key,
                            const catalog::Version& loser) {
  const std::string kept = archive_key(loser.dot, key);
  GODWIT_CO_TRY(const auto there, co_await look(context, store_, kept));
  const auto stamp = there ? stamp_of(there->metadata, options_.owner_of(key)) : std::nullopt;
  if (stamp && stamp->dot == loser.dot) co_return Result<void>();
  context.world().mark("a version that loses a conflict is kept");
  const CopyRequest wanted{key, loser, kept, {}};
  const Source anybody;
  const auto fetched = co_await fetch(context, wanted, anybody);
  const bool is_gone = !fetched && fetched.error().code() == Code::not_found;
  if (!fetched && !is_gone) co_return std::unexpected(fetched.error());
  ++archived_;
  co_return Result<void>();
}

Task<void> Fetcher::keep(const Context& context, const ObjectInfo& there, std::string archived) {
  const transfer::Annotate annotate = [&](const ObjectInfo& /*source*/, PutOptions& copy) {
    note_key(there.key, copy);
    // A file that was edited in place still has its stamp, which no longer describes it.
    const auto stamp = stamp_of(copy.metadata, options_.owner_of(there.key));
    const bool is_that_write = stamp && (archived == archive_key(stamp->dot, there.key) ||
                                         archived == resolved_key(stamp->dot, there.key));
    if (!is_that_write) copy.metadata = without_stamp(std::move(copy.metadata));
  };
  auto copier = copies_.between({store_, store_}, &annotate);
  const ListEntry row = row_of(there);
  GODWIT_CO_CHECK(co_await copier.copy(context, row, archived));
  ++archived_;
  co_return Result<void>();
}

Task<bool> Fetcher::is_equal(const Context& context, const ObjectInfo& there,
                             const Source& source) {
  Store& peer = source.replica->store();
  Store& own = store_;
  GODWIT_CO_TRY(const auto theirs, co_await look(context, peer, there.key));
  const bool is_it = theirs && theirs->etag == source.row.etag && theirs->size == there.size;
  const Capabilities& from = peer.capabilities();
  const Capabilities& to = own.capabilities();
  const bool may_be = is_it && transfer::same_metadata(from, to, without_stamp(theirs->metadata),
                                                       without_stamp(there.metadata));
  if (!may_be) co_return false;
  auto verdict = transfer::Verdict::unproven;
  if (from.etag_is_md5 && to.etag_is_md5) {
    verdict = transfer::compare_tokens(theirs->etag, there.etag, there.size);
  }
  if (verdict != transfer::Verdict::unproven) co_return verdict == transfer::Verdict::same;
  const ListEntry theirs_row = row_of(*theirs);
  const ListEntry own_row = row_of(there);
  const transfer::StorePair stores{peer, own};
  co_return co_await transfer::same_content(context, stores, theirs_row, own_row);
}

Task<bool> Fetcher::is_held_by_peer(const Context& context, const ObjectInfo& there,
                                    const catalog::Version& version) {
  const CopyRequest wanted{there.key, version, there.key, {}};
  GODWIT_CO_TRY(Sources found, co_await sources(context, wanted));
  for (const Source& source : found.all) {
    if (source.row.key != there.key) break;
    GODWIT_CO_TRY(const bool is_it, co_await is_equal(context, there, source));
    if (is_it) co_return true;
  }
  if (found.unheard) co_return fail(*std::move(found.unheard));
  co_return false;
}

}  // namespace godwit::replica
