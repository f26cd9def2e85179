// Multipart uploads through a real Gateway.
#include "objects/uploads_table.h"
#include "support/gateway_fixture.h"

namespace godwit::gateway {
namespace {

using GatewayMultipartTest = GatewayTest;
using test::completion_xml;

TEST_F(GatewayMultipartTest, a_completed_upload_keeps_its_etag_and_metadata_after_a_switchover) {
  const S3Response created = send({"POST", "/data/k?uploads", "", {{"x-amz-meta-a", "1"}}});
  const std::string upload = "/data/k?uploadId=" + created.element("UploadId");
  const std::string first = pattern(5 * kMiB);
  const std::string second_etag = upload_part(upload, 2, "tail");
  upload_part(upload, 1, "replaced");
  const std::string first_etag = upload_part(upload, 1, first);
  EXPECT_EQ(get("/data/k"), "404 NoSuchKey");

  const std::string etag = test::multipart_etag({first, "tail"});
  EXPECT_EQ(send({"POST", upload, completion_xml({first_etag, second_etag})}).element("ETag"),
            etag);
  EXPECT_EQ(get(upload), "404 NoSuchUpload");
  advance(5s);
  switch_over();
  const S3Response object = send({"GET", "/data/k"});
  EXPECT_TRUE(object.body == first + "tail");
  EXPECT_EQ(object.header("ETag"), etag);
  EXPECT_EQ(object.header("x-amz-meta-a"), "1");
}

TEST_F(GatewayMultipartTest, a_listing_of_uploads_reads_no_record_of_another_bucket) {
  const std::string own = create_upload("/data/k");
  const std::string other = create_upload("/other/k");
  const std::string completed = create_upload("/other/completed");
  ASSERT_EQ(status({"POST", completed, completion_xml({upload_part(completed, 1, "x")})}), "200");
  // A listing that reads a damaged record fails.
  for (const std::string& upload : {other, completed}) {
    const std::string key = replica::upload_record_key(upload.substr(upload.find('=') + 1));
    ViewBody damaged(as_bytes("x"));
    const transfer::Incoming body{.body = &damaged, .size = 1, .s3_etag = true};
    const WriteParams options;
    ASSERT_TRUE(run(groups_["main"]->put(context_, key, body, options)));
  }
  EXPECT_NE(status({"GET", "/other?uploads"}), "200");
  EXPECT_THAT(send({"GET", "/data?uploads"}).elements("UploadId"),
              ElementsAre(own.substr(own.find('=') + 1)));
}

class PartRulesTest : public GatewayTest, public testing::WithParamInterface<test::PartRules> {};

TEST_P(PartRulesTest, an_upload_fits_both_stores_and_keeps_its_etag) {
  part_rules_ = GetParam();
  const std::string upload = create_upload("/data/k");
  const std::vector<std::string> parts = {pattern(5 * kMiB), pattern(5 * kMiB + 1)};
  const std::string list =
      completion_xml({upload_part(upload, 1, parts[0]), upload_part(upload, 2, parts[1])});
  const std::string etag = test::multipart_etag({parts[0], parts[1]});
  EXPECT_EQ(send({"POST", upload, list}).element("ETag"), etag);
  EXPECT_EQ(send({"HEAD", "/data/k"}).header("ETag"), etag);
  advance(5s);
  switch_over();
  const S3Response object = send({"GET", "/data/k", "", {{"if-match", etag}}});
  EXPECT_TRUE(object.body == parts[0] + parts[1]);
  EXPECT_EQ(send({"GET", "/data"}).element("ETag"), etag);
}

INSTANTIATE_TEST_SUITE_P(Services, PartRulesTest,
                         testing::Values(test::PartRules{.needs_equal_parts = true},
                                         test::PartRules{.max_number = 1},
                                         test::PartRules{.has_opaque_part_copies = true}));

TEST_F(GatewayMultipartTest, an_invalid_completion_leaves_the_upload_open) {
  put("/data/k", "old");
  const std::string upload = create_upload("/data/k");
  const std::string first = upload_part(upload, 1, "one");
  const std::string second = upload_part(upload, 2, "two");
  const std::string valid = completion_xml({first});
  EXPECT_EQ(status({"POST", upload, completion_xml({first, second})}), "400 EntityTooSmall");
  EXPECT_EQ(status({"POST", upload, completion_xml({second})}), "400 InvalidPart");
  EXPECT_EQ(status({"POST", upload, completion_xml({})}), "400 MalformedXML");
  EXPECT_EQ(status({"POST", upload, valid, {{"x-amz-mp-object-size", "4"}}}), "400 InvalidRequest");
  EXPECT_EQ(status({"POST", upload, valid, {{"if-none-match", "*"}}}), "412 PreconditionFailed");
  EXPECT_EQ(get("/data/k"), "old");
  EXPECT_EQ(status({"POST", upload, valid}), "200");
  EXPECT_EQ(get("/data/k"), "one");
}

TEST_F(GatewayMultipartTest, invalid_part_numbers_and_upload_ids_are_rejected) {
  const std::string upload = create_upload("/data/k");
  EXPECT_EQ(status({"PUT", upload + "&partNumber=0", "x"}), "400 InvalidArgument");
  EXPECT_EQ(status({"PUT", upload + "&partNumber=10001", "x"}), "400 InvalidArgument");
  EXPECT_EQ(get("/data/k?uploadId=nonsense"), "404 NoSuchUpload");
  EXPECT_EQ(get("/data/k?uploadId=" + to_hex(as_bytes("unknown/1"))), "404 NoSuchUpload");
}

TEST_F(GatewayMultipartTest, an_upload_id_is_valid_only_for_its_own_key) {
  const std::string upload = create_upload("/data/k");
  const std::string etag = upload_part(upload, 1, "private");
  const std::string foreign = "/other/k" + upload.substr(upload.find('?'));
  EXPECT_EQ(get(foreign), "404 NoSuchUpload");
  EXPECT_EQ(status({"PUT", foreign + "&partNumber=2", "x"}), "404 NoSuchUpload");
  EXPECT_EQ(status({"POST", foreign, completion_xml({etag})}), "404 NoSuchUpload");
  EXPECT_EQ(status({"DELETE", foreign}), "404 NoSuchUpload");
  EXPECT_THAT(send({"GET", upload}).elements("PartNumber"), ElementsAre("1"));
}

TEST_F(GatewayMultipartTest, a_part_can_be_copied_from_a_range_of_an_object) {
  put("/other/source", "0123456789");
  const std::string upload = create_upload("/data/k");
  const auto copy = [&](const std::string& range) {
    return send({"PUT",
                 upload + "&partNumber=1",
                 "",
                 {{"x-amz-copy-source", "other/source"}, {"x-amz-copy-source-range", range}}});
  };
  EXPECT_EQ(copy("bytes=2-").summary(), "400 InvalidArgument");
  EXPECT_EQ(copy("bytes=2-10").summary(), "416 InvalidRange");
  EXPECT_EQ(status({"POST", upload, completion_xml({copy("bytes=2-5").element("ETag")})}), "200");
  EXPECT_EQ(get("/data/k"), "2345");
}

TEST_F(GatewayMultipartTest, parts_are_listed_in_pages) {
  const std::string upload = create_upload("/data/k");
  for (const int number : {7, 1, 3}) upload_part(upload, number, "xy");
  const S3Response first = send({"GET", upload + "&max-parts=2"});
  EXPECT_THAT(first.elements("PartNumber"), ElementsAre("1", "3"));
  EXPECT_EQ(first.element("Size"), "2");
  EXPECT_EQ(first.element("IsTruncated"), "true");
  const std::string next = "&part-number-marker=" + first.element("NextPartNumberMarker");
  EXPECT_THAT(send({"GET", upload + next}).elements("PartNumber"), ElementsAre("7"));
}

TEST_F(GatewayMultipartTest, uploads_are_listed_in_pages_for_each_bucket) {
  for (const char* path : {"/data/a", "/data/a", "/data/b/1", "/data/b/2", "/other/c"}) {
    create_upload(path);
  }
  const S3Response first = send({"GET", "/data?uploads&max-uploads=1"});
  EXPECT_EQ(first.element("IsTruncated"), "true");
  const std::string next = "&key-marker=a&upload-id-marker=" + first.element("NextUploadIdMarker");
  EXPECT_THAT(send({"GET", "/data?uploads" + next}).elements("Key"),
              ElementsAre("a", "b/1", "b/2"));
  EXPECT_THAT(send({"GET", "/data?uploads&delimiter=%2F"}).elements("CommonPrefixes"),
              ElementsAre("<Prefix>b/</Prefix>"));
}

TEST_F(GatewayMultipartTest, abort_discards_the_upload_and_a_part_in_flight) {
  const std::string upload = create_upload("/data/k");
  const S3Response& part = start({.method = "PUT",
                                  .target = upload + "&partNumber=1",
                                  .body = "x",
                                  .connection = {.piece_delay = 5s}});
  advance(1s);
  EXPECT_EQ(status({"DELETE", upload}), "204");
  join();
  EXPECT_EQ(part.summary(), "404 NoSuchUpload");
  EXPECT_EQ(status({"DELETE", upload}), "404 NoSuchUpload");
  EXPECT_THAT(send({"GET", "/data?uploads"}).elements("Key"), IsEmpty());
}

TEST_F(GatewayMultipartTest, a_repeated_completion_returns_the_first_response_and_writes_nothing) {
  const std::string upload = create_upload("/data/k");
  const std::string parts = completion_xml({upload_part(upload, 1, "x")});
  const S3Response& first = start({"POST", upload, parts, {{"if-none-match", "*"}}});
  const S3Response& concurrent = start({"POST", upload, parts, {{"if-none-match", "*"}}});
  join();
  EXPECT_EQ(first.element("ETag"), test::multipart_etag({"x"}));
  EXPECT_EQ(concurrent.body, first.body);
  put("/data/k", "later");
  advance(1min);
  EXPECT_EQ(send({"POST", upload, parts}).body, first.body);
  EXPECT_EQ(get("/data/k"), "later");
  EXPECT_EQ(status({"POST", upload, completion_xml({std::string(32, '0')})}), "404 NoSuchUpload");
  EXPECT_EQ(status({"DELETE", upload}), "404 NoSuchUpload");
}

TEST_F(GatewayMultipartTest, a_completion_checks_if_match) {
  const std::string current = send({"PUT", "/data/k", "old"}).header("ETag");
  const std::string upload = create_upload("/data/k");
  const std::string parts = completion_xml({upload_part(upload, 1, "x")});
  EXPECT_EQ(status({"POST", upload, parts, {{"if-match", "other"}}}), "412 PreconditionFailed");
  EXPECT_EQ(status({"POST", upload, parts, {{"if-match", current}}}), "200");
}

TEST_F(GatewayMultipartTest, an_upload_survives_a_switchover) {
  const std::string upload = create_upload("/data/k");
  const std::string etag = upload_part(upload, 1, "x");
  switch_over();
  EXPECT_EQ(status({"POST", upload, completion_xml({etag})}), "200");
  EXPECT_EQ(get("/data/k"), "x");
}

TEST_F(GatewayMultipartTest, a_slow_completion_sends_a_byte_every_second) {
  const std::string upload = create_upload("/data/k");
  const std::string parts = completion_xml({upload_part(upload, 1, "x")});
  faults_.delay = 4500ms;
  EXPECT_THAT(send({"POST", upload, parts}).body, HasSubstr("   <CompleteMultipartUploadResult"));
}

TEST_F(GatewayMultipartTest, a_slow_store_does_not_make_large_puts_interrupt_each_other) {
  faults_.delay = 3s;
  const S3Request large{.method = "PUT",
                        .target = "/data/k",
                        .body = pattern(transfer::kMaxBufferedBody),
                        .signing = Signing::unsigned_payload};
  const S3Response& first = start(large);
  EXPECT_EQ(status(large), "200");
  join();
  EXPECT_EQ(first.summary(), "200");
}

TEST_F(GatewayMultipartTest, the_sweep_deletes_what_a_stopped_gateway_has_left) {
  upload_part(create_upload("/data/open"), 1, "x");
  const std::string aborted = create_upload("/data/aborted");
  upload_part(aborted, 1, "x");
  const std::string upload = create_upload("/data/k");
  EXPECT_EQ(status({"POST", upload, completion_xml({upload_part(upload, 1, "x")})}), "200");
  stop_gateway(0s);
  // An abort deletes the upload's record first, and then the parts.
  const std::string record = replica::upload_record_key(aborted.substr(aborted.find('=') + 1));
  ASSERT_TRUE(run(groups_["main"]->remove(context_, record, {})));
  advance(5s);
  const UploadTable table({.group = groups_["main"], .context = context_, .has_primary = true});
  const auto count_parts = [&] {
    const auto listing = groups_["main"]->list({.prefix = std::string(kPartKeys)}, {});
    return run(listing->next(context_)).value().size();
  };
  EXPECT_EQ(count_parts(), 2U);  // a completion takes its parts along
  EXPECT_EQ(run(table.sweep(0s)).value(), 0U);
  EXPECT_EQ(count_parts(), 1U);
  EXPECT_EQ(run(table.sweep(1s)).value(), 1U);
  EXPECT_EQ(count_parts(), 0U);
}

}  // namespace
}  // namespace godwit::gateway
