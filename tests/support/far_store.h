#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "store/layers/forwarding.h"

namespace godwit::test {

constexpr Duration kForEver = std::chrono::hours(24);

/// Each request takes `way`, or for as long as its caller waits.
class FarStore final : public ForwardingStore {
 public:
  FarStore(std::unique_ptr<Store> inner, const Duration& way)
      : ForwardingStore(std::move(inner)), way_(way) {}
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(co_await travel(context));
    co_return co_await inner().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(co_await travel(context));
    co_return co_await inner().get(context, key, options);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await travel(context));
    co_return co_await inner().put(context, key, upload, options);
  }

 private:
  Task<void> travel(const Context& context) const {
    World& world = context.world();
    const MonoTime there = std::min(world.mono_now() + way_, context.deadline());
    (void)co_await world.sleep_until(there, context.cancel());
    co_return context.check();
  }

  const Duration& way_;
};

}  // namespace godwit::test
