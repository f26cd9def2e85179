// Holds the requests and downloads that a vendor would bill (docs/concepts/costs.md).

#include <fmt/format.h>

#include "base/checksum.h"
#include "sim/swarm/script_fixture.h"
#include "store/layers/around.h"
#include "store/objects.h"
#include "support/store_calls.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

/// What a store has been asked to do, and how the store behaves.
struct Account {
  std::map<std::string, int> overhead;  ///< the requests without client data, by call and key
  std::vector<std::string> downloads;   ///< the names of plain objects and spares
  int data_writes = 0;
  int data_heads = 0;
  int copies = 0;
  std::function<Task<void>()> before_copy = {};  ///< runs once; the copy then ignores its condition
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
    ++account_.copies;
    if (const auto interfere = std::exchange(account_.before_copy, nullptr)) {
      GODWIT_CO_CHECK(co_await interfere());
      direct.if_match.clear();
    }
    co_return co_await Around::copy(context, key, direct, options);
  }
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override {
    CopySource direct = source;
    direct.store = &inner();
    ++account_.copies;
    co_return co_await Around::copy_part(context, upload, position, direct);
  }

 private:
  Task<Context> before(const Context& context, StoreCall call) override {
    const bool is_data = call.key.starts_with(".godwit/bodies/") || call.key.starts_with("docs/");
    if (!is_data) {
      ++account_.overhead[fmt::format("{} {}", to_string(call.operation), call.key)];
    } else if (call.operation == godwit::Operation::get) {
      account_.downloads.emplace_back(call.key);
    } else if (call.operation == godwit::Operation::head) {
      ++account_.data_heads;
    } else if (call.operation == godwit::Operation::put) {
      ++account_.data_writes;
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

  /// Copies `range` of "draft" to the first part of the upload at `target`, and returns the ETag.
  std::string copy_part(const std::string& target, ByteRange range) {
    const std::string bytes =
        fmt::format("bytes={}-{}", range.offset, range.offset + range.size - 1);
    return send_unjudged({"PUT",
                          target + "&partNumber=1",
                          "",
                          {{kSource, "/docs/draft"}, {"x-amz-copy-source-range", bytes}}})
        .element("ETag");
  }
  void settle_and_clear() {
    settle();
    wait(5s);
    for (auto& [name, account] : accounts_) account = {};
  }
  void expect_no_transfer(const std::string& key, const std::string& body) {
    settle();
    for (const auto& [name, account] : accounts_) {
      EXPECT_TRUE(installs(name, "docs/" + key, body)) << name;
      EXPECT_EQ(account.downloads, Keys()) << name;
      EXPECT_EQ(account.data_writes, 0) << name;
    }
    EXPECT_EQ(send_unjudged({"GET", "/docs/" + key}).body, body);
  }

  static constexpr const char* kSource = "x-amz-copy-source";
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

TEST_P(BilledDownloads, an_encrypted_stream_is_written_once) {
  const http::Headers::Field encryption{"x-amz-server-side-encryption", "AES256"};
  ASSERT_EQ(send_unjudged({"PUT", "/docs/first", "key", {encryption}}).summary(), "200");
  wait(3min);  // A name is free only after the late writes of earlier processes.
  settle_and_clear();
  const std::string body(8 * kMiB + 1, 'e');
  ASSERT_EQ(send_unjudged({"PUT", "/docs/k", body, {encryption}}).summary(), "200");
  settle();
  for (const auto& [name, account] : accounts_) {
    EXPECT_EQ(account.data_writes, 1) << name;
    EXPECT_EQ(account.copies, 0) << name;
  }
  const test::S3Response read = send_unjudged({"GET", "/docs/k"});
  EXPECT_TRUE(read.body == body);
  EXPECT_EQ(read.header("etag"), '"' + to_hex(md5(as_bytes(body))) + '"');
}

TEST_P(BilledDownloads, a_rename_downloads_and_uploads_nothing) {
  const std::string body(kLarge, 'a');
  put_object("draft", body);
  settle_and_clear();
  const test::S3Response copy = send_unjudged({"PUT", "/docs/k", "", {{kSource, "/docs/draft"}}});
  ASSERT_EQ(send_unjudged({"DELETE", "/docs/draft"}).summary(), "204");
  EXPECT_EQ(copy.element("ETag"), '"' + to_hex(md5(as_bytes(body))) + '"');
  expect_no_transfer("k", body);
}

TEST_P(BilledDownloads, a_copy_of_an_upload_or_of_its_ranges_downloads_and_uploads_nothing) {
  const std::string first = std::string(kMiB, 'a') + std::string(4 * kMiB, 'b');
  const std::string second(kLarge, 'c');
  upload("draft", {first, second});
  settle_and_clear();
  const test::S3Response copy = send_unjudged({"PUT", "/docs/j", "", {{kSource, "/docs/draft"}}});
  EXPECT_EQ(copy.element("ETag"), '"' + to_hex(md5(as_bytes(first + second))) + '"');
  const std::string target =
      "/docs/k?uploadId=" + send_unjudged({"POST", "/docs/k?uploads"}).element("UploadId");
  const std::string etag = copy_part(target, {kMiB, 4 * kMiB + kLarge});
  EXPECT_EQ(etag, '"' + to_hex(md5(as_bytes(first.substr(kMiB) + second))) + '"');
  wait(2s);
  ASSERT_EQ(send_unjudged({"POST", target, test::completion_xml(std::vector{etag})}).summary(),
            "200");
  expect_no_transfer("k", first.substr(kMiB) + second);
  EXPECT_EQ(send_unjudged({"GET", "/docs/j"}).body, first + second);
}

TEST_P(BilledDownloads, a_range_inside_a_block_is_copied_from_each_stores_own_bytes) {
  const std::string body = "head" + std::string(kLarge, 'a');
  put_object("draft", body);
  settle_and_clear();
  const std::string target =
      "/docs/k?uploadId=" + send_unjudged({"POST", "/docs/k?uploads"}).element("UploadId");
  const std::string etag = copy_part(target, {1, kLarge});
  wait(2s);
  ASSERT_EQ(send_unjudged({"POST", target, test::completion_xml(std::vector{etag})}).summary(),
            "200");
  settle();
  EXPECT_TRUE(holds("b", "docs/k", body.substr(1, kLarge)));
  for (const auto& [name, account] : accounts_)
    EXPECT_EQ(account.downloads, Keys{"docs/draft"}) << name;
}

TEST_P(BilledDownloads, a_service_that_ignores_the_condition_of_a_copy_delivers_no_other_bytes) {
  const std::string body(kLarge, 'a');
  put_object("draft", body);
  settle_and_clear();
  accounts_["a"].before_copy = [this]() -> Task<void> {
    MemoryBody other(std::string(kLarge, 'b'));
    const std::string key = "docs/draft";
    const PutOptions options;
    GODWIT_CO_CHECK(co_await cluster_.store("a").put(context_, key, {&other, kLarge}, options));
    co_return Result<void>();
  };
  const test::S3Response copy = send_unjudged({"PUT", "/docs/k", "", {{kSource, "/docs/draft"}}});
  settle();
  const std::string content = send_unjudged({"GET", "/docs/k"}).body;
  EXPECT_EQ(copy.element("ETag"), '"' + to_hex(md5(as_bytes(content))) + '"');
  for (const char* const store : {"a", "b"}) EXPECT_TRUE(installs(store, "docs/k", content, 2min));
}

TEST_P(BilledDownloads, a_copy_succeeds_although_one_store_has_lost_the_source) {
  const std::string body(kLarge, 'a');
  for (const std::string store : {"a", "b"}) {
    put_object("draft", body);
    settle();
    ASSERT_TRUE(result_of(remove_one(context_, cluster_.store(store), "docs/draft")));
    EXPECT_EQ(send_unjudged({"PUT", "/docs/" + store, "", {{kSource, "/docs/draft"}}}).summary(),
              "200");
    settle();
    for (const char* const each : {"a", "b"}) EXPECT_TRUE(installs(each, "docs/" + store, body));
  }
}

INSTANTIATE_TEST_SUITE_P(
    , BilledDownloads,
    testing::Values(Variant{.mode = Mode::async, .stores = 2},
                    Variant{.mode = Mode::async, .stores = 2, .versioning = "Enabled"},
                    Variant{.mode = Mode::semi_sync, .stores = 2},
                    Variant{.mode = Mode::sync, .stores = 2, .versioning = "Enabled"}),
    testing::PrintToStringParamName());

class CachedReads : public Billing {
 protected:
  CachedReads() { cluster_.options().read_cache_size = 4 * kMiB; }
};

TEST_P(CachedReads, download_each_version_once) {
  for (const char letter : {'a', 'b'}) {
    const std::string body(kLarge, letter);
    put_object("k", body);
    settle_and_clear();
    for (int i = 0; i < 3; ++i) EXPECT_EQ(send_unjudged({"GET", "/docs/k"}).body, body);
    EXPECT_EQ(send_unjudged({"GET", "/docs/k", "", {{"range", "bytes=1-2"}}}).body,
              body.substr(1, 2));
    EXPECT_EQ(accounts_["a"].downloads.size() + accounts_["b"].downloads.size(), 1U);
  }
  ASSERT_EQ(send_unjudged({"DELETE", "/docs/k"}).summary(), "204");
  EXPECT_EQ(send_unjudged({"GET", "/docs/k"}).status, 404);
}

INSTANTIATE_TEST_SUITE_P(, CachedReads, testing::Values(Variant{.stores = 2}),
                         testing::PrintToStringParamName());

class FirstCopy : public Billing {};

TEST_P(FirstCopy, looks_at_few_names_and_keeps_the_objects_that_the_target_already_has) {
  constexpr int kKeys = 400;
  const auto key = [](int number) { return fmt::format("{:03}", number); };
  for (int i = 0; i < kKeys; ++i) put_object(key(i), "ours");
  ASSERT_TRUE(result_of(test::put_object(context_, cluster_.store("d"), "docs/398", "ours")));
  ASSERT_TRUE(result_of(test::put_object(context_, cluster_.store("d"), "docs/399", "theirs")));
  ASSERT_TRUE(result_of(cluster_.reconfigure(node("a"), {"a", "b", "d"})));
  for (int i = 0; i < kKeys; ++i) EXPECT_TRUE(installs("d", "docs/" + key(i), "ours", 1min)) << i;
  EXPECT_LT(accounts_["d"].data_heads, kKeys / 2);
  const std::vector<ReviewItem> items = review();
  ASSERT_EQ(items.size(), 1U);
  EXPECT_EQ(items.front().key, "docs/399");
}

INSTANTIATE_TEST_SUITE_P(, FirstCopy,
                         testing::Values(Variant{
                             .stores = 2, .has_node_per_store = false, .has_spare = true}),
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

TEST_P(BilledRequests, successful_calls_cause_no_further_health_checks) {
  put_every_30_seconds(2min);
  settle_and_clear();
  for (int i = 0; i < 200; ++i) {
    put_object(std::to_string(i), i % 2 == 0 ? "1" : std::string(kLarge, '1'));
    EXPECT_EQ(send_unjudged({"GET", "/docs/0"}).body, "1");
    wait(3s);
  }
  for (const auto& [store, account] : accounts_) {
    int checks = 0;
    for (const auto& [call, count] : account.overhead)
      checks += call.starts_with("head") ? count : 0;
    RecordProperty("heads_at_" + store, checks);
    EXPECT_LE(checks * int{24h / 10min}, 5000)
        << store << ": " << testing::PrintToString(account.overhead);
  }
}

TEST_P(BilledRequests, a_put_every_30_seconds_costs_at_most_16000_other_requests_a_day) {
  constexpr Duration kPeriod = 1h;  // includes a checkpoint
  put_every_30_seconds(2min);
  for (auto& [store, account] : accounts_) account.overhead.clear();
  put_every_30_seconds(kPeriod);
  for (const auto& [store, account] : accounts_) {
    int per_day = 0;
    for (const auto& [call, count] : account.overhead) per_day += count * int{24h / kPeriod};
    RecordProperty("daily_requests_to_" + store, per_day);
    EXPECT_LE(per_day, 16'000) << store << ": " << testing::PrintToString(account.overhead);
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
