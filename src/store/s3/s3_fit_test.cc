// Tests the adaptation of objects to a service, and the deletion of temporary objects' versions.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/objects.h"
#include "store/s3/s3_fit.h"
#include "support/s3_fixture.h"

namespace godwit::s3 {
namespace {

class FitTest : public test::S3Fixture {
 protected:
  /// Opens a store whose service returns the metadata of the last PUT for every key.
  void start(const std::string& options = "") {
    open("s3://buck/p/?etag=opaque&endpoint=http://h:1" + options,
         [this](const test::Asked& asked) { return respond(asked); });
  }
  test::ScriptedResponse respond(const test::Asked& asked) {
    const bool is_tagged = !asked.header("x-amz-tagging").empty();
    if (is_tagged && tag_status != 200) return {.status = tag_status};
    if (asked.target.contains("versions=")) return {.body = versions};
    if (asked.target.contains("versionId=")) return {.status = purge_status};
    if (asked.method == "POST") return {.body = "<DeleteResult></DeleteResult>"};
    if (asked.method == "PUT") last_put = asked;
    test::ScriptedResponse response{.headers = last_put.headers.fields()};
    response.headers.insert(response.headers.end(),
                            {{"Content-Length", "1"},
                             {"Last-Modified", "Sat, 21 Nov 2026 05:31:10 GMT"},
                             {"x-amz-version-id", versions.empty() ? "null" : "v"},
                             {"x-amz-tagging-count", keeps_tags ? "1" : "0"}});
    return response;
  }
  void write(const std::string& name) {
    MemoryBody body("x");
    ASSERT_TRUE(run(store->put(Context(world), name, {&body, 1}, {})));
  }
  /// Writes and deletes `name`, and returns the IDs of the versions that the store tried to delete.
  std::vector<std::string> purged_by_delete(const std::string& name) {
    write(name);
    transport.asked.clear();
    EXPECT_TRUE(run(remove_one(Context(world), *store, name)));
    std::vector<std::string> ids;
    for (const test::Asked& asked : transport.asked) {
      if (asked.method == "DELETE") ids.push_back(asked.target.substr(asked.target.find('=') + 1));
    }
    return ids;
  }
  void list_versions(const std::string& name, const std::string& truncated,
                     const std::string& more = "") {
    versions = "<ListVersionsResult><IsTruncated>" + truncated + "</IsTruncated>" +
               row("DeleteMarker", name, "marker", "true") + row("Version", name, "old", "false") +
               more + "</ListVersionsResult>";
  }
  static std::string row(const std::string& kind, const std::string& name, const std::string& id,
                         const std::string& latest) {
    return "<" + kind + "><Key>p/" + name + "</Key><VersionId>" + id + "</VersionId><IsLatest>" +
           latest + "</IsLatest></" + kind + ">";
  }

