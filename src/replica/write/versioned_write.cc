#include "replica/write/versioned_write.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "replica/format/hole_record.h"
#include "replica/format/protection_record.h"
#include "replica/format/version_attributes.h"

namespace godwit::replica {
namespace {

/// A version ID ends in 12 hexadecimal digits, which are normally the ID of the replica.
constexpr std::uint64_t kVersionSuffixMask = 0xffff'ffff'ffff;

/// Returns true if a client wrote `version` while versioning was suspended.
bool is_written_as_null(const catalog::Version& version) {
  return !version.label().empty() && Label::of(version).is_null;
}

void set_label(LocalWrite& write, const Label& label) {
  catalog::Content content = write.content ? *write.content : catalog::Content();
  content.label = label.to_text();
  write.content = std::make_shared<const catalog::Content>(std::move(content));
}

Task<catalog::StoredObject> put_value(const Context& context, const ReplicaCore& core,
                                      const std::string& key, const std::string& value,
                                      Stamp stamp) {
  PutOptions options;
  put_stamp(options.metadata, core.options.owner_of(key), stamp);
  ViewBody body(as_bytes(value));
  const Upload upload{.body = &body, .size = value.size()};
  GODWIT_CO_TRY(PutResult put, co_await core.store.put(context, key, upload, options));
  co_return catalog::StoredObject{value.size(), std::move(put.etag)};
}

/// Returns the hole `key` if it hides an object that has yet to be archived.
Task<std::optional<catalog::Hole>> unarchived_hole(const Context& context, ReplicaCore& core,
                                                   const Holes& holes, const std::string& key) {
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core.catalog.find_latest(context, key));
  if (!entry.stored.is_hole()) co_return std::nullopt;
  GODWIT_CO_TRY(catalog::Hole hole, co_await holes.find(context, key));
  if (hole.leftover != kUnarchivedLeftover) co_return std::nullopt;
  co_return hole;
}

}  // namespace

/// Reads the bucket's policy, and if the write involves versions, the key's current version.
Task<void> VersionedWrite::load() {
  if (replica_.trust.is_renewed() && !replica_.trust.is_known()) {
    // The catalog was lost, and the scan may not have reached the policies.
    const std::vector<std::string> names = policy_keys_of(key_);
    for (const std::string& name : names) {
      GODWIT_CO_CHECK(co_await replica_.reconciler.reconcile(context_, name));
    }
  }
  GODWIT_CO_TRY(const auto policy, co_await core_.policies.find(context_, key_));
  policy_ = policy.value_or(VersioningPolicy());
  const bool sets_lock =
      request_.options.lock != ObjectLock() || std::holds_alternative<SetLock>(request_.operation);
  if (sets_lock && !policy_.has_lock) {
    co_return fail(Code::invalid_argument, "object lock is not enabled for the bucket");
  }
  if (policy_.state == Versioning::off && is_any<Put, Delete>(request_.operation))
    co_return Result<void>();
  if (policy && needs_history(request_.operation)) {
    GODWIT_CO_CHECK(co_await replica_.trust.until_known(context_));
  }
  // Tidy follows a successful write, so the catalog agrees with the store.
  if (!is_any<Tidy>(request_.operation)) {
    auto resolved = co_await resolve_in_doubt();
    if (!resolved) co_return fail(std::move(resolved).error().with(Outcome::not_applied));
  }
  GODWIT_CO_CHECK(co_await find_current());
  if (policy_.state == Versioning::off || !is_any<Put, Delete, DeleteVersion>(request_.operation))
    co_return Result<void>();
  // This write could make the rows of an interrupted operation visible.
  auto recovered = co_await tidy("");
  if (!recovered) co_return fail(std::move(recovered).error().with(Outcome::not_applied));
  co_return recovered;
}

