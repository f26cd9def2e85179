#include "group/group.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "group/probe.h"

namespace godwit::group {
namespace {

/// Scans one store and adds the result to `report`.
asio::awaitable<void> scan_store(const Context& context, Member& member, ScanReport& report) {
  const auto scanned = co_await member.replica->scan(context);
  if (scanned) {
    report.total = std::max(report.total, scanned->total);
    report.written += scanned->written;
    report.removed += scanned->removed;
    report.kept += scanned->kept;
    report.held += scanned->held;
    report.failed += scanned->failed;
  } else {
    report.skipped.push_back(member.name());
    // Report only the errors of stores whose external changes are imported.
    if (!report.error && member.replica->is_source()) report.error = scanned.error();
  }
}

/// Returns true for a paused or unreachable target. A later scan finds its external changes.
bool is_offline_target(const Member& member) {
  const bool is_offline = member.is_paused() || member.health.health() == Health::unhealthy;
  return is_offline && member.replica->is_target();
}

}  // namespace

Group::Group(World& world, kv::Engine& engine, GroupOptions options)
    : background_(Context(world).with_cancel(stopped_.token()).with_request_id("replication")),
      tasks_(world.executor()),
      events_(world),
      replicas_(world, engine, std::move(options), events_, counts_.copy_time, journal_),
      dumps_(engine, replicas_) {}

Task<std::unique_ptr<Group>> Group::open(const Context& context, kv::Engine& engine,
                                         GroupOptions options, std::vector<ReplicaStore> stores) {
  auto group = std::unique_ptr<Group>(new Group(context.world(), engine, std::move(options)));
  auto started = co_await group->start(context, std::move(stores));
  if (started) co_return group;
  (void)co_await group->close();
  co_return std::unexpected(std::move(started).error());
}

Task<void> Group::start(const Context& context, std::vector<ReplicaStore> stores) {
  if (options().uses_dumps) GODWIT_CO_CHECK(co_await dumps_.restore(context, stores));
  GODWIT_CO_CHECK(co_await replicas_.open(std::move(stores)));
  if (options().uses_dumps) GODWIT_CO_CHECK(co_await dumps_.resume(context));
  startup_.skip(dumps_.silent_stores());
  GODWIT_CO_CHECK(co_await startup_.claim_stores(context));
  GODWIT_CO_CHECK(co_await replicas_.forget_former_peers());
  GODWIT_CO_CHECK(co_await advance_syncs(replicas_));
  replicas_.start_followers(tasks_, background_);
  maintenance_.start(startup_);
  tasks_.spawn(run_syncs(background_, replicas_, sync_restarted_));
  co_return Result<void>();
}

asio::awaitable<void> Group::finish_copies(const Context& context) {
  constexpr Duration kTimeout = std::chrono::seconds(2);
  // Long enough for a copy that has just started to appear as a pending write. Also the polling
  // interval, because a write that loses its response causes no catalog commit to wait for.
  constexpr Duration kGrace = std::chrono::milliseconds(20);
  const std::vector<Member*>& members = replicas_.members();
  for (Member* const member : members) member->is_stopping = true;
  const auto is_writing = [](const Member* member) {
    const replica::ReplicaStatus status = member->replica->status();
    return status.pending.size() > status.in_doubt;
  };
  const Context bounded = context.with_timeout(kTimeout);
  Result<void> waited = co_await bounded.sleep(kGrace);
  while (waited) {
    const auto busy = std::ranges::find_if(members, is_writing);
    if (busy == members.end()) co_return;
    waited = co_await (*busy)->replica->wait_for_commit(bounded, kGrace);
  }
}

Task<void> Group::close() {
  std::vector<std::pair<Member*, HealthTracker>> last_health;
  for (Member* const member : replicas_.members()) last_health.emplace_back(member, member->health);
  stopped_.cancel();
  replicas_.wake_followers();
  co_await tasks_.join();
  if (dumps_.is_due()) {
    // A cancelled health check counts as failed, and an unhealthy store would get no dump.
    for (const auto& [member, health] : last_health) member->health = health;
    const Context closing = Context(background_.world()).with_request_id("close");
    replicas_.failures().report({"dump the catalogs", ""}, co_await dumps_.save(closing));
  }
  // A process with an empty `data_dir` could take a replaced input of a merge for a current one.
  const Context bounded = Context(background_.world()).with_timeout(options().health_check_timeout);
  for (const auto& [member, health] : last_health) {
    if (!options().merger || health.health() == Health::unhealthy) continue;
    if (!member->replica->readiness().is_known) continue;
    replicas_.failures().report({"delete replaced versions of merged values", member->name()},
                                co_await member->replica->merge_inputs().drop_replaced(bounded));
  }
  co_return co_await replicas_.close();
}

Task<Receipt> Group::write_at(const Context& context, const std::string& store,
                              ClientWrite& write) {
  GODWIT_CO_TRY(Member* const member, replicas_.find(store));
  const std::vector<Member*> order{member};
  co_return co_await writes_.write_to(context, order, write);
}

Task<void> Group::add_store(const Context& context, ReplicaStore store, TargetRole role) {
  GODWIT_CO_TRY(Member* const member, co_await replicas_.add(context, std::move(store), role));
  replicas_.start_followers(tasks_, background_);
  maintenance_.add(*member);
  Result<void> started = co_await member->catch_up->restart();
  if (started) sync_restarted_.notify_all();
  if (!started) std::ignore = co_await replicas_.remove(member->name());  // report the first error
  co_return started;
}

Task<void> Group::replace_store(Member& member) {
  // Accept the new disk last, so that it never passes for a complete copy, even after a crash.
  GODWIT_CO_CHECK(co_await member.replica->trust().forget_contents());
  GODWIT_CO_CHECK(co_await member.catch_up->restart());
  sync_restarted_.notify_all();
  GODWIT_CO_CHECK(co_await replicas_.forget_disk(member));
  member.health = {};
  member.replica->report_failure();
  co_return Result<void>();
}

void Group::add_remote(replica::RemoteReplica& remote, TargetRole role) {
  replicas_.add_remote(remote, std::move(role));
  replicas_.start_followers(tasks_, background_);
}

Task<void> Group::set_paused(const std::string& store, bool is_paused) {
  GODWIT_CO_TRY(Member* const member, replicas_.find(store));
  GODWIT_CO_CHECK(co_await member->replica->set_paused(is_paused));
  replicas_.wake_followers();
  co_return Result<void>();
}

Result<void> Group::set_workers(const std::string& store, std::size_t workers) {
  GODWIT_TRY(Member* const member, replicas_.find(store));
  member->limits.workers = workers;
  for (Follower* const follower : replicas_.followers_of(*member)) follower->wake();
  return {};
}

Task<ExternalChange> Group::import_change(const Context& context, const std::string& key,
                                          const ChangeHint& hint) {
  // Without a primary, an event notification may describe any of the stores, so ignore its ETag.
  const ChangeHint store_hint{.may_be_removed = hint.may_be_removed,
                              .etag = replicas_.roles().has_primary ? hint.etag : std::nullopt};
  Result<ExternalChange> result = ExternalChange::none;
  const std::vector<Member*> members = replicas_.members();
  for (Member* const member : members) {
    if (!member->replica->is_source() || is_offline_target(*member)) continue;
    // A failing store does not stop the import at the other stores. The first error is returned.
    auto change = co_await member->replica->import_change(context, key, store_hint);
    if (result && (!change || *change != ExternalChange::none)) result = std::move(change);
  }
  co_return result;
}

asio::awaitable<ScanReport> Group::scan(const Context& context) {
  ScanReport report;
  const MonoTime begun = context.world().mono_now();
  TaskGroup scans(context.world().executor());
  for (Member* const member : replicas_.members()) {
    if (is_offline_target(*member)) {
      report.skipped.push_back(member->name());
    } else {
      scans.spawn(scan_store(context, *member, report));
    }
  }
  co_await scans.join();
  report.duration = context.world().mono_now() - begun;
  co_return report;
}

asio::awaitable<std::vector<StoreProbe>> Group::probe(const Context& context) {
  std::vector<StoreProbe> probes;
  probes.reserve(replicas_.members().size());
  TaskGroup tasks(context.world().executor());
  for (Member* const member : replicas_.members()) {
    probes.push_back({.store = member->name()});
    tasks.spawn(probe_store(context, options().health_check_timeout, member->replica->store(),
                            probes.back()));
  }
  co_await tasks.join();
  co_return probes;
}

Task<replica::Holding> Group::apply_pushed(const Context& context, const std::string& store,
                                           const replica::Push& push) {
  GODWIT_CO_TRY(const Member* const member, replicas_.find(store));
  if (member->is_paused()) co_return fail(Code::unavailable, store + " is paused");
  member->replica->record_push_traffic(context.world().mono_now());
  for (Follower* const follower : replicas_.followers()) {
    const bool matches = &follower->member() == member && follower->peer().name() == push.from;
    if (matches) co_return co_await follower->accept(context, push);
  }
  co_return fail(Code::not_found,
                 fmt::format("{} does not replicate from the store '{}'", store, push.from));
}

}  // namespace godwit::group
