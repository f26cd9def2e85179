// Tests writes whose response was lost. The outcome is verified or reported as unknown.
#include <gtest/gtest.h>

#include "base/checksum.h"
#include "store/etag.h"
#include "support/s3_fixture.h"

namespace godwit::s3 {
namespace {

using namespace std::chrono_literals;
using test::Asked;
using test::ScriptedResponse;

const std::string kSettleUrl = "s3://buck/?endpoint=http://h:1";
const std::string kNow = "Thu, 01 Jan 2026 12:00:00 GMT";
const std::string kHourAgo = "Thu, 01 Jan 2026 11:00:00 GMT";

std::string md5_of(const std::string& text) { return to_hex(md5(as_bytes(text))); }

ScriptedResponse stored_object(const std::string& etag, const std::string& modified = kNow) {
  return {.headers = {{"Content-Length", "5"},
                      {"ETag", "\"" + etag + "\""},
                      {"Date", kNow},
                      {"Last-Modified", modified}},
          .body = ""};
}

Result<ScriptedResponse> lost() {
  return fail(Error(Code::unavailable, "the connection broke").with(Outcome::unknown));
}

class SettleTest : public test::S3Fixture {
 protected:
  /// Responds to writes with `write`, and to HEAD requests with `fetch_shared`.
  void serve(Result<ScriptedResponse> write, Result<ScriptedResponse> fetch_shared) {
    open(kSettleUrl,
         [write = std::move(write), fetch_shared = std::move(fetch_shared)](const Asked& asked) {
           return asked.method == "HEAD" ? fetch_shared : write;
         });
  }
  Result<PutResult> put_absent() {
    PutOptions options;
    options.condition = Condition::absent;
    return put("bytes", options);
  }
  Result<PutResult> complete() {
    const UploadId upload{key, "u", {}};
    const std::vector<PartInfo> parts = {{1, 5, md5_of("bytes")}};
    return run(store->multipart()->complete(Context(world), upload, parts, {}));
  }
};

TEST_F(SettleTest, a_conditional_put_succeeds_if_its_data_was_stored_after_the_request) {
  serve(lost(), stored_object(md5_of("bytes")));
  const auto stored = put_absent();
  ASSERT_TRUE(stored) << stored.error().to_string();
  EXPECT_EQ(stored->etag, md5_of("bytes"));
}

TEST_F(SettleTest, an_unverified_write_stays_unknown_and_keeps_its_cause) {
  const std::vector<Result<ScriptedResponse>> looks = {
      stored_object(md5_of("other")),               // written by another client
      stored_object(md5_of("bytes"), kHourAgo),     // the same bytes, but older
      ScriptedResponse{.status = 404, .body = ""},  // the write may still arrive
      lost(),
      ScriptedResponse{.headers = {{"Content-Length", "5"}, {"ETag", md5_of("bytes")}},
                       .body = ""}};
  for (const Result<ScriptedResponse>& fetch_shared : looks) {
    serve(lost(), fetch_shared);
    const auto stored = put_absent();
    ASSERT_FALSE(stored);
    EXPECT_EQ(stored.error().outcome(), Outcome::unknown);
    EXPECT_NE(stored.error().message().find("the connection broke"), std::string::npos);
    EXPECT_EQ(stored.error().where().operation, "put");
  }
}

TEST_F(SettleTest, a_definite_error_needs_no_head) {
  serve(ScriptedResponse{.status = 412, .body = "<Error><Code>PreconditionFailed</Code></Error>"},
        stored_object(md5_of("bytes")));
  EXPECT_EQ(put_absent().error().outcome(), Outcome::not_applied);
  EXPECT_EQ(transport.asked.size(), 1);
}

TEST_F(SettleTest, an_unconditional_put_is_not_verified) {
  serve(lost(), stored_object(md5_of("bytes")));
  EXPECT_EQ(put("bytes").error().outcome(), Outcome::unknown);
  EXPECT_EQ(transport.asked.size(), 1);
}

// A faulty proxy may drop the PUT's body. The response's ETag is then the MD5 of the empty string.
TEST_F(SettleTest, a_put_succeeds_only_if_the_stored_etag_matches) {
  PutOptions promised;
  promised.content_etag = md5_of("bytes");
  PutOptions absent;
  absent.condition = Condition::absent;
  for (const PutOptions& options : {PutOptions{}, promised, absent}) {
    serve(stored_object(md5_of("bytes")), lost());
    EXPECT_EQ(put("bytes", options).value().etag, md5_of("bytes"));
    for (const std::string& told : {md5_of(""), std::string()}) {
      serve(stored_object(told), lost());
      const auto stored = put("bytes", options);
      ASSERT_FALSE(stored);
      EXPECT_EQ(stored.error().code(), Code::corrupted);
      EXPECT_EQ(stored.error().outcome(), Outcome::unknown) << "the key now holds an object";
      EXPECT_EQ(stored.error().where().key, key);
    }
  }
}

TEST_F(SettleTest, an_upload_is_complete_if_the_matching_object_exists) {
  const std::string etag = compose_etag(std::vector{md5_of("bytes")}).value();
  const ScriptedResponse gone{.status = 404, .body = "<Error><Code>NoSuchUpload</Code></Error>"};
  const ScriptedResponse begun{
      .body = "  <?xml version=\"1.0\"?>\n<Error><Code>InternalError</Code></Error>"};
  const ScriptedResponse cut{.body = "<CompleteMultipartUp"};
  for (const Result<ScriptedResponse>& answer : {lost(), Result<ScriptedResponse>(begun)}) {
    serve(answer, stored_object(etag));
    const auto stored = complete();
    ASSERT_TRUE(stored) << stored.error().to_string();
    EXPECT_EQ(stored->etag, etag);
    serve(answer, ScriptedResponse{.status = 404, .body = ""});
    ASSERT_FALSE(complete());
    EXPECT_EQ(complete().error().outcome(), Outcome::unknown);
  }
  // The upload is gone and the object is an hour old: an earlier attempt completed the upload.
  serve(gone, stored_object(etag, kHourAgo));
  EXPECT_TRUE(complete());
  serve(gone, stored_object(md5_of("other"), kHourAgo));
  EXPECT_EQ(complete().error().code(), Code::not_found);
  serve(cut, stored_object(etag));
  EXPECT_TRUE(complete());
}

// Ceph RGW returns no ETag. The upload is complete even if the follow-up HEAD fails.
TEST_F(SettleTest, a_completed_upload_without_an_etag_is_never_reported_missing) {
  const ScriptedResponse done{
      .body = "<CompleteMultipartUploadResult></CompleteMultipartUploadResult>"};
  serve(done, stored_object(md5_of("it")));
  EXPECT_EQ(complete().value().etag, md5_of("it"));
  serve(done, fail(Code::unavailable, "down"));
  ASSERT_FALSE(complete());
  EXPECT_EQ(complete().error().outcome(), Outcome::unknown);
}

TEST_F(SettleTest, an_error_document_with_status_200_is_an_error) {
  const std::string etag = compose_etag(std::vector{md5_of("bytes")}).value();
  serve(ScriptedResponse{.body = "<Error><Code>AccessDenied</Code><Message>no</Message></Error>"},
        stored_object(etag));
  const auto stored = complete();
  ASSERT_FALSE(stored);
  EXPECT_EQ(stored.error().code(), Code::permission_denied);
}

}  // namespace
}  // namespace godwit::s3
