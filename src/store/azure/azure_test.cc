// Tests what Azurite cannot show: Azure's own response formats, failures and managed identities.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "base/checksum.h"
#include "store/azure/azure_client.h"
#include "store/azure/azure_format.h"
#include "store/azure/azure_store.h"
#include "support/fake_world.h"
#include "support/run_task.h"
#include "support/scripted_transport.h"

namespace godwit::azure {
namespace {

using namespace std::chrono_literals;
using test::Asked;
using test::ScriptedResponse;
using Keys = std::vector<std::string>;

const std::string kTime = "Sat, 21 Nov 2026 05:31:10 GMT";

ScriptedResponse blob_with(const std::string& bytes, const std::string& modified = kTime) {
  return {.headers = {{"Content-Length", std::to_string(bytes.size())},
                      {"Content-MD5", to_base64(md5(as_bytes(bytes)))},
                      {"ETag", "\"0x1\""},
                      {"x-ms-blob-type", "BlockBlob"},
                      {"Date", kTime},
                      {"Last-Modified", modified}}};
}

/// Returns a page in Azure's format. Each of `names` is a whole <Name> element.
ScriptedResponse page_of(const Keys& names, const std::string& next_marker = "") {
  std::string xml =
      "\xef\xbb\xbf<?xml version=\"1.0\"?><EnumerationResults A=\"https://a/\"><Blobs>";
  for (const std::string& name : names) {
    xml += fmt::format(
        "<Blob>{}<Properties><Last-Modified>{}</Last-Modified><Etag>0x1</Etag><Content-Length>1"
        "</Content-Length><Content-MD5 /></Properties><Metadata><Name>x</Name></Metadata>"
        "<OrMetadata /></Blob>",
        name, kTime);
  }
  return {.body =
              xml + "</Blobs><NextMarker>" + next_marker + "</NextMarker></EnumerationResults>"};
}

class AzureTest : public testing::Test {
 protected:
  AzureTest() { world.variables = {{"AZURE_STORAGE_KEY", "a2V5"}}; }

  void open(test::ScriptedTransport::Script script) {
    transport.script = std::move(script);
    store = azure_scheme(transport).open(world, spec).value();
  }
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world, std::move(task));
  }
  Result<ObjectInfo> head() { return run(store->head(context, key)); }
  Result<PutResult> put(const std::string& bytes, const PutOptions& options = {}) {
    ViewBody body(as_bytes(bytes));
    return run(store->put(context, key, {&body, bytes.size()}, options));
  }
  Result<Keys> list(const ListOptions& options = {}) {
    Keys keys;
    for (const auto listing = store->list(options);;) {
      GODWIT_TRY(const auto page, run(listing->next(context)));
      if (page.empty()) return keys;
      for (const ListEntry& entry : page) keys.push_back(entry.key);
    }
  }

  test::FakeWorld world;
  Context context{world};
  test::ScriptedTransport transport{world, {}};
  StoreSpec spec = parse_store_url("azure://box?account=me", "/").value();
  std::unique_ptr<Store> store;
  const std::string key = "k";
};

