#include "replica/reconcile/reconciler.h"

#include <fmt/format.h>

#include "replica/copy/integrity.h"
#include "replica/format/envelope.h"
#include "replica/format/version_key.h"
#include "replica/reconcile/replacement.h"
#include "replica/state/archive.h"
#include "store/etag.h"

namespace godwit::replica {
namespace {

using catalog::Dot;
using catalog::StoredObject;
using Absence = ReconcileOptions::Absence;

/// Delay before a key is reconciled at a peer's request.
constexpr Duration kRecheckDelay = std::chrono::milliseconds(500);

/// Returns a synthetic write ID that names another program's object in the conflict archive.
Dot dot_of_external(const catalog::Catalog& catalog, const ObjectInfo& object) {
  return {.replica = catalog.self().id, .counter = HybridTime::at(object.modified).value};
}

/// Returns the error for a key that cannot be reconciled until its store has been surveyed.
std::unexpected<Error> awaits_survey(const Store& store, const std::string& key) {
  return fail(Error(Code::unavailable, "the store has lost its marker and is being compared")
                  .with_hint("retry in a few seconds")
                  .at(location_of(store, "head", key)));
}

/// Returns true if the store may hold writes of the group that its catalog has not logged.
bool is_being_rebuilt(const catalog::Catalog& catalog, const StoreTrust& trust) {
  return trust.is_renewed() || !catalog.self().is_complete || !catalog.self().may_vote;
}

/// Returns true if the catalog is being rebuilt in a `data_dir` that has never marked the store.
bool rebuilds_on_new_disk(const ReplicaCore& core, const StoreTrust& trust) {
  return core.options.uses_dumps && trust.is_renewed() && !trust.identity().was_ever_marked();
}

/// Applies a peer's record `later` to a key whose object is missing.
Task<void> install_replacement(const Context& context, const Held& held,
                               const catalog::Record& later, const ReplicaCore& core,
                               IntentLog& intents, Installer& installer) {
  const auto version = core.winner(later.versions);
  const transfer::Precondition absent = unchanged(std::nullopt);
  GODWIT_CO_CHECK(co_await intents.begin_copy(held, later, version));
  GODWIT_CO_CHECK(co_await installer.install(context, held, version, absent, kAnySource));
  co_return Result<void>();
}

/// Returns true if `version` was imported from the object `etag`, which another program wrote.
bool is_original(const std::optional<std::string>& etag, const catalog::Version& version) {
  const catalog::SharedContent& content = version.content;
  return content && !content->crc && content->label.empty() && content->etag == etag;
}

/// Returns the entry of `key` in the store's listing, or nullopt.
Task<std::optional<ListEntry>> find_listed(const Context& context, Store& store,
                                           const std::string& key) {
  const auto listing = store.list({.prefix = key, .page_size = 1});
  GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing->next(context));
  if (page.empty() || page.front().key != key) co_return std::nullopt;
  co_return std::move(page.front());
}

/// Returns true if a listing alone proves that a later write has replaced the `recorded` object.
/// Only hashes are compared, because other ETags can differ between a listing and a HEAD.
bool has_overwritten(const ListEntry& listed, const StoredObject& recorded, HybridTime written) {
  const bool has_hashes = ContentEtag::parse(listed.etag) && ContentEtag::parse(recorded.etag);
  const bool differs = listed.size != recorded.size || (has_hashes && listed.etag != recorded.etag);
  return differs && !recorded.etag.empty() &&
         listed.modified >= std::chrono::floor<std::chrono::seconds>(written.wall());
}

/// Returns true if `key` is a current or older version in a bucket with object lock.
Task<bool> is_lockable(const Context& context, PolicyCache& policies, std::string key) {
  if (auto name = parse_version_key(key)) key = std::move(name->key);
  GODWIT_CO_TRY(const auto policy, co_await policies.find(context, key));
  co_return policy.value_or(VersioningPolicy()).has_lock;
}

/// Stashes `object`, the leftover of the hole `key`, if it has the data of a hole in the history.
/// The conflict archive would not do, because it expires and fills no holes.
Task<void> stash_leftover(const Context& context, ReplicaCore& core, Fetcher& fetcher,
                          const std::string& key, const ObjectInfo& object, const Stamp& stamp) {
  const catalog::Version version{
      .dot = stamp.dot,
      .time = stamp.version.time,
      .content = std::make_shared<const catalog::Content>(catalog::Content{.label = stamp.label})};
  const std::string older = version_key(key, version_id(version));
  GODWIT_CO_TRY(const Held held, co_await core.locks.acquire(context, older));
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core.catalog.find_latest(context, older));
  if (!entry.stored.is_hole() || entry.record.versions.empty()) co_return Result<void>();
  const Fetcher::CopyRequest request{key, version, stash_key(older), {}, stamp};
  GODWIT_CO_CHECK(co_await fetcher.copy_own(context, request, object.etag));
  co_return Result<void>();
}

