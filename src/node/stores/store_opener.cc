#include "node/stores/store_opener.h"

#include <utility>

#include "node/stores/custom_objects.h"
#include "replica/format/marker.h"
#include "store/coding/coded_store.h"
#include "store/layers/adaptive_limit.h"
#include "store/layers/etag_fence.h"
#include "store/layers/layers.h"
#include "store/layers/shard_view.h"
#include "store/layers/traced.h"
#include "store/schemes/schemes.h"

namespace godwit::node {

StoreOpener::StoreOpener(World& world, http::Transport& transport, kv::RocksEngine& databases,
                         std::string data_dir, std::shared_ptr<Tracer> tracer, OnOverload overload)
    : world_(world),
      data_dir_(std::move(data_dir)),
      tracer_(std::move(tracer)),
      overload_(overload) {
  add_schemes(registry_, transport, databases);
}

Task<void> StoreOpener::check_location(const Member& member) {
  return run_blocking(world_,
                      [this, &member] { return check_data_dir(world_.disk(), member, data_dir_); });
}

Result<std::unique_ptr<Store>> StoreOpener::open(const Member& member) {
  const auto traced = [&](std::unique_ptr<Store> store) {
    if (!tracer_) return store;
    const auto times = std::make_shared<StoreTimes>();
    times_[member.name] = times;
    return with_tracing(std::move(store), member.name, tracer_, times);
  };
  if (member.items) return traced(with_layers(make_custom_objects(world_, member.items), {}));
  StoreSpec spec = member.spec;
  spec.keeps_reserve = true;
  if (spec.on_disk()) spec.options.try_emplace("missing", "empty");
  if (spec.scheme == "file") spec.options.try_emplace("metadata_copies", "yes");
  if (spec.scheme == "file" || spec.scheme == "s3" || spec.scheme == "azure") {
    spec.options.try_emplace("escape_keys", "yes");
  }
  if (spec.scheme == "file" && overload_ == OnOverload::shed) {
    spec.options.try_emplace("overload", "shed");
  }
  GODWIT_TRY(auto coding, in_field(member.name, coding::take_coding(spec)));
  if (coding) coding->binds_keys = true;
  GODWIT_TRY(auto store, in_field(member.name, registry_.open(world_, spec)));
  // A local disk refuses no requests. The threads of its store limit the load instead.
  if (!spec.on_disk()) store = with_adaptive_limit(std::move(store));
  if (is_shared_) store = with_etag_fence(std::move(store));
  GODWIT_TRY(store,
             in_field(member.name, coding::with_coding(world_, with_layers(std::move(store), {}),
                                                       coding, coding::Listed::often)));
  const replica::MarkerNames names{group_, member.name, shard_.count};
  return traced(with_shard_view(std::move(store), shard_,
                                std::bind_front(replica::ensure_marker_names, names)));
}

std::vector<StoreCallMetrics> StoreOpener::store_calls() const {
  std::vector<StoreCallMetrics> all;
  for (const auto& [store, weak] : times_) {
    const std::shared_ptr<StoreTimes> times = weak.lock();
    for (std::size_t i = 0; times && i < kOperations; ++i) {
      const auto& [time, faults] = times->by_operation[i];
      const std::string operation(to_string(static_cast<Operation>(i)));
      if (time.count() > 0) all.push_back({store, operation, time, faults});
    }
  }
  return all;
}

void StoreOpener::confine(const std::string& group, const Hosting& hosting) {
  group_ = group;
  shard_ = hosting.shard;
  is_shared_ = hosting.tenure != nullptr;
}

asio::awaitable<void> StoreOpener::try_create(const Context& context, const Member& member,
                                              Store& store) {
  if (member.spec.scheme == "file") {
    auto create = [this, &member] {
      return world_.disk().make_directory(member.spec.prefix, Access::shared);
    };
    (void)co_await run_blocking(world_, std::move(create));
  } else if (member.spec.scheme == "rocksdb") {
    // Any operation creates the database, so access an arbitrary key.
    const std::string key = "any";
    (void)co_await store.head(context, key);
  }
}

}  // namespace godwit::node
