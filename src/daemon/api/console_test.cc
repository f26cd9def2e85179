#include "daemon/common/console.h"

#include <gtest/gtest.h>

#include <regex>

#include "support/service_fixture.h"

namespace godwit::daemon {
namespace {

using ConsoleTest = ServiceTest;

TEST_F(ConsoleTest, the_page_and_its_files_need_no_token_and_may_load_nothing_else) {
  api = "operate_token = \"the-operate-token\"\n";
  open();
  const Response page = ask("GET", "/");
  ASSERT_EQ(page.status, 200U);
  EXPECT_EQ(page.headers.find("Content-Type"), "text/html; charset=utf-8");
  const std::string policy(page.headers.find("Content-Security-Policy").value_or(""));
  EXPECT_TRUE(policy.starts_with("default-src 'self';")) << policy;
  EXPECT_EQ(policy.find("unsafe"), std::string::npos) << policy;
  EXPECT_EQ(page.headers.find("X-Content-Type-Options"), "nosniff");
  EXPECT_EQ(page.headers.find("Cache-Control"), "no-cache");
  EXPECT_EQ(ask("GET", "/console/app.js").headers.find("Content-Type"),
            "text/javascript; charset=utf-8");
  EXPECT_EQ(ask("GET", "/console/style.css").headers.find("Content-Type"),
            "text/css; charset=utf-8");
  EXPECT_EQ(ask("GET", "/console/icon.svg").headers.find("Content-Type"), "image/svg+xml");
}

TEST_F(ConsoleTest, files_are_compressed_on_request_and_cacheable) {
  open();
  const std::string path = "/console/dygraph.min.js";
  const Response plain = ask("GET", path);
  const Response packed = ask("GET", path, "", {{"Accept-Encoding", "gzip, deflate"}});
  EXPECT_FALSE(plain.headers.find("Content-Encoding"));
  EXPECT_EQ(packed.headers.find("Content-Encoding"), "gzip");
  EXPECT_EQ(packed.headers.find("Vary"), "Accept-Encoding");
  EXPECT_LT(2 * packed.body.size(), plain.body.size());
  EXPECT_TRUE(packed.body.starts_with("\x1f\x8b"));
  const Response refused = ask("GET", path, "", {{"Accept-Encoding", "gzip;q=0"}});
  EXPECT_EQ(refused.body.size(), plain.body.size());

  const std::string etag(plain.headers.find("ETag").value_or(""));
  EXPECT_TRUE(etag.starts_with("W/\"")) << etag;
  const Response known = ask("GET", path, "", {{"If-None-Match", "\"x\", " + etag}});
  EXPECT_EQ(known.status, 304U);
  EXPECT_TRUE(known.body.empty());
  EXPECT_EQ(known.headers.find("ETag"), etag);
  EXPECT_EQ(ask("GET", path, "", {{"If-None-Match", "W/\"other\""}}).status, 200U);
}

TEST_F(ConsoleTest, nothing_but_its_files_is_served_whatever_the_path) {
  open();
  for (const char* path :
       {"/console/", "/console", "/console/nothing.js", "/console/../etc/passwd",
        "/console/..%2f..%2fetc%2fpasswd", "/console/%2e%2e/x", "/console/app.js/",
        "/console/app.js%00", "/console//app.js", "/console/APP.JS", "//", "/index.html"}) {
    const Response got = ask("GET", path);
    EXPECT_EQ(got.status, 404U) << path;
    EXPECT_EQ(got.json()["error"]["code"], "not_found") << path << got.body;
  }
}

TEST(Console, is_complete_small_and_contacts_no_other_host) {
  std::size_t size = 0;
  for (const Asset& asset : assets()) {
    size += asset.gzip.size();
    EXPECT_FALSE(asset.bytes.empty()) << asset.name;
    if (asset.name.starts_with("dygraph") || asset.name.ends_with(".module.js")) continue;
    const std::string text(asset.bytes);
    for (const char* forbidden : {"style=", "onclick=", "innerHTML", "<script>", "eval("}) {
      EXPECT_EQ(text.find(forbidden), std::string::npos) << forbidden << " in " << asset.name;
    }
    const std::regex host(R"((https?:)?//[a-z0-9.-]+\.(com|org|net|io)(/[a-z]*)?)");
    for (std::sregex_iterator at(text.begin(), text.end(), host), end; at != end; ++at) {
      EXPECT_EQ(at->str(), "http://www.w3.org/") << asset.name;
    }
    const std::regex named(R"re((console/|from '\./)([a-z_.]+))re");
    for (std::sregex_iterator at(text.begin(), text.end(), named), end; at != end; ++at) {
      EXPECT_NE(find_asset(assets(), (*at)[2].str()), nullptr) << (*at)[2] << " of " << asset.name;
      const bool preloaded =
          find_asset(assets(), "index.html")->bytes.find((*at)[2].str()) != std::string_view::npos;
      EXPECT_TRUE(preloaded) << (*at)[2] << " is not preloaded";
    }
  }
  EXPECT_LT(size, 150'000U);
  EXPECT_GT(assets().size(), 10U);
}

}  // namespace
}  // namespace godwit::daemon
