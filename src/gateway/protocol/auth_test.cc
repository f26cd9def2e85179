// The examples are those of docs.aws.amazon.com, Amazon S3 API Reference, "Authenticating
// Requests".
#include "gateway/protocol/auth.h"

#include <gtest/gtest.h>

#include "http/url.h"

namespace godwit::gateway {
namespace {

using namespace std::chrono_literals;

const WallTime kThen = std::chrono::sys_days(std::chrono::year(2013) / 5 / 24);

/// Returns "fine" or the S3 error code.
std::string verdict_of(const http::RequestHead& head, WallTime now,
                       std::string_view host = "examplebucket.s3.amazonaws.com") {
  Authenticator keys(
      {AccessKey{"AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"}});
  const auto by = keys.check(parse_request(head, host, "s3.amazonaws.com").value(), now);
  return by ? "fine" : std::string(by.error().code.name);
}

http::RequestHead get_of_the_example() {
  http::RequestHead head{.method = "GET", .target = "/test.txt"};
  head.headers.add("Range", "bytes=0-9");
  head.headers.add("x-amz-date", "20130524T000000Z");
  head.headers.add("x-amz-content-sha256", to_hex(sha256({})));
  head.headers.add("Authorization",
                   "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/"
                   "aws4_request,SignedHeaders=host;range;x-amz-content-sha256;x-amz-date,"
                   "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
  return head;
}

TEST(Authenticator, signed_header_is_valid_for_15_minutes_either_way) {
  for (const Duration off : {-15min, 0min, 15min}) {
    EXPECT_EQ(verdict_of(get_of_the_example(), kThen + off), "fine");
  }
  for (const Duration off : {-901s, 901s}) {
    EXPECT_EQ(verdict_of(get_of_the_example(), kThen + off), "RequestTimeTooSkewed");
  }
}

TEST(Authenticator, rejects_changed_signed_fields_and_unsigned_amz_headers) {
  const auto with = [](const char* name, const char* value) {
    http::RequestHead head = get_of_the_example();
    head.headers.add(name, value);
    return verdict_of(head, kThen);
  };
  EXPECT_EQ(with("User-Agent", "any"), "fine");
  EXPECT_EQ(with("Range", "bytes=10-"), "SignatureDoesNotMatch");
  EXPECT_EQ(with("X-Amz-Copy-Source", "other/key"), "AccessDenied");
  EXPECT_EQ(verdict_of(get_of_the_example(), kThen, "other.s3.amazonaws.com"),
            "SignatureDoesNotMatch");
  http::RequestHead head = get_of_the_example();
  head.target = "/test%2Etxt";
  EXPECT_EQ(verdict_of(head, kThen), "fine") << "the same key";
  head.target = "/test.txt?tagging";
  EXPECT_EQ(verdict_of(head, kThen), "SignatureDoesNotMatch");
}

TEST(Authenticator, presigned_url_is_valid_until_it_expires) {
  const http::RequestHead v4{
      .method = "GET",
      .target =
          "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F"
          "20130524%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400"
          "&X-Amz-SignedHeaders=host&X-Amz-Signature="
          "aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"};
  EXPECT_EQ(verdict_of(v4, kThen + 24h), "fine");
  EXPECT_EQ(verdict_of(v4, kThen + 24h + 1s), "AccessDenied");
  EXPECT_EQ(verdict_of(v4, kThen - 1h), "AccessDenied");
  const http::RequestHead v2{.method = "GET",
                             .target =
                                 "/photos/puppy.jpg?AWSAccessKeyId=AKIAIOSFODNN7EXAMPLE&Signature="
                                 "NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D&Expires=1175139620"};
  const WallTime expires(1'175'139'620s);
  EXPECT_EQ(verdict_of(v2, expires, "johnsmith.s3.amazonaws.com"), "fine");
  EXPECT_EQ(verdict_of(v2, expires + 1s, "johnsmith.s3.amazonaws.com"), "AccessDenied");
  EXPECT_EQ(verdict_of(v2, expires), "SignatureDoesNotMatch");
}

TEST(Authenticator, a_version_2_signature_fits_only_one_set_of_parameters) {
  // Sends `query` with the signature of `signed_query`, both in the URL and in a header.
  const auto verdict = [](const std::string& signed_query, const std::string& query) {
    const auto sign = [&](const std::string& time) {
      const std::string secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
      const std::string text = "GET\n\n\n" + time + "\n/examplebucket/k?" + signed_query;
      return to_base64(hmac_sha1(as_bytes(secret), as_bytes(text)));
    };
    const std::string date = "Fri, 24 May 2013 00:00:00 GMT";
    http::RequestHead head{.method = "GET", .target = "/k?" + query};
    http::RequestHead link = head;
    link.target += "&AWSAccessKeyId=AKIAIOSFODNN7EXAMPLE&Expires=2000000000&Signature=" +
                   http::uri_encode(sign("2000000000"), http::Slash::encode);
    head.headers.add("Date", date);
    head.headers.add("Authorization", "AWS AKIAIOSFODNN7EXAMPLE:" + sign(date));
    EXPECT_EQ(verdict_of(head, kThen), verdict_of(link, kThen)) << query;
    return verdict_of(link, kThen);
  };
  const std::string version = "response-content-type=a&versionId=1";
  EXPECT_EQ(verdict(version, version), "fine");
  EXPECT_EQ(verdict(version, "response-content-type=a%26versionId%3D1"), "InvalidArgument");
  EXPECT_EQ(verdict(version, "response-content-type%3Da%26versionId=1"), "InvalidArgument");
  EXPECT_EQ(verdict("partNumber=1&uploadId=2", "partNumber=1%26uploadId%3D2"), "InvalidArgument");
  EXPECT_EQ(verdict("response-expires=0&tagging", "response-expires=0%26tagging"),
            "InvalidArgument");
  EXPECT_EQ(verdict("response-content-disposition=name=R&D.pdf",
                    "response-content-disposition=name%3DR%26D.pdf"),
            "fine");
}

}  // namespace
}  // namespace godwit::gateway
