// A target that is read-only, throttling, slow or full delays no more than it has to.

#include "store/layers/adaptive_limit.h"
#include "store/layers/around.h"
#include "support/primary_fixture.h"

namespace godwit::group {
namespace {

/// Limits on the writes of a store.
struct WriteLimits {
  bool is_read_only = false;
  std::string throttled_prefix = {};  ///< empty: none
  Bytes max_size = kGiB;              ///< larger writes exceed the quota
  Duration time_per_kib{};            ///< of a link that all writes share
};

class LimitedWritesStore final : public Around {
 public:
  LimitedWritesStore(std::unique_ptr<Store> store, const WriteLimits& limits)
      : Around(std::move(store)), limits_(limits), capabilities_(inner().capabilities()) {
    capabilities_.server_side_copy = false;
    capabilities_.min_part_size = 1;
  }
  [[nodiscard]] const Capabilities& capabilities() const override { return capabilities_; }

 protected:
  Task<Context> before(const Context& context, StoreCall call) override {
    if (call.operation != Operation::put && call.operation != Operation::put_part)
      co_return context;
    const auto refuse = [&](Code code) {
      return fail(Error(code, "refused")
                      .with(Outcome::not_applied)
                      .at(location_of(*this, "put", std::string(call.key))));
    };
    if (limits_.is_read_only) co_return refuse(Code::permission_denied);
    if (call.sent > limits_.max_size) co_return refuse(Code::no_space);
    if (!limits_.throttled_prefix.empty() && call.key.starts_with(limits_.throttled_prefix)) {
      GODWIT_CO_CHECK(co_await context.sleep(10ms));
      co_return refuse(Code::throttled);
    }
    for (Bytes sent = kKiB; sent <= call.sent; sent += kKiB) {
      const MonoTime now = context.world().mono_now();
      link_free_ = std::max(link_free_, now) + limits_.time_per_kib;
      GODWIT_CO_CHECK(co_await context.sleep(link_free_ - now));
    }
    co_return context;
  }

 private:
  const WriteLimits& limits_;
  Capabilities capabilities_;
  MonoTime link_free_{};
};

enum class Versions : std::uint8_t { none, kept, s3 };

/// The primary sgp1 and the target nyc3, with default timeouts.
class StrugglingTarget : public PrimaryReplicaTest {
 protected:
  static constexpr Bytes kPartSize = 16 * kKiB;

  void TearDown() override {
    EXPECT_TRUE(run(group_->close()));
    group_.reset();
  }
  void open_pair(Versions versions) {
    std::vector<ReplicaStore> all;
    all.push_back(store_of("sgp1"));
    auto target = std::make_unique<LimitedWritesStore>(bare("nyc3"), limits_);
    all.push_back({"nyc3", "nyc3", with_adaptive_limit(std::move(target))});
    GroupOptions options{.group = "g",
                         .data_dir = "/data",
                         .topology = Topology::primary_replica,
                         .primary = "sgp1",
                         .mode = mode_};
    options.part_size = kPartSize;
    if (versions == Versions::kept) options.keep_versions = 24h;
    auto opened = run(Group::open(context_, engine_, options, std::move(all))).value();
    group_ =
        run(PrimaryReplica::open(context_, *coordinator_, options_, std::move(opened))).value();
    wait(3s);
    if (versions != Versions::s3) return;
    const replica::VersioningPolicy enabled{.state = replica::Versioning::enabled};
    ASSERT_TRUE(put(replica::policy_key(""), enabled.to_text()));
  }
  replica::Replica& replica_of(const std::string& name) {
    return *stores().replicas().find(name).value()->replica;
  }
  /// Returns the bodies of the older versions in a store, without delete markers.
  std::multiset<std::string> history_at(const std::string& name) {
    const auto store = bare(name);
    const auto listing = store->list({.prefix = std::string(replica::kVersionKeys)});
    std::multiset<std::string> bodies;
    const std::vector<ListEntry> page = run(listing->next(context_)).value();
    for (const ListEntry& entry : page) {
      if (entry.size > 0) bodies.insert(held(name, entry.key));
    }
    return bodies;
  }

