// Tests paginated listings against a scripted server. An invalid page must never end a listing
// silently.
#include <gtest/gtest.h>

#include <map>
#include <sstream>

#include "http/url.h"
#include "support/s3_fixture.h"

namespace godwit::s3 {
namespace {

using test::Asked;
using test::ScriptedResponse;

std::string row(const std::string& key, const std::string& rest =
                                            "<LastModified>2026-11-21T05:31:10.125Z</LastModified>"
                                            "<Size>17</Size>") {
  return "<Contents><Key>" + key + "</Key>" + rest + "</Contents>";
}

std::string page(const std::string& rows, const std::string& more = "") {
  return "<ListBucketResult><EncodingType>url</EncodingType><IsTruncated>" +
         std::string(more.empty() ? "false" : "true") + "</IsTruncated>" + rows +
         (more == "-" ? "" : more) + "</ListBucketResult>";
}

std::string token(const std::string& text) {
  return "<NextContinuationToken>" + text + "</NextContinuationToken>";
}

class ListingTest : public test::S3Fixture {
 protected:
  static Task<std::string> walk(Context context, Store& from, ListOptions options) {
    const std::unique_ptr<Listing> listing = from.list(options);
    std::string all;
    for (int pages = 0; pages < 100; ++pages) {
      GODWIT_CO_TRY(const std::vector<ListEntry> entries, co_await listing->next(context));
      if (entries.empty()) co_return all;
      for (const ListEntry& entry : entries) all += entry.key + " ";
    }
    co_return fail(Code::internal, "it never ends");
  }

  /// Returns the keys, each followed by a space, or the error.
  std::string list(const std::vector<std::string>& pages, const ListOptions& options = {},
                   const std::string& url = "s3://buck/p/?endpoint=http://h:1") {
    open(url, [&](const Asked&) -> Result<ScriptedResponse> {
      return ScriptedResponse{.body = pages[std::min(transport.asked.size(), pages.size()) - 1]};
    });
    const Result<std::string> walked = run(walk(Context(world), *store, options));
    return walked
               ? *walked
               : std::string(to_string(walked.error().code())) + ": " + walked.error().to_string();
  }
};

TEST_F(ListingTest, a_start_that_is_not_past_the_prefix_is_not_sent) {
  for (const std::string start : {"!", "a"}) {
    EXPECT_EQ(list({page(row("p/a") + row("p/ab"))}, {.prefix = "a", .start_after = start}),
              start == "a" ? "ab " : "a ab ");
    EXPECT_FALSE(transport.asked.front().target.contains("start-after"));
  }
}

TEST_F(ListingTest, continues_with_the_token_or_after_the_last_key) {
  EXPECT_EQ(list({page(row("p/a"), token("t%")), page(row("p/b"))}), "a b ");
  EXPECT_NE(transport.asked[1].target.find("continuation-token=t%25"), std::string::npos);
  EXPECT_EQ(list({page(row("p/a%2Bb"), "-"), page(row("p/b"))}), "a+b b ");
  EXPECT_NE(transport.asked[1].target.find("start-after=p%2Fa%2Bb"), std::string::npos);
}

TEST_F(ListingTest, names_the_keys_that_come_in_the_wrong_order) {
  for (const auto& pages :
       {std::vector<std::string>{page(row("p/b"), token("t")), page(row("p/a"))},
        {page(row("p/a") + row("p/b") + row("p/b"))}}) {
    const std::string said = list(pages);
    EXPECT_TRUE(said.starts_with("corrupted")) << said;
    EXPECT_NE(said.find("came after 'b'"), std::string::npos) << said;
  }
}

// An out-of-order key must not hide later keys, because a sync would delete them at the target.
TEST_F(ListingTest, out_of_order_keys_are_an_error_even_past_the_end_bound) {
  ListOptions options;
  options.start_after = "a";
  options.end_before = "m";
  EXPECT_EQ(list({page(row("p/b") + row("p/z"))}, options), "b ");
  EXPECT_EQ(list({page(row("p/c") + row("p/b") + row("p/z"))}, options), "b c ");
  const std::vector<std::string> late{page(row("p/c"), token("t")), page(row("p/b") + row("p/z"))};
  EXPECT_TRUE(list(late, options).starts_with("corrupted"));
}

/// A service that lists folder by folder, as SeaweedFS does.
class FolderService {
 public:
  explicit FolderService(const std::vector<std::string>& keys) {
    for (const std::string& key : keys) keys_[path_of(key)] = key;
  }

