#include "group/group.h"

#include <algorithm>
#include <utility>

#include "base/suggest.h"
#include "group/store_check.h"
#include "replica/restored.h"
#include "store/apart.h"

namespace godwit::group {
namespace {

/// Checks that two stores do not have equal or nested locations.
Result<void> check_no_overlap(const ReplicaStore& one, const std::string& name,
                              const Store& other) {
  auto apart = check_apart(one.store->identity(), other.identity());
  if (apart) return {};
  return fail(std::move(apart).error().with_context("'" + name + "' and '" + one.name + "'"));
}

Result<void> check_metadata(const ReplicaStore& one) {
  if (one.store->capabilities().user_metadata) return {};
  return fail(Code::invalid_argument, one.name + ": the store does not support object metadata");
}

Result<void> check_stores(const std::vector<ReplicaStore>& stores) {
  for (std::size_t i = 0; i < stores.size(); ++i) {
    GODWIT_CHECK(check_metadata(stores[i]));
    for (std::size_t j = 0; j < i; ++j) {
      GODWIT_CHECK(check_no_overlap(stores[i], stores[j].name, *stores[j].store));
    }
  }
  return {};
}

asio::awaitable<void> note_if_outdated(const Context& context, Member& member,
                                       std::vector<Member*>& stores) {
  const auto is_outdated = co_await member.replica->verifier().is_outdated(context);
  if (is_outdated.value_or(false)) stores.push_back(&member);
}

}  // namespace

Group::Group(World& world, kv::Engine& engine, GroupOptions options)
    : world_(world),
      engine_(engine),
      options_(std::move(options)),
      clock_(options_.max_clock_drift, {}),
      events_(world),
      watch_(events_),
      roles_{.has_primary = options_.topology == Topology::primary_replica,
             .primary = options_.primary},
      turns_(world),
      tasks_(world.executor()) {}

Group::~Group() = default;

Task<std::unique_ptr<Group>> Group::open(const Context& context, kv::Engine& engine,
                                         GroupOptions options, std::vector<ReplicaStore> stores) {
  World& world = context.world();
  GODWIT_CO_CHECK(check_stores(stores));
  auto group = std::unique_ptr<Group>(new Group(world, engine, std::move(options)));
  const GroupOptions& how = group->options_;
  LastMarkers::Options markers{
      .directory = how.data_dir, .group = how.group, .late_write_window = how.late_write_window};
  GODWIT_CO_TRY(group->markers_, co_await LastMarkers::open(world, std::move(markers)));
  for (ReplicaStore& store : stores) {
    auto member = co_await group->open_member(std::move(store));
    if (!member) {
      (void)co_await group->close();
      co_return std::unexpected(std::move(member).error());
    }
    (*member)->is_removed = false;
  }
  group->connect_members();
  auto started = co_await group->start(context);
  if (started) co_return group;
  (void)co_await group->close();
  co_return std::unexpected(std::move(started).error());
}

/// Opens a store's replica. The Member starts as removed, until the caller connects it.
Task<Member*> Group::open_member(ReplicaStore store) {
  replica::ReplicaOptions options{
      .group = options_.group,
      .name = store.name,
      .region = store.region,
      .directory = options_.data_dir + "/catalog-" + options_.group + "-" + store.name,
      .state_directory = options_.data_dir,
      .part_size = options_.part_size,
      .policy = options_.policy,
      .joiner = options_.joiner,
      .late_write_window = options_.late_write_window,
      .probe_timeout = options_.health_check_timeout,
      .detection = options_.detection,
      .keep_versions = options_.keep_versions};
  const replica::Shared shared{engine_, *markers_, clock_, roles_};
  auto replica =
      co_await replica::Replica::open(world_, shared, std::move(store.store), std::move(options));
  if (!replica) co_return fail(std::move(replica).error().with_context(store.name));
  all_members_.push_back({.replica = *std::move(replica),
                          .part_size = options_.part_size,
                          .limits = role_of(store.name).limits,
                          .is_removed = true,
                          .counted_since = world_.wall_now()});
  co_return &all_members_.back();
}

Context Group::background() const {
  return Context(world_).with_cancel(stopped_.token()).with_request_id("replication");
}

Task<void> Group::add(const Context& context, ReplicaStore store, TargetRole role) {
  const std::string name = store.name;
  if (find(name)) co_return fail(Code::invalid_argument, "'" + name + "' is already in the group");
  GODWIT_CO_CHECK(check_metadata(store));
  for (Member* const each : members_) {
    GODWIT_CO_CHECK(check_no_overlap(store, each->name(), each->replica->store()));
  }
  const auto former = std::ranges::find(all_members_, name, &Member::name);
  Member* member = former == all_members_.end() ? nullptr : &*former;
  if (member == nullptr) {
    GODWIT_CO_TRY(member, co_await open_member(std::move(store)));
    tasks_.spawn(maintenance_loop(background(), *member));
  } else {
    const bool is_same = member->replica->store().identity().url == store.store->identity().url;
    (void)co_await store.store->close();
    if (!is_same) {
      co_return fail(
          Error(Code::precondition_failed,
                "'" + name + "' was previously used with a different URL")
              .with_hint("choose another name, or add the target to the config and restart"));
    }
  }
  // An unreachable store is checked later.
  const auto own = co_await member->replica->verifier().is_outdated(context);
  if (!own && own.error().code() == Code::precondition_failed) co_return fail(Error(own.error()));
  has_forgotten_ = false;
  GODWIT_CO_CHECK(co_await forget_others());
  options_.roles[name] = role;
  member->limits = role.limits;
  member->health = {};
  member->is_removed = false;
  member->replica->note_failure();
  const std::size_t running = all_followers_.size();
  connect_members();
  for (std::size_t i = running; i < all_followers_.size(); ++i) {
    tasks_.spawn(all_followers_[i].run(background()));
  }
  co_return Result<void>();
}

Task<void> Group::remove(const std::string& store) {
  GODWIT_CO_TRY(Member* const member, find(store));
  member->is_removed = true;
  connect_members();
  // Forget the location, because the store may be added again on a new disk.
  if (MountPoint* const mount = member->replica->store().mount_point()) mount->bind("");
  if (markers_->of(store)) GODWIT_CO_CHECK(co_await markers_->move(store, ""));
  has_forgotten_ = false;
  co_return co_await forget_others();
}

Result<void> Group::set_workers(const std::string& store, std::size_t workers) {
  GODWIT_TRY(Member* const member, find(store));
  member->limits.workers = workers;
  for (Follower* const follower : followers_) follower->wake();
  return {};
}

/// Makes the catalogs forget peers that left the group. A returning store may hold objects that
/// were deleted while it was away, so its feed must be read from the start.
Task<void> Group::forget_others() {
  const auto is_known = [](const replica::Peer* each) { return each->self().id != 0; };
  if (has_forgotten_ || !std::ranges::all_of(options_.remote, is_known)) co_return Result<void>();
  has_forgotten_ = true;
  const std::vector<Member*> members = members_;
  for (Member* const member : members) {
    if (was_unreachable(*member))
      GODWIT_CO_CHECK(co_await member->replica->verifier().stop_voting());
    GODWIT_CO_CHECK(co_await member->replica->applier().forget_former_peers());
  }
  co_return Result<void>();
}

/// Returns true if another member has forgotten `member`, which may then have missed deletes.
bool Group::was_unreachable(const Member& member) const {
  const catalog::ReplicaId id = member.replica->self().id;
  return std::ranges::any_of(members_, [&](const auto& each) {
    const catalog::ReplicaState& self = each->replica->self();
    return each != &member && self.may_vote && !self.read_by.contains(id);
  });
}

/// Rebuilds the list of members, and gives each member a follower for every other replica.
void Group::connect_members() {
  members_.clear();
  for (Member& each : all_members_) {
    if (!each.is_removed) members_.push_back(&each);
  }
  followers_.clear();
  for (Member* const member : members_) {
    std::vector<replica::Peer*> others = peers();
    std::erase(others, member->replica.get());
    for (replica::Peer* const peer : others) {
      const auto found = std::ranges::find_if(all_followers_, [&](const Follower& each) {
        return &each.member() == member && &each.peer() == peer;
      });
      followers_.push_back(
          found != all_followers_.end()
              ? &*found
              : &all_followers_.emplace_back(world_, *member, *peer, events_, counts_.moving));
    }
    member->replica->set_peers(std::move(others));
  }
  for (Follower& each : all_followers_) {
    const bool is_retired = std::ranges::find(followers_, &each) == followers_.end();
    if (is_retired != each.is_retired()) each.set_retired(is_retired);
  }
}

Task<void> Group::start(const Context& opening) {
  std::optional<std::vector<Member*>> marked;
  if (options_.other_process_timeout > Duration::zero()) {
    marked = co_await marked_by_others(opening);
    if (!marked->empty()) GODWIT_CO_CHECK(co_await take_over(opening, *marked));
  }
  GODWIT_CO_CHECK(co_await forget_others());
  const Context context = background();
  for (Follower* const follower : followers_) tasks_.spawn(follower->run(context));
  tasks_.spawn(verify_catalogs(context, std::move(marked)));
  tasks_.spawn(watch(context));
  tasks_.spawn(drop_old_conflicts(context));
  tasks_.spawn(watch_conflicts(context));
  tasks_.spawn(expire_versions(context));
  co_return Result<void>();
}

/// Returns the stores whose marker is newer than this `data_dir` knows, either because `data_dir`
/// is new or restored, or because another process serves them. Queries all stores concurrently.
asio::awaitable<std::vector<Member*>> Group::marked_by_others(const Context& context) {
  std::vector<Member*> marked;
  TaskGroup looks(world_.executor());
  for (Member* const member : members_) looks.spawn(note_if_outdated(context, *member, marked));
  co_await looks.join();
  co_return marked;
}

/// Takes over `stores` from the process that marked them. Fails if that process is still running.
Task<void> Group::take_over(const Context& context, const std::vector<Member*>& stores) const {
  const Duration patience = options_.other_process_timeout;
  if (options_.on_wait) options_.on_wait(patience);
  std::vector<Store*> asked;
  for (const Member* const each : stores) asked.push_back(&each->replica->store());
  GODWIT_CO_TRY(const bool is_taken, co_await is_served(context, asked, patience));
  if (is_taken) {
    co_return fail(
        Error(Code::precondition_failed, "the group is served by another node")
            .with_hint(
                "only one process serves a store: send requests to that process (such as `godwit "
                "run`), or stop it first"));
  }
  // If a claim fails, the store is marked after its comparison.
  const Context patient = context.with_timeout(options_.health_check_timeout);
  for (const Member* const each : stores) (void)co_await each->replica->verifier().claim(patient);
  co_return Result<void>();
}

/// Checks at startup whether the catalogs are outdated. A restored `data_dir` has old catalogs of
/// all stores, and any one store may reveal that, so no store accepts writes until all have been
/// checked. If the stores were restored too, only other nodes can detect it. `marked` is the result
/// of `marked_by_others`, if already known.
asio::awaitable<void> Group::verify_catalogs(Context context,
                                             std::optional<std::vector<Member*>> marked) {
  const std::vector<Member*> members = members_;
  std::vector<const replica::Peer*> own;
  for (Member* const member : members) own.push_back(member->replica.get());
  if (!marked) marked = co_await marked_by_others(context);
  const Context patient = context.with_timeout(options_.health_check_timeout);
  const std::optional<bool> was_restored =
      co_await replica::was_restored_from_backup(patient, own, options_.remote);
  const bool is_outdated = !marked->empty() || was_restored.value_or(false);
  if (is_outdated) co_await renew_all(nullptr, replica::Outdated::yes);
  // Keep voting, or after a full restart the first node would have to wait for all other nodes.
  const bool is_unsure = !is_outdated && !was_restored;
  if (is_unsure) co_await renew_all(nullptr, replica::Outdated::maybe);
  for (Member* const member : members) tasks_.spawn(maintenance_loop(context, *member));
}

/// Gives every member a new replica ID, except `renewed`, which already has one.
asio::awaitable<void> Group::renew_all(const Member* renewed, replica::Outdated outdated) {
  const std::vector<Member*> members = members_;
  for (Member* const member : members) {
    if (member != renewed) (void)co_await member->replica->verifier().renew(outdated);
  }
}

asio::awaitable<void> Group::finish_copies(const Context& context) {
  for (Member* const member : members_) member->is_stopping = true;
  const auto is_busy = [](const auto& each) {
    const replica::ReplicaStatus status = each->replica->status();
    return status.pending.size() > status.in_doubt;
  };
  const Context patient = context.with_timeout(std::chrono::seconds(2));
  while (true) {
    const auto slept = co_await patient.sleep(std::chrono::milliseconds(20));
    if (!slept || std::ranges::none_of(members_, is_busy)) co_return;
  }
}

Task<void> Group::close() {
  stopped_.cancel();
  for (Member& member : all_members_) member.replica->wake();
  for (replica::Peer* const peer : options_.remote) peer->wake();
  co_await tasks_.join();
  for (Member& member : all_members_) co_await member.replica->stop();
  Result<void> first;
  for (Member& member : all_members_) {
    auto closed = co_await member.replica->close();
    if (first) first = std::move(closed);
  }
  members_.clear();
  all_members_.clear();
  if (first && markers_) first = co_await markers_->close();
  co_return first;
}

std::vector<replica::Peer*> Group::peers() const {
  std::vector<replica::Peer*> all;
  for (Member* const member : members_) all.push_back(member->replica.get());
  std::ranges::copy(options_.remote, std::back_inserter(all));
  return all;
}

void Group::set_primary(const std::string& store, std::uint32_t epoch) {
  const auto former = find(roles_.primary);
  if (former && roles_.primary != store) (*former)->replica->importer().record_demotion();
  roles_.primary = store;
  roles_.epoch = epoch;
}

Member& Group::home() const {
  const auto primary = find(roles_.primary);
  return primary ? **primary : *nearest("").front();
}

Result<Group::Pair> Group::pair_of(const std::string& target) const {
  if (target == roles_.primary) {
    return fail(Code::not_found, "'" + target + "' is the primary, not a target");
  }
  const auto member = find(target);
  const std::vector<replica::Peer*> all = peers();
  if (!member && std::ranges::find(all, target, &replica::Peer::name) != all.end()) {
    return fail(Error(Code::precondition_failed, member.error().message())
                    .with_hint(member.error().hint()));
  }
  if (!member) return std::unexpected(member.error());
  for (replica::Peer* const each : all) {
    const bool is_source =
        roles_.has_primary ? each->name() == roles_.primary : each->name() != target;
    if (is_source) return Pair{*each, **member};
  }
  return fail(Code::unavailable, "there is no store to compare '" + target + "' with");
}

TargetRole Group::role_of(const std::string& store) const {
  const auto found = options_.roles.find(store);
  return found == options_.roles.end() ? TargetRole() : found->second;
}

Result<void> Group::check_membership() const {
  std::size_t differ = 0;
  std::optional<Error> why;
  for (const replica::RemoteReplica* const each : options_.remote) {
    const std::optional<Error>& refusal = each->refusal();
    if (!refusal) continue;
    const bool is_duplicate = refusal->code() == Code::precondition_failed;
    differ += is_duplicate ? members_.size() + options_.remote.size() : 1;
    if (!why || is_duplicate) why = Error(*refusal).with_context(each->name());
  }
  if (2 * differ < members_.size() + options_.remote.size() || !why) return {};
  return fail(Error(Code::unavailable, why->message()).with(Retry::never).with_hint(why->hint()));
}

Result<Member*> Group::find(const std::string& store) const {
  const auto found =
      std::ranges::find(members_, store, [](const auto& each) { return each->name(); });
  if (found != members_.end()) return *found;
  if (std::ranges::find(options_.remote, store, &replica::Peer::name) != options_.remote.end()) {
    return fail(Error(Code::not_found, "another node serves the store '" + store + "'")
                    .with_hint("send the request to the daemon of " + store));
  }
  std::vector<std::string> names;
  for (const replica::Peer* const each : peers()) names.push_back(each->name());
  return fail(Error(Code::not_found, "the group has no store '" + store + "'")
                  .with_hint(suggest(store, names)));
}

/// Returns the members in order of preference: those in `region` (default: this node's) first, then
/// in config order. Unhealthy members come last.
std::vector<Member*> Group::nearest(const std::string& region) const {
  std::vector<Member*> order = members_;
  const std::string& home = region.empty() ? options_.region : region;
  // If any store may accept any write, move a store to the end after a single failure.
  const bool is_bound = options_.topology == Topology::multi_primary;
  const auto comes_last = [is_bound](const Member& member) {
    const Health health = member.health.health();
    return health == Health::unhealthy ||
           (!is_bound &&
            (health == Health::degraded || member.replica->verifier().has_failed().cancelled() ||
             member.is_paused()));
  };
  std::ranges::stable_sort(order, {}, [&](const Member* each) {
    return std::pair(comes_last(*each), each->replica->region() != home);
  });
  return order;
}

/// Returns the remote replicas, with unreachable and non-voting replicas last.
std::vector<replica::Peer*> Group::remote_peers() const {
  std::vector<replica::Peer*> peers(options_.remote.begin(), options_.remote.end());
  std::ranges::stable_partition(
      peers, [](const auto* each) { return each->trouble().empty() && each->self().may_vote; });
  return peers;
}

}  // namespace godwit::group
