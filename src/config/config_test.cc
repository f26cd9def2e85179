#include "config/config.h"

#include <gtest/gtest.h>

#include "config/common/value.h"
#include "support/fake_world.h"
#include "world/real/real_world.h"

namespace godwit::config {
namespace {

using namespace std::chrono_literals;
using test::FakeWorld;

constexpr const char* kTwoStores =
    "[node]\nregion = \"sgp1\"\ndata_dir = \"/d\"\n"
    "[stores.sgp1]\nurl = \"s3://a?region=sgp1\"\naccess_key = \"ID\"\nsecret_key = \"HIDDEN\"\n"
    "[stores.nyc3]\nurl = \"file:///b\"\n";

std::string message_of(World& world, const std::string& text) {
  const auto config = parse_config(world, text, "f.toml");
  return config ? std::string("fine") : config.error().to_string();
}

testing::AssertionResult says(const std::string& text, const std::string& part) {
  if (text.find(part) != std::string::npos) return testing::AssertionSuccess();
  return testing::AssertionFailure() << "'" << text << "' lacks '" << part << "'";
}

TEST(ServiceConfig, errors_name_file_line_and_nearest_key) {
  FakeWorld world;
  const auto message = [&world](const std::string& text) { return message_of(world, text); };
  EXPECT_EQ(message("[stores.a]\nurl = \"s3://bucket\"\n"), "fine");
  EXPECT_TRUE(says(message("[stores.a]\nurl = \"s3://bucket\"\nacess_key = \"x\"\n"),
                   "f.toml:3: 'acess_key' is not a key of stores.a (did you mean 'access_key'?)"));
  EXPECT_TRUE(says(message("[store.a]\n"), "did you mean 'stores'?"));
  EXPECT_TRUE(says(message("[stores.a]\nurl = 5\n"), "f.toml:2: 'url': must be a string"));
  EXPECT_TRUE(says(message("[stores.a]\n"), "has no url"));
  EXPECT_TRUE(says(message("[stores.a]\nurl = \"s3:\"\n"), "f.toml:"));
  EXPECT_TRUE(says(message("x = = y"), "f.toml:1"));
  EXPECT_TRUE(says(message("[api]\nlisten = [1]\n"), "f.toml:2: 'listen' cannot be"));
  EXPECT_TRUE(says(message("[node]\ndrain_timeout = \"soon\"\n"), "f.toml:2: 'drain_timeout': "));
  EXPECT_TRUE(says(message("[node]\ndrain_timeout = 5\n"), "duration in quotes"));
  EXPECT_TRUE(says(message("[api]\nmax_connections = -1\n"), "f.toml:2: 'max_connections'"));
  EXPECT_TRUE(says(message("[log]\nlevel = \"wraning\"\n"), "did you mean 'warning'?"));
  EXPECT_TRUE(says(message("groups = 1\n"), "f.toml:1: 'groups' must be a table"));
}

TEST(ServiceConfig, an_s3_endpoint_needs_a_bucket_of_a_group_and_a_key_that_may_use_it) {
  FakeWorld world;
  const auto message = [&world](const std::string& s3) {
    const char* const group =
        "[groups.docs]\nprimary = \"sgp1\"\ntargets = [{ store = \"nyc3\" }]\n";
    return message_of(world, std::string(kTwoStores) + group + "[s3]\n" + s3);
  };
  const std::string bucket = "[s3.buckets.photos]\ngroup = \"docs\"\n";
  const std::string key = "[s3.keys.me]\nsecret_key = \"0123456789abcdef\"\n";
  EXPECT_EQ(message(bucket + "prefix = \"p/\"\n" + key + "read = [\"ph*\"]\n"), "fine");
  EXPECT_TRUE(says(message(""), "[s3] has no bucket"));
  EXPECT_TRUE(says(message(bucket), "[s3] has no access key"));
  EXPECT_TRUE(says(message(bucket + key), "has no permissions"));
  EXPECT_TRUE(says(message("listen = \"127.0.0.1:7070\"\n" + bucket + key + "read = \"*\"\n"),
                   "[s3] and [api] both listen"));
  EXPECT_TRUE(says(message(bucket + "[s3.keys.me]\nread = \"*\"\n"), "has no secret"));
  EXPECT_TRUE(says(message(bucket + key + "list = \"phtos\"\n"), "did you mean 'photos'?"));
  EXPECT_TRUE(says(message("new_buckets_in = \"dosc\"\n"), "f.toml:14: there is no [groups.dosc]"));
  EXPECT_TRUE(says(message("new_buckets_in = \"docs\"\n" + bucket), "client-created buckets"));
  EXPECT_TRUE(says(message(bucket + "prefix = \"p\"\n"), "must end with '/'"));
  EXPECT_TRUE(says(message(bucket + "prefix = \".godwit/\"\n"), ".godwit/"));
  EXPECT_TRUE(says(message(bucket + key + "read = \"photos/*\"\n"), "not a valid pattern"));
  EXPECT_EQ(message(bucket + key + "all = \"photos/2026/\"\n"), "fine");
  EXPECT_TRUE(says(message("[s3.buckets.Photos]\n"), "not a valid bucket name"));
  EXPECT_TRUE(says(message("keys = 1\n" + bucket), "'s3.keys' must be a table"));
}

TEST(ServiceConfig, secrets_come_from_variables_from_files_and_from_the_text_itself) {
  FakeWorld world;
  world.variables["ID"] = "from-variable";
  world.write("secret", "from-file\r\n");
  world.write("credential", "a-token-from-systemd\n");
  world.variables["CREDENTIALS_DIRECTORY"] = world.path("");
  const std::string store = "[stores.a]\nurl = \"s3://bucket\"\n";
  const auto config =
      parse_config(world,
                   "[api]\noperate_token = \"file:credential\"\n" + store +
                       "access_key = \"env:ID\"\nsecret_key = \"file:" + world.path("secret") +
                       "\"\nsession_token = \"from-text\"\n",
                   "f");
  ASSERT_TRUE(config) << config.error().to_string();
  EXPECT_EQ(config->stores.at("a").secrets,
            (std::map<std::string, std::string>{{"access_key", "from-variable"},
                                                {"secret_key", "from-file"},
                                                {"secret_key_file", world.path("secret")},
                                                {"session_token", "from-text"}}));
  EXPECT_EQ(config->api.operate_token, "a-token-from-systemd");
  world.variables.erase("CREDENTIALS_DIRECTORY");
  world.variables["EMPTY"] = "";
  world.write("empty", "\n");
  const std::vector<std::string> broken = {"access_key = \"env:NOT_SET\"",
                                           "access_key = \"env:EMPTY\"",
                                           "secret_key = \"file:/nonexistent\"",
                                           "secret_key = \"file:relative\"",
                                           "secret_key = \"file:" + world.path("empty") + "\"",
                                           "secret_key = \"\"",
                                           "secret_key = \"env:\"",
                                           "secret_key = \"file:\"",
                                           "secret_key = 5"};
  for (const std::string& key : broken) {
    const auto refused = parse_config(world, store + key, "f");
    ASSERT_FALSE(refused) << key;
    EXPECT_EQ(refused.error().code(), Code::invalid_argument) << key;
    EXPECT_TRUE(refused.error().message().starts_with("f:3: ")) << refused.error().message();
  }
}

TEST(ServiceConfig, a_secret_file_readable_by_others_is_refused_except_systemd_credentials) {
  FakeWorld world;
  for (const char* name : {"token", "secret"}) {
    world.write(name, "0123456789abcdef");
    std::filesystem::permissions(world.path(name), std::filesystem::perms(0644));
  }
  const std::string todo = " is readable by other users (chmod 600 ";
  EXPECT_TRUE(says(message_of(world, "[api]\nread_token = \"file:" + world.path("token") + "\"\n"),
                   "f.toml:2: 'read_token': " + world.path("token") + todo));
  EXPECT_TRUE(says(message_of(world, "[stores.a]\nurl = \"s3://b\"\nsecret_key = \"file:" +
                                         world.path("secret") + "\"\n"),
                   "f.toml:3: 'secret_key': " + world.path("secret") + todo));
  world.variables["CREDENTIALS_DIRECTORY"] = world.path("");
  EXPECT_EQ(message_of(world, "[api]\nread_token = \"file:token\"\n"), "fine");
}

TEST(ServiceConfig, a_private_key_that_others_can_read_is_refused_wherever_it_is_named) {
  FakeWorld world;
  world.write("key.pem", "-----BEGIN PRIVATE KEY-----\n");
  world.write("own.pem", "-----BEGIN CERTIFICATE-----\n");
  for (const char* name : {"key.pem", "own.pem"}) {
    std::filesystem::permissions(world.path(name), std::filesystem::perms(0644));
  }
  const std::string key = " = \"" + world.path("key.pem") + "\"\n";
  const std::string refused = world.path("key.pem") + " is readable by other users";
  const std::string group =
      "[stores.a]\nurl = \"memory:a\"\n[groups.g]\ntopology = \"multi_primary\"\n"
      "replicas = [{ store = \"a\" }]\n";
  for (const std::string& text :
       {"[api]\ncertificate_file" + key, "[api]\nkey_file" + key, group + "nodes_certificate" + key,
        group + "nodes_key" + key,
        "[stores.a]\nurl = \"s3://b?client_cert=" + world.path("key.pem") + "\"\n"}) {
    EXPECT_TRUE(says(message_of(world, text), refused)) << text << message_of(world, text);
  }
  EXPECT_EQ(message_of(world, "[api]\ncertificate_file = \"" + world.path("own.pem") + "\"\n"),
            "fine");
}

TEST(ServiceConfig, relative_paths_resolve_against_the_working_directory) {
  FakeWorld world;
  const std::string text =
      "[node]\ndata_dir = \"data\"\n[stores.a]\nurl = \"a\"\n[stores.b]\nurl = \"./b\"\n"
      "[groups.g]\nprimary = \"a\"\ntargets = [{ store = \"b\" }]\n";
  const auto config = parse_config(world, text, "f", {}, "/home/me");
  ASSERT_TRUE(config) << config.error().to_string();
  EXPECT_EQ(config->node.data_dir, "/home/me/data");
  EXPECT_EQ(config->groups[0].data_dir, "/home/me/data/g");
  EXPECT_EQ(config->groups[0].stores.at(0).url, "file:///home/me/a");
  EXPECT_EQ(config->groups[0].stores.at(1).url, "file:///home/me/b");
}

TEST(ServiceConfig, certificate_paths_resolve_like_secret_paths) {
  FakeWorld world;
  world.variables["CREDENTIALS_DIRECTORY"] = world.path("");
  world.write("api.pem", "x");
  const auto config = parse_config(
      world,
      "[api]\ncertificate_file = \"api.pem\"\nkey_file = \"" + world.path("api.pem") + "\"\n", "f");
  ASSERT_TRUE(config) << config.error().to_string();
  EXPECT_EQ(config->api.certificate_file, world.path("") + "/api.pem");
  EXPECT_EQ(config->api.key_file, world.path("api.pem"));
  EXPECT_TRUE(says(message_of(world, "[api]\ncertificate_file = \"old.pem\"\n"),
                   "f.toml:2: 'certificate_file': " + world.path("") + "/old.pem does not exist"));
}

TEST(ServiceConfig, invalid_daemon_settings_are_reported_with_their_line) {
  FakeWorld world;
  const std::vector<std::pair<std::string, std::string>> wrong = {
      {"[api]\nlisten = \"garbage\"\n", "'listen': 'garbage' has no port"},
      {"[api]\nlisten = \"127.0.0.1:99999\"\n", "'listen': '99999' is not a valid port"},
      {"[api]\nlisten = \"example.com:80\"\n", "'listen': 'example.com' is not an IP address"},
      {"[s3]\ntrusted_proxies = [\"nginx\"]\n", "'trusted_proxies': 'nginx' is not an IP address"},
      {"[api]\nmax_connections = 0\n", "'max_connections': must be at least 1"},
      {"[api]\nmetrics_alias = \"bad alias {\"\n", "'metrics_alias': 'bad alias {'"},
      {"[api]\nmetrics_alias = \"1st_\"\n", "'metrics_alias': '1st_'"},
      {"[node]\ndata_dir = \"\"\n", "'data_dir': is empty"}};
  for (const auto& [text, message] : wrong) {
    EXPECT_TRUE(says(message_of(world, text), "f.toml:2: " + message));
  }
}

TEST(ServiceConfig, coding_options_of_a_store_are_added_to_its_url) {
  FakeWorld world;
  const std::string store = "[stores.a]\nurl = \"s3://bucket?compression_level=12\"\n";
  const auto config = parse_config(world,
                                   store +
                                       "compression = \"zstd\"\n"
                                       "encryption_key_file = \"/etc/godwit/keys\"\n",
                                   "f");
  ASSERT_TRUE(config) << config.error().to_string();
  EXPECT_EQ(config->stores.at("a").to_url(),
            "s3://bucket?compression=zstd&compression_level=12&"
            "encryption_key_file=/etc/godwit/keys");
  EXPECT_TRUE(
      says(message_of(world, store + "compression = \"zst\"\n"), "f.toml:3: 'compression'"));
  EXPECT_TRUE(says(message_of(world, store + "compression = \"gzip\"\n"),
                   "'compression_level': '12' is not a level of gzip (1 to 9)"));
}

TEST(ServiceConfig, a_group_is_made_of_named_stores_with_their_secrets) {
  FakeWorld world;
  const auto config = parse_config(
      world,
      std::string(kTwoStores) +
          "[groups.backups]\nprimary = \"sgp1\"\nmode = \"semi_sync\"\nmin_sync_replicas = 1\n"
          "max_staleness = \"unbounded\"\n"
          "read_preference = \"nearest\"\nconflict_resolution = \"manual\"\n"
          "max_replication_lag = \"2500ms\"\nenable_failover = false\n"
          "failover_cooldown = \"10m\"\nhealth_check_interval = \"500ms\"\n"
          "targets = [{ store = \"nyc3\", priority = 3, workers = 2, "
          "sync_timeout = \"7s\", max_retry_attempts = 4, retry_delay = \"250ms\" }]\n",
      "f");
  ASSERT_TRUE(config) << config.error().to_string();
  ASSERT_EQ(config->groups.size(), 1U);
  const GroupConfig& group = config->groups[0];
  EXPECT_EQ(group.name, "backups");
  EXPECT_EQ(group.data_dir, "/d/backups");
  EXPECT_EQ(group.region, "sgp1");
  EXPECT_EQ(group.configured_primary, "sgp1");
  EXPECT_EQ(group.stores.at(0).region, "sgp1");
  EXPECT_EQ(group.stores.at(0).secrets.at("secret_key"), "HIDDEN");
  EXPECT_EQ(group.stores.at(0).url.find("HIDDEN"), std::string::npos);
  EXPECT_EQ(group.mode, Mode::semi_sync);
  EXPECT_EQ(group.read_preference, ReadPreference::nearest);
  EXPECT_EQ(group.max_staleness, kUnboundedStaleness);
  EXPECT_EQ(group.conflict_resolution, ConflictPolicy::manual);
  EXPECT_EQ(group.max_replication_lag, 2500ms);
  EXPECT_FALSE(group.failover.automatic);
  EXPECT_EQ(group.failover.cooldown, 10min);
  EXPECT_EQ(group.health_check_interval, 500ms);
  ASSERT_EQ(group.stores.size(), 2U);
  const StoreConfig& target = group.stores.at(1);
  EXPECT_EQ(target.name, "nyc3");
  EXPECT_EQ(target.region, "nyc3");
  EXPECT_EQ(target.url, "file:///b");
  EXPECT_EQ(target.priority, 3);
  EXPECT_EQ(target.workers, 2U);
  EXPECT_EQ(target.sync_timeout, 7s);
  EXPECT_EQ(target.max_retry_attempts, 4U);
  EXPECT_EQ(target.retry_delay, 250ms);
}

TEST(ServiceConfig, the_primary_takes_the_keys_of_a_target) {
  FakeWorld world;
  const auto with = [](const std::string& keys) {
    return std::string(kTwoStores) + "[groups.g]\nprimary = { store = 'sgp1', " + keys + " }\n";
  };
  const auto config = parse_config(world, with("priority = 3, bandwidth = '1MiB'"), "f");
  ASSERT_TRUE(config) << config.error().to_string();
  const GroupConfig& group = config->groups.at(0);
  EXPECT_EQ(group.configured_primary, "sgp1");
  EXPECT_EQ(group.stores.at(0).priority, 3);
  EXPECT_EQ(group.stores.at(0).bandwidth, "1MiB");
  EXPECT_TRUE(says(message_of(world, with("bandwidth = 'fast'")), "f.toml:11: primary.bandwidth"));
  EXPECT_TRUE(says(message_of(world, with("retry_delay = '2m'")),
                   "f.toml:11: primary.retry_delay exceeds"));
  EXPECT_TRUE(says(message_of(world, with("is_read_replica = true")),
                   "f.toml:11: primary.is_read_replica"));
}

TEST(ServiceConfig, group_errors_are_reported_with_their_line) {
  FakeWorld world;
  const auto message = [&world](const std::string& group) {
    return message_of(world, std::string(kTwoStores) + "[groups.g]\n" + group);
  };
  EXPECT_EQ(message("primary = \"sgp1\"\n"), "fine");
  EXPECT_TRUE(says(message("mode = \"sync\"\n"), "f.toml:10: 'primary' is missing"));
  EXPECT_TRUE(says(message("primary = \"sgp2\"\n"),
                   "f.toml:11: 'primary': there is no [stores.sgp2] (did you mean 'sgp1'?)"));
  EXPECT_TRUE(says(message("primary = \"sgp1\"\nmode = \"semisync\"\n"),
                   "f.toml:12: 'mode': 'semisync' is not an allowed value (did you mean "
                   "'semi_sync'?)"));
  EXPECT_TRUE(says(message("primary = \"sgp1\"\ntargets = [{ store = \"nyc\" }]\n"),
                   "f.toml:12: 'store': there is no [stores.nyc] (did you mean 'nyc3'?)"));
  EXPECT_TRUE(says(message("primary = \"sgp1\"\ntargets = [{ stor = \"nyc3\" }]\n"),
                   "did you mean 'store'?"));
  EXPECT_TRUE(says(message("primary = \"sgp1\"\ntargets = \"nyc3\"\n"), "array of tables"));
  EXPECT_TRUE(says(message("primary = \"sgp1\"\ntargets = [\"nyc3\"]\n"), "array of tables"));
  // This error is found only after the whole group is read, but still names the offending key.
  EXPECT_TRUE(says(message("primary = \"sgp1\"\nmode = \"semi_sync\"\nmin_sync_replicas = 3\n"
                           "targets = [{ store = \"nyc3\" }]\n"),
                   "f.toml:13: min_sync_replicas"));
  EXPECT_TRUE(says(message("topology = \"paxos\"\n"), "'paxos' is not an allowed value"));
  EXPECT_TRUE(
      says(message("primary = \"sgp1\"\netcd = [\"http://e\"]\n"), "a primary and several nodes"));
  EXPECT_TRUE(says(message("primary = \"sgp1\"\nlate_write_window = \"-1s\"\n"), "f.toml:12: "));
}

TEST(ServiceConfig, a_group_sets_the_retention_of_versions_and_conflicts) {
  FakeWorld world;
  const auto config = parse_config(
      world,
      std::string(kTwoStores) +
          "[groups.g]\nprimary = \"sgp1\"\nkeep_versions = \"30d\"\nconflict_retention = \"2h\"\n",
      "f");
  ASSERT_TRUE(config) << config.error().to_string();
  EXPECT_EQ(config->groups[0].keep_versions, 30 * 24h);
  EXPECT_EQ(config->groups[0].conflict_retention, 2h);
}

TEST(ServiceConfig, changes_are_detected_at_each_store_of_this_node_that_may_take_writes) {
  FakeWorld world;
  const std::string head =
      std::string(kTwoStores) + "[groups.g]\ndetect_changes = \"inotify, webhook\"\n";
  const auto several = parse_config(
      world, head + "topology = \"multi_primary\"\nreplicas = [\"sgp1\", \"nyc3\"]\n", "f");
  ASSERT_TRUE(several) << several.error().to_string();
  EXPECT_EQ(several->detect.at("g").places.size(), 2U);
  EXPECT_EQ(several->detect.at("g").primary, "");
  EXPECT_TRUE(several->groups[0].detection.others_write);
  EXPECT_EQ(several->groups[0].detection.settle, 1s);
  const std::string target = "targets = [{ store = \"nyc3\" }]\n";

  EXPECT_TRUE(says(message_of(world, head + target + "primary = \"sgp1\"\n"),
                   "inotify works only for directory stores"));
}

TEST(ServiceConfig, deletes_by_other_tools_are_replicated_only_with_a_limit) {
  FakeWorld world;
  const std::string group = std::string(kTwoStores) + "[groups.g]\nprimary = \"sgp1\"\n";
  EXPECT_FALSE(parse_config(world, group, "f").value().groups[0].detection.propagate_deletes);
  const Config config = parse_config(world, group + "max_deletes_per_hour = 0", "f").value();
  EXPECT_TRUE(config.groups[0].detection.propagate_deletes);
  EXPECT_EQ(config.groups[0].detection.max_deletes_per_hour, 0U);
}

TEST(ServiceConfig, a_group_of_several_primaries_names_its_replicas_alone) {
  FakeWorld world;
  const std::string stores =
      "[stores.sgp1]\nurl = \"file:///sgp1\"\n[stores.nyc3]\nurl = \"file:///nyc3\"\nregion = "
      "\"us\"\n"
      "[groups.g]\ntopology = \"multi_primary\"\n";
  const std::string replicas = "replicas = [\"sgp1\", \"nyc3\"]\n";
  const auto config = parse_config(world, stores + replicas, "f");
  ASSERT_TRUE(config) << config.error().to_string();
  const GroupConfig& group = config->groups.at(0);
  EXPECT_EQ(group.topology, Topology::multi_primary);
  ASSERT_EQ(group.stores.size(), 2U);
  EXPECT_EQ(group.stores[0].region, "sgp1");
  EXPECT_EQ(group.stores[1].region, "us");
  EXPECT_TRUE(says(message_of(world, stores), "replicas"));
  EXPECT_TRUE(says(message_of(world, stores + replicas + "primary = \"sgp1\"\n"),
                   "no `primary` and no `targets`"));
  EXPECT_TRUE(says(message_of(world, stores + "replicas = [\"sgp2\"]\n"), "'sgp1'"));
}

TEST(ServiceConfig, flags_override_the_file_which_overrides_the_environment) {
  FakeWorld world;
  world.variables = {{"GODWIT_API_LISTEN", "127.0.0.1:1"},
                     {"GODWIT_NODE_NAME", "from-environment"},
                     {"GODWIT_NODE_DATA_DIR", "/environment"},
                     {"GODWIT_API_MAX_CONNECTIONS", "5"}};
  const std::string text =
      "[api]\nlisten = \"127.0.0.1:2\"\n[node]\ndata_dir = \"/file\"\n"
      "[stores.a]\nurl = \"file:///a\"\n[groups.g]\nprimary = \"a\"\n";
  const auto config = parse_config(world, text, "f", {{"node.data_dir", "/flag"}});
  ASSERT_TRUE(config) << config.error().to_string();
  EXPECT_EQ(config->node.name, "from-environment");
  EXPECT_EQ(config->api.listen, "127.0.0.1:2");
  EXPECT_EQ(config->api.max_connections, 5U);
  EXPECT_EQ(config->groups.at(0).data_dir, "/flag/g");

  const auto unknown = parse_config(world, text, "f", {{"api.lisen", "x"}});
  ASSERT_FALSE(unknown);
  EXPECT_TRUE(says(unknown.error().to_string(), "did you mean 'api.listen'?"));
  world.variables["GODWIT_API_MAX_CONNECTIONS"] = "many";
  const auto wrong = parse_config(world, text, "f");
  ASSERT_FALSE(wrong);
  EXPECT_TRUE(says(wrong.error().to_string(), "$GODWIT_API_MAX_CONNECTIONS: "));
}

TEST(ServiceConfig, settings_from_flags_and_the_environment_are_compared_too) {
  FakeWorld world;
  world.write("token", "the-old-token-of-the-api");
  world.variables["GODWIT_API_READ_TOKEN"] = "file:" + world.path("token");
  const Overrides flags = {{"api.operate_token", "file:" + world.path("token")},
                           {"node.drain_timeout", "1s"}};
  const auto before = parse_config(world, "[node]\ndrain_timeout = \"2s\"\n", "f", flags);
  ASSERT_TRUE(before) << before.error().to_string();
  EXPECT_EQ(before->settings.at("node.drain_timeout"), "1s");
  world.write("token", "the-new-token-of-the-api");
  const auto after = parse_config(world, "", "f", flags);
  ASSERT_TRUE(after);
  for (const char* key : {"api.read_token", "api.operate_token"}) {
    EXPECT_NE(before->settings.at(key), after->settings.at(key)) << key;
  }
}

TEST(ServiceConfig, every_documented_key_is_parsed_and_has_its_documented_default) {
  FakeWorld world;
  const std::string rest_of_s3 =
      "[s3.buckets.all]\ngroup = \"g\"\n[s3.keys.k]\nsecret_key = \"0123456789abcdef\"\nread = "
      "\"all\"\n"
      "[stores.a]\nurl = \"file:///a\"\n[groups.g]\nprimary = \"a\"\n";
  for (const SectionInfo& section : config_sections()) {
    for (const KeyInfo& key : section.keys) {
      EXPECT_FALSE(key.help.empty()) << section.name << " " << key.name;
      EXPECT_FALSE(key.values.empty()) << section.name << " " << key.name;
    }
  }
  for (const SectionInfo& section : config_sections()) {
    if (section.name.find('.') != std::string::npos) continue;
    for (const KeyInfo& key : section.keys) {
      if (key.fallback.empty()) continue;
      const bool is_bare = key.values == "number" || key.values == "`true`, `false`";
      const std::string quote = is_bare ? "" : "\"";
      const std::string text =
          "[" + section.name + "]\n" + key.name + " = " + quote + key.fallback + quote + "\n";
      EXPECT_EQ(message_of(world, section.name == "s3" ? text + rest_of_s3 : text), "fine") << text;
    }
  }
}

TEST(ServiceConfig, the_keys_have_no_unit_in_their_names) {
  for (const SectionInfo& section : config_sections()) {
    for (const KeyInfo& key : section.keys) {
      for (const char* const unit : {"_ms", "_seconds", "_bytes", "_days"}) {
        EXPECT_FALSE(key.name.ends_with(unit)) << key.name;
      }
    }
  }
}

// Elements: C23
TEST(ServiceConfig, environment_variables_define_a_group_without_a_file) {
  FakeWorld world;
  Config config;
  ASSERT_TRUE(add_group_of_environment(world, config));
  EXPECT_TRUE(config.groups.empty());
  world.variables = {{"PRIMARY_REGION", "sgp1"},
                     {"PRIMARY_ENDPOINT", "https://sgp1.digitaloceanspaces.com"},
                     {"PRIMARY_BUCKET", "genesis-backups-sgp1"},
                     {"SECONDARY_REGION", "nyc3"},
                     {"SECONDARY_ENDPOINT", "https://nyc3.digitaloceanspaces.com"},
                     {"SECONDARY_BUCKET", "genesis-backups-nyc3"},
                     {"DO_SPACES_KEY", "ID"},
                     {"DO_SPACES_SECRET", "HIDDEN"},
                     {"REPLICATION_MAX_WORKERS", "7"},
                     {"REPLICATION_LAG_THRESHOLD", "120"},
                     {"REPLICATION_RETRY_MAX", "2"}};
  ASSERT_TRUE(add_group_of_environment(world, config));
  ASSERT_EQ(config.groups.size(), 1U);
  const GroupConfig& group = config.groups[0];
  EXPECT_EQ(group.name, "backups");
  EXPECT_EQ(group.stores.at(0).region, "sgp1");
  EXPECT_TRUE(says(group.stores.at(0).url, "s3://genesis-backups-sgp1"));
  EXPECT_TRUE(says(group.stores.at(0).url, "sgp1.digitaloceanspaces.com"));
  EXPECT_EQ(group.stores.at(0).secrets.at("secret_key"), "HIDDEN");
  EXPECT_EQ(group.alerts.lag, Duration(120s));
  EXPECT_EQ(config.api.metrics_alias, "genesis_replication_");
  ASSERT_EQ(group.stores.size(), 2U);
  EXPECT_EQ(group.stores.at(1).region, "nyc3");
  EXPECT_EQ(group.stores.at(1).workers, 7U);
  EXPECT_EQ(group.stores.at(1).max_retry_attempts, 2U);
  EXPECT_TRUE(group.detection.others_write);
  const DetectConfig& detect = config.detect.at("backups");
  EXPECT_TRUE(detect.webhook && detect.scan);
  EXPECT_EQ(detect.scan_interval, Duration(24s));
  EXPECT_EQ(detect.places.at("primary").name, "genesis-backups-sgp1");

  const auto refused = [&world](const char* name, const char* value) {
    FakeWorld other;
    other.variables = world.variables;
    other.variables[name] = value;
    Config none;
    const auto made = add_group_of_environment(other, none);
    return made ? std::string("fine") : made.error().to_string();
  };
  EXPECT_TRUE(says(refused("REPLICATION_MAX_WORKERS", "five"), "$REPLICATION_MAX_WORKERS: "));
  EXPECT_TRUE(says(refused("REPLICATION_MAX_WORKERS", "0"), "$REPLICATION_MAX_WORKERS: "));
  EXPECT_TRUE(says(refused("SECONDARY_BUCKET", ""), "$SECONDARY_BUCKET is empty"));
  EXPECT_TRUE(says(refused("DO_SPACES_SECRET", ""), "$DO_SPACES_SECRET"));
}

TEST(ListenAddress, a_listen_address_needs_a_port_and_loopback_is_recognized) {
  EXPECT_TRUE(parse_listen("127.0.0.1:7070")->is_loopback());
  EXPECT_TRUE(parse_listen("[::1]:7070")->is_loopback());
  EXPECT_EQ(parse_listen("[::1]:7070")->port, 7070);
  EXPECT_FALSE(parse_listen("0.0.0.0:7070")->is_loopback());
  EXPECT_FALSE(parse_listen("[::]:0")->is_loopback());
  for (const char* wrong :
       {"7070", "127.0.0.1", "127.0.0.1:", "127.0.0.1:99999", "a:b", "a:7070"}) {
    EXPECT_FALSE(parse_listen(wrong)) << wrong;
  }
}

}  // namespace
}  // namespace godwit::config
