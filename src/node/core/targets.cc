#include <fmt/format.h>

#include <utility>

#include "node/core/core.h"
#include "node/core/settings.h"

namespace godwit::node {
namespace {

/// Returns the number of writes of `target` that no other complete and available store holds.
asio::awaitable<std::uint64_t> writes_only_at(const Context& context,
                                              const group::ReplicaSet& replicas,
                                              const replica::Peer& target) {
  const catalog::VersionVector own = target.self().clock;
  catalog::VersionVector elsewhere;
  const std::vector<replica::Peer*> peers = replicas.peers();
  for (replica::Peer* const peer : peers) {
    if (peer == &target || replicas.is_unavailable(*peer) ||
        group::sync_progress_of(replicas, *peer))
      continue;
    // Ask, because the peer's last report can be older than the writes that it has sent here.
    const Context limited = context.with_timeout(replicas.options().health_check_timeout);
    const auto feed = co_await peer->read_feed(limited, catalog::kEndOfFeed, 1);
    if (feed) elsewhere.join(feed->clock);
  }
  co_return elsewhere.lacks_of(own);
}

/// Fails if the group has used the name of `target` with other settings. The group keeps a removed
/// store open, and would ignore the new settings.
Result<void> check_unchanged(Core& core, const StoreConfig& target, const Member& wanted) {
  const auto used = core.used_stores.find(target.name);
  if (used == core.used_stores.end()) return {};
  GODWIT_TRY(const Member before, member_of(used->second));
  const bool keeps_region = target.region.empty() || target.region == used->second.region;
  if (before.spec.to_url() == wanted.spec.to_url() && before.spec.secrets == wanted.spec.secrets &&
      before.catalog == wanted.catalog && keeps_region)
    return {};
  return fail(Error(Code::precondition_failed,
                    fmt::format("'{}' was previously used with another URL, region, catalog or "
                                "credentials",
                                target.name))
                  .with_hint("choose another name, or add the target to the config and restart"));
}

class CoreTargets final : public Targets {
 public:
  explicit CoreTargets(Core& core) : core_(core) {}

  Task<void> pause(const Context& context, const std::string& target) override {
    if (core_.with_primary == nullptr) return core_.stores->pause(target);
    return core_.with_primary->pause_target(context, target);
  }
  Task<void> resume(const Context& context, const std::string& target) override {
    if (core_.with_primary == nullptr) return core_.stores->resume(target);
    return core_.with_primary->resume_target(context, target);
  }
  Result<void> set_workers(const std::string& target, std::size_t count) override {
    return core_.stores->set_workers(target, count);
  }
  Result<void> set_remote(const GroupConfig& config) override {
    return core_.membership->change_to(config);
  }

  Result<void> set_reads_suspended(const std::string& target, bool is_suspended) override {
    GODWIT_TRY(group::Member* const member, core_.stores->replicas().find(target));
    member->reads_suspended = is_suspended;
    return {};
  }
  Task<void> add(const Context& context, const StoreConfig& target) override {
    GODWIT_CO_TRY(const Member member, member_of(target));
    GODWIT_CO_CHECK(co_await core_.opener.check_location(member));
    const Result<void> unchanged = check_unchanged(core_, target, member);
    const bool is_member = core_.stores->replicas().find(target.name).has_value();
    if (!is_member) GODWIT_CO_CHECK(unchanged);
    if (is_member && unchanged && core_.membership->keep(target.name)) co_return Result<void>();
    GODWIT_CO_TRY(auto store, core_.opener.open(member));
    const group::GroupOptions& options = core_.stores->options();
    core_.catalogs.place(
        home_of(core_.world, options.data_dir, options.group, member, core_.hosting));
    group::ReplicaStore replica{target.name, target.region, std::move(store)};
    GODWIT_CO_CHECK(
        co_await core_.primary_role().add_target(context, std::move(replica), role_of(target)));
    core_.used_stores.try_emplace(target.name, target);
    core_.links->set_setting(read_replica_setting(target.name),
                             fmt::to_string(target.is_read_replica));
    GODWIT_CO_TRY(const group::Member* const added, core_.stores->replicas().find(target.name));
    co_await core_.opener.try_create(context, member, added->replica->store());
    co_return Result<void>();
  }
  Task<void> remove(const Context& context, const std::string& target) override {
    return core_.primary_role().remove_target(context, target);
  }
  Result<void> retire(const std::string& target) override {
    return core_.membership->retire(target);
  }

  Result<void> check_successor(const std::string& target,
                               const std::string& successor) const override {
    const group::ReplicaSet& replicas = core_.stores->replicas();
    GODWIT_CHECK(replicas.pair_of(target));
    if (!replicas.find(successor) || replicas.roster().of(successor).is_leaving) return {};
    return fail(Code::invalid_argument, fmt::format("'{}' is already in the group", successor));
  }
  Task<std::uint64_t> check_replaceable(const Context& context,
                                        const std::string& target) override {
    const group::ReplicaSet& replicas = core_.stores->replicas();
    GODWIT_CO_TRY(const group::Member* const member, replicas.find(target));
    const std::uint64_t writes = co_await writes_only_at(context, replicas, *member->replica);
    if (target == core_.primary_role().primary()) {
      co_return fail(
          Error(Code::not_found, fmt::format("'{}' is the primary, not a target", target))
              .with_hint("run `godwit failover` or `godwit switchover` first"));
    }
    const bool is_lost =
        member->health.health() == Health::unhealthy || member->replica->readiness().lacks_objects;
    if (writes == 0 || is_lost) co_return writes;
    co_return fail(
        Error(Code::precondition_failed,
              fmt::format("'{}' works, and no other available store holds {} of its writes", target,
                          writes))
            .with_hint("make the other stores available, and wait until they have caught up"));
  }
  Task<std::uint64_t> replace(const Context& context, const std::string& target) override {
    GODWIT_CO_TRY(const std::uint64_t abandoned, co_await check_replaceable(context, target));
    GODWIT_CO_TRY(group::Member* const member, core_.stores->replicas().find(target));
    GODWIT_CO_CHECK(co_await core_.stores->replace_store(*member));
    co_return abandoned;
  }
  void set_role(const StoreConfig& target) override {
    core_.stores->replicas().set_role(target.name, role_of(target));
  }

 private:
  Core& core_;
};

}  // namespace

std::unique_ptr<Targets> targets_of(Core& core) { return std::make_unique<CoreTargets>(core); }

}  // namespace godwit::node
