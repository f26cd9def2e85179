#include "store/s3/s3_snapshot.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "base/text.h"
#include "http/url.h"
#include "support/s3_fixture.h"

namespace godwit::s3 {
namespace {

struct StoredVersion {
  std::string key;
  int year = 0;  ///< also the version's ID
  std::string element = "Version";
};

/// A bucket at the start of 2020. Its history is ordered as S3 lists it.
const std::vector<StoredVersion> kHistory = {
    {"deleted-after", 2021, "DeleteMarker"},
    {"deleted-after", 2019},
    {"deleted-before", 2021},
    {"deleted-before", 2019, "DeleteMarker"},
    {"deleted-before", 2018},
    {"k", 2023},
    {"k", 2022},
    {"k", 2021},
    {"k", 2020},
    {"k", 2019},
    {"k-newer", 2021},
    {"new/x", 2021},
    {"old/new", 2021},
    {"old/x", 2019},
};

std::string parameter_of(std::string_view target, std::string_view name) {
  target.remove_prefix(target.find('?') + 1);
  while (!target.empty()) {
    std::string_view value = take_until(target, '&');
    if (take_until(value, '=') == name) return http::uri_decode(value).value();
  }
  return "";
}

/// Responds to ListObjectVersions for `kHistory`, with at most `limit` rows.
std::string versions_response(const std::string& target, std::size_t limit) {
  const std::string prefix = parameter_of(target, "prefix");
  const std::string after_id = parameter_of(target, "version-id-marker");
  std::string last_key = parameter_of(target, "key-marker");
  std::string last_id = after_id;
  std::string rows;
  for (const auto& [key, year, element] : kHistory) {
    const bool is_level = !parameter_of(target, "delimiter").empty();
    const std::size_t slash = is_level ? key.find('/', prefix.size()) : std::string::npos;
    const std::string name = slash == std::string::npos ? key : key.substr(0, slash + 1);
    const std::string id = slash == std::string::npos ? std::to_string(year) : "";
    const bool is_next = name > last_key || (name == last_key && id < last_id);
    if (!key.starts_with(prefix) || !is_next) continue;
    if (limit-- == 0) {
      return fmt::format(
          "<R>{}<IsTruncated>true</IsTruncated><NextKeyMarker>{}</NextKeyMarker>"
          "<NextVersionIdMarker>{}</NextVersionIdMarker></R>",
          rows, last_key, last_id);
    }
    rows += id.empty() ? "<CommonPrefixes><Prefix>" + name + "</Prefix></CommonPrefixes>"
                       : fmt::format(
                             "<{0}><Key>{1}</Key><VersionId>{2}</VersionId><Size>4</Size>"
                             "<LastModified>{2}-01-01T00:00:00.000Z</LastModified></{0}>",
                             element, key, id);
    last_key = name;
    last_id = id;
  }
  return "<R>" + rows + "<IsTruncated>false</IsTruncated></R>";
}

class SnapshotTest : public test::S3Fixture {
 protected:
  /// Opens the bucket. The body of each version is its ID.
  void open_as_of(const std::string& time, std::size_t page_size = 1000) {
    open("s3://buck?endpoint=http://h:1&as_of=" + time, [page_size](const test::Asked& asked) {
      if (asked.target.contains("?versions=")) {
        return test::ScriptedResponse{.body = versions_response(asked.target, page_size)};
      }
      return test::ScriptedResponse{
          .headers = {{"Content-Length", "4"}, {"Last-Modified", "Sat, 21 Nov 2020 05:31:10 GMT"}},
          .body = parameter_of(asked.target, "versionId")};
    });
  }

  std::string keys(const ListOptions& options) {
    const auto listing = store->list(options);
    for (std::string all;;) {
      const auto entries = run(listing->next(Context(world))).value();
      if (entries.empty()) return all;
      for (const ListEntry& entry : entries) all += entry.key + " ";
    }
  }
};

TEST_F(SnapshotTest, lists_the_objects_of_that_time_with_any_page_size) {
  for (std::size_t page_size = 1; page_size <= kHistory.size(); ++page_size) {
    open_as_of("2020-01-01T00:00:00Z", page_size);
    EXPECT_EQ(keys({}), "deleted-after k old/x ") << page_size;
    EXPECT_EQ(keys({.depth = Depth::level}), "deleted-after k old/ ") << page_size;
    EXPECT_EQ(keys({.start_after = "deleted-after", .end_before = "m"}), "k ") << page_size;
  }
}

TEST_F(SnapshotTest, reads_the_version_of_that_time) {
  open_as_of("2020-01-01T00:00:00Z", 2);
  EXPECT_EQ(get(), "2020");
  const std::size_t requests = transport.asked.size();
  EXPECT_EQ(get(), "2020");
  EXPECT_EQ(transport.asked.size(), requests + 1) << "the version was looked up again";
  EXPECT_EQ(run(read(Context(world), *store, "deleted-after")), "2019");
  for (const char* absent : {"deleted", "deleted-before", "k-newer"}) {
    EXPECT_EQ(run(read(Context(world), *store, absent)).error().code(), Code::not_found);
  }
  open_as_of("2020-01-01T01:59:59%2B02:00");
  EXPECT_EQ(get(), "2019");
}

TEST_F(SnapshotTest, sends_no_write) {
  open_as_of("2020-01-01T00:00:00Z");
  EXPECT_EQ(put("x").error().code(), Code::permission_denied);
  EXPECT_FALSE(run(store->remove(Context(world), std::span(&key, 1))));
  EXPECT_FALSE(run(store->multipart()->create(Context(world), key, {})));
  EXPECT_TRUE(transport.asked.empty());
}

TEST_F(SnapshotTest, needs_a_past_time_with_a_zone) {
  for (const std::string time : {"2020-01-01T00:00:00", "2020-01-01", "2199-01-01T00:00:00Z"}) {
    const StoreSpec spec = parse_store_url("s3://buck/p/?as_of=" + time, "/").value();
    EXPECT_FALSE(s3_scheme(transport).open(world, spec)) << time;
  }
}

TEST_F(SnapshotTest, refuses_a_bucket_that_has_been_written_without_versioning) {
  open("s3://buck?as_of=2020-01-01T00:00:00Z", [](const test::Asked&) {
    return test::ScriptedResponse{
        .body =
            "<R><Version><Key>k</Key><VersionId>null</VersionId><Size>1</Size><LastModified>"
            "2021-01-01T00:00:00Z</LastModified></Version><IsTruncated>false</IsTruncated></R>"};
  });
  EXPECT_EQ(head().error().code(), Code::unsupported);
}

TEST(VersionsPage, is_rejected_if_incomplete) {
  const std::string whole = versions_response("", 5);
  ASSERT_TRUE(parse_versions_page(whole));
  for (std::size_t size = 0; size < whole.size(); ++size) {
    EXPECT_FALSE(parse_versions_page(whole.substr(0, size))) << size;
  }
  EXPECT_FALSE(parse_versions_page("<R><IsTruncated>true</IsTruncated></R>"));
}

}  // namespace
}  // namespace godwit::s3