Task<void> VersionedWrite::find_current() {
  // This call and the walks of the history read committed rows.
  if (has_pending_write(core_.catalog, key_))
    GODWIT_CO_CHECK(co_await core_.catalog.drain(context_));
  if (core_.catalog.pending().contains(key_)) {
    // The result of the previous write has just failed to commit.
    GODWIT_CO_CHECK(co_await replica_.intents.until_resolved(context_, held_));
    GODWIT_CO_CHECK(co_await core_.catalog.drain(context_));
    if (core_.catalog.pending().contains(key_)) co_return core_.in_doubt_error(key_);
  }
  GODWIT_CO_TRY(catalog::KeyState entry, co_await core_.catalog.find(context_, key_));
  const bool exists = entry.stored.gap == catalog::Gap::none || entry.stored.is_hole();
  current_ = exists ? core_.winner(entry.record.versions) : std::nullopt;
  current_object_ = std::move(entry.stored);
  if (!current_ || !current_->label().empty()) co_return Result<void>();
  if (policy_.state != Versioning::off && !replica_.trust.is_known()) {
    // The scan may not have reached the record of the version's label.
    const std::string record = attribute_key(Attribute::label, key_, current_->time);
    GODWIT_CO_CHECK(co_await replica_.reconciler.reconcile(context_, record));
  }
  co_return co_await add_imported_label(context_, core_, key_, *current_);
}

/// Makes the catalog agree with the store on the key, and ends in-doubt writes of its versions.
Task<void> VersionedWrite::resolve_in_doubt() {
  const bool is_rewrite = is_any<Rewrite>(request_.operation);
  if (is_rewrite || !core_.keeps_versions_of(key_)) {  // otherwise, the Writer has done this
    GODWIT_CO_CHECK(co_await replica_.intents.until_resolved(context_, held_));
    const ReconcileOptions options{.matched = &matched_};
    const auto reconciled = co_await replica_.reconciler.reconcile(context_, held_, options);
    if (!reconciled) {
      // An unreadable object behind a hole must not block a rollback, which leaves it there.
      GODWIT_CO_TRY(const auto hole,
                    co_await unarchived_hole(context_, core_, replica_.holes, key_));
      if (!is_rewrite || !hole || !is_refusal(reconciled.error()))
        co_return std::unexpected(reconciled.error());
    }
  }
  const std::set<std::string> in_doubt = replica_.intents.in_doubt_keys();
  for (const std::string& key : in_doubt) {
    const auto name = parse_version_key(key);
    if (!name || name->key != key_) continue;
    GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context_, key));
    GODWIT_CO_CHECK(co_await replica_.intents.until_resolved(context_, held));
  }
  co_return Result<void>();
}

/// Returns the newest marker or noncurrent version that passes `filter`, which may be null.
/// Unless `alias` is empty, examines only the versions that clients see under that ID.
Task<std::optional<Label>> VersionedWrite::newest_older(Filter filter,
                                                        std::string_view alias) const {
  std::optional<Label> found;
  const catalog::Catalog::EntryVisitor visit = [&](std::string_view, catalog::Entry& entry) {
    Label label = Label::of(*labelled(entry.record));
    if (!is_current(label) && (!filter || filter(label))) found = std::move(label);
    return kv::WalkStep{.stops = found.has_value()};
  };
  const std::string prefix =
      alias.empty() ? catalog::history_name(key_, "") : catalog::alias_prefix(key_, alias);
  GODWIT_CO_CHECK(co_await core_.catalog.walk_history(context_, prefix, prefix, visit));
  co_return found;
}

/// Returns the version or marker `id`, or for an empty `id` the current version.
Task<std::optional<Label>> VersionedWrite::find_version(const std::string& id) const {
  if (current_ && (id.empty() || Label::of(*current_).is_named(id))) co_return Label::of(*current_);
  if (is_service_id(id)) co_return co_await newest_older(nullptr, id);
  if (!is_version_id(id)) co_return std::nullopt;
  const std::string older = version_key(key_, id);
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context_, older));
  const catalog::Version* const version = labelled(state.record);
  if (version == nullptr) co_return std::nullopt;
  co_return Label::of(*version);
}

