#pragma once

#include <string>

#include "answers.h"
#include "godwit/config.h"

// The native half of godwit/tracing.py.
namespace godwit::python {

/// Returns the `traceparent` of the calling thread's OpenTelemetry span, or "". Call with the GIL.
[[nodiscard]] std::string current_traceparent();

/// Returns an observer that passes to Python the requests with a `traceparent`, or all requests
/// after `set_observed`. Python runs on the thread of `answers`, which must outlive the observer.
[[nodiscard]] RequestObserver make_observer(CallbackQueue& answers);
/// States whether the application has an observer.
void set_observed(bool is_observed);

}  // namespace godwit::python
