#include "repair/replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "objects/encryption.h"
#include "objects/object.h"
#include "replica/format/bucket_record.h"
#include "replica/state/archive.h"
#include "store/etag.h"
#include "transfer/attributes.h"

namespace godwit::repair {
namespace {

using replica::SetAside;

/// A replay begins once no write has been set aside for this long, so that it can keep their order.
constexpr Duration kReplayQuietPeriod = std::chrono::milliseconds(250);
constexpr Duration kMaxReplayBackoff = std::chrono::seconds(8);
/// The timeout of one replayed write, in addition to the time that its size needs.
constexpr Duration kReplayTimeout = std::chrono::minutes(5);
constexpr std::size_t kReplayPageSize = 1000;

std::unexpected<Error> changed_since_failover(const std::string& key) {
  return fail(Error(Code::precondition_failed,
                    fmt::format("'{}' or its bucket has changed since the failover", key))
                  .with_hint("use `review overwrite` to restore the write anyway, or drop it"));
}

/// Returns the bucket that has the top-level folder of `write.key`, or else the whole group.
/// Errors: also precondition_failed if a client has deleted that bucket since the write.
Task<objects::Bucket> bucket_for_replay(const Context& context, group::GroupInterface& group,
                                        const group::Member& keeper, const SetAside& write,
                                        ReplayMode mode) {
  objects::Bucket bucket{
      .group = &group, .context = context, .timeout = kReplayTimeout, .has_primary = true};
  const std::size_t slash = write.key.find('/');
  if (slash == std::string::npos) co_return bucket;
  const std::string name = write.key.substr(0, slash);
  const std::string record_key = replica::bucket_key(name);
  GODWIT_CO_TRY(const catalog::Entry row, co_await keeper.replica->entry_of(context, record_key));
  const catalog::Version* const record =
      chosen(ConflictPolicy::last_write_wins, row.record.versions);
  if (record == nullptr || !record->content) {
    const bool is_deleted = replica::last_change(row.record).epoch > write.origin.epoch;
    if (is_deleted && mode != ReplayMode::forced) co_return changed_since_failover(write.key);
    co_return bucket;
  }
  GODWIT_CO_TRY(objects::BucketSettings settings,
                objects::BucketSettings::parse(record->content->value));
  settings.load_access(name, "");  // a replay needs the notifications, but no grants
  bucket.name = name;
  bucket.prefix = name + '/';
  bucket.incarnation = replica::incarnation_in(record->content->value);
  bucket.state = std::make_shared<objects::BucketState>();
  bucket.state->settings = std::make_shared<const objects::BucketSettings>(std::move(settings));
  co_return bucket;
}

/// Fails if `entry` is an S3 version, and the failover has also undone its bucket's versioning. The
/// replay would lose the version's lock, and the key's next replay would destroy the version.
Task<void> check_keeps_version(const Context& context, group::GroupInterface& group,
                               const std::string& key, const ObjectInfo& entry) {
  const replica::Label label = replica::Label::parse(entry.label);
  if (label.id.empty() || label.is_null) co_return Result<void>();
  GODWIT_CO_TRY(const auto policy, co_await group.local_view().versioning(context, key));
  if (policy.state != replica::Versioning::off) co_return Result<void>();
  co_return fail(Error(Code::precondition_failed,
                       fmt::format("the bucket of '{}' no longer has versioning", key))
                     .with_hint("enable versioning first, or use `review overwrite`"));
}

/// Writes `entry` with its metadata, its checksum and its lock.
Task<void> replay_put(const Context& context, const objects::Object& object, const GetResult& entry,
                      WriteParams options) {
  const objects::Bucket& bucket = object.bucket;
  options.metadata = entry.info.metadata;
  options.attributes = transfer::with_envelope(entry.info.attributes, options.metadata);
  options.lock = replica::Label::parse(entry.info.label).lock;
  // Keep an MD5 ETag, because S3 clients use it to verify downloads.
  const bool has_md5 = !bucket.name.empty() || ContentEtag::parse(entry.info.etag).has_value();
  const transfer::Incoming body{entry.body.get(), entry.info.size, has_md5};
  if (bucket.encrypts() && objects::envelope_in(options.metadata).empty()) {
    GODWIT_CO_CHECK(objects::to_result(co_await object.put(context, body, options)));
  } else {
    GODWIT_CO_CHECK(co_await bucket.put(context, object.key, body, options));
  }
  co_return Result<void>();
}

/// Returns true if the key holds a replay of `write`, or of a write that has destroyed `write`.
Task<bool> was_replayed(const Context& context, group::GroupInterface& group,
                        const SetAside& write) {
  const ReadOptions latest{.preference = ReadPreference::primary};
  const Result<Head> head = co_await group.head(context, write.key, latest);
  if (replica::is_not_found(head)) co_return !write.is_put();
  GODWIT_CO_CHECK(head);
  const replica::Label label = replica::Label::parse(head->info.label);
  if (!label.is_replay() || label.origin.epoch != write.origin.epoch) co_return false;
  GODWIT_CO_TRY(const auto policy, co_await group.local_view().versioning(context, write.key));
  const bool keeps_older = write.is_put() && policy.state != replica::Versioning::off;
  co_return keeps_older ? label.origin == write.origin : label.origin >= write.origin;
}

/// Replays the puts in the archive of `keeper`. Stops early if more writes are set aside meanwhile.
Task<void> replay_puts(const Context& context, group::GroupInterface& group, group::Member& keeper,
                       FailureLog& failures) {
  replica::SetAsideWrites& writes = keeper.replica->applier().set_aside_writes();
  const std::uint64_t as_of = writes.changes();
  for (std::string after(replica::kSetAsideNames);;) {
    const Context limited = context.with_timeout(kReplayTimeout);
    GODWIT_CO_TRY(const auto page, co_await replica::list_archive(limited, keeper.replica->store(),
                                                                  after, kReplayPageSize));
    for (const replica::Archived& entry : page) {
      if (writes.changes() != as_of) co_return Result<void>();
      const auto write = replica::parse_set_aside(entry.name);
      if (!write || write->kind != SetAside::Kind::put) continue;
      const Result<void> done =
          co_await replay(context, group, keeper, entry.name, ReplayMode::automatic);
      if (done || replica::is_not_found(done)) continue;
      const Error& error = done.error();
      if (error.code() == Code::precondition_failed) continue;
      const bool is_final = replica::affects_only_one_key(error.code()) ||
                            error.code() == Code::limit_exceeded ||
                            error.reason() == Reason::key_rejected;
      if (!is_final) co_return done;
      failures.report({"replay a set-aside write", keeper.name()}, done);
    }
    if (page.size() < kReplayPageSize) break;
    after = page.back().name;
  }
  writes.record_replay(as_of);
  co_return Result<void>();
}

}  // namespace

Task<void> replay(const Context& context, group::GroupInterface& group, group::Member& keeper,
                  const std::string& name, ReplayMode mode, objects::FindBucket find) {
  std::optional<SetAside> write = replica::parse_set_aside(name);
  if (!write) co_return no_such_object();
  Store& archive = keeper.replica->store();
  GODWIT_CO_TRY(replica::ReadResult entry, co_await replica::open_archived(context, archive, name));
  write->key = catalog::client_key_of(entry.object.info.key);
  if (write->kind == SetAside::Kind::change) {
    co_return fail(Error(Code::invalid_argument, "only puts and deletes of objects can be restored")
                       .with_hint("repeat the change if it is needed, and drop the item"));
  }
  GODWIT_CO_CHECK(check_user_key(write->key));
  // Only `keeper` retains the tombstones for its entries, and it may no longer be the primary.
  GODWIT_CO_TRY(const catalog::Entry row, co_await keeper.replica->entry_of(context, write->key));
  const bool is_superseded =
      write->kind == SetAside::Kind::superseded ||
      (write->is_put() && replica::last_change(row.record).epoch > write->origin.epoch);
  if (is_superseded && mode != ReplayMode::forced) co_return changed_since_failover(write->key);

  GODWIT_CO_TRY(const objects::Bucket folder,
                co_await bucket_for_replay(context, group, keeper, *write, mode));
  if (mode != ReplayMode::forced)
    GODWIT_CO_CHECK(co_await check_keeps_version(context, group, write->key, entry.object.info));
  objects::Object object{folder, write->key};
  if (find) {
    GODWIT_CO_TRY(const std::optional<objects::Bucket> bucket, co_await find(write->key));
    if (bucket) object.bucket = *bucket;
  }
  const WriteParams options{.replay = replica::Replay{.origin = write->origin,
                                                      .needs_row = mode == ReplayMode::automatic,
                                                      .is_forced = mode == ReplayMode::forced}};
  const Context limited = folder.operation_context(entry.object.info.size);
  Result<void> written;
  if (write->is_put()) {
    written = co_await replay_put(limited, object, entry.object, options);
  } else if (const auto removed =
                 co_await object.bucket.apply(limited, write->key, replica::Delete(), options);
             !removed) {
    written = std::unexpected(removed.error());
  }
  entry.object.body.reset();
  if (!written) {
    if (written.error().reason() == Reason::bucket_deleted)
      co_return changed_since_failover(write->key);
    if (written.error().code() != Code::precondition_failed || mode == ReplayMode::forced)
      co_return written;
    GODWIT_CO_TRY(const bool is_done, co_await was_replayed(limited, group, *write));
    if (!is_done) co_return changed_since_failover(write->key);
  }
  co_return co_await drop_set_aside(limited, keeper, name);
}

asio::awaitable<void> run_replays(Context context, group::GroupInterface& group,
                                  group::Group& stores) {
  const group::ReplicaSet& replicas = stores.replicas();
  std::map<std::string, std::uint64_t> changes;  // as of the previous round, by store
  for (Duration pause = kReplayQuietPeriod; co_await context.sleep(pause);) {
    bool has_failed = false;
    const std::vector<group::Member*> members = replicas.members();
    for (group::Member* const member : members) {
      const replica::SetAsideWrites& writes = member->replica->applier().set_aside_writes();
      const bool is_quiet =
          std::exchange(changes[member->name()], writes.changes()) == writes.changes();
      const Health health = member->health.health();
      const bool is_usable = !member->is_removed && replicas.roles().is_known &&
                             (health == Health::healthy || health == Health::degraded);
      if (!writes.awaits_replay() || !is_quiet || !is_usable) continue;
      const Result<void> done = co_await replay_puts(context, group, *member, replicas.failures());
      replicas.failures().record({"replay set-aside writes", member->name()}, done);
      has_failed = has_failed || !done;
    }
    pause = has_failed ? std::min(2 * pause, kMaxReplayBackoff) : kReplayQuietPeriod;
  }
}

}  // namespace godwit::repair
