#include "replica/replica.h"

#include <algorithm>
#include <utility>

#include "replica/details.h"
#include "store/etag.h"

namespace godwit::replica {
namespace {

using catalog::CatalogTables;
using catalog::Changes;
using catalog::Dot;
using catalog::Intent;
using catalog::StoredObject;

/// Interval at which a blocked write polls for the outcome of an in-doubt write.
constexpr Duration kPollInterval = std::chrono::milliseconds(500);
/// How long a key stays in `given_up_`, after `late_write_window` has passed.
constexpr Duration kLatestWrite = std::chrono::minutes(10);
/// Initial delay before a merged read is retried, to let peers' writes arrive. Doubles each time.
constexpr Duration kSoon = std::chrono::milliseconds(5);

/// Converts `time`, keeping the fraction of the millisecond in the counter bits, so that two writes
/// within one millisecond stay ordered.
HybridTime exact_time(WallTime time) {
  const HybridTime whole = HybridTime::at(time);
  const auto rest = static_cast<std::uint64_t>(std::max((time - whole.wall()).count(), 0L));
  constexpr std::uint64_t kNanoseconds = 1'000'000;  // per millisecond
  return {whole.value + (rest << HybridTime::kCounterBits) / kNanoseconds};
}

StoredObject expected_object_of(const transfer::BegunBody& body) {
  const transfer::Uploaded* const uploaded = body.rest.uploaded;
  return {.etag = uploaded == nullptr ? "" : compose_etag(uploaded->parts).value_or(""),
          .cuts = transfer::part_sizes_of(body)};
}

}  // namespace

Replica::Replica(World& world, const Shared& shared, std::unique_ptr<Store> store,
                 ReplicaOptions options, std::unique_ptr<catalog::Catalog> catalog)
    : world_(world),
      store_(std::move(store)),
      options_(std::move(options)),
      catalog_(std::move(catalog)),
      clock_(shared.clock),
      roles_(shared.roles),
      verifier_(world, parts(), shared,
                [this](const Context& context) { return compare_all(context); }),
      fetcher_(world, parts(), *this, verifier_),
      merging_(parts(), fetcher_),
      locks_(world),
      external_(options_.detection),
      tasks_(world.executor()) {
  // No version is later than its feed position, so the feed's end is a safe floor for the clock.
  clock_.raise(HybridTime{catalog_->self().last});
}

Replica::~Replica() = default;

Task<std::unique_ptr<Replica>> Replica::open(World& world, const Shared& shared,
                                             std::unique_ptr<Store> store, ReplicaOptions options) {
  GODWIT_CO_TRY(auto catalog,
                co_await catalog::Catalog::open(world, shared.engine, options.directory));
  auto replica = std::unique_ptr<Replica>(
      new Replica(world, shared, std::move(store), std::move(options), std::move(catalog)));
  const bool has_ended = replica->store().capabilities().no_late_writes;
  for (const auto& [key, write] : replica->catalog_->pending()) {
    replica->doubt(key);
    replica->unfinished_.insert(key);
    if (has_ended) replica->doubts_[key] = world.mono_now();
  }
  auto loaded = co_await replica->verifier_.load();
  if (!loaded) {
    (void)co_await replica->close();
    co_return std::unexpected(std::move(loaded).error());
  }
  replica->has_unmanaged_ =
      replica->verifier_.last_comparison().value_or(LastComparison()).extra > 0;
  co_return replica;
}

asio::awaitable<void> Replica::stop() {
  stopped_.cancel();
  co_await tasks_.join();
}

Task<void> Replica::close() {
  co_await tasks_.join();
  auto closed = co_await catalog_->close();
  auto store_closed = co_await store_->close();
  if (!closed) co_return closed;
  co_return store_closed;
}

// Writes.

Task<Written> Replica::put(const Context& context, const std::string& key,
                           const PutRequest& request) {
  GODWIT_CO_CHECK(check_user_key(key));
  GODWIT_CO_CHECK(co_await verifier_.until_open(context));
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
  GODWIT_CO_CHECK(co_await prepare_write(context, key, request.expected));
  if (request.keeps_replaced) GODWIT_CO_CHECK(co_await archive_current(context, key));
  PutOptions options{.metadata = request.metadata};
  std::optional<catalog::Clock> joined;
  if (request.is_joined) {
    GODWIT_CO_TRY(joined,
                  co_await merge_stored_versions(context, key, request.body, options.metadata));
  }
  HybridTime time = clock_.tick(world_.wall_now());
  if (request.time) {
    time = exact_time(*request.time);
    GODWIT_CO_TRY(const bool is_late, co_await has_later(context, key, time));
    const Version version{.epoch = 1, .time = time, .region = options_.region};
    if (is_late) co_return Written{.stamp = {.version = version}, .is_superseded = true};
  }
  if (keeps_versions_of(key)) GODWIT_CO_CHECK(co_await keep_current(context, key, time));
  const StoredObject expected_object = expected_object_of(request.body);
  GODWIT_CO_TRY(const Intent intent,
                co_await begin(context, key, time, request.replaced, joined, &expected_object));
  Written written{.stamp = stamp_of_own(intent, intent.change.versions.front().time)};
  put_stamp(options.metadata, options_.owner_of(key), written.stamp);
  transfer::BegunBody& body = request.body;
  const auto size = body.is_whole ? std::optional<Bytes>(body.begun.size()) : body.rest.size;
  auto put = co_await transfer::put_body(context, *store_, key, body, std::move(options));
  if (!put) {
    end(key, std::unexpected(put.error()));
    co_return std::unexpected(std::move(put).error());
  }
  written.etag = std::move(put->etag);
  // If the size is unknown, record no attributes. A later copy then gets them from the store.
  end(key, size ? StoredObject{.size = *size, .etag = written.etag, .cuts = expected_object.cuts}
                : StoredObject());
  if (body.rest.uploaded == nullptr) co_return written;
  // S3 fixed the upload's metadata before the write had a stamp, so only the catalog can identify
  // the object, by its ETag. Sync the catalog before acknowledging.
  auto recorded = co_await catalog_->read_key(key);
  if (!recorded) co_return fail(std::move(recorded).error().with(Outcome::applied));
  co_return written;
}

Task<Written> Replica::remove(const Context& context, const std::string& key,
                              const std::optional<Expected>& expected,
                              const catalog::Clock& replaced) {
  GODWIT_CO_CHECK(check_user_key(key));
  GODWIT_CO_CHECK(co_await verifier_.until_open(context));
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
  GODWIT_CO_CHECK(co_await prepare_write(context, key, expected));
  const HybridTime time = clock_.tick(world_.wall_now());
  if (keeps_versions_of(key)) GODWIT_CO_CHECK(co_await keep_current(context, key, time));
  GODWIT_CO_TRY(const Intent intent, co_await remove_locked(context, key, replaced));
  co_return Written{.stamp = stamp_of_own(intent, time), .etag = {}};
}

Task<Intent> Replica::remove_locked(const Context& context, const std::string& key,
                                    const catalog::Clock& replaced) {
  GODWIT_CO_TRY(Intent intent, co_await begin(context, key, std::nullopt, replaced));
  Result<void> removed;
  if (can_hold(*store_, key)) removed = co_await remove_one(context, *store_, key);
  end_removal(key, removed);
  if (!removed) co_return std::unexpected(removed.error());
  co_return intent;
}

/// Returns the epoch for a local write. Under primary_wins, external writes at a target get epoch
/// 0, so that they lose against every primary's writes.
std::uint32_t Replica::epoch_of_writes() const {
  if (options_.policy != ConflictPolicy::primary_wins) return 1;
  return is_target() ? 0 : roles_.epoch;
}

/// Merges all stored versions of the key into `body`. Returns the context that covers the merged
/// versions, which the write must replace exactly. REQUIRES: the key's lock is held.
Task<catalog::Clock> Replica::merge_stored_versions(const Context& context, const std::string& key,
                                                    transfer::BegunBody& body, Metadata& metadata) {
  if (!options_.joiner) {
    co_return fail(Error(Code::unsupported, "merging is not enabled for this group")
                       .with_hint("set conflict_resolution = \"merge\""));
  }
  GODWIT_CO_CHECK(co_await until_resolved(context, key));
  GODWIT_CO_CHECK(co_await reconcile_locked(context, key));
  // Read through the write queue, to see the result of the previous write. Capture the context now:
  // versions that arrive later may enter the record without being merged into the body.
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<catalog::Clock> {
    GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, key));
    return seen(old.record, tables.self().clock);
  };
  GODWIT_CO_TRY(catalog::Clock joined, co_await catalog_->write(step, kv::Durability::later));
  const GetOptions whole;
  auto there = co_await store_->get(context, key, whole);
  if (!there && there.error().code() == Code::not_found) {
    // Reject a first body that could never be merged.
    const MergeSide first{.body = body.begun, .version = {}};
    GODWIT_CO_CHECK(options_.joiner({first, first, metadata.content_type}));
    co_return joined;
  }
  if (!there) co_return std::unexpected(there.error());
  GODWIT_CO_TRY(auto version, co_await matches_catalog(key, &there->info));
  if (!version) co_return write_in_doubt(*store_, key);
  Got shown{*std::move(there), *std::move(version)};
  GODWIT_CO_TRY(Got all,
                co_await merging_.with_others(context, key, whole, std::move(shown), true));
  GODWIT_CO_CHECK(co_await merging_.join_into(std::move(all), body, metadata));
  co_return joined;
}

