// Requests at a node that is far from the primary: their round trips, and the fence of their
// writes.

#include <gmock/gmock.h>

#include <utility>

#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using test::S3Request;
using test::S3Response;

/// Returns a group without a coordinator, so that no call waits for one and no failover happens.
Variant two_sites(Mode mode, const std::string& versioning = {}) {
  return {.mode = mode, .stores = 2, .versioning = versioning, .coordination = Coordination::none};
}

class FarNodeTest : public ScriptedTest {
 protected:
  void SetUp() override {
    ScriptedTest::SetUp();
    // The simulator gives each process a random read preference.
    while (!far().replicas().requests()->should_forward(group::RequestKind::download)) {
      run(cluster_.stop(far()));
      run(cluster_.start(far()));
      settle();
    }
    put("first");
    settle();
    EXPECT_EQ(at_far({"GET", "/docs/k"}).body, "first");
  }

  sim::Cluster::Node& far() { return node("b"); }
  void start_at_far(S3Request request) {
    sending_.spawn(store_result(far().s3->send(std::move(request)), received_));
  }
  S3Response finish_at_far() {
    run(sending_.join());
    return received_;
  }
  S3Response at_far(S3Request request) {
    start_at_far(std::move(request));
    return finish_at_far();
  }
  std::string create_upload() {
    return "/docs/k?uploadId=" + at_far({"POST", "/docs/k?uploads"}).element("UploadId");
  }
  /// Uploads `content` as one part, and returns the request that completes the upload.
  S3Request prepare_upload(const std::string& content) {
    const std::string upload = create_upload();
    const S3Response part = at_far({"PUT", upload + "&partNumber=1", content});
    return {"POST", upload, test::completion_xml({part.header("ETag")})};
  }
  std::string content() { return send_unjudged({"GET", "/docs/k"}).body; }

 private:
  S3Response received_;
  TaskGroup sending_{world_.executor()};
};

class RoundTrips : public FarNodeTest {
 protected:
  /// Long enough that the latency of the stores does not matter.
  static constexpr Duration kRoundTrip = 600ms;

  /// Sends `request`, which must take one round trip to the primary and `more` others.
  S3Response expect_trips(int more, const S3Request& request, unsigned status = 200) {
    const MonoTime begun = world_.mono_now();
    const S3Response response = at_far(request);
    EXPECT_LE((world_.mono_now() - begun) / kRoundTrip, 1 + more)
        << request.method << " " << request.target;
    EXPECT_EQ(response.status, status) << request.target << ": " << response.summary();
    return response;
  }
};

INSTANTIATE_TEST_SUITE_P(, RoundTrips,
                         testing::Values(two_sites(Mode::semi_sync),
                                         two_sites(Mode::semi_sync, "Enabled"),
                                         two_sites(Mode::async)),
                         testing::PrintToStringParamName());

TEST_P(RoundTrips, a_request_takes_one_round_trip_and_its_commits) {
  cluster_.network().set_round_trip(kRoundTrip);
  wait(5s);
  const int commit = GetParam().mode == Mode::async ? 0 : 1;
  const bool is_versioned = !GetParam().versioning.empty();
  const S3Response older = expect_trips(commit, {"PUT", "/docs/x", "1"});
  expect_trips(commit, {"PUT", "/docs/x", "2", {{"if-match", older.header("ETag")}}});
  expect_trips(commit, {"PUT", "/docs/y", "", {{"x-amz-copy-source", "docs/x"}}});
  const std::string version =
      "/docs/x?versionId=" + (is_versioned ? older.header("x-amz-version-id") : "null");

  const std::string id = expect_trips(commit, {"POST", "/docs/m?uploads"}).element("UploadId");
  const std::string upload = "/docs/m?uploadId=" + id;
  // The test's part is too large for the log, and its data and its record commit separately.
  const S3Response part = expect_trips(3 * commit, {"PUT", upload + "&partNumber=1", "part"});
  for (const std::string& target : std::vector<std::string>{
           "/", "/docs", "/docs?list-type=2&delimiter=%2F", "/docs?prefix=none", "/docs?versions",
           "/docs?uploads", "/docs?versioning", "/docs/x", "/docs/x?tagging", "/docs/x?acl",
           version, upload}) {
    expect_trips(0, {"GET", target});
  }
  expect_trips(0, {"HEAD", version});
  expect_trips(0, {"GET", "/docs/x", "", {{"range", "bytes=-1"}}}, 206);
  expect_trips(0, {"GET", "/docs/absent"}, 404);
  expect_trips(commit, {"POST", upload, test::completion_xml({part.header("ETag")})});
  expect_trips(commit, {"DELETE", create_upload()}, 204);

  expect_trips(commit, {"DELETE", "/docs/y"}, 204);
  // A protection commits in every mode.
  expect_trips(1, {"DELETE", version}, 204);
  expect_trips(commit, {"POST", "/docs?delete", "<Delete><Object><Key>m</Key></Object></Delete>"});
}

