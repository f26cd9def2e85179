#include "config/keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <iterator>
#include <sstream>

#include "base/bytes.h"
#include "base/ip_range.h"
#include "base/percent.h"
#include "base/suggest.h"
#include "base/text.h"
#include "clock/version.h"
#include "http/transport.h"
#include "store/coding/coding_spec.h"

namespace godwit::config {
namespace {

Result<void> check_node_entry(const NodeEntry& node) {
  if (!node.region.empty()) GODWIT_CHECK(check_region(node.region));
  if (!node.url.empty()) GODWIT_CHECK(http::parse_url(node.url));
  for (const std::string* const listen : {&node.listen, &node.api_listen, &node.s3_listen}) {
    if (!listen->empty()) GODWIT_CHECK(parse_listen(*listen));
  }
  return {};
}

Result<void> check_otlp_endpoint(const TraceConfig& trace) {
  if (!trace.otlp_endpoint.empty()) GODWIT_CHECK(http::parse_url(trace.otlp_endpoint));
  return {};
}

Result<void> check_otlp_headers(const TraceConfig& trace) {
  GODWIT_CHECK(trace.headers());
  return {};
}

Result<void> check_store_region(const StoreDraft& store) { return check_region(store.region); }

Result<void> check_data_dir(const NodeConfig& node) {
  if (!node.data_dir.empty()) return {};
  return fail(Error(Code::invalid_argument, "is empty").with_hint("such as /var/lib/godwit"));
}

Result<void> check_audit_size(const NodeConfig& node) {
  GODWIT_TRY(const Bytes size, parse_bytes(node.audit_size));
  if (size >= kMiB && size <= 4 * kGiB) return {};
  return fail(Code::invalid_argument, "must be between 1MiB and 4GiB");
}

Result<void> check_trusted_proxies(const S3Config& s3) {
  for (const std::string& text : s3.gateway.trusted_proxies) {
    if (IpRange::parse(text)) continue;
    return fail(
        Error(Code::invalid_argument, fmt::format("'{}' is not an IP address or a range", text))
            .with_hint("such as 10.0.0.0/24"));
  }
  return {};
}

/// Checks that `metrics_alias` is a valid prefix for Prometheus metric names.
Result<void> check_metrics_alias(const ApiConfig& api) {
  const auto is_legal = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '_' || c == ':';
  };
  const std::string& alias = api.metrics_alias;
  const bool has_digit_first = alias.find_first_of("0123456789") == 0;
  if (!has_digit_first && std::ranges::all_of(alias, is_legal)) return {};
  return fail(
      Error(Code::invalid_argument, fmt::format("'{}' is not a valid metric name prefix", alias))
          .with_hint("letters, digits and _, such as genesis_replication_"));
}

/// Defines a key for the URL option `name` of store/coding, which is validated later with the URL.
Key<StoreDraft> coding_key(const std::string& name) {
  const OptionInfo option = *std::ranges::find(coding::coding_options(), name, &OptionInfo::name);
  Key<StoreDraft> result{
      .info = {.name = name, .values = "text", .fallback = option.fallback, .help = option.help}};
  if (!option.choices.empty()) {
    result.info.fallback = option.choices.front();
    result.info.values = fmt::format("`{}`", fmt::join(option.choices, "`, `"));
  }
  result.parse = [name](StoreDraft& into, const Value& given) {
    return read_value(given, into.coding[name]);
  };
  return result;
}

Keys<GroupDraft> make_quorum_keys() {
  using T = GroupDraft;
  return {key("write_quorum", GODWIT_FIELD(config.write_quorum),
              "for `leaderless`: number of stores that must hold a write; 0: a majority"),
          key("read_quorum", GODWIT_FIELD(config.read_quorum),
              "for `leaderless`: number of stores that must respond to a read; 0: a majority")};
}

/// Keys for replication between nodes, including the witness and etcd.
Keys<GroupDraft> make_node_link_keys() {
  using T = GroupDraft;
  Keys<T> keys;
  add_login_secret(keys, "nodes_token", GODWIT_FIELD(config.nodes.token),
                   "the token that all nodes of the group share");
  keys.push_back(
      file_key("nodes_certificate", GODWIT_FIELD(config.nodes.certificate_file),
               "PEM certificate chain; if set, other nodes connect over https; can be reloaded"));
  keys.push_back(
      file_key("nodes_key", GODWIT_FIELD(config.nodes.key_file),
               "PEM private key (default: read from `nodes_certificate`); can be reloaded"));
  keys.push_back(
      file_key("nodes_client_ca", GODWIT_FIELD(config.nodes.client_ca_file),
               "PEM CA certificates; if set, other nodes must present a certificate from "
               "these CAs, and this node presents `nodes_certificate`"));
  keys.push_back(
      key("coordinator", GODWIT_FIELD(coordinator),
          "the [witness](../guides/two-sites.md), which replaces etcd: the URL of an S3 bucket or "
          "an Azure container, or the name of a store in `[stores]` without a `node`"));
  keys.push_back(
      key("etcd", GODWIT_FIELD(config.etcd.endpoints),
          "etcd endpoints, such as `http://a:2379`, for a group with a primary and several nodes "
          "(default: none; automatic failover then needs `coordinator`)"));
  keys.push_back(key("etcd_prefix", GODWIT_FIELD(config.etcd.prefix),
                     "the group's etcd key is PREFIX/NAME/state"));
  keys.push_back(
      key("etcd_user", GODWIT_FIELD(config.etcd.user),
          "etcd user with read and write access to the prefix (default: no authentication)"));
  add_secret(keys, "etcd_password", GODWIT_FIELD(config.etcd.password),
             "the password of `etcd_user`");
  add_etcd_certificate(keys, GODWIT_FIELD(config.etcd.certificate_file),
                       GODWIT_FIELD(config.etcd.key_file));
  return keys;
}

Result<void> read_staleness(GroupDraft& group, const Value& given) {
  Duration& into = group.config.max_staleness;
  const auto* const text = std::get_if<std::string>(&given.any);
  if (text == nullptr || *text != "unbounded") return read_value(given, into);
  into = kUnboundedStaleness;
  return {};
}

Result<void> read_cache_size(GroupDraft& group, const Value& given) {
  std::string text;
  GODWIT_CHECK(read_value(given, text));
  GODWIT_TRY(group.config.read_cache_size, parse_bytes(text));
  return {};
}

Keys<GroupDraft> make_write_keys() {
  using T = GroupDraft;
  return {
      {.info = {.name = kPrimary,
                .values = "text or table",
                .help = "required for `primary_replica`: the store in `[stores]` that is the "
                        "initial primary, or a table with the target keys below, which apply while "
                        "another store is the primary"}},
      {.info = {.name = kTargets,
                .values = "array of tables",
                .help = "the stores that receive all writes; see the target keys below"}},
      key("replicas", GODWIT_FIELD(replicas),
          "all stores of a `multi_primary` or `leaderless` group, instead of `primary` and "
          "`targets`"),
      key("mode", GODWIT_FIELD(config.mode),
          "which replicas must hold a write before it is acknowledged: all targets, "
          "`min_sync_replicas` targets, or only the primary"),
      key("min_sync_replicas", GODWIT_FIELD(config.min_sync_replicas),
          "number of targets that a `semi_sync` write waits for"),
      key("on_insufficient_acks", GODWIT_FIELD(config.on_insufficient_acks),
          "what a write does without enough targets: `fail` returns an error; `degrade` records "
          "the missing targets as behind, which keeps them from being promoted automatically, and "
          "succeeds"),
      key("read_preference", GODWIT_FIELD(config.read_preference), "which stores serve reads"),
      {{"max_staleness", "duration, or `unbounded`", "",
        "how old the data may be with which a target's node serves "
        "[reads](reads.md#local-reads) without asking the primary (default: "
        "reads are never stale)"},
       read_staleness},
      {{"read_cache_size", "text", "0",
        "memory for [recently read objects](reads.md#the-read-cache), such as `256MiB`, in each "
        "shard of each node"},
       read_cache_size}};
}

Keys<GroupDraft> make_conflict_keys() {
  using T = GroupDraft;
  return {{{"conflict_resolution",
            "`last_write_wins`, `first_write_wins`, `primary_wins`, `merge`, `manual`",
            "last_write_wins",
            "how concurrent writes to the same key are resolved; across a failover, the new "
            "primary's write always wins"},
           [](T& into, const Value& given) {
             return read_value(given, into.config.conflict_resolution.emplace());
           }},
          key("merger", GODWIT_FIELD(config.merger),
              "function that combines conflicting versions if `conflict_resolution` is `merge`: "
              "`json`, `join`, `counter`, `set`, `max` or `min`"),
          key("conflict_retention", GODWIT_FIELD(config.conflict_retention),
              "how long the version that lost a conflict is kept for `godwit review`; kept forever "
              "if 0, or if `conflict_resolution` is `manual`"),
          key("diverged_writes", GODWIT_FIELD(config.diverged_writes),
              "what happens to the writes that a failover has [set "
              "aside](../guides/review.md#set-aside-writes): `review` keeps them for an operator; "
              "`replay` repeats them in `async` mode, which suits only independent objects"),
          key("keep_versions", GODWIT_FIELD(config.keep_versions),
              "how long overwritten and removed versions are kept for `godwit restore`, such as "
              "`30d`; 0: not kept")};
}

/// Keys for lag, health checks, timeouts and scrubs.
Keys<GroupDraft> make_health_keys() {
  using T = GroupDraft;
  return {
      key("max_replication_lag", GODWIT_FIELD(config.max_replication_lag),
          "a target whose replication lag exceeds this limit causes an alert event"),
      key("health_check_interval", GODWIT_FIELD(config.health_check_interval),
          "interval between health checks of each store"),
      key("health_check_timeout", GODWIT_FIELD(config.health_check_timeout),
          "timeout of a health check"),
      key("late_write_window", GODWIT_FIELD(config.late_write_window),
          "how long godwit assumes that a store may still apply a write whose response was lost; "
          "the key's current version keeps a second copy in that store meanwhile"),
      key("call_timeout", GODWIT_FIELD(config.call_timeout),
          "default timeout of an operation on the group, such as a read or a write"),
      {{"scrub_interval", "duration", "",
        "time between two scrubs, which read all objects of a store and repair the damaged ones; "
        "0: never (default: `30d` for directories and RocksDB, and never for services, which may "
        "bill reads)"},
       [](T& into, const Value& given) {
         return read_value(given, into.config.scrub_interval.emplace());
       }}};
}

Result<void> read_grants(identity::Provider& provider, const Value& given) {
  std::vector<std::string> texts;
  GODWIT_CHECK(read_value(given, texts));
  for (const std::string& text : texts) {
    GODWIT_TRY(provider.grants.emplace_back(), identity::RoleGrant::parse(text));
  }
  return {};
}

Result<void> read_bucket_groups(S3Config& s3, const Value& given) {
  std::vector<std::string> groups;
  GODWIT_CHECK(read_value(given, groups));
  if (groups.empty()) return {};
  s3.gateway.new_buckets_in = groups.front();
  s3.gateway.locations = {groups.begin() + 1, groups.end()};
  if (!s3.gateway.locations.contains(groups.front())) return {};
  return fail(Code::invalid_argument, fmt::format("'{}' is listed twice", groups.front()));
}

/// Parses a list such as "webhook, scan, inotify".
Result<void> read_detectors(const Value& value, DetectConfig& into) {
  std::string text;
  GODWIT_CHECK(read_value(value, text));
  const std::vector<std::string> methods{"webhook", "scan", "inotify"};
  std::ranges::replace(text, ',', ' ');
  std::istringstream words(text);
  for (std::string word; words >> word;) {
    if (word == "webhook") {
      into.webhook = true;
    } else if (word == "scan") {
      into.scan = true;
    } else if (word == "inotify") {
      into.inotify = true;
    } else {
      return fail(
          Error(Code::invalid_argument, fmt::format("'{}' is not a change detection method", word))
              .with_hint(suggest(word, methods)));
    }
  }
  return {};
}

void add_detection_keys(Keys<GroupDraft>& keys) {
  using T = GroupDraft;
  Key<T> detectors{
      .info = {.name = "detect_changes",
               .values = "text",
               .help =
                   "how to detect external changes to the stores that accept writes: `webhook`, "
                   "`inotify` (directories only), `scan`, or a comma-separated list; also runs one "
                   "scan at startup (default: no detection)"}};
  detectors.parse = [](T& into, const Value& given) { return read_detectors(given, into.detect); };
  keys.push_back(std::move(detectors));
  keys.push_back(key(
      "scan_interval", GODWIT_FIELD(detect.scan_interval),
      "interval between scans for external changes. If 0, the interval is 15 minutes when "
      "`detect_changes` includes `scan`, and periodic scans are otherwise off. A file that never "
      "stops changing is replicated after this interval or 5 minutes, whichever is shorter"));
  keys.push_back(
      {{"max_deletes_per_hour", "number", "",
        "replicates the deletes of other tools, up to this number per hour; further deletes wait "
        "for approval in `godwit review` (default: 1000 with `detect_changes`, and otherwise "
        "none)"},
       [](T& into, const Value& given) {
         into.config.detection.propagate_deletes = true;
         return read_value(given, into.config.detection.max_deletes_per_hour);
       }});
  add_login_secret(keys, "hook_secret", GODWIT_FIELD(detect.hook_secret),
                   "the secret that authenticates webhook senders");
  add_secret(keys, "event_webhook", GODWIT_FIELD(event_webhook.url),
             "the URL to which events are posted, except per-write events");
  add_secret(keys, "event_webhook_token", GODWIT_FIELD(event_webhook.token),
             "sent to `event_webhook` as `Authorization: Bearer TOKEN`");
}

/// Parses `failback`, whose value `auto` cannot be the name of an enumerator.
Result<void> read_failback(GroupDraft& into, const Value& given) {
  std::string word;
  GODWIT_CHECK(read_value(given, word));
  if (word != "manual" && word != "auto") {
    return fail(Error(Code::invalid_argument, fmt::format("'{}' is not an allowed value", word))
                    .with_hint("use manual or auto"));
  }
  into.config.failover.failback = word == "auto" ? Failback::automatic : Failback::manual;
  return {};
}

void add_failover_keys(Keys<GroupDraft>& keys) {
  using T = GroupDraft;
  keys.push_back(key("enable_failover", GODWIT_FIELD(config.failover.automatic),
                     "fail over automatically when the primary is unreachable"));

  keys.push_back(key("failover_check_timeout", GODWIT_FIELD(config.failover.check_timeout),
                     "a slower primary is degraded; also the timeout of a heartbeat, and if above "
                     "5s, the silence before a failover; must exceed one round trip"));
  keys.push_back(
      key("failover_detection_window", GODWIT_FIELD(config.failover.detection_window),
          "how long the primary must return errors before an automatic failover; a silent "
          "store gets at least 5s"));
  keys.push_back(key("failover_cooldown", GODWIT_FIELD(config.failover.cooldown),
                     "minimum time between automatic failovers"));
  keys.push_back({{"failback", "`manual`, `auto`", "manual",
                   "`auto` returns to the configured primary once that store has been in sync for "
                   "`failover_cooldown`, unless an operator has switched over"},
                  read_failback});
  keys.push_back(key("max_failovers_per_day", GODWIT_FIELD(config.failover.max_per_day),
                     "maximum number of automatic failovers per UTC day"));
  keys.push_back(
      key("max_failover_lag", GODWIT_FIELD(config.failover.max_lag),
          "an async target that lacks a longer period of writes is not promoted automatically"));
  keys.push_back(key("failover_write_pause", GODWIT_FIELD(config.failover.write_pause),
                     "how long the existing buckets refuse writes after a failover that may have "
                     "lost some; `godwit failover --resume-writes` ends the pause, and "
                     "a group that replays its diverged writes has none"));
  keys.push_back(key("before_failover_command", GODWIT_FIELD(config.failover.before_command),
                     "a [shell command](failover-commands.md) that must succeed before any "
                     "failover or switchover"));
  keys.push_back(key("after_failover_command", GODWIT_FIELD(config.failover.after_command),
                     "a shell command that runs after any failover or switchover, until it "
                     "succeeds; for example, to change DNS"));
  keys.push_back(key("failover_command_timeout", GODWIT_FIELD(config.failover.command_timeout),
                     "a slower command is killed, and counts as failed"));
}

}  // namespace

