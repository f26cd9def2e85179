#include "config/tool_configs.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "base/assert.h"
#include "config/packaged_files.h"
#include "config/starter.h"

namespace godwit::config {
namespace {

/// For HAProxy 2.6 or later; see docs/guides/two-sites.md.
constexpr std::string_view kProxyTemplate = R"(# Directs S3 clients to a godwit node that serves.
# Run HAProxy with this file on each machine that has applications. They use the endpoint
# https://{address}, which every node's certificate covers, and trust ca.pem.

global
    user haproxy
    group haproxy
    maxconn 4096

defaults
    # TLS passes through, so the proxy can neither read a request nor send it twice.
    mode tcp
    timeout connect 2s
    # These timeouts limit silence, not the duration of a transfer.
    timeout client 1h
    timeout server 1h
    timeout client-fin 1m
    default-server check check-ssl verify required ca-file {ca_file}
    # `inter` is also the timeout of a check. A name that does not resolve disables only its node.
    default-server inter 2s fastinter 100ms rise 1 init-addr libc,none

frontend s3
    bind {address}
    default_backend alive

# The nodes that complete a TLS handshake.
backend alive
    # A new connection goes to the first node that is ready, so list the nearest node first.
{rules}    # During a failover no node is ready, and requests wait at any node.
    balance roundrobin
    # Only the attempt to connect is repeated, at another node.
    retries 3
    option redispatch 1
    # A lost site closes no connection, so the proxy resets them. That also discards unsent data,
    # which could otherwise arrive when the site returns.
    option nolinger
    default-server fall 2 on-marked-down shutdown-sessions
{servers}
# The nodes that can serve. This backend gets no traffic, so a failed check interrupts no transfer.
backend ready
    # This URL is /readyz on the S3 port.
    option httpchk GET /minio/health/ready
    default-server fall 1
{servers})";

/// Uses functions, because exported variables cannot serve all three clients: aws-cli 2.9 has no
/// variable for the endpoint, restic 0.14 none for the CA, and rclone 1.60 fails if AWS_CA_BUNDLE
/// is set. A daemon started from the same shell would also send the exported key to its stores.
constexpr std::string_view kClientsTemplate = R"sh(# Connects aws-cli, rclone and restic to godwit.
# Load this file in a shell or a script. It exports nothing, so other programs are not affected.
#
#   . ./{file}
#   aws s3 mb s3://backups
#   rclone copy photos godwit:backups/photos
#   restic -r "s3:$godwit_endpoint/backups/restic" init

# To survive the loss of a site, run HAProxy with {proxy_file}, and use https://{proxy}.
godwit_endpoint={endpoint}
godwit_ca_file={ca_file}
# This access key may do everything. `godwit key create` makes a key for one application.
godwit_access_key={access_key}
godwit_secret_file={secret_file}

with_godwit_key() (
    secret=$(cat "$godwit_secret_file") || exit
    unset AWS_SESSION_TOKEN AWS_SECURITY_TOKEN
    export AWS_ACCESS_KEY_ID="$godwit_access_key" AWS_SECRET_ACCESS_KEY="$secret"
    export AWS_REGION=us-east-1 AWS_DEFAULT_REGION=us-east-1
    command "$@"
)

aws() {{
    with_godwit_key aws --endpoint-url "$godwit_endpoint" --ca-bundle "$godwit_ca_file" "$@"
}}

restic() {{
    with_godwit_key restic --cacert "$godwit_ca_file" "$@"
}}

# Adds the remote `godwit:` to your other remotes.
rclone() (
    secret=$(cat "$godwit_secret_file") || exit
    # rclone 1.60 cannot open any S3 remote while this variable is set.
    unset AWS_CA_BUNDLE
    # Unlike --ca-cert, this variable keeps the CAs in /etc/ssl/certs, which other remotes need.
    export SSL_CERT_FILE="$godwit_ca_file"
    export RCLONE_CONFIG_GODWIT_TYPE=s3 RCLONE_CONFIG_GODWIT_PROVIDER=Other
    export RCLONE_CONFIG_GODWIT_ENDPOINT="$godwit_endpoint"
    export RCLONE_CONFIG_GODWIT_ACCESS_KEY_ID="$godwit_access_key"
    export RCLONE_CONFIG_GODWIT_SECRET_ACCESS_KEY="$secret"
    command rclone "$@"
)
)sh";

