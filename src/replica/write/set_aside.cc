#include "replica/write/set_aside.h"

#include <algorithm>

#include "replica/format/bucket_record.h"
#include "replica/format/protection_record.h"
#include "replica/format/version_attributes.h"

namespace godwit::replica {
namespace {

/// Returns true if clients can observe the loss of a change of `key`.
bool is_client_state(const std::string& key) {
  return kind_of(catalog::client_key_of(key)).is_user_data || catalog::is_protection(key) ||
         key.starts_with(kTagRecords);
}

/// Returns true if `record`, the current version of `key`, holds the lock of an object's version.
bool holds_version_lock(const std::string& key, const std::optional<catalog::Version>& record) {
  if (!record || !record->content) return false;
  const auto subject = parse_lock_subject(record->content->value);
  return subject && key.starts_with(lock_records_of(subject->key));
}

/// Returns true if a client has replaced `version`, and only `keep_versions` has kept it.
bool is_kept_after_replacement(const std::string& row_key, const catalog::Version& version) {
  return kind_of(row_key).is_in_history && version.label().empty();
}

/// Returns true if `store` has an entry for the write. The kind of a put's entry depends on when
/// the put was set aside.
Task<bool> has_set_aside(const Context& context, Store& store, SetAside entry) {
  std::vector<std::string> keys{set_aside_key(entry)};
  for (const auto kind :
       {SetAside::Kind::put, SetAside::Kind::manual, SetAside::Kind::superseded}) {
    if (entry.is_put() && kind != entry.kind)
      keys.push_back(set_aside_key({entry.origin, kind, entry.key}));
  }
  for (const std::string& key : keys) {
    GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, store, key));
    if (object) co_return true;
  }
  co_return false;
}

/// Returns true if a client has deleted or created the bucket of `entry` in a later epoch.
Task<bool> has_lost_bucket(const Context& context, const ReplicaCore& core, const SetAside& entry) {
  const std::size_t slash = entry.key.find('/');
  if (slash == std::string::npos) co_return false;
  const std::string key = bucket_key(entry.key.substr(0, slash));
  GODWIT_CO_TRY(const catalog::Entry row, co_await core.catalog.find_latest(context, key));
  const auto record = core.winner(row.record.versions);
  if (!record) co_return last_change(row.record).epoch > entry.origin.epoch;
  if (!record->content) co_return false;
  co_return epoch_of_incarnation(incarnation_in(record->content->value)) > entry.origin.epoch;
}

Task<void> put_empty_entry(const Context& context, Store& store, std::string entry_key,
                           const std::string& key) {
  PutOptions options;
  prepare_archive_copy(key, options);
  ViewBody body{ByteSpan()};
  const Upload upload{.body = &body, .size = 0};
  GODWIT_CO_CHECK(co_await store.put(context, entry_key, upload, options));
  co_return Result<void>();
}

/// Returns the key of an unlisted note that `write` was voided while no store could give its body.
std::string missing_body_note(const catalog::Dot& write) {
  return spare_key(write, ".godwit/missing");
}

/// Returns false if the primary has voided `write` without its body, or does not respond.
asio::awaitable<bool> has_primary_found_body(const Context& context, const ReplicaCore& core,
                                             catalog::Dot write) {
  const auto primary = std::ranges::find(core.peers, core.roles.primary, &Peer::name);
  Store& archive = primary == core.peers.end() ? core.store : (*primary)->store();
  const Context bounded = context.with_timeout(core.options.probe_timeout);
  const std::string key = missing_body_note(write);
  const auto note = co_await head_if_exists(bounded, archive, key);
  core.report("look for a set-aside write", note);
  co_return note && !*note;
}

}  // namespace

bool SetAsideWrites::awaits_replay() const {
  const Roles& roles = core_.roles;
  const bool may_have_failed_over = !roles.is_known || roles.epoch > catalog::kFirstEpoch;
  return core_.options.replays_diverged_writes && roles.has_primary && may_have_failed_over &&
         replayed_ != changes_;
}

