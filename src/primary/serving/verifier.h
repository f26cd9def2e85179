#pragma once

#include "godwit/verification.h"
#include "group/interface/queries.h"
#include "primary/replica_set.h"

// Compares a store with the log, and has the store's installer repair the differences.
//
// The log has the size and the checksums of every body, so each store is judged on its own, and the
// primary can be repaired like any other store. A key that is still on its way is no difference.
namespace godwit::log {

struct Comparison {
  RepairOptions options;  ///< without `copy_back`
  bool repairs = false;
  FindingSink sink = {};
  Installer::Repair kind = Installer::Repair::requested;
};

/// Compares the plain objects of `target` with the primary's rows, and a local primary's objects
/// too. At the level `content`, also reads the primary's copies and the older versions. An error
/// that ends the comparison is in the report. The target's log records the remaining differences,
/// for the status. REQUIRES: the store of `target` is open.
[[nodiscard]] asio::awaitable<RepairReport> compare_target(const Context& context,
                                                           ReplicaSet& stores, Member& target,
                                                           const Comparison& comparison);

/// Reads every body of `member` that has checksums, one at a time, and repairs the damaged ones.
/// REQUIRES: the store of `member` is open.
[[nodiscard]] asio::awaitable<RepairReport> scrub(const Context& context, ReplicaSet& stores,
                                                  Member& member);

}  // namespace godwit::log
