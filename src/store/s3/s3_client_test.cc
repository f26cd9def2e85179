// Tests how the client corrects and retries a rejected request, using a scripted service.
#include <gtest/gtest.h>

#include "http/sigv4.h"
#include "store/s3/s3_xml.h"
#include "support/s3_fixture.h"
#include "world/signal.h"

namespace godwit::s3 {
namespace {

using namespace std::chrono_literals;
using test::Asked;
using test::ScriptedResponse;

const http::Headers::Field kModified = {"Last-Modified", "Sat, 21 Nov 2026 05:31:10 GMT"};
const std::string kUrl = "s3://buck/?endpoint=http://h:1&etag=opaque";

ScriptedResponse refusal(unsigned status, const std::string& code, const std::string& more = "") {
  return {.status = status, .body = "<Error><Code>" + code + "</Code>" + more + "</Error>"};
}

ScriptedResponse object() {
  return {.headers = {{"Content-Length", "0"}, {"ETag", "\"e\""}, kModified}, .body = ""};
}

std::string http_date(WallTime time) {
  static constexpr const char* kMonths[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                            "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(std::chrono::floor<std::chrono::seconds>(time - day));
  char text[64];
  std::snprintf(text, sizeof text, "Thu, %02u %s %04d %02d:%02d:%02d GMT",
                static_cast<unsigned>(date.day()), kMonths[static_cast<unsigned>(date.month()) - 1],
                static_cast<int>(date.year()), static_cast<int>(clock.hours().count()),
                static_cast<int>(clock.minutes().count()),
                static_cast<int>(clock.seconds().count()));
  return text;
}

WallTime signed_at(const Asked& asked) {
  const std::string date = asked.header("x-amz-date");
  return parse_timestamp(date.substr(0, 4) + "-" + date.substr(4, 2) + "-" + date.substr(6, 5) +
                         ":" + date.substr(11, 2) + ":" + date.substr(13, 2) + "Z")
      .value();
}

class ClientTest : public test::S3Fixture {
 protected:
  /// Opens a fake S3 service whose clock is `ahead` of ours. As in S3, HEAD errors have no body.
  void open_with_clock(Duration ahead) {
    open(kUrl, [this, ahead](const Asked& asked) -> Result<ScriptedResponse> {
      const WallTime now = world.wall_now() + ahead;
      const bool right = std::chrono::abs(signed_at(asked) - now) < 15min;
      ScriptedResponse said = right ? object() : refusal(403, "RequestTimeTooSkewed");
      if (asked.method == "HEAD") said.body.clear();
      said.headers.emplace_back("Date", http_date(now));
      return said;
    });
  }
  std::size_t requests() const { return transport.asked.size(); }
};

TEST_F(ClientTest, corrects_any_clock_skew_once) {
  for (const Duration ahead : {Duration(1h), Duration(-1h), Duration(24h * 400)}) {
    open_with_clock(ahead);
    EXPECT_TRUE(put("bytes"));
    EXPECT_EQ(requests(), 2);
    EXPECT_EQ(transport.asked[1].body, "bytes");
    EXPECT_TRUE(put("bytes"));
    EXPECT_EQ(requests(), 3) << "it forgot";
    open_with_clock(ahead);
    EXPECT_TRUE(head()) << "a rejected HEAD has no error body";
  }
}

TEST_F(ClientTest, other_rejections_are_not_retried) {
  open(kUrl, [this](const Asked&) -> Result<ScriptedResponse> {
    ScriptedResponse said = refusal(403, "AccessDenied");
    said.headers.emplace_back("Date", http_date(world.wall_now() + 1h));
    return said;
  });
  EXPECT_EQ(put("x").error().code(), Code::permission_denied);
  EXPECT_EQ(requests(), 1);
}

asio::awaitable<void> head_one(World& world, Store& store, std::string key, int& succeeded) {
  const Result<ObjectInfo> info = co_await store.head(Context(world), key);
  if (info) ++succeeded;
}

asio::awaitable<void> head_many(World& world, Store& store, int& succeeded) {
  TaskGroup group(world.executor());
  for (int i = 0; i < 16; ++i) {
    group.spawn(head_one(world, store, "k" + std::to_string(i), succeeded));
  }
  co_await group.join();
}

// A wrong clock gets all concurrent requests rejected. One clock correction must serve them all.
TEST_F(ClientTest, concurrent_calls_share_a_correction) {
  transport.delay = 1s;
  open_with_clock(1h);
  int succeeded = 0;
  ASSERT_TRUE(world.run(head_many(world, *store, succeeded)));
  EXPECT_EQ(succeeded, 16);
  open("s3://buck/", [](const Asked& asked) -> Result<ScriptedResponse> {
    if (asked.header("authorization").find("/eu-1/") != std::string::npos) return object();
    return ScriptedResponse{
        .status = 400, .headers = {{"x-amz-bucket-region", "eu-1"}}, .body = ""};
  });
  succeeded = 0;
  ASSERT_TRUE(world.run(head_many(world, *store, succeeded)));
  EXPECT_EQ(succeeded, 16);
  EXPECT_EQ(requests(), 32);
  EXPECT_EQ(transport.asked.back().endpoint.host, "buck.s3.eu-1.amazonaws.com");
}

TEST_F(ClientTest, signs_a_redirect_again_and_forgets_a_temporary_redirect) {
  open(kUrl, [](const Asked& asked) -> Result<ScriptedResponse> {
    if (asked.endpoint.host == "other") return object();
    ScriptedResponse said = refusal(307, "TemporaryRedirect");
    said.headers.emplace_back("Location", "http://other:2" + asked.target);
    return said;
  });
  EXPECT_TRUE(put("bytes"));
  EXPECT_EQ(transport.asked[1].body, "bytes");
  EXPECT_NE(transport.asked[0].header("authorization"), transport.asked[1].header("authorization"));
  EXPECT_TRUE(put("bytes"));
  EXPECT_EQ(requests(), 4);
}

TEST_F(ClientTest, remembers_a_permanent_redirect) {
  open(kUrl, [](const Asked& asked) -> Result<ScriptedResponse> {
    if (asked.line() == "PUT http://buck.elsewhere:1/k") return object();
    return refusal(301, "PermanentRedirect", "<Endpoint>buck.elsewhere:1</Endpoint>");
  });
  EXPECT_TRUE(put("bytes"));
  EXPECT_TRUE(put("bytes"));
  EXPECT_EQ(requests(), 3);
}

TEST_F(ClientTest, limits_the_number_and_destination_of_redirects) {
  std::string location;
  open("s3://buck/?endpoint=https://h", [&](const Asked& asked) -> Result<ScriptedResponse> {
    ScriptedResponse said = refusal(307, "TemporaryRedirect");
    const bool there = asked.endpoint.host == "h";
    said.headers.emplace_back("Location", there ? location : "https://h/buck/k");
    return said;
  });
  location = "https://other/buck/k";
  EXPECT_FALSE(put("x"));
  EXPECT_EQ(requests(), 5);
  for (const char* bad : {"http://other/buck/k", "https://other/buck/other", "https://other/", "/k",
                          "https://h/buck/k"}) {
    transport.asked.clear();
    location = bad;
    EXPECT_FALSE(put("x"));
    EXPECT_EQ(requests(), 1) << bad;
  }
}

/// A body that cannot be rewound.
class Stream final : public Body {
 public:
  explicit Stream(std::string bytes) : inner_(std::move(bytes)) {}
  Task<std::size_t> read(MutableByteSpan into) override { return inner_.read(into); }

 private:
  MemoryBody inner_;
};

TEST_F(ClientTest, an_unread_stream_survives_a_redirect) {
  for (const bool early : {true, false}) {
    const auto redirect = [](const Asked& asked) {
      ScriptedResponse said = refusal(307, "TemporaryRedirect");
      said.headers.emplace_back("Location", "http://other:2" + asked.target);
      return said;
    };
    open(kUrl, [&](const Asked& asked) -> Result<ScriptedResponse> {
      return asked.endpoint.host == "other" ? object() : redirect(asked);
    });
    transport.before_body = [&](const Asked& asked) -> std::optional<ScriptedResponse> {
      if (early && asked.endpoint.host != "other") return redirect(asked);
      return std::nullopt;
    };
    Stream body("bytes");
    const auto stored = run(store->put(Context(world), key, {&body, 5}, {}));
    EXPECT_EQ(stored.has_value(), early);
    if (early) {
      EXPECT_EQ(transport.asked.back().body, "bytes");
    }
  }
}

TEST_F(ClientTest, renews_expired_credentials) {
  world.variables = {{"AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:9/keys"}};
  int given = 0;
  open(kUrl, [&](const Asked& asked) -> Result<ScriptedResponse> {
    if (asked.endpoint.port == 9) {
      const std::string number = std::to_string(++given);
      return ScriptedResponse{.body = R"({"AccessKeyId":"K)" + number +
                                      R"(","SecretAccessKey":"s","Token":"t)" + number +
                                      R"(","Expiration":"2027-01-01T00:00:00Z"})"};
    }
    const bool old = asked.header("authorization").find("Credential=K1/") != std::string::npos;
    return old ? refusal(400, "ExpiredToken") : object();
  });
  EXPECT_TRUE(put("x"));
  EXPECT_EQ(given, 2);
}

TEST_F(ClientTest, uses_rotated_credentials_after_any_rejection) {
  const auto write_keys = [this](const std::string& name) {
    world.write(".aws/credentials",
                "[default]\naws_access_key_id=" + name + "\naws_secret_access_key=s\n");
  };
  world.variables.clear();
  world.variables["HOME"] = world.path("");
  for (const ScriptedResponse& refused :
       {refusal(403, "InvalidAccessKeyId"), refusal(403, "SignatureDoesNotMatch"),
        refusal(403, "AccessDenied"), refusal(401, "Unauthorized"), refusal(400, "InvalidToken")}) {
    write_keys("OLD");
    bool rotated = false;
    open(kUrl, [&](const Asked& asked) -> Result<ScriptedResponse> {
      const bool old = asked.header("authorization").find("Credential=OLD/") != std::string::npos;
      if (old != rotated) return object();
      ScriptedResponse said = refused;
      if (asked.method == "HEAD") said.body.clear();
      return said;
    });
    EXPECT_TRUE(put("x"));
    rotated = true;
    write_keys("NEW");
    EXPECT_TRUE(head()) << refused.body;
    EXPECT_TRUE(put("x")) << refused.body;
    EXPECT_EQ(requests(), 4) << "one refusal";
    rotated = false;
    EXPECT_FALSE(put("x")) << refused.body;
    EXPECT_EQ(requests(), 5) << "no other credentials exist";
  }
}

TEST_F(ClientTest, sends_the_headers_that_the_options_require) {
  const auto always = [](const Asked&) -> Result<ScriptedResponse> { return object(); };
  open(kUrl + "&requester_pays=yes", always);
  EXPECT_TRUE(head());
  EXPECT_EQ(transport.asked[0].header("x-amz-request-payer"), "requester");
  open(kUrl, always);
  EXPECT_TRUE(put("x"));
  EXPECT_EQ(transport.asked[0].header("x-amz-content-sha256"), "UNSIGNED-PAYLOAD");
  open(kUrl + "&payload=signed", always);
  EXPECT_TRUE(put("x"));
  EXPECT_EQ(transport.asked[0].header("x-amz-content-sha256"), http::kSignedChunks);
  EXPECT_EQ(transport.asked[0].header("x-amz-decoded-content-length"), "1");
  EXPECT_TRUE(transport.asked[0].body.starts_with("1;chunk-signature="));
  EXPECT_TRUE(put(""));
  EXPECT_EQ(transport.asked[1].header("x-amz-content-sha256"), to_hex(sha256({})));
}

TEST_F(ClientTest, a_link_is_signed_with_the_corrected_settings) {
  const Context context(world);
  const auto link = [&](Duration lifetime) {
    return run(presign_get(context, *store, key, lifetime));
  };
  world.variables["AWS_SESSION_TOKEN"] = "t+";
  open_with_clock(1h);
  const std::string url = link(90s + 500ms).value();
  EXPECT_TRUE(url.starts_with("http://h:1/buck/k?X-Amz-Algorithm=AWS4-HMAC-SHA256&")) << url;
  EXPECT_NE(url.find("&X-Amz-Expires=90&X-Amz-Security-Token=t%2B&"), std::string::npos) << url;
  const std::string then = http::amz_date(world.wall_now() + 1h);
  EXPECT_NE(url.find("&X-Amz-Date=" + then.substr(0, 11)), std::string::npos) << url;
  EXPECT_EQ(requests(), 2) << "only one extra HEAD is expected";
  EXPECT_EQ(link(24h * 7 + 1s).error().code(), Code::invalid_argument);
  EXPECT_EQ(link(0s).error().code(), Code::invalid_argument);
  open(kUrl,
       [](const Asked&) -> Result<ScriptedResponse> { return ScriptedResponse{.status = 404}; });
  EXPECT_EQ(link(1h).error().code(), Code::not_found);
  open(kUrl + "&anonymous=yes", [](const Asked&) -> Result<ScriptedResponse> { return object(); });
  EXPECT_EQ(link(1h).error().code(), Code::unsupported);
}

TEST_F(ClientTest, sends_and_verifies_checksums) {
  const std::string sum = "x-amz-checksum-crc32c";
  std::string told = "4waSgw==";
  for (const auto& [endpoint, payload] : {std::pair("http://h:1", http::kSignedChunksTrailer),
                                          std::pair("https://h:1", http::kUnsignedChunksTrailer)}) {
    open("s3://buck/?checksum=crc32c&endpoint=" + std::string(endpoint),
         [&](const Asked&) -> Result<ScriptedResponse> {
           return ScriptedResponse{.headers = {{"Content-Length", "9"}, {sum, told}, kModified},
                                   .body = "123456789"};
         });
    told = "4waSgw==";
    EXPECT_TRUE(put("123456789"));
    EXPECT_EQ(transport.asked[0].header("x-amz-trailer"), sum);
    EXPECT_EQ(transport.asked[0].header("x-amz-content-sha256"), payload);
    EXPECT_NE(transport.asked[0].body.find(sum + ":4waSgw==\r\n"), std::string::npos);
    EXPECT_TRUE(put(""));
    EXPECT_EQ(transport.asked[1].header(sum), "AAAAAA==");
    EXPECT_EQ(get().value(), "123456789");
    EXPECT_EQ(transport.asked[2].header("x-amz-checksum-mode"), "ENABLED");
    told = "4waSgg==";
    EXPECT_EQ(get().error().code(), Code::corrupted);
    told = "4waSgg==-2";
    EXPECT_TRUE(get()) << "a composite checksum was treated as a full checksum";
  }
}

TEST_F(ClientTest, a_failed_read_is_never_applied) {
  Result<ScriptedResponse> answer = fail(Error(Code::unavailable, "broke").with(Outcome::unknown));
  open(kUrl, [&](const Asked&) { return answer; });
  EXPECT_EQ(head().error().outcome(), Outcome::not_applied);
  EXPECT_EQ(put("x").error().outcome(), Outcome::unknown);
  answer = refusal(500, "InternalError");
  EXPECT_EQ(get().error().outcome(), Outcome::not_applied);
  EXPECT_EQ(put("x").error().outcome(), Outcome::unknown);
}

TEST_F(ClientTest, a_wrong_range_in_the_response_is_rejected) {
  std::string told;
  open(kUrl, [&](const Asked&) -> Result<ScriptedResponse> {
    ScriptedResponse said{
        .status = 206, .headers = {{"Content-Length", "4"}, kModified}, .body = "data"};
    if (!told.empty()) said.headers.emplace_back("Content-Range", told);
    return said;
  });
  GetOptions options;
  options.range = ByteRange{10, 4};
  for (const auto& [range, right] :
       {std::pair("bytes 10-13/100", true), std::pair("bytes 0-3/100", false),
        std::pair("bytes 100-103/1000", false), std::pair("", false)}) {
    told = range;
    const auto got = run(store->get(Context(world), key, options));
    EXPECT_EQ(got.has_value(), right) << range;
  }
  EXPECT_EQ(get().error().code(), Code::corrupted) << "a partial body must be rejected";
}

TEST_F(ClientTest, a_copy_response_without_an_etag_is_rejected) {
  ScriptedResponse answer{.body =
                              "<CopyObjectResult><ETag>&quot;e&quot;</ETag></CopyObjectResult>"};
  open("s3://buck/?endpoint=http://h:1",
       [&](const Asked&) -> Result<ScriptedResponse> { return answer; });
  CopySource source;
  source.store = store.get();
  source.key = "from";
  EXPECT_EQ(run(store->copy(Context(world), key, source, {}))->etag, "e");
  answer.body.resize(answer.body.find("<ETag>"));
  const auto copied = run(store->copy(Context(world), key, source, {}));
  ASSERT_FALSE(copied);
  EXPECT_EQ(copied.error().outcome(), Outcome::unknown);
}

TEST_F(ClientTest, opening_sends_no_request_and_creates_no_bucket) {
  open(kUrl, [](const Asked&) -> Result<ScriptedResponse> { return refusal(404, "NoSuchBucket"); });
  EXPECT_EQ(requests(), 0);
  const auto listing = store->list({});
  const Context context(world);
  const auto page = run(listing->next(context));
  ASSERT_FALSE(page);
  EXPECT_EQ(page.error().code(), Code::not_found);
  EXPECT_NE(page.error().hint().find("create the bucket"), std::string::npos);
  ASSERT_EQ(requests(), 1);
  EXPECT_EQ(transport.asked[0].method, "GET");
}

TEST_F(ClientTest, a_conditional_delete_sends_the_etag) {
  unsigned status = 412;
  open(kUrl, [&status](const Asked&) -> Result<ScriptedResponse> {
    if (status == 204) return ScriptedResponse{.status = 204};
    return refusal(status, status == 412 ? "PreconditionFailed" : "NoSuchKey");
  });
  const std::vector<std::string> keys = {"a"};
  const RemoveOptions options{.if_match = "e1"};
  const Context context(world);
  const auto refused = run(store->remove(context, keys, options)).value();
  EXPECT_EQ(refused.front().error().code(), Code::precondition_failed);
  for (const unsigned fine : {404U, 204U}) {
    status = fine;
    EXPECT_TRUE(run(store->remove(context, keys, options))->front()) << fine;
  }
  ASSERT_EQ(requests(), 3);
  EXPECT_EQ(transport.asked[0].method, "DELETE");
  EXPECT_EQ(transport.asked[0].headers.find("if-match"), "e1");
}

// AWS documents a 404, not a 412, for an If-Match write to an object that has been deleted.
TEST_F(ClientTest, a_conditional_write_to_a_deleted_object_fails_its_precondition) {
  std::string code = "NoSuchKey";
  open(kUrl, [&code](const Asked&) -> Result<ScriptedResponse> { return refusal(404, code); });
  const PutOptions match{.condition = Condition::matches, .etag = "e1"};
  EXPECT_EQ(put("bytes", match).error().code(), Code::precondition_failed);
  EXPECT_EQ(put("bytes", match).error().outcome(), Outcome::not_applied);
  const std::vector<PartInfo> parts = {{1, 5, "e"}};
  const auto completed =
      run(store->multipart()->complete(Context(world), {key, "u", {}}, parts, match));
  EXPECT_EQ(completed.error().code(), Code::precondition_failed);
  const GetOptions read{.if_match = "e1"};
  EXPECT_EQ(run(store->get(Context(world), key, read)).error().code(), Code::not_found);
  code = "NoSuchBucket";
  EXPECT_EQ(put("bytes", match).error().code(), Code::not_found);
}

// In a versioned bucket, Ceph RGW 16 rejects If-Match even when the ETag matches.
TEST_F(ClientTest, drops_conditions_that_the_service_wrongly_rejects) {
  std::string there = "e1";
  open(kUrl, [&there](const Asked& asked) -> Result<ScriptedResponse> {
    if (asked.headers.find("if-match")) return refusal(412, "PreconditionFailed");
    return ScriptedResponse{.headers = {{"ETag", '"' + there + '"'}, {"Content-Length", "5"}},
                            .body = ""};
  });
  const PutOptions match{.condition = Condition::matches, .etag = "e1"};
  there = "e2";
  EXPECT_EQ(put("bytes", match).error().code(), Code::precondition_failed)
      << "another client has written";
  EXPECT_TRUE(store->capabilities().put_if_match);
  there = "e1";
  (void)put("bytes", match);
  EXPECT_EQ(transport.asked.back().method, "PUT");
  EXPECT_FALSE(transport.asked.back().headers.find("if-match"));
  EXPECT_FALSE(store->capabilities().put_if_match) << "callers must check the version with a HEAD";
}

TEST_F(ClientTest, a_strict_store_never_drops_the_condition_of_a_put) {
  open(std::string(kUrl) + "&conditional_put=strict", [](const Asked&) -> Result<ScriptedResponse> {
    return refusal(409, "ConditionalRequestConflict");
  });
  const PutOptions match{.condition = Condition::matches, .etag = "e1"};
  EXPECT_EQ(put("bytes", match).error().code(), Code::precondition_failed);
  EXPECT_EQ(requests(), 1);
}

TEST_F(ClientTest, a_batch_delete_has_a_result_per_key) {
  open(kUrl, [](const Asked&) -> Result<ScriptedResponse> {
    return ScriptedResponse{
        .body =
            "<DeleteResult><Error><Key>a</Key><Code>AccessDenied</Code></Error><Error>"
            "<Key>b</Key><Code>SlowDown</Code></Error><Error><Key>c</Key>"
            "<Code>NoSuchKey</Code></Error></DeleteResult>"};
  });
  const std::vector<std::string> keys = {"a", "b", "c", "d"};
  const auto outcome = run(store->remove(Context(world), keys)).value();
  EXPECT_EQ(outcome[0].error().code(), Code::permission_denied);
  EXPECT_EQ(outcome[1].error().code(), Code::throttled);
  EXPECT_TRUE(outcome[2] && outcome[3]);
  EXPECT_TRUE(run(store->remove(Context(world), {}))->empty());
  EXPECT_EQ(requests(), 1);
}

}  // namespace
}  // namespace godwit::s3
