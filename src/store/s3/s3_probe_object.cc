#include "store/s3/s3_probe_object.h"

#include <tuple>
#include <utility>

#include "base/checksum.h"
#include "store/objects.h"
#include "store/s3/s3_headers.h"

namespace godwit::s3 {

ProbeObject::ProbeObject(const Context& context, Client& client)
    : context_(context), client_(client), key_(new_probe_key(context.world())) {}

Task<void> ProbeObject::put(const char* name, std::string value) {
  constexpr std::string_view kText = "godwit tests the service with this object.\n";
  ViewBody body(as_bytes(kText));
  Call call = call_of("PUT");
  call.body = &body;
  call.body_size = kText.size();
  call.body_hash = payload_hash(kText);
  add_metadata(call.headers, PutOptions(), client_.config());
  call.headers.remove("x-amz-storage-class");
  call.headers.add("content-md5", to_base64(md5(as_bytes(kText))));
  if (name != nullptr) call.headers.add(name, std::move(value));
  GODWIT_CO_TRY(const http::Response response, co_await client_.send_as_is(context_, call));
  versions_.emplace_back(response.headers.find("x-amz-version-id").value_or(""));
  co_return Result<void>();
}

Task<http::Response> ProbeObject::head() {
  Call call = call_of("HEAD");
  co_return co_await client_.send_as_is(context_, call);
}

asio::awaitable<void> ProbeObject::clean_up() {
  for (const std::string& version : versions_) {
    Call call = call_of("DELETE");
    if (!version.empty()) call.query = "versionId=" + encode_query_value(version);
    if (co_await client_.send_as_is(context_, call)) continue;
    if (version.empty()) continue;
    call.query.clear();  // the version is locked, so hide it
    std::ignore = co_await client_.send_as_is(context_, call);
  }
}

Call ProbeObject::call_of(const char* method) const {
  return {.operation = "probe", .method = method, .key = &key_, .lane = http::Lane::second};
}

}  // namespace godwit::s3
