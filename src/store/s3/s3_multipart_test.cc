// Tests the requests of multipart uploads, and the rejection of invalid responses.
#include <gtest/gtest.h>

#include "base/checksum.h"
#include "store/memory/memory_store.h"
#include "support/s3_fixture.h"

namespace godwit::s3 {
namespace {

using test::Asked;
using test::ScriptedResponse;

const std::string kMultipartUrl = "s3://buck/p/?endpoint=http://h:1";

ScriptedResponse xml(const std::string& root, const std::string& inner) {
  return {.body = "<" + root + ">" + inner + "</" + root + ">"};
}

class MultipartTest : public test::S3Fixture {
 protected:
  /// Returns the responses in order, and then repeats the last response.
  void serve(std::vector<Result<ScriptedResponse>> answers,
             const std::string& url = kMultipartUrl) {
    open(url, [answers = std::move(answers), at = std::size_t{0}](const Asked&) mutable {
      const std::size_t now = std::min(at, answers.size() - 1);
      ++at;
      return answers[now];
    });
  }
  Multipart& uploads() { return *store->multipart(); }
  Result<PartInfo> copy_part(Store& from, std::optional<ByteRange> range) {
    CopySource source;
    source.store = &from;
    source.key = "from";
    source.if_match = "e";
    source.range = range;
    return run(uploads().copy_part(context, upload, {3, 0}, source));
  }

  const Context context{world};
  const UploadId upload{key, "u/1", {}};
};

TEST_F(MultipartTest, creating_an_upload_requires_an_id_in_the_response) {
  serve({xml("InitiateMultipartUploadResult", "<UploadId>u/1</UploadId>")},
        kMultipartUrl + "&checksum=crc32c");
  const auto begun = run(uploads().create(context, key, {}));
  ASSERT_TRUE(begun) << begun.error().to_string();
  EXPECT_EQ(begun->id, "u/1");
  EXPECT_EQ(begun->key, key);
  EXPECT_EQ(transport.asked[0].line(), "POST http://h:1/buck/p/k?uploads=");
  EXPECT_EQ(transport.asked[0].header("x-amz-checksum-algorithm"), "")
      << "MinIO would then require each part's checksum in the completion";
  serve({xml("InitiateMultipartUploadResult", "")});
  EXPECT_EQ(run(uploads().create(context, key, {})).error().code(), Code::corrupted);
  EXPECT_EQ(run(uploads().create(context, std::string(2000, 'k'), {})).error().code(),
            Code::invalid_argument);
  EXPECT_EQ(transport.asked.size(), 1) << "an invalid key causes no request";
}

TEST_F(MultipartTest, a_part_is_sent_with_its_number_and_returns_its_etag) {
  serve({ScriptedResponse{.headers = {{"ETag", "\"e2\""}}, .body = ""}});
  MemoryBody body("bytes");
  const auto part = run(uploads().put_part(context, upload, {2, 0}, {&body, 5}));
  ASSERT_TRUE(part) << part.error().to_string();
  EXPECT_EQ(part->number, 2U);
  EXPECT_EQ(part->size, 5U);
  EXPECT_EQ(part->etag, "e2");
  EXPECT_EQ(transport.asked[0].line(), "PUT http://h:1/buck/p/k?partNumber=2&uploadId=u%2F1");
  serve({ScriptedResponse{.status = 404, .body = "<Error><Code>NoSuchUpload</Code></Error>"}});
  MemoryBody again("bytes");
  const auto refused = run(uploads().put_part(context, upload, {2, 0}, {&again, 5}));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Code::not_found);
  EXPECT_EQ(refused.error().where().operation, "put part");
}

TEST_F(MultipartTest, a_part_is_copied_by_range_and_requires_an_etag) {
  serve({xml("CopyPartResult", "<ETag>\"e3\"</ETag>")});
  const auto part = copy_part(*store, ByteRange{10, 5});
  ASSERT_TRUE(part) << part.error().to_string();
  EXPECT_EQ(part->etag, "e3");
  EXPECT_EQ(part->size, 5U);
  EXPECT_EQ(transport.asked[0].header("x-amz-copy-source"), "/buck/p/from");
  EXPECT_EQ(transport.asked[0].header("x-amz-copy-source-range"), "bytes=10-14");
  EXPECT_EQ(transport.asked[0].header("x-amz-copy-source-if-match"), "e");
  serve({xml("CopyPartResult", "")});
  const auto blank = copy_part(*store, std::nullopt);
  ASSERT_FALSE(blank);
  EXPECT_EQ(blank.error().code(), Code::corrupted);
  EXPECT_EQ(blank.error().outcome(), Outcome::unknown);
  const auto other = make_memory_store(world, "other");
  EXPECT_EQ(copy_part(*other, std::nullopt).error().code(), Code::unsupported);
}

TEST_F(MultipartTest, part_listings_follow_all_pages) {
  const auto page = [](int number, const std::string& rest) {
    return xml("ListPartsResult", "<Part><PartNumber>" + std::to_string(number) +
                                      "</PartNumber><Size>5</Size><ETag>\"e\"</ETag></Part>" +
                                      rest);
  };
  const std::string more =
      "<IsTruncated>true</IsTruncated><NextPartNumberMarker>1</NextPartNumberMarker>";
  const std::string end = "<IsTruncated>false</IsTruncated>";
  serve({page(1, more), page(2, end)});
  const auto parts = run(uploads().parts(context, upload));
  ASSERT_TRUE(parts) << parts.error().to_string();
  ASSERT_EQ(parts->size(), 2U);
  EXPECT_EQ(parts->back().number, 2U);
  EXPECT_TRUE(transport.asked[1].target.ends_with("&part-number-marker=1"));
  // Bad pages: the pagination marker repeats; the marker is missing; the body is not a listing.
  for (const ScriptedResponse& stuck :
       {page(1, more), xml("ListPartsResult", more), ScriptedResponse{.body = "<html>"}}) {
    serve({stuck});
    EXPECT_EQ(run(uploads().parts(context, upload)).error().code(), Code::corrupted) << stuck.body;
    EXPECT_LE(transport.asked.size(), 2U);
  }
}

TEST_F(MultipartTest, upload_listings_follow_all_pages_and_omit_foreign_uploads) {
  const auto page = [](const std::string& name, const std::string& rest) {
    return xml("ListMultipartUploadsResult",
               "<Upload><Key>" + name +
                   "</Key><UploadId>u</UploadId><Initiated>2026-11-21T05:31:10.000Z</Initiated>"
                   "</Upload>" +
                   rest);
  };
  const std::string more =
      "<IsTruncated>true</IsTruncated><NextKeyMarker>p/a</NextKeyMarker>"
      "<NextUploadIdMarker>u</NextUploadIdMarker>";
  const std::string end = "<IsTruncated>false</IsTruncated>";
  serve({page("p/a", more), page("p/ab", end)});
  const auto found = run(uploads().list(context, "a"));
  ASSERT_TRUE(found) << found.error().to_string();
  ASSERT_EQ(found->size(), 2U);
  EXPECT_EQ(found->back().key, "ab");
  EXPECT_TRUE(transport.asked[0].target.ends_with("?uploads=&prefix=p%2Fa"));
  EXPECT_TRUE(transport.asked[1].target.ends_with("&key-marker=p%2Fa&upload-id-marker=u"));
  for (const ScriptedResponse& stuck :
       {page("p/a", more), page("q/a", end), xml("ListMultipartUploadsResult", more),
        ScriptedResponse{.body = "<html>"}}) {
    serve({stuck});
    EXPECT_EQ(run(uploads().list(context, "a")).error().code(), Code::corrupted) << stuck.body;
    EXPECT_LE(transport.asked.size(), 2U);
  }
}

TEST_F(MultipartTest, completion_fetches_the_etag_if_the_response_has_none) {
  const std::vector<PartInfo> parts = {{1, 5, "e1"}, {2, 5, "e2"}};
  const ScriptedResponse done = xml("CompleteMultipartUploadResult", "");
  serve({done, ScriptedResponse{.headers = {{"ETag", "\"whole-2\""}}, .body = ""}});
  const auto stored = run(uploads().complete(context, upload, parts, {}));
  ASSERT_TRUE(stored) << stored.error().to_string();
  EXPECT_EQ(stored->etag, "whole-2");
  EXPECT_EQ(transport.asked[1].method, "HEAD");
  serve({xml("CompleteMultipartUploadResult", "<ETag>\"whole-2\"</ETag>")});
  EXPECT_EQ(run(uploads().complete(context, upload, parts, {}))->etag, "whole-2");
  EXPECT_EQ(transport.asked.size(), 1U);
}

TEST_F(MultipartTest, completion_rejects_an_invalid_part_list) {
  serve({ScriptedResponse{.status = 400, .body = "<Error><Code>InvalidPart</Code></Error>"}});
  const std::vector<PartInfo> twice = {{1, 5, "e"}, {1, 5, "e"}};
  EXPECT_EQ(run(uploads().complete(context, upload, twice, {})).error().code(),
            Code::invalid_argument);
  EXPECT_EQ(run(uploads().complete(context, upload, {}, {})).error().code(),
            Code::invalid_argument);
  EXPECT_TRUE(transport.asked.empty());
  const std::vector<PartInfo> one = {{1, 5, "e"}};
  const auto refused = run(uploads().complete(context, upload, one, {}));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().outcome(), Outcome::not_applied);
  EXPECT_EQ(transport.asked.size(), 1U) << "a definite error needs no HEAD";
}

