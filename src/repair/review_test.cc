#include "repair/review.h"

#include "support/group_fixture.h"

namespace godwit::repair {
namespace {

using namespace std::chrono_literals;

/// Delays each put of the key "late" by two seconds.
class SlowPutStore final : public ForwardingStore {
 public:
  explicit SlowPutStore(std::unique_ptr<Store> inner) : ForwardingStore(std::move(inner)) {}
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    if (key == "late") GODWIT_CO_CHECK(co_await context.sleep(2s));
    co_return co_await inner().put(context, key, upload, options);
  }
};

class ReviewTest : public group::GroupFixture {
  std::unique_ptr<Store> store_of(const std::string& region) override {
    auto inner = GroupFixture::store_of(region);
    if (region != "fra1") return inner;
    return std::make_unique<SlowPutStore>(std::move(inner));
  }
};

TEST_F(ReviewTest, restoring_a_loser_before_the_winner_arrives_keeps_the_winner) {
  open({"fra1", "sgp1", "nyc3"});
  EXPECT_TRUE(run(group_->pause("fra1")));
  put("fra1", "late", "loser");
  put("sgp1", "late", "winner");
  EXPECT_TRUE(run(group_->resume("fra1")));
  wait(1s);
  const auto page = run(review(context_, *group_, {.store = "fra1"}));
  EXPECT_TRUE(
      run(resolve(context_, *group_, *group_, page->items.at(0).id, ReviewAction::restore)));
  wait(5s);
  EXPECT_EQ(bodies("late"), "loser|loser|loser");
  const auto archive = store("fra1").list({".godwit/conflicts/"});
  EXPECT_EQ(run(archive->next(context_))->at(0).size, std::string_view("winner").size());
}

}  // namespace
}  // namespace godwit::repair
