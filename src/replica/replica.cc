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

/// How often a write that waits for an earlier one looks what became of that.
constexpr Duration kLook = std::chrono::milliseconds(500);
/// After `late_write_window`: see `given_up_`.
constexpr Duration kLatestWrite = std::chrono::minutes(10);
/// What peers know comes hardly later; doubles with each try.
constexpr Duration kSoon = std::chrono::milliseconds(5);

/// Exact to a fraction of a millisecond, where the clock counts: two writes of one are told apart.
HybridTime exact_time(WallTime time) {
  const HybridTime whole = HybridTime::at(time);
  const auto rest = static_cast<std::uint64_t>(std::max((time - whole.wall()).count(), 0L));
  constexpr std::uint64_t kNanoseconds = 1'000'000;  // in a millisecond
  return {whole.value + (rest << HybridTime::kCounterBits) / kNanoseconds};
}

StoredObject foreseen_of(const transfer::BegunBody& body) {
  const transfer::Uploaded* const uploaded = body.rest.uploaded;
  return {.etag = uploaded == nullptr ? "" : compose_etag(uploaded->parts).value_or(""),
          .cuts = transfer::cuts_of(body)};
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
  // No version is later than the position that it has in the feed.
  clock_.raise(HybridTime{catalog_->self().last});
}

Replica::~Replica() = default;

Task<std::unique_ptr<Replica>> Replica::open(World& world, const Shared& shared,
                                             std::unique_ptr<Store> store, ReplicaOptions options) {
  GODWIT_CO_TRY(auto catalog,
                co_await catalog::Catalog::open(world, shared.engine, options.directory));
  auto replica = std::unique_ptr<Replica>(
      new Replica(world, shared, std::move(store), std::move(options), std::move(catalog)));
  const bool has_ended = replica->store().capabilities().ends_with_process;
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
  replica->has_strays_ = replica->verifier_.last_comparison().value_or(LastComparison()).extra > 0;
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
  if (request.keeps_replaced) GODWIT_CO_CHECK(co_await archive_shown(context, key));
  PutOptions options{.metadata = request.metadata};
  std::optional<catalog::Clock> joined;
  if (request.is_joined) {
    GODWIT_CO_TRY(joined, co_await join_with_all(context, key, request.body, options.metadata));
  }
  HybridTime time = clock_.tick(world_.wall_now());
  if (request.time) {
    time = exact_time(*request.time);
    GODWIT_CO_TRY(const bool is_late, co_await has_later(context, key, time));
    const Version version{.epoch = 1, .time = time, .region = options_.region};
    if (is_late) co_return Written{.stamp = {.version = version}, .is_superseded = true};
  }
  if (keeps_versions_of(key)) GODWIT_CO_CHECK(co_await keep_current(context, key, time));
  const StoredObject foreseen = foreseen_of(request.body);
  GODWIT_CO_TRY(const Intent intent,
                co_await begin(context, key, time, request.replaced, joined, &foreseen));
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
  // Without a size nobody can tell how to copy it: then the store is asked.
  end(key, size ? StoredObject{.size = *size, .etag = written.etag, .cuts = foreseen.cuts}
                : StoredObject());
  if (body.rest.uploaded == nullptr) co_return written;
  // S3 took its metadata before this write had a stamp: the catalog alone knows it, by its ETag.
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

/// What others have written at a target is of no epoch: it loses against all of the primaries'.
std::uint32_t Replica::epoch_of_writes() const {
  if (options_.policy != ConflictPolicy::primary_wins) return 1;
  return is_target() ? 0 : roles_.epoch;
}

/// Makes a body all that the store has of the key, and itself. Yields the writes that it has: those
/// it replaces, and no other. With the key's lock.
Task<catalog::Clock> Replica::join_with_all(const Context& context, const std::string& key,
                                            transfer::BegunBody& body, Metadata& metadata) {
  if (!options_.joiner) {
    co_return fail(Error(Code::unsupported, "the group merges nothing")
                       .with_hint("set conflict_resolution = \"merge\""));
  }
  GODWIT_CO_CHECK(co_await until_resolved(context, key));
  GODWIT_CO_CHECK(co_await reconcile_locked(context, key));
  // After the end of the write before this one, which nobody waits for. What peers tell from here
  // on may be in the record before this write is, and not in its body.
  auto step = [&](CatalogTables& tables, Changes& changes) -> Result<catalog::Clock> {
    GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, key));
    return seen(old.record, tables.self().clock);
  };
  GODWIT_CO_TRY(catalog::Clock joined, co_await catalog_->write(step, kv::Durability::later));
  const GetOptions whole;
  auto there = co_await store_->get(context, key, whole);
  if (!there && there.error().code() == Code::not_found) {
    // What could never be merged is not to be the first.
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

/// Whether the key has a version of that time or later. With the key's lock.
Task<bool> Replica::has_later(const Context& context, const std::string& key, HybridTime time) {
  GODWIT_CO_CHECK(co_await until_resolved(context, key));
  auto step = [&](CatalogTables& /*tables*/, Changes& changes) -> Result<bool> {
    GODWIT_TRY(const catalog::Entry old, CatalogTables::find(changes, key));
    return std::ranges::any_of(old.record.versions,
                               [&](const catalog::Version& each) { return each.time >= time; });
  };
  // After the end of the write before this one, which nobody waits for.
  co_return co_await catalog_->write(step, kv::Durability::later);
}

/// Once it has returned the store may be told. With the key's lock.
Task<Intent> Replica::begin(const Context& context, const std::string& key,
                            std::optional<HybridTime> time, const catalog::Clock& replaced,
                            const std::optional<catalog::Clock>& joined,
                            const StoredObject* foreseen) {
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
                        foreseen == nullptr ? StoredObject() : *foreseen);
  };
  while (true) {
    GODWIT_CO_CHECK(co_await until_resolved(context, key));
    auto begun = co_await catalog_->write(step, kv::Durability::now);
    // The store has not heard of it.
    if (!begun) co_return fail(std::move(begun).error().with(Outcome::not_applied));
    if (*begun) co_return **std::move(begun);
    doubt(key);  // a commit of its end has failed
  }
}

