#pragma once

#include <cstdint>

namespace godwit::postgres {

/// Converts a primary's WAL insert position to the position that a standby reports after replay.
///
/// If a record ends exactly at a page boundary, the primary reports a position after the next
/// page's header, but the standby reports the boundary. On an idle cluster the standby would then
/// appear to lag for 10 seconds or more.
[[nodiscard]] std::uint64_t before_page_header(std::uint64_t position, std::uint64_t segment_size);

}  // namespace godwit::postgres