/// Returns the lock of `version` if that lock has changed since the version was written.
Task<std::optional<ObjectLock>> VersionedWrite::find_lock_record(const Label& version) {
  const std::string key = attribute_key(Attribute::lock, key_, version.written());
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context_, key));
  GODWIT_CO_CHECK(co_await replica_.intents.until_resolved(context_, held));
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context_, key));
  const auto record = core_.winner(entry.record.versions);
  if (!record || !record->content) co_return std::nullopt;
  GODWIT_CO_TRY(const ObjectLock lock, parse_lock_record(record->content->value));
  co_return lock;
}

/// Saves the current version, and returns the label of its successor, dated `time` or later.
Task<Label> VersionedWrite::begin_version(HybridTime time) {
  // IDs define the order of versions, and a former primary's clock may have been ahead.
  HybridTime latest = newest_older_time_;
  if (current_) latest = std::max(latest, current_->time);
  auto suffix = core_.catalog.self().id;
  if (time <= latest) {
    // The clock does not make this time unique: a deleted version may have followed `latest` too.
    time.value = latest.value + 1 + (core_.world.random() & HybridTime::kCounterMask);
    suffix = core_.world.random() & kVersionSuffixMask;
  }
  const Label next{.id = version_id({.dot = {suffix}, .time = time}),
                   .is_null = policy_.state == Versioning::suspended,
                   .origin = request_.options.replay.value_or(Replay()).origin};
  if (const std::size_t size = version_key(key_, next.id).size(); size > kLongestKey) {
    co_return fail(
        Code::invalid_argument,
        fmt::format("the key is {} bytes too long to have versions", size - kLongestKey));
  }

  if (!current_) co_return next;
  const Label replaced = Label::of(*current_);
  const std::string copy_key = version_key(key_, replaced.id);
  Result<void> saved;
  if (next.is_null && replaced.is_null) {
    // Both branches also replace the copy that a promoted version has left in the history.
    if (core_.keeps_versions_of(key_)) {
      saved = co_await replica_.history.keep_current(context_, held_, time);
    } else {
      saved = co_await remove(copy_key);
    }
  } else {
    saved = co_await keep_current(time);
  }
  if (saved) co_return next;
  // Hide not_found, which a client would attribute to its own key.
  if (is_not_found(saved))
    saved = fail(Error(Code::unavailable, saved.error().message()).caused_by(saved.error()));
  co_return fail(std::move(saved).error().with(Outcome::not_applied));
}

Task<void> VersionedWrite::begin_put() {
  GODWIT_CO_CHECK(co_await load());
  if (policy_.state == Versioning::off) {
    if (const std::optional<Replay>& replay = request_.options.replay) {
      const std::string id = version_id({.dot = {core_.catalog.self().id}, .time = *write_.time});
      set_label(write_, {.id = id, .is_null = true, .origin = replay->origin});
    }
    co_return co_await replica_.history.keep_current(context_, held_, *write_.time);
  }
  GODWIT_CO_TRY(Label label, co_await begin_version(*write_.time));
  label.lock = request_.options.lock;
  if (label.lock.retention == Retention()) {
    label.lock.retention = policy_.retention.starting_at(core_.world.wall_now());
  }
  set_label(write_, label);
  write_.time = label.written();
  co_return Result<void>();
}

