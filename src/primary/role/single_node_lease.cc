#include <algorithm>
#include <tuple>

#include "group/ping.h"
#include "group/recovery_probe.h"
#include "primary/role/primary_lease.h"

namespace godwit::primary {
namespace {

/// See `make_single_node_lease`.
class SingleNodeLease final : public PrimaryLease {
 public:
  explicit SingleNodeLease(const LocalNode& node) : node_(node) {}

  /// Pings the targets, so that a second process sees that the stores are in use even if it cannot
  /// reach the primary. The failure detector pings the primary.
  asio::awaitable<void> run(Context context) override {
    while (context.check()) {
      const MonoTime next = node_.world.mono_now() + 2 * node_.failover.check_interval;
      TaskGroup pings(node_.world.executor());
      for (Member* const member : node_.group.replicas().members()) {
        if (member == &primary() || group::may_skip_ping(*member, node_.world.mono_now())) continue;
        pings.spawn(ping(context, *member));
      }
      co_await pings.join();
      if (!co_await node_.world.sleep_until(next, context.cancel())) break;
    }
  }

  PrimaryLocation locate_primary() const override { return {.local = &primary()}; }
  NodeView node_of(const std::string& /*store*/) const override { return {}; }
  asio::awaitable<void> refresh(const Context& /*context*/, const std::string& /*store*/) override {
    co_return;
  }
  Heartbeat receive(const Heartbeat& /*heartbeat*/) override { return {}; }
  Result<void> check_serving() const override {
    if (node_.role.hold()) return fail(Error(*node_.role.hold()));
    return {};
  }
  bool is_confirmed(MonoTime /*time*/) const override { return true; }
  Task<void> confirm(const Context& /*context*/, MonoTime /*time*/) override {
    co_return Result<void>();
  }
  bool is_own(const ClockReading& /*reading*/) const override { return false; }
  bool may_read_primary() const override { return true; }
  std::optional<Error> coordinator_error() const override { return std::nullopt; }

  std::optional<Result<void>> assess_primary() override {
    if (const auto error = own_catalog_failure()) return Result<void>(std::unexpected(*error));
    return node_.assess(primary());
  }
  Health provisional_health() const override {
    return node_.detector.last_success() == MonoTime() ? Health::unknown : Health::healthy;
  }
  bool is_primary_lost() const override {
    return node_.detector.is_lost() || own_catalog_failure();
  }

  Result<void> check_automatic_failover() const override { return check_serving(); }
  asio::awaitable<StoreNames> unreachable_targets(const Context& context,
                                                  const MoveOptions& options) override {
    // A switchover to a named store does not depend on the other targets.
    const std::string named = options.kind == MoveKind::switchover ? options.to : "";
    StoreNames unreachable = co_await node_.ping_targets(context, named);
    if (options.automatic && named.empty()) co_return unreachable;
    // A command must not fail for an outage that has just ended.
    std::vector<const Member*> candidates;
    for (const Member* const member : node_.group.replicas().members()) {
      const std::string& name = member->name();
      const bool is_eligible = member != &primary() && !member->is_paused() &&
                               !node_.group.replicas().role_of(name).is_read_replica;
      const bool is_wanted = options.to.empty() || name == options.to;
      if (is_eligible && is_wanted && !unreachable.contains(name)) candidates.push_back(member);
    }
    co_await group::until_any_recovered(context, std::move(candidates));
    co_return unreachable;
  }
  // All catalogs are on this node, so even an unreachable store's writes are known at failover.
  Result<void> check_quorum(const StoreNames& /*unreachable*/,
                            const std::string& /*successor*/) const override {
    return {};
  }
  MonoTime query_deadline() const override { return kNoDeadline; }
  Task<void> promote(const Context& context, const std::string& to,
                     const MoveOptions& options) override {
    return node_.role.move(context, node_.role.state(), to, options);
  }
  void set_nodes(const std::vector<OtherNode*>& /*nodes*/) override {}
  asio::awaitable<void> leave(const Context& /*context*/,
                              std::function<asio::awaitable<void>()> /*switch_over*/) override {
    co_return;
  }

 private:
  Member& primary() const { return **node_.group.replicas().find(node_.role.primary()); }

  /// Returns the failure of the primary's catalog, if a failover would help. It would not if the
  /// catalog shares `data_dir` with the group's state, or its database with a target's catalog.
  std::optional<Error> own_catalog_failure() const {
    const auto url_of = [](const Member* member) {
      return member->replica->catalog().database_url();
    };
    const bool is_separate =
        primary().replica->has_remote_catalog() &&
        std::ranges::count(node_.group.replicas().members(), url_of(&primary()), url_of) == 1;
    return is_separate ? node_.detector.catalog_failure() : std::nullopt;
  }

  /// Ignores the result, because a failed ping triggers the store's health check.
  asio::awaitable<void> ping(Context context, Member& member) const {
    std::ignore = co_await group::ping(context, member, node_.failover.check_timeout);
  }

  const LocalNode& node_;
};

}  // namespace

std::unique_ptr<PrimaryLease> make_single_node_lease(const LocalNode& node) {
  return std::make_unique<SingleNodeLease>(node);
}

}  // namespace godwit::primary
