#pragma once

#include <pybind11/functional.h>
#include <pybind11/pybind11.h>

#include <map>
#include <string>
#include <utility>

#include "godwit/config.h"
#include "godwit/error.h"
#include "godwit/replicated_store.h"

/// From C++ to Python and back. All of it needs the GIL.
namespace godwit::python {

namespace py = pybind11;

using UserMetadata = std::map<std::string, std::string>;

/// The exception of godwit/errors.py that tells of it.
[[nodiscard]] py::object exception_of(const Error& error);
[[noreturn]] void raise(const Error& error);
/// Of an exception that Python code threw at us. It is an outage, unless it says what it is.
[[nodiscard]] Error error_of(const py::error_already_set& thrown);

/// What a call came to, or its exception.
template <class T>
T value_of(Result<T> result) {
  if (!result) raise(result.error());
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

/// For destructors: there is nobody to tell what `work` throws.
template <class F>
void quietly(F work) noexcept {
  try {
    work();
  } catch (...) {  // NOLINT(bugprone-empty-catch)
  }
}

/// While a thread of a store's own calls Python. A store that Python lets go of there cannot wait
/// for its threads to end.
class CallsPython {
 public:
  CallsPython() : before_(std::exchange(is_here_, true)) {}
  CallsPython(CallsPython&&) = delete;
  ~CallsPython() { is_here_ = before_; }
  [[nodiscard]] static bool is_here() { return is_here_; }

 private:
  static inline thread_local bool is_here_ = false;
  bool before_;
};

[[nodiscard]] Duration to_duration(double seconds);
/// Of seconds since 1970.
[[nodiscard]] WallTime to_wall_time(double seconds);
[[nodiscard]] py::dict to_dict(const ObjectInfo& info);
[[nodiscard]] py::dict to_dict(const ListEntry& entry);
[[nodiscard]] py::dict to_dict(const Receipt& receipt);
[[nodiscard]] py::dict to_dict(const ReviewPage& page);
[[nodiscard]] py::dict to_dict(const ObjectVersion& version);
[[nodiscard]] py::dict to_dict(const RestoreReport& report);
[[nodiscard]] py::dict to_dict(const MoveReport& report);
[[nodiscard]] py::dict to_dict(const SyncReport& report);

// The specs of _native.pyi. Raise InvalidArgumentError for a field that is not known, or is of
// another type.
[[nodiscard]] ReplicaTarget target_of(const py::dict& spec);
[[nodiscard]] ReplicationConfig config_of(const py::dict& spec);
[[nodiscard]] RestoreOptions restore_options_of(const py::dict& spec);

}  // namespace godwit::python
