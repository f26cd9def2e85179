#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/history.h"
#include "store/store.h"
#include "transfer/gc.h"
#include "transfer/verify.h"

/// Oracles that check `verify`, `repair` and `gc` against the actual contents of the stores.
namespace godwit::sim {

/// Returns true if the event reports a comparison result for a key, such as missing or different.
[[nodiscard]] bool is_class(transfer::EventKind kind);

/// One verify or repair run, with everything that the run reported and wrote.
struct Audit {
  transfer::VerifyLevel level = transfer::VerifyLevel::listing;
  bool is_repair = false;
  transfer::Extra extra = transfer::Extra::keep;
  /// No faults were injected and no objects changed during the run.
  bool quiet = false;
  /// Bodies may be corrupted in transit, so equal objects may appear different.
  bool flips = false;
  std::multimap<std::string, transfer::EventKind> named;  ///< reported differences, by key
  std::multiset<std::string> written;                     ///< keys written to the target
  std::optional<transfer::RepairSummary> summary;         ///< empty if the run failed
};

/// The contents of both stores before the audit, and of the target afterwards.
struct Sides {
  const Contents& source;
  const Contents& target;
  const Contents& after;
};

/// Facts about keys that only the simulator knows, for checking a verify or repair.
struct Known {
  std::function<bool(const std::string&)> unchanged;  ///< unchanged at the source during the audit
  std::function<bool(const std::string&)> rotten;     ///< corrupted, detectable only by content
  bool tokens = false;                                ///< both listings have comparable ETags
};

/// Checks an audit and returns the violations of these guarantees:
/// 1. Each key is in exactly one class, each unequal key is reported, and the counts add up.
/// 2. Each difference visible at the requested level is reported, unless a listing error is.
/// 3. Each reported key differs as reported, or was unreadable. A quiet run reads every key.
/// 4. A verify writes nothing. A repair writes only reported keys, and in a quiet run only once.
/// 5. After a successful repair, every detectable difference is fixed and equal objects are
///    unchanged. Extra objects remain unless their deletion was requested.
[[nodiscard]] std::vector<std::string> judge(const Audit& audit, const Sides& sides,
                                             const Known& known);

/// The incomplete uploads and temporary files before and after a garbage collection (`godwit prune
/// uploads`).
struct Sweep {
  transfer::Run run = transfer::Run::real;
  WallTime surely_old{};    ///< uploads started by this time are old enough to collect
  WallTime surely_young{};  ///< uploads started after this time are too recent
  std::vector<UploadId> before;
  std::vector<UploadId> after;
  std::optional<transfer::GcSummary> summary;  ///< empty if the gc failed or crashed
};

/// Checks a gc and returns the violations. Recent uploads must remain. Old uploads must be gone if
/// the gc reported so, and must remain after a dry run. `ended` identifies uploads that another
/// process ended in the meantime.
[[nodiscard]] std::vector<std::string> judge(const Sweep& sweep,
                                             const std::function<bool(const UploadId&)>& ended);

}  // namespace godwit::sim
