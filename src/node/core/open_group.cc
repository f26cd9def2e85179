#include <functional>
#include <utility>

#include "kv/ballast.h"
#include "node/core/primary.h"
#include "peers/port.h"
#include "store/coding/coding_spec.h"
#include "world/test_hooks.h"

namespace godwit::node {
namespace {

Task<LogGroupSetup::Member> open_log_store(GroupResources resources, std::string data_dir,
                                           std::string group, Context context, StoreConfig config,
                                           LogGroupSetup::Occasion occasion) {
  using Occasion = LogGroupSetup::Occasion;
  World& world = resources.world;
  GODWIT_CO_TRY(Member member, member_of(config));
  if (occasion == Occasion::addition)
    GODWIT_CO_CHECK(co_await resources.opener.check_location(member));
  // The log has each row. Only the encoding of an object is in that object's metadata alone.
  if (StoreSpec spec = member.spec; spec.scheme == "file") {
    GODWIT_CO_TRY(const auto coding, coding::take_coding(spec));
    if (!coding) member.spec.options.try_emplace("metadata_copies", "no");
  }
  const CatalogHome home = home_of(world, data_dir, group, member, resources.hosting);
  GODWIT_CO_TRY(std::unique_ptr<Store> store, resources.opener.open(member));
  resources.catalogs.place(home);
  // Create a store's directory only at the first open. Later, its absence means a lost disk.
  const auto has_catalog = [&] { return world.disk().stat(home.directory).has_value(); };
  bool is_known = false;
  if (occasion != Occasion::addition) is_known = co_await run_blocking(world, has_catalog);
  if (!is_known) co_await resources.opener.try_create(context, member, *store);
  co_return LogGroupSetup::Member{std::move(store), home.directory};
}

}  // namespace

Task<std::unique_ptr<OpenGroup>> open_group(const Context& context, const GroupConfig& config,
                                            const Plan& plan, GroupResources resources) {
  World& world = resources.world;
  const auto prepare = [&] {
    // A start writes several small files before it opens the catalogs.
    for (const Member& member : plan.members)
      kv::Ballast(catalog_directory(plan.data_dir, config.name, member.name)).release_if_full();
    return prepare_data_dir(world.disk(), plan);
  };
  GODWIT_CO_CHECK(co_await run_blocking(world, prepare));
  LogGroupSetup setup{
      .open_store = std::bind_front(open_log_store, resources, plan.data_dir, config.name),
      .engine = resources.catalogs,
      .log = resources.log,
      .background = resources.background,
      .data_dir = plan.data_dir,
      .hosting = resources.hosting};
  if (const std::optional<std::string> pause = read_test_hook(world, TestHook::loss_pause)) {
    GODWIT_CO_TRY(setup.tuning.pause_after_loss, parse_duration(*pause));
  }
  if (!config.remote_stores().empty()) {
    Coordinator* coordinator = nullptr;
    if (config.topology == Topology::primary_replica) {
      GODWIT_CO_TRY(coordinator, co_await resources.open_coordinator());
    }
    GODWIT_CO_TRY(auto port, peers::port_options_of(config.nodes, resources.log));
    // Each site may reach the same service at another address.
    std::string shared = config.etcd.endpoints.empty() ? "" : "etcd, below " + config.etcd.prefix;
    if (plan.witness) shared = without_options(plan.witness->spec.to_url());
    setup.nodes.emplace(coordinator, std::move(shared),
                        log::Transports{resources.to_nodes, resources.for_forwarding},
                        resources.hosting.listen, std::move(port), resources.hosting.shard.path(),
                        resources.opener.tracer());
  }
  co_return co_await open_log_group(context, config, std::move(setup));
}

}  // namespace godwit::node
