#include "sim/core.h"

#include <array>
#include <utility>

#include "node/core/mesh.h"
#include "primary/serving/primary_group.h"

namespace godwit::sim {
namespace {

/// The stores that the group has yet to open, by name.
using NewStores = std::map<std::string, std::unique_ptr<Store>>;

Task<node::LogGroupSetup::Member> take_store(std::shared_ptr<NewStores> stores,
                                             std::string data_dir, const Context& /*context*/,
                                             const StoreConfig& store,
                                             node::LogGroupSetup::Occasion /*occasion*/) {
  co_return node::LogGroupSetup::Member{std::move(stores->at(store.name)),
                                        data_dir + "/catalog-" + store.name};
}

/// Gives the product's group the state that the simulation reads.
class SimLogGroup final : public SimGroup {
 public:
  SimLogGroup(std::unique_ptr<node::OpenGroup> group, std::shared_ptr<NewStores> stores)
      : group_(std::move(group)), new_stores_(std::move(stores)) {}

  group::GroupInterface& objects() override { return group_->objects(); }
  node::Targets& targets() override { return group_->targets(); }
  node::Failover& failover() override { return group_->failover(); }
  node::Upkeep& upkeep() override { return group_->upkeep(); }
  node::Archive& archive() override { return group_->archive(); }
  node::OtherNodes& other_nodes() override { return group_->other_nodes(); }
  node::Shutdown& shutdown() override { return group_->shutdown(); }
  FailureLog& failures() override { return group_->failures(); }
  void set_alerts(const AlertLimits& alerts) override { group_->set_alerts(alerts); }
  /// A killed process calls this function too, but no longer reaches its store or its catalog.
  Task<void> close() override { return group_->close(); }

  const GroupState* state() const override {
    if (dynamic_cast<mesh::MeshGroup*>(&group_->objects()) != nullptr) return nullptr;
    if (log::NodeSet* const nodes = node_set()) return &nodes->roles().state();
    log::ReplicaSet& stores = dynamic_cast<log::PrimaryGroup&>(group_->objects()).stores();
    if (const log::Leader* const leader = stores.current_leader()) {
      const log::format::EpochRecord& record = leader->record();
      state_.epoch = record.moves() + 1;
      state_.primary = record.primary().empty() ? stores.local().name() : record.primary();
      state_.failovers.that_day = static_cast<std::uint32_t>(record.last_failover());
      state_.is_forced =
          record.last_failover() > 0 && record.last_unproven() >= record.last_failover();
    }
    return &state_;
  }
  bool is_serving() override {
    if (const log::NodeSet* const nodes = node_set())
      return nodes->current_leader() != nullptr && nodes->lease().check_serving();
    return objects().status().primary_health == Health::healthy;
  }
  Task<void> add_target(const Context& context, std::string name,
                        std::unique_ptr<Store> store) override {
    (*new_stores_)[name] = std::move(store);
    const StoreConfig target{.name = name, .region = name, .sync_timeout = {}};
    co_return co_await targets().add(context, target);
  }

 private:
  [[nodiscard]] log::NodeSet* node_set() const {
    auto* const nodes = dynamic_cast<node::LogNodes*>(&group_->other_nodes());
    return nodes != nullptr ? &nodes->stores() : nullptr;
  }

  const std::unique_ptr<node::OpenGroup> group_;
  const std::shared_ptr<NewStores> new_stores_;
  mutable GroupState state_;
};

}  // namespace

Task<std::unique_ptr<SimGroup>> open_group(const Context& context, GroupSetup setup) {
  const auto stores = std::make_shared<NewStores>();
  for (auto& [name, store] : setup.local_stores) (*stores)[name] = std::move(store);
  node::LogGroupSetup parts{
      .open_store = std::bind_front(take_store, stores, setup.config.data_dir),
      .engine = setup.engine,
      .log = setup.log,
      .background = setup.background,
      .data_dir = setup.config.data_dir,
      .hosting = setup.hosting};
  const LogTuning& tuning = setup.tuning;
  parts.tuning.max_inline_size = tuning.max_inline_size;
  parts.tuning.segments_per_checkpoint = tuning.segments_per_checkpoint;
  parts.tuning.pause_after_loss = tuning.pause_after_loss;
  parts.tuning.reserve_size = kKiB;
  if (!setup.config.remote_stores().empty()) {
    parts.nodes.emplace(setup.coordinator, setup.has_shared_coordinator ? "etcd" : "",
                        log::Transports{setup.to_nodes, setup.to_nodes}, setup.hosting.listen,
                        http::ServerOptions(), setup.hosting.shard.path());
    constexpr std::array kPreferences{ReadPreference::primary, ReadPreference::nearest,
                                      ReadPreference::secondary};
    if (setup.varies_read_preference && setup.config.topology == Topology::primary_replica)
      setup.config.read_preference = kPreferences[context.world().random() % kPreferences.size()];
  }
  GODWIT_CO_TRY(auto group, co_await node::open_log_group(context, setup.config, std::move(parts)));
  co_return std::make_unique<SimLogGroup>(std::move(group), stores);
}

}  // namespace godwit::sim
