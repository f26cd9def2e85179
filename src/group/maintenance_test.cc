#include "group/maintenance.h"

#include "store/objects.h"
#include "support/group_fixture.h"

namespace godwit::group {
namespace {

/// Rejects the deletion of keys that contain `*locked`, unless `*locked` is empty.
class LockingStore final : public ForwardingStore {
 public:
  LockingStore(std::unique_ptr<Store> inner, const std::string* locked)
      : ForwardingStore(std::move(inner)), locked_(locked) {}

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    if (!locked_->empty() && keys.front().contains(*locked_)) {
      co_return fail(Error(Code::permission_denied, "object is locked").with(Outcome::not_applied));
    }
    co_return co_await inner().remove(context, keys, options);
  }
  Task<void> collect_garbage(const Context& /*context*/) override {
    if (*locked_ == "garbage") co_return fail(Code::permission_denied, "garbage is locked");
    co_return Result<void>();
  }

 private:
  const std::string* locked_;
};

class MaintenanceTest : public GroupFixture {
 protected:
  std::unique_ptr<Store> store_of(const std::string& region) override {
    return std::make_unique<LockingStore>(GroupFixture::store_of(region), &locked_);
  }
  std::size_t older_versions() {
    const auto listing = store("sgp1").list({.prefix = std::string(replica::kVersionKeys)});
    return run(listing->next(context_))->size();
  }

  std::string locked_;
};

TEST_F(MaintenanceTest, the_garbage_of_a_store_is_collected_and_a_failure_is_counted) {
  locked_ = "garbage";
  open({"sgp1"});
  ASSERT_TRUE(run(context_.sleep(61min)));
  EXPECT_EQ(group_->status().background_errors, 1U);
}

TEST_F(MaintenanceTest, a_version_that_cannot_expire_is_reported_and_does_not_block_the_others) {
  options_.keep_versions = 10s;
  open({"sgp1"});
  for (const char* const key : {"before", "locked", "other"}) {
    put("sgp1", key, "1");
    put("sgp1", key, "2");
  }
  locked_ = "locked";
  wait(30s);
  EXPECT_EQ(older_versions(), 1U);
  const GroupStatus failing = group_->status();
  ASSERT_EQ(failing.background_failures.size(), 1U);
  EXPECT_EQ(failing.background_failures[0].store, "sgp1");
  EXPECT_EQ(failing.background_failures[0].work, "expire older versions");
  EXPECT_GT(failing.background_errors, 1U);
  locked_.clear();
  wait(2s);
  EXPECT_EQ(older_versions(), 0U);
  EXPECT_TRUE(group_->status().background_failures.empty());
}

/// Takes a second to describe the object "k", and if it is full, stores no copy of that object.
class SlowOrFullStore final : public ForwardingStore {
 public:
  SlowOrFullStore(std::unique_ptr<Store> inner, bool is_full)
      : ForwardingStore(std::move(inner)), is_full_(is_full) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    if (key == "k") GODWIT_CO_CHECK(co_await context.sleep(1s));
    co_return co_await inner().head(context, key);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    if (is_full_ && key == "k")
      co_return fail(Error(Code::no_space, "full").with(Outcome::not_applied));
    co_return co_await inner().put(context, key, upload, options);
  }

 private:
  const bool is_full_;
};

class FirstSyncTest : public GroupFixture {
 protected:
  std::unique_ptr<Store> store_of(const std::string& region) override {
    return std::make_unique<SlowOrFullStore>(GroupFixture::store_of(region), region == "fra1");
  }
};

TEST_F(FirstSyncTest, a_peer_that_syncs_later_does_not_make_an_empty_store_complete) {
  MemoryBody body("1");
  // NOLINTNEXTLINE(bugprone-parent-virtual-call): the test needs the bare store.
  const auto filled = GroupFixture::store_of("sgp1");
  ASSERT_TRUE(run(filled->put(context_, "k", {.body = &body, .size = 1}, {})));
  open({"sgp1", "nyc3", "fra1"});
  wait(10s);
  EXPECT_TRUE(group_->replicas().find("nyc3").value()->replica->has_synced());
  EXPECT_FALSE(group_->replicas().find("fra1").value()->replica->has_synced());
}

}  // namespace
}  // namespace godwit::group
