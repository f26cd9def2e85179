#pragma once

#include <memory>
#include <string>
#include <utility>

#include "store/layers/forwarding.h"

namespace godwit::test {

/// A slow or failing network link for the gets of client objects.
struct Link {
  std::string prefix = {};  ///< only keys with this prefix use the link
  Duration latency{};       ///< delay before each response
  std::size_t gets = 0;
  std::size_t max_gets = 10'000;  ///< number of gets before the link fails
};

/// A store whose gets pass through `link`, which must outlive the store.
class DistantStore final : public ForwardingStore {
 public:
  DistantStore(std::unique_ptr<Store> inner, Link& link)
      : ForwardingStore(std::move(inner)), link_(link) {}

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    if (key.starts_with(link_.prefix) && !key.starts_with(kOwnKeys)) {
      if (link_.gets >= link_.max_gets) co_return fail(Code::unavailable, "the link is down");
      ++link_.gets;
      GODWIT_CO_CHECK(co_await context.sleep(link_.latency));
    }
    co_return co_await inner().get(context, key, options);
  }

 private:
  Link& link_;
};

}  // namespace godwit::test
