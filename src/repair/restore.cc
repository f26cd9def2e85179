#include "repair/restore.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/duration.h"
#include "base/timestamp.h"
#include "group/recovery_probe.h"
#include "objects/encryption.h"
#include "objects/versions.h"
#include "replica/format/version_attributes.h"
#include "replica/format/version_key.h"
#include "store/etag.h"
#include "transfer/content_check.h"

namespace godwit::repair {
namespace {

using group::GroupInterface;
using group::Member;

/// Number of keys that are restored concurrently.
constexpr std::size_t kRestorers = 8;
/// Maximum number of catalog rows that a restore call reads for each key that it may restore.
constexpr std::size_t kRowsPerStep = 100;

Result<void> check_restore(const RestoreOptions& options, std::optional<WallTime> horizon,
                           WallTime now) {
  const auto invalid = [](const std::string& message) {
    return fail(Code::invalid_argument, message);
  };
  if (!horizon) {
    return fail(
        Error(Code::unsupported, "the group keeps no older versions")
            .with_hint("set keep_versions = \"30d\"; only versions replaced after that are kept"));
  }
  if (options.at.has_value() == !options.version.empty()) {
    return invalid("specify either a time or a version");
  }
  if (options.is_prefix && !options.at) return invalid("restoring a prefix requires a time");
  if (!options.is_prefix) GODWIT_CHECK(check_user_key(options.key));
  if (options.start_after.find_first_of("skv") > 0 && !options.start_after.empty()) {
    return invalid("start_after must be the `next` value of the previous call");
  }
  if (options.most == 0) return invalid("most must be at least 1");
  if (!options.at) return {};
  if (*options.at > now) return invalid(timestamp(*options.at) + " is in the future");
  if (!(options.remove_newer || options.is_prefix) || *options.at >= *horizon) return {};
  return invalid(fmt::format(
      "versions are kept for {}: the group has no record of which keys existed before {}",
      format_duration(std::chrono::round<std::chrono::milliseconds>(now - *horizon)),
      timestamp(*horizon)));
}

/// Waits until `peer` and the local store (ReplicaSet::home) have read each other's changes. If
/// another program overwrote a version in the local store, only a peer can have retained it.
Task<void> until_exchanged(const Context& context, group::Group& stores, replica::Peer& peer) {
  const Member& home = stores.replicas().home();
  if (&peer == home.replica.get()) co_return Result<void>();  // `peer` has just become the primary
  const catalog::FeedPosition own_end = home.replica->self().last;
  while (catalog::position_of(home.replica->self().read_by, peer.self().id) < own_end) {
    GODWIT_CO_CHECK(
        co_await home.replica->wait_for_commit(context, stores.options().health_check_timeout));
  }
  GODWIT_CO_TRY(const auto feed, co_await peer.read_feed(context, catalog::kEndOfFeed, 1));
  group::Follower& follower = stores.replicas().follower(home, peer);
  const auto has_tried_all = [&] { return follower.has_tried_up_to(feed.end); };
  co_return co_await follower.progressed().wait_until(context, has_tried_all);
}

/// The state of one `list_deleted` call.
class DeletedScan {
 public:
  /// All arguments must outlive this object.
  DeletedScan(const Context& context, replica::Replica& home, const DeletedQuery& query)
      : context_(context), home_(home), query_(query) {}

  Task<DeletedPage> run() {
    // The lookup waits until the catalog has committed the deletes that were already acknowledged.
    GODWIT_CO_CHECK(co_await home_.entry_of(context_, query_.prefix));
    const std::string prefix = std::string(replica::kVersionKeys) + query_.prefix;
    // A cursor that ends with '/' names a folder that has been reported.
    std::string& cursor = page_.next = query_.start_after;
    const auto position = [&cursor] {
      return std::string(replica::kVersionKeys) + cursor + (cursor.ends_with('/') ? "\xff" : "");
    };
    for (std::size_t examined = 0;;) {
      GODWIT_CO_CHECK(context_.check());
      const std::string after = position();
      GODWIT_CO_TRY(const auto rows, co_await home_.rows(context_, prefix, after));
      if (rows.empty()) break;
      for (const catalog::CatalogRow& row : rows) {
        if (row.key <= position()) continue;
        const bool is_full = page_.objects.size() + page_.folders.size() >= query_.limit;
        if (is_full || ++examined > kRowsPerStep * query_.limit) co_return std::move(page_);
        cursor = row.key.substr(replica::kVersionKeys.size());
        GODWIT_CO_CHECK(co_await examine(row));
      }
    }
    cursor.clear();
    co_return std::move(page_);
  }