Task<Written> VersionedWrite::execute() {
  GODWIT_CO_CHECK(co_await load());
  const HybridTime time = core_.clock.tick(core_.world.wall_now());
  const Operation& operation = request_.operation;
  if (const auto* const deletion = std::get_if<DeleteVersion>(&operation))
    co_return co_await delete_version(*deletion, time);
  if (const auto* const change = std::get_if<SetLock>(&operation))
    co_return co_await set_lock(*change, time);
  if (const auto* const replay = std::get_if<TightenLock>(&operation))
    co_return co_await tighten_lock(*replay, time);
  if (is_any<Delete>(operation)) co_return co_await delete_current(time);
  if (const auto* const again = std::get_if<Rewrite>(&operation)) {
    GODWIT_CO_CHECK(co_await rewrite(again->version));
  } else if (const auto* const after = std::get_if<Tidy>(&operation)) {
    GODWIT_CO_CHECK(co_await tidy(after->deleted));
  } else if (const auto* const refused = std::get_if<Undo>(&operation)) {
    GODWIT_CO_CHECK(co_await undo(*refused));
  } else {
    co_return fail(Code::unsupported, "the operation needs a group with a primary");
  }
  co_return unchanged_key(time, std::nullopt);
}

Task<Written> VersionedWrite::delete_current(HybridTime time) {
  if (request_.options.replay) write_.origin_epoch = request_.options.replay->origin.epoch;
  if (policy_.state != Versioning::off) co_return co_await add_marker(time);
  GODWIT_CO_CHECK(co_await replica_.history.keep_current(context_, held_, time));
  co_return co_await remove_key(time);
}

Task<Written> VersionedWrite::delete_version(const DeleteVersion& request, HybridTime time) {
  GODWIT_CO_TRY(const std::optional<Label> version, co_await find_version(request.version));
  if (version && is_current(*version) && policy_.state == Versioning::off)
    co_return co_await delete_current(time);
  if (version) {
    GODWIT_CO_CHECK(co_await remove_version(*version, request));
  } else if (core_.roles.epoch > catalog::kFirstEpoch && !policy_.has_lock) {
    // The tombstone defeats the version if a target that was unreachable still delivers it.
    if (policy_.state == Versioning::off) {
      if (!current_ && request.version == kNullVersion) GODWIT_CO_CHECK(co_await remove_key(time));
    } else if (is_version_id(request.version)) {
      GODWIT_CO_CHECK(co_await remove(version_key(key_, request.version)));
    }
  }
  co_return unchanged_key(time, version);
}

Task<void> VersionedWrite::rewrite(const std::string& id) {
  if (id.empty()) {
    GODWIT_CO_TRY(const auto hole, co_await unarchived_hole(context_, core_, replica_.holes, key_));
    if (hole && current_ && kind_of(key_).is_user_data) {
      LocalWrite write = step(current_->time);
      write.content = content_of_copy(*current_, Label::of(*current_));
      co_return co_await replica_.holes.write(context_, held_, write, current_object_.size,
                                              hole->cause, hole->leftover);
    }
    if (!current_) {
      GODWIT_CO_TRY(const catalog::Entry old, co_await core_.catalog.find_latest(context_, key_));
      write_.origin_epoch = last_change(old.record).epoch;
      if (hole)
        co_return co_await replica_.holes.write(context_, held_, write_, 0, hole->cause,
                                                hole->leftover);
      GODWIT_CO_CHECK(co_await replica_.intents.remove(context_, held_, write_));
      co_return Result<void>();
    }
    if (!kind_of(key_).has_value_in_catalog) co_return co_await copy(held_, held_);
    const catalog::Content content{.value = current_->content ? current_->content->value : "",
                                   .region = core_.options.region};
    co_return co_await put_record(held_, content, current_->time);
  }
  const std::string key = version_key(key_, id);
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context_, key));
  if (entry.record.versions.empty()) {
    if (!current_ || version_id(*current_) != id || policy_.state == Versioning::off)
      co_return co_await remove(key);
    const Result<void> kept = co_await keep_current(current_->time);
    if (kept || kept.error().reason() != Reason::key_rejected) co_return kept;
    // No store can give the data. The version stays current, so its copy may be a hole.
    GODWIT_CO_TRY(const Held copy, co_await core_.locks.acquire(context_, key));
    LocalWrite write = step(current_->time);
    write.content = content_of_copy(*current_, Label::of(*current_));
    co_return co_await replica_.holes.write(context_, copy, write, current_object_.size,
                                            kept.error().to_string());
  }
  GODWIT_CO_TRY(const Held older, co_await core_.locks.acquire(context_, key));
  co_return co_await copy(older, older);
}

