#include "group/catalog_dumps.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "group/maintenance.h"
#include "replica/reconcile/journal_segments.h"
#include "world/signal.h"

namespace godwit::group {
namespace {

using replica::CatalogDump;
using replica::OwnDump;
using replica::StoreSighting;

/// How long a close waits for the first response of a store.
constexpr Duration kDumpProbeTimeout = std::chrono::seconds(2);

/// Writes `dumped` to the catalog in `directory`, atomically. Returns false, and changes nothing,
/// if that catalog is not empty. Blocks.
Result<bool> fill_catalog(kv::Engine& engine, const std::string& directory,
                          const replica::DumpedCatalog& dumped) {
  GODWIT_TRY(const auto database, engine.open(directory, {}));
  GODWIT_TRY(const auto self, database->get(catalog::kSelfKey));
  if (self) return false;
  GODWIT_TRY(const kv::Batch rows, dumped.to_batch());
  GODWIT_CHECK(database->write(rows, kv::Durability::now));
  return true;
}

/// Returns true if `one` is a later sighting than `other` of a store that holds the dump `held`.
/// The IDs of two dumps depend on clocks if neither process has read the other's dump, but each
/// process raises the number of the store's marker. Those numbers begin again in an emptied store,
/// so a higher number counts only for the dump that the store still holds.
bool is_later(const StoreSighting& one, const StoreSighting& other, replica::DumpId held) {
  const StoreSighting& higher = one.marker > other.marker ? one : other;
  const bool markers_decide = one.marker != other.marker && held != 0 && higher.dump == held;
  return markers_decide ? one.marker > other.marker : one.dump > other.dump;
}

/// Runs `step` for all `members` concurrently, and returns those for which it has succeeded. Logs
/// the other results as failures of `work`.
asio::awaitable<std::vector<Member*>> members_that_pass(World& world, FailureLog& failures,
                                                        const char* work,
                                                        std::vector<Member*> members,
                                                        std::function<Task<void>(Member&)> step) {
  std::vector<Result<void>> results(members.size());
  TaskGroup steps(world.executor());
  for (std::size_t i = 0; i < members.size(); ++i)
    steps.spawn(store_result(step(*members[i]), results[i]));
  co_await steps.join();
  std::vector<Member*> passed;
  for (std::size_t i = 0; i < members.size(); ++i) {
    failures.report({work, members[i]->name()}, results[i]);
    if (results[i]) passed.push_back(members[i]);
  }
  co_return passed;
}

replica::DumpTrust& dump_trust_of(const Member& member) { return member.replica->trust().dumps(); }

Task<void> read_seal(const Context& context, Member& member) {
  GODWIT_CO_CHECK(co_await member.replica->trust().is_outdated(context));
  co_return Result<void>();
}

/// Checks that the store responds and is still this process's, and makes its last ordinary write.
Task<void> prepare_for_dump(const Context& context, Member& member) {
  const Context brief = context.with_timeout(kDumpProbeTimeout);
  GODWIT_CO_CHECK(co_await dump_trust_of(member).check_owner(brief));
  const Context recording = context.with_timeout(kDumpProbeTimeout);
  co_return co_await member.replica->cuts().record(recording);
}

/// Returns true if the next process may resume with the catalog of `member`. A rebuild must be
/// complete for that, because only a primary that is being rebuilt merges the other stores.
bool is_resumable(ReplicaSet& replicas, const Member& member) {
  const replica::StoreTrust& trust = member.replica->trust();
  if (!trust.incomplete().empty()) return false;
  if (!trust.is_renewed()) return !trust.copy();
  const Member& primary = replicas.home();
  return trust.is_known() &&
         (&member == &primary || replicas.follower(primary, *member.replica).has_all());
}

}  // namespace

Task<void> CatalogDumps::restore(const Context& context, const std::vector<ReplicaStore>& stores) {
  const GroupOptions& options = replicas_.options();
  World& world = context.world();
  GODWIT_CO_TRY(const bool was_used,
                co_await LastMarkers::exist(world, options.data_dir, options.group));
  if (was_used) co_return Result<void>();

  for (const ReplicaStore& store : stores) origins_[store.name] = {};
  TaskGroup fetches(world.executor());
  for (const ReplicaStore& store : stores) fetches.spawn(fetch(context, store));
  co_await fetches.join();
  is_wanted_ = newest_.id != 0;

  for (auto& [store, origin] : origins_) {
    if (origin.catalog.rows.empty()) continue;
    const std::string directory = catalog_directory(options.data_dir, options.group, store);
    auto fill = [&engine = engine_, &directory, &dumped = origin.catalog] {
      return fill_catalog(engine, directory, dumped);
    };
    GODWIT_CO_TRY(const bool is_filled, co_await run_blocking(world, std::move(fill)));
    std::string().swap(origin.catalog.rows);
    if (!is_filled) origin = {.catalog = {.sighting = {.is_whole = false}}};
  }
  co_return Result<void>();
}

/// Reads the dump in one store, and keeps each of its catalogs that is the newest so far.
asio::awaitable<void> CatalogDumps::fetch(const Context& context, const ReplicaStore& from) {
  const GroupOptions& options = replicas_.options();
  auto read = co_await replica::read_dump(context, *from.store, options.stored_group(),
                                          options.health_check_timeout);
  // The health check reports an unreachable store. DumpTrust::import_deletes then reads the dump
  // again, and reports any other error.
  if (!read && read.error().code() == Code::timed_out) silent_.insert(from.name);
  if (!read) co_return;
  Origin& own = origins_.at(from.name);
  own.own = *read ? OwnDump::read : OwnDump::absent;
  if (!*read) co_return;
  CatalogDump& dump = **read;
  own.held = dump.id;
  for (auto& [store, dumped] : std::exchange(dump.catalogs, {})) {
    const auto origin = origins_.find(options.names.configured(store));
    if (origin == origins_.end()) {
      own.held = 0;  // the group has lost a store, so the dump is not current
      continue;
    }
    replica::DumpedCatalog& best = origin->second.catalog;
    if (best.rows.empty() || is_later(dumped.sighting, best.sighting, origin->second.held))
      best = std::move(dumped);
  }
  if (dump.id > newest_.id) newest_ = std::move(dump);
}

Task<void> CatalogDumps::resume(const Context& context) {
  if (origins_.empty()) co_return Result<void>();
  std::vector<Member*> holders;
  bool is_current = newest_.id != 0;
  for (Member* const member : replicas_.members()) {
    const Origin& origin = origins_.at(member->name());
    dump_trust_of(*member).set_origin(origin.catalog.sighting, origin.own);
    if (newest_.holders.contains(replicas_.options().names.stored(member->name()))) {
      holders.push_back(member);
      is_current &= origin.held == newest_.id && origin.catalog.sighting.dump == newest_.id;
    } else {
      is_current &= origin.own == OwnDump::unread;
    }
  }
  has_started_ = true;
  if (!is_current) co_return Result<void>();

  World& world = context.world();
  FailureLog& failures = replicas_.failures();
  const auto read = [&context](Member& member) { return read_seal(context, member); };
  const auto reached =
      co_await members_that_pass(world, failures, "read the marker", holders, read);
  const auto is_sealed = [this](const Member* member) {
    return dump_trust_of(*member).seal() == newest_.id;
  };
  if (reached != holders || !std::ranges::all_of(holders, is_sealed)) co_return Result<void>();

  world.mark("a process resumes from a dump of the catalogs");
  const WallTime now = world.wall_now();
  for (Member* const member : holders) {
    if (needs_scan(*member, now))
      GODWIT_CO_CHECK(co_await member->replica->trust().forget_contents());
  }
  if (newest_.late_writes_until <= now) newest_.late_writes_until.reset();
  // StartupCheck finds the catalog of a store that fails here outdated.
  const auto accept = [&context](Member& member) { return dump_trust_of(member).resume(context); };
  co_await members_that_pass(world, failures, "claim the store", holders, accept);
  co_return Result<void>();
}

/// Returns true if a sealed store may have changed anyway, or is due for the periodic scan, which a
/// short process would never reach.
bool CatalogDumps::needs_scan(const Member& member, WallTime now) const {
  const Detection& detection = replicas_.options().detection;
  const bool has_direct_writers = detection.others_write || detection.propagate_deletes;
  const std::optional<LastComparison>& last = member.replica->trust().last_comparison();
  return newest_.late_writes_until || (has_direct_writers && member.replica->is_source()) ||
         !last || now - last->when >= Maintenance::kScanInterval;
}

Task<void> CatalogDumps::save(const Context& context) {
  GODWIT_ASSERT(is_due());
  has_started_ = false;
  World& world = context.world();
  const GroupOptions& options = replicas_.options();
  FailureLog& failures = replicas_.failures();
  std::vector<Member*> holders = replicas_.members();
  for (Member* const member : holders) co_await member->replica->stop();
  std::erase_if(holders, [](const Member* member) {
    return !member->replica->trust().is_open() || member->health.health() == Health::unhealthy;
  });
  constexpr const char* kWork = "write the dump of the catalogs";
  const auto prepare = [&context](Member& member) { return prepare_for_dump(context, member); };
  holders = co_await members_that_pass(world, failures, kWork, holders, prepare);
  if (holders.empty()) co_return Result<void>();

  const WallTime now = world.wall_now();
  const replica::DumpId id = std::max(newest_.id + 1, HybridTime::at(now).value);
  CatalogDump dump{
      .group = options.stored_group(), .id = id, .late_writes_until = newest_.late_writes_until};
  bool may_seal = true;
  for (const Member* const member : holders) {
    dump.holders.insert(options.names.stored(member->name()));
    may_seal &= is_resumable(replicas_, *member);
    if (member->replica->trust().is_renewed())
      dump.late_writes_until = now + options.late_write_window;
  }
  GODWIT_CO_TRY(const std::string encoded, co_await encode(context, std::move(dump)));
  const auto send = [&](Member& member) {
    return replica::write_dump(context, member.replica->store(), encoded,
                               options.health_check_timeout);
  };
  holders = co_await members_that_pass(world, failures, kWork, holders, send);
  const auto seal = [&](Member& member) { return dump_trust_of(member).seal_with(context, id); };
  if (may_seal) co_await members_that_pass(world, failures, kWork, holders, seal);
  // The dump has the tombstones of each holder's journal.
  const auto trim = [&context](Member& member) {
    return replica::remove_journal(context, member.replica->cuts().core());
  };
  co_await members_that_pass(world, failures, "remove the delete journal", holders, trim);
  co_return Result<void>();
}

/// Adds all catalogs to `dump`, and encodes it.
Task<std::string> CatalogDumps::encode(const Context& context, CatalogDump dump) const {
  const std::string all_tables;
  Bytes room = replica::kMaxDumpedRows;
  for (const Member* const member : replicas_.members()) {
    const Context bounded = context.with_timeout(replicas_.options().health_check_timeout);
    catalog::Catalog& catalog = member->replica->catalog();
    GODWIT_CO_CHECK(co_await catalog.drain(bounded));
    replica::DumpedCatalog& dumped =
        dump.catalogs[replicas_.options().names.stored(member->name())];
    dumped.sighting = dump_trust_of(*member).sighting(dump.id);
    for (std::string after; dumped.rows.size() <= room;) {
      const Context page = context.with_timeout(replicas_.options().health_check_timeout);
      GODWIT_CO_TRY(const auto rows, co_await catalog.raw_rows(page, all_tables, after));
      if (rows.empty()) break;
      for (const kv::Row& row : rows) dumped.add(row);
      after = rows.back().key;
    }
    if (dumped.rows.size() > room) {
      co_return fail(
          Error(Code::limit_exceeded,
                fmt::format("the catalogs exceed {} MiB", replica::kMaxDumpedRows / kMiB))
              .with_hint("keep data_dir on a lasting disk, or every start scans the stores"));
    }
    room -= dumped.rows.size();
  }
  co_return dump.encode();
}

}  // namespace godwit::group