Keys<NodeConfig> node_keys() {
  using T = NodeConfig;
  const auto data_dir =
      key("data_dir", GODWIT_FIELD(data_dir),
          "directory for catalogs and group state; used by one process at a time");
  Keys<T> keys = {
      key("name", GODWIT_FIELD(name),
          "node name, used in logs; also set by `--node` and `GODWIT_NODE`. With [nodes], selects "
          "this node and replaces `{node}` in all strings"),
      key("region", GODWIT_FIELD(region),
          "region of this node, for `read_preference = \"nearest\"` (default with [nodes]: the "
          "region of the node's store)"),
      with_check(data_dir, check_data_dir),
      with_check(key("audit_size", GODWIT_FIELD(audit_size),
                     "maximum size of the audit log in `data_dir`, from 1MiB to 4GiB"),
                 check_audit_size),
      key("ca_file", GODWIT_FIELD(ca_file),
          "PEM file of additional CA certificates, for https to stores, other nodes, webhooks and "
          "identity "
          "providers"),
      key("drain_timeout", GODWIT_FIELD(drain_timeout),
          "maximum time that a shutdown waits for transfers to end and targets to catch up")};
  add_login_secret(keys, "cluster_secret", GODWIT_FIELD(cluster_secret),
                   "the secret, identical on all nodes, that encrypts run-time access keys; "
                   "during a rotation, one secret per line, of which the first encrypts");
  return keys;
}

