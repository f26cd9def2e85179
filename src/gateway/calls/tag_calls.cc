#include "gateway/calls/tag_calls.h"

#include <fmt/format.h>

#include <utility>

#include "gateway/calls/version_calls.h"
#include "http/url.h"

namespace godwit::gateway {
namespace {

/// Concerns only the archive classes, but Terraform waits until it reads back the value it sent.
constexpr const char* kTransitionSizeHeader = "x-amz-transition-default-minimum-object-size";
constexpr const char* kDefaultTransitionSize = "all_storage_classes_128K";

S3Task<group::ReadResult> find_tagged_version(const Call& call, Object object) {
  if (object.bucket.has_primary) object.bucket.reads.preference = ReadPreference::primary;
  const Context context = object.bucket.operation_context();
  Result<group::ReadResult> read = co_await object.head(context);
  GODWIT_CO_CHECK(co_await describe_version(call, object, read));
  co_return *std::move(read);
}

}  // namespace

Reply get_tags(const Call& call) {
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  GODWIT_CO_TRY(const auto version, co_await find_tagged_version(call, object));
  GODWIT_CO_TRY(const Tags tags, co_await tags_of(object, version));
  co_return call.xml_response(tagging_document(tags));
}

Reply put_tags(const Call& call) {
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  const bool is_put = call.request.method == "PUT";
  Tags tags;
  if (is_put) {
    GODWIT_CO_TRY(const Document body, co_await read_document(call));
    GODWIT_CO_TRY(tags, parse_tagging(body.text, kMaxObjectTags));
  }
  GODWIT_CO_CHECK(authorize_tag_change(call, tags));
  GODWIT_CO_TRY(const auto version, co_await find_tagged_version(call, object));
  GODWIT_CO_CHECK(co_await allow_tag_changes(call.buckets, call.request.bucket, call.id));
  GODWIT_CO_CHECK(co_await set_tags(object, version, std::move(tags)));
  co_return call.response(is_put ? 200 : 204);
}

Reply get_lifecycle(const Call& call) {
  GODWIT_CO_TRY(http::ServerResponse response, co_await serve_setting(call, kLifecycle));
  GODWIT_CO_TRY(const Bucket bucket, co_await call.bucket());
  const Fields& fields = bucket.state->settings->fields;
  const auto size = fields.find(fmt::format("{}_option", kLifecycle.field));
  response.headers.add(kTransitionSizeHeader,
                       size == fields.end() ? kDefaultTransitionSize : size->second);
  co_return response;
}

Reply put_lifecycle(const Call& call) {
  const std::string_view size =
      call.request.headers.find(kTransitionSizeHeader).value_or(kDefaultTransitionSize);
  if (size != kDefaultTransitionSize && size != "varies_by_storage_class") {
    co_return refuse(kInvalidArgument, fmt::format("{} must be {} or varies_by_storage_class",
                                                   kTransitionSizeHeader, kDefaultTransitionSize));
  }
  GODWIT_CO_TRY(http::ServerResponse response, co_await serve_setting(call, kLifecycle, size));
  response.headers.add(kTransitionSizeHeader, std::string(size));
  co_return response;
}

void add_expiration_header(const Call& call, const Object& object, WallTime written, Bytes size,
                           const Tags& tags) {
  const std::shared_ptr<const Lifecycle>& lifecycle = object.bucket.state->settings->lifecycle;
  if (!lifecycle || !object.version_id.empty()) return;
  const auto expiration = lifecycle->expiration_of(
      {.key = call.request.key, .since = written, .size = size, .tags = tags});
  if (!expiration) return;
  call.headers.add(
      "x-amz-expiration",
      fmt::format(R"(expiry-date="{}", rule-id="{}")", http::http_date(expiration->time),
                  http::uri_encode(expiration->rule_id, http::Slash::encode)));
}

}  // namespace godwit::gateway
