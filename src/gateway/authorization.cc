#include <fmt/format.h>

#include "gateway/call.h"

namespace godwit::gateway {

S3Task<void> Call::authorize(Action action, const std::string& bucket_name,
                             std::string_view key) const {
  if (signer.may(action.right, bucket_name, key)) co_return S3Result<void>();
  const bool has_prefixes = signer.may_somewhere(action.right, bucket_name);
  if (has_prefixes && action.right == Right::any) co_return S3Result<void>();
  co_return refuse(kAccessDenied, fmt::format("the access key '{}' may not {} in '{}'{}", signer.id,
                                              name_of(action.right), bucket_name,
                                              has_prefixes ? " outside its prefixes" : ""));
}

S3Task<void> authorize_route(const Call& call, const Route& route) {
  const Request& request = call.request;
  const Action action = route.action.on_version(request.parameter("versionId").value_or(""));
  const bool handler_checks = route.name == "DeleteObjects" || route.name == "CreateBucket";
  if (route.level == Route::Level::service ||
      (handler_checks && call.signer.may_somewhere(action.right, request.bucket))) {
    co_return S3Result<void>();
  }
  std::string_view key = request.key;
  if (action.right == Right::list) key = request.parameter("prefix").value_or("");
  co_return co_await call.authorize(action, request.bucket, key);
}

}  // namespace godwit::gateway