/// Returns true if the key has a version at `time` or later. REQUIRES: the key's lock is held.
Task<bool> Replica::has_later(const Context& context, const std::string& key, HybridTime time) {
  GODWIT_CO_CHECK(co_await until_resolved(context, key));
  auto step = [&](CatalogTables& /*tables*/, Changes& changes) -> Result<bool> {
    GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, key));
    return std::ranges::any_of(old.record.versions,
                               [&](const catalog::Version& each) { return each.time >= time; });
  };
  // Read through the write queue, to see the result of the previous write.
  co_return co_await catalog_->write(step, kv::Durability::later);
}

/// Writes the intent of a local write durably. Call this before writing to the store.
/// REQUIRES: the key's lock is held.
Task<Intent> Replica::begin(const Context& context, const std::string& key,
                            std::optional<HybridTime> time, const catalog::Clock& replaced,
                            const std::optional<catalog::Clock>& joined,
                            const StoredObject* expected_object) {
  const std::uint32_t epoch = epoch_of_writes();
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<std::optional<Intent>> {
    if (tables.intents().contains(key)) return std::nullopt;
    if (time) {
      GODWIT_TRY(time, later_than_known(changes, key, *time));
    }
    std::optional<catalog::Clock> all = joined;
    if (!replaced.empty()) {
      GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, key));
      all = seen(old.record, tables.self().clock);
      all->join(replaced);
    }
    return tables.begin(changes, key, time, std::move(all), epoch,
                        expected_object == nullptr ? StoredObject() : *expected_object);
  };
  while (true) {
    GODWIT_CO_CHECK(co_await until_resolved(context, key));
    auto begun = co_await catalog_->write(step, kv::Durability::now);
    // Nothing was sent to the store.
    if (!begun) co_return fail(std::move(begun).error().with(Outcome::not_applied));
    if (*begun) co_return **std::move(begun);
    doubt(key);  // the previous intent is still open because committing its result failed
  }
}

