// Tests writes that get no response and reach the store later (replica/state/exposed_keys.h).
#include <fmt/format.h>

#include "store/objects.h"
#include "support/group_fixture.h"

namespace godwit::group {
namespace {

/// The writes of the key "k" that a store has received but not executed yet.
struct HeldWrites {
  struct Write {
    std::optional<std::string> body;  ///< absent for a delete
    Metadata metadata = {};
  };
  int to_hold = 0;  ///< how many of the next writes get no response
  std::vector<Write> writes;
  bool rejects_safety_copies = false;
  bool executes_held_put = false;  ///< the store executes a held put, and later fails one HEAD
  int heads_until_failure = -1;
  bool has_endless_listing = false;  ///< stands for a very large bucket
};

class EndlessListing final : public Listing {
 public:
  Task<std::vector<ListEntry>> next(const Context& context) override {
    GODWIT_CO_CHECK(co_await context.sleep(24h));
    co_return std::vector<ListEntry>();
  }
};

class HoldingStore final : public ForwardingStore {
 public:
  HoldingStore(std::unique_ptr<Store> inner, HeldWrites& held)
      : ForwardingStore(std::move(inner)), held_(held) {}

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    if (held_.rejects_safety_copies && key.starts_with(replica::ExposedKeys::kFolder)) {
      co_return fail(Code::no_space, "the quota is exhausted");
    }
    if (!holds(key)) co_return co_await inner().put(context, key, upload, options);
    if (held_.executes_held_put) {
      GODWIT_CO_CHECK(co_await inner().put(context, key, upload, options));
      held_.heads_until_failure = 1;
      co_return no_response();
    }
    GODWIT_CO_TRY(std::string body, co_await read_all(*upload.body, kMiB));
    held_.writes.push_back({std::move(body), options.metadata});
    co_return no_response();
  }
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    if (key == "k" && held_.heads_until_failure-- == 0) co_return fail(Code::unavailable, "reset");
    co_return co_await inner().head(context, key);
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    if (!holds(keys.front())) co_return co_await inner().remove(context, keys, options);
    held_.writes.emplace_back();
    co_return no_response();
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override {
    if (held_.has_endless_listing && options.prefix.empty())
      return std::make_unique<EndlessListing>();
    return inner().list(options);
  }

 private:
  bool holds(const std::string& key) { return key == "k" && held_.to_hold-- > 0; }
  static std::unexpected<Error> no_response() {
    return fail(Error(Code::unavailable, "500 InternalError").with(Outcome::unknown));
  }

  HeldWrites& held_;
};

/// The group has a single store by default, so that only a safety copy can undo a late write.
class LateWritesTest : public GroupFixture {
 protected:
  std::unique_ptr<Store> store_of(const std::string& region) override {
    return std::make_unique<HoldingStore>(GroupFixture::store_of(region), held_[region]);
  }
  void execute_held_writes(const std::string& region = "sgp1") {
    const auto direct = GroupFixture::store_of(region);
    for (const HeldWrites::Write& write : std::exchange(held_[region].writes, {})) {
      MemoryBody body(write.body.value_or(""));
      const Upload upload{.body = &body, .size = write.body.value_or("").size()};
      EXPECT_TRUE(
          write.body
              ? run(direct->put(context_, "k", upload, {.metadata = write.metadata})).has_value()
              : run(remove_one(context_, *direct, "k")).has_value());
    }
  }
  /// Returns the body of "k" as a program sees it that bypasses godwit.
  std::string stored(const std::string& region = "sgp1") {
    const auto got = run(store(region).get(context_, "k", {}));
    return got ? run(read_all(*got->body, kMiB)).value() : "not_found";
  }
  std::size_t count_objects(std::string_view prefix) {
    const auto listing = store("sgp1").list({.prefix = std::string(prefix)});
    return run(listing->next(context_))->size();
  }
  /// Returns the group's listing, with the size of each object: "k=3 ".
  std::string listed() {
    std::string text;
    const auto listing = group_->list({.page_size = 1}, {});
    while (true) {
      const std::vector<ListEntry> page = run(listing->next(context_)).value();
      if (page.empty()) return text;
      for (const ListEntry& entry : page) text += fmt::format("{}={} ", entry.key, entry.size);
    }
  }

