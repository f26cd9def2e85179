#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include <mutex>
#include "daemon/service/service.h"
#include "http/client.h"
#include "support/answer_check.h"
#include "support/eventually.h"
#include "support/fake_world.h"
#include "support/run_task.h"
#include "world/real/real_world.h"

namespace godwit::daemon {

/// The API path of the group that every test service has.
inline const std::string kGroup = "/api/v1/groups/g";

/// An HTTP response as received by the test client.
struct Response {
  unsigned status = 0;
  http::Headers headers;
  std::string body;
  [[nodiscard]] Json json() const { return Json::parse(body, nullptr, false); }
};

/// An output stream whose text a test may read while the threads of the groups write to it.
class LockedStream final : private std::streambuf, public std::ostream {
 public:
  LockedStream() : std::ostream(this) {}
  [[nodiscard]] std::string str() const {
    const std::lock_guard lock(mutex_);
    return text_;
  }

 private:
  std::streamsize xsputn(const char* bytes, std::streamsize count) override {
    const std::lock_guard lock(mutex_);
    text_.append(bytes, static_cast<std::size_t>(count));
    return count;
  }
  int overflow(int character) override {
    const auto byte = static_cast<char>(character);
    if (character != EOF) xsputn(&byte, 1);
    return 0;
  }

  mutable std::mutex mutex_;
  std::string text_;
};

/// A service over directory stores. It runs on the test's thread, only during requests.
class ServiceTest : public testing::Test {
 protected:
  // A nearly full disk on the test machine must not appear in the status.
  ServiceTest() { ::setenv("GODWIT_TEST_AMPLE_SPACE", "64MiB", /*overwrite=*/0); }
  ~ServiceTest() override { close(); }

  /// Returns a config with the primary store "a" and the targets "b" and "c".
  [[nodiscard]] std::string base_config() const {
    std::string text = "[node]\ndata_dir = \"" + path("data") + "\"\ndrain_timeout = \"5s\"\n" +
                       node_settings + "[api]\nlisten = \"127.0.0.1:0\"\n" + api +
                       "[log]\nlevel = \"debug\"\nformat = \"" + log_format + "\"\n";
    for (const std::string& name : stores) {
      text += "[stores." + name + "]\nurl = \"file://" + path(name) + "\"\n";
    }
    if (!topology.empty()) {
      return text + "[groups.g]\ntopology = \"" + topology + "\"\n" + group +
             "replicas = [\"a\", \"b\", \"c\"]\n" + more;
    }
    text += "[groups.g]\nprimary = \"a\"\n";
    // The stage `shards` sets this variable. Further groups and configured buckets would conflict.
    const char* const shards = std::getenv("GODWIT_TEST_SHARDS");
    if (shards != nullptr && !more.contains("[groups.") && !more.contains("[s3.buckets"))
      text += fmt::format("shards = {}\n", shards);
    return text + group + "targets = [" + targets + "]\n" + more;
  }
  [[nodiscard]] std::string path(const std::string& name) const { return home_.path(name); }
  [[nodiscard]] Result<config::Config> read_config() {
    GODWIT_TRY(config::Config config, config::parse_config(home_, base_config(), "t.toml"));
    config.log.slow_threshold = slow;
    config.trace.slow_request = slow;
    return config;
  }

  [[nodiscard]] Result<void> try_open() {
    GODWIT_TRY(config::Config config, read_config());
    return try_open(std::move(config));
  }
  [[nodiscard]] Result<void> try_open(config::Config config) {
    if (!client_) client_ = http::make_client(world_);
    service_ = std::make_unique<Service>(
        world_, std::move(config), [this] { return read_config(); }, log_);
    return test::run_task(world_, service_->open());
  }
  void open() {
    const auto opened = try_open();
    ASSERT_TRUE(opened) << opened.error().to_string();
  }
  void open_until_ready() {
    open();
    ASSERT_TRUE(test::eventually(world_, [this] { return ask("GET", "/readyz").status == 200; }));
  }
  void close() {
    if (client_) (void)test::run_task(world_, client_->close());
    client_.reset();
    if (service_) world_.run(service_->close());
    service_.reset();
  }

  /// Returns the object that runs calls on the event loop of the group "g".
  [[nodiscard]] node::Host& host() { return *service_->groups().find("g").value()->host; }

