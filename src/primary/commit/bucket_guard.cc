#include "primary/commit/bucket_guard.h"

#include <utility>
#include <vector>

#include "primary/role/write_fence.h"
#include "replica/format/bucket_record.h"

namespace godwit::primary {
namespace {

/// How long creating or deleting a bucket waits for the bucket's writes, and so delays new writes.
constexpr Duration kBucketLockTimeout = std::chrono::seconds(2);

constexpr std::size_t kMaxCachedRows = 100'000;

std::uint64_t settings_generation(const Member& primary) {
  return primary.replica->generation(replica::kBucketFolder) +
         primary.replica->generation(replica::kPolicyFolder);
}

/// Waits until the catalog has the outcome of the last write of `key`. Even an acknowledged write
/// is in doubt again after its result has failed to commit.
Task<void> resolve_pending(const Context& context, const Member& primary, const std::string& key) {
  if (!primary.replica->status().pending.contains(key)) co_return Result<void>();
  GODWIT_CO_CHECK(co_await primary.replica->read_resolved_key(context, key));
  co_return Result<void>();
}

/// Returns true if `folder` has an object, which may be the folder's own empty object.
Task<bool> has_objects(const Context& context, const Member& primary, const std::string& folder) {
  GODWIT_CO_CHECK(co_await resolve_pending(context, primary, folder));
  GODWIT_CO_TRY(const catalog::Usage usage, co_await primary.replica->usage(context, folder));
  if (usage.objects > 0) co_return true;
  GODWIT_CO_TRY(const catalog::Entry own, co_await primary.replica->entry_of(context, folder));
  co_return !own.record.versions.empty();
}

Task<bool> is_directory(const Context& context, const Member& primary, const std::string& folder) {
  const auto listing = primary.replica->list({.prefix = folder, .depth = Depth::directories});
  GODWIT_CO_TRY(const std::vector<ListEntry> found, co_await listing->next(context));
  co_return !found.empty();
}

/// Returns the first row below `prefix` that clients see as an object, a version or a delete marker
/// in `folder`, or "".
Task<std::string> first_entry(const Context& context, const Member& primary,
                              const std::string& prefix, const std::string& folder) {
  std::string found;
  const catalog::Catalog::EntryVisitor visit = [&](std::string_view key, catalog::Entry& entry) {
    const std::string_view owner = catalog::client_key_of(key);
    const bool exists = catalog::kind_of(key).is_in_history
                            ? labelled(entry.record) != nullptr
                            : !entry.record.versions.empty() && !entry.stored.is_removed();
    if (exists && owner.starts_with(folder) && owner != folder) found = key;
    return kv::WalkStep{.stops = !found.empty()};
  };
  GODWIT_CO_CHECK(co_await primary.replica->walk(context, prefix, visit));
  co_return found;
}

template <class T>
std::unexpected<Error> with_outcome(Result<T> failed, Outcome outcome) {
  return fail(std::move(failed).error().with(outcome));
}

}  // namespace

Task<bool> protects_objects(const Context& context, const Member& primary, const std::string& key) {
  std::string folder;
  for (const std::string& records : {replica::bucket_key(""), replica::policy_key("/")}) {
    if (key.starts_with(records)) folder = key.substr(records.size()) + '/';
  }
  if (folder.empty()) co_return false;
  const std::vector<std::string> prefixes{folder, std::string(catalog::kVersionKeys) + folder};
  for (const std::string& prefix : prefixes) {
    GODWIT_CO_TRY(const std::string entry, co_await first_entry(context, primary, prefix, folder));
    if (!entry.empty()) co_return true;
  }
  co_return false;
}

/// Returns a bucket's record or a versioning policy, once the outcome of its last write is known.
Task<BucketGuard::Row> BucketGuard::find(const Context& context, const Member& primary,
                                         const std::string& key) {
  GODWIT_CO_CHECK(co_await resolve_pending(context, primary, key));
  if (std::exchange(epoch_, node_.role.epoch()) != node_.role.epoch()) rows_.clear();
  const std::uint64_t generation = settings_generation(primary);
  const auto cached = rows_.find(key);
  if (cached != rows_.end() && cached->second.generation == generation) co_return cached->second;

  const std::uint32_t epoch = epoch_;
  GODWIT_CO_TRY(const catalog::KeyState state,
                co_await primary.replica->committed_state(context, key));
  const catalog::Version* const version =
      chosen(node_.group.options().policy, state.record.versions);
  Row row{.generation = generation,
          .exists = version != nullptr,
          .epoch = epoch_of(state.record),
          .is_committed = state.position == 0};
  if (row.exists && version->content) {
    row.incarnation = replica::incarnation_in(version->content->value);
    row.has_settings = replica::has_settings(version->content->value);
  }
  if (rows_.size() == kMaxCachedRows) rows_.clear();
  if (epoch == epoch_) rows_[key] = row;
  co_return row;
}

/// Waits until the record `key` is committed.
Task<void> BucketGuard::confirm(const Context& context, const Member& primary,
                                const std::string& key) {
  GODWIT_CO_TRY(const Row row, co_await find(context, primary, key));
  if (row.is_committed) co_return Result<void>();
  const std::uint32_t epoch = epoch_;
  GODWIT_CO_CHECK(co_await gate_.confirm_key(context, primary, key));
  const auto cached = rows_.find(key);
  if (epoch == epoch_ && cached != rows_.end() && cached->second.generation == row.generation) {
    cached->second.is_committed = true;
  }
  co_return Result<void>();
}

Task<void> BucketGuard::check(const Context& context, const Member& primary,
                              const WriteParams& options) {
  // A catalog that is still being built proves no absence.
  if (primary.lacks_keys || !primary.replica->readiness().is_scanned) co_return Result<void>();
  const std::string key = replica::bucket_key(options.bucket);
  GODWIT_CO_TRY(const Row record, co_await find(context, primary, key));
  bool exists = record.exists;
  if (!exists) {
    const std::string folder = options.bucket + '/';
    GODWIT_CO_TRY(exists, co_await has_objects(context, primary, folder));
    if (!exists) {
      GODWIT_CO_TRY(exists, co_await is_directory(context, primary, folder));
    }
  }
  if (exists && record.incarnation == options.incarnation) co_return Result<void>();
  node_.world.mark("the primary rejects a write to a deleted bucket");
  GODWIT_CO_CHECK(co_await confirm(context, primary, key));
  co_return replica::bucket_is_gone(exists ? Code::unavailable : Code::not_found);
}

Task<void> BucketGuard::confirm_settings(const Context& context, const Member& primary,
                                         const group::ClientWrite& write) {
  std::vector<std::string> keys;
  if (primary.replica->may_have_policies()) keys = replica::policy_keys_of(write.key);
  if (!write.options.bucket.empty()) keys.push_back(replica::bucket_key(write.options.bucket));
  for (const std::string& key : keys) GODWIT_CO_CHECK(co_await confirm(context, primary, key));
  co_return Result<void>();
}

Task<bool> BucketGuard::has_changed_since(const Context& context, const Member& primary,
                                          const std::string& key, std::uint32_t epoch) {
  const std::string_view folder = catalog::first_segment(key);
  if (folder.empty() || !catalog::kind_of(key).is_user_data) co_return false;
  const std::string record_key = replica::bucket_key(folder.substr(0, folder.size() - 1));
  GODWIT_CO_TRY(const Row record, co_await find(context, primary, record_key));
  if (record.exists) co_return replica::epoch_of_incarnation(record.incarnation) > epoch;
  if (record.epoch <= epoch) co_return false;
  // Rolling back the first setting of a mere folder deletes the record too, but not the folder.
  const std::string name(folder);
  GODWIT_CO_TRY(const catalog::Entry own, co_await primary.replica->entry_of(context, name));
  GODWIT_CO_TRY(const bool is_folder, co_await has_objects(context, primary, name));
  co_return !is_folder && epoch_of(own.record) > epoch;
}

Task<Receipt> BucketGuard::execute(const Context& context, Member& primary,
                                   const group::ClientWrite& write) {
  const std::string name = write.key.substr(0, write.key.find('/'));
  GODWIT_CO_CHECK(check_user_key(write.key));
  if (write.key != name + '/')
    co_return fail(Code::invalid_argument, "a bucket is a top-level folder");
  const bool creates = replica::is_any<replica::CreateBucket>(write.operation);
  // Some clients create their bucket before each upload, which must not delay other uploads.
  if (creates) GODWIT_CO_CHECK(co_await check_absent(context, primary, name));
  const Context limited = context.with_timeout(kBucketLockTimeout);
  const auto lock = co_await locks_.lock_exclusive(limited, name);
  if (!lock)
    co_return fail(Error(Code::unavailable, "the bucket is being written").with(Retry::later));
  if (write.guard) GODWIT_CO_CHECK(write.guard(replica::WriteStage::locked));

  auto executing =
      creates ? create(context, primary, write, name) : remove(context, primary, write, name);
  co_return co_await std::move(executing);
}

/// Checks that the bucket `name` does not exist, and that no failover can bring it back.
Task<void> BucketGuard::check_absent(const Context& context, const Member& primary,
                                     const std::string& name) {
  const std::string key = replica::bucket_key(name);
  const std::string folder = name + '/';
  GODWIT_CO_CHECK(co_await primary.catch_up->ensure_range(context));
  // A catalog that is being built knows only the keys that it has looked up in the store.
  const bool is_scanned = primary.replica->readiness().is_scanned;
  if (!is_scanned) {
    const std::string policy_key = replica::policy_key(folder);
    GODWIT_CO_CHECK(co_await primary.replica->reconcile(context, key));
    GODWIT_CO_CHECK(co_await primary.replica->reconcile(context, policy_key));
  }
  GODWIT_CO_TRY(const Row record, co_await find(context, primary, key));
  GODWIT_CO_TRY(bool is_folder, co_await has_objects(context, primary, folder));
  if (!is_scanned && !record.exists && !is_folder) {
    const std::unique_ptr<Listing> listing =
        primary.replica->list({.prefix = folder, .page_size = 1});
    GODWIT_CO_TRY(const std::vector<ListEntry> first, co_await listing->next(context));
    is_folder = !first.empty();
  }
  GODWIT_CO_CHECK(co_await confirm(context, primary, key));
  if (record.exists || is_folder)
    co_return fail(Code::precondition_failed, "the bucket already exists");
  co_return Result<void>();
}

Task<Receipt> BucketGuard::create(const Context& context, Member& primary,
                                  const group::ClientWrite& write, const std::string& name) {
  GODWIT_CO_CHECK(co_await check_absent(context, primary, name));
  const std::string key = replica::bucket_key(name);
  const std::string policy_key = replica::policy_key(write.key);
  GODWIT_CO_TRY(const Row old_policy, co_await find(context, primary, policy_key));
  std::optional<std::string> policy;
  const auto& request = std::get<replica::CreateBucket>(write.operation);
  if (request.has_lock) {
    policy = replica::VersioningPolicy{.state = replica::Versioning::enabled, .has_lock = true}
                 .to_text();
  }
  // The tombstone defeats the policy of an earlier creation that the takeover has yet to copy.
  if (policy || old_policy.exists || node_.group.replicas().roster().is_taking_over) {
    auto written = co_await step(context, primary, write, policy_key, policy);
    if (!written) co_return with_outcome(std::move(written), Outcome::not_applied);
  }
  GODWIT_CO_CHECK(co_await confirm(context, primary, policy_key));

  const HybridTime now = node_.group.replicas().clock().tick(node_.world.wall_now());
  GODWIT_CO_CHECK(
      co_await step(context, primary, write, key,
                    replica::new_bucket_record(node_.role.epoch(), now, request.pointer)));
  if (!request.pointer.empty()) co_return Receipt();
  Result<Receipt> shown = co_await step(context, primary, write, write.key, std::string());
  if (!shown) co_return with_outcome(std::move(shown), Outcome::applied);
  co_return shown;
}

Task<Receipt> BucketGuard::remove(const Context& context, Member& primary,
                                  const group::ClientWrite& write, const std::string& name) {
  const std::string key = replica::bucket_key(name);
  const std::string policy_key = replica::policy_key(write.key);
  GODWIT_CO_CHECK(co_await primary.replica->until(context, replica::Ready::known));
  GODWIT_CO_CHECK(co_await primary.catch_up->ensure_range(context));
  if (!write.options.bucket.empty())
    GODWIT_CO_CHECK(co_await check(context, primary, write.options));
  if (std::get<replica::DeleteBucket>(write.operation).must_lack_settings)
    GODWIT_CO_CHECK(co_await check_no_settings(context, primary, name));
  GODWIT_CO_CHECK(co_await check_empty(context, primary, write.key));

  GODWIT_CO_TRY(const Row record, co_await find(context, primary, key));
  GODWIT_CO_TRY(const Row policy, co_await find(context, primary, policy_key));
  Result<Receipt> hidden = co_await step(context, primary, write, write.key, std::nullopt);
  if (hidden) {
    Result<void> committed = co_await gate_.confirm_key(context, primary, write.key);
    if (!committed) hidden = with_outcome(std::move(committed), Outcome::unknown);
  }
  if (!hidden && record.exists) co_return with_outcome(std::move(hidden), Outcome::not_applied);
  GODWIT_CO_CHECK(hidden);
  GODWIT_CO_TRY(const bool remains, co_await is_directory(context, primary, write.key));
  if (remains) co_return fail(Code::precondition_failed, replica::kDirectoryRemains);
  Result<Receipt> deleted = co_await step(context, primary, write, key, std::nullopt);
  if (!deleted && !record.exists) co_return with_outcome(std::move(deleted), Outcome::unknown);
  if (!deleted || !policy.exists) co_return deleted;
  // If this fails, creating the bucket again deletes the policy.
  node_.group.replicas().failures().report(
      {"delete a deleted bucket's versioning", primary.name()},
      co_await step(context, primary, write, policy_key, std::nullopt));
  co_return deleted;
}

/// Checks that the bucket `name` has no settings, and that no failover can bring any back.
Task<void> BucketGuard::check_no_settings(const Context& context, const Member& primary,
                                          const std::string& name) {
  const std::string key = replica::bucket_key(name);
  const std::string policy_key = replica::policy_key(name + '/');
  GODWIT_CO_CHECK(co_await confirm(context, primary, key));
  GODWIT_CO_CHECK(co_await confirm(context, primary, policy_key));
  GODWIT_CO_TRY(const Row record, co_await find(context, primary, key));
  GODWIT_CO_TRY(const Row policy, co_await find(context, primary, policy_key));
  if (record.has_settings || policy.exists) co_return replica::bucket_has_settings();
  co_return Result<void>();
}

/// Checks that `folder` is empty, and that no failover can undo the deletes that have emptied it.
Task<void> BucketGuard::check_empty(const Context& context, const Member& primary,
                                    const std::string& folder) {
  GODWIT_CO_CHECK(co_await primary.replica->drain(context));
  std::vector<std::string> in_doubt;
  const replica::ReplicaStatus status = primary.replica->status();
  for (const auto& [key, pending] : status.pending) {
    if (catalog::client_key_of(key).starts_with(folder)) in_doubt.push_back(key);
  }
  for (const std::string& key : in_doubt)
    GODWIT_CO_CHECK(co_await primary.replica->read_resolved_key(context, key));

  const std::vector<std::string> prefixes{folder, std::string(catalog::kVersionKeys) + folder};
  for (const std::string& prefix : prefixes) {
    GODWIT_CO_TRY(const std::string entry, co_await first_entry(context, primary, prefix, folder));
    if (entry.empty()) continue;
    if (gate_.is_enabled()) GODWIT_CO_CHECK(co_await gate_.confirm_key(context, primary, entry));
    co_return fail(Code::precondition_failed, "the bucket is not empty");
  }
  for (const std::string& prefix : prefixes)
    GODWIT_CO_CHECK(co_await gate_.confirm_below(context, primary, prefix));
  co_return Result<void>();
}

/// Writes `value` to `key`, or deletes the key, as a step of the operation `parent`.
Task<Receipt> BucketGuard::step(const Context& context, Member& primary,
                                const group::ClientWrite& parent, std::string key,
                                std::optional<std::string> value) {
  const WriteParams options;
  group::ClientWrite write{.key = key,
                           .operation = replica::Delete(),
                           .options = options,
                           .guard = later_step(parent.guard)};
  ViewBody bytes(value ? as_bytes(*value) : ByteSpan());
  transfer::PrefetchedBody body;
  if (value) {
    const transfer::Incoming incoming{.body = &bytes, .size = value->size(), .s3_etag = true};
    GODWIT_CO_TRY(body, co_await transfer::prefetch_body(incoming));
    write.operation = replica::Put{&body};
  }
  co_return co_await committer_.write(context, primary, write);
}

}  // namespace godwit::primary
