#include "node/hosting.h"

#include "http/client.h"
#include "node/catalog_home.h"
#include "node/store_opener.h"
#include "replica/format/marker.h"

namespace godwit::node {
namespace {

Task<void> check_member(const Context& context, const GroupConfig& config, Shard first,
                        StoreOpener& opener, const Member& member) {
  GODWIT_CO_TRY(const auto store, opener.open(member));
  const Context limited = context.with_timeout(config.health_check_timeout);
  const auto found = co_await replica::read_marker_names(limited, *store);
  GODWIT_CO_CHECK(co_await store->close());
  if (found && *found) {
    const replica::MarkerNames wanted{config.name, member.name, first.count};
    GODWIT_CO_CHECK(replica::check_marker_names(*store, **found, wanted));
  }
  const CatalogHome home = home_of(context.world(), config.data_dir + first.path(), config.name,
                                   member, {.shard = first});
  co_return co_await run_blocking(context.world(), [&home] { return check_place(home); });
}

}  // namespace

bool Hosting::has_successor() const {
  if (!tenure) return false;
  const std::set<std::string> candidates = owners->candidates_in(region);
  return !tenure->is_valid() || candidates.size() > candidates.count(node);
}

Duration Hosting::limit_drain(Duration wanted) const {
  if (!has_successor()) return wanted;
  return tenure->is_valid() ? std::min<Duration>(wanted, std::chrono::seconds(1)) : Duration();
}

etcd::Options etcd_options_of(const EtcdConfig& etcd, const GroupConfig& config) {
  return {.endpoints = etcd.endpoints,
          .user = etcd.user,
          .password = etcd.password,
          .tls = {.ca_file = config.ca_file,
                  .certificate_file = etcd.certificate_file,
                  .key_file = etcd.key_file},
          .timeout = config.failover.check_timeout};
}

Task<void> check_sharding(const Context& context, const GroupConfig& config, std::uint32_t shards) {
  GODWIT_CO_TRY(const Plan plan, make_plan(config));
  const auto client = http::make_client(context.world(), {.tls = {.ca_file = config.ca_file}});
  kv::RocksEngine unused;
  StoreOpener opener(context.world(), *client, unused, plan.data_dir, {}, OnOverload::wait);
  Result<void> checked;
  for (const Member& member : plan.members) {
    checked = in_field(member.name,
                       co_await check_member(context, config, {.count = shards}, opener, member));
    if (!checked) break;
  }
  GODWIT_CO_CHECK(co_await client->close());
  co_return checked;
}

}  // namespace godwit::node
