#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "godwit/status.h"
#include "http/transport.h"
#include "kv/rocks_engine.h"
#include "node/config/plan.h"
#include "node/stores/hosting.h"
#include "store/registry.h"
#include "world/admission_queue.h"

namespace godwit {
struct StoreTimes;
}

namespace godwit::node {

/// Opens the stores of one group. Thread safety: engine thread only.
class StoreOpener {
 public:
  /// `transport` and `databases` must outlive the opened stores. `tracer` may be null.
  StoreOpener(World& world, http::Transport& transport, kv::RocksEngine& databases,
              std::string data_dir, std::shared_ptr<Tracer> tracer, OnOverload overload);

  /// Checks on a blocking-I/O thread that the store's directory and `data_dir` do not overlap.
  [[nodiscard]] Task<void> check_location(const Member& member);
  /// Returns the store, wrapped for retries, tracing, compression and encryption. Performs no I/O.
  [[nodiscard]] Result<std::unique_ptr<Store>> open(const Member& member);
  /// Makes `open` return only the shard's part of a store of `group`, and fence a shared store.
  void confine(const std::string& group, const Hosting& hosting);
  /// Creates the store's directory or database, so that it exists even if nothing is written.
  /// Ignores errors, because a group also opens with unreachable stores.
  [[nodiscard]] asio::awaitable<void> try_create(const Context& context, const Member& member,
                                                 Store& store);
  /// Returns the metrics of the stores that are open.
  [[nodiscard]] std::vector<StoreCallMetrics> store_calls() const;
  [[nodiscard]] Tracer* tracer() const { return tracer_.get(); }

 private:
  World& world_;
  std::string data_dir_;
  std::shared_ptr<Tracer> tracer_;
  std::map<std::string, std::weak_ptr<StoreTimes>> times_;  ///< by store
  OnOverload overload_;
  StoreRegistry registry_;
  std::string group_;
  Shard shard_;
  bool is_shared_ = false;
};

}  // namespace godwit::node