/// Returns the peer that is the primary, or null. `note` is from the marker of `core`'s store, and
/// prevails if it has a later epoch, because a returning store is scanned before the roles change.
asio::awaitable<Peer*> find_latest_primary(const Context& context, const ReplicaCore& core,
                                           const std::optional<MarkerNote>& note) {
  if (!note || note->state.epoch <= core.roles.epoch) {
    const auto primary = std::ranges::find(core.peers, core.roles.primary, &Peer::name);
    co_return primary == core.peers.end() ? nullptr : *primary;
  }
  const std::string stored_name = note->state.primary;  // may differ from the configured name
  if (stored_name == core.options.stored_name) co_return nullptr;
  for (Peer* const peer : std::vector(core.peers)) {
    const Context bounded = context.with_timeout(core.options.probe_timeout);
    const auto marker = co_await read_marker(bounded, peer->store());
    if (marker && *marker && (*marker)->names.store == stored_name) co_return peer;
  }
  co_return nullptr;
}

/// Returns true if `core` is a target, and the primary's store responds and may have the object
/// `key`.
asio::awaitable<bool> is_at_primary(const Context& context, const ReplicaCore& core,
                                    const std::optional<MarkerNote>& note, const std::string& key) {
  Peer* const primary = co_await find_latest_primary(context, core, note);
  if (primary == nullptr) co_return false;
  const Context bounded = context.with_timeout(core.options.probe_timeout);
  const auto object = co_await primary->store().head(bounded, key);
  co_return object || is_refusal(object.error());
}

/// Returns true if the version `dot` can be restored without undoing a delete that must last. An
/// `async` delete need not outlive a kill, so one copy suffices. In the other modes, all stores
/// must be in sync according to `note`, and all others must still hold that version.
asio::awaitable<bool> rules_out_delete(const Context& context, const ReplicaCore& core,
                                       const std::optional<MarkerNote>& note,
                                       const std::string& key, Dot dot) {
  const bool is_async = core.options.mode == Mode::async;
  const bool are_in_sync =
      note && std::ranges::all_of(note->state.members, &MemberState::is_in_sync);
  if (core.peers.empty() || !(is_async || are_in_sync)) co_return false;
  for (Peer* const peer : std::vector(core.peers)) {
    const Context bounded = context.with_timeout(core.options.probe_timeout);
    const auto object = co_await peer->store().head(bounded, key);
    const auto stamp = object ? core.stamp(*object, key) : std::nullopt;
    // An adopted object has no stamp.
    const bool has_version = stamp ? stamp->dot == dot : object.has_value();
    if (has_version && is_async) co_return true;
    if (!has_version && !is_async) co_return false;
  }
  co_return !is_async;
}

/// Returns the checksums that the catalog has for `version`, of `size` bytes.
transfer::Checksums catalog_checksums(const catalog::Version& version, Bytes size) {
  transfer::Checksums recorded{.crcs = checksums_in(version.content.get(), size)};
  if (!version.content || recorded.is_known()) return recorded;
  const std::string original = Label::of(version).etag;
  const auto etag = ContentEtag::parse(original);
  if (!etag || etag->parts > 0 || !envelope_of(version).empty()) return {};
  return {.md5 = original};
}

/// Returns true if `object` is in the place of a version, and only its bytes can tell whether it
/// was edited. A file gets a new ETag from `touch` as from an edit, and keeps its stamp after both.
bool may_be_touched(const ReplicaCore& core, const ObjectInfo& object, const KeyRecord& record) {
  return record.expected && core.store.capabilities().keeps_modified &&
         !ContentEtag::parse(object.etag) &&
         (kind_of(object.key).is_in_history || !record.expected->label().empty());
}

/// Returns true if `object` provably has the bytes of the expected version. Reads the whole object.
Task<bool> has_expected_bytes(const Context& context, const ReplicaCore& core,
                              const ObjectInfo& object, const KeyRecord& record) {
  GODWIT_ASSERT(record.expected.has_value());
  if (object.size != record.stored.size || lacks_envelope(object, *record.expected))
    co_return false;
  if (object.size == 0) co_return true;
  const transfer::Checksums checksums = catalog_checksums(*record.expected, object.size);
  if (!checksums.is_known()) co_return false;
  const GetOptions whole;
  Result<GetResult> got = co_await core.store.get(context, object.key, whole);
  if (!got && got.error().code() == Code::corrupted) co_return false;
  if (!got) co_return std::unexpected(got.error());
  if (got->info.etag != object.etag) co_return core.in_doubt_error(object.key);
  transfer::verify_whole(core.world, *got, {checksums});
  std::vector<std::byte> buffer(std::min<Bytes>(object.size, 256 * kKiB));
  while (true) {
    const Result<std::size_t> count = co_await got->body->read(buffer);
    if (!count && count.error().code() == Code::corrupted) co_return false;
    GODWIT_CO_CHECK(count);
    if (*count == 0) co_return true;
  }
}

/// Returns true if a reachable peer holds `version` of `key` exactly as its catalog recorded it.
asio::awaitable<bool> has_untouched_copy(const Context& context, const ReplicaCore& core,
                                         const std::string& key, const catalog::Version& version) {
  for (Peer* const peer : std::vector(core.peers)) {
    const Context bounded = context.with_timeout(core.options.probe_timeout);
    const auto row = co_await peer->read_key(bounded, key);
    if (!row || core.winner(row->record.versions) != version) continue;
    const auto object = co_await peer->store().head(bounded, key);
    if (object && object->etag == row->stored.etag) co_return true;
  }
  co_return false;
}

