#include <gtest/gtest.h>

#include <set>

#include "store/escaping/escaped_name.h"
#include "store/escaping/escaping_store.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "support/sim/chaos.h"
#include "support/sim/sim_world.h"
#include "support/store_calls.h"

namespace godwit::escaping {
namespace {

using Keys = std::vector<std::string>;

TEST(EscapedName, keeps_its_persistent_format) {
  EXPECT_EQ(escaped_name("a/"), ".godwit/escaped/612f-");
  EXPECT_EQ(escaped_name("a//b"), ".godwit/escaped/612f/2f/62-");
  const std::string segment(160, '3');
  EXPECT_EQ(escaped_name(std::string(121, '3')),
            ".godwit/escaped/" + segment + "/" + segment.substr(80) + "-" +
                "7d9ed822b87b468c8f3fd0a4bf41e4692a6b25a7dc0375898ff4a487c2affc39");
}

TEST(EscapedName, other_names_are_not_parsed) {
  for (const char* rest :
       {"", "-", "61", "6-", "6x-", "6A-", "61/62-", "612f62-", "61/-", "61-x"}) {
    EXPECT_FALSE(parse_escaped_name(std::string(kEscapedNames) + rest)) << rest;
  }
}

/// A memory store in which keys with a '!' are escaped, and listings often fail.
class Escaping : public testing::Test {
 protected:
  /// Returns a key whose length is often close to the end of a segment or of the spelled bytes.
  std::string random_key() {
    std::string key(std::vector<std::size_t>{0, 0, 78, 118}[world_.random() % 4], 'a');
    for (auto left = 1 + world_.random() % 5; left > 0; --left) key += "!/a"[world_.random() % 3];
    return key;
  }

  Keys list(const ListOptions& options) {
    Keys keys;
    for (const auto listing = store_->list(options);;) {
      const auto page = test::run_task(world_, listing->next(context_));
      if (!page) continue;
      if (page->empty()) return keys;
      for (const ListEntry& entry : *page) keys.push_back(entry.key);
    }
  }

  void put(const std::string& key, const PutOptions& options = {}) {
    ASSERT_TRUE(test::run_task(world_, test::put_object(context_, *store_, key, key, options)));
  }

  SimWorld world_{1};
  Context context_{world_};
  Faults faults_{.broken_listing = 0.2};
  std::unique_ptr<Store> store_ = with_escaping(
      with_chaos(make_memory_store(world_, "m"), &faults_),
      [](std::string_view key) { return key.contains('!') ? KeyFit::never : KeyFit::always; });
};

Keys expected_listing(const Keys& keys, const ListOptions& options) {
  std::set<std::string> listed;
  for (std::string key : keys) {
    if (!key.starts_with(options.prefix)) continue;
    const std::size_t slash = key.find('/', options.prefix.size());
    if (options.depth == Depth::level && slash != std::string::npos) key.resize(slash + 1);
    const bool is_before_end = options.end_before.empty() || key < options.end_before;
    if (key > options.start_after && is_before_end) listed.insert(key);
  }
  return {listed.begin(), listed.end()};
}

TEST_F(Escaping, listings_are_sorted_and_complete_for_any_options) {
  Keys keys(150);
  for (std::string& key : keys) put(key = random_key());
  const auto key_or_none = [this] { return world_.random() % 2 == 0 ? "" : random_key(); };
  for (int round = 0; round < 200; ++round) {
    const ListOptions options{.prefix = key_or_none(),
                              .start_after = key_or_none(),
                              .end_before = key_or_none(),
                              .depth = round % 2 == 0 ? Depth::all : Depth::level,
                              .page_size = 1 + world_.random() % 20};
    ASSERT_EQ(list(options), expected_listing(keys, options)) << "round " << round;
  }
}

TEST_F(Escaping, internal_objects_are_listed_only_on_request) {
  const std::string version = ".godwit/versions/" + std::string(kLongestKey, '!') + "/~1";
  put(version);
  EXPECT_EQ(list({}), Keys());
  EXPECT_EQ(list({.prefix = ".godwit/versions/"}), Keys{version});
}

TEST_F(Escaping, a_copy_gets_the_metadata_but_not_the_key_of_its_source) {
  const Keys keys = {std::string(300, '!'), std::string(400, '!'), "plain"};
  const PutOptions options{.metadata = {.user = {{"colour", "red"}}}};
  put(keys[0], options);
  const CopySource source{.store = store_.get(), .key = keys[0]};
  for (const std::string& key : {keys[1], keys[2]}) {
    ASSERT_TRUE(test::run_task(world_, store_->copy(context_, key, source, {})));
    EXPECT_EQ(test::run_task(world_, store_->head(context_, key))->metadata, options.metadata);
  }
  EXPECT_EQ(list({}), keys);
}

}  // namespace
}  // namespace godwit::escaping