Stamp Replica::stamp_of_own(const Intent& intent, HybridTime time) const {
  const auto& put = intent.change.versions;
  const catalog::Version removal{.dot = *intent.own, .time = time, .epoch = epoch_of_writes()};
  return {.dot = *intent.own,
          .version = public_version(put.empty() ? removal : put.front(), options_.region),
          .context = intent.change.context};
}

/// Ends the key's intent with the store's response `sent`, or marks the write as in doubt if the
/// outcome is unknown. REQUIRES: the key's lock is held.
void Replica::end(const std::string& key, const Result<StoredObject>& sent) {
  if (sent || sent.error().outcome() == Outcome::not_applied) {
    // Do not wait for the commit. After a crash, the outcome is recovered from the store.
    ++unrecorded_;
    auto shown = sent ? std::optional(*sent) : std::nullopt;
    auto step = [key, shown = std::move(shown)](CatalogTables& tables, Changes& changes) {
      return tables.finish(changes, key, shown);
    };
    auto ended = [this, key](const Result<void>& finished) {
      --unrecorded_;
      if (finished) return;
      // The store has responded, so no late write can arrive and there is no need to wait.
      doubts_[key] = world_.mono_now();
      unfinished_.insert(key);
    };
    catalog_->write_behind(std::move(step), std::move(ended));
    return;
  }
  doubt(key);
  // The write is no longer in flight, so one HEAD can resolve it immediately.
  if (sent.error().outcome() == Outcome::applied) doubts_[key] = world_.mono_now();
}