/// Returns true if `object`, whose ETag is unexpected, can stay as the expected version.
Task<bool> passes_for_expected(const Context& context, const ReplicaCore& core, Fetcher& fetcher,
                               const ObjectInfo& object, const KeyRecord& record, Finding finding) {
  const bool is_suspect = may_be_touched(core, object, record);
  if (finding == Finding::recorded) {
    const bool must_read = is_suspect && kind_of(object.key).is_in_history &&
                           !record.stored.etag.empty() &&
                           catalog_checksums(*record.expected, record.stored.size).is_known();
    if (!must_read) co_return true;
    co_return co_await has_expected_bytes(context, core, object, record);
  }
  if (finding != Finding::possibly_recorded && finding != Finding::possibly_external)
    co_return false;
  if (is_suspect && finding == Finding::possibly_recorded) {
    // An untouched copy is the better reference, because it also proves the metadata.
    const bool has_copy = co_await has_untouched_copy(context, core, object.key, *record.expected);
    if (!has_copy) {
      GODWIT_CO_TRY(const bool is_intact,
                    co_await has_expected_bytes(context, core, object, record));
      if (is_intact) co_return true;
    }
  }
  co_return co_await fetcher.is_held_by_peer(context, object, *record.expected);
}

}  // namespace

Task<std::optional<Version>> Reconciler::match(const Context& context, const std::string& key,
                                               const ObjectInfo* object) {
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
  co_return match(key, object, state);
}

std::optional<Version> Reconciler::match(const std::string& key, const ObjectInfo* object,
                                         const catalog::KeyState& state) const {
  const auto expected = core_.winner(state.record.versions);
  // A pending write of an exposed key may still be abandoned, so nobody may observe the write.
  const auto pending = core_.exposed.contains(key) ? std::nullopt : state.pending;
  if (object == nullptr) {
    const bool stays_removed = state.stored.is_removed() && core_.is_source() && !trust_.copy();
    const bool is_skipped = state.stored.gap == catalog::Gap::skipped;
    const bool matches = !state.stored.is_hole() &&
                         (pending == kNoObject || stays_removed || is_skipped || !expected);
    return matches ? std::optional(Version()) : std::nullopt;
  }
  const auto stamp = core_.stamp(*object, key);
  if (stamp && pending == stamp->dot) return stamp->version;
  if (!expected || state.stored.gap != catalog::Gap::none) return std::nullopt;
  if (lacks_envelope(*object, *expected)) return std::nullopt;
  const bool is_stamped = stamp && stamp->dot == expected->dot;
  // A late write with the same content has the same ETag, but may have other metadata.
  if (stamp && !is_stamped && core_.exposed.is_abandoned(key, stamp->dot)) return std::nullopt;
  const bool is_etag_reliable = !state.stored.etag.empty() && !is_doubtful(object->etag);
  const bool is_as_recorded = is_etag_reliable && object->etag == state.stored.etag;
  // Trust the ETag over the write ID in the metadata: a file edited in place keeps its old ID.
  if (!is_as_recorded && (is_etag_reliable || !is_stamped)) return std::nullopt;
  if (is_stamped) return stamp->version;
  // An object written by another program has no region in its metadata, so report this region.
  return public_version(*expected, core_.options.region);
}

Task<KeyRecord> Reconciler::key_record(const Context& context, const std::string& key) const {
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
  const auto expected = core_.winner(state.record.versions);
  GODWIT_CO_TRY(const auto policy, co_await core_.policies.find(context, key));
  const bool is_fixed = kind_of(key).is_immutable || (policy && policy->has_lock) ||
                        (expected && !envelope_of(*expected).empty());
  // Treat a change of an immutable, lockable or encrypted object as damage, not as a new write.
  const bool is_at_target = !importer_.accepts_writes() || (expected && is_fixed);
  const bool may_be_external = !kind_of(key).is_immutable && !intents_.was_abandoned(key);
  co_return KeyRecord{
      .expected = expected,
      .stored = state.stored,
      .seen = seen(state.record, core_.catalog.self().clock),
      .is_at_target = is_at_target,
      .others_write = core_.options.detection.others_write && may_be_external,
      .has_late_writes = !core_.store.capabilities().no_late_writes || !may_be_external};
}

Task<ExternalChange> Reconciler::reconcile(const Context& context, const Held& held,
                                           ReconcileOptions options) {
  const std::string& key = held.key();
  GODWIT_CO_CHECK(co_await intents_.resolve(context, held));
  auto head = co_await head_if_exists(context, core_.store, key);
  core_.report_if_damaged(key, head);
  if (!head && is_refusal(head.error()))
    co_return co_await reconcile_unreadable(context, held, head.error());
  GODWIT_CO_TRY(const auto object, std::move(head));
  // The previous write may have finished, with its result still queued for commit.
  const bool is_pending = core_.catalog.pending().contains(key);
  if (is_pending) GODWIT_CO_CHECK(co_await core_.catalog.find_latest(context, key));
  const ObjectInfo* const found = object ? &*object : nullptr;
  GODWIT_CO_TRY(const auto version, co_await match(context, key, found));
  if (version && options.matched != nullptr) *options.matched = object;
  if (version) co_return ExternalChange::none;
  GODWIT_CO_TRY(const KeyRecord record, co_await key_record(context, key));
  const auto stamp = object ? core_.stamp(*object, key) : Stamp{.dot = kNoObject};
  Result<ExternalChange> change;
  if (record.stored.is_hole()) {
    change = co_await reconcile_hole(context, held, record, found, options);
  } else if (stamp && core_.exposed.is_abandoned(key, stamp->dot)) {
    change = co_await undo_late_write(context, held, record, found);
  } else if (kind_of(key).has_value_in_catalog) {
    change = co_await reconcile_system_record(context, held, record, found);
  } else if (object) {
    change = co_await reconcile_object(context, held, *object, record, options);
  } else {
    change = co_await reconcile_absence(context, held, record, options);
  }
  if (change) core_.report("make a safety copy", co_await intents_.protect_current(context, held));
  // Do not pass on not_found from a failed repair: callers would conclude that the key is absent.
  if (is_not_found(change)) co_return core_.in_doubt_error(key);
  co_return change;
}