Keys<NodeEntry> node_entry_keys() {
  using T = NodeEntry;
  Keys<T> keys = {
      key("url", GODWIT_FIELD(url),
          "required; where the other nodes reach this node, such as "
          "`https://nyc3.example.com:7071`"),
      key("region", GODWIT_FIELD(region),
          "the nodes of a region share each store that has this `region` and no `node`"),
      key("listen", GODWIT_FIELD(listen),
          "ADDRESS:PORT for the other nodes (default: the port of `url` on all addresses, or on "
          "its host if that is loopback)"),

      key("api_listen", GODWIT_FIELD(api_listen), "overrides `listen` of [api]"),
      key("s3_listen", GODWIT_FIELD(s3_listen), "overrides `listen` of [s3]")};
  for (Key<T>& each : keys) each = with_check(std::move(each), check_node_entry);
  return keys;
}

Keys<ApiConfig> api_keys() {
  using T = ApiConfig;
  Keys<T> keys = common_api_keys();
  const auto alias =
      key("metrics_alias", GODWIT_FIELD(metrics_alias),
          "name prefix, such as `genesis_replication_`, under which `/metrics` also exports each "
          "target's lag, queue size and write counts, for existing dashboards");
  keys.push_back(with_check(alias, check_metrics_alias));
  return keys;
}