Task<void> SetAsideWrites::add(const Context& context, const catalog::FeedEntry& row,
                               Acknowledged acknowledged, const Fetcher::Source& first) {
  if (!is_client_state(row.key)) co_return Result<void>();
  const std::optional<catalog::Version> version = core_.winner(row.record.versions);
  auto planning = version ? plan_version(context, row.key, *version) : plan_tombstone(context, row);
  GODWIT_CO_TRY(const std::optional<SetAside> entry, co_await std::move(planning));
  if (!entry) co_return Result<void>();
  if (acknowledged == Acknowledged::never) {
    if (!entry->is_put()) co_return Result<void>();
    co_return co_await fetcher_.archive_version(context, row.key, *version,
                                                unacknowledged_key(version->dot, row.key));
  }
  if (version && is_kept_after_replacement(row.key, *version)) {
    co_return co_await fetcher_.archive_version(context, row.key, *version,
                                                resolved_key(version->dot, row.key));
  }
  GODWIT_CO_TRY(const bool is_kept, co_await has_set_aside(context, core_.store, *entry));
  if (is_kept) co_return Result<void>();
  co_return co_await keep(context, row.key, version, *entry, first);
}

Task<bool> SetAsideWrites::add_hidden(const Context& context, Peer& peer,
                                      const catalog::FeedEntry& offer,
                                      const catalog::Version& loser,
                                      std::optional<catalog::OwnWrite> own) {
  const std::string& key = offer.key;
  ++changes_;  // the key now has the row that an automatic replay needs
  GODWIT_CO_TRY(std::optional<SetAside> entry, co_await plan_version(context, key, loser));
  if (!entry) co_return true;
  Store& archive = core_.is_target() ? peer.store() : core_.store;
  bool is_kept = holds(offer.record.hidden, loser.dot);
  const bool is_own_write = own && own->id == loser.dot;
  if (is_kept && is_own_write) is_kept = co_await has_primary_found_body(context, core_, loser.dot);
  if (!is_kept) {
    GODWIT_CO_TRY(is_kept, co_await has_set_aside(context, archive, *entry));
  }
  if (!is_kept) {
    const std::string failed = unacknowledged_key(loser.dot, key);
    GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, archive, failed));
    is_kept = object.has_value();
  }
  if (is_kept && !holds(offer.record.versions, loser.dot)) {
    GODWIT_CO_CHECK(
        co_await fetcher_.archive_version(context, key, loser, spare_key(loser.dot, key)));
  }
  if (is_kept || !is_own_write) co_return is_kept;
  if (!core_.is_target() && holds(offer.record.versions, loser.dot) &&
      is_kept_after_replacement(key, loser)) {
    const Result<void> archived =
        co_await fetcher_.archive_version(context, key, loser, resolved_key(loser.dot, key));
    // `peer` still has the body, and one refused key must not keep that store from rejoining.
    if (!archived && !is_refusal(archived.error())) co_return std::unexpected(archived.error());
    core_.report("archive a replaced version", archived);
    co_return true;
  }
  // The primary has not listed this write, and never will once the write is hidden.
  if (entry->kind == SetAside::Kind::put) entry->kind = SetAside::Kind::manual;
  if (entry->is_put() && last_change(offer.record) > entry->origin)
    entry->kind = SetAside::Kind::superseded;
  const std::optional<catalog::Version> version = loser;
  GODWIT_CO_CHECK(co_await keep(context, key, version, *entry, kAnySource));
  co_return true;
}

/// Returns the entry for `version` of the row `row_key`, or nullopt if clients still have the
/// version without that row.
SetAsideWrites::Planned SetAsideWrites::plan_version(const Context& context,
                                                     const std::string& row_key,
                                                     const catalog::Version& version) const {
  SetAside entry{.origin = origin_of_version(version),
                 .key = std::string(catalog::client_key_of(row_key))};
  GODWIT_CO_TRY(const catalog::Entry own, co_await core_.catalog.find_latest(context, entry.key));
  const auto current = core_.winner(own.record.versions);
  const bool is_own_row = holds(own.record.versions, version.dot);
  if (kind_of(row_key).has_value_in_catalog) {
    const bool is_equal = current && current->content && version.content &&
                          current->content->value == version.content->value;
    if (is_equal && !is_own_row) co_return std::nullopt;
    entry.kind = SetAside::Kind::change;
    co_return entry;
  }
  if (is_own_row) co_return entry;

  const auto older = parse_version_key(row_key);
  const std::string id = older ? older->id : version_id(version);
  if (current && !own.stored.is_hole() &&
      (version_id(*current) == id || origin_of_version(*current) == entry.origin))
    co_return std::nullopt;
  const std::string copy_key = version_key(entry.key, id);
  GODWIT_CO_TRY(const catalog::Entry copy, co_await core_.catalog.find_latest(context, copy_key));
  const bool has_copy = labelled(copy.record) != nullptr && !copy.stored.is_hole();
  if (has_copy && !holds(copy.record.versions, version.dot)) co_return std::nullopt;

  GODWIT_CO_TRY(const bool is_homeless, co_await has_lost_bucket(context, core_, entry));
  const std::uint32_t changed_in =
      std::max(last_change(own.record).epoch, last_change(copy.record).epoch);
  // A store that was unreachable during the rebuild can return much later.
  const bool awaits_peers = core_.options.remembers_state && core_.options.mode != Mode::async &&
                            !core_.catalog.self().may_vote;
  // A tombstone that was inferred, or taken from a dump, can be older than the key's last delete.
  const bool may_be_deleted =
      !current && !core_.roles.outdated.empty() && core_.options.mode != Mode::async;
  if (Label::of(version).is_marker) {
    entry.kind = SetAside::Kind::removal;
  } else if (is_homeless || changed_in > entry.origin.epoch) {
    entry.kind = SetAside::Kind::superseded;
  } else if (may_be_deleted || (own.position == 0 && (trust_.is_renewed() || awaits_peers))) {
    entry.kind = SetAside::Kind::manual;  // a rebuilt catalog has no tombstones
  }
  co_return entry;
}

