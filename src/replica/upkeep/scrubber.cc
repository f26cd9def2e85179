#include "replica/upkeep/scrubber.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/described.h"
#include "replica/copy/integrity.h"
#include "replica/format/marker.h"
#include "store/etag.h"
#include "transfer/bodies.h"

namespace godwit {
BOOST_DESCRIBE_STRUCT(ScrubStatus, (), (finished, objects, bytes, repaired))
}

namespace godwit::replica {
namespace {

constexpr Duration kDefaultScrubInterval = std::chrono::days(30);
/// How long a process runs before it begins the first pass of a store.
constexpr Duration kFirstPassDelay = std::chrono::hours(1);
/// How long a step reads before it saves its progress and lets a repair run.
constexpr Duration kScrubStepTime = std::chrono::seconds(10);
constexpr Duration kRepairRetryInterval = std::chrono::minutes(1);
/// A pass waits this many times as long as each read took, so it backs off from a busy store.
constexpr int kScrubPauseFactor = 3;
constexpr Bytes kMaxScrubRate = 64 * kMiB;  // bytes per second

/// Reads `body` to its end. If `is_paced`, pauses after each read. `begun`: when the GET was sent.
Task<void> discard_body(const Context& context, Body& body, Bytes size, bool is_paced,
                        MonoTime begun) {
  const std::size_t capacity = std::clamp<Bytes>(size, 1, kMiB);
  const auto buffer = std::make_unique_for_overwrite<std::byte[]>(capacity);
  while (true) {
    GODWIT_CO_TRY(const std::size_t count, co_await body.read({buffer.get(), capacity}));
    if (is_paced) {
      const Duration busy = context.world().mono_now() - begun;
      const Duration at_max_rate =
          Duration(std::chrono::seconds(count)) / static_cast<Duration::rep>(kMaxScrubRate);
      GODWIT_CO_CHECK(
          co_await context.sleep(std::max(kScrubPauseFactor * busy, at_max_rate - busy)));
      begun = context.world().mono_now();
    }
    if (count == 0) co_return Result<void>();
  }
}

/// Fails unless the damaged `object` contradicts checksums that it once had. Checksums from another
/// copy prove only a difference: that copy may have rotted before they were computed, and some
/// programs keep the modification time when they edit a file.
Task<void> check_is_proven(const Context& context, const ReplicaCore& core,
                           const ObjectInfo& object) {
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core.catalog.find(context, object.key));
  const auto version = core.winner(state.record.versions);
  const catalog::SharedContent content = version ? version->content : nullptr;
  const auto stamp = core.stamp(object, object.key);
  if (!content || content->crc || content->blocks.empty() ||
      (stamp && stamp->dot == version->dot && !content->is_rebuilt))
    co_return Result<void>();
  const GetOptions whole;
  Result<GetResult> got = co_await core.store.get(context, object.key, whole);
  Result<void> read;
  if (!got) {
    read = std::unexpected(got.error());
  } else {
    transfer::verify_whole(core.world, *got, {checksums_in(core.store, got->info)});
    Bytes size = 0;
    read = co_await transfer::read_through(*got->body, size);
  }
  if (!read) co_return read.error().retry() == Retry::never ? Result<void>() : read;
  co_return fail(Error(Code::corrupted, "the copies differ, and no checksum proves which is right")
                     .at(location_of(core.store, "get", object.key))
                     .with_hint("write the right data again, or replace this copy with `godwit "
                                "jobs repair --level content`"));
}

}  // namespace

Task<void> Scrubber::load() {
  auto step = [](catalog::CatalogTables& /*tables*/, catalog::RowBatch& rows) {
    return rows.get(catalog::kScrubKey);
  };
  GODWIT_CO_TRY(const auto row, co_await core_.catalog.write(step, kv::Durability::later));
  if (!row || unpack(*row, cursor_, running_, last_, core_.damaged)) co_return Result<void>();
  co_return fail(Code::corrupted, "the catalog contains a corrupt row");
}

Task<void> Scrubber::save() {
  auto step = [row = pack(cursor_, running_, last_, core_.damaged)](
                  catalog::CatalogTables& /*tables*/, catalog::RowBatch& changes) {
    changes.put(catalog::kScrubKey, row);
    return Result<void>();
  };
  co_return co_await core_.catalog.write(step, kv::Durability::later);
}

bool Scrubber::is_pass_due() const {
  // A service checks its own disks, and may bill every byte that is read.
  const bool is_embedded = core_.store.capabilities().no_late_writes;
  const Duration interval =
      core_.options.scrub_interval.value_or(is_embedded ? kDefaultScrubInterval : Duration());
  if (interval == Duration::zero()) return false;
  if (!cursor_.empty()) return true;
  if (last_.finished) return core_.world.wall_now() - *last_.finished >= interval;
  return core_.world.mono_now() - opened_ >= std::min(interval, kFirstPassDelay);
}