/// Like `end`, for a delete. `gap` gives the reason if the record keeps a version.
void Replica::end_removal(const std::string& key, const Result<void>& removed,
                          const StoredObject& gap) {
  end(key, removed ? Result<StoredObject>(gap) : std::unexpected(removed.error()));
}

void Replica::doubt(const std::string& key) {
  doubts_[key] = world_.mono_now() + options_.late_write_window;
}

/// Waits until the key has no in-doubt write. REQUIRES: the key's lock is held.
Task<void> Replica::until_resolved(const Context& context, const std::string& key) {
  while (true) {
    GODWIT_CO_TRY(const bool is_resolved, co_await resolve_doubt(context, key));
    if (is_resolved) co_return Result<void>();
    if (!co_await context.sleep(kPollInterval)) co_return write_in_doubt(*store_, key);
  }
}

/// Tries to determine the outcome of the key's in-doubt write. Returns true if no write is in doubt
/// any more. REQUIRES: the key's lock is held.
Task<bool> Replica::resolve_doubt(const Context& context, const std::string& key) {
  const auto doubt = doubts_.find(key);
  if (doubt == doubts_.end()) co_return true;
  const MonoTime until = doubt->second;
  const bool is_over = world_.mono_now() > until;
  GODWIT_CO_TRY(const catalog::Known known, co_await catalog_->find(key));
  if (known.pending) {
    GODWIT_CO_TRY(const auto there, co_await look(context, *store_, key));
    const auto stamp = there ? stamp_of(there->metadata, options_.owner_of(key)) : std::nullopt;
    const Dot& wanted = *known.pending;
    // A completed multipart upload has no stamp, so match its ETag. The previous object may have
    // had the same ETag.
    const bool is_expected_object = there && !stamp && there->etag == known.expected_object.etag &&
                                    !there->etag.empty() &&
                                    (is_over || there->etag != known.stored.etag);
    const Dot shown = stamp ? stamp->dot : is_expected_object ? wanted : kNothing;
    // A missing object does not prove that the delete ran: the key may have been absent before.
    const bool has_landed = shown == wanted && (wanted != kNothing || (is_over && !there));
    if (!has_landed && !is_over) co_return false;
    if (!has_landed) given_up_[key] = world_.mono_now();
    std::optional<StoredObject> ended;
    if (has_landed) ended = there ? StoredObject{there->size, there->etag} : StoredObject();
    if (ended) ended->cuts = known.expected_object.cuts;
    auto step = [&](CatalogTables& tables, Changes& changes) {
      return tables.finish(changes, key, ended);
    };
    GODWIT_CO_CHECK(co_await catalog_->write(step, kv::Durability::later));
  }
  doubts_.erase(key);
  // The store may hold neither the old nor the intended version; see Fetcher::copy.
  const auto reconciled = co_await reconcile_locked(context, key);
  if (reconciled) {
    unfinished_.erase(key);
    co_return true;
  }
  doubts_.emplace(key, until);
  co_return std::unexpected(reconciled.error());
}

Task<void> Replica::run_maintenance(const Context& context) {
  const ReplicaIds peers = peer_ids();
  auto collect = [&peers](CatalogTables& tables, Changes& changes) {
    return tables.collect(changes, peers);
  };
  const bool are_all_known = std::ranges::count(peers, 0U) == 0;
  if (are_all_known) GODWIT_CO_CHECK(co_await catalog_->write(collect, kv::Durability::later));
  (void)co_await verifier_.begin_to_vote();  // `status` reports any unmet condition
  const MonoTime forgotten = world_.mono_now() - kLatestWrite;
  std::erase_if(given_up_, [forgotten](const auto& each) { return each.second < forgotten; });
  std::vector<std::string> keys;
  for (const auto& [key, until] : doubts_) keys.push_back(key);
  for (const std::string& key : keys) {
    GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
    GODWIT_CO_CHECK(co_await resolve_doubt(context, key));
  }
  co_return Result<void>();
}

