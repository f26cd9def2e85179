#include "service/keys.h"

#include <algorithm>
#include <cctype>
#include <iterator>
#include <sstream>

#include "base/suggest.h"
#include "service/request.h"
#include "store/coding/coding_spec.h"

namespace godwit::service {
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

constexpr const char* kCredential =
    "; a name without `/` at its start: of `$CREDENTIALS_DIRECTORY`";

/// Defines the three forms of a secret: NAME_env, NAME_file and NAME.
template <class T, class Field>
void add_secret(Keys<T>& keys, const std::string& name, const Field& field,
                const std::string& what) {
  keys.push_back(secret_key<T>(name + "_env", SecretIn::variable, field,
                               "name of the environment variable that holds " + what));
  keys.push_back(secret_key<T>(name + "_file", SecretIn::file, field,
                               "a file that holds " + what + kCredential));
  keys.push_back(
      secret_key<T>(name, SecretIn::value, field, what + ", in the file: keep it private"));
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
  return fail(Code::invalid_argument, "must be at least 1: with 0 nobody is answered");
}

/// Checks that `metrics_alias` is a valid prefix for Prometheus metric names.
Result<void> judge_alias(const ApiConfig& api) {
  const auto is_legal = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '_' || c == ':';
  };
  const std::string& alias = api.metrics_alias;
  const bool has_digit_first = alias.find_first_of("0123456789") == 0;
  if (!has_digit_first && std::ranges::all_of(alias, is_legal)) return {};
  return fail(Error(Code::invalid_argument, "'" + alias + "' begins no name of a metric")
                  .with_hint("letters, digits and _, such as genesis_replication_"));
}

Keys<NodeConfig> make_node_keys() {
  using T = NodeConfig;
  const auto text = [](const char* name, std::string T::* field, const char* help) {
    return key<T>(name, [field](T& t) -> auto& { return t.*field; }, help);
  };
  const auto data_dir =
      text("data_dir", &T::data_dir, "for catalogs, and for who is primary; one process at a time");
  return {text("name", &T::name, "of this node, in logs"),
          text("region", &T::region, "where this node runs, for `read_preference = \"nearest\"`"),
          judged(data_dir, judge_data_dir),
          text("ca_file", &T::ca_file,
               "PEM file of further authorities, for stores and other nodes over https"),
          key<T>(
              "drain", [](T& t) -> auto& { return t.drain; },
              "how long a stop waits until every target has everything"),
          key<T>(
              "event_loops", [](T& t) -> auto& { return t.event_loops; },
              "threads that the groups share, beside those for what blocks; 0: one for each CPU")};
}

template <class T>
void add_certificate(Keys<T>& keys) {
  keys.push_back(file_key<T>(
      "certificate_file", [](T& t) -> auto& { return t.certificate_file; },
      "PEM chain for https (default: plain http); a renewed one can be reloaded"));
  keys.push_back(file_key<T>(
      "key_file", [](T& t) -> auto& { return t.key_file; },
      "PEM key of that (default: it is in the same file); can be reloaded"));
}