bool Scrubber::is_repair_due() const {
  return core_.damaged.size() > unrepaired_ ||
         (!core_.damaged.empty() && core_.world.mono_now() >= next_repair_);
}

std::optional<ScrubStatus> Scrubber::status() const {
  ScrubStatus status = last_;
  status.store = core_.options.name;

  status.damaged = core_.damaged.size();
  if (!status.finished && status.repaired + status.damaged == 0) return std::nullopt;
  return status;
}

Task<void> Scrubber::step(const Context& context) {
  Result<void> continued;
  if (!core_.to_scrub.empty()) {
    continued = co_await scrub_early(context);
  } else if (!is_repair_due()) {
    continued = co_await continue_pass(context);
  }
  if (is_repair_due()) co_await repair_damaged(context);
  GODWIT_CO_CHECK(co_await save());
  co_return continued;
}

Task<void> Scrubber::continue_pass(const Context& context) {
  const MonoTime end = core_.world.mono_now() + kScrubStepTime;
  const std::string all_keys;
  GODWIT_CO_TRY(const auto rows, co_await core_.catalog.rows(context, all_keys, cursor_));
  for (const catalog::CatalogRow& row : rows) {
    if (kind_of(row.key).is_scrubbed && !row.entry.record.versions.empty()) {
      GODWIT_CO_TRY(const Integrity integrity, co_await read_own(context, row.key, Pace::limited));
      if (integrity == Integrity::damaged) core_.report_damage(row.key);
      ++running_.objects;
      running_.bytes += row.entry.stored.size;
    }
    cursor_ = row.key;
    if (core_.world.mono_now() >= end) break;
  }
  if (!rows.empty()) co_return Result<void>();
  core_.world.mark("a scrub has read all objects");
  cursor_.clear();
  running_.repaired = last_.repaired;
  running_.finished = core_.world.wall_now();
  last_ = std::exchange(running_, {});
  co_return Result<void>();
}

Task<void> Scrubber::scrub_early(const Context& context) {
  const std::string key = *core_.to_scrub.begin();
  const Result<Integrity> integrity = co_await check(context, key);
  core_.to_scrub.erase(key);  // after an error, the next read of the key asks again
  GODWIT_CO_CHECK(integrity);
  if (*integrity == Integrity::damaged) core_.report_damage(key);
  co_return Result<void>();
}

asio::awaitable<void> Scrubber::repair_damaged(const Context& context) {
  const std::set<std::string> keys = core_.damaged;
  unrepaired_ = 0;
  for (const std::string& key : keys) {
    // The key may have been overwritten, or the store may have recovered.
    Result<Integrity> integrity = co_await check(context, key);
    if (integrity == Integrity::damaged || integrity == Integrity::unread) {
      // An object that the store refuses, such as a forged one, cannot be archived. It stays
      // reported until it is overwritten or deleted, even if the catalog lacks its key.
      const auto head = co_await head_if_exists(context, core_.store, key);
      if (!head && is_damage(head.error())) integrity = std::unexpected(head.error());
      if (integrity == Integrity::damaged && head && *head) {
        const Result<void> allowed = co_await check_is_proven(context, core_, **head);
        if (!allowed) integrity = std::unexpected(allowed.error());
      }
    }
    Result<void> repaired;
    if (!integrity) repaired = std::unexpected(integrity.error());
    if (integrity == Integrity::damaged) repaired = co_await repair(context, key);
    if (!context.check()) co_return;
    core_.report("repair a damaged object", repaired);
    if (repaired) core_.damaged.erase(key);
    unrepaired_ += repaired ? 0 : 1;
  }
  next_repair_ = core_.world.mono_now() + kRepairRetryInterval;
}

Task<Integrity> Scrubber::check(const Context& context, const std::string& key) {
  return read_own(context, key, Pace::full);
}

Task<Integrity> Scrubber::scrub(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const Integrity integrity, co_await check(context, key));
  if (integrity == Integrity::damaged) GODWIT_CO_CHECK(co_await repair(context, key));
  co_return integrity;
}

Task<Integrity> Scrubber::read_own(const Context& context, const std::string& key, Pace pace) {
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
  const catalog::FeedEntry entry{key, state.record, state.position, state.stored};
  co_return co_await read(context, self_, entry, pace);
}