  std::map<std::string, HeldWrites> held_;
};

TEST_F(LateWritesTest, a_put_is_resent_and_its_late_arrival_does_not_replace_the_next_put) {
  open({"sgp1"});
  put("sgp1", "k", "1");
  const MonoTime begun = world_.mono_now();
  held_["sgp1"].to_hold = 1;
  put("sgp1", "k", "2");
  put("sgp1", "k", "3");
  EXPECT_LT(world_.mono_now() - begun, 1s);
  execute_held_writes();
  EXPECT_EQ(stored(), "2");
  EXPECT_EQ(get("k"), "3");
  EXPECT_EQ(group_->status().in_doubt, 1U) << "the window for late writes is still open";
  wait(70s);
  EXPECT_EQ(group_->status().in_doubt, 0U);
  EXPECT_EQ(stored(), "3");
  EXPECT_EQ(count_objects(replica::ExposedKeys::kFolder), 0U);
  EXPECT_EQ(count_objects(".godwit/conflicts/"), 0U);
}

TEST_F(LateWritesTest, a_late_put_is_undone_while_the_first_scan_of_the_store_runs) {
  options_.topology = Topology::primary_replica;
  options_.primary = "sgp1";
  held_["sgp1"].has_endless_listing = true;
  open({"sgp1"});
  held_["sgp1"].to_hold = 1;
  put("sgp1", "k", "old");
  put("sgp1", "k", "new");
  execute_held_writes();
  ASSERT_EQ(stored(), "old");
  wait(70s);
  EXPECT_EQ(stored(), "new");
}

TEST_F(LateWritesTest, a_listing_does_not_show_a_late_put) {
  open({"sgp1"});
  put("sgp1", "a", "1");
  put("sgp1", "z", "1");
  held_["sgp1"].to_hold = 1;
  put("sgp1", "k", "1");
  put("sgp1", "k", "22");
  const auto late = held_["sgp1"].writes;
  execute_held_writes();
  EXPECT_EQ(listed(), "a=1 k=2 z=1 ");
  EXPECT_TRUE(run(group_->remove(context_, "k", {})));
  held_["sgp1"].writes = late;
  execute_held_writes();
  EXPECT_EQ(listed(), "a=1 z=1 ");
}

TEST_F(LateWritesTest, a_listing_includes_a_key_that_a_late_delete_has_removed) {
  open({"sgp1"});
  put("sgp1", "k", "1");
  held_["sgp1"].to_hold = 1;
  EXPECT_TRUE(run(group_->remove(context_, "k", {})));
  put("sgp1", "k", "22");
  execute_held_writes();
  EXPECT_EQ(listed(), "k=2 ");
}

TEST_F(LateWritesTest, a_late_delete_is_not_mistaken_for_an_external_delete) {
  options_.detection = {.others_write = true, .propagate_deletes = true};
  open({"sgp1"});
  put("sgp1", "k", "1");
  held_["sgp1"].to_hold = 1;
  EXPECT_TRUE(run(group_->remove(context_, "k", {})));
  put("sgp1", "k", "2");
  execute_held_writes();
  wait(10s);
  EXPECT_EQ(stored(), "2");
}

TEST_F(LateWritesTest, a_late_put_after_a_restart_does_not_bring_a_deleted_key_back) {
  options_.detection = {.others_write = true};
  open({"sgp1"});
  held_["sgp1"].to_hold = 1;
  put("sgp1", "k", "1");
  EXPECT_TRUE(run(group_->remove(context_, "k", {})));
  close();
  open({"sgp1"});
  wait(30s);
  execute_held_writes();
  wait(10s);
  EXPECT_EQ(stored(), "not_found");
}

class LostCatalogTest : public LateWritesTest, public testing::WithParamInterface<bool> {
 protected:
  /// Restarts with an empty `data_dir`. The held writes arrive before or after the restart.
  void lose_catalog_and_execute_held_writes() {
    close();
    const bool arrives_first = GetParam();
    if (arrives_first) execute_held_writes();
    options_.data_dir = "/empty";
    open({"sgp1"});
    wait(10s);
    if (!arrives_first) execute_held_writes();
  }
};

TEST_P(LostCatalogTest, a_late_put_is_undone) {
  open({"sgp1"});
  held_["sgp1"].to_hold = 1;
  put("sgp1", "k", "1");
  put("sgp1", "k", "2");
  lose_catalog_and_execute_held_writes();
  EXPECT_EQ(get("k"), "2");
}

TEST_P(LostCatalogTest, a_late_delete_is_undone) {
  open({"sgp1"});
  put("sgp1", "k", "1");
  held_["sgp1"].to_hold = 1;
  EXPECT_TRUE(run(group_->remove(context_, "k", {})));
  put("sgp1", "k", "2");
  lose_catalog_and_execute_held_writes();
  EXPECT_EQ(get("k"), "2");
  wait(80s);
  EXPECT_EQ(stored(), "2");
  EXPECT_EQ(count_objects(replica::ExposedKeys::kFolder), 0U);
}

INSTANTIATE_TEST_SUITE_P(arrives_before_the_restart, LostCatalogTest, testing::Bool());

TEST_F(LateWritesTest, the_old_version_survives_if_every_attempt_fails_and_arrives_late) {
  open({"sgp1"});
  put("sgp1", "k", "1");
  held_["sgp1"].to_hold = 3;
  const auto written = run(write("k", "2", {}));
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().outcome(), Outcome::unknown);
  execute_held_writes();
  EXPECT_EQ(get("k"), "1");
}

