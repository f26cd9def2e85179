#include <fmt/format.h>

#include <tuple>
#include <utility>

#include "daemon/service/api.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"

namespace godwit::daemon {
namespace {

/// Sends the requests of `queue` until the daemon stops. Fails if the client disconnects.
Task<void> send_requests(Call& call, TraceQueue& queue) {
  constexpr Duration kSilenceLimit = std::chrono::seconds(15);
  constexpr std::size_t kMaxPerWrite = 256;
  http::Exchange& exchange = call.exchange;
  const CancelScope open(Context(call.service.world()).with_cancel(exchange.stopping()),
                         exchange.abandoned());
  const Json start{{"node", call.service.config().node.name}};
  std::string text = fmt::format("event: start\ndata: {}\n\n", dump(start));
  for (std::uint64_t dropped = 0; open.context().check();) {
    if (text.empty()) text = ": still here\n\n";
    GODWIT_CO_CHECK(co_await exchange.send(as_bytes(text)));
    text.clear();
    const Context limited = open.context().with_timeout(kSilenceLimit);
    if (!co_await queue.wait_for(limited, 1)) continue;
    for (const RequestTrace& request : queue.take(kMaxPerWrite))
      text += fmt::format("event: request\ndata: {}\n\n", to_json(request));
    if (const std::uint64_t more = queue.dropped() - dropped; more > 0) {
      text += fmt::format("event: dropped\ndata: {{\"dropped\":{}}}\n\n", more);
      dropped += more;
    }
  }
  co_return co_await exchange.end();
}

Task<Reply> follow_requests(Call& call) {
  GODWIT_CO_TRY(const auto least, duration_argument("slower_than", call.argument("slower_than")));
  TraceHub& hub = call.service.traces();
  GODWIT_CO_TRY(const auto queue, hub.watch({.slow = call.argument("slow") == "true",
                                             .failed = call.argument("failed") == "true",
                                             .slower_than = least.value_or(Duration::zero()),
                                             .prefix = call.argument("prefix")}));
  http::ServerResponse response;
  response.headers.set("Content-Type", "text/event-stream");
  response.headers.set("Cache-Control", "no-cache");
  response.headers.set("X-Request-Id", call.id);
  const Result<void> begun = co_await call.exchange.begin(std::move(response), {});
  // A disconnect is the normal end of the stream.
  if (begun) std::ignore = co_await send_requests(call, *queue);
  hub.unwatch(queue);
  co_return Reply{.sent = true, .follows = true};
}

}  // namespace

std::vector<Route> trace_routes() {
  return {
      {.method = "GET",
       .path = "/api/v1/trace",
       .handler = follow_requests,
       .summary = "Streams this node's requests with their stages, as server-sent events",
       .response = "text/event-stream",
       .query = {{.name = "slow", .type = Type::boolean, .help = "true: only slow requests"},
                 {.name = "failed",
                  .type = Type::boolean,
                  .help = "true: only requests with an error; with `slow`: both kinds"},
                 {.name = "slower_than", .help = "only requests that take at least this long"},
                 {.name = "prefix", .help = "only requests whose BUCKET/KEY starts with this"}}}};
}

}  // namespace godwit::daemon