/// The refused version gets no place in the history. The copy of the previous version stays there,
/// as after `promote`.
Task<void> VersionedWrite::undo(const Undo& request) {
  if (!current_ || current_->dot != *request.write)
    co_return fail(Code::precondition_failed, "the refused write has been replaced");
  auto previous = core_.winner(request.previous->record.versions);
  if (!previous) {
    GODWIT_CO_CHECK(co_await replica_.intents.remove(context_, held_, write_));
    co_return Result<void>();
  }
  GODWIT_CO_CHECK(co_await add_imported_label(context_, core_, key_, *previous));
  LocalWrite write = step(previous->time);
  write.content = content_of_copy(*previous, Label::of(*previous));
  Fetcher::CopyRequest copy{key_, *previous, key_, {}};
  const IntentLog::Send send = [&](const catalog::Intent& intent) {
    copy.stamp = replica_.intents.stamp(intent);
    return replica_.fetcher.fetch(context_, copy, kHoleSource);
  };
  co_return co_await replica_.holes.copy(context_, held_, write, send,
                                         request.previous->stored.size);
}

/// Deletes the rows that readers skip, and the lock record of the version `deleted`.
Task<void> VersionedWrite::tidy(const std::string& deleted) {
  GODWIT_CO_TRY(std::optional<Label> newest, co_await newest_older(nullptr));
  while (current_ && newest && newest->is_marker && newest->id > version_id(*current_)) {
    core_.world.mark("a marker above the current version is deleted");
    if (current_->epoch < core_.roles.epoch && Label::of(*current_).deleted_marker != newest->id) {
      // A target may still deliver the last step of the marker's delete, which must lose.
      GODWIT_CO_CHECK(co_await rewrite(""));
      GODWIT_CO_CHECK(co_await find_current());
      matched_.reset();
    }
    GODWIT_CO_CHECK(co_await remove(version_key(key_, newest->id)));
    GODWIT_CO_TRY(newest, co_await newest_older(nullptr));
  }
  if (newest) newest_older_time_ = newest->written();
  if (current_ ? is_written_as_null(*current_) : newest && newest->is_null) {
    const auto kept = current_ ? version_id(*current_) : newest->id;
    GODWIT_CO_CHECK(co_await remove_nulls_below(kept));
  }
  if (deleted.empty() || !policy_.has_lock) co_return Result<void>();
  const Label version{.id = deleted};
  GODWIT_CO_TRY(const auto record, co_await find_lock_record(version));
  if (!record) co_return Result<void>();
  co_return co_await remove(attribute_key(Attribute::lock, key_, version.written()));
}

/// Deletes the null versions and markers that the null version or marker `id` has replaced.
Task<void> VersionedWrite::remove_nulls_below(const std::string& id) {
  const Filter is_replaced = [&id](const Label& label) { return label.is_null && label.id < id; };
  while (true) {
    GODWIT_CO_TRY(const std::optional<Label> replaced,
                  co_await newest_older(is_replaced, kNullVersion));
    if (!replaced) co_return Result<void>();
    GODWIT_CO_CHECK(co_await remove(version_key(key_, replaced->id)));
  }
}

/// Returns the result of an operation on `version` . The result has no write ID, so the caller
/// commits the current state of the key and its history.
Written VersionedWrite::unchanged_key(HybridTime time, const std::optional<Label>& version) const {
  return {.stamp = {.version = {core_.roles.epoch, time, core_.options.region},
                    .label = version ? version->to_text() : ""}};
}

Task<Written> VersionedWrite::remove_key(HybridTime time) {
  GODWIT_CO_TRY(const auto intent, co_await replica_.intents.remove(context_, held_, write_));
  co_return Written{.stamp = replica_.intents.stamp(intent, time), .etag = {}};
}

