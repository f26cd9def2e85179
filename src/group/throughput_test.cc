// Counts the round trips of background work, on simulated time.
#include "store/layers/around.h"
#include "store/objects.h"
#include "support/group_fixture.h"

namespace godwit::group {
namespace {

/// Delays each request by `latency`, which must outlive the store.
class DelayingStore final : public Around {
 public:
  DelayingStore(std::unique_ptr<Store> inner, const Duration& latency)
      : Around(std::move(inner)), latency_(latency) {}

 protected:
  Task<Context> before(const Context& context, StoreCall /*call*/) override {
    if (latency_ > Duration::zero()) GODWIT_CO_CHECK(co_await context.sleep(latency_));
    co_return context;
  }

 private:
  const Duration& latency_;
};

/// The store "nyc3" is `latency_` away.
class ThroughputTest : public GroupFixture {
 protected:
  static constexpr Duration kRoundTrip = 100ms;

  std::unique_ptr<Store> store_of(const std::string& region) override {
    if (region != "nyc3") return GroupFixture::store_of(region);
    return std::make_unique<DelayingStore>(GroupFixture::store_of(region), latency_);
  }
  std::size_t count(const std::string& prefix) {
    const auto bare = GroupFixture::store_of("nyc3");
    const auto listing = bare->list({.prefix = prefix});
    return run(listing->next(context_))->size();
  }
  /// Returns the largest change in the number of objects below `prefix` within one round trip.
  std::size_t most_per_round_trip(const std::string& prefix, int round_trips) {
    std::size_t most = 0;
    for (std::size_t before = count(prefix); round_trips > 0; --round_trips) {
      wait(kRoundTrip);
      const std::size_t now = count(prefix);
      most = std::max(most, std::max(now, before) - std::min(now, before));
      before = now;
    }
    return most;
  }

  Duration latency_{};
};

TEST_F(ThroughputTest, copies_per_round_trip_grow_with_the_backlog) {
  open({"sgp1", "nyc3"});
  wait(1s);
  ASSERT_TRUE(run(group_->pause("nyc3")));
  for (int i = 0; i < 400; ++i) put("sgp1", fmt::format("k{}", i), "1");
  latency_ = kRoundTrip;
  ASSERT_TRUE(run(group_->resume("nyc3")));
  EXPECT_GE(most_per_round_trip("k", 5), 200U);
  EXPECT_EQ(count("k"), 400U);
}

TEST_F(ThroughputTest, a_scan_adopts_many_objects_per_round_trip) {
  open({"nyc3"});
  wait(1s);
  // NOLINTNEXTLINE(bugprone-parent-virtual-call): the test needs the bare store.
  const auto bare = GroupFixture::store_of("nyc3");
  for (int i = 0; i < 400; ++i) {
    MemoryBody body("1");
    ASSERT_TRUE(run(bare->put(context_, fmt::format("k{}", i), {&body, 1}, {})));
  }
  latency_ = kRoundTrip;
  const MonoTime begun = world_.mono_now();
  EXPECT_EQ(run(member("nyc3").replica->scan(context_, ComparedBy::sync))->written, 400U);
  EXPECT_LE((world_.mono_now() - begun) / kRoundTrip, 12);  // the listings, and 5 for the HEADs
}

TEST_F(ThroughputTest, many_versions_expire_per_round_trip) {
  options_.keep_versions = 2s;
  open({"nyc3"});
  for (int i = 0; i < 120; ++i) put("nyc3", fmt::format("k{}", i % 5), std::to_string(i));
  latency_ = kRoundTrip;
  const std::string versions(replica::kVersionKeys);
  EXPECT_GE(most_per_round_trip(versions, 40), 64U);
  EXPECT_EQ(count(versions), 0U);
}

TEST_F(ThroughputTest, tombstones_are_dropped_in_small_batches) {
  open({"sgp1"});
  wait(1s);
  catalog::Catalog& catalog = member("sgp1").replica->catalog();
  constexpr std::size_t kBatch = catalog::CatalogTables::kMaxCollected;
  const WriteParams options;
  for (std::size_t i = 0; i < 2 * kBatch + 1; ++i)
    ASSERT_TRUE(run(group_->remove(context_, fmt::format("k{}", i), options)));
  const auto tombstones = [&] { return run(catalog.rows(context_, "k", ""))->size(); };
  auto step = [](catalog::CatalogTables& tables, catalog::RowBatch& changes) {
    return tables.collect(changes, {}, catalog::kEndOfFeed);
  };
  EXPECT_NE(run(catalog.write(step, kv::Durability::now))->next, 0U);
  EXPECT_EQ(tombstones(), kBatch + 1);
  ASSERT_TRUE(run(member("sgp1").replica->run_maintenance(context_)));
  EXPECT_EQ(tombstones(), 0U);
}

}  // namespace
}  // namespace godwit::group
