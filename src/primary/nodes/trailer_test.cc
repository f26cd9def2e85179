#include "primary/nodes/trailer.h"

#include <gtest/gtest.h>

#include "support/run_task.h"
#include "support/sim/sim_world.h"

namespace godwit::log {
namespace {

TEST(Trailer, is_known_once_the_last_byte_of_the_object_has_been_read) {
  SimWorld world(1);
  MemoryBody rest("stream");
  transfer::PrefetchedBody object{.rest = {.body = &rest}, .begun = "a "};
  object.rest.seal = [] { return "sealed"; };
  TrailerWriter sender(object);
  transfer::Incoming received{.body = sender.as_stream().rest.body, .size = 8};
  TrailerReader receiver;
  receiver.take_over(received);
  EXPECT_EQ(test::run_task(world, read_up_to(*received.body, {}, 8)), "a stream");
  EXPECT_EQ(received.seal(), "sealed");
  EXPECT_EQ(test::run_task(world, read_all(*received.body, 8)), "");
}

TEST(Trailer, withholds_the_end_of_an_object_without_one) {
  SimWorld world(1);
  for (const char* const sent : {"obj", "object"}) {
    MemoryBody request(sent);
    transfer::Incoming received{.body = &request, .size = 6};
    TrailerReader receiver;
    receiver.take_over(received);
    EXPECT_EQ(test::run_task(world, read_up_to(*received.body, {}, 6)).error().code(),
              Code::corrupted);
  }
}

}  // namespace
}  // namespace godwit::log
