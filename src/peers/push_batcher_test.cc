#include "peers/push_batcher.h"

#include <gtest/gtest.h>

#include <deque>

#include "replica/format/stamp.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"

namespace godwit::peers {
namespace {

using namespace std::chrono_literals;

/// A node that is one round trip away. It rejects the key "r", and never finishes the key "s".
class PushBatcherTest : public testing::Test {
 protected:
  using Requests = std::vector<std::string>;

  Task<std::vector<PushResult>> serve(const Context& context, std::string arguments) {
    GODWIT_CO_TRY(const auto pushes, decode<std::vector<replica::Push>>(arguments));
    std::string keys;
    std::vector<PushResult> results(pushes.size());
    for (std::size_t i = 0; i < pushes.size(); ++i) {
      keys += pushes[i].object ? pushes[i].object->body : pushes[i].entry.key;
      if (keys.back() == 'r') results[i].error = Error(Code::unsupported, "rejected");
    }
    requests_.push_back(keys);
    const MonoTime end = keys.contains('s') ? context.deadline() : world_.mono_now() + 230ms;
    GODWIT_CO_CHECK(co_await world_.sleep_until(end, context.cancel()));
    GODWIT_CO_CHECK(context.check());
    co_return decode<std::vector<PushResult>>(encode(results));
  }
  /// Starts a push for each letter of `keys` in one turn. Upper case means a large object, and "u"
  /// a completed upload.
  asio::awaitable<void> start(std::string keys) {
    for (const char key : keys) {
      replica::Push& push = pushes_.emplace_back();
      push.entry = {.key = {key}, .record = {.versions = {{}}}};
      replica::PushedObject object{.body = {key}};
      if (key == 'u') object.metadata.user[replica::kPartListMetadata] = "list";
      if (key >= 'a') push.object = std::make_shared<replica::PushedObject>(object);
      tasks_.spawn(store_result(batcher_.send(context_, push), results_[key]));
    }
    (void)co_await context_.sleep(1ms);
  }

  SimWorld world_{1};
  Context context_ = Context(world_).with_timeout(1min);
  TaskGroup tasks_{world_.executor()};
  PushBatcher batcher_{[this](const Context& context, const std::vector<replica::Push>& pushes) {
    return serve(context, encode(pushes));
  }};
  std::deque<replica::Push> pushes_;
  std::map<char, Result<replica::Holding>> results_;
  Requests requests_;
};

TEST_F(PushBatcherTest, concurrent_small_pushes_share_a_request_and_none_waits_for_a_response) {
  (void)world_.run(start("aLrb"));
  (void)world_.run(start("c"));
  EXPECT_EQ(requests_, (Requests{"L", "arb", "c"}));
  (void)world_.run(tasks_.join());
  for (const auto& [key, result] : results_) EXPECT_EQ(result.has_value(), key != 'r') << key;
}

TEST_F(PushBatcherTest, an_upload_is_sent_alone) {
  (void)world_.run(start("aub"));
  (void)world_.run(tasks_.join());
  EXPECT_EQ(requests_, (Requests{"u", "ab"}));
}

TEST_F(PushBatcherTest, a_blocked_key_does_not_fail_the_rest_of_its_batch) {
  (void)world_.run(start("asb"));
  (void)world_.run(tasks_.join());
  for (const auto& [key, result] : results_) EXPECT_EQ(result.has_value(), key != 's') << key;
}

}  // namespace
}  // namespace godwit::peers
