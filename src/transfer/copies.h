#pragma once

#include <utility>

#include "transfer/copy.h"

namespace godwit::transfer {

/// Owns the limits and counters needed to copy single objects outside a sync run. Emits no events.
/// Use only on the event loop thread.
class Copies {
 public:
  Copies(World& world, TransferOptions options)
      : world_(world), slots_(world, Slots::kMaxSlots), options_(std::move(options)) {}
  Copies(Copies&&) = delete;

  /// Returns a copier, which must not outlive this object, the stores, `annotate` or
  /// `bandwidth`.
  [[nodiscard]] Copier between(const StorePair& stores, const Annotate* annotate = nullptr,
                               BandwidthLimiter* bandwidth = nullptr) {
    return {stores, options_, {world_, slots_, progress_, observer_, annotate, bandwidth}};
  }
  /// Returns the bytes transferred so far.
  [[nodiscard]] Bytes bytes() const { return progress_.bytes; }

 private:
  class NullObserver final : public Observer {
   public:
    void on_event(const Event& /*event*/) override {}
    void on_start(const Progress& /*progress*/) override {}
  };

  World& world_;
  Slots slots_;
  Progress progress_;
  NullObserver observer_;
  TransferOptions options_;
};

}  // namespace godwit::transfer