TEST_F(MultipartTest, aborting_a_missing_upload_succeeds) {
  serve({ScriptedResponse{.status = 204, .body = ""}});
  EXPECT_TRUE(run(uploads().abort(context, upload)));
  serve({ScriptedResponse{.status = 404, .body = "<Error><Code>NoSuchUpload</Code></Error>"}});
  EXPECT_TRUE(run(uploads().abort(context, upload)));
  serve({ScriptedResponse{.status = 403, .body = "<Error><Code>AccessDenied</Code></Error>"}});
  EXPECT_EQ(run(uploads().abort(context, upload)).error().code(), Code::permission_denied);
}

TEST_F(MultipartTest, the_part_size_is_reported_only_if_uniform) {
  Bytes first = 5 * kMiB;
  open(kMultipartUrl, [&first](const Asked& asked) -> Result<ScriptedResponse> {
    Bytes size = 11 * kMiB;
    if (asked.target.contains("partNumber=1")) size = first;
    if (asked.target.contains("partNumber=3")) size = kMiB;
    return ScriptedResponse{.headers = {{"Content-Length", std::to_string(size)},
                                        {"ETag", "\"" + std::string(32, 'a') + "-3\""},
                                        {"Last-Modified", "Thu, 01 Jan 2026 12:00:00 GMT"}},
                            .body = ""};
  });
  EXPECT_EQ(run(store->head(Context(world), key))->part_size, 5 * kMiB);
  first = 8 * kMiB;
  EXPECT_EQ(run(store->head(Context(world), key))->part_size, 0)
      << "8 MiB parts would give two parts";
  first = 5 * kMiB + 1;
  EXPECT_EQ(run(store->head(Context(world), key))->part_size, 0) << "the last part is too long";
}

}  // namespace
}  // namespace godwit::s3
