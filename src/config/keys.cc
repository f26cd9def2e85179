#include "config/keys.h"

#include <algorithm>
#include <cctype>
#include <iterator>
#include <sstream>

#include "base/suggest.h"
#include "store/coding/coding_spec.h"

namespace godwit::config {
namespace {

/// Defines a key for the member `field(T&)`, taking the type and default from that member.
template <class T, class Field>
Key<T> key(const std::string& name, const Field& field, const std::string& help) {
  T fresh{};
  auto& value = field(fresh);
  Key<T> made{
      .info = {
          .name = name, .values = values_of(value), .fallback = show_value(value), .help = help}};
  made.take = [field](T& into, const Value& given) { return read_value(given, field(into)); };
  return made;
}

template <class T, class Field>
Key<T> size_key(const std::string& name, const Field& field, const std::string& help) {
  T fresh{};
  Key<T> made{
      .info = {.name = name, .values = "size", .fallback = show_size(field(fresh)), .help = help}};
  made.take = [field](T& into, const Value& given) { return read_size(given, field(into)); };
  return made;
}

/// Defines a duration key that is written as a plain number of `unit`s.
template <class T, class Field>
Key<T> unit_key(const std::string& name, Duration unit, const Field& field,
                const std::string& help) {
  T fresh{};
  Key<T> made{.info = {.name = name,
                       .values = "number",
                       .fallback = show_units(field(fresh), unit),
                       .help = help}};
  made.take = [field, unit](T& into, const Value& given) {
    return read_units(given, unit, field(into));
  };
  return made;
}

template <class T, class Field>
Key<T> secret_key(const std::string& name, SecretIn where, const Field& field,
                  const std::string& help) {
  Key<T> made{.info = {.name = name, .values = "text", .help = help}};
  made.take = [field, where](T& into, const Value& given) {
    return read_secret(given, where, field(into));
  };
  made.secret = field;
  return made;
}

constexpr const char* kCredential = "; a relative path is resolved in `$CREDENTIALS_DIRECTORY`";

/// Defines the three forms of a secret: NAME_env, NAME_file and NAME.
template <class T, class Field>
void add_secret(Keys<T>& keys, const std::string& name, const Field& field,
                const std::string& what) {
  keys.push_back(secret_key<T>(name + "_env", SecretIn::variable, field,
                               "name of the environment variable that holds " + what));
  keys.push_back(secret_key<T>(name + "_file", SecretIn::file, field,
                               "a file that holds " + what + kCredential));
  keys.push_back(
      secret_key<T>(name, SecretIn::value, field, what + ", inline; keep the config file private"));
}

/// Adds the validator `judge`, which runs after the key is set.
template <class T, class Judge>
Key<T> judged(Key<T> made, const Judge& judge) {
  made.take = [take = std::move(made.take), judge](T& into, const Value& given) -> Result<void> {
    GODWIT_CHECK(take(into, given));
    return judge(into);
  };
  return made;
}

/// Defines a key for a file that must exist now but is loaded later.
template <class T, class Field>
Key<T> file_key(const std::string& name, const Field& field, const std::string& help) {
  Key<T> made{.info = {.name = name, .values = "text", .help = help + kCredential}};
  made.take = [field](T& into, const Value& given) { return read_path(given, field(into)); };
  return made;
}

Result<void> judge_data_dir(const NodeConfig& node) {
  if (!node.data_dir.empty()) return {};
  return fail(Error(Code::invalid_argument, "is empty").with_hint("such as /var/lib/godwit"));
}

template <class T>
Result<void> judge_listen(const T& server) {
  GODWIT_CHECK(parse_listen(server.listen));
  return {};
}

template <class T>
Result<void> judge_connections(const T& server) {
  if (server.max_connections > 0) return {};
  return fail(Code::invalid_argument, "must be at least 1");
}

/// Checks that `metrics_alias` is a valid prefix for Prometheus metric names.
Result<void> judge_alias(const ApiConfig& api) {
  const auto is_legal = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '_' || c == ':';
  };
  const std::string& alias = api.metrics_alias;
  const bool has_digit_first = alias.find_first_of("0123456789") == 0;
  if (!has_digit_first && std::ranges::all_of(alias, is_legal)) return {};
  return fail(Error(Code::invalid_argument, "'" + alias + "' is not a valid metric name prefix")
                  .with_hint("letters, digits and _, such as genesis_replication_"));
}

Keys<NodeConfig> make_node_keys() {
  using T = NodeConfig;
  const auto text = [](const char* name, std::string T::* field, const char* help) {
    return key<T>(name, [field](T& t) -> auto& { return t.*field; }, help);
  };
  const auto data_dir =
      text("data_dir", &T::data_dir,
           "directory for catalogs and group state; used by one process at a time");
  return {text("name", &T::name, "node name, used in logs"),
          text("region", &T::region, "region of this node, for `read_preference = \"nearest\"`"),
          judged(data_dir, judge_data_dir),
          text("ca_file", &T::ca_file,
               "PEM file of additional CA certificates, for https to stores and other nodes"),
          key<T>(
              "drain", [](T& t) -> auto& { return t.drain; },
              "maximum time that a shutdown waits for the targets to catch up"),
          key<T>(
              "event_loops", [](T& t) -> auto& { return t.event_loops; },
              "event loop threads shared by all groups, excluding threads for blocking calls; 0: "
              "one per CPU")};
}

template <class T>
void add_certificate(Keys<T>& keys) {
  keys.push_back(file_key<T>(
      "certificate_file", [](T& t) -> auto& { return t.certificate_file; },
      "PEM certificate chain for https (default: plain http); can be reloaded"));
  keys.push_back(file_key<T>(
      "key_file", [](T& t) -> auto& { return t.key_file; },
      "PEM private key (default: read from `certificate_file`); can be reloaded"));
}

Keys<ApiConfig> make_api_keys() {
  using T = ApiConfig;
  const auto listen = key<T>(
      "listen", [](T& t) -> auto& { return t.listen; },
      "ADDRESS:PORT; a non-loopback address requires an operate token");
  Keys<T> keys = {judged(listen, judge_listen<T>)};
  add_secret<T>(
      keys, "read_token", [](T& t) -> auto& { return t.read_token; },
      "the bearer token for read-only access");
  add_secret<T>(
      keys, "operate_token", [](T& t) -> auto& { return t.operate_token; },
      "the bearer token for full access");
  add_certificate(keys);
  keys.push_back(size_key<T>(
      "max_body", [](T& t) -> auto& { return t.max_body; }, "maximum size of an uploaded object"));
  const auto connections = key<T>(
      "max_connections", [](T& t) -> auto& { return t.max_connections; },
      "maximum concurrent connections; a new connection replaces an idle or unauthenticated "
      "connection, or is rejected with 503");
  keys.push_back(judged(connections, judge_connections<T>));
  keys.push_back(key<T>(
      "request_timeout", [](T& t) -> auto& { return t.request_timeout; },
      "default timeout of object and list requests"));
  keys.push_back(key<T>(
      "rate_limit", [](T& t) -> auto& { return t.rate_limit; },
      "maximum requests per second per token, or per address without a token; excess requests "
      "get 429; 0: unlimited; can be reloaded"));
  keys.push_back(key<T>(
      "rate_burst", [](T& t) -> auto& { return t.rate_burst; },
      "maximum burst of requests; 0: twice `rate_limit`; can be reloaded"));
  const auto alias = key<T>(
      "metrics_alias", [](T& t) -> auto& { return t.metrics_alias; },
      "prefix for four additional series in `/metrics`, such as `genesis_replication_`, for "
      "compatibility with existing queries");
  keys.push_back(judged(alias, judge_alias));
  return keys;
}

Keys<S3Config> make_s3_keys() {
  using T = S3Config;
  const auto text = [](const char* name, std::string gateway::Config::* field, const char* help) {
    return key<T>(name, [field](T& t) -> auto& { return t.gateway.*field; }, help);
  };
  const auto listen = key<T>("listen", [](T& t) -> auto& { return t.listen; }, "ADDRESS:PORT");
  const auto connections = key<T>(
      "max_connections", [](T& t) -> auto& { return t.max_connections; },
      "maximum concurrent connections; a new connection replaces an idle one or is rejected with "
      "503");
  Keys<T> keys = {
      judged(listen, judge_listen<T>),
      text("region", &gateway::Config::region,
           "region reported to clients; signatures for any region are accepted"),
      text("domain", &gateway::Config::domain,
           "enables virtual-hosted addressing as `BUCKET.DOMAIN` (default: path style only)"),
      text("new_buckets_in", &gateway::Config::new_buckets_in,
           "the group in which clients may create buckets, each stored under the prefix `NAME/` "
           "(default: clients cannot create buckets)"),
      judged(connections, judge_connections<T>)};
  add_certificate(keys);
  keys.push_back(
      {.info = {.name = kAccessKeys, .values = "tables", .help = "one table per access key id"}});
  keys.push_back(
      {.info = {.name = kBuckets, .values = "tables", .help = "one table per bucket name"}});
  return keys;
}

Keys<gateway::AccessKey> make_access_key_keys() {
  using T = gateway::AccessKey;
  Keys<T> keys;
  add_secret<T>(keys, "secret_key", [](T& t) -> auto& { return t.secret; }, "the secret key");
  const auto add = [&keys](const char* name, std::vector<std::string> T::* field,
                           const char* help) {
    keys.push_back(key<T>(name, [field](T& t) -> auto& { return t.*field; }, help));
  };
  add("read", &T::read,
      "buckets from which the key may read objects; a trailing `*` matches any suffix");
  add("write", &T::write, "buckets that the key may create and write objects to");
  add("delete", &T::remove, "buckets that the key may delete and delete objects from");
  add("list", &T::list, "buckets whose objects the key may list");
  return keys;
}

Keys<LogConfig> make_log_keys() {
  using T = LogConfig;
  return {key<T>(
              "level", [](T& t) -> auto& { return t.level; }, "minimum level to log"),
          key<T>(
              "format", [](T& t) -> auto& { return t.format; },
              "format of the log lines on standard error"),
          key<T>(
              "slow", [](T& t) -> auto& { return t.slow; },
              "requests and store calls that take longer are logged as warnings; `0s`: disabled; a "
              "change applies to store calls only after a restart")};
}

/// Defines a key for an option that every store URL accepts. The value is validated with the URL.
Key<StoreDraft> coding_key(const OptionInfo& option) {
  Key<StoreDraft> made{
      .info = {
          .name = option.name, .values = "text", .fallback = option.fallback, .help = option.help}};
  if (!option.choices.empty()) {
    made.info.fallback = option.choices.front();
    made.info.values.clear();
    for (const std::string& choice : option.choices) {
      made.info.values += (made.info.values.empty() ? "`" : ", `") + choice + "`";
    }
  }
  made.take = [name = option.name](StoreDraft& into, const Value& given) -> Result<void> {
    const auto* number = std::get_if<std::int64_t>(&given.any);
    std::string& text = into.coding[name];
    if (number == nullptr) return read_value(given, text);
    text = std::to_string(*number);
    return {};
  };
  return made;
}

Keys<StoreDraft> make_store_keys() {
  using T = StoreDraft;
  Keys<T> keys = {key<T>(
      "url", [](T& t) -> auto& { return t.url; },
      "required; any [store URL](stores.md); paths are relative to the working directory")};
  const auto secret = [&keys](const std::string& name, const std::string& what) {
    add_secret<T>(keys, name, [name](T& t) -> auto& { return t.secrets[name]; }, what);
  };
  // For these secrets, also pass on the file's path, so that the store can reread the file.
  const auto followed = [&keys, &secret](const std::string& name, const std::string& what) {
    secret(name, what);
    Key<T>& in_file = *std::ranges::find(keys, name + "_file", [](auto& k) { return k.info.name; });
    in_file.info.help += "; changes to the file are picked up automatically";
    in_file.take = [take = in_file.take, name](T& into, const Value& given) -> Result<void> {
      GODWIT_CHECK(take(into, given));
      return read_path(given, into.secrets[name + "_file"]);
    };
  };
  followed("access_key", "the access key");
  followed("secret_key", "the secret key");
  followed("session_token", "the session token");
  secret("password", "the password for `postgres:` and `redis:` stores");
  for (const OptionInfo& option : coding::coding_options()) keys.push_back(coding_key(option));
  return keys;
}

Keys<GroupDraft> make_quorum_keys() {
  using T = GroupDraft;
  return {key<T>(
              "write_quorum", [](T& t) -> auto& { return t.config.write_quorum; },
              "for `leaderless`: number of stores that must hold a write; 0: a majority"),
          key<T>(
              "read_quorum", [](T& t) -> auto& { return t.config.read_quorum; },
              "for `leaderless`: number of stores that must respond to a read; 0: a majority"),
          key<T>(
              "allow_weak_quorum", [](T& t) -> auto& { return t.config.allow_weak_quorum; },
              "allow quorums that do not overlap; a read may then miss a write")};
}

/// Keys for replication between nodes, including etcd.
Keys<GroupDraft> make_node_link_keys() {
  using T = GroupDraft;
  Keys<T> keys = {key<T>(
      "nodes_listen", [](T& t) -> auto& { return t.config.nodes.listen; },
      "ADDRESS:PORT on which other nodes connect to follow this node's stores")};
  add_secret<T>(
      keys, "nodes_token", [](T& t) -> auto& { return t.config.nodes.token; },
      "the token that all nodes of the group share");
  keys.push_back(file_key<T>(
      "nodes_certificate", [](T& t) -> auto& { return t.config.nodes.certificate_file; },
      "PEM certificate chain; if set, other nodes connect over https; can be reloaded"));
  keys.push_back(file_key<T>(
      "nodes_key", [](T& t) -> auto& { return t.config.nodes.key_file; },
      "PEM private key (default: read from `nodes_certificate`); can be reloaded"));
  keys.push_back(key<T>(
      "etcd", [](T& t) -> auto& { return t.config.etcd.endpoints; },
      "etcd endpoints, such as `http://a:2379`, for a group with a primary and several nodes "
      "(default: none, and no automatic failover)"));
  keys.push_back(key<T>(
      "etcd_prefix", [](T& t) -> auto& { return t.config.etcd.prefix; },
      "the group's etcd key is PREFIX/NAME/state"));
  keys.push_back(key<T>(
      "etcd_user", [](T& t) -> auto& { return t.config.etcd.user; },
      "etcd user with read and write access to the prefix (default: no authentication)"));
  add_secret<T>(
      keys, "etcd_password", [](T& t) -> auto& { return t.config.etcd.password; },
      "the password of `etcd_user`");
  return keys;
}

Keys<GroupDraft> make_write_keys() {
  using T = GroupDraft;
  return {
      key<T>(
          "primary", [](T& t) -> auto& { return t.primary; },
          "required for `primary_replica`: the store in `[stores]` that is the initial primary"),
      key<T>(
          "primary_node", [](T& t) -> auto& { return t.primary_node; },
          "URL of the node that serves the primary, if remote, such as "
          "`http://sgp1.example.com:7071`"),
      key<T>(
          "primary_region", [](T& t) -> auto& { return t.primary_region; },
          "region of the primary (default: the store's name)"),
      key<T>(
          "mode", [](T& t) -> auto& { return t.config.mode; },
          "which replicas must hold a write before it is acknowledged: all targets, "
          "`min_sync_replicas` targets, or only the primary"),
      key<T>(
          "min_sync_replicas", [](T& t) -> auto& { return t.config.min_sync_replicas; },
          "number of targets that a `semi_sync` write waits for"),
      key<T>(
          "on_insufficient_acks", [](T& t) -> auto& { return t.config.on_insufficient_acks; },
          "result of a write that too few targets acknowledge in time; the write is kept either "
          "way, and `degrade` does not wait for unreachable targets"),
      key<T>(
          "read_preference", [](T& t) -> auto& { return t.config.read_preference; },
          "which stores serve reads")};
}

Keys<GroupDraft> make_conflict_keys() {
  using T = GroupDraft;
  return {key<T>(
              "conflict_resolution", [](T& t) -> auto& { return t.config.conflict_resolution; },
              "how concurrent writes to the same key are resolved"),
          key<T>(
              "merger", [](T& t) -> auto& { return t.config.merger; },
              "for `merge`: `json`, `join`, `counter`, `set`, `max` or `min`"),
          key<T>(
              "conflict_retention", [](T& t) -> auto& { return t.config.conflict_retention; },
              "how long losing versions are kept for `godwit review`; 0: forever, as with "
              "`manual`"),
          key<T>(
              "keep_versions", [](T& t) -> auto& { return t.config.keep_versions; },
              "how long overwritten and removed versions are kept for `godwit restore`, such as "
              "`30d`; 0: not kept")};
}

/// Keys for health checks, lag and clock tolerances.
Keys<GroupDraft> make_watch_keys() {
  using T = GroupDraft;
  using std::chrono::milliseconds;
  using std::chrono::seconds;
  return {unit_key<T>(
              "max_replication_lag_ms", milliseconds(1),
              [](T& t) -> auto& { return t.config.max_replication_lag; },
              "maximum lag of a target that serves reads"),
          key<T>(
              "queue_alert", [](T& t) -> auto& { return t.config.alerts.queue; },
              "queue length of a target above which an event is emitted; can be reloaded"),
          key<T>(
              "max_clock_drift", [](T& t) -> auto& { return t.config.max_clock_drift; },
              "maximum tolerated offset of other clocks"),
          unit_key<T>(
              "health_check_interval_seconds", seconds(1),
              [](T& t) -> auto& { return t.config.health_check_interval; },
              "interval between health checks of each store"),
          key<T>(
              "health_check_timeout", [](T& t) -> auto& { return t.config.health_check_timeout; },
              "timeout of a health check"),
          key<T>(
              "late_write_window", [](T& t) -> auto& { return t.config.late_write_window; },
              "how long a write whose response was lost may still take effect")};
}

/// Keys for call limits and the lag alert.
Keys<GroupDraft> make_bound_keys() {
  using T = GroupDraft;
  Keys<T> keys = {key<T>(
                      "call_timeout", [](T& t) -> auto& { return t.config.call_timeout; },
                      "default timeout of a call"),
                  key<T>(
                      "max_pending_calls", [](T& t) -> auto& { return t.config.max_pending_calls; },
                      "maximum number of pending calls; further calls are rejected")};
  Key<T> lag{.info = {.name = "lag_alert",
                      .values = "duration",
                      .help = "lag of a target above which an event is emitted (default: "
                              "`max_replication_lag_ms`); can be reloaded"}};
  lag.take = [](T& into, const Value& given) {
    return read_value(given, into.config.alerts.lag.emplace());
  };
  keys.push_back(std::move(lag));
  return keys;
}

/// Parses a list such as "webhook, scan, inotify".
Result<void> read_detectors(const Value& value, DetectConfig& into) {
  std::string text;
  GODWIT_CHECK(read_value(value, text));
  const std::vector<std::string> known{"webhook", "scan", "inotify"};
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
      return fail(Error(Code::invalid_argument, "'" + word + "' is not a change detection method")
                      .with_hint(suggest(word, known)));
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
  detectors.take = [](T& into, const Value& given) { return read_detectors(given, into.detect); };
  keys.push_back(std::move(detectors));
  keys.push_back(key<T>(
      "scan_interval", [](T& t) -> auto& { return t.detect.scan_interval; },
      "interval between scans; 0: 15 minutes with `scan`, otherwise none. A continuously written "
      "file is imported after this interval, or 5 minutes at most"));
  keys.push_back(key<T>(
      "propagate_removals", [](T& t) -> auto& { return t.config.detection.propagate_removals; },
      "replicate external removals from a store that accepts writes to all stores"));
  keys.push_back(key<T>(
      "most_removals", [](T& t) -> auto& { return t.config.detection.most_removals; },
      "maximum external removals replicated per hour; further removals wait for `godwit review`"));
  add_secret<T>(
      keys, "hook_secret", [](T& t) -> auto& { return t.detect.hook_secret; },
      "the secret that authenticates webhook senders");
  add_secret<T>(
      keys, "event_webhook", [](T& t) -> auto& { return t.event_webhook; },
      "the URL to which events are posted, except per-write events");
}

void add_failover_keys(Keys<GroupDraft>& keys) {
  using T = GroupDraft;
  keys.push_back(key<T>(
      "enable_failover", [](T& t) -> auto& { return t.config.failover.automatic; },
      "fail over automatically when the primary is unreachable"));
  keys.push_back(key<T>(
      "failover_check_interval", [](T& t) -> auto& { return t.config.failover.check_interval; },
      "interval between checks of the primary; a quarter of this during writes or after a "
      "failure"));
  keys.push_back(key<T>(
      "failover_check_timeout", [](T& t) -> auto& { return t.config.failover.check_timeout; },
      "timeout of a check; must exceed one round trip to the primary"));
  keys.push_back(key<T>(
      "failover_detection_window", [](T& t) -> auto& { return t.config.failover.detection_window; },
      "how long the primary must be unreachable to count as lost"));
  keys.push_back(key<T>(
      "failover_cooldown", [](T& t) -> auto& { return t.config.failover.cooldown; },
      "minimum time between automatic failovers"));
  keys.push_back(key<T>(
      "failover_most_per_day", [](T& t) -> auto& { return t.config.failover.most_per_day; },
      "maximum number of automatic failovers per UTC day"));
  keys.push_back(
      {.info = {.name = kTargets,
                .values = "array of tables",
                .help = "the stores that receive all writes; see the target keys below"}});
  keys.push_back(
      {.info = {.name = kReplicas,
                .values = "array of tables",
                .help = "for the other topologies, instead of `primary` and `targets`: all stores, "
                        "each with `store`, `name` and `region`"}});
}

Keys<ReplicaDraft> make_replica_keys() {
  using T = ReplicaDraft;
  return {
      key<T>(
          "store", [](T& t) -> auto& { return t.store; }, "name of a store in `[stores]`"),
      key<T>(
          "node", [](T& t) -> auto& { return t.node; },
          "instead of `store`: URL of the serving node, such as `http://nyc3.example.com:7071`"),
      key<T>(
          "name", [](T& t) -> auto& { return t.name; },
          "unique in the group, and the same on all nodes (default: the store's name)"),
      key<T>(
          "region", [](T& t) -> auto& { return t.region; },
          "region of the replica (default: its name)")};
}

Keys<TargetDraft> make_target_keys() {
  using T = TargetDraft;
  using std::chrono::seconds;
  return {
      key<T>(
          "name", [](T& t) -> auto& { return t.target.name; },
          "unique in the group (default: the store's name)"),
      key<T>(
          "store", [](T& t) -> auto& { return t.store; }, "name of a store in `[stores]`"),
      key<T>(
          "node", [](T& t) -> auto& { return t.target.node; },
          "instead of `store`: URL of the node that serves the target; requires `name`"),
      key<T>(
          "region", [](T& t) -> auto& { return t.target.region; },
          "region of the target (default: the store's name)"),
      key<T>(
          "compression", [](T& t) -> auto& { return t.compression; },
          "alternative to `compression` in the store's `[stores.NAME]` table"),
      key<T>(
          "priority", [](T& t) -> auto& { return t.target.priority; },
          "failover order, lowest first"),
      key<T>(
          "is_read_replica", [](T& t) -> auto& { return t.target.is_read_replica; },
          "never promoted, and not counted for `min_sync_replicas`"),
      unit_key<T>(
          "sync_timeout_seconds", seconds(1), [](T& t) -> auto& { return t.target.sync_timeout; },
          "how long a write waits for this target's acknowledgement"),
      key<T>(
          "max_retry_attempts", [](T& t) -> auto& { return t.target.max_retry_attempts; },
          "attempts before a write becomes a dead letter, which is retried every "
          "`longest_retry_delay`"),
      unit_key<T>(
          "retry_delay_seconds", seconds(1), [](T& t) -> auto& { return t.target.retry_delay; },
          "delay before the first retry; doubles with each attempt"),
      key<T>(
          "longest_retry_delay", [](T& t) -> auto& { return t.target.longest_retry_delay; },
          "maximum delay between attempts"),
      key<T>(
          "workers", [](T& t) -> auto& { return t.target.workers; },
          "maximum concurrent copies, 1 to 128; can be reloaded")};
}

/// Keys for the addresses and credentials of a cluster's servers, etcd and Patroni.
Keys<patroni::ClusterConfig> make_access_keys() {
  using T = patroni::ClusterConfig;
  Keys<T> keys = {
      key<T>(
          "servers", [](T& t) -> auto& { return t.servers; },
          "required; the cluster's servers, each `HOST:PORT` or a connection string such as "
          "`host=a user=monitor`; the user needs the role `pg_monitor`"),
      key<T>(
          "etcd", [](T& t) -> auto& { return t.etcd.endpoints; },
          "required; Patroni's etcd endpoints, such as `http://a:2379`; `[]` if Patroni uses "
          "another store, in which case only Patroni detects a dead leader"),
      key<T>(
          "scope", [](T& t) -> auto& { return t.scope; },
          "the cluster's name in Patroni (default: NAME)"),
      key<T>(
          "namespace", [](T& t) -> auto& { return t.name_space; }, "Patroni's `namespace` setting"),
      key<T>(
          "etcd_user", [](T& t) -> auto& { return t.etcd.user; },
          "etcd user that may read the scope and end sessions (default: no authentication)"),
      key<T>(
          "patroni_user", [](T& t) -> auto& { return t.login.user; },
          "user from `restapi.authentication` in Patroni's config (default: none)")};
  add_secret<T>(
      keys, "etcd_password", [](T& t) -> auto& { return t.etcd.password; },
      "the password of `etcd_user`");
  add_secret<T>(
      keys, "patroni_password", [](T& t) -> auto& { return t.login.password; },
      "the password of `patroni_user`");
  return keys;
}

Keys<patroni::ClusterConfig> make_cluster_keys() {
  using T = patroni::ClusterConfig;
  Keys<T> keys = make_access_keys();
  std::ranges::move(
      Keys<T>{
          key<T>(
              "read_write", [](T& t) -> auto& { return t.proxy.read_write; },
              "ADDRESS:PORT of the proxy to the leader (default: disabled)"),
          key<T>(
              "read_only", [](T& t) -> auto& { return t.proxy.read_only; },
              "ADDRESS:PORT of the round-robin proxy to the standbys"),
          key<T>(
              "patience", [](T& t) -> auto& { return t.proxy.patience; },
              "how long a new session waits for a leader"),
          key<T>(
              "max_sessions", [](T& t) -> auto& { return t.proxy.max_sessions; },
              "maximum sessions on both ports combined; further sessions are rejected"),
          key<T>(
              "fence_command", [](T& t) -> auto& { return t.fence_command; },
              "run with the leader's name and host as arguments when its machine is unreachable; "
              "exit code 0 confirms that the machine is off (default: wait for Patroni's lease)"),
          key<T>(
              "fence_timeout", [](T& t) -> auto& { return t.fence_timeout; },
              "timeout of `fence_command`; a timeout confirms nothing")},
      std::back_inserter(keys));
  return keys;
}

}  // namespace

