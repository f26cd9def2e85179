#pragma once

#include <functional>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "api/json.h"
#include "base/enum_names.h"
#include "daemon/json.h"
#include "godwit/replicated_store.h"
#include "world/world.h"

// A drill is an end-to-end test of a group: write, replicate, read back and delete a test object.
namespace godwit::daemon {

/// Key prefix of drill objects, which are visible to clients.
inline constexpr std::string_view kDrillPrefix = "godwit-drill/";

/// Drill results, from best to worst.
enum class Proof : std::uint8_t {
  proven,
  not_proven,  ///< not tested, because the target is paused or unreachable
  failed
};
BOOST_DESCRIBE_ENUM(Proof, proven, not_proven, failed)

/// The drill result for one store.
struct StoreDrill {
  std::string store;
  std::string region;
  std::string_view role;     ///< "primary", "target", or "replica" if there is no primary
  bool takes_write = false;  ///< the drill wrote to this store directly
  Proof proof = Proof::not_proven;
  /// Write latency if `takes_write`, otherwise the time from acknowledgement to arrival.
  std::optional<Duration> written;
  bool verified = false;            ///< the object was read back intact
  std::optional<Duration> removed;  ///< like `written`, for the deletion
  std::string why;                  ///< empty if proven
  std::string hint;                 ///< suggested remedy
};

struct DrillReport {
  std::string key;
  WallTime began{};
  Duration took{};
  Bytes size = 0;
  bool cleaned = false;            ///< the test object's deletion was acknowledged
  std::vector<StoreDrill> stores;  ///< starts with the store that took the write

  /// Returns the worst result of any store.
  [[nodiscard]] Proof proof() const;
};

[[nodiscard]] Shape shape_of(const StoreDrill& store);
[[nodiscard]] Shape shape_of(const DrillReport& report);

struct DrillOptions {
  std::uint64_t seed = 0;  ///< determines the object's name and content
  /// Timeout for replicating the write, and again for replicating the deletion.
  Duration patience = std::chrono::minutes(5);
  /// Called on the caller's thread after each step.
  std::function<void(std::uint64_t done, std::uint64_t total)> progress = [](auto, auto) {};
};

/// Writes a test object, waits for it to reach each available target, reads it back from every
/// store, deletes it, and waits until it is gone everywhere. Deletes leftovers of earlier drills
/// first, and always attempts its own deletion (see `DrillReport::cleaned`).
///
/// Store failures go in the report. Errors: cancelled, and the errors of `store.status()`.
/// Blocks, so do not call on an engine thread. Run at most one drill per group at a time.
[[nodiscard]] Result<DrillReport> run_drill(World& world, ReplicatedStore& store,
                                            const DrillOptions& options,
                                            const std::stop_token& stop);

/// Persists a group's last drill report across restarts. Thread-safe.
class DrillRecord {
 public:
  /// `directory` must exist before `save` is called.
  DrillRecord(World& world, const std::string& directory)
      : world_(world), path_(directory + "/drill") {}

  /// Loads the saved report, if any. On a disk error or corruption, `last` stays null.
  [[nodiscard]] Result<void> load();
  /// Saves the report. On a disk error, the report is still kept in memory.
  [[nodiscard]] Result<void> save(const DrillReport& report);
  /// Returns the last report as JSON (see `shape_of`), or null if there is none.
  [[nodiscard]] Json last() const;

 private:
  World& world_;
  std::string path_;
  mutable std::mutex mutex_;
  Json last_;
};

}  // namespace godwit::daemon
