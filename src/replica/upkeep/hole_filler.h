#pragma once

#include <string>

#include "replica/reconcile/reconciler.h"

namespace godwit::replica {

/// Which holes to retry.
enum class Due : std::uint8_t { by_schedule, all };

/// Retries a replica's holes (reconcile/holes.h) with exponential back-off, and deletes the records
/// of closed holes. Thread safety: engine executor only; calls may run concurrently.
class HoleFiller {
 public:
  /// All arguments must outlive this object.
  HoleFiller(ReplicaCore& core, IntentLog& intents, Installer& installer, Reconciler& reconciler)
      : core_(core), intents_(intents), installer_(installer), reconciler_(reconciler) {}

  /// Retries the holes that are `due`. Call every few seconds. A hole that remains is no error.
  /// Errors: those of the catalog, and of the store for a record. Cost: nothing unless a hole is
  /// due, has opened or has closed; then a walk over the holes in the catalog.
  [[nodiscard]] Task<void> fill_all(const Context& context, Due due);
  /// Retries the hole `key` now. Succeeds if the key is no hole afterwards.
  /// Errors: why the hole remains.
  [[nodiscard]] Task<void> fill(const Context& context, const std::string& key);

 private:
  [[nodiscard]] Task<void> walk(const Context& context, Due due);
  [[nodiscard]] Task<void> visit(const Context& context, const catalog::HoleRow& row, Due due);
  [[nodiscard]] Task<void> attempt(const Context& context, const Held& held);

  ReplicaCore& core_;
  IntentLog& intents_;
  Installer& installer_;
  Reconciler& reconciler_;
  Holes& holes_ = installer_.holes();
  WallTime next_due_{};       ///< the earliest retry that the last walk has seen
  std::uint64_t opened_ = 0;  ///< Holes::opened when that walk began
  std::uint64_t count_ = 0;   ///< the number of holes when that walk began
};

}  // namespace godwit::replica