std::optional<std::string> removed_key_hint(const std::string& name) {
  const char* const survives =
      "remove the key; with mode = \"semi_sync\" an acknowledged write survives loss of the "
      "primary";
  static const std::map<std::string, std::string> gone = {
      {"on_catalog", "remove the key: every group now uses the catalog"},
      {"max_backlog", "remove the key: a backlog holds at most one entry per object"},
      {"journal_payload", survives},
      {"journal_payload_max_body", survives},
      {"journal_payload_limit", survives},
      {"rescue_retention", "rename the key to conflict_retention"},
      {"read_weight", "remove the key: reads use targets in round-robin order"},
      {"is_exclusive", "remove the key: there is no replacement"},
      {"most_workers", "use `workers` to set the number of concurrent copies (default: 64)"}};
  const auto found = gone.find(name);
  return found == gone.end() ? std::nullopt : std::optional(found->second);
}

const Keys<NodeConfig>& node_keys() {
  static const Keys<NodeConfig> keys = make_node_keys();
  return keys;
}

const Keys<ApiConfig>& api_keys() {
  static const Keys<ApiConfig> keys = make_api_keys();
  return keys;
}

const Keys<S3Config>& s3_keys() {
  static const Keys<S3Config> keys = make_s3_keys();
  return keys;
}