  const PutOptions tagged{.metadata = {.tags = {{"a&b", "c=d é"}, {"empty", ""}}}};
  const std::string temporary = ".godwit/candidate";
  unsigned tag_status = 200;
  bool keeps_tags = false;
  unsigned purge_status = 204;
  std::string versions;  ///< the response to ListObjectVersions; empty in an unversioned bucket
  test::Asked last_put;
};

TEST(UnportableFields, common_metadata_stays_visible_to_other_programs) {
  Metadata common{.content_type = "text/html; charset=utf-8",
                  .cache_control = "public, max-age=60",
                  .content_disposition = "attachment; filename=\"a b.txt\"",
                  .expires = "Tue, 01 Jan 2030 00:00:00 GMT",
                  .user = {{"file_name", "a, b"}},
                  .tags = {{"Cost Center", "a/b"}, {"empty", ""}}};
  EXPECT_EQ(take_unportable_fields({}, common), Metadata());
  EXPECT_EQ(take_unportable_fields({.software = Software::ceph}, common).user.size(), 1);
}

TEST(UnportableFields, what_any_service_refuses_or_alters_is_taken) {
  const Metadata odd{.content_type = "tëxt",
                     .cache_control = "max-age=soon",
                     .expires = "Mon, 01 Jan 2030 00:00:00 GMT",
                     .user = {{"a", ""}, {"b", "a  b"}, {"c", "a\tb"}, {"d", "=?UTF-8?B?YQ==?="}},
                     .tags = {{"city", "Zürich"}, {"teams", "a,b"}, {"aws:a", "b"}}};
  Metadata rest = odd;
  EXPECT_EQ(take_unportable_fields({}, rest), odd);
  EXPECT_EQ(rest, Metadata());
}

TEST_F(FitTest, tags_are_kept_in_metadata_if_the_service_refuses_or_drops_them) {
  for (const unsigned status : {501U, 400U, 200U}) {
    tag_status = status;
    start();
    ASSERT_TRUE(put("x", tagged)) << status;
    const Metadata read = head().value().metadata;
    EXPECT_EQ(read.tags, tagged.metadata.tags);
    EXPECT_TRUE(read.user.empty());
  }
}

TEST_F(FitTest, a_service_that_keeps_tags_is_tested_once) {
  keeps_tags = true;
  start();
  ASSERT_TRUE(put("x", tagged));
  EXPECT_EQ(transport.asked.at(2).method, "DELETE");
  ASSERT_TRUE(put("x", tagged));
  EXPECT_EQ(transport.asked.size(), 5);
  EXPECT_NE(last_put.header("x-amz-tagging"), "");
  EXPECT_EQ(last_put.header("x-amz-meta-godwit-tags"), "");
}

TEST_F(FitTest, an_outage_during_the_test_of_tags_decides_nothing) {
  keeps_tags = true;
  tag_status = 500;
  start();
  EXPECT_EQ(put("x", tagged).error().outcome(), Outcome::not_applied);
  tag_status = 200;
  ASSERT_TRUE(put("x", tagged));
  EXPECT_NE(last_put.header("x-amz-tagging"), "");
}

TEST_F(FitTest, metadata_that_could_not_be_read_back_is_refused) {
  start();
  const PutOptions huge{.metadata = {.user = {{"large", std::string(64 * kKiB, 'v')}}}};
  EXPECT_EQ(put("x", huge).error().code(), Code::invalid_argument);
}

TEST_F(FitTest, an_object_without_a_content_type_gets_the_default_of_s3) {
  start();
  write("k");
  EXPECT_EQ(last_put.header("content-type"), "binary/octet-stream");
}

TEST_F(FitTest, the_storage_class_applies_only_to_the_data_of_users) {
  start("&storage_class=GLACIER");
  for (const char* name : {"k", ".godwit/bodies/1", ".godwit/escaped/k"}) {
    write(name);
    EXPECT_EQ(last_put.header("x-amz-storage-class"), "GLACIER") << name;
  }
  for (const char* name : {".godwit/group", ".godwit/log/1", ".godwit/checkpoints/1"}) {
    write(name);
    EXPECT_EQ(last_put.header("x-amz-storage-class"), "") << name;
  }
}

TEST_F(FitTest, only_temporary_objects_in_versioned_buckets_are_deleted_by_version_id) {
  start();
  EXPECT_THAT(purged_by_delete(temporary), testing::IsEmpty());
  EXPECT_EQ(transport.asked.size(), 1);
  for (const char* name : {"k", ".godwit/bodies/1", ".godwit/log/1"}) {
    list_versions(name, "false");
    EXPECT_THAT(purged_by_delete(name), testing::IsEmpty()) << name;
  }
  list_versions(temporary, "false", row("Version", temporary + "0", "of_another_key", "false"));
  EXPECT_THAT(purged_by_delete(temporary), testing::ElementsAre("old", "marker"));
}

TEST_F(FitTest, a_purge_neither_deletes_a_new_object_nor_exposes_an_old_version) {
  start();
  list_versions(temporary, "false", row("Version", temporary, "new", "true"));
  EXPECT_THAT(purged_by_delete(temporary), testing::ElementsAre("old", "marker"));
  list_versions(temporary, "true");
  EXPECT_THAT(purged_by_delete(temporary), testing::ElementsAre("old"));
  list_versions(temporary, "false");
  purge_status = 403;
  EXPECT_THAT(purged_by_delete(temporary), testing::ElementsAre("old"));
  EXPECT_THAT(purged_by_delete(temporary), testing::IsEmpty())
      << "a locked bucket is not asked again";
}

}  // namespace
}  // namespace godwit::s3
