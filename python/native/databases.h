#pragma once

#include <pybind11/pybind11.h>

#include <functional>

#include "godwit/replicated_store.h"

namespace godwit::python {

/// Defines the class MultiMasterDB and a class for each CRDT.
void bind_databases(pybind11::module_& module);
/// Runs a blocking call without the GIL, or raises if this process may make no more calls.
using CallRunner = std::function<void(const std::function<void()>&)>;
/// Returns a MultiMasterDB on `store`, which must outlive the result.
[[nodiscard]] pybind11::object attach_multi_master(ReplicatedStore& store, CallRunner run);

}  // namespace godwit::python
