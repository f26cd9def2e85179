// Contract of recursive listings. See list_level_test.cc for single-level listings.
#include <random>

#include "integration/conformance/fixture.h"

namespace godwit::conformance {
namespace {

using Keys = std::vector<std::string>;

class List : public Conformance {};
GODWIT_CONFORMANCE(List);

TEST_P(List, keys_are_in_byte_order) {
  const Keys sorted = {"a!", "a.txt", "a/b", "a/b.c", "a/c/d", "a0", "b", "\xc3\xbc"};
  for (auto key = sorted.rbegin(); key != sorted.rend(); ++key) ASSERT_TRUE(put(*key, "x"));
  for (const std::size_t page_size : {1UL, 2UL, 1000UL}) {
    ListOptions options;
    options.page_size = page_size;
    EXPECT_EQ(keys(options), sorted) << page_size;
  }
}

/// No command can access a memory store, so such a store need not hide the internal keys.
bool hides_internal_keys(Kind kind) {
  return is_on_files(kind) || kind == Kind::escaping_file || kind == Kind::rocksdb ||
         kind == Kind::rocksdb_sim;
}

class ListInternal : public Conformance {};
GODWIT_CONFORMANCE_IF(ListInternal, hides_internal_keys);

TEST_P(ListInternal, internal_keys_are_listed_only_on_request) {
  const Keys all = {"!", ".godwit/bodies/1", ".godwit/bodies/2", "a"};
  for (const std::string& key : all) ASSERT_TRUE(put(key, "x"));
  EXPECT_EQ(keys({.page_size = 1}), (Keys{"!", "a"}));
  EXPECT_EQ(keys({.depth = Depth::level}), (Keys{"!", "a"}));
  EXPECT_EQ(keys({.prefix = ".godwit/bodies/"}), (Keys{all[1], all[2]}));
}

TEST_P(List, an_empty_store_has_an_empty_listing_that_stays_finished) {
  EXPECT_TRUE(keys().empty());
  ASSERT_TRUE(put("k", "x"));
  const std::unique_ptr<Listing> listing = store().list({});
  EXPECT_EQ(run(listing->next(context()))->size(), 1);
  for (int again = 0; again < 3; ++again) EXPECT_TRUE(run(listing->next(context()))->empty());
}

TEST_P(List, reports_sizes_etags_and_times) {
  const std::string etag = put("k", "12345")->etag;
  const ListEntry entry = list().at(0);
  EXPECT_EQ(entry.size, 5);
  ASSERT_TRUE(can().list_has_etag);
  EXPECT_EQ(entry.etag, etag);
  EXPECT_FALSE(entry.is_prefix);
  EXPECT_LT(entry.modified, world().wall_now() + std::chrono::minutes(1));
  EXPECT_GT(entry.modified, world().wall_now() - std::chrono::minutes(10));
}

TEST_P(List, a_put_is_listed_immediately) {
  ASSERT_TRUE(can().list_after_write);
  Keys expected;
  for (int i = 0; i < 20; ++i) {
    expected.push_back("k" + std::string(static_cast<std::size_t>(i), '0'));
    ASSERT_TRUE(put(expected.back(), "x"));
    ASSERT_EQ(keys(), expected);
  }
}

const Keys kTree = {"a!",    "a/",  "a/1", "a/2",   "a/2/x", "a/3",  "ab",
                    "abc/d", "b/1", "b/2", "b0/00", "c",     "d/e/f"};

class ListBounds : public List {
 protected:
  /// Puts and returns the keys of kTree that the store can hold.
  Keys make_tree() {
    Keys there;
    for (const std::string& key : kTree) {
      // In a file system, a name cannot be both a file and a directory.
      const bool both = is_on_files(GetParam()) && key == "a/2";
      if (both || !refusal(key).empty()) continue;
      EXPECT_TRUE(put(key, "x")) << key;
      there.push_back(key);
    }
    return there;
  }
};
GODWIT_CONFORMANCE(ListBounds);

TEST_P(ListBounds, prefix_start_and_end_bound_the_listing) {
  const Keys all = make_tree();
  const Keys bounds = {"", "!", "a", "a/", "a/1", "a/2", "a/25", "ab", "b", "b/", "b0", "d/e", "z"};
  for (const char* prefix : {"", "a", "a/", "a/2", "b", "d/e/f", "none", "d/e/f/g"}) {
    for (const std::string& after : bounds) {
      for (const std::string& before : bounds) {
        ListOptions options;
        options.prefix = prefix;
        options.start_after = after;
        options.end_before = before;
        options.page_size = 2;
        Keys expected;
        for (const std::string& key : all) {
          const bool inside = key > after && (before.empty() || key < before);
          if (inside && key.starts_with(prefix)) expected.push_back(key);
        }
        ASSERT_EQ(keys(options), expected)
            << "prefix '" << prefix << "' after '" << after << "' before '" << before << "'";
      }
    }
  }
}

asio::awaitable<void> put_every(Context context, Store& store, const Keys& all, std::size_t first,
                                std::size_t step, int& failed) {
  const PutOptions options;
  for (std::size_t i = first; i < all.size(); i += step) {
    Result<PutResult> stored = co_await put_object(context, store, all[i], "x", options);
    while (!stored && is_transient(stored.error())) {
      stored = co_await put_object(context, store, all[i], "x", options);
    }
    if (!stored) ++failed;
  }
}

constexpr std::size_t kConcurrency = 8;

Task<void> put_many(Context context, Store& store, const Keys& all) {
  TaskGroup group(context.world().executor());
  int failed = 0;
  for (std::size_t i = 0; i < kConcurrency; ++i) {
    group.spawn(put_every(context, store, all, i, kConcurrency, failed));
  }
  co_await group.join();
  if (failed > 0) co_return fail(Code::internal, std::to_string(failed) + " puts failed");
  co_return Result<void>();
}

Keys numbered(const std::string& prefix, int count) {
  Keys all;
  for (int i = 0; i < count; ++i) all.push_back(prefix + std::to_string(100'000 + i));
  return all;
}

TEST_P(List, more_than_a_page_is_listed_once_and_whole) {
  // More keys than fit in one S3 page.
  const Keys all = numbered("k/", 1100);
  ASSERT_TRUE(run(put_many(context(), store(), all)));
  EXPECT_EQ(keys(), all);
  for (const std::size_t page_size : {7UL, 100UL, 1100UL, 5000UL}) {
    ListOptions options;
    options.page_size = page_size;
    options.start_after = "k/100099";
    EXPECT_EQ(keys(options), Keys(all.begin() + 100, all.end())) << page_size;
  }
}

/// Yields to other tasks, because calls to a memory store never suspend.
asio::awaitable<void> give_way(Context context) {
  co_await asio::post(context.world().executor(), asio::use_awaitable);
}

/// Creates and deletes keys between the stable keys.
asio::awaitable<void> disturb(Context context, Store& store, const bool& stop, unsigned seed) {
  std::mt19937 random(seed);
  const PutOptions options;
  while (!stop) {
    const std::string key =
        "k/" + std::to_string(100'000 + random() % 200) + (random() % 2 == 0 ? "!" : "x");
    (void)co_await put_object(context, store, key, "x", options);
    const std::vector<std::string> batch = {"k/" + std::to_string(100'000 + random() % 200) +
                                            (random() % 2 == 0 ? "!" : "x")};
    (void)co_await store.remove(context, batch);
    co_await give_way(context);
  }
}

Task<Keys> list_slowly(Context context, Store& store, ListOptions options) {
  const std::unique_ptr<Listing> listing = store.list(options);
  Keys found;
  for (;;) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return found;
    for (const ListEntry& entry : page) found.push_back(entry.key);
    co_await give_way(context);
  }
}

Task<std::vector<Keys>> list_disturbed(Context context, Store& store, ListOptions options) {
  TaskGroup group(context.world().executor());
  bool stop = false;
  for (unsigned seed = 1; seed <= 3; ++seed) group.spawn(disturb(context, store, stop, seed));
  std::vector<Keys> listed;
  std::optional<Error> failed;
  for (int round = 0; round < 6 && !failed; ++round) {
    Result<Keys> found = co_await list_slowly(context, store, options);
    if (!found) {
      failed = std::move(found).error();
    } else {
      listed.push_back(*std::move(found));
    }
  }
  stop = true;
  co_await group.join();
  if (failed) co_return fail(std::move(*failed));
  co_return listed;
}

TEST_P(List, stable_keys_are_listed_during_concurrent_changes) {
  const Keys stay = numbered("k/", 200);
  ASSERT_TRUE(run(put_many(context(), store(), stay)));
  for (const std::size_t page_size : {5UL, 1000UL}) {
    ListOptions options;
    options.page_size = page_size;
    const auto listed = run(list_disturbed(context(), store(), options));
    ASSERT_TRUE(listed) << listed.error().to_string();
    for (const Keys& found : *listed) {
      EXPECT_EQ(std::ranges::adjacent_find(found, std::ranges::greater_equal()), found.end())
          << "a key is duplicated or out of order";
      EXPECT_TRUE(std::ranges::includes(found, stay)) << "a stable key is missing";
    }
  }
}

}  // namespace
}  // namespace godwit::conformance
