#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "godwit/postgres.h"

namespace godwit::postgres {

/// How a standby is to reach its primary.
struct Link {
  std::string primary = "PRIMARY";  ///< its host
  std::string name = "standby_1";   ///< of the standby, and of its slot on the primary
};

/// The lines of postgresql.conf for streaming replication, each with its reason.
[[nodiscard]] std::string settings_for(ServerRole role, const Link& link);

struct NewReplica {
  std::string primary;                ///< connection string; its role may replicate
  std::string directory;              ///< for the data: empty, or not there yet
  std::string name;                   ///< of the slot that is made on the primary; a-z, 0-9 and _
  std::optional<std::uint16_t> port;  ///< absent: the primary's
  std::string programs;     ///< directory of pg_basebackup; "": where this version usually has it
  std::string search_path;  ///< as $PATH: where else to look for them
  bool shows_progress = false;  ///< on standard error
  bool starts = true;
};

/// Makes a slot on the primary, copies the server, and starts the copy as a standby. Blocks.
/// Yields what is left for the operator to do, a sentence each.
/// Failure: invalid_argument, precondition_failed or no_space before anything is written, with what
/// is in the way; unavailable when the copy broke off: then the slot is removed again;
/// unavailable when the copy does not start or follow: then copy and slot stay, and the hint says
/// so.
[[nodiscard]] Result<std::vector<std::string>> add_replica(const NewReplica& replica);

}  // namespace godwit::postgres
