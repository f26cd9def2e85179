// Objects, buckets, listings, request bodies and access control, through a real Gateway.
#include "support/gateway_fixture.h"

namespace godwit::gateway {
namespace {

// Objects.

TEST_F(GatewayTest, put_stores_the_object_below_the_bucket_prefix_and_replicates_it) {
  const S3Response response = send({"PUT", "/data/a%20b/c", "hello"});
  EXPECT_EQ(response.summary(), "200");
  EXPECT_EQ(response.header("ETag"), "\"5d41402abc4b2a76b9719d911017c592\"");
  EXPECT_EQ(get("/data/a%20b/c"), "hello");
  EXPECT_EQ(get("/other/a%20b/c"), "404 NoSuchKey");
  advance(5s);
  EXPECT_EQ(stored("main-target", "data/a b/c"), "hello");
}

TEST_F(GatewayTest, objects_round_trip_at_every_buffering_threshold) {
  for (const Bytes size : {Bytes{0}, AdmissionControl::kMaxExemptSize + 1, 256 * kKiB - 1,
                           256 * kKiB, 600 * kKiB, transfer::kMaxBufferedBody}) {
    const std::string body = pattern(size);
    EXPECT_EQ(send({"PUT", "/data/k", body}).header("ETag"), test::single_part_etag(body)) << size;
    EXPECT_TRUE(get("/data/k") == body) << size;
  }
}

TEST_F(GatewayTest, head_and_get_return_metadata_and_tags) {
  EXPECT_EQ(
      status({"PUT",
              "/data/k",
              "hello",
              {{"content-type", "text/plain"}, {"x-amz-meta-a", "1"}, {"x-amz-tagging", "t=v"}}}),
      "200");
  const S3Response head = send({"HEAD", "/data/k"});
  EXPECT_EQ(head.header("Content-Length"), "5");
  EXPECT_EQ(head.header("Content-Type"), "text/plain");
  EXPECT_EQ(head.header("x-amz-meta-a"), "1");
  EXPECT_EQ(send({"GET", "/data/k?response-content-type=x"}).header("Content-Type"), "x");
  EXPECT_EQ(send({"GET", "/data/k?tagging"}).element("Tag"), "<Key>t</Key><Value>v</Value>");
  EXPECT_EQ(status({"HEAD", "/data/missing"}), "404");
  EXPECT_EQ(get("/data/missing?tagging"), "404 NoSuchKey");
}

TEST_F(GatewayTest, a_storage_class_is_a_label_that_a_copy_does_not_inherit) {
  const http::Headers::Field infrequent{"x-amz-storage-class", "STANDARD_IA"};
  const http::Headers::Field source{"x-amz-copy-source", "data/k"};
  const auto class_of = [this](const std::string& path) {
    return send({"HEAD", path}).header("x-amz-storage-class");
  };
  ASSERT_EQ(status({"PUT", "/data/k", "1", {infrequent}}), "200");
  EXPECT_EQ(class_of("/data/k"), "STANDARD_IA");
  EXPECT_EQ(send({"HEAD", "/data/k"}).header("x-amz-meta-godwit-class"), "");
  const S3Response attributes =
      send({"GET", "/data/k?attributes", "", {{"x-amz-object-attributes", "StorageClass"}}});
  EXPECT_EQ(attributes.element("StorageClass"), "STANDARD_IA");
  ASSERT_EQ(status({"PUT", "/data/copy", "", {source}}), "200");
  EXPECT_EQ(class_of("/data/copy"), "");
  ASSERT_EQ(status({"PUT", "/data/k", "", {source, {"x-amz-storage-class", "ONEZONE_IA"}}}), "200");
  EXPECT_EQ(class_of("/data/k"), "ONEZONE_IA");

  const std::string upload =
      "/data/parts?uploadId=" +
      send({"POST", "/data/parts?uploads", "", {infrequent}}).element("UploadId");
  ASSERT_EQ(status({"POST", upload, test::completion_xml({upload_part(upload, 1, "1")})}), "200");
  EXPECT_EQ(class_of("/data/parts"), "STANDARD_IA");
}

TEST_F(GatewayTest, reserved_metadata_is_dropped) {
  ASSERT_EQ(status({"PUT",
                    "/data/k",
                    "1",
                    {{"x-amz-meta-godwit-version", "1"},
                     {"x-amz-meta-godwit-class", "GLACIER"},
                     {"x-amz-meta-team", "ops"}}}),
            "200");
  const S3Response head = send({"HEAD", "/data/k"});
  EXPECT_EQ(head.header("x-amz-meta-team"), "ops");
  EXPECT_EQ(head.header("x-amz-storage-class"), "");
}

TEST_F(GatewayTest, lifecycle_rules_keep_their_minimum_transition_size) {
  const std::string header = "x-amz-transition-default-minimum-object-size";
  const std::string rules =
      "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"
      "<Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>";
  ASSERT_EQ(status({"PUT", "/data?lifecycle", rules, {{header, "varies_by_storage_class"}}}),
            "200");
  EXPECT_EQ(status({"PUT", "/data?lifecycle", rules, {{header, "1"}}}), "400 InvalidArgument");
  EXPECT_EQ(send({"GET", "/data?lifecycle"}).header(header), "varies_by_storage_class");
  put("/data?lifecycle", rules);
  EXPECT_EQ(send({"GET", "/data?lifecycle"}).header(header), "all_storage_classes_128K");
}

TEST_F(GatewayTest, invalid_and_unsupported_requests_are_rejected) {
  const auto put_with = [this](const std::string& name, const std::string& value) {
    return status({"PUT", "/data/k", "x", {{name, value}}});
  };
  EXPECT_EQ(put_with("x-amz-storage-class", "GLACIER"), "400 InvalidStorageClass");
  EXPECT_EQ(put_with("x-amz-meta-a", std::string(3000, 'x')), "400 MetadataTooLarge");
  EXPECT_EQ(put_with("x-amz-acl", "public-read"), "501 NotImplemented");
  EXPECT_EQ(status({"PUT", "/data/" + std::string(1024, 'k')}), "400 KeyTooLongError");
  EXPECT_EQ(get("/data/k?versionId=1"), "400 InvalidArgument");
  EXPECT_EQ(get("/data/%zz"), "400 InvalidURI");
  EXPECT_EQ(get("/data/k"), "404 NoSuchKey");
}

TEST_F(GatewayTest, get_returns_the_requested_range) {
  put("/data/k", "0123456789");
  const auto range = [this](const std::string& value) {
    const S3Response response = send({"GET", "/data/k", "", {{"range", value}}});
    if (response.status != 206) return response.summary();
    return response.header("Content-Range") + " " + response.body;
  };
  EXPECT_EQ(range("bytes=2-4"), "bytes 2-4/10 234");
  EXPECT_EQ(range("bytes=8-"), "bytes 8-9/10 89");
  EXPECT_EQ(range("bytes=8-99"), "bytes 8-9/10 89");
  EXPECT_EQ(range("bytes=-3"), "bytes 7-9/10 789");
  EXPECT_EQ(range("bytes=-99"), "bytes 0-9/10 0123456789");
  EXPECT_EQ(range("bytes=10-"), "416 InvalidRange");
  EXPECT_EQ(range("bytes=-0"), "416 InvalidRange");
  EXPECT_EQ(range("bytes=4-2"), "200");
  EXPECT_EQ(send({"HEAD", "/data/k", "", {{"range", "bytes=2-4"}}}).header("Content-Length"), "3");
}

TEST_F(GatewayTest, if_range_returns_the_whole_object_after_a_change) {
  put("/data/k", "first");
  const S3Request resume{
      "GET", "/data/k", "", {{"range", "bytes=3-"}, {"if-range", test::single_part_etag("first")}}};
  EXPECT_EQ(send(resume).body, "st");
  put("/data/k", "second");
  EXPECT_EQ(send(resume).body, "second");
}

TEST_F(GatewayTest, conditional_reads_compare_etag_and_modification_time) {
  const std::string before = http::http_date(world_.wall_now() - 1h);
  const std::string after = http::http_date(world_.wall_now() + 1h);
  const std::string etag = send({"PUT", "/data/k", "x"}).header("ETag");
  const auto get_if = [this](const std::string& name, const std::string& value) {
    return status({"GET", "/data/k", "", {{name, value}}});
  };
  EXPECT_EQ(get_if("if-match", etag), "200");
  EXPECT_EQ(get_if("if-match", "\"other\""), "412 PreconditionFailed");
  EXPECT_EQ(get_if("if-none-match", etag), "304");
  EXPECT_EQ(get_if("if-modified-since", before), "200");
  EXPECT_EQ(get_if("if-modified-since", after), "304");
  EXPECT_EQ(get_if("if-unmodified-since", before), "412 PreconditionFailed");
}

TEST_F(GatewayTest, conditional_writes_apply_only_to_the_expected_object) {
  const std::string etag = test::single_part_etag("1");
  EXPECT_EQ(status({"PUT", "/data/k", "0", {{"if-match", etag}}}), "404 NoSuchKey");
  EXPECT_EQ(status({"PUT", "/data/k", "1", {{"if-none-match", "*"}}}), "200");
  EXPECT_EQ(status({"PUT", "/data/k", "2", {{"if-none-match", "*"}}}), "412 PreconditionFailed");
  EXPECT_EQ(status({"PUT", "/data/k", "3", {{"if-match", etag}}}), "200");
  EXPECT_EQ(status({"DELETE", "/data/k", "", {{"if-match", etag}}}), "412 PreconditionFailed");
  EXPECT_EQ(get("/data/k"), "3");
  EXPECT_EQ(status({"DELETE", "/data/k", "", {{"if-match", test::single_part_etag("3")}}}), "204");
  EXPECT_EQ(get("/data/k"), "404 NoSuchKey");
  EXPECT_EQ(status({"DELETE", "/data/k"}), "204");
}

TEST_F(GatewayTest, conditional_put_fails_if_the_object_changes_during_the_upload) {
  const std::string etag = send({"PUT", "/data/k", "old"}).header("ETag");
  const S3Response& slow = start({.method = "PUT",
                                  .target = "/data/k",
                                  .body = "slow",
                                  .headers = {{"if-match", etag}},
                                  .connection = {.piece_delay = 5s}});
  advance(1s);
  put("/data/k", "fast");
  join();
  EXPECT_EQ(slow.summary(), "412 PreconditionFailed");
  EXPECT_EQ(get("/data/k"), "fast");
}

TEST_F(GatewayTest, copy_keeps_or_replaces_metadata_across_groups) {
  put("/new-bucket", "");
  EXPECT_EQ(status({"PUT", "/data/source", "hello", {{"x-amz-meta-a", "old"}}}), "200");
  S3Request copy{
      "PUT", "/new-bucket/k", "", {{"x-amz-copy-source", "/data/source"}, {"x-amz-meta-a", "new"}}};
  EXPECT_EQ(send(copy).element("ETag"), test::single_part_etag("hello"));
  EXPECT_EQ(get("/new-bucket/k"), "hello");
  EXPECT_EQ(send({"HEAD", "/new-bucket/k"}).header("x-amz-meta-a"), "old");
  copy.headers.emplace_back("x-amz-metadata-directive", "REPLACE");
  EXPECT_EQ(status(copy), "200");
  EXPECT_EQ(send({"HEAD", "/new-bucket/k"}).header("x-amz-meta-a"), "new");
  copy.headers.emplace_back("x-amz-copy-source-if-match", "\"other\"");
  EXPECT_EQ(status(copy), "412 PreconditionFailed");
  EXPECT_EQ(status({"PUT", "/data/k", "", {{"x-amz-copy-source", "data/none"}}}), "404 NoSuchKey");
  EXPECT_EQ(status({"PUT", "/data/k", "", {{"x-amz-copy-source", "data"}}}), "400 InvalidArgument");
}

TEST_F(GatewayTest, bulk_delete_reports_each_key) {
  std::string objects;
  for (int i = 0; i < 40; ++i) {  // more keys than the gateway deletes concurrently
    put("/data/" + std::to_string(i), "x");
    objects += "<Object><Key>" + std::to_string(i) + "</Key></Object>";
  }
  put("/data/kept", "x");
  objects += "<Object><Key>" + std::string(1024, 'k') + "</Key></Object></Delete>";
  const S3Response verbose = send({"POST", "/data?delete", "<Delete>" + objects});
  EXPECT_EQ(verbose.elements("Deleted").size(), 40U);
  EXPECT_THAT(verbose.elements("Code"), ElementsAre("KeyTooLongError"));
  EXPECT_THAT(send({"GET", "/data"}).elements("Key"), ElementsAre("kept"));
  const S3Response quiet = send({"POST", "/data?delete", "<Delete><Quiet>true</Quiet>" + objects});
  EXPECT_EQ(quiet.elements("Key").size(), 1U);
  EXPECT_EQ(status({"POST", "/data?delete", "<Delete>"}), "400 MalformedXML");
}

// Buckets and listings.

TEST_F(GatewayTest, clients_create_and_delete_buckets) {
  EXPECT_EQ(status({"HEAD", "/photos"}), "404");
  EXPECT_EQ(status({"PUT", "/photos/k", "x"}), "404 NoSuchBucket");
  EXPECT_EQ(status({"PUT", "/photos"}), "200");
  EXPECT_EQ(status({"PUT", "/photos"}), "200");
  EXPECT_THAT(send({"GET", "/"}).elements("Name"),
              ElementsAre("data", "offline", "other", "photos"));
  put("/photos/k", "x");
  EXPECT_EQ(status({"DELETE", "/photos"}), "409 BucketNotEmpty");
  EXPECT_EQ(status({"DELETE", "/photos/k"}), "204");
  EXPECT_EQ(status({"DELETE", "/photos"}), "204");
  EXPECT_EQ(get("/photos"), "404 NoSuchBucket");
  for (const std::string name : {"Not_Valid", "192.168.5.4", "a..b", "a-.b", "xn--a", "a--x-s3"}) {
    EXPECT_EQ(status({"PUT", "/" + name}), "400 InvalidBucketName") << name;
  }
  EXPECT_EQ(status({"DELETE", "/data"}), "403 AccessDenied");
}

TEST_F(GatewayTest, buckets_report_region_and_versioning) {
  EXPECT_EQ(send({"HEAD", "/data"}).header("x-amz-bucket-region"), "eu-test-1");
  EXPECT_THAT(get("/data?location"), HasSubstr(">eu-test-1</LocationConstraint>"));
  EXPECT_THAT(get("/data?versioning"), HasSubstr("<VersioningConfiguration"));
}

TEST_F(GatewayTest, the_host_can_name_the_bucket) {
  put("/data/k", "x");
  EXPECT_EQ(send({.method = "GET", .target = "/k", .host = "data.s3.test"}).body, "x");
}

TEST_F(GatewayTest, listings_group_by_delimiter_and_paginate) {
  for (const std::string key : {"a", "b/1", "b/2", "c%20d"}) put("/data/" + key, "x");
  put("/other/z", "x");
  const std::string list = "/data?list-type=2&delimiter=%2F&max-keys=2";
  const S3Response first = send({"GET", list});
  EXPECT_THAT(first.elements("Key"), ElementsAre("a"));
  EXPECT_THAT(first.elements("CommonPrefixes"), ElementsAre("<Prefix>b/</Prefix>"));
  EXPECT_EQ(first.element("ETag"), test::single_part_etag("x"));
  const S3Response second =
      send({"GET", list + "&continuation-token=" + first.element("NextContinuationToken")});
  EXPECT_THAT(second.elements("Key"), ElementsAre("c d"));
  EXPECT_EQ(second.element("IsTruncated"), "false");

  EXPECT_EQ(send({"GET", "/data?max-keys=2"}).element("NextMarker"), "b/1");
  EXPECT_THAT(send({"GET", "/data?marker=b%2F1&encoding-type=url"}).elements("Key"),
              ElementsAre("b/2", "c%20d"));
  EXPECT_THAT(send({"GET", "/data?prefix=b"}).elements("Key"), ElementsAre("b/1", "b/2"));
  EXPECT_EQ(get("/data?max-keys=-1"), "400 InvalidArgument");
  EXPECT_EQ(get(list + "&continuation-token=xyz"), "400 InvalidArgument");
}

// Request bodies.

TEST_F(GatewayTest, aws_chunked_bodies_are_decoded) {
  const std::string body = pattern(20'000);
  const http::Headers::Field checksum{"x-amz-checksum-sha256", to_base64(sha256(as_bytes(body)))};
  S3Request request{
      .method = "PUT", .target = "/data/k", .body = body, .connection = {.piece_size = 777}};
  const auto round_trip = [&](Signing signing, const http::Headers::Field& trailer) {
    request.signing = signing;
    request.trailer = trailer;
    EXPECT_EQ(send(request).header(checksum.first), trailer.second);
    const S3Response response = send({"GET", "/data/k"});
    EXPECT_TRUE(response.body == body);
    EXPECT_EQ(response.header("Content-Encoding"), "");
    EXPECT_EQ(status({"DELETE", "/data/k"}), "204");
  };
  round_trip(Signing::signed_chunks, {});
  round_trip(Signing::signed_chunks, checksum);
  round_trip(Signing::unsigned_chunks, checksum);
}

TEST_F(GatewayTest, a_corrupted_body_never_replaces_the_object) {
  put("/data/k", "old");
  // The gateway buffers the 1000-byte body in memory and streams the larger body.
  for (const Bytes size : {Bytes{1000}, transfer::kMaxBufferedBody}) {
    S3Request request{"PUT", "/data/k", pattern(size)};
    request.tamper = [](http::RequestHead&, std::string& body) { body[500] = '!'; };
    EXPECT_EQ(status(request), "400 XAmzContentSHA256Mismatch");
    request.signing = Signing::signed_chunks;
    EXPECT_EQ(status(request), "400 SignatureDoesNotMatch");
    request.signing = Signing::unsigned_chunks;
    request.trailer = {"x-amz-checksum-crc32", "AAAAAA=="};
    EXPECT_EQ(status(request), "400 BadDigest");
    request.signing = Signing::unsigned_payload;
    request.headers = {{"content-md5", to_base64(md5(as_bytes(request.body)))}};
    EXPECT_EQ(status(request), "400 BadDigest");
    EXPECT_TRUE(get("/data/k") == "old");
  }
}

TEST_F(GatewayTest, every_checksum_algorithm_is_verified) {
  // The published checksums of the standard test input "123456789", in base64.
  for (const auto& [algorithm, value] :
       std::vector<http::Headers::Field>{{"crc32", "y/Q5Jg=="},
                                         {"crc32c", "4waSgw=="},
                                         {"crc64nvme", "rosUhgp5mIg="},
                                         {"sha1", "98O8HYCOBHMq32eZZczDTKeuNEE="}}) {
    const std::string name = "x-amz-checksum-" + algorithm;
    EXPECT_EQ(status({"PUT", "/data/k", "123456789", {{name, value}}}), "200") << name;
    EXPECT_EQ(status({"PUT", "/data/k", "123456780", {{name, value}}}), "400 BadDigest") << name;
  }
}

// Authentication and rights.

TEST_F(GatewayTest, requests_need_a_valid_signature) {
  const auto list_with = [this](const std::string& id, const std::string& secret) {
    return status({.method = "GET", .target = "/data", .credentials = {{id, secret}}});
  };
  EXPECT_EQ(list_with("nobody", admin_.secret), "403 InvalidAccessKeyId");
  EXPECT_EQ(list_with(admin_.id, "wrong"), "403 SignatureDoesNotMatch");
  EXPECT_EQ(status({.method = "GET", .target = "/data", .signing = Signing::anonymous}),
            "403 AccessDenied");
  EXPECT_EQ(status({.method = "GET", .target = "/data", .clock_skew = 16min}),
            "403 RequestTimeTooSkewed");
  S3Request request{.method = "GET", .target = "/data", .signing = Signing::presigned};
  EXPECT_EQ(status(request), "200");
  request.clock_skew = -2min;
  EXPECT_EQ(status(request), "403 AccessDenied");
}

TEST_F(GatewayTest, a_proxy_that_rewrites_the_host_must_forward_the_original) {
  S3Request request{"GET", "/data"};
  request.tamper = [](http::RequestHead& head, std::string&) { head.headers.set("host", "proxy"); };
  EXPECT_EQ(status(request), "403 SignatureDoesNotMatch");
  request.headers = {{"x-forwarded-host", request.host + ",proxy"}};
  EXPECT_EQ(status(request), "200");
}

TEST_F(GatewayTest, each_operation_needs_its_own_right_on_its_own_bucket) {
  const std::string upload = create_upload("/data/k");
  const std::vector<std::pair<Right, S3Request>> operations = {
      {Right::read, {"GET", "/data/k"}},
      {Right::read, {"HEAD", "/data/k"}},
      {Right::read, {"GET", "/data/k?tagging"}},
      {Right::write, {"PUT", "/data"}},
      {Right::write, {"PUT", "/data/k"}},
      {Right::write, {"POST", "/data/k?uploads"}},
      {Right::write, {"PUT", upload + "&partNumber=1"}},
      {Right::write, {"GET", upload}},
      {Right::write, {"POST", upload}},
      {Right::write, {"DELETE", upload}},
      {Right::remove, {"DELETE", "/data/k"}},
      {Right::remove, {"POST", "/data?delete"}},
      {Right::list, {"GET", "/data"}},
      {Right::list, {"GET", "/data?uploads"}}};
  for (const Right granted : {Right::read, Right::write, Right::remove, Right::list}) {
    const auto buckets = [granted](Right right) {
      return std::vector<std::string>{right == granted ? "da*" : "other"};
    };
    gateway_->registry().keys().configure(
        {{admin_.id, admin_.secret, buckets(Right::read), buckets(Right::write),
          buckets(Right::remove), buckets(Right::list)}});
    for (const auto& [needed, request] : operations) {
      EXPECT_EQ(send(request).status == 403, needed != granted)
          << request.method << " " << request.target;
    }
  }
}

TEST_F(GatewayTest, a_key_cannot_see_or_copy_from_other_buckets) {
  put("/other/secret", "x");
  const std::string part = create_upload("/data/k") + "&partNumber=1";
  gateway_->registry().keys().configure(
      {{.id = admin_.id, .secret = admin_.secret, .read = {"data"}, .write = {"data"}}});
  EXPECT_THAT(send({"GET", "/"}).elements("Name"), ElementsAre("data"));
  EXPECT_EQ(status({"PUT", "/data/k", "", {{"x-amz-copy-source", "other/secret"}}}),
            "403 AccessDenied");
  EXPECT_EQ(status({"PUT", part, "", {{"x-amz-copy-source", "other/secret"}}}), "403 AccessDenied");
}

}  // namespace
}  // namespace godwit::gateway