/// Handles a key whose HEAD the store refuses. If another program has written the object, for
/// example with SSE-C, imports it as a hole, so that it is listed and reported instead of omitted.
/// Errors: also `refusal` if the key is no hole afterwards.
Task<ExternalChange> Reconciler::reconcile_unreadable(const Context& context, const Held& held,
                                                      const Error& refusal) {
  const std::string& key = held.key();
  Holes& holes = installer_.holes();
  GODWIT_CO_TRY(catalog::Entry entry, co_await core_.catalog.find_latest(context, key));
  GODWIT_CO_TRY(const KeyRecord record, co_await key_record(context, key));
  Result<ExternalChange> no_import = std::unexpected(refusal);
  if (entry.stored.is_hole()) {
    no_import = ExternalChange::none;
    GODWIT_CO_TRY(const catalog::Hole hole, co_await holes.find(context, key));
    if (!record.expected || !is_original(hole.leftover, *record.expected)) co_return no_import;
    entry.stored.etag = *hole.leftover;
  }
  // Without its stamp, one of godwit's own writes would look like an external write.
  const bool may_be_own = core_.catalog.pending().contains(key) || core_.exposed.contains(key) ||
                          trust_.copy() ||
                          (entry.position != 0 && is_being_rebuilt(core_.catalog, trust_));
  if (!core_.roles.has_primary || record.is_at_target || !kind_of(key).is_user_data || may_be_own)
    co_return no_import;
  GODWIT_CO_TRY(const auto listed, co_await find_listed(context, core_.store, key));
  if (!listed) co_return no_import;
  if (record.expected && !has_overwritten(*listed, entry.stored, record.expected->time))
    co_return no_import;

  GODWIT_CO_CHECK(co_await trust_.marker_state(context));  // proves that other keys can be read
  const auto head = [&] { return core_.store.head(context, key); };
  Result<ObjectInfo> last = std::unexpected(refusal);
  last = co_await holes.insist(context, held, std::move(last), head);
  if (!calls_for_hole(last)) co_return core_.in_doubt_error(key);
  // A new catalog may not know yet that the group wrote the object. That version must then win.
  const LocalWrite write{
      .time = HybridTime::at(listed->modified),
      .content = std::make_shared<const catalog::Content>(catalog::Content{.etag = listed->etag}),
      .epoch = entry.position == 0 ? 0 : importer_.epoch()};
  const std::string cause = refusal.to_string();
  GODWIT_CO_CHECK(co_await holes.write(context, held, write, listed->size, cause, listed->etag));
  co_return ExternalChange::written;
}

/// Closes a hole if `object` (null: no object) is its version or a later write. Otherwise records
/// the object as the hole's leftover, which the next write of the key may replace.
Task<ExternalChange> Reconciler::reconcile_hole(const Context& context, const Held& held,
                                                const KeyRecord& record, const ObjectInfo* object,
                                                ReconcileOptions options) {
  const std::string& key = held.key();
  GODWIT_CO_TRY(catalog::Hole hole, co_await installer_.holes().find(context, key));
  const auto etag = object ? std::optional(object->etag) : std::nullopt;
  const auto stamp = object ? core_.stamp(*object, key) : std::nullopt;
  const bool is_late = stamp && core_.exposed.is_abandoned(key, stamp->dot);
  const bool is_new = object != nullptr && etag != hole.leftover;
  const bool was_unreadable = record.expected && is_original(hole.leftover, *record.expected);
  if (was_unreadable && !object && core_.is_source() && core_.options.detection.propagate_deletes)
    co_return co_await reconcile_absence(context, held, record, options);
  const bool is_external = is_new && !stamp && !record.is_at_target && !trust_.copy() &&
                           kind_of(key).is_user_data &&
                           (was_unreadable || object->modified > hole.since);
  if (is_external || (stamp && !is_late && !record.seen.covers(stamp->dot))) {
    if (kind_of(key).has_value_in_catalog)
      co_return co_await reconcile_system_record(context, held, record, object);
    co_return co_await reconcile_object(context, held, *object, record, options);
  }
  bool is_filled =
      object == nullptr
          ? !record.expected
          : record.expected && (stamp ? is_new && stamp->dot == record.expected->dot
                                      : core_.is_source() && is_original(etag, *record.expected));
  if (is_filled && stamp && hole.leftover && kind_of(key).is_in_history &&
      may_be_touched(core_, *object, record)) {
    GODWIT_CO_TRY(is_filled, co_await has_expected_bytes(context, core_, *object, record));
  }
  if (is_filled) {
    const auto stored = object ? StoredObject{object->size, object->etag} : StoredObject();
    GODWIT_CO_CHECK(co_await importer_.record_stored(held, stored));
    co_return ExternalChange::none;
  }
  if (stamp && hole.leftover == kUnarchivedLeftover)
    GODWIT_CO_CHECK(co_await stash_leftover(context, core_, fetcher_, key, *object, *stamp));
  if (is_new && (!stamp || hole.leftover == kUnarchivedLeftover)) {
    const Dot dot = stamp ? stamp->dot : dot_of_external(core_.catalog, *object);
    GODWIT_CO_CHECK(co_await fetcher_.archive_object(context, *object, archive_key(dot, key)));
  }
  // A store that was emptied or restored may have lost the record.
  if (std::exchange(hole.leftover, etag) != etag || trust_.copy())
    GODWIT_CO_CHECK(co_await installer_.holes().update(context, held, std::move(hole)));
  co_return ExternalChange::none;
}

