#include "repair/review.h"

#include "support/primary_fixture.h"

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

using ReviewTest = group::PrimaryReplicaTest;

TEST_F(ReviewTest, restoring_a_loser_before_the_winner_arrives_keeps_the_winner) {
  std::vector<group::ReplicaStore> stores;
  stores.push_back({"fra1", "fra1", std::make_unique<SlowPutStore>(bare("fra1"))});
  for (const char* name : {"sgp1", "nyc3"}) stores.push_back({name, name, bare(name)});
  const group::GroupOptions options{.group = "g", .region = "sgp1", .data_dir = "/data"};
  const auto regions =
      run(group::Group::open(context_, engine_, options, std::move(stores))).value();
  const auto put_at = [&](const std::string& region, const std::string& text) {
    MemoryBody bytes(text);
    const transfer::Incoming body{.body = &bytes, .size = text.size()};
    EXPECT_TRUE(run(regions->put(context_, "late", body, {.region = region})));
  };
  EXPECT_TRUE(run(regions->pause("fra1")));
  put_at("fra1", "loser");
  put_at("sgp1", "winner");
  EXPECT_TRUE(run(regions->resume("fra1")));
  wait(1s);
  const auto page = run(godwit::repair::review(context_, *regions, {.store = "fra1"}));
  const std::string id = page->items.at(0).id;
  EXPECT_TRUE(run(godwit::repair::resolve(context_, *regions, id, ReviewAction::restore)));
  wait(5s);
  EXPECT_EQ(held("late"), "loser|loser|loser");
  const auto archive =
      regions->replicas().members().front()->replica->store().list({".godwit/conflicts/"});
  EXPECT_EQ(run(archive->next(context_))->at(0).size, std::string_view("winner").size());
  EXPECT_TRUE(run(regions->close()));
}

}  // namespace
}  // namespace godwit::repair