 private:
  Task<void> examine(const catalog::CatalogRow& row) {
    const auto version = replica::older_version(row);
    if (!version || !version->key.starts_with(query_.prefix)) co_return Result<void>();
    GODWIT_CO_CHECK(co_await load(version->key));
    if (!deleted_ || deleted_->id != version->id) co_return Result<void>();
    const std::size_t slash = version->key.find('/', query_.prefix.size());
    if (query_.depth == Depth::all || slash == std::string::npos) {
      page_.objects.push_back(*version);
      co_return Result<void>();
    }
    page_.next = page_.folders.emplace_back(version->key.substr(0, slash + 1));
    // The versions of the key "a" sort among those of the folder "a/", which the scan now skips.
    GODWIT_CO_CHECK(co_await load(version->key.substr(0, slash)));
    if (deleted_ && replica::version_key(key_, deleted_->id) > row.key) {
      page_.objects.push_back(*deleted_);
    }
    co_return Result<void>();
  }

  /// Sets `key_` and `deleted_`.
  Task<void> load(std::string key) {
    if (key == key_) co_return Result<void>();
    key_ = std::move(key);
    deleted_.reset();
    if (!check_user_key(key_)) co_return Result<void>();
    GODWIT_CO_TRY(const catalog::KeyState state, co_await home_.committed_state(context_, key_));
    if (!state.record.versions.empty()) co_return Result<void>();
    GODWIT_CO_TRY(const auto all, co_await home_.history().versions_of(context_, key_));
    if (!all.empty() && all.front().replaced) deleted_ = all.front();
    co_return Result<void>();
  }

  const Context& context_;
  replica::Replica& home_;
  const DeletedQuery& query_;
  DeletedPage page_;
  std::string key_;
  std::optional<ObjectVersion> deleted_;  ///< the last version of `key_`, if that key is deleted
};

/// The state of one `restore` or `undelete` call.
class Restore {
 public:
  /// All arguments must outlive this object.
  Restore(const Context& context, GroupInterface& group, group::Group& stores,
          const RestoreOptions& options, objects::FindBucket find)
      : context_(context),
        group_(group),
        stores_(stores),
        home_(*stores.replicas().home().replica),
        options_(options),
        find_(std::move(find)) {}

  Task<RestoreReport> run() {
    if (options_.is_prefix) {
      GODWIT_CO_CHECK(co_await plan_prefix());
    } else {
      GODWIT_CO_CHECK(co_await plan_key());
    }
    co_return co_await execute();
  }

  Task<RestoreReport> undelete() {
    if (options_.start_after.empty()) co_await exchange_feeds();
    const DeletedQuery query{
        .prefix = options_.key, .start_after = options_.start_after, .limit = options_.most};
    GODWIT_CO_TRY(const DeletedPage page, co_await list_deleted(context_, stores_, query));
    for (const ObjectVersion& version : page.objects) {
      if (version.replaced >= options_.at) report_.steps.push_back({version.key, version});
    }
    report_.next = page.next;
    precondition_ = Expected();
    co_return co_await execute();
  }

 private:
  /// The phases of a prefix restore, in order. The letter is the first character of `next`. Deletes
  /// come first, because a file system may now have a directory where a file has to be restored.
  enum Phase : char {
    kStore = 's',    ///< import external changes from the store
    kKeys = 'k',     ///< examine the current keys
    kVersions = 'v'  ///< examine the retained versions
  };