/// Restores the key's current version after an abandoned write has left `object` (null: no object).
Task<ExternalChange> Reconciler::undo_late_write(const Context& context, const Held& held,
                                                 const KeyRecord& record,
                                                 const ObjectInfo* object) {
  core_.world.mark("a late write is undone");
  GODWIT_CO_CHECK(co_await installer_.restore(context, held, record.expected, object, kAnySource));
  co_return ExternalChange::none;
}

/// Handles a system record whose `object` (null: no object) differs from the catalog. The catalog
/// is right, unless it is being rebuilt and the object has the ID of a write that the catalog
/// lacks. Errors: also those of `check_protection_stamped`, if only the store knows the record.
Task<ExternalChange> Reconciler::reconcile_system_record(const Context& context, const Held& held,
                                                         const KeyRecord& record,
                                                         const ObjectInfo* object) {
  const auto stamp = object ? core_.stamp(*object, held.key()) : std::nullopt;
  // Ignoring an access key only takes rights away, so a planted key need not close the store. A
  // later scan archives the key, because a store that stays closed must not change.
  const bool only_grants = held.key().starts_with(fmt::format("{}keys/", kSystemKeys)) &&
                           !held.key().starts_with(catalog::kRevocationKeys);
  if (object != nullptr && !record.expected && !trust_.is_known()) {
    const Result<void> stamped = check_protection_stamped(held.key(), *object);
    if (!stamped && only_grants) co_return ExternalChange::none;
    GODWIT_CO_CHECK(stamped);
  }
  if (object != nullptr && !(stamp && record.seen.covers(stamp->dot))) {
    const bool is_rebuilding = is_being_rebuilt(core_.catalog, trust_);
    if (stamp && is_rebuilding && object->size <= kMaxSystemRecordSize) {
      GODWIT_CO_CHECK(co_await importer_.import_version(context, held, *object, *stamp));
      co_return ExternalChange::none;
    }
    const std::string archived = archive_key(dot_of_external(core_.catalog, *object), held.key());
    GODWIT_CO_CHECK(co_await fetcher_.archive_object(context, *object, archived));
  }
  GODWIT_CO_CHECK(co_await installer_.restore(context, held, record.expected, object, kAnySource));
  co_return ExternalChange::none;
}

/// Handles an object that the catalog lists but the store lacks. Restores the object, or records an
/// external delete if the Detection settings allow external deletes.
Task<ExternalChange> Reconciler::reconcile_absence(const Context& context, const Held& held,
                                                   const KeyRecord& record,
                                                   ReconcileOptions options) {
  const Detection& detection = core_.options.detection;
  // Only a delete by ID removes a version of a bucket with S3 versioning.
  GODWIT_CO_TRY(const bool is_versioned, co_await core_.policies.is_versioned(context, held.key()));
  const bool is_user_key = !kind_of(held.key()).is_immutable && !is_versioned;
  if (options.absence == Absence::ignore && is_user_key) co_return ExternalChange::kept;
  const bool has_direct_writers = detection.others_write || detection.propagate_deletes;
  if (trust_.dumps().explains_absence() && is_user_key && !has_direct_writers) {
    bool is_current = co_await is_at_primary(context, core_, trust_.identity().note(), held.key());
    if (!is_current && record.expected) {
      is_current = co_await rules_out_delete(context, core_, trust_.identity().note(), held.key(),
                                             record.expected->dot);
    }
    GODWIT_CO_CHECK(context.check());
    if (!is_current) {
      GODWIT_CO_CHECK(co_await importer_.infer_removal(held));
      co_return ExternalChange::none;
    }
  }
  const bool may_predate_promotion =
      core_.is_unscanned_source() && record.expected && record.expected->epoch < core_.roles.epoch;
  bool is_removal =
      core_.is_source() && is_user_key && !may_predate_promotion &&
      (detection.propagate_deletes || (detection.others_write && core_.roles.has_primary));
  if (is_removal && options.absence != Absence::review) {
    GODWIT_CO_TRY(const MarkerState marker, co_await trust_.marker_state(context));
    if (marker == MarkerState::missing && trust_.surveys_on_marker_loss()) {
      co_return awaits_survey(core_.store, held.key());
    }
    is_removal = marker == MarkerState::current;
  }
  if (!is_removal) {
    auto restored =
        co_await installer_.restore(context, held, record.expected, nullptr, kAnySource);
    if (!restored && record.expected && rebuilds_on_new_disk(core_, trust_)) {
      GODWIT_CO_TRY(const auto later,
                    co_await find_stored_replacement(
                        context, core_, held.key(), record.expected->dot, restored.error().code()));
      if (later)
        restored = co_await install_replacement(context, held, *later, core_, intents_, installer_);
    }
    GODWIT_CO_CHECK(restored);
    // If the whole store was emptied, this check starts the refill before the next health check.
    core_.report("check the store's marker", co_await trust_.marker_state(context));
    co_return ExternalChange::none;
  }
  const bool may_propagate = detection.propagate_deletes && options.absence == Absence::import;
  if (may_propagate && importer_.throttle().take_removal(core_.world.mono_now())) {
    GODWIT_CO_CHECK(co_await importer_.import_removal(held));
    co_return ExternalChange::removed;
  }
  const bool is_held = detection.propagate_deletes || options.absence == Absence::review;
  const StoredObject gap{.size = record.stored.size,
                         .gap = is_held ? catalog::Gap::held : catalog::Gap::kept};
  GODWIT_CO_CHECK(co_await importer_.record_stored(held, gap));
  co_return is_held ? ExternalChange::held : ExternalChange::kept;
}

