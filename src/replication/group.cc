#include "replication/group.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "base/checksum.h"
#include "replication/conflicts.h"
#include "replication/differences.h"
#include "replication/engine.h"
#include "replication/last_comparison.h"
#include "replication/primary_watch.h"
#include "replication/reads.h"
#include "replication/redelivery.h"
#include "replication/rescue.h"
#include "replication/scan.h"
#include "replication/store_probe.h"
#include "store/apart.h"

namespace godwit::replication {
namespace {

std::unexpected<Error> unknown_target(const std::string& name) {
  return fail(Code::not_found, "the group has no target '" + name + "'");
}

using NamedStores = std::map<std::string, const Store*>;

/// Two names for one physical place would be a replica that is none; one inside of another would be
/// copied into itself, a level deeper each time.
Result<void> check_place(const std::string& name, const Store& store, const NamedStores& others) {
  for (const auto& [other, known] : others) {
    auto apart = check_apart(store.identity(), known->identity());
    if (apart) continue;
    return fail(std::move(apart).error().because_of("'" + name + "' and '" + other + "'"));
  }
  return {};
}

/// Also those of removed targets.
std::vector<Store*> all_stores(const Engine& engine) {
  std::vector<Store*> all{engine.primary.get()};
  for (const auto& [name, target] : engine.targets) all.push_back(target->store.get());
  for (const auto& target : engine.retired) {
    if (target->store) all.push_back(target->store.get());
  }
  return all;
}

Result<void> check_metadata(const Store& store) {
  if (store.capabilities().user_metadata) return {};
  return fail(Code::invalid_argument,
              store.identity().url + " keeps no user metadata, in which versions travel");
}

Result<void> check_new_store(const Engine& engine, const std::string& name, const Store& store) {
  GODWIT_CHECK(check_metadata(store));
  NamedStores others{{engine.config.primary, engine.primary.get()}};
  for (const auto& [other, target] : engine.targets) others[other] = target->store.get();
  return check_place(name, store, others);
}

/// Who changes places must not come or go meanwhile.
Result<void> check_no_move(const Engine& engine) {
  GODWIT_CHECK(engine.tenure.check());
  if (engine.gate.is_open()) return {};
  return fail(Error(Code::precondition_failed, "the primary is being moved")
                  .with_hint("try again when it is done"));
}

Result<void> check_stores(const GroupConfig& config, const GroupStores& stores) {
  std::vector<std::string> names{config.primary};
  for (const TargetConfig& target : config.targets) names.push_back(target.name);
  for (const std::string& name : names) {
    const auto found = stores.find(name);
    if (found == stores.end()) {
      return fail(Code::invalid_argument, "there is no store for '" + name + "'");
    }
    GODWIT_CHECK(check_metadata(*found->second));
  }
  NamedStores others;
  for (const auto& [name, store] : stores) {
    GODWIT_CHECK(check_place(name, *store, others));
    others[name] = store.get();
  }
  return {};
}

/// Adds how long the call took, if it succeeds.
template <class T>
Task<T> timed(World& world, DurationHistogram& into, Task<T> call) {
  const MonoTime begun = world.mono_now();
  auto answer = co_await std::move(call);
  if (answer) into.add(world.mono_now() - begun);
  co_return answer;
}

Bytes payload_limit(const PayloadConfig& config) {
  return config.keep == JournalPayload::inlined ? config.limit : 0;
}

/// The number of the newest marker that `primary` is known to have taken, as far as any store
/// tells.
std::uint64_t marker_of_primary(const std::map<std::string, Marker>& markers,
                                const std::string& primary) {
  std::pair<std::uint32_t, std::uint64_t> last;
  for (const auto& [name, marker] : markers) {
    if (marker.primary != primary) continue;
    last = std::max(last, std::pair(marker.epoch, marker.of_primary));
  }
  return last.second;
}

std::unexpected<Error> is_outdated(const GroupSupport& support, const std::string& why) {
  if (support.on_outdated) support.on_outdated();
  return fail(
      Error(Code::precondition_failed, "what data_dir tells of the group is out of date: " + why)
          .with_hint("move it away and start anew: every target is compared then"));
}

Task<std::unique_ptr<LastMarkers>> open_markers(World& world, const GroupConfig& config,
                                                const GroupSupport& support) {
  const std::string& journal = support.journal_directory;
  LastMarkers::Options options{.directory = journal.substr(0, journal.find_last_of('/')),
                               .group = config.name,
                               .late_write_window = config.late_write_window};
  GODWIT_CO_TRY(auto markers, co_await LastMarkers::open(world, std::move(options)));
  std::set<std::string> names{config.primary};
  for (const TargetConfig& target : config.targets) names.insert(target.name);
  if (markers->is_copy()) {
    co_return is_outdated(support, "it is a copy of a directory that was in use");
  }
  markers->keep_only(names);
  co_return markers;
}

/// Who is primary, as far as this node may be believed.
Task<GroupState> find_state(const Context& context, const GroupConfig& config,
                            const GroupSupport& support, const Heard& heard,
                            const LastMarkers& markers) {
  GODWIT_CO_TRY(const GroupSnapshot known, co_await support.coordinator.read(context, config.name));
  if (shows_later_marker(heard, markers, known.state.holder.node)) {
    co_return is_outdated(support, "the stores have later markers than were sent from here");
  }
  co_return co_await agreed_state(context, support.coordinator, config, heard);
}

/// The target shows the last marker, or was never marked from here.
bool is_itself(const Heard& heard, const std::string& target, const LastMarkers& markers) {
  const auto known = markers.of(target);
  const auto there = heard.markers.find(target);
  if (there == heard.markers.end()) return !known;
  return judge_marker(known, there->second) != Continuity::set_back;
}

/// Calls of a store reach the place that it had, or fail.
void bind_places(const GroupStores& stores, const LastMarkers& markers) {
  for (const auto& [name, store] : stores) {
    MountPoint* const place = store->mount_point();
    const auto known = markers.of(name);
    if (place != nullptr && known) place->bind(known->place);
  }
}

/// This node, as the next one to serve the group. `known`: as it served last; `latest`: who did, as
/// far as any store tells.
Holder next_holder(const Holder& known, const Holder& latest, const std::string& host,
                   World& world) {
  Holder next{.node = known.node, .term = std::max(known.term, latest.term) + 1};
  if (!next.node.empty()) return next;
  const std::array<std::uint64_t, 1> draw{world.random()};
  next.node =
      (host.empty() ? "node" : host) + "-" + to_hex(std::as_bytes(std::span(draw)).first(4));
  return next;
}

/// A put of an old epoch may be one that a process before was giving to the primary of today, where
/// it may land yet.
void note_adoptions(Engine& engine) {
  for (const auto& [sequence, write] : engine.journal.unsettled()) {
    const bool of_old = write.version.epoch < engine.epoch;
    if (!of_old || !journal::brings_object(write.change)) continue;
    engine.unsettled_since.emplace(sequence, engine.world.mono_now());
  }
}

/// Those that may hold what nobody else has are owed a comparison. Where that is news to the
/// journal, it was lost, or the coordinator's state was: then nobody knows which keys those are.
Task<void> note_deposed(journal::Journal& journal, const std::set<std::string>& deposed) {
  std::vector<std::string> news;
  for (const std::string& name : deposed) {
    const auto* queue = journal.target(name);
    if (queue != nullptr && !queue->must_compare()) news.push_back(name);
  }
  const bool is_new = journal.clock() == HybridTime{};
  if (deposed.empty() || (news.empty() && !is_new)) co_return Result<void>();
  const std::vector<journal::Write> none;
  GODWIT_CO_CHECK(co_await journal.lost().keep(none, journal::LostWrites::Which::all));
  for (const std::string& name : news) GODWIT_CO_CHECK(co_await journal.owe_comparison(name));
  co_return Result<void>();
}

}  // namespace

struct Group::Impl {
  Impl(World& world, GroupConfig config, std::unique_ptr<journal::Journal> journal,
       std::unique_ptr<LastMarkers> last, Coordinator& coordinator)
      : markers(std::move(last)),
        engine(world, std::move(config), std::move(journal), *markers),
        requests(engine),
        writer(engine),
        noticed(engine, writer),
        conflicts(engine, writer),
        router(engine),
        background(engine, writer, conflicts),
        mover(engine, coordinator, background),
        watch(engine, coordinator, mover, background) {}

