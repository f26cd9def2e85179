#pragma once

#include <functional>
#include <memory>

#include "sim/history.h"
#include "store/store.h"

namespace godwit::sim {

/// The callbacks and recorders of `with_witness`.
struct Testimony {
  /// Called on every store call. May crash the process.
  std::function<void()> step;
  /// Returns true after the process has crashed. Calls then have no effect and no response.
  std::function<bool()> dead;
  Acknowledged* acknowledged = nullptr;
  Parts* parts = nullptr;
  /// Called with the key of each put that took effect, even if the response was lost.
  std::function<void(const std::string&)> wrote;
};

/// Wraps a store to record the store's responses and to let the process crash at any store call.
[[nodiscard]] std::unique_ptr<Store> with_witness(std::unique_ptr<Store> inner,
                                                  Testimony testimony);

}  // namespace godwit::sim
