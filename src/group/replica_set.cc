#include "group/replica_set.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/suggest.h"
#include "store/apart.h"
#include "store/layers/metered.h"

namespace godwit::group {
namespace {

/// Checks that two stores do not have equal or nested locations.
Result<void> check_no_overlap(const ReplicaStore& added, const std::string& other_name,
                              const Store& other) {
  auto apart = check_apart(added.store->identity(), other.identity());
  if (apart) return {};
  const std::string names = fmt::format("'{}' and '{}'", other_name, added.name);
  return fail(std::move(apart).error().with_context(names));
}

Result<void> check_metadata(const ReplicaStore& added) {
  if (added.store->capabilities().user_metadata) return {};
  return fail(Code::invalid_argument, added.name + ": the store does not support object metadata");
}

/// Returns true if `member` may have missed deletes, as another replica kept no tombstones for it.
bool was_forgotten(const Member& member, const std::vector<Member*>& members) {
  const catalog::ReplicaId id = member.replica->self().id;
  return std::ranges::any_of(members, [&](const Member* other) {
    const catalog::ReplicaState& state = other->replica->self();
    return other != &member && state.may_vote && !state.read_by.contains(id);
  });
}

/// Returns the URL of the node of `store`: empty for this node, and nullopt for an unknown store.
std::optional<std::string_view> node_url_of(const ReplicaSet& replicas, const std::string& store) {
  for (const replica::RemoteReplica* const remote : replicas.options().remote) {
    if (remote->name() == store) return remote->node_url();
  }
  if (std::ranges::count(replicas.members(), store, &Member::name) > 0) return "";
  return std::nullopt;
}

auto is_follower_of(const Member& member, const replica::Peer& peer) {
  return [&member, &peer](const Follower& follower) {
    return &follower.member() == &member && &follower.peer() == &peer;
  };
}

}  // namespace

ReplicaSet::ReplicaSet(World& world, kv::Engine& engine, GroupOptions options, Events& events,
                       BusyTime& copy_time, RecordJournal& journal)
    : world_(world),
      engine_(engine),
      options_(std::move(options)),
      events_(events),
      copy_time_(copy_time),
      journal_(journal),
      clock_(options_.max_clock_drift, {}),
      roles_{.has_primary = options_.topology == Topology::primary_replica,
             .primary = options_.primary} {}

Task<void> ReplicaSet::open(std::vector<ReplicaStore> stores) {
  for (std::size_t i = 0; i < stores.size(); ++i) {
    GODWIT_CO_CHECK(check_metadata(stores[i]));
    for (std::size_t j = 0; j < i; ++j) {
      GODWIT_CO_CHECK(check_no_overlap(stores[i], stores[j].name, *stores[j].store));
    }
  }
  LastMarkers::Options markers{.directory = options_.data_dir,
                               .group = options_.group,
                               .late_write_window = options_.late_write_window};
  GODWIT_CO_TRY(markers_, co_await LastMarkers::open(world_, std::move(markers)));
  for (ReplicaStore& store : stores) {
    GODWIT_CO_TRY(Member* const member, co_await open_member(std::move(store)));
    member->is_removed = false;
  }
  connect_members();
  co_return Result<void>();
}

/// Opens a store's replica. The Member has `is_removed` set until the caller adds it to the group.
Task<Member*> ReplicaSet::open_member(ReplicaStore store) {
  replica::ReplicaOptions options{
      .group = options_.stored_group(),
      .name = store.name,
      .region = store.region,
      .directory = catalog_directory(options_.data_dir, options_.group, store.name),
      .state_directory = options_.data_dir,
      .part_size = options_.part_size,
      .mode = options_.mode,
      .undoes_refused_writes = options_.undoes_refused_writes(),
      .replays_diverged_writes = options_.diverged_writes == DivergedWrites::replay,
      .policy = options_.policy,
      .merger = options_.merger,
      .late_write_window = options_.late_write_window,
      .max_clock_drift = options_.max_clock_drift,
      .probe_timeout = options_.health_check_timeout,
      .detection = options_.detection,
      .keep_versions = options_.keep_versions,
      .scrub_interval = options_.scrub_interval,
      .is_configured_primary = store.name == options_.configured_primary,
      .is_shared = options_.is_shared,
      .remembers_state = options_.remembers_state,
      .uses_dumps = options_.uses_dumps,
      .stored_name = options_.names.stored(store.name),
      .body_space = &body_space_};
  const replica::NodeResources shared{engine_, *markers_, clock_, roles_, failures_};
  auto progress = std::make_unique<ProgressMeter>(world_);
  store.store = with_meter(std::move(store.store), *progress);
  auto replica =
      co_await replica::Replica::open(world_, shared, std::move(store.store), std::move(options));
  if (!replica) co_return fail(std::move(replica).error().with_context(store.name));
  (*replica)->applier().bandwidth().set(role_of(store.name).bandwidth);
  (*replica)->catalog().watch_records([this](const std::optional<std::string>& key) {
    key ? journal_.add(*key) : journal_.restart();
  });
  all_members_.push_back({.progress = std::move(progress),
                          .replica = *std::move(replica),
                          .body_space = &body_space_,
                          .part_size = options_.part_size,
                          .limits = role_of(store.name).limits,
                          .is_removed = true,
                          .counted_since = world_.wall_now()});
  Member& member = all_members_.back();
  member.idle = IdleTracker(member.replica->store().capabilities());
  member.catch_up = std::make_unique<CatchUp>(world_, *this, member);
  co_return &member;
}

Task<void> ReplicaSet::close() {
  for (Member& member : all_members_) co_await member.replica->stop();
  Result<void> result;  // the first error
  for (Member& member : all_members_) {
    auto closed = co_await member.replica->close();
    if (result) result = std::move(closed);
  }
  members_.clear();
  all_members_.clear();
  if (result && markers_) result = co_await markers_->close();
  co_return result;
}

Task<Member*> ReplicaSet::add(const Context& context, ReplicaStore store, TargetRole role) {
  const std::string name = store.name;
  if (peer(name) != nullptr) {
    co_return fail(Code::invalid_argument, fmt::format("'{}' is already in the group", name));
  }
  GODWIT_CO_CHECK(check_metadata(store));
  for (Member* const other : members_) {
    GODWIT_CO_CHECK(check_no_overlap(store, other->name(), other->replica->store()));
  }
  const auto former = std::ranges::find(all_members_, name, &Member::name);
  Member* member = former == all_members_.end() ? nullptr : &*former;
  if (member == nullptr) {
    GODWIT_CO_TRY(member, co_await open_member(std::move(store)));
  } else {
    const bool is_same = member->replica->store().identity().url == store.store->identity().url;
    failures_.report({"close the store", name}, co_await store.store->close());
    if (!is_same) {
      co_return fail(
          Error(Code::precondition_failed,
                fmt::format("'{}' was previously used with a different URL", name))
              .with_hint("choose another name, or add the target to the config and restart"));
    }
  }
  // The store may have been changed or replaced while it was outside the group.
  GODWIT_CO_CHECK(co_await member->replica->trust().forget_contents());
  // Reject a store whose `.godwit/group` names another group. Unreachable stores are checked later.
  const auto marker = co_await member->replica->trust().is_outdated(context);
  if (!marker && marker.error().code() == Code::precondition_failed) {
    co_return std::unexpected(marker.error());
  }
  has_forgotten_ = false;
  GODWIT_CO_CHECK(co_await forget_former_peers());
  set_role(name, role);
  member->health = {};
  member->is_removed = false;
  member->replica->report_failure();
  connect_members();
  co_return member;
}

Task<void> ReplicaSet::remove(const std::string& store) {
  GODWIT_CO_TRY(Member* const member, find(store));
  member->is_removed = true;
  connect_members();
  GODWIT_CO_CHECK(co_await forget_disk(*member));  // the store may be added again on a new disk
  has_forgotten_ = false;
  co_return co_await forget_former_peers();
}

Task<void> ReplicaSet::forget_disk(Member& member) {
  if (MountPoint* const mount = member.replica->store().mount_point()) mount->bind("");
  if (!markers_->of(member.name())) co_return Result<void>();
  co_return co_await markers_->move(member.name(), "");
}

void ReplicaSet::set_role(const std::string& store, const TargetRole& role) {
  options_.roles[store] = role;
  const auto member = std::ranges::find(all_members_, store, &Member::name);
  if (member == all_members_.end()) return;
  member->limits = role.limits;
  member->replica->applier().bandwidth().set(role.bandwidth);
  for (Follower* const follower : followers_of(*member)) follower->wake();
}

void ReplicaSet::add_remote(replica::RemoteReplica& remote, TargetRole role) {
  options_.roles[remote.name()] = std::move(role);
  options_.remote.push_back(&remote);

  connect_members();
}

void ReplicaSet::remove_remote(replica::RemoteReplica& remote) {
  std::erase(options_.remote, &remote);
  removed_remote_.push_back(&remote);

  has_forgotten_ = false;
  connect_members();
}

replica::Peer* ReplicaSet::peer(const std::string& store) const {
  const std::vector<replica::Peer*> all = peers();
  const auto found = std::ranges::find(all, store, &replica::Peer::name);
  return found == all.end() ? nullptr : *found;
}

bool are_siblings(const ReplicaSet& replicas, const std::string& store, const std::string& other) {
  if (replicas.options().remote.empty() || store == other) return false;
  const std::optional<std::string_view> node = node_url_of(replicas, store);
  return node && node == node_url_of(replicas, other);
}

bool may_acknowledge(const ReplicaSet& replicas, const std::string& store,
                     const std::string& writer, Mode mode) {
  if (store == writer) return false;
  // Read and write quorums must count the same stores, wherever those are.
  if (mode == Mode::sync || replicas.options().topology == Topology::leaderless) return true;
  return !replicas.role_of(store).is_read_replica && !are_siblings(replicas, store, writer);
}

bool is_awaited(const ReplicaSet& replicas, const replica::Peer& peer) {
  return peer.self().id == 0 && replicas.roster().of(peer.name()).standing == Standing::joining;
}

/// Rebuilds the list of local replicas (members), and makes each replicate from all other replicas.
void ReplicaSet::connect_members() {
  members_.clear();
  for (Member& member : all_members_) {
    if (!member.is_removed) members_.push_back(&member);
  }
  // Removed stores get followers too, because a call in flight may pair one with a new store.
  std::vector<replica::Peer*> sources;
  for (Member& member : all_members_) sources.push_back(member.replica.get());
  std::ranges::copy(options_.remote, std::back_inserter(sources));
  for (Member& member : all_members_) {
    for (replica::Peer* const peer : sources) {
      if (peer == member.replica.get()) continue;
      if (std::ranges::any_of(all_followers_, is_follower_of(member, *peer))) continue;
      all_followers_.emplace_back(world_, member, *peer, events_, failures_, copy_time_, arbiter_);
    }
  }
  followers_.clear();
  for (Member* const member : members_) {
    std::vector<replica::Peer*> others = peers();
    std::erase(others, member->replica.get());
    for (replica::Peer* const peer : others) followers_.push_back(&follower(*member, *peer));
    member->replica->set_peers(std::move(others));
  }
  for (Follower& follower : all_followers_) {
    const bool is_retired = std::ranges::find(followers_, &follower) == followers_.end();
    follower.set_retired(is_retired);
  }
}

void ReplicaSet::start_followers(TaskGroup& tasks, const Context& context) {
  while (started_followers_ < all_followers_.size()) {
    tasks.spawn(all_followers_[started_followers_++].run(context));
  }
}

void ReplicaSet::wake_followers() {
  for (Member& member : all_members_) member.replica->wake();
  for (replica::Peer* const peer : options_.remote) peer->wake();
  for (replica::Peer* const peer : removed_remote_) peer->wake();
}

Task<void> ReplicaSet::forget_former_peers() {
  const auto has_id = [](const replica::Peer* peer) { return peer->self().id != 0; };
  if (has_forgotten_ || !std::ranges::all_of(options_.remote, has_id)) co_return Result<void>();
  has_forgotten_ = true;
  const std::vector<Member*> members = members_;
  // Among several nodes, this check can follow a renewal of the IDs, and the standings replace it.
  const bool has_standings = roles_.has_primary && !options_.remote.empty();
  for (Member* const member : members) {
    Result<void> result;
    if (!has_standings && was_forgotten(*member, members_))
      result = co_await member->replica->trust().stop_voting();
    if (result) result = co_await member->replica->applier().forget_former_peers();
    if (result) continue;
    has_forgotten_ = false;  // the next call tries again
    co_return result;
  }
  co_return Result<void>();
}

asio::awaitable<void> renew_ids(const ReplicaSet& replicas, replica::Outdated outdated,
                                const Member* except) {
  // NOLINTNEXTLINE(performance-unnecessary-copy-*): the members can change during a wait.
  const std::vector<Member*> members = replicas.members();
  for (Member* const member : members) {
    if (member == except) continue;
    replicas.failures().report({"renew the replica ID", member->name()},
                               co_await member->replica->trust().renew(outdated));
    // The replica serves no request until its next health check, so start that check now.
    member->replica->report_failure();
  }
}

void ReplicaSet::set_roles(const replica::Roles& roles) {
  GODWIT_ASSERT(roles.is_known);
  GODWIT_ASSERT(roles.epoch >= roles_.epoch);
  GODWIT_ASSERT(roles.epoch > roles_.epoch || roles.primary == roles_.primary || !roles_.is_known);
  if (roles.epoch != roles_.epoch) journal_.restart();
  const auto former = find(roles_.primary);
  if (former && roles_.primary != roles.primary) (*former)->replica->record_demotion();
  const replica::Roles before = std::exchange(roles_, roles);
  if (before.epoch != roles.epoch) {
    for (Member& member : all_members_) member.donors.clear();
    for (Member* const member : members_) member->replica->wake();
  } else if (before.is_known && before.cut_followers == roles.cut_followers) {
    return;
  }
  for (Follower* const follower : followers_) follower->wake();
}

TargetRole ReplicaSet::role_of(const std::string& store) const {
  const auto found = options_.roles.find(store);
  return found == options_.roles.end() ? TargetRole() : found->second;
}

std::vector<Member*> ReplicaSet::nearest(const std::string& region) const {
  std::vector<Member*> order = members_;
  const std::string& preferred = region.empty() ? options_.region : region;
  // Outside multi_primary a write can go to any store, so one failure ranks a store last.
  const bool writes_stay_in_region = options_.topology == Topology::multi_primary;
  const auto comes_last = [writes_stay_in_region](const Member& member) {
    const Health health = member.health.health();
    if (health == Health::unhealthy) return true;
    if (writes_stay_in_region) return false;
    return health == Health::degraded || member.replica->readiness().has_failed ||
           member.is_paused();
  };
  std::ranges::stable_sort(order, {}, [&](const Member* member) {
    return std::tuple(comes_last(*member), role_of(member->name()).is_read_replica,
                      member->replica->region() != preferred);
  });
  return order;
}

Member& ReplicaSet::home() const {
  const auto primary = find(roles_.primary);
  return primary ? **primary : *nearest("").front();
}

Result<Member*> ReplicaSet::find(const std::string& store) const {
  const auto found = std::ranges::find(members_, store, &Member::name);
  if (found != members_.end()) return *found;
  if (std::ranges::find(options_.remote, store, &replica::Peer::name) != options_.remote.end()) {
    return fail(Code::not_found, fmt::format("another node serves the store '{}'", store));
  }
  std::vector<std::string> names;
  for (const replica::Peer* const peer : peers()) names.push_back(peer->name());
  return fail(Error(Code::not_found, fmt::format("the group has no store '{}'", store))
                  .with_hint(suggest(store, names)));
}

std::vector<replica::Peer*> ReplicaSet::peers() const {
  std::vector<replica::Peer*> all;
  for (Member* const member : members_) all.push_back(member->replica.get());
  std::ranges::copy(options_.remote, std::back_inserter(all));
  return all;
}

std::vector<replica::Peer*> ReplicaSet::remote_peers() const {
  std::vector<replica::Peer*> peers(options_.remote.begin(), options_.remote.end());
  std::ranges::stable_partition(
      peers, [](const auto* peer) { return peer->last_error().empty() && peer->self().may_vote; });
  return peers;
}

Result<ReplicaSet::Pair> ReplicaSet::pair_of(const std::string& target) const {
  if (target == roles_.primary) {
    return fail(Code::not_found, fmt::format("'{}' is the primary, not a target", target));
  }
  const auto member = find(target);
  const std::vector<replica::Peer*> all = peers();
  if (!member && std::ranges::find(all, target, &replica::Peer::name) != all.end()) {
    return fail(Code::precondition_failed, member.error().message());
  }
  if (!member) return std::unexpected(member.error());
  for (replica::Peer* const peer : all) {
    const bool is_source =
        roles_.has_primary ? peer->name() == roles_.primary : peer->name() != target;
    if (is_source) return Pair{*peer, **member};
  }
  return fail(Code::unavailable, fmt::format("there is no store to compare '{}' with", target));
}

std::vector<Follower*> ReplicaSet::followers_of(const Member& member) const {
  std::vector<Follower*> found = followers_;
  std::erase_if(found, [&](const Follower* follower) { return &follower->member() != &member; });
  return found;
}

Follower& ReplicaSet::follower(const Member& member, const replica::Peer& peer) {
  const auto found = std::ranges::find_if(all_followers_, is_follower_of(member, peer));
  GODWIT_ASSERT(found != all_followers_.end());
  return *found;
}

bool ReplicaSet::is_unavailable(const replica::Peer& peer) const {
  if (peer.self().is_paused || !peer.last_error().empty()) return true;
  const auto remote = std::ranges::find(options_.remote, &peer);
  Health health = Health::unhealthy;  // the default applies to a store that was just removed
  if (remote != options_.remote.end()) health = (*remote)->report().health;
  if (const auto member = find(peer.name())) health = (*member)->health.health();
  return health == Health::degraded || health == Health::unhealthy;
}

Result<void> ReplicaSet::check_membership() const {
  std::size_t rejections = 0;
  std::optional<Error> reason;
  for (const replica::RemoteReplica* const remote : options_.remote) {
    const std::optional<Error>& refusal = remote->refusal();
    if (!refusal) continue;
    // One report of a second process under this node's name is enough, so count it as a majority.
    const bool is_duplicate = refusal->code() == Code::precondition_failed;
    rejections += is_duplicate ? size() : 1;
    if (!reason || is_duplicate) reason = Error(*refusal).with_context(remote->name());
  }
  if (2 * rejections < size() || !reason) return {};
  return fail(Error(Code::unavailable, reason->message())
                  .caused_by(*reason)
                  .with(Retry::never)
                  .with_hint(reason->hint()));
}

}  // namespace godwit::group
