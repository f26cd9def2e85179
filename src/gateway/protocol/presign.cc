#include "gateway/protocol/presign.h"

#include <fmt/format.h>

#include <algorithm>

#include "http/sigv4.h"
#include "http/url.h"
#include "objects/policy.h"

namespace godwit::gateway {

Task<std::string> presign_get(Registry& registry, const LinkRequest& request) {
  if (request.lifetime < std::chrono::seconds(1) || request.lifetime > std::chrono::days(7)) {
    co_return fail(Code::invalid_argument, "a link must be valid for one second to seven days");
  }
  if (request.endpoint.host == "0.0.0.0" || request.endpoint.host == "::") {
    co_return fail(Error(Code::invalid_argument, "the S3 endpoint listens on all addresses")
                       .with_hint("give its public URL with --endpoint"));
  }
  const std::string name = registry.config().bucket_of(request.group, request.key);
  if (name.empty()) co_return fail(Code::not_found, fmt::format("no bucket has '{}'", request.key));
  GODWIT_CO_TRY(const Bucket bucket,
                to_result(co_await registry.buckets().find(name, std::string())));
  const std::string key = request.key.substr(bucket.prefix.size());
  GODWIT_CO_CHECK(to_result(bucket.key_of(key)));
  const objects::Object object{bucket, request.key};
  const Context context = bucket.operation_context();
  GODWIT_CO_CHECK(co_await object.head(context));

  GODWIT_CO_CHECK(co_await registry.keys().wait_until_loaded());
  const std::vector<AccessKey> keys = registry.keys().usable();
  const auto signer = std::ranges::find_if(keys, [&](const AccessKey& candidate) {
    const ClientOrigin anyone{.is_secure = request.endpoint.scheme != http::Scheme::http};
    return (request.access_key.empty() || request.access_key == candidate.id) &&
           candidate.may(Right::read, name, key) &&
           import_allows(candidate, iam("GetObject"), name, key, {}, anyone);
  });
  if (signer == keys.end()) {
    co_return fail(Error(Code::not_found, "no matching access key may read the object")
                       .with_hint("see godwit key list"));
  }
  const std::string host = request.endpoint.authority();
  const std::vector<std::pair<std::string_view, std::string_view>> headers{{"host", host}};
  const std::string path = fmt::format("/{}/{}", name, http::uri_encode(key, http::Slash::keep));
  const http::SigningInput input{
      "GET", path, "", headers, http::kUnsignedPayload, context.world().wall_now()};
  const auto seconds = std::chrono::floor<std::chrono::seconds>(request.lifetime);
  http::Signer signatures(registry.config().region, "s3");
  co_return fmt::format("{}{}?{}", request.endpoint.to_string(), path,
                        signatures.presigned_query({signer->id, signer->secret}, input, seconds));
}

}  // namespace godwit::gateway