/// Classifies an unexpected object. If the object may be either an external write or part of an
/// undetected restore, the store's marker object decides. Never returns reused_stamp or backdated.
Task<Finding> Reconciler::classify_object(const Context& context, const ObjectInfo& info,
                                          const KeyRecord& record, ReconcileOptions options) {
  FoundObject object{core_.stamp(info, info.key), info.size, info.modified};
  Finding finding = classify(object, record, trust_.copy());
  const bool is_stripped = record.expected && lacks_envelope(info, *record.expected);
  if (finding == Finding::recorded && is_stripped) co_return Finding::possibly_recorded;
  if (finding == Finding::unknown_write && record.expected && !trust_.copy() &&
      !is_being_rebuilt(core_.catalog, trust_)) {
    // A forged stamp in one store must not replace a locked or encrypted version in all stores.
    GODWIT_CO_TRY(const bool may_be_locked,
                  co_await is_lockable(context, core_.policies, info.key));
    if (may_be_locked || is_stripped) co_return Finding::replaced_write;
  }
  // Another program can forge a stamp from the future, which would win every later conflict.
  const WallTime latest =
      std::max(core_.world.wall_now(), info.modified) + core_.options.max_clock_drift;
  if (finding == Finding::unknown_write && object.stamp->version.time.wall() > latest) {
    object.stamp.reset();
    finding = classify(object, record, trust_.copy());
  }
  if (finding != Finding::reused_stamp && finding != Finding::backdated) co_return finding;
  GODWIT_CO_TRY(const MarkerState marker, co_await trust_.marker_state(context));
  if (marker == MarkerState::current) co_return Finding::external;
  const bool may_be_mirrored = marker == MarkerState::missing && record.others_write &&
                               (finding == Finding::backdated || is_edited(object, record));
  if (!may_be_mirrored) {
    co_return finding == Finding::backdated ? Finding::possibly_recorded : Finding::replaced_write;
  }
  if (trust_.surveys_on_marker_loss() && options.absence != Absence::review) {
    co_return awaits_survey(core_.store, info.key);
  }
  co_return Finding::possibly_external;
}

/// Returns true if a target keeps an object that another program wrote under an unused key. The
/// object stays until a peer's change concerns the key, and then only if it equals the peer's
/// object. It becomes a version of its own only as a merger's input, because such a version
/// survives a concurrent delete.
Task<bool> Reconciler::keep_unmanaged(const Context& context, const Held& held,
                                      const ObjectInfo& object, ReconcileOptions options) {
  if (options.offer == nullptr) {
    importer_.skip_unmanaged();
    co_return true;
  }
  const catalog::FeedEntry& offer = *options.offer;
  GODWIT_CO_TRY(const catalog::Entry own, co_await core_.catalog.find_latest(context, held.key()));
  const catalog::VersionVector known = seen(own.record, core_.catalog.self().clock);
  const auto offered = core_.winner(merge(own.record, known, offer.record).versions);
  if (!offered && own.position != 0) co_return true;  // the object postdates the key's delete
  importer_.count_resolved_unmanaged();
  const bool may_be_equal = offered && offered == core_.winner(offer.record.versions) &&
                            !offer.stored.etag.empty() && offer.stored.size == object.size;
  bool is_equal = false;
  if (may_be_equal) {
    const Fetcher::Source source = Fetcher::Source::of(*options.offered_by, offer);
    GODWIT_CO_TRY(is_equal, co_await fetcher_.is_equal(context, object, source));
  }
  if (is_equal) {
    GODWIT_CO_CHECK(co_await importer_.adopt(held, object, offer.record));
    co_return true;
  }
  if (!offered || !core_.options.merger) co_return false;
  constexpr HybridTime kBeforeAllWrites{1};
  GODWIT_CO_CHECK(co_await importer_.import_write(held, object, kBeforeAllWrites));
  co_return true;
}

