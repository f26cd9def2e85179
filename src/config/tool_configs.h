#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/common/config.h"
#include "world/disk.h"

// The files that `godwit init --nodes` writes for HAProxy, S3 clients, Prometheus and Grafana.
namespace godwit::config {

inline constexpr std::string_view kProxyFile = "haproxy.cfg";
inline constexpr std::string_view kClientsFile = "clients.sh";
/// Holds all that Prometheus needs, so that its machine gets no secret except the metrics token.
inline constexpr std::string_view kMonitoringFolder = "monitoring";
/// Where applications reach the proxy. The port leaves room for a node on the same machine.
inline constexpr std::string_view kProxyAddress = "127.0.0.1:9443";

struct NodeAddresses {
  std::string name;
  ListenAt api;
  ListenAt s3;
};

/// The facts that other programs need in order to reach the nodes.
struct ClusterAccess {
  std::vector<NodeAddresses> nodes;  ///< in the order of preference
  std::string directory;             ///< where ca.pem and secrets/ will be installed
  std::string ca_certificate;
  std::string metrics_token;  ///< never printed
};

struct ToolConfig {
  std::string path;  ///< relative to the folder of godwit.toml
  std::string text;
  Access access = Access::shared;
};

/// Returns the files for all tools. REQUIRES: `cluster` has a node.
[[nodiscard]] std::vector<ToolConfig> render_tool_configs(const ClusterAccess& cluster);
/// Returns the path of a file in `directory` that a `ToolConfig` would replace although godwit has
/// not written that file, or nullopt. Blocks. Errors: those of `Disk`.
[[nodiscard]] Result<std::optional<std::string>> find_foreign_tool_config(
    Disk& disk, const std::string& directory);

}  // namespace godwit::config
