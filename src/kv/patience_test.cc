#include "kv/patience.h"

#include <gtest/gtest.h>

#include <semaphore>
#include <thread>

namespace godwit::kv {
namespace {

/// Has one row, and each scan waits for a permit.
struct SlowDatabase final : Database {
  Result<std::optional<std::string>> get(std::string_view /*key*/) override { return "value"; }
  Result<void> write(const Batch& /*batch*/, Durability /*durability*/) override { return {}; }
  Result<std::vector<Row>> scan(const Range& /*range*/) override {
    permits.acquire();
    return std::vector<Row>{{"key", "value"}};
  }

  std::counting_semaphore<> permits{0};
};

TEST(Patience, fails_all_calls_until_a_hung_call_has_ended_and_never_calls_its_visitor) {
  auto slow = std::make_unique<SlowDatabase>();
  auto& permits = slow->permits;
  const auto database = with_patience(std::move(slow), std::chrono::milliseconds(20));
  const RowVisitor visit = [](std::string_view, std::string_view) {
    ADD_FAILURE() << "the caller has gone";
    return WalkStep{.stops = true};
  };
  EXPECT_EQ(database->walk("a", "z", visit).error().code(), Code::timed_out);
  EXPECT_EQ(database->write({}, Durability::now).error().outcome(), Outcome::not_applied);
  permits.release();
  while (database->get("key") != "value") std::this_thread::yield();
}

}  // namespace
}  // namespace godwit::kv