  [[nodiscard]] http::Request request_for(const std::string& method, const std::string& target) {
    return {.method = method, .endpoint = service_->endpoint(), .target = target};
  }
  /// Returns a context that expires only if the test hangs.
  [[nodiscard]] Context context() { return Context(world_).with_timeout(test::kHangLimit); }
  static Task<Response> fetch(http::Client& client, Context context, http::Request& request) {
    GODWIT_CO_TRY(http::Response response, co_await client.send(context, request));
    Response got{.status = response.status, .headers = response.headers};
    GODWIT_CO_TRY(got.body, co_await read_all(*response.body, 64 * kMiB));
    co_return got;
  }
  Response ask(const std::string& method, const std::string& target, const std::string& body = "",
               const std::vector<http::Headers::Field>& headers = {}) {
    ViewBody bytes(as_bytes(body));
    http::Request request = request_for(method, target);
    for (const auto& [name, value] : headers) request.headers.add(name, value);
    if (!token.empty()) request.headers.set("Authorization", "Bearer " + token);
    if (!body.empty() || method == "PUT" || method == "POST") {
      request.body = &bytes;
      request.body_size = body.size();
    }
    auto got = test::run_task(world_, fetch(*client_, context(), request));
    EXPECT_TRUE(got) << got.error().to_string();
    if (!got) return {};
    expect_documented(method, target, *got);
    return *std::move(got);
  }
  /// Checks that a response conforms to the OpenAPI document.
  static void expect_documented(const std::string& method, const std::string& target,
                                const Response& got) {
    static const ResponseValidator check;
    const auto breach =
        check.answer(method, target.substr(0, target.find('?')), got.status,
                     std::string(got.headers.find("Content-Type").value_or("")), got.body);
    EXPECT_FALSE(breach) << method << " " << target << ": " << *breach;
  }
  /// Polls `target` with GET until `condition` is true for the JSON response.
  template <class Condition>
  bool eventually_responds(const std::string& target, Condition condition) {
    return test::eventually(world_, [&] { return condition(ask("GET", target).json()); });
  }
  /// Starts a job with the JSON `parameters`, waits until it has ended, and returns the job.
  Json run_job(const std::string& parameters) {
    const Response started = ask("POST", kGroup + "/jobs", parameters);
    EXPECT_EQ(started.status, 202U) << started.body;
    if (started.status != 202) return started.json();
    return wait_for_job(std::string(started.headers.find("Location").value_or("")));
  }
  Json wait_for_job(const std::string& location) {
    EXPECT_TRUE(
        eventually_responds(location, [](const Json& job) { return job["state"] != "running"; }));
    return ask("GET", location).json();
  }
  bool settled() {
    return eventually_responds("/api/v1/groups/g", [](const Json& json) {
      return std::ranges::all_of(json["targets"], [](const Json& t) { return t["caught_up"]; });
    });
  }
  void write(const std::string& name, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(path(name)).parent_path());
    home_.write(name, text);
  }
  /// Replaces a store's directory with a file, which makes the store unreachable.
  void lose(const std::string& name) const {
    // Retry, because the service may still be writing to the directory.
    for (std::error_code busy; !std::filesystem::is_regular_file(path(name));) {
      std::filesystem::remove_all(path(name), busy);
      write(name, "no directory");
    }
  }
  /// Waits until the review list has `count` items and returns the items.
  Json review_items(std::size_t count, const std::string& query = "") {
    const std::string target = kGroup + "/review" + query;
    EXPECT_TRUE(eventually_responds(target, [count](const Json& json) {
      return json["items"].size() == count;
    })) << ask("GET", target).body;
    return ask("GET", target).json()["items"];
  }
  [[nodiscard]] std::string contents(const std::string& name) const {
    std::ifstream file(path(name));
    std::ostringstream text;
    text << file.rdbuf();
    return text.str();
  }

  /// Waits until the file `name` has `text`. A store installs a plain file after the write returns.
  bool becomes(const std::string& name, const std::string& text) {
    return test::eventually(world_, [&] { return contents(name) == text; });
  }

  std::string node_settings;  ///< more lines for [node]
  std::string api;            ///< additional keys of [api]
  std::string group;          ///< additional keys of the group
  std::string topology;       ///< if set, a topology without a primary, such as "leaderless"
  std::string more;           ///< additional config tables
  std::vector<std::string> stores{"a", "b", "c"};
  std::string targets = R"({ store = "b" }, { store = "c" })";
  Duration slow = std::chrono::seconds(10);
  std::string log_format = "text";
  std::string token;  ///< the bearer token to send
  test::FakeWorld home_;
  RealWorld world_{{.blocking_threads = Service::kBlockingThreads}};
  LockedStream log_;
  std::unique_ptr<http::Client> client_;
  std::unique_ptr<Service> service_;
};

}  // namespace godwit::daemon