Keys<S3Config> s3_keys() {
  using T = S3Config;
  const auto proxies =
      key("trusted_proxies", GODWIT_FIELD(gateway.trusted_proxies),
          "addresses or CIDR ranges of the reverse proxies whose `X-Forwarded-For` and "
          "`X-Forwarded-Proto` identify the client for policies, login limits and logs, "
          "also at the port of the API");
  const auto listen = key("listen", GODWIT_FIELD(listen), "ADDRESS:PORT");
  const auto connections = key(
      "max_connections", GODWIT_FIELD(max_connections),
      "maximum concurrent connections; a new connection replaces an idle, unauthenticated or slow "
      "connection, or is rejected with 503");
  Keys<T> keys = {
      with_check(listen, check_listen<T>),
      key("region", GODWIT_FIELD(gateway.region),
          "region reported to clients; signatures for any region are accepted"),
      key("domain", GODWIT_FIELD(gateway.domain),
          "enables virtual-hosted addressing as `BUCKET.DOMAIN` (default: path style only)"),
      key("signature_v2", GODWIT_FIELD(gateway.signature_v2),
          "also accepts Signature Version 2 in the `Authorization` header, for old clients"),
      with_check(proxies, check_trusted_proxies),
      {{"new_buckets_in", "text, or list of texts", "",
        "the group whose top-level folders are buckets, and in which new buckets are created; "
        "further groups are [locations](../guides/data-residency.md) that clients can choose "
        "(default: only configured buckets exist)"},
       read_bucket_groups},
      key("keys_in", GODWIT_FIELD(gateway.keys_in),
          "the group that stores the access keys of `godwit key create` (default: the only group "
          "with buckets)"),
      with_check(connections, check_max_connections<T>),
      key("upload_expiry", GODWIT_FIELD(upload_expiry),
          "incomplete multipart uploads of S3 clients are aborted at this age; 0: never")};
  add_certificate(keys);
  keys.push_back({.info = {.name = kAccessKeys}});
  keys.push_back({.info = {.name = kBuckets}});
  keys.push_back({.info = {.name = kWebhooks}});
  return keys;
}

