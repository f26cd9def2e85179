#include "daemon/surroundings.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "http/server.h"
#include "node/interface/offline.h"
#include "world/real/real_world.h"

namespace godwit::daemon {
namespace {

constexpr Duration kSamplingTimeout = std::chrono::seconds(5);
/// inotify misses the changes that other machines make on a network mount, so scans run too.
constexpr const char* kDirectoryDetection = "inotify, scan";
constexpr const char* kBucketDetection = "scan";

Result<bool> has_other_writers(const StoreSpec& store, const config::Starter& starter) {
  // Only godwit writes the format of the other store types.
  if (store.scheme != "file" && store.scheme != "s3" && store.scheme != "azure") return false;
  return node::has_foreign_objects(store, starter.ca_file, kSamplingTimeout);
}

std::string detection_notice(const std::string& primary, const std::string& methods) {
  return fmt::format(
      "change detection is on ({}), because '{}' may have other writers: their edits are "
      "replicated, and their deletes are not; see --detect-changes",
      methods, primary);
}

asio::awaitable<void> ignore_request(http::Exchange& /*exchange*/) { co_return; }

asio::awaitable<void> probe_port(World& world, const config::ListenAt& at, bool& is_in_use) {
  const auto server = http::listen(world, {.address = at.address, .port = at.port}, ignore_request);
  // Other errors may not apply to the user and the machine that will run the daemon.
  is_in_use = !server && server.error().code() == Code::precondition_failed;
  if (server) co_await (*server)->stop(Duration::zero());
}

}  // namespace

std::vector<std::string> choose_detection(config::Starter& starter, config::Manifest& manifest,
                                          const std::vector<StoreSpec>& adopted) {
  std::vector<std::string> notices;
  std::string& methods = manifest.detect_changes[manifest.primary];
  if (!starter.detect_changes.empty()) methods = starter.detect_changes;
  for (const StoreSpec& store : adopted) {
    if (store.to_url() == manifest.urls.at(manifest.primary)) {
      // If in doubt, detect: needless scans cost less than a reverted edit.
      if (methods.empty() && has_other_writers(store, starter).value_or(true))
        methods = store.scheme == "file" ? kDirectoryDetection : kBucketDetection;
    } else if (has_other_writers(store, starter).value_or(false)) {
      notices.push_back(
          fmt::format("{} holds data, but is a target: its own objects are not served, and changes "
                      "to the copies there are undone; to adopt a store, name it first",
                      store.to_url()));
    }
  }
  if (!methods.empty() && methods != config::Starter::kNoDetection)
    notices.push_back(detection_notice(manifest.primary, methods));
  starter.detect_changes = methods;
  return notices;
}

std::vector<std::string> choose_detection(config::ClusterStarter& cluster, const std::string& file,
                                          const std::string& working_directory) {
  config::Starter& group = cluster.group;
  if (!group.detect_changes.empty()) return {};
  const auto site = [&] {
    RealWorld world;
    return config::plan_first_site(world, cluster, file, working_directory);
  }();
  if (!site) return {};  // `write_cluster` reports the same error
  const auto is_directory = [&](const std::string& url) {
    const Result<StoreSpec> store = parse_store_url(url, working_directory);
    return store && store->scheme == "file";
  };
  if (!is_directory(site->store)) return {};
  const StoreSpec first = parse_store_url(site->store, working_directory).value();
  if (!has_other_writers(first, group).value_or(false)) return {};
  // All nodes share the config, and a node without a directory rejects inotify.
  group.detect_changes =
      std::ranges::all_of(group.stores, is_directory) ? kDirectoryDetection : kBucketDetection;
  return {detection_notice(site->name, group.detect_changes)};
}

std::vector<std::string> find_ports_in_use(const config::Starter& starter) {
  std::vector<std::string> notices;
  for (const auto& [table, address] :
       {std::pair("s3", starter.s3_listen), std::pair("api", starter.api_listen)}) {
    const Result<config::ListenAt> at = config::parse_listen(address);
    bool is_in_use = false;
    RealWorld world;
    if (at) world.run(probe_port(world, *at, is_in_use));
    if (!is_in_use) continue;
    notices.push_back(
        fmt::format("{} is already in use: before godwit run, stop the program that listens there, "
                    "or change `listen` in [{}] of the config",
                    address, table));
  }
  return notices;
}

}  // namespace godwit::daemon
