#include "daemon/service/dispatcher.h"

#include <gtest/gtest.h>

#include "base/checksum.h"
#include "support/service_fixture.h"

namespace godwit::daemon {
namespace {

/// A request in memory, which keeps its response.
class HeldExchange final : public http::Exchange {
 public:
  const http::RequestHead& head() const override { return request; }
  std::optional<Bytes> body_size() const override { return std::nullopt; }
  Task<void> log_in(const http::Login& /*login*/) override { co_return Result<void>(); }
  bool evict_if_slow() override { return false; }
  Task<std::size_t> read(MutableByteSpan into) override { return body.value().read(into); }
  Task<std::string> read_body(Bytes limit) override { return read_all(body.value(), limit); }
  Task<void> respond(http::ServerResponse sent) override {
    response = std::move(sent.body);
    co_return Result<void>();
  }
  Task<void> begin(http::ServerResponse, http::ResponseLength) override { return end(); }
  Task<void> send(ByteSpan /*bytes*/) override { return end(); }
  Task<void> end() override { co_return fail(Code::unsupported, "the response is streamed"); }
  bool has_responded() const override { return false; }
  const CancelToken& stopping() const override { return stopping_; }
  const CancelToken& abandoned() const override { return never_; }
  void set_response_deadline(MonoTime /*deadline*/) override {}
  void abort_body() override {}
  std::shared_ptr<WritePermit> permit() const override { return held; }

  http::RequestHead request;
  std::optional<MemoryBody> body;
  std::shared_ptr<WritePermit> held;
  std::string response;
  CancelSource stop;

 private:
  const CancelToken stopping_ = stop.token();
  const CancelToken never_;
};

/// A permit whose sender extends it until told otherwise.
struct SendersPermit final : WritePermit {
  SendersPermit() : WritePermit(MonoTime::min()) {}
  bool needs_extension(Duration /*needed*/) const override { return has_given_up; }
  Task<void> ensure(Duration /*needed*/) override {
    if (has_given_up) co_return fail(Code::unavailable, "the sender has given up");
    co_return Result<void>();
  }

  std::atomic<bool> has_given_up = false;
};

class DispatcherTest : public ServiceTest {
 protected:
  static constexpr int kKeys = 30;

  /// Opens a group whose folder "d/" has only deleted keys.
  void SetUp() override {
    group = "keep_versions = \"1h\"\n";
    open();
    for (int i = 0; i < kKeys; ++i) {
      ASSERT_EQ(ask("PUT", fmt::format("{}/objects/d/{}", kGroup, i), "x").status, 200U);
      ASSERT_EQ(ask("DELETE", fmt::format("{}/objects/d/{}", kGroup, i)).status, 200U);
    }
  }
  [[nodiscard]] Call call() {
    const auto shard =
        service_->shard(Shard{.count = service_->config().layout.shards}.index_of("d/"));
    return {{.exchange = exchange_, .id = "test", .path = {{"group", "g"}}}, *service_, shard};
  }
  [[nodiscard]] std::size_t restored() {
    return ask("GET", kGroup + "/objects").json()["objects"].size();
  }

  const RestoreOptions undelete_{.key = "d/", .is_prefix = true};
  HeldExchange exchange_;
};

TEST_F(DispatcherTest, a_call_writes_only_while_the_permit_of_its_request_lasts) {
  const auto permit = std::make_shared<SendersPermit>();
  permit->has_given_up = true;
  exchange_.held = permit;
  std::ignore = test::run_task(world_, Dispatcher(call()).run<node::calls::undelete>(undelete_));
  EXPECT_EQ(restored(), 0U);
  exchange_.held = nullptr;
  EXPECT_TRUE(test::run_task(world_, Dispatcher(call()).run<node::calls::undelete>(undelete_)));
  EXPECT_EQ(restored(), kKeys);
}

TEST_F(DispatcherTest, a_call_that_spans_nodes_ends_when_its_library_gives_up) {
  std::stop_source stop;
  stop.request_stop();
  const auto encoded = node::calls::kGroupCalls.encode<node::calls::undelete>(undelete_);
  std::ignore = test::run_task(world_, run_for_library(call(), encoded, nullptr, stop.get_token()));
  EXPECT_LT(restored(), kKeys);
}

TEST_F(DispatcherTest, a_call_that_a_closing_engine_refuses_is_left_to_another_daemon) {
  using Frame = codec::Frame;
  node::CallServer& server = host().library_calls();
  const auto answer = [&](const node::RunAtNodes& at_nodes) {
    const node::CallHeader header{.id = 1, .deadline = {.process = server.id()}};
    exchange_.request.headers.set(http::kArgumentsHeader,
                                  to_base64(as_bytes(codec::encode(header))));
    exchange_.body.emplace(Frame().bytes());
    EXPECT_TRUE(test::run_task(world_, server.serve(world_, exchange_, "review", {}, at_nodes)));
    return Frame::Kind{exchange_.response.at(0)};
  };
  const auto refuse = [](auto&&...) {
    return node::deferred(
        [] { return Result<std::string>(fail(Code::precondition_failed, "no")); });
  };
  EXPECT_EQ(answer(refuse), Frame::Kind::error);
  EXPECT_EQ(answer([&](auto&&...) {
              asio::post(world_.executor(), [this] { exchange_.stop.cancel(); });
              return refuse();
            }),
            Frame::Kind::declined);
}

TEST(OtherNodesTest, a_node_is_asked_once_and_a_write_that_two_nodes_have_archived_counts_once) {
  GroupConfig config;
  config.stores = {
      {.name = "a"}, {.name = "b", .node = "http://b"}, {.name = "c", .node = "http://b"}};
  EXPECT_EQ(other_nodes_of(config), std::vector<std::string>{"b"});
  GroupStatus all;
  all.conflicts = all.set_aside = 3;
  add_node(all, "b", GroupStatus(all));
  EXPECT_EQ(all.conflicts + all.set_aside, 6U);
}

/// An owner that asks for two extensions, between which the first sender gives up.
struct AskingOwner final : http::Transport {
  Task<http::Response> send(const Context& /*context*/, http::Request& request) override {
    const auto sent =
        peers::Tunnelled::decode(request.headers.find(http::kArgumentsHeader).value());
    const http::PermitExtension extension{.id = sent->permit.id, .period = std::chrono::seconds(5)};
    granted.push_back((co_await client->extend(extension)).value_or(false));
    permit->has_given_up = true;
    granted.push_back((co_await client->extend(extension)).value_or(false));
    co_return http::Response{.status = 200, .body = std::make_unique<MemoryBody>("")};
  }
  Task<void> close() override { co_return Result<void>(); }

  std::shared_ptr<SendersPermit> permit = std::make_shared<SendersPermit>();
  peers::TunnelClient* client = nullptr;
  std::vector<bool> granted;
};

TEST(TunnelPermitTest, a_tunnel_grants_no_time_that_its_own_sender_has_not_granted) {
  RealWorld world{{}};
  const peers::Addresses addresses("", "a", "");
  AskingOwner owner;
  peers::TunnelClient client(world, addresses, owner);
  owner.client = &client;
  const Context context = Context(world).with_permit(owner.permit);
  const peers::Tunnelled request{peers::Door::api, 0, {"POST", "/"}};
  EXPECT_TRUE(test::run_task(world, client.open(context, request, nullptr, {})));
  EXPECT_FALSE(test::run_task(world, client.open(context, request, nullptr, {})));
  EXPECT_EQ(owner.granted, (std::vector{true, false}));
}

}  // namespace
}  // namespace godwit::daemon