/// Handles an unexpected object according to the result of `classify_object`.
Task<ExternalChange> Reconciler::reconcile_object(const Context& context, const Held& held,
                                                  const ObjectInfo& object, const KeyRecord& record,
                                                  ReconcileOptions options) {
  const std::string& key = held.key();
  const std::optional<Stamp> stamp = core_.stamp(object, key);
  GODWIT_CO_TRY(const Finding finding, co_await classify_object(context, object, record, options));
  if (finding == Finding::unmanaged) {
    GODWIT_CO_TRY(const bool is_kept, co_await keep_unmanaged(context, held, object, options));
    if (is_kept) co_return ExternalChange::none;
  }
  if (finding == Finding::external) {
    const Duration age = core_.world.wall_now() - object.modified;
    const MonoTime now = core_.world.mono_now();
    if (options.wait_until_stable && !importer_.throttle().is_ready(key, age, now)) {
      co_return fail(Error(Code::unavailable, "the object was modified too recently to import")
                         .at(location_of(core_.store, "head", key)));
    }
    GODWIT_CO_CHECK(co_await importer_.import_write(held, object, HybridTime::at(object.modified)));
    co_return ExternalChange::written;
  }
  if (finding == Finding::unknown_write) {
    GODWIT_CO_CHECK(co_await importer_.import_version(context, held, object, *stamp));
    co_return ExternalChange::none;
  }
  GODWIT_CO_TRY(const bool matches,
                co_await passes_for_expected(context, core_, fetcher_, object, record, finding));
  if (matches) {
    const StoredObject stored{object.size, object.etag};
    GODWIT_CO_CHECK(co_await importer_.record_stored(held, stored));
    co_return ExternalChange::none;
  }
  if (finding == Finding::possibly_external) {
    GODWIT_CO_CHECK(co_await importer_.import_as_conflict(context, held, object, *record.expected));
    co_return ExternalChange::written;
  }
  // The object appears to be an overwritten version, so replace it. If in doubt, archive the object
  // first, because someone may have written the old content deliberately.
  const bool is_replaced = finding == Finding::replaced_write;
  if (!is_replaced || !(trust_.copy() || kind_of(key).is_immutable)) {
    const Dot dot = is_replaced ? stamp->dot : dot_of_external(core_.catalog, object);
    GODWIT_CO_CHECK(co_await fetcher_.archive_object(context, object, archive_key(dot, key)));
  }
  GODWIT_CO_CHECK(co_await installer_.restore(context, held, record.expected, &object, kAnySource));
  co_return ExternalChange::none;
}

Task<void> Reconciler::reconcile(const Context& context, const std::string& key) {
  GODWIT_CO_CHECK(co_await trust_.until_open(context));
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  GODWIT_CO_CHECK(co_await reconcile(context, held));
  co_return Result<void>();
}

Task<void> Reconciler::reconcile_for_read(const Context& context, const std::string& key,
                                          const ObjectInfo* object) {
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  GODWIT_CO_CHECK(co_await reconcile(context, held));
  const bool is_pending = core_.catalog.pending().contains(key);
  if (object == nullptr || importer_.accepts_writes() || is_pending) co_return Result<void>();
  GODWIT_CO_TRY(const KeyRecord record, co_await key_record(context, key));
  if (!record.expected) co_return no_such_object();
  co_return Result<void>();
}

Task<void> Reconciler::reconcile_for_offer(const Context& context, const Held& held, Peer& peer,
                                           const catalog::FeedEntry& offer) {
  GODWIT_ASSERT(held.key() == offer.key);
  if (trust_.is_known() && !importer_.has_unmanaged()) co_return Result<void>();
  // Look for another program's object first: if the peer's object is equal, no copy is needed.
  const ReconcileOptions options{.offer = &offer, .offered_by = &peer};
  GODWIT_CO_CHECK(co_await reconcile(context, held, options));
  co_return Result<void>();
}

Task<ExternalChange> Reconciler::import_change(const Context& context, const std::string& key,
                                               const ChangeHint& hint) {
  GODWIT_CO_CHECK(check_user_key(key));
  GODWIT_CO_CHECK(co_await trust_.until_open(context));
  const Context lock_context = context.with_timeout(core_.options.probe_timeout);
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(lock_context, key));
  if (hint.etag) {
    GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context, key));
    const bool is_recorded =
        hint.etag->empty() ? entry.record.versions.empty() : *hint.etag == entry.stored.etag;
    if (is_recorded) co_return ExternalChange::own_write;
  }
  ReconcileOptions options{.wait_until_stable = true};
  if (!hint.may_be_removed) options.absence = Absence::ignore;
  GODWIT_CO_TRY(const ExternalChange change, co_await reconcile(context, held, options));
  importer_.throttle().forget(key);
  // `read_key` fsyncs the catalog, which makes the imported change durable.
  if (change != ExternalChange::none)
    GODWIT_CO_CHECK(co_await core_.catalog.read_key(context, key));
  co_return change;
}

