#pragma once

#include <map>

#include "replica/log/reader.h"

// Reads a store's log without a catalog, and without any write, even while a process has it open.
// Errors of all calls: those of `read_marker` and of LogReader::read.
namespace godwit::log {

/// Returns the newest checkpoint's manifest, and the segments that an opening would replay.
[[nodiscard]] Task<Tail> read_tail(const Context& context, Store& store);

/// Returns the time of the last entry up to which the log is complete, or nothing without an entry.
[[nodiscard]] Task<std::optional<WallTime>> read_recovery_point(const Context& context,
                                                                Store& store);

/// Returns the values of all system records, by key.
[[nodiscard]] Task<std::map<std::string, std::string>> read_records(const Context& context,
                                                                    Store& store);

}  // namespace godwit::log