Keys<AccessKeyDraft> access_key_keys() {
  using T = AccessKeyDraft;
  Keys<T> keys;
  add_login_secret(keys, "secret_key", GODWIT_FIELD(secret), "the secret key");
  keys.push_back(key("read", GODWIT_FIELD(read),
                     "buckets from which the key may read objects, as `BUCKET` or `BUCKET/PREFIX`; "
                     "a `*` at the end of `BUCKET` matches any suffix"));
  keys.push_back(
      key("write", GODWIT_FIELD(write), "buckets that the key may create and write objects to"));
  keys.push_back(key("delete", GODWIT_FIELD(remove),
                     "buckets in which the key may delete objects or the bucket itself"));
  keys.push_back(key("list", GODWIT_FIELD(list), "buckets whose objects the key may list"));
  keys.push_back(key("all", GODWIT_FIELD(all), "buckets in which the key has all four rights"));
  keys.push_back(key("rate_limit", GODWIT_FIELD(rate_limit),
                     "maximum requests per second, in bursts of twice that; excess requests get "
                     "`SlowDown`; 0: unlimited; can be reloaded"));
  return keys;
}

Keys<objects::BucketLocation> bucket_keys() {
  using T = objects::BucketLocation;
  return {key("group", GODWIT_FIELD(group), "the group that holds the bucket's objects"),
          key("prefix", GODWIT_FIELD(prefix),
              "key prefix in the group, ending in `/` (default: the bucket is the whole group)")};
}

