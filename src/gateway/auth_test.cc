// The examples are those of docs.aws.amazon.com, Amazon S3 API Reference, "Authenticating
// Requests".
#include "gateway/auth.h"

#include <gtest/gtest.h>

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

}  // namespace
}  // namespace godwit::gateway