/// Returns the entry for a delete, or nullopt if voiding the delete brings nothing back.
SetAsideWrites::Planned SetAsideWrites::plan_tombstone(const Context& context,
                                                       const catalog::FeedEntry& row) const {
  const std::uint32_t epoch =
      row.record.hidden.empty() ? catalog::kFirstEpoch : last_change(row.record).epoch;
  if (epoch == 0) co_return std::nullopt;
  SetAside entry{{epoch, HybridTime{row.position}}, SetAside::Kind::change, row.key};
  GODWIT_CO_TRY(const catalog::Entry own, co_await core_.catalog.find_latest(context, row.key));
  // Only the cleanup after a version's delete removes a lock record. If that delete is void too, it
  // has its own entry.
  if (holds_version_lock(row.key, core_.winner(own.record.versions))) co_return std::nullopt;
  bool matters = !own.record.versions.empty();
  if (const auto older = parse_version_key(row.key)) {
    GODWIT_CO_TRY(const auto key, co_await core_.catalog.find_latest(context, older->key));
    GODWIT_CO_TRY(const bool is_versioned,
                  co_await core_.policies.is_versioned(context, older->key));
    const auto current = core_.winner(key.record.versions);
    matters = labelled(own.record) != nullptr ||
              (is_versioned && current && version_id(*current) == older->id);
  } else if (kind_of(row.key).is_user_data) {
    // With versioning, a marker or a deleted version stands for the client's request.
    GODWIT_CO_TRY(const bool is_versioned, co_await core_.policies.is_versioned(context, row.key));
    const Origin last = last_change(own.record);
    const bool has_voided_put = !own.record.hidden.empty() && last.epoch == 0;
    matters = (matters || has_voided_put) && !is_versioned && last.epoch <= epoch;
    entry.kind = SetAside::Kind::removal;
    // Feed positions and the times of versions come from different counters.
    if (last.epoch == epoch && last.time >= entry.origin.time)
      entry.origin.time.value = last.time.value + 1;
  }
  if (!matters) co_return std::nullopt;
  co_return entry;
}

/// Writes `entry`, with the body of `version`, or empty for a delete.
Task<void> SetAsideWrites::keep(const Context& context, const std::string& row_key,
                                const std::optional<catalog::Version>& version,
                                const SetAside& entry, const Fetcher::Source& first) {
  const std::string entry_key = set_aside_key(entry);
  Result<void> kept;
  ++changes_;
  if (version && entry.kind != SetAside::Kind::removal) {
    const Fetcher::CopyRequest request{row_key, *version, entry_key, {}};
    const auto copied = co_await fetcher_.fetch(context, request, first);
    const bool has_no_data =
        is_not_found(copied) || (!copied && copied.error().reason() == Reason::hole);
    if (has_no_data) {
      core_.report("set a write aside", copied);
      kept = co_await put_empty_entry(context, core_.store, missing_body_note(version->dot),
                                      entry.key);
    } else if (!copied) {
      kept = std::unexpected(copied.error());
    }
  } else {
    kept = co_await put_empty_entry(context, core_.store, entry_key, entry.key);
  }
  ++changes_;
  co_return kept;
}

}  // namespace godwit::replica