Task<Written> VersionedWrite::add_marker(HybridTime time) {
  GODWIT_CO_TRY(Label marker, co_await begin_version(time));
  marker.is_marker = true;
  const catalog::Content content{.region = core_.options.region, .label = marker.to_text()};
  {
    GODWIT_CO_TRY(const Held held,
                  co_await core_.locks.acquire(context_, version_key(key_, marker.id)));
    GODWIT_CO_CHECK(co_await put_record(held, content, marker.written()));
  }
  Result<Written> written = co_await remove_key(marker.written());
  // The marker counts already if the key has no current version.
  if (!written) co_return fail(std::move(written).error().with(Outcome::unknown));
  written->stamp.label = content.label;
  co_return written;
}

Task<void> VersionedWrite::remove_version(const Label& version, const DeleteVersion& request) {
  GODWIT_CO_TRY(const auto record, co_await find_lock_record(version));
  GODWIT_CO_CHECK(check_removable(record.value_or(version.lock), request, core_.world.wall_now()));
  const Filter is_other = [&version](const Label& label) { return label.id != version.id; };
  GODWIT_CO_TRY(auto previous, co_await newest_older(is_other));
  if (previous && previous->is_marker) previous.reset();
  if (!current_ && previous) {
    if (version.is_marker && version.id > previous->id) {
      previous->deleted_marker = version.id;
      co_return co_await promote(*previous);
    }
    GODWIT_CO_CHECK(co_await promote(*previous));
  }
  // Even if there is no copy, the tombstone defeats a copy that only a former primary holds.
  GODWIT_CO_CHECK(co_await remove(version_key(key_, version.id)));
  if (!is_current(version)) co_return Result<void>();
  Result<void> replaced;
  if (previous) {
    replaced = co_await promote(*previous);
  } else if (auto removed = co_await replica_.intents.remove(context_, held_, write_); !removed) {
    replaced = fail(std::move(removed).error());
  }
  const bool is_inherited = std::max(current_->epoch, catalog::kFirstEpoch) < core_.roles.epoch;
  if (replaced || !is_inherited || !core_.roles.may_lack_commits) co_return replaced;
  // If the takeover still delivers a newer version, the tombstone alone completes the delete.
  Error error = std::move(replaced).error();
  // The store's own code would tell the client that its request was rejected.
  if (is_refusal(error)) error = Error(Code::unavailable, error.to_string()).caused_by(error);
  co_return fail(std::move(error).with(Outcome::unknown));
}

Task<Written> VersionedWrite::set_lock(const SetLock& request, HybridTime time) {
  GODWIT_CO_TRY(const std::optional<Label> found, co_await find_version(request.version));
  if (!found || found->is_marker) {
    co_return fail(Code::not_found, "the version to lock does not exist");
  }
  const Label& version = *found;
  GODWIT_CO_TRY(const auto record, co_await find_lock_record(version));
  const WallTime now = core_.world.wall_now();
  GODWIT_CO_TRY(const ObjectLock lock, changed_lock(record.value_or(version.lock), request, now));
  GODWIT_CO_CHECK(co_await put_lock(version, lock));
  co_return unchanged_key(time, version);
}

Task<Written> VersionedWrite::tighten_lock(const TightenLock& request, HybridTime time) {
  GODWIT_CO_TRY(const std::optional<Label> version, co_await find_version(request.version));
  if (!version || !policy_.has_lock)
    co_return fail(Code::not_found, "the version does not exist in a bucket with object lock");
  GODWIT_CO_TRY(const auto record, co_await find_lock_record(*version));
  const ObjectLock lock =
      tightened_lock(record.value_or(version->lock), request.lock, core_.world.wall_now());
  GODWIT_CO_CHECK(co_await put_lock(*version, lock));
  co_return unchanged_key(time, version);
}

