#include "peers/remote_peer.h"

#include <gtest/gtest.h>

#include "peers/remote_node.h"
#include "support/run_task.h"
#include "support/scripted_transport.h"
#include "support/sim/sim_world.h"

namespace godwit::peers {
namespace {

TEST(RemotePeer, key_lookups_fail_fast_for_an_unresponsive_node) {
  SimWorld world(1);
  CancelSource stop;
  test::ScriptedTransport transport(world,
                                    [&stop](const test::Asked&) -> Result<test::ScriptedResponse> {
                                      stop.cancel();
                                      return fail(Code::timed_out, "no answer");
                                    });
  const NodeInfo own{.store = "sgp1"};
  RemotePeer peer(world, transport, own, {.group = "g", .name = "nyc3"});
  const Context context(world);
  (void)world.run(peer.run(context.with_cancel(stop.token())));
  transport.asked.clear();
  const std::string key = "k";
  EXPECT_FALSE(test::run_task(world, peer.read_key(context, key)));
  EXPECT_TRUE(transport.asked.empty());
}

TEST(RemoteNode, refusal_of_the_nodes_store_is_not_the_nodes_refusal) {
  SimWorld world(1);
  const Error refused = http::connection_refused("refused");
  Result<test::ScriptedResponse> response = std::unexpected(refused);
  test::ScriptedTransport transport(world, [&response](const test::Asked&) { return response; });
  const NodeInfo own{.store = "sgp1"};
  const RemoteOptions options{.group = "g", .name = "nyc3"};
  RemotePeer peer(world, transport, own, options);
  RemoteNode node({transport, transport}, options, peer);
  const Context context(world);
  const primary::Heartbeat heartbeat{};

  EXPECT_FALSE(test::run_task(world, node.exchange(context, heartbeat)));
  EXPECT_TRUE(node.refuses_connections());

  response = test::ScriptedResponse{.status = 500, .body = http::encode_error(refused)};
  EXPECT_FALSE(test::run_task(world, node.exchange(context, heartbeat)));
  EXPECT_FALSE(node.refuses_connections());
}

TEST(RemotePeer, the_state_of_another_key_is_an_error) {
  SimWorld world(1);
  const std::string returned = "a";
  const std::string other = "b";
  test::ScriptedTransport transport(world, [&](const test::Asked&) {
    return test::ScriptedResponse{.body = "+" + encode(catalog::FeedEntry{.key = returned})};
  });
  const NodeInfo own{.store = "sgp1"};
  RemotePeer peer(world, transport, own, {.group = "g", .name = "nyc3"});
  const Context context(world);
  EXPECT_TRUE(test::run_task(world, peer.read_key(context, returned)));
  EXPECT_FALSE(test::run_task(world, peer.read_key(context, other)));
}

}  // namespace
}  // namespace godwit::peers
