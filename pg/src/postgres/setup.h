#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "godwit/postgres.h"

namespace godwit::postgres {

/// How a standby connects to its primary.
struct Link {
  std::string primary = "PRIMARY";  ///< host name
  std::string name = "standby_1";   ///< name of the standby and of its replication slot
};

/// Returns commented postgresql.conf settings for streaming replication.
[[nodiscard]] std::string settings_for(ServerRole role, const Link& link);

struct NewReplica {
  std::string primary;                ///< connection string; the role needs REPLICATION
  std::string directory;              ///< data directory; must be empty or absent
  std::string name;                   ///< name of the new replication slot: a-z, 0-9 and _
  std::optional<std::uint16_t> port;  ///< defaults to the primary's port
  std::string programs;               ///< directory of pg_basebackup; empty: search for it
  std::string search_path;            ///< directories to search first, in $PATH format
  bool shows_progress = false;        ///< print progress to standard error
  bool starts = true;
};

/// Creates a replication slot, copies the primary with pg_basebackup, and starts the copy as a
/// standby with the primary's settings. On Debian, a copy under /var/lib/postgresql is registered
/// to start at boot. Blocks. Returns the remaining manual steps for the operator.
///
/// Errors: invalid_argument, precondition_failed or no_space from the checks, before anything is
/// written; unavailable if the copy fails (the slot is dropped); unavailable if the standby does
/// not start or stream (the copy and the slot are kept).
[[nodiscard]] Result<std::vector<std::string>> add_replica(const NewReplica& replica);

}  // namespace godwit::postgres