  std::unique_ptr<LastMarkers> markers;
  Engine engine;
  Requests requests;
  Writer writer;
  Noticed noticed;
  Conflicts conflicts;
  Router router;
  Background background;
  PrimaryMover mover;
  PrimaryWatch watch;
};

Task<std::unique_ptr<Group>> Group::open(const Context& context, GroupConfig config,
                                         GroupStores stores, GroupSupport support) {
  GODWIT_CO_CHECK(check_config(config));
  GODWIT_CO_CHECK(check_stores(config, stores));
  GODWIT_CO_TRY(auto markers, co_await open_markers(context.world(), config, support));
  bind_places(stores, *markers);
  GODWIT_CO_TRY(const Heard heard, co_await find_markers(context, config, stores));
  GODWIT_CO_TRY(const GroupState state,
                co_await find_state(context, config, support, heard, *markers));
  GODWIT_CO_TRY(config, with_primary(std::move(config), state.primary));
  const Marker latest = latest_of(heard.markers);
  journal::JournalOptions journal_options{.directory = support.journal_directory,
                                          .most_in_memory = support.most_in_memory,
                                          .most_tasks = config.max_backlog,
                                          .payload_limit = payload_limit(config.payload),
                                          .late_write_window = config.late_write_window};
  for (const TargetConfig& target : config.targets) journal_options.targets.push_back(target.name);
  GODWIT_CO_TRY(auto journal, co_await journal::Journal::open(context.world(), support.engine,
                                                              std::move(journal_options)));
  if (auto noted = co_await note_deposed(*journal, state.fenced); !noted) {
    (void)co_await journal->close();
    co_return std::unexpected(std::move(noted).error());
  }
  auto impl = std::make_unique<Impl>(context.world(), std::move(config), std::move(journal),
                                     std::move(markers), support.coordinator);
  Engine& engine = impl->engine;
  engine.epoch = state.epoch;
  engine.holder = next_holder(state.holder, latest.holder, support.host, context.world());
  engine.tenure.is_contested =
      !latest.released && !latest.holder.node.empty() && latest.holder.node != engine.holder.node;
  const std::string& primary = engine.config.primary;
  engine.markers.learn(primary, marker_of_primary(heard.markers, primary));
  engine.suspects = recover_suspects(engine);
  note_adoptions(engine);
  engine.state_directory = support.state_directory;
  const Duration quiet = latest.released ? engine.config.late_write_window : Duration::zero();
  for (const std::string& name : state.fenced) {
    engine.deposed[name] = context.world().mono_now() - quiet;
    engine.primary_quiet_from = engine.deposed_until(name);
  }
  engine.primary_was_marked = state.marked;
  if (support.on_move) engine.on_move = std::move(support.on_move);
  if (support.on_wait) engine.on_wait = std::move(support.on_wait);
  engine.let_in = [&mover = impl->mover](const Context& patience, std::string name) {
    return mover.let_in(patience, std::move(name));
  };
  engine.notice = [&noticed = impl->noticed](const Context& patience, const std::string& key) {
    return noticed.notice_again(patience, key);
  };
  engine.take(std::move(stores));
  // A node that served before may have to be outwaited, which has its own limit.
  const Context patient = Context(context.world()).with_cancel(context.cancel());
  if (auto claimed = co_await claim_primary(patient, engine, support.coordinator); !claimed) {
    (void)co_await engine.journal.close();
    co_return std::unexpected(std::move(claimed).error());
  }
  for (const auto& [name, target] : engine.targets) {
    target->last_comparison = recall_comparison(engine, name);
    // Until a probe has seen that it is the place that it was.
    if (engine.deposed.contains(name) || !is_itself(heard, name, engine.markers)) {
      target->depose();
    }
    if (engine.journal.is_paused(name)) target->pause();
  }
  impl->background.start();
  impl->watch.start();
  co_return std::unique_ptr<Group>(new Group(std::move(impl)));
}

Group::Group(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Group::~Group() = default;

Task<Receipt> Group::put(const Context& context, const std::string& key, const Incoming& incoming,
                         const WriteOptions& options) {
  return timed(context.world(), impl_->engine.counts.write_time,
               impl_->writer.put(context, key, incoming, options));
}

Task<Receipt> Group::remove(const Context& context, const std::string& key,
                            const WriteOptions& options) {
  return timed(context.world(), impl_->engine.counts.write_time,
               impl_->writer.remove(context, key, options));
}

Task<ReadResult> Group::get(const Context& context, const std::string& key,
                            const ReadOptions& options) {
  return impl_->router.get(context, key, options);
}

Task<HeadResult> Group::head(const Context& context, const std::string& key,
                             const ReadOptions& options) {
  return impl_->router.head(context, key, options);
}

std::unique_ptr<Listing> Group::list(const ListOptions& range, const ReadOptions& options) {
  return impl_->router.list(range, options);
}

Task<void> Group::add_target(const Context& context, TargetConfig config,
                             std::unique_ptr<Store> store) {
  Engine& engine = impl_->engine;
  GODWIT_CO_CHECK(check_no_move(engine));
  GroupConfig wanted = engine.config;
  wanted.targets.push_back(config);
  GODWIT_CO_CHECK(check_config(wanted));
  GODWIT_CO_CHECK(check_new_store(engine, config.name, *store));
  const Context patient = context.with_timeout(engine.config.health_check_timeout);
  const auto marker = co_await read_marker(patient, *store);
  if (marker && *marker) {
    GODWIT_CO_CHECK(check_owner(**marker, engine.config.name, config.name, *store));
  }
  // An empty place in the stead of a primary that was lost: what only that one had is given up.
  const bool is_empty = marker && !*marker;
  if (is_empty && engine.deposed.contains(config.name)) {
    GODWIT_CO_CHECK(co_await engine.let_in(context, config.name));
  }
  GODWIT_CO_CHECK(co_await engine.journal.add_target(config.name));
  if (auto still = check_no_move(engine); !still) {
    engine.journal.remove_target(config.name);
    co_return still;
  }
  engine.config.targets.push_back(config);
  auto& target = engine.targets[config.name];
  target = std::make_unique<Target>(Target{.config = std::move(config),
                                           .store = std::move(store),
                                           .state = State::syncing,
                                           .counted_since = engine.world.wall_now()});
  impl_->background.start_agent(*target);
  co_return Result<void>();
}

Task<void> Group::remove_target(const std::string& name) {
  Engine& engine = impl_->engine;
  GODWIT_CO_CHECK(check_no_move(engine));
  const auto found = engine.targets.find(name);
  if (found == engine.targets.end()) co_return unknown_target(name);
  GroupConfig left = engine.config;
  std::erase_if(left.targets, [&](const TargetConfig& target) { return target.name == name; });
  // Those that remain must be able to acknowledge what the config asks for.
  GODWIT_CO_CHECK(check_config(left));
  GODWIT_CO_CHECK(co_await engine.markers.forget(name));
  found->second->state = State::removed;
  engine.retired.push_back(std::move(found->second));
  engine.targets.erase(found);
  engine.config.targets = std::move(left.targets);
  co_await impl_->background.stop_agent(name);
  engine.drafts.drop_target(name);
  engine.journal.remove_target(name);
  co_return Result<void>();
}

Task<void> Group::pause(const std::string& name) {
  Engine& engine = impl_->engine;
  if (!engine.targets.contains(name)) co_return unknown_target(name);
  GODWIT_CO_CHECK(co_await engine.journal.set_paused(name, true));
  const auto found = engine.targets.find(name);
  if (found == engine.targets.end()) co_return unknown_target(name);
  found->second->pause();
  engine.drafts.drop_target(name);
  engine.changed.notify_all();
  co_return Result<void>();
}

Task<void> Group::resume(const std::string& name) {
  Engine& engine = impl_->engine;
  const auto found = engine.targets.find(name);
  if (found == engine.targets.end()) co_return unknown_target(name);
  const State state = found->second->state;
  if (state != State::paused) {
    co_return fail(Code::precondition_failed,
                   "target '" + name + "' is " + std::string(to_string(state)) + ", not paused");
  }
  GODWIT_CO_CHECK(co_await engine.journal.set_paused(name, false));
  const auto still = engine.targets.find(name);
  if (still == engine.targets.end()) co_return unknown_target(name);
  if (still->second->state == State::paused) still->second->resume();
  engine.changed.notify_all();
  co_return Result<void>();
}

Result<void> Group::set_workers(const std::string& name, const WorkerBounds& bounds) {
  const auto found = impl_->engine.targets.find(name);
  if (found == impl_->engine.targets.end()) return unknown_target(name);
  TargetConfig wanted = found->second->config;
  wanted.workers = bounds.least;
  wanted.most_workers = bounds.most;
  GODWIT_CHECK(check_workers(wanted));
  found->second->config = wanted;
  std::ranges::replace_if(
      impl_->engine.config.targets, [&](const TargetConfig& target) { return target.name == name; },
      wanted);
  impl_->background.set_workers(name);
  return {};
}

Result<void> Group::set_alerts(const AlertLimits& alerts) {
  GroupConfig wanted = impl_->engine.config;
  wanted.alerts = alerts;
  GODWIT_CHECK(check_config(wanted));
  impl_->engine.config.alerts = alerts;
  return {};
}

Task<Notice> Group::notice(const Context& context, const std::string& key,
                           const NoticeOptions& options) {
  return impl_->noticed.notice(context, key, options);
}

Task<ScanReport> Group::scan(const Context& context) {
  return scan_primary(context, impl_->engine, impl_->noticed);
}

Task<VerifyReport> Group::verify(const Context& context, const std::string& target,
                                 const VerifyOptions& options, const FindingSink& sink) {
  return verify_target(context, impl_->engine, target, options, sink);
}

Task<RepairReport> Group::repair(const Context& context, const std::string& target,
                                 const RepairOptions& options, const FindingSink& sink) {
  return repair_target(context, impl_->engine, target, options, sink);
}

Requests& Group::requests() { return impl_->requests; }

Task<TargetSync> Group::sync(const Context& context, const std::string& target,
                             const ProgressSink& progress) {
  return sync_target(context, impl_->engine, target, progress);
}

std::optional<WorkProgress> Group::comparison_of(const std::string& name) const {
  const auto target = impl_->engine.targets.find(name);
  const auto* queue = impl_->engine.journal.target(name);
  if (target == impl_->engine.targets.end() || queue == nullptr) return std::nullopt;
  const Differences* found = target->second->comparing;
  if (found == nullptr) return std::nullopt;
  const std::uint64_t waiting = found->unasked + queue->compares();
  return progress_of(*found, target->second->keys, found->total - std::min(found->total, waiting));
}

Task<void> Group::resolve(const Context& context, const std::string& name, const std::string& key,
                          Standing keep) {
  // The roles are those of now: no move begins before this has ended.
  GODWIT_CO_TRY(const auto pass, co_await impl_->engine.gate.enter(context));
  const auto found = impl_->engine.targets.find(name);
  if (found == impl_->engine.targets.end()) co_return unknown_target(name);
  const CancelScope scope(context, impl_->engine.writes.token());
  auto resolved = co_await impl_->conflicts.resolve(scope.context(), *found->second, key, keep);
  if (!resolved) co_return fail(impl_->engine.as_told(context, std::move(resolved).error()));
  co_return resolved;
}

Task<std::vector<RescuedObject>> Group::rescued(const Context& context, const std::string& store,
                                                const std::string& start_after, std::size_t most) {
  GODWIT_CO_TRY(Store * keeper, impl_->router.named(store));
  co_return co_await list_rescued(context, *keeper, start_after, most);
}

Task<Receipt> Group::restore_rescued(const Context& context, const std::string& store,
                                     const std::string& name) {
  GODWIT_CO_TRY(Store * keeper, impl_->router.named(store));
  co_return co_await impl_->conflicts.restore(context, *keeper, name);
}

Task<void> Group::drop_rescued(const Context& context, const std::string& store,
                               const std::string& name) {
  GODWIT_CO_TRY(Store * keeper, impl_->router.named(store));
  co_return co_await replication::drop_rescued(context, *keeper, name);
}

Task<std::vector<journal::DeadLetter>> Group::dead_letters(const std::string& name,
                                                           const std::string& start_after,
                                                           std::size_t most) {
  return impl_->engine.journal.dead_letters(name, start_after, most);
}

Result<void> Group::redrive(const std::string& name, const std::string& key) {
  auto* queue = impl_->engine.journal.target(name);
  if (queue == nullptr) return unknown_target(name);
  queue->redrive(key);
  return {};
}

Result<void> Group::add_merger(const std::string& name, Merger merger) {
  return impl_->engine.mergers.add(name, std::move(merger));
}

Task<MoveReport> Group::move_primary(const Context& context, const MoveOptions& options) {
  return impl_->mover.move(context, options);
}

const std::string& Group::primary() const { return impl_->engine.config.primary; }
const std::string& Group::primary_region() const { return impl_->engine.config.primary_region; }
std::uint32_t Group::epoch() const { return impl_->engine.epoch; }
Health Group::primary_health() const { return impl_->engine.primary_health.health(); }
std::size_t Group::unsettled() const { return impl_->engine.journal.unsettled().size(); }
std::size_t Group::being_written() const { return impl_->engine.being_written.size(); }
const std::optional<Refusal>& Group::refusal() const { return impl_->engine.refusal; }
const std::optional<FailoverHold>& Group::failover_hold() const {
  return impl_->engine.failover_hold;
}
Task<void> Group::pause_failover(const Context& context) { return impl_->watch.pause(context); }
Task<void> Group::resume_failover(const Context& context) { return impl_->watch.resume(context); }
bool Group::failover_is_paused() const { return impl_->engine.failover_is_paused; }

Result<void> Group::compare_anew(const std::string& name) {
  auto* queue = impl_->engine.journal.target(name);
  if (queue == nullptr) return unknown_target(name);
  if (impl_->engine.deposed.contains(name)) {
    // Its tasks tell what was removed since it was lost: without them it would come back.
    return fail(Code::precondition_failed,
                "'" + name + "' is being compared, for it may hold what nobody else has");
  }
  impl_->engine.compare_anew(*queue);
  return {};
}

std::vector<TargetStatus> Group::status() const {
  std::vector<TargetStatus> all;
  for (const auto& [name, target] : impl_->engine.targets) {
    TargetStatus status{.name = name,
                        .region = target->config.region,
                        .health = target->detector.health(),
                        .state = target->state,
                        .why_failed = target->why_failed,
                        .last_error = target->last_error,
                        .counts = target->counts,
                        .counted_since = target->counted_since,
                        .unreadable = count_sought(impl_->engine.suspects, name),
                        .last_comparison = target->last_comparison,
                        .lag = impl_->engine.lag_of(name),
                        .round_trip = target->round_trip.smoothed(),
                        .workers = target->workers,
                        .active = target->active};
    if (const auto backlog = impl_->engine.journal.backlog(name)) {
      status.tasks = backlog->tasks;
      status.bytes = backlog->bytes;
      status.dead_letters = backlog->dead;
      status.in_doubt = backlog->in_doubt;
      status.caught_up = backlog->caught_up();
      status.is_full = target->full_until && backlog->tasks > 0;
    }
    all.push_back(std::move(status));
  }
  return all;
}

asio::awaitable<std::vector<StoreProbe>> Group::probe(const Context& context) {
  co_return co_await probe_stores(context, impl_->engine);
}

ReplicationMetrics Group::metrics() const {
  const Engine& engine = impl_->engine;
  ReplicationMetrics metrics = make_metrics(engine.counts, status(), engine.world.mono_now());
  metrics.journal_payload = engine.journal.payloads().bytes();
  metrics.payloads_left_out = engine.journal.payloads().left_out();
  return metrics;
}
Events& Group::events() { return impl_->engine.events; }

Task<void> Group::close() {
  Engine& engine = impl_->engine;
  co_await impl_->watch.stop();
  co_await impl_->background.stop();
  co_await engine.drafts.stop();
  // It changes nothing for this node if nobody hears it.
  (void)co_await release_primary(Context(engine.world), engine);
  auto first = co_await engine.journal.close();
  if (first) first = co_await engine.markers.close();
  for (Store* store : all_stores(engine)) {
    auto closed = co_await store->close();
    if (first && !closed) first = std::move(closed);
  }
  co_return first;
}

}  // namespace godwit::replication
