#include "world/io_threads.h"

#include <gtest/gtest.h>

#include <latch>
#include <thread>

#include "base/checksum.h"
#include "support/sim/sim_world.h"
#include "world/real/real_world.h"

namespace godwit {
namespace {

asio::awaitable<void> check_pipelined_md5(World& world) {
  std::string text;
  for (int i = 0; text.size() < kMiB; ++i) text += std::to_string(i);
  for (const Bytes size : {Bytes{0}, kMinIoJobSize - 1, kMinIoJobSize, kMiB - 1, kMiB}) {
    for (const Bytes piece : {Bytes{5000}, kMiB}) {
      const ByteSpan bytes = as_bytes(text).first(size);
      PipelinedHash<Md5> hash(world);
      for (Bytes at = 0; at < size; at += piece) {
        co_await hash.update(bytes.subspan(at, std::min(piece, size - at)));
      }
      Md5* const drained = co_await hash.drain();
      EXPECT_EQ(drained->finish(), md5(bytes)) << size << " bytes in pieces of " << piece;
    }
  }
}

TEST(IoThreads, a_pipelined_hash_equals_the_plain_hash) {
  RealWorld world;
  world.run(check_pipelined_md5(world));
}

TEST(IoThreads, a_simulation_is_reproducible) {
  SimWorld first(1);
  SimWorld second(1);
  ASSERT_TRUE(first.run(check_pipelined_md5(first)));
  ASSERT_TRUE(second.run(check_pipelined_md5(second)));
  EXPECT_EQ(first.trace(), second.trace());
}

TEST(IoThreads, only_large_jobs_leave_the_event_loop) {
  RealWorld world;
  const auto loop = std::this_thread::get_id();
  auto used = loop;
  const auto record = [&used] { used = std::this_thread::get_id(); };
  world.run(run_on_io_thread(world, kMinIoJobSize, record));
  EXPECT_NE(used, loop);
  world.run(run_on_io_thread(world, kMinIoJobSize - 1, record));
  EXPECT_EQ(used, loop);
}

TEST(IoThreads, the_caller_continues_and_may_leave_while_the_consumer_runs) {
  std::latch caller_left(1);
  std::string consumed;
  {
    RealWorld world;
    {
      IoPipeline pipeline(world, [&](ByteSpan bytes) {
        caller_left.wait();
        consumed = as_text(bytes);
      });
      const std::string bytes(2 * IoPipeline::kBufferSize - 1, 'x');
      world.run(pipeline.push(as_bytes(bytes)));
    }
    caller_left.count_down();
  }
  EXPECT_TRUE(consumed == std::string(IoPipeline::kBufferSize, 'x'));
}

}  // namespace
}  // namespace godwit
