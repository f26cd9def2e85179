#include "store/layers/metrics.h"

namespace godwit {
namespace {

class MetricsStore final : public Around {
 public:
  MetricsStore(std::unique_ptr<Store> inner, StoreMetrics& metrics)
      : Around(std::move(inner)), metrics_(metrics) {}

 protected:
  void after(const Context&, const StoreCall& call, const Ended&) override {
    ++metrics_.calls[static_cast<std::size_t>(call.operation)];
  }

 private:
  StoreMetrics& metrics_;
};

}  // namespace

std::unique_ptr<Store> with_metrics(std::unique_ptr<Store> inner, StoreMetrics& metrics) {
  return std::make_unique<MetricsStore>(std::move(inner), metrics);
}

}  // namespace godwit
