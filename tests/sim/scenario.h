#pragma once

#include <optional>
#include <string>

#include "base/result.h"
#include "support/sim/chaos.h"
#include "support/sim/sim_disk.h"

namespace godwit::sim {

enum class Kind : std::uint8_t { memory, file };
enum class Often : std::uint8_t { never, sometimes, always };

/// How the source store changes while `godwit sync` copies from the store.
enum class Writer : std::uint8_t {
  nobody,
  beside,        ///< a concurrent task makes occasional changes
  between_calls  ///< another process makes changes between any two disk calls
};

struct Workload {
  Kind source = Kind::memory;
  Kind target = Kind::memory;
  std::uint64_t keys = 40;
  Bytes largest = 40'000;
  std::uint64_t syncs = 4;  ///< number of `godwit sync` runs with fault injection enabled
  Writer writer = Writer::beside;
  double removals = 0.25;  ///< fraction of changes that delete an object
  double edits = 0;        ///< fraction of file changes that overwrite the existing file in place
  double in_parts = 0;     ///< fraction of a memory source's objects written as multipart uploads
};

/// Options of each simulated `godwit sync` run.
struct Call {
  std::string fsync = "always";
  Often removes_extras = Often::sometimes;
  std::uint64_t attempts = 8;
  Bytes multipart_threshold = 64 * kMiB;
  Bytes part_size = 16 * kMiB;
  bool keeps_state = true;
};

/// Maximum fault rates of a store or disk. Each `godwit sync` run picks random rates up to these.
struct Trouble {
  Faults calls;
  DiskFaults disk;
};

struct CrashPlan {
  double share = 0;  ///< fraction of `godwit sync` runs in which the process is crashed
  std::optional<Crash> kind;
  sim_storage::Losses losses = sim_storage::Losses::any_subset;
};

/// Operations on the target store. Each rate is the probability after one `godwit sync` run.
struct Audits {
  double damage = 0;  ///< external writers corrupt, change and delete target objects
  double verify = 0;
  double repair = 0;
  double gc = 0;  ///< `godwit prune uploads` of abandoned uploads; half overlap a `godwit sync`
  Duration longest_pause{};  ///< maximum pause between runs, so that uploads get old enough for gc
};

/// Optional checks, in addition to those that always apply.
struct Expectations {
  bool resume = false;  ///< a resumed copy must resend only the parts that were in flight
};

/// A scenario for simulating `godwit sync`. A scenario and a random seed determine one run.
struct Scenario {
  std::string name;
  std::string about;
  Workload workload;
  Call call;
  Trouble source;
  Trouble target;
  Trouble state;
  CrashPlan crash;
  double cancel_share = 0;  ///< fraction of `godwit sync` runs that are cancelled midway
  Audits audits;
  Expectations expect;
};

/// Parses a TOML scenario. Absent keys take the defaults above.
/// Fails with invalid_argument, giving the line and, for an unknown key, the closest match.
[[nodiscard]] Result<Scenario> parse_scenario(const std::string& text, const std::string& file);

}  // namespace godwit::sim
