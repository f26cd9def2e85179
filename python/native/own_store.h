#pragma once

#include <pybind11/pybind11.h>

#include <memory>

#include "godwit/store.h"

namespace godwit::python {

/// Wraps a Python object that implements `OwnStore` from _native.pyi. Requires the GIL. The
/// returned store acquires the GIL itself.
[[nodiscard]] std::shared_ptr<ItemStore> make_own_store(const pybind11::object& store);

}  // namespace godwit::python
