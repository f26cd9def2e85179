#include <gtest/gtest.h>

#include <filesystem>
#include <map>

#include "store/s3/s3_credentials.h"
#include "support/fake_world.h"
#include "support/run_task.h"
#include "world/signal.h"

namespace godwit::s3 {
namespace {

using namespace std::chrono_literals;
using test::FakeWorld;

/// Returns the response configured for "METHOD URL" after one second, or fails like a closed port.
class FakeTransport final : public http::Transport {
 public:
  explicit FakeTransport(World& world) : world_(world) {}

  Task<http::Response> send(const Context& context, http::Request& request) override {
    const std::string url = request.endpoint.to_string() + request.target;
    asked.push_back(request.method + " " + url);
    EXPECT_EQ(request.proxying, http::Proxying::never);
    for (const auto& [name, value] : request.headers.fields()) asked.back() += " " + value;
    GODWIT_CO_CHECK(co_await world_.sleep_until(world_.mono_now() + 1s, context.cancel()));
    const auto answer = answers.find(request.method + " " + url);
    if (answer == answers.end()) co_return fail(Code::unavailable, "refused");
    http::Response response;
    response.status = 200;
    response.body = std::make_unique<MemoryBody>(answer->second);
    co_return response;
  }
  Task<void> close() override { co_return Result<void>(); }

  std::map<std::string, std::string> answers;
  std::vector<std::string> asked;

 private:
  World& world_;
};

struct Chain {
  FakeWorld world;
  FakeTransport transport{world};
  Config config;
  StoreSpec spec;