  Task<void> plan_key() {
    const std::string& key = options_.key;
    if (!home_.is_target()) GODWIT_CO_CHECK(co_await home_.reconcile(context_, key));
    co_await exchange_feeds();
    GODWIT_CO_TRY(const auto all, co_await home_.history().versions_of(context_, key));
    const auto named = std::ranges::find(all, options_.version, &ObjectVersion::id);
    const ObjectVersion* wanted = named == all.end() ? nullptr : &*named;
    if (options_.at) wanted = version_at(all, *options_.at);
    GODWIT_CO_TRY(const catalog::Entry entry, co_await home_.entry_of(context_, key));
    if (wanted != nullptr && !wanted->replaced && entry.stored.is_removed()) {
      report_.steps.push_back({key, *wanted});
    }
    if (wanted != nullptr) co_return co_await plan_step(*wanted, all.front());
    if (options_.at && options_.remove_newer) co_return co_await plan_unknown(key, entry);
    const std::string which = options_.at ? "of " + timestamp(*options_.at) : options_.version;
    co_return fail(Error(Code::not_found, fmt::format("'{}' has no version {}", key, which))
                       .with(Reason::no_such_version)
                       .with_hint("`godwit ls --versions` lists the retained versions"));
  }

  /// Exchanges changes with each reachable peer, for at most `health_check_timeout` in total.
  asio::awaitable<void> exchange_feeds() {
    const Context bounded = context_.with_timeout(stores_.options().health_check_timeout);
    // The result is unused: the lookup only waits until earlier imports are committed.
    (void)co_await home_.entry_of(context_, options_.key);
    const std::vector<replica::Peer*> peers = stores_.replicas().peers();
    for (replica::Peer* const peer : peers) {
      if (peer == &home_ || stores_.replicas().is_unavailable(*peer)) continue;
      (void)co_await until_exchanged(bounded, stores_, *peer);
    }
  }

  /// Plans the next steps of a prefix restore. `next` is a phase letter and the last key processed.
  Task<void> plan_prefix() {
    std::string& next = report_.next;
    next = options_.start_after.empty() ? std::string(1, kStore) : options_.start_after;
    if (next.front() == kStore) GODWIT_CO_CHECK(co_await import_batch());
    if (next.front() == kKeys) GODWIT_CO_CHECK(co_await plan_rows(kKeys));
    const bool must_delete_first = !report_.steps.empty() && !options_.dry_run;
    if (next.front() == kVersions && !must_delete_first)
      GODWIT_CO_CHECK(co_await plan_rows(kVersions));
    co_return Result<void>();
  }

  Task<void> import_batch() {
    std::string last;
    if (!home_.is_target()) {
      const std::string after = report_.next.substr(1);
      GODWIT_CO_TRY(last, co_await home_.reconcile_some(context_, options_.key, after));
    }
    report_.next = static_cast<char>(last.empty() ? kKeys : kStore) + last;
    if (last.empty()) co_await exchange_feeds();
    co_return Result<void>();
  }

  Task<void> plan_rows(Phase phase) {
    const std::string prefix =
        std::string(phase == kKeys ? "" : replica::kVersionKeys) + options_.key;
    std::string after = report_.next.substr(1);
    while (true) {
      GODWIT_CO_TRY(const auto rows, co_await home_.rows(context_, prefix, after));
      if (rows.empty()) break;
      for (const catalog::CatalogRow& row : rows) {
        if (report_.steps.size() >= options_.most || ++rows_ > kRowsPerStep * options_.most) {
          report_.next = static_cast<char>(phase) + after;
          co_return Result<void>();
        }
        if (phase == kKeys) GODWIT_CO_CHECK(co_await plan_current(row));
        if (phase == kVersions) GODWIT_CO_CHECK(co_await plan_older(row));
        after = row.key;
      }
    }
    report_.next = phase == kKeys ? std::string(1, kVersions) : "";
    co_return Result<void>();
  }

  /// Plans the restore of an existing key that has no older version kept from the restore time.
  Task<void> plan_current(const catalog::CatalogRow& row) {
    const catalog::Entry& entry = row.entry;
    const auto* const current = chosen(stores_.options().policy, entry.record.versions);
    if (current == nullptr || !catalog::kind_of(row.key).is_user_data) co_return Result<void>();
    const bool may_be_newer = current->time.wall() > *options_.at;
    if (!may_be_newer && !entry.stored.is_removed()) co_return Result<void>();
    GODWIT_CO_TRY(const auto all, co_await home_.history().versions_of(context_, row.key));
    const ObjectVersion* const wanted = version_at(all, *options_.at);
    if (wanted == nullptr) co_return co_await plan_unknown(row.key, entry);
    const bool is_missing = !wanted->replaced && entry.stored.is_removed();
    if (is_missing) report_.steps.push_back({row.key, *wanted});
    co_return Result<void>();
  }