Stamp Replica::stamp_of_own(const Intent& intent, HybridTime time) const {
  const auto& put = intent.change.versions;
  const catalog::Version removal{.dot = *intent.own, .time = time, .epoch = epoch_of_writes()};
  return {.dot = *intent.own,
          .version = public_version(put.empty() ? removal : put.front(), options_.region),
          .context = intent.change.context};
}

/// What was sent to the store has been answered, or nobody knows. With the key's lock.
void Replica::end(const std::string& key, const Result<StoredObject>& sent) {
  if (sent || sent.error().outcome() == Outcome::not_applied) {
    // Nobody waits for this: after a crash the store is asked.
    ++unrecorded_;
    auto shown = sent ? std::optional(*sent) : std::nullopt;
    auto step = [key, shown = std::move(shown)](CatalogTables& tables, Changes& changes) {
      return tables.finish(changes, key, shown);
    };
    auto ended = [this, key](const Result<void>& finished) {
      --unrecorded_;
      if (finished) return;
      // The store has answered: nothing is on its way any more.
      doubts_[key] = world_.mono_now();
      unfinished_.insert(key);
    };
    catalog_->write_behind(std::move(step), std::move(ended));
    return;
  }
  doubt(key);
  // Nothing is on its way any more: one look tells what is there.
  if (sent.error().outcome() == Outcome::applied) doubts_[key] = world_.mono_now();
}

/// `gap`: why the store shows no object, where the record keeps a version.
void Replica::end_removal(const std::string& key, const Result<void>& removed,
                          const StoredObject& gap) {
  end(key, removed ? Result<StoredObject>(gap) : std::unexpected(removed.error()));
}

