#include "topology/multi_primary.h"

#include <algorithm>
#include <utility>

#include "base/suggest.h"
#include "replica/restored.h"
#include "store/apart.h"
#include "topology/store_check.h"

namespace godwit::topology {
namespace {

/// Each must be a place of its own, and keep what its objects say of themselves.
Result<void> check_stores(const std::vector<ReplicaStore>& stores) {
  for (std::size_t i = 0; i < stores.size(); ++i) {
    const ReplicaStore& one = stores[i];
    if (!one.store->capabilities().user_metadata) {
      return fail(Code::invalid_argument, one.name + ": the store keeps no metadata of objects");
    }
    for (std::size_t j = 0; j < i; ++j) {
      auto apart = check_apart(one.store->identity(), stores[j].store->identity());
      if (apart) continue;
      const std::string both = "'" + stores[j].name + "' and '" + one.name + "'";
      return fail(std::move(apart).error().because_of(both));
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

MultiPrimary::MultiPrimary(World& world, MultiPrimaryOptions options)
    : world_(world),
      options_(std::move(options)),
      clock_(options_.max_clock_drift, {}),
      events_(world),
      watch_(events_),
      turns_(world),
      opened_(world.wall_now()),
      tasks_(world.executor()) {}

MultiPrimary::~MultiPrimary() = default;

Task<std::unique_ptr<MultiPrimary>> MultiPrimary::open(const Context& context, kv::Engine& engine,
                                                       MultiPrimaryOptions options,
                                                       std::vector<ReplicaStore> stores) {
  World& world = context.world();
  GODWIT_CO_CHECK(check_stores(stores));
  auto group = std::unique_ptr<MultiPrimary>(new MultiPrimary(world, std::move(options)));
  const MultiPrimaryOptions& how = group->options_;
  LastMarkers::Options markers{
      .directory = how.data_dir, .group = how.group, .late_write_window = how.late_write_window};
  GODWIT_CO_TRY(group->markers_, co_await LastMarkers::open(world, std::move(markers)));
  const replica::Shared shared{engine, *group->markers_, group->clock_, how.primary};
  for (ReplicaStore& store : stores) {
    replica::ReplicaOptions each{
        .group = how.group,
        .name = store.name,
        .region = store.region,
        .directory = how.data_dir + "/catalog-" + how.group + "-" + store.name,
        .state_directory = how.data_dir,
        .part_size = how.part_size,
        .policy = how.policy,
        .joiner = how.joiner,
        .late_write_window = how.late_write_window,
        .probe_timeout = how.health_check_timeout};
    auto replica =
        co_await replica::Replica::open(world, shared, std::move(store.store), std::move(each));
    if (!replica) {
      (void)co_await group->close();
      co_return fail(std::move(replica).error().because_of(store.name));
    }
    group->members_.push_back(std::make_unique<Member>(
        Member{.replica = *std::move(replica), .part_size = how.part_size}));
  }
  group->connect_members();
  auto started = co_await group->start(context);
  if (started) co_return group;
  (void)co_await group->close();
  co_return std::unexpected(std::move(started).error());
}

/// A store that returns to the group after a while may have what was removed since. So its feed is
/// read from the start then.
Task<void> MultiPrimary::forget_others() {
  const auto is_known = [](const replica::Peer* each) { return each->self().id != 0; };
  if (has_forgotten_ || !std::ranges::all_of(options_.remote, is_known)) co_return Result<void>();
  has_forgotten_ = true;
  for (const auto& member : members_) {
    if (was_away(*member)) GODWIT_CO_CHECK(co_await member->replica->verifier().stop_voting());
    GODWIT_CO_CHECK(co_await member->replica->forget_former_peers());
  }
  co_return Result<void>();
}

/// The others have forgotten it, and so what they have removed meanwhile.
bool MultiPrimary::was_away(const Member& member) const {
  const catalog::ReplicaId id = member.replica->self().id;
  return std::ranges::any_of(members_, [&](const auto& each) {
    const catalog::ReplicaState& self = each->replica->self();
    return each.get() != &member && self.may_vote && !self.read_by.contains(id);
  });
}

/// Each follows all others.
void MultiPrimary::connect_members() {
  for (const auto& member : members_) {
    std::vector<replica::Peer*> others = peers();
    std::erase(others, member->replica.get());
    for (replica::Peer* const peer : others) {
      followers_.push_back(
          std::make_unique<Follower>(world_, *member, *peer, events_, counts_.moving));
    }
    member->replica->set_peers(std::move(others));
  }
}

Task<void> MultiPrimary::start(const Context& opening) {
  std::optional<std::vector<Member*>> marked;
  if (options_.other_process_patience > Duration::zero()) {
    marked = co_await marked_by_others(opening);
    if (!marked->empty()) GODWIT_CO_CHECK(co_await take_over(opening, *marked));
  }
  GODWIT_CO_CHECK(co_await forget_others());
  const Context context =
      Context(world_).with_cancel(stopped_.token()).with_request_id("replication");
  for (const auto& follower : followers_) tasks_.spawn(follower->run(context));
  tasks_.spawn(verify_catalogs(context, std::move(marked)));
  tasks_.spawn(watch(context));
  tasks_.spawn(drop_old_conflicts(context));
  co_return Result<void>();
}

/// The stores whose marker is later than this `data_dir` knows: that is new or was restored, or
/// another process serves them. Asks all at once.
asio::awaitable<std::vector<Member*>> MultiPrimary::marked_by_others(const Context& context) {
  std::vector<Member*> marked;
  TaskGroup looks(world_.executor());
  for (const auto& member : members_) looks.spawn(note_if_outdated(context, *member, marked));
  co_await looks.join();
  co_return marked;
}

/// From the process that has marked these stores, unless it answers.
Task<void> MultiPrimary::take_over(const Context& context,
                                   const std::vector<Member*>& stores) const {
  const Duration patience = options_.other_process_patience;
  if (options_.on_wait) options_.on_wait(patience);
  std::vector<Store*> asked;
  for (const Member* const each : stores) asked.push_back(&each->replica->store());
  GODWIT_CO_TRY(const bool is_taken, co_await is_served(context, asked, patience));
  if (is_taken) {
    co_return fail(Error(Code::precondition_failed, "the group is served by another node")
                       .with_hint("use that one, or stop it first"));
  }
  // One that fails now is marked after its comparison.
  const Context patient = context.with_timeout(options_.health_check_timeout);
  for (const Member* const each : stores) (void)co_await each->replica->verifier().claim(patient);
  co_return Result<void>();
}

/// A `data_dir` that was restored has old catalogs of all stores, and any of the stores may tell:
/// so none takes writes before all have been asked. Where the stores were restored with it only
/// other nodes can tell. `marked`: absent if the stores were not asked yet.
asio::awaitable<void> MultiPrimary::verify_catalogs(Context context,
                                                    std::optional<std::vector<Member*>> marked) {
  std::vector<const replica::Peer*> own;
  for (const auto& member : members_) own.push_back(member->replica.get());
  if (!marked) marked = co_await marked_by_others(context);
  const Context patient = context.with_timeout(options_.health_check_timeout);
  const std::optional<bool> was_restored =
      co_await replica::was_restored_from_backup(patient, own, options_.remote);
  const bool is_outdated = !marked->empty() || was_restored.value_or(false);
  if (is_outdated) co_await renew_all(nullptr, replica::Outdated::yes);
  // It goes on voting: else, when all nodes begin anew, the first one would wait for all others.
  const bool is_unsure = !is_outdated && !was_restored;
  if (is_unsure) co_await renew_all(nullptr, replica::Outdated::maybe);
  for (const auto& member : members_) tasks_.spawn(look_after(context, *member));
}

/// But of one that is renewed already.
asio::awaitable<void> MultiPrimary::renew_all(const Member* renewed, replica::Outdated outdated) {
  for (const auto& member : members_) {
    if (member.get() != renewed) (void)co_await member->replica->verifier().renew(outdated);
  }
}

asio::awaitable<void> MultiPrimary::finish_copies(const Context& context) {
  for (const auto& member : members_) member->is_stopping = true;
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

Task<void> MultiPrimary::close() {
  stopped_.cancel();
  for (const auto& member : members_) member->replica->wake();
  for (replica::Peer* const peer : options_.remote) peer->wake();
  co_await tasks_.join();
  for (const auto& member : members_) co_await member->replica->stop();
  Result<void> first;
  for (const auto& member : members_) {
    auto closed = co_await member->replica->close();
    if (first) first = std::move(closed);
  }
  members_.clear();
  if (first && markers_) first = co_await markers_->close();
  co_return first;
}

std::vector<replica::Peer*> MultiPrimary::peers() const {
  std::vector<replica::Peer*> all;
  for (const auto& member : members_) all.push_back(member->replica.get());
  std::ranges::copy(options_.remote, std::back_inserter(all));
  return all;
}

TargetRole MultiPrimary::role_of(const std::string& store) const {
  const auto found = options_.roles.find(store);
  return found == options_.roles.end() ? TargetRole() : found->second;
}

Result<void> MultiPrimary::check_membership() const {
  std::size_t differ = 0;
  std::optional<Error> why;
  for (const replica::RemoteReplica* const each : options_.remote) {
    const std::optional<Error>& refusal = each->refusal();
    if (!refusal) continue;
    const bool is_duplicate = refusal->code() == Code::precondition_failed;
    differ += is_duplicate ? members_.size() + options_.remote.size() : 1;
    if (!why || is_duplicate) why = Error(*refusal).because_of(each->name());
  }
  if (2 * differ < members_.size() + options_.remote.size() || !why) return {};
  return fail(Error(Code::unavailable, why->message()).with(Retry::never).with_hint(why->hint()));
}

Result<Member*> MultiPrimary::find(const std::string& store) const {
  const auto found =
      std::ranges::find(members_, store, [](const auto& each) { return each->name(); });
  if (found != members_.end()) return found->get();
  if (std::ranges::find(options_.remote, store, &replica::Peer::name) != options_.remote.end()) {
    return fail(Error(Code::not_found, "another node serves the store '" + store + "'")
                    .with_hint("ask the daemon of " + store));
  }
  std::vector<std::string> names;
  for (const replica::Peer* const each : peers()) names.push_back(each->name());
  return fail(Error(Code::not_found, "the group has no store '" + store + "'")
                  .with_hint(suggest(store, names)));
}

/// Those of a region first ("": this node's), then in the order of the config; who does not answer
/// comes last.
std::vector<Member*> MultiPrimary::nearest(const std::string& region) const {
  std::vector<Member*> order;
  for (const auto& member : members_) order.push_back(member.get());
  const std::string& home = region.empty() ? options_.region : region;
  // Where any store may take any write, who seems to be away is asked last at once.
  const bool is_bound = options_.topology == Topology::multi_primary;
  const auto is_away = [is_bound](const Member& member) {
    const Health health = member.health.health();
    return health == Health::unhealthy ||
           (!is_bound && (health == Health::degraded || member.replica->verifier().is_suspect() ||
                          member.is_paused()));
  };
  std::ranges::stable_sort(order, {}, [&](const Member* each) {
    return std::pair(is_away(*each), each->replica->region() != home);
  });
  return order;
}

/// Who does not answer, or does not vote yet, comes last.
std::vector<replica::Peer*> MultiPrimary::remote_peers() const {
  std::vector<replica::Peer*> peers(options_.remote.begin(), options_.remote.end());
  std::ranges::stable_partition(
      peers, [](const auto* each) { return each->trouble().empty() && each->self().may_vote; });
  return peers;
}

}  // namespace godwit::topology