  /// For a key with no known version at the restore time, plans an error, or a delete if it is new.
  Task<void> plan_unknown(const std::string& key, const catalog::Entry& entry) {
    const auto is_since = [this](catalog::FeedPosition position) {
      return HybridTime{position}.wall() > *options_.at;
    };
    // Use the time in the change feed position as the write time: a file's mtime can be wrong.
    if (entry.record.versions.empty() || !is_since(entry.position)) co_return Result<void>();
    // A prefix can span buckets that keep no versions. A delete there could not be undone.
    GODWIT_CO_TRY(const auto horizon,
                  co_await home_.history().horizon(context_, key, /*is_prefix=*/false));
    const bool has_history = horizon && *horizon <= *options_.at;
    if (!is_since(entry.exists_since) || (options_.remove_newer && !has_history)) {
      report_.steps.push_back({key, ObjectVersion{.key = key},
                               Error(Code::not_found, "the version from that time was not kept")});
    } else if (options_.remove_newer) {
      report_.steps.push_back({key, std::nullopt});
    }
    co_return Result<void>();
  }

  Task<void> plan_older(const catalog::CatalogRow& row) {
    const WallTime at = *options_.at;
    const auto version = replica::older_version(row);
    const bool was_current = version && version->key.starts_with(options_.key) &&
                             version->written <= at && at < *version->replaced;
    if (!was_current) co_return Result<void>();
    GODWIT_CO_TRY(const auto all, co_await home_.history().versions_of(context_, version->key));
    const ObjectVersion* const wanted = version_at(all, at);
    if (wanted == nullptr || wanted->id != version->id) co_return Result<void>();
    co_return co_await plan_step(*wanted, all.front());
  }

  /// Plans to restore `wanted`, unless the key already has that content (from an earlier restore).
  Task<void> plan_step(const ObjectVersion& wanted, const ObjectVersion& newest) {
    if (!wanted.replaced) co_return Result<void>();
    Result<bool> is_same = false;
    if (!newest.replaced && newest.size == wanted.size)
      is_same = co_await equals_current(wanted, newest);
    if (!is_same.value_or(false)) report_.steps.push_back({wanted.key, wanted});
    co_return context_.check();
  }

  Task<bool> equals_current(const ObjectVersion& version, const ObjectVersion& newest) {
    // The local store is a target and may lag, so its object may not be the current version.
    if (home_.is_target()) co_return false;
    const std::string name = replica::version_key(version.key, version.id);
    GODWIT_CO_TRY(const Head kept, co_await home_.head(context_, name));
    GODWIT_CO_TRY(const Head current, co_await home_.head(context_, version.key));
    GODWIT_CO_TRY(const Metadata wanted, co_await metadata_for_copy(version, kept.info));
    GODWIT_CO_TRY(const Metadata actual, co_await metadata_for_copy(newest, current.info));
    if (kept.info.size != current.info.size || wanted != actual) co_return false;
    co_return co_await transfer::same_content(context_, home_.store(), kept.info, current.info);
  }

  Task<Metadata> metadata_for_copy(const ObjectVersion& version, const ObjectInfo& stored) const {
    const objects::Object object{whole_group_, version.key};
    const replica::VersionAttributes attributes =
        attributes_of(object, replica::written_of(version.id));
    co_return co_await attributes.for_copy(stored.metadata);
  }

  Task<RestoreReport> execute() {
    TaskGroup restorers(context_.world().executor());
    for (std::size_t i = 0; i < kRestorers && !options_.dry_run; ++i)
      restorers.spawn(execute_steps());
    co_await restorers.join();
    co_return std::move(report_);
  }

  /// One of several concurrent workers that execute the planned steps.
  asio::awaitable<void> execute_steps() {
    while (begun_ < report_.steps.size()) {
      RestoreStep& step = report_.steps[begun_++];
      if (step.error) continue;
      const Result<void> written = co_await write(step);
      if (!written) step.error = written.error();
    }
  }

