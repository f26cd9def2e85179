#include "peers/remote_peer.h"

#include <gtest/gtest.h>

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

}  // namespace
}  // namespace godwit::peers
