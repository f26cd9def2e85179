// Holds the requests and downloads that a vendor would bill (docs/concepts/costs.md).

#include <fmt/format.h>

#include "sim/swarm/script_fixture.h"
#include "store/layers/around.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

/// What a store has been asked to do, and how the store behaves.
struct Account {
  std::map<std::string, int> overhead;  ///< the requests without client data, by call and key
  std::vector<std::string> downloads;   ///< the names of plain objects and spares
  bool copies_parts = true;
  Duration put_delay{};  ///< for client data
};

class HostedStore final : public Around {
 public:
  HostedStore(std::unique_ptr<Store> store, Account& account)
      : Around(std::move(store)), account_(account) {}

  const Capabilities& capabilities() const override {
    capabilities_ = Around::capabilities();
    capabilities_.s3_uploads = account_.copies_parts;
    return capabilities_;
  }
  // A memory store copies by reading its source, which is no download.
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    CopySource direct = source;
    direct.store = &inner();
    co_return co_await Around::copy(context, key, direct, options);
  }
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override {
    CopySource direct = source;
    direct.store = &inner();
    co_return co_await Around::copy_part(context, upload, position, direct);
  }

 private:
  Task<Context> before(const Context& context, StoreCall call) override {
    const bool is_data = call.key.starts_with(".godwit/bodies/") || call.key.starts_with("docs/");
    if (!is_data) {
      ++account_.overhead[fmt::format("{} {}", to_string(call.operation), call.key)];
    } else if (call.operation == godwit::Operation::get) {
      account_.downloads.emplace_back(call.key);
    } else if (call.operation == godwit::Operation::put) {
      GODWIT_CO_CHECK(co_await context.sleep(account_.put_delay));
    }
    co_return context;
  }

  Account& account_;
  mutable Capabilities capabilities_;
};

class Billing : public ScriptedTest {
 protected:
  using Keys = std::vector<std::string>;
  static constexpr Bytes kLarge = 256 * kKiB + 1;  // exceeds the inline limit

  Billing() {
    cluster_.options().wrap = [this](const std::string& name, std::unique_ptr<Store> store) {
      return std::make_unique<HostedStore>(std::move(store), accounts_[name]);
    };
  }

  void put_object(const std::string& key, const std::string& body) {
    ASSERT_EQ(send_unjudged({"PUT", "/docs/" + key, body}).summary(), "200");
  }
  void upload(const std::string& key, const std::vector<std::string>& parts) {
    const std::string path = "/docs/" + key;
    const std::string target =
        path + "?uploadId=" + send_unjudged({"POST", path + "?uploads"}).element("UploadId");
    std::vector<std::string> etags;
    for (const std::string& part : parts) {
      const std::string url = fmt::format("{}&partNumber={}", target, etags.size() + 1);
      etags.push_back(send_unjudged({"PUT", url, part}).header("etag"));
      wait(6s);  // the target reports that it has seen the part
    }
    ASSERT_EQ(send_unjudged({"POST", target, test::completion_xml(etags)}).summary(), "200");
  }
  /// Only an `async` target downloads from the primary's store, and at most `async_downloads`
  /// objects. The primary itself may download `own_downloads`.
  void expect_copy(const std::string& key, const std::string& body, std::size_t async_downloads,
                   std::size_t own_downloads = 0) {
    settle();
    EXPECT_TRUE(holds("b", "docs/" + key, body));
    const Keys& downloads = accounts_["a"].downloads;
    EXPECT_LE(downloads.size(),
              own_downloads + (GetParam().mode == Mode::async ? async_downloads : 0))
        << testing::PrintToString(downloads);
  }

  std::map<std::string, Account> accounts_;
};

class BilledDownloads : public Billing {};

TEST_P(BilledDownloads,
       a_backlog_of_new_and_overwritten_keys_is_downloaded_only_by_an_async_target) {
  accounts_["b"].put_delay = 1s;
  for (const char letter : {'a', 'b', 'c'}) {
    put_object("small", std::string(10, letter));
    put_object("large", std::string(kLarge, letter));
  }
  expect_copy("small", std::string(10, 'c'), 3);
  expect_copy("large", std::string(kLarge, 'c'), 3);
}

TEST_P(BilledDownloads, an_upload_is_downloaded_only_by_an_async_target) {
  const std::string first(5 * kMiB, 'a');
  upload("k", {first, "tail"});
  expect_copy("k", first + "tail", 2);
}

TEST_P(BilledDownloads, stores_without_part_copies_download_each_part_once_to_assemble_it) {
  accounts_["a"].copies_parts = accounts_["b"].copies_parts = false;
  const std::string part(kLarge, 'a');
  upload("k", {part});
  expect_copy("k", part, 1, 1);
  EXPECT_LE(accounts_["b"].downloads.size(), 1U);
}

TEST_P(BilledDownloads, copied_bodies_give_their_space_back) {
  put_object("photo", std::string(kLarge, 'a'));
  upload("k", {"part"});
  settle();
  wait(10s);
  for (const char* const store : {"a", "b"}) EXPECT_EQ(needless_spares_of(store), Keys());
}

INSTANTIATE_TEST_SUITE_P(
    , BilledDownloads,
    testing::Values(Variant{.mode = Mode::async, .stores = 2},
                    Variant{.mode = Mode::async, .stores = 2, .versioning = "Enabled"},
                    Variant{.mode = Mode::semi_sync, .stores = 2},
                    Variant{.mode = Mode::sync, .stores = 2, .versioning = "Enabled"}),
    testing::PrintToStringParamName());

class BilledRequests : public Billing {
 protected:
  void put_every_30_seconds(Duration duration) {
    for (const MonoTime end = world_.mono_now() + duration; world_.mono_now() < end;) {
      const MonoTime next = world_.mono_now() + 30s;
      put_object(std::to_string(++puts_), "1");
      wait(next - world_.mono_now());
    }
  }

 private:
  int puts_ = 0;
};

TEST_P(BilledRequests, a_put_every_30_seconds_costs_at_most_36000_other_requests_a_day) {
  constexpr Duration kPeriod = 1h;  // includes a checkpoint
  put_every_30_seconds(2min);
  for (auto& [store, account] : accounts_) account.overhead.clear();
  put_every_30_seconds(kPeriod);
  for (const auto& [store, account] : accounts_) {
    int per_day = 0;
    for (const auto& [call, count] : account.overhead) per_day += count * int{24h / kPeriod};
    RecordProperty("daily_requests_to_" + store, per_day);
    EXPECT_LE(per_day, 36'000) << store << ": " << testing::PrintToString(account.overhead);
  }

  if (!GetParam().degrades) return;
  // The rare checks must not delay the reaction to a fault.
  cluster_.set_stalled("b", true);
  const MonoTime begun = world_.mono_now();
  put_object("last", "1");
  EXPECT_LT(world_.mono_now() - begun, 6s) << "simulated time";
  cluster_.set_stalled("b", false);
}

INSTANTIATE_TEST_SUITE_P(
    , BilledRequests,
    testing::Values(Variant{.mode = Mode::async, .stores = 2},
                    Variant{.mode = Mode::async, .stores = 2, .has_node_per_store = false},
                    Variant{.stores = 2, .degrades = true, .coordination = Coordination::witness}),
    testing::PrintToStringParamName());

}  // namespace
}  // namespace godwit::swarm