const Keys<gateway::AccessKey>& access_key_keys() {
  static const Keys<gateway::AccessKey> keys = make_access_key_keys();
  return keys;
}

const Keys<gateway::BucketPlace>& bucket_keys() {
  using T = gateway::BucketPlace;
  static const Keys<T> keys = {
      key<T>(
          "group", [](T& t) -> auto& { return t.group; },
          "the group that holds the bucket's objects"),
      key<T>(
          "prefix", [](T& t) -> auto& { return t.prefix; },
          "key prefix in the group, ending in `/` (default: the bucket is the whole group)")};
  return keys;
}

const Keys<LogConfig>& log_keys() {
  static const Keys<LogConfig> keys = make_log_keys();
  return keys;
}

const Keys<StoreDraft>& store_keys() {
  static const Keys<StoreDraft> keys = make_store_keys();
  return keys;
}

const Keys<GroupDraft>& group_keys() {
  static const Keys<GroupDraft> keys = [] {
    Keys<GroupDraft> made = {key<GroupDraft>(
        "topology", [](GroupDraft& t) -> auto& { return t.config.topology; },
        "whether one store accepts writes and the others follow, or all stores accept writes; "
        "with `leaderless`, each write and read needs a quorum")};
    for (const auto make : {make_write_keys, make_quorum_keys, make_node_link_keys,
                            make_conflict_keys, make_watch_keys, make_bound_keys}) {
      std::ranges::move(make(), std::back_inserter(made));
    }
    add_detection_keys(made);
    add_failover_keys(made);
    return made;
  }();
  return keys;
}

const Keys<ReplicaDraft>& replica_keys() {
  static const Keys<ReplicaDraft> keys = make_replica_keys();
  return keys;
}

const Keys<patroni::ClusterConfig>& cluster_keys() {
  static const Keys<patroni::ClusterConfig> keys = make_cluster_keys();
  return keys;
}

const Keys<TargetDraft>& target_keys() {
  static const Keys<TargetDraft> keys = make_target_keys();
  return keys;
}

}  // namespace godwit::config
