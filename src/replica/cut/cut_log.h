#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "replica/format/cut_record.h"
#include "replica/state/replica_core.h"
#include "world/window.h"

namespace godwit::replica {

/// The durable state of a target's cuts: the held changes and the CutState in the catalog, and the
/// CutRecord in the store. The catalog decides, unless it is lost.
/// Errors of all calls: those of the store and the catalog. Thread safety: engine executor only.
class CutLog {
 public:
  using Visitor = std::function<Task<void>(const HeldChange&)>;

  explicit CutLog(ReplicaCore& core) : core_(core) {}

  [[nodiscard]] Task<std::optional<HeldChange>> find(const Context& context,
                                                     const std::string& key) const;
  /// Adds `change`, which replaces the key's earlier held change. The next `save` makes it durable.
  [[nodiscard]] Task<void> add(const HeldChange& change);
  [[nodiscard]] Task<void> erase(const std::string& key);
  /// Visits the held changes whose keys start with `prefix`, concurrently. Stops at an error.
  [[nodiscard]] Task<void> for_each(const Context& context, std::string prefix, Visitor visit);

  /// Writes `state` to the catalog.
  [[nodiscard]] Task<void> save(catalog::CutState state,
                                kv::Durability durability = kv::Durability::now);
  /// Writes `state` to the store, with the held changes if it is sealed, and then to the catalog.
  [[nodiscard]] Task<void> record(const Context& context, catalog::CutState state);
  /// Like `record`, but deletes the outdated record of a store that has no room for a new one.
  [[nodiscard]] Task<void> record_or_remove(const Context& context, catalog::CutState state);
  /// Returns true if the store's record is due to be written, although no cut depends on it.
  [[nodiscard]] bool is_record_due() const;
  /// Notes that the store's record can differ from the catalog until `time`.
  void doubt_record_until(MonoTime time) { in_doubt_until_ = time; }

  /// Notes that the store has, or may have, objects below kHeldKeys.
  void expect_objects() { has_objects_ = true; }
  /// Deletes those objects. REQUIRES: no change is held.
  [[nodiscard]] Task<void> sweep(const Context& context);

  /// Replaces the state of an outdated catalog with the store's record.
  [[nodiscard]] Task<void> import_record(const Context& context);

 private:
  [[nodiscard]] Task<void> write_record(const Context& context, const catalog::CutState& state);
  [[nodiscard]] Task<void> import_changes(const CutRecord& record);

  ReplicaCore& core_;
  Window window_{core_.world, 64};
  bool has_objects_ = false;
  MonoTime next_record_{};
  MonoTime in_doubt_until_ = MonoTime::max();
};

}  // namespace godwit::replica
