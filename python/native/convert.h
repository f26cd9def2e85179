#pragma once

#include <pybind11/functional.h>
#include <pybind11/pybind11.h>

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "godwit/backups.h"
#include "godwit/config.h"
#include "godwit/error.h"
#include "godwit/replicated_store.h"

/// Conversions between C++ and Python. All functions require the GIL.
namespace godwit::python {

namespace py = pybind11;

using UserMetadata = std::map<std::string, std::string>;

/// Returns the exception from godwit/errors.py that corresponds to `error`.
[[nodiscard]] py::object exception_of(const Error& error);
[[noreturn]] void raise(const Error& error);
/// Converts a Python exception to an Error with the code `unavailable`.
[[nodiscard]] Error error_of(const py::error_already_set& thrown);

/// Returns the value of `result`, or raises its error as a Python exception.
template <class T>
T value_of(Result<T> result) {
  if (!result) raise(result.error());
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

/// Runs `work` and ignores exceptions. For use in destructors.
template <class F>
void quietly(F work) noexcept {
  try {
    work();
  } catch (...) {  // NOLINT(bugprone-empty-catch)
  }
}

/// Marks a scope in which one of a store's threads calls Python. If Python drops its last reference
/// to the store within this scope, the store's threads cannot be joined from here.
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

/// The offset and the size of a part of a body, or nullopt for the whole body.
using Span = std::optional<std::pair<Bytes, Bytes>>;
[[nodiscard]] inline std::optional<ByteRange> range_of(const Span& span) {
  return span ? std::optional(ByteRange{span->first, span->second}) : std::nullopt;
}

[[nodiscard]] Duration to_duration(double seconds);
/// Converts Unix time in seconds.
[[nodiscard]] WallTime to_wall_time(double seconds);
[[nodiscard]] py::dict to_dict(const ObjectInfo& info);
[[nodiscard]] py::dict to_dict(const Head& head);
[[nodiscard]] py::dict to_dict(const Backup& backup);
[[nodiscard]] py::dict to_dict(const ListEntry& entry);
[[nodiscard]] py::dict to_dict(const Receipt& receipt);
[[nodiscard]] py::dict to_dict(const ReviewPage& page);
[[nodiscard]] py::dict to_dict(const ObjectVersion& version);
[[nodiscard]] py::dict to_dict(const RestoreReport& report);
[[nodiscard]] py::dict to_dict(const MoveReport& report);
[[nodiscard]] py::dict to_dict(const SyncReport& report);
[[nodiscard]] py::dict to_dict(const CloseReport& report);

// Parse the specs declared in _native.pyi. An unknown field or a wrong type raises
// InvalidArgumentError.
[[nodiscard]] ReplicaTarget target_of(const py::dict& spec);
[[nodiscard]] ReplicationConfig config_of(const py::dict& spec);
[[nodiscard]] BackupQuery backup_query_of(const py::dict& spec);
[[nodiscard]] std::pair<RetentionPolicy, RetentionOptions> retention_of(const py::dict& spec);
[[nodiscard]] RestoreOptions restore_options_of(const py::dict& spec);

}  // namespace godwit::python
