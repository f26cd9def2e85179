#include "daemon/common/console.h"
#include "daemon/service/api.h"

namespace godwit::daemon {
namespace {

Task<Reply> serve_index(Call& call) { co_return co_await send_asset(call, assets(), "index.html"); }

Task<Reply> serve_asset(Call& call) {
  co_return co_await send_asset(call, assets(), call.path["file"]);
}

}  // namespace

std::vector<Route> console_routes() {
  return {{.method = "GET",
           .path = "/",
           .access = Access::open,
           .handler = serve_index,
           .summary = "The console",
           .response = "text/html"},
          {.method = "GET",
           .path = "/console/{file}",
           .access = Access::open,
           .handler = serve_asset,
           .summary = "A file of the console",
           .response = "*/*"}};
}

}  // namespace godwit::daemon
