#include "tracing.h"

#include <atomic>
#include <chrono>
#include <memory>

#include "convert.h"
#include "godwit/trace.h"

namespace godwit::python {
namespace {

/// The engine never waits for the GIL, so requests beyond this backlog are only counted.
constexpr std::size_t kMaxUnobserved = 10'000;

std::atomic<bool> has_observer = false;

struct Backlog {
  std::atomic<std::size_t> waiting = 0;
  std::atomic<std::size_t> dropped = 0;
};

}  // namespace

std::string current_traceparent() {
  // A program that has not imported OpenTelemetry has no span.
  if (PyDict_GetItemString(PyImport_GetModuleDict(), "opentelemetry.trace") == nullptr) return "";
  return py::module_::import("godwit.tracing").attr("_traceparent")().cast<std::string>();
}

RequestObserver make_observer(CallbackQueue& answers) {
  return [&answers, backlog = std::make_shared<Backlog>()](const RequestTrace& request) {
    if (!has_observer && request.traceparent.empty()) return;
    if (backlog->waiting >= kMaxUnobserved) {
      ++backlog->dropped;
      return;
    }
    ++backlog->waiting;
    answers.add([request, backlog] {
      --backlog->waiting;
      const auto start = request.time.time_since_epoch() / std::chrono::nanoseconds(1);
      try {
        py::module_::import("godwit.tracing")
            .attr("_report")(to_json(request), start, backlog->dropped.exchange(0));
      } catch (py::error_already_set& thrown) {
        thrown.discard_as_unraisable("reporting a request of godwit");
      }
    });
  };
}

void set_observed(bool is_observed) { has_observer = is_observed; }

}  // namespace godwit::python
