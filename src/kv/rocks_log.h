#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"

namespace rocksdb {
class Env;
}

namespace godwit::kv {

/// The result of scanning the write-ahead logs of a closed database.
///
/// RocksDB can either stop at the first damage, silently losing durable records, or reject all
/// damage, including a tail torn by a power loss. The scan distinguishes the two cases: no intact
/// record follows a torn tail.
struct LogSurvey {
  std::uint64_t last_sequence = 0;  ///< sequence number of the last intact batch; 0 if none
  std::string damage;               ///< first damaged position, as "FILE at byte N"; empty if none
};

/// Scans all logs in `directory` in one pass (at most about DatabaseOptions::memory bytes).
[[nodiscard]] Result<LogSurvey> survey_logs(rocksdb::Env& env, const std::string& directory);

/// Truncates the log after the batch `last_sequence`, so that reopening cannot resurrect failed
/// writes. Scans all logs, like `survey_logs`.
[[nodiscard]] Result<void> cut_logs(rocksdb::Env& env, const std::string& directory,
                                    std::uint64_t last_sequence);

}  // namespace godwit::kv
