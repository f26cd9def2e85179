#include "daemon/setup.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "coordination/coordinator.h"
#include "daemon/surroundings.h"
#include "node/interface/offline.h"
#include "world/disk.h"
#include "world/real/real_world.h"

namespace godwit::daemon {
namespace {

/// A store that does not respond in this time is recognised by its URL.
constexpr Duration kMarkerTimeout = std::chrono::seconds(3);
/// A recovery cannot do without the marker, and so waits longer.
constexpr Duration kRecoveryMarkerTimeout = std::chrono::seconds(30);

Result<std::vector<StoreSpec>> parse_stores(const config::Starter& starter,
                                            const std::string& working_directory) {
  std::vector<StoreSpec> specs;
  for (const std::string& location : starter.stores) {
    GODWIT_TRY(specs.emplace_back(), parse_store_url(location, working_directory));
    const StoreSpec& spec = specs.back();
    if (spec.scheme == "file" || spec.prefix.empty() || spec.prefix.ends_with('/')) continue;
    return fail(
        Error(Code::invalid_argument, fmt::format("the prefix '{}' is not a folder", spec.prefix))
            .with_hint("end the path in the store's url with '/'"));
  }
  if (specs.empty()) return fail(Code::invalid_argument, "no store is given");
  return specs;
}

/// Pairs each store with its marker. The daemon reports a store whose marker is unreadable.
std::vector<config::GivenStore> with_markers(const std::vector<StoreSpec>& specs,
                                             const std::vector<node::FoundMarker>& markers) {
  std::vector<config::GivenStore> stores;
  for (std::size_t i = 0; i < specs.size(); ++i) {
    stores.push_back({.spec = specs[i]});
    if (!markers[i] || !*markers[i]) continue;
    stores.back().group = (*markers[i])->group;
    stores.back().name = (*markers[i])->store;
  }
  return stores;
}

/// Returns the absolute form of the starter's `data_dir`, or "" for the default.
std::string given_data_dir(const config::Starter& starter, const std::string& working_directory) {
  if (starter.data_dir.empty()) return "";
  std::string path =
      (std::filesystem::path(working_directory) / starter.data_dir).lexically_normal();
  if (path.ends_with('/')) path.pop_back();
  return path;
}

Result<void> check_survivor(const std::string& url, const node::FoundMarker& marker) {
  if (marker && *marker) return {};
  if (marker) {
    return fail(
        Error(Code::not_found, url + " is not a store of godwit: it has no marker .godwit/group")
            .with_hint(
                "check the path and mount the disk; to serve other files, use godwit serve"));
  }
  if (marker.error().code() != Code::corrupted) return std::unexpected(marker.error());
  return fail(
      Error(marker.error())
          .with_hint("if the store is encrypted or compressed, add those options to its URL"));
}

Result<void> check_cluster_secret(const node::Inventory& inventory,
                                  const std::string& cluster_secret) {
  if (cluster_secret.empty() || inventory.rejected.empty() || inventory.accepted > 0) return {};
  return fail(Error(Code::permission_denied,
                    "the cluster secret is wrong: it does not match " + inventory.rejected.front())
                  .with_hint("pass the original secret, or --new-secret if that secret is lost"));
}

bool has_other_secret(Disk& disk, const std::string& directory, const Recovery& recovery) {
  const std::string file = config::cluster_secret_path(directory);
  return disk.stat(file) && read_cluster_secret(file).value_or("") != recovery.cluster_secret;
}

/// Does nothing if the service gets a new secret.
Result<void> save_cluster_secret(Disk& disk, const std::string& directory,
                                 const Recovery& recovery) {
  if (recovery.cluster_secret.empty()) return {};
  const std::string path = config::cluster_secret_path(directory);
  // An operator may have supplied the secret of `admin`.
  GODWIT_CHECK(make_private_directory(disk, directory, std::array{path, directory + "/s3_secret"}));
  GODWIT_CHECK(replace_file(disk, path, as_bytes(recovery.cluster_secret + "\n"),
                            godwit::Access::owner_only));
  return {};
}

/// Checks that a recovery would neither find old catalogs in `data_dir` nor replace a secret.
Result<void> check_unused(Disk& disk, const Recovery& recovery) {
  const std::string& data_dir = recovery.placement.data_dir;
  if (!has_other_secret(disk, data_dir, recovery) &&
      !disk.stat(data_dir + "/" + recovery.placement.manifest.group))
    return {};
  return fail(Error(Code::precondition_failed, data_dir + " already holds the state of a service")
                  .with_hint("move that directory aside, or choose another --data-dir"));
}

/// Records in `data_dir` that the recovered store is the primary, and the only store in sync. Nodes
/// that join the group learn that state from this node.
Result<void> begin_later_epoch(const Recovery& recovery) {
  const auto& [data_dir, manifest, shards] = recovery.placement;
  for (Shard shard{.count = shards}; shard.index < shard.count; ++shard.index) {
    const std::string folder = fmt::format("{}/{}{}", data_dir, manifest.group, shard.path());
    GODWIT_CHECK(node::begin_later_epoch(folder, manifest.group, manifest.primary));
  }
  return {};
}

}  // namespace

Result<Setup> set_up(config::Starter starter, const std::string& working_directory) {
  RealWorld world;
  GODWIT_TRY(const std::vector<StoreSpec> specs, parse_stores(starter, working_directory));
  const auto markers = node::read_markers(specs, starter.ca_file, kMarkerTimeout);
  const auto stores = with_markers(specs, markers);
  GODWIT_TRY(config::Placement placement,
             config::place_stores(world, stores, given_data_dir(starter, working_directory)));
  const bool is_new = !world.disk().stat(config::cluster_secret_path(placement.data_dir));
  std::vector<StoreSpec> adopted;
  for (std::size_t i = 0; i < specs.size(); ++i) {
    const bool is_primary = placement.manifest.members[i] == placement.manifest.primary;
    if ((is_new && is_primary) || (markers[i] && !*markers[i])) adopted.push_back(specs[i]);
  }
  Setup setup;
  setup.warnings = choose_detection(starter, placement.manifest, adopted);
  if (is_new && std::ranges::any_of(stores, &config::GivenStore::is_marked)) {
    setup.warnings.emplace_back(
        "the earlier data_dir was not found, so the cluster secret is new; to keep access keys, "
        "policies and encrypted objects, pass that --data-dir or use godwit recover");
  }
  GODWIT_TRY(setup.generated,
             config::prepare_starter(world, starter, placement, working_directory));
  // The manifest describes the process that has the group open.
  if (node::is_in_use(setup.generated.config.groups.front())) return setup;
  GODWIT_CHECK(config::save_manifest(world, placement));
  return setup;
}

Result<Recovery> plan_recovery(const config::Starter& starter, const std::string& cluster_secret,
                               const std::string& working_directory) {
  RealWorld world;
  GODWIT_TRY(const std::vector<StoreSpec> specs, parse_stores(starter, working_directory));
  const std::string url = specs.front().to_url();
  const auto markers = node::read_markers(specs, starter.ca_file, kRecoveryMarkerTimeout);
  GODWIT_CHECK(check_survivor(url, markers.front()));
  Recovery recovery{.cluster_secret = cluster_secret};
  recovery.is_from_vault = specs.front().options.contains("as_of");
  GODWIT_TRY(recovery.placement,
             config::place_recovered_stores(world, with_markers(specs, markers),
                                            given_data_dir(starter, working_directory)));
  GODWIT_CHECK(check_unused(world.disk(), recovery));
  const replica::MarkerNames& names = **markers.front();
  recovery.placement.shards = names.shards;
  GODWIT_TRY(recovery.inventory,
             node::read_inventory(specs.front(), starter.ca_file, names, cluster_secret));
  GODWIT_CHECK(check_cluster_secret(recovery.inventory, cluster_secret));
  return recovery;
}

Result<void> restore_vault(config::Starter& starter, const std::string& working_directory) {
  GODWIT_TRY(const std::vector<StoreSpec> specs, parse_stores(starter, working_directory));
  if (specs.size() < 2) {
    return fail(Error(Code::invalid_argument, "a store with the option as_of cannot be served")
                    .with_hint("append an empty store, which receives a copy"));
  }
  GODWIT_CHECK(node::restore_vault(specs, starter.ca_file));
  starter.stores.erase(starter.stores.begin());
  return {};
}

Result<Setup> set_up_recovery(config::Starter starter, const Recovery& recovery,
                              const std::string& working_directory) {
  RealWorld world;
  config::Placement placement = recovery.placement;
  GODWIT_TRY(const std::vector<StoreSpec> specs, parse_stores(starter, working_directory));
  GODWIT_CHECK(save_cluster_secret(world.disk(), placement.data_dir, recovery));
  Setup setup;
  setup.warnings = choose_detection(starter, placement.manifest, {specs.front()});
  GODWIT_TRY(setup.generated,
             config::prepare_starter(world, starter, placement, working_directory));
  GODWIT_CHECK(begin_later_epoch(recovery));
  GODWIT_CHECK(config::save_manifest(world, placement));
  return setup;
}

Result<void> check_first_site(const config::FirstSite& site, const Recovery& recovery,
                              const std::string& ca_file) {
  const config::Manifest& manifest = recovery.placement.manifest;
  if (site.name != manifest.primary) {
    return fail(Error(Code::invalid_argument,
                      fmt::format("the surviving store is '{}', but the first node is '{}'",
                                  manifest.primary, site.name))
                    .with_hint(fmt::format("begin --nodes with {}=HOST", manifest.primary)));
  }
  if (RealWorld world; has_other_secret(world.disk(), site.secrets_dir, recovery)) {
    return fail(Error(Code::precondition_failed, site.secrets_dir + " holds another cluster secret")
                    .with_hint("choose another folder with --config"));
  }
  if (!site.witness) return {};
  // The old state could make a site with an empty store the primary, if that site starts first.
  const replica::MarkerNames names{manifest.group, manifest.primary, recovery.placement.shards};
  GODWIT_TRY(const bool is_used,
             node::has_witness_state(*site.witness, ca_file, names, kRecoveryMarkerTimeout));
  if (!is_used) return {};
  return fail(Error(Code::precondition_failed, "the witness holds the state of the old service")
                  .with_hint("give --witness an unused folder, such as s3://BUCKET/recovered/"));
}

Result<std::vector<config::StartedNode>> set_up_site_recovery(
    config::ClusterStarter starter, const config::FirstSite& site, const Recovery& recovery,
    const std::string& file, const std::string& working_directory) {
  RealWorld world;
  starter.group_name = recovery.placement.manifest.group;
  starter.shards = recovery.placement.shards;
  // An existing etcd may hold the old state, which could make an empty store the primary.
  if (!starter.etcd.empty())
    starter.etcd_prefix = fmt::format("{}/recovered-{:016x}", EtcdConfig().prefix, world.random());
  GODWIT_CHECK(world.disk().make_directory(site.data_dir, godwit::Access::owner_only));
  GODWIT_CHECK(save_cluster_secret(world.disk(), site.secrets_dir, recovery));
  GODWIT_TRY(auto nodes, config::write_cluster(world, starter, file, working_directory));
  const Result<void> begun = begin_later_epoch(recovery);
  if (begun) return nodes;
  GODWIT_CHECK(world.disk().remove_file(file));  // the service would start in epoch 1
  return std::unexpected(begun.error());
}

Result<std::string> read_cluster_secret(const std::string& path) {
  RealWorld world;
  GODWIT_TRY(const auto text, read_file_if_there(world.disk(), path, 64 * kKiB));
  std::string secret = text.value_or("");
  while (secret.ends_with('\n') || secret.ends_with('\r')) secret.pop_back();
  if (!secret.empty()) return secret;
  return fail(Error(Code::invalid_argument, fmt::format("the cluster secret's file {} {}", path,
                                                        text ? "is empty" : "does not exist"))
                  .with_hint("restore the file cluster_secret from your backup"));
}

Result<std::vector<node::CatalogHome>> catalog_homes(World& world, const GroupConfig& group,
                                                     std::uint32_t shards) {
  GODWIT_TRY(const node::Plan plan, node::make_plan(group));
  std::vector<node::CatalogHome> homes;
  for (const node::Member& member : plan.members) {
    for (Shard shard{.count = shards}; shard.index < shards; ++shard.index) {
      homes.push_back(
          node::home_of(world, plan.data_dir + shard.path(), group.name, member, {.shard = shard}));
    }
  }
  return homes;
}

}  // namespace godwit::daemon