Keys<ApiConfig> make_api_keys() {
  using T = ApiConfig;
  const auto listen = key<T>(
      "listen", [](T& t) -> auto& { return t.listen; },
      "ADDRESS:PORT; an address that is not of this machine alone needs an operate token");
  Keys<T> keys = {judged(listen, judge_listen<T>)};
  add_secret<T>(
      keys, "read_token", [](T& t) -> auto& { return t.read_token; },
      "the bearer token for those who may look");
  add_secret<T>(
      keys, "operate_token", [](T& t) -> auto& { return t.operate_token; },
      "the bearer token for those who may change things");
  add_certificate(keys);
  keys.push_back(size_key<T>(
      "max_body", [](T& t) -> auto& { return t.max_body; }, "the largest object that can be put"));
  const auto connections = key<T>(
      "max_connections", [](T& t) -> auto& { return t.max_connections; },
      "at once; a further one takes the place of one that waits for a request, or whose client has "
      "shown no token; where there is none it is turned away with 503");
  keys.push_back(judged(connections, judge_connections<T>));
  keys.push_back(key<T>(
      "request_timeout", [](T& t) -> auto& { return t.request_timeout; },
      "of calls for objects and lists, unless the request names one"));
  keys.push_back(key<T>(
      "rate_limit", [](T& t) -> auto& { return t.rate_limit; },
      "calls a second of each token, or without one of each address; more are answered with 429; "
      "0: as many as they like; can be reloaded"));
  keys.push_back(key<T>(
      "rate_burst", [](T& t) -> auto& { return t.rate_burst; },
      "so many of them at once; 0: those of two seconds; can be reloaded"));
  const auto alias = key<T>(
      "metrics_alias", [](T& t) -> auto& { return t.metrics_alias; },
      "a prefix under which `/metrics` has four series more: "
      "`genesis_replication_` makes the queries of that guide run as printed");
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
      "at once; a further one takes the place of an idle one, or is turned away with 503");
  Keys<T> keys = {
      judged(listen, judge_listen<T>),
      text("region", &gateway::Config::region, "what clients are told; they may sign for any"),
      text("domain", &gateway::Config::domain,
           "with it the host `BUCKET.DOMAIN` names a bucket too (default: only the path does)"),
      text("new_buckets_in", &gateway::Config::new_buckets_in,
           "the group in which clients may make buckets, each the prefix `NAME/` (default: they "
           "may not)"),
      judged(connections, judge_connections<T>)};
  add_certificate(keys);
  keys.push_back({.info = {.name = kAccessKeys, .values = "tables", .help = "by access key id"}});
  keys.push_back({.info = {.name = kBuckets, .values = "tables", .help = "by name"}});
  return keys;
}

Keys<gateway::AccessKey> make_access_key_keys() {
  using T = gateway::AccessKey;
  Keys<T> keys;
  add_secret<T>(keys, "secret_key", [](T& t) -> auto& { return t.secret; }, "its secret");
  const auto add = [&keys](const char* name, std::vector<std::string> T::* field,
                           const char* help) {
    keys.push_back(key<T>(name, [field](T& t) -> auto& { return t.*field; }, help));
  };
  add("read", &T::read, "buckets whose objects it may get; `*` at the end stands for any rest");
  add("write", &T::write, "those in which it may put objects, and that it may make");
  add("delete", &T::remove, "those in which it may delete objects, and that it may delete");
  add("list", &T::list, "those whose keys it may list");
  return keys;
}

Keys<LogConfig> make_log_keys() {
  using T = LogConfig;
  return {
      key<T>(
          "level", [](T& t) -> auto& { return t.level; }, "the least that is logged"),
      key<T>(
          "format", [](T& t) -> auto& { return t.format; }, "of the lines on standard error"),
      key<T>(
          "slow", [](T& t) -> auto& { return t.slow; },
          "a request, or a call of a store, that takes longer is logged as a warning; `0s`: none; "
          "of stores it takes a restart")};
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
      "required; any [store URL](stores.md); a relative path begins where godwit is started")};
  const auto secret = [&keys](const std::string& name, const std::string& what) {
    add_secret<T>(keys, name, [name](T& t) -> auto& { return t.secrets[name]; }, what);
  };
  // For these secrets, also pass on the file's path, so that the store can reread the file.
  const auto followed = [&keys, &secret](const std::string& name, const std::string& what) {
    secret(name, what);
    Key<T>& in_file = *std::ranges::find(keys, name + "_file", [](auto& k) { return k.info.name; });
    in_file.info.help += "; a renewed one is taken by itself";
    in_file.take = [take = in_file.take, name](T& into, const Value& given) -> Result<void> {
      GODWIT_CHECK(take(into, given));
      return read_path(given, into.secrets[name + "_file"]);
    };
  };
  followed("access_key", "the access key");
  followed("secret_key", "the secret key");
  followed("session_token", "the session token");
  secret("password", "the password, of `postgres:` and `redis:`");
  for (const OptionInfo& option : coding::coding_options()) keys.push_back(coding_key(option));
  return keys;
}