Result<std::map<std::string, std::string>> TraceConfig::headers() const {
  std::map<std::string, std::string> all;
  for (std::string_view pair : split(otlp_headers, ',')) {
    const std::string name(trim(take_until(pair, '=')));
    std::string value(trim(pair));
    if (!http::is_field_name(name) || value.empty() || !percent_decode(value) ||
        !http::is_field_value(value)) {
      return fail(Error(Code::invalid_argument, "is not a list of HTTP headers")
                      .with_hint("write NAME=VALUE,NAME=VALUE, and percent-encode the values"));
    }
    all[name] = std::move(value);
  }
  return all;
}

Keys<TraceConfig> trace_keys() {
  using T = TraceConfig;
  Keys<T> keys = {
      key("slow_request", GODWIT_FIELD(slow_request),
          "a request is [logged with its stages](../guides/tracing.md) if it takes longer than "
          "this, plus a second for each MiB of its body; 0: never; can be reloaded"),
      with_check(
          key("otlp_endpoint", GODWIT_FIELD(otlp_endpoint),
              "URL of an OTLP/HTTP collector, such as `http://localhost:4318`; a URL without "
              "a path gets `/v1/traces` (default: no spans are exported); can be reloaded"),
          check_otlp_endpoint),
      key("sample_one_in", GODWIT_FIELD(sample_one_in),
          "one in this many requests without a `traceparent` is exported, besides slow requests "
          "and server errors; 0: none; can be reloaded")};
  add_secret(keys, "otlp_headers", GODWIT_FIELD(otlp_headers),
             "headers for the collector, as `NAME=VALUE,...` in the syntax of "
             "`OTEL_EXPORTER_OTLP_HEADERS`; can be reloaded");
  keys.back() = with_check(keys.back(), check_otlp_headers);
  return keys;
}

Keys<objects::Webhook> webhook_keys() {
  using T = objects::Webhook;
  Keys<T> keys;
  add_secret(keys, "url", GODWIT_FIELD(url),
             "required; the URL that receives the [events](../guides/s3-events.md) of the buckets "
             "whose rules name this webhook");
  add_secret(keys, "token", GODWIT_FIELD(token), "sent as `Authorization: Bearer TOKEN`");
  return keys;
}

Keys<identity::Provider> provider_keys() {
  using T = identity::Provider;
  Keys<T> keys = {key("client_id", GODWIT_FIELD(client_id),
                      "required; godwit's client ID at the OpenID Connect provider, and the "
                      "audience that tokens must have")};
  add_secret(keys, "client_secret", GODWIT_FIELD(client_secret),
             "the client's secret for console logins (default: a public client)");
  keys.push_back({{"grants", "list of texts", "",
                   "required; [rules](../guides/identity.md#grants) such as `groups=admins -> "
                   "console:operate`; can be reloaded, like the whole table"},
                  read_grants});
  return keys;
}

