#pragma once

#include <pybind11/pybind11.h>

namespace godwit::python {

/// Adds the class `Store`, which wraps an ObjectStore, to `module`.
void bind_single_store(pybind11::module_& module);

}  // namespace godwit::python
