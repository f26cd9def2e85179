#include "gateway/calls/conditions.h"

#include <utility>

#include "gateway/protocol/object_headers.h"

namespace godwit::gateway {
namespace {

constexpr S3Code kConditionalConflict{409, "ConditionalRequestConflict"};

constexpr std::size_t kRequestTokenSize = 16;

/// Returns the current version whatever the read preference, or nullopt if the object is absent.
Task<std::optional<group::ReadResult>> head_for_condition(Object object) {
  if (object.bucket.has_primary) object.bucket.reads.preference = ReadPreference::primary;
  const Context context = object.bucket.operation_context();
  Result<group::ReadResult> head = co_await object.head(context);
  if (head) co_return *std::move(head);
  if (head.error().code() == Code::not_found) co_return std::nullopt;
  co_return std::unexpected(head.error());
}

/// The primary compares versions, but a concurrent write or a rollback can create another version
/// with the same ETag. Returns a conflict in that case, and otherwise the failed precondition.
S3Error explain_race(const Call& call, const ObjectInfo& current, S3Error error) {
  const auto match = call.request.headers.find("if-match");
  if (!error.cause || !match || !matches_etag(*match, current.etag)) return error;
  return refuse(kConditionalConflict, "a concurrent write replaced the object: retry").error();
}

}  // namespace

S3Task<std::optional<Expected>> write_precondition(const Call& call, const Object& object) {
  const auto none_match = call.request.headers.find("if-none-match");
  const auto match = call.request.headers.find("if-match");
  if (!none_match && !match) co_return std::nullopt;
  if (none_match == "*" && !match) co_return Expected();
  GODWIT_CO_TRY(const auto current, co_await head_for_condition(object));
  if (!current && match) co_return refuse(kNoSuchKey, "there is no such object");
  if (!current) co_return Expected();
  const std::string& etag = current->object.info.etag;
  if (match && !matches_etag(*match, etag)) {
    co_return refuse(kPreconditionFailed, "the object's ETag does not match If-Match");
  }
  if (none_match && matches_etag(*none_match, etag)) {
    co_return refuse(kPreconditionFailed, "the object's ETag matches If-None-Match");
  }
  co_return Expected{current->version};
}

std::string request_token(const Call& call) {
  const http::Headers& headers = call.request.headers;
  if (!headers.find("if-match") && !headers.find("if-none-match")) return {};
  if (headers.find("amz-sdk-invocation-id").value_or("").empty()) return {};
  // The other headers distinguish the requests of a client that reuses an ID.
  // The secret keeps the stored token from confirming a guess of an encrypted body.
  std::string text = call.signer.id + '\n' + call.signer.secret;
  for (const char* const name :
       {"amz-sdk-invocation-id", "if-match", "if-none-match", "content-length", "content-md5",
        "x-amz-content-sha256", "x-amz-copy-source"}) {
    text.append("\n").append(headers.find(name).value_or(""));
  }
  return std::string(as_text(sha256(as_bytes(text))).substr(0, kRequestTokenSize));
}

S3Task<void> explain_refusal(const Call& call, const Object& object, S3Error error) {
  if (error.code == kPreconditionFailed) {
    GODWIT_CO_TRY(const auto current, co_await head_for_condition(object));
    if (current) error = explain_race(call, current->object.info, std::move(error));
  }
  co_return std::unexpected(std::move(error));
}

S3Task<WrittenObject> find_earlier_attempt(const Call& call, const Object& object, S3Error error) {
  const std::string token = request_token(call);
  const auto match = call.request.headers.find("if-match");
  if (error.code != kPreconditionFailed || (token.empty() && !match))
    co_return std::unexpected(std::move(error));
  GODWIT_CO_TRY(const auto current, co_await head_for_condition(object));
  if (!current) co_return std::unexpected(std::move(error));
  const ObjectInfo& info = current->object.info;
  Attributes attributes = Attributes::decode(info.attributes);
  if (token.empty() || attributes.request != token)
    co_return std::unexpected(explain_race(call, info, std::move(error)));
  // Many clients read the response only after they have sent the whole body.
  std::vector<std::byte> discarded(64 * kKiB);
  for (std::size_t count = 1; count > 0;) {
    GODWIT_CO_TRY(count, co_await call.payload.read(discarded));
  }
  Receipt receipt{.version = current->version, .etag = info.etag, .label = info.label};
  co_return WrittenObject{std::move(receipt), std::move(attributes), info.size};
}

}  // namespace godwit::gateway
