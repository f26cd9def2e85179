#include "daemon/resources/node_monitor.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "daemon/resources/groups.h"
#include "world/disk.h"
#include "world/test_hooks.h"

namespace godwit::daemon {
namespace {

constexpr Duration kNodeCheckInterval = std::chrono::seconds(2);
constexpr Duration kCertificateCheckInterval = std::chrono::minutes(1);
constexpr Duration kDiskCallTimeout = std::chrono::seconds(5);
constexpr Bytes kMaxCertificateFileSize = 4 * kMiB;

/// A PEM file that the config names.
struct CertificateFile {
  std::string group;  ///< empty if the whole node depends on the file
  std::string setting;
  std::string path;
  /// The config key whose reload makes a server load the file. Empty for the files of clients,
  /// which follow changes by themselves.
  std::string loaded_with = {};
  bool is_ca = false;
};

/// Returns this node's stores in a group, by name.
std::map<std::string, StoreSpec> local_specs(const GroupConfig& group) {
  std::map<std::string, StoreSpec> specs;
  for (const StoreConfig& store : group.stores) {
    if (!store.node.empty() || store.url.empty()) continue;
    if (auto spec = parse_store_url(store.url, "/")) specs[store.name] = *std::move(spec);
  }
  return specs;
}

std::vector<CertificateFile> certificate_files(const config::Config& config, const Groups& groups) {
  const std::string api = "api.certificate_file";
  const std::string s3 = "s3.certificate_file";
  std::vector<CertificateFile> files{
      {"", api, config.api.certificate_file, api},
      {"", s3, config.s3 ? config.s3->certificate_file : "", s3},
      {.setting = "node.ca_file", .path = config.node.ca_file, .is_ca = true}};
  for (const auto& [name, served] : groups.all()) {
    const GroupConfig& group = *served.config;
    const std::string table = fmt::format("groups.{}.", name);
    const std::string nodes = table + "nodes_certificate";
    files.push_back({name, nodes, group.nodes.certificate_file, nodes});
    files.push_back(
        {name, table + "nodes_client_ca", group.nodes.client_ca_file, nodes, /*is_ca=*/true});
    files.push_back({name, table + "etcd_certificate", group.etcd.certificate_file});
    for (auto& [store, spec] : local_specs(group)) {
      const std::string options = fmt::format("{}{}.", table, store);
      files.push_back({name, options + "client_cert", spec.options["client_cert"]});
      files.push_back({name, options + "ca_file", spec.options["ca_file"], "", /*is_ca=*/true});
    }
  }
  std::erase_if(files, [](const CertificateFile& file) { return file.path.empty(); });
  return files;
}

}  // namespace

asio::awaitable<void> NodeMonitor::run(Context context) {
  if (const std::optional<std::string> text = read_test_hook(world_, TestHook::ample_space))
    state_.ample_space = parse_bytes(*text).value_or(state_.ample_space);
  MonoTime certificates_due = world_.mono_now() + kCertificateCheckInterval;
  do {
    co_await check_disks(context);
    if (world_.mono_now() >= certificates_due) {
      certificates_due = world_.mono_now() + kCertificateCheckInterval;
      co_await check_certificates();
    }
  } while (co_await context.sleep(kNodeCheckInterval));
}

asio::awaitable<void> NodeMonitor::check_certificates(std::vector<std::string> reloaded) {
  const std::vector<CertificateFile> files = certificate_files(config_, groups_);
  std::vector<http::CertificateInfo> presented;
  for (const CertificateFile& file : files) {
    if (file.loaded_with.empty() || certificates_[file.setting].empty() ||
        std::ranges::count(reloaded, file.loaded_with) > 0) {
      auto read = [&disk = world_.disk(),
                   path = file.path]() -> Result<std::vector<http::CertificateInfo>> {
        GODWIT_TRY(const std::string pem, read_file(disk, path, kMaxCertificateFileSize));
        return http::parse_certificates(pem);
      };
      const Context limited = Context(world_).with_timeout(kDiskCallTimeout);
      const BlockingCall call{.names = {file.path}};
      auto found = co_await threads_.run(limited, call, std::move(read));
      // A client also keeps its certificates while their file is unreadable.
      if (found && !found->empty()) certificates_[file.setting] = *std::move(found);
    }
    if (!file.is_ca) std::ranges::copy(certificates_[file.setting], std::back_inserter(presented));
  }
  state_.certificates.clear();
  for (const CertificateFile& file : files) {
    const std::vector<http::CertificateInfo>& found = certificates_[file.setting];
    if (found.empty()) continue;
    const WallTime expires =
        file.is_ca ? http::expiry_of_cas(found, presented) : http::expiry_of_chain(found);
    state_.certificates.push_back({file.group, file.setting, file.path, expires});
  }
}

asio::awaitable<void> NodeMonitor::check_disks(const Context& context) {
  std::vector<DiskUse> disks{{.path = config_.node.data_dir}};
  for (const auto& [name, group] : groups_.all()) {
    for (const auto& [store, spec] : local_specs(*group.config)) {
      if (!spec.on_disk()) continue;
      disks.push_back({name, store, spec.scheme == "file" ? spec.prefix : spec.name});
    }
  }
  std::vector<DiskUse> measured;
  for (DiskUse& each : disks) {
    auto measure = [&disk = world_.disk(), path = each.path] { return disk.space(path); };
    const Context limited = context.with_timeout(kDiskCallTimeout);
    const BlockingCall call{.names = {each.path}};
    const Result<DiskSpace> space = co_await threads_.run(limited, call, std::move(measure));
    // The group reports a disk that is missing or hung. Some network file systems have no size.
    if (!space || space->total == 0) continue;
    each.space = *space;
    measured.push_back(std::move(each));
  }
  state_.disks = std::move(measured);
}

}  // namespace godwit::daemon