constexpr std::string_view kScrapeFile = "prometheus.yml";
constexpr std::string_view kScrapeTemplate = R"(# Lets Prometheus scrape every godwit node.
# Start Prometheus with this file. For an existing Prometheus, add these entries to its config, and
# copy the godwit-* files next to that config. Let Prometheus's user own godwit-token, which permits
# only reading metrics. The alerts reach you once an `alerting` section names your Alertmanager.

rule_files:
  - godwit-alerts.yml

scrape_configs:
  # The alerts and the dashboard expect this name.
  - job_name: godwit
    scrape_interval: 15s
    scheme: https
    tls_config:
      ca_file: godwit-ca.pem
    authorization:
      credentials_file: godwit-token
    static_configs:
)";

/// Quotes `text` as one word for a shell or for HAProxy.
std::string quoted_word(const std::string& text) {
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? std::string(R"('\'')") : std::string(1, c);
  return word + "'";
}

std::string monitoring_path(std::string_view name) {
  return fmt::format("{}/{}", kMonitoringFolder, name);
}

std::string render_proxy(const ClusterAccess& cluster) {
  std::string rules;
  std::string servers;
  for (const NodeAddresses& node : cluster.nodes) {
    rules += fmt::format("    use-server {0} if {{ srv_is_up(ready/{0}) }}\n", node.name);
    servers += fmt::format("    server {} {}\n", node.name, node.s3.to_string());
  }
  return fmt::format(kProxyTemplate, fmt::arg("address", kProxyAddress),
                     fmt::arg("ca_file", quoted_word(cluster.directory + "/ca.pem")),
                     fmt::arg("rules", rules), fmt::arg("servers", servers));
}

std::string render_clients(const ClusterAccess& cluster) {
  return fmt::format(
      kClientsTemplate, fmt::arg("file", kClientsFile), fmt::arg("proxy_file", kProxyFile),
      fmt::arg("proxy", kProxyAddress),
      fmt::arg("endpoint", quoted_word("https://" + cluster.nodes.front().s3.to_string())),
      fmt::arg("ca_file", quoted_word(cluster.directory + "/ca.pem")),
      fmt::arg("access_key", Starter::kAccessKey),
      fmt::arg("secret_file", quoted_word(cluster.directory + "/secrets/s3_secret")));
}

std::string render_scrape(const ClusterAccess& cluster) {
  std::string text(kScrapeTemplate);
  for (const NodeAddresses& node : cluster.nodes) {
    text += fmt::format("      - targets: ['{}']\n        labels: {{instance: '{}'}}\n",
                        node.api.to_string(), node.name);
  }
  return text;
}

}  // namespace

std::vector<ToolConfig> render_tool_configs(const ClusterAccess& cluster) {
  GODWIT_ASSERT(!cluster.nodes.empty());
  return {{std::string(kProxyFile), render_proxy(cluster)},
          {std::string(kClientsFile), render_clients(cluster)},
          {monitoring_path(kScrapeFile), render_scrape(cluster)},
          {monitoring_path("godwit-alerts.yml"), kAlertRules},
          {monitoring_path("godwit-dashboard.json"), kDashboard},
          {monitoring_path("godwit-ca.pem"), cluster.ca_certificate},
          {monitoring_path("godwit-token"), cluster.metrics_token, Access::owner_only}};
}

Result<std::optional<std::string>> find_foreign_tool_config(Disk& disk,
                                                            const std::string& directory) {
  // The first line identifies these files. The names of the other files start with "godwit-".
  const std::array templates{std::pair(std::string(kProxyFile), kProxyTemplate),
                             std::pair(std::string(kClientsFile), kClientsTemplate),
                             std::pair(monitoring_path(kScrapeFile), kScrapeTemplate)};
  for (const auto& [name, text] : templates) {
    std::string path = fmt::format("{}/{}", directory, name);
    GODWIT_TRY(const auto existing, read_file_if_there(disk, path, kMiB));
    if (existing && !existing->starts_with(text.substr(0, text.find('\n')))) return path;
  }
  return std::nullopt;
}

}  // namespace godwit::config