Keys<StoreDraft> store_keys() {
  using T = StoreDraft;
  const auto region = key("region", GODWIT_FIELD(region),
                          "where the store is, for `nearest` reads and for `status` (default: the "
                          "name of its node, or else NAME)");
  Keys<T> keys = {
      key("url", GODWIT_FIELD(url),
          "required; any [store URL](stores.md); paths are relative to the working directory"),
      key("node", GODWIT_FIELD(node),
          "the node in [nodes] that serves the store; only that node reads the URL and the "
          "secrets"),
      with_check(region, check_store_region),
      key("catalog", GODWIT_FIELD(catalog),
          "a `postgres://` URL, to keep the store's [catalog in "
          "PostgreSQL](../guides/postgres-catalog.md) (default: in `data_dir`)")};
  const auto secret = [&keys](const std::string& name, const std::string& what) {
    add_secret(keys, name, [name](T& t) -> auto& { return t.secrets[name]; }, what);
  };
  // Also pass the store the path of the secret's file, so that the store can reread the secret.
  const auto add_reloadable_secret = [&keys, &secret](const std::string& name,
                                                      const std::string& what) {
    secret(name, what + "; changes to a file are picked up automatically");
    keys.back().parse = [name](T& into, const Value& given) -> Result<void> {
      GODWIT_CHECK(read_secret(given, into.secrets[name]));
      const auto file = after_prefix(given, kFromFile);
      if (!file) return {};
      return read_path({given.world, *file}, into.secrets[name + "_file"]);
    };
  };
  add_reloadable_secret("access_key", "the access key");
  keys.back().is_confidential = false;  // the access key is only a name
  add_reloadable_secret("secret_key", "the secret key");
  add_reloadable_secret("session_token", "the session token");
  add_reloadable_secret("account_key", "the account key for `azure:` stores");
  add_reloadable_secret("sas_token", "the shared access signature for `azure:` stores");
  secret("password", "the password for `postgres:` stores");
  keys.push_back(coding_key("compression"));
  keys.push_back(coding_key("encryption_key_file"));
  return keys;
}

Keys<GroupDraft> group_keys() {
  using T = GroupDraft;
  Keys<T> keys = {
      key("topology", GODWIT_FIELD(config.topology),
          "whether one store accepts writes and the others follow, or all stores accept writes; "
          "with `leaderless`, each write and read needs a quorum"),
      key("shards", GODWIT_FIELD(shards),
          "number of parts, 1 to 64, that divide the buckets among event loops and nodes; cannot "
          "change later")};
  for (const auto make : {make_write_keys, make_quorum_keys, make_node_link_keys,
                          make_conflict_keys, make_health_keys}) {
    append(keys, make());
  }
  add_detection_keys(keys);
  add_failover_keys(keys);
  return keys;
}

Keys<StoreConfig> target_keys() {
  using T = StoreConfig;
  return {key("store", GODWIT_FIELD(name), "required; the name of a store in `[stores]`"),
          key("priority", GODWIT_FIELD(priority),
              "decides between equally up-to-date targets in a failover; the lowest value wins"),
          key("is_read_replica", GODWIT_FIELD(is_read_replica),
              "never promoted, and not counted for `min_sync_replicas`; the only key of a target "
              "that cannot be reloaded"),
          key("sync_timeout", GODWIT_FIELD(sync_timeout),
              "how long a write waits for this target while no data arrives there"),
          key("max_retry_attempts", GODWIT_FIELD(max_retry_attempts),
              "failed attempts to copy a write to this target before the write is reported as a "
              "dead letter, at most 4; the delay then grows from ten seconds to ten minutes"),
          key("retry_delay", GODWIT_FIELD(retry_delay),
              "delay before the first retry of a failed copy; doubles with each attempt, up to the "
              "maximum of a minute; does not apply while the whole store is unhealthy"),
          key("workers", GODWIT_FIELD(workers),
              "limit for the number of concurrent copies, 1 to 768; a value above 32 acts as 32"),
          key("bandwidth", GODWIT_FIELD(bandwidth),
              "maximum bytes per second copied to this target: `10MiB`, `off`, or a timetable in "
              "UTC such as `08:00,1MiB 19:00,off`; limits neither objects of up to 64 KiB nor an "
              "initial sync")};
}

}  // namespace godwit::config