  Task<void> write(const RestoreStep& step) {
    WriteParams write_options{.expected = precondition_};
    objects::Object object{whole_group_, step.key};
    if (find_) {
      GODWIT_CO_TRY(const std::optional<objects::Bucket> bucket, co_await find_(step.key));
      if (bucket) object.bucket = *bucket;
    }
    if (!step.version) {
      GODWIT_CO_CHECK(
          co_await object.bucket.apply(context_, step.key, replica::Delete(), write_options));
      co_return Result<void>();
    }
    if (!step.version->replaced) {
      // Another program deleted the object from the local store. Copy it back from another store.
      GODWIT_CO_TRY(const catalog::Entry entry, co_await home_.entry_of(context_, step.key));
      if (!entry.stored.is_removed()) co_return Result<void>();
      co_return co_await home_.resolve_removal(context_, step.key, replica::Removal::undo);
    }
    const std::string kept = replica::version_key(step.key, step.version->id);

    GODWIT_CO_TRY(const group::ReadResult got,
                  co_await group_.get(context_, kept, whole_group_.reads));
    GODWIT_CO_TRY(write_options.metadata,
                  co_await metadata_for_copy(*step.version, got.object.info));
    write_options.attributes = got.object.info.attributes;

    // Keep an MD5 ETag, because S3 clients use it to verify downloads.
    const bool had_md5 = ContentEtag::parse(got.object.info.etag).has_value();
    const transfer::Incoming body{got.object.body.get(), got.object.info.size, had_md5};
    if (object.bucket.encrypts() && objects::envelope_in(write_options.metadata).empty()) {
      GODWIT_CO_CHECK(objects::to_result(co_await object.put(context_, body, write_options)));
    } else {
      GODWIT_CO_CHECK(co_await object.bucket.put(context_, step.key, body, write_options));
    }
    co_return Result<void>();
  }

  const Context& context_;
  GroupInterface& group_;
  group::Group& stores_;
  replica::Replica& home_;
  const objects::Bucket whole_group_{.group = &group_,
                                     .context = context_,
                                     .reads = {.preference = ReadPreference::primary},
                                     .has_primary = stores_.replicas().roles().has_primary};
  const RestoreOptions& options_;
  objects::FindBucket find_;
  RestoreReport report_;
  std::optional<Expected> precondition_;  ///< of every write
  std::size_t rows_ = 0;                  ///< catalog rows read by this call
  std::size_t begun_ = 0;                 ///< steps started
};

}  // namespace

/// Breaks ties by when a version was replaced, because external writers can set any write time.
const ObjectVersion* version_at(const std::vector<ObjectVersion>& versions, WallTime time) {
  const auto order = [](const ObjectVersion& version) {
    return std::pair(version.replaced.value_or(WallTime::max()), std::string_view(version.id));
  };
  const ObjectVersion* first = nullptr;
  for (const ObjectVersion& version : versions) {
    const bool was_current = version.written <= time && order(version).first > time;
    if (was_current && (first == nullptr || order(version) < order(*first))) first = &version;
  }
  return first;
}

Task<RestoreReport> restore(const Context& context, GroupInterface& group, group::Group& stores,
                            const RestoreOptions& options, objects::FindBucket find) {
  Member& home = stores.replicas().home();
  GODWIT_CO_TRY(const auto horizon,
                co_await home.replica->history().horizon(context, options.key, options.is_prefix));
  GODWIT_CO_CHECK(check_restore(options, horizon, context.world().wall_now()));
  GODWIT_CO_CHECK(
      co_await probe_accepts_copies(context, home, stores.options().health_check_timeout));
  GODWIT_CO_CHECK(co_await home.replica->until(context, replica::Ready::known));
  Restore restore(context, group, stores, options, std::move(find));
  co_return co_await restore.run();
}

Task<DeletedPage> list_deleted(const Context& context, const group::Group& stores,
                               const DeletedQuery& query) {
  replica::Replica& home = *stores.replicas().home().replica;
  GODWIT_CO_CHECK(co_await home.until(context, replica::Ready::known));
  DeletedScan scan(context, home, query);
  co_return co_await scan.run();
}

Task<RestoreReport> undelete(const Context& context, GroupInterface& group, group::Group& stores,
                             const RestoreOptions& options, objects::FindBucket find) {
  GODWIT_CO_CHECK(co_await probe_accepts_copies(context, stores.replicas().home(),
                                                stores.options().health_check_timeout));
  Restore restore(context, group, stores, options, std::move(find));
  co_return co_await restore.undelete();
}

}  // namespace godwit::repair
