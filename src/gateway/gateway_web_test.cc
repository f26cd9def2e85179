#include <fmt/format.h>

#include "base/timestamp.h"
#include "support/gateway_fixture.h"

namespace godwit::gateway {
namespace {

/// Adds the keys "writer", which lacks the right to delete, "tenant", which is limited to a prefix,
/// "app", which may only write and delete, and "guest", which has no rights.
class GatewayWebTest : public GatewayTest {
 protected:
  using FormFields = std::vector<http::Headers::Field>;

  GatewayWebTest() : GatewayTest("the secret of the cluster") {
    const std::vector<std::string> own{"data/own/"};
    gateway_->registry().keys().configure({admin_,
                                           {"writer", "secret", {"*"}, {"*"}, {}, {"*"}},
                                           {"tenant", "secret", own, own, own, own},
                                           {"app", "secret", {}, {"*"}, {"*"}},
                                           {"guest", "secret"}});
  }

  /// Sends a request with this access key, or unsigned if `key` is empty.
  std::string as(const std::string& key, S3Request request) {
    request.credentials = http::Credentials{key, "secret"};
    if (key.empty()) request.signing = Signing::anonymous;
    return status(std::move(request));
  }
  static std::string statement(std::string_view effect, const std::string& key,
                               std::string_view action, std::string_view resource,
                               std::string_view more = "") {
    return fmt::format(R"({{"Effect":"{}","Principal":{{"AWS":"{}"}},"Action":"s3:{}",)"
                       R"("Resource":"arn:aws:s3:::{}"{}}})",
                       effect, key == "*" ? key : "arn:aws:iam:::user/" + key, action, resource,
                       more);
  }
  static S3Request policy(const std::vector<std::string>& statements) {
    return {"PUT", "/data?policy",
            fmt::format(R"({{"Statement":[{}]}})", fmt::join(statements, ","))};
  }
  static S3Request with_acl(const std::string& target, const std::string& acl) {
    return {"PUT", target, "", {{"x-amz-acl", acl}}};
  }
  static S3Request from(const std::string& address, S3Request request) {
    request.tamper = [address](http::RequestHead& head, std::string&) { head.peer = address; };
    return request;
  }
  /// Replaces the public access block of "data" by one flag.
  void block(const std::string& flag) {
    put("/data?publicAccessBlock",
        fmt::format(
            "<PublicAccessBlockConfiguration><{0}>true</{0}></PublicAccessBlockConfiguration>",
            flag));
  }
  static std::string tagging(const std::string& name) {
    return "<Tagging><TagSet><Tag><Key>" + name +
           "</Key><Value>yes</Value></Tag></TagSet></Tagging>";
  }
  static std::string publish_by_tag() {
    return statement("Allow", "*", "GetObject", "data/*",
                     R"(,"Condition":{"StringEquals":{"s3:ExistingObjectTag/public":"yes"}})");
  }
  void enable_versioning(const std::string& bucket) {
    put(bucket + "?versioning",
        "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
  }
  /// Enables object lock with a default retention of ten days.
  void lock_bucket(const std::string& bucket, const std::string& mode) {
    enable_versioning(bucket);
    put(bucket + "?object-lock",
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
        "<DefaultRetention><Mode>" +
            mode +
            "</Mode><Days>10</Days></DefaultRetention></Rule>"
            "</ObjectLockConfiguration>");
  }
  FormFields retention(const std::string& mode, Duration period) {
    return {{"x-amz-object-lock-mode", mode},
            {"x-amz-object-lock-retain-until-date", timestamp(world_.wall_now() + period)}};
  }
  std::string retained_until(const std::string& path) {
    return send({"HEAD", path}).header("x-amz-object-lock-retain-until-date");
  }
  /// Changes a bucket's record without authenticating the change.
  void plant(const std::string& bucket, const Buckets::Edit& change) {
    ASSERT_TRUE(run(edit_record(bucket, change)));
  }
  Task<void> edit_record(const std::string& bucket, const Buckets::Edit& change) {
    co_return to_result(
        co_await gateway_->registry().buckets().edit(bucket, std::string(), change));
  }
  /// Returns a form for the key "up/a.txt", which the admin has signed.
  S3Request form(const std::string& file, std::string_view conditions = "", FormFields fields = {},
                 int expiry_year = 2200) {
    const std::string encoded =
        to_base64(as_bytes(fmt::format(R"({{"expiration":"{}-01-01T00:00:00Z","conditions":)"
                                       R"([{{"bucket":"data"}},["starts-with","$key","up/"]{}]}})",
                                       expiry_year, conditions)));
    const std::string signature = to_base64(hmac_sha1(as_bytes(admin_.secret), as_bytes(encoded)));
    fields.insert(fields.end(), {{"key", "up/${filename}"},
                                 {"AWSAccessKeyId", "admin"},
                                 {"policy", encoded},
                                 {"signature", signature},
                                 {"file", file},
                                 {"submit", "Upload"}});
    std::string body;
    for (const auto& [name, value] : fields) {
      body += fmt::format(
          "--end\r\nContent-Disposition: form-data; name=\"{}\"; "
          "filename=\"C:\\a.txt\"\r\n\r\n{}\r\n",
          name, value);
    }
    return {"POST",
            "/data",
            body + "--end--\r\n",
            {{"content-type", "multipart/form-data; boundary=end"}},
            Signing::anonymous};
  }

  const std::string denied_ = "403 AccessDenied";
};

TEST_F(GatewayWebTest, cors_headers_are_on_preflights_errors_and_streamed_responses) {
  const auto rules = [](const std::string& more) {
    return "<CORSConfiguration><CORSRule><AllowedOrigin>https://*.test</AllowedOrigin>"
           "<AllowedMethod>GET</AllowedMethod>" +
           more + "</CORSRule></CORSConfiguration>";
  };
  put("/data?cors", rules("<AllowedHeader>X-App-*</AllowedHeader>"));
  EXPECT_THAT(send({"PUT", "/data?cors", rules("<Typo/>")}).body, HasSubstr("Typo"));
  put("/data/large", pattern(kMiB));
  const auto allowed_origin = [&](S3Request request, const std::string& origin = "https://a.test") {
    request.headers.emplace_back("origin", origin);
    return send(std::move(request)).header("Access-Control-Allow-Origin");
  };
  EXPECT_EQ(allowed_origin({"GET", "/data/large"}), "https://a.test");
  EXPECT_EQ(allowed_origin({"GET", "/data/absent"}), "https://a.test");
  EXPECT_EQ(allowed_origin({.method = "GET", .target = "/data/k", .clock_skew = 1h}),
            "https://a.test");
  EXPECT_EQ(allowed_origin({"GET", "/data/large"}, "https://a.test.evil"), "");
  EXPECT_THAT(send({"GET", "/data/large"}).header("Vary"), HasSubstr("Origin"));
  const auto preflight = [&](const std::string& method, const std::string& headers) {
    return as("", {"OPTIONS",
                   "/data/k",
                   "",
                   {{"origin", "https://a.test"},
                    {"access-control-request-method", method},
                    {"access-control-request-headers", headers}}});
  };
  EXPECT_EQ(preflight("GET", "x-app-a, X-App-B"), "200");
  EXPECT_EQ(preflight("GET", "x-app-a, other"), "403 AccessForbidden");
  EXPECT_EQ(preflight("PUT", ""), "403 AccessForbidden");
}

TEST_F(GatewayWebTest, only_an_owner_changes_settings_or_publishes) {
  for (const char* const key : {"writer", "tenant", "guest", ""}) {
    for (const std::string setting : {"policy", "acl", "cors", "lifecycle", "versioning",
                                      "publicAccessBlock", "ownershipControls"}) {
      EXPECT_EQ(as(key, {"PUT", "/data?" + setting}), denied_) << key << " " << setting;
    }
    EXPECT_EQ(as(key, with_acl("/data/own/k", "public-read")), denied_);
    EXPECT_EQ(as(key, with_acl("/data", "public-read-write")), denied_);
  }
  ASSERT_EQ(status(policy({statement("Allow", "*", "*", "data*")})), "204");
  EXPECT_EQ(as("", {"PUT", "/data/k"}), "200");
  EXPECT_EQ(as("", {"DELETE", "/data?policy"}), denied_);
  EXPECT_EQ(as("", {"PUT", "/data/k", "", {{"x-amz-copy-source", "other/k"}}}), denied_);
}

TEST_F(GatewayWebTest, a_policy_allows_by_principal_action_prefix_and_tag) {
  put("/data/public/k", "1");
  put("/data/k", "1");
  ASSERT_EQ(status({"PUT", "/data/tagged", "", {{"x-amz-tagging", "a=b"}}}), "200");
  const char* const prefix = R"(,"Condition":{"StringLike":{"s3:prefix":"public*"}})";
  const char* const tag = R"(,"Condition":{"StringEquals":{"s3:ExistingObjectTag/a":"b"}})";
  ASSERT_EQ(status(policy({statement("Allow", "*", "GetObject", "data/public/*"),
                           statement("Allow", "*", "GetObject", "data/*", tag),
                           statement("Allow", "guest", "ListBucket", "data", prefix)})),
            "204");
  EXPECT_EQ(as("", {"GET", "/data/public/k"}), "200");
  EXPECT_EQ(as("", {"GET", "/data/tagged"}), "200");
  EXPECT_EQ(as("guest", {"GET", "/data?prefix=public"}), "200");
  EXPECT_EQ(as("guest", {"GET", "/data"}), denied_);
  for (const char* const target :
       {"/", "/data/k", "/data/absent", "/data?prefix=public", "/data/public/k?versionId=null"}) {
    EXPECT_EQ(as("", {"GET", target}), denied_) << target;
  }
  EXPECT_EQ(as("", {"GET", "/data/public/k?response-content-type=a"}), "400 InvalidRequest");
}

TEST_F(GatewayWebTest, an_anonymous_write_needs_the_required_tag_and_is_audited) {
  const char* const tag = R"(,"Condition":{"StringEquals":{"s3:RequestObjectTag/a":"b"}})";
  ASSERT_EQ(status(policy({statement("Allow", "*", "PutObject", "data/*", tag)})), "204");
  std::vector<std::string> lines;
  gateway_->observe([&](const AccessRecord& record) {
    lines.push_back(fmt::format("{} {} {}", record.key, record.object, record.status));
  });
  as("", {"PUT", "/data/k", "", {{"x-amz-tagging", "a=c"}}});
  as("", {"PUT", "/data/k", "", {{"x-amz-tagging", "a=b"}}});
  EXPECT_THAT(lines, ElementsAre("(anonymous) k 403", "(anonymous) k 200"));
}

TEST_F(GatewayWebTest, a_deny_covers_copies_batches_and_versions_but_never_locks_out_an_owner) {
  put("/data/k", "1");
  ASSERT_EQ(status(policy({statement("Deny", "admin", "*Object", "data/k")})), "204");
  EXPECT_EQ(status({"GET", "/data/k?versionId=null"}), denied_);
  EXPECT_EQ(status({"PUT", "/other/k", "", {{"x-amz-copy-source", "data/k"}}}), denied_);
  const S3Response batch =
      send({"POST", "/data?delete", "<Delete><Object><Key>k</Key></Object></Delete>"});
  EXPECT_EQ(batch.element("Code"), "AccessDenied");
  ASSERT_EQ(status(policy({statement("Deny", "*", "*", "*")})), "204");
  EXPECT_EQ(status(form("1")), denied_);
  EXPECT_EQ(status({"DELETE", "/data?policy"}), "204");
  EXPECT_EQ(get("/data/k"), "1");
}

TEST_F(GatewayWebTest, a_policy_that_would_not_be_enforced_is_rejected_and_changes_nothing) {
  const S3Request valid = policy({statement("Allow", "*", "GetObject", "data/*")});
  ASSERT_EQ(status(valid), "204");
  const std::map<std::string, std::string> by_element{
      {"NotAction", statement("Deny", "*", "*", "*", R"(,"NotAction":"s3:*")")},
      {"Effect", statement("Deny", "*", "*", "*", R"(,"Effect":"Allow")")},
      {"IpAddress", statement("Deny", "*", "*", "*", R"(,"Condition":{"IpAddress":{}})")},
      {"/33", statement("Deny", "*", "*", "*",
                        R"(,"Condition":{"IpAddress":{"aws:SourceIp":"10.0.0.0/33"}})")},
      {"true or false",
       statement("Deny", "*", "*", "*", R"(,"Condition":{"Bool":{"aws:SecureTransport":"no"}})")},
      {"GetObjet", statement("Deny", "*", "GetObjet", "*")},
      {"PutBucketPolicy", statement("Allow", "*", "PutBucketPolicy", "*")},
      {"Resource", statement("Deny", "*", "GetObject", "data")},
      {"other/", statement("Allow", "*", "*", "other/*")},
      {"${", statement("Deny", "*", "*", "data/${aws:username}")}};
  for (const auto& [element, text] : by_element) {
    const S3Response response = send(policy({text}));
    EXPECT_EQ(response.summary(), "400 MalformedPolicy");
    EXPECT_THAT(response.element("Message"), HasSubstr(element));
  }
  EXPECT_EQ(get("/data?policy"), valid.body);
}

TEST_F(GatewayWebTest, a_policy_denies_plain_http_whatever_the_client_claims) {
  put("/data/k", "1");
  for (const char* const value : {"false", R"("false")"}) {
    const std::string plain =
        fmt::format(R"(,"Condition":{{"Bool":{{"aws:SecureTransport":{}}}}})", value);
    ASSERT_EQ(status(policy({statement("Deny", "*", "*", "data/*", plain)})), "204");
    EXPECT_EQ(status({"GET", "/data/k", "", {{"x-forwarded-proto", "https"}}}), denied_);
    EXPECT_EQ(status({"PUT", "/other/k", "", {{"x-amz-copy-source", "data/k"}}}), denied_);
    EXPECT_EQ(status(form("1")), denied_);
  }
}

TEST_F(GatewayWebTest, a_condition_on_an_unknown_address_denies_and_never_allows) {
  put("/data/k", "1");
  const S3Request read{"GET", "/data/k"};
  const S3Request proxied{"GET", "/data/k", "", {{"x-forwarded-for", "10.0.0.1"}}};
  for (const std::string operation : {"IpAddress", "NotIpAddress"}) {
    const std::string condition =
        fmt::format(R"(,"Condition":{{"{}":{{"aws:SourceIp":["10.0.0.0/8"]}}}})", operation);
    const std::string meets = operation == "IpAddress" ? "10.0.0.1" : "192.0.2.1";
    const std::string fails = operation == "IpAddress" ? "192.0.2.1" : "10.0.0.1";
    ASSERT_EQ(status(policy({statement("Allow", "*", "GetObject", "data/*", condition)})), "204");
    EXPECT_EQ(as("", from(meets, read)), "200");
    EXPECT_EQ(as("", from(fails, read)), denied_);
    EXPECT_EQ(as("", from(meets, proxied)), denied_);
    ASSERT_EQ(status(policy({statement("Deny", "*", "GetObject", "data/*", condition)})), "204");
    EXPECT_EQ(status(from(meets, read)), denied_);
    EXPECT_EQ(status(from(fails, read)), "200");
    EXPECT_EQ(status(from(fails, proxied)), denied_);
  }
}

TEST_F(GatewayWebTest, a_public_access_block_rejects_new_acls_or_suspends_existing_ones) {
  ASSERT_EQ(status(with_acl("/data/k", "public-read")), "200");
  ASSERT_EQ(status(with_acl("/data?acl", "public-read")), "200");
  block("IgnorePublicAcls");
  EXPECT_EQ(as("", {"GET", "/data/k"}), denied_);
  EXPECT_EQ(as("guest", {"GET", "/data"}), denied_);
  block("BlockPublicAcls");
  for (const char* const target : {"/data/new", "/data/k?acl", "/data?acl"}) {
    EXPECT_EQ(status(with_acl(target, "public-read")), denied_) << target;
  }
  EXPECT_EQ(as("", {"GET", "/data/k"}), "200");
  EXPECT_EQ(as("", {"GET", "/data"}), "200");
  plant("data", [](Fields& fields) { fields["public_access_block"] = "damaged"; });
  EXPECT_EQ(as("", {"GET", "/data/k"}), denied_);
}

TEST_F(GatewayWebTest, an_ignored_acl_needs_no_right_and_never_takes_effect) {
  block("IgnorePublicAcls");
  EXPECT_EQ(status(with_acl("/data/k", "public-read")), "200");
  EXPECT_EQ(as("tenant", with_acl("/data/own/k", "public-read-write")), "200");
  EXPECT_EQ(status({"DELETE", "/data?publicAccessBlock"}), "204");
  EXPECT_EQ(as("", {"GET", "/data/k"}), denied_);
  EXPECT_EQ(as("", {"GET", "/data/own/k"}), denied_);
}

TEST_F(GatewayWebTest, a_policy_may_have_several_wildcards_within_a_limit) {
  ASSERT_EQ(status(policy({statement("Allow", "*", "GetObject", "data/*/pictures/*"),
                           statement("Allow", "*", "G*Obj*t", "data/v?/*a*a?"),
                           statement("Deny", "*", "GetObject", "data/*/*draft*.jpg")})),
            "204");
  const std::map<std::string, bool> is_public{{"u/pictures/a.jpg", true},
                                              {"u/pic/pictures/b", true},
                                              {"u/private/a.jpg", false},
                                              {"pictures/a.jpg", false},
                                              {"u/pictures/a-draft-2.jpg", false},
                                              {"u/pictures/draft.jpg2", true},
                                              {"v%C3%A9/aa%C3%A9", true},
                                              {"v12/aab", false},
                                              {"v1/ab", false}};
  for (const auto& [key, expected] : is_public) {
    put("/data/" + key, "1");
    EXPECT_EQ(as("", {"GET", "/data/" + key}), expected ? "200" : denied_) << key;
  }
  const std::string costly = statement("Deny", "*", "*", "data/*" + std::string(600, '?') + "*");
  EXPECT_EQ(status(policy({costly, costly})), "400 MalformedPolicy");
}

TEST_F(GatewayWebTest, a_parameter_is_ignored_unless_it_may_select_an_operation) {
  ASSERT_EQ(status(policy({statement("Allow", "*", "GetObject", "data/*")})), "204");
  put("/data/k?trace=1", "1");
  for (const std::string query : {"v=4.6.9", "1700000000", "location=berlin", "a=1&a=2", "w=100%"})
    EXPECT_EQ(as("", {"GET", "/data/k?" + query}), "200") << query;
  EXPECT_EQ(as("", {"GET", "/data/k?versionId=null&versionId=1"}), "400 InvalidArgument");
  const std::vector<S3Request> refused{
      {"GET", "/data/k?torrent"},    {"GET", "/data?events=all"},
      {"PUT", "/data/k?unheard-of"}, {"PUT", "/data/k?partNumber=1"},
      {"DELETE", "/data/k?acl=1"},   {"DELETE", "/data/k?versionid=1"},
      {"DELETE", "/data?unheard-of"}};
  for (const S3Request& request : refused) EXPECT_EQ(status(request), "501 NotImplemented");
  EXPECT_EQ(get("/data/k"), "1");
}

TEST_F(GatewayWebTest, a_public_access_block_rejects_or_suspends_only_a_public_policy) {
  put("/data/k", "1");
  const auto allow = [](const std::string& range) {
    const std::string condition = R"(,"Condition":{"IpAddress":{"aws:SourceIp":")" + range + "\"}}";
    return policy({statement("Allow", "*", "GetObject", "data/*", condition),
                   statement("Deny", "*", "DeleteObject", "data/*")});
  };
  const S3Request read = from("10.0.0.1", {"GET", "/data/k"});
  block("BlockPublicPolicy");
  EXPECT_EQ(status(allow("10.0.0.0/8")), "204");
  EXPECT_EQ(status(allow("0.0.0.0/1")), denied_);
  EXPECT_EQ(get("/data?policy"), allow("10.0.0.0/8").body);
  block("RestrictPublicBuckets");
  EXPECT_EQ(as("", read), "200");
  ASSERT_EQ(status(allow("0.0.0.0/1")), "204");
  EXPECT_EQ(as("", read), denied_);
  EXPECT_EQ(as("guest", read), denied_);
  EXPECT_EQ(status({"DELETE", "/data/k"}), denied_);
  ASSERT_EQ(status({"DELETE", "/data?publicAccessBlock"}), "204");
  EXPECT_EQ(as("", read), "200");
}

TEST_F(GatewayWebTest, an_enforced_bucket_owner_disables_acls) {
  const S3Request enforce{"PUT", "/data?ownershipControls",
                          "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</"
                          "ObjectOwnership></Rule></OwnershipControls>"};
  ASSERT_EQ(status(with_acl("/data/k", "public-read")), "200");
  ASSERT_EQ(status(with_acl("/data?acl", "public-read")), "200");
  EXPECT_EQ(status(enforce), "400 InvalidBucketAclWithObjectOwnership");
  ASSERT_EQ(status(with_acl("/data?acl", "private")), "200");
  ASSERT_EQ(status(enforce), "200");
  EXPECT_EQ(as("", {"GET", "/data/k"}), denied_);
  EXPECT_EQ(status(with_acl("/data?acl", "public-read")), "400 AccessControlListNotSupported");
  EXPECT_EQ(status(with_acl("/data/k", "bucket-owner-full-control")), "200");

  const http::Headers::Field header{"x-amz-object-ownership", "BucketOwnerEnforced"};
  EXPECT_EQ(status({"PUT", "/other", "", {header}}), "409 BucketAlreadyOwnedByYou");
  ASSERT_EQ(status({"PUT", "/fresh", "", {header}}), "200");
  EXPECT_EQ(status(with_acl("/fresh/k", "public-read")), "400 AccessControlListNotSupported");
}

TEST_F(GatewayWebTest, the_record_of_another_bucket_grants_nothing_and_fails_closed) {
  ASSERT_EQ(status(policy({statement("Allow", "*", "*", "*")})), "204");
  ASSERT_EQ(status(with_acl("/data?acl", "public-read")), "200");
  Fields stolen;
  plant("data", [&](const Fields& fields) { stolen = fields; });
  plant("other", [&](Fields& fields) { fields = stolen; });
  EXPECT_EQ(as("", {"GET", "/other"}), denied_);
  EXPECT_EQ(status({"GET", "/other"}), denied_);
  EXPECT_EQ(status({"DELETE", "/other?policy"}), "204");
  EXPECT_EQ(status({"GET", "/other"}), "200");
  EXPECT_EQ(as("", {"GET", "/other"}), denied_);
}

TEST_F(GatewayWebTest, the_acl_of_an_object_belongs_to_one_write) {
  ASSERT_EQ(status(with_acl("/data/k", "public-read")), "200");
  EXPECT_EQ(as("", {"GET", "/data/k"}), "200");
  EXPECT_EQ(send({"GET", "/data/k"}).header("x-amz-meta-godwit-acl"), "");
  ASSERT_EQ(status({"PUT", "/data/copy", "", {{"x-amz-copy-source", "data/k"}}}), "200");
  EXPECT_EQ(as("", {"GET", "/data/copy"}), denied_);
  const std::string public_acl = get("/data/k?acl");
  ASSERT_EQ(status(with_acl("/data/k?acl", "private")), "200");
  EXPECT_EQ(as("", {"GET", "/data/k"}), denied_);
  put("/data/k?acl", public_acl);
  EXPECT_EQ(as("", {"GET", "/data/k"}), "200");
  put("/data/k", "secret");
  EXPECT_EQ(as("", {"GET", "/data/k"}), denied_);
}

TEST_F(GatewayWebTest, a_public_read_never_returns_the_private_object_that_replaces_it) {
  faults_.delay = 100ms;
  for (Duration lead = 0ms; lead < 300ms; lead += 30ms) {
    ASSERT_EQ(status(with_acl("/data/k", "public-read")), "200");
    const S3Response& read = start({"GET", "/data/k", "", {}, Signing::anonymous});
    advance(lead);
    put("/data/k", "secret");
    join();
    EXPECT_NE(read.body, "secret");
  }
}

TEST_F(GatewayWebTest, a_form_ends_its_file_at_the_delimiter_wherever_that_falls) {
  const std::size_t first_read = Form::kMaxFieldsSize - form("DATA").body.find("DATA");
  for (std::size_t size = first_read - 16; size < first_read + 2; ++size) {
    const std::string file = pattern(size) + "\r\n--en";
    ASSERT_EQ(status(form(file)), "204");
    EXPECT_TRUE(get("/data/up/a.txt") == file) << size;
  }
}

TEST_F(GatewayWebTest, a_form_stores_only_a_complete_file_of_an_allowed_size) {
  for (const std::size_t size : {kKiB, 8 * kMiB}) {
    const std::string file = pattern(size);
    const auto exactly = [](std::size_t n) {
      return fmt::format(R"(,["content-length-range",{0},{0}])", n);
    };
    EXPECT_EQ(status(form(file, exactly(size - 1))), "400 EntityTooLarge");
    EXPECT_EQ(status(form(file, exactly(size + 1))), "400 EntityTooSmall");
    EXPECT_EQ(status(form(file, "", {{"x-amz-checksum-crc32", "AAAAAA=="}})), "400 BadDigest");
    S3Request truncated = form(file);
    truncated.body.resize(truncated.body.size() - 200);
    EXPECT_EQ(status(truncated), "400 IncompleteBody");
    EXPECT_EQ(get("/data/up/a.txt"), "404 NoSuchKey");
    EXPECT_THAT(send({"GET", "/data?uploads"}).elements("Upload"), IsEmpty());
    EXPECT_EQ(status(form(file, exactly(size))), "204");
    EXPECT_TRUE(get("/data/up/a.txt") == file);
    EXPECT_EQ(status({"DELETE", "/data/up/a.txt"}), "204");
  }
}

TEST_F(GatewayWebTest, the_holder_of_a_form_cannot_exceed_its_policy) {
  EXPECT_EQ(status(form("", "", {{"acl", "public-read"}})), denied_);
  EXPECT_EQ(status(form("", "", {}, 1990)), denied_);
  EXPECT_EQ(status(form("", "", {{"Key", "elsewhere"}})), "400 MalformedPOSTRequest");
  const char* const images = R"(,["starts-with","$Content-Type","image/"])";
  EXPECT_EQ(status(form("", images, {{"Content-Type", "image/png,text/html"}})), denied_);
  S3Request request = form("", images, {{"Content-Type", "image/png"}});
  request.headers.emplace_back("x-amz-acl", "public-read");
  EXPECT_EQ(status(request), "204");
  EXPECT_EQ(as("", {"GET", "/data/up/a.txt"}), denied_);
  request.target = "/other";
  EXPECT_EQ(status(request), denied_);
  request.body.replace(request.body.find("admin"), 5, "guest");
  EXPECT_EQ(status(request), "403 SignatureDoesNotMatch");
}

TEST_F(GatewayWebTest, only_an_owner_deletes_a_bucket_that_has_settings) {
  for (const char* const bucket : {"/plain", "/locked", "/versioned", "/tagged", "/limited"}) {
    ASSERT_EQ(as("app", {"PUT", bucket}), "200");
  }
  lock_bucket("/locked", "COMPLIANCE");
  enable_versioning("/versioned");
  put("/tagged?tagging", tagging("billed"));
  plant("limited", [](Fields& fields) { fields["max_objects"] = "1"; });
  for (const char* const bucket : {"/locked", "/versioned", "/tagged", "/limited"}) {
    EXPECT_EQ(as("app", {"DELETE", bucket}), denied_) << bucket;
    EXPECT_EQ(status({"DELETE", bucket}), "204") << bucket;
    EXPECT_EQ(as("app", {"PUT", bucket}), "200") << bucket;
    EXPECT_EQ(as("app", {"DELETE", bucket}), "204") << bucket;
  }
  EXPECT_EQ(as("app", {"DELETE", "/plain"}), "204");
}

TEST_F(GatewayWebTest, a_tag_that_publishes_needs_a_grant_on_every_kind_of_write) {
  const FormFields tag{{"x-amz-tagging", "public=yes"}};
  put("/data/k", "secret");
  ASSERT_EQ(status({"PUT", "/other/tagged", "", tag}), "200");
  const std::vector<S3Request> writes{
      {"PUT", "/data/k?tagging", tagging("public")},
      {"PUT", "/data/new", "", tag},
      {"POST", "/data/new?uploads", "", tag},
      {"PUT", "/data/new", "", {{"x-amz-copy-source", "other/tagged"}}},
      {"PUT",
       "/data/new",
       "",
       {{"x-amz-copy-source", "data/k"}, {"x-amz-tagging-directive", "REPLACE"}, tag[0]}}};
  ASSERT_EQ(status(policy({publish_by_tag()})), "204");
  for (const S3Request& write : writes) EXPECT_EQ(as("writer", write), denied_) << write.target;
  EXPECT_EQ(as("", {"GET", "/data/k"}), denied_);
  EXPECT_EQ(as("writer", {"PUT", "/data/k?tagging", tagging("harmless")}), "200");
  EXPECT_EQ(as("app", {"PUT", "/data/new", "", {{"x-amz-tagging", "public=no"}}}), "200");
  const std::string grant = statement("Allow", "writer", "PutObjectTagging", "data/*");
  ASSERT_EQ(status(policy({publish_by_tag(), grant})), "204");
  for (const S3Request& write : writes) EXPECT_EQ(as("writer", write), "200") << write.target;
  EXPECT_EQ(as("", {"GET", "/data/k"}), "200");
}

TEST_F(GatewayWebTest, changing_tags_needs_the_right_to_read_or_a_grant) {
  enable_versioning("/data");
  const std::string version = send({"PUT", "/data/k", "secret"}).header("x-amz-version-id");
  for (const std::string& target :
       std::vector<std::string>{"/data/k?tagging", "/data/k?tagging&versionId=" + version}) {
    EXPECT_EQ(as("app", {"PUT", target, tagging("public")}), denied_);
    EXPECT_EQ(as("app", {"DELETE", target}), denied_);
    EXPECT_EQ(as("writer", {"DELETE", target}), "204");
  }
  ASSERT_EQ(status(policy({statement("Allow", "app", "PutObjectTagging", "data/*")})), "204");
  EXPECT_EQ(as("app", {"PUT", "/data/k?tagging", tagging("public")}), "200");
}

TEST_F(GatewayWebTest, a_tag_that_expires_an_existing_object_needs_the_right_to_delete) {
  put("/data?lifecycle",
      "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Tag><Key>old</Key>"
      "<Value>yes</Value></Tag></Filter><Expiration><Days>1</Days></Expiration></Rule>"
      "</LifecycleConfiguration>");
  put("/data/own/k", "1");
  EXPECT_EQ(as("writer", {"PUT", "/data/own/k?tagging", tagging("old")}), denied_);
  EXPECT_EQ(as("writer", {"PUT", "/data/own/k?tagging", tagging("new")}), "200");
  EXPECT_EQ(as("tenant", {"PUT", "/data/own/k?tagging", tagging("old")}), "200");
}

TEST_F(GatewayWebTest, undercutting_the_default_retention_needs_a_grant_on_every_kind_of_write) {
  lock_bucket("/data", "COMPLIANCE");
  put("/other/k", "1");
  std::vector<S3Request> writes;
  for (FormFields headers : {retention("COMPLIANCE", 24h), retention("GOVERNANCE", 480h)}) {
    writes.push_back({"PUT", "/data/k", "", headers});
    writes.push_back({"POST", "/data/k?uploads", "", headers});
    headers.emplace_back("x-amz-copy-source", "other/k");
    writes.push_back({"PUT", "/data/k", "", headers});
  }
  for (const S3Request& write : writes) {
    EXPECT_EQ(as("writer", write), denied_);
    EXPECT_EQ(status(write), "200");
  }
  EXPECT_EQ(as("writer", {"PUT", "/data/k", "", retention("COMPLIANCE", 480h)}), "200");
  ASSERT_EQ(status(policy({statement("Allow", "writer", "PutObjectRetention", "data/*")})), "204");
  for (const S3Request& write : writes) EXPECT_EQ(as("writer", write), "200");
}

TEST_F(GatewayWebTest, a_form_has_only_the_rights_of_its_signer_over_tags_and_retention) {
  lock_bucket("/data", "GOVERNANCE");
  ASSERT_EQ(status(policy({publish_by_tag()})), "204");
  const char* const any_lock = R"(,["starts-with","$x-amz-object-lock-mode",""],)"
                               R"(["starts-with","$x-amz-object-lock-retain-until-date",""])";
  const std::vector<S3Request> forms{
      form("1", any_lock, retention("COMPLIANCE", 24h)),
      form("1", R"(,["starts-with","$tagging",""])", {{"tagging", tagging("public")}})};
  for (const S3Request& request : forms) EXPECT_EQ(status(request), "204");
  gateway_->registry().keys().configure({{admin_.id, admin_.secret, {}, {"*"}}});
  for (const S3Request& request : forms) EXPECT_EQ(status(request), denied_);
  EXPECT_EQ(status(form("1")), "204");
}

TEST_F(GatewayWebTest, a_retention_of_the_default_period_counts_from_the_creation_of_the_object) {
  lock_bucket("/data", "GOVERNANCE");
  const FormFields headers = retention("GOVERNANCE", 240h);
  const http::Credentials app{"app", "secret"};
  const S3Response created = send(
      {.method = "POST", .target = "/data/parts?uploads", .headers = headers, .credentials = app});
  const std::string upload = "/data/parts?uploadId=" + created.element("UploadId");
  const std::string parts = test::completion_xml({upload_part(upload, 1, "x")});
  advance(1min);
  const std::string minimum = timestamp(world_.wall_now() + 240h);
  EXPECT_EQ(as("app", {"POST", upload, parts}), "200");
  EXPECT_EQ(as("app", {"PUT", "/data/k", "", headers}), "200");
  EXPECT_GE(retained_until("/data/parts"), minimum);
  EXPECT_GE(retained_until("/data/k"), minimum);
}

TEST_F(GatewayWebTest, keys_policies_and_acls_survive_the_rotation_of_the_cluster_secret) {
  const std::string old_secret = "the secret of the cluster";
  const std::string new_secret = "the new secret";
  objects::Registry& registry = gateway_->registry();
  const http::Credentials app{"run-time", "the secret of the key"};
  ASSERT_TRUE(run(registry.keys().create("run-time", "the secret of the key")));
  ASSERT_TRUE(run(registry.keys().create("revoked", "")));
  ASSERT_TRUE(run(registry.keys().revoke("revoked")));
  put("/data/by-policy", "1");
  put("/data/private", "1");
  EXPECT_EQ(status(policy({statement("Allow", "run-time", "GetObject", "data/by-policy")})), "204");
  EXPECT_EQ(status(with_acl("/other?acl", "public-read")), "200");
  EXPECT_EQ(status(with_acl("/data/before", "public-read")), "200");
  const auto expect_same_access = [&] {
    EXPECT_EQ(status({.method = "GET", .target = "/data/by-policy", .credentials = app}), "200");
    EXPECT_EQ(as("", {"GET", "/other"}), "200");
    EXPECT_EQ(as("", {"GET", "/data/before"}), "200");
    EXPECT_EQ(as("", {"GET", "/data/private"}), denied_);
    EXPECT_EQ(registry.secret_use().unreadable, 0U);
  };

  ASSERT_TRUE(registry.set_cluster_secret(new_secret + "\r\n" + old_secret));
  expect_same_access();
  EXPECT_EQ(status(with_acl("/data/during", "public-read")), "200");
  EXPECT_EQ(registry.secret_use().outdated, 4U);
  EXPECT_FALSE(registry.set_cluster_secret(new_secret));

  EXPECT_EQ(run(registry.reencrypt(objects::LostAcls::keep, "")).value(), 3U);
  EXPECT_EQ(run(registry.reencrypt(objects::LostAcls::keep, "")).value(), 0U);
  ASSERT_TRUE(registry.set_cluster_secret(new_secret));
  expect_same_access();
  EXPECT_EQ(as("", {"GET", "/data/during"}), "200");
}

TEST_F(GatewayWebTest, reencryption_does_not_authenticate_a_planted_value) {
  objects::Registry& registry = gateway_->registry();
  const objects::Buckets::Edit plant = [](objects::Fields& fields) {
    fields["acl"] = "public-read";
    fields["acl_mac"] = objects::grant_mac("another secret", "data", "acl", "public-read");
    fields[objects::kObjectSecretsField] = "lost";
  };
  const auto edit = [&]() -> Task<void> {
    co_return objects::to_result(co_await registry.buckets().edit("data", std::string(), plant));
  };
  ASSERT_TRUE(run(edit()));
  ASSERT_TRUE(run(registry.reencrypt(objects::LostAcls::keep, "")));
  EXPECT_EQ(registry.secret_use().unreadable, 2U);
  ASSERT_TRUE(run(registry.reencrypt(objects::LostAcls::discard, "")));
  EXPECT_EQ(registry.secret_use().unreadable, 1U);
  EXPECT_EQ(as("", {"GET", "/data"}), denied_);
}

}  // namespace
}  // namespace godwit::gateway