Keys<GroupDraft> make_quorum_keys() {
  using T = GroupDraft;
  return {key<T>(
              "write_quorum", [](T& t) -> auto& { return t.config.write_quorum; },
              "of `leaderless`: stores that must have a write; 0: more than half"),
          key<T>(
              "read_quorum", [](T& t) -> auto& { return t.config.read_quorum; },
              "of `leaderless`: stores that must answer a read; 0: more than half"),
          key<T>(
              "allow_weak_quorum", [](T& t) -> auto& { return t.config.allow_weak_quorum; },
              "both together may be no more than there are stores: then a read may miss a write")};
}

/// Keys for replication between nodes, including etcd.
Keys<GroupDraft> make_node_link_keys() {
  using T = GroupDraft;
  Keys<T> keys = {key<T>(
      "nodes_listen", [](T& t) -> auto& { return t.config.nodes.listen; },
      "ADDRESS:PORT, where other nodes follow the stores that this one serves")};
  add_secret<T>(
      keys, "nodes_token", [](T& t) -> auto& { return t.config.nodes.token; },
      "the token that all nodes of the group share");
  keys.push_back(file_key<T>(
      "nodes_certificate", [](T& t) -> auto& { return t.config.nodes.certificate_file; },
      "PEM file of a certificate chain: then other nodes connect by https; a renewed one can be "
      "reloaded"));
  keys.push_back(file_key<T>(
      "nodes_key", [](T& t) -> auto& { return t.config.nodes.key_file; },
      "PEM file of its key (default: in `nodes_certificate`); can be reloaded"));
  keys.push_back(key<T>(
      "etcd", [](T& t) -> auto& { return t.config.etcd.endpoints; },
      "of a group with a primary and several nodes: where etcd answers, as `http://a:2379` "
      "(default: nowhere, and no failover happens by itself)"));
  keys.push_back(key<T>(
      "etcd_prefix", [](T& t) -> auto& { return t.config.etcd.prefix; },
      "the group's key there is PREFIX/NAME/state"));
  keys.push_back(key<T>(
      "etcd_user", [](T& t) -> auto& { return t.config.etcd.user; },
      "who may read and write below that prefix (default: etcd asks for none)"));
  add_secret<T>(
      keys, "etcd_password", [](T& t) -> auto& { return t.config.etcd.password; },
      "that user's password");
  return keys;
}

Keys<GroupDraft> make_write_keys() {
  using T = GroupDraft;
  return {
      key<T>(
          "primary", [](T& t) -> auto& { return t.primary; },
          "of `primary_replica`, required: the store of `[stores]` that takes the writes at first"),
      key<T>(
          "primary_node", [](T& t) -> auto& { return t.primary_node; },
          "if another node serves that store: its URL, as `http://sgp1.example.com:7071`"),
      key<T>(
          "primary_region", [](T& t) -> auto& { return t.primary_region; },
          "the region of that store (default: the store's name)"),
      key<T>(
          "mode", [](T& t) -> auto& { return t.config.mode; },
          "when a write is acknowledged: all targets have it, `min_sync_replicas` of them, or "
          "the primary alone"),
      key<T>(
          "min_sync_replicas", [](T& t) -> auto& { return t.config.min_sync_replicas; },
          "targets that a write waits for with `semi_sync`"),
      key<T>(
          "on_insufficient_acks", [](T& t) -> auto& { return t.config.on_insufficient_acks; },
          "of a write that too few targets have acknowledged in time; it stays either way, and "
          "with `degrade` nobody waits for a target that is down"),
      key<T>(
          "read_preference", [](T& t) -> auto& { return t.config.read_preference; },
          "from where reads are answered")};
}

