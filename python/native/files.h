#pragma once

#include <pybind11/pybind11.h>

#include <string>

#include "godwit/replicated_store.h"

/// Bodies from and to files, without the GIL while they move.
namespace godwit::python {

/// Tells Python now and then how far a copy is, and looks for Ctrl-C. What Python raises then comes
/// out of `note`. Made with the GIL, used without.
class ProgressReporter {
 public:
  /// `progress`: None for nobody.
  explicit ProgressReporter(pybind11::object progress) : progress_(std::move(progress)) {}
  ProgressReporter(ProgressReporter&&) = delete;

  /// So many bytes have been moved in all.
  void note(Bytes bytes);
  /// The same, at the end: this one is always reported.
  void end(Bytes bytes);

 private:
  pybind11::object progress_;
  std::chrono::steady_clock::time_point next_{};
};

// Each returns when it is done. Failure: those of the store, and of the file.

[[nodiscard]] Result<Receipt> put_file(ReplicatedStore& store, const std::string& path,
                                       const std::string& key, const WriteOptions& options,
                                       ProgressReporter& reporter);
/// The file is replaced as a whole, or not at all.
[[nodiscard]] Result<void> get_file(ReplicatedStore& store, const std::string& key,
                                    const std::string& path, ProgressReporter& reporter);

}  // namespace godwit::python
