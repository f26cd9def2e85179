#include "sim/s3_workload.h"

#include <algorithm>
#include <array>

#include "sim/node_world.h"

namespace godwit::sim {
namespace {

constexpr std::string_view kMissingKey = "404 NoSuchKey";
constexpr std::string_view kConditionFailed = "412 PreconditionFailed";

std::string object_path(const std::string& key) {
  return std::string("/") + S3Workload::kBucket + "/" + key;
}

}  // namespace

Task<Object> S3Workload::get(test::GatewayClient& client, std::string key) {
  test::S3Request request{"GET", object_path(key)};
  // This suffix range covers the whole object, but exercises the gateway's range code.
  if (happens(world_, 0.2)) request.headers = {{"range", "bytes=-100"}};
  GODWIT_CO_TRY(const test::S3Response response,
                co_await send(client, std::move(request), {kMissingKey}));
  Object object{.body = response.body};
  object.head.info.etag = response.header("ETag");
  check_etag(object.body, object.head.info.etag);
  co_return object;
}

Task<void> S3Workload::write(test::GatewayClient& client, std::string key, std::string body,
                             std::string if_match) {
  constexpr std::array kSignings{test::Signing::header, test::Signing::presigned,
                                 test::Signing::signed_chunks};
  test::S3Request request{body.empty() ? "DELETE" : "PUT", object_path(key), body};
  if (!body.empty()) request.signing = kSignings[world_.random() % kSignings.size()];
  const bool is_multipart = !body.empty() && happens(world_, multipart_share_);
  if (is_multipart) {
    auto completion = co_await upload_part(client, request);
    if (!completion) {
      co_return fail(std::move(completion).error().with(godwit::Outcome::not_applied));
    }
    request = *std::move(completion);
  }
  if (!if_match.empty()) request.headers = {{"if-match", if_match}};
  auto response = co_await send(client, request, {kMissingKey, kConditionFailed});
  if (response && !response->header("x-godwit-absent").empty()) {
    response = fail(Code::not_found, "the conditional delete found no object");
  }
  if (response) {
    if (is_multipart) world_.mark("an S3 multipart upload is completed");
    const std::string etag = is_multipart ? response->element("ETag") : response->header("ETag");
    if (!body.empty()) check_etag(body, etag);
    co_return Result<void>();
  }
  const Error& error = response.error();
  // S3 responds with NoSuchKey if a conditional write finds no object.
  if (error.code() != Code::not_found && error.code() != Code::precondition_failed) {
    co_return fail(error);
  }
  if (if_match.empty()) report_("an unconditional write of " + key + " gets " + error.message());
  co_return fail(
      Error(Code::precondition_failed, error.message()).with(godwit::Outcome::not_applied));
}

// An upload has a single part, because every part except the last needs at least 5 MiB.
Task<test::S3Request> S3Workload::upload_part(test::GatewayClient& client, test::S3Request put) {
  multipart_etags_[put.body] = test::multipart_etag({put.body});
  GODWIT_CO_TRY(const test::S3Response created,
                co_await send(client, {"POST", put.target + "?uploads"}, {}));
  const std::string upload = put.target + "?uploadId=" + created.element("UploadId");
  put.target = upload + "&partNumber=1";
  GODWIT_CO_TRY(const test::S3Response part, co_await send(client, put, {}));
  co_return test::S3Request{"POST", upload, test::completion_xml({part.header("ETag")})};
}

Task<test::S3Response> S3Workload::send(test::GatewayClient& client, test::S3Request request,
                                        std::initializer_list<std::string_view> permitted) {
  request.connection.piece_delay = up_to(world_, std::chrono::milliseconds(10));
  test::S3Response response = co_await client.send(request);
  const std::string code = response.error_code();
  if (response.is_complete && response.status / 100 == 2 && code.empty()) co_return response;

  // A slow completion reports its error in the body of a 200 response, so compare only the code.
  const auto has_code = [&code](std::string_view summary) { return summary.substr(4) == code; };
  const std::string summary = response.summary();
  if (std::ranges::any_of(permitted, has_code)) {
    Code meaning = Code::unavailable;
    if (has_code(kMissingKey)) meaning = Code::not_found;
    if (has_code(kConditionFailed)) meaning = Code::precondition_failed;
    co_return fail(Error(meaning, summary).with(godwit::Outcome::not_applied));
  }
  if (code == "ServiceUnavailable" || code == "SlowDown") {
    world_.mark("an S3 request gets 503");
  } else if (response.is_complete) {
    report_(request.method + " " + request.target + " gets " + summary + " (" +
            response.element("Message") + ")");
  }
  co_return fail(Error(Code::unavailable, summary).with(godwit::Outcome::unknown));
}

void S3Workload::check_etag(const std::string& body, const std::string& etag) {
  const auto multipart = multipart_etags_.find(body);
  const std::string expected =
      multipart != multipart_etags_.end() ? multipart->second : test::single_part_etag(body);
  if (etag != expected) report_(body + " has the ETag " + etag + " instead of " + expected);
}

}  // namespace godwit::sim
