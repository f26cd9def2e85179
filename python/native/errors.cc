#include <algorithm>

#include "convert.h"

// Helpers shared by the `_native` and `_postgres` modules.
namespace godwit::python {

py::object exception_of(const Error& error) {
  const py::object make = py::module_::import("godwit.errors").attr("make");
  return make(std::string(to_string(error.code())), error.to_string(), error.hint(),
              error.retry() == Retry::later, std::string(to_string(error.outcome())),
              std::string(to_string(error.reason())), error.service_code());
}

void raise(const Error& error) {
  const py::object exception = exception_of(error);
  PyErr_SetObject(py::type::of(exception).ptr(), exception.ptr());
  throw py::error_already_set();
}

Error error_of(const py::error_already_set& thrown) { return {Code::unavailable, thrown.what()}; }

Duration to_duration(double seconds) {
  constexpr double kLongest = 1e9;  // longer durations are capped at 30 years (in seconds)
  if (!(seconds >= 0)) raise(Error(Code::invalid_argument, "a duration must be 0 or more seconds"));
  const std::chrono::duration<double> bounded(std::min(seconds, kLongest));
  return std::chrono::duration_cast<Duration>(bounded);
}

}  // namespace godwit::python