  [[nodiscard]] ScriptedResponse answer(const Asked& asked) const {
    const std::string prefix = argument(asked, "prefix");
    const std::string token_given = argument(asked, "continuation-token");
    const std::string after = token_given.empty() ? argument(asked, "start-after") : token_given;
    const std::size_t most = std::stoul(argument(asked, "max-keys"));
    const bool by_level = !argument(asked, "delimiter").empty();
    std::string rows;
    std::string last;
    std::size_t count = 0;
    for (const auto& [path, key] : keys_) {
      const std::size_t slash = by_level ? key.find('/', prefix.size()) : std::string::npos;
      const std::string name = key.substr(0, slash == std::string::npos ? slash : slash + 1);
      const bool is_old =
          path <= path_of(after) || (by_level && after.ends_with('/') && name == after);
      if (!key.starts_with(prefix) || is_old || name == last) continue;
      if (count++ == most) return {.body = page(rows, token(last))};
      last = name;
      rows += slash == std::string::npos
                  ? row(key)
                  : "<CommonPrefixes><Prefix>" + name + "</Prefix></CommonPrefixes>";
    }
    return {.body = page(rows)};
  }

 private:
  static std::vector<std::string> path_of(const std::string& key) {
    std::vector<std::string> path;
    std::istringstream names(key);
    for (std::string name; std::getline(names, name, '/');) path.push_back(name);
    return path;
  }
  static std::string argument(const Asked& asked, const std::string& name) {
    const std::size_t at = asked.target.find("&" + name + "=");
    if (at == std::string::npos) return "";
    const std::size_t begin = at + name.size() + 2;
    return http::uri_decode(asked.target.substr(begin, asked.target.find('&', begin) - begin))
        .value();
  }

