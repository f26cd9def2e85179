#include "objects/protocol/listing.h"

#include <gtest/gtest.h>

#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"

namespace godwit::objects {
namespace {

class Counted final : public Listing {
 public:
  Counted(std::unique_ptr<Listing> inner, std::size_t& entries)
      : inner_(std::move(inner)), entries_(entries) {}
  Task<std::vector<ListEntry>> next(const Context& context) override {
    auto page = co_await inner_->next(context);
    entries_ += page->size();
    co_return page;
  }

 private:
  std::unique_ptr<Listing> inner_;
  std::size_t& entries_;
};

class Pages : public testing::Test {
 protected:
  void put(const std::string& key) {
    ViewBody nothing({});
    const PutOptions options;
    ASSERT_TRUE(test::run_task(world_, store_->put(context_, key, {&nothing, 0}, options)));
  }
  ListPage page_of(const PageQuery& query) {
    const OpenListing open = [this](const ListOptions& range) {
      return std::make_unique<Counted>(store_->list(range), read_);
    };
    return test::run_task(world_, list_page(context_, open, query)).value();
  }

  SimWorld world_{1};
  Context context_{world_};
  std::unique_ptr<Store> store_ = make_memory_store(world_, "pages");
  std::size_t read_ = 0;  ///< entries that the store has listed
};

TEST_F(Pages, a_common_prefix_costs_one_seek_regardless_of_its_size) {
  for (int i = 0; i < 500; ++i) {
    for (const char* begin : {"a/--", "b/--"}) put(begin + std::to_string(i));
  }
  put("c");
  for (const char* delimiter : {"/", "--"}) {
    read_ = 0;
    const ListPage first = page_of({.delimiter = delimiter, .max_entries = 2});
    ASSERT_EQ(first.entries.size(), 2U);
    EXPECT_TRUE(first.is_truncated && first.entries[1].is_prefix);
    const ListPage rest =
        page_of({.delimiter = delimiter, .after = first.entries[1].key, .max_entries = 2});
    ASSERT_EQ(rest.entries.size(), 1U);
    EXPECT_EQ(rest.entries[0].key, "c");
    EXPECT_FALSE(rest.is_truncated);
    EXPECT_LE(read_, 8U) << delimiter;
  }
}

TEST_F(Pages, a_full_page_is_one_page_of_the_store) {
  for (std::size_t i = 0; i < 2 * kMaxPageSize; ++i) put(std::to_string(i));
  const ListPage page = page_of({});
  EXPECT_TRUE(page.is_truncated);
  EXPECT_EQ(page.entries.size(), kMaxPageSize);
  EXPECT_EQ(read_, kMaxPageSize);
}

TEST_F(Pages, a_key_after_the_highest_character_does_not_repeat_its_prefix) {
  for (const char* key : {"a-1", "a-2", "a-3", "a-\U0010ffffz", "b"}) put(key);
  const ListPage page = page_of({.delimiter = "-", .max_entries = 2});
  ASSERT_EQ(page.entries.size(), 2U);
  EXPECT_EQ(page.entries[1].key, "b");
}

}  // namespace
}  // namespace godwit::objects