using CompletionTrips = RoundTrips;
INSTANTIATE_TEST_SUITE_P(
    , CompletionTrips,
    testing::Values(two_sites(Mode::semi_sync), two_sites(Mode::semi_sync, "Enabled"),
                    Variant{.mode = Mode::sync, .coordination = Coordination::none}),
    testing::PrintToStringParamName());

TEST_P(CompletionTrips, the_target_assembles_the_object_without_a_request_to_the_primary) {
  cluster_.network().set_round_trip(kRoundTrip);
  wait(5s);
  const std::string large(5 * kMiB, 'x');
  for (const std::vector<std::string>& parts :
       {std::vector<std::string>{"small"}, {""}, {large}, {large, large, "rest"}}) {
    const S3Request create{"POST", "/docs/m?uploads", "", {{"x-amz-meta-color", "red"}}};
    const std::string upload = "/docs/m?uploadId=" + at_far(create).element("UploadId");
    std::vector<std::string> etags;
    std::string whole;
    for (const std::string& part : parts) {
      const std::string target = upload + "&partNumber=" + std::to_string(etags.size() + 1);
      etags.push_back(send_unjudged({"PUT", target, part}).header("ETag"));
      whole += part;
    }
    expect_trips(1, {"POST", upload, test::completion_xml(etags)});
    for (const char* const store : {"a", "b"}) ASSERT_TRUE(installs(store, "docs/m", whole));
    const GetResult copy = result_of(cluster_.store("b").get(context_, "docs/m", {})).value();
    const ObjectInfo original = result_of(cluster_.store("a").head(context_, "docs/m")).value();
    EXPECT_EQ(copy.info.metadata.user, original.metadata.user);
    EXPECT_EQ(copy.info.etag, original.etag);
    EXPECT_TRUE(result_of(read_all(*copy.body, 11 * kMiB)).value() == whole);
  }
}

using FarFailover = FarNodeTest;
INSTANTIATE_TEST_SUITE_P(, FarFailover, testing::Values(Variant{.versioning = "Enabled"}),
                         testing::PrintToStringParamName());

TEST_P(FarFailover, a_completion_continues_through_a_switchover) {
  for (const Duration delay : {0ms, 100ms, 250ms}) {
    const std::string body = std::to_string(delay.count());
    start_at_far(prepare_upload(body));
    wait(delay);
    const MoveOptions options{.to = cluster_.primary() == "a" ? "c" : "a"};
    EXPECT_TRUE(move_primary(cluster_.primary(), options));
    EXPECT_EQ(finish_at_far().summary(), "200");
    EXPECT_EQ(content(), body);
    settle();
  }
}

TEST_P(FarFailover, an_upload_stays_open_until_its_object_is_committed) {
  const S3Request complete = prepare_upload("parts");
  isolate_only_a();
  const auto complete_at_a = [&]() -> Task<S3Response> {
    co_return co_await node("a").s3->send(complete);
  };
  EXPECT_THAT(result_of(complete_at_a()).value().body, testing::HasSubstr("<Error>"));
  fail_over();
  EXPECT_EQ(send_unjudged(complete).element("ETag"), test::multipart_etag({"parts"}));
  EXPECT_EQ(content(), "parts");
}