  std::map<std::vector<std::string>, std::string> keys_;
};

TEST_F(ListingTest, sorts_keys_when_the_service_lists_folder_by_folder) {
  const std::vector<std::string> sorted = {"a", "a-b",   "a/b-c", "a/b/c", "a/b/d", "a/b0",    "a0",
                                           "b", "c.d/e", "c/d",   "c/e/f", "d.zip", "photos/x"};
  const FolderService service(sorted);
  const auto walk_all = [&](const ListOptions& options) {
    open("s3://buck/?endpoint=http://h:1",
         [&](const Asked& asked) -> Result<ScriptedResponse> { return service.answer(asked); });
    const Result<std::string> walked = run(walk(Context(world), *store, options));
    return walked ? *walked : walked.error().to_string();
  };
  for (const std::size_t page_size : {1U, 2U, 1000U}) {
    for (const std::string& start : {std::string(), std::string("a/b/c"), std::string("c.")}) {
      for (const std::string& prefix : {std::string(), std::string("a"), std::string("a/b")}) {
        std::string expected;
        for (const std::string& each : sorted) {
          if (each > start && each < "d" && each.starts_with(prefix)) expected += each + " ";
        }
        const ListOptions options{
            .prefix = prefix, .start_after = start, .end_before = "d", .page_size = page_size};
        EXPECT_EQ(walk_all(options), expected) << page_size << " " << start << " " << prefix;
      }
    }
  }
  EXPECT_EQ(walk_all({.prefix = "a/", .depth = Depth::level}), "a/b-c a/b/ a/b0 ");
}

TEST_F(ListingTest, probes_the_listing_order_once) {
  open("s3://buck/?endpoint=http://h:1", [&](const Asked&) -> Result<ScriptedResponse> {
    return ScriptedResponse{.body = page(row("a/b") + row("c"))};
  });
  for (int i = 0; i < 3; ++i) {
    const ListOptions all;
    EXPECT_EQ(run(walk(Context(world), *store, all)).value(), "a/b c ");
  }
  EXPECT_EQ(transport.asked.size(), 4U);
}

TEST_F(ListingTest, a_row_without_size_or_time_is_an_error_and_not_zero) {
  const std::string time = "<LastModified>2026-11-21T05:31:10.125Z</LastModified>";
  EXPECT_EQ(list({page(row("p/a", time + "<Size>0</Size>"))}), "a ");
  for (const std::string& rest :
       {time, time + "<Size></Size>", time + "<Size>-1</Size>", time + "<Size>1x</Size>",
        time + "<Size>99999999999999999999</Size>", std::string("<Size>1</Size>"),
        std::string("<Size>1</Size><LastModified>yesterday</LastModified>")}) {
    EXPECT_TRUE(list({page(row("p/a", rest))}).starts_with("corrupted")) << rest;
  }
  EXPECT_TRUE(list({page(row(""))}).starts_with("corrupted"));
  EXPECT_TRUE(list({page(row("p/%zz"))}).starts_with("corrupted"));
}

TEST_F(ListingTest, keys_outside_of_the_prefix_are_refused) {
  EXPECT_TRUE(list({page(row("q/a"))}).starts_with("corrupted"));
  ListOptions options;
  options.prefix = "d/";
  EXPECT_EQ(list({page(row("p/d/a"))}, options), "d/a ");
  EXPECT_TRUE(list({page(row("p/e/a"))}, options).starts_with("corrupted"));
}

TEST_F(ListingTest, an_object_named_like_the_prefix_is_skipped) {
  EXPECT_EQ(list({page(row("p/"), token("t")), page(row("p/a"))}), "a ");
  // Also works without continuation tokens, which ListObjects V1 does not have.
  EXPECT_EQ(list({page(row("p/"), "-"), page(row("p/a"))}, {},
                 "s3://buck/p/?endpoint=http://h:1&list_version=1"),
            "a ");
  EXPECT_NE(transport.asked[1].target.find("marker=p%2F"), std::string::npos);
}

TEST_F(ListingTest, the_prefix_that_contains_the_start_is_omitted) {
  ListOptions options;
  options.depth = Depth::level;
  options.start_after = "a/1";
  const std::string prefixes =
      "<CommonPrefixes><Prefix>p/a/</Prefix></CommonPrefixes>"
      "<CommonPrefixes><Prefix>p/b/</Prefix></CommonPrefixes>";
  EXPECT_EQ(list({page(prefixes)}, options), "b/ ");
}

TEST_F(ListingTest, a_listing_that_does_not_advance_is_an_error) {
  EXPECT_TRUE(list({page(row("p/a"), "-"), page(row("p/a"), "-")}).starts_with("corrupted"));
  EXPECT_TRUE(list({page("", "-")}).starts_with("corrupted"));
}

TEST_F(ListingTest, a_single_level_listing_omits_a_prefix_before_the_start) {
  ListOptions level;
  level.depth = Depth::level;
  level.start_after = "d/x";
  const auto prefix = [](const std::string& name) {
    return "<CommonPrefixes><Prefix>p%2F" + name + "%2F</Prefix></CommonPrefixes>";
  };
  EXPECT_EQ(list({page(prefix("d") + prefix("e"))}, level), "e/ ");
}

TEST_F(ListingTest, endless_empty_pages_are_an_error) {
  EXPECT_EQ(list({page("", token("t")), page(row("p/a"))}), "a ");
  EXPECT_TRUE(list({page("", token("t"))}).starts_with("corrupted"));
}

TEST_F(ListingTest, version_1_continues_with_markers) {
  const std::string url = "s3://buck/?endpoint=http://h:1&list_version=1";
  EXPECT_EQ(list({page(row("a") + row("b"), "-"), page(row("c"))}, {}, url), "a b c ");
  EXPECT_EQ(transport.asked[0].target.find("list-type"), std::string::npos);
  EXPECT_NE(transport.asked[1].target.find("marker=b"), std::string::npos);
  ListOptions level;
  level.depth = Depth::level;
  const std::string prefix = "<CommonPrefixes><Prefix>d%2F</Prefix></CommonPrefixes>";
  const std::string order = page(row("d/x"));
  const std::string first = page(prefix, "<NextMarker>d%2F~</NextMarker>");
  EXPECT_EQ(list({first, order, page(row("e"))}, level, url), "d/ e ");
  EXPECT_NE(transport.asked[2].target.find("marker=d%2F~"), std::string::npos);
}

}  // namespace
}  // namespace godwit::s3