  WriteLimits limits_;
};

class AnyVersions : public StrugglingTarget, public testing::WithParamInterface<Versions> {};

TEST_P(AnyVersions, a_target_that_becomes_writable_does_not_stall_the_primary) {
  limits_.is_read_only = true;
  open_pair(GetParam());
  const catalog::ReplicaId id = replica_of("sgp1").self().id;
  for (int i = 0; i < 200; ++i) {
    if (i == 3) limits_.is_read_only = false;
    const MonoTime begun = world_.mono_now();
    ASSERT_TRUE(put("k" + std::to_string(i), "1"));
    ASSERT_LT(world_.mono_now() - begun, 1s) << "simulated time";
    wait(200ms);
  }
  EXPECT_EQ(replica_of("sgp1").self().id, id);
  EXPECT_EQ(held("nyc3", "k0"), "1");
}

TEST_F(StrugglingTarget, a_primary_with_a_new_id_serves_without_waiting_for_its_health_check) {
  open_pair(Versions::none);
  TaskGroup renewal(world_.executor());
  renewal.spawn(group::renew_ids(stores().replicas(), replica::Outdated::yes));
  ASSERT_TRUE(world_.run(renewal.join()));
  const MonoTime renewed = world_.mono_now();
  EXPECT_TRUE(put("k", "1"));
  EXPECT_LT(world_.mono_now() - renewed, 1s) << "simulated time";
}

TEST_F(StrugglingTarget, an_unacknowledged_upload_does_not_block_a_failover) {
  mode_ = Mode::semi_sync;
  options_.failover.max_lag = 5s;
  open_pair(Versions::none);
  limits_.time_per_kib = 50ms;  // the copy takes 32 seconds
  Result<Receipt> uploaded;
  TaskGroup upload(world_.executor());
  upload.spawn(store_result(write("large", std::string(40 * kPartSize, 'a'), {}), uploaded));
  wait(10s);
  EXPECT_TRUE(put("small", "1"));
  wait(1s);
  EXPECT_EQ(upload.running(), 1U);
  EXPECT_EQ(status("nyc3").writes_at_risk, 0U);
  outages_["sgp1"] = Outage::refuses;
  wait(5s);
  EXPECT_EQ(group_->primary(), "nyc3");
  EXPECT_TRUE(world_.run(upload.join()));
}

TEST_P(AnyVersions, a_throttled_prefix_delays_no_new_key) {
  open_pair(GetParam());
  limits_.throttled_prefix = "logs/";
  for (int i = 0; i < 500; ++i) ASSERT_TRUE(put(fmt::format("logs/{}/{}", i % 50, i), "1"));
  wait(15s);
  for (const std::string& body : {std::string("1"), std::string(2 * kPartSize, 'a')}) {
    const std::string key = fmt::format("orders/{}", body.size());
    ASSERT_TRUE(put(key, body));
    wait(1s);
    EXPECT_TRUE(held("nyc3", key) == body) << body.size();
  }
  limits_.throttled_prefix.clear();
  wait(1min);
  EXPECT_TRUE(status("nyc3").caught_up);
}

TEST_P(AnyVersions, an_object_that_is_rewritten_faster_than_it_is_copied_keeps_arriving) {
  constexpr Bytes kSize = 5 * kPartSize;
  open_pair(GetParam());
  limits_.time_per_kib = 250ms;  // a copy takes 20 seconds
  std::set<char> arrived;
  for (char letter = 'A'; letter <= 'z'; ++letter) {
    ASSERT_TRUE(put("k", std::string(kSize, letter)));
    wait(5s);
    const std::string object = held("nyc3", "k");
    ASSERT_TRUE(object != "-" || letter < 'J');
    if (object == "-") continue;
    ASSERT_TRUE(object == std::string(kSize, object.front()));
    arrived.insert(object.front());
  }
  EXPECT_GE(arrived.size(), 2U);
  limits_.time_per_kib = {};
  wait(2min);
  EXPECT_TRUE(held("nyc3", "k") == std::string(kSize, 'z'));
  EXPECT_TRUE(history_at("nyc3") == history_at("sgp1"));
  EXPECT_TRUE(status("nyc3").caught_up);
  EXPECT_THAT(review(), IsEmpty());
}

TEST_P(AnyVersions, a_delete_reaches_a_full_target_and_the_older_version_follows_later) {
  open_pair(GetParam());
  const std::string body(2 * kKiB, 'a');
  ASSERT_TRUE(put("k", body));
  wait(5s);
  limits_.max_size = kKiB;
  ASSERT_TRUE(remove("k"));
  wait(5s);
  EXPECT_TRUE(held("nyc3", "k") == "-");
  limits_.max_size = kGiB;
  wait(1min);
  EXPECT_EQ(history_at("nyc3").count(body), GetParam() == Versions::none ? 0U : 1U);
  EXPECT_TRUE(status("nyc3").caught_up);
}

TEST_F(StrugglingTarget, a_full_target_keeps_its_copy_of_a_committed_s3_version) {
  mode_ = Mode::semi_sync;
  open_pair(Versions::s3);
  const std::string body(2 * kKiB, 'a');
  ASSERT_TRUE(put("k", body));
  limits_.max_size = kKiB;
  const std::string key = "k";
  const WriteParams without_commit{.mode = Mode::async};
  ASSERT_TRUE(run(group_->remove(context_, key, without_commit)));
  wait(1min);
  EXPECT_TRUE(held("nyc3", "k") == body);
}

INSTANTIATE_TEST_SUITE_P(History, AnyVersions,
                         testing::Values(Versions::none, Versions::kept, Versions::s3));

/// A client that sends 64 KiB every two seconds.
class TricklingBody final : public Body {
 public:
  TricklingBody(const Context& context, Bytes size)
      : context_(context), bytes_(std::string(size, 'x')) {}
  Task<std::size_t> read(MutableByteSpan into) override {
    GODWIT_CO_CHECK(co_await context_.sleep(2s));
    co_return co_await bytes_.read(into.first(std::min<Bytes>(into.size(), 64 * kKiB)));
  }

 private:
  const Context& context_;
  MemoryBody bytes_;
};

TEST_F(StrugglingTarget, neither_a_slow_client_nor_a_slow_target_causes_write_probes) {
  constexpr Bytes kSize = 512 * kKiB;
  mode_ = Mode::semi_sync;
  open_pair(Versions::none);
  limits_.time_per_kib = 20ms;
  TricklingBody client(context_, kSize);
  const transfer::Incoming body{
      .body = &client, .size = kSize, .s3_etag = true, .may_buffer = false};
  const std::size_t before = requests_["sgp1"].puts;
  ASSERT_TRUE(run(group_->put(context_, "k", body, {})));
  EXPECT_EQ(requests_["sgp1"].puts - before, 1U);
}

}  // namespace
}  // namespace godwit::group