TEST_P(FarFailover, an_acknowledged_completion_has_closed_its_upload_at_the_next_primary) {
  const S3Request complete = prepare_upload("parts");
  const S3Response first = send_unjudged(complete);
  fail_over();
  EXPECT_EQ(content(), "parts");
  EXPECT_EQ(send_unjudged({"PUT", "/docs/k", "later"}).summary(), "200");
  EXPECT_EQ(send_unjudged(complete).header("x-amz-version-id"), first.header("x-amz-version-id"));
  EXPECT_EQ(content(), "later");
}

TEST_P(FarFailover, a_listing_at_a_silent_primary_waits_for_the_next_primary) {
  cluster_.freeze(node("a"), 30s);
  EXPECT_EQ(at_far({"GET", "/docs"}).element("Key"), "k");
  wait(30s);
}

using FarFence = FarNodeTest;
INSTANTIATE_TEST_SUITE_P(, FarFence, testing::Values(two_sites(Mode::semi_sync)),
                         testing::PrintToStringParamName());

TEST_P(FarFence, a_request_that_arrives_after_its_failure_has_no_effect) {
  const S3Request complete = prepare_upload("late");
  cluster_.network().stall("a", 20s);
  EXPECT_EQ(at_far(complete).summary(), "503 ServiceUnavailable");
  wait(30s);
  EXPECT_EQ(content(), "first");
}

TEST_P(FarFence, a_slow_request_outlasts_its_first_permit) {
  const std::string body(100 * kKiB, 'x');
  body_delays_["b"] = 7s;
  EXPECT_EQ(at_far({"PUT", "/docs/k", body}).summary(), "200");
  EXPECT_TRUE(content() == body);
}

TEST_P(FarFence, a_node_executes_requests_itself_if_the_primary_has_no_gateway) {
  node("a").replicas().requests()->set_handler(nullptr);
  EXPECT_EQ(at_far({"PUT", "/docs/new", "body", {{"if-none-match", "*"}}}).summary(), "200");
  EXPECT_EQ(at_far({"GET", "/docs/new"}).body, "body");
}

TEST_P(FarFence, a_policy_applies_at_once_at_the_node_that_set_it) {
  const std::string policy = R"({"Statement": [{"Effect": "Deny", "Principal": "*", )"
                             R"("Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*"}]})";
  EXPECT_EQ(at_far({"PUT", "/docs?policy", policy}).status / 100, 2U);
  EXPECT_EQ(at_far({"GET", "/docs/k"}).summary(), "403 AccessDenied");
  EXPECT_EQ(at_far({"DELETE", "/docs?policy"}).status, 204U);
  EXPECT_EQ(at_far({"GET", "/docs/k"}).body, "first");
}

/// The target's store takes bodies only after a delay.
class SlowTarget : public FarNodeTest {
 protected:
  SlowTarget() { cluster_.options().tuning.max_inline_size = 0; }

  S3Response send_slowly(S3Request request) {
    body_delays_["b"] = 6s;
    const S3Response response = at_far(std::move(request));
    body_delays_["b"] = 0s;
    EXPECT_EQ(response.summary(), "200");
    return response;
  }
};

INSTANTIATE_TEST_SUITE_P(, SlowTarget,
                         testing::Values(two_sites(Mode::semi_sync),
                                         two_sites(Mode::semi_sync, "Enabled")),
                         testing::PrintToStringParamName());

TEST_P(SlowTarget, a_part_keeps_its_client_alive_and_a_copy_loses_no_header) {
  const S3Response part = send_slowly({"PUT", create_upload() + "&partNumber=1", "part"});
  EXPECT_EQ(part.header("ETag"), test::single_part_etag("part"));
  EXPECT_THAT(part.body, testing::HasSubstr(std::string(8, ' ') + "<"));  // two spaces a second
  const S3Response copy = send_slowly({"PUT", "/docs/copy", "", {{"x-amz-copy-source", "docs/k"}}});
  EXPECT_EQ(copy.header("x-amz-version-id"),
            at_far({"HEAD", "/docs/copy"}).header("x-amz-version-id"));
}

TEST_P(FarFence, a_part_that_fails_after_its_early_response_is_not_acknowledged) {
  const std::string upload = create_upload();
  body_delays_["b"] = 2min;
  EXPECT_EQ(at_far({"PUT", upload + "&partNumber=1", "part"}).summary(), "200 truncated");
}

}  // namespace
}  // namespace godwit::swarm
