#include "node/stores/public_bucket.h"

#include <tuple>

#include "http/client.h"
#include "kv/rocks_engine.h"
#include "store/schemes/schemes.h"

namespace godwit::node {

asio::awaitable<bool> is_public_bucket(const Context& context, StoreSpec spec,
                                       const std::string& ca_file) {
  spec.secrets.clear();
  spec.options.erase("profile");
  spec.options["anonymous"] = "yes";
  http::ClientOptions options;
  options.tls.ca_file = ca_file;
  const auto client = http::make_client(context.world(), options);
  kv::RocksEngine engine;
  StoreRegistry registry;
  add_schemes(registry, *client, engine);
  bool is_public = false;
  if (const auto store = registry.open(context.world(), spec)) {
    const Context brief = context.with_timeout(std::chrono::seconds(5));
    const std::string marker = ".godwit/group";
    is_public = (co_await (*store)->head(brief, marker)).has_value();
  }
  std::ignore = co_await client->close();  // only closes sockets
  co_return is_public;
}

}  // namespace godwit::node
