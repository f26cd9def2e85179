// Failing clients, failing stores, overload and shutdown. These paths end a request early, so they
// are the most likely to contain lifetime errors: run them with the sanitizers.
#include "support/gateway_fixture.h"

namespace godwit::gateway {
namespace {

using GatewayFailureTest = GatewayTest;

// Clients.

TEST_F(GatewayFailureTest, a_disconnect_during_an_upload_keeps_the_old_object) {
  put("/data/k", "old");
  for (const Bytes size : {Bytes{1000}, 200 * kKiB, transfer::kMaxBufferedBody}) {
    for (const Bytes sent : {Bytes{0}, size - 1}) {
      EXPECT_EQ(status({.method = "PUT",
                        .target = "/data/k",
                        .body = pattern(size),
                        .signing = Signing::unsigned_payload,
                        .connection = {.close_after_sending = sent}}),
                "no response");
      EXPECT_TRUE(get("/data/k") == "old") << sent << " of " << size;
    }
  }
  put("/data/k", "new");
}

TEST_F(GatewayFailureTest, a_disconnect_during_a_part_stores_no_part) {
  const std::string upload = create_upload("/data/k");
  EXPECT_EQ(status({.method = "PUT",
                    .target = upload + "&partNumber=1",
                    .body = pattern(20'000),
                    .signing = Signing::signed_chunks,
                    .connection = {.close_after_sending = 10'000}}),
            "no response");
  EXPECT_THAT(send({"GET", upload}).elements("Part"), IsEmpty());
}

TEST_F(GatewayFailureTest, a_disconnect_during_a_download_closes_the_body_of_the_store) {
  put("/data/k", pattern(kMiB));
  advance(5s);
  EXPECT_EQ(
      status({.method = "GET", .target = "/data/k", .connection = {.close_after_receiving = 1}}),
      "200 truncated");
  EXPECT_EQ(open_bodies_, 0);
}

TEST_F(GatewayFailureTest, a_disconnect_cancels_a_read_that_waits_for_the_store) {
  put("/data/k", "x");
  advance(5s);
  faults_.delay = target_faults_.delay = kHang;
  const MonoTime begun = world_.mono_now();
  EXPECT_EQ(status({.method = "GET", .target = "/data/k", .connection = {.close_after = 2s}}),
            "no response");
  EXPECT_LT(world_.mono_now() - begun, 3s);
}

TEST_F(GatewayFailureTest, a_slow_download_outlasts_the_timeout_and_an_overwrite) {
  const std::string body = pattern(kMiB);
  put("/data/k", body);
  const S3Response& slow =
      start({.method = "GET", .target = "/data/k", .connection = {.piece_delay = 25s}});
  advance(kTimeout);
  put("/data/k", "new");
  join();
  EXPECT_EQ(slow.summary(), "200");
  EXPECT_TRUE(slow.body == body);
}

TEST_F(GatewayFailureTest, a_request_in_flight_survives_the_removal_of_its_access_key) {
  put("/data/source", "x");
  advance(5s);
  faults_.delay = 2s;
  // The copy reads its source before the key is removed, and writes afterwards.
  const S3Response& copy = start({"PUT",
                                  "/data/source",
                                  "",
                                  {{"x-amz-copy-source", "data/source"},
                                   {"x-amz-metadata-directive", "REPLACE"},
                                   {"if-match", "*"}}});
  advance(1s);
  gateway_->registry().keys().configure({});
  EXPECT_EQ(get("/data/source"), "403 InvalidAccessKeyId");
  join();
  EXPECT_EQ(copy.summary(), "200");
}

// Stores.

TEST_F(GatewayFailureTest, store_errors_are_never_reported_as_errors_of_the_client) {
  put("/data/k", "old");
  advance(5s);
  for (const auto& [code, expected] : std::vector<std::pair<Code, std::string>>{
           {Code::unavailable, "503 ServiceUnavailable"},
           {Code::permission_denied, "503 ServiceUnavailable"},
           {Code::no_space, "503 ServiceUnavailable"},
           {Code::throttled, "503 SlowDown"},
           {Code::internal, "500 InternalError"}}) {
    SCOPED_TRACE(to_string(code));
    faults_.error = target_faults_.error = code;
    EXPECT_EQ(get("/data/k"), expected);
    EXPECT_EQ(status({"PUT", "/data/k", "new"}), expected);
    EXPECT_EQ(status({"DELETE", "/data/k"}), expected);
    faults_ = target_faults_ = {};
    advance(kTimeout);
    // A failed write may take effect, but not after the next acknowledged write.
    put("/data/k", "old");
    advance(kTimeout);
    EXPECT_EQ(get("/data/k"), "old");
  }
}

TEST_F(GatewayFailureTest, an_unreachable_store_does_not_make_a_bucket_look_absent) {
  put("/photos", "");
  put("/photos/k", "x");
  advance(5s);
  faults_.error = target_faults_.error = Code::unavailable;
  EXPECT_EQ(get("/photos/k"), "503 ServiceUnavailable");
}

TEST_F(GatewayFailureTest, bulk_delete_reports_a_store_error_for_each_key) {
  put("/data/k", "x");
  faults_.error = Code::unavailable;
  const S3Response response =
      send({"POST", "/data?delete", "<Delete><Object><Key>k</Key></Object></Delete>"});
  EXPECT_THAT(response.elements("Code"), ElementsAre("ServiceUnavailable"));
  EXPECT_THAT(response.elements("Deleted"), IsEmpty());
}

TEST_F(GatewayFailureTest, a_hung_store_causes_503_after_the_timeout) {
  put("/data/k", "x");
  advance(5s);
  faults_.delay = target_faults_.delay = kHang;
  for (const char* method : {"GET", "PUT"}) {
    const MonoTime begun = world_.mono_now();
    EXPECT_EQ(status({method, "/data/k"}), "503 ServiceUnavailable") << method;
    EXPECT_LT(world_.mono_now() - begun, kTimeout + 1s) << method;
  }
}

TEST_F(GatewayFailureTest, a_failing_store_body_never_looks_like_a_complete_object) {
  put("/data/small", pattern(1000));
  put("/data/large", pattern(kMiB));
  advance(5s);
  faults_.break_body = 500;
  EXPECT_TRUE(get("/data/large") == pattern(kMiB)) << "the target supplies the rest";
  target_faults_.break_body = 500;
  EXPECT_EQ(get("/data/small"), "500 InternalError");
  EXPECT_EQ(get("/data/large"), "200 truncated");
  // Only a copy that needs a new checksum reads its source.
  const std::vector<http::Headers::Field> copy{{"x-amz-copy-source", "data/large"},
                                               {"x-amz-checksum-algorithm", "SHA256"}};
  EXPECT_EQ(status({"PUT", "/data/copy", "", copy}), "500 InternalError");
  EXPECT_EQ(get("/data/copy"), "404 NoSuchKey");
  // Fail the body after its last byte, as a checksum error does. The client must get a short body.
  faults_.break_body = kMiB;
  EXPECT_LT(send({"GET", "/data/large"}).body.size(), kMiB);
}

TEST_F(GatewayFailureTest, a_slow_copy_sends_whitespace_and_then_its_result) {
  put("/data/source", "x");
  advance(5s);
  const S3Request copy{"PUT", "/data/k", "", {{"x-amz-copy-source", "data/source"}}};
  faults_.delay = 25s;
  const S3Response success = send(copy);
  EXPECT_EQ(success.summary(), "200");
  EXPECT_THAT(success.body, HasSubstr(" <CopyObjectResult"));
  faults_.error = target_faults_.error = Code::unavailable;
  EXPECT_EQ(status(copy), "200 ServiceUnavailable");
}

TEST_F(GatewayFailureTest, a_slow_completion_finishes_after_the_client_disconnects) {
  const std::string upload = create_upload("/data/k");
  const std::string xml = test::completion_xml({upload_part(upload, 1, "x")});
  faults_.delay = 25s;
  EXPECT_EQ(
      status({.method = "POST", .target = upload, .body = xml, .connection = {.close_after = 15s}}),
      "200 truncated");
  faults_ = {};
  advance(kTimeout);
  EXPECT_EQ(stored("main-primary", "data/k"), "x");
}

TEST_F(GatewayFailureTest, a_bucket_of_a_closed_group_asks_the_client_to_retry) {
  const S3Response response = send({"GET", "/offline/k"});
  EXPECT_EQ(response.summary(), "503 ServiceUnavailable");
  EXPECT_EQ(response.header("Retry-After"), "1");
  EXPECT_EQ(response.element("RequestId"), response.header("x-amz-request-id"));
}

// Overload.

TEST_F(GatewayFailureTest, rejections_by_the_http_server_are_s3_errors) {
  EXPECT_EQ(client_->server_rejection(503).summary(), "503 SlowDown");
  EXPECT_EQ(client_->server_rejection(408).summary(), "400 RequestTimeout");
  EXPECT_EQ(client_->server_rejection(431).summary(), "400 InvalidRequest");
}

TEST_F(GatewayFailureTest, stalled_clients_hold_stream_slots_only_until_the_idle_timeout) {
  put("/data/large", pattern(256 * kKiB));
  const std::string part = create_upload("/data/k") + "&partNumber=1";
  for (Bytes i = 0; i < AdmissionControl::kMaxStreams * 8 / 9; ++i) {
    start({.method = "GET", .target = "/data/large", .connection = {.piece_delay = kHang}});
    start({.method = "PUT", .target = part, .body = "x", .connection = {.piece_delay = kHang}});
  }
  advance(1s);
  EXPECT_EQ(status({"GET", "/data/large"}), "503 SlowDown");
  EXPECT_EQ(status({"PUT", part, "x"}), "503 SlowDown");
  put("/data/small", "x");
  EXPECT_EQ(get("/data/small"), "x");
  join();
  EXPECT_EQ(status({"GET", "/data/large"}), "200");
  EXPECT_EQ(status({"PUT", part, "x"}), "200");
}

TEST_F(GatewayFailureTest, downloads_and_copies_beyond_the_limit_wait_for_a_stream) {
  put("/data/large", pattern(256 * kKiB));
  for (Bytes i = 0; i < AdmissionControl::kMaxStreams * 8 / 9; ++i)
    start({.method = "GET", .target = "/data/large", .connection = {.piece_delay = kHang}});
  advance(25s);
  const S3Response& download = start({"GET", "/data/large"});
  start({"PUT", "/data/copy", "", {{"x-amz-copy-source", "data/large"}}});
  join();
  EXPECT_EQ(download.summary(), "200");
  EXPECT_TRUE(download.body == pattern(256 * kKiB));
  EXPECT_EQ(status({"HEAD", "/data/copy"}), "200");
}

// Shutdown.

TEST_F(GatewayFailureTest, stop_waits_for_requests_that_finish_within_the_grace_period) {
  faults_.delay = 2s;
  const S3Response& response = start({"PUT", "/data/k", "x"});
  advance(1s);
  EXPECT_LT(stop_gateway(30s), 10s);
  join();
  EXPECT_EQ(response.summary(), "200");
}

TEST_F(GatewayFailureTest, stop_cancels_every_kind_of_request_after_the_grace_period) {
  put("/data/large", pattern(kMiB));
  put("/data/doomed", "x");
  const std::string upload = create_upload("/data/parts");
  const std::string xml = test::completion_xml({upload_part(upload, 1, "x")});
  const test::ConnectionBehavior slow{.piece_delay = 10s};
  const S3Response& download =
      start({.method = "GET", .target = "/data/large", .connection = slow});
  start({.method = "PUT",
         .target = "/data/streamed",
         .body = pattern(transfer::kMaxBufferedBody),
         .signing = Signing::unsigned_payload,
         .connection = slow});
  start({.method = "PUT",
         .target = upload + "&partNumber=2",
         .body = pattern(kMiB),
         .connection = slow});
  advance(1s);
  faults_.delay = kHang;
  start({"GET", "/data/large"});
  start({"PUT", "/data/k", "x"});
  start({"PUT", "/photos"});
  start({"PUT", "/data/copy", "", {{"x-amz-copy-source", "data/large"}}});
  start({"POST", "/data?delete", "<Delete><Object><Key>doomed</Key></Object></Delete>"});
  start({"POST", upload, xml});
  advance(15s);
  EXPECT_EQ(gateway_->server().connections(), 9U);

  EXPECT_LT(stop_gateway(2s), 3s);
  join();
  EXPECT_EQ(download.summary(), "200 truncated");
  EXPECT_EQ(stored("main-primary", "data/streamed"), "absent");
}

}  // namespace
}  // namespace godwit::gateway
