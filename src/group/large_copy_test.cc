// A copy finishes the version that it started, even if the source is replaced meanwhile.

#include <set>

#include "support/group_fixture.h"
#include "support/store_calls.h"

namespace godwit::group {
namespace {

constexpr Bytes kLargePart = kMiB;
constexpr Duration kTimePerPart = 10s;

/// A store with configurable capabilities that takes `kTimePerPart` to store a part.
class SlowPartsStore final : public ForwardingStore {
 public:
  SlowPartsStore(std::unique_ptr<Store> store, Capabilities capabilities)
      : ForwardingStore(std::move(store)), capabilities_(capabilities) {}

  [[nodiscard]] const Capabilities& capabilities() const override { return capabilities_; }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    if (options.range) ++ranged_gets;
    if (get_delay > 0s) GODWIT_CO_CHECK(co_await context.sleep(get_delay));
    co_return co_await ForwardingStore::get(context, key, options);
  }
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override {
    if (is_slow) GODWIT_CO_CHECK(co_await context.sleep(kTimePerPart));
    co_return co_await ForwardingStore::put_part(context, upload, position, part);
  }

  bool is_slow = false;
  Duration get_delay{};  ///< until a GET arrives
  std::size_t ranged_gets = 0;

 private:
  Capabilities capabilities_;
};

/// Replicates objects of three parts from sgp1 to the slow store nyc3.
class LargeCopyTest : public GroupFixture {
 protected:
  std::unique_ptr<Store> store_of(const std::string& region) override {
    std::unique_ptr<Store> memory = GroupFixture::store_of(region);
    Capabilities can = memory->capabilities();
    can.server_side_copy = false;
    can.min_part_size = 1;
    can.keeps_modified = has_files_;
    auto wrapped = std::make_unique<SlowPartsStore>(std::move(memory), can);
    wrapped->is_slow = region == "nyc3";
    if (region == "sgp1") source_ = wrapped.get();
    return wrapped;
  }
  void open_pair() {
    options_.part_size = kLargePart;
    options_.max_kept_bytes = options_.max_spooled_bytes = 0;  // the targets must download
    open({"sgp1", "nyc3"});
  }
  /// Returns the object in nyc3's store, or "" if there is none.
  std::string copied() { return run(test::read_object(context_, store("nyc3"), "k")).value_or(""); }

  bool has_files_ = false;
  SlowPartsStore* source_ = nullptr;
};

TEST_F(LargeCopyTest, an_object_that_is_rewritten_faster_than_it_is_copied_arrives_whole) {
  open_pair();
  std::set<char> arrived;
  for (char letter = 'a'; letter <= 'p'; ++letter) {
    put("sgp1", "k", std::string(3 * kLargePart, letter));
    wait(kTimePerPart * 7 / 10);
    const std::string object = copied();
    if (object.empty()) continue;
    EXPECT_TRUE(object == std::string(3 * kLargePart, object.front()));
    arrived.insert(object.front());
  }
  EXPECT_GE(arrived.size(), 2);
  wait(10 * kTimePerPart);
  EXPECT_TRUE(copied() == std::string(3 * kLargePart, 'p'));
  EXPECT_TRUE(run(store("nyc3").multipart()->list(context_, ""))->empty());
}

TEST_F(LargeCopyTest, an_object_that_is_rewritten_before_each_get_arrives_is_copied) {
  open_pair();
  source_->get_delay = 5s / 2;
  for (char letter = 'A'; letter <= 'z' && copied().empty(); ++letter) {
    put("sgp1", "k", std::string(kLargePart + 1, letter));
    wait(1s);
  }
  EXPECT_FALSE(copied().empty());
}

TEST_F(LargeCopyTest, an_object_that_stops_changing_is_copied_in_ranges_again) {
  open_pair();
  put("sgp1", "k", std::string(3 * kLargePart, 'a'));
  wait(kTimePerPart / 2);
  put("sgp1", "k", std::string(3 * kLargePart, 'b'));
  wait(2 * transfer::RewrittenKeys::kLifetime);
  source_->ranged_gets = 0;
  put("sgp1", "k", std::string(3 * kLargePart, 'c'));
  wait(10 * kTimePerPart);
  EXPECT_TRUE(copied() == std::string(3 * kLargePart, 'c'));
  EXPECT_EQ(source_->ranged_gets, 3);
}

TEST_F(LargeCopyTest, a_longer_version_with_the_same_beginning_is_not_taken_for_an_append) {
  has_files_ = true;
  open_pair();
  const std::string first(3 * kLargePart, 'a');
  const std::string second = std::string(kLargePart, 'a') + std::string(3 * kLargePart, 'b');
  put("sgp1", "k", first);
  wait(kTimePerPart / 2);
  put("sgp1", "k", second);
  for (int i = 0; i < 10; ++i) {
    wait(kTimePerPart);
    const std::string object = copied();
    EXPECT_TRUE(object.empty() || object == first || object == second) << object.size();
  }
  EXPECT_TRUE(copied() == second);
}

}  // namespace
}  // namespace godwit::group