/// Reconciles the key if the write depends on the version that it replaces, and checks `expected`.
/// REQUIRES: the key's lock is held.
Task<void> Replica::prepare_write(const Context& context, const std::string& key,
                                  const std::optional<Expected>& expected) {
  if (!expected && !keeps_versions_of(key) && verifier_.is_known()) co_return Result<void>();
  GODWIT_CO_CHECK(co_await until_resolved(context, key));
  auto reconciled = co_await reconcile_locked(context, key);
  if (!reconciled) co_return fail(std::move(reconciled).error().with(Outcome::not_applied));
  if (!expected) co_return Result<void>();
  GODWIT_CO_TRY(const auto there, co_await look(context, *store_, key));
  std::optional<Version> version;
  if (there) {
    GODWIT_CO_TRY(version, co_await matches_catalog(key, &*there));
  }
  const bool is_as_expected = there.has_value() == expected->version.has_value();
  if (is_as_expected && version == expected->version) co_return Result<void>();
  co_return fail(
      Error(Code::precondition_failed, "the object does not match the write's precondition")
          .at(location_of(*store_, "put", key)));
}

// Reads.

Task<Got> Replica::get(const Context& context, const std::string& key, const GetOptions& options) {
  GODWIT_CO_CHECK(co_await verifier_.until_open(context));
  GODWIT_CO_TRY(const bool is_joined, co_await has_several(key));
  const GetOptions whole{.range = {}, .if_match = options.if_match};
  for (int tries = 0; tries < kMaxAttempts; ++tries) {
    auto got = co_await store_->get(context, key, is_joined ? whole : options);
    if (!got && !can_hold(*store_, key)) got = no_such_object();
    if (!got && got.error().code() != Code::not_found) co_return std::unexpected(got.error());
    const ObjectInfo* const there = got ? &got->info : nullptr;
    GODWIT_CO_TRY(auto version, co_await matches_catalog(key, there));
    if (version && !got) {
      GODWIT_CO_CHECK(co_await check_refusal(key));
      co_return std::unexpected(got.error());
    }
    if (version) {
      Got shown{*std::move(got), *std::move(version)};
      if (!is_joined) co_return shown;
      const bool is_last = tries + 1 == kMaxAttempts;
      auto all = co_await merging_.with_others(context, key, options, std::move(shown), is_last);
      const bool is_superseded = !all && all.error().code() == Code::not_found;
      if (!is_superseded) co_return all;
      co_await catch_up(context, key);
      (void)co_await context.sleep(kSoon * (1 << tries));
      continue;
    }
    if (got) got->body.reset();  // releases the connection
    GODWIT_CO_CHECK(co_await reconcile_for_read(context, key, there));
  }
  co_return write_in_doubt(*store_, key);
}

Task<Head> Replica::head(const Context& context, const std::string& key) {
  GODWIT_CO_CHECK(co_await verifier_.until_open(context));
  GODWIT_CO_TRY(const bool is_joined, co_await has_several(key));
  if (!is_joined) co_return co_await head_now(context, key);
  const GetOptions whole;
  GODWIT_CO_TRY(Got got, co_await get(context, key, whole));
  co_return Head{std::move(got.object.info), std::move(got.version), options_.name};
}

/// Returns true if a read of `key` may have to merge several versions.
Task<bool> Replica::has_several(const std::string& key) {
  if (!options_.joiner) co_return false;
  GODWIT_CO_TRY(const catalog::Known known, co_await catalog_->find(key));
  // A pending write may add a version.
  co_return known.record.versions.size() > 1 || known.pending.has_value();
}

Task<Head> Replica::head_now(const Context& context, const std::string& key) {
  for (int tries = 0; tries < kMaxAttempts; ++tries) {
    auto info = co_await store_->head(context, key);
    if (!info && !can_hold(*store_, key)) info = no_such_object();
    if (!info && info.error().code() != Code::not_found) co_return std::unexpected(info.error());
    const ObjectInfo* const there = info ? &*info : nullptr;
    GODWIT_CO_TRY(auto version, co_await matches_catalog(key, there));
    if (version && !info) {
      GODWIT_CO_CHECK(co_await check_refusal(key));
      co_return std::unexpected(info.error());
    }
    if (version) co_return Head{*std::move(info), *std::move(version), options_.name};
    GODWIT_CO_CHECK(co_await reconcile_for_read(context, key, there));
  }
  co_return write_in_doubt(*store_, key);
}

}  // namespace godwit::replica
