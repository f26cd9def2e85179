// Tests reads and the scrub on stores that return wrong bytes or cannot read an object.
#include "support/group_fixture.h"

namespace godwit::group {
namespace {

/// The faults of one store's object "k". A write of the object ends them.
struct Rot {
  std::optional<std::string> bytes;  ///< what a GET returns instead
  bool is_unreadable = false;        ///< a GET fails, as on a bad sector
  bool is_forged = false;  ///< GET and HEAD fail, as for a plain object in an encrypted store
};

class RottingStore final : public ForwardingStore {
 public:
  RottingStore(std::unique_ptr<Store> inner, Rot& rot)
      : ForwardingStore(std::move(inner)), rot_(rot) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    if (rot_.is_forged) GODWIT_CO_CHECK(check_readable(key));
    co_return co_await inner().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(check_readable(key));
    GODWIT_CO_TRY(GetResult got, co_await inner().get(context, key, options));
    if (key != "k" || !rot_.bytes) co_return got;
    got.info.size = rot_.bytes->size();
    got.body = std::make_unique<MemoryBody>(*rot_.bytes);
    co_return got;
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    if (key == "k") rot_ = {};
    return inner().put(context, key, upload, options);
  }

 private:
  Result<void> check_readable(const std::string& key) const {
    if (key == "k" && rot_.is_forged) return fail(Code::corrupted, "the object is not encrypted");
    if (key != "k" || !rot_.is_unreadable) return {};
    return fail(Error(Code::unavailable, "Input/output error")
                    .with(Retry::never)
                    .with(Outcome::not_applied));
  }

  Rot& rot_;
};

class ScrubTest : public GroupFixture {
 protected:
  std::unique_ptr<Store> store_of(const std::string& region) override {
    return std::make_unique<RottingStore>(GroupFixture::store_of(region), rot_[region]);
  }
  /// Returns the body of "k" in the first store, or the error's code.
  std::string read() {
    const auto got = run(group_->get(context_, "k", {.from = "sgp1"}));
    if (!got) return std::string(to_string(got.error().code()));
    const auto body = run(read_all(*got->object.body, kMiB));
    return body ? *body : std::string(to_string(body.error().code()));
  }

  std::map<std::string, Rot> rot_;
};

TEST_F(ScrubTest, a_pass_replaces_an_unreadable_object_and_reads_the_keys_after_it) {
  options_.scrub_interval = 1min;
  open({"sgp1", "nyc3"});
  put("sgp1", "k", "good");
  put("sgp1", "z", "good");
  wait(5s);
  rot_["sgp1"].is_unreadable = true;
  wait(70s);
  const ScrubStatus scrub = group_->status().scrubs.at(0);
  EXPECT_EQ(scrub.objects, 2U);
  EXPECT_EQ(scrub.repaired, 1U);
  EXPECT_EQ(read(), "good");
}

TEST_F(ScrubTest, a_damaged_object_is_never_replaced_by_another_damaged_copy) {
  open({"sgp1", "nyc3", "fra1"});
  put("sgp1", "k", "good");
  wait(5s);
  rot_["sgp1"].bytes = "";
  rot_["nyc3"].bytes = "gold";
  EXPECT_EQ(read(), "corrupted");
  wait(5s);
  EXPECT_EQ(read(), "good");
}

TEST_F(ScrubTest, a_forged_object_is_reported_until_it_is_overwritten) {
  open({"sgp1", "nyc3"});
  for (const char* state : {"a key that the catalog lacks", "a key that has been written"}) {
    rot_["sgp1"].is_forged = true;
    EXPECT_EQ(read(), "corrupted");
    wait(3min);
    ASSERT_FALSE(group_->status().scrubs.empty()) << state;
    EXPECT_EQ(group_->status().scrubs.front().damaged, 1U) << state;
    put("sgp1", "k", "good");
    wait(3min);
    EXPECT_TRUE(group_->status().scrubs.empty()) << state;
  }
}

TEST_F(ScrubTest, a_merging_put_does_not_make_damage_permanent) {
  options_.policy = ConflictPolicy::merge;
  options_.merger = Mergers().find("max").value();
  open({"sgp1", "nyc3"});
  put("sgp1", "k", "15");
  wait(5s);
  rot_["sgp1"].bytes = rot_["nyc3"].bytes = "95";
  EXPECT_FALSE(run(write("k", "20", {.region = "sgp1", .merge = true})));
  rot_["nyc3"] = {};
  EXPECT_TRUE(run(write("k", "20", {.region = "sgp1", .merge = true})));
  EXPECT_EQ(read(), "20");
}

}  // namespace
}  // namespace godwit::group