Keys<GroupDraft> make_conflict_keys() {
  using T = GroupDraft;
  return {key<T>(
              "conflict_resolution", [](T& t) -> auto& { return t.config.conflict_resolution; },
              "of two states of a key of which neither writer had seen the other"),
          key<T>(
              "merger", [](T& t) -> auto& { return t.config.merger; },
              "for `merge`: `json`, `join`, `counter`, `set`, `max` or `min`"),
          key<T>(
              "conflict_retention", [](T& t) -> auto& { return t.config.conflict_retention; },
              "for so long what has lost a conflict is kept for `godwit review`; 0: for ever, as "
              "with `manual`"),
          key<T>(
              "keep_versions", [](T& t) -> auto& { return t.config.keep_versions; },
              "for so long what is overwritten or removed is kept for `godwit restore`, such as "
              "`30d`; 0: it is not")};
}

/// Keys for health checks, lag and clock tolerances.
Keys<GroupDraft> make_watch_keys() {
  using T = GroupDraft;
  using std::chrono::milliseconds;
  using std::chrono::seconds;
  return {unit_key<T>(
              "max_replication_lag_ms", milliseconds(1),
              [](T& t) -> auto& { return t.config.max_replication_lag; },
              "a target that lags more is not read"),
          key<T>(
              "queue_alert", [](T& t) -> auto& { return t.config.alerts.queue; },
              "when more waits for a target an event says so; can be reloaded"),
          key<T>(
              "max_clock_drift", [](T& t) -> auto& { return t.config.max_clock_drift; },
              "of other clocks that is believed"),
          unit_key<T>(
              "health_check_interval_seconds", seconds(1),
              [](T& t) -> auto& { return t.config.health_check_interval; },
              "between probes of each store"),
          key<T>(
              "health_check_timeout", [](T& t) -> auto& { return t.config.health_check_timeout; },
              "of a probe"),
          key<T>(
              "late_write_window", [](T& t) -> auto& { return t.config.late_write_window; },
              "for so long a write whose answer was lost may still appear")};
}

/// Keys for call limits and the lag alert.
Keys<GroupDraft> make_bound_keys() {
  using T = GroupDraft;
  Keys<T> keys = {key<T>(
                      "call_timeout", [](T& t) -> auto& { return t.config.call_timeout; },
                      "of calls that name none"),
                  key<T>(
                      "max_pending_calls", [](T& t) -> auto& { return t.config.max_pending_calls; },
                      "further ones are refused")};
  Key<T> lag{.info = {.name = "lag_alert",
                      .values = "duration",
                      .help = "when a target lags more an event says so (default: "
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
      return fail(Error(Code::invalid_argument, "'" + word + "' detects no changes")
                      .with_hint(suggest(word, known)));
    }
  }
  return {};
}

void add_detection_keys(Keys<GroupDraft>& keys) {
  using T = GroupDraft;
  Key<T> detectors{
      .info = {
          .name = "detect_changes",
          .values = "text",
          .help = "how what others write to the primary, or to any store where all take writes, is "
                  "found: `webhook`, `inotify` (of a directory), `scan`, or several with commas "
                  "between; there is one scan at the start too (default: not at all)"}};
  detectors.take = [](T& into, const Value& given) { return read_detectors(given, into.detect); };
  keys.push_back(std::move(detectors));
  keys.push_back(key<T>(
      "scan_interval", [](T& t) -> auto& { return t.detect.scan_interval; },
      "between scans; 0: 15 minutes with `scan`, none without. A file that is written all the time "
      "is taken after so long, 5 minutes at most"));
  keys.push_back(key<T>(
      "propagate_removals", [](T& t) -> auto& { return t.config.detection.propagate_removals; },
      "what others remove at a store that takes writes is removed from all stores"));
  keys.push_back(key<T>(
      "most_removals", [](T& t) -> auto& { return t.config.detection.most_removals; },
      "of those that are believed in an hour; more wait for `godwit review`"));
  add_secret<T>(
      keys, "hook_secret", [](T& t) -> auto& { return t.detect.hook_secret; },
      "the secret with which senders of webhooks show who they are");
  add_secret<T>(
      keys, "event_webhook", [](T& t) -> auto& { return t.event_webhook; },
      "a URL to which events are posted as they happen, those of single writes aside");
}

