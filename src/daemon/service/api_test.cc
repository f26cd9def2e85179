#include "daemon/service/api.h"

#include <gtest/gtest.h>

#include <set>
#include <sstream>

#include "node/session/objects.h"
#include "support/random_bytes.h"
#include "support/service_fixture.h"

namespace godwit::daemon {
namespace {

using ApiTest = ServiceTest;

testing::AssertionResult is_error(const Response& got, unsigned status, const std::string& code) {
  const Json json = got.json();
  const bool shaped = json.is_object() && json.contains("request_id") && json.contains("error") &&
                      json["error"].contains("message");
  if (got.status == status && shaped && json["error"]["code"] == code) {
    return testing::AssertionSuccess();
  }
  return testing::AssertionFailure() << got.status << " " << got.body;
}

TEST_F(ApiTest, unknown_resources_return_404) {
  open();
  EXPECT_TRUE(is_error(ask("GET", "/api/v1/nothing"), 404, "not_found"));
  const Response other = ask("PATCH", kGroup);
  EXPECT_EQ(other.status, 405U);
  EXPECT_EQ(other.headers.find("Allow"), "GET");
}

TEST_F(ApiTest, an_object_is_written_and_read_from_the_preferred_store) {
  open();
  const Response put = ask("PUT", kGroup + "/objects/dir/a%20b?mode=sync", "hello world",
                           {{"Content-Type", "text/x"}, {"X-Godwit-Meta-Colour", "blue"}});
  ASSERT_EQ(put.status, 200U) << put.body;
  EXPECT_EQ(put.json()["targets"].size(), 2U);
  EXPECT_EQ(put.json()["targets"][0]["ack"], "acknowledged");
  EXPECT_TRUE(becomes("b/dir/a b", "hello world"));
  const std::string version = put.json()["version"];
  ASSERT_TRUE(settled());

  const Response got = ask("GET", kGroup + "/objects/dir/a%20b?preference=secondary");
  EXPECT_EQ(got.body, "hello world");
  EXPECT_EQ(got.headers.find("Content-Type"), "text/x");
  EXPECT_EQ(got.headers.find("X-Godwit-Meta-Colour"), "blue");
  EXPECT_EQ(got.headers.find("X-Godwit-Version"), version);
  EXPECT_NE(got.headers.find("X-Godwit-From"), "a");
  const Response part = ask("GET", kGroup + "/objects/dir/a%20b", "", {{"Range", "bytes=6-8"}});
  EXPECT_EQ(part.status, 206U);
  EXPECT_EQ(part.body, "wor");
  EXPECT_EQ(part.headers.find("Content-Range"), "bytes 6-8/11");
  EXPECT_EQ(ask("GET", kGroup + "/objects/dir/a%20b", "", {{"Range", "bytes=-3"}}).body, "rld");
  EXPECT_EQ(ask("GET", kGroup + "/objects/dir/a%20b", "", {{"Range", "bytes=50-"}}).status, 416U);
  const Response head = ask("HEAD", kGroup + "/objects/dir/a%20b");
  EXPECT_EQ(head.status, 200U);
  EXPECT_EQ(head.headers.find("Content-Length"), "11");

  const Response list = ask("GET", kGroup + "/objects?prefix=dir/");
  ASSERT_EQ(list.json()["objects"].size(), 1U);
  EXPECT_EQ(list.json()["objects"][0]["key"], "dir/a b");
  EXPECT_FALSE(list.json()["more"]);
  EXPECT_TRUE(is_error(ask("GET", kGroup + "/objects?from=nowhere"), 400, "invalid_argument"));
  EXPECT_TRUE(is_error(ask("GET", kGroup + "/objects?preference=none"), 400, "invalid_argument"));

  EXPECT_EQ(ask("DELETE", kGroup + "/objects/dir/a%20b").status, 200U);
  EXPECT_TRUE(is_error(ask("GET", kGroup + "/objects/dir/a%20b"), 404, "not_found"));
  EXPECT_EQ(ask("GET", kGroup + "/objects").json()["objects"].size(), 0U);
}

TEST_F(ApiTest, empty_and_multipart_objects_round_trip) {
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/empty").status, 200U);
  const Response empty = ask("GET", kGroup + "/objects/empty");
  EXPECT_EQ(empty.status, 200U);
  EXPECT_EQ(empty.body, "");
  const std::string large = test::random_bytes(9'000'001, 1);
  ASSERT_EQ(ask("PUT", kGroup + "/objects/large", large).status, 200U);
  EXPECT_TRUE(ask("GET", kGroup + "/objects/large").body == large);
}

asio::awaitable<void> keep_rewriting(node::Host& host, const bool& ended) {
  for (std::size_t i = 0;; ++i) {
    if (ended) break;
    const std::string body(4 + i % 50, static_cast<char>('a' + i % 26));
    EXPECT_TRUE(co_await host.call(node::put_object, std::string("k"), body, WriteOptions(),
                                   std::stop_token()));
  }
}

TEST_F(ApiTest, a_constantly_rewritten_key_is_always_read_whole) {
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k", "0000").status, 200U);
  bool ended = false;
  TaskGroup writer(world_.executor());
  writer.spawn(keep_rewriting(host(), ended));
  for (int i = 0; i < 300; ++i) {
    const Response whole = ask("GET", kGroup + "/objects/k");
    EXPECT_EQ(whole.status, 200U) << whole.body;
    EXPECT_GE(whole.body.size(), 4U);
    EXPECT_EQ(whole.body, std::string(whole.body.size(), whole.body[0]));
    const Response part = ask("GET", kGroup + "/objects/k", "", {{"Range", "bytes=1-3"}});
    EXPECT_EQ(part.status, 206U) << part.body;
    EXPECT_EQ(part.body.size(), 3U);
  }
  ended = true;
  world_.run(writer.join());
}

TEST_F(ApiTest, a_truncated_large_body_writes_nothing) {
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/large", "before").status, 200U);
  const std::string half(6'000'000, 'x');
  ViewBody body(as_bytes(half));
  http::Request request = request_for("PUT", kGroup + "/objects/large");
  request.body = &body;
  request.body_size = 12'000'000;
  // The client disconnects before it has sent the whole body.
  (void)test::run_task(world_, fetch(*client_, context(), request));
  EXPECT_EQ(ask("GET", kGroup + "/objects/large").body, "before");
  EXPECT_TRUE(is_error(ask("PUT", kGroup + "/objects/.godwit/x", half), 400, "invalid_argument"));
}

TEST_F(ApiTest, writes_can_be_conditional) {
  open();
  const std::string key = kGroup + "/objects/k";
  const Response first = ask("PUT", key + "?expected=absent", "1");
  ASSERT_EQ(first.status, 200U) << first.body;
  EXPECT_TRUE(is_error(ask("PUT", key + "?expected=absent", "2"), 412, "precondition_failed"));
  const std::string version = first.json()["version"];
  EXPECT_EQ(ask("PUT", key + "?expected=" + version, "3").status, 200U);
  EXPECT_EQ(ask("PUT", key + "?expected=" + version, "4").status, 412U);
  EXPECT_EQ(ask("PUT", key, "4", {{"If-None-Match", "*"}}).status, 412U);
  // An unsupported condition must not be treated as an unconditional write.
  EXPECT_TRUE(is_error(ask("PUT", key, "4", {{"If-Match", "\"x\""}}), 501, "unsupported"));
  EXPECT_EQ(ask("GET", key).body, "3");
}

TEST_F(ApiTest, invalid_keys_and_arguments_are_refused) {
  open();
  const std::string objects = kGroup + "/objects/";
  EXPECT_TRUE(is_error(ask("PUT", objects + ".godwit/x", "1"), 400, "invalid_argument"));
  EXPECT_EQ(ask("PUT", objects + "..%2Fx", "1").status, 200U) << "the key gets an escaped name";
  EXPECT_FALSE(std::filesystem::exists(path("x")));
  EXPECT_TRUE(is_error(ask("PUT", objects + "k?mode=synch", "1"), 400, "invalid_argument"));
  EXPECT_TRUE(is_error(ask("PUT", objects + "k?timeout=soon", "1"), 400, "invalid_argument"));
  EXPECT_TRUE(is_error(ask("GET", objects + "k?preference=none"), 400, "invalid_argument"));
  EXPECT_TRUE(is_error(ask("GET", objects + "k?at_least=1"), 400, "invalid_argument"));
  EXPECT_FALSE(std::filesystem::exists(path("x")));
}

TEST_F(ApiTest, a_paused_target_waits_and_catches_up_when_resumed) {
  open();
  ASSERT_TRUE(settled());
  const std::string target = kGroup + "/targets/b";
  EXPECT_EQ(ask("POST", target + "/pause").status, 204U);
  const Response put = ask("PUT", kGroup + "/objects/k?mode=sync", "1");
  EXPECT_EQ(put.json()["targets"][0]["ack"], "excluded") << put.body;
  ASSERT_TRUE(eventually_responds(
      kGroup, [](const Json& json) { return json["targets"][1]["caught_up"]; }));
  const Json status = ask("GET", kGroup).json();
  EXPECT_EQ(status["targets"][0]["state"], "paused");
  EXPECT_EQ(status["targets"][0]["tasks"], 1);
  EXPECT_EQ(ask("GET", kGroup + "/replication").json()["queue_size"], 1);
  EXPECT_EQ(ask("POST", target + "/resume").status, 204U);
  EXPECT_TRUE(settled());
  EXPECT_EQ(contents("b/k"), "1");
  EXPECT_EQ(ask("POST", target + "/resume").status, 204U) << "resume is idempotent";
  const Response unknown = ask("POST", kGroup + "/targets/d/pause");
  EXPECT_TRUE(is_error(unknown, 404, "not_found"));
  EXPECT_EQ(ask("PUT", target + "/workers", R"({"workers": 3})").status, 204U);
  EXPECT_TRUE(eventually_responds(
      kGroup, [](const Json& json) { return json["targets"][0]["workers"] == 3; }));
  EXPECT_EQ(ask("PUT", target + "/workers", R"({"workers": 0})").status, 400U);
}

TEST_F(ApiTest, targets_can_be_removed_and_added) {
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k", "1").status, 200U);
  EXPECT_EQ(ask("DELETE", kGroup + "/targets/c").status, 204U);
  EXPECT_EQ(ask("GET", kGroup).json()["targets"].size(), 1U);
  EXPECT_TRUE(
      is_error(ask("POST", kGroup + "/targets", R"({"store": "d"})"), 400, "invalid_argument"));
  const Response added = ask("POST", kGroup + "/targets", R"({"store": "c"})");
  EXPECT_EQ(added.status, 201U) << added.body;
  EXPECT_TRUE(settled());
  EXPECT_EQ(ask("GET", kGroup).json()["targets"].size(), 2U);
}

TEST_F(ApiTest, a_primary_change_is_a_dry_run_by_default) {
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k?mode=sync", "1").status, 200U);
  const Response dry = ask("POST", kGroup + "/switchover", R"({"to": "b"})");
  EXPECT_EQ(dry.status, 200U) << dry.body;
  EXPECT_TRUE(dry.json()["dry_run"]);
  EXPECT_EQ(ask("GET", kGroup).json()["primary"], "a");
  const Response moved = ask("POST", kGroup + "/switchover", R"({"to": "b", "dry_run": false})");
  EXPECT_EQ(moved.status, 200U) << moved.body;
  EXPECT_EQ(moved.json()["to"], "b");
  EXPECT_EQ(ask("GET", kGroup).json()["primary"], "b");
  EXPECT_EQ(ask("PUT", kGroup + "/objects/k2?mode=sync", "2").status, 200U);
  const Response back = ask("POST", kGroup + "/failback", R"({"dry_run": false})");
  EXPECT_EQ(back.status, 200U) << back.body;
  EXPECT_EQ(ask("GET", kGroup).json()["primary"], "a");
  EXPECT_EQ(ask("GET", kGroup + "/objects/k2?preference=primary").body, "2");
  EXPECT_EQ(ask("POST", kGroup + "/failover", R"({"to": "nobody"})").status, 404U);
}

TEST_F(ApiTest, a_move_to_a_lost_primary_fails_with_the_reason) {
  open();
  ASSERT_TRUE(settled());
  lose("a");
  const Response moved = ask("POST", kGroup + "/failover", R"({"to": "b", "dry_run": false})");
  ASSERT_EQ(moved.status, 200U) << moved.body;
  const Response back = ask("POST", kGroup + "/failback", R"({"dry_run": false})");
  EXPECT_TRUE(is_error(back, 409, "precondition_failed"));
  EXPECT_NE(back.body.find("'a' "), std::string::npos) << back.body;
}

TEST_F(ApiTest, jobs_report_progress_and_findings) {
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k?mode=sync", "1").status, 200U);
  ASSERT_TRUE(settled());
  write("b/k", "damaged");
  const Json verified = run_job(R"({"kind": "verify", "target": "b"})");
  EXPECT_EQ(verified["state"], "completed");
  EXPECT_FALSE(verified["all_well"]);
  ASSERT_EQ(verified["findings_count"], 1);
  EXPECT_EQ(verified["findings"][0]["key"], "k");
  EXPECT_EQ(verified["done"], 1) << verified.dump();
  EXPECT_EQ(verified["total"], 1);
  EXPECT_EQ(verified["percent"], 100);
  EXPECT_FALSE(verified.contains("total_is_estimate"));
  const Json repaired = run_job(R"({"kind": "repair", "target": "b"})");
  EXPECT_TRUE(repaired["all_well"]) << repaired;
  EXPECT_EQ(contents("b/k"), "1");
  write("a/behind", "our back");
  const Json synced = run_job(R"({"kind": "sync"})");
  EXPECT_EQ(contents("c/behind"), "our back");
  write("a/other", "our back");
  const Json one = run_job(R"({"kind": "sync", "target": "b"})")["report"];
  EXPECT_EQ(one["targets"].size(), 1U) << one;
  EXPECT_EQ(one["replicated"], 1) << one;
  EXPECT_EQ(one["skipped"], 2) << one;
  EXPECT_EQ(contents("b/other"), "our back");
  EXPECT_EQ(synced["done"], 4) << "two keys at two targets: " << synced.dump();
  EXPECT_EQ(synced["percent"], 100);
  EXPECT_EQ(ask("GET", "/api/v1/jobs").json()["jobs"].size(), 4U);
  EXPECT_EQ(ask("POST", kGroup + "/jobs", R"({"kind": "verify"})").status, 400U);
  EXPECT_EQ(ask("POST", kGroup + "/jobs", R"({"kind": "dance"})").status, 400U);
  EXPECT_EQ(ask("GET", "/api/v1/jobs/99").status, 404U);
  EXPECT_EQ(ask("GET", "/api/v1/jobs/one").status, 404U);
  EXPECT_TRUE(is_error(ask("DELETE", "/api/v1/jobs/99"), 404, "not_found"));
  EXPECT_TRUE(is_error(ask("DELETE", "/api/v1/jobs/one"), 404, "not_found"));
  EXPECT_TRUE(is_error(ask("DELETE", "/api/v1/jobs/1"), 409, "precondition_failed"));
}

TEST_F(ApiTest, verify_and_repair_can_be_limited_to_a_prefix) {
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/in/k", "1").status, 200U);
  ASSERT_EQ(ask("PUT", kGroup + "/objects/out/k", "1").status, 200U);
  ASSERT_TRUE(settled());
  for (const char* key : {"in/k", "out/k"}) std::filesystem::remove(path(std::string("b/") + key));
  const Json verified = run_job(R"({"kind": "verify", "target": "b", "prefix": "in/"})");
  EXPECT_EQ(verified["prefix"], "in/");
  ASSERT_EQ(verified["findings"].size(), 1U) << verified;
  EXPECT_EQ(verified["findings"][0]["key"], "in/k");
  run_job(R"({"kind": "repair", "target": "b", "prefix": "in/"})");
  EXPECT_EQ(contents("b/in/k"), "1");
  EXPECT_FALSE(std::filesystem::exists(path("b/out/k")));
  EXPECT_TRUE(is_error(ask("POST", kGroup + "/jobs", R"({"kind": "sync", "prefix": "in/"})"), 400,
                       "invalid_argument"));
}

TEST_F(ApiTest, an_object_is_read_from_the_store_that_is_named) {
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k?mode=sync", "1").status, 200U);
  for (const char* name : {"a", "b", "c"}) {
    const Response got = ask("GET", kGroup + "/objects/k?from=" + name);
    EXPECT_EQ(got.body, "1");
    EXPECT_EQ(got.headers.find("X-Godwit-From"), name);
  }
  EXPECT_TRUE(is_error(ask("GET", kGroup + "/objects/k?from=d"), 400, "invalid_argument"));
}

TEST_F(ApiTest, an_external_write_is_replicated_on_request) {
  open();
  write("a/backup", "theirs");
  const Response asked = ask("POST", kGroup + "/replicate", R"({"key": "backup"})");
  EXPECT_EQ(asked.status, 202U) << asked.body;
  EXPECT_TRUE(eventually_responds(
      kGroup + "/replication", [this](const Json&) { return contents("b/backup") == "theirs"; }));
  EXPECT_EQ(ask("POST", kGroup + "/replicate", R"({"key": "nothing"})").status, 404U);
}

/// Reads `body` until the text contains `until` or the body ends.
Task<std::string> read_until(Body& body, std::string until) {
  std::string all;
  std::string piece(4096, '\0');
  while (all.find(until) == std::string::npos) {
    const MutableByteSpan room = std::as_writable_bytes(std::span(piece));
    GODWIT_CO_TRY(const std::size_t count, co_await body.read(room));
    if (count == 0) break;
    all.append(piece, 0, count);
  }
  co_return all;
}

Task<std::string> follow(http::Client& client, Context context, http::Request& request,
                         std::string until) {
  GODWIT_CO_TRY(http::Response response, co_await client.send(context, request));
  co_return co_await read_until(*response.body, std::move(until));
}

/// Subscribes to `events`, then sends `put`, and returns the stream up to the resulting event.
Task<std::string> follow_a_put(World& world, http::Client& client, http::Request& events,
                               http::Request put) {
  const Context context = Context(world).with_timeout(test::kHangLimit);
  GODWIT_CO_TRY(http::Response stream, co_await client.send(context, events));
  GODWIT_CO_CHECK(co_await read_until(*stream.body, "following"));
  GODWIT_CO_CHECK(co_await client.send(context, put));
  co_return co_await read_until(*stream.body, "write_replicated\ndata: {\"group\":\"g\"");
}

TEST_F(ApiTest, events_are_streamed_and_recent_events_are_listed) {
  open();
  http::Request events = request_for("GET", "/api/v1/events?group=g");
  http::Request put = request_for("PUT", kGroup + "/objects/k");
  const auto all = test::run_task(world_, follow_a_put(world_, *client_, events, std::move(put)));
  ASSERT_TRUE(all) << all.error().to_string();
  EXPECT_NE(all->find("event: write_replicated\ndata: {\"group\":\"g\""), std::string::npos)
      << *all;
  const Json recent = ask("GET", kGroup + "/events").json()["events"];
  ASSERT_FALSE(recent.empty());
  const std::string after = recent.back()["number"].dump();
  // The group may have emitted events since the last request, so the list need not be empty.
  const Json later = ask("GET", kGroup + "/events?after=" + after).json()["events"];
  for (const Json& newer : later) {
    EXPECT_GT(newer["number"], recent.back()["number"]);
  }
  EXPECT_EQ(ask("GET", "/api/v1/events?group=x").status, 404U);
}

TEST_F(ApiTest, a_disconnected_event_subscriber_logs_no_warning) {
  slow = std::chrono::milliseconds(1);
  open();
  http::Request events = request_for("GET", "/api/v1/events");
  ASSERT_TRUE(test::run_task(world_, follow(*client_, context(), events, "following")));
  // The server notices the disconnect when it sends the next event.
  const std::string line = " target=/api/v1/events status=";
  ASSERT_TRUE(eventually_responds("/healthz", [&](const Json&) {
    EXPECT_EQ(ask("PUT", kGroup + "/objects/k", "1").status, 200U);
    return log_.str().find(line) != std::string::npos;
  })) << log_.str();
  std::string got = log_.str().substr(0, log_.str().find(line) + line.size() + 3);
  got.erase(0, got.rfind('\n') + 1);
  EXPECT_NE(got.find(" debug request "), std::string::npos) << got;
  EXPECT_TRUE(got.ends_with("status=200")) << got;
}

TEST_F(ApiTest, metrics_use_the_prometheus_format_with_optional_aliases) {
  api = "metrics_alias = \"genesis_replication_\"\n";
  open_until_ready();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k?mode=sync", "12345").status, 200U);
  ASSERT_TRUE(settled());
  const Response page = ask("GET", "/metrics");
  ASSERT_EQ(page.status, 200U);
  std::istringstream lines(page.body);
  std::string line;
  std::map<std::string, std::string> types;
  std::set<std::string> series;
  while (std::getline(lines, line)) {
    if (line.starts_with("# TYPE ")) {
      const std::size_t space = line.find(' ', 7);
      types[line.substr(7, space - 7)] = line.substr(space + 1);
      continue;
    }
    if (line.starts_with("#")) continue;
    std::string name = line.substr(0, line.find_first_of("{ "));
    for (const std::string suffix : {"_bucket", "_sum", "_count"}) {
      const std::string stem = name.substr(0, name.size() - std::min(name.size(), suffix.size()));
      if (name.ends_with(suffix) && types[stem] == "histogram") name = stem;
    }
    EXPECT_TRUE(types.contains(name)) << line;
    EXPECT_TRUE(series.insert(line.substr(0, line.rfind(' '))).second)
        << "duplicate series: " << line;
    if (types[name] == "counter" && name.starts_with("godwit_")) {
      EXPECT_TRUE(name.ends_with("_total")) << name;
    }
  }
  const auto has = [&page](const std::string& text) {
    return ("\n" + page.body).find("\n" + text + "\n") != std::string::npos;
  };
  EXPECT_TRUE(has("godwit_ready 1"));
  EXPECT_TRUE(has("godwit_writes_total{group=\"g\"} 1"));
  EXPECT_TRUE(has("godwit_replicated_bytes_total{group=\"g\",target=\"b\",region=\"b\"} 5"));
  EXPECT_TRUE(has("godwit_lag_seconds{group=\"g\",target=\"b\",region=\"b\"} 0"));
  const std::string to_b = "{group=\"g\",target=\"b\",region=\"b\"";
  EXPECT_TRUE(has("godwit_replication_seconds_bucket" + to_b + ",le=\"+Inf\"} 1"));
  EXPECT_TRUE(has("godwit_replication_seconds_bucket" + to_b + ",le=\"3600\"} 1"));
  EXPECT_TRUE(has("godwit_replication_seconds_count" + to_b + "} 1"));
  EXPECT_TRUE(has("godwit_write_seconds_count{group=\"g\"} 1"));
  EXPECT_TRUE(has("genesis_replication_lag_seconds{group=\"g\",target=\"b\",region=\"b\"} 0"));
  EXPECT_TRUE(has("genesis_replication_queue_size{group=\"g\",target=\"b\",region=\"b\"} 0"));
  EXPECT_TRUE(has("genesis_replication_success{group=\"g\",target=\"b\",region=\"b\"} 1"));
  EXPECT_TRUE(has("genesis_replication_total{group=\"g\",target=\"b\",region=\"b\"} 1"));
}

TEST_F(ApiTest, kpis_include_their_limits) {
  open();
  ASSERT_TRUE(settled());
  const Json before = ask("GET", kGroup + "/kpis").json();
  EXPECT_EQ(before["success_rate_percent"],
            Json({{"value", 100.0}, {"limit", 99.9}, {"has_data", false}, {"met", true}}))
      << before;
  ASSERT_EQ(ask("POST", kGroup + "/targets/b/pause").status, 204U);
  for (int i = 0; i < 10; ++i) {
    ASSERT_EQ(ask("PUT", kGroup + "/objects/" + std::to_string(i) + "?mode=sync", "1").status,
              200U);
  }
  ASSERT_TRUE(eventually_responds(
      kGroup, [](const Json& json) { return json["targets"][1]["caught_up"]; }));
  const Json after = ask("GET", kGroup + "/kpis").json();
  EXPECT_EQ(after["queue"],
            Json({{"value", 10.0}, {"limit", 10.0}, {"has_data", true}, {"met", false}}))
      << after;
  EXPECT_TRUE(after["success_rate_percent"]["has_data"]);
  EXPECT_EQ(after["lag_seconds"]["limit"], 300.0);
  EXPECT_EQ(after["bytes_per_second"]["limit"], 10e6);
  EXPECT_FALSE(after["all_met"]);
}

TEST_F(ApiTest, status_describes_problems_as_text) {
  open();
  ASSERT_TRUE(settled());
  const Json well = ask("GET", kGroup).json();
  EXPECT_TRUE(well["attention"].empty()) << well;
  EXPECT_EQ(well["targets"][0]["note"], "has every write made through godwit");
  EXPECT_EQ(well["configured_primary"], "a");
  EXPECT_EQ(well["primary_region"], "a");
  ASSERT_EQ(ask("POST", kGroup + "/targets/b/pause").status, 204U);
  const Json listed = ask("GET", "/api/v1/groups").json()["groups"][0];
  EXPECT_EQ(
      listed["attention"],
      Json::array(
          {{{"kind", "paused"},
            {"severity", "warning"},
            {"message", "paused by an operator; 0 writes pending"},
            {"target", "b"},
            {"why", "the store receives no writes"},
            {"todo", "godwit targets resume b --group g"},
            {"steps", Json::parse(R"([{"command": "godwit targets resume b --group g"}])")}}}));
}

TEST_F(ApiTest, history_is_available_from_startup) {
  open();
  ASSERT_TRUE(
      eventually_responds(kGroup + "/history", [](const Json& json) { return json["last"] == 1; }));
  const Json history = ask("GET", kGroup + "/history").json();
  EXPECT_EQ(history["at_ms"].size(), 1U);
  ASSERT_EQ(history["targets"].size(), 2U);
  EXPECT_EQ(history["targets"][0]["name"], "b");
  EXPECT_EQ(history["targets"][0]["tasks"], Json::array({0}));
  EXPECT_TRUE(ask("GET", kGroup + "/history?after=1").json()["at_ms"].empty());
}

/// Makes a call that stays in flight until the group is closed.
asio::awaitable<void> wait_for_close(node::Host& host) {
  EXPECT_FALSE(co_await host.call([](node::Session& session) -> Task<void> {
    co_return co_await session.streaming_context({}, {}).sleep(test::kNever);
  }));
}

TEST_F(ApiTest, calls_over_the_group_limit_get_a_retryable_error) {
  config::Config config = read_config().value();
  config.groups.at(0).max_pending_calls = 1;
  ASSERT_TRUE(try_open(std::move(config)));
  // Sampling for the console's charts would use up `max_pending_calls`, so let it finish first.
  ASSERT_TRUE(
      eventually_responds(kGroup + "/history", [](const Json& json) { return json["last"] == 1; }));
  TaskGroup waiting(world_.executor());
  waiting.spawn(wait_for_close(host()));
  const Response refused = ask("GET", kGroup);
  EXPECT_TRUE(test::run_task(world_, host().close({})));
  world_.run(waiting.join());
  EXPECT_TRUE(is_error(refused, 429, "limit_exceeded"));
  EXPECT_TRUE(refused.json()["error"]["retry"]);
}

TEST_F(ApiTest, calls_blocked_on_stores_do_not_block_readers) {
  open();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k", "1").status, 200U);
  TaskGroup waiting(world_.executor());
  for (std::size_t i = 0; i < 2 * Service::kBlockingThreads; ++i)
    waiting.spawn(wait_for_close(host()));
  EXPECT_EQ(ask("GET", kGroup + "/objects/k").body, "1");
  EXPECT_EQ(ask("HEAD", kGroup + "/objects/k").status, 200U);
  EXPECT_EQ(ask("GET", kGroup + "/objects").status, 200U);
  EXPECT_TRUE(test::run_task(world_, host().close({})));
  world_.run(waiting.join());
}

TEST_F(ApiTest, a_caller_can_query_the_role_of_its_token) {
  api = "read_token = \"the-reading-token\"\noperate_token = \"the-operate-token\"\n";
  open();
  for (const auto& [name, role] :
       {std::pair("the-reading-token", "read"), std::pair("the-operate-token", "operate")}) {
    token = name;
    EXPECT_EQ(ask("GET", "/api/v1/role").json()["role"], role);
  }
}

TEST(EventHub, a_subscriber_can_filter_out_write_events) {
  const Event write{.number = 1, .type = EventType::write_replicated};
  const Event healthy{.number = 2, .type = EventType::target_healthy};
  Subscription quiet({.group = "g", .writes = Writes::none});
  Subscription all({.group = "g"});
  for (Subscription* each : {&quiet, &all}) {
    each->push("g", write);
    each->push("g", healthy);
    each->push("other", healthy);
  }
  EXPECT_EQ(format_server_sent_events(quiet.take()),
            "id: g:2\nevent: target_healthy\ndata: "
            R"({"group":"g","number":2,"event":"target_healthy","at_ms":0})"
            "\n\n");
  EXPECT_EQ(all.take().size(), 2U);
}

TEST_F(ApiTest, cross_origin_requests_are_refused_if_no_token_is_configured) {
  open();
  const std::string own = service_->endpoint().authority();
  for (const std::string& foreign : {std::string("http://evil.example"), "https://" + own,
                                     std::string("http://127.0.0.1:3000"), std::string("null")}) {
    const std::vector<http::Headers::Field> headers = {{"Origin", foreign}};
    EXPECT_EQ(ask("POST", kGroup + "/targets/b/pause", "", headers).status, 403U) << foreign;
    EXPECT_EQ(ask("GET", kGroup, "", headers).status, 403U) << foreign;
  }
  EXPECT_EQ(ask("GET", kGroup, "", {{"Origin", "http://" + own}}).status, 200U);
}

TEST_F(ApiTest, the_request_id_appears_in_the_response_and_the_log) {
  open();
  const Response given = ask("GET", kGroup + "x", "", {{"X-Request-Id", "mine-1"}});
  EXPECT_EQ(given.headers.find("X-Request-Id"), "mine-1");
  EXPECT_EQ(given.json()["request_id"], "mine-1");
  const Response made = ask("GET", kGroup, "", {{"X-Request-Id", "no good\\id"}});
  EXPECT_EQ(made.headers.find("X-Request-Id").value_or("").size(), 16U);
  EXPECT_NE(log_.str().find("id=mine-1"), std::string::npos);
}

TEST_F(ApiTest, slow_operations_are_logged_with_the_request_id) {
  slow = std::chrono::nanoseconds(1);
  open();
  ASSERT_EQ(ask("POST", "/api/v1/doctor", "", {{"X-Request-Id", "mine-2"}}).status, 200U);
  (void)ask("GET", "/healthz");  // A request is logged after its response is sent.
  EXPECT_NE(log_.str().find(" warning slow request request_id=mine-2 "), std::string::npos)
      << log_.str();
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k", "x", {{"X-Request-Id", "mine-3"}}).status, 200U);
  const std::string log = log_.str();
  const std::size_t line = log.find("slow request group=g request_id=mine-3 operation=put key=k");
  ASSERT_NE(line, std::string::npos) << log;
  EXPECT_LT(log.find("store a append", line), log.find('\n', line)) << log;
}

TEST_F(ApiTest, recent_events_can_exclude_write_events) {
  open();
  ASSERT_TRUE(settled());  // the targets' first health checks emit events
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k?mode=sync", "1").status, 200U);
  const auto has_writes = [](const Json& json) {
    return std::ranges::any_of(json["events"],
                               [](const Json& e) { return e["event"] == "write_replicated"; });
  };
  EXPECT_TRUE(eventually_responds(kGroup + "/events", has_writes));
  const Json others = ask("GET", kGroup + "/events?writes=false").json();
  EXPECT_FALSE(has_writes(others));
  EXPECT_FALSE(others["events"].empty());
  EXPECT_TRUE(is_error(ask("GET", kGroup + "/events?writes=no"), 400, "invalid_argument"));
}

TEST_F(ApiTest, primary_change_events_survive_many_writes_and_a_restart) {
  open();
  ASSERT_TRUE(settled());
  EXPECT_EQ(ask("GET", "/primary/g/a").status, 200U);
  EXPECT_EQ(ask("GET", "/primary/g/b").status, 503U);
  ASSERT_EQ(ask("POST", kGroup + "/switchover", R"({"to": "b", "dry_run": false})").status, 200U);
  EXPECT_EQ(ask("GET", "/primary/g/b").status, 200U);
  for (int i = 0; i < 50; ++i) {
    ASSERT_EQ(ask("PUT", kGroup + "/objects/k" + std::to_string(i), "1").status, 200U);
  }
  const auto has_move = [](const Json& json) {
    return std::ranges::count_if(json["events"], [](const Json& event) {
             return event["event"] == "primary_moved" && event["target"] == "b";
           }) == 1;
  };
  EXPECT_TRUE(eventually_responds(kGroup + "/events", has_move));
  close();
  open();
  EXPECT_TRUE(has_move(ask("GET", kGroup + "/events?writes=false").json()));
}

TEST_F(ApiTest, a_failover_pause_survives_a_restart_and_appears_in_status) {
  open();
  ASSERT_EQ(ask("POST", kGroup + "/failover/pause").status, 204U);
  close();
  open();
  const auto is_paused = [](const Json& json) { return json["failover_paused"] == true; };
  ASSERT_TRUE(eventually_responds(kGroup, is_paused));
  EXPECT_EQ(ask("GET", kGroup).json()["attention"][0]["kind"], "failover_paused");
  ASSERT_EQ(ask("POST", kGroup + "/failover/resume").status, 204U);
  EXPECT_FALSE(is_paused(ask("GET", kGroup).json()));
}

}  // namespace
}  // namespace godwit::daemon
