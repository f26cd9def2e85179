#pragma once

#include <pybind11/pybind11.h>

#include <string>

#include "godwit/replicated_store.h"

/// Streams object bodies to and from files without holding the GIL.
namespace godwit::python {

/// Periodically reports transfer progress to Python and checks for Ctrl-C and cancellation.
/// Python exceptions propagate from `note`. Construct with the GIL held, and use without the GIL.
class ProgressReporter {
 public:
  /// `progress` is a callable, or None.
  explicit ProgressReporter(pybind11::object progress) : progress_(std::move(progress)) {}
  ProgressReporter(ProgressReporter&&) = delete;

  /// Records the total number of bytes transferred so far. Reports are rate-limited.
  void note(Bytes bytes);
  /// Reports the final total, regardless of the rate limit.
  void end(Bytes bytes);

 private:
  pybind11::object progress_;
  std::chrono::steady_clock::time_point next_{};
};

/// Adapts `read(size) -> bytes`, which must outlive the result. Call the result without the GIL.
/// Python exceptions propagate from the result.
[[nodiscard]] ReplicatedStore::Source source_of(const pybind11::object& read);

// Blocking transfers. Errors come from the store or from the file.

[[nodiscard]] Result<Receipt> put_file(ReplicatedStore& store, const std::string& path,
                                       const std::string& key, const WriteOptions& options,
                                       ProgressReporter& reporter);
/// Downloads an object and atomically replaces the file.
[[nodiscard]] Result<void> get_file(ReplicatedStore& store, const std::string& key,
                                    const std::string& path, const ReadOptions& options,
                                    ProgressReporter& reporter);

}  // namespace godwit::python
