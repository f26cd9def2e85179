#pragma once

#include <memory>
#include <string>

#include "http/transport.h"
#include "kv/rocks_engine.h"
#include "node/config/plan.h"
#include "node/stores/hosting.h"
#include "store/layers/slow_calls.h"
#include "store/registry.h"
#include "world/admission_queue.h"

namespace godwit::node {

/// Opens the stores of one group. Thread safety: engine thread only.
class StoreOpener {
 public:
  /// `transport` and `databases` must outlive the opened stores.
  StoreOpener(World& world, http::Transport& transport, kv::RocksEngine& databases,
              std::string data_dir, const SlowCalls& slow, OnOverload overload);

  /// Checks on a blocking-I/O thread that the store's directory and `data_dir` do not overlap.
  [[nodiscard]] Task<void> check_location(const Member& member);
  /// Returns the store, wrapped for retries, logging, compression and encryption. Performs no I/O.
  [[nodiscard]] Result<std::unique_ptr<Store>> open(const Member& member);
  /// Makes `open` return only the shard's part of a store of `group`, and fence a shared store.
  void confine(const std::string& group, const Hosting& hosting);
  /// Creates the store's directory or database, so that it exists even if nothing is written.
  /// Ignores errors, because a group also opens with unreachable stores.
  [[nodiscard]] asio::awaitable<void> try_create(const Context& context, const Member& member,
                                                 Store& store);

 private:
  World& world_;
  std::string data_dir_;
  SlowCalls slow_;
  OnOverload overload_;
  StoreRegistry registry_;
  std::string group_;
  Shard shard_;
  bool is_shared_ = false;
};

}  // namespace godwit::node
