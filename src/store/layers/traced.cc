#include "store/layers/traced.h"

#include <utility>

#include "world/tracer.h"

namespace godwit {
namespace {

class TracedStore final : public Around {
 public:
  TracedStore(std::unique_ptr<Store> inner, std::string name, std::shared_ptr<Tracer> tracer,
              std::shared_ptr<StoreTimes> times)
      : Around(std::move(inner)),
        name_(std::move(name)),
        tracer_(std::move(tracer)),
        times_(std::move(times)) {}

 protected:
  void after(const Context& context, const StoreCall& call, const Ended& ended) override {
    const Operation operation = call.operation;
    StoreTimes::Calls& calls = times_->by_operation[static_cast<std::size_t>(operation)];
    calls.time.add(ended.elapsed);
    Tracer::StoreCall traced{.stage = {.kind = StageKind::store,
                                       .store = name_,
                                       .operation = std::string(to_string(operation)),
                                       .duration = ended.elapsed},
                             .began = ended.sent,
                             .key = call.key,
                             .bytes = call.sent};
    if (ended.error != nullptr) {
      traced.stage.error = ended.error->code();
      if (is_fault(ended.error->code())) ++calls.faults;
    } else {
      traced.has_changed_key = operation == Operation::put || operation == Operation::copy ||
                               operation == Operation::remove ||
                               operation == Operation::complete_upload;
    }
    tracer_->record(context, std::move(traced));
  }

 private:
  const std::string name_;
  const std::shared_ptr<Tracer> tracer_;
  const std::shared_ptr<StoreTimes> times_;
};

}  // namespace

std::unique_ptr<Store> with_tracing(std::unique_ptr<Store> inner, std::string name,
                                    std::shared_ptr<Tracer> tracer,
                                    std::shared_ptr<StoreTimes> times) {
  return std::make_unique<TracedStore>(std::move(inner), std::move(name), std::move(tracer),
                                       std::move(times));
}

}  // namespace godwit
