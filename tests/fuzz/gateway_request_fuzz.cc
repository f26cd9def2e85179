#include <cstdint>

#include "gateway/calls/call.h"
#include "gateway/protocol/auth.h"
#include "gateway/protocol/object_headers.h"
#include "support/must.h"

/// Parses a request into an operation. Checks that authentication fails without the secret, that
/// each operation has its bucket, and that ranges stay within the object.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  using namespace godwit::gateway;
  http::RequestParser parser(8 * kKiB);
  if (!parser.put({reinterpret_cast<const std::byte*>(data), size}) || !parser.has_head()) return 0;
  const http::RequestHead head = parser.take_head();
  const auto request = parse_request(head, head.headers.find("Host").value_or(""), "example.com");
  if (!request) return 0;
  const WallTime now = std::chrono::sys_days(std::chrono::year(2026) / 1 / 1);
  must(!Authenticator({AccessKey{"key", "secret"}}).check(*request, now));
  if (const Route* route = find_route(*request).value_or(nullptr)) {
    must(request->bucket.empty() == (route->handler == &list_buckets));
    const bool only_reads = head.method == "GET" || head.method == "HEAD";
    const Right right = route->action.right;
    must(only_reads || right == Right::write || right == Right::remove || right == Right::own);
  }
  const ObjectInfo object{
      .size = 10, .etag = "e", .metadata = metadata_of(*request).value_or(Metadata())};
  http::Headers answer;
  add_object_headers(object, *request, answer);
  (void)evaluate_conditions(request->headers, "", object);
  (void)parse_copy_source(request->headers.find("x-amz-copy-source").value_or(""));
  const auto wanted = parse_range(request->headers.find("range").value_or(""));
  const auto range = wanted ? wanted->within(object.size) : std::nullopt;
  must(!range || (range->size > 0 && range->size <= object.size - range->offset));
  return 0;
}