/// Reads the object that `entry`, a catalog row of `holder`, describes. Another store's object
/// counts as intact if further copies have its damaged blocks, because it can then repair this
/// store.
Task<Integrity> Scrubber::read(const Context& context, Peer& holder,
                               const catalog::FeedEntry& entry, Pace pace) {
  const auto version = core_.winner(entry.record.versions);
  if (!version || entry.stored.gap != catalog::Gap::none) co_return Integrity::unread;
  const MonoTime begun = core_.world.mono_now();
  Store& store = holder.store();
  const GetOptions whole;
  Result<GetResult> got = co_await store.get(context, entry.key, whole);
  // A missing or replaced object is for the Scanner to explain. A file that a power loss may have
  // damaged has a new ETag, so its write ID identifies it.
  const auto is_version = [&](const ObjectInfo& object) {
    if (!is_doubtful(object.etag)) return object.etag == entry.stored.etag;
    const auto stamp = core_.stamp(object, entry.key);
    return stamp && stamp->dot == version->dot;
  };
  if (is_not_found(got) || (got && !is_version(got->info))) co_return Integrity::unread;
  Result<void> delivered;
  if (!got) {
    delivered = std::unexpected(got.error());
  } else {
    const Bytes size = got->info.size;
    transfer::Verification verification{
        recorded_checksums(store, core_.options.owner_of(entry.key), *version, got->info)};
    const bool is_known = verification.expected.is_known();
    const bool refines = &holder == &self_ && verification.expected.is_coarse(size);
    if (&holder != &self_ && version->content && !version->content->blocks.empty()) {
      verification.others =
          other_copies(context, core_, self_, {holder, entry.key, entry.key, *version},
                       IfDamaged::read_elsewhere);
    }
    verify_whole(core_.world, *got, std::move(verification));
    transfer::BlockChecksums finer;
    transfer::BlockHashingBody hashing(*got->body, finer);
    Body& source = refines ? hashing : *got->body;
    delivered = co_await discard_body(context, source, size, pace == Pace::limited, begun);
    if (delivered) {
      co_await record_checksums(context, core_, entry.key, version->dot, finer);
      co_return is_known ? Integrity::intact : Integrity::unverified;
    }
  }
  GODWIT_CO_CHECK(context.check());
  const Error& error = delivered.error();
  if (is_refusal(error)) {
    // One object that the service refuses is not damaged, and must not stop the pass.
    GODWIT_CO_CHECK(co_await store.get(context, kMarkerKey, whole));
    core_.report("read an object", delivered);
    co_return Integrity::unread;
  }
  if (error.retry() == Retry::later) co_return std::unexpected(error);
  if (error.code() == Code::corrupted) co_return Integrity::damaged;
  if (affects_only_one_key(error.code())) co_return Integrity::unread;
  // A bad sector fails the reads of one object. A broken store also fails a HEAD.
  GODWIT_CO_CHECK(co_await head_if_exists(context, store, entry.key));
  co_return Integrity::damaged;
}

Task<void> Scrubber::repair(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const catalog::KeyState own, co_await core_.catalog.find(context, key));
  const auto version = core_.winner(own.record.versions);
  Peer* source = kind_of(key).has_value_in_catalog ? &self_ : nullptr;
  const std::vector<Peer*> peers = core_.peers;
  for (Peer* const peer : peers) {
    if (source != nullptr) break;
    const Result<catalog::FeedEntry> entry = co_await peer->read_key(context, key);
    if (!entry || core_.winner(entry->record.versions) != version) continue;
    // A copy without a checksum is the original that another program wrote.
    const Result<Integrity> integrity = co_await read(context, *peer, *entry, Pace::full);
    if (integrity == Integrity::intact || integrity == Integrity::unverified) source = peer;
  }
  if (source == nullptr) {
    co_return fail(
        Error(Code::corrupted, "the object is damaged, and no reachable store has a good copy")
            .at(location_of(core_.store, "get", key)));
  }
  GODWIT_CO_CHECK(co_await reconciler_.repair_object(context, key, *source, Damage::proven));
  GODWIT_CO_CHECK(co_await core_.catalog.find_latest(context, key));  // waits for the commit
  GODWIT_CO_TRY(const Integrity result, co_await check(context, key));
  if (result == Integrity::damaged) {
    co_return fail(Error(Code::corrupted, "the object is damaged again after its repair")
                       .at(location_of(core_.store, "get", key)));
  }
  core_.world.mark("a damaged object is replaced");
  core_.damaged.erase(key);
  ++last_.repaired;
  // Repeated damage is the first sign of a failing disk.
  const std::string cause = "the object was damaged, and is now a copy from " + source->name();
  core_.report(
      "read an object",
      Result<void>(fail(Error(Code::corrupted, cause).at(location_of(core_.store, "get", key)))));
  co_return Result<void>();
}

}  // namespace godwit::replica
