#include "daemon/service/service.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include "support/service_fixture.h"

namespace godwit::daemon {
namespace {

bool mentions(const Response& got, const std::string& text) { return got.body.contains(text); }

TEST_F(ServiceTest, the_service_is_ready_once_its_groups_are_open) {
  open_until_ready();
  const Response ready = ask("GET", "/readyz");
  EXPECT_EQ(ready.status, 200U);
  EXPECT_EQ(ready.json()["groups"]["g"], "open");
  EXPECT_EQ(ask("GET", "/healthz").status, 200U);
}

TEST_F(ServiceTest, a_non_loopback_address_requires_a_token) {
  auto config = read_config();
  ASSERT_TRUE(config);
  config->api.listen = "0.0.0.0:0";
  const auto opened = try_open(*config);
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code(), Code::invalid_argument);
  EXPECT_NE(opened.error().to_string().find("operate_token"), std::string::npos);
  close();
  config->api.operate_token = "the-operate-token";
  EXPECT_TRUE(try_open(*config));
}

TEST_F(ServiceTest, a_port_or_data_dir_in_use_is_reported) {
  open();
  auto config = read_config();
  ASSERT_TRUE(config);
  const std::string port = std::to_string(service_->endpoint().port);
  config->api.listen = "127.0.0.1:" + port;
  Service same_port(world_, *config, [this] { return read_config(); }, log_);
  const auto taken = test::run_task(world_, same_port.open());
  ASSERT_FALSE(taken);
  EXPECT_NE(taken.error().message().find(port), std::string::npos);
  world_.run(same_port.close());

  config->api.listen = "127.0.0.1:0";
  Service same_directory(world_, *config, [this] { return read_config(); }, log_);
  const auto used = test::run_task(world_, same_directory.open());
  ASSERT_FALSE(used);
  EXPECT_EQ(used.error().code(), Code::precondition_failed);
  EXPECT_NE(used.error().message().find("data_dir"), std::string::npos) << used.error().message();
  world_.run(same_directory.close());
}

TEST_F(ServiceTest, a_group_that_cannot_be_opened_leaves_the_others_served) {
  stores = {"a", "b", "c", "d", "e"};
  api = "[groups.broken]\nprimary = \"d\"\ntargets = [{ store = \"e\" }]\n";
  write("data/broken", "no directory");
  open();
  EXPECT_EQ(ask("PUT", kGroup + "/objects/k", "1").status, 200U);
  EXPECT_EQ(ask("GET", "/readyz").json()["groups"]["broken"], "not_served");
  EXPECT_NE(ask("GET", "/metrics").body.find("godwit_ready 0"), std::string::npos);
  const Json groups = ask("GET", "/api/v1/groups").json()["groups"];
  EXPECT_EQ(groups[0]["attention"][0]["kind"], "not_served") << groups.dump();
  const Response refused = ask("GET", "/api/v1/groups/broken");
  EXPECT_EQ(refused.status, 503U);
  EXPECT_TRUE(mentions(refused, "data_dir")) << refused.body;
  EXPECT_NE(log_.str().find("group is not served group=broken"), std::string::npos) << log_.str();
}

TEST_F(ServiceTest, a_target_that_cannot_be_reached_at_the_start_is_no_failure) {
  auto config = config::parse_config(
      home_,
      "[node]\ndata_dir = \"" + path("data") + "\"\n[api]\nlisten = \"127.0.0.1:0\"\n" +
          "[stores.a]\nurl = \"file://" + path("a") + "\"\n" +
          "[stores.b]\nurl = \"s3://bucket?endpoint=http://127.0.0.1:1\"\naccess_key = \"x\"\n"
          "secret_key = \"HIDDEN\"\n[groups.g]\nprimary = \"a\"\ntargets = [{store = \"b\"}]\n",
      "t");
  ASSERT_TRUE(config) << config.error().to_string();
  config->node.drain_timeout = {};
  const auto opened = try_open(*config);
  ASSERT_TRUE(opened) << opened.error().to_string();
  EXPECT_EQ(ask("PUT", kGroup + "/objects/k", "1").status, 200U);
  EXPECT_TRUE(eventually_responds(kGroup, [](const Json& json) {
    return json["targets"][0]["health"] != "healthy" && json["targets"][0]["tasks"] == 1;
  }));
  // Retry, because on a busy machine even the healthy primary can miss the short timeout.
  Response refused;
  EXPECT_TRUE(test::eventually(world_, [&] {
    refused = ask("PUT", kGroup + "/objects/k2?mode=sync&timeout=300ms", "1");
    return refused.body.contains("the write needs a target");
  })) << refused.body;
  EXPECT_EQ(refused.status, 503U) << refused.body;
  EXPECT_EQ(refused.json()["error"]["outcome"], "not_applied") << refused.body;
  close();
  EXPECT_EQ(log_.str().find("HIDDEN"), std::string::npos);
  EXPECT_NE(log_.str().find("undelivered writes remain"), std::string::npos) << log_.str();
}

TEST_F(ServiceTest, a_target_unreachable_at_startup_catches_up_later) {
  group = "health_check_interval = \"50ms\"\n";
  targets = R"({ store = "b", retry_delay = "10ms" })";
  write("b", "no directory");
  config::Config config = read_config().value();
  config.groups.at(0).stores.at(1).max_retry_delay = std::chrono::milliseconds(50);
  ASSERT_TRUE(try_open(std::move(config)));
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k", "1").status, 200U);
  EXPECT_TRUE(eventually_responds(kGroup, [](const Json& json) {
    return json["targets"][0]["health"] == "unhealthy" && json["targets"][0]["tasks"] == 1;
  }));
  std::filesystem::remove(path("b"));
  std::filesystem::create_directory(path("b"));
  EXPECT_TRUE(settled());
  EXPECT_EQ(contents("b/k"), "1");
}

TEST_F(ServiceTest, a_paused_target_catches_up_after_a_restart_and_a_resume) {
  open();
  ASSERT_TRUE(settled());
  ASSERT_EQ(ask("POST", kGroup + "/targets/b/pause").status, 204U);
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k", "1").status, 200U);
  close();
  EXPECT_NE(log_.str().find("undelivered writes remain; replication resumes at the next start "
                            "group=g target=b "
                            "tasks=1"),
            std::string::npos)
      << log_.str();
  open();
  EXPECT_EQ(contents("b/k"), "") << "the target is still paused";
  ASSERT_EQ(ask("POST", kGroup + "/targets/b/resume").status, 204U);
  EXPECT_TRUE(settled());
  EXPECT_EQ(contents("b/k"), "1");
}

TEST_F(ServiceTest, a_reload_applies_reloadable_keys_and_reports_the_rest) {
  open();
  api = "operate_token = \"the-operate-token\"\nmax_connections = 7\nmetrics_alias = \"old_\"\n";
  group = "mode = \"sync\"\n";
  const Response first = ask("POST", "/api/v1/reload");
  ASSERT_EQ(first.status, 200U) << first.body;
  EXPECT_EQ(first.json()["applied"], Json({"api.metrics_alias", "api.operate_token"}));
  ASSERT_EQ(first.json()["refused"].size(), 2U) << first.body;
  EXPECT_EQ(first.json()["refused"][0]["key"], "api.max_connections");
  EXPECT_EQ(first.json()["refused"][1]["key"], "groups.g.mode");
  EXPECT_EQ(ask("GET", kGroup).status, 401U);
  token = "the-operate-token";
  EXPECT_TRUE(ask("GET", "/metrics").body.contains("\nold_"));
  const Response again = ask("POST", "/api/v1/reload");
  EXPECT_TRUE(again.json()["applied"].empty()) << again.body;
  EXPECT_EQ(again.json()["refused"].size(), 2U);
  group = "mode = \"nonsense\"\n";
  EXPECT_EQ(ask("POST", "/api/v1/reload").status, 400U);
}

TEST_F(ServiceTest, the_data_dir_is_private_regardless_of_the_umask) {
  namespace fs = std::filesystem;
  // Simulates directories created by an earlier version and by an administrator.
  fs::create_directories(path("data/g/coordinator"));
  for (const char* name : {"data", "data/g"}) fs::permissions(path(name), fs::perms(0755));
  const mode_t before = ::umask(0);
  open();
  EXPECT_EQ(ask("PUT", kGroup + "/objects/k", "plain").status, 200U);
  EXPECT_EQ(ask("PUT", kGroup + "/objects/large", std::string(std::size_t{9} << 20, 'x')).status,
            200U);
  EXPECT_TRUE(settled());
  ::umask(before);
  const auto open_to_others = [](const fs::path& each) {
    return (fs::status(each).permissions() & fs::perms(0077)) != fs::perms::none;
  };
  EXPECT_FALSE(open_to_others(path("data")));
  int files = 0;
  for (const auto& entry : fs::recursive_directory_iterator(path("data"))) {
    ++files;
    const bool was_there = entry.path() == path("data/g/coordinator");
    EXPECT_FALSE(open_to_others(entry) && !was_there) << entry.path();
  }
  EXPECT_GT(files, 5);
  EXPECT_TRUE(open_to_others(path("a/k"))) << "objects follow the umask";
}

TEST_F(ServiceTest, a_data_dir_and_a_store_that_share_files_are_refused_under_whatever_names) {
  const std::string todo = "use two directories that are not nested";
  const auto refused = [&] {
    const auto opened = try_open();
    close();
    return opened ? std::string("open") : opened.error().to_string();
  };
  std::filesystem::create_directories(path("b"));
  std::filesystem::create_directory_symlink(path("b"), path("data"));
  stores = {"a", "b", "c"};
  EXPECT_NE(refused().find("data_dir " + path("data") + " is the same directory as the store 'b'"),
            std::string::npos)
      << refused();
  EXPECT_NE(refused().find(todo), std::string::npos);
  std::filesystem::remove(path("data"));
  std::filesystem::create_directories(path("c/deep"));
  std::filesystem::create_directory_symlink(path("c/deep"), path("data"));
  EXPECT_NE(refused().find("is inside the store 'c'"), std::string::npos) << refused();
  std::filesystem::remove(path("data"));
  std::filesystem::remove(path("b"));
  std::filesystem::create_directories(path("data/store"));
  std::filesystem::create_directory_symlink(path("data/store"), path("b"));
  EXPECT_NE(refused().find("is inside data_dir " + path("data")), std::string::npos) << refused();
}

TEST_F(ServiceTest, a_target_that_holds_the_data_dir_is_refused_when_it_is_added) {
  stores.emplace_back("d");
  std::filesystem::create_directories(path("data"));
  std::filesystem::create_directory_symlink(path("data"), path("d"));
  open();
  const Response added = ask("POST", kGroup + "/targets", R"({"store": "d"})");
  EXPECT_EQ(added.status, 400U);
  EXPECT_TRUE(mentions(added, "is the same directory as the store 'd'")) << added.body;
}

TEST_F(ServiceTest, the_first_primary_can_be_replaced_by_an_empty_store_and_take_over_again) {
  // Check health often: after its initial sync, a store stays `syncing` until the next check.
  group = "health_check_interval = \"200ms\"\n";
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k?mode=sync", "1").status, 200U);
  ASSERT_TRUE(settled());  // a store that is lost in its first scan would sync for a minute
  lose("a");
  ASSERT_EQ(ask("POST", kGroup + "/failover", R"({"to": "b", "dry_run": false})").status, 200U);
  ASSERT_EQ(ask("DELETE", kGroup + "/targets/a").status, 204U);
  std::filesystem::remove(path("a"));
  const Response added = ask("POST", kGroup + "/targets", R"({"store": "a"})");
  ASSERT_EQ(added.status, 201U) << added.body;
  EXPECT_EQ(added.body.find("config"), std::string::npos)
      << "already in the config: " << added.body;
  ASSERT_TRUE(settled()) << ask("GET", kGroup).body;
  EXPECT_EQ(contents("a/k"), "1");
  EXPECT_TRUE(
      mentions(ask("POST", kGroup + "/targets", R"({"store": "a"})"), "is already in the group"));
  const Response back = ask("POST", kGroup + "/failback", R"({"dry_run": false})");
  EXPECT_EQ(back.status, 200U) << back.body;
  EXPECT_EQ(ask("GET", kGroup).json()["primary"], "a");
}

TEST_F(ServiceTest, a_readded_target_uses_its_configured_settings) {
  stores = {"a", "b"};
  more = "[stores.c]\nregion = \"far\"\nurl = \"file://" + path("c") + "\"\n";
  targets = R"({ store = "b" }, { store = "c", is_read_replica = true, workers = 3 })";
  open();
  ASSERT_EQ(ask("DELETE", kGroup + "/targets/c").status, 204U);
  const Response added = ask("POST", kGroup + "/targets", R"({"store": "c", "priority": 7})");
  ASSERT_EQ(added.status, 201U) << added.body;
  const auto config = service_->groups().find("g").value()->config;
  const StoreConfig& target = config->stores.back();
  EXPECT_EQ(target.name, "c");
  EXPECT_EQ(target.region, "far");
  EXPECT_EQ(target.workers, 3U);
  EXPECT_EQ(target.priority, 7);
  EXPECT_TRUE(target.is_read_replica);
}

TEST_F(ServiceTest, a_store_moved_in_the_config_is_not_added_at_its_old_location) {
  open();
  ASSERT_EQ(ask("DELETE", kGroup + "/targets/c").status, 204U);
  stores = {"a", "b"};
  api = "[stores.c]\nurl = \"file://" + path("new") + "\"\n";
  const Response refused = ask("POST", kGroup + "/targets", R"({"store": "c"})");
  EXPECT_EQ(refused.status, 409U) << refused.body;
  EXPECT_TRUE(mentions(refused, "restart the daemon")) << refused.body;
}

TEST_F(ServiceTest, a_reload_picks_up_rotated_secrets) {
  write("token", "the-old-token-of-the-api");
  write("key", "old");
  api = "operate_token = \"file:" + path("token") + "\"\n" +
        "[stores.other]\nurl = \"s3://bucket\"\naccess_key = \"x\"\nsecret_key = \"file:" +
        path("key") + "\"\n";
  open();
  write("token", "the-new-token-of-the-api");
  write("key", "new");
  token = "the-old-token-of-the-api";
  const Response got = ask("POST", "/api/v1/reload");
  EXPECT_EQ(got.json()["applied"], Json({"api.operate_token", "stores.other.secret_key"}))
      << got.body;
  EXPECT_TRUE(got.json()["refused"].empty()) << got.body;
  EXPECT_EQ(ask("GET", kGroup).status, 401U);
  token = "the-new-token-of-the-api";
  EXPECT_EQ(ask("GET", kGroup).status, 200U);
}

TEST_F(ServiceTest, a_reload_never_allows_remote_access_without_a_token) {
  write("token", "the-operate-token");
  api = "operate_token = \"file:" + path("token") + "\"\n";
  auto config = read_config();
  ASSERT_TRUE(config);
  config->api.listen = "0.0.0.0:0";
  ASSERT_TRUE(try_open(*config));
  token = "the-operate-token";
  write("token", "");
  const Response rotating = ask("POST", "/api/v1/reload");
  EXPECT_EQ(rotating.status, 400U);
  EXPECT_TRUE(mentions(rotating, path("token") + " is empty")) << rotating.body;
  api = "";
  const Response removed = ask("POST", "/api/v1/reload");
  EXPECT_EQ(removed.json()["refused"][0]["key"], "api.operate_token") << removed.body;
  EXPECT_TRUE(mentions(removed, "0.0.0.0:0 is reachable from other hosts")) << removed.body;
  EXPECT_EQ(ask("GET", kGroup).status, 200U);
  token = "";
  EXPECT_EQ(ask("GET", kGroup).status, 401U);
}

TEST_F(ServiceTest, a_reload_finds_a_renewed_token_that_the_environment_names) {
  write("token", "the-old-token-of-the-api");
  home_.variables["GODWIT_API_OPERATE_TOKEN"] = "file:" + path("token");
  open();
  write("token", "the-new-token-of-the-api");
  token = "the-old-token-of-the-api";
  const Response got = ask("POST", "/api/v1/reload");
  EXPECT_EQ(got.json()["applied"], Json({"api.operate_token"})) << got.body;
  EXPECT_EQ(ask("GET", kGroup).status, 401U);
  token = "the-new-token-of-the-api";
  EXPECT_EQ(ask("GET", kGroup).status, 200U);
}

TEST_F(ServiceTest, a_reload_adds_and_removes_targets_and_says_which_it_cannot) {
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k", "1").status, 200U);
  ASSERT_TRUE(settled());
  stores = {"a", "b", "d"};
  targets = R"({ store = "b", is_read_replica = true }, { store = "d", workers = 3 })";
  const Response got = ask("POST", "/api/v1/reload");
  EXPECT_EQ(got.json()["applied"],
            Json({"groups.g.targets.c.store", "groups.g.targets.d.store",
                  "groups.g.targets.d.workers", "stores.c.url", "stores.d.url"}))
      << got.body;
  ASSERT_EQ(got.json()["refused"].size(), 1U) << got.body;
  EXPECT_EQ(got.json()["refused"][0]["key"], "groups.g.targets.b.is_read_replica");
  ASSERT_TRUE(settled());
  EXPECT_EQ(contents("d/k"), "1");
  const Json status = ask("GET", kGroup).json();
  ASSERT_EQ(status["targets"].size(), 2U) << status.dump();
  EXPECT_EQ(status["targets"][1]["name"], "d");
  EXPECT_TRUE(ask("POST", "/api/v1/reload").json()["applied"].empty());
}

TEST_F(ServiceTest, a_store_inside_of_another_groups_is_refused_before_any_group_is_open) {
  stores = {"a", "b", "c", "d", "e"};
  const std::string inner = "[stores.inner]\nurl = \"file://" + path("b/inner") + "\"\n";
  const std::string other = "[groups.h]\nprimary = \"d\"\n";
  api = inner + other + "targets = [{ store = \"inner\" }]\n";
  const auto refused = try_open();
  ASSERT_FALSE(refused);
  EXPECT_TRUE(
      refused.error().message().starts_with("'inner' of h and 'b' of g: the locations overlap"))
      << refused.error().message();
  EXPECT_FALSE(std::filesystem::exists(path("a"))) << "syncing one store would empty the other";
  close();
  api = inner + other + "targets = [{ store = \"e\" }]\n";
  open();
  const Response added = ask("POST", "/api/v1/groups/h/targets", R"({"store": "inner"})");
  EXPECT_TRUE(mentions(added, "the locations overlap")) << added.body;
}

TEST_F(ServiceTest, a_reload_accepts_changes_already_made_by_an_operator) {
  open();
  stores = {"a", "b", "d"};
  targets = R"({ store = "b" })";
  ASSERT_EQ(ask("DELETE", kGroup + "/targets/c").status, 204U);
  const Response removed = ask("POST", "/api/v1/reload");
  EXPECT_EQ(removed.json()["applied"],
            Json({"groups.g.targets.c.store", "stores.c.url", "stores.d.url"}))
      << removed.body;
  ASSERT_EQ(ask("POST", kGroup + "/targets", R"({"store": "d"})").status, 201U);
  targets = R"({ store = "b" }, { store = "d" })";
  const Response added = ask("POST", "/api/v1/reload");
  EXPECT_EQ(added.json()["applied"], Json({"groups.g.targets.d.store"})) << added.body;
  EXPECT_TRUE(added.json()["refused"].empty());
}

TEST_F(ServiceTest, a_reload_replaces_a_required_target) {
  group = "mode = \"semi_sync\"\nmin_sync_replicas = 1\n";
  targets = R"({ store = "b" })";
  open();
  ASSERT_TRUE(settled());
  targets = R"({ store = "c" })";
  const Response got = ask("POST", "/api/v1/reload");
  EXPECT_TRUE(got.json()["refused"].empty()) << got.body;
  EXPECT_TRUE(eventually_responds(kGroup, [](const Json& json) {
    return json["targets"].size() == 1 && json["targets"][0]["name"] == "c";
  }));
}

TEST_F(ServiceTest, a_reload_keeps_a_target_whose_store_was_renamed) {
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k", "1").status, 200U);
  ASSERT_TRUE(settled());
  stores = {"a", "c"};
  api = "[stores.nyc3]\nurl = \"file://" + path("b") + "\"\n";
  targets = R"({ store = "nyc3" }, { store = "c" })";
  const Response renamed = ask("POST", "/api/v1/reload");
  ASSERT_EQ(renamed.json()["refused"].size(), 2U) << renamed.body;
  EXPECT_TRUE(mentions(renamed, "the store is already in this group as 'b'")) << renamed.body;
  EXPECT_TRUE(mentions(renamed, "the target is kept until 'nyc3' is a target")) << renamed.body;
  EXPECT_EQ(ask("GET", kGroup).json()["targets"].size(), 2U);
  close();
  open();
  EXPECT_TRUE(eventually_responds(kGroup, [](const Json& json) {
    return json["targets"][0]["state"] == "failed";
  })) << "a store keeps its name in the group";
  close();
  stores = {"a", "b", "c"};
  api = "";
  targets = R"({ store = "b" }, { store = "c" })";
  open();
  EXPECT_TRUE(settled());
}

TEST_F(ServiceTest, a_reload_keeps_a_target_that_is_primary_or_needed) {
  group = "mode = \"semi_sync\"\nmin_sync_replicas = 2\n";
  open();
  ASSERT_TRUE(settled());
  targets = R"({ store = "b" })";
  EXPECT_EQ(ask("POST", "/api/v1/reload").status, 400U) << "the config contradicts itself";
  EXPECT_TRUE(mentions(ask("DELETE", kGroup + "/targets/c"), "min_sync_replicas"));
  group = "mode = \"semi_sync\"\nmin_sync_replicas = 1\n";
  Response got = ask("POST", "/api/v1/reload");
  EXPECT_TRUE(mentions(got, "min_sync_replicas")) << got.body;
  targets = R"({ store = "b" }, { store = "c" })";
  ASSERT_EQ(ask("POST", kGroup + "/switchover", R"({"to": "c", "dry_run": false})").status, 200U);
  targets = R"({ store = "b" })";
  got = ask("POST", "/api/v1/reload");
  EXPECT_TRUE(mentions(got, "is the primary, not a target")) << got.body;
  EXPECT_EQ(ask("GET", kGroup).json()["primary"], "c");
}

TEST_F(ServiceTest, log_lines_follow_the_configured_format_and_level) {
  std::ostringstream out;
  LineLog log(world_, out, {.level = LogLevel::info, .format = config::LogFormat::text});
  log.write(LogLevel::debug, "not wanted", {});
  log.write(LogLevel::warning, "it happened", {{"key", "a b"}, {"plain", "x"}, {"empty", ""}});
  EXPECT_EQ(out.str().find("not wanted"), std::string::npos);
  EXPECT_NE(out.str().find("Z warning it happened key=\"a b\" plain=x\n"), std::string::npos)
      << out.str();
  out.str("");
  log.configure({.level = LogLevel::debug, .format = config::LogFormat::json});
  GroupLog of_group(log, "g");
  of_group.write(LogLevel::debug, "line\nbreak", {{"key", "\xff"}, {"ms", 2}, {"id", "2"}});
  const Json json = Json::parse(out.str());
  EXPECT_EQ(json["ms"], 2);
  EXPECT_EQ(json["id"], "2");
  EXPECT_EQ(json["group"], "g");
  EXPECT_EQ(json["message"], "line\nbreak");
  EXPECT_EQ(json["level"], "debug");
}

TEST_F(ServiceTest, pausing_and_resuming_failover_are_logged_as_operator_actions) {
  open();
  for (const char* const action : {"/failover/pause", "/failover/resume"}) {
    const std::size_t before = log_.str().size();
    ASSERT_EQ(ask("POST", kGroup + action).status, 204U);
    EXPECT_TRUE(log_.str().substr(before).contains("operator action")) << action;
  }
}

TEST_F(ServiceTest, each_json_log_line_has_its_time_in_the_at_field) {
  log_format = "json";
  open();
  ASSERT_EQ(ask("POST", kGroup + "/targets/b/pause", "", {{"X-Request-Id", "mine"}}).status, 204U);
  std::istringstream lines(log_.str());
  std::string found;
  for (std::string line; std::getline(lines, line);) {
    const Json json = Json::parse(line);
    EXPECT_TRUE(json["at"].get<std::string>().starts_with("20")) << line;
    if (json["message"] == "listening") found += json["address"];
    if (json["message"] == "operator action") found += " " + json["request_id"].get<std::string>();
  }
  EXPECT_EQ(found, service_->endpoint().to_string() + " mine");
}

}  // namespace
}  // namespace godwit::daemon