void Replica::doubt(const std::string& key) {
  doubts_[key] = world_.mono_now() + options_.late_write_window;
}

/// With the key's lock.
Task<void> Replica::until_resolved(const Context& context, const std::string& key) {
  while (true) {
    GODWIT_CO_TRY(const bool is_resolved, co_await resolve_doubt(context, key));
    if (is_resolved) co_return Result<void>();
    if (!co_await context.sleep(kLook)) co_return write_in_doubt(*store_, key);
  }
}

/// Whether it is known what became of the key's last write. With the key's lock.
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
    // An upload that S3 has completed has no stamp. The object before may have had its ETag too.
    const bool is_foreseen = there && !stamp && there->etag == known.foreseen.etag &&
                             !there->etag.empty() && (is_over || there->etag != known.stored.etag);
    const Dot shown = stamp ? stamp->dot : is_foreseen ? wanted : kNothing;
    // That there is nothing proves no removal: there may have been nothing before.
    const bool has_landed = shown == wanted && (wanted != kNothing || (is_over && !there));
    if (!has_landed && !is_over) co_return false;
    if (!has_landed) given_up_[key] = world_.mono_now();
    std::optional<StoredObject> ended;
    if (has_landed) ended = there ? StoredObject{there->size, there->etag} : StoredObject();
    if (ended) ended->cuts = known.foreseen.cuts;
    auto step = [&](CatalogTables& tables, Changes& changes) {
      return tables.finish(changes, key, ended);
    };
    GODWIT_CO_CHECK(co_await catalog_->write(step, kv::Durability::later));
  }
  doubts_.erase(key);
  // What has landed may be neither what was there before nor what was meant: see Fetcher::copy.
  const auto reconciled = co_await reconcile_locked(context, key);
  if (reconciled) {
    unfinished_.erase(key);
    co_return true;
  }
  doubts_.emplace(key, until);
  co_return std::unexpected(reconciled.error());
}

Task<void> Replica::tidy(const Context& context) {
  const ReplicaIds peers = peer_ids();
  auto collect = [&peers](CatalogTables& tables, Changes& changes) {
    return tables.collect(changes, peers);
  };
  const bool are_all_known = std::ranges::count(peers, 0U) == 0;
  if (are_all_known) GODWIT_CO_CHECK(co_await catalog_->write(collect, kv::Durability::later));
  (void)co_await verifier_.begin_to_vote();  // if it waits for somebody, `status` tells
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

/// Where it matters what a write replaces, the catalog learns that first. With the key's lock.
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
  co_return fail(Error(Code::precondition_failed, "the object is not what the write expects")
                     .at(location_of(*store_, "put", key)));
}

// Reads.

Task<Got> Replica::get(const Context& context, const std::string& key, const GetOptions& options) {
  GODWIT_CO_CHECK(co_await verifier_.until_open(context));
  GODWIT_CO_TRY(const bool is_joined, co_await has_several(key));
  const GetOptions whole{.range = {}, .if_match = options.if_match};
  for (int tries = 0; tries < kMostTries; ++tries) {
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
      const bool is_last = tries + 1 == kMostTries;
      auto all = co_await merging_.with_others(context, key, options, std::move(shown), is_last);
      const bool is_superseded = !all && all.error().code() == Code::not_found;
      if (!is_superseded) co_return all;
      co_await catch_up(context, key);
      (void)co_await context.sleep(kSoon * (1 << tries));
      continue;
    }
    if (got) got->body.reset();  // lets go of its connection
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

/// Whether a read makes one object of several.
Task<bool> Replica::has_several(const std::string& key) {
  if (!options_.joiner) co_return false;
  GODWIT_CO_TRY(const catalog::Known known, co_await catalog_->find(key));
  // One that is on its way may be one more.
  co_return known.record.versions.size() > 1 || known.pending.has_value();
}

Task<Head> Replica::head_now(const Context& context, const std::string& key) {
  for (int tries = 0; tries < kMostTries; ++tries) {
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
