#include "node/stores/witness_opener.h"

#include <utility>

#include "coordination/witness.h"
#include "http/client.h"
#include "kv/rocks_engine.h"
#include "store/schemes/schemes.h"

namespace godwit::node {

Result<std::unique_ptr<Coordinator>> open_witness(World& world, http::Transport& transport,
                                                  const Member& witness, const std::string& group) {
  kv::RocksEngine unused;
  StoreRegistry registry;
  add_schemes(registry, transport, unused);
  GODWIT_TRY(auto store, in_field(witness.name, registry.open(world, witness.spec)));
  return make_witness(std::move(store), group);
}

Task<void> probe_witness(const Context& context, const GroupConfig& config) {
  GODWIT_CO_TRY(const Plan plan, make_plan(config));
  GODWIT_ASSERT(plan.witness.has_value());
  http::ClientOptions options;
  options.tls.ca_file = config.ca_file;
  const auto client = http::make_client(context.world(), options);
  Result<GroupSnapshot> state;
  if (const auto witness = open_witness(context.world(), *client, *plan.witness, config.name)) {
    const Context limited = context.with_timeout(config.health_check_timeout);
    state = co_await (*witness)->read(limited, config.name);
    if (auto closed = co_await (*witness)->close(); !closed) state = fail(Error(closed.error()));
  } else {
    state = fail(Error(witness.error()));
  }
  GODWIT_CO_CHECK(co_await client->close());
  GODWIT_CO_CHECK(std::move(state));
  co_return Result<void>();
}

}  // namespace godwit::node