void add_failover_keys(Keys<GroupDraft>& keys) {
  using T = GroupDraft;
  keys.push_back(key<T>(
      "enable_failover", [](T& t) -> auto& { return t.config.failover.automatic; },
      "the primary moves by itself when it does not answer"));
  keys.push_back(key<T>(
      "failover_check_interval", [](T& t) -> auto& { return t.config.failover.check_interval; },
      "between looks at the primary; a quarter of it while it is written, or after one that "
      "failed"));
  keys.push_back(key<T>(
      "failover_check_timeout", [](T& t) -> auto& { return t.config.failover.check_timeout; },
      "of a look: more than one round trip to the primary"));
  keys.push_back(key<T>(
      "failover_detection_window", [](T& t) -> auto& { return t.config.failover.detection_window; },
      "silence after which the primary is lost"));
  keys.push_back(key<T>(
      "failover_cooldown", [](T& t) -> auto& { return t.config.failover.cooldown; },
      "between two moves that nobody asked for"));
  keys.push_back(key<T>(
      "failover_most_per_day", [](T& t) -> auto& { return t.config.failover.most_per_day; },
      "of such moves, by the UTC day"));
  keys.push_back({.info = {.name = kTargets,
                           .values = "array of tables",
                           .help = "the stores that get all writes; their keys are below"}});
  keys.push_back(
      {.info = {.name = kReplicas,
                .values = "array of tables",
                .help = "of the other topologies, in place of `primary` and `targets`: all "
                        "stores, each with its `store`, `name` and `region`"}});
}

Keys<ReplicaDraft> make_replica_keys() {
  using T = ReplicaDraft;
  return {
      key<T>(
          "store", [](T& t) -> auto& { return t.store; }, "the store of `[stores]` that it is"),
      key<T>(
          "node", [](T& t) -> auto& { return t.node; },
          "instead of `store`: the node that serves it, as `http://nyc3.example.com:7071`"),
      key<T>(
          "name", [](T& t) -> auto& { return t.name; },
          "unique in the group, and the same on all nodes (default: the store's name)"),
      key<T>("region", [](T& t) -> auto& { return t.region; }, "where it is (default: its name)")};
}

Keys<TargetDraft> make_target_keys() {
  using T = TargetDraft;
  using std::chrono::seconds;
  return {
      key<T>(
          "name", [](T& t) -> auto& { return t.target.name; },
          "unique in the group (default: the store's name)"),
      key<T>(
          "store", [](T& t) -> auto& { return t.store; }, "the store of `[stores]` that it is"),
      key<T>(
          "node", [](T& t) -> auto& { return t.target.node; },
          "instead of `store`, with a `name`: the node that serves it"),
      key<T>(
          "region", [](T& t) -> auto& { return t.target.region; },
          "where it is (default: the store's name)"),
      key<T>(
          "compression", [](T& t) -> auto& { return t.compression; },
          "the same as in `[stores.NAME]` of its store, which may say it instead"),
      key<T>(
          "priority", [](T& t) -> auto& { return t.target.priority; },
          "of candidates in a failover: lower first"),
      key<T>(
          "is_read_replica", [](T& t) -> auto& { return t.target.is_read_replica; },
          "never primary, does not count for `min_sync_replicas`"),
      unit_key<T>(
          "sync_timeout_seconds", seconds(1), [](T& t) -> auto& { return t.target.sync_timeout; },
          "that a write waits for its acknowledgement"),
      key<T>(
          "max_retry_attempts", [](T& t) -> auto& { return t.target.max_retry_attempts; },
          "then a write is a dead letter, and is tried again after each `longest_retry_delay`"),
      unit_key<T>(
          "retry_delay_seconds", seconds(1), [](T& t) -> auto& { return t.target.retry_delay; },
          "before the second attempt; doubles with each"),
      key<T>(
          "longest_retry_delay", [](T& t) -> auto& { return t.target.longest_retry_delay; },
          "between two attempts"),
      key<T>(
          "workers", [](T& t) -> auto& { return t.target.workers; },
          "copies at once, 1 to 128; can be reloaded")};
}

