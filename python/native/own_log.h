#pragma once

#include <memory>

#include "answers.h"
#include "godwit/log.h"

namespace godwit::python {

/// Returns a sink that forwards the engine's warnings and errors to the Python logger "godwit".
/// Logging runs on the thread of `answers`, which must outlive the sink.
[[nodiscard]] std::shared_ptr<LogSink> make_own_log(CallbackQueue& answers);

}  // namespace godwit::python