TEST(AzureFormat, any_metadata_round_trips_through_identifiers_and_ascii) {
  PutOptions options;
  options.metadata.user = {{"a-b", ""},          {"a_b", " x"},          {"_a_2db", "base64:eA=="},
                           {"1st", "gr\u00fcn"}, {"_godwit_tags", "\n"}, {"a.b", "a  b"}};
  options.metadata.tags = {{"a=&%", "%26"}, {"empty", ""}};
  http::Response response{.status = 200, .headers = metadata_headers(options).value()};
  EXPECT_EQ(response.headers.find("x-ms-blob-content-type"), "binary/octet-stream");
  response.headers.remove("x-ms-blob-content-type");
  for (const auto& [name, value] : response.headers.fields()) {
    EXPECT_EQ(name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_", 10), name.npos);
  }
  EXPECT_EQ(response.headers.find("x-ms-meta-_a_2db"), "base64:") << "the format is persistent";
  for (const auto& [name, value] : blob_with("").headers) response.headers.add(name, value);
  EXPECT_EQ(read_blob_info("k", response)->metadata, options.metadata);
  response.headers.add("x-ms-meta-_Foreign", "1");
  EXPECT_EQ(read_blob_info("k", response)->metadata.user.at("_foreign"), "1");
}

TEST(AzureFormat, refuses_names_that_the_service_changes_or_sorts_differently) {
  for (const char* name :
       {"a/", "/a", "a//b", "a.", "a./b", "a\\b", "a\x7f", "\u0081", "\U0001f426"}) {
    EXPECT_FALSE(check_name(name)) << name;
  }
  for (const char* name : {".a/b c", "\u00a0\u65e5\uff08", "a..b"}) {
    EXPECT_TRUE(check_name(name)) << name;
  }
}

TEST(AzureSignature, sorts_underscores_before_digits) {
  const Call call{
      .method = "PUT", .blob = "a b", .query = {{"comp", "x/"}}, .upload = {nullptr, 3}};
  http::Request request;
  for (const char* name : {"x-ms-meta-i0", "x-ms-meta-i_", "if-match"})
    request.headers.add(name, "v");
  EXPECT_EQ(string_to_sign({.account = "me", .container_path = "/box"}, call, request),
            "PUT\n\n\n3\n\n\n\n\nv\n\n\n\nx-ms-meta-i_:v\nx-ms-meta-i0:v\n/me/box/a%20b\ncomp:x/");
}

TEST_F(AzureTest, a_managed_identity_outlasts_a_failure_of_its_service_until_it_expires) {
  world.variables = {{"AZURE_CLIENT_ID", "id"}};
  bool is_down = false;
  open([&](const Asked& asked) -> Result<ScriptedResponse> {
    if (asked.endpoint.host == "me.blob.core.windows.net") return blob_with("");
    if (is_down) return ScriptedResponse{.status = 500};
    const auto expires = (world.wall_now() + 1h).time_since_epoch() / 1s;
    return ScriptedResponse{
        .body = fmt::format(R"({{"access_token":"t","expires_on":"{}"}})", expires)};
  });
  ASSERT_TRUE(head() && head());
  ASSERT_EQ(transport.asked.size(), 3);
  EXPECT_EQ(transport.asked[0].line(),
            "GET http://169.254.169.254/metadata/identity/oauth2/token?api-version=2018-02-01"
            "&resource=https%3A%2F%2Fstorage.azure.com%2F&client_id=id");
  EXPECT_EQ(transport.asked[0].header("Metadata"), "true");
  EXPECT_EQ(transport.asked[2].header("Authorization"), "Bearer t");
  is_down = true;
  ASSERT_TRUE(run(world.sleep_until(world.mono_now() + 30min, {})));
  EXPECT_TRUE(head());
  world.turned = 1h;
  EXPECT_EQ(head().error().code(), Code::unavailable);
}

TEST_F(AzureTest, a_rotated_sas_token_is_read_from_its_file) {
  spec.secrets["sas_token_file"] = world.path("sas");
  open([](const Asked&) { return blob_with(""); });
  for (const std::string token : {"sig=1", "sig=2"}) {
    world.write("sas", "?" + token + "\n");
    ASSERT_TRUE(head());
    EXPECT_EQ(transport.asked.back().target, "/box/k?" + token);
    ASSERT_TRUE(run(world.sleep_until(world.mono_now() + 1min, {})));
  }
}

TEST_F(AzureTest, a_lost_response_is_resolved_only_by_a_recent_blob_with_the_sent_bytes) {
  ScriptedResponse stored = blob_with("new");
  open([&](const Asked& asked) -> Result<ScriptedResponse> {
    if (asked.method == "HEAD") return stored;
    return fail(Error(Code::unavailable, "reset").with(Outcome::unknown));
  });
  const PutOptions absent{.condition = Condition::absent};
  EXPECT_TRUE(put("new", absent));
  EXPECT_EQ(put("other", absent).error().outcome(), Outcome::unknown);
  stored = blob_with("new", "Sat, 21 Nov 2026 05:30:00 GMT");
  EXPECT_EQ(put("new", absent).error().outcome(), Outcome::unknown);
}

TEST_F(AzureTest, a_protected_blob_is_not_a_failed_condition) {
  open([](const Asked&) {
    return ScriptedResponse{.status = 412, .headers = {{"x-ms-error-code", "LeaseIdMissing"}}};
  });
  EXPECT_EQ(put("x").error().code(), Code::permission_denied);
}

TEST_F(AzureTest, a_put_fails_if_the_service_has_stored_other_bytes) {
  open([](const Asked&) { return blob_with("other"); });
  EXPECT_EQ(put("x").error().code(), Code::corrupted);
}

TEST_F(AzureTest, a_large_put_is_sent_in_verified_blocks_and_keeps_its_md5) {
  open([](const Asked&) { return ScriptedResponse{.status = 201}; });
  const std::string bytes(64 * kMiB + 1, 'x');
  const Md5Digest digest = md5(as_bytes(bytes));
  EXPECT_EQ(put(bytes)->etag, to_hex(digest));
  ASSERT_EQ(transport.asked.size(), 6);
  const Asked& block = transport.asked[4];
  EXPECT_EQ(block.header("content-md5"), to_base64(md5(as_bytes(block.body))));
  EXPECT_EQ(transport.asked[5].header("x-ms-blob-content-md5"), to_base64(digest));
}

TEST_F(AzureTest, a_listing_resumes_near_its_start_and_reports_odd_names) {
  open([](const Asked& asked) {
    if (asked.target.contains("marker=2")) return page_of({"<Name>c</Name>", "<Name>d</Name>"});
    if (asked.target.contains("marker=1")) return page_of({}, "2");
    return page_of({"<Name>a&amp;</Name>", "<Name Encoded=\"true\">b%EF%BF%BF</Name>"}, "1");
  });
  Keys odd;
  const auto report = [&](const std::string& name, std::string_view) { odd.push_back(name); };
  EXPECT_EQ(list({.left_out = report}).value(), (Keys{"a&", "c", "d"}));
  EXPECT_EQ(odd, Keys{"b\xef\xbf\xbf"});
  transport.asked.clear();
  EXPECT_EQ(list({.start_after = "c"}).value(), Keys{"d"});
  EXPECT_EQ(transport.asked.size(), 1);
  EXPECT_EQ(list({.start_after = "b"}).value(), (Keys{"c", "d"}));
  EXPECT_EQ(transport.asked.size(), 4) << "the marker of 'c' could skip a newer blob 'bb'";
}

TEST_F(AzureTest, a_truncated_or_unordered_listing_is_an_error) {
  const std::string whole = page_of({"<Name>a</Name>"}).body;
  for (std::size_t cut = 0; cut < whole.size(); ++cut) {
    open([&](const Asked&) { return ScriptedResponse{.body = whole.substr(0, cut)}; });
    EXPECT_FALSE(list()) << cut;
  }
  open([](const Asked& asked) {
    return asked.target.contains("marker") ? page_of({"<Name>a</Name>"})
                                           : page_of({"<Name>b</Name>"}, "1");
  });
  EXPECT_EQ(list().error().code(), Code::corrupted);
}

}  // namespace
}  // namespace godwit::azure