/// Keys for the addresses and credentials of a cluster's servers, etcd and Patroni.
Keys<patroni::ClusterConfig> make_access_keys() {
  using T = patroni::ClusterConfig;
  Keys<T> keys = {
      key<T>(
          "servers", [](T& t) -> auto& { return t.servers; },
          "required; the cluster's servers, each `HOST:PORT` or a connection string such as "
          "`host=a user=monitor`: a role of `pg_monitor`"),
      key<T>(
          "etcd", [](T& t) -> auto& { return t.etcd.endpoints; },
          "required; where Patroni's etcd answers: `http://a:2379`; `[]` where it uses another "
          "store: then only Patroni decides when a leader is dead"),
      key<T>(
          "scope", [](T& t) -> auto& { return t.scope; },
          "the cluster's name in Patroni (default: NAME)"),
      key<T>(
          "namespace", [](T& t) -> auto& { return t.name_space; },
          "Patroni's setting of that name"),
      key<T>(
          "etcd_user", [](T& t) -> auto& { return t.etcd.user; },
          "who may read the scope and end sessions (default: etcd asks for none)"),
      key<T>(
          "patroni_user", [](T& t) -> auto& { return t.login.user; },
          "of `restapi.authentication` in Patroni's config (default: none)")};
  add_secret<T>(
      keys, "etcd_password", [](T& t) -> auto& { return t.etcd.password; }, "that user's password");
  add_secret<T>(
      keys, "patroni_password", [](T& t) -> auto& { return t.login.password; },
      "that user's password");
  return keys;
}

Keys<patroni::ClusterConfig> make_cluster_keys() {
  using T = patroni::ClusterConfig;
  Keys<T> keys = make_access_keys();
  std::ranges::move(
      Keys<T>{
          key<T>(
              "read_write", [](T& t) -> auto& { return t.proxy.read_write; },
              "ADDRESS:PORT where clients are passed on to the leader (default: nowhere)"),
          key<T>(
              "read_only", [](T& t) -> auto& { return t.proxy.read_only; },
              "the same, to the standbys in turn"),
          key<T>(
              "patience", [](T& t) -> auto& { return t.proxy.patience; },
              "a new session waits so long for a leader"),
          key<T>(
              "max_sessions", [](T& t) -> auto& { return t.proxy.max_sessions; },
              "of both ports together; further ones are refused"),
          key<T>(
              "fence_command", [](T& t) -> auto& { return t.fence_command; },
              "run where the leader's machine is silent, with its name and host as arguments; exit "
              "code 0 says that the machine is off (default: Patroni's lease decides)"),
          key<T>(
              "fence_timeout", [](T& t) -> auto& { return t.fence_timeout; },
              "of that command; then it has proven nothing")},
      std::back_inserter(keys));
  return keys;
}

}  // namespace

std::optional<std::string> hint_of_gone_key(const std::string& name) {
  const char* const survives =
      "remove it; with mode = \"semi_sync\" an acknowledged write survives the loss of the primary";
  static const std::map<std::string, std::string> gone = {
      {"on_catalog", "remove it: every group stands on the catalog"},
      {"max_backlog", "remove it: a backlog holds each key once, however long a target is away"},
      {"journal_payload", survives},
      {"journal_payload_max_body", survives},
      {"journal_payload_limit", survives},
      {"rescue_retention", "its name is conflict_retention now"},
      {"read_weight", "remove it: targets are read in turn"},
      {"is_exclusive", "remove it: nothing takes its place"},
      {"most_workers", "`workers` says how many copies run at once (default: 64)"}};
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
          "group", [](T& t) -> auto& { return t.group; }, "that has its objects"),
      key<T>(
          "prefix", [](T& t) -> auto& { return t.prefix; },
          "of their keys there; it ends in `/` (default: the bucket is the whole group)")};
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
        "one store takes the writes and the others follow, or all take them; with `leaderless` "
        "several must have each write and answer each read")};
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

}  // namespace godwit::service
