#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "config/common/value.h"
#include "config/config.h"

namespace godwit::config {
namespace {

/// Applies a variable with `apply` and revalidates `group`. Ignores an unset or empty variable.
template <class Apply>
Result<void> apply_variable(World& world, const std::string& name, const GroupConfig& group,
                            Apply apply) {
  auto text = world.environment(name);
  if (!text || text->empty()) return {};
  Result<void> applied = apply(Value::untyped(world, *std::move(text)));
  if (applied) applied = group.validate();
  if (!applied) return fail(std::move(applied).error().with_context("$" + name));
  return {};
}

struct EnvironmentStore {
  std::string region;
  StoreSpec spec;
};

/// Reads the variables PREFIX_REGION, PREFIX_BUCKET and PREFIX_ENDPOINT, and the shared keys.
Result<EnvironmentStore> store_from_environment(World& world, const std::string& prefix) {
  const auto text = [&world, &prefix](const char* name) {
    return world.environment(prefix + name).value_or("");
  };
  EnvironmentStore store{.region = text("_REGION")};
  store.spec.scheme = "s3";
  store.spec.name = text("_BUCKET");
  const std::string endpoint = text("_ENDPOINT");
  if (store.spec.name.empty())
    return fail(Code::invalid_argument, fmt::format("${}_BUCKET is empty", prefix));
  if (store.region.empty())
    return fail(Code::invalid_argument, fmt::format("${}_REGION is empty", prefix));
  store.spec.options["region"] = store.region;
  if (!endpoint.empty()) store.spec.options["endpoint"] = endpoint;
  const std::string access_key = world.environment("DO_SPACES_KEY").value_or("");
  const std::string secret_key = world.environment("DO_SPACES_SECRET").value_or("");
  if (access_key.empty() != secret_key.empty()) {
    return fail(
        Error(Code::invalid_argument, "only one of $DO_SPACES_KEY and $DO_SPACES_SECRET is set")
            .with_hint("set both, or neither"));
  }
  if (!access_key.empty()) {
    store.spec.secrets = {{"access_key", access_key}, {"secret_key", secret_key}};
  }
  auto parsed = parse_store_url(store.spec.to_url(), "/");
  if (!parsed)
    return fail(std::move(parsed).error().with_context(fmt::format("${}_BUCKET", prefix)));
  return store;
}

/// Returns the settings for detecting the writes that backup tools make directly to the primary: a
/// webhook, if configured, and scans that are frequent enough to stay well within `max_lag`.
DetectConfig detection_for(const Config& config, Duration max_lag) {
  return {.webhook = true,
          .scan = true,
          .scan_interval = std::max<Duration>(max_lag / 5, std::chrono::seconds(1)),
          .places = config.stores};
}

}  // namespace

const std::vector<KeyInfo>& group_variables() {
  static const std::vector<KeyInfo> variables = {
      {"PRIMARY_REGION", "text", "", "the region of the primary"},
      {"PRIMARY_ENDPOINT", "text", "",
       "the endpoint URL of the primary (default: the AWS endpoint of the region)"},
      {"PRIMARY_BUCKET", "text", "", "the bucket of the primary"},
      {"SECONDARY_REGION", "text", "", "the region of the target"},
      {"SECONDARY_ENDPOINT", "text", "", ""},
      {"SECONDARY_BUCKET", "text", "", ""},
      {"DO_SPACES_KEY", "text", "",
       "the access key for both stores (default: the usual S3 credential lookup)"},
      {"DO_SPACES_SECRET", "text", "", "the secret key for both stores"},
      {"REPLICATION_MAX_WORKERS", "number", "5", "maximum number of concurrent copies"},
      {"REPLICATION_LAG_THRESHOLD", "number", "300",
       "lag in seconds that triggers an event; the primary is scanned five times per period"},
      {"REPLICATION_RETRY_MAX", "number", "3", "attempts before a write becomes a dead letter"}};
  return variables;
}

Result<void> add_group_of_environment(World& world, Config& config) {
  const bool has_bucket =
      world.environment("PRIMARY_BUCKET") || world.environment("SECONDARY_BUCKET");
  if (!config.groups.empty() || !has_bucket) return {};
  GODWIT_TRY(const EnvironmentStore primary, store_from_environment(world, "PRIMARY"));
  GODWIT_TRY(const EnvironmentStore secondary, store_from_environment(world, "SECONDARY"));
  config.stores = {{"primary", primary.spec}, {"secondary", secondary.spec}};
  config.regions = {{"primary", primary.region}, {"secondary", secondary.region}};
  GroupConfig group;
  group.name = "backups";
  group.data_dir = fmt::format("{}/{}", config.node.data_dir, group.name);
  group.region = config.node.region;
  group.ca_file = config.node.ca_file;
  group.alerts.lag = std::chrono::seconds(300);
  group.configured_primary = "primary";
  group.stores.push_back({.name = "primary",
                          .url = primary.spec.to_url(),
                          .region = primary.region,
                          .secrets = primary.spec.secrets});
  group.stores.push_back({.name = "secondary",
                          .url = secondary.spec.to_url(),
                          .region = secondary.region,
                          .max_retry_attempts = 3,
                          .workers = 5,
                          .secrets = secondary.spec.secrets});
  group.detection.others_write = true;
  auto valid = group.validate();
  if (!valid)
    return fail(
        std::move(valid).error().with_context("the group defined by environment variables"));
  StoreConfig& target = group.stores.back();
  const auto workers = [&](const Value& value) { return read_value(value, target.workers); };
  const auto attempts = [&](const Value& value) {
    return read_value(value, target.max_retry_attempts);
  };
  const auto lag = [&](const Value& value) {
    return read_units(value, std::chrono::seconds(1), *group.alerts.lag);
  };
  GODWIT_CHECK(apply_variable(world, "REPLICATION_MAX_WORKERS", group, workers));
  GODWIT_CHECK(apply_variable(world, "REPLICATION_RETRY_MAX", group, attempts));
  GODWIT_CHECK(apply_variable(world, "REPLICATION_LAG_THRESHOLD", group, lag));
  config.detect[group.name] = detection_for(config, *group.alerts.lag);
  if (config.api.metrics_alias.empty()) config.api.metrics_alias = "genesis_replication_";
  config.groups.push_back(std::move(group));
  return {};
}

}  // namespace godwit::config
