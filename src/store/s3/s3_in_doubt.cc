#include "store/s3/s3_in_doubt.h"

#include <utility>

#include "store/s3/s3_headers.h"
#include "store/s3/s3_xml.h"

namespace godwit::s3 {
namespace {

/// Last-Modified has whole seconds, and the clocks of a service's nodes differ slightly.
constexpr Duration kTolerance = std::chrono::seconds(2);

}  // namespace

bool is_written_since(World& world, const http::Headers& headers, MonoTime since) {
  const auto now = parse_http_date(headers.find("Date").value_or(""));
  const auto then = parse_http_date(headers.find("Last-Modified").value_or(""));
  return now && then && *now - *then <= world.mono_now() - since + kTolerance;
}

Task<PutResult> resolve_in_doubt_write(Client& client, const Context& context,
                                       const std::string& key, const ExpectedObject& expected,
                                       Error error) {
  if (expected.etag.empty() || !context.check()) co_return fail(std::move(error));
  Call call{.operation = "head", .method = "HEAD", .key = &key};
  // Use the second connection pool: the GET that supplied the PUT's body may exhaust the first.
  call.lane = http::Lane::second;
  const Result<http::Response> response = co_await client.send(context, call);
  if (!response) co_return fail(std::move(error));
  std::string etag = unquote(response->headers.find("ETag").value_or(""));
  const bool is_recent =
      !expected.since || is_written_since(context.world(), response->headers, *expected.since);
  if (etag != expected.etag || !is_recent) co_return fail(std::move(error));
  co_return PutResult{std::move(etag)};
}

}  // namespace godwit::s3
