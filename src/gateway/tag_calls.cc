#include "gateway/tag_calls.h"

#include <fmt/format.h>

#include <utility>

#include "gateway/version_calls.h"
#include "http/url.h"

namespace godwit::gateway {
namespace {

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
