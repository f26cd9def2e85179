#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/enum_names.h"
#include "daemon/common/json.h"
#include "json/shape.h"
#include "node/session/session.h"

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
  std::string role;          ///< "primary", "target", or "replica" if there is no primary
  bool takes_write = false;  ///< the drill wrote to this store directly
  Proof proof = Proof::not_proven;
  /// Write latency if `takes_write`; otherwise how long after the write this store had the copy.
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

void combine(StoreDrill& all, const StoreDrill& part);
void combine(DrillReport& all, const DrillReport& part);
[[nodiscard]] Shape shape_of(const StoreDrill& store);
[[nodiscard]] Shape shape_of(const DrillReport& report);

struct DrillOptions {
  /// Timeout for replicating the write, and again for replicating the deletion.
  Duration timeout = std::chrono::minutes(5);
  ProgressSink progress = [](const WorkProgress&) {};  ///< called after each step
};

/// Writes a test object, waits for it to reach each available target, reads it back from every
/// store, deletes it, and waits until it is gone everywhere. Deletes leftovers of earlier drills
/// first, and always attempts its own deletion (see `DrillReport::cleaned`).
///
/// Store failures go in the report. Errors: cancelled. Cancelling `context` ends the waits, but not
/// the calls to the group. Call on the group's thread. Run at most one drill per group at a time.
[[nodiscard]] Task<DrillReport> run_drill(const Context& context, node::Session& session,
                                          const DrillOptions& options);

/// Persists a group's last drill report across restarts. Use only on the main event loop.
class DrillRecord {
 public:
  /// `directory` must exist before `save` is called.
  DrillRecord(World& world, const std::string& directory)
      : world_(world), path_(directory + "/drill") {}

  /// Loads the saved report, if any. On a disk error or corruption, `last` stays null.
  [[nodiscard]] Task<void> load();
  /// Saves a report in JSON form. On a disk error, the report is still kept in memory.
  [[nodiscard]] Task<void> save(Json report);
  /// Returns the last report as JSON (see `shape_of`), or null if there is none.
  [[nodiscard]] const Json& last() const { return last_; }

 private:
  World& world_;
  std::string path_;
  Json last_;
};

}  // namespace godwit::daemon