TEST_F(LateWritesTest, an_external_write_is_protected_from_a_late_write_too) {
  open({"sgp1"});
  held_["sgp1"].to_hold = 1;
  put("sgp1", "k", "1");
  MemoryBody body("external");
  ASSERT_TRUE(run(store("sgp1").put(context_, "k", {.body = &body, .size = 8}, {})));
  EXPECT_EQ(get("k"), "external");
  execute_held_writes();
  EXPECT_EQ(get("k"), "external");
}

TEST_F(LateWritesTest, a_put_that_took_effect_is_not_repeated_at_another_store) {
  open({"sgp1", "nyc3"});
  held_["sgp1"] = {.to_hold = 1, .executes_held_put = true};
  const auto written = run(write("k", "1", {.region = "sgp1"}));
  ASSERT_TRUE(written);
  EXPECT_EQ(written->version.region, "sgp1");
}

TEST_F(LateWritesTest, a_key_recovers_after_more_failed_writes_than_it_can_list) {
  open({"sgp1"});
  held_["sgp1"].to_hold = replica::ExposedKeys::kMaxWritesPerKey + 1;
  while (held_["sgp1"].to_hold > 0) ASSERT_FALSE(run(write("k", "1", {})));
  wait(70s);
  EXPECT_EQ(group_->status().in_doubt, 0U);
}

TEST_F(LateWritesTest,
       retries_do_not_prolong_the_window_at_a_store_without_room_for_safety_copies) {
  open({"sgp1"});
  held_["sgp1"] = {.to_hold = 1, .rejects_safety_copies = true};
  for (int attempt = 0; attempt < 6; ++attempt) {
    EXPECT_FALSE(run(write("k", "1", {})));
    wait(10s);
  }
  wait(10s);
  put("sgp1", "k", "2");
}

TEST_F(LateWritesTest, a_copy_without_a_response_does_not_block_the_key_at_a_target) {
  open({"sgp1", "nyc3"});
  put("sgp1", "k", "1");
  wait(1s);
  held_["nyc3"].to_hold = 1;
  put("sgp1", "k", "2");
  wait(100ms);
  put("sgp1", "k", "3");
  wait(2s);
  EXPECT_EQ(stored("nyc3"), "3");
  execute_held_writes("nyc3");
  wait(10s);
  EXPECT_EQ(stored("nyc3"), "3");
}

}  // namespace
}  // namespace godwit::group