  Chain() { config.profile = "default"; }
  [[nodiscard]] CredentialsProvider provider() {
    return CredentialsProvider(world, transport, config, spec);
  }
};

using Keys = Result<http::Credentials>;

Keys get(Chain& chain, CredentialsProvider& provider, CancelToken cancel = {}) {
  const Context context = Context(chain.world).with_cancel(std::move(cancel));
  return test::run_task(chain.world, provider.get(context));
}

std::string access_key(const Keys& keys) {
  return keys ? keys->access_key : keys.error().to_string();
}

constexpr const char* kFile = "[default]\naws_access_key_id=FILE\naws_secret_access_key=s\n";
constexpr const char* kFullUri = "http://127.0.0.1:1/keys";

void serve_container(Chain& chain, const std::string& json) {
  chain.world.variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = kFullUri;
  chain.transport.answers[std::string("GET ") + kFullUri] = json;
}

std::string keys_json(const std::string& name, const std::string& expiration) {
  return R"({"AccessKeyId":")" + name + R"(","SecretAccessKey":"s","Token":"t","Expiration":")" +
         expiration + "\"}";
}

TEST(CredentialsChain, uses_the_first_source_that_has_credentials) {
  Chain chain;
  serve_container(chain, keys_json("CONTAINER", ""));
  CredentialsProvider container = chain.provider();
  EXPECT_EQ(access_key(get(chain, container)), "CONTAINER");
  chain.world.write(".aws/config",
                    "[default]\naws_access_key_id=CONFIG\naws_secret_access_key=s\n");
  CredentialsProvider config = chain.provider();
  EXPECT_EQ(access_key(get(chain, config)), "CONFIG");
  chain.world.write(".aws/credentials", kFile);
  CredentialsProvider file = chain.provider();
  EXPECT_EQ(access_key(get(chain, file)), "FILE");
  chain.world.variables["AWS_ACCESS_KEY_ID"] = "ENVIRONMENT";
  chain.world.variables["AWS_SECRET_ACCESS_KEY"] = "s";
  CredentialsProvider environment = chain.provider();
  EXPECT_EQ(access_key(get(chain, environment)), "ENVIRONMENT");
  chain.spec.secrets = {{"access_key", "SPEC"}, {"secret_key", "s"}};
  CredentialsProvider given = chain.provider();
  EXPECT_EQ(access_key(get(chain, given)), "SPEC");
  EXPECT_EQ(chain.transport.asked.size(), 1);
}

TEST(CredentialsChain, asks_the_instance_with_a_token_and_the_name_of_its_role) {
  Chain chain;
  chain.world.variables["AWS_EC2_METADATA_SERVICE_ENDPOINT"] = "http://127.0.0.1:2";
  const std::string role = "http://127.0.0.1:2/latest/meta-data/iam/security-credentials/";
  chain.transport.answers = {{"PUT http://127.0.0.1:2/latest/api/token", "TOKEN"},
                             {"GET " + role, "writer\n"},
                             {"GET " + role + "writer", keys_json("INSTANCE", "")}};
  CredentialsProvider provider = chain.provider();
  const Keys keys = get(chain, provider);
  EXPECT_EQ(access_key(keys), "INSTANCE");
  EXPECT_EQ(keys->session_token, "t");
  EXPECT_EQ(chain.transport.asked.back(), "GET " + role + "writer TOKEN");
}

TEST(CredentialsChain, gives_a_hint_when_no_source_has_credentials) {
  Chain chain;
  CredentialsProvider provider = chain.provider();
  const Keys keys = get(chain, provider);
  ASSERT_FALSE(keys);
  EXPECT_EQ(keys.error().code(), Code::permission_denied);
  EXPECT_NE(keys.error().hint().find("AWS_ACCESS_KEY_ID"), std::string::npos);
}

TEST(CredentialsChain, skips_the_instance_metadata_service_when_disabled) {
  Chain chain;
  chain.world.variables["AWS_EC2_METADATA_DISABLED"] = "true";
  CredentialsProvider provider = chain.provider();
  EXPECT_FALSE(get(chain, provider));
  EXPECT_TRUE(chain.transport.asked.empty());
}

TEST(CredentialsChain, anonymous_access_fetches_nothing) {
  Chain chain;
  chain.config.signing = Signing::anonymous;
  chain.world.write(".aws/credentials", kFile);
  CredentialsProvider provider = chain.provider();
  EXPECT_TRUE(get(chain, provider).value().anonymous());
}

TEST(CredentialsChain, a_cancelled_call_reports_cancellation) {
  Chain chain;
  CancelSource source;
  source.cancel();
  CredentialsProvider provider = chain.provider();
  const Keys keys = get(chain, provider, source.token());
  ASSERT_FALSE(keys);
  EXPECT_EQ(keys.error().code(), Code::cancelled);
}

TEST(CredentialsChain, refreshes_five_minutes_before_expiry_and_not_earlier) {
  Chain chain;
  serve_container(chain, keys_json("FIRST", "2026-01-01T01:00:00Z"));
  CredentialsProvider provider = chain.provider();
  EXPECT_EQ(access_key(get(chain, provider)), "FIRST");
  serve_container(chain, keys_json("SECOND", ""));
  chain.world.turned = 54min;
  EXPECT_EQ(access_key(get(chain, provider)), "FIRST");
  chain.world.turned = 56min;
  EXPECT_EQ(access_key(get(chain, provider)), "SECOND");
  chain.world.turned = 100h;
  EXPECT_EQ(access_key(get(chain, provider)), "SECOND");
  EXPECT_EQ(chain.transport.asked.size(), 2) << "credentials without an expiry were fetched again";
}

TEST(CredentialsChain, a_malformed_response_is_an_error) {
  const std::vector<std::string> answers = {"",
                                            "[]",
                                            "{}",
                                            "{",
                                            R"({"AccessKeyId":null})",
                                            R"({"AccessKeyId":1,"SecretAccessKey":{}})",
                                            R"({"AccessKeyId":"A","SecretAccessKey":[]})"};
  for (const std::string& answer : answers) {
    Chain chain;
    serve_container(chain, answer);
    CredentialsProvider provider = chain.provider();
    const Keys keys = get(chain, provider);
    ASSERT_FALSE(keys) << answer;
    EXPECT_EQ(keys.error().code(), Code::permission_denied) << answer;
  }
}

/// The behaviour of one concurrent caller.
struct Caller {
  CancelToken cancel;
  std::optional<Duration> timeout;
};

asio::awaitable<void> get_as(World& world, CredentialsProvider& provider, Caller caller,
                             Keys& keys) {
  Context context = Context(world).with_cancel(caller.cancel);
  if (caller.timeout) context = context.with_timeout(*caller.timeout);
  keys = co_await provider.get(context);
}

asio::awaitable<void> cancel_after(World& world, Duration pause, CancelSource& source) {
  (void)co_await world.sleep_until(world.mono_now() + pause, {});
  source.cancel();
}

asio::awaitable<void> get_all(Chain& chain, CredentialsProvider& provider,
                              std::vector<Caller> callers, CancelSource& source,
                              std::vector<Keys>& keys) {
  TaskGroup group(chain.world.executor());
  for (std::size_t i = 0; i < callers.size(); ++i) {
    group.spawn(get_as(chain.world, provider, callers[i], keys[i]));
  }
  // Cancel halfway through the one-second response delay.
  group.spawn(cancel_after(chain.world, 500ms, source));
  co_await group.join();
}

/// Runs all callers concurrently, and cancels `source` while they wait.
std::vector<Keys> get_concurrently(Chain& chain, CredentialsProvider& provider,
                                   const std::vector<Caller>& callers, CancelSource& source) {
  std::vector<Keys> keys(callers.size(), fail(Code::internal, "nobody answered"));
  EXPECT_TRUE(chain.world.run(get_all(chain, provider, callers, source, keys)));
  return keys;
}

TEST(CredentialsFetch, is_shared_by_concurrent_callers) {
  Chain chain;
  serve_container(chain, keys_json("SHARED", ""));
  CredentialsProvider provider = chain.provider();
  CancelSource source;
  for (const Keys& keys : get_concurrently(chain, provider, std::vector<Caller>(20), source)) {
    EXPECT_EQ(access_key(keys), "SHARED");
  }
  EXPECT_EQ(chain.transport.asked.size(), 1);
}

TEST(CredentialsFetch, a_failure_reaches_all_callers_and_the_next_call_retries) {
  Chain chain;
  serve_container(chain, "{}");
  CredentialsProvider provider = chain.provider();
  CancelSource source;
  for (const Keys& keys : get_concurrently(chain, provider, std::vector<Caller>(3), source)) {
    ASSERT_FALSE(keys);
    EXPECT_EQ(keys.error().code(), Code::permission_denied);
  }
  serve_container(chain, keys_json("LATER", ""));
  EXPECT_EQ(access_key(get(chain, provider)), "LATER");
  EXPECT_EQ(chain.transport.asked.size(), 2);
}

TEST(CredentialsFetch, continues_when_one_caller_cancels) {
  Chain chain;
  serve_container(chain, keys_json("SHARED", ""));
  CredentialsProvider provider = chain.provider();
  CancelSource source;
  const std::vector<Keys> keys =
      get_concurrently(chain, provider, {{source.token(), {}}, {{}, 300ms}, {}}, source);
  ASSERT_FALSE(keys[0] || keys[1]);
  EXPECT_EQ(keys[0].error().code(), Code::cancelled);
  EXPECT_EQ(keys[1].error().code(), Code::timed_out);
  EXPECT_EQ(access_key(keys[2]), "SHARED");
  EXPECT_EQ(chain.transport.asked.size(), 1);
}

TEST(CredentialsFetch, stops_when_no_caller_waits) {
  Chain chain;
  serve_container(chain, keys_json("LATER", ""));
  CredentialsProvider provider = chain.provider();
  CancelSource source;
  for (const Keys& keys :
       get_concurrently(chain, provider, {{source.token(), {}}, {source.token(), {}}}, source)) {
    ASSERT_FALSE(keys);
    EXPECT_EQ(keys.error().code(), Code::cancelled);
  }
  EXPECT_EQ(access_key(get(chain, provider)), "LATER");
}

TEST(CredentialsFetch, a_failure_is_harmless_while_the_old_credentials_are_valid) {
  Chain chain;
  serve_container(chain, keys_json("OLD", "2026-01-01T01:00:00Z"));
  CredentialsProvider provider = chain.provider();
  EXPECT_EQ(access_key(get(chain, provider)), "OLD");
  chain.transport.answers.clear();
  chain.world.turned = 56min;
  CancelSource source;
  for (const Keys& keys : get_concurrently(chain, provider, std::vector<Caller>(3), source)) {
    EXPECT_EQ(access_key(keys), "OLD");
  }
  EXPECT_EQ(chain.transport.asked.size(), 2) << "every call retried immediately";
  chain.world.turned = 57min;
  EXPECT_EQ(access_key(get(chain, provider)), "OLD");
  EXPECT_EQ(chain.transport.asked.size(), 3);
  chain.world.turned = 61min;
  EXPECT_FALSE(get(chain, provider)) << "expired credentials were used";
}

asio::awaitable<void> renew_into(World& world, CredentialsProvider& provider,
                                 http::Credentials refused, bool& renewed) {
  const Context context(world);
  renewed = co_await provider.renew(context, refused);
}

/// Returns true if the provider has credentials other than the rejected ones.
bool renew(Chain& chain, CredentialsProvider& provider, const Keys& refused) {
  bool renewed = false;
  EXPECT_TRUE(chain.world.run(renew_into(chain.world, provider, *refused, renewed)));
  return renewed;
}

TEST(CredentialsFetch, starts_immediately_when_credentials_are_rejected) {
  Chain chain;
  serve_container(chain, keys_json("OLD", "2026-01-01T01:00:00Z"));
  CredentialsProvider provider = chain.provider();
  const Keys old = get(chain, provider);
  serve_container(chain, keys_json("NEW", ""));
  EXPECT_TRUE(renew(chain, provider, old));
  const Keys fresh = get(chain, provider);
  EXPECT_EQ(access_key(fresh), "NEW");
  EXPECT_TRUE(renew(chain, provider, old)) << "another call has already renewed";
  EXPECT_EQ(chain.transport.asked.size(), 2);
  EXPECT_FALSE(renew(chain, provider, fresh)) << "no other credentials exist";
  EXPECT_EQ(chain.transport.asked.size(), 3);
}

TEST(CredentialsFetch, a_failed_renewal_keeps_the_rejected_credentials) {
  Chain chain;
  serve_container(chain, keys_json("KNOWN", ""));
  CredentialsProvider provider = chain.provider();
  const Keys known = get(chain, provider);
  chain.transport.answers.clear();
  EXPECT_FALSE(renew(chain, provider, known));
  EXPECT_EQ(access_key(get(chain, provider)), "KNOWN") << "one object may be forbidden, not all";
}

TEST(CredentialsFetch, rereads_the_credential_files_of_the_config) {
  Chain chain;
  chain.world.write("secret", "old\n");
  chain.spec.secrets = {
      {"access_key", "A"}, {"secret_key", "old"}, {"secret_key_file", chain.world.path("secret")}};
  CredentialsProvider provider = chain.provider();
  const Keys old = get(chain, provider);
  EXPECT_EQ(old->secret_key, "old");
  EXPECT_FALSE(renew(chain, provider, old));
  chain.world.write("secret", "new\n");
  chain.world.turned = 2min;
  EXPECT_EQ(get(chain, provider)->secret_key, "new");
  std::filesystem::remove(chain.world.path("secret"));
  chain.world.turned = 4min;
  EXPECT_EQ(get(chain, provider)->secret_key, "old") << "the initial credentials";
}

TEST(CredentialsFetch, rereads_a_profile_to_pick_up_rotated_keys) {
  Chain chain;
  chain.world.write(".aws/credentials", kFile);
  CredentialsProvider provider = chain.provider();
  const Keys old = get(chain, provider);
  chain.world.write(".aws/credentials",
                    "[default]\naws_access_key_id=ROTATED\naws_secret_access_key=s\n");
  chain.world.turned = 50s;
  EXPECT_EQ(access_key(get(chain, provider)), "FILE");
  chain.world.turned = 70s;
  EXPECT_EQ(access_key(get(chain, provider)), "ROTATED");
  chain.world.write(".aws/credentials", kFile);
  EXPECT_TRUE(renew(chain, provider, get(chain, provider)))
      << "the service sees the rotation first";
  EXPECT_EQ(access_key(get(chain, provider)), "FILE");
}

TEST(ContainerKeys, are_requested_with_the_token_from_the_file) {
  Chain chain;
  serve_container(chain, keys_json("CONTAINER", ""));
  chain.world.variables["AWS_CONTAINER_AUTHORIZATION_TOKEN"] = "STALE";
  chain.world.variables["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = chain.world.path("token");
  CredentialsProvider provider = chain.provider();
  EXPECT_EQ(get(chain, provider).error().code(), Code::invalid_argument);
  chain.world.write("token", "FRESH\n");
  EXPECT_EQ(access_key(get(chain, provider)), "CONTAINER");
  EXPECT_EQ(chain.transport.asked.back(), std::string("GET ") + kFullUri + " FRESH");
}

TEST(ContainerKeys, use_plain_http_only_on_loopback) {
  for (const char* host : {"http://10.0.0.1", "http://example.com", "http://169.254.1.1"}) {
    Chain chain;
    chain.world.variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = std::string(host) + "/keys";
    CredentialsProvider provider = chain.provider();
    const Keys keys = get(chain, provider);
    ASSERT_FALSE(keys);
    EXPECT_EQ(keys.error().code(), Code::invalid_argument) << host;
    EXPECT_TRUE(chain.transport.asked.empty()) << host;
  }
  for (const char* host : {"http://[::1]:80", "http://localhost", "http://169.254.170.23",
                           "http://[fd00:ec2::23]", "https://keys.example.com"}) {
    Chain chain;
    chain.world.variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = std::string(host) + "/keys";
    CredentialsProvider provider = chain.provider();
    (void)get(chain, provider);
    EXPECT_EQ(chain.transport.asked.size(), 1) << host;
  }
}

TEST(Profile, a_profile_in_the_url_overrides_the_environment) {
  Chain chain;
  chain.world.write(".aws/credentials",
                    "[other]\naws_access_key_id=OTHER\naws_secret_access_key=s\n");
  chain.world.variables["AWS_ACCESS_KEY_ID"] = "ENVIRONMENT";
  chain.world.variables["AWS_SECRET_ACCESS_KEY"] = "s";
  chain.config.profile = "other";
  for (const auto& [from, expected] : {std::pair(ProfileFrom::option, "OTHER"),
                                       std::pair(ProfileFrom::environment, "ENVIRONMENT")}) {
    chain.config.profile_from = from;
    CredentialsProvider provider = chain.provider();
    EXPECT_EQ(access_key(get(chain, provider)), expected);
  }
}

TEST(Profile, a_named_profile_must_exist) {
  Chain chain;
  chain.config.profile = "none";
  chain.config.profile_from = ProfileFrom::environment;
  CredentialsProvider provider = chain.provider();
  const Keys keys = get(chain, provider);
  ASSERT_FALSE(keys);
  EXPECT_NE(keys.error().to_string().find("'none'"), std::string::npos);
  EXPECT_TRUE(chain.transport.asked.empty());
}

TEST(Profile, incomplete_credentials_are_an_error) {
  Chain chain;
  chain.world.variables["AWS_ACCESS_KEY_ID"] = "ENVIRONMENT";
  CredentialsProvider environment = chain.provider();
  EXPECT_NE(access_key(get(chain, environment)).find("AWS_SECRET_ACCESS_KEY"), std::string::npos);
  chain.world.variables.erase("AWS_ACCESS_KEY_ID");
  chain.world.write(".aws/credentials", "[default]\naws_access_key_id=A\n");
  CredentialsProvider file = chain.provider();
  EXPECT_NE(access_key(get(chain, file)).find("aws_secret_access_key"), std::string::npos);
}

}  // namespace
}  // namespace godwit::s3