Task<void> VersionedWrite::put_lock(const Label& version, ObjectLock lock) {
  const catalog::Content content{.value = lock_record({key_, version.id}, lock),
                                 .region = core_.options.region};
  const std::string key = attribute_key(Attribute::lock, key_, version.written());
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context_, key));
  GODWIT_CO_CHECK(co_await put_record(held, content, core_.clock.tick(core_.world.wall_now())));
  auto recorded = co_await core_.catalog.read_key(context_, key);  // readers use the row
  if (!recorded) co_return fail(std::move(recorded).error().with(Outcome::unknown));
  co_return Result<void>();
}

/// Copies the current version to the history, as replaced at `time`.
Task<void> VersionedWrite::keep_current(HybridTime time) {
  return replica_.history.keep(context_, held_, *current_, current_object_, step(time),
                               Audience::tenants, matched_ ? &*matched_ : nullptr);
}

/// Makes an older version current. Its copy stays, so that a read by ID cannot miss the version.
Task<void> VersionedWrite::promote(const Label& version) {
  const std::string key = version_key(key_, version.id);
  GODWIT_CO_TRY(const Held older, co_await core_.locks.acquire(context_, key));
  co_return co_await copy(older, held_, version.deleted_marker);
}

/// Copies a version with its label, as a new write. `from` and `to` may be the same key.
Task<void> VersionedWrite::copy(const Held& from, const Held& to, std::string deleted_marker) {
  GODWIT_CO_CHECK(co_await replica_.reconciler.reconcile(context_, from));
  GODWIT_CO_TRY(const auto entry, co_await core_.catalog.find_latest(context_, from.key()));
  auto version = core_.winner(entry.record.versions);
  if (!version) co_return core_.in_doubt_error(key_);
  GODWIT_CO_CHECK(co_await add_imported_label(context_, core_, from.key(), *version));
  LocalWrite write = step(version->time);
  if (const catalog::Version* const original = labelled(entry.record)) {
    Label label = Label::of(*original);
    if (!deleted_marker.empty()) label.deleted_marker = std::move(deleted_marker);
    write.content = content_of_copy(*original, std::move(label));
  } else if (kind_of(from.key()).is_user_data) {
    write.content = content_of_copy(*version, Label::of(*version));
  }
  Fetcher::CopyRequest request{from.key(), *version, to.key(), {}};
  const IntentLog::Send send = [&](const catalog::Intent& intent) {
    request.stamp = replica_.intents.stamp(intent);
    return replica_.fetcher.copy_own(context_, request, entry.stored.etag);
  };
  if (entry.stored.is_hole()) write.may_leave_hole = true;
  const auto copied = co_await replica_.holes.copy(context_, to, write, send, entry.stored.size);
  if (is_not_found(copied)) co_return core_.in_doubt_error(key_);
  GODWIT_CO_CHECK(copied);
  co_return Result<void>();
}

/// Writes a delete marker or a system record, whose body is `content.value`.
Task<void> VersionedWrite::put_record(const Held& held, catalog::Content content, HybridTime time) {
  LocalWrite write = step(time);
  write.content = std::make_shared<const catalog::Content>(std::move(content));
  const IntentLog::Send send = [&](const catalog::Intent& intent) {
    return put_value(context_, core_, held.key(), write.content->value,
                     replica_.intents.stamp(intent));
  };
  GODWIT_CO_CHECK(co_await replica_.intents.execute(context_, held, write, send,
                                                    IntentLog::Resend::if_in_doubt));
  co_return Result<void>();
}

Task<void> VersionedWrite::remove(std::string key) {
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context_, key));
  LocalWrite removal = step();
  if (is_any<Rewrite>(request_.operation)) {
    GODWIT_CO_TRY(const catalog::Entry old, co_await core_.catalog.find_latest(context_, key));
    removal.origin_epoch = last_change(old.record).epoch;
  }
  GODWIT_CO_CHECK(co_await replica_.intents.remove(context_, held, removal));
  co_return Result<void>();
}

}  // namespace godwit::replica
