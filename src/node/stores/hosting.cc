#include "node/stores/hosting.h"

#include "http/client.h"
#include "node/stores/catalog_home.h"
#include "node/stores/store_opener.h"
#include "replica/format/marker.h"
#include "store/objects.h"

namespace godwit::node {
namespace {

/// How long a failover waits for the region's other nodes to test the store.
constexpr Duration kHandoverPatience = std::chrono::seconds(3);

enum class StoreNeed : std::uint8_t { none, writable };

Task<void> check_shared_store(const Context& context, Store& store,
                              const replica::MarkerNames& wanted, StoreNeed need) {
  const auto found = co_await replica::read_marker_names(context, store);
  if (found && *found) GODWIT_CO_CHECK(replica::check_marker_names(store, **found, wanted));
  if (need == StoreNeed::none) co_return Result<void>();
  GODWIT_CO_CHECK(found);
  const std::string key = std::string(kOwnKeys) + "probes/owner";
  ViewBody body(as_bytes(key));
  const Upload upload{.body = &body, .size = key.size()};
  const PutOptions defaults;
  const auto written = co_await store.put(context, key, upload, defaults);
  // A full store still serves reads and deletes.
  if (!written && written.error().code() != Code::no_space) co_return fail(written.error());
  co_return co_await remove_one(context, store, key);
}

Task<void> check_member(const Context& context, const GroupConfig& config, Shard first,
                        StoreOpener& opener, const Member& member, StoreNeed need) {
  GODWIT_CO_TRY(const auto store, opener.open(member));
  const Context limited = context.with_timeout(config.health_check_timeout);
  const replica::MarkerNames wanted{config.name, member.name, first.count};
  const Result<void> checked = co_await check_shared_store(limited, *store, wanted, need);
  GODWIT_CO_CHECK(co_await store->close());
  GODWIT_CO_CHECK(checked);
  const CatalogHome home = home_of(context.world(), config.data_dir + first.path(), config.name,
                                   member, {.shard = first});
  co_return co_await run_blocking(context.world(), [&home] { return check_place(home); });
}

Task<void> check_members(const Context& context, const GroupConfig& config, std::uint32_t shards,
                         StoreNeed need) {
  GODWIT_CO_TRY(const Plan plan, make_plan(config));
  const auto client = http::make_client(context.world(), {.tls = {.ca_file = config.ca_file}});
  kv::RocksEngine unused;
  StoreOpener opener(context.world(), *client, unused, plan.data_dir, {}, OnOverload::wait);
  Result<void> checked;
  for (const Member& member : plan.members) {
    checked = in_field(member.name, co_await check_member(context, config, {.count = shards},
                                                          opener, member, need));
    if (!checked) break;
  }
  GODWIT_CO_CHECK(co_await client->close());
  co_return checked;
}

}  // namespace

bool Hosting::has_successor() const {
  if (!tenure) return false;
  const std::set<std::string> candidates = owners->candidates_in(region);
  return !tenure->is_valid() || candidates.size() > candidates.count(node);
}

bool Hosting::offer_shard(const std::string& group, bool is_failing) const {
  if (!tenure) return false;
  if (is_failing) return tenure->report_failure(group) < kHandoverPatience && has_successor();
  tenure->report_success(group);
  return false;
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
  return check_members(context, config, shards, StoreNeed::none);
}

Task<void> test_storage(const Context& context, const GroupConfig& config, std::uint32_t shards) {
  return check_members(context, config, shards, StoreNeed::writable);
}

}  // namespace godwit::node
