#include "coordination/etcd.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "support/run_task.h"
#include "support/scripted_transport.h"
#include "support/sim/sim_world.h"

namespace godwit::etcd {
namespace {

using testing::HasSubstr;
using Reply = Result<test::ScriptedResponse>;

Reply ok(std::string body) {
  return test::ScriptedResponse{.headers = {}, .body = std::move(body)};
}
Reply no_response() { return fail(Code::timed_out, "no response"); }
Reply refusal(unsigned status, int code, std::string_view message) {
  const std::string body = fmt::format(R"({{"error":"{}","code":{}}})", message, code);
  return test::ScriptedResponse{.status = status, .headers = {}, .body = body};
}

/// Provides two etcd endpoints with scripted responses.
class EtcdTest : public testing::Test {
 protected:
  void use(test::ScriptedTransport::Script script, const std::string& user = "") {
    transport.script = std::move(script);
    client = Client::make(transport, {.endpoints = {"http://a:2379", "http://b:2379"},
                                      .user = user,
                                      .password = user.empty() ? "" : "secret",
                                      .tls = {}})
                 .value();
  }
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world, std::move(task));
  }

  SimWorld world{1};
  Context context{world};
  test::ScriptedTransport transport{world, {}};
  std::unique_ptr<Client> client;
};

TEST_F(EtcdTest, keys_and_sessions_are_read_as_the_gateway_writes_them) {
  use([](const test::Asked& asked) {
    EXPECT_EQ(asked.target, "/v3/kv/range");
    EXPECT_EQ(asked.body, R"({"key":"L3MvYS8=","range_end":"L3MvYTA="})");
    return ok(R"({"header":{"revision":"42"},"kvs":[{"key":
      "L3MvYS9sZWFkZXI=","value":"YQ==","lease":"7587899760856418155","mod_revision":"40"}]})");
  });
  const Snapshot snapshot = run(client->list(context, "/s/a/")).value();
  EXPECT_EQ(snapshot.revision, 42);
  ASSERT_EQ(snapshot.keys.size(), 1U);
  EXPECT_EQ(snapshot.keys[0].key, "/s/a/leader");
  EXPECT_EQ(snapshot.keys[0].value, "a");
  EXPECT_EQ(snapshot.keys[0].lease, 7587899760856418155);
  EXPECT_EQ(snapshot.keys[0].changed, 40);
}

TEST_F(EtcdTest, switches_to_the_next_endpoint_after_a_timeout) {
  use([](const test::Asked& asked) {
    if (asked.endpoint.host == "a") return no_response();
    return ok(R"({"TTL":"12","grantedTTL":"30"})");
  });
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(run(client->time_to_live(context, 7)).value().left, std::chrono::seconds(12));
  }
  EXPECT_EQ(transport.asked.size(), 3U);
}

TEST_F(EtcdTest, is_unavailable_if_no_endpoint_responds) {
  use([](const test::Asked&) { return no_response(); });
  EXPECT_EQ(run(client->time_to_live(context, 7)).error().code(), Code::unavailable);
}

TEST_F(EtcdTest, distinguishes_a_nearly_expired_session_from_an_expired_session) {
  std::string ttl = R"("ID":"7")";
  use([&](const test::Asked&) { return ok("{" + ttl + "}"); });
  EXPECT_EQ(run(client->time_to_live(context, 7)).value().left, Duration::zero());
  ttl = R"("TTL":"-1")";
  EXPECT_EQ(run(client->time_to_live(context, 7)).error().code(), Code::not_found);
}

TEST_F(EtcdTest, an_expired_token_is_renewed) {
  std::string token = "first";
  use(
      [&](const test::Asked& asked) {
        if (asked.target == "/v3/auth/authenticate") {
          EXPECT_EQ(asked.body, R"({"name":"godwit","password":"secret"})");
          return ok(R"({"token":")" + token + R"("})");
        }
        if (asked.header("Authorization") == token) return ok("{}");
        return refusal(401, 16, "etcdserver: invalid auth token");
      },
      "godwit");
  EXPECT_TRUE(run(client->list(context, "/s/")));
  token = "second";
  EXPECT_TRUE(run(client->list(context, "/s/")));
  EXPECT_EQ(transport.asked.size(), 5U);
}

TEST_F(EtcdTest, a_wrong_password_returns_the_etcd_error_message) {
  use(
      [](const test::Asked&) {
        return refusal(400, 3, "etcdserver: authentication failed, invalid user ID or password");
      },
      "godwit");
  const Error error = run(client->list(context, "/s/")).error();
  EXPECT_EQ(error.code(), Code::permission_denied);
  EXPECT_THAT(error.message(), HasSubstr("invalid user ID or password"));
}

TEST_F(EtcdTest, a_denied_revoke_suggests_the_grant_command) {
  use(
      [](const test::Asked& asked) {
        if (asked.target == "/v3/auth/authenticate") return ok(R"({"token":"t"})");
        if (asked.target == "/v3/lease/timetolive") {  // lists the keys of the lease
          return ok(R"({"keys":["L3MvYS9sZWFkZXI=","L3MvYS9tZW1iZXJzL2I="]})");
        }
        if (asked.target == "/v3/auth/user/get") return ok(R"({"roles":["watcher"]})");
        EXPECT_THAT(asked.body, HasSubstr(R"("create_revision":"0","key":"L3MvYS9sZWFkZXI=")"));
        return refusal(403, 7, "etcdserver: permission denied");
      },
      "godwit");
  const Error error = run(client->check_revoke(context, 7)).error();
  EXPECT_EQ(error.code(), Code::permission_denied);
  EXPECT_EQ(error.hint(), "etcdctl role grant-permission watcher --prefix readwrite /s/a/");
}

TEST_F(EtcdTest, a_watch_returns_with_the_first_change) {
  std::string last = R"({"result":{"header":{},"events":[{"type":"DELETE"}]}})";
  use([&](const test::Asked& asked) {
    EXPECT_THAT(asked.body, HasSubstr(R"("start_revision":"43")"));
    return ok(R"({"result":{"header":{},"created":true}})"
              "\n" +
              last + "\n");
  });
  EXPECT_TRUE(run(client->wait(context, "/s/a/leader", 42)));
  last = R"({"result":{"canceled":true,"compact_revision":"90"}})";
  EXPECT_EQ(run(client->wait(context, "/s/a/leader", 42)).error().code(),
            Code::precondition_failed);
  last = "";
  EXPECT_EQ(run(client->wait(context, "/s/a/leader", 42)).error().code(), Code::unavailable);
}

}  // namespace
}  // namespace godwit::etcd