Task<void> Reconciler::undo_removal(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  GODWIT_CO_CHECK(co_await intents_.resolve(context, held));
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context, key));
  if (!entry.stored.is_removed()) {
    co_return fail(Code::not_found, fmt::format("'{}' is not awaiting review", key));
  }
  const auto expected = core_.winner(entry.record.versions);
  GODWIT_CO_CHECK(co_await installer_.restore(context, held, expected, nullptr, kAnySource));
  GODWIT_CO_CHECK(
      co_await core_.catalog.find_latest(context, key));  // waits for the restore's commit
  co_return Result<void>();
}

Task<void> Reconciler::accept_removal(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  GODWIT_CO_CHECK(co_await intents_.until_resolved(context, held));
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, core_.store, key));
  if (object) co_return fail(Code::precondition_failed, fmt::format("'{}' was written again", key));
  GODWIT_CO_TRY(const bool is_versioned, co_await core_.policies.is_versioned(context, key));
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context, key));
  if (entry.stored.is_hole()) co_return fail(missing_body(key));
  if (is_versioned && !entry.stored.is_removed()) {
    GODWIT_CO_CHECK(co_await reconcile(context, held));  // restores the object instead
    co_return Result<void>();
  }
  GODWIT_CO_TRY(const bool is_intact, co_await trust_.is_intact(context));
  if (!is_intact) {
    co_return fail(Code::precondition_failed,
                   core_.options.name + " was emptied or rolled back, and is being refilled");
  }
  GODWIT_CO_CHECK(co_await importer_.import_removal(held));
  GODWIT_CO_CHECK(co_await core_.catalog.read_key(context, key));  // fsyncs the catalog
  co_return Result<void>();
}

Task<void> Reconciler::repair_object(const Context& context, const std::string& key, Peer& source,
                                     Damage damage) {
  GODWIT_CO_TRY(const catalog::FeedEntry offer, co_await source.read_key(context, key));
  if (offer.stored.is_hole()) co_return fail(missing_body(key));
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  GODWIT_CO_CHECK(co_await intents_.until_resolved(context, held));
  GODWIT_CO_CHECK(co_await core_.catalog.find_latest(context, key));  // waits for queued commits
  GODWIT_CO_TRY(const KeyRecord record, co_await key_record(context, key));
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, core_.store, key));
  const ObjectInfo* const found = object ? &*object : nullptr;
  GODWIT_CO_TRY(const auto version, co_await match(context, key, found));
  // Another program may have deleted or replaced the object since it was found damaged.
  if (!object || (record.expected && !version)) {
    GODWIT_CO_CHECK(co_await reconcile(context, held));
    co_return Result<void>();
  }
  // A newer write may exist only here, so the search for another copy could end with its loss.
  if (record.expected && core_.winner(offer.record.versions) != record.expected) {
    co_return fail(Code::unavailable, fmt::format("'{}' has changed during its repair", key));
  }
  const Dot dot = dot_of_external(core_.catalog, *object);
  const std::string entry =
      damage == Damage::proven ? damaged_key(dot, key) : resolved_key(dot, key);
  const auto archived = co_await fetcher_.archive_object(context, *object, entry);
  // An unreadable object is not worth archiving, so continue with the repair.
  const bool is_unreadable =
      !archived && (archived.error().code() == Code::corrupted ||
                    (damage == Damage::proven && archived.error().retry() == Retry::never));
  if (!archived && !is_unreadable) co_return archived;
  Fetcher::Source first = Fetcher::Source::of(source, offer);
  first.is_only = damage == Damage::proven;
  co_return co_await installer_.restore(context, held, record.expected, &*object, first);
}

void Reconciler::recheck(const std::string& key) {
  if (stopped_.token().cancelled()) return;
  if (rechecking_.insert(key).second) rechecks_.spawn(run_recheck(key));
}

asio::awaitable<void> Reconciler::stop() {
  stopped_.cancel();
  co_await rechecks_.join();
}

/// Rechecks `key` for a peer. Runs in the background, because the peer holds its lock on the key
/// and the check may query the peer. The delay keeps two replicas from triggering each other in a
/// tight loop. Errors are only logged, because the peer asks again with each retry of its copy.
asio::awaitable<void> Reconciler::run_recheck(std::string key) {
  const Context context =
      Context(core_.world).with_cancel(stopped_.token()).with_timeout(core_.options.probe_timeout);
  (void)co_await context.sleep(kRecheckDelay);
  core_.report("check a key for a peer", co_await reconcile(context, key));
  core_.report("check a key for a peer", co_await remove_if_unreplicated(context, key));
  rechecking_.erase(key);
}

/// If another program deleted a version before any peer copied it, records a delete for the peers.
Task<void> Reconciler::remove_if_unreplicated(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  GODWIT_CO_TRY(const KeyRecord record, co_await key_record(context, key));
  if (!record.stored.is_removed() || !record.expected) co_return Result<void>();
  GODWIT_CO_TRY(const auto peer_records, co_await fetcher_.peer_records(context, key));
  for (const catalog::Record& peer_record : peer_records) {
    if (holds(peer_record.versions, record.expected->dot)) co_return Result<void>();
  }
  core_.lost.raise(record.expected->dot);
  co_return co_await importer_.import_removal(held);
}

}  // namespace godwit::replica
