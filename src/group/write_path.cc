#include "group/write_path.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/suggest.h"
#include "replica/copy/hole_bodies.h"
#include "world/trace.h"

namespace godwit::group {
namespace {

/// Returns true if the write may be retried at another store. A conditional one must not run twice.
bool may_retry_elsewhere(const Context& context, const Error& error, const WriteParams& options) {
  const bool may_repeat = error.outcome() == Outcome::not_applied ||
                          (error.outcome() == Outcome::unknown && !options.expected);
  return may_repeat && may_succeed_elsewhere(error) && context.check().has_value();
}

/// Returns the timeout for one store when another store can accept the write instead.
Duration attempt_timeout(Duration health_check_timeout, const ClientWrite& write) {
  constexpr Bytes kSlowestRate = kMiB;  // bytes per second
  const Bytes size = write.body() == nullptr ? 0 : write.body()->rest.size.value_or(0);
  return 2 * health_check_timeout + std::chrono::seconds(size / kSlowestRate);
}

/// Replicates a write now and ignores errors, because background replication will retry the write.
asio::awaitable<void> push(Context context, AckCollector::Request request) {
  if (!request.seems_unreachable) (void)co_await request.send(context);
}

/// Awaits a target's response to the push of `write`, and succeeds if it is an acknowledgement.
/// Errors: Reason::hole exactly if the target has recorded a hole.
Task<void> acknowledgement(Task<replica::Holding> response, const Member& writer,
                           catalog::Dot write) {
  Result<replica::Holding> holding = co_await std::move(response);
  if (!holding && holding.error().reason() == Reason::hole)
    co_return fail(std::move(holding).error().with(Reason::none));
  GODWIT_CO_CHECK(holding);
  GODWIT_CO_CHECK(
      check_not_repaired(*holding, write, writer.replica->status().lost, writer.name()));
  if (*holding != replica::Holding::hole) co_return Result<void>();
  co_return fail(Error(Code::unavailable, "the store rejects this one object").with(Reason::hole));
}

/// Returns the number of acknowledgements that `mode` asks for while no target is missing.
std::size_t acks_wanted(const ReplicaSet& replicas, Mode mode) {
  if (mode != Mode::sync) return write_quorum_for(replicas, mode) - 1;
  const auto is_active = [&replicas](const replica::Peer* peer) {
    return !peer->self().is_paused && peer->name() != replicas.roles().primary;
  };
  return static_cast<std::size_t>(std::ranges::count_if(replicas.peers(), is_active));
}

/// Asserts that only the stores that the roster counts can acknowledge a write in `mode`. A
/// primary's write that asks for another mode than the group's may also wait for other stores.
void assert_counted(const ReplicaSet& replicas, const Member& writer, const Voters& voters,
                    std::optional<Mode> mode) {
  const Roster& roster = replicas.roster();
  const bool has_own_mode = roster.keeper != nullptr && mode && mode != replicas.options().mode;
  for (const replica::Peer* const voter : voters.targets) {
    GODWIT_ASSERT(voter != writer.replica.get());
    GODWIT_ASSERT(has_own_mode || roster.of(voter->name()).is_counted);
  }
}

/// Reads `key`, and then the `history` after the position `after`. Both reads share one fsync.
Task<catalog::FeedEntry> read_with_history(const Context& context, replica::Replica& writer,
                                           const std::string& key, catalog::FeedPosition after,
                                           std::optional<catalog::FeedPage>& history) {
  Result<catalog::FeedEntry> entry;
  Result<catalog::FeedPage> page;
  TaskGroup reads(context.world().executor());
  reads.spawn(store_result(writer.read_key(context, key), entry));
  reads.spawn(store_result(writer.read_history(context, key, after), page));
  co_await reads.join();
  GODWIT_CO_TRY(history, std::move(page));
  co_return entry;
}

Task<Bytes> copied_bytes(const Member& member) { co_return member.progress->moved(); }

}  // namespace

Task<Receipt> WritePath::apply(const Context& context, const std::string& key,
                               replica::Operation operation, const WriteParams& options) {
  ClientWrite write{.key = key, .operation = std::move(operation), .options = options};
  if (options.time && write.body() == nullptr) {
    co_return fail(Error(Code::unsupported, "a delete cannot have an explicit time")
                       .with_hint("omit the time"));
  }
  // A timestamp in the future would win over every write until that time.
  if (options.time && *options.time > world_.wall_now() + options_.max_clock_drift) {
    co_return fail(Error(Code::invalid_argument, "the time of the write is in the future")
                       .with_hint("give the current Unix time, or an earlier one"));
  }
  GODWIT_CO_TRY(const std::vector<Member*> order, candidates(options));

  co_return co_await write_to(context, order, write);
}

/// Returns the stores to try for a write, starting with the store in the write's region (default:
/// this node's). A multi_primary write that names a region has no fallback stores.
Result<std::vector<Member*>> WritePath::candidates(const WriteParams& options) const {
  GODWIT_CHECK(replicas_.check_membership());
  std::vector<Member*> order = replicas_.nearest(options.region);
  if (options.region.empty()) return order;
  for (Member* const member : order) {
    if (member->replica->region() != options.region) continue;
    return options_.topology == Topology::multi_primary ? std::vector{member} : order;
  }
  std::vector<std::string> regions;
  for (Member* const member : replicas_.members()) regions.push_back(member->replica->region());
  return fail(
      Error(Code::invalid_argument, fmt::format("no store is in the region '{}'", options.region))
          .with_hint(suggest(options.region, regions)));
}

Task<Receipt> WritePath::write_to(const Context& context, const std::vector<Member*>& order,
                                  ClientWrite& write) {
  streamed_.announce(write.key);
  if (!write.is_streamed() || !write.body()->rest.interrupt) return execute(context, order, write);
  return streamed_.watch(world_, write.key, write.body()->rest, execute(context, order, write));
}

Task<Receipt> WritePath::execute(const Context& context, const std::vector<Member*>& order,
                                 ClientWrite& write) {
  const MonoTime begun = world_.mono_now();
  const std::string& key = write.key;
  const WriteParams& options = write.options;
  const bool is_put = write.body() != nullptr;
  if (write.upload() != nullptr) {
    auto fetched = co_await order.front()->catch_up->ensure_upload(context, *write.upload());
    if (!fetched) co_return fail(std::move(fetched).error().with(Outcome::not_applied));
  }
  GODWIT_CO_TRY(KeyRwLocks::Held lock, co_await lock_key(context, write));
  // Deletes and leaderless puts also supersede the versions that only other stores hold. Other puts
  // leave such versions in place, to be merged on read or resolved by the conflict policy.
  if (!is_put || (!options.merge && options_.topology == Topology::leaderless)) {
    GODWIT_CO_TRY(const catalog::VersionVector versions,
                  co_await versions_to_replace(context, key));
    write.replaced.join(versions);
  }
  const Duration timeout = attempt_timeout(options_.health_check_timeout, write);
  for (std::size_t i = 0;; ++i) {
    const bool is_last = i + 1 == order.size() || write.is_large();
    const Context bounded = is_last ? context : context.with_timeout(timeout);
    auto written = co_await attempt(bounded, *order[i], write);
    if (written) {
      lock.release();
      ++counts_.writes_to_primary;
      // Reads need not wait for a write that requests `async` mode. Later pushes must still
      // include its history, though.
      const bool has_history = !written->stamp.label.empty() || write.is_protection();
      const bool counts = commits_.is_enabled() && (options.mode != Mode::async || !has_history);
      if (is_put && commits_.is_enabled() && write.body()->rest.on_stored)
        write.body()->rest.on_stored(written->stamp.label);
      auto acks = await_acks(context, *order[i], key, *std::move(written), options);
      auto tracked =
          counts ? commits_.track(context, *order[i], key, std::move(acks)) : std::move(acks);
      StageTimer stage(context, StageKind::commit);
      auto receipt = co_await std::move(tracked);
      stage.end(receipt);
      if (is_put) counts_.write_time.add(world_.mono_now() - begun);
      co_return receipt;
    }
    replica::Replica& replica = *order[i]->replica;
    const bool is_in_doubt = is_put && written.error().outcome() == Outcome::unknown;
    const auto& pending = replica.status().pending;
    if (is_in_doubt && !options.merge && pending.contains(key)) {
      write.replaced.raise(*pending.at(key).stored_dot);
    }
    if (is_last || !may_retry_elsewhere(context, written.error(), options)) {
      co_return std::unexpected(written.error());
    }
    replica.report_failure();
    if (is_in_doubt) world_.mark("a put that was not answered is made elsewhere");
  }
}

Task<Receipt> WritePath::resend(const Context& context, const Member& primary, std::string key) {
  key = std::string(catalog::client_key_of(key));
  const replica::Written current;
  GODWIT_CO_TRY(const Acks acks, co_await collect(context, primary, key, std::nullopt, current));
  if (acks.has_quorum()) co_return Receipt();
  GODWIT_CO_CHECK(acks.waited);
  co_return fail(acks.failure());
}

Task<void> WritePath::send_parts(const Context& context, const Member& primary,
                                 const replica::Peer& target, catalog::FeedPosition& sent) {
  if (!primary.replica->applier().skips_uploads()) co_return Result<void>();
  const catalog::FeedPosition after = std::exchange(sent, primary.replica->self().last);
  const std::string prefix(kPartKeys);
  const Voters only{.targets = {&target}, .needed = 1};
  const replica::Written current;
  for (std::string last;;) {
    GODWIT_CO_TRY(const auto rows, co_await primary.replica->rows(context, prefix, last));
    if (rows.empty()) co_return Result<void>();
    for (const catalog::CatalogRow& row : rows) {
      const catalog::Entry& entry = row.entry;
      const bool exists = !entry.record.versions.empty() && entry.stored.gap == catalog::Gap::none;
      if (!exists || entry.position <= after) continue;
      GODWIT_CO_TRY(const Acks acks, co_await ask(context, primary, row.key, only, current));
      GODWIT_CO_CHECK(acks.waited);
      if (!acks.has_quorum()) co_return fail(acks.failure());
    }
    last = rows.back().key;
  }
}

Task<KeyRwLocks::Held> WritePath::lock_key(const Context& context, const ClientWrite& write) {
  if (!write.options.expected) co_return co_await locks_.lock_shared(context, write.key);
  const bool is_only_writer = options_.remote.empty() || replicas_.roles().has_primary;
  if (is_only_writer) co_return co_await locks_.lock_exclusive(context, write.key);
  co_return fail(Error(Code::unsupported,
                       "conditional writes are not supported when several nodes accept writes")
                     .with_hint("keep such keys in a group with a primary"));
}

/// Returns the versions of `key` that a write must replace in addition to those that its store
/// knows. Leaderless writes, and deletes at a primary, replace everything that the group knows. A
/// multi_primary write replaces only what its own region has seen.
Task<catalog::VersionVector> WritePath::versions_to_replace(const Context& context,
                                                            const std::string& key) const {
  catalog::VersionVector versions;
  if (options_.topology == Topology::multi_primary) co_return versions;
  std::vector<replica::Peer*> others;  // the replicas still to be queried
  const std::vector<Member*> members = replicas_.members();
  for (Member* const member : members) {
    // A primary depends on a target's database no more than on a target at another node.
    if (member->replica->is_target() && member->replica->has_remote_catalog()) continue;
    if (!member->replica->self().may_vote) others.push_back(member->replica.get());
    GODWIT_CO_TRY(const auto record,
                  co_await member->replica->record_of(context, key, replica::Pending::left_out));
    // The write's epoch hides the versions of earlier epochs, which are then archived.
    if (!predates(record, replicas_.roles().epoch)) versions.join(record.context);
  }
  if (options_.topology == Topology::primary_replica) co_return versions;
  const std::size_t votes = replicas_.members().size() - others.size();
  std::ranges::copy(replicas_.remote_peers(), std::back_inserter(others));
  // With N replicas and write quorum W, at most N-W lack an acknowledged write, so query N-W+1. If
  // W is 1, query none: the write must not wait for other stores, and the later timestamp wins.
  const std::size_t write_quorum = write_quorum_for(replicas_, options_.mode);
  const std::size_t max_lacking = replicas_.size() - write_quorum;
  if (write_quorum == 1 || votes > max_lacking) co_return versions;
  const QuorumRead read{.key = key,
                        .order = std::move(others),
                        .quorum = max_lacking + 1 - votes,
                        .timeout = options_.health_check_timeout};
  GODWIT_CO_TRY(const NewestVersion newest, co_await find_newest(context, read));
  versions.join(newest.context);
  co_return versions;
}

/// Describes to the store `to` how its write will be replicated.
replica::Replication WritePath::replication_of(const Member& to, const ClientWrite& write) const {
  const Mode mode = write.options.mode.value_or(options_.mode);
  replica::Replication replication{.is_pushed = options_.mode != Mode::async ||
                                                mode != Mode::async ||
                                                write.options.priority == Priority::urgent};
  // No reader finds a part without the record that names it.
  if (!replicas_.roles().has_primary || catalog::kind_of(write.key).has_draft) return replication;
  const bool needs_target =
      commits_.is_enabled()
          ? voters_of(replicas_, to, write.is_protection() ? options_.mode : mode).needed > 0
          : write.is_protection();
  replication.firmness = needs_target ? catalog::Firmness::tentative : catalog::Firmness::firm;
  return replication;
}

/// Tries the write at the store `to`. REQUIRES: the key is locked.
Task<replica::Written> WritePath::attempt(const Context& context, const Member& to,
                                          const ClientWrite& write) {
  GODWIT_ASSERT(write.options.expected ? locks_.is_held_exclusively(write.key)
                                       : locks_.is_held_shared(write.key));
  GODWIT_CO_CHECK(co_await to.catch_up->ensure_write(context, write));
  const replica::Replication replication = replication_of(to, write);
  co_return co_await relay_.apply(context, to, write, replication);
}

/// Waits until as many stores as the mode requires hold the write that `writer` accepted.
Task<Receipt> WritePath::await_acks(const Context& context, const Member& writer,
                                    const std::string& key, replica::Written written,
                                    const WriteParams& options) {
  const Mode mode = options.mode.value_or(options_.mode);
  GODWIT_CO_TRY(Acks acks, co_await collect(context, writer, key, mode, written));
  const replica::ReplicaCore& core = writer.replica->cuts().core();
  const bool rests_on_hole = acks.has_quorum() && acks.stores.size() < acks.voters.needed;
  if (rests_on_hole && replica::commits_with_holes(core)) {
    // A write that began before the hole was known has not kept this body, and so must commit too.
    auto replaced = co_await replica::is_replaced_meanwhile(context, core, key, written.stamp.dot);
    if (!replaced) {
      acks.holes.clear();
      acks.last_error = std::move(replaced).error().with_context("wait for a concurrent write");
    } else if (*replaced) {
      GODWIT_CO_TRY(acks, co_await collect(context, writer, key, mode, written));
    }
  }
  if (acks.voters.needed == 0 && options.priority == Priority::urgent && !writer.is_paused()) {
    const std::vector<replica::Peer*> peers = replicas_.peers();
    const Voters all{.targets = {peers.begin(), peers.end()}};
    GODWIT_CO_TRY(auto pushes, co_await ack_requests(context, writer, key, all, written));
    for (auto& request : pushes) tasks_.spawn(push(background_, std::move(request)));
  }
  const catalog::Dot write = written.stamp.dot;
  const Receipt receipt = receipt_of(writer, std::move(written), acks, mode);
  if (options.receipt != nullptr) *options.receipt = receipt;
  const bool is_short = options_.on_insufficient_acks == OnInsufficientAcks::degrade &&
                        acks.stores.size() < acks_wanted(replicas_, mode);
  if (acks.has_quorum() && is_short) ++counts_.writes_degraded;
  if (acks.has_quorum() && !(acks.has_degraded && is_short)) co_return receipt;

  const std::size_t wanted = acks.has_quorum() ? acks_wanted(replicas_, mode) : acks.voters.needed;
  std::string message =
      fmt::format("{} of {} stores have the write", 1 + acks.stores.size(), 1 + wanted);
  events_.emit(
      {.type = EventType::insufficient_acks, .target = {}, .key = key, .message = message});
  if (acks.has_quorum()) co_return receipt;
  // Groups with a primary always report timed_out, whether a target failed or was too slow.
  const Code failure_code = replicas_.roles().has_primary ? Code::timed_out : Code::unavailable;
  if (acks.last_error) message += "; " + acks.last_error->message();
  const bool is_rejected = acks.failure().reason() == Reason::key_rejected || !acks.holes.empty();
  const char* const hint =
      replica::may_be_lost(write, writer.replica->status().lost)
          ? "the store that accepted the write may have lost it: write the object again"
          : "the write is kept and will be replicated when the other stores are reachable";
  co_return fail(Error(acks.waited ? failure_code : acks.waited.error().code(),
                       "insufficient_acks: " + message)
                     .with(is_rejected ? Reason::key_rejected : Reason::insufficient_acks)
                     .with(Retry::never)
                     .with(Outcome::applied)
                     .with_hint(hint));
}

/// Returns the voters of a write in `mode`, or without a mode those of CommitTracker.
Voters WritePath::voters_for(const Member& writer, std::optional<Mode> mode) const {
  if (!mode) return commits_.voters(writer);
  if (options_.topology != Topology::leaderless) return voters_of(replicas_, writer, *mode);
  // A leaderless write always needs the group's write quorum, or a read could miss it.
  Voters voters = voters_of(replicas_, writer, mode == Mode::sync ? Mode::sync : options_.mode);
  voters.needed = std::max(voters.needed, options_.min_sync_replicas);
  return voters;
}

/// Waits until the voters hold `written`. Asks again whenever the voters have changed, as they do
/// when this write has the roster drop the targets that fail it.
Task<WritePath::Acks> WritePath::collect(const Context& context, const Member& writer,
                                         const std::string& key, std::optional<Mode> mode,
                                         const replica::Written& written) {
  Roster::Keeper* const keeper = replicas_.roster().keeper;
  const bool may_degrade = options_.on_insufficient_acks == OnInsufficientAcks::degrade;
  std::vector<std::string> earlier;
  for (bool has_degraded = false;; has_degraded = true) {
    Voters voters = voters_for(writer, mode);
    assert_counted(replicas_, writer, voters, mode);
    GODWIT_CO_TRY(Acks acks, co_await ask(context, writer, key, std::move(voters), written));
    acks.has_degraded = has_degraded;
    if (acks.voters.needed == 0) acks.stores = std::move(earlier);
    const bool is_lost = replica::may_be_lost(written.stamp.dot, writer.replica->status().lost);
    if (acks.has_quorum() || !acks.waited || keeper == nullptr || is_lost) co_return acks;
    earlier = acks.stores;
    if (may_degrade && mode && std::exchange(*mode, options_.mode) != options_.mode) continue;

    // If the wait has ended early because of lost targets, the other targets have not failed.
    const bool was_cut_short = is_hopeless(acks);
    StoreNames failed;
    for (const replica::Peer* const target : acks.voters.targets) {
      const bool may_drop =
          may_degrade ? !was_cut_short || keeper->is_lost(*target) : target->self().is_paused;
      // One rejected object must not cost all other keys a copy.
      const bool works = std::ranges::count(acks.stores, target->name()) > 0 ||
                         (may_degrade && std::ranges::count(acks.holes, target->name()) > 0);
      if (may_drop && !works) failed.insert(target->name());
    }
    if (may_degrade || !failed.empty()) {
      const Result<void> dropped = co_await keeper->drop(context, failed);
      if (!dropped) {
        acks.last_error = Error(Code::unavailable, dropped.error().message())
                              .with_context("cannot record the target as behind")
                              .caused_by(dropped.error());
      }
    }
    const bool is_deposed = writer.name() != replicas_.roles().primary;
    if (is_deposed || voters_for(writer, mode) == acks.voters) co_return acks;
  }
}

/// Sends `written` to `voters`, and waits until enough of them hold it or that has become unlikely.
Task<WritePath::Acks> WritePath::ask(const Context& context, const Member& writer,
                                     const std::string& key, Voters voters,
                                     const replica::Written& written) {
  constexpr Duration kHealthCheckInterval = std::chrono::milliseconds(100);
  Acks acks{.voters = std::move(voters)};
  // Without a write ID, the state has no new data, or the primary has decided to keep it.
  acks.accepts_holes = options_.on_insufficient_acks == OnInsufficientAcks::degrade ||
                       written.stamp.dot.counter == 0;
  if (acks.has_quorum() || writer.is_paused() || is_hopeless(acks)) co_return acks;
  GODWIT_CO_TRY(auto requests, co_await ack_requests(context, writer, key, acks.voters, written));
  const auto collector = std::make_shared<AckCollector>(acks.voters.needed, std::move(requests));
  AckCollector::start(collector, tasks_, context.with_cancel(background_.cancel()));
  // The health of the targets sends no signal, so a write that may degrade checks it periodically.
  const bool may_degrade = options_.on_insufficient_acks == OnInsufficientAcks::degrade;
  do {
    const Context limited = may_degrade ? context.with_timeout(kHealthCheckInterval) : context;
    acks.waited = co_await collector->wait(limited);
    acks.stores = collector->acknowledged();
    acks.holes = collector->holes();
  } while (!acks.waited && may_degrade && context.check() && !is_hopeless(acks));
  for (const std::string& store : acks.stores)
    GODWIT_ASSERT(std::ranges::count(acks.voters.targets, store, &replica::Peer::name) > 0);
  if (may_degrade && !acks.waited) acks.waited = context.check();
  acks.last_error = collector->last_error();
  co_return acks;
}

/// Returns true if the write may degrade, and cannot reach its quorum without a lost target.
bool WritePath::is_hopeless(const Acks& acks) const {
  const Roster::Keeper* const keeper = replicas_.roster().keeper;
  if (keeper == nullptr || options_.on_insufficient_acks == OnInsufficientAcks::fail) return false;
  const auto may_succeed = [&](const replica::Peer* target) {
    if (std::ranges::count(acks.holes, target->name()) > 0) return !acks.has_quorum();
    return !keeper->is_lost(*target) || std::ranges::count(acks.stores, target->name()) > 0;
  };
  return std::cmp_less(std::ranges::count_if(acks.voters.targets, may_succeed), acks.voters.needed);
}

/// Returns the push of `written`, or of the key's current state if `written` has no write ID.
Task<replica::Push> WritePath::push_of(const Context& context, const Member& writer,
                                       const std::string& key, const replica::Written& written) {
  // `read_key` syncs the catalog: a target must never hold a write that its writer could forget.
  const auto committed = [&] { return commits_.committed_position(writer, key); };
  std::optional<catalog::FeedPage> history;
  auto reading = written.stamp.label.empty()
                     ? writer.replica->read_key(context, key)
                     : read_with_history(context, *writer.replica, key, committed(), history);
  GODWIT_CO_TRY(catalog::FeedEntry entry, co_await std::move(reading));
  const catalog::Version* const current = chosen(options_.policy, entry.record.versions);
  const bool has_id = written.stamp.dot.counter != 0;
  const catalog::Dot write = has_id || current == nullptr ? written.stamp.dot : current->dot;
  auto object = holds(entry.record.versions, write) ? written.object : nullptr;
  replica::Push push{writer.name(), replicas_.roles().epoch, write, std::move(entry),
                     std::move(object)};
  GODWIT_CO_TRY(const bool is_versioned, co_await writer.replica->is_versioned(context, key));
  if (!is_versioned) co_return push;
  if (!history) {
    GODWIT_CO_TRY(history, co_await writer.replica->read_history(context, key, committed()));
  }
  push.history = std::move(history);
  co_return push;
}

/// Returns a request for each of `voters` that is not paused.
Task<std::vector<AckCollector::Request>> WritePath::ack_requests(const Context& context,
                                                                 const Member& writer,
                                                                 const std::string& key,
                                                                 const Voters& voters,
                                                                 const replica::Written& written) {
  auto push = co_await push_of(context, writer, key, written);
  // The writer's store has the write already, and the write survives if the catalog recovers.
  if (!push) co_return fail(std::move(push).error().with(Outcome::unknown));
  const auto change = std::make_shared<const replica::Push>(*std::move(push));
  std::vector<AckCollector::Request> requests;
  const auto add = [&](const std::string& store, bool seems_unreachable, auto send, auto progress) {
    if (std::ranges::count(voters.targets, store, &replica::Peer::name) == 0) return;
    requests.push_back({store, seems_unreachable, std::move(send),
                        replicas_.role_of(store).sync_timeout, change->may_copy(),
                        std::move(progress), &targets_moved_at_});
  };
  for (Follower* const follower : replicas_.followers()) {
    const Member& to = follower->member();
    if (&follower->peer() != writer.replica.get() || to.is_paused()) continue;
    add(
        to.name(), to.health.health() == Health::unhealthy,
        [follower, &writer, change](const Context& call) {
          return acknowledgement(follower->accept(call, *change), writer, change->write);
        },
        [&to](const Context& /*call*/) { return copied_bytes(to); });
  }
  for (replica::RemoteReplica* const remote : options_.remote) {
    if (remote->self().is_paused) continue;

    writer.replica->record_push_traffic(world_.mono_now());
    add(
        remote->name(), !remote->last_error().empty(),
        [remote, &writer, change](const Context& call) {
          return acknowledgement(remote->take(call, *change), writer, change->write);
        },
        [remote](const Context& call) { return remote->copied_bytes(call); });
  }
  co_return requests;
}

Receipt WritePath::receipt_of(const Member& writer, replica::Written written, const Acks& acks,
                              Mode mode) const {
  Receipt receipt{.version = std::move(written.stamp.version),
                  .etag = std::move(written.etag),
                  .superseded = written.is_superseded,
                  .label = std::move(written.stamp.label)};
  const auto add_target = [&](const replica::Peer& peer) {
    const bool is_omitted = mode == Mode::sync && replicas_.roster().of(peer.name()).is_former &&
                            std::ranges::count(acks.voters.targets, &peer) == 0;
    Ack ack = peer.self().is_paused || is_omitted ? Ack::excluded : Ack::pending;
    if (std::ranges::count(acks.stores, peer.name()) > 0) ack = Ack::acknowledged;
    receipt.targets.push_back({peer.name(), ack});
  };
  for (const Member* const member : replicas_.members()) {
    if (member != &writer) {
      add_target(*member->replica);
    } else if (!replicas_.roles().has_primary) {  // the primary is not listed as a target
      receipt.targets.push_back({writer.name(), Ack::acknowledged});
    }
  }
  for (const replica::Peer* const remote : options_.remote) add_target(*remote);
  return receipt;
}

}  // namespace godwit::group
